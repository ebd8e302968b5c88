package modelname

import (
	"cmp"
	"slices"
	"strings"
)

// ending has a group for each kind of word that follows a model's family and size, in the catalogue's order: the
// tuning, the date, a recipe, a method or a format, the width, and a variant of the format.
var ending = lazy(`^(?:(instruct|it|chat|base|thinking)|(\d{4})|(smoothquant|autoround)|(awq|gptq|bnb|bf16|(?:nv|mx)?fp[48])|(int[48]|[48]bit|w\da\d+)|(dynamic|block|static|qad|ct))$`)

// The groups of [ending] at which the endings, and among them the words of the number format, begin.
const (
	firstEnding = 1
	firstFormat = 3
)

// reordered moves the words of a dashed name that belong to a group of [ending], from the given one on, to its end.
func reordered(name string, first int) string {
	rank := func(word string) int {
		if groups := ending().FindStringSubmatch(word); groups != nil {
			return slices.Index(groups[first:], word)
		}
		return -1
	}
	words := strings.Split(name, "-")
	slices.SortStableFunc(words, func(a, b string) int { return cmp.Compare(rank(a), rank(b)) })
	return strings.Join(words, "-")
}

// inAnyOrder is [Index.respell] for a name whose endings may stand anywhere.
func (x *Index) inAnyOrder(name string) string {
	respell := func(text string) string { return x.respell(recipe().ReplaceAllString(text, "$1")) }
	return cmp.Or(respell(name), respell(reordered(name, firstFormat)), respell(reordered(name, firstEnding)))
}

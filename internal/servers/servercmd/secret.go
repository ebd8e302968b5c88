package servercmd

import (
	"cmp"
	"encoding/json"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/reprise-sim/reprise/internal/servers/script"
	"github.com/reprise-sim/reprise/internal/text/shell"
)

// Variables stands between the user's words and a script. It replaces secrets, and values that only the
// user's own environment knows, by variables that the script's caller sets. All else stays text.
type Variables struct {
	known       []Variable
	used        []string // with repeats
	checkpoints []Checkpoint

	names    map[string]map[string]string // of the known ones, by their name without a number and their value
	repeated *strings.Replacer            // of their values; nil after a new one
}

// Variable is a value that a script does not hold.
type Variable struct {
	Name string
	For  string // the flag or variable whose value it is, or is part of

	value string // the secret
}

// Required lists the variables that the quoted words refer to, other than [Variables.Checkpoints].
func (v *Variables) Required() (list []Variable) {
	meanings := map[string]string{}
	for _, k := range slices.Backward(v.known) {
		meanings[k.Name] = k.For
	}
	listed := map[string]bool{"HOME": true}
	for _, c := range v.checkpoints {
		listed[c.Name] = true
	}
	for _, name := range v.used {
		if !listed[name] {
			list = append(list, Variable{Name: name, For: meanings[name]})
		}
		listed[name] = true
	}
	return list
}

var (
	camelCase  = regexp.MustCompile(`([a-z0-9])([A-Z])`)
	separators = regexp.MustCompile(`[^A-Za-z0-9]+`)
	secretPart = regexp.MustCompile(`PASSW(?:OR)?D|PASSPHRASE|SECRET|(?:API|ACCESS)_?KEY|(?:^|_)(?:KEYS?|CREDENTIALS?|AUTHORIZATION)(?:_|$)|(?:TOKEN|(?:^|_)(?:AUTH|PAT|PASS|SAS)|_PWD)$`)
	shellName  = regexp.MustCompile(`^[A-Za-z_]\w*$`)
)

// variableName returns API_KEY for api-key and for apiKey.
func variableName(name string) string {
	name = strings.ToUpper(strings.Trim(separators.ReplaceAllString(camelCase.ReplaceAllString(name, "${1}_$2"), "_"), "_"))
	if !shellName.MatchString(name) {
		return "VALUE_" + name
	}
	return name
}

// isSecret reports whether the name of a flag, variable or field says that its value is a secret.
func isSecret(name string) bool { return secretPart.MatchString(variableName(name)) }

// standIn returns the mark of the variable for a value. Other values of the same name get numbers.
func (v *Variables) standIn(name, meaning, value string) string {
	name = variableName(name)
	if v.names == nil {
		v.names = map[string]map[string]string{}
	}
	if v.names[name] == nil {
		v.names[name] = map[string]string{}
	}
	namesakes := v.names[name]
	if namesakes[value] == "" {
		if len(namesakes) > 0 {
			name = fmt.Sprint(name, "_", len(namesakes)+1)
		}
		namesakes[value] = name
		v.known = append(v.known, Variable{Name: name, For: meaning, value: value})
		v.repeated = nil
	}
	return script.Unknown(namesakes[value]).Text()
}

// Hide returns the value of a flag or a variable with marks in place of its secrets. meaning is its
// name as the user writes it.
func (v *Variables) Hide(meaning, value string) string {
	names := script.Variables(value)
	switch computed := slices.ContainsFunc(names, func(name string) bool { return !shellName.MatchString(name) }); {
	case computed: // by a command, which the script must not run
		return v.standIn(meaning, meaning, value)
	case value == "", script.IsUnknown(value):
		return value
	case isSecret(meaning), isFreeField(meaning, value):
		return v.standIn(meaning, meaning, value)
	}
	value = secretURL.ReplaceAllStringFunc(value, func(url string) string {
		if url == value {
			return v.standIn(meaning, meaning, url)
		}
		return v.standIn(meaning+"_url", "a URL in "+meaning, url)
	})
	return v.hideTokens(meaning, v.hideFields(meaning, value))
}

// secretToken matches what is a secret under any name, and captures what precedes it: a bearer token, a
// JSON Web Token, or a key with the prefix of Hugging Face, OpenAI, GitHub, GitLab or NVIDIA.
var secretToken = regexp.MustCompile(`(\bBearer +)[\w.~+/=-]+|` +
	`(^|[^\w./-])(?:hf_[A-Za-z0-9]{20,}|(?:sk-|gh[opsu]_|github_pat_|glpat-|nvapi-)[\w-]{20,}|eyJ[\w-]+\.[\w-]+\.[\w-]+)`)

// hideTokens hides the secrets in a text that their form gives away.
func (v *Variables) hideTokens(meaning, text string) string {
	var done strings.Builder
	last := 0
	for _, m := range secretToken.FindAllStringSubmatchIndex(text, -1) {
		from, to := max(m[3], m[5]), m[1]
		switch {
		case strings.HasPrefix(text[to:], "/"): // the owner of a model, or a folder
			continue
		case to-from == len(text):
			return v.standIn(meaning, meaning, text)
		}
		done.WriteString(text[last:from] + v.standIn(meaning+"_token", "a token in "+meaning, text[from:to]))
		last = to
	}
	return done.String() + text[last:]
}

var (
	// secretURL matches a URL with a user or a query.
	secretURL = regexp.MustCompile(`[A-Za-z][\w+.-]*:(?:\\?/){2}(?:[^\s"]*@|[^\s"?]*\?)(?:\\/|[^\s"\\])*`)
	// fieldStart matches a name and what separates it from its value: in JSON, in JSON within a string, or in a list of NAME=VALUE.
	fieldStart = regexp.MustCompile(`([A-Za-z_][\w.-]*)\\*["']?\s*[:=]\s*`)
	// fieldValue matches such a value, and captures what its quotes hold.
	fieldValue = regexp.MustCompile(`(?s)^(?:"((?:\\.|[^"\\])*)|\\"(.*?)\\"|'([^']*)|([^,;}"]*))`)
	// noSecret matches values that are too short for one, such as that of num_key_value_heads.
	noSecret = regexp.MustCompile(`^(?:true|false|null|\d{0,3})$`)
)

// hideFields hides the values of the secret fields in a text, at any depth.
func (v *Variables) hideFields(meaning, text string) string {
	var done strings.Builder
	for {
		m := fieldStart.FindStringSubmatchIndex(text)
		if m == nil {
			return done.String() + text
		}
		field := text[m[2]:m[3]]
		done.WriteString(text[:m[1]])
		text = text[m[1]:]
		isFree := freeFields.MatchString(meaning) && (strings.HasPrefix(text, `"`) || strings.HasPrefix(text, `\"`))
		if !isSecret(field) && !isFree {
			continue
		}
		from, to := valueSpan(text)
		value := text[from:to]
		if isFree && !isSecret(field) && (isHarmless(field, value) || strings.HasPrefix(value, "{")) { // an object in a string has fields too
			continue
		}
		if !noSecret.MatchString(strings.TrimSpace(value)) && !script.IsUnknown(value) {
			value = v.standIn(meaning+"_"+field, field+" in "+meaning, value)
		}
		done.WriteString(text[:from] + value)
		text = text[to:]
	}
}

// valueSpan returns where the value at the start of a text lies, without its quotes.
func valueSpan(text string) (from, to int) {
	if strings.HasPrefix(text, "{") || strings.HasPrefix(text, "[") {
		var whole json.RawMessage
		if json.NewDecoder(strings.NewReader(text)).Decode(&whole) != nil {
			return 0, len(text)
		}
		return 0, len(whole)
	}
	m := fieldValue.FindStringSubmatchIndex(text)
	for m = m[2:]; m[0] < 0; {
		m = m[2:]
	}
	return m[0], m[1]
}

// shortestRepeated is the length from which a secret is looked for in other words. A shorter one may
// be part of them by chance.
const shortestRepeated = 8

// hideRepeated hides the known secrets in a text that no name marks as secret.
func (v *Variables) hideRepeated(text string) string {
	if v.repeated == nil {
		longestFirst := slices.SortedStableFunc(slices.Values(v.known), func(a, b Variable) int { return cmp.Compare(len(b.value), len(a.value)) })
		var pairs []string
		for _, k := range longestFirst {
			if len(k.value) >= shortestRepeated && script.Variables(k.value) == nil {
				pairs = append(pairs, k.value, script.Unknown(k.Name).Text())
			}
		}
		v.repeated = strings.NewReplacer(pairs...)
	}
	var done strings.Builder
	for _, part := range script.Parts(text) {
		if part.Variable {
			done.WriteString(script.Unknown(part.Text).Text())
		} else {
			done.WriteString(v.repeated.Replace(part.Text))
		}
	}
	return done.String()
}

// Word writes a text with marks as one word of a script.
func (v *Variables) Word(text string) string {
	var word strings.Builder
	for _, part := range script.Parts(v.hideRepeated(text)) {
		if !part.Variable {
			word.WriteString(shell.Quote(part.Text))
			continue
		}
		name := cmp.Or(part.Text, "VALUE")
		word.WriteString(`"$` + name + `"`)
		v.used = append(v.used, name)
	}
	return cmp.Or(word.String(), "''")
}

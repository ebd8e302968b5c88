package keys

import (
	"cmp"
	"strings"
)

// Aliased is a settings struct whose keys have other names too.
type Aliased interface {
	// Aliases maps other names to keys. Both are full paths.
	Aliases() map[string]string
}

// canonicalKey returns the key that path is another name of, or path itself.
func (r *Reading) canonicalKey(path string) string {
	if a, ok := r.settings.Addr().Interface().(Aliased); ok {
		return cmp.Or(a.Aliases()[path], path)
	}
	return path
}

// keyLocation is a key and the place at which it was set.
type keyLocation struct{ key, location string }

// resolveTyped is [Reading.canonicalKey] for a path that the user has typed at a place. Messages will repeat that path.
func (r *Reading) resolveTyped(path, location string) string {
	key := r.canonicalKey(path)
	if key == path {
		return key
	}

	if r.typedAliases == nil {
		r.typedAliases = map[keyLocation]string{}
	}
	r.typedAliases[keyLocation{key, location}] = path
	return key
}

// aliasBelow returns the key that is meant by a path that only ends in an alias, or "".
func (r *Reading) aliasBelow(path string) string {
	for rest, more := path, true; more; _, rest, more = strings.Cut(rest, ".") {
		if key := r.canonicalKey(rest); key != rest {
			return strings.TrimSuffix(path, rest) + key
		}
	}
	return ""
}

package human

import (
	"regexp"
	"strings"
)

// hidden stands for a part of a URL that may be a key.
const hidden = "***"

var scheme = regexp.MustCompile(`^[a-zA-Z][a-zA-Z0-9+.-]*://`)

// URL returns a URL for a message, with its user part and its query hidden. The text need not be a
// valid URL: a mistyped one holds the same key.
func URL(text string) string {
	head := scheme.FindString(text)
	rest := text[len(head):]
	user, query := strings.LastIndexByte(rest, '@'), strings.IndexAny(rest, "?#")
	if query >= 0 && query < user { // either may be part of the key
		return head + hidden
	}
	if query >= 0 {
		rest = rest[:query+1] + hidden
	}
	if user >= 0 {
		rest = hidden + rest[user:]
	}
	return head + rest
}

// inText matches a URL without the punctuation after it. Cleaning a path leaves one slash.
var inText = regexp.MustCompile(`(?:\b[a-zA-Z][a-zA-Z0-9+.-]*://|\bhttps?:/)\S*[^\s"':;,.)]`)

// HideKeys applies [URL] to each URL in a message.
func HideKeys(message string) string { return inText.ReplaceAllStringFunc(message, URL) }

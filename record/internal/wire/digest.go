package wire

import (
	"encoding/binary"

	"github.com/tidwall/gjson"
	"github.com/zeebo/xxh3"
)

// link extends a conversation's digest by one message.
func link(chain, message, salt uint64) uint64 {
	var b [16]byte
	binary.LittleEndian.PutUint64(b[:8], chain)
	binary.LittleEndian.PutUint64(b[8:], message)
	return xxh3.HashSeed(b[:], salt)
}

// inputDigest hashes a non-assistant message. It ignores null members; cache_control, which moves as
// a conversation grows; and the message's id, which clients make up and models do not see. A string
// equals a list of one text part.
func inputDigest(role byte, v gjson.Result, salt uint64) uint64 {
	h := xxh3.NewSeed(salt)
	_, _ = h.Write([]byte{role})
	content := v
	if v.IsObject() {
		content = gjson.Result{}
		v.ForEach(func(key, value gjson.Result) bool {
			switch key.Str {
			case "content", "output":
				content = value
			case "role", "type", "id":
			default:
				member(h, key, value)
			}
			return true
		})
		if !content.Exists() {
			content = v.Get("type")
		}
	}
	if !content.IsArray() {
		part(h, content)
		return h.Sum64()
	}
	content.ForEach(func(_, p gjson.Result) bool {
		part(h, p)
		return true
	})
	return h.Sum64()
}

// part hashes a content part.
func part(h *xxh3.Hasher, p gjson.Result) {
	if p.IsObject() {
		if kind := p.Get("type").Str; kind == "text" || kind == "input_text" {
			p = p.Get("text")
		}
	}
	value(h, p)
}

// value hashes a JSON value, ignoring whitespace.
func value(h *xxh3.Hasher, v gjson.Result) {
	switch {
	case v.Type == gjson.String:
		put(h, '"', v.Str)
	case v.IsArray():
		put(h, '[', "")
		v.ForEach(func(_, e gjson.Result) bool {
			value(h, e)
			return true
		})
		put(h, ']', "")
	case v.IsObject():
		put(h, '{', "")
		v.ForEach(func(key, e gjson.Result) bool {
			member(h, key, e)
			return true
		})
		put(h, '}', "")
	default:
		put(h, '.', v.Raw)
	}
}

// member hashes an object member.
func member(h *xxh3.Hasher, key, v gjson.Result) {
	if key.Str != "cache_control" && v.Type != gjson.Null {
		put(h, ':', key.Str)
		value(h, v)
	}
}

// put hashes a text, prefixed with its kind and length.
func put(h *xxh3.Hasher, kind byte, text string) {
	var b [9]byte
	b[0] = kind
	binary.LittleEndian.PutUint64(b[1:], uint64(len(text)))
	_, _ = h.Write(b[:])
	_, _ = h.WriteString(text)
}

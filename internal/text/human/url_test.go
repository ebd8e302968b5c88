package human

import "testing"

func TestNoURLShowsAKey(t *testing.T) {
	for text, want := range map[string]string{
		"http://localhost:8000/a":  "http://localhost:8000/a",
		"http://KEY@host:1":        "http://***@host:1",
		"bob:KEY@host:1":           "***@host:1",
		"https://bob:K/E@Y@host/a": "https://***@host/a",
		"http://host/?key=KEY":     "http://host/?***",
		"http://host/#KEY":         "http://host/#***",
		"http://bob:K?EY@host":     "http://***",
		"http://bob:K EY@host?a b": "http://***@host?***",
	} {
		if got := URL(text); got != want || URL(got) != got {
			t.Errorf("%s: %s, then %s; want %s", text, got, URL(got), want)
		}
	}
	got := HideKeys(`Get "http://a:KEY@h/x?k=KEY": ask bob@h, or https://h/docs. Is it tcp://KEY@h:1?`)
	if want := `Get "http://***@h/x?***": ask bob@h, or https://h/docs. Is it tcp://***@h:1?***`; got != want {
		t.Error(got)
	}
}

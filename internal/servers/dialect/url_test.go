package dialect

import "testing"

func TestAURLIsTakenAsPeopleTypeIt(t *testing.T) {
	for typed, want := range map[string]string{
		"localhost:8000":                    "http://localhost:8000",
		" 127.0.0.1:8000/v1/ ":              "http://127.0.0.1:8000",
		"127.0.0.1":                         "http://127.0.0.1",
		"[::1]:8000/v1/models":              "http://[::1]:8000",
		"me:secret@vllm:8000":               "http://me:secret@vllm:8000",
		"api.example.com/v1":                "https://api.example.com",
		"vllm:443":                          "https://vllm:443",
		"vllm.example:8000":                 "http://vllm.example:8000",
		"http://a/v1/b/v1/chat/completions": "http://a/v1/b",
	} {
		if got := Root(typed); got != want {
			t.Errorf("%q: %q, want %q", typed, got, want)
		}
	}

	for _, same := range []string{
		"", "8000", ":8000", "/v1", "./run", "http:/a", "http//a", "ftp://a", "a:",
		"http://v1", "http://a/v10", "http://a?to=/v1",
	} {
		if got := Root(same); got != same {
			t.Errorf("%q became %q", same, got)
		}
	}
}

package numberhint

import (
	"strings"
	"testing"

	"github.com/reprise-sim/reprise/internal/text/usererr"
)

func TestAdd(t *testing.T) {
	for _, test := range []struct{ name, value, want string }{
		{"--input", "8k", "Write 8000, or 8192 if k stands for 1,024."},
		{"--input", "1.1K", "Write 1100."},
		{"--limit", "2M", "Write 2000000."},
		{"--limit", "1,000", "Write one number without commas: 1000"},
		{"--rate", "0,125", "Write a fraction with a point: 0.125"},
		{"--rate", "10/s", "Write the number per second without a unit: 10"},
		{"arrival.rate", "90rpm", "Write the number per second without a unit: 1.5"},
		{"--to-ms", "2s", "Write the time in ms without a unit: 2000"},
		{"trace.pause_s", "2min", "Write the time in s without a unit: 120"},
		{"--users", "2s", ""},
		{"--users", "10/s", ""},
		{"--tp", "1,2", ""},
		{"--tp", "many", ""},
	} {
		remedies := Add(usererr.New("refused"), test.name, test.value).Remedies()

		if got := strings.Join(remedies, "\n"); got != test.want {
			t.Errorf("%s %s: got %q, want %q", test.name, test.value, got, test.want)
		}
	}
}

// Package nohub keeps the tests that import it away from the user's Hugging Face cache, token and network.
package nohub

import (
	"os"
	"strings"
)

func init() {
	if !strings.Contains(os.Args[0], ".test") { // a script runs the test binary as the program, with its own variables
		return
	}

	for _, variable := range os.Environ() {
		name, _, _ := strings.Cut(variable, "=")
		if strings.HasPrefix(name, "HF_") || strings.HasPrefix(name, "HUGGING") {
			os.Unsetenv(name)
		}
	}

	os.Setenv("HF_HOME", os.DevNull)
	os.Setenv("HF_HUB_OFFLINE", "1")
}

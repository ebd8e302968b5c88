//go:build unix

package externaldata

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/reprise-sim/reprise/internal/testkit/expect"
)

// standInInstaller serves as python3 and as uv. It logs the last package of each installation.
const standInInstaller = `#!/bin/sh
for last; do :; done
case $1 in
-m) mkdir -p "$last" ;;
pip) echo "$last" >>"$INSTALLED_PACKAGES" ;;
esac
`

func TestAnEnvironmentIsInstalledAnewOnlyWhenAPinChanges(t *testing.T) {
	folder := t.TempDir()
	for _, program := range []string{"python3", "uv"} {
		expect.NoError(t, os.WriteFile(filepath.Join(folder, program), []byte(standInInstaller), 0o777))
	}
	logPath := filepath.Join(folder, "log")
	t.Setenv("PATH", folder+":"+os.Getenv("PATH"))
	t.Setenv("VENV_PYTHON", "python3")
	t.Setenv("INSTALLED_PACKAGES", logPath)
	t.Setenv(ClientsVariable, t.TempDir())

	oldFile := filepath.Join(Virtualenv(t, "tool", "tool==1"), "old.py")
	expect.NoError(t, os.WriteFile(oldFile, nil, 0o666))
	Virtualenv(t, "tool", "tool==1")
	Virtualenv(t, "tool", "tool==2")
	Virtualenv(t, "tool", "tool==2")

	log, err := os.ReadFile(logPath)
	expect.NoError(t, err)
	expect.Equal(t, "installations", strings.Fields(string(log)), []string{"tool==1", "tool==2"})
	_, err = os.Stat(oldFile)
	expect.Equal(t, "the earlier pin's files are gone", os.IsNotExist(err), true)
}

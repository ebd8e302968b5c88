package externaldata

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// ClientsVariable names the folder that keeps other projects' programs between runs of make clients.
const ClientsVariable = "REPRISE_CLIENTS"

// Virtualenv returns a Python environment below REPRISE_CLIENTS, and installs its packages on first use, and
// anew when one of their pins has changed. It skips the test if the variable is not set, or if they cannot be installed.
func Virtualenv(t testing.TB, name string, packages ...string) string {
	t.Helper()
	clients := Folder(ClientsVariable)
	if clients == "" {
		t.Skipf("set %s to a folder for %s, or run make clients", ClientsVariable, name)
	}

	testkit := filepath.Join(ModuleRoot(), "internal", "testkit")
	constraints, err := os.ReadFile(filepath.Join(testkit, "constraints.txt"))
	if err != nil {
		t.Fatal(err)
	}
	pins := strings.Join(packages, "\n") + "\n" + string(constraints)

	// The marker file is written last, so it proves a complete installation of the pins that it holds.
	venv := filepath.Join(clients, name)
	markerPath := filepath.Join(venv, "installed")
	if installedPins, err := os.ReadFile(markerPath); err == nil && string(installedPins) == pins {
		return venv
	}

	if _, err := exec.LookPath("python3"); err != nil {
		t.Skipf("there is no python3 to install %s with", name)
	}
	if err := os.RemoveAll(venv); err != nil {
		t.Fatal(err)
	}
	script := filepath.Join(testkit, "pip-install.sh")
	if text, err := exec.Command(script, append([]string{venv}, packages...)...).CombinedOutput(); err != nil {
		os.RemoveAll(venv)
		t.Skipf("%s cannot be installed: %v: %s", name, err, text)
	}

	if err := os.WriteFile(markerPath, []byte(pins), 0o666); err != nil {
		t.Fatal(err)
	}
	return venv
}

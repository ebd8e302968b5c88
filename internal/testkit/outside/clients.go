package outside

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"
)

// ClientsVariable names the folder that keeps other projects' programs between runs of make clients.
const ClientsVariable = "REPRISE_CLIENTS"

// Virtualenv returns a Python environment below REPRISE_CLIENTS, and installs its packages on first use. It
// skips the test if the variable is not set, or if they cannot be installed.
func Virtualenv(t testing.TB, name string, packages ...string) string {
	t.Helper()
	clients := Folder(ClientsVariable)
	if clients == "" {
		t.Skipf("set %s to a folder for %s, or run make clients", ClientsVariable, name)
	}
	venv := filepath.Join(clients, name)
	pip := filepath.Join(venv, "bin", "pip")
	if _, err := os.Stat(pip); err == nil {
		return venv
	}
	python, err := exec.LookPath("python3.11")
	if err != nil {
		t.Skipf("there is no python3.11 to install %s with", name)
	}
	if text, err := exec.Command(python, "-m", "venv", venv).CombinedOutput(); err != nil {
		t.Fatalf("%s: %v: %s", venv, err, text)
	}
	if text, err := exec.Command(pip, append([]string{"install", "-q"}, packages...)...).CombinedOutput(); err != nil {
		os.RemoveAll(venv)
		t.Skipf("%s cannot be installed: %v: %s", name, err, text)
	}
	return venv
}

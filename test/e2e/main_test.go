//go:build e2e

package e2e

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/reprise-sim/reprise/internal/testkit/serverprocess"
)

// envFolder names the folder that keeps the installed server between runs.
const envFolder = "REPRISE_E2E_DIR"

// errNoPackages means that env/install.sh found no usable package index.
var errNoPackages = errors.New("the package index does not serve what is needed, or there is none")

// Both are set before any test runs.
var (
	installDir string // holds the installed server and its models
	scratchDir string // temporary files, removed after the suite
)

func TestMain(m *testing.M) {
	os.Exit(runSuite(m))
}

func runSuite(m *testing.M) int {
	if missing := missingPrerequisite(); missing != "" {
		fmt.Printf("e2e: skipped: %s\n", missing)
		return 0
	}

	var err error
	installDir, err = installServer()
	switch {
	case errors.Is(err, errNoPackages):
		fmt.Println("e2e: skipped:", err)
		return 0
	case err != nil:
		fmt.Fprintln(os.Stderr, "e2e:", err)
		return 1
	}

	if scratchDir, err = os.MkdirTemp("", "reprise-e2e-"); err != nil {
		fmt.Fprintln(os.Stderr, "e2e:", err)
		return 1
	}
	defer os.RemoveAll(scratchDir)
	defer stopServers()
	return m.Run()
}

// missingPrerequisite describes a missing requirement, or returns "".
func missingPrerequisite() string {
	for _, program := range []string{"bash", "curl", "flock", "gcc", "nm", "readelf", "python3.11"} {
		if _, err := exec.LookPath(program); err != nil {
			return program + " is not on the PATH"
		}
	}

	// A version manager's shim is on the PATH even when no such version is chosen.
	if err := exec.Command("python3.11", "-c", "import venv, ensurepip").Run(); err != nil {
		return "python3.11 has no venv"
	}
	numa := `import ctypes; ctypes.CDLL("libnuma.so.1")`
	if err := exec.Command("python3.11", "-c", numa).Run(); err != nil {
		return "libnuma.so.1 is not installed"
	}
	return ""
}

// installServer brings server and models up to date and returns their folder.
func installServer() (string, error) {
	dir := os.Getenv(envFolder)
	if dir == "" {
		cache, err := os.UserCacheDir()
		if err != nil {
			return "", fmt.Errorf("no cache folder, set %s: %w", envFolder, err)
		}
		dir = filepath.Join(cache, "reprise", "e2e")
	}

	out, err := exec.Command("bash", filepath.Join("env", "install.sh"), dir).CombinedOutput()
	var exit *exec.ExitError
	if errors.As(err, &exit) && exit.ExitCode() == 3 {
		return "", errNoPackages
	}
	if err != nil {
		return "", fmt.Errorf("install into %s: %w\n%s", dir, err, serverprocess.LastLines(string(out), 20))
	}
	return dir, nil
}

package testnet

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/coffer-network/coffer/testnet/host"
)

func TestChainNodesAreFound(t *testing.T) {
	refused := func(t *testing.T, want string) {
		t.Helper()
		_, err := FindBTCD(t.Context(), host.NoProgress)
		if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "\n") {
			t.Errorf("%v, want one line with %q", err, want)
		}
	}
	t.Run("nothing to build with", func(t *testing.T) {
		t.Setenv("PATH", t.TempDir())
		refused(t, "install the package coffer-testnet, or Go")
	})
	t.Run("override", func(t *testing.T) {
		t.Setenv("BTCD", "/nonexistent/btcd")
		refused(t, "$BTCD: ")
	})
	t.Run("installed", func(t *testing.T) {
		dir := t.TempDir()
		t.Setenv("PATH", dir)
		want := filepath.Join(dir, "coffer-ethnode")
		if err := os.WriteFile(want, nil, 0o755); err != nil {
			t.Fatal(err)
		}
		if got, err := FindEthNode(t.Context(), host.NoProgress); err != nil || got != want {
			t.Errorf("%s, %v, want %s", got, err, want)
		}
	})
}

// The chain nodes build without a checkout, because their modules are embedded in the program.
func TestChainNodesAreBuiltAnywhere(t *testing.T) {
	t.Chdir(t.TempDir())
	for _, find := range []func() (string, error){
		func() (string, error) { return FindBTCD(t.Context(), host.NoProgress) },
		func() (string, error) { return FindEthNode(t.Context(), host.NoProgress) },
	} {
		path, err := find()
		if err == nil {
			_, err = exec.LookPath(path)
		}
		if err != nil {
			t.Errorf("%s: %v", path, err)
		}
	}
}

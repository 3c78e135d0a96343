package secret

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

func write(t *testing.T, path string, mode os.FileMode) {
	t.Helper()
	if err := os.WriteFile(path, []byte("a secret"), 0o600); err != nil {
		t.Fatal(err)
	}
	if err := os.Chmod(path, mode); err != nil {
		t.Fatal(err)
	}
}

func TestRead(t *testing.T) {
	dir, credentials := t.TempDir(), t.TempDir()
	t.Setenv("CREDENTIALS_DIRECTORY", credentials)
	for _, c := range []struct {
		what, dir string
		mode      os.FileMode
		taken     bool
	}{
		{"0600", dir, 0o600, true}, {"0400", dir, 0o400, true}, {"0644", dir, 0o644, false}, {"0440", dir, 0o440, false},
		{"0440 as a credential", credentials, 0o440, true}, {"0400 as a credential", credentials, 0o400, true},
		{"0666 as a credential", credentials, 0o666, false},
	} {
		file := filepath.Join(c.dir, "f")
		_ = os.Remove(file)
		write(t, file, c.mode)
		b, err := Read(file)
		switch {
		case c.taken && (err != nil || string(b) != "a secret"):
			t.Errorf("%s: %q, %v", c.what, b, err)
		case !c.taken && err == nil:
			t.Errorf("%s: taken", c.what)
		case !c.taken && strings.Contains(err.Error(), "a secret"):
			t.Errorf("%s: the refusal tells the secret", c.what)
		}
	}
	shared := filepath.Join(dir, "shared")
	write(t, shared, 0o640)
	if _, err := ReadShared(shared); err != nil {
		t.Error(err)
	}
	if err := os.Chmod(shared, 0o644); err != nil {
		t.Fatal(err)
	}
	if _, err := ReadShared(shared); err == nil {
		t.Error("what everybody may read is taken as shared")
	}
	// Neither a link that leaves the credentials directory nor a sibling with a similar name counts as a credential.
	outside := filepath.Join(dir, "outside")
	write(t, outside, 0o644)
	if err := os.Symlink(outside, filepath.Join(credentials, "link")); err != nil {
		t.Fatal(err)
	}
	if _, err := Read(filepath.Join(credentials, "link")); err == nil {
		t.Error("a link out of the credentials is taken")
	}
	if _, err := Read(filepath.Join(credentials, "..", filepath.Base(dir), "outside")); err == nil {
		t.Error("a way out of the credentials is taken")
	}
}

// A container's secret is on a separate mount that everybody can read and nobody can change. The test creates
// its mounts in a namespace that ends with it.
func TestReadOnlyMount(t *testing.T) {
	if dir := os.Getenv("SECRET_TEST_MOUNT"); dir != "" {
		mountAndRead(t, dir)
		return
	}
	cmd := exec.Command(os.Args[0], "-test.run", "^TestReadOnlyMount$", "-test.v")
	cmd.Env = append(os.Environ(), "SECRET_TEST_MOUNT="+t.TempDir())
	if cmd.SysProcAttr = apart(); cmd.SysProcAttr == nil {
		t.Skip("makes a mount")
	}
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Errorf("%v\n%s", err, out)
	}
}

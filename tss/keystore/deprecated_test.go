package keystore

import (
	"os"
	"path/filepath"
	"testing"
)

func TestDeprecatedWorkFactor(t *testing.T) {
	path := filepath.Join(t.TempDir(), keyFile)
	if err := writeKeyFile(path, pass, Options{TestWorkFactor: 5}); err != nil {
		t.Fatal(err)
	}
	b, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	var h keyHeader
	if err := decode(b, &h); err != nil || h.LogN != 5 {
		t.Errorf("work factor %d, error %v", h.LogN, err)
	}
}

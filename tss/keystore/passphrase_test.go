package keystore

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
)

type crash struct{}

// After a crash before any write of a change, the old or the new passphrase is valid, and the change can be repeated.
// The test fails if the key file is written in place.
func TestChangePassphrase(t *testing.T) {
	o := Options{Node: [32]byte{1}, Drawn: true}
	opens := func(dir, passphrase string) bool {
		t.Helper()
		k, err := Open(dir, []byte(passphrase), o)
		if err != nil {
			if !errors.Is(err, ErrPassphrase) {
				t.Errorf("open with %q: %v", passphrase, err)
			}
			return false
		}
		defer k.Close()
		b, err := k.Get("x")
		return err == nil && string(b) == "kept"
	}
	for at := 1; ; at++ {
		dir := filepath.Join(t.TempDir(), "keystore")
		k, err := Init(dir, []byte("old"), o)
		if err != nil {
			t.Fatal(err)
		}
		if err := errors.Join(k.Put("x", []byte("kept")), os.WriteFile(filepath.Join(dir, keyFile+".new"), []byte("half"), 0o600)); err != nil {
			t.Fatal(err)
		}
		steps, cut := 0, o
		cut.step = func() {
			if steps++; steps == at {
				panic(crash{})
			}
		}
		crashed := func() (yes bool) {
			defer func() { yes = recover() != nil }()
			if err := ChangePassphrase(dir, []byte("old"), []byte("new"), cut); err != nil { // while it is open
				t.Fatal(err)
			}
			return false
		}()
		if b, err := k.Get("x"); err != nil || string(b) != "kept" {
			t.Errorf("who has it open reads %q, %v", b, err)
		}
		if err := k.Close(); err != nil {
			t.Fatal(err)
		}
		old, now := opens(dir, "old"), opens(dir, "new")
		if old == now {
			t.Fatalf("crash before step %d: old passphrase %t, new %t: want one of them", at, old, now)
		}
		if !crashed {
			if !now || at < 6 {
				t.Errorf("changed in %d steps, new passphrase %t", at-1, now)
			}
			break
		}
		if old {
			if err := ChangePassphrase(dir, []byte("old"), []byte("new"), o); err != nil || !opens(dir, "new") || opens(dir, "old") {
				t.Errorf("again after a crash before step %d: %v", at, err)
			}
		}
	}
	dir := filepath.Join(t.TempDir(), "keystore")
	k, err := Init(dir, []byte("old"), o)
	if err != nil {
		t.Fatal(err)
	}
	k.Close()
	if err := ChangePassphrase(dir, []byte("wrong"), []byte("new"), o); !errors.Is(err, ErrPassphrase) {
		t.Errorf("with a wrong passphrase: %v", err)
	}
	if st, err := os.Stat(filepath.Join(dir, keyFile)); err != nil || st.Mode().Perm() != 0o600 {
		t.Errorf("mode %v, %v", st.Mode(), err)
	}
}

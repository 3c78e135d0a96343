package keybackup

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"filippo.io/age"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/datadir/datadirtest"
	"github.com/coffer-network/coffer/tss/keystore"
)

// Verification fails for a backup with a flipped bit, for a truncated one, and for one with another backup's header or
// content. The test fails without the header's hash in the content.
func TestDamagedBackups(t *testing.T) {
	computes(t)
	d := datadirtest.NewOperators(t, false)
	dir := t.TempDir()
	to, by := datadirtest.CheapPassphrase(t, backupPass)
	file := filepath.Join(dir, "b")
	if _, err := writeBackup(d.Dirs[0], file, []byte("p"), to); err != nil {
		t.Fatal(err)
	}
	whole, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	_, header, sealed, err := Split(file)
	if err != nil {
		t.Fatal(err)
	}
	try := func(b []byte) error {
		t.Helper()
		if err := os.WriteFile(file, b, 0o600); err != nil {
			t.Fatal(err)
		}
		_, err := VerifyBackup(file, by)
		return err
	}
	start := len(whole) - len(sealed)
	for i := 0; i < len(whole); i += 1 + i/start*97 { // every byte up to the content, then some
		b := bytes.Clone(whole)
		b[i] ^= 1
		if err := try(b); !errors.Is(err, ErrBackup) && !errors.Is(err, ErrBackupKey) {
			what := "content"
			if i < start {
				what = "header"
			}
			t.Errorf("%s byte %d flipped: %v", what, i, err)
		}
	}
	for _, n := range []int{0, 10, len(backupMagic) + 3, start, len(whole) - 1} {
		if err := try(whole[:n]); !errors.Is(err, ErrBackup) {
			t.Errorf("cut to %d bytes: %v", n, err)
		}
	}
	other := filepath.Join(dir, "c")
	if _, err := writeBackup(d.Dirs[1], other, []byte("p"), to); err != nil {
		t.Fatal(err)
	}
	_, _, content, err := Split(other)
	if err != nil {
		t.Fatal(err)
	}
	if err := try(bytes.Join([][]byte{whole[:len(backupMagic)+4], header, content}, nil)); !errors.Is(err, ErrBackup) {
		t.Errorf("content of another node: %v", err)
	}
	if err := try(whole); err != nil {
		t.Errorf("the whole one: %v", err)
	}
}

// Verification finds a key share that does not match its epoch's public commitments although the file is intact, as
// after a disk error on the node. The test fails without the audit of the shares.
func TestVerifyChecksCommitments(t *testing.T) {
	computes(t)
	d := datadirtest.NewOperators(t, true)
	file := filepath.Join(t.TempDir(), "b")
	to, by := datadirtest.CheapPassphrase(t, backupPass)
	if h, err := writeBackup(d.Dirs[0], file, []byte("p"), to); err != nil || len(h.Keys) != 2 {
		t.Fatal(h, err)
	}
	if _, err := VerifyBackup(file, by); err != nil {
		t.Fatal(err)
	}
	h, c, err := openBackup(file, []age.Identity{by})
	if err != nil {
		t.Fatal(err)
	}
	header := ledger.Marshal(h)
	for i := range c.Shares {
		good := bytes.Clone(c.Shares[i].Secret)
		bad := *c
		bad.Shares = append([]keystore.KeyShare{}, c.Shares...)
		at := bytes.Index(good, []byte(`"Xi":`)) + len(`"Xi":`)
		digit := good[at]
		bad.Shares[i].Secret = bytes.Clone(good)
		bad.Shares[i].Secret[at] = '1' + (digit-'0')%8 // another first digit
		if err := bad.check(h, header); !errors.Is(err, ErrBackup) {
			t.Errorf("key %s with another secret: %v", c.Shares[i].ID.Key, err)
		}
	}
	swapped := *c
	swapped.Seed = d.Keys[1].Seed()
	if err := swapped.check(h, header); !errors.Is(err, ErrBackup) {
		t.Errorf("another identity: %v", err)
	}
	g := d.Genesis
	g.Name = "other"
	swapped = *c
	swapped.Genesis = ledger.Marshal(g)
	if err := swapped.check(h, header); !errors.Is(err, ErrBackup) {
		t.Errorf("another genesis: %v", err)
	}
	if s := fmt.Sprintf("%v %+v", c.Shares, *c); strings.Contains(s, "Xi") {
		t.Error("a key share prints")
	}
}

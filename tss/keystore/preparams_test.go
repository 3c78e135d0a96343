package keystore

import (
	"bytes"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"testing"

	"github.com/dgraph-io/badger/v4"
)

func noError(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// addLinked adds a set and returns its path, and a hard link that shows what becomes of its bytes.
func addLinked(t *testing.T, k *Keystore, set []byte) (path, link string) {
	t.Helper()
	noError(t, k.AddPreParams(set))
	sets, _, err := k.preParamsFiles()
	if err != nil || len(sets) != 1 {
		t.Fatalf("files of the pool: %v, %v", sets, err)
	}
	path, link = k.preParamsPath(sets[0]), filepath.Join(t.TempDir(), "link")
	noError(t, os.Link(path, link))
	return path, link
}

func wantShredded(t *testing.T, link string) {
	t.Helper()
	b, err := os.ReadFile(link)
	noError(t, err)
	if len(b) == 0 || !bytes.Equal(b, make([]byte, len(b))) {
		t.Error("the file of the pre-parameters was not overwritten in place")
	}
}

// Pre-parameters become the Paillier secret of a KeyShare, so they must be gone after its wipe.
func TestPreParamsDoNotOutliveTheWipe(t *testing.T) {
	k, dir := initStore(t)
	s := share(1)
	path, link := addLinked(t, k, s.Secret)
	sealed, err := os.ReadFile(path)
	noError(t, err)
	if set, err := k.TakePreParams(); err != nil || !bytes.Equal(set, s.Secret) {
		t.Fatalf("another set was taken: %v", err)
	}
	noError(t, k.StageKeyShare(s))
	noError(t, k.Wipe([]ShareID{s.ID}, Proof{Height: 1, Head: [32]byte{1}, Reason: "test"}))
	k = reopen(t, k, dir)
	noError(t, k.view(func(txn *badger.Txn) error {
		it := txn.NewIterator(badger.IteratorOptions{AllVersions: true})
		defer it.Close()
		for it.Rewind(); it.Valid(); it.Next() {
			v, _ := it.Item().ValueCopy(nil)
			if b, err := open(k.fileKey, k.plainAD(it.Item().KeyCopy(nil)), v); err == nil && bytes.Equal(b, s.Secret) {
				t.Error("the pre-parameters are still readable with the passphrase")
			}
		}
		return nil
	}))
	wantShredded(t, link)
	noError(t, k.Close())
	noError(t, filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		b, err := os.ReadFile(path)
		if bytes.Contains(b, sealed) || bytes.Contains(b, s.Secret) {
			t.Errorf("%s holds a copy of the pre-parameters", path)
		}
		return err
	}))
}

func TestPreParamsLeftByACrashAreShredded(t *testing.T) {
	for _, suffix := range []string{".new", ".taken"} {
		k, dir := initStore(t)
		path, link := addLinked(t, k, []byte("set"))
		noError(t, os.Rename(path, path+suffix))
		k = reopen(t, k, dir)
		if _, err := k.TakePreParams(); !errors.Is(err, ErrNotFound) {
			t.Errorf("%s: got %v, want an empty pool", suffix, err)
		}
		wantShredded(t, link)
	}
}

func TestCorruptPreParamsLeaveThePool(t *testing.T) {
	k, _ := initStore(t)
	path, _ := addLinked(t, k, []byte("set"))
	noError(t, os.Truncate(path, 30))
	for _, want := range []error{ErrCorrupt, ErrNotFound} {
		if _, err := k.TakePreParams(); !errors.Is(err, want) {
			t.Errorf("got %v, want %v", err, want)
		}
	}
}

// A set that an older release stored is used once. That release finds no record that it cannot read.
func TestPreParamsOfOlderReleases(t *testing.T) {
	k, dir := initStore(t)
	noError(t, k.AddLegacyPreParams([]byte("old")))
	noError(t, k.AddPreParams([]byte("new")))
	k = reopen(t, k, dir)
	records := 0
	noError(t, k.keys(prefixPreParams, func(recordKey) error { records++; return nil }))
	if n, err := k.PreParams(); n != 2 || records != 1 || err != nil {
		t.Errorf("%d sets, %d of them records: %v", n, records, err)
	}
	for _, want := range []string{"old", "new", ""} {
		if set, err := k.TakePreParams(); string(set) != want || (want == "") != errors.Is(err, ErrNotFound) {
			t.Errorf("took %q, want %q: %v", set, want, err)
		}
	}
}

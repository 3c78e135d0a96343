package keybackup

import (
	"errors"
	"path/filepath"
	"slices"
	"testing"

	"filippo.io/age"

	"github.com/coffer-network/coffer/node/datadir"
	"github.com/coffer-network/coffer/node/datadir/datadirtest"
	"github.com/coffer-network/coffer/tss/keystore"
)

func TestBackupOmitsTheSessionsOfPayouts(t *testing.T) {
	d := datadirtest.NewOperators(t, false)
	keys, _, err := datadir.OpenKeystore(d.Dirs[0], []byte("p"), nil)
	if err != nil {
		t.Fatal(err)
	}
	payout, resharing := [32]byte{0xaa}, [32]byte{0xbb}
	legacy := make([]keystore.JoinedLine, maxJoinedPerShare+1) // payouts that an earlier release recorded
	busy := keystore.ShareID{Key: "busy"}
	for i := range legacy {
		legacy[i] = keystore.JoinedLine{Session: [32]byte{0xcc, byte(i), byte(i >> 8)}, Uses: busy}
	}
	if err := errors.Join(keys.JoinDated(payout, keystore.ShareID{}, 1), keys.Join(resharing, keystore.ShareID{}), keys.AddJoined(legacy), keys.Close()); err != nil {
		t.Fatal(err)
	}
	to, by := datadirtest.CheapPassphrase(t, backupPass)
	file := filepath.Join(t.TempDir(), "backup")
	if _, err := writeBackup(d.Dirs[0], file, []byte("p"), to); err != nil {
		t.Fatal(err)
	}
	_, content, err := openBackup(file, []age.Identity{by})
	if err != nil {
		t.Fatal(err)
	}
	for session, want := range map[[32]byte]bool{payout: false, legacy[0].Session: false, resharing: true} {
		if got := slices.ContainsFunc(content.Joined, func(l keystore.JoinedLine) bool { return l.Session == session }); got != want {
			t.Errorf("session %x is in the backup: %t", session[0], got)
		}
	}
}

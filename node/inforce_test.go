package node

import (
	"errors"
	"log/slog"
	"path/filepath"
	"slices"
	"testing"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/internal/datadir"
	"github.com/coffer-network/coffer/node/internal/datadir/datadirtest"
	"github.com/coffer-network/coffer/tss/keystore"
)

// rollBack opens the next epoch with what signed in the one before, and brings it
// into force.
func (c *cluster) rollBack() {
	c.t.Helper()
	to := c.s.Epochs[len(c.s.Epochs)-2]
	p := ledger.Proposal{Kind: ledger.ProposeRollback, Text: "back", Seats: &ledger.Seats{Epoch: to.Number, Row: to.Row()}}
	c.Say(0, ledger.KindVote, ledger.Vote{Hash: p.Hash(), Yes: true, Proposal: &p})
	for i := 1; c.s.Opening == nil; i++ {
		c.Say(i, ledger.KindVote, ledger.Vote{Hash: p.Hash(), Yes: true})
	}
	c.Say(0, ledger.KindFlip, c.Flip())
}

// A node notes which KeyShares the ledger has in force, at each flip and after a
// rollback the older ones; a log that is replayed, or a note that cannot be read,
// does not lead it back; and without a seat it notes none. Seen failing with the
// note left out of the keeper's round (TestNetworks), with the newest
// epoch's KeyShares noted ("after a rollback") and with any epoch noted that is
// passed through ("a replay").
func TestWhatIsInForceIsNoted(t *testing.T) {
	c := running(t, func(g *ledger.Genesis) { g.Params.RollbackSeconds = 86_400 })
	dir := filepath.Join(t.TempDir(), "keystore")
	ks, err := keystore.Init(dir, []byte("p"), keystore.Options{Node: idOf(c.keys[3]), Drawn: true})
	if err != nil {
		t.Fatal(err)
	}
	defer ks.Close()
	n := func() *keeper {
		return newKeeper(&member{self: idOf(c.keys[3]), log: slog.New(slog.DiscardHandler)}, keeperNeeds{keys: ks})
	}
	node := n()
	ids := func(epoch uint64) []keystore.ShareID {
		return []keystore.ShareID{{Key: ledger.KeyECDSA1, Epoch: epoch, Try: 1}, {Key: ledger.KeyEd255191, Epoch: epoch, Try: 1}}
	}
	is := func(when string, epoch uint64, shares []keystore.ShareID) {
		t.Helper()
		got := datadir.ReadInForce(ks)
		if info, _ := c.s.Infos.Get(epoch); got.Epoch != epoch || got.Height != info.Height || !slices.Equal(got.Shares, shares) {
			t.Fatalf("%s: %+v, want epoch %d with %v since height %d", when, got, epoch, shares, info.Height)
		}
	}
	young := newCluster(t).s
	node.noteInForce(young)
	if f := datadir.ReadInForce(ks); f.Epoch != 0 || f.Shares != nil {
		t.Fatalf("before there are keys: %+v", f)
	}
	node.noteInForce(c.s)
	is("the first epoch", 1, ids(1))
	first := c.s.Frozen()
	c.Refresh()
	node.noteInForce(c.s)
	is("after a refresh", 2, ids(2))
	c.rollBack()
	node.noteInForce(c.s)
	is("after a rollback", 3, ids(1))
	node.noteInForce(first)
	n().noteInForce(first)
	is("a replay after a restart", 3, ids(1))

	if err := ks.Put(datadir.InForceName, []byte{0xff}); err != nil {
		t.Fatal(err)
	}
	if f := datadir.ReadInForce(ks); f.Epoch != 0 || f.Shares != nil {
		t.Errorf("a damaged note: %+v", f)
	}
	n().noteInForce(c.s)
	is("over a damaged note", 3, ids(1))

	stranger := n()
	stranger.self = ledger.MemberID{9}
	if err := ks.Put(datadir.InForceName, nil); err != nil {
		t.Fatal(err)
	}
	stranger.noteInForce(c.s)
	is("without a seat", 3, nil)
}

// A node that does not hold what it would sign with makes no backup that looks
// like one.
func TestNoBackupOfWhatIsNotHeld(t *testing.T) {
	d := newDeposit(t, false)
	to, _ := datadirtest.CheapPassphrase(t, backupPass)
	for what, f := range map[string]datadir.InForce{
		"an epoch it has no share of": {Epoch: 5, Height: 9, Shares: []keystore.ShareID{{Key: sol.ID, Epoch: 5, Try: 1}}},
		"no seat":                     {Epoch: 5, Height: 9},
	} {
		ks, _, err := datadir.OpenKeystore(d.Dirs[0], []byte("p"), nil)
		if err := errors.Join(err, ks.Put(datadir.InForceName, ledger.Marshal(f)), ks.Close()); err != nil {
			t.Fatal(err)
		}
		if _, err := Backup(d.Dirs[0], filepath.Join(t.TempDir(), "b"), []byte("p"), to); !errors.Is(err, ErrNotHeld) {
			t.Errorf("%s: %v", what, err)
		}
	}
}

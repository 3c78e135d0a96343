package keeping

import (
	"path/filepath"
	"slices"
	"testing"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/datadir"
	"github.com/coffer-network/coffer/node/internal/worker/workertest"
	"github.com/coffer-network/coffer/node/plan/plantest"
	"github.com/coffer-network/coffer/tss/keystore"
)

// rollBack activates a new epoch with the key shares of the previous one.
func rollBack(c *plantest.Cluster) {
	c.T.Helper()
	to := c.State.Epochs[len(c.State.Epochs)-2]
	p := ledger.Proposal{Kind: ledger.ProposeRollback, Text: "back", Seats: &ledger.Seats{Epoch: to.Number, Row: to.Row()}}
	c.Say(0, ledger.KindVote, ledger.Vote{Hash: p.Hash(), Yes: true, Proposal: &p})
	for i := 1; c.State.Opening == nil; i++ {
		c.Say(i, ledger.KindVote, ledger.Vote{Hash: p.Hash(), Yes: true})
	}
	c.Say(0, ledger.KindFlip, c.Flip())
}

// A node records the active key shares at each epoch activation, and the older ones after a rollback. Neither a
// replayed log nor an unreadable record moves it back, and a non-member records no shares. TestNetworks in
// testnet/cluster checks that the keeper's loop makes the record.
func TestWhatIsInForceIsNoted(t *testing.T) {
	c := plantest.Running(t, func(g *ledger.Genesis) { g.Params.RollbackSeconds = 86_400 })
	dir := filepath.Join(t.TempDir(), "keystore")
	ks, err := keystore.Init(dir, []byte("p"), keystore.Options{Node: plantest.IDOf(c.Keys[3]), Drawn: true})
	if err != nil {
		t.Fatal(err)
	}
	defer ks.Close()
	n := func() *Keeper {
		return NewKeeper(workertest.New(c, 3), Needs{Keys: ks})
	}
	node := n()
	ids := func(epoch uint64) []keystore.ShareID {
		return []keystore.ShareID{{Key: ledger.KeyECDSA1, Epoch: epoch, Try: 1}, {Key: ledger.KeyEd255191, Epoch: epoch, Try: 1}}
	}
	is := func(when string, epoch uint64, shares []keystore.ShareID) {
		t.Helper()
		got := datadir.ReadInForce(ks)
		if info, _ := c.State.Infos.Get(epoch); got.Epoch != epoch || got.Height != info.Height || !slices.Equal(got.Shares, shares) {
			t.Fatalf("%s: %+v, want epoch %d with %v since height %d", when, got, epoch, shares, info.Height)
		}
	}
	young := plantest.New(t).State
	node.noteInForce(young)
	if f := datadir.ReadInForce(ks); f.Epoch != 0 || f.Shares != nil {
		t.Fatalf("before there are keys: %+v", f)
	}
	node.noteInForce(c.State)
	is("the first epoch", 1, ids(1))
	first := c.State.Frozen()
	c.Refresh()
	node.noteInForce(c.State)
	is("after a refresh", 2, ids(2))
	rollBack(c)
	node.noteInForce(c.State)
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
	n().noteInForce(c.State)
	is("over a damaged note", 3, ids(1))

	stranger := n()
	workertest.Of(stranger.Member).ID = ledger.MemberID{9}
	if err := ks.Put(datadir.InForceName, nil); err != nil {
		t.Fatal(err)
	}
	stranger.noteInForce(c.State)
	is("without a seat", 3, nil)
}

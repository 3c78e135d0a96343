package node

import (
	"crypto/ed25519"
	"fmt"
	"slices"
	"testing"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/plan"
	"github.com/coffer-network/coffer/node/plan/plantest"
	"github.com/coffer-network/coffer/node/recovery"
)

// The journals lack the last seconds, in which members counted a deposit and then reported its block as scanned.
// A faulty member offers the journals' history, followed by those reports alone.
func TestRecoverSafety_OfferedTailCannotSkipADeposit(t *testing.T) {
	t.Parallel()
	c := plantest.Running(t)
	deposit := c.Inflow(c.Open(plantest.WalletOf(t, 1)), "usdt.eth", "1000000000", "e")
	tip := ledger.HeightReport{Chain: deposit.Chain, Height: deposit.Height + 600, Hash: "e"}
	c.All(ledger.KindHeight, []ledger.HeightReport{tip})
	r := ruinOf(t, clusterOf(c))
	r.journals(0, 1, 2)
	journaled := len(r.Log)
	c.All(ledger.KindInflow, deposit)
	counted := len(r.Log)
	seen := map[string]chains.Observations{deposit.Chain: {
		Tip: tip, Head: tip, Inflows: []chains.Seen{{Fact: deposit, Depth: 601}},
		Scanned: &chains.Scan{Height: tip.Height, Addresses: uint64(c.State.Watched.Len())},
	}}
	for i, key := range c.Keys {
		for _, s := range plan.Scanned(c.State, plan.World{Self: idOf(key), CaughtUp: true, Seen: seen}) {
			c.Say(i, s.Kind, s.Body)
		}
	}
	if !c.State.Counted(deposit.ID) {
		t.Fatal("the true history has not counted the deposit")
	}
	reports := r.Log[counted:]
	r.Log = r.Log[:journaled]
	r.forks(3, reports...)
	_ = r.wantUnchanged(func(i int, o *recovery.Options) { o.SignedWithoutJournal = i == 2 }, "it comes from a disk")
	_, errs := r.recover(nil, 0, 1, 2, 3)
	noError(t, errs[:3]...)
	v := r.startsFrom(0)
	if first := plan.FirstBlock(v, deposit.Chain); !v.Counted(deposit.ID) && first > deposit.Height {
		t.Errorf("the deposit in block %d is not counted, and every member scans from block %d", deposit.Height, first)
	}
}

// Two members are in quarantine, and the operators give up a third. The ledger rejects that recovery.
func TestRecoverSafety_NobodySignsWhatTheLedgerRejects(t *testing.T) {
	t.Parallel()
	c := plantest.Running(t, func(g *ledger.Genesis) { g.Params.RollbackSeconds = 60 })
	old := slices.Clone(c.State.Epoch().Members)
	for i, in := range old[:2] {
		key := ed25519.NewKeyFromSeed(plantest.SeedOf("newcomer", i))
		in.ID, in.Name, in.Operator = idOf(key), fmt.Sprint("new-", i), fmt.Sprint("new-", i)
		c.Keys = append(c.Keys, key)
		p := ledger.Proposal{Kind: ledger.ProposeReplace, Text: in.Name, Seats: &ledger.Seats{In: &in, Out: old[i].ID, Urgent: true, Row: c.State.Epoch().Row()}}
		c.Say(0, ledger.KindVote, ledger.Vote{Hash: p.Hash(), Yes: true, Proposal: &p})
		for voter := 1; voter < 4; voter++ {
			if _, open := c.State.Ballots.Get(p.Hash().String()); open {
				c.Say(voter, ledger.KindVote, ledger.Vote{Hash: p.Hash(), Yes: true})
			}
		}
		c.Tick(1000)
		if c.Tick(1000); c.State.Next == nil {
			t.Fatalf("replacement %d has not begun: %+v", i, c.State.Changes)
		}
		for _, k := range c.State.Next.Keys {
			c.AllNext(ledger.KindShareReady, c.Ready(k))
		}
		for _, k := range c.State.Next.Keys {
			for _, id := range k.Tests {
				c.AllNext(ledger.KindTestSig, c.Test(id))
			}
		}
		c.Say(0, ledger.KindFlip, c.Flip())
		c.Keys = slices.DeleteFunc(c.Keys, func(k ed25519.PrivateKey) bool { return idOf(k) == old[i].ID })
		slices.SortFunc(c.Keys, func(a, b ed25519.PrivateKey) int { return slices.Compare(a[32:], b[32:]) })
		c.ProveTests()
	}
	c.Tick(70_000) // The rollback window ends.
	r, lost := ruinOf(t, clusterOf(c)), []string{old[3].Name}
	var members []int
	peers := map[string]string{}
	for i, key := range r.keys {
		if idOf(key) != old[3].ID {
			r.forks(i)
			members, peers[idOf(key).String()] = append(members, i), unusedAddr()
		}
	}
	run := func(gone []string) error {
		_, errs := r.recover(func(i int, o *recovery.Options) {
			o.Peers, o.Listen, o.Without, o.Gone = peers, peers[idOf(r.keys[i]).String()], lost, gone
		}, members...)
		return errs[members[0]]
	}
	if run(lost) == nil {
		t.Fatal("the recovery left two of three members in quarantine")
	}
	noError(t, run(nil), r.start(c.State.Epoch().Seat(old[2].ID)))
}

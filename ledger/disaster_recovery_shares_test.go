package ledger_test

import (
	"testing"

	. "github.com/coffer-network/coffer/ledger"
	. "github.com/coffer-network/coffer/ledger/internal/ledgertest"
)

// Protocol version 3 decides by the epoch's number whether the key shares are from before a disaster
// recovery, and version 4 by the shares themselves. Without a key rotation both agree, because a
// resharing replaces every key, and no rollback leads back into or past the recovery's epoch.
func TestQuenchedSharesEndWithTheirEpochWithoutARotation(t *testing.T) {
	prepare := func(c *seats) {
		if c.wait(6_000); c.State.Next == nil {
			c.decide(seatProposal(ProposeRefresh, Seats{Row: c.State.Epoch().Row()}), c.members())
			c.wait(6_000)
		}
	}
	rollbacks := 0
	steps := []struct {
		name string
		take func(*seats)
	}{
		{"recovery", func(c *seats) { c.quenched() }},
		{"refresh", func(c *seats) { prepare(c); c.ActivateNext() }},
		{"abort", func(c *seats) {
			prepare(c)
			c.decide(seatProposal(ProposeAbort, Seats{Epoch: c.State.Next.Epoch.Number}), c.members())
		}},
		{"rollback", func(c *seats) {
			before := c.State.Epochs[len(c.State.Epochs)-2]
			if c.vote(seatProposal(ProposeRollback, Seats{Row: before.Row(), Epoch: before.Number}), c.members()) == OK {
				c.inForce(c.members())
				rollbacks++
			}
		}},
	}
	var walk func(from *seats, path string, depth int)
	walk = func(from *seats, path string, depth int) {
		want := from.State.Epoch().Number == from.State.Quenched.Epoch
		for _, version := range []uint64{3, 4} {
			s := from.State.View()
			if s.Version = version; s.KeepsQuenchedShares() != want {
				t.Fatalf("after %s, version %d finds the old key shares: %t", path, version, !want)
			}
		}
		if depth == 0 {
			return
		}
		for _, step := range steps {
			c := *from.Cluster
			c.State, c.Log, c.Emitted = from.State.View(), nil, nil
			next := &seats{&c, from.known}
			step.take(next)
			walk(next, path+", "+step.name, depth-1)
		}
	}
	c := seated(t, UnderRules(3))
	c.quenched()
	if walk(c, "recovery", 4); rollbacks == 0 {
		t.Error("no sequence had a rollback")
	}
}

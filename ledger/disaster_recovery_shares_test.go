package ledger

import "testing"

// Protocol version 3 decides by the epoch's number whether the key shares are from before a disaster
// recovery, and version 4 by the shares themselves. Without a key rotation both agree, because a
// resharing replaces every key, and no rollback leads back into or past the recovery's epoch.
func TestQuenchedSharesEndWithTheirEpochWithoutARotation(t *testing.T) {
	prepare := func(c *seats) {
		if c.wait(6_000); c.s.Next == nil {
			c.decide(seatProposal(ProposeRefresh, Seats{Row: c.s.Epoch().Row()}), c.members())
			c.wait(6_000)
		}
	}
	rollbacks := 0
	steps := []struct {
		name string
		take func(*seats)
	}{
		{"recovery", func(c *seats) { c.quenched() }},
		{"refresh", func(c *seats) { prepare(c); c.activateNext() }},
		{"abort", func(c *seats) {
			prepare(c)
			c.decide(seatProposal(ProposeAbort, Seats{Epoch: c.s.Next.Epoch.Number}), c.members())
		}},
		{"rollback", func(c *seats) {
			before := c.s.Epochs[len(c.s.Epochs)-2]
			if c.vote(seatProposal(ProposeRollback, Seats{Row: before.Row(), Epoch: before.Number}), c.members()) == OK {
				c.inForce(c.members())
				rollbacks++
			}
		}},
	}
	var walk func(from *seats, path string, depth int)
	walk = func(from *seats, path string, depth int) {
		want := from.s.Epoch().Number == from.s.Quenched.Epoch
		for _, version := range []uint64{3, 4} {
			s := from.s.View()
			if s.Version = version; s.keepsQuenchedShares() != want {
				t.Fatalf("after %s, version %d finds the old key shares: %t", path, version, !want)
			}
		}
		if depth == 0 {
			return
		}
		for _, step := range steps {
			c := *from.cluster
			c.s, c.log, c.emitted = from.s.View(), nil, nil
			next := &seats{&c, from.known}
			step.take(next)
			walk(next, path+", "+step.name, depth-1)
		}
	}
	c := seated(t, underRules(3))
	c.quenched()
	if walk(c, "recovery", 4); rollbacks == 0 {
		t.Error("no sequence had a rollback")
	}
}

package guardian

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/ledger"
)

// prunedChain is read like Solana, through a node that has pruned its transactions.
type prunedChain struct{ chains.Chain }

func (c prunedChain) Watch(ctx context.Context, v chains.View, cursor chains.Cursor) (chains.Observations, chains.Cursor, error) {
	o, next, err := c.Chain.Watch(ctx, v, cursor)
	o.Spends, o.Polling = nil, &chains.Polling{}
	return o, next, err
}

// stall lets time pass in which the server publishes nothing, and the guardian keeps looking.
func (c *servedCluster) stall(g *Guardian, d time.Duration) (r Report) {
	c.t.Helper()
	for ; d > 0; d -= 4 * time.Minute {
		c.set(func() { c.time = c.time.Add(4 * time.Minute) })
		r = c.look(g)
	}
	return r
}

// skip brings the ledger's clock to d after that of the guardians.
func (c *servedCluster) skip(d time.Duration) {
	c.t.Helper()
	c.Tick(uint64(max(0, c.now().Add(d).Sub(ledgerTime(c.State)).Milliseconds())))
}

func TestAPayoutDuringAnAbsenceNeedsNoHistory(t *testing.T) {
	for name, outage := range map[string]time.Duration{"the cluster was running": 0, "the absence began in an outage": 8 * time.Minute} {
		t.Run(name, func(t *testing.T) {
			c := newServedCluster(t)
			g, w, _ := c.funded()
			g.injected[ledger.Bitcoin] = prunedChain{c.chains[ledger.Bitcoin]}
			c.stall(g, outage)
			c.skip(0)
			c.minute()
			c.withdraw(w)
			c.minute()
			c.minute()
			c.skip(historyKept)
			c.minute()
			c.minute()
			c.advances(g)
		})
	}
}

func TestAnAbsenceExcusesNoEarlierOutcome(t *testing.T) {
	c := newServedCluster(t)
	g, w, _ := c.funded()
	g.injected[ledger.Bitcoin] = prunedChain{c.chains[ledger.Bitcoin]}
	c.chains[ledger.Bitcoin].Congest(1 << 40)
	c.All(ledger.KindFinal, c.minedPayout(w))
	c.stall(g, 8*time.Minute)
	c.skip(historyKept)
	c.minute()
	c.stops(g, "does not confirm the outcome")
}

func TestAGapExcusesNoContradictedOutcome(t *testing.T) {
	c := newServedCluster(t)
	g, w, _ := c.funded()
	g.Patience = Duration(24 * time.Hour)
	g.injected[ledger.Bitcoin] = prunedChain{c.chains[ledger.Bitcoin]}
	c.chains[ledger.Bitcoin].Congest(1 << 40)
	c.All(ledger.KindFinal, c.minedPayout(w))
	c.minute()
	c.stops(g, "does not confirm the outcome")
	c.set(func() { c.noLog = true })
	c.skip(6 * time.Minute)
	c.minute()
	if r := c.look(g); r.Root == c.State.Root || !strings.Contains(r.Waiting, "does not confirm the outcome") {
		t.Errorf("a payout that was never sent passes: %+v", r)
	}
}

// A look reads the log again after an unproven result. That can take the state past an absence too.
func TestAnAbsenceThatEndsLateInALookExcusesNoLaterGap(t *testing.T) {
	c := newServedCluster(t)
	g, w, account := c.funded()
	g.Patience = Duration(24 * time.Hour)
	c.withdraw(w)
	c.minute()
	c.minute()
	c.skip(6 * time.Minute)
	c.set(func() { c.noLog, c.snapshot, c.time = true, snapshot{}, ledgerTime(c.State) })
	c.look(g)
	c.minute()
	c.set(func() { c.noLog, c.snapshot = false, snapshot{} })
	g.Nodes, g.every = []string{c.serverThatFailsOnce()}, time.Hour // It keeps running from here on.
	c.advances(g)

	c.set(func() { c.noLog = true })
	c.Some(3, ledger.KindInflow, c.Inflow(account, "btc", oneBitcoin, "b"))
	c.skip(6 * time.Minute)
	c.quietMinute()
	c.stops(g, "dispute: no server had the log")
}

// laggingChain is read through a node that has not reached the members' block yet.
type laggingChain struct{ chains.Chain }

func (c laggingChain) Watch(ctx context.Context, v chains.View, cursor chains.Cursor) (chains.Observations, chains.Cursor, error) {
	o, next, err := c.Chain.Watch(ctx, v, cursor)
	for i := range o.Spends {
		o.Spends[i].Final = false
	}
	return o, next, err
}

func TestAnOutcomeThatIsUndecidedAtAnAbsenceNeedsNoHistory(t *testing.T) {
	for name, leave := range map[string]func(*servedCluster, *Guardian){
		"the chain node lagged at the last look": func(c *servedCluster, g *Guardian) {
			g.injected[ledger.Bitcoin] = laggingChain{c.chains[ledger.Bitcoin]}
			c.stops(g, "does not confirm the outcome")
			c.skip(historyKept)
			c.minute()
		},
		"the first look after the absence was killed": func(c *servedCluster, g *Guardian) {
			c.skip(historyKept)
			c.minute()
			g.noteAbsence()
			_, err := g.follow(c.t.Context())
			c.ok(err)
		},
	} {
		t.Run(name, func(t *testing.T) {
			c := newServedCluster(t)
			g, w, _ := c.funded()
			c.withdraw(w)
			c.minute()
			c.minute()
			leave(c, g)
			g = c.reopen(g)
			g.injected[ledger.Bitcoin] = prunedChain{c.chains[ledger.Bitcoin]}
			c.ok(g.openReplica()) // Open has replayed the stored log before the chains were injected.
			c.minute()
			c.advances(g)
		})
	}
}

package payouts_test

import (
	"strings"
	"testing"

	. "github.com/coffer-network/coffer/ledger/internal/ledgertest"
	"github.com/coffer-network/coffer/ledger/internal/payouts"
)

// The batch's first payout is within the caps, and a thousand draws lie between it and the second.
func TestCapsAreSummedForEachTimeOfDrawing(t *testing.T) {
	c, ws := capped(t, 4)
	for i := range 2 {
		c.Leave(ws[i], 2_500)
		c.Tick(1_000)
	}
	s, batch, second := PayoutsOf(c.State), c.Payments()[0], c.Payments()[1].Outflows[0]
	batch.Outflows = append(batch.Outflows, second)
	s.Batches.Put(batch.ID, batch)
	o := s.Outflows.At(second)
	addDraws := func(gross string) {
		d := s.Draws.At(payouts.DrawKey(o.Asset, o.Drew, o.ID))
		for d.Outflow, d.Gross = 1_000, Num(gross); d.Outflow < 2_000; d.Outflow++ {
			s.Draws.Put(payouts.DrawKey(o.Asset, o.Drew, d.Outflow), d)
		}
	}

	addDraws("1")
	var err error
	if n := testing.AllocsPerRun(1, func() { err = s.CapsKept(batch.ID) }); err != nil || n > 200 {
		t.Errorf("the check of small draws allocates %v times, and returns %v", n, err)
	}
	addDraws("2500000000")
	if err := s.CapsKept(batch.ID); err == nil || !strings.Contains(err.Error(), "were planned in the hour") {
		t.Errorf("the check of large draws returns %v", err)
	}
}

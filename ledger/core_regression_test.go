package ledger_test

import (
	"slices"
	"testing"

	. "github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/internal/core"
	. "github.com/coffer-network/coffer/ledger/internal/ledgertest"
)

// "at most ×2 or ÷2 per 10 min" (spec: outflows §7). attest.go, closeFee: the
// window's end takes the rate that was already doubled as the next base, so the
// next word doubles again in the same millisecond.
func TestRegressionFeeQuadruplesAtAWindowsEnd(t *testing.T) {
	c := Running(t)
	c.Tick(600_001)
	for i := range 4 {
		reportFee(c, i, 4*Gwei, Gwei)
	}
	if r := At(&c.State.Rates, Ethereum); r.Rate > 2*Gwei {
		t.Errorf("from 1 to %d gwei within one millisecond", r.Rate/Gwei)
	}
}

// "A single attestation more than 60 s beyond raw is not shown as presence"
// (spec: consensus §7). committee/attempts.go, Roster: it is, for as long as it lies ahead.
func TestRegressionFarClockIsPresence(t *testing.T) {
	c := Running(t)
	c.Say(3, KindClock, Clock{Millis: core.MaxClockMillis})
	for range 60 {
		for i := range 3 {
			c.Say(i, KindClock, Clock{Millis: c.State.Millis + 1000})
		}
	}
	liar := IDOf(c.Keys[3])
	for k := range uint64(16) {
		if got := slices.Index(CommitteeOf(c.State).Roster(c.State.Epoch(), 77, k), liar); got != 3 {
			t.Fatalf("silent for a minute after one absurd clock, it stands at %d of 0 to 3", got)
		}
	}
}

// payouts/facts.go, Spent: the fourth member's word comes after the count and opens a
// tally that nothing ever closes.
func TestRegressionLateSpentLeavesATally(t *testing.T) {
	c, _, _, b := PlannedWithdrawal(t)
	c.Pay(b)
	if got := c.State.Tally.Len(); got != 0 {
		t.Errorf("%d open tallies after everything is settled", got)
	}
}

// request.go, prelude: with a full ledger a client cannot even cancel.
func TestRegressionFullLedgerRefusesCancel(t *testing.T) {
	c, _, w := Lent(t)
	id := c.State.NextOutflow
	c.Accepts(w, c.BorrowUSDT("1000000000"))
	for i := uint64(0); c.State.Live.Len()+c.State.Queue.Len() < MaxOpenOutflows; i++ {
		PayoutsOf(c.State).Live.Put(1<<40+i, 1)
	}
	in := w.Sign(c.Text(w, address.Command{Action: address.ActionCancelOutflow, Outflow: id}))
	if code := c.State.Apply(Command{Intent: in}); code != OK {
		t.Errorf("Cancel outflow: %s", code)
	}
}

// check.go: rows of Queue and Live that no outflow or batch stands behind pass
// Check and DecodeState, and break every later tick.
func TestRegressionCheckMissesOrphans(t *testing.T) {
	c := Running(t)
	for name, spoil := range map[string]func(*State){
		"a live batch that is none":     func(s *State) { PayoutsOf(s).Live.Put(99_999, 1) },
		"a queued outflow that is none": func(s *State) { PayoutsOf(s).Queue.Put(99_999, 1) },
		"a waiting inflow that is none": func(s *State) { PayoutsOf(s).Waiting.Put(PayeeETH+"/usdt.eth", []string{"x"}) },
	} {
		v := c.State.View()
		spoil(v)
		if _, err := DecodeState(Marshal(v)); err == nil {
			t.Errorf("%s: accepted", name)
		}
	}
}

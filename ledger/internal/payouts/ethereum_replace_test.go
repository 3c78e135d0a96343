package payouts_test

import (
	"testing"

	. "github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/core"
	. "github.com/coffer-network/coffer/ledger/internal/ledgertest"
)

// waitAtFee lets minutes pass in which nothing is mined and Ethereum's fees are constant.
func waitAtFee(c *Cluster, minutes int, rate, tip uint64) {
	for range 2 * minutes {
		c.FeeRate(Ethereum, rate, tip)
		c.Prices("5000000000000", "250000000000", "100000000")
		c.Tick(30_000)
	}
}

func TestOnlyAnInadequateFeeIsBumped(t *testing.T) {
	for name, tc := range map[string]struct{ version, rate, tip, bodies uint64 }{
		"version 4":       {4, Gwei, Gwei, 3},
		"the same fee":    {5, Gwei, Gwei, 1},
		"a lower fee":     {5, Gwei / 2, Gwei / 2, 1},
		"higher base fee": {5, Gwei + 1, Gwei, 2},
		"higher tip":      {5, Gwei / 2, Gwei + 1, 2},
	} {
		c, _, _, b := Borrowed(t, UnderRules(tc.version))
		waitAtFee(c, 7, tc.rate, tc.tip)
		if b, _ = c.Newest(b); b.Bodies() != tc.bodies || b.Stuck != 0 {
			t.Errorf("%s: %d transactions, want %d; stuck since %d", name, b.Bodies(), tc.bodies, b.Stuck)
		}
	}
}

func TestAnAdequateTransactionIsRetried(t *testing.T) {
	NeedsRules(t, core.AdequateFees.Since())
	c, _, _, b := Borrowed(t)
	c.Say(0, KindRefusal, Refusal{Batch: b.ID, Reason: "a limit"})
	_, refused := c.Newest(b)
	waitAtFee(c, 6, Gwei, Gwei)
	if _, a := c.Newest(b); a.K != 1 || a.Body != 0 || a.Roster[3] != refused.Refusers()[0] {
		t.Fatalf("after the deadline: %+v", a)
	}
	c.Some(2, KindGaveUp, GaveUp{Batch: b.ID, Attempt: 1})
	if _, a := c.Newest(b); a.K != 2 || a.Body != 0 {
		t.Errorf("after two members gave up: %+v", a)
	}
}

func TestAnAdequateCancellationKeepsItsFee(t *testing.T) {
	NeedsRules(t, core.AdequateFees.Since())
	c, _, _, b := Borrowed(t)
	b.Cancel = VoteRefund
	PayoutsOf(c.State).Batches.Put(b.ID, b)
	waitAtFee(c, 1, Gwei, Gwei)
	c.Some(2, KindFeeAbsurd, FeeAbsurd{Batch: b.ID, Body: 1})
	waitAtFee(c, 4, Gwei/10, Gwei/10)
	if _, a := c.Newest(b); !a.Cancels() || a.Body != 1 {
		t.Fatalf("after fees fell: %+v", a)
	}
	waitAtFee(c, 1, 2*Gwei, Gwei)
	if _, a := c.Newest(b); !a.Cancels() || a.Ethereum.FeeCap < 5*Gwei {
		t.Errorf("after fees rose: %+v", a.Ethereum)
	}
}

// A reprice with a lower fee cap cannot replace the first transaction, whose tip of one gwei may be too low.
func TestARepriceIsBumpedIfAnInadequateTransactionBlocksIt(t *testing.T) {
	NeedsRules(t, core.AdequateFees.Since())
	for tip, want := range map[uint64]AttemptKind{Gwei: AttemptReprice, Gwei + 1: AttemptBump} {
		c, _, _, b := Borrowed(t)
		c.Some(2, KindFeeAbsurd, FeeAbsurd{Batch: b.ID})
		waitAtFee(c, 4, 1, tip)
		if _, a := c.Newest(b); a.Kind != want {
			t.Errorf("at a tip of %d the attempt is a %s, want a %s", tip, a.Kind, want)
		}
	}
}

func TestRollupsBumpOnlyForAHigherDataFee(t *testing.T) {
	NeedsRules(t, core.AdequateFees.Since())
	for _, kind := range []string{address.KindOP, address.KindNitro} {
		r := newRollup(t, kind)
		w := r.user(1)
		r.outcome = func(Outflow) Outcome { return 0 }
		id := r.take(w, address.ActionWithdraw, networkToken, "1000000000")
		for want := uint64(1); want <= 2; want++ {
			if r.run(16); r.BatchOf(id).Bodies() != want {
				t.Errorf("%s: %d transactions, want %d", kind, r.BatchOf(id).Bodies(), want)
			}
			r.data += r.data / 2
		}
	}
}

func TestASweepThatLacksGasGetsItAtAnUnchangedFee(t *testing.T) {
	r := newRollup(t, address.KindOP)
	r.outcome = func(o Outflow) Outcome { return map[OutflowKind]Outcome{OutflowGas: OutcomePaid}[o.Kind] }
	w := ETHWallet(1)
	r.Open(w)
	r.sendTokens(w, "10000000000")
	r.run(9)
	from := r.State.SenderOn(network, r.Payment().Newest().Ethereum.From)
	from.Spent = from.Float
	from.Float, r.wei[from.Address], r.outcome = fixed.Int{}, fixed.Int{}, nil
	CustodyOf(r.State).Senders.Store(from)
	r.run(20)
	r.checkBooks()
}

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
		"the same fee":    {NewestRules, Gwei, Gwei, 1},
		"a lower fee":     {NewestRules, Gwei / 2, Gwei / 2, 1},
		"higher base fee": {NewestRules, Gwei + 1, Gwei, 2},
		"higher tip":      {NewestRules, Gwei / 2, Gwei + 1, 2},
	} {
		c, _, _, b := Borrowed(t, UnderRules(tc.version))
		waitAtFee(c, 7, tc.rate, tc.tip)
		if b, _ = c.Newest(b); b.Bodies() != tc.bodies || b.Stuck != 0 {
			t.Errorf("%s: %d transactions, want %d; stuck since %d", name, b.Bodies(), tc.bodies, b.Stuck)
		}
	}
}

func TestAnAdequateTransactionIsRetried(t *testing.T) {
	NeedsRules(t, core.GasWindow.Since())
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
	NeedsRules(t, core.GasWindow.Since())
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

// The sequencer refuses one payout at any price. At the higher base fee, today's fee cap is close to MaxRate.
func TestARefusedPayoutIsCanceledAfterAnHour(t *testing.T) {
	NeedsRules(t, core.GasWindow.Since())
	for kind, baseFee := range map[string]uint64{address.KindOP: 99 * Gwei / 10, address.KindNitro: networkRate} {
		r := newRollup(t, kind, func(g *Genesis) { g.Chains[0].MinRate = baseFee })
		first, second := r.user(1), r.user(2)
		had := LendingOf(r.State).SuppliedIn(AccountOf(r.Cluster, first), networkEther)
		refused := r.take(first, address.ActionWithdraw, networkEther, "10000000000000000")
		r.outcome = func(o Outflow) Outcome { return map[bool]Outcome{false: OutcomePaid}[o.ID == refused] }
		r.run(4)
		other := r.take(second, address.ActionWithdraw, networkToken, "100000000")
		if r.run(55 * MarketMinute); r.StateOf(refused) != Planned || r.StateOf(other) != Planned {
			t.Fatalf("%s: within the hour, the payouts are %s and %s", kind, r.StateOf(refused), r.StateOf(other))
		}
		batch := r.BatchOf(refused).ID
		if r.run(8 * MarketMinute); r.StateOf(refused) != Refunded || r.StateOf(other) != Paid {
			t.Fatalf("%s: after the hour, the payouts are %s and %s", kind, r.StateOf(refused), r.StateOf(other))
		}
		if b := At(&r.State.Batches, batch); b.Bodies() != 2 || b.Newest().FeeRate()*10 < b.Attempts[0].FeeRate()*11 {
			t.Errorf("%s: %d transactions, with fee caps from %d to %d", kind, b.Bodies(), b.Attempts[0].FeeRate(), b.Newest().FeeRate())
		}
		if has := LendingOf(r.State).SuppliedIn(AccountOf(r.Cluster, first), networkEther); has != had || !At(&r.State.Pools, networkEther).FeeLosses.IsZero() {
			t.Errorf("%s: the user has %s of %s wei, or the pool paid for the cancel", kind, has, had)
		}
		r.checkBooks()
	}
}

func TestNothingIsCanceledWhileAChainStandsStill(t *testing.T) {
	c, _, _, b := Borrowed(t, UnderRules(NewestRules))
	waitAtFee(c, 70, Gwei, Gwei)
	if b, _ = c.Newest(b); b.Bodies() != 1 {
		t.Errorf("%d transactions", b.Bodies())
	}
}

func TestOnlyTheLowestNonceIsBumped(t *testing.T) {
	c, w, _, first := Borrowed(t, UnderRules(NewestRules))
	c.Accepts(w, c.BorrowUSDT("100000000"))
	c.Tick(1000)
	waitAtFee(c, 3, 2*Gwei, Gwei)
	if open := c.Payments(); open[0].Bodies() != 2 || open[1].Bodies() != 1 {
		t.Fatalf("%d and %d transactions", open[0].Bodies(), open[1].Bodies())
	}
	c.Pay(first)
	if c.Tick(1000); c.Payment().Bodies() != 2 {
		t.Error("the second nonce is not bumped once it is the lowest")
	}
}

func TestMembersVoteOnTheGasWindow(t *testing.T) {
	for window, want := range map[string]int{"": 5, "21000": 1, "335000": 3, "650000": 6} {
		c, _, w := Lent(t, UnderRules(NewestRules))
		if window != "" {
			c.Carried(SetProposal(Ethereum, core.SettingGasWindow, window))
			waitAtFee(c, 2, Gwei, Gwei)
			c.Restart()
			c.RefreshFees()
		}
		for range 7 {
			c.Accepts(w, c.BorrowUSDT("100000000"))
		}
		if c.Tick(1000); len(c.Payments()) != want {
			t.Errorf("the window %q holds %d payouts of 100,000 gas, want %d", window, len(c.Payments()), want)
		}
	}
	for version, change := range map[uint64]Change{4: {Pool: Ethereum, Value: "500000"}, NewestRules: {Pool: Ethereum, Value: "0"}} {
		if change.Name = core.SettingGasWindow; Running(t, UnderRules(version)).State.MaySetFeeLimits([]Change{change}) == nil {
			t.Errorf("version %d accepts %+v", version, change)
		}
	}
}

func TestRollupsBumpOnlyForAHigherDataFee(t *testing.T) {
	NeedsRules(t, core.GasWindow.Since())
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

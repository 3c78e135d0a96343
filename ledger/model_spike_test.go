package ledger

import (
	"fmt"
	"testing"

	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
)

// unminedFrom returns the newest transaction of the first batch of a kind that is not mined.
func (m *market) unminedFrom(kind OutflowKind) *EthereumTx {
	for _, b := range m.payments() {
		if !m.mined[b.ID] && m.s.Outflows.at(b.Outflows[0]).Kind == kind {
			return b.Newest().Ethereum
		}
	}
	return nil
}

// A ninefold rise stays below five times the first fee cap, so the payouts are bumped.
func TestNinefoldSpikeDoesNotFreezeTheEtherPool(t *testing.T) {
	m := newMarket(t)
	m.gwei = 55
	lender, small := m.funded("eth", 10), m.funded("eth", 1)
	m.run(10 * marketMinute)
	for range 16 {
		m.take(small, address.ActionWithdraw, "eth", 0.05)
	}
	m.attest(KindClock, Clock{Millis: m.s.Millis + 1_000})
	m.gwei = 500
	m.run(marketHour)
	if p := m.s.Pools.at("eth"); !p.Deficit.IsZero() || p.Frozen {
		t.Errorf("deficit %g ETH, frozen %v; the other lender's withdrawal of 9.99 ETH: %s",
			m.coins("eth", p.Deficit), p.Frozen, m.request(lender, m.payout(address.ActionWithdraw, "eth", 9.99)))
	}
}

// The last bump ends within a tenth of the ceiling, and the base fee settles between the two.
func TestPayoutJustBelowItsCeilingHoldsUpNobody(t *testing.T) {
	m := newMarket(t)
	m.gwei = 10
	first, second := m.funded(usdtPool, 5_000), m.funded(usdtPool, 5_000)
	m.take(first, address.ActionWithdraw, usdtPool, 1_000)
	m.gwei = 46
	m.until(10*marketMinute, func() bool {
		tx := m.unminedFrom(OutflowWithdraw)
		if m.gwei = 46; tx != nil && m.round%marketMinute != 0 {
			m.gwei = 97 // Members report 46 once a minute, until the bump is planned.
		}
		return tx != nil && tx.FeeCap > 90*gweiCore
	})
	m.gwei = 97
	later := m.take(second, address.ActionWithdraw, usdtPool, 1_000)
	if !m.paidWithin(6*marketHour, later) {
		t.Errorf("after six hours at 97 gwei a payout is %s, behind one with a fee cap of %d wei", m.state(later), m.unminedFrom(OutflowWithdraw).FeeCap)
	}
}

// Accounts with the smallest loan deposit 2 USDT each, and a spike catches the sweeps.
func TestDustSweepsOfBorrowersDoNotEmptyTheFloats(t *testing.T) {
	for name, borrows := range map[string]bool{"without loans": false, "with loans": true} {
		t.Run(name, func(t *testing.T) {
			m := newMarket(t)
			m.gwei = 0.08
			m.funded("icp", 1_000)
			buyer := m.funded("eth", 20)
			var users []marketUser
			for range 12 {
				users = append(users, m.user("usdc.sol", 20))
			}
			m.run(10 * marketMinute)
			for _, u := range users {
				if borrows {
					m.take(u, address.ActionBorrow, "icp", 1)
				}
			}
			m.run(10 * marketMinute)
			had := m.floatsOf(Ethereum)
			for _, u := range users {
				m.send(u, usdtPool, 2)
			}
			if !m.until(marketHour, func() bool {
				return m.s.Waiting.len() == 0 && m.unminedFrom(OutflowGas) == nil && len(m.payments()) >= 12
			}) {
				t.Fatal("setup: no gas was sent")
			}
			m.gwei, m.tip = 500, 2
			m.until(2*marketHour, func() bool { m.refill(buyer, usdtPool); return false })
			lost := had - m.floatsOf(Ethereum)
			if t.Logf("the floats lost %.4f of %.4f ETH", lost, had); lost > 0.005 {
				t.Errorf("deposits of 24 USDT cost the floats $%.0f, and paid %g USDT", lost*m.price["eth"], m.coins(usdtPool, m.s.Pools.at(usdtPool).Treasury.Fees))
			}
		})
	}
}

// The Max fee suited 0.08 gwei. After the spike the base fee settles at 2 gwei.
func TestPricedOutPayoutIsRefundedInTime(t *testing.T) {
	m := newMarket(t, func(g *Genesis) { g.Params.QueueSeconds = 3_600 })
	m.gwei = 0.08
	m.funded(usdtPool, 5_000)
	u := m.funded("eth", 1)
	cmd := m.payout(address.ActionBorrow, usdtPool, 1_000)
	cmd.MaxFee = m.s.Grammar().Amount(usdtPool, "300000")
	m.ok(m.request(u, cmd))
	id := m.s.NextOutflow - 1
	m.gwei = 500
	m.run(45 * marketMinute)
	m.gwei = 2
	if m.run(4 * marketHour); m.state(id) != Refunded && m.state(id) != Paid {
		t.Errorf("four times QueueSeconds later the loan is %s, and accrues interest; canceling it: %s",
			m.state(id), m.request(u, address.Command{Action: address.ActionCancelOutflow, Outflow: id}))
	}
}

// The gas has reached the address when fees pass MaxRate.
func TestDelayedSweepStillPaysForItsGas(t *testing.T) {
	m := newMarket(t)
	m.gwei = 1_200
	m.run(20 * marketMinute)
	had := m.floatsOf(Ethereum)
	u := m.user(usdtPool, 20_000)
	if !m.until(marketHour, func() bool { return len(m.payments()) > 0 }) {
		t.Fatal("setup: no gas was planned")
	}
	m.gwei = 1_300
	m.attest(KindFee, []FeeReport{{Chain: Ethereum, Rate: 1_300 * gweiCore, Tip: gweiCore}})
	m.run(30 * marketMinute)
	m.gwei = 1
	m.run(2 * marketHour)
	spent, paid := (had-m.floatsOf(Ethereum))*m.price["eth"], 20_000-m.has(u, usdtPool)
	if paid < spent/2 || paid > 10_000 {
		t.Errorf("the floats spent $%.0f on the deposit, which paid %.2f USDT", spent, paid)
	}
}

// A bump of the first refill of a gas vault needs 300,000 gas beside its value. A cancel needs 21,000.
func TestRefillOfANewGasVaultHoldsUpNoPayout(t *testing.T) {
	m := newMarket(t)
	m.gwei = 0.08
	u := m.funded("eth", 5)
	gas := m.vault(Ethereum, address.RoleGas)
	gas.Float = fixed.Int{}
	m.s.Senders.put(gas.Address, gas)
	m.gwei, m.tip = 500, 2
	if m.run(30 * marketMinute); m.vault(Ethereum, address.RoleHot).Next == 0 {
		t.Fatal("setup: no refill")
	}
	id := m.take(u, address.ActionWithdraw, "eth", 1)
	if !m.paidWithin(4*marketHour, id) {
		t.Errorf("after four hours at 500 gwei a payout is %s, with %g ETH in the float, behind %+v",
			m.state(id), m.coins("eth", m.vault(Ethereum, address.RoleHot).Float), m.unminedFrom(OutflowGas))
	}
}

// spike has payouts planned at 0.08 gwei, and canceled at 500. They are paid when the base fee returns.
func (m *market) spike(u marketUser, asset string, payouts int, coins float64) {
	m.t.Helper()
	var ids []uint64
	for range payouts {
		ids = append(ids, m.take(u, address.ActionWithdraw, asset, coins))
	}
	m.gwei, m.tip = 500, 2
	m.run(45 * marketMinute)
	m.gwei, m.tip = 0.08, 0.01
	for _, id := range ids {
		if !m.paidWithin(marketHour, id) || m.s.Outflows.at(id).Binding != 1 {
			m.t.Fatalf("after the spike: %+v", m.s.Outflows.at(id))
		}
	}
}

func TestGasSpikesDoNotEndTokenPayouts(t *testing.T) {
	m := newMarket(t)
	m.gwei, m.weighsEther = 0.08, true
	buyer, lender := m.funded("eth", 20), m.funded(usdtPool, 50_000)
	for range 2 {
		m.spike(lender, usdtPool, 16, 100)
		m.refill(buyer, usdtPool)
	}
	if hot := m.vault(Ethereum, address.RoleHot); !hot.Due.IsZero() {
		t.Errorf("the bumps spent %g ETH of the depositors beyond the float", m.coins("eth", hot.Due))
	}
	id := m.take(lender, address.ActionWithdraw, usdtPool, 100)
	if !m.until(2*marketHour, func() bool { m.refill(buyer, usdtPool); return m.state(id) == Paid }) {
		t.Errorf("at 0.08 gwei and with a willing buyer, a payout is %s; the gas vault has %g ETH, and the offers are %+v",
			m.state(id), m.coins("eth", m.vault(Ethereum, address.RoleGas).Float), m.s.FloatOffers())
	}
}

func TestGasSpikeDoesNotFreezeTheEtherPool(t *testing.T) {
	m := newMarket(t)
	m.gwei = 0.08
	lender, small := m.funded("eth", 20), m.funded("eth", 0.2)
	m.spike(small, "eth", 16, 0.01)
	if p := m.s.Pools.at("eth"); !p.Deficit.IsZero() || p.Frozen {
		t.Errorf("16 payouts of 0.01 ETH left a deficit of %g ETH; frozen: %v; the other lender's withdrawal of 19.99 ETH: %s",
			m.coins("eth", p.Deficit), p.Frozen, m.request(lender, m.payout(address.ActionWithdraw, "eth", 19.99)))
	}
}

// Fees exceed MaxRate. A stranger's gift arrives during the spike or just before it, and a top-up follows.
func TestGasSpikeDoesNotHideAnEtherTopUp(t *testing.T) {
	for _, gift := range []struct {
		asset  string
		coins  float64
		before bool // its gas is sent, but its sweep cannot be planned in time
	}{{"eth", 0.005, false}, {usdtPool, 50, false}, {usdtPool, 12, true}} {
		t.Run(fmt.Sprint(gift), func(t *testing.T) {
			m := newMarket(t, func(g *Genesis) { g.Chains[1].MaxRate = 3 * gweiCore })
			u := m.funded("eth", 1)
			if gift.before {
				m.send(u, gift.asset, gift.coins)
				m.attest(KindClock, Clock{Millis: m.s.Millis + 1})
				m.estimateGas()
				m.mineBlocks()
				m.attest(KindFee, []FeeReport{{Chain: Ethereum, Rate: 2 * gweiCore}})
			}
			m.gwei = 2.9
			if m.run(20 * marketMinute); !gift.before {
				m.send(u, gift.asset, gift.coins)
			}
			m.run(5 * marketMinute)
			at := m.inflowTo(u.id, "eth", PurposeSupply, "1").Address
			from := m.s.Senders.at(at)
			balance := lessOrZero(must(fixed.Add(must(fixed.Add(from.Received, from.Gas)), n("20000000000000000000"))), from.Spent)
			if _, word := m.s.NativeReceived(at, m.finalHeight(), balance); word != NativeMore {
				t.Errorf("members cannot count 20 ETH at the address: %+v", from)
			}
		})
	}
}

func (m *market) quorumVotes(p Proposal) {
	p.Text = "test"
	m.attest(KindVote, Vote{Hash: p.Hash(), Yes: true, Proposal: &p})
}

// parked returns a withdrawal that a spike has canceled, and whose Max fee is too low for the 2 gwei after it.
func (m *market) parked(u marketUser, coins float64) uint64 {
	cmd := m.payout(address.ActionWithdraw, usdtPool, coins)
	cmd.MaxFee = m.s.Grammar().Amount(usdtPool, "300000")
	m.ok(m.request(u, cmd))
	id := m.s.NextOutflow - 1
	m.gwei = 500
	m.run(45 * marketMinute)
	m.gwei = 2
	m.run(30 * marketMinute)
	if o := m.s.Outflows.at(id); o.State != Queued || o.Binding != 1 {
		m.t.Fatalf("setup: %+v", o)
	}
	return id
}

func TestLoweredCapAppliesToAPayoutThatIsQueuedAgain(t *testing.T) {
	m := newMarket(t)
	m.gwei = 0.08
	u := m.funded(usdtPool, 100_000)
	id := m.parked(u, 25_000)
	m.quorumVotes(Proposal{Kind: ProposeSet, Changes: []Change{{Pool: usdtPool, Name: "cap_day", Value: "1000000000"}}})
	m.run(marketMinute)
	if _, daily := payoutsOf(m.s).Capacities(usdtPool); m.coins(usdtPool, daily) != 1_000 {
		t.Fatalf("setup: the daily cap is %s", daily)
	}
	if m.gwei = 0.08; m.paidWithin(marketHour, id) {
		t.Error("25000 USDT were planned and paid after a vote lowered the daily cap to 1000")
	}
}

func (m *market) etherPoolIsSound(lender marketUser) {
	m.t.Helper()
	if p := m.s.Pools.at("eth"); !p.Deficit.IsZero() || p.Frozen {
		m.t.Errorf("deficit %g ETH, frozen %v, hot float %g ETH; the other lender's withdrawal of 9.99 ETH: %s", m.coins("eth", p.Deficit), p.Frozen,
			m.coins("eth", m.vault(Ethereum, address.RoleHot).Float), m.request(lender, m.payout(address.ActionWithdraw, "eth", 9.99)))
	}
}

// As in TestNinefoldSpikeDoesNotFreezeTheEtherPool, but the recipient's code rejects the bumped payments.
func TestBumpedPayoutsThatRevertDoNotFreezeTheEtherPool(t *testing.T) {
	m := newMarket(t)
	m.gwei = 55
	lender, small := m.funded("eth", 10), m.funded("eth", 1)
	m.run(10 * marketMinute)
	for range 16 {
		cmd := m.payout(address.ActionWithdraw, "eth", 0.05)
		cmd.MaxFee = m.s.Grammar().Amount("eth", m.units("eth", 0.003))
		m.ok(m.request(small, cmd))
	}
	m.attest(KindClock, Clock{Millis: m.s.Millis + 1_000})
	m.gwei = 500
	m.step()
	m.step()
	open := m.payments()
	if len(open) != 16 {
		t.Fatalf("setup: %d payments", len(open))
	}
	for _, b := range open {
		m.mined[b.ID] = true // This test mines them.
	}
	m.run(15 * marketMinute)
	for _, b := range open {
		b = m.s.Batches.at(b.ID)
		tx := *b.Newest().Ethereum
		if b.Newest().Cancels() || tx.FeeCap < 500*gweiCore {
			t.Fatalf("setup: %+v", tx)
		}
		tx.Value = fixed.Int{}
		final := m.finalFact(b, OutcomeReverted)
		final.Body, final.Fee, final.Height = b.Newest().Body, m.executeOnEthereum(&tx), m.ethereumHeight()
		m.attest(KindFinal, final)
	}
	m.run(20 * marketMinute)
	m.etherPoolIsSound(lender)
}

// The members see stuck payouts, and vote to cancel them.
func TestVotedCancelsInASpikeDoNotFreezeTheEtherPool(t *testing.T) {
	m := newMarket(t)
	m.gwei = 0.08
	lender, small := m.funded("eth", 10), m.funded("eth", 0.2)
	for range 16 {
		m.take(small, address.ActionWithdraw, "eth", 0.01)
	}
	m.gwei, m.tip = 500, 2
	m.run(5 * marketMinute)
	for _, b := range m.payments() {
		m.quorumVotes(Proposal{Kind: ProposeCancel, Act: &OutflowAct{Batch: b.ID, Outcome: "refund"}})
	}
	m.run(marketHour)
	m.etherPoolIsSound(lender)
}

// Nobody signs for three hours at 0.02 gwei, so bumps use up the payment's transactions. Then gas rises.
func TestPayoutWithoutBumpsLeftHoldsUpNobody(t *testing.T) {
	m := newMarket(t)
	m.gwei, m.tip = 0.02, 0.001
	first, second := m.funded(usdtPool, 5_000), m.funded(usdtPool, 5_000)
	id := m.take(first, address.ActionWithdraw, usdtPool, 1_000)
	m.mined[m.s.NextBatch] = true
	m.run(3*marketHour + 15*marketMinute)
	batch := m.s.Outflows.at(id).Batch
	if m.state(id) != Planned {
		t.Fatalf("setup: %s", m.state(id))
	}
	m.gwei = 20
	delete(m.mined, batch)
	m.run(20 * marketMinute)
	if later := m.take(second, address.ActionWithdraw, usdtPool, 1_000); !m.paidWithin(4*marketHour, later) {
		b := m.s.Batches.at(batch)
		t.Errorf("after four hours at 20 gwei a payout is %s, behind one with %d transactions, a fee cap of %d wei and no cancel",
			m.state(later), b.Bodies(), b.Newest().Ethereum.FeeCap)
	}
}

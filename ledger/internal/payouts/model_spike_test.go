package payouts_test

import (
	"fmt"
	"testing"

	. "github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/core"
	. "github.com/coffer-network/coffer/ledger/internal/ledgertest"
)

// unminedFrom returns the newest transaction of the first batch of a kind that is not mined.
func unminedFrom(m *Market, kind OutflowKind) *EthereumTx {
	for _, b := range m.Payments() {
		if !m.Mined[b.ID] && At(&m.State.Outflows, b.Outflows[0]).Kind == kind {
			return b.Newest().Ethereum
		}
	}
	return nil
}

// A ninefold rise stays below five times the first fee cap, so the payouts are bumped.
func TestNinefoldSpikeDoesNotFreezeTheEtherPool(t *testing.T) {
	m := NewMarket(t)
	m.Gwei = 55
	lender, small := m.Funded("eth", 10), m.Funded("eth", 1)
	m.Run(10 * MarketMinute)
	for range 16 {
		m.Take(small, address.ActionWithdraw, "eth", 0.05)
	}
	m.Attest(KindClock, Clock{Millis: m.State.Millis + 1_000})
	m.Gwei = 500
	m.Run(MarketHour)
	if p := At(&m.State.Pools, "eth"); !p.Deficit.IsZero() || p.Frozen {
		t.Errorf("deficit %g ETH, frozen %v; the other lender's withdrawal of 9.99 ETH: %s",
			m.Coins("eth", p.Deficit), p.Frozen, m.Request(lender, m.Payout(address.ActionWithdraw, "eth", 9.99)))
	}
}

// The last bump ends within a tenth of the ceiling, and the base fee settles between the two.
func TestPayoutJustBelowItsCeilingHoldsUpNobody(t *testing.T) {
	m := NewMarket(t)
	m.Gwei = 10
	first, second := m.Funded(USDTPool, 5_000), m.Funded(USDTPool, 5_000)
	m.Take(first, address.ActionWithdraw, USDTPool, 1_000)
	m.Gwei = 46
	m.Until(10*MarketMinute, func() bool {
		tx := unminedFrom(m, OutflowWithdraw)
		if m.Gwei = 46; tx != nil && m.Round%MarketMinute != 0 {
			m.Gwei = 97 // Members report 46 once a minute, until the bump is planned.
		}
		return tx != nil && tx.FeeCap > 90*Gwei
	})
	m.Gwei = 97
	later := m.Take(second, address.ActionWithdraw, USDTPool, 1_000)
	if !m.PaidWithin(6*MarketHour, later) {
		t.Errorf("after six hours at 97 gwei a payout is %s, behind one with a fee cap of %d wei", m.StateOf(later), unminedFrom(m, OutflowWithdraw).FeeCap)
	}
}

// Accounts with the smallest loan deposit 2 USDT each, and a spike catches the sweeps.
func TestDustSweepsOfBorrowersDoNotEmptyTheFloats(t *testing.T) {
	for name, borrows := range map[string]bool{"without loans": false, "with loans": true} {
		t.Run(name, func(t *testing.T) {
			m := NewMarket(t)
			m.Gwei = 0.08
			m.Funded("icp", 1_000)
			buyer := m.Funded("eth", 20)
			var users []MarketUser
			for range 12 {
				users = append(users, m.User("usdc.sol", 20))
			}
			m.Run(10 * MarketMinute)
			for _, u := range users {
				if borrows {
					m.Take(u, address.ActionBorrow, "icp", 1)
				}
			}
			m.Run(10 * MarketMinute)
			had := floatsOf(m, Ethereum)
			for _, u := range users {
				m.Send(u, USDTPool, 2)
			}
			if !m.Until(MarketHour, func() bool {
				return m.State.Waiting.Len() == 0 && unminedFrom(m, OutflowGas) == nil && len(m.Payments()) >= 12
			}) {
				t.Fatal("setup: no gas was sent")
			}
			m.Gwei, m.Tip = 500, 2
			m.Until(2*MarketHour, func() bool { m.Refill(buyer, USDTPool); return false })
			lost := had - floatsOf(m, Ethereum)
			if t.Logf("the floats lost %.4f of %.4f ETH", lost, had); lost > 0.005 {
				t.Errorf("deposits of 24 USDT cost the floats $%.0f, and paid %g USDT", lost*m.Price["eth"], m.Coins(USDTPool, At(&m.State.Pools, USDTPool).Treasury.Fees))
			}
		})
	}
}

// The Max fee suited 0.08 gwei. After the spike the base fee settles at 2 gwei.
func TestPricedOutPayoutIsRefundedInTime(t *testing.T) {
	m := NewMarket(t, func(g *Genesis) { g.Params.QueueSeconds = 3_600 })
	m.Gwei = 0.08
	m.Funded(USDTPool, 5_000)
	u := m.Funded("eth", 1)
	cmd := m.Payout(address.ActionBorrow, USDTPool, 1_000)
	cmd.MaxFee = m.State.Grammar().Amount(USDTPool, "300000")
	m.Ok(m.Request(u, cmd))
	id := m.State.NextOutflow - 1
	m.Gwei = 500
	m.Run(45 * MarketMinute)
	m.Gwei = 2
	if m.Run(4 * MarketHour); m.StateOf(id) != Refunded && m.StateOf(id) != Paid {
		t.Errorf("four times QueueSeconds later the loan is %s, and accrues interest; canceling it: %s",
			m.StateOf(id), m.Request(u, address.Command{Action: address.ActionCancelOutflow, Outflow: id}))
	}
}

// The gas has reached the address when fees pass MaxRate.
func TestDelayedSweepStillPaysForItsGas(t *testing.T) {
	m := NewMarket(t)
	m.Gwei = 1_200
	m.Run(20 * MarketMinute)
	had := floatsOf(m, Ethereum)
	u := m.User(USDTPool, 20_000)
	if !m.Until(MarketHour, func() bool { return len(m.Payments()) > 0 }) {
		t.Fatal("setup: no gas was planned")
	}
	m.Gwei = 1_300
	m.Attest(KindFee, []FeeReport{{Chain: Ethereum, Rate: 1_300 * Gwei, Tip: Gwei}})
	m.Run(30 * MarketMinute)
	m.Gwei = 1
	m.Run(2 * MarketHour)
	spent, paid := (had-floatsOf(m, Ethereum))*m.Price["eth"], 20_000-m.Has(u, USDTPool)
	if paid < spent/2 || paid > 10_000 {
		t.Errorf("the floats spent $%.0f on the deposit, which paid %.2f USDT", spent, paid)
	}
}

// A bump of the first refill of a gas vault needs 300,000 gas beside its value. A cancel needs 21,000.
func TestRefillOfANewGasVaultHoldsUpNoPayout(t *testing.T) {
	m := NewMarket(t)
	m.Gwei = 0.08
	u := m.Funded("eth", 5)
	gas := m.Vault(Ethereum, address.RoleGas)
	gas.Float = fixed.Int{}
	CustodyOf(m.State).Senders.Put(gas.Address, gas)
	m.Gwei, m.Tip = 500, 2
	if m.Run(30 * MarketMinute); m.Vault(Ethereum, address.RoleHot).Next == 0 {
		t.Fatal("setup: no refill")
	}
	id := m.Take(u, address.ActionWithdraw, "eth", 1)
	if !m.PaidWithin(4*MarketHour, id) {
		t.Errorf("after four hours at 500 gwei a payout is %s, with %g ETH in the float, behind %+v",
			m.StateOf(id), m.Coins("eth", m.Vault(Ethereum, address.RoleHot).Float), unminedFrom(m, OutflowGas))
	}
}

// spike has payouts planned at 0.08 gwei, before a rise to 500. Protocol version 4 cancels them, and pays them afterward.
func spike(m *Market, u MarketUser, asset string, payouts int, coins float64) {
	m.T.Helper()
	var ids []uint64
	for range payouts {
		ids = append(ids, m.Take(u, address.ActionWithdraw, asset, coins))
	}
	m.Gwei, m.Tip = 500, 2
	m.Run(45 * MarketMinute)
	m.Gwei, m.Tip = 0.08, 0.01
	for _, id := range ids {
		if !m.PaidWithin(MarketHour, id) || (At(&m.State.Outflows, id).Binding == 0) != m.State.Has(core.GasWindow) {
			m.T.Fatalf("after the spike: %+v", At(&m.State.Outflows, id))
		}
	}
}

func TestGasSpikesDoNotEndTokenPayouts(t *testing.T) {
	m := NewMarket(t)
	m.Gwei, m.WeighsEther = 0.08, true
	buyer, lender := m.Funded("eth", 20), m.Funded(USDTPool, 50_000)
	for range 2 {
		spike(m, lender, USDTPool, 16, 100)
		m.Refill(buyer, USDTPool)
	}
	if hot := m.Vault(Ethereum, address.RoleHot); !hot.Due.IsZero() {
		t.Errorf("the bumps spent %g ETH of the depositors beyond the float", m.Coins("eth", hot.Due))
	}
	id := m.Take(lender, address.ActionWithdraw, USDTPool, 100)
	if !m.Until(2*MarketHour, func() bool { m.Refill(buyer, USDTPool); return m.StateOf(id) == Paid }) {
		t.Errorf("at 0.08 gwei and with a willing buyer, a payout is %s; the gas vault has %g ETH, and the offers are %+v",
			m.StateOf(id), m.Coins("eth", m.Vault(Ethereum, address.RoleGas).Float), m.State.FloatOffers())
	}
}

func TestGasSpikeDoesNotFreezeTheEtherPool(t *testing.T) {
	m := NewMarket(t)
	m.Gwei = 0.08
	lender, small := m.Funded("eth", 20), m.Funded("eth", 0.2)
	spike(m, small, "eth", 16, 0.01)
	if p := At(&m.State.Pools, "eth"); !p.Deficit.IsZero() || p.Frozen {
		t.Errorf("16 payouts of 0.01 ETH left a deficit of %g ETH; frozen: %v; the other lender's withdrawal of 19.99 ETH: %s",
			m.Coins("eth", p.Deficit), p.Frozen, m.Request(lender, m.Payout(address.ActionWithdraw, "eth", 19.99)))
	}
}

// Fees exceed MaxRate. A stranger's gift arrives during the spike or just before it, and a top-up follows.
func TestGasSpikeDoesNotHideAnEtherTopUp(t *testing.T) {
	for _, gift := range []struct {
		asset  string
		coins  float64
		before bool // its gas is sent, but its sweep cannot be planned in time
	}{{"eth", 0.005, false}, {USDTPool, 50, false}, {USDTPool, 12, true}} {
		t.Run(fmt.Sprint(gift), func(t *testing.T) {
			m := NewMarket(t, func(g *Genesis) { g.Chains[1].MaxRate = 3 * Gwei })
			u := m.Funded("eth", 1)
			if gift.before {
				m.Send(u, gift.asset, gift.coins)
				m.Attest(KindClock, Clock{Millis: m.State.Millis + 1})
				m.EstimateGas()
				m.MineBlocks()
				m.Attest(KindFee, []FeeReport{{Chain: Ethereum, Rate: 2 * Gwei}})
			}
			m.Gwei = 2.9
			if m.Run(20 * MarketMinute); !gift.before {
				m.Send(u, gift.asset, gift.coins)
			}
			m.Run(5 * MarketMinute)
			at := m.InflowTo(u.ID, "eth", PurposeSupply, "1").Address
			from := CustodyOf(m.State).Senders.At(at)
			balance := LessOrZero(Must(fixed.Add(Must(fixed.Add(from.Received, from.Gas)), Num("20000000000000000000"))), from.Spent)
			if _, word := m.State.NativeReceived(at, m.FinalHeight(), balance); word != NativeMore {
				t.Errorf("members cannot count 20 ETH at the address: %+v", from)
			}
		})
	}
}

func quorumVotes(m *Market, p Proposal) {
	p.Text = "test"
	m.Attest(KindVote, Vote{Hash: p.Hash(), Yes: true, Proposal: &p})
}

// parked returns a withdrawal that a spike has canceled, and whose Max fee is too low for the 2 gwei after it.
func parked(m *Market, u MarketUser, coins float64) uint64 {
	cmd := m.Payout(address.ActionWithdraw, USDTPool, coins)
	cmd.MaxFee = m.State.Grammar().Amount(USDTPool, "300000")
	m.Ok(m.Request(u, cmd))
	id := m.State.NextOutflow - 1
	m.Gwei = 500
	m.Run(45 * MarketMinute)
	m.Gwei = 2
	m.Run(30 * MarketMinute)
	if o := At(&m.State.Outflows, id); o.State != Queued || o.Binding != 1 {
		m.T.Fatalf("setup: %+v", o)
	}
	return id
}

func TestLoweredCapAppliesToAPayoutThatIsQueuedAgain(t *testing.T) {
	m := NewMarket(t, UnderRules(4))
	m.Gwei = 0.08
	u := m.Funded(USDTPool, 100_000)
	id := parked(m, u, 25_000)
	quorumVotes(m, Proposal{Kind: ProposeSet, Changes: []Change{{Pool: USDTPool, Name: "cap_day", Value: "1000000000"}}})
	m.Run(MarketMinute)
	if _, daily := PayoutsOf(m.State).Capacities(USDTPool); m.Coins(USDTPool, daily) != 1_000 {
		t.Fatalf("setup: the daily cap is %s", daily)
	}
	if m.Gwei = 0.08; m.PaidWithin(MarketHour, id) {
		t.Error("25000 USDT were planned and paid after a vote lowered the daily cap to 1000")
	}
}

func etherPoolIsSound(m *Market, lender MarketUser) {
	m.T.Helper()
	if p := At(&m.State.Pools, "eth"); !p.Deficit.IsZero() || p.Frozen {
		m.T.Errorf("deficit %g ETH, frozen %v, hot float %g ETH; the other lender's withdrawal of 9.99 ETH: %s", m.Coins("eth", p.Deficit), p.Frozen,
			m.Coins("eth", m.Vault(Ethereum, address.RoleHot).Float), m.Request(lender, m.Payout(address.ActionWithdraw, "eth", 9.99)))
	}
}

// As in TestNinefoldSpikeDoesNotFreezeTheEtherPool, but the recipient's code rejects the bumped payments.
func TestBumpedPayoutsThatRevertDoNotFreezeTheEtherPool(t *testing.T) {
	m := NewMarket(t)
	m.Gwei = 55
	lender, small := m.Funded("eth", 10), m.Funded("eth", 1)
	m.Run(10 * MarketMinute)
	for range 16 {
		cmd := m.Payout(address.ActionWithdraw, "eth", 0.05)
		cmd.MaxFee = m.State.Grammar().Amount("eth", m.Units("eth", 0.003))
		m.Ok(m.Request(small, cmd))
	}
	m.Attest(KindClock, Clock{Millis: m.State.Millis + 1_000})
	m.Gwei = 500
	m.Step()
	m.Step()
	open := m.Payments()
	if len(open) != 16 {
		t.Fatalf("setup: %d payments", len(open))
	}
	for _, b := range open {
		m.Mined[b.ID] = true // This test mines them.
	}
	m.Run(15 * MarketMinute)
	for _, b := range open {
		b = At(&m.State.Batches, b.ID)
		tx := *b.Newest().Ethereum
		if b.Newest().Cancels() || tx.FeeCap < 500*Gwei {
			t.Fatalf("setup: %+v", tx)
		}
		tx.Value = fixed.Int{}
		final := m.FinalFact(b, OutcomeReverted)
		final.Body, final.Fee, final.Height = b.Newest().Body, m.ExecuteOnEthereum(&tx), m.EthereumHeight()
		m.Attest(KindFinal, final)
		m.Step() // The next nonce is now the lowest.
	}
	m.Run(20 * MarketMinute)
	etherPoolIsSound(m, lender)
}

// The members see stuck payouts, and vote to cancel them.
func TestVotedCancelsInASpikeDoNotFreezeTheEtherPool(t *testing.T) {
	m := NewMarket(t)
	m.Gwei = 0.08
	lender, small := m.Funded("eth", 10), m.Funded("eth", 0.2)
	for range 16 {
		m.Take(small, address.ActionWithdraw, "eth", 0.01)
	}
	m.Gwei, m.Tip = 500, 2
	m.Run(5 * MarketMinute)
	for _, b := range m.Payments() {
		quorumVotes(m, Proposal{Kind: ProposeCancel, Act: &OutflowAct{Batch: b.ID, Outcome: "refund"}})
	}
	m.Run(MarketHour)
	etherPoolIsSound(m, lender)
}

// Nobody signs for three hours at 0.02 gwei, which must not use up the batch's transactions. Then gas rises.
func TestLongUnsignedPayoutHoldsUpNobody(t *testing.T) {
	m := NewMarket(t, UnderRules(NewestRules))
	m.Gwei, m.Tip = 0.02, 0.001
	first, second := m.Funded(USDTPool, 5_000), m.Funded(USDTPool, 5_000)
	id := m.Take(first, address.ActionWithdraw, USDTPool, 1_000)
	m.Mined[m.State.NextBatch] = true
	m.Run(3*MarketHour + 15*MarketMinute)
	batch := At(&m.State.Outflows, id).Batch
	if m.StateOf(id) != Cancelling {
		t.Fatalf("setup: %s", m.StateOf(id))
	}
	m.Gwei = 20
	delete(m.Mined, batch)
	m.Run(20 * MarketMinute)
	if later := m.Take(second, address.ActionWithdraw, USDTPool, 1_000); !m.PaidWithin(4*MarketHour, later) {
		b := At(&m.State.Batches, batch)
		t.Errorf("after four hours at 20 gwei a payout is %s, behind one with %d transactions, a fee cap of %d wei",
			m.StateOf(later), b.Bodies(), b.Newest().Ethereum.FeeCap)
	}
}

package ledger_test

import (
	"fmt"
	"testing"

	. "github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/core"
	. "github.com/coffer-network/coffer/ledger/internal/ledgertest"
)

func (r returningLoan) owed() fixed.Int { return LendingOf(r.State).Owed(r.id, "usdt.eth") }

func (r returningLoan) remainders() AccountID {
	return LendingOf(r.State).RemainderAccount("usdt.eth", "btc")
}

func (r returningLoan) expectRemainder(waits Code) {
	r.T.Helper()
	if got, owed := r.State.RemainderOf(r.id); !owed || got != waits || len(r.returned("btc")) > 0 {
		r.T.Fatalf("remainder: %v, waiting for %q, want %q; %s are owed", owed, got, waits, r.owed())
	}
}

func TestRemainderIsSettledWithTwiceTheBonus(t *testing.T) {
	r := borrowReturning(t)
	r.Deposit(r.id, "usdt.eth", PurposeRepay, "19799000000")
	r.Rounds(3)
	r.expect(ReturnPending, "", 0) // 201 USDT are more than 1%.

	r.Deposit(r.id, "usdt.eth", PurposeRepay, "101000000")
	r.Rounds(4)
	r.expect(ReturnComplete, "", 1)
	debt := dollars(r.State, "usdt.eth", LendingOf(r.State).Owed(r.remainders(), "usdt.eth"))
	taken := dollars(r.State, "btc", LendingOf(r.State).SuppliedIn(r.remainders(), "btc"))
	if debt < 100 || debt > 102 || taken < debt*1.1 || taken > debt*1.101 {
		t.Fatalf("a debt of $%f has moved with collateral worth $%f", debt, taken)
	}

	cmd := liquidateCommand(r.Cluster, r.owner, "max", "", "0")
	cmd.Borrower = Must(core.HexBytes16(r.remainders()))
	r.Accepts(r.lender, cmd)
	if a, p := At(&r.State.Accounts, r.remainders()), At(&r.State.Pools, "usdt.eth"); a.Indebted() || !p.Deficit.IsZero() || !p.Treasury.Losses.IsZero() {
		t.Errorf("after the liquidation: %+v, %+v", a.Positions, p)
	}
}

func TestRemainderWaitsWhileNobodyCouldLiquidateIt(t *testing.T) {
	r := borrowReturning(t)
	r.changePool("btc", func(p *Pool) { p.Paused = true })
	r.Deposit(r.id, "usdt.eth", PurposeRepay, "19800920000") // The sweep costs 0.91 USDT, so 199.99 are left.
	r.Rounds(2)
	r.expectRemainder(Paused)

	r.skip(60 * core.DayMillis)
	if r.owed().Less(Num("200000001")) {
		t.Fatalf("the test needs interest that takes the debt above 1%%, but it is %s", r.owed())
	}
	r.Refresh()
	r.changePool("btc", func(p *Pool) { p.Paused = false })
	r.Deposit(r.id, "btc", PurposeSupply, "100000") // Any change of the account looks at its debt again.
	r.Refresh()
	r.Rounds(5)
	if !r.owed().IsZero() || len(r.returned("btc")) == 0 {
		t.Errorf("%s are still owed: %+v", r.owed(), r.Loan(r.id).Return)
	}
}

func TestRemainderWaitsForAnAttestedRepayment(t *testing.T) {
	for name, c := range map[string]struct {
		short, sent  string
		waitsForever bool
	}{
		"worth a sweep":     {"19900000000", "101000000", true},
		"not worth a sweep": {"20000890000", "20000", false},
	} {
		t.Run(name, func(t *testing.T) {
			r := borrowReturning(t)
			r.changePool("btc", func(p *Pool) { p.Paused = true })
			r.Deposit(r.id, "usdt.eth", PurposeRepay, c.short)
			r.All(KindInflow, r.InflowTo(r.id, "usdt.eth", PurposeRepay, c.sent)) // Nobody signs its sweep.
			r.changePool("btc", func(p *Pool) { p.Paused = false })
			beat(r.Cluster)
			beat(r.Cluster)
			r.expectRemainder(NotArrived)

			r.skip(core.DayMillis)
			for range 300 {
				r.Live(15_000)
			}
			if settled := Has(&r.State.Accounts, r.remainders()); settled == c.waitsForever {
				t.Errorf("settled after a day: %v: %+v", settled, r.Loan(r.id).Return)
			}
		})
	}
}

func TestHugeMaxFeeMakesNoRealDebtARemainder(t *testing.T) {
	r := grantReturning(t, func(c *Cluster, a *address.Command) {
		a.MaxFee = c.State.Grammar().Amount("usdt.eth", "15000000000")
		c.All(KindPause, Pause{Seconds: 600})
	})
	r.asks(address.Command{Action: address.ActionCancelOutflow, Outflow: r.Loan(r.id).Outflow})
	r.asks(r.BorrowUSDT("5000000000"))
	r.skip(600_000)
	r.Refresh()
	r.Rounds(4)
	if At(&r.State.Accounts, r.id).Outflows > 0 || r.owed().Less(Num("5000000000")) {
		t.Errorf("%s are owed: %+v", r.owed(), At(&r.State.Accounts, r.id))
	}
}

// The owner repays most of a loan whose payout is still queued, cancels that payout, and borrows again.
// The refund has left no debt, so nothing of the new loan is a remainder.
func TestRepaymentBeforeARefundMakesNoRealDebtARemainder(t *testing.T) {
	m := newWaitingLoan(t)
	m.grantSimple(false)
	u := MarketUser{Wallet: m.owner, ID: m.id}
	asks := func(cmd address.Command) {
		t.Helper()
		m.Accepts(m.owner, cmd, func(a *address.Command) {
			a.Account, a.Nonce = Must(core.HexBytes16(m.id)), At(&m.State.Accounts, m.id).Nonce
		})
	}
	owed := func(id AccountID) float64 { return m.Coins(USDTPool, LendingOf(m.State).Owed(id, USDTPool)) }
	m.Transfer(m.State.AddressesOf(m.id, Ethereum, PurposeRepay)[0].Address, USDTPool, 10_000)
	if !m.Until(2*MarketHour, func() bool { return owed(m.id) < 16_000 }) || m.StateOf(m.payout) != Queued {
		t.Fatalf("the scenario needs a repayment beside a queued payout: %g owed, payout %s", owed(m.id), m.StateOf(m.payout))
	}
	asks(address.Command{Action: address.ActionCancelOutflow, Outflow: m.payout})

	again := m.State.NextOutflow
	asks(m.Payout(address.ActionBorrow, USDTPool, 19_900)) // Its supply of 10,000 USDT pays half of that.
	if !m.PaidWithin(MarketDay, again) {
		t.Fatalf("the second payout is %s", m.StateOf(again))
	}
	m.Run(MarketMinute)
	if taker := LendingOf(m.State).RemainderAccount(USDTPool, "btc"); owed(taker) > 250 {
		t.Errorf("%.0f USDT of a loan of 25,000 were settled as a remainder, with %.4f BTC; the borrower owes %g and holds %g BTC",
			owed(taker), m.Has(MarketUser{ID: taker}, "btc"), owed(m.id), m.Has(u, "btc"))
	}
}

// A repayment in bitcoin is 0.5% short. Its block is reorganized, and it confirms again twenty minutes later.
func TestReorganizedRepaymentLeavesNoSecondRemainder(t *testing.T) {
	r := borrowReturning(t, bitcoinLoan)
	repayment := r.InflowTo(r.id, "btc", PurposeRepay, "9950000")
	r.All(KindInflow, repayment)
	beat(r.Cluster)
	beat(r.Cluster)
	r.Undo(repayment)
	r.skip(20 * 60_000)
	repayment.Block, repayment.Height = "block-again", At(&r.State.Tips, Bitcoin).Height
	r.All(KindInflow, repayment)
	r.Mine(Bitcoin, 12)
	for range 3 {
		r.skip(core.DayMillis)
		r.Refresh()
		r.Rounds(4)
	}
	if held := LendingOf(r.State).SuppliedIn(r.id, USDTPool); !held.IsZero() {
		t.Errorf("three days later %s satoshis of debt hold %s units of USDT: %+v", LendingOf(r.State).Owed(r.id, "btc"), held, r.Loan(r.id).Return)
	}
}

// A gift of one unit has waited at the repayment address for a day. A repayment that covers the remainder is attested in
// a gas spike. docs/use/risks.md says that it is awaited for a day.
func TestOldGiftDoesNotEndTheWaitForARepayment(t *testing.T) {
	for name, gift := range map[string]bool{"no gift": false, "old gift": true} {
		t.Run(name, func(t *testing.T) {
			r := borrowReturning(t)
			r.changePool("btc", func(p *Pool) { p.Paused = true })
			r.Deposit(r.id, USDTPool, PurposeRepay, "19900000000")
			if gift {
				r.All(KindInflow, r.InflowTo(r.id, USDTPool, PurposeRepay, "1"))
			}
			r.skip(core.DayMillis + core.HourMillis)
			r.Refresh()
			r.FeeRate(Ethereum, 100*Gwei, Gwei)
			r.All(KindInflow, r.InflowTo(r.id, USDTPool, PurposeRepay, "105000000"))
			r.changePool("btc", func(p *Pool) { p.Paused = false })
			for range 70 {
				r.Tick(45_000)
				r.Refresh()
				r.FeeRate(Ethereum, 100*Gwei, Gwei)
			}
			if Has(&r.State.Accounts, r.remainders()) {
				t.Error("the remainder was settled from the collateral about an hour after a repayment that covers it was attested")
			}
		})
	}
}

// A loan of 0.1 BTC is repaid but for 0.9%, and that repayment is final. A stranger then sends 546 satoshis to its
// repay address every four blocks.
func TestDustDoesNotHoldUpARemainder(t *testing.T) {
	for _, dust := range []bool{false, true} {
		t.Run(fmt.Sprint("dust=", dust), func(t *testing.T) {
			r := borrowReturning(t, bitcoinLoan)
			r.All(KindInflow, r.InflowTo(r.id, "btc", PurposeRepay, "9910000"))
			gifts := 0
			for block := range 144 {
				if dust && block%4 == 3 {
					r.All(KindInflow, r.InflowTo(r.id, "btc", PurposeRepay, "546"))
					gifts++
				}
				r.Mine(Bitcoin, 1)
				r.skip(10 * 60_000)
				r.Refresh()
				beat(r.Cluster)
				beat(r.Cluster)
			}
			if waits, owed := r.State.RemainderOf(r.id); owed || len(r.returned(USDTPool)) == 0 {
				t.Errorf("after a day and %d gifts of 546 satoshis, %s satoshis hold %s units of USDT (%s)",
					gifts, LendingOf(r.State).Owed(r.id, "btc"), LendingOf(r.State).SuppliedIn(r.id, USDTPool), waits)
			}
		})
	}
}

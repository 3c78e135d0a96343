package ledger_test

import (
	"testing"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/internal/core"
	"github.com/coffer-network/coffer/ledger/internal/ledgertest"
)

// waitingLoan is a granted loan of 25,000 USDT under the model genesis. Its payout waits for the outflow cap,
// because another user has just borrowed 59,000.
type waitingLoan struct {
	*ledgertest.Market
	owner  ledgertest.Wallet
	id     ledger.AccountID
	payout uint64
}

func newWaitingLoan(t *testing.T) *waitingLoan {
	m := &waitingLoan{Market: ledgertest.NewMarket(t, ledgertest.UnderRules(ledger.NewestRules), ledgertest.WithEscrows), owner: ledgertest.BTCWallet(500)}
	m.Funded(ledgertest.USDTPool, 150_000)
	m.PaidWithin(ledgertest.MarketHour, m.Take(m.Funded("sol", 950), address.ActionBorrow, ledgertest.USDTPool, 59_000))
	return m
}

// grantSimple grants a loan with an automatic return against 0.4 BTC, at an LTV of 62.5%. The limit is 65%.
func (m *waitingLoan) grantSimple(unsigned bool) {
	m.id = ledgertest.LoanOf(m.Cluster, m.owner, 0)
	text := m.LoanText(m.owner, 0, func(a *address.Command) {
		g := m.State.Grammar()
		a.Amount, a.Collateral = g.Amount(ledgertest.USDTPool, "25000000000"), g.Amount("btc", "40000000")
		a.AutoReturn, a.OverpaymentTo = true, a.To
		if unsigned {
			a.Unsigned, a.Salt = true, [16]byte{1}
			a.Account = address.UnsignedLoanID(a)
			m.id = core.Hex16(a.Account)
		}
	})
	in := &ledger.Intent{Text: text}
	if !unsigned {
		in = m.owner.Sign(text)
	}
	m.Ok(m.Cluster.Run(ledger.Command{Intent: in}))
	m.Send(ledgertest.MarketUser{ID: m.id}, "btc", 0.4)
	m.Until(2*ledgertest.MarketHour, func() bool { return m.Loan(m.id).Phase == ledger.LoanGranted })
	m.waits(m.Loan(m.id).Outflow)
}

// grantEscrow grants an escrow loan against 0.435 BTC, at an LTV of 57.5%. The limit is 60%.
func (m *waitingLoan) grantEscrow() {
	m.id = ledgertest.EscrowOf(m.Cluster, m.owner, 0)
	m.Ok(m.Cluster.Run(ledger.Command{Intent: m.owner.Sign(m.EscrowText(m.owner, 0, func(a *address.Command) {
		a.Collateral = m.State.Grammar().Amount("btc", "43500000")
	}))}))
	coin := m.EscrowCoin(m.id, 43_500_000)
	m.Run(ledgertest.MarketHour + 10*ledgertest.MarketMinute)
	m.Attest(ledger.KindInflow, coin)
	for i := range 2 {
		m.Attest(ledger.KindCosign, m.Acknowledgment(m.id, i))
	}
	m.Run(ledgertest.MarketMinute)
	m.waits(m.Escrow(m.id).Outflow)
}

func (m *waitingLoan) waits(payout uint64) {
	m.payout = payout
	if m.Run(ledgertest.MarketHour); m.StateOf(payout) != ledger.Queued {
		m.T.Fatalf("the scenario needs a queued payout, but it is %s", m.StateOf(payout))
	}
}

// dip lowers bitcoin by 4.5% for a quarter of an hour.
func (m *waitingLoan) dip() {
	m.Price["btc"] = 95_500
	m.Run(15 * ledgertest.MarketMinute)
	m.Price["btc"] = 100_000
}

// wantLoanOrCollateral requires that the borrower ends with one of the two, and need not send anything.
func (m *waitingLoan) wantLoanOrCollateral() {
	m.T.Helper()
	settled := func() bool {
		if e, ok := m.State.Escrows.Get(m.id); ok {
			return m.StateOf(m.payout) == ledger.Paid || e.Phase == ledger.EscrowClosed
		}
		return m.StateOf(m.payout) == ledger.Paid || m.Has(ledgertest.MarketUser{ID: m.id}, "btc") == 0
	}
	if !m.Until(12*ledgertest.MarketHour, settled) {
		debt := ledgertest.LendingOf(m.State).Owed(m.id, ledgertest.USDTPool)
		m.T.Errorf("the loan's payout is %s, and twelve hours later a debt of %g USDT still holds all collateral", m.StateOf(m.payout), m.Coins(ledgertest.USDTPool, debt))
	}
}

// The borrower does nothing.
func TestLoanThatIsNeverPaidFreesItsCollateral(t *testing.T) {
	t.Run("unsigned loan, brief price dip", func(t *testing.T) {
		m := newWaitingLoan(t)
		m.grantSimple(true)
		m.dip()
		m.wantLoanOrCollateral()
	})
	t.Run("escrow loan, brief price dip", func(t *testing.T) {
		m := newWaitingLoan(t)
		m.grantEscrow()
		m.dip()
		m.wantLoanOrCollateral()
	})
}

func TestCanceledLoanFreesItsCollateral(t *testing.T) {
	m := newWaitingLoan(t)
	m.grantSimple(false)
	m.Accepts(m.owner, address.Command{Action: address.ActionCancelOutflow, Outflow: m.payout}, func(a *address.Command) {
		a.Account, a.Nonce = ledgertest.Must(core.HexBytes16(m.id)), ledgertest.At(&m.State.Accounts, m.id).Nonce
	})
	m.wantLoanOrCollateral()
}

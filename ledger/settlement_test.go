package ledger_test

import (
	"fmt"
	"strconv"
	"strings"
	"testing"

	. "github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	. "github.com/coffer-network/coffer/ledger/internal/ledgertest"
)

// settlement proposes an order whose claims were valued at 50,000 USD per bitcoin.
func settlement(order int, payments ...Compensation) Proposal {
	return Proposal{Kind: ProposeSettle, Text: "because", Settle: &Settlement{
		TxID: fmt.Sprintf("%064x", order), Payments: payments, Prices: []ClosingPrice{{Asset: "btc", Price: Num("5000000000000")}},
	}}
}

// votedTwice takes a proposal through both of its votes and delays.
func votedTwice(c *Cluster, p Proposal) Decided {
	c.T.Helper()
	c.Carried(p)
	c.Tick(6_000)
	c.Carried(p)
	c.Tick(6_000)
	return c.LastDecided()
}

func settled(c *Cluster, p Proposal) {
	c.T.Helper()
	if d := votedTwice(c, p); d.Proposal.Hash() != p.Hash() || d.How != DecidedDone {
		c.T.Fatalf("the settlement is %s: %s", d.How, d.Code)
	}
}

func TestSettlementTakesSupplyOnceAtTheClosingPrices(t *testing.T) {
	c, lender, _ := insured(t, NewestRules)
	id := AccountOf(c, lender)
	c.Deposit(id, "btc", PurposeSupply, "10000000")
	c.Voted(StopProposal("", FlagHalt))
	c.Prices("9000000000000", "250000000000", "100000000")
	usdt, treasury := LendingOf(c.State).SuppliedIn(id, "usdt.eth"), At(&c.State.Pools, "btc").TreasuryShares
	half := settlement(1, Compensation{Account: id, Sats: 5_000_000 + Must(strconv.ParseUint(usdt.String(), 10, 64))/1000})
	settled(c, half)
	left := LendingOf(c.State).SuppliedIn(id, "usdt.eth")
	if btc := LendingOf(c.State).SuppliedIn(id, "btc"); !near(btc, fixed.New(5_000_000)) || !near(left, Must(fixed.DivFloor(usdt, fixed.New(2)))) {
		t.Errorf("after half of the claim was paid, %s sat and %s of %s USDT are left", btc, left, usdt)
	}
	if got := At(&c.State.Pools, "btc").TreasuryShares; !near(got, AddCapped(treasury, fixed.New(5_000_000))) {
		t.Errorf("the treasury went from %s to %s", treasury, got)
	}
	c.Restart()
	half.Text = "again"
	if code := c.Propose(0, half); code != BadParam {
		t.Errorf("the same order again: %s", code)
	}
}

func TestTwoProposalsForOneOrderSettleItOnce(t *testing.T) {
	c, _, borrower := insured(t, NewestRules)
	id := AccountOf(c, borrower)
	c.Voted(StopProposal("", FlagHalt))
	first := settlement(1, Compensation{Account: id, Sats: 30_000_000})
	second := first
	second.Text = "another reason"
	c.Carried(second)
	settled(c, first)
	c.Carried(second)
	c.Tick(6_000)
	if left := LendingOf(c.State).SuppliedIn(id, "btc"); c.LastDecided().How != DecidedRefused || !near(left, fixed.New(70_000_000)) {
		t.Errorf("the second proposal is %s, and %s sat are left", c.LastDecided().How, left)
	}
}

// The depositor asked to withdraw, and then redeemed. The payout must not leave after the halt.
func TestSettlementRefundsAQueuedWithdrawal(t *testing.T) {
	c, _, borrower := insured(t, NewestRules)
	id, payout := AccountOf(c, borrower), c.WithdrawBTC(borrower, "40000000")
	c.Voted(StopProposal("", FlagHalt))
	settled(c, settlement(1, Compensation{Account: id, Sats: 100_000_000}))
	if state, a := At(&c.State.Outflows, payout.ID).State, At(&c.State.Accounts, id); state != Refunded || len(a.Positions) != 0 {
		t.Errorf("the payout is %s, and the positions are %+v", state, a.Positions)
	}
	if code := c.Ask(borrower, c.Payout(address.ActionWithdraw, "btc", "40000000", PayeeBTC(1), "10000")); code == OK {
		t.Error("the account can withdraw again")
	}
}

func TestSettlementBooksAShortfallAsDebt(t *testing.T) {
	c, _, borrower := insured(t, NewestRules)
	id, unknown := AccountOf(c, borrower), strings.Repeat("f", 32)
	c.WithdrawBTC(borrower, "40000000")
	c.Settle()
	c.Voted(StopProposal("", FlagHalt))
	settled(c, settlement(1, Compensation{Account: id, Sats: 100_000_000}, Compensation{Account: unknown, Sats: 1_000_000}))
	if at := At(&c.State.Accounts, id).Position("btc"); !at.Supply.IsZero() || !near(at.Debt, fixed.New(40_000_000)) || LendingOf(c.State).Accounts.Has(unknown) {
		t.Errorf("the position is %+v; the unknown account exists: %v", at, LendingOf(c.State).Accounts.Has(unknown))
	}
}

// Depositors who did not redeem must not bear a loss that the guardians have made good.
func TestSettlementReducesTheDeficit(t *testing.T) {
	c, _, borrower := insured(t, NewestRules)
	saver := c.Open(BTCWallet(9))
	stolen := c.Deposit(saver, "btc", PurposeSupply, "10000000")
	c.All(KindForeign, ForeignFact{Chain: Bitcoin, Resource: stolen.ID, TxID: "t", Height: At(&c.State.Tips, Bitcoin).Height, Block: "b"})
	if At(&c.State.Pools, "btc").Deficit.IsZero() {
		t.Fatal("the theft left no deficit")
	}
	settled(c, settlement(1, Compensation{Account: AccountOf(c, borrower), Sats: 100_000_000}))
	if p := At(&c.State.Pools, "btc"); !p.Deficit.IsZero() || p.Impaired.Open || !near(p.TreasuryShares, fixed.New(90_000_000)) {
		t.Errorf("deficit %s, withdrawals limited: %v, treasury %s", p.Deficit, p.Impaired.Open, p.TreasuryShares)
	}
}

func TestSettlementRejections(t *testing.T) {
	c, lender, _ := insured(t, NewestRules)
	pay := Compensation{Account: AccountOf(c, lender), Sats: 1_000_000}
	c.Accepts(lender, lockCommand(c, 0, "usdt.eth", "1000000000"))
	if code := c.Propose(0, settlement(1, pay)); code != BadParam {
		t.Errorf("without a halt: %s", code)
	}
	c.Voted(StopProposal("", FlagHalt))
	for name, tc := range map[string]struct {
		p    Proposal
		want Code
	}{
		"no order":          {Proposal{Kind: ProposeSettle, Text: "x"}, Malformed},
		"another kind":      {Proposal{Kind: ProposeResume, Text: "x", Settle: settlement(1, pay).Settle}, Malformed},
		"no payment":        {settlement(1), Malformed},
		"an account twice":  {settlement(1, pay, pay), Malformed},
		"nothing paid":      {settlement(1, Compensation{Account: pay.Account}), Malformed},
		"no account":        {settlement(1, Compensation{Account: "x", Sats: 1}), Malformed},
		"a bond":            {settlement(1, Compensation{Account: c.State.BondID(c.State.Epoch().Members[0].ID, "usdt.eth"), Sats: 1}), BadParam},
		"an ordinary order": {settlement(1, pay), OK},
	} {
		if code := c.Apart().Propose(0, tc.p); code != tc.want {
			t.Errorf("%s: %s, want %s", name, code, tc.want)
		}
	}
	old, _, _ := insured(t, 3)
	old.Voted(StopProposal("", FlagHalt))
	if code := old.Propose(0, settlement(1, pay)); code != Malformed {
		t.Errorf("under protocol version 3: %s", code)
	}
}

func TestLargestSettlementFitsInALogEntry(t *testing.T) {
	c, _, _ := insured(t, NewestRules)
	c.Voted(StopProposal("", FlagHalt))
	var payments []Compensation
	for i := range MaxCompensations {
		payments = append(payments, Compensation{Account: fmt.Sprintf("%032x", i), Sats: 1 << 40})
	}
	settled(c, settlement(1, payments...))
	c.Restart()
}

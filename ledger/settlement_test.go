package ledger

import (
	"fmt"
	"strconv"
	"strings"
	"testing"

	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
)

// settlement proposes an order whose claims were valued at 50,000 USD per bitcoin.
func settlement(order int, payments ...Compensation) Proposal {
	return Proposal{Kind: ProposeSettle, Text: "because", Settle: &Settlement{
		TxID: fmt.Sprintf("%064x", order), Payments: payments, Prices: []ClosingPrice{{Asset: "btc", Price: n("5000000000000")}},
	}}
}

// votedTwice takes a proposal through both of its votes and delays.
func (c *cluster) votedTwice(p Proposal) Decided {
	c.t.Helper()
	c.carried(p)
	c.tick(6_000)
	c.carried(p)
	c.tick(6_000)
	return c.lastDecided()
}

func (c *cluster) settled(p Proposal) {
	c.t.Helper()
	if d := c.votedTwice(p); d.Proposal.Hash() != p.Hash() || d.How != DecidedDone {
		c.t.Fatalf("the settlement is %s: %s", d.How, d.Code)
	}
}

func TestSettlementTakesSupplyOnceAtTheClosingPrices(t *testing.T) {
	c, lender, _ := insured(t, 4)
	id := accountOf(c, lender)
	c.deposit(id, "btc", PurposeSupply, "10000000")
	c.voted(stop("", FlagHalt))
	c.prices("9000000000000", "250000000000", "100000000")
	usdt, treasury := lendingOf(c.s).SuppliedIn(id, "usdt.eth"), c.s.Pools.at("btc").TreasuryShares
	half := settlement(1, Compensation{Account: id, Sats: 5_000_000 + must(strconv.ParseUint(usdt.String(), 10, 64))/1000})
	c.settled(half)
	left := lendingOf(c.s).SuppliedIn(id, "usdt.eth")
	if btc := lendingOf(c.s).SuppliedIn(id, "btc"); !near(btc, fixed.New(5_000_000)) || !near(left, must(fixed.DivFloor(usdt, fixed.New(2)))) {
		t.Errorf("after half of the claim was paid, %s sat and %s of %s USDT are left", btc, left, usdt)
	}
	if got := c.s.Pools.at("btc").TreasuryShares; !near(got, addCapped(treasury, fixed.New(5_000_000))) {
		t.Errorf("the treasury went from %s to %s", treasury, got)
	}
	c.restart()
	half.Text = "again"
	if code := c.propose(0, half); code != BadParam {
		t.Errorf("the same order again: %s", code)
	}
}

func TestTwoProposalsForOneOrderSettleItOnce(t *testing.T) {
	c, _, borrower := insured(t, 4)
	id := accountOf(c, borrower)
	c.voted(stop("", FlagHalt))
	first := settlement(1, Compensation{Account: id, Sats: 30_000_000})
	second := first
	second.Text = "another reason"
	c.carried(second)
	c.settled(first)
	c.carried(second)
	c.tick(6_000)
	if left := lendingOf(c.s).SuppliedIn(id, "btc"); c.lastDecided().How != DecidedRefused || !near(left, fixed.New(70_000_000)) {
		t.Errorf("the second proposal is %s, and %s sat are left", c.lastDecided().How, left)
	}
}

// The depositor asked to withdraw, and then redeemed. The payout must not leave after the halt.
func TestSettlementRefundsAQueuedWithdrawal(t *testing.T) {
	c, _, borrower := insured(t, 4)
	id, payout := accountOf(c, borrower), c.withdrawBTC(borrower, "40000000")
	c.voted(stop("", FlagHalt))
	c.settled(settlement(1, Compensation{Account: id, Sats: 100_000_000}))
	if state, a := c.s.Outflows.at(payout.ID).State, c.s.Accounts.at(id); state != Refunded || len(a.Positions) != 0 {
		t.Errorf("the payout is %s, and the positions are %+v", state, a.Positions)
	}
	if code := c.ask(borrower, c.payout(address.ActionWithdraw, "btc", "40000000", payeeBTC(1), "10000")); code == OK {
		t.Error("the account can withdraw again")
	}
}

func TestSettlementBooksAShortfallAsDebt(t *testing.T) {
	c, _, borrower := insured(t, 4)
	id, unknown := accountOf(c, borrower), strings.Repeat("f", 32)
	c.withdrawBTC(borrower, "40000000")
	c.settle()
	c.voted(stop("", FlagHalt))
	c.settled(settlement(1, Compensation{Account: id, Sats: 100_000_000}, Compensation{Account: unknown, Sats: 1_000_000}))
	if at := c.s.Accounts.at(id).Position("btc"); !at.Supply.IsZero() || !near(at.Debt, fixed.New(40_000_000)) || c.s.Accounts.has(unknown) {
		t.Errorf("the position is %+v; the unknown account exists: %v", at, c.s.Accounts.has(unknown))
	}
}

// Depositors who did not redeem must not bear a loss that the guardians have made good.
func TestSettlementReducesTheDeficit(t *testing.T) {
	c, _, borrower := insured(t, 4)
	saver := c.open(btcWallet(9))
	stolen := c.deposit(saver, "btc", PurposeSupply, "10000000")
	c.all(KindForeign, ForeignFact{Chain: Bitcoin, Resource: stolen.ID, TxID: "t", Height: c.s.Tips.at(Bitcoin).Height, Block: "b"})
	if c.s.Pools.at("btc").Deficit.IsZero() {
		t.Fatal("the theft left no deficit")
	}
	c.settled(settlement(1, Compensation{Account: accountOf(c, borrower), Sats: 100_000_000}))
	if p := c.s.Pools.at("btc"); !p.Deficit.IsZero() || p.Impaired.Open || !near(p.TreasuryShares, fixed.New(90_000_000)) {
		t.Errorf("deficit %s, withdrawals limited: %v, treasury %s", p.Deficit, p.Impaired.Open, p.TreasuryShares)
	}
}

func TestSettlementRejections(t *testing.T) {
	c, lender, _ := insured(t, 4)
	pay := Compensation{Account: accountOf(c, lender), Sats: 1_000_000}
	c.accepts(lender, c.lock(0, "usdt.eth", "1000000000"))
	if code := c.propose(0, settlement(1, pay)); code != BadParam {
		t.Errorf("without a halt: %s", code)
	}
	c.voted(stop("", FlagHalt))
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
		"a bond":            {settlement(1, Compensation{Account: c.s.BondID(c.s.Epoch().Members[0].ID, "usdt.eth"), Sats: 1}), BadParam},
		"an ordinary order": {settlement(1, pay), OK},
	} {
		if code := c.apart().propose(0, tc.p); code != tc.want {
			t.Errorf("%s: %s, want %s", name, code, tc.want)
		}
	}
	old, _, _ := insured(t, 3)
	old.voted(stop("", FlagHalt))
	if code := old.propose(0, settlement(1, pay)); code != Malformed {
		t.Errorf("under protocol version 3: %s", code)
	}
}

func TestLargestSettlementFitsInALogEntry(t *testing.T) {
	c, _, _ := insured(t, 4)
	c.voted(stop("", FlagHalt))
	var payments []Compensation
	for i := range MaxCompensations {
		payments = append(payments, Compensation{Account: fmt.Sprintf("%032x", i), Sats: 1 << 40})
	}
	c.settled(settlement(1, payments...))
	c.restart()
}

package payouts_test

import (
	"testing"

	. "github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/core"
	. "github.com/coffer-network/coffer/ledger/internal/ledgertest"
)

// These scenarios are short and change the state only through log entries, so that the recorded logs of a release
// can contain them. The other tests of the same features edit the state directly, or run for too long.

func TestStolenCoinIsCoveredInPartAndThenSocialized(t *testing.T) {
	NeedsRules(t, 4)
	c, lender, insurer := Running(t, Soon, ShortDelays), BTCWallet(2), BTCWallet(3)
	stolen := c.Deposit(c.Open(lender), "btc", PurposeSupply, "10000000")
	c.Deposit(c.Open(insurer), "btc", PurposeSupply, "90000000")
	c.Carried(SetProposal("", "insurance", AccountOf(c, insurer)))
	c.Tick(75_000)
	c.RefreshFees()
	c.All(KindForeign, ForeignFact{Chain: Bitcoin, Resource: stolen.ID, TxID: "theft", Height: At(&c.State.Tips, Bitcoin).Height, Block: "b"})
	c.Unhalt()
	if code := c.Ask(lender, c.Payout(address.ActionWithdraw, "btc", "9900000", PayeeBTC(1), "10000")); code != DeficitLimit {
		t.Errorf("a withdrawal of the lender's share of the loss: %s", code)
	}
	c.Accepts(insurer, address.Command{Action: address.ActionCoverDeficit, Pool: "btc", Amount: c.State.Grammar().Amount("btc", "4000000")})
	if deficit := At(&c.State.Pools, "btc").Deficit; deficit != Num("6000000") {
		t.Fatalf("the deficit is %s after the cover", deficit)
	}
	p := Proposal{Kind: ProposeSocialise, Text: "a theft", Pool: "btc"}
	c.Carried(p)
	c.Tick(6_000)
	for i := range 3 {
		c.Yes(i, p)
	}
	c.Tick(6_000)
	if deficit, left := At(&c.State.Pools, "btc").Deficit, c.HoldsBTC(AccountOf(c, lender)); !deficit.IsZero() || !left.Less(Num("9500000")) {
		t.Errorf("the deficit is %s, and the lender has %s", deficit, left)
	}
}

func TestTreasuryPaysTheInterestOfARepaidLoan(t *testing.T) {
	NeedsRules(t, 4)
	c, _, borrower := Lent(t, ShortDelays, func(g *Genesis) { g.Pools[1].Base, g.Pools[1].RF = 5_000, 5_000 })
	c.Accepts(borrower, c.BorrowUSDT("30000000000"))
	c.Settle()
	c.Tick(600_000)
	c.RefreshFees()
	c.Deposit(AccountOf(c, borrower), USDTPool, PurposeRepay, "30100000000")
	operator := c.Open(ETHWallet(9))
	c.Carried(Proposal{Kind: ProposeTreasury, Text: "costs", Pool: USDTPool, Grants: []Grant{{Account: operator, Amount: Num("50000")}}})
	c.Tick(75_000)
	c.RefreshFees()
	if paid := LendingOf(c.State).SuppliedIn(operator, USDTPool); paid.Less(Num("49998")) {
		t.Errorf("the operator has %s: %+v", paid, c.LastDecided())
	}
}

func TestFeesInATokenRefillARollupsFloat(t *testing.T) {
	r := newRollup(t, address.KindOP, func(g *Genesis) {
		for i := range g.Pools { // The fee of one sweep is then enough for an offer.
			g.Pools[i].MinWithdraw = fixed.New(1)
		}
	})
	w := r.user(1)
	offers, before := r.State.FloatOffers(), r.floats()
	if len(offers) != 1 {
		t.Fatalf("the offers after a sweep are %+v", offers)
	}
	r.Accepts(w, address.Command{Action: address.ActionRefillFloat, Pool: networkToken, Amount: r.State.Grammar().MaxAmount(networkToken)})
	if after := r.floats(); after != Must(fixed.Add(before, offers[0].Cost)) {
		t.Errorf("the floats went from %s to %s with %+v", before, after, offers[0])
	}
}

func TestTokenIsReturnedOnEthereum(t *testing.T) {
	NeedsRules(t, 4)
	c, lender, _ := Lent(t)
	at, _ := c.State.AddressOf(AccountOf(c, lender), Ethereum, PurposeSupply)
	_, most, _ := c.State.QuoteReturn(at.Address, USDTPool)
	c.Accepts(lender, address.Command{
		Action: address.ActionReturnToken, From: EthereumPayee(at.Address), Token: strayToken, Units: "777", To: EthereumPayee(PayeeETH),
		Pool: USDTPool, MaxFee: c.State.Grammar().Amount(USDTPool, most.String()),
	})
	results := At(&c.State.Accounts, AccountOf(c, lender)).Results
	for range 4 { // The address receives gas first.
		c.Settle()
	}
	if o := At(&c.State.Outflows, results[len(results)-1].Outflow); o.Return.Result != ReturnSent {
		t.Errorf("the return is %s: %+v", o.State, o.Return)
	}
}

func TestDebtorMustKeepTheMinimumCollateral(t *testing.T) {
	NeedsRules(t, 5)
	c, _, borrower := Lent(t, func(g *Genesis) { g.Pools[1].MinBorrow = Num("1000000000") })
	c.Accepts(borrower, c.BorrowUSDT("1000000000"))
	c.Settle()
	c.Deposit(AccountOf(c, borrower), USDTPool, PurposeRepay, "990000000")
	c.RefreshFees()
	if code := c.Ask(borrower, c.Payout(address.ActionWithdraw, "btc", "99000000", PayeeBTC(1), "10000")); code != BelowMinCollateral {
		t.Errorf("a withdrawal that leaves $500: %s", code)
	}
	c.WithdrawBTC(borrower, "97000000")
}

func TestSuspendedDepositPaysForALiquidation(t *testing.T) {
	NeedsRules(t, 5)
	c, _, borrower := Lent(t, func(g *Genesis) { g.Params.DeviationBps, g.Pools[1].SupplyCap = 10_000, Num("100000000000") })
	c.Accepts(borrower, c.BorrowUSDT("30000000000"))
	c.Settle()
	liquidator := ETHWallet(9)
	id := c.Open(liquidator)
	c.Deposit(id, USDTPool, PurposeSupply, "20000000000")
	before := At(&c.State.Suspense, id+"/"+USDTPool)
	c.Prices("3400000000000", "250000000000", "100000000")
	g := c.State.Grammar()
	c.Accepts(liquidator, address.Command{
		Action: address.ActionLiquidate, Borrower: Must(core.HexBytes16(AccountOf(c, borrower))), Pool: USDTPool, CollateralPool: "btc",
		Amount: g.Amount(USDTPool, "5000000000"), MaxFee: g.Amount("btc", "0"),
	})
	if after := At(&c.State.Suspense, id+"/"+USDTPool); before.Reason != string(SupplyCap) || !after.Amount.Less(before.Amount) {
		t.Errorf("the suspended balance went from %+v to %+v", before, after)
	}
}

func TestUnfinalDepositPaysForNoLiquidation(t *testing.T) {
	NeedsRules(t, 6)
	c, debtor, _ := Lent(t)
	c.Accepts(debtor, c.Payout(address.ActionBorrow, "btc", "80000000", PayeeBTC(1), "10000"))
	c.Settle()
	liquidator := ETHWallet(9)
	deposit := c.InflowTo(c.Open(liquidator), "btc", PurposeSupply, "20000000")
	deposit.Height = At(&c.State.Tips, Bitcoin).Height - 1
	c.All(KindInflow, deposit)
	for range 6 { // The jump is suspect for a minute.
		c.Prices("11800000000000", "250000000000", "100000000")
	}
	g := c.State.Grammar()
	liquidate := address.Command{
		Action: address.ActionLiquidate, Borrower: Must(core.HexBytes16(AccountOf(c, debtor))), Pool: "btc", CollateralPool: USDTPool,
		Amount: g.Amount("btc", "10000000"), MaxFee: g.Amount(USDTPool, "0"),
	}
	if code := c.Ask(liquidator, liquidate); code != NotFinal {
		t.Fatalf("a liquidation with a deposit that has two confirmations: %s", code)
	}
	c.Mine(Bitcoin, 12)
	c.Accepts(liquidator, liquidate)
}

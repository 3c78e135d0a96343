package ledger_test

import (
	"testing"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	. "github.com/coffer-network/coffer/ledger/internal/ledgertest"
)

// These tests combine escrow loans with reversed deposits, claims, grace periods and halts.

// The borrower deposits bitcoin to the account's pool address and claims it, and a reorganization reverses the
// deposit. The escrow's coins must not back the resulting debt, because nothing could collect them for it.
func TestEscrowDoesNotBackTheClaimOfAReversedDeposit(t *testing.T) {
	waiting := waitingEscrow(t)
	waiting.fund(50_000_000)
	for _, l := range []*escrowLoan{waiting, activeEscrow(t)} {
		stray := l.InflowTo(l.id, "btc", ledger.PurposeSupply, "8000000")
		l.All(ledger.KindInflow, stray)
		l.RefreshFees()
		claim := l.State.NextOutflow
		l.wantCode(l.Ask(l.borrower, l.Payout(address.ActionClaim, "btc", "0", PayeeBTC(3), "10000"), l.asLoan), ledger.OK)
		l.Undo(stray)
		l.Rounds(3)
		l.want("the claim", l.StateOf(claim), ledger.Refunded)
	}
}

// All of the collateral goes to the liquidator, so it no longer backs the rest of the debt.
func TestSeizedCollateralDoesNotUnlockClaims(t *testing.T) {
	l := activeEscrow(t)
	l.Deposit(l.id, "btc", ledger.PurposeSupply, "20000000")
	l.price(20_000)
	claim := func() ledger.Code {
		l.RefreshFees()
		return l.Ask(l.borrower, l.Payout(address.ActionClaim, "btc", "0", PayeeBTC(3), "10000"), l.asLoan)
	}
	l.wantCode(claim(), ledger.HasDebt)
	l.wantCode(l.liquidate(), ledger.OK)
	l.wantCode(claim(), ledger.HasDebt)
}

// A borrower repays in an unlisted token by mistake. The account has no supply to pay for its return.
func TestEscrowAccountCanReturnAnUnlistedToken(t *testing.T) {
	l := activeEscrow(t)
	l.repay(25_100)
	l.Deposit(l.id, USDTPool, ledger.PurposeSupply, "500000000") // for the fee
	l.RefreshFees()
	request := func(id ledger.AccountID) address.Command {
		at, _ := l.State.AddressOf(id, ledger.Ethereum, ledger.PurposeRepay)
		_, most, _ := l.State.QuoteReturn(at.Address, USDTPool)
		return address.Command{
			Action: address.ActionReturnToken, From: EthereumPayee(at.Address), Token: "0xfB6916095ca1df60bB79Ce92cE3Ea74c37c5d359", Units: "777",
			To: EthereumPayee(PayeeETH), Pool: USDTPool, MaxFee: l.State.Grammar().Amount(USDTPool, most.String()),
		}
	}
	if code := l.Ask(l.borrower, request(l.id), l.asLoan); code != ledger.OK {
		t.Errorf("the return is %s, although the account has %d USDT to claim", code, inDollars(l.suspended(USDTPool)))
	}
	l.wantCode(l.Ask(l.lender, request(AccountOf(l.Cluster, l.lender))), ledger.OK)
}

// A grace period needs collateral worth 110% of the debt with the bonus. This loan's bonus is 20%, and the pool's is 5%.
func TestGracePeriodOfAnEscrowLoanUsesItsOwnBonus(t *testing.T) {
	l := activeEscrow(t, func(g *ledger.Genesis) { g.Params.EscrowBonus = 12_000 })
	l.Carried(StopProposal("btc", ledger.FlagPaused))
	l.price(29_000)
	l.Voted(LiftProposal("btc", ledger.FlagPaused))
	l.price(29_000)
	if code := l.liquidate(); code != ledger.OK {
		t.Errorf("the liquidation is %s, although the collateral repays only %d of %d USDT", code, 29_000*100/120, l.debt())
	}
}

func TestDueEscrowLoanIsSparedOnlyFor144Blocks(t *testing.T) {
	l := activeEscrow(t, func(g *ledger.Genesis) { g.Params.RepayGraceSec = 3600 })
	l.mineTo(l.terms().Exit - 1)
	f := l.InflowTo(l.id, USDTPool, ledger.PurposeRepay, "25100000000")
	l.All(ledger.KindRepaySeen, ledger.RepaySeenFact{Chain: f.Chain, ID: f.ID, Address: f.Address, Asset: f.Asset, Amount: f.Amount})
	l.RefreshFees()
	if code := l.liquidate(); code != ledger.OK {
		t.Errorf("one block before the exit height, a repayment with one confirmation makes the liquidation %s", code)
	}
}

func (l *escrowLoan) halt() {
	l.Carried(ledger.Proposal{Kind: ledger.ProposeStop, Text: "because", Flag: ledger.FlagHalt})
}

// The whole repayment is final and attested before the loan is due. Only the cluster's halt keeps it from being swept.
func TestEscrowLoanThatWasRepaidOnTimeIsNotLiquidatedDuringAHalt(t *testing.T) {
	l := activeEscrow(t)
	l.mineTo(l.terms().Due() - 10)
	l.halt()
	l.All(ledger.KindInflow, l.InflowTo(l.id, USDTPool, ledger.PurposeRepay, "25500000000"))
	l.Mine(ledger.Ethereum, 12)
	l.mineTo(l.terms().Due() + 144)
	l.price(50_000)
	if l.liquidate() == ledger.OK {
		c := l.Escrow(l.id).Collection
		t.Errorf("a healthy loan that was repaid on time is liquidated: %d USD of bitcoin are seized for a debt of %d", c.Sats*50_000/1e8, inDollars(c.Repaid))
	}
	l.mineTo(l.terms().Due() + 2_160)
	l.price(50_000)
	l.wantCode(l.liquidate(), ledger.OK)
}

// The account's own claimable balance covers the whole debt, and no request can apply it to the loan.
func TestClaimableBalanceRepaysADueEscrowLoan(t *testing.T) {
	l := waitingEscrow(t)
	l.repay(26_000)
	l.grant()
	l.mineTo(l.terms().Due())
	l.price(50_000)
	l.mineTo(l.terms().Due() + 144)
	l.price(50_000)
	if l.liquidate() == ledger.OK {
		t.Errorf("the loan is liquidated, although Coffer holds %d USDT for its account", inDollars(l.suspended(USDTPool)))
	}
}

// Opening an escrow is free, and there can be 100,000 without a coin. Each tick looks at 512 escrows, oldest first.
func TestEscrowWithoutCoinsNeedsNoWorkDuringAHalt(t *testing.T) {
	l := waitingEscrow(t)
	l.halt()
	l.RunFor(l.State.Params.LoanWindowSeconds + 3600)
	l.wantPhase(ledger.EscrowClosed)
	if n := l.State.EscrowLooks.Len(); n > 0 {
		t.Errorf("an hour after it lapsed without a coin, %d escrow is still looked at every 15 seconds", n)
	}
}

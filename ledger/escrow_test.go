package ledger_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/escrow"
	"github.com/coffer-network/coffer/ledger/fixed"
	. "github.com/coffer-network/coffer/ledger/internal/ledgertest"
)

// escrowLoan is a cluster with one escrow loan of 25,000 USDT. Its lender supplies 100,000 USDT and liquidates.
// Tests whose names have a number cover that fault of docs/protocol/escrow.md.
type escrowLoan struct {
	*Cluster
	id               ledger.AccountID
	lender, borrower Wallet
	anchor           ledger.InflowFact
}

func escrowCluster(t *testing.T, change ...func(*ledger.Genesis)) *escrowLoan {
	t.Helper()
	NeedsRules(t, 4)
	if InitialRules(*InitialVersion) < 4 {
		t.Skip("escrow loans need protocol version 4")
	}
	c, lender, borrower := Lent(t, append([]func(*ledger.Genesis){Soon, WithEscrows}, change...)...)
	return &escrowLoan{Cluster: c, id: EscrowOf(c, borrower, 0), lender: lender, borrower: borrower}
}

func (l *escrowLoan) open(nonce uint64, change ...func(*address.Command)) ledger.Code {
	return l.Run(ledger.Command{Intent: l.borrower.Sign(l.EscrowText(l.borrower, nonce, change...))})
}

func waitingEscrow(t *testing.T, change ...func(*ledger.Genesis)) *escrowLoan {
	t.Helper()
	l := escrowCluster(t, change...)
	l.wantCode(l.open(0), ledger.OK)
	return l
}

func activeEscrow(t *testing.T, change ...func(*ledger.Genesis)) *escrowLoan {
	t.Helper()
	l := waitingEscrow(t, change...)
	l.grant()
	return l
}

func (l *escrowLoan) grant() {
	l.T.Helper()
	l.anchor = l.fund(100_000_000)
	l.acknowledge()
	l.RefreshFees()
	l.Tick(1000)
	l.wantPhase(ledger.EscrowActive)
	l.Settle()
}

// seizedEscrow returns a loan that was liquidated at a price of 33,000 USD.
func seizedEscrow(t *testing.T, change ...func(*ledger.Genesis)) *escrowLoan {
	t.Helper()
	l := activeEscrow(t, change...)
	l.price(33_000)
	l.wantCode(l.liquidate(), ledger.OK)
	return l
}

func (l *escrowLoan) fund(sats uint64) ledger.InflowFact {
	l.T.Helper()
	f := l.EscrowCoin(l.id, sats)
	l.Mine(ledger.Bitcoin, 6)
	l.All(ledger.KindInflow, f)
	return f
}

func (l *escrowLoan) acknowledge() {
	for i := range 2 {
		l.Some(1, ledger.KindCosign, l.Acknowledgment(l.id, i))
	}
}

func (l *escrowLoan) cosign() {
	for i := range 2 {
		l.Some(1, ledger.KindCosign, l.Cosignature(l.id, i+1))
	}
}

// price moves the price of bitcoin, and lets it stand until a liquidation can rely on it.
func (l *escrowLoan) price(usd uint64) {
	for range 6 {
		l.Prices(Decimal(usd*1e8), "250000000000", "100000000")
	}
}

func (l *escrowLoan) liquidate(change ...func(*address.Command)) ledger.Code {
	return l.Ask(l.lender, l.LiquidateEscrow(l.id), change...)
}

// sign has the cluster sign what the next tick plans for the escrow.
func (l *escrowLoan) sign() {
	l.T.Helper()
	l.Tick(16_000)
	signed, err := l.EscrowSignatures(l.id)
	if err != nil {
		l.T.Fatal(err)
	}
	l.Some(2, ledger.KindEscrowSigned, signed) // The second member's changes nothing.
}

func (l *escrowLoan) spend(outpoint, txid string) {
	l.All(ledger.KindForeign, ledger.ForeignFact{Chain: ledger.Bitcoin, Resource: outpoint, TxID: txid, Height: l.tip(), Block: "block-x"})
}

// collect takes a SEIZED escrow to the finality of its collection.
func (l *escrowLoan) collect() {
	l.T.Helper()
	l.cosign()
	l.sign()
	if _, err := l.Escrow(l.id).SignedCollection(); err != nil {
		l.T.Fatal(err)
	}
	c := l.Escrow(l.id).Collection
	for _, k := range c.Coins {
		l.spend(k.Outpoint, c.TxID)
	}
	l.wantPhase(ledger.EscrowClosed)
}

func (l *escrowLoan) repay(usdt uint64) {
	l.RefreshFees()
	l.Deposit(l.id, USDTPool, ledger.PurposeRepay, Decimal(usdt*1e6))
}

func (l *escrowLoan) tip() uint64 { return At(&l.State.Tips, ledger.Bitcoin).Height }

func (l *escrowLoan) mineTo(height uint64) {
	l.Mine(ledger.Bitcoin, height-l.tip())
	l.Tick(1000)
}

func (l *escrowLoan) terms() escrow.Terms { return l.Escrow(l.id).Contract.Terms }

func inDollars(units fixed.Int) uint64 {
	n, _ := units.Uint64()
	return (n + 500_000) / 1e6
}

func (l *escrowLoan) debt() uint64 { return inDollars(l.State.EscrowDebt(l.Escrow(l.id))) }

func (l *escrowLoan) lenderHas() uint64 {
	return inDollars(LendingOf(l.State).SuppliedIn(AccountOf(l.Cluster, l.lender), USDTPool))
}

func (l *escrowLoan) suspended(pool string) fixed.Int {
	return At(&l.State.Suspense, l.id+"/"+pool).Amount
}

func (l *escrowLoan) permits() (n int) {
	e := l.Escrow(l.id)
	for _, k := range l.State.CoinsOfEscrow(l.id) {
		if k.Permit != nil && k.Permit.Verify(e.Contract.ClusterKey(), Must(e.Contract.PermitDigests([]escrow.Coin{k.Coin}))[0]) {
			n++
		}
	}
	return n
}

func (l *escrowLoan) events(name string) (notes []string) {
	for _, e := range l.Emitted {
		if e.Name == name {
			notes = append(notes, e.Note)
		}
	}
	return notes
}

func (l *escrowLoan) wantCode(got, want ledger.Code) {
	if l.T.Helper(); got != want {
		l.T.Fatalf("got %s, want %s", got, want)
	}
}

func (l *escrowLoan) wantPhase(want ledger.EscrowPhase) {
	if l.T.Helper(); l.Escrow(l.id).Phase != want {
		l.T.Fatalf("the escrow is %s (%s%s), want %s", l.Escrow(l.id).Phase, l.Escrow(l.id).Ending, l.Escrow(l.id).Code, want)
	}
}

// want compares values by their printed form.
func (l *escrowLoan) want(what string, got, want any) {
	if l.T.Helper(); fmt.Sprint(got) != fmt.Sprint(want) {
		l.T.Fatalf("%s: got %v, want %v", what, got, want)
	}
}

// about compares dollars, and allows for the lender's part of a deposit's fee and for some interest.
func (l *escrowLoan) about(what string, got, want uint64) {
	if l.T.Helper(); got+10 < want || got > want+10 {
		l.T.Fatalf("%s: got %d, want about %d", what, got, want)
	}
}

func (l *escrowLoan) running() {
	l.T.Helper()
	l.want("halt and panics", fmt.Sprint(l.State.OutflowsHalt, l.State.Panics.Count), "0")
}

func TestEscrowIsGrantedOnlyWithCollateralAndGuardians(t *testing.T) {
	l := waitingEscrow(t)
	books, cover := l.State.Books("btc"), At(&l.State.Pools, "btc")
	waits := func(code ledger.Code) {
		t.Helper()
		l.RefreshFees()
		l.Tick(16_000)
		l.wantPhase(ledger.EscrowWaiting)
		l.wantCode(l.Escrow(l.id).Code, code)
	}
	l.fund(60_000_000)
	waits(ledger.InsufficientBalance)
	l.fund(40_000_000)
	l.Some(2, ledger.KindCosign, l.Acknowledgment(l.id, 2)) // One guardian counts once.
	waits(ledger.NotArrived)
	l.price(44_000) // The ratio has risen from 50% to 57%, which is beyond the slippage.
	l.Some(1, ledger.KindCosign, l.Acknowledgment(l.id, 0))
	waits(ledger.MaxLTV)
	l.price(49_000)
	l.wantPhase(ledger.EscrowActive)
	l.Settle()
	l.want("the payout", l.StateOf(l.Escrow(l.id).Outflow), ledger.Paid)
	l.want("lent", l.State.EscrowLent, 25_000)
	l.want("custody", l.State.Books("btc"), books)
	l.want("the pool's supply", At(&l.State.Pools, "btc").SupplyShares, cover.SupplyShares)
	health, _ := l.State.Health(l.id)
	l.want("health", ledger.DisplayHF(health.HF), "1.37")
	l.about("the liquidation price", inDollars(*l.State.EscrowLiquidationPrice(l.id))/100, 35_717)
	l.want("accounts at risk", l.State.Dips.Len(), 0)
	l.running()
}

func TestEscrow11_RepaidAndReleased(t *testing.T) {
	l := activeEscrow(t)
	l.repay(10_000)
	l.Tick(16_000)
	l.wantPhase(ledger.EscrowActive)
	l.want("a batch before the debt is repaid", l.Escrow(l.id).Batch, 0)
	l.repay(15_100)
	l.wantPhase(ledger.EscrowClosed)
	l.about("the overpayment", inDollars(l.suspended(USDTPool)), 100)
	l.sign()
	late := l.fund(200_000)
	l.sign()
	l.want("permits", l.permits(), 2)

	l.spend(l.anchor.ID, "release")
	l.want("coins", len(l.State.CoinsOfEscrow(l.id)), 1)
	l.wantCode(l.Say(0, ledger.KindInflow, l.anchor), ledger.DuplicateInflow)
	l.spend(late.ID, "release")
	l.want("lent", l.State.EscrowLent, 0)
	claim := l.Payout(address.ActionClaim, USDTPool, "0", PayeeETH, "10000000")
	l.wantCode(l.Ask(l.borrower, claim, l.asLoan), ledger.OK)
	l.running()
}

// asLoan makes a request one of the loan's account.
func (l *escrowLoan) asLoan(c *address.Command) {
	c.Account, c.Nonce = address.EscrowID(l.State.ClusterName(), l.borrower.ID, 0), At(&l.State.Accounts, l.id).Nonce
}

func TestEscrowThatIsNotGrantedInTimeIsReleased(t *testing.T) {
	l := waitingEscrow(t)
	l.fund(50_000_000)
	l.RunFor(l.State.Params.LoanWindowSeconds + 60)
	l.want("ending", l.Escrow(l.id).Ending, ledger.EscrowEndLapsed)
	l.fund(50_000_000)
	l.acknowledge()
	l.sign()
	l.sign()
	l.wantPhase(ledger.EscrowClosed)
	l.want("permits and debt", []any{l.permits(), l.debt()}, []any{2, 0})
}

func TestEscrow07_NoPermitPrecedesTheFinalityOfACollection(t *testing.T) {
	l := seizedEscrow(t)
	c := *l.Escrow(l.id).Collection
	l.about("thousands of satoshi seized", c.Sats/1000, 25_000*108*1000/33_000)
	outputs := Must(l.Escrow(l.id).Spend()).Tx().TxOut
	l.want("the surplus", uint64(outputs[1].Value), 100_000_000-c.Sats-246*20)
	l.about("the liquidator's supply", l.lenderHas(), 75_000)
	l.fund(300_000)
	l.Tick(60_000)
	l.want("debt and batch while SEIZED", []uint64{l.debt(), l.Escrow(l.id).Batch}, []uint64{0, 0})

	l.Some(2, ledger.KindCosign, l.Cosignature(l.id, 0))
	l.Tick(16_000)
	l.wantPhase(ledger.EscrowSeized)
	l.Some(1, ledger.KindCosign, l.Cosignature(l.id, 2))
	l.sign()
	l.RunFor(2 * 3600)
	l.wantPhase(ledger.EscrowCollecting)
	l.want("permits and batch while COLLECTING", []any{l.permits(), l.Escrow(l.id).Batch}, []any{0, 0})

	l.spend(l.anchor.ID, c.TxID)
	l.sign()
	l.want("ending and permits", []any{l.Escrow(l.id).Ending, l.permits()}, []any{ledger.EscrowEndCollected, 1})
	l.about("the liquidator's supply", l.lenderHas(), 75_000)
	l.running()
}

func TestEscrow08_LiquidatorIsRefundedOnce(t *testing.T) {
	l := seizedEscrow(t)
	late := l.Cosignature(l.id, 1)
	l.Some(1, ledger.KindCosign, l.Cosignature(l.id, 0))
	l.wantCode(l.liquidate(), ledger.NotAllowed)
	l.price(50_000)
	l.Carried(StopProposal(USDTPool, ledger.FlagFrozen))
	l.RunFor(3 * 3600)
	l.wantPhase(ledger.EscrowActive)
	l.wantCode(l.Say(0, ledger.KindCosign, late), ledger.NotAllowed)
	l.about("debt", l.debt(), 25_000)
	l.about("the liquidator's supply", l.lenderHas(), 100_000)
	l.want("refunds", len(l.events(ledger.EventEscrowRefunded)), 1)
	l.wantCode(l.liquidate(), ledger.Healthy)
	l.running()
}

func TestEscrow09_RepaymentWhileSeized(t *testing.T) {
	l := seizedEscrow(t)
	l.repay(25_100)
	l.wantPhase(ledger.EscrowSeized)
	l.price(60_000) // The suspended balance of an unhealthy loan would be applied anyway.
	l.RunFor(3700)
	l.want("ending", l.Escrow(l.id).Ending, ledger.EscrowEndRepaid)
	l.about("what is left to claim", inDollars(l.suspended(USDTPool)), 100)
	l.about("the liquidator's supply", l.lenderHas(), 100_000)

	l = seizedEscrow(t)
	l.repay(25_100)
	l.collect()
	l.about("what is left to claim after a collection", inDollars(l.suspended(USDTPool)), 25_100)
}

func TestEscrow10_ExitBeatsTheCollection(t *testing.T) {
	l := seizedEscrow(t)
	other := l.fund(200_000)
	l.cosign()
	l.sign()
	l.mineTo(l.terms().Exit + 1)
	l.spend(other.ID, "exit") // The collection does not spend this coin, so it can still confirm.
	l.wantPhase(ledger.EscrowCollecting)
	l.spend(l.anchor.ID, "exit")
	l.wantPhase(ledger.EscrowExpired)
	l.want("refunds, write-offs and debt", []any{len(l.events(ledger.EventEscrowRefunded)), len(l.events(ledger.EventWrittenOff)), l.debt()}, []any{1, 1, 0})
	l.about("the only lender's supply", l.lenderHas(), 75_000)
	l.running()
}

func TestUnplannedSpendOfAnOpenEscrowHalts(t *testing.T) {
	for name, start := range map[string]func(*testing.T, ...func(*ledger.Genesis)) *escrowLoan{"active": activeEscrow, "seized": seizedEscrow} {
		t.Run(name, func(t *testing.T) {
			l := start(t)
			l.spend(l.anchor.ID, "theft")
			txid, coin, _ := l.State.Unplanned()
			l.want("the halt", []string{txid, coin}, []string{"theft", l.anchor.ID})
			l.want("ending and debt", []any{l.Escrow(l.id).Ending, l.debt()}, []any{ledger.EscrowEndSpent, 0})
			l.about("the only lender's supply", l.lenderHas(), 75_000)
		})
	}
	l := seizedEscrow(t) // Somebody completes a collection that the cluster was not asked to sign.
	l.spend(l.anchor.ID, l.Escrow(l.id).Collection.TxID)
	_, _, halted := l.State.Unplanned()
	l.want("halt and refunds", []any{halted, len(l.events(ledger.EventEscrowRefunded))}, []any{true, 0})
}

func TestEscrow12_TopUpsCountWhateverStrangersDo(t *testing.T) {
	l := activeEscrow(t, func(g *ledger.Genesis) { g.Pools[0].SupplyCap = fixed.New(100_000_000) })
	l.Voted(SetProposal("", "escrow_debt_cap", "0"))
	l.Carried(StopProposal("btc", ledger.FlagPaused))
	for range 9 {
		l.fund(escrow.MinCoin)
	}
	l.wantCode(l.Say(0, ledger.KindInflow, l.EscrowCoin(l.id, escrow.MinCoin-1)), ledger.BelowMin)
	l.fund(50_000_000)
	counted := l.Escrow(l.id).Counted
	l.want("anchor and sum", []any{counted[0].Outpoint, escrow.Sum(counted)}, []any{l.anchor.ID, 150_600_000})
	l.Voted(LiftProposal("btc", ledger.FlagPaused))
	l.price(33_000)
	l.wantCode(l.liquidate(), ledger.Healthy)
	l.price(18_000)
	l.wantCode(l.liquidate(), ledger.OK)
	l.collect()
	l.sign()
	l.want("permits for the uncounted coins", l.permits(), 3)
}

func TestEscrow13_HaltsDelayOnlyPermits(t *testing.T) {
	l := activeEscrow(t)
	l.fund(200_000)
	l.price(33_000)
	l.Carried(ledger.Proposal{Kind: ledger.ProposeStop, Text: "because", Flag: ledger.FlagHalt})
	l.wantCode(l.liquidate(), ledger.OK)
	l.fund(300_000)
	l.cosign()
	l.Tick(1000)
	l.Some(1, ledger.KindPause, ledger.Pause{Seconds: 60})
	if _, err := l.EscrowSignatures(l.id); err == nil || !strings.Contains(err.Error(), "payouts are") {
		t.Fatalf("signing a collection during a pause: %v", err)
	}
	l.Some(2, ledger.KindGaveUp, ledger.GaveUp{Batch: l.Escrow(l.id).Batch})
	l.Tick(60_000)
	l.want("the attempt", At(&l.State.Batches, l.Escrow(l.id).Batch).Newest().K, 1)
	l.sign()
	l.spend(l.anchor.ID, l.Escrow(l.id).Collection.TxID)
	l.Tick(60_000)
	l.want("a batch of permits during the halt", l.Escrow(l.id).Batch, 0)
	l.Unhalt()
	l.sign()
	l.want("permits", l.permits(), 1)
}

// From protocol version 5 on, interest cannot take a debt above the ceiling.
func TestEscrow03_CeilingLimitsTheDebtOfADueLoan(t *testing.T) {
	l := activeEscrow(t, UnderRules(4), func(g *ledger.Genesis) { g.Pools[1].Base, g.Pools[1].S2 = 60_000, 30_000 })
	l.Pass(20 * 86_400)
	l.RunFor(3 * 3600)
	if l.debt() < 34_000 {
		t.Fatalf("the debt has grown only to %d", l.debt())
	}
	l.price(45_000) // The debt is above the threshold, but the ceiling is not.
	l.wantCode(l.liquidate(), ledger.Healthy)
	l.mineTo(l.terms().Due())
	l.wantCode(l.liquidate(), ledger.OK)
	l.want("repaid", inDollars(l.Escrow(l.id).Collection.Repaid), 25_616) // 30% a year for 4,320 blocks
	l.want("write-offs while SEIZED", len(l.events(ledger.EventWrittenOff)), 0)
	l.collect()
	l.want("write-offs and debt", []any{len(l.events(ledger.EventWrittenOff)), l.debt()}, []any{1, 0})
	l.running()
}

func TestEscrow14_TinyDebtAndTinyCollateral(t *testing.T) {
	l := activeEscrow(t)
	l.repay(24_990)
	v := LendingOf(l.State)
	cent := Must(fixed.Sub(v.Owed(l.id, USDTPool), fixed.New(10_000)))
	if _, _, code := v.Repay(l.id, USDTPool, cent); code != ledger.OK {
		t.Fatal(code)
	}
	l.mineTo(l.terms().Due())
	l.RefreshFees()
	l.wantCode(l.liquidate(), ledger.OK)
	l.want("seized", l.Escrow(l.id).Collection.Sats, escrow.MinSeized)
	l.collect()

	l = activeEscrow(t)
	l.Deposit(l.id, "btc", ledger.PurposeSupply, "100000") // It went to the wrong address, and must not keep the loss from being booked.
	l.price(10_800)
	l.wantCode(l.liquidate(), ledger.OK)
	l.about("repaid", inDollars(l.Escrow(l.id).Collection.Repaid), 10_000)
	l.want("outputs", len(Must(l.Escrow(l.id).Spend()).Tx().TxOut), 1)
	l.collect()
	l.want("debt", l.debt(), 0)
	l.about("the only lender's supply", l.lenderHas(), 75_000)
	l.running()
}

func TestEscrow15_ForkCountsNothingTwice(t *testing.T) {
	l := seizedEscrow(t)
	l.Undo(l.anchor)
	l.Restart()
	l.wantPhase(ledger.EscrowActive)
	l.RunFor(600)
	l.wantCode(l.liquidate(), ledger.NoCollateral)
	l.about("the debt, which waits for the coin", l.debt(), 25_000)
	l.anchor.Block = "other"
	l.All(ledger.KindInflow, l.anchor)
	l.All(ledger.KindInflow, l.anchor)
	l.want("collateral", escrow.Sum(l.Escrow(l.id).Counted), 100_000_000)

	l.wantCode(l.liquidate(), ledger.OK)
	l.cosign()
	l.sign()
	l.Undo(l.anchor) // The signed collection confirms if the coin returns, so its liquidator waits.
	l.mineTo(l.terms().Exit)
	l.Restart()
	l.wantPhase(ledger.EscrowCollecting)
	l.mineTo(l.terms().Exit + escrow.ExitDelay)
	l.wantPhase(ledger.EscrowExpired)
	l.want("refunds", len(l.events(ledger.EventEscrowRefunded)), 2)
	l.running()
}

func TestEscrow16_DebtIsWrittenOffOnceAtTheExitHeight(t *testing.T) {
	l := activeEscrow(t)
	for _, ahead := range []uint64{2017, 2016, 2000, 100, 0} {
		l.mineTo(l.terms().Due() - ahead)
	}
	l.want("warnings", l.events(ledger.EventEscrowDue), []string{"2016", "144", "0"})
	l.want("at risk", l.State.EscrowsAtRisk(), []string{l.id})
	l.mineTo(l.terms().Exit - 1)
	l.RefreshFees()
	l.wantCode(l.liquidate(), ledger.OK)
	l.mineTo(l.terms().Exit)
	l.RunFor(2 * 3600)
	l.spend(l.anchor.ID, "exit")
	l.wantPhase(ledger.EscrowExpired)
	l.want("refunds and write-offs", []int{len(l.events(ledger.EventEscrowRefunded)), len(l.events(ledger.EventWrittenOff))}, []int{1, 1})
	l.about("the only lender's supply", l.lenderHas(), 75_000)
	l.wantCode(l.Say(0, ledger.KindInflow, l.anchor), ledger.NotAllowed)
	l.want("coins and lent", []any{l.State.EscrowCoins.Len(), l.State.EscrowLent}, []any{0, 0})
	l.running()
}

func TestRepaymentInTransitProtectsAnEscrowLoan(t *testing.T) {
	l := activeEscrow(t)
	l.All(ledger.KindInflow, l.InflowTo(l.id, USDTPool, ledger.PurposeRepay, "5000000000"))
	l.price(33_000)
	l.wantCode(l.liquidate(), ledger.Grace)
	l.price(50_000)
	l.mineTo(l.terms().Due())
	if _, code := l.State.QuoteCollection(l.id); code != ledger.OK {
		t.Fatalf("a part of the debt spares a due loan: %s", code)
	}
	l.All(ledger.KindInflow, l.InflowTo(l.id, USDTPool, ledger.PurposeRepay, "20100000000"))
	l.wantCode(l.liquidate(), ledger.Grace)
	l.mineTo(l.terms().Due() + 2_160)
	l.wantCode(l.liquidate(), ledger.OK)

	l = activeEscrow(t) // Bitcoin at the account's pool address is no collateral, and earns no delay.
	l.Deposit(l.id, "btc", ledger.PurposeSupply, "100000000")
	l.price(33_000)
	l.wantCode(l.liquidate(), ledger.OK)
	l.want("claimable", l.suspended("btc"), 100_000_000)
}

func TestEscrow17_BadInput(t *testing.T) {
	l := escrowCluster(t)
	g := l.State.Grammar()
	vault, _ := l.State.Vault(ledger.Bitcoin, address.RoleMinter)
	watched := Must(address.SplitCAIP10(BitcoinCAIP2 + ":" + vault.Address))
	key := func(hex string) func(*address.Command) {
		return func(c *address.Command) { _ = (*ledger.Hash)(&c.Key).UnmarshalText([]byte(hex)) }
	}
	usdt := func(n uint64) func(*address.Command) {
		return func(c *address.Command) {
			c.Amount, c.Collateral = g.Amount(USDTPool, Decimal(n*1e6)), g.Amount("btc", "1000000000")
		}
	}
	for name, c := range map[string]struct {
		change func(*address.Command)
		code   ledger.Code
	}{
		"a key off the curve": {key(strings.Repeat("f", 64)), ledger.BadParam},
		"a guardian's key":    {key(EscrowGuardians[1]), ledger.BadParam},
		"too few blocks":      {func(c *address.Command) { c.Blocks = escrow.MinBlocks - 1 }, ledger.BadParam},
		"too many blocks":     {func(c *address.Command) { c.Blocks = escrow.MaxBlocks + 1 }, ledger.BadParam},
		"bitcoin as the loan": {func(c *address.Command) {
			c.Pool, c.To, c.Amount, c.MaxFee = "btc", BitcoinPayee(1), g.Amount("btc", "1000000"), g.Amount("btc", "10000")
		}, ledger.BadParam},
		"an unknown pool":       {func(c *address.Command) { c.Pool = "dai" }, ledger.UnknownPool},
		"too large a loan":      {usdt(50_001), ledger.BorrowCap},
		"too little collateral": {func(c *address.Command) { c.Collateral = g.Amount("btc", "80000000") }, ledger.MaxLTV},
		"dust as collateral":    {func(c *address.Command) { c.Collateral = g.Amount("btc", "99999") }, ledger.BelowMin},
		"impossible collateral": {func(c *address.Command) { c.Collateral = g.Amount("btc", "2100000000000001") }, ledger.BadParam},
		"a watched refund":      {func(c *address.Command) { c.RefundTo = watched }, ledger.DestinationRefused},
		"a refund on Ethereum":  {func(c *address.Command) { c.RefundTo = EthereumPayee(PayeeETH) }, ledger.DestinationRefused},
	} {
		r, _ := l.State.Read(l.EscrowText(l.borrower, 0, c.change))
		if got := l.open(0, c.change); got != c.code || l.State.WhyNoEscrow(r, got) == "" || l.State.Escrows.Len() > 0 {
			t.Errorf("%s: got %s (%q), want %s", name, got, l.State.WhyNoEscrow(r, got), c.code)
		}
	}
	script := Must(address.AddressOf(address.Regtest, append([]byte{0, 32}, SeedOf("script", 0)...)))
	l.wantCode(l.open(0, usdt(50_000), func(c *address.Command) { c.RefundTo.Address = script }), ledger.OK)
	l.wantCode(l.open(0), ledger.AccountExists)
	l.wantCode(l.liquidate(), ledger.NotAllowed)
	bad := l.Acknowledgment(l.id, 0)
	bad.Guardian = EscrowGuardians[1]
	l.wantCode(l.Say(0, ledger.KindCosign, bad), ledger.BadSignature)
	bad.Guardian, bad.Signatures = XOnly(l.borrower.Key), SignEach(l.borrower.Key, l.terms().AckDigest())
	l.wantCode(l.Say(0, ledger.KindCosign, bad), ledger.BadSignature)
	early := l.EscrowCoin(l.id, 1e9)
	early.Height = l.terms().Opened
	l.wantCode(l.Say(0, ledger.KindInflow, early), ledger.NotAllowed)
	l.fund(9e8)
	l.grant()
	l.wantCode(l.open(1, usdt(40_001)), ledger.BorrowCap)

	for _, cmd := range []address.Command{
		l.BorrowUSDT("1000000000"), l.Payout(address.ActionWithdraw, "btc", "1000000", PayeeBTC(1), "10000"), l.LiquidateEscrow(l.id),
		{Action: address.ActionLockBond, Pool: "btc", Amount: g.Amount("btc", "1000000"), Member: IDOf(l.Keys[0])},
	} {
		l.wantCode(l.Ask(l.borrower, cmd, l.asLoan), ledger.NotAllowed)
	}
	l.want("the limit of a further borrow", l.State.BorrowLimit(l.id, USDTPool).By, ledger.NotAllowed)
	l.price(6_000)
	l.wantCode(l.liquidate(func(c *address.Command) { c.Amount = g.Amount(USDTPool, "1000000") }), ledger.NotAllowed)
	for _, to := range []address.CAIP10{{}, watched, EthereumPayee(PayeeETH), {Namespace: watched.Namespace, Reference: watched.Reference, Address: l.Escrow(l.id).Address}} {
		l.wantCode(l.liquidate(func(c *address.Command) { c.AutoWithdrawTo = to }), ledger.DestinationRefused)
	}
	l.wantCode(l.Ask(l.borrower, l.LiquidateEscrow(l.id)), ledger.InsufficientBalance)
	l.wantCode(l.liquidate(), ledger.OK)
	bad = l.Cosignature(l.id, 0)
	slices.Reverse(bad.Signatures)
	l.wantCode(l.Say(0, ledger.KindCosign, bad), ledger.BadSignature)
	bad.Signatures = l.Cosignature(l.id, 0).Signatures[:1]
	l.wantCode(l.Say(0, ledger.KindCosign, bad), ledger.BadSignature)
	l.cosign()
	l.Tick(1000)
	signed := Must(l.EscrowSignatures(l.id))
	slices.Reverse(signed.Signatures)
	l.wantCode(l.Say(0, ledger.KindEscrowSigned, signed), ledger.BadSignature)
	l.running()
}

func TestEscrowLoansAreOffUntilAVote(t *testing.T) {
	l := escrowCluster(t, func(g *ledger.Genesis) {
		g.Params = ledger.DefaultParams()
		g.Params.LowerSeconds, g.Params.SetSeconds = 5, 5
	})
	l.wantCode(l.open(0), ledger.NotAllowed)
	p := ledger.Proposal{Kind: ledger.ProposeSet, Text: "because"}
	for _, v := range [][2]string{
		{"bonus", "10800"}, {"debt_cap", "90000"}, {"guardians", strings.Join(EscrowGuardians, ",")}, {"lt", "7000"},
		{"ltv", "6000"}, {"max_loan", "50000"}, {"quorum", "2"}, {"rate_bps", "3000"},
	} {
		p.Changes = append(p.Changes, ledger.Change{Name: "escrow_" + v[0], Value: v[1]})
	}
	incomplete := p
	incomplete.Changes = p.Changes[1:]
	l.wantCode(l.Propose(0, incomplete), ledger.BadParam)
	l.Carried(p)
	l.want("depositors can object", l.State.Vetoable(At(&l.State.Ballots, p.Hash().String())), true)
	l.Tick(6_000)
	l.wantCode(l.open(0), ledger.OK)
	l.grant()

	l.Voted(SetProposal("", "escrow_lt", "6000")) // An open loan keeps its terms.
	l.price(38_000)
	l.wantCode(l.liquidate(), ledger.Healthy)
	shared := SetProposal("", "guardians", EscrowGuardians[0])
	shared.Changes = append([]ledger.Change{{Name: "guardian_quorum", Value: "1"}}, shared.Changes...)
	l.wantCode(l.Propose(0, shared), ledger.BadParam)

	old := Running(t, UnderRules(3))
	if a, b := old.Propose(0, p), old.Say(0, ledger.KindCosign, ledger.Cosign{}); a != ledger.BadParam || b != ledger.Malformed {
		t.Errorf("under protocol version 3, the vote is %s and the attestation %s", a, b)
	}
}

func TestEscrow18_KeysChange(t *testing.T) {
	l := activeEscrow(t)
	waiting := *l
	waiting.id = EscrowOf(l.Cluster, l.borrower, 1)
	l.wantCode(l.open(1), ledger.OK)
	l.Rekey()
	l.Rounds(8)
	waiting.fund(100_000_000)
	waiting.acknowledge()
	waiting.sign()
	l.want("the waiting escrow", []any{l.Escrow(waiting.id).Ending, waiting.permits()}, []any{ledger.EscrowEndCancelled, 1})
	l.fund(1_000_000) // The rules for retired deposit addresses do not apply.
	l.want("collateral", escrow.Sum(l.Escrow(l.id).Counted), 101_000_000)
	rotation, _ := l.State.Rotation()
	l.want("the rotation is complete", rotation.Moved != 0, l.State.Has(ledger.LastingCover))
	l.wantCode(l.open(2), ledger.OK)
	l.want("a new escrow's keys", l.Escrow(EscrowOf(l.Cluster, l.borrower, 2)).Contract.Terms.KeyID(), ledger.KeyID(ledger.CurveSecp256k1, 2))

	l.price(33_000)
	l.wantCode(l.liquidate(), ledger.OK)
	l.collect()
	l.want("unmoved", len(l.State.Unmoved()), 0)
	l.running()
}

func TestEscrow15_DisasterRecovery(t *testing.T) {
	l := seizedEscrow(t)
	waiting := *l
	waiting.id = EscrowOf(l.Cluster, l.borrower, 1)
	l.wantCode(l.open(1, func(c *address.Command) { c.Amount.Units = "10000000000" }), ledger.OK)
	waiting.fund(100_000_000)
	l.cosign()
	l.Tick(1000)

	l.adoptState()
	attempt := func() ledger.Attempt { return At(&l.State.Batches, l.Escrow(l.id).Batch).Newest() }
	l.want("the waiting escrow", l.Escrow(waiting.id).Ending, ledger.EscrowEndCancelled)
	l.want("the old attempt is superseded", l.State.Superseded(attempt()), true)
	l.Tick(2000)
	l.ActivateNext()
	l.ProveKeys()
	l.RunFor(1200)
	l.want("the new attempt is superseded", l.State.Superseded(attempt()), false)
	l.want("a batch of permits during the recovery", l.Escrow(waiting.id).Batch, 0)
	l.sign()
	l.spend(l.anchor.ID, l.Escrow(l.id).Collection.TxID)
	l.wantPhase(ledger.EscrowClosed)
	l.running()
}

func TestUnfundedEscrowIsKeptUntilItsExitHeight(t *testing.T) {
	l := waitingEscrow(t)
	stray, old := l.InflowTo(l.id, "btc", ledger.PurposeSupply, "500000"), l.EscrowCoin(l.id, 1e8)
	l.Pass(4 * 86_400)
	l.wantPhase(ledger.EscrowClosed)
	l.mineTo(l.terms().Exit)
	l.want("records", []any{l.State.Escrows.Len(), Has(&l.State.Accounts, l.id)}, []any{0, false})
	l.All(ledger.KindInflow, stray)
	l.RefreshFees()
	l.wantCode(l.open(0), ledger.OK)
	l.want("claimable, and positions", []any{l.suspended("btc"), len(At(&l.State.Accounts, l.id).Positions)}, []any{500_000, 0})
	old.Height = l.tip() + 1
	l.wantCode(l.Say(0, ledger.KindInflow, old), ledger.NotAllowed) // The account has another address now.
}

func TestEscrowInClaimsAndVetoes(t *testing.T) {
	claims := func(l *escrowLoan) map[ledger.AccountID]uint64 {
		dollars := map[ledger.AccountID]uint64{}
		for _, c := range Must(l.State.Claims()) {
			dollars[c.Account] = c.Sats * 33_000 / 1e8
		}
		return dollars
	}
	l := activeEscrow(t)
	lender := AccountOf(l.Cluster, l.lender)
	l.price(33_000)
	for range 2 {
		l.about("the lender's claim", claims(l)[lender], 100_000)
		l.want("the borrower's claim", claims(l)[l.id], 0)
		l.about("the backing", l.State.EscrowBacking(l.Escrow(l.id))*33_000/1e8, 25_000)
		l.Carried(SetProposal("", "escrow_quorum", "3"))
		p := SetProposal("", "escrow_quorum", "3")
		l.about("the deposits", inDollars(At(&l.State.Ballots, p.Hash().String()).Deposits)/100, 133_000)
		l.liquidate()
	}
	l.collect()
	l.about("the liquidator's claim after the collection", claims(l)[lender], 75_000)
}

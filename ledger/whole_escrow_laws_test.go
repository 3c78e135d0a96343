package ledger_test

import (
	"bytes"
	"fmt"
	"math/big"
	"slices"

	. "github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/escrow"
	"github.com/coffer-network/coffer/ledger/fixed"
	. "github.com/coffer-network/coffer/ledger/internal/ledgertest"
)

// This file checks the laws of escrow loans (docs/protocol/escrow.md) in the whole-ledger test. It judges by the signed
// requests, the model of Bitcoin and the accounts' balances, in its own arithmetic.

const (
	reachedEscrowReopened = "a pruned escrow account is opened again"
	reachedReinstated     = "a debit makes a cancelled escrow loan ACTIVE"
	reachedCeiling        = "the ceiling limits a collection"
	reachedShortfall      = "a collection leaves a loss"
	reachedSecondSeizure  = "an escrow loan is liquidated after a refund"
	reachedHaltedSigning  = "a collection is signed during a halt"
	reachedRetiredSigning = "a retired key signs for an escrow"
	reachedLatePermit     = "a coin gets a permit after a collection"
	reachedStrayDeposit   = "a deposit to an escrow's account is suspended"
)

func moved(from, to EscrowPhase, why EscrowEnding) string {
	return fmt.Sprintf("an escrow goes from %s to %s %s", from, to, why)
}
func spentIn(how string, p EscrowPhase) string { return fmt.Sprintf("a spend by %s while %s", how, p) }
func reversedIn(p EscrowPhase) string          { return fmt.Sprint("a coin is reversed while ", p) }

// escrowGoals must be reached, so that no law holds only because its case never came up.
var escrowGoals = []string{
	reachedEscrowReopened, reachedCeiling, reachedShortfall, reachedSecondSeizure, reachedHaltedSigning, reachedRetiredSigning,
	reachedLatePermit, reachedStrayDeposit, reachedReinstated, reachedSuspendedSeizes, reachedSuspendedAgain,
	reachedVotedRate, reachedConverted,
	moved(EscrowWaiting, EscrowClosed, EscrowEndLapsed), moved(EscrowWaiting, EscrowClosed, EscrowEndCancelled),
	moved(EscrowActive, EscrowClosed, EscrowEndRepaid), moved(EscrowSeized, EscrowActive, ""), moved(EscrowCollecting, EscrowClosed, EscrowEndCollected),
	moved(EscrowActive, EscrowExpired, EscrowEndExit), moved(EscrowSeized, EscrowExpired, EscrowEndExit), moved(EscrowCollecting, EscrowExpired, EscrowEndExit),
	spentIn(spentByRelease, EscrowClosed), spentIn(spentByExit, EscrowCollecting),
	spentIn(spentByTheft, EscrowActive), spentIn(spentByTheft, EscrowSeized), spentIn(spentByTheft, EscrowCollecting),
	reversedIn(EscrowActive), reversedIn(EscrowSeized), reversedIn(EscrowCollecting), reversedIn(EscrowClosed),
}

// escrowLife is what the test knows of one escrow loan.
type escrowLife struct {
	wholeUser
	request address.Command
	params  Params // of the cluster, at the opening
	opened  uint64 // Bitcoin's attested height
	stall   int

	was    Escrow // the ledger's record after the last log entry
	pruned bool

	index     fixed.Int    // the pool's borrow index when the loan was granted, or zero
	debited   bool         // members have charged the account with a payout of a lost history
	permitted bool         // the cluster was asked for a permit
	claim     *escrowClaim // of the liquidator who has paid and has no refund
	refunds   int
	lost      fixed.Int
	interest  escrowInterest
}

// escrowClaim is what a liquidator has paid for.
type escrowClaim struct {
	liquidator AccountID
	repaid     fixed.Int
	txid       string
	inputs     []string

	asked     bool // the cluster was asked to sign, so anybody may have the transaction
	confirmed bool // Bitcoin has it
	settled   bool // the ledger knows that
}

func (c *escrowClaim) spends(k *escrowCoin) bool { return slices.Contains(c.inputs, k.fact.ID) }

func (l *escrowLife) amount() fixed.Int { return Num(l.request.Amount.Units) }
func (l *escrowLife) due() uint64       { return l.opened + l.request.Blocks }
func (l *escrowLife) exit() uint64      { return l.due() + 4_320 }
func (l *escrowLife) collected() bool   { return l.claim != nil && l.claim.settled }

// ceiling returns the loan with simple interest at the rate of its terms, up to a height.
func (l *escrowLife) ceiling(height uint64) *big.Rat {
	const year = 52_560 * 10_000
	return scaled(exact(l.amount()), year+l.params.EscrowRateBps*(height-l.opened), year)
}

func exact(n fixed.Int) *big.Rat {
	r, _ := new(big.Rat).SetString(n.String())
	return r
}

func scaled(r *big.Rat, times, over uint64) *big.Rat {
	return new(big.Rat).Mul(r, big.NewRat(int64(times), int64(over)))
}

// attestEscrowCoin attests a fact about an escrow's coin. No such fact changes custody, and only a theft halts payouts.
func (w *wholeWorld) attestEscrowCoin(kind Kind, body any, theft bool) {
	halts := func() string { return w.s.OutflowsHalt + w.s.HaltCause(Bitcoin) }
	books, coins, halted := w.s.Books(Bitcoin), w.s.Coins.Len(), halts()
	w.attest(kind, body)
	switch {
	case w.s.Books(Bitcoin) != books || w.s.Coins.Len() != coins:
		w.fail("an escrow's coin changes custody", "%s, was %s", w.s.Books(Bitcoin), books)
	case theft && w.s.OutflowsHalt == "":
		w.fail("the theft of an escrow's coin halts nothing", "%+v", body)
	case !theft && halts() != halted:
		w.fail("an escrow's coin causes a false halt", "%s", halts())
	}
}

// checkSeizure verifies an accepted liquidation, and records the liquidator's claim.
func (w *wholeWorld) checkSeizure(l *escrowLife, u wholeUser, request address.Command, before *State) {
	pool, tip, spend := l.request.Pool, At(&w.s.Tips, Bitcoin).Height, Must(w.record(l).Spend())
	if l.claim != nil || l.permitted || tip >= l.exit() {
		w.fail("an escrow is liquidated twice, after a permit or after its exit height", "%+v", l.was)
	}
	c, tx, sats := &escrowClaim{liquidator: u.id, repaid: l.was.Collection.Repaid, txid: spend.TxID()}, spend.Tx(), new(big.Rat)
	for _, in := range tx.TxIn {
		c.inputs = append(c.inputs, in.PreviousOutPoint.String())
	}
	coins := w.coinsOf(l, func(k *escrowCoin) bool { return c.spends(k) && !k.reversed })
	for _, k := range coins {
		sats.Add(sats, exact(k.fact.Amount))
	}
	if len(coins) != len(c.inputs) {
		w.fail("a collection spends a coin that the escrow lacks", "%v", c.inputs)
	}
	for i, out := range tx.TxOut {
		to := []address.CAIP10{request.AutoWithdrawTo, l.request.RefundTo}[i]
		if !bytes.Equal(out.PkScript, Must(address.ScriptOf(address.Regtest, to.Address))) {
			w.fail("a collection pays an address that was not signed", "output %d", i)
		}
	}
	// A signed input takes at most 170 vB with three guardians, and a surplus below the dust limit joins the fee.
	fee := fixed.New(spend.Fee())
	if most := (100+170*uint64(len(coins)))*l.was.Contract.Terms.FeeRate/1_000 + address.BitcoinDust; fixed.New(most).Less(fee) {
		w.fail("a collection overpays its fee", "%s sat, at most %d", fee, most)
	}

	asset, _ := w.s.Asset(pool)
	satsPerUnit := new(big.Rat).Quo(scaled(exact(At(&w.s.Prices, pool).High), 1e8, 1), exact(Must(fixed.Mul(At(&w.s.Prices, Bitcoin).Low, Must(fixed.Pow10(asset.Decimals))))))
	inSats := func(units *big.Rat) *big.Rat { // with one unit more, for the rounding of amounts
		return new(big.Rat).Mul(new(big.Rat).Add(units, big.NewRat(1, 1)), satsPerUnit)
	}
	ceiling, owed := l.ceiling(tip), LendingOf(before).OwedIn(l.id, pool)
	paid, seized := exact(c.repaid), uint64(tx.TxOut[0].Value)
	switch {
	case inSats(ceiling).Cmp(new(big.Rat).Mul(paid, satsPerUnit)) < 0 || owed.Less(c.repaid):
		w.fail("a collection exceeds the ceiling or the debt", "%s of %s, with a ceiling of %s", c.repaid, owed, ceiling.FloatString(0))
	case seized > 1_000 && scaled(inSats(paid), l.params.EscrowBonus, 10_000).Cmp(exact(fixed.New(seized))) < 0:
		w.fail("a collection exceeds the bonus", "%d sat for %s", seized, c.repaid)
	case tip < l.due() && inSats(exact(owed)).Cmp(scaled(sats.Sub(sats, exact(AddCapped(fee, fixed.New(1)))), l.params.EscrowLT, 10_000)) < 0:
		w.fail("a healthy escrow loan is liquidated before it is due", "%s are owed against %s sat", owed, sats.FloatString(0))
	}
	suspended := w.checkSuspendedPayment(before, u.id, pool, reachedSuspendedSeizes)
	w.checkSupplyMoved("a liquidator pays another amount than the collection records", before, w.s, u.id, pool, Must(fixed.Sub(c.repaid, suspended)))
	l.claim, w.escrows.suspended[c.txid] = c, suspended
	w.reached[reachedCeiling] = w.reached[reachedCeiling] || paid.Cmp(ceiling) >= 0 && c.repaid.Less(owed)
	w.reached[reachedSecondSeizure] = w.reached[reachedSecondSeizure] || l.refunds > 0
}

// checkSupplyMoved verifies that an account's supply is worth an amount more in one state than in another.
func (w *wholeWorld) checkSupplyMoved(kind string, more, less *State, id AccountID, pool string, amount fixed.Int) {
	index := At(&w.s.Pools, pool).SupplyIndex
	shares := LessOrZero(LendingOf(more).SupplyShares(id, pool), LendingOf(less).SupplyShares(id, pool))
	got, rounding := Must(fixed.MulDivFloor(shares, index, fixed.Ray)), Must(fixed.MulDivCeil(fixed.New(3), index, fixed.Ray))
	if AddCapped(got, rounding).Less(amount) || AddCapped(amount, rounding).Less(got) {
		w.fail(kind, "%s %s of %.6s, want %s", got, pool, id, amount)
	}
}

// watchEscrows is called before a log entry, and the function that it returns afterwards.
func (w *wholeWorld) watchEscrows() func(Result) {
	if len(w.escrows.loans) == 0 {
		return func(Result) {}
	}
	var before *State
	if w.s.Collections.Len() > 0 || w.s.NewRules != nil || w.s.NeedsMigration() {
		before = w.s.View()
	}
	version := w.s.Version
	return func(r Result) {
		for _, l := range w.escrows.loans {
			if l.pruned {
				continue
			}
			if w.fixedRatesBegan(version) {
				r.Events = w.checkConversion(l, before, r.Events)
			}
			w.checkEscrowEvents(l, before, r)
			w.checkEscrowRecord(l)
		}
	}
}

// checkEscrowEvents follows a loan's grant, its losses and the outcome of its liquidation.
func (w *wholeWorld) checkEscrowEvents(l *escrowLife, before *State, r Result) {
	for i, e := range r.Events {
		switch ours := e.Account == l.id; {
		case e.Name == EventEscrowCollected && l.claim != nil && e.Note == l.claim.txid:
			if !l.claim.confirmed || l.claim.settled || e.Account != l.claim.liquidator {
				w.fail("a liquidator is said to have coins that it lacks", "%+v: %+v", e, l.claim)
			}
			l.claim.settled = true
		case !ours:
		case e.Name == EventEscrowUndone:
			w.checkRefund(l, before, r)
		case e.Name == EventEscrowGranted && e.Outflow == 0:
			w.checkReinstatement(l, r)
		case e.Name == EventEscrowGranted:
			w.checkGrant(l, e)
			w.checkFixedGrant(l, r.Events[i+1:])
		case e.Name == EventWrittenOff && e.Asset == l.request.Pool:
			l.lost = AddCapped(l.lost, Num(e.Amount))
			w.checkEscrowLoss(l)
		case e.Name == EventPayoutDebited && e.Asset == l.request.Pool:
			l.debited = true
		case e.Name == "credited" && e.Asset != l.request.Pool && Has(&w.s.Suspense, l.id+"/"+e.Asset):
			w.reached[reachedStrayDeposit] = true
		}
	}
}

func (w *wholeWorld) checkGrant(l *escrowLife, e Event) {
	var sats fixed.Int
	for _, k := range w.coinsOf(l, func(k *escrowCoin) bool { return !k.reversed }) {
		sats = AddCapped(sats, k.fact.Amount)
	}
	guardians := map[string]bool{}
	for _, c := range w.escrows.cosigned {
		if c.Account == l.id && c.TxID == "" {
			guardians[c.Guardian] = true
		}
	}
	switch o := At(&w.s.Outflows, e.Outflow); {
	case !l.index.IsZero() || l.permitted:
		w.fail("an escrow loan is granted twice, or after a permit", "%+v", e)
	case sats.Less(Num(l.request.Collateral.Units)) || uint64(len(guardians)) < l.params.EscrowQuorum:
		w.fail("an escrow loan is granted without its coins or its guardians", "%s sat, %d guardians", sats, len(guardians))
	case o.Gross != l.amount() || o.To != l.request.To.Address:
		w.fail("an escrow loan pays what was not signed", "%+v", o)
	}
	l.index = At(&w.s.Pools, l.request.Pool).BorrowIndex
}

// checkReinstatement verifies the one way in which an ended escrow opens again: it has ended without a payment,
// no permit can exist, and members find that the lost history paid its loan.
func (w *wholeWorld) checkReinstatement(l *escrowLife, r Result) {
	debit := func(e Event) bool {
		return e.Name == EventPayoutDebited && e.Account == l.id && e.Asset == l.request.Pool
	}
	unpaid := l.index.IsZero() && l.was.Ending == EscrowEndCancelled || l.was.Ending == EscrowEndRepaid && At(&w.s.Outflows, l.was.Outflow).State != Paid
	if l.permitted || !unpaid || !slices.ContainsFunc(r.Events, debit) {
		w.fail("an escrow is reinstated after a permit, or without a debit", "%+v", l.was)
	}
	l.index, l.was.Ending, l.lost, w.reached[reachedReinstated] = At(&w.s.Pools, l.request.Pool).BorrowIndex, "", fixed.Int{}, true
}

// checkRefund verifies that a liquidator is refunded once and in full, and cannot get the coins too.
func (w *wholeWorld) checkRefund(l *escrowLife, before *State, r Result) {
	c := l.claim
	if c == nil || c.confirmed {
		w.fail("a liquidator is refunded twice, or has the coins too", "%+v", c)
	}
	// A coin that a fork has removed is given up 4,320 blocks after the exit height.
	defeats := func(k *escrowCoin) bool {
		return c.spends(k) && (k.spend.TxID != "" || k.reversed && At(&w.s.Tips, Bitcoin).Height >= l.exit()+4_320)
	}
	if c.asked && len(w.coinsOf(l, defeats)) == 0 {
		w.fail("a liquidator is refunded while its collection can confirm", "%+v", c)
	}
	l.claim, l.refunds = nil, l.refunds+1
	var refunded, suspended fixed.Int
	for _, e := range r.Events {
		switch {
		case e.Name == EventEscrowRefunded && e.Account == c.liquidator && e.Asset == l.request.Pool:
			suspended = AddCapped(suspended, w.escrows.suspended[e.Note])
			if refunded = AddCapped(refunded, Num(e.Amount)); e.Note == c.txid && Num(e.Amount) != c.repaid {
				w.fail("a refund is not what the liquidator paid", "%+v: %+v", e, c)
			}
		case e.Account == c.liquidator || e.Name == EventBadDebtShared:
			return // The entry changes the liquidator's supply for another reason too.
		}
	}
	w.checkSupplyMoved("a refund is not what the liquidator paid", w.s, before, c.liquidator, l.request.Pool, LessOrZero(refunded.Max(c.repaid), suspended))
	key := c.liquidator + "/" + l.request.Pool
	if got := LessOrZero(At(&w.s.Suspense, key).Amount, At(&before.Suspense, key).Amount); got != suspended {
		w.fail("a refund does not restore a suspended balance", "%s, want %s", got, suspended)
	}
	w.reached[reachedSuspendedAgain] = w.reached[reachedSuspendedAgain] || !suspended.IsZero()
}

// checkEscrowLoss verifies that debt is written off only when no coins secure it, and that the losses and the
// liquidator's payment together are no more than the loan with its interest.
func (w *wholeWorld) checkEscrowLoss(l *escrowLife) {
	if p := w.record(l).Phase; p == EscrowWaiting || p == EscrowActive || p == EscrowSeized {
		w.fail("a loss is booked while an escrow secures it", "%.6s is %s", l.id, p)
	}
	if l.debited {
		return
	}
	ended := l.lost
	if l.claim != nil {
		ended, w.reached[reachedShortfall] = AddCapped(ended, l.claim.repaid), true
	}
	index := At(&w.s.Pools, l.request.Pool).BorrowIndex
	rounding := Must(fixed.MulDivCeil(fixed.New(20), index, fixed.Ray))
	if l.index.IsZero() || w.withInterest(l).Cmp(exact(LessOrZero(ended, rounding))) < 0 {
		w.fail("an escrow's loss is booked twice", "%s are lost or repaid of %s", ended, l.amount())
	}
}

// checkEscrowRecord compares a loan's record and account with what the test knows of it.
func (w *wholeWorld) checkEscrowRecord(l *escrowLife) {
	e, kept := w.s.Escrows.Get(l.id)
	account := At(&w.s.Accounts, l.id)
	if slices.ContainsFunc(account.Positions, func(p Position) bool { return !p.Supply.IsZero() }) {
		w.fail("an escrow's account has supply", "%.6s: %+v", l.id, account.Positions)
	}
	if l.pruned = !kept; l.pruned {
		if !l.index.IsZero() || At(&w.s.Tips, Bitcoin).Height < l.exit() {
			w.fail("an escrow is forgotten", "%+v", l.was)
		}
		return
	}
	if e.Address != l.was.Address || l.was.Ending != "" && (e.Phase != l.was.Phase || e.Ending != l.was.Ending) {
		w.fail("an escrow is reopened", "%.6s is %s %s, and was %s %s", l.id, e.Phase, e.Ending, l.was.Phase, l.was.Ending)
	}
	if open := l.claim != nil && !l.claim.settled; open && (!e.Liquidating() || e.Collection.TxID != l.claim.txid) {
		w.fail("a liquidator gets neither coins nor a refund", "%.6s is %s: %+v", l.id, e.Phase, l.claim)
	}
	if e.Phase != l.was.Phase {
		w.reached[moved(l.was.Phase, e.Phase, e.Ending)] = true
	}
	if e.Broadcastable() && !l.was.Broadcastable() {
		w.reached[reachedHaltedSigning] = w.reached[reachedHaltedSigning] || w.s.OutflowsHalt != ""
		w.reached[reachedRetiredSigning] = w.reached[reachedRetiredSigning] || w.s.Retired(e.Contract.Terms.KeyID())
	}
	if e.Batch != 0 && e.Batch != l.was.Batch {
		w.checkSigning(l, *At(&w.s.Batches, e.Batch).Newest().Escrow, account)
	}
	l.was = e
}

// checkSigning verifies that the cluster is asked to sign a collection only after the guardians, and a permit only
// when the borrower owes nothing that coins could still pay.
func (w *wholeWorld) checkSigning(l *escrowLife, plan EscrowSigning, account Account) {
	if plan.TxID == "" {
		repaid := l.claim == nil && l.lost.IsZero() && account.Position(l.request.Pool).Debt.IsZero()
		debitedLater := l.debited && l.was.Phase == EscrowClosed
		if !l.index.IsZero() && !repaid && !l.collected() && !debitedLater {
			w.fail("a permit precedes the end of the debt or of a collection", "%.6s has %+v, the claim %+v and a loss of %s", l.id, account.Positions, l.claim, l.lost)
		}
		l.permitted, w.reached[reachedLatePermit] = true, w.reached[reachedLatePermit] || l.collected()
		return
	}
	guardians := map[string]bool{}
	for _, c := range w.escrows.cosigned {
		if c.TxID == plan.TxID {
			guardians[c.Guardian] = true
		}
	}
	if l.claim == nil || l.claim.txid != plan.TxID || uint64(len(guardians)) < l.params.EscrowQuorum {
		w.fail("the cluster signs a collection without a liquidator or the guardians", "%+v: %+v", plan, l.claim)
	}
	l.claim.asked = true
}

// checkEscrowCoins verifies that the ledger has no escrow coin in custody, and none that Bitcoin lacks.
func (w *wholeWorld) checkEscrowCoins() {
	for _, k := range w.escrows.coins {
		if id := k.fact.ID; w.s.Unspent(id) || Has(&w.s.Inflows, id) || k.reversed && Has(&w.s.EscrowCoins, id) {
			w.fail("an escrow's coin is in custody, or counts after its reversal", "%+v", k.fact)
		}
	}
}

// unservedEscrow describes what a working cluster still owes a borrower, a liquidator or the lenders, or returns "".
func (w *wholeWorld) unservedEscrow() string {
	for _, l := range w.escrows.loans {
		if l.pruned {
			continue
		}
		if c := l.claim; c != nil && !c.settled && len(w.coinsOf(l, func(k *escrowCoin) bool { return c.spends(k) && k.reversed })) == 0 {
			return fmt.Sprintf("the collection of %.6s is open: %+v", l.id, c)
		}
		if _, most := w.transitValue(l.id); l.was.Ending != "" && withSlack(most).Less(w.debtValue(l.id)) {
			return fmt.Sprintf("the loss of %.6s is not booked: %+v", l.id, At(&w.s.Accounts, l.id).Positions)
		}
		if At(&w.s.Tips, Bitcoin).Height >= l.exit() || l.was.Phase != EscrowClosed {
			continue
		}
		for _, k := range w.coinsOf(l, func(k *escrowCoin) bool { return k.unspent() && !k.fact.Amount.Less(fixed.New(100_000)) }) {
			sats, _ := k.fact.Amount.Uint64()
			digests, err := l.was.Contract.PermitDigests([]escrow.Coin{{Outpoint: k.fact.ID, Sats: sats}})
			if permit := At(&w.s.EscrowCoins, k.fact.ID).Permit; err == nil && (permit == nil || !permit.Verify(l.was.Contract.ClusterKey(), digests[0])) {
				return fmt.Sprintf("the coin %s of %.6s has no permit", k.fact.ID, l.id)
			}
		}
	}
	return ""
}

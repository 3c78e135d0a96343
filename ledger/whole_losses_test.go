package ledger_test

import (
	"maps"
	"slices"
	"testing"

	. "github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/committee"
	"github.com/coffer-network/coffer/ledger/internal/core"
	. "github.com/coffer-network/coffer/ledger/internal/ledgertest"
	"github.com/coffer-network/coffer/ledger/internal/lending"
)

// This file checks the laws of bad debt (docs/protocol/losses.md) in the whole-ledger test. The checks read the tables
// themselves, and do not use the ledger's indexes of funds in transit.

// The runs must reach these goals, so that no law holds only because its case never came up.
const (
	reachedCoveredDebt = "a booking that leaves covered debt"
	reachedLastSupply  = "the seizure of an account's last supply"
	reachedGradualFall = "a liquidation in a gradual fall"
)

// bookings lists the losses of an entry by borrower.
func bookings(r Result) map[AccountID][]BadDebt {
	all := map[AccountID][]BadDebt{}
	for _, e := range r.Events {
		switch e.Name {
		case EventWrittenOff:
			all[e.Account] = append(all[e.Account], BadDebt{Pool: e.Asset, Debt: Num(e.Amount)})
		case EventLiquidated:
			if lost := Must(ParseLiquidation(e.Note)).BadDebt; len(lost) > 0 {
				all[e.Account] = append(all[e.Account], lost...)
			}
		}
	}
	return all
}

// checkLosses verifies the first three laws for one entry, given the protocol version and the pools before it.
func (w *wholeWorld) checkLosses(version uint64, before map[string]Pool, r Result) {
	booked := bookings(r)
	for _, id := range slices.Sorted(maps.Keys(booked)) {
		if !w.fixedRatesBegan(version) || !Has(&w.s.Escrows, id) { // Otherwise checkConversion applies.
			w.checkBooking(id, booked[id])
		}
		w.defaulted = append(w.defaulted, id)
		for _, bad := range booked[id] {
			w.checkPayers(before[bad.Pool], bad, r)
		}
	}
	for _, e := range r.Events {
		switch e.Name {
		case EventLiquidated:
			if _, err := ExplainLiquidation(Must(ParseLiquidation(e.Note))); err != nil {
				w.fail("a liquidation cannot be explained", "%v", err)
			}
			w.checkNothingLeftToBook(e.Account, booked[e.Account], before)
		case EventLossRecovered:
			if !slices.Contains(w.defaulted, e.Account) || At(&w.s.Accounts, e.Account).Indebted() {
				w.fail("funds are recovered without a loss, or before the debt", "%+v", e)
			}
			if was, is := before[e.Asset], At(&w.s.Pools, e.Asset); was.LastSync == is.LastSync && was.SupplyIndex.Less(is.SupplyIndex) {
				w.fail("a recovery raises the index", "%+v", e)
			}
		case EventReinstated:
			if w.s.Genesis.Version >= core.BookedLosses.Since() {
				w.fail("a booking is not final", "%+v", e)
			}
		}
	}
	for id := range w.s.Recoveries.All() {
		// A price that becomes reliable later in the same millisecond takes effect at the next accrual.
		assessed := At(&w.s.Recoveries, id).Millis == w.s.Millis && slices.ContainsFunc(r.Events, func(e Event) bool { return e.Account == id })
		if !At(&w.s.Accounts, id).Indebted() && LendingOf(w.s).HoldsRecoverable(id) && w.reliablePrices() && r.Code == OK && assessed {
			w.fail("recoverable funds stay with the borrower", "%s: %+v", id, At(&w.s.Recoveries, id))
		}
	}
}

func (w *wholeWorld) reliablePrices() bool {
	return !slices.ContainsFunc(LendingOf(w.s).Pools.Keys(), func(pool string) bool { return !LendingOf(w.s).Seizable(pool) })
}

func (w *wholeWorld) finalSupply(id AccountID, pool string) fixed.Int {
	a := At(&w.s.Accounts, id)
	return Must(fixed.MulDivFloor(LendingOf(w.s).Collateral(a, a.Position(pool)), At(&w.s.Pools, pool).SupplyIndex, fixed.Ray))
}

// hasCollateral reports whether an account has final supply, apart from what has no reliable price and
// is worth at most an amount in USD · 10⁸.
func (w *wholeWorld) hasCollateral(id AccountID, dust fixed.Int) bool {
	return slices.ContainsFunc(LendingOf(w.s).Pools.Keys(), func(pool string) bool {
		supply := w.finalSupply(id, pool)
		return !supply.IsZero() && (LendingOf(w.s).Seizable(pool) || At(&w.s.Pools, pool).Paused || dust.Less(w.usd(pool, supply)))
	})
}

func (w *wholeWorld) usd(pool string, amount fixed.Int) fixed.Int {
	l := LendingOf(w.s).EmptyLeg(pool, lending.AsClosed)
	return Must(l.CollValue(amount))
}

// transitValue returns the value of an account's funds in transit: of those that must cover its debt,
// and of all that may. The two differ by the deposits that may not be worth their sweep. An escrow's account
// has no supply, so only the assets that it owes or has just lost count.
func (w *wholeWorld) transitValue(id AccountID, lost ...BadDebt) (least, most fixed.Int) {
	add := func(pool string, amount fixed.Int, certain bool) {
		owed := !At(&w.s.Accounts, id).Position(pool).Debt.IsZero() || slices.ContainsFunc(lost, func(bad BadDebt) bool { return bad.Pool == pool })
		if !owed && Has(&w.s.Escrows, id) {
			return
		}
		value := w.usd(pool, amount)
		if l := LendingOf(w.s).EmptyLeg(pool, lending.AsClosed); owed { // They cover that debt at par, also a stablecoin above its peg.
			value = value.Max(Must(l.DebtValue(amount)))
		}
		if most = AddCapped(most, value); certain {
			least = AddCapped(least, w.usd(pool, amount))
		}
	}
	for _, in := range w.s.Inflows.All() {
		switch fee, _ := w.s.DepositFee(in.Address, in.Asset); {
		case in.Account != id:
		case in.Incoming():
			add(in.Asset, in.Amount, !in.Doubtful && in.Reverts == 0 && in.Outflow == 0 && fee.Less(in.Amount) && !Has(&w.s.Bonds, id))
		case in.State == InflowUndone && At(&w.s.Tips, in.Chain).Height <= in.Height+72:
			add(in.Asset, in.Amount, true)
		}
	}
	for _, o := range w.s.Outflows.All() {
		if o.Account == id && o.Reserves() {
			add(o.Asset, w.refundable(o), true)
		}
	}
	for _, e := range w.s.Escrows.All() {
		if e.Phase == EscrowSeized && e.Collection.Liquidator == id {
			add(e.Contract.Terms.Asset, e.Collection.Repaid, true)
		}
	}
	for _, pool := range LendingOf(w.s).Pools.Keys() {
		add(pool, AddCapped(w.balance(id, pool), At(&w.s.Suspense, id+"/"+pool).Amount), true)
	}
	return least, most
}

// refundable returns the amount of an open payout, less what the shares that pay for it have lost.
func (w *wholeWorld) refundable(o Outflow) fixed.Int {
	if o.Shares.IsZero() {
		return o.Gross
	}
	value := Must(fixed.MulDivFloor(o.Shares, At(&w.s.Pools, o.Asset).SupplyIndex, fixed.Ray))
	return LessOrZero(o.Gross, LessOrZero(o.FromSupply(), value))
}

func (w *wholeWorld) debtValue(id AccountID) (value fixed.Int) {
	for _, at := range At(&w.s.Accounts, id).Positions {
		l := LendingOf(w.s).EmptyLeg(at.Pool, lending.AsClosed)
		value = AddCapped(value, Must(l.DebtValue(LendingOf(w.s).OwedIn(id, at.Pool))))
	}
	return value
}

// withSlack adds 0.2% and a cent, for the uncovered part that may wait and for rounding.
func withSlack(usd fixed.Int) fixed.Int {
	return AddCapped(Must(fixed.MulDivCeil(usd, fixed.New(10_020), fixed.Bps)), fixed.New(1_000_000))
}

// checkBooking is law 1: nothing is booked while collateral, held funds or funds in transit could pay it.
func (w *wholeWorld) checkBooking(id AccountID, lost []BadDebt) {
	owed := w.debtValue(id)
	for _, bad := range lost {
		owed = AddCapped(owed, w.usd(bad.Pool, bad.Debt))
	}
	if w.hasCollateral(id, Must(fixed.DivFloor(owed, fixed.New(100)))) {
		w.fail("a loss is booked while collateral remains", "%s: %+v", id, At(&w.s.Accounts, id).Positions)
	}
	if queued := QueuedOf(&lending.QueuedPayouts{}, w.s, At(&w.s.Accounts, id)); len(queued) > 0 {
		w.fail("a loss is booked before a queued payout is refunded", "%+v", queued)
	}
	if least, _ := w.transitValue(id, lost...); withSlack(w.debtValue(id)).Less(least) {
		w.fail("debt that funds in transit cover is booked", "%s owes %s and awaits %s", id, w.debtValue(id), least)
	}
	w.reached[reachedCoveredDebt] = w.reached[reachedCoveredDebt] || At(&w.s.Accounts, id).Indebted()
}

// checkNothingLeftToBook is the rest of laws 1 and 2: once the last supply is seized, funds in transit
// postpone only their own value, at the prices of their first assessment. Supply that is not final counts
// with its value before the booking, because what it loses with the other lenders is left to the next assessment.
func (w *wholeWorld) checkNothingLeftToBook(id AccountID, lost []BadDebt, before map[string]Pool) {
	if w.hasCollateral(id, fixed.Int{}) {
		return
	}
	w.reached[reachedLastSupply] = true
	repriced := slices.ContainsFunc(At(&w.s.Recoveries, id).Entries, func(e RecoveryEntry) bool {
		p := At(&w.s.Prices, e.Pool)
		return !e.High.IsZero() && (p.Low != e.Low || p.High != e.High || p.Suspect != 0)
	})
	_, most := w.transitValue(id)
	for _, bad := range lost {
		fall := LessOrZero(before[bad.Pool].SupplyIndex, At(&w.s.Pools, bad.Pool).SupplyIndex)
		shares := LendingOf(w.s).SupplyShares(id, bad.Pool)
		for _, o := range w.s.Outflows.All() {
			if o.Account == id && o.Asset == bad.Pool && o.Reserves() {
				shares = AddCapped(shares, o.Shares)
			}
		}
		most = AddCapped(most, w.usd(bad.Pool, Must(fixed.MulDivCeil(shares, fall, fixed.Ray))))
	}
	if withSlack(most).Less(w.debtValue(id)) && (!repriced || most.IsZero()) {
		w.fail("a loss is not booked with the last seizure", "%s owes %s and awaits %s", id, w.debtValue(id), most)
	}
}

// A borrower's deposit that is not final covers debt, and loses value when the rest of that debt is shared.
func TestLossOfABorrowersOwnSupplyIsBookedNext(t *testing.T) {
	NeedsRules(t, 4)
	playFailingLoan(t, Bitcoin, "eth", func(l failingLoan) {
		l.fallTo(10)
		l.send(l.debt, 50_000)
		l.accepted("liquidation", l.seize(l.collateral))
		uncovered := func() fixed.Int {
			return LessOrZero(l.debtValue(l.borrower.id), l.usd(l.debt, l.balance(l.borrower.id, l.debt)))
		}
		left := uncovered()
		l.pass(16_000)
		if dollar := fixed.New(1e8); left.Less(Must(fixed.Mul(dollar, fixed.New(300)))) || Must(fixed.Mul(dollar, fixed.New(5))).Less(uncovered()) {
			l.fail("the rest of a loss is not booked", "%s were left, and %s are", left, uncovered())
		}
	})
}

// checkPayers is law 2: lenders pay last, by the index, and nothing is left for a later deposit to bear.
func (w *wholeWorld) checkPayers(before Pool, bad BadDebt, r Result) {
	p := At(&w.s.Pools, bad.Pool)
	emptied := !Must(fixed.MulDivFloor(before.SupplyIndex, fixed.New(1), fixed.New(500))).Less(p.SupplyIndex)
	alone := r.Request != nil // Other entries may also settle payouts, whose fees can leave a deficit.
	if p.SupplyIndex.IsZero() || alone && !emptied && !AddCapped(p.SupplyShares, p.Locked.Shares).IsZero() && (before.Deficit.Less(p.Deficit) || p.Frozen && !before.Frozen && before.Deficit.IsZero()) {
		w.fail("bad debt is left in the pool", "deficit %s, index %s, frozen: %v", p.Deficit, p.SupplyIndex, p.Frozen)
	}
	if !alone || !slices.ContainsFunc(r.Events, func(e Event) bool { return e.Name == EventBadDebtShared && e.Asset == bad.Pool }) {
		return
	}
	unpaid := p.TreasuryBalance()
	for _, id := range LendingOf(w.s).BondsIn(bad.Pool) {
		if !At(&w.s.Accounts, id).Indebted() {
			unpaid = AddCapped(unpaid, w.balance(id, bad.Pool))
		}
	}
	if fixed.New(uint64(w.s.Bonds.Len() + 1)).Less(unpaid) {
		w.fail("lenders pay before the treasury or a bond", "%s of %s are left", unpaid, bad.Pool)
	}
}

// newLoan has a new liquidator supply an asset, and a new borrower borrow as much of it as 3,000 USD of
// another asset allow. It reports whether the cluster's state let that happen.
func (w *wholeWorld) newLoan() (l failingLoan, ok bool) {
	l = failingLoan{wholeWorld: w, debt: w.asset()}
	if l.collateral, ok = pickWhere(w, w.assets, func(pool string) bool { return pool != l.debt }); !ok {
		return l, false
	}
	w.losses = true
	l.lender, _ = w.openAs(ETHWallet(1_000 + int(w.next())).ID)
	l.borrower, _ = w.openAs(ETHWallet(1_000 + int(w.next())).ID)
	w.supply(l.lender.id, l.debt, w.worth(l.debt, 20_000))
	w.supply(l.borrower.id, l.collateral, w.worth(l.collateral, 3_000))
	w.settle()
	most := Must(fixed.MulDivFloor(w.s.MaxBorrow(l.borrower.id, l.debt), fixed.New(999), fixed.New(1_000)))
	if w.ask(l.borrower, w.plainPayout(address.ActionBorrow, l.debt, w.payable(l.debt, most), payeePlain)) != OK {
		return l, false
	}
	w.users = append(w.users, l.lender, l.borrower)
	return l, true
}

func (l failingLoan) seize(collateral string) Code {
	return l.ask(l.lender, address.Command{
		Action: address.ActionLiquidate, Borrower: Must(core.HexBytes16(l.borrower.id)), Pool: l.debt, Amount: l.s.Grammar().MaxAmount(l.debt),
		CollateralPool: collateral, MaxFee: l.units(collateral, fixed.Int{}),
	})
}

func (l failingLoan) scalePrice(perMille uint64) {
	l.prices[l.collateral] = max(l.prices[l.collateral]*perMille/1_000, 1)
	l.pass(15_000)
}

// defaultOnLoan crashes the collateral of a new loan, often with funds in transit, and seizes every
// supply. No supply is too small for that, and the booking changes the shares of no other lender.
func (w *wholeWorld) defaultOnLoan() {
	l, ok := w.newLoan()
	if !ok {
		return
	}
	usual := w.prices[l.collateral]
	if !w.oneIn(4) { // Otherwise the loan itself is still in transit.
		w.settle()
	}
	for range w.rng.IntN(3) {
		asset := w.asset()
		w.supply(l.borrower.id, asset, pickOne(w, w.amount(asset).Min(w.worth(asset, 500)).Max(fixed.New(1)), w.worth(asset, 300)))
	}
	if w.oneIn(3) {
		w.settle()
	}
	if !w.oneIn(4) { // Collateral in transit can remain once the covered debt is repaid.
		w.supply(l.borrower.id, l.collateral, w.worth(l.collateral, 300))
	}
	l.scalePrice(pickOne[uint64](w, 400, 100))
	w.pass(65_000)
	l.seizeAll()
	w.prices[l.collateral] = usual
	if !w.oneIn(4) { // The borrower repays the covered debt, so all of the funds remain.
		owed, _ := w.s.FullRepay(l.borrower.id, l.debt, 3_600)
		if to, ok := w.s.AddressOf(l.borrower.id, At(&w.s.Pools, l.debt).Chain, PurposeRepay); ok && !owed.IsZero() {
			w.transfer(to, l.debt, AddCapped(owed, w.worth(l.debt, 50)))
		}
	}
	w.pass(65_000)
	w.settle()
	w.pass(65_000)
	l.seizeAll()
}

func (l failingLoan) seizeAll() {
	for _, pool := range LendingOf(l.s).Pools.Keys() {
		if !Has(&l.s.Prices, pool) || l.finalSupply(l.borrower.id, pool).IsZero() {
			continue
		}
		before := l.s.View()
		code := l.seize(pool)
		if !before.Has(core.BookedLosses) {
			continue
		}
		if code == NoCollateral || code == Dust && l.s.Params.RepayGraceSec == 0 || code == Arith {
			l.fail("supply cannot be seized", "%s %s: %s", l.finalSupply(l.borrower.id, pool), pool, code)
		}
		for _, u := range l.users {
			if was := LendingOf(before).SupplyShares(u.id, l.debt); u != l.lender && u != l.borrower && !LendingOf(l.s).Insures(u.id) && was != LendingOf(l.s).SupplyShares(u.id, l.debt) {
				l.fail("a lender bears another share than the rest", "%s had %s shares", u.id, was)
			}
		}
	}
}

// fallGradually is law 4. One false round liquidates nobody, and a jump of 6% that continues at 0.7% a
// round causes no loss, even in the grace period after a halt.
func (w *wholeWorld) fallGradually() {
	l, ok := w.newLoan()
	if p := At(&w.s.Pools, l.collateral).Param; !ok || !w.s.Has(core.TimelyLiquidations) || p.LT*p.Bonus > 8_500*core.BpsScale {
		return
	}
	w.settle()
	w.pass(600_000)
	usual := w.prices[l.collateral]
	defer func() { w.prices[l.collateral] = usual }()
	deviation := w.s.Params.DeviationBps // With a lower limit, each round of the fall would be a suspect jump.
	if w.unhealthy(l.borrower) || deviation < 100 || deviation > 500 || !w.reliablePrices() {
		return
	}
	if l.scalePrice(500); l.seize(l.collateral) == OK {
		w.fail("one false round liquidates", "%s", l.borrower.id)
	}
	w.prices[l.collateral] = usual
	w.pass(15_000)
	w.pass(65_000)
	if w.oneIn(2) {
		w.carry(StopProposal("", FlagHalt))
		l.liftFlag(FlagHalt)
	}
	l.scalePrice(940)
	for range 60 { // A loan that a cap has kept small may never become unhealthy.
		switch l.seize(l.collateral) {
		case Healthy, Grace, PriceSuspect:
			if why, _ := w.s.LiquidationDelay(l.borrower.id); why == DelayDeposit || At(&w.s.Prices, l.collateral).Low != fixed.New(w.prices[l.collateral]) {
				return // The loan itself is still in transit, or the price feed has stopped.
			}
		case OK:
			if w.reached[reachedGradualFall] = true; slices.Contains(w.defaulted, l.borrower.id) {
				w.fail("a gradual fall causes a loss", "at %d of %d", w.prices[l.collateral], usual)
			}
			return
		default:
			return
		}
		l.scalePrice(993)
	}
}

// Insurance: the cover limit, consent and settlements.

// lockAllExternalBonds has every member lock an external bond, as far as the test has keys.
func (w *wholeWorld) lockAllExternalBonds() {
	for i, m := range committee.MemberIDs(w.s.Epoch()) {
		if 3+i < len(bondKeys) {
			w.say(m, KindBondKey, BondKey{Key: bondKeys[3+i]})
		}
	}
	for _, at := range Keys(&w.s.Vouchers) {
		w.transfer(At(&w.s.Watched, Bitcoin+"/"+at), Bitcoin, w.worth(Bitcoin, 300_000))
	}
}

// limitCover sets the cover limit close to the current cover, so that later operations meet it.
func (w *wholeWorld) limitCover() {
	w.prepare(func() bool { return !w.s.TheftCover().IsZero() }, w.lockAllExternalBonds)
	limit := w.s.TheftCoverBps() * pickOne[uint64](w, 90, 99, 100, 110) / 100
	w.carry(SetProposal("", core.SettingTheftCover, Decimal(max(limit, 1))))
}

// fillCoverRoom sends about as much as the cover limit admits, or far more, to either of a user's addresses.
func (w *wholeWorld) fillCoverRoom() {
	w.prepare(func() bool { return w.s.Params.TheftCoverBps > 0 }, w.limitCover)
	id, asset := w.user().id, Bitcoin
	room, limited := w.s.CoverRoomIn(asset)
	to, ok := w.s.AddressOf(id, Bitcoin, pickOne(w, PurposeSupply, PurposeRepay))
	if !ok || !limited {
		return
	}
	shares, rescuable := LendingOf(w.s).SupplyShares(id, asset), Has(&w.s.Dips, id) || Has(&w.s.Delays, id) || w.s.Reinstatable.Len() > 0
	far := w.worth(asset, 1_000_000)
	w.transfer(to, asset, pickOne(w, w.around(room.Min(far)), far))
	const rounding = 10
	before := Must(fixed.MulDivFloor(shares, At(&w.s.Pools, asset).SupplyIndex, fixed.Ray)) // The deposit also accrues interest.
	if after := w.balance(id, asset); w.s.Has(CoverLimit) && !rescuable && AddCapped(AddCapped(before, room), fixed.New(rounding)).Less(after) {
		w.fail("a deposit exceeds the cover limit", "supply went from %s to %s with room for %s", before, after, room)
	}
}

// settleOrder halts payouts and settles an order that paid some users too little, enough or too much.
func (w *wholeWorld) settleOrder() {
	w.losses = true
	w.prepare(func() bool { return w.s.Vouchers.Len() > 0 }, w.lockAllExternalBonds)
	w.prepare(func() bool { return w.s.OutflowsHalt != "" }, func() { w.carry(StopProposal("", FlagHalt)) })
	order := Settlement{TxID: pickOne(w, w.txID(), pickOne(w, Keys(&w.s.Settled)...), w.txID())}
	price := fixed.New(w.prices[Bitcoin] * pickOne[uint64](w, 50, 100, 100, 200) / 100)
	if !w.oneIn(4) {
		order.Prices = []ClosingPrice{{Asset: Bitcoin, Price: price}}
	}
	var accounts []AccountID
	for range 3 {
		accounts = append(accounts, w.user().id)
	}
	slices.Sort(accounts)
	for _, id := range slices.Compact(accounts) {
		stake, _ := w.s.Stake(id)
		claim, _ := fixed.MulDivFloor(stake, fixed.New(1e8), price)
		sats, _ := pickOne(w, w.around(claim), w.amount(Bitcoin)).Uint64()
		order.Payments = append(order.Payments, Compensation{Account: id, Sats: max(sats, 1)})
	}
	w.decide(Proposal{Kind: ProposeSettle, Settle: &order})
}

// checkInsurance verifies that an order is settled once, and that an account which a vote named
// under protocol version 4 pays for a loss only by its own request.
func (w *wholeWorld) checkInsurance(r Result) {
	for _, e := range r.Events {
		switch {
		case e.Name == EventOrderSettled && slices.Contains(w.settledOrders, e.Note):
			w.fail("an order is settled twice", "%s", e.Note)
		case e.Name == EventOrderSettled:
			w.settledOrders = append(w.settledOrders, e.Note)
		case e.Name == "covered" && e.Note == "" && w.s.Genesis.Version >= core.VoluntaryInsurance.Since() && !slices.Contains(w.market.insurers, e.Account):
			w.fail("an account pays for a loss without its consent", "%+v", e)
		}
	}
}

// Treasuries, floats and fee limits.

// buyForFloat has the users, newest first, try to buy the tokens that were paid for gas.
func (w *wholeWorld) buyForFloat() {
	pool := w.asset()
	if offers := w.s.FloatOffers(); len(offers) > 0 {
		pool = pickOne(w, offers...).Pool
	}
	for _, u := range slices.Backward(w.users) {
		a, _ := w.s.Asset(pool)
		coin, _ := w.s.Native(a.Chain)
		tokens, coins := w.s.Books(pool), w.s.Books(coin.ID)
		w.ask(u, address.Command{Action: address.ActionRefillFloat, Pool: pool, Amount: w.unitsOrMax(pool, w.upTo(pool, At(&w.s.Pools, pool).ForSale()))})
		if w.s.Books(pool) != tokens || w.s.Books(coin.ID) != coins {
			w.fail("a sale for the float changes custody", "%s %s, was %s; %s %s, was %s", pool, w.s.Books(pool), tokens, coin.ID, w.s.Books(coin.ID), coins)
		}
	}
}

func (w *wholeWorld) payFromTreasury() {
	pool := pickMostly(w, LendingOf(w.s).Pools.Keys(), func(id string) bool { return !w.s.Treasury(id).Payable.IsZero() })
	w.decide(Proposal{Kind: ProposeTreasury, Pool: pool, Grants: []Grant{{Account: w.user().id, Amount: w.upTo(pool, w.s.Treasury(pool).Payable)}}})
}

func (w *wholeWorld) changeFeeLimit() {
	chain, _ := w.s.Chain(w.chain())
	limits := chain.FeeLimits()
	if w.s.Has(core.GasWindow) && IsEVM(chain.Name) {
		limits.GasWindow = core.DefaultGasWindow(chain)
	}
	if v := pickOne(w, limits.Settings()...); v.Name != "" {
		now := Num(v.Text())
		value := pickOne(w, fixed.Int{}, Num("1"), Num("20000"), HalfOf(now), AddCapped(now, now), AddCapped(now, Num("1")), fixed.Max)
		w.losses = true
		w.decide(SetProposal(chain.Name, v.Name, value.String()))
	}
}

// usualFeeLimits is the proposal that would restore the fee limits of a chain, as far as a vote may.
func (w *wholeWorld) usualFeeLimits(chain ChainParam) Proposal {
	listed, _ := w.s.ChainAsListed(chain.Name)
	usual, p := listed.FeeLimits(), Proposal{Kind: ProposeSet}
	for _, name := range []string{core.SettingFloat, core.SettingMaxRate, core.SettingMinRate, core.SettingMinTip} {
		if v, ok := core.SettingNamed(usual.Settings(), name); ok {
			if c := (Change{Pool: chain.Name, Name: name, Value: v.Text()}); w.s.MaySetFeeLimits([]Change{c}) == nil {
				p.Changes = append(p.Changes, c)
			}
		}
	}
	return p
}

// checkTreasuryPayment verifies that a payment left its pool's reserve, and no more than its income went.
func (w *wholeWorld) checkTreasuryPayment(r Result) {
	for _, e := range r.Events {
		if e.Name != EventTreasuryPaid {
			continue
		}
		if t := w.s.Treasury(e.Asset); t.Balance.Less(t.Reserve) || AddCapped(t.Interest, t.Fees).Less(AddCapped(t.Paid, AddCapped(t.Gas, t.Losses))) {
			w.fail("a treasury pays too much", "%+v", t)
		}
	}
}

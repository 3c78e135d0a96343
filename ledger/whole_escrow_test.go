package ledger_test

import (
	"encoding/hex"
	"fmt"
	"slices"
	"strings"

	. "github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/escrow"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/core"
	"github.com/coffer-network/coffer/ledger/internal/custody"
	. "github.com/coffer-network/coffer/ledger/internal/ledgertest"
)

// This file has the operations of the whole-ledger test that concern escrow loans: what borrowers, liquidators,
// guardians, members and Bitcoin do. whole_escrow_laws_test.go has what must hold for them.

// wholeEscrowTopic is part of every run that has escrow loans.
var wholeEscrowTopic = []wholeOperation{
	(*wholeWorld).changeEscrowSetting, (*wholeWorld).openEscrow, (*wholeWorld).lendOnEscrow, (*wholeWorld).fundEscrow,
	(*wholeWorld).repayEscrow, (*wholeWorld).repayEscrow, (*wholeWorld).liquidateEscrow, (*wholeWorld).liquidateEscrow,
	(*wholeWorld).spendEscrowCoin, (*wholeWorld).spendEscrowCoin, (*wholeWorld).reverseEscrowCoin, (*wholeWorld).reverseEscrowCoin,
	(*wholeWorld).reachEscrowDeadline, (*wholeWorld).reachEscrowDeadline, (*wholeWorld).disturbEscrow, (*wholeWorld).loseEscrowGrant,
	(*wholeWorld).relayEscrowSignatures, (*wholeWorld).actAsEscrow, (*wholeWorld).actAsEscrow, (*wholeWorld).disturbEscrow,
	(*wholeWorld).changeFixedRate,
}

// wholeEscrows is the model of all escrow loans of a run.
type wholeEscrows struct {
	enabled bool
	loans   []*escrowLife
	coins   []*escrowCoin

	suspended map[string]fixed.Int // what a suspended balance has paid for a collection, by its transaction ID

	cosigned []Cosign       // everything that guardians have signed
	signed   []EscrowSigned // and that the cluster has
}

// escrowCoin is an output at an escrow's address, as Bitcoin has it.
type escrowCoin struct {
	loan     *escrowLife
	fact     InflowFact
	reversed bool
	spend    ForeignFact // its TxID is empty while the coin is unspent
	how      string      // the kind of that spend
}

func (k *escrowCoin) unspent() bool { return !k.reversed && k.spend.TxID == "" }

// The kinds of spends.
const (
	spentByCollection = "collection"
	spentByRelease    = "release"
	spentByExit       = "exit"
	spentByTheft      = "theft"
)

// The stages at which an escrow's ordinary work can stall until members repair the cluster.
const (
	stallNothing = iota
	stallGuardians
	stallCluster
	stallMiners
	stallStages
)

// addEscrows enables escrow loans in the catalog, and often in the genesis too.
func (w *wholeWorld) addEscrows(g *Genesis) {
	w.escrows.enabled = true
	p := &w.catalog.Params
	p.EscrowGuardians, p.EscrowQuorum, p.EscrowDebtCap, p.EscrowMaxLoan = EscrowGuardians, 2, 10_000_000, 50_000
	p.EscrowLTV, p.EscrowLT, p.EscrowBonus, p.EscrowRateBps = 6_000, 7_000, 10_800, pickOne[uint64](w, 1, 3_000, 3_000)
	if g.Version >= Escrows.Since() && !w.oneIn(3) {
		g.Params = *p
	}
}

// preferEscrowAssets has users deal in bitcoin and a stablecoin.
func (w *wholeWorld) preferEscrowAssets() {
	stable, _ := pickWhere(w, LendingOf(w.s).Pools.Keys(), w.isStable)
	for _, asset := range []string{Bitcoin, stable} {
		if !slices.Contains(w.assets, asset) {
			w.assets = append(w.assets, asset)
		}
	}
}

func (w *wholeWorld) isStable(pool string) bool {
	a, _ := w.s.Asset(pool)
	return a.Stable
}

func (w *wholeWorld) record(l *escrowLife) Escrow { return At(&w.s.Escrows, l.id) }

func (w *wholeWorld) signer() *Cluster {
	c := wholeSigner
	c.State = w.s
	return &c
}

// escrowTombstones returns the tombstones of pruned escrows and of spent coins, which stand for no archived record.
func (w *wholeWorld) escrowTombstones() (keys []string) {
	for _, l := range w.escrows.loans {
		keys = append(keys, "escrow/"+l.id)
	}
	for _, k := range w.escrows.coins {
		keys = append(keys, custody.DepositTombstone(k.fact.ID))
	}
	return slices.DeleteFunc(keys, func(key string) bool { return !CustodyOf(w.s).Tombstones.Has(key) })
}

// Votes.

// offerEscrows proposes the catalog's settings of escrow loans.
func (w *wholeWorld) offerEscrows() {
	p := Proposal{Kind: ProposeSet}
	for _, v := range w.catalog.Params.Settings() {
		c := Change{Name: v.Name, Value: v.Text()}
		if now, _ := w.s.Setting(c); c.OfEscrows() && now.Text() != c.Value {
			p.Changes = append(p.Changes, c)
		}
	}
	slices.SortFunc(p.Changes, func(a, b Change) int { return strings.Compare(a.Name, b.Name) })
	if len(p.Changes) > 0 {
		w.carry(p)
	}
}

func (w *wholeWorld) changeEscrowSetting() {
	lent := w.s.EscrowLent
	numbers := map[string][]uint64{
		"bonus": {9_999, 10_000, 12_000, 20_000}, "debt_cap": {0, lent, lent + 1_000}, "lt": {5_999, 6_000, 9_000, 10_001},
		"ltv": {0, 1, 5_000, 7_000}, "max_loan": {0, 999, 1_000_000}, "quorum": {0, 1, 3, 4}, "rate_bps": {0, 1, escrow.MaxRateBps},
	}
	name := pickOne(w, "bonus", "debt_cap", "guardians", "lt", "ltv", "max_loan", "quorum", "rate_bps")
	value := Decimal(pickOne(w, numbers[name]...))
	if name == "guardians" {
		value = strings.Join(pickOne(w, EscrowGuardians[1:], EscrowGuardians[:2], EscrowGuardians, bondKeys[:3]), ",")
	}
	w.decide(SetProposal("", "escrow_"+name, value))
}

// changeFixedRate votes on the rate of new escrow loans, also under the protocol versions that lack that setting.
func (w *wholeWorld) changeFixedRate() {
	limit := w.s.Params.EscrowRateBps
	w.decide(SetProposal("", SettingEscrowFixedRate, Decimal(pickOne(w, 0, 1, limit/2, limit, limit, limit+1))))
}

// Borrowers.

// escrowTerms completes the request for a payout to one that opens an escrow loan.
func (w *wholeWorld) escrowTerms(c address.Command, sats fixed.Int) address.Command {
	c.Action, c.Nonce, c.Blocks = address.ActionOpenEscrow, w.next(), escrow.MinBlocks
	c.Collateral, c.RefundTo = w.units(Bitcoin, sats), BitcoinPayee(7)
	c.Key = [32]byte(Must(hex.DecodeString(XOnly(BTCWallet(0).Key))))
	return c
}

func (w *wholeWorld) openEscrowAs(wallet address.CAIP10, c address.Command) (*escrowLife, Code) {
	l := &escrowLife{wholeUser: wholeUser{wallet, core.Hex16(address.EscrowID(w.s.ClusterName(), wallet, c.Nonce))}, request: c, params: w.s.Params}
	code := w.ask(l.wholeUser, c)
	if code == OK {
		l.was, l.opened = w.record(l), At(&w.s.Tips, Bitcoin).Height
		if w.s.Has(FixedRates) {
			l.interest.bps = w.fixedRate(l)
		}
		w.escrows.loans = append(w.escrows.loans, l)
		if !slices.Contains(w.users, l.wholeUser) {
			w.users = append(w.users, l.wholeUser)
		}
	}
	return l, code
}

// openEscrow opens an escrow loan, or opens one again whose account was pruned.
func (w *wholeWorld) openEscrow() {
	if !w.s.OffersEscrow() || w.careful && w.oneIn(3) {
		w.offerEscrows()
	}
	if l, ok := pickWhere(w, w.escrows.loans, func(l *escrowLife) bool { return !Has(&w.s.Escrows, l.id) }); ok && w.oneIn(2) {
		w.supply(l.id, w.asset(), w.amount(w.asset()).Min(fixed.New(1e9)).Max(fixed.New(1)))
		w.settle()
		if _, code := w.openEscrowAs(l.wallet, l.request); code == OK {
			w.reached[reachedEscrowReopened] = true
		}
		return
	}
	owner, pool, usd := w.user(), pickMostly(w, w.assets, w.isStable), pickOne[uint64](w, 100, 1_000, 2_000)
	amount, sats := w.payable(pool, w.worth(pool, usd)), w.worth(Bitcoin, usd*pickOne[uint64](w, 180, 200, 400)/100)
	if w.awkward(4) {
		amount = w.upTo(pool, amount)
	} else if w.awkward(4) {
		sats = w.around(pickOne(w, fixed.New(escrow.MinCoin), w.worth(Bitcoin, usd*100/60)))
	}
	c := w.escrowTerms(w.payout(owner, address.ActionBorrow, pool, amount), sats)
	if w.awkward(4) {
		c.Blocks, c.RefundTo = pickOne[uint64](w, escrow.MinBlocks-1, escrow.MinBlocks+100, escrow.MaxBlocks), w.payee(owner, Bitcoin)
	}
	if l, code := w.openEscrowAs(owner.wallet, c); code == OK && w.awkward(4) {
		l.stall = stallGuardians
	}
}

// escrowIn usually returns a loan in one of the phases, after making one if there is none. It may return nil.
func (w *wholeWorld) escrowIn(start func(), phases ...EscrowPhase) *escrowLife {
	fits := func(l *escrowLife) bool { return slices.Contains(phases, l.was.Phase) && l.was.Watched() && !l.pruned }
	w.prepare(func() bool { return slices.ContainsFunc(w.escrows.loans, fits) }, start)
	return pickMostly(w, slices.DeleteFunc(slices.Clone(w.escrows.loans), func(l *escrowLife) bool { return l.pruned }), fits)
}

// anyEscrow is escrowIn for a phase that is drawn first, so that short phases are met as often as long ones.
func (w *wholeWorld) anyEscrow() *escrowLife {
	switch w.rng.IntN(6) {
	case 0:
		return w.escrowIn(w.openEscrow, EscrowWaiting)
	case 1:
		return w.escrowIn(w.lendOnEscrow, EscrowActive)
	case 2:
		return w.escrowIn(func() { w.liquidateAndStall(stallGuardians) }, EscrowSeized)
	case 3, 4:
		return w.escrowIn(func() { w.liquidateAndStall(pickOne(w, stallCluster, stallMiners, stallMiners)) }, EscrowCollecting)
	}
	return w.escrowIn(w.repayEscrow, EscrowClosed)
}

// lendOnEscrow sends the signed collateral in one or more coins, and waits for the loan.
func (w *wholeWorld) lendOnEscrow() {
	l := w.escrowIn(w.openEscrow, EscrowWaiting)
	if l == nil {
		return
	}
	sats := l.was.Collateral
	parts := max(1, min(sats/escrow.MinCoin, pickOne[uint64](w, 1, 1, 2, 3)))
	for range parts {
		w.sendToEscrow(l, fixed.New((sats+parts-1)/parts))
	}
	l.stall = stallNothing
	w.serveEscrow(l)
	w.pass(16_000)
	if !w.oneIn(4) { // Otherwise the loan's payout is still in transit.
		w.settle()
	}
}

// fundEscrow sends awkward amounts to an escrow in any phase, sometimes more coins than can count.
func (w *wholeWorld) fundEscrow() {
	if l := w.anyEscrow(); l != nil {
		for range pickOne(w, 1, 1, 2, escrow.MaxCoins+1, 17) {
			w.sendToEscrow(l, w.around(fixed.New(pickOne(w, escrow.MinCoin, 2*escrow.MinCoin, l.was.Collateral))))
		}
	}
}

func (w *wholeWorld) repayEscrow() {
	l := w.escrowIn(w.lendOnEscrow, EscrowActive, EscrowSeized, EscrowCollecting)
	if l == nil {
		return
	}
	amount := AddCapped(l.amount(), w.worth(l.request.Pool, 50))
	if w.awkward(2) {
		amount = w.upTo(l.request.Pool, w.s.EscrowDebt(l.was)).Min(amount).Max(fixed.New(1))
	}
	w.repayTo(l, amount)
	if w.careful || w.oneIn(2) {
		w.settle()
		w.progress(15_000)
	}
}

func (w *wholeWorld) repayTo(l *escrowLife, amount fixed.Int) {
	if to, ok := w.s.AddressOf(l.id, At(&w.s.Pools, l.request.Pool).Chain, PurposeRepay); ok {
		w.transfer(to, l.request.Pool, amount)
	}
}

// actAsEscrow makes an escrow's account the only user of another operation.
func (w *wholeWorld) actAsEscrow() {
	l := w.anyEscrow()
	if l == nil {
		return
	}
	others := w.users
	w.users = []wholeUser{l.wholeUser}
	for range 3 {
		pickOne(w, w.depositPlainly, w.depositPlainly, w.depositPlainly, w.settle, w.claim, w.claim, w.cancelOutflow, w.cancelOutflow,
			w.withdraw, w.borrow, w.repay, w.repayFromSupply, w.liquidate, w.lockBond, w.placeOffer, w.fillOffer, w.coverDeficit, w.buyForFloat,
			w.object, w.linkWallet, w.unlinkWallet, w.requirePayoutList, w.returnToken, w.payFromTreasury, w.recordLostPayout, w.settleOrder,
			func() { w.carry(SetProposal("", "insurance", l.id)) })()
	}
	w.users = append(others, w.users[1:]...)
}

// disturbEscrow has something happen to the cluster while an escrow is in any phase, and then lets its work go on.
func (w *wholeWorld) disturbEscrow() {
	l := w.anyEscrow()
	if l == nil {
		return
	}
	pickOne(w, w.pause, w.stopSomething, w.giveUp, w.changeCommittee, w.age, w.stall, w.rotateKeys, w.recoverFromDisaster, w.recoverCompletely, w.rotateDuringRecovery,
		func() { w.carry(StopProposal("", FlagHalt)) })()
	l.stall = pickOne(w, stallNothing, stallNothing, w.rng.IntN(stallStages))
	w.settle()
}

// loseEscrowGrant has a disaster recovery cancel a funded escrow, whose loan members then find in the lost history.
// They may vote so late that its coins have permits, or have had them.
func (w *wholeWorld) loseEscrowGrant() {
	l := w.escrowIn(w.openEscrow, EscrowWaiting)
	if l == nil || !w.oneIn(2) { // A recovery keeps many other operations from succeeding.
		return
	}
	w.sendToEscrow(l, fixed.New(l.was.Collateral))
	w.note("   the operators recover from a disaster")
	w.recoverFromDisaster()
	if w.losses = true; w.oneIn(2) && w.finishRecovery() {
		w.settle()
		w.reverseCoin(pickOne(w, w.coinsOf(l, w.reversible)...))
	}
	w.carry(ActProposal(ProposeDebit, OutflowAct{Account: l.id, Asset: l.request.Pool, Amount: l.amount(), TxID: w.txID()}))
}

// Liquidators.

func (w *wholeWorld) liquidateEscrow() { w.liquidateAndStall(w.rng.IntN(stallStages)) }

// liquidateAndStall makes a loan due or unhealthy, has users try to liquidate it, and takes the collection up to a stage.
func (w *wholeWorld) liquidateAndStall(stall int) {
	l := w.escrowIn(w.lendOnEscrow, EscrowActive)
	if l == nil {
		return
	}
	pool, usual := l.request.Pool, w.prices[Bitcoin]
	liquidator, _ := w.openAs(ETHWallet(50).ID)
	if w.oneIn(3) {
		liquidator = w.latecomer(pool)
	} else if w.balance(liquidator.id, pool).Less(AddCapped(l.amount(), l.amount())) {
		w.supply(liquidator.id, pool, w.worth(pool, 10_000))
		w.settle()
	}
	if !slices.Contains(w.users, liquidator) {
		w.users = append(w.users, liquidator)
	}
	w.losses = true
	if at := w.s.EscrowLiquidationPrice(l.id); at != nil && !w.oneIn(3) {
		price, _ := at.Min(fixed.New(usual)).Uint64()
		w.prices[Bitcoin] = max(price/1_000*pickOne[uint64](w, 1_001, 999, 900, 900, 600, 100), usual/50)
		w.note("   the price of btc becomes %d", w.prices[Bitcoin])
	} else {
		w.heights[Bitcoin] = max(w.heights[Bitcoin], l.due()+pickOne[uint64](w, 0, 1, 200, escrow.ExitDelay-20)-1)
		w.pass(pickOne[uint64](w, 1_000, 1_000, 30*core.DayMillis)) // Interest can exceed the ceiling.
	}
	w.pass(15_000)
	w.pass(65_000)
	w.pass(65_000)
	for _, u := range []wholeUser{w.user(), liquidator} {
		w.seizeEscrow(u, l)
	}
	if !w.oneIn(4) {
		w.prices[Bitcoin] = usual
	}
	if w.oneIn(8) {
		w.carry(StopProposal("", FlagHalt))
	}
	l.stall = stall
	for range 2 {
		w.serveEscrow(l)
		w.pass(16_000)
	}
}

// seizeEscrow has a user try to liquidate an escrow loan.
func (w *wholeWorld) seizeEscrow(u wholeUser, l *escrowLife) Code {
	pool := l.request.Pool
	c := address.Command{
		Action: address.ActionLiquidate, Borrower: Must(core.HexBytes16(l.id)), Pool: pool, Amount: w.s.Grammar().MaxAmount(pool),
		CollateralPool: Bitcoin, AutoWithdrawTo: w.payee(u, Bitcoin), MaxFee: w.units(Bitcoin, fixed.Int{}),
	}
	if w.awkward(8) {
		c.Amount = w.units(pool, w.amount(pool))
	}
	before := w.s.View()
	code := w.ask(u, c)
	if code == OK {
		w.checkSeizure(l, u, c, before)
	}
	return code
}

// Guardians and members.

// serveEscrows is one round of the ordinary work on all escrows.
func (w *wholeWorld) serveEscrows() {
	w.reportEscrowCoins()
	for _, l := range w.escrows.loans {
		if !l.pruned {
			w.serveEscrow(l)
		}
	}
}

// serveEscrow takes an escrow one stage further, unless it stalls there.
func (w *wholeWorld) serveEscrow(l *escrowLife) {
	switch e := w.record(l); {
	case e.Phase == EscrowWaiting && len(e.Counted) > 0 && uint64(len(e.Acknowledged)) < e.Contract.Terms.Quorum, e.Phase == EscrowSeized:
		for i := range int(e.Contract.Terms.Quorum) {
			if l.stall != stallGuardians {
				w.cosign(l, len(e.Contract.Terms.Guardians)-1-i)
			}
		}
	case e.Batch != 0 && l.stall != stallCluster && !w.unsigned:
		if signed, err := w.signer().EscrowSignatures(l.id); err == nil {
			w.escrows.signed = append(w.escrows.signed, signed)
			w.note("   the cluster signs batch %d", signed.Batch)
			w.say(w.member(), KindEscrowSigned, signed)
		}
	case e.Broadcastable() && l.stall != stallMiners:
		w.mineCollection(l, spentByCollection)
	}
}

// cosign has a guardian sign an escrow's collection, or else its terms.
func (w *wholeWorld) cosign(l *escrowLife, guardian int) {
	c := w.signer().Acknowledgment(l.id, guardian)
	if w.record(l).Collection != nil {
		c = w.signer().Cosignature(l.id, guardian)
	}
	w.escrows.cosigned = append(w.escrows.cosigned, c)
	w.note("   guardian %d signs %.8q for %.6s", guardian, c.TxID, l.id)
	w.say(w.member(), KindCosign, c)
}

// relayEscrowSignatures relays the signatures of one guardian, and old ones again, often for another escrow or batch.
func (w *wholeWorld) relayEscrowSignatures() {
	l := w.anyEscrow()
	c, signed := pickOne(w, w.escrows.cosigned...), pickOne(w, w.escrows.signed...)
	if l != nil {
		w.cosign(l, w.rng.IntN(len(l.was.Contract.Terms.Guardians)))
		if w.oneIn(2) {
			c.Account, signed.Batch = l.id, l.was.Batch
		}
	}
	w.note("   members relay a signature of %.8q for %.6s, and those of batch %d", c.TxID, c.Account, signed.Batch)
	w.agree(KindCosign, c)
	w.agree(KindEscrowSigned, signed)
}

// Bitcoin.

func (w *wholeWorld) sendToEscrow(l *escrowLife, sats fixed.Int) {
	w.transfer(At(&w.s.Watched, Bitcoin+"/"+l.was.Address), Bitcoin, sats.Max(fixed.New(1)))
}

// escrowCoinArrives mines a new coin at an escrow's address.
func (w *wholeWorld) escrowCoinArrives(id, at string, sats fixed.Int) {
	l := w.escrows.loans[slices.IndexFunc(w.escrows.loans, func(l *escrowLife) bool { return l.was.Address == at })]
	f := InflowFact{Chain: Bitcoin, ID: id, Address: at, Asset: Bitcoin, Amount: sats, Height: w.heights[Bitcoin], Block: w.block(Bitcoin)}
	w.escrows.coins = append(w.escrows.coins, &escrowCoin{loan: l, fact: f})
	w.attestEscrowCoin(KindInflow, f, false)
}

// reportEscrowCoins has members attest the coins and the spends that the ledger lacks.
func (w *wholeWorld) reportEscrowCoins() {
	for _, k := range w.escrows.coins {
		if !k.reversed && w.s.WantsEscrowCoin(k.fact) {
			w.attestEscrowCoin(KindInflow, k.fact, false)
		}
		w.reportSpend(k)
	}
}

func (w *wholeWorld) reportSpend(k *escrowCoin) {
	if k.spend.TxID != "" && w.s.Follows(k.fact.ID) {
		w.reached[spentIn(k.how, k.loan.was.Phase)] = true
		w.attestEscrowCoin(KindForeign, k.spend, k.how == spentByTheft && k.loan.was.Lent())
	}
}

func (w *wholeWorld) coinsOf(l *escrowLife, fits func(*escrowCoin) bool) []*escrowCoin {
	return slices.DeleteFunc(slices.Clone(w.escrows.coins), func(k *escrowCoin) bool { return k.loan != l || !fits(k) })
}

// spend makes a transaction final. Members attest the spend of one of its coins now, and the others later.
func (w *wholeWorld) spend(coins []*escrowCoin, txid, how string) {
	if len(coins) == 0 {
		return
	}
	w.heights[Bitcoin]++
	w.note("   a %s spends %d coins of %.6s", how, len(coins), coins[0].loan.id)
	for _, k := range coins {
		k.spend, k.how = ForeignFact{Chain: Bitcoin, Resource: k.fact.ID, TxID: txid, Height: w.heights[Bitcoin], Block: w.block(Bitcoin)}, how
	}
	w.reportSpend(pickOne(w, coins...))
}

// mineCollection confirms a loan's open collection, if all of its coins are there.
func (w *wholeWorld) mineCollection(l *escrowLife, how string) {
	c := l.claim
	if coins := w.coinsOf(l, c.spends); !slices.ContainsFunc(coins, func(k *escrowCoin) bool { return !k.unspent() }) {
		w.reportEscrowCoins()
		c.confirmed = true
		w.spend(coins, c.txid, how)
	}
}

// spendEscrowCoin makes any final spend that the scripts allow, for the borrower or for thieves with every key.
func (w *wholeWorld) spendEscrowCoin() {
	l := w.anyEscrow()
	if l == nil {
		return
	}
	coins := w.coinsOf(l, (*escrowCoin).unspent)
	if len(coins) > 1 && w.oneIn(2) {
		coins = []*escrowCoin{pickOne(w, coins...)}
	}
	switch w.losses = true; {
	case l.was.Phase == EscrowClosed && !w.oneIn(4):
		w.pass(16_000)
		w.serveEscrow(l)
		w.spend(slices.DeleteFunc(coins, func(k *escrowCoin) bool { return At(&w.s.EscrowCoins, k.fact.ID).Permit == nil }), w.txID(), spentByRelease)
	case w.heights[Bitcoin] >= l.exit() || w.oneIn(2): // Members may attest the spend before the height.
		w.heights[Bitcoin] = max(w.heights[Bitcoin], l.exit())
		if w.oneIn(2) {
			w.pass(1_000)
		}
		w.spend(slices.DeleteFunc(coins, func(k *escrowCoin) bool { return !k.unspent() }), w.txID(), spentByExit)
	case l.was.Phase == EscrowSeized && w.oneIn(3):
		w.mineCollection(l, spentByTheft)
	default:
		w.spend(coins, w.txID(), spentByTheft)
	}
}

// reverseEscrowCoin takes a recent coin of an escrow out of the chain, or mines one again.
func (w *wholeWorld) reverseEscrowCoin() {
	if k, ok := pickWhere(w, w.escrows.coins, func(k *escrowCoin) bool { return k.reversed }); ok && w.oneIn(4) {
		w.mineAgain(k)
	} else if l := w.anyEscrow(); l != nil {
		w.prepare(func() bool { return len(w.coinsOf(l, w.reversible)) > 0 }, func() { w.sendToEscrow(l, fixed.New(escrow.MinCoin)) })
		w.reverseCoin(pickOne(w, w.coinsOf(l, w.reversible)...))
	}
}

func (w *wholeWorld) reversible(k *escrowCoin) bool {
	return k.unspent() && slices.ContainsFunc(w.s.RecentInflows(Bitcoin), func(r RecentInflow) bool { return r.ID == k.fact.ID })
}

func (w *wholeWorld) reverseCoin(k *escrowCoin) {
	if k == nil || !w.reversible(k) {
		return
	}
	k.reversed, w.losses = true, true
	w.reached[reversedIn(k.loan.was.Phase)] = true
	w.attestEscrowCoin(KindReversed, ReversedFact{ID: k.fact.ID, Block: k.fact.Block}, false)
	if w.oneIn(2) {
		w.progress(15_000)
		w.mineAgain(k)
	}
}

func (w *wholeWorld) mineAgain(k *escrowCoin) {
	w.heights[Bitcoin]++
	old := ReversedFact{ID: k.fact.ID, Block: k.fact.Block}
	k.reversed, k.fact.Height, k.fact.Block = false, w.heights[Bitcoin], w.block(Bitcoin)
	w.attestEscrowCoin(KindInflow, k.fact, false)
	w.attestEscrowCoin(KindReversed, old, false) // It comes late, and must change nothing.
}

// reachEscrowDeadline lets blocks or time pass until just before, at or just after a deadline of an escrow.
func (w *wholeWorld) reachEscrowDeadline() {
	l := w.anyEscrow()
	if l == nil {
		return
	}
	w.losses = true
	at := l.was.Until
	if l.was.Phase == EscrowSeized {
		at = l.was.Collection.Deadline
	}
	if at > w.s.Millis+1 && (l.was.Phase == EscrowWaiting || l.was.Phase == EscrowSeized) && !w.oneIn(3) {
		w.pass(at - w.s.Millis - 1 + w.rng.Uint64N(3))
		return
	}
	height := pickOne(w, l.due()-144, l.due(), l.exit(), l.exit(), l.exit()+escrow.ExitDelay)
	w.heights[Bitcoin] = max(w.heights[Bitcoin], height-1+w.rng.Uint64N(3))
	w.note("   Bitcoin reaches height %d", w.heights[Bitcoin])
	w.pass(1_000)
}

// The end of a run.

// serveHonestEscrow takes a new escrow loan and repays it. By then every escrow of the run must have been served.
func (w *wholeWorld) serveHonestEscrow() {
	for _, l := range w.escrows.loans {
		l.stall = stallNothing
	}
	pool, _ := pickWhere(w, LendingOf(w.s).Pools.Keys(), w.isStable)
	sats := AddCapped(w.worth(Bitcoin, 5_000), fixed.New(1e8))
	w.within("change of keys", func() string {
		if r, rotated := CommitteeOf(w.s).Rotation(); rotated && !r.Proven {
			return "the new keys are not proven"
		}
		return ""
	})
	l, code := w.openEscrowAs(BTCWallet(101).ID, w.escrowTerms(w.plainPayout(address.ActionBorrow, pool, w.worth(pool, 1_000), payeePlain), sats))
	w.accepted("escrow loan", code)
	w.sendToEscrow(l, sats)
	w.within("escrow loan", func() string {
		if e := w.record(l); e.Phase != EscrowActive || At(&w.s.Outflows, e.Outflow).State != Paid {
			return fmt.Sprintf("%.6s is %s: %s", l.id, e.Phase, e.Code)
		}
		return ""
	})
	w.repayTo(l, w.worth(pool, 1_300))
	w.within("escrow", func() string {
		if l.was.Ending != EscrowEndRepaid {
			return fmt.Sprintf("%.6s is repaid and %s", l.id, l.was.Phase)
		}
		return w.unservedEscrow()
	})
}

package ledger_test

import (
	"bytes"
	"fmt"
	"maps"
	"math"
	"slices"

	. "github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	. "github.com/coffer-network/coffer/ledger/internal/ledgertest"
	"github.com/coffer-network/coffer/ledger/internal/payouts"
)

// This file has the returns of unlisted tokens in the whole-ledger test, and what must hold for them.

// The unlisted tokens, by what their transfer does.
var (
	plainToken     = address.EthereumAddress([20]byte{0x70, 1})
	silentToken    = address.EthereumAddress([20]byte{0x70, 2}) // succeeds without the event of the transfer
	revertingToken = address.EthereumAddress([20]byte{0x70, 3})
	burningToken   = address.EthereumAddress([20]byte{0x70, 4}) // uses up all gas
	thievingToken  = address.EthereumAddress([20]byte{0x70, 5}) // takes the listed tokens of its caller
)

const (
	reachedTheft      = "an unlisted token takes listed ones"
	reachedHeldReturn = "a return ends by a vote"
)

var returnGoals = []string{
	returnEnded(ReturnSent), returnEnded(ReturnUnconfirmed), returnEnded(ReturnReverted), returnEnded(ReturnCancelled), reachedTheft, reachedHeldReturn,
}

func returnEnded(r ReturnResult) string { return "a return that is " + string(r) }

// wholeReturns is the model of returns. All keys are made by address.OnNetwork.
type wholeReturns struct {
	open   map[string]uint64    // the outflow of each address's open return
	robbed map[string]fixed.Int // the listed tokens that an address has had since an unlisted one took them all
	since  map[string]uint64    // the height of that theft
}

func (r *wholeReturns) tokensArrive(to Watch, amount fixed.Int) {
	at := address.OnNetwork(to.Chain, to.Address)
	if have, robbed := r.robbed[at]; robbed {
		r.robbed[at] = AddCapped(have, amount)
	}
}

// lacksTokens reports whether the call of a transfer fails because the sender's tokens were taken.
func (r *wholeReturns) lacksTokens(chain, from string, call []byte) bool {
	have, robbed := r.robbed[address.OnNetwork(chain, from)]
	return robbed && len(call) > 0 && have.Less(Must(fixed.FromBytes(bytes.TrimLeft(call[4+32:], "\x00"))))
}

// returnOutcome runs the code of an unlisted token.
func (w *wholeWorld) returnOutcome(b Batch, a Attempt, o Outflow) (Outcome, fixed.Int) {
	if a.Cancels() {
		return OutcomeSelf, w.gasFee(b, a, payouts.TransferGas, w.oneIn(2))
	}
	fee := w.gasFee(b, a, 60_000, o.Return.Token == burningToken || w.oneIn(4))
	switch o.Return.Token {
	case silentToken:
		return OutcomeUnclear, fee
	case revertingToken, burningToken:
		return OutcomeReverted, fee
	case thievingToken:
		if at := address.OnNetwork(b.Chain, o.From); b.Spent == nil {
			w.note("   the token takes the listed tokens of %.12s", o.From)
			w.returns.robbed[at], w.returns.since[at] = fixed.Int{}, w.heights[b.Chain]
			w.reached[reachedTheft] = w.reached[reachedTheft] || Has(&w.s.Waiting, o.From+"/"+w.tokenOn(b.Chain))
		}
	}
	return OutcomePaid, fee
}

// tokenOn returns the asset of the listed token on an EVM network.
func (w *wholeWorld) tokenOn(chain string) string {
	a, _ := w.catalog.Listing().TokenAsset(chain, TokenContract)
	return a.ID
}

// Operations.

// returnCommand is a request that the ledger accepts if the address is free and the account can pay.
func (w *wholeWorld) returnCommand(from Watch, pool, token string) address.Command {
	c, _ := w.s.Chain(from.Chain)
	_, maxFee, _ := w.s.QuoteReturn(from.Address, pool)
	return address.Command{
		Action: address.ActionReturnToken, From: Must(address.SplitCAIP10(c.CAIP2 + ":" + from.Address)), Token: token,
		Units: pickOne(w, "1", "5000000", "340282366920938463463374607431768211455"), To: w.newPayee(pool, payeePlain), Pool: pool, MaxFee: w.units(pool, maxFee),
	}
}

// feePool returns a pool on an EVM network. A user usually has the supply there to pay for a return.
func (w *wholeWorld) feePool(users ...wholeUser) string {
	chain := w.evmChain()
	pool, ok := pickWhere(w, LendingOf(w.s).Pools.Keys(), func(id string) bool { return At(&w.s.Pools, id).Chain == chain })
	if !ok {
		pool = "eth"
	}
	supplied := false
	for _, u := range users {
		if w.balance(u.id, pool).Less(w.worth(pool, 20)) && !w.awkward(6) {
			w.supply(u.id, pool, w.worth(pool, 500))
			supplied = true
		}
	}
	if supplied {
		w.settle()
	}
	return pool
}

// requestReturn draws a request for a return, and reports the address if it is accepted.
func (w *wholeWorld) requestReturn(u wholeUser, pool, token string) (Watch, bool) {
	owner := u
	if w.awkward(12) {
		owner = w.user()
	}
	from, ok := w.s.AddressOf(owner.id, At(&w.s.Pools, pool).Chain, pickOne(w, PurposeSupply, PurposeRepay))
	if w.awkward(12) && IsEVM(w.target.Chain) { // It may be a vault, retired, or on the other network.
		from, ok = w.target, true
	}
	if !ok {
		return from, false
	}
	c := w.returnCommand(from, pool, token)
	if w.awkward(12) {
		c.Token = TokenContract
	}
	if fee, _, _ := w.s.QuoteReturn(from.Address, pool); w.awkward(6) {
		c.To, c.MaxFee = w.payee(u, pool), w.units(pool, w.around(fee))
	}
	return from, w.askReturn(u, from, c) == OK
}

// askReturn submits a request for a return, and verifies that the account has prepaid all that the float spends.
func (w *wholeWorld) askReturn(u wholeUser, from Watch, c address.Command) Code {
	checkOthers, books, supply := w.watchOtherNetworks(from.Chain), w.booksOn(from.Chain), w.supplyNow(u.id, c.Pool)
	code := w.ask(u, c)
	checkOthers()
	if !w.s.Has(TokenReturns) {
		w.mustBeMalformed("a return", code)
	}
	if code != OK {
		return code
	}
	o := At(&w.s.Outflows, w.returns.open[address.OnNetwork(from.Chain, from.Address)])
	if _, listed := w.s.TokenAsset(from.Chain, c.Token); listed || from.Account != u.id || o.Return == nil || At(&w.s.Pools, c.Pool).Chain != from.Chain {
		w.fail("a return is accepted that must be rejected", "from %+v: %+v", from, o)
	}
	var wei fixed.Int
	if gas := At(&w.s.Outflows, o.After); o.After != 0 {
		wei = AddCapped(gas.Gross, At(&w.s.Batches, gas.Batch).Newest().Ethereum.Reserved())
	}
	pool, _ := w.s.Asset(c.Pool)
	const rounding = 2
	paid := AddCapped(LessOrZero(supply, w.supplyNow(u.id, c.Pool)), fixed.New(rounding))
	if cost, _ := PayoutsOf(w.s).FeeIn(pool, wei); o.Return.Fee.Less(cost) || paid.Less(o.Return.Fee) || Num(c.MaxFee.Units).Less(o.Return.Fee) {
		w.fail("a return is not prepaid as signed", "the float spends %s wei, or %s %s; the fee is %s, and the account has paid %s", wei, cost, c.Pool, o.Return.Fee, paid)
	}
	if now := w.booksOn(from.Chain); !maps.Equal(now, books) {
		w.fail("the fee of a return changes custody", "%v, was %v", now, books)
	}
	return code
}

// supplyNow returns an account's supply with the interest up to now.
// supplyNow returns the balance that pays an account's fees. That of an escrow loan is suspended.
func (w *wholeWorld) supplyNow(id AccountID, pool string) fixed.Int {
	if Has(&w.s.Escrows, id) {
		return At(&w.s.Suspense, id+"/"+pool).Amount
	}
	positions, _ := w.s.PositionOf(id)
	if i := slices.IndexFunc(positions, func(p PositionView) bool { return p.Pool == pool }); i >= 0 {
		return positions[i].Supplied
	}
	return fixed.Int{}
}

func (w *wholeWorld) unlistedToken() string {
	return pickOne(w, plainToken, silentToken, revertingToken, burningToken, thievingToken)
}

func (w *wholeWorld) returnToken() {
	u := w.user()
	w.requestReturn(u, w.feePool(u), w.unlistedToken())
}

// returnMany has all users ask at once, so that their gas transfers compete for the gas vault.
func (w *wholeWorld) returnMany() {
	pool := w.feePool(w.users...)
	for _, u := range w.users {
		w.requestReturn(u, pool, w.unlistedToken())
	}
}

// returnThief has a token take the listed tokens that arrive during its return. More arrive afterwards, and
// it may take those as well. No solvency check may miss them.
func (w *wholeWorld) returnThief() {
	u := w.user()
	from, ok := w.requestReturn(u, w.feePool(u), thievingToken)
	token := w.tokenOn(from.Chain)
	if !ok || !Has(&w.s.Pools, token) {
		return
	}
	w.transfer(from, token, w.worth(token, pickOne[uint64](w, 1, 5_000)))
	w.settle()
	w.reportBalance(token, address.RoleHot, fixed.Int{}, fixed.Int{})
	w.transfer(from, token, w.worth(token, pickOne[uint64](w, 1, 300, 20_000)))
	at := address.OnNetwork(from.Chain, from.Address)
	if _, robbed := w.returns.robbed[at]; robbed && w.oneIn(2) {
		w.note("   the token has obtained an allowance, and takes these too")
		w.returns.robbed[at] = fixed.Int{}
	}
	asset, _ := w.s.Asset(token)
	checks, _ := w.s.ChecksAt(token, w.heights[from.Chain])
	for _, c := range checks {
		w.checkCountedAddresses(asset, c)
	}
}

// disturbReturn has something happen while a return waits for its gas, or after it is planned.
func (w *wholeWorld) disturbReturn() {
	w.prepare(func() bool { return len(w.s.OpenReturns()) > 0 }, w.returnToken)
	o := pickOne(w, w.s.OpenReturns()...)
	if o.ID == 0 {
		return
	}
	b := At(&w.s.Batches, At(&w.s.Outflows, o.After).Batch)
	if !w.oneIn(3) && !w.finalizesNothing(b.Chain) {
		if b.ID != 0 {
			w.confirm(b, w.oneIn(2))
		}
		w.pass(1_000)
		if planned := At(&w.s.Outflows, o.ID).Batch; planned != 0 {
			b = At(&w.s.Batches, planned)
		}
	}
	if b = At(&w.s.Batches, b.ID); b.ID == 0 || b.Done {
		return
	}
	from := At(&w.s.Watched, b.Chain+"/"+o.From)
	pickOne(w, w.unmine, w.leaveUnmined, w.leaveUnmined, w.cancelPayment, w.findFeeAbsurd, w.contradict,
		func(Batch) { w.moveFees() },
		func(Batch) { pickOne(w, w.rotateKeys, w.recoverFromDisaster, w.recoverCompletely, w.pause)() },
		func(Batch) { w.transfer(from, o.Asset, w.worth(o.Asset, 100)) },
	)(b)
}

// returnHonestTokens waits until all earlier returns have ended. An honest user then returns a token on each
// EVM network, and the address must be free again afterwards.
func (w *wholeWorld) returnHonestTokens(users map[string]wholeUser) {
	open := func() string {
		for _, o := range w.s.OpenReturns() {
			return fmt.Sprintf("outflow %d is %s", o.ID, o.State)
		}
		return ""
	}
	w.within("cluster's last return of a token", open)
	if len(w.returns.open) > 0 {
		w.fail("a return has ended without its event", "%v", w.returns.open)
	}
	started := map[uint64]Watch{}
	for _, a := range w.s.Assets {
		if a.IsNative() {
			pool := pickOne(w, a.ID, w.tokenOn(a.Chain))
			from, _ := w.s.AddressOf(users[pool].id, a.Chain, PurposeRepay)
			w.accepted("return of a token", w.askReturn(users[pool], from, w.returnCommand(from, pool, plainToken)))
			started[w.s.NextOutflow-1] = from
		}
	}
	w.within("return of a token", open)
	for _, id := range slices.Sorted(maps.Keys(started)) {
		from, result := started[id], At(&w.s.Outflows, id).Return.Result
		if code, why := w.s.ReturnObstacle(from.Account, from.Chain, from.Address, plainToken); result != ReturnSent || code != OK {
			w.fail("an honest return does not send the token and free its address", "it is %s, and a further one gets %s: %s", result, code, why)
		}
	}
}

// Invariants.

// followTokenReturns records the returns that a log entry has started or ended, and verifies that each gets
// gas only once, before it starts.
func (w *wholeWorld) followTokenReturns(r Result) {
	for _, e := range r.Events {
		o := At(&w.s.Outflows, e.Outflow)
		a, _ := w.s.Asset(o.Asset)
		at := address.OnNetwork(a.Chain, o.From)
		switch {
		case e.Name == EventReturnRequested:
			if w.returns.open == nil {
				w.returns = wholeReturns{open: map[string]uint64{}, robbed: map[string]fixed.Int{}, since: map[string]uint64{}}
			}
			if w.returns.open[at] != 0 {
				w.fail("an address has two returns", "%d and %d", w.returns.open[at], o.ID)
			}
			w.returns.open[at] = o.ID
		case e.Name == EventReturnEnded:
			if w.returns.open[at] != o.ID {
				w.fail("a return ends twice", "%+v", o)
			}
			delete(w.returns.open, at)
			w.reached[returnEnded(o.Return.Result)] = true
			w.reached[reachedHeldReturn] = w.reached[reachedHeldReturn] || At(&w.s.Batches, o.Batch).Held != 0
		case e.Name == "outflow" && o.Kind == OutflowGas && w.returns.open[address.OnNetwork(a.Chain, o.To)] != 0:
			if At(&w.s.Outflows, w.returns.open[address.OnNetwork(a.Chain, o.To)]).State != Cancelling { // Fees may outgrow the prepayment.
				w.fail("a return gets gas that was not prepaid", "%+v", o)
			}
		case e.Name == "outflow" && o.Kind == OutflowSweep && w.returns.open[at] != 0:
			w.fail("an address is swept during a return", "%+v", o)
		case e.Name == "outflow-state" && e.Note == Paid.String() && o.Kind == OutflowSweep && a.Token != "":
			if have, robbed := w.returns.robbed[at]; robbed {
				w.returns.robbed[at] = LessOrZero(have, o.Gross)
			}
		}
	}
}

// watchTokenReturn returns a function which verifies the effects of a final fact, if that is about a return.
// The return has ended, nothing is held or halted, and only the gas at its address has paid for it.
func (w *wholeWorld) watchTokenReturn(b Batch, a Attempt, f FinalFact) (check func()) {
	o := At(&w.s.Outflows, b.Outflows[0])
	if o.Return == nil {
		return func() {}
	}
	unaffected := func() string {
		text := fmt.Sprint(w.s.OutflowsHalt, Keys(&w.s.OnHold), w.booksOn(b.Chain))
		for id, p := range w.s.Pools.All() {
			text += fmt.Sprint(" ", id, w.s.HaltOf(id), p.Cash, p.Deficit, p.Unswept)
		}
		return text
	}
	before, from := unaffected(), w.s.SenderOn(b.Chain, o.From)
	return func() {
		if now := unaffected(); now != before || At(&w.s.Outflows, o.ID).Return.Result == "" {
			w.fail("the receipt of a return does more or less than end it", "%+v\nnow: %s\nwas: %s", f, now, before)
		}
		// Until the gas transfer is final, its block can be reorganized, and with it the address's gas.
		if funded := from.GasOpen == 0; funded && !a.Ethereum.Reserved().Less(f.Fee) && from.Float.Less(f.Fee) {
			w.fail("a return costs more than the gas at its address", "the fee is %s: %+v", f.Fee, from)
		}
	}
}

// checkReturningAddresses verifies that exactly the addresses with an open return are occupied by one, and
// that only a sweep occupies an address whose return has ended.
func (w *wholeWorld) checkReturningAddresses() {
	if w.returns.open == nil {
		return
	}
	occupants := map[string]uint64{}
	for _, o := range w.s.Outflows.All() {
		if a, _ := w.s.Asset(o.Asset); (o.Kind == OutflowSweep || o.Kind == OutflowReturn) && o.State != Paid && o.State != Refunded {
			occupants[address.OnNetwork(a.Chain, o.From)]++
		}
	}
	for at, from := range CustodyOf(w.s).Senders.All() {
		if open := w.returns.open[at] != 0; open != (from.Returned == math.MaxUint64) || from.Returned != 0 && from.Open != occupants[at] {
			w.fail("an address is wrong about its return", "%s has the return %d: %+v", at, w.returns.open[at], from)
		}
	}
	if listed := w.s.OpenReturns(); len(listed) != len(w.returns.open) {
		w.fail("a return is lost", "%v are open, and %d are listed", w.returns.open, len(listed))
	}
}

// checkCountedAddresses verifies that a solvency check expects no tokens that an unlisted token has taken,
// because their absence would halt the pool.
func (w *wholeWorld) checkCountedAddresses(a AssetParam, c Check) {
	for _, at := range c.At {
		if since, robbed := w.returns.since[address.OnNetwork(a.Chain, at)]; robbed && a.Token != "" && since <= c.Height {
			w.fail("a solvency check expects tokens that a return has lost", "%s at %s", a.ID, at)
		}
	}
}

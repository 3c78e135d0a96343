package payouts

import (
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/batches"
	"github.com/coffer-network/coffer/ledger/internal/core"
	"github.com/coffer-network/coffer/ledger/internal/custody"
	"github.com/coffer-network/coffer/ledger/internal/storage"
)

// A return calls transfer on a contract that the account names, so it runs a stranger's code. No simulation can
// show what that code will do when it is mined. These rules make it harmless instead:
//
//   - The sender is the account's own address, never a vault. Ether that arrives meanwhile may be a pool's, but
//     no code can take it.
//   - The account prepays all gas that the call and its cancel can use. There is one attempt, and no refund.
//   - Every final receipt closes the return. None leads to a hold or a halt.
//   - The code may take listed tokens that are not attested yet, or obtain an allowance for later ones. Tokens are
//     credited only when their sweep is final, so that costs only the account. The ledger merely stops relying
//     on deposits that wait at this address (Sender.Returned).

const (
	// ReturnGas is the gas that the return of an unlisted token may use for its execution.
	ReturnGas = 300_000
	// MaxReturnsFunded is how many of the gas vault's MaxSenderInFlight slots returns may occupy.
	MaxReturnsFunded = 4
	// maxOpenReturns leaves three quarters of the gas vault's open transactions to sweeps.
	maxOpenReturns = maxEthereumOpen / 4
	// returnOpen is Sender.Returned while a return is open, and exceeds every height.
	returnOpen = ^uint64(0)
)

// The events of a return. Both belong to its account.
const (
	EventReturnRequested = "token-return"       // Asset and Amount are the fee, and Note is the token
	EventReturnEnded     = "token-return-ended" // Note is the ReturnResult
)

// UnlistedAsset returns the Asset of a Payment that transfers an unlisted token. No asset's ID has this form.
func UnlistedAsset(token string) string { return "erc20:" + token }

// returnCost is what a return from an address needs at the current fees.
type returnCost struct {
	funding    fixed.Int // wei that the address lacks
	fundingGas uint64    // the gas limit of the transfer that brings them
	float      fixed.Int // wei that the gas vault spends
}

func (s *State) returnCostAt(chain, at string) (cost returnCost, code core.Code) {
	call, code := s.gasCost(chain, ReturnGas)
	if code != core.OK {
		return cost, code
	}
	if s.aboveMaxRate(chain) {
		return cost, core.FeeTooHigh
	}
	from := s.Custody.SenderOn(chain, at)
	if cost.funding = minus(plus(plus(call, s.TransferCost(chain)), from.Due), from.Float); cost.funding.IsZero() {
		return cost, core.OK
	}
	cost.fundingGas = TransferGas
	if from.Next == 0 && from.Float.IsZero() {
		cost.fundingGas = newAccountGas
	}
	transfer, _ := s.gasCost(chain, cost.fundingGas)
	cost.float = plus(cost.funding, transfer)
	return cost, core.OK
}

// QuoteReturn returns the fee of a return from an address, in the asset of a pool on the same network, and a
// Max fee that leaves room for a rise until the request is applied.
func (s *State) QuoteReturn(at, pool string) (fee, suggested fixed.Int, code core.Code) {
	a, listed := s.Asset(pool)
	if !listed || !core.IsEVM(a.Chain) {
		return fee, suggested, core.UnknownPool
	}
	cost, code := s.returnCostAt(a.Chain, at)
	if code != core.OK {
		return fee, suggested, code
	}
	fee, code = s.FeeIn(a, cost.float)
	return fee, times(2, fee), code
}

// OpenReturns returns the returns that have not ended.
func (s *State) OpenReturns() (all []core.Outflow) {
	add := func(id uint64) {
		if o := s.Outflows.Row(id); o.Return != nil {
			all = append(all, *o)
		}
	}
	for id := range s.Queue.All() {
		add(id)
	}
	for _, open := range []*storage.Table[uint64, uint64]{s.Live, s.OnHold} {
		for id := range open.All() {
			for _, o := range s.Batches.Row(id).Outflows {
				add(o)
			}
		}
	}
	return all
}

// ReturnObstacle returns why an account cannot return a token from an address now, as a code and a sentence.
// It does not consider the recipient, the fee or halts.
func (s *State) ReturnObstacle(id core.AccountID, chain, at, token string) (core.Code, string) {
	c, _ := s.Chain(chain)
	w := s.Watched.At(chain + "/" + at)
	_, hasCoin := s.Native(chain)
	switch listed, isListed := s.TokenAsset(chain, token); {
	case !core.IsEVM(chain) || c.NoReturns || !hasCoin:
		return core.NotAllowed, "Tokens cannot be returned on this network."
	case w.Account != id:
		return core.NotAllowed, "The address is not one of this account's deposit or repayment addresses."
	case s.Custody.Retired(w.Key):
		return core.NotAllowed, "The address belongs to retired keys, which sign no returns."
	case isListed:
		return core.NotAllowed, "The token is listed as " + listed.ID + ", so it is credited as a deposit."
	case s.Host.TokenProposed(chain, token):
		return core.NotAllowed, "A vote to list this token is open."
	}
	open, funded := 0, 0
	for _, o := range s.OpenReturns() {
		if o.Return.Account == id {
			return core.OutflowCap, "The account's previous return has not ended yet."
		}
		if s.chainOf(o) != chain {
			continue
		}
		open++
		if gas := s.Outflows.At(o.After); o.After != 0 && gas.State != core.Mined && gas.State != core.Paid {
			funded++
		}
	}
	switch {
	case s.inUse(chain, at):
		return core.OutflowCap, "A deposit at this address is still being moved. Try again when it has been credited and swept."
	case funded >= MaxReturnsFunded || open >= maxOpenReturns:
		return core.OutflowCap, "Too many returns are under way on this network. Try again later."
	}
	return core.OK, ""
}

// inUse reports whether a deposit address has an open transaction, or a deposit that is going to be swept.
// Dust does not count, because anybody could send some to prevent returns forever.
func (s *State) inUse(chain, at string) bool {
	if from := s.Custody.SenderOn(chain, at); from.Open > 0 || from.GasOpen > 0 || !from.Unswept.IsZero() {
		return true
	}
	for _, a := range s.Assets {
		if ids := s.Waiting.At(at + "/" + a.ID); a.Chain == chain && len(ids) > 0 {
			if least, code := s.SweepLeast(at, a.ID); code != core.OK || !s.Sum(ids).Less(least) {
				return true
			}
		}
	}
	return false
}

// StartReturn charges the account for a return that has no obstacle, plans its gas transfer, and queues it. The gas
// transfer is planned at once or the request fails, so that nobody pays for a return that cannot begin.
func (x *Execution) StartReturn(r core.TokenReturn, at, to string, maxFee fixed.Int) core.Code {
	s := x.State
	pool, _ := s.Asset(r.FeePool)
	chain, _ := s.Chain(pool.Chain)
	native, _ := s.Native(chain.Name)
	cost, code := s.returnCostAt(chain.Name, at)
	if code != core.OK {
		return code
	}
	if r.Fee, code = s.FeeIn(pool, cost.float); code != core.OK {
		return code
	}
	if maxFee.Less(r.Fee) {
		return core.FeeTooHigh
	}
	var after uint64
	if !cost.float.IsZero() {
		gas, _ := s.Custody.Vault(chain.Name, address.RoleGas)
		committed, _ := s.EthereumSlot(chain.Name, gas.Address, 0)
		if left := minus(s.Senders.At(gas.Address).Float, plus(committed, cost.float)); times(4, left).Less(chain.Float) {
			return core.NoLiquidity // The last quarter of the float is kept for sweeps, on which repayments depend.
		}
		if code := x.chargeReturn(r, pool); code != core.OK {
			return code
		}
		after = x.sendGas(chain.Name, at, cost.funding, cost.fundingGas)
		if code := x.plan(s.Outflows.At(after)); code != core.OK {
			return code
		}
	}
	from := s.Custody.SenderOn(chain.Name, at)
	from.Open, from.Returned = from.Open+1, returnOpen
	s.Senders.Store(from)
	for _, a := range s.Assets {
		if a.Chain == chain.Name {
			s.SweepEstimated(at+"/"+a.ID, true) // The dust that waits there may be taken.
		}
	}
	o := x.NewOutflow(core.Outflow{Kind: core.OutflowReturn, Asset: native.ID, From: at, To: to, After: after, Gas: ReturnGas, Return: &r})
	x.Emit(core.Event{Name: EventReturnRequested, Account: r.Account, Asset: r.FeePool, Amount: r.Fee.String(), Outflow: o.ID, Note: r.Token})
	return core.OK
}

// chargeReturn takes the fee from the account's supply. The native coin joins the hot vault's float, which
// refills the gas vault. A token is booked like the fee of a payout, and sold for the floats.
func (x *Execution) chargeReturn(r core.TokenReturn, pool core.AssetParam) core.Code {
	s := x.State
	s.Lending.Sync()
	available := s.coinsAtHotVault(pool)
	if code := s.Lending.PayFromSupply(r.Account, pool.ID, r.Fee); code != core.OK {
		return code
	}
	if pool.Token != "" {
		x.BookFee(pool.ID, r.Fee, fixed.Int{})
	} else if available.Less(r.Fee) {
		return core.NoLiquidity
	} else {
		hot, _ := s.Custody.Vault(pool.Chain, address.RoleHot)
		s.Senders.Store(s.Senders.At(hot.Address).Receive(r.Fee))
	}
	return s.Lending.RefreshRates()
}

// planReturn plans the only attempt of a return, at the fees that its gas pays for.
func (x *Execution) planReturn(o core.Outflow, from custody.Watch, rate core.FeeRate, terms feeTerms) core.Code {
	s := x.State
	sender := s.Custody.SenderOn(from.Chain, from.Address)
	terms = terms.within(ReturnGas, s.gasOfSweep(o, sender))
	if terms.feeCap <= rate.Rate {
		return core.FeeTooHigh
	}
	tx := s.nextTransaction(from)
	tx.To, tx.Data = o.Return.Token, transferData(storage.Must(address.ParseEthereum(o.To)), o.Return.Units)
	terms.applyTo(&tx, ReturnGas, rate.Tip)
	x.openBatch(from, o, fixed.Int{}, batches.AttemptFirst, tx)
	return core.OK
}

// expireReturn ends a queued return that fees have kept from being planned in time.
func (x *Execution) expireReturn(o core.Outflow) {
	if x.State.Millis > o.Created+x.State.Params.AttemptMillis {
		x.endReturn(o, OutcomeSelf)
	}
}

// endQueuedReturns is called when new keys are activated. A return would delay the evacuation of its address.
func (x *Execution) endQueuedReturns() {
	for _, o := range x.State.OpenReturns() {
		if o.State == core.Queued {
			x.endReturn(o, OutcomeSelf)
		}
	}
}

// againReturn cancels a return that was not mined in time. Until it can, it repeats the same transaction.
func (x *Execution) againReturn(b batches.Batch, over bool) {
	late := x.State.Millis > b.Planned+x.State.Params.AttemptMillis
	if cancelled := late && x.Replace(b, batches.AttemptCancel); !cancelled && over {
		x.committee().Retry(x.State.Batches.At(b.ID))
	}
}

// endReturn records the result of a return, and frees its address.
func (x *Execution) endReturn(o core.Outflow, outcome Outcome) {
	s, r := x.State, *o.Return
	switch outcome {
	case OutcomePaid:
		r.Result = core.ReturnSent
	case OutcomeUnclear:
		r.Result = core.ReturnUnconfirmed
	case OutcomeReverted:
		r.Result = core.ReturnReverted
	default:
		r.Result = core.ReturnCancelled
	}
	o.Return = &r
	if s.Outflows.Put(o.ID, o); o.State != core.Paid {
		x.Move(o, core.Refunded)
	}
	from := s.Custody.SenderOn(s.chainOf(o), o.From)
	from.Open, from.Returned = from.Open-1, max(from.Settled, 1)
	s.Senders.Store(from)
	s.sweepEnded(o)
	x.Emit(core.Event{Name: EventReturnEnded, Account: r.Account, Outflow: o.ID, Note: string(r.Result)})
}

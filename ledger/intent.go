package ledger

import (
	"crypto/sha256"
	"slices"

	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/core"
)

// storedResults is how many answers an account keeps for repeated requests.
const storedResults = 16

// Grammar is how requests to this cluster are spelled: the same object until something is
// listed, or new rules are in force.
func (s *State) Grammar() *address.Grammar {
	if s.grammar != nil && len(s.grammar.Pools) == s.Pools.Len() && s.grammar.Rules == s.Version { // none is ever taken out
		return s.grammar
	}
	gr := &address.Grammar{Brand: s.Genesis.Brand, Wallets: s.Wallets, Pools: map[string]address.Asset{}, Rules: s.Version}
	for _, c := range s.Chains {
		gr.Chains = append(gr.Chains, c.CAIP2)
	}
	for id := range s.Pools.rw.Rows() {
		a, _ := s.Asset(id)
		c, _ := s.Chain(a.Chain)
		gr.Pools[id] = address.Asset{Symbol: a.Symbol, Decimals: a.Decimals, Chain: c.CAIP2}
	}
	if !s.frozen {
		s.grammar = gr
	}
	return gr
}

// RequestID is what a request is known by: the hash of its text, whatever
// signature comes with it.
func RequestID(text string) Hash { return sha256.Sum256([]byte(text)) }

// intent applies a client's request. The nonce is used up as soon as signature,
// cluster and expiry pass and it is the expected one, whatever follows: a
// refused borrow that stayed live could succeed later at a price its signer did
// not mean (spec: lending §5).
func (x *execution) intent(in *Intent) Code {
	if x.request == nil {
		r, _ := x.s.Read(in.Text)
		x.request = &r
	}
	r := *x.request
	stored, code := x.prelude(r, in)
	if code != OK {
		return code
	}
	if stored != nil {
		return stored.Code
	}
	x.authorized = true
	x.useNonce(r)
	first := x.s.NextOutflow
	if code = x.try(func(x *execution) Code { return x.operateOnFinalFunds(r) }); code != OK {
		x.refuse(r, code)
	}
	if x.s.NextOutflow == first {
		first = 0
	} else if r.Action == address.ActionReturnToken {
		first = x.s.NextOutflow - 1 // Its gas transfer precedes it.
	}
	x.storeResult(r, code, first)
	return code
}

func (x *execution) useNonce(r Request) {
	if !r.opens() {
		acc := x.s.Accounts.at(r.account)
		acc.Nonce++
		x.s.putActive(acc)
	}
}

// storeResult remembers the answer to a request, and the outflow that it created, if any.
func (x *execution) storeResult(r Request, code Code, outflow uint64) {
	acc := x.s.Accounts.at(r.account)
	if len(acc.Wallets) == 0 { // a refused Open loan
		return
	}
	res := Stored{Nonce: r.Nonce, Text: r.ID, Code: code, Height: x.s.Height + 1, Outflow: outflow}
	if len(acc.Results) == storedResults {
		acc.Results = acc.Results[1:]
	}
	acc.Results = slices.Concat(acc.Results, []Stored{res})
	x.s.Accounts.put(acc.ID, acc)
}

// operate is the business of a request, after its nonce is used up.
func (x *execution) operate(r Request) Code {
	if x.s.barredByEscrow(r) || r.Action == address.ActionBorrow && x.s.Placements.has(r.account) {
		return NotAllowed
	}
	if code := x.s.mayMoveFunds(r); code != OK {
		return code
	}
	switch r.Action {
	case address.ActionOpenAccount:
		return x.openAccount(r)
	case address.ActionOpenLoan:
		return x.openLoan(r)
	case address.ActionOpenEscrow:
		return x.openEscrow(r)
	case address.ActionCancel:
		return OK
	case address.ActionBorrow:
		x.lending().EndLapsedOffers(r.account)
		return x.pay(r, OutflowBorrow)
	case address.ActionTakeCustody:
		return x.takeCustody(r)
	case address.ActionWithdraw:
		return x.pay(r, OutflowWithdraw)
	case address.ActionClaim:
		return x.pay(r, OutflowRefund)
	case address.ActionRepayFromSupply:
		return x.repayFromSupply(r)
	case address.ActionLiquidate:
		return x.liquidate(r)
	case address.ActionRepayWithCollateral:
		return x.placeOffer(r)
	case address.ActionCancelOffer:
		return x.cancelOffer(r)
	case address.ActionFillOffer:
		return x.fillOffer(r)
	case address.ActionRefillFloat:
		return x.refillFloat(r)
	case address.ActionReturnToken:
		return x.returnToken(r)
	case address.ActionCoverDeficit:
		return x.cover(r)
	case address.ActionLockBond:
		return x.lockBond(r)
	case address.ActionReleaseBond:
		return x.releaseBond(r)
	case address.ActionObject:
		return x.object(r)
	case address.ActionCancelOutflow:
		return x.cancelOutflow(r)
	case address.ActionLinkWallet:
		return x.linkWallet(r)
	case address.ActionUnlinkWallet:
		return x.unlinkWallet(r)
	case address.ActionAddPayoutAddress:
		return x.addPayee(r)
	case address.ActionRemovePayoutAddress:
		return x.removePayee(r)
	case address.ActionRequirePayoutList:
		return x.requirePayees(r)
	}
	return NotAllowed // an action of a later ledger version
}

func (x *execution) openAccount(r Request) Code {
	s := x.s
	x.makeRoom()
	s.putActive(x.reopen(r))
	x.emit(Event{Name: "account", Account: r.account, Note: r.Signer.String()})
	return OK
}

// pay is a request whose end is coins on a chain.
func (x *execution) pay(r Request, kind OutflowKind) Code {
	p, code := r.payment(kind)
	if code != OK {
		return code
	}
	_, code = x.payouts().PayOut(p)
	return code
}

// repayFromSupply: see State.repayFromSupply.
func (x *execution) repayFromSupply(r Request) Code {
	var amount fixed.Int
	if !r.Amount.Max {
		var err error
		if amount, err = fixed.Parse(r.Amount.Units); err != nil {
			return Malformed
		}
	}
	return x.repayOwnDebt(r.account, r.Pool, amount, r.Amount.Max)
}

func (x *execution) repayOwnDebt(id AccountID, pool string, amount fixed.Int, all bool) Code {
	if pool == placedPool {
		x.recall(id, RecallSettlement)
	}
	paid, code := lendingOf(x.s).RepayFromSupply(id, pool, amount, all)
	if code != OK {
		return code
	}
	lendingOf(x.s).RefreshRates()
	x.emit(Event{Name: "repaid-from-supply", Account: id, Asset: pool, Amount: paid.String()})
	return OK
}

// cancelOutflow gives back what was never planned. No interest is waived, or
// cash could be held for nothing.
func (x *execution) cancelOutflow(r Request) Code {
	o, ok := x.s.Outflows.get(r.Outflow)
	if !ok && x.s.Has(core.Archiving) && r.Outflow != 0 && r.Outflow < x.s.NextOutflow {
		return NotAllowed // It has finished, and left the state.
	}
	if !ok || o.Account != r.account {
		return UnknownOutflow
	}
	if o.State != Queued || !payoutsOf(x.s).Refundable(o) {
		return NotAllowed
	}
	if x.s.quenching() || x.s.InDoubt(o) || payoutsOf(x.s).ProofInDoubt(o) {
		return Halted // it may have been paid
	}
	x.payouts().Refund(o, fixed.Int{}, true)
	return OK
}

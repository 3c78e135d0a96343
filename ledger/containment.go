package ledger

import (
	"errors"

	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/internal/core"
	"github.com/coffer-network/coffer/ledger/internal/lending"
)

// fullCheckMillis is the minimum time between two runs of Check after a panic. Check takes seconds
// for a million accounts, and a client who has found a panic can repeat it at will. In between,
// only the pools' totals are checked, which takes microseconds.
const fullCheckMillis = 600_000

// contain records a panic whose work was rolled back. If the restored state fails its checks,
// it halts all payouts and returns false.
func (x *execution) contain(what string) bool {
	s := x.s
	if s.Version < 3 || s.checkRestored() != nil {
		x.breaks(what)
		return false
	}
	s.Panics.Count, s.Panics.Last = s.Panics.Count+1, s.Millis
	x.emit(Event{Name: "broken", Note: what})
	return true
}

func (s *State) checkRestored() (err error) {
	defer func() {
		if recover() != nil {
			err = errState
		}
	}()
	for id, p := range s.Pools.rw.Rows() {
		err = errors.Join(err, lendingOf(s).CheckBook(p), lendingOf(s).CheckSums(id, p))
	}
	if err != nil || s.Millis < s.Panics.Checked+fullCheckMillis {
		return err
	}
	if err = s.Check(); err == nil {
		s.Panics.Checked = s.Millis
	}
	return err
}

// commandPanicked decides what stops after a command has panicked and was rolled back.
func (x *execution) commandPanicked(c Command) {
	switch {
	case x.s.Version < 3 || c.Rules != nil:
		x.breaks("command")
	case c.Intent != nil:
		x.requestPanicked()
	default:
		x.chainPanicked(x.s.chainOfFact(c.Attestation), "fact")
	}
}

// requestPanicked rejects a user's request. Its nonce is consumed only if its signature was
// verified before the panic; otherwise anybody could consume the nonces of any account.
func (x *execution) requestPanicked() {
	x.contain("request")
	if !x.authorized {
		return
	}
	x.task("request", func(x *execution) {
		r := *x.request
		x.useNonce(r)
		x.storeResult(r, Broken, 0)
		if r.Action == address.ActionLiquidate {
			x.stopWithdrawals(core.Hex16(r.Borrower))
		}
	})
}

// stopWithdrawals closes the pools that a borrower owes to withdrawals. While the debt cannot
// be liquidated it may turn into a loss, and the lenders who left first would escape it.
func (x *execution) stopWithdrawals(borrower AccountID) {
	for _, at := range x.s.Accounts.at(borrower).Positions {
		if p := x.s.Pools.at(at.Pool); !at.Debt.IsZero() && !p.WithdrawOff {
			p.WithdrawOff = true
			x.s.Pools.put(at.Pool, p)
			x.emit(Event{Name: "halt", Asset: at.Pool, Note: "withdrawals, after a liquidation triggered a bug"})
		}
	}
}

// chainOfFact returns the chain that an ordinary fact is about, or "" for every other attestation.
func (s *State) chainOfFact(a *Attestation) string {
	switch a.Kind {
	case KindInflow:
		return bodyOf[InflowFact](a).Chain
	case KindRepaySeen:
		return bodyOf[RepaySeenFact](a).Chain
	case KindFloat:
		return bodyOf[FloatFact](a).Chain
	case KindRecent:
		return bodyOf[RecentFact](a).Chain
	case KindCosign, KindEscrowSigned:
		return escrowChain
	case KindPlacementSpent:
		return Bitcoin
	case KindDescendants:
		return s.ChainOfCoin(s.Batches.at(bodyOf[Descendants](a).Batch).Anchor)
	case KindFeeAbsurd:
		return s.Batches.at(bodyOf[FeeAbsurd](a).Batch).Chain
	case KindGaveUp:
		return s.Batches.at(bodyOf[GaveUp](a).Batch).Chain // a key generation has no chain
	case KindRefusal:
		return s.Batches.at(bodyOf[Refusal](a).Batch).Chain
	case KindSpent:
		if f := bodyOf[SpentFact](a); !f.Foreign {
			return s.Batches.at(f.Batch).Chain
		}
	case KindFinal:
		if f := bodyOf[FinalFact](a); f.Outcome != OutcomeUnclear {
			return s.Batches.at(f.Batch).Chain
		}
	case KindFee:
		return soleChain(bodyOf[[]FeeReport](a), func(r FeeReport) string { return r.Chain })
	case KindHeight:
		return soleChain(bodyOf[[]HeightReport](a), func(r HeightReport) string { return r.Chain })
	case KindGas:
		return soleChain(bodyOf[[]GasReport](a), func(r GasReport) string {
			asset, _ := s.Asset(s.Gas.at(r.Of).Asset)
			return asset.Chain
		})
	}
	return ""
}

// bodyOf decodes the body of an attestation, or returns the zero value.
func bodyOf[T any](a *Attestation) (zero T) {
	var body T
	if Unmarshal(a.Body, &body) != nil {
		return zero
	}
	return body
}

// soleChain returns the chain that the reports name, or "" if they name several.
func soleChain[T any](reports []T, chainOf func(T) string) (chain string) {
	for _, r := range reports {
		switch c := chainOf(r); {
		case chain == "":
			chain = c
		case c != "" && c != chain:
			return ""
		}
	}
	return chain
}

// chainPanicked halts one chain, or all payouts if there is no such chain. The halt is stored
// with a single asset, the native one if it is listed, so that one vote lifts it.
func (x *execution) chainPanicked(chain, what string) {
	s := x.s
	holder := ""
	for _, a := range s.Assets {
		if a.Chain == chain && (holder == "" || a.Token == "") {
			holder = a.ID
		}
	}
	if holder == "" {
		x.breaks(what)
		return
	}
	what += " of chain " + chain
	if !x.contain(what) || custodyOf(s).BrokenChain(chain) != "" {
		return
	}
	why := string(Broken) + ": " + what
	if earlier := custodyOf(s).HaltCause(holder); earlier != "" {
		why += "; before that: " + earlier
	}
	custodyOf(s).SetHalt(holder, why)
}

// backedWithoutBrokenChains returns HALTED if an account's debt is only covered when collateral on a
// chain that a panic has halted is counted. The recorded balances of such a chain cannot be trusted.
// Neither can those of a chain with a ChainHalt.
func (s *State) backedWithoutBrokenChains(id AccountID) Code {
	if len(s.HaltedChains) > 0 && lendingOf(s).BackedWithoutHaltedChains(id) != OK {
		return Halted
	}
	if s.Panics.Count == 0 {
		return OK
	}
	a := s.Accounts.at(id)
	if !a.Indebted() {
		return OK
	}
	legs, code := lendingOf(s).Legs(lendingOf(s).WithoutStaleSupply(a, s.Params.PriceMaxAge), lending.Cautious)
	if code != OK {
		return code
	}
	for i, l := range legs {
		if custodyOf(s).BrokenChain(s.Pools.at(l.Pool).Chain) != "" {
			legs[i].LT, legs[i].LTV = 0, 0
		}
	}
	if h, err := lending.SumUp(legs); err != nil || h.Gate() != OK {
		return Halted
	}
	return OK
}

// chainTask runs a task of the tick that concerns one chain.
func (x *execution) chainTask(chain, name string, f func(*execution)) {
	switch {
	case x.s.Version < 3:
		x.task(name, f)
	case custodyOf(x.s).BrokenChain(chain) == "":
		x.guarded(succeeds(f), func() { x.chainPanicked(chain, name) })
	}
}

// containedTask runs work that no payout depends on, so that its panic halts nothing. Under
// the earlier rules the panic is left to the caller's guard.
func (x *execution) containedTask(name string, f func(*execution)) {
	if x.s.Version < 3 {
		f(x)
		return
	}
	x.guarded(succeeds(f), func() { x.contain(name) })
}

func succeeds(f func(*execution)) func(*execution) Code {
	return func(x *execution) Code { f(x); return OK }
}

package ledger

import (
	"slices"

	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/core"
	"github.com/coffer-network/coffer/ledger/internal/lending"
	"github.com/coffer-network/coffer/ledger/internal/payouts"
)

// A simple loan is one signed request and then coins only (spec: lending F1):
//
//	Open loan ──► WAITING ──collateral final, terms hold──► GRANTED
//	                 │ window over
//	                 ▼
//	               OVER ──what came in goes to Refund to──► RETURNED
//	                 ▲                                          │
//	                 └────────────────a late coin───────────────┘
//
// Its account is an ordinary one of the signer's wallet. A loan is looked at
// when coins are credited to it, and then at every accrual: prices close and
// blocks become final at about that beat.
type LoanPhase uint8

const (
	LoanWaiting  LoanPhase = 1 // the borrow is applied as soon as the collateral allows
	LoanGranted  LoanPhase = 2 // the borrow was applied
	LoanOver     LoanPhase = 3 // the window passed; what is there is to go back
	LoanReturned LoanPhase = 4 // it went, or nothing that can be sent is there
)

func (p LoanPhase) String() string {
	return [...]string{"", "WAITING", "GRANTED", "OVER", "RETURNED"}[p]
}

// Loan are the terms that one request fixed, and how far it came.
type Loan struct {
	Signer         string    `cbor:"1,keyasint"` // CAIP-10: the account's first wallet
	Collateral     fixed.Int `cbor:"2,keyasint"` // the least to be supplied
	CollateralPool string    `cbor:"3,keyasint"`
	Amount         fixed.Int `cbor:"4,keyasint"` // to be borrowed
	Pool           string    `cbor:"5,keyasint"`
	To             string    `cbor:"6,keyasint"`  // CAIP-10
	MaxFee         fixed.Int `cbor:"7,keyasint"`  // of the payout, in the borrowed asset
	RefundTo       string    `cbor:"8,keyasint"`  // CAIP-10
	RefundFee      fixed.Int `cbor:"9,keyasint"`  // most that giving back may cost, in the collateral's asset
	LTV            uint64    `cbor:"10,keyasint"` // bps at signing, rounded up
	Until          uint64    `cbor:"11,keyasint"` // ledger time, ms: end of the window
	Phase          LoanPhase `cbor:"12,keyasint"`
	Outflow        uint64    `cbor:"13,keyasint"` // of the borrow; 0: none
	Code           Code      `cbor:"14,keyasint"` // why the last look at it changed nothing; "": not looked at, or it did

	Due uint64 `cbor:"15,keyasint,omitempty"` // ledger time, ms, of the next look while it is deferred (loan_defer.go); 0: it is not

	Fees fixed.Int `cbor:"20,keyasint,omitzero"` // deducted from deposits of the collateral; they count towards Collateral

	Part uint64 `cbor:"21,keyasint,omitempty"` // the newest payout of collateral that goes back in parts; 0: none

	Return AutoReturn `cbor:"170,keyasint,omitzero"` // what goes back after repayment (loan_return.go)

	ArchivedPaid [4]uint64 `cbor:"200,keyasint,omitzero"` // those of its payouts that were paid and have been archived

	Unsigned UnsignedTerms `cbor:"230,keyasint,omitzero"` // only for an unsigned loan (loan_unsigned.go)

	FeeGrows bool `cbor:"250,keyasint,omitempty"` // it was opened under protocol version 6, so the fee limits of its returns grow
}

// payouts returns the IDs of the payouts that the loan refers to, with 0 for those that it lacks.
func (l Loan) payouts() []uint64 {
	return []uint64{l.Outflow, l.Part, l.Return.Collateral.Outflow, l.Return.Overpayment.Outflow}
}

// payoutState returns the state of a payout that a loan refers to, even if the payout has left the state.
func (s *State) payoutState(l Loan, id uint64) OutflowState {
	switch o := s.Outflows.rw.Row(id); {
	case o != nil:
		return o.State
	case slices.Contains(l.ArchivedPaid[:], id):
		return Paid
	}
	return Refunded
}

const (
	// maxLoansLooked bounds the work of one beat: each look is an attempt to borrow,
	// some 50 µs. With more than this many, they take turns.
	maxLoansLooked = 512
	// loanRounding is how many SupplyShares may be missing from the collateral: one
	// for the rounding of each of as many deposits.
	loanRounding = lending.MaxUnfinal
	// loanRefundBps of the collateral may be spent on giving it back even where the
	// signed Max fee is worth less: that was signed for another chain.
	loanRefundBps = 100
)

// openLoan fixes terms and opens their account. They must hold now, as if the
// collateral were there: the borrow is tried on a copy that is dropped, by
// the code that grants it later. Nothing is kept of a refusal; the same text may
// be sent again until it expires, and moves nothing until coins come.
//
// Codes, in this order: UNKNOWN_POOL; DESTINATION_REFUSED for Refund to and Overpayment to; why the
// collateral would go to suspense; the codes of Borrow; FEE_TOO_HIGH or
// BELOW_MIN where the collateral could not be given back.
func (x *execution) openLoan(r Request) Code {
	s := x.s
	if !s.Pools.has(r.CollateralPool) || !s.Pools.has(r.Pool) {
		return UnknownPool
	}
	if a, _ := s.Asset(r.CollateralPool); r.refused || !a.Knows(r.RefundTo.Address) || payoutsOf(s).RefusedDestination(r.account, r.RefundTo) {
		return DestinationRefused
	}
	if a, _ := s.Asset(r.Pool); r.OverpaymentTo != (address.CAIP10{}) && (!a.Knows(r.OverpaymentTo.Address) || payoutsOf(s).RefusedDestination(r.account, r.OverpaymentTo)) {
		return DestinationRefused
	}
	var c fixed.Calc
	l := Loan{
		Signer: s.firstWallet(r), CollateralPool: r.CollateralPool, Pool: r.Pool, To: r.To.String(), RefundTo: r.RefundTo.String(),
		Collateral: c.Int(fixed.Parse(r.Collateral.Units)), Amount: c.Int(fixed.Parse(r.Amount.Units)), MaxFee: c.Int(fixed.Parse(r.MaxFee.Units)),
		Until: s.Millis + s.Params.LoanWindowSeconds*1000, Phase: LoanWaiting, Return: r.autoReturn(), Unsigned: r.unsignedTerms(),
	}
	if c.Err() != nil {
		return Malformed
	}
	// A receipt may be of a loan whose terms predate the growing fee limit.
	l.FeeGrows = s.Has(core.PersistentReturns) && (!s.restores(r) || s.PrunedLoans.at(r.account).Loan.FeeGrows)
	s.PrunedLoans.delete(r.account)
	acc := x.reopen(r)
	var code Code
	if s.restores(r) {
		l.Phase, l.Unsigned.Restored = LoanOver, true
		l.RefundFee, code = s.refundFee(l)
	} else {
		trial := x.trial()
		trial.s.Accounts.put(acc.ID, Account{ID: acc.ID, Wallets: acc.Wallets}) // coins that came after it was pruned are no part of the terms
		l, code = trial.tryTerms(r.account, l)
	}
	if code != OK {
		return code
	}
	if r.Unsigned && acc.Credited && !s.Has(core.FinalPayouts) { // Nothing has recorded the height of coins that arrived while it was pruned.
		l.Return.DepositHeight = s.Tips.at(s.EarlyCreditChain()).Height
	}
	x.makeLoanRoom()
	s.Loans.put(r.account, l)
	s.putActive(acc)
	if acc.Credited && l.open() {
		s.LoansReady.put(r.account, l.Until)
	}
	x.emit(Event{Name: "loan-opened", Account: r.account, Asset: l.CollateralPool, Amount: l.Collateral.String(), Note: Controllers(acc)[0]})
	return OK
}

// tryTerms supplies the collateral and borrows, on a state that will be dropped,
// and fills in what follows from the prices of this moment.
func (x *execution) tryTerms(id AccountID, l Loan) (Loan, Code) {
	s := x.s
	if reason, code := lendingOf(s).Supply(id, l.CollateralPool, l.Collateral); code != OK {
		return l, code
	} else if reason != "" {
		return l, Code(reason)
	}
	if _, code := x.payouts().PayOut(l.borrow(id)); code != OK {
		return l, code
	}
	s = x.s
	h, code := lendingOf(s).WeighAccount(s.Accounts.at(id), lending.Cautious)
	if code != OK {
		return l, code
	}
	var c fixed.Calc
	ltv, ok := c.MulDivCeil(h.DebtValue, fixed.Bps, h.CollValue).Uint64()
	fee, code := s.refundFee(l)
	if c.Err() != nil || !ok || code != OK {
		return l, Arith
	}
	l.LTV, l.RefundFee = ltv, fee
	to := must(address.SplitCAIP10(l.RefundTo))
	back := Outflow{Asset: l.CollateralPool, To: to.Address, Gross: s.returnablePart(l.CollateralPool, l.Collateral), MaxFee: l.RefundFee}
	if back.Gross != l.Collateral {
		back.MaxFee = back.MaxFee.Min(halfOf(back.Gross))
	}
	return l, payoutsOf(s).Affordable(back)
}

// refundFee returns the most that giving back a loan's collateral may cost, at the current prices.
func (s *State) refundFee(l Loan) (fixed.Int, Code) {
	var c fixed.Calc
	worth := c.MulDivFloor(l.MaxFee, s.Prices.at(l.Pool).Low, c.Pow10(s.Pools.at(l.Pool).Decimals))
	fee := c.MulDivFloor(worth, c.Pow10(s.Pools.at(l.CollateralPool).Decimals), s.Prices.at(l.CollateralPool).High)
	fee = fee.Max(c.MulDivFloor(l.Collateral, fixed.New(loanRefundBps), fixed.Bps))
	if c.Err() != nil {
		return fee, Arith
	}
	return fee, OK
}

// returnablePart is how much of an expired loan's collateral one payout gives back. From protocol
// version 4 on, collateral above the hourly cap goes back in parts.
func (s *State) returnablePart(pool string, held fixed.Int) fixed.Int {
	if hour, _ := s.Capacities(pool); s.Has(core.CapFloors) && !hour.IsZero() {
		return held.Min(hour)
	}
	return held
}

// open reports whether advanceLoan has yet to grant the loan or to return its collateral.
func (l Loan) open() bool { return l.Phase == LoanWaiting || l.Phase == LoanOver && !l.returning() }

// loanUnindexed reports whether an open loan holds coins and is never looked at. Before
// rules version 3, pruning could leave a loan in this state.
func (s *State) loanUnindexed(a Account, l Loan) bool {
	return l.open() && a.Credited && l.Due == 0 && !s.LoansReady.has(a.ID)
}

// borrow is the payment that the terms ask for.
func (l Loan) borrow(id AccountID) payouts.Payment {
	return payouts.Payment{
		Kind: OutflowBorrow, Account: id, Pool: l.Pool, Amount: l.Amount, MaxFee: l.MaxFee, To: must(address.SplitCAIP10(l.To)),
		BesideSupply: l.Pool != l.CollateralPool,
	}
}

// needs is the collateral in SupplyShares of its pool; loanRounding of them may
// be missing.
func (l Loan) needs(c *fixed.Calc, p Pool) fixed.Int {
	return c.MulDivFloor(c.Sub(l.Collateral, l.Fees), fixed.Ray, p.SupplyIndex)
}

// loanCoins: coins were credited to an account, which may be a loan's.
func (x *execution) loanCoins(id AccountID) {
	s := x.s
	l, ok := s.Loans.get(id)
	if !ok || l.Phase == LoanGranted {
		return
	}
	if l.Phase == LoanReturned {
		l.Phase = LoanOver
		s.Loans.put(id, l)
	}
	if !l.open() {
		return
	}
	s.resumeLoan(id)
	if !s.Catching && s.Opening == nil {
		x.lookAtLoan(id)
	}
}

// lookAtLoans looks at those that hold coins and wait for something else. A loan
// without a coin costs nothing: whether its window is over is seen when one
// comes.
func (x *execution) lookAtLoans() {
	ids := x.s.LoansReady.keys()
	start := 0
	if len(ids) > maxLoansLooked {
		start = int(x.s.LastTick * maxLoansLooked % uint64(len(ids)))
	}
	for i := range min(len(ids), maxLoansLooked) {
		x.lookAtLoan(ids[(start+i)%len(ids)])
	}
	x.lookAtDeferredLoans()
	x.attemptReturns()
}

func (x *execution) lookAtLoan(id AccountID) {
	x.containedTask("simple loan", func(x *execution) { x.advanceLoan(id) })
}

func (x *execution) advanceLoan(id AccountID) {
	l := x.s.Loans.at(id)
	if l.Phase == LoanWaiting && x.s.Millis > l.Until {
		l.Phase = LoanOver
		x.s.Loans.put(id, l)
		x.emit(Event{Name: "loan-over", Account: id, Note: string(l.Code)})
	}
	if l.Phase == LoanOver && !l.returning() && x.s.Has(core.PersistentReturns) {
		x.s.startRefund(&l)
	}
	if l.returning() {
		l.Code = ""
		x.s.Loans.put(id, l)
		x.s.LoansReady.delete(id)
		x.scheduleReturn(id, l)
		return
	}
	step := (*execution).grantLoan
	if l.Phase == LoanOver {
		step = (*execution).returnLoan
	}
	code := x.try(func(x *execution) Code { return step(x, id, l) })
	if code != OK && code != l.Code {
		l.Code = code
		x.s.Loans.put(id, l)
	}
	if x.s.Version >= 3 && x.s.waitsForOwner(id, l, code) {
		x.s.deferLoan(id)
	}
}

// grantLoan applies the borrow as if it were signed now, while the LTV is within
// the slippage of what was signed. INSUFFICIENT_BALANCE: collateral is missing
// or not final yet.
func (x *execution) grantLoan(id AccountID, l Loan) Code {
	s := x.s
	lendingOf(s).Sync()
	acc := s.Accounts.at(id)
	var c fixed.Calc
	need := l.needs(&c, s.Pools.at(l.CollateralPool))
	have := c.Add(lendingOf(s).Collateral(acc, acc.Position(l.CollateralPool)), fixed.New(loanRounding))
	if c.Err() != nil {
		return Arith
	}
	if have.Less(need) {
		return InsufficientBalance
	}
	o, code := x.payouts().PayOut(l.borrow(id))
	if code != OK {
		return code
	}
	s = x.s
	code = lendingOf(s).PassGates(s.Accounts.at(id), s.Params.PriceMaxAge, func(h Health) Code {
		if fixed.Product(h.CollValue, fixed.New(l.LTV+s.Params.LoanSlippageBps)).Less(h.Debt()) {
			return MaxLTV
		}
		return OK
	})
	if code != OK {
		return code
	}
	l.Phase, l.Outflow, l.Code = LoanGranted, o.ID, ""
	s.Loans.put(id, l)
	s.LoansReady.delete(id)
	x.emit(Event{Name: "loan-granted", Account: id, Asset: l.Pool, Amount: l.Amount.String(), Outflow: o.ID})
	return OK
}

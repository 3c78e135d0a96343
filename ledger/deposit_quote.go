package ledger

import (
	"slices"

	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/core"
	"github.com/coffer-network/coffer/ledger/internal/lending"
)

// This file computes how much a user has to send to a deposit address so that a given amount is
// credited. It only reads the state.

const (
	// quoteSeconds is how long the user has to send a quoted amount.
	quoteSeconds = 3600
	// feeHeadroom is the factor by which the cost of a sweep may rise or fall while a quote holds.
	feeHeadroom = 2
)

// creditSeconds is the time that a quote allows between sending a deposit and its final credit:
// twelve blocks on Bitcoin, twice the finality depth on a UTXO chain that waits for it, and elsewhere two
// final Ethereum blocks, the deposit's and the sweep's.
func (s *State) creditSeconds(chain string) uint64 {
	utxo := address.UTXOOf(chain)
	switch c, _ := s.Chain(chain); {
	case utxo == nil:
		return 2400
	case utxo.CreditsAtFinal:
		return 2 * c.Final * utxo.BlockSeconds
	}
	return 12 * utxo.BlockSeconds
}

// Sighted is a transfer to one of an account's addresses that a node has seen and the ledger has
// not counted yet.
type Sighted struct {
	Asset   string
	Purpose Purpose
	Amount  fixed.Int
}

// DepositQuote states how much to send, in one transfer, for a stated result. It holds for a transfer that
// is sent by Until, unless the cost of a sweep changes by more than feeHeadroom. What is not needed is
// credited. Amounts are in base units.
type DepositQuote struct {
	// Send is zero if nothing is needed, or if Incoming suffices at the current fees.
	Send     fixed.Int
	Incoming fixed.Int // sent already and not credited yet, before fees
	Fee      fixed.Int // expected deduction from a transfer
	Minimum  fixed.Int // smallest transfer that is credited
	Until    uint64    // ledger time, ms

	// Code is not OK if the quote cannot be relied on: the fee is unknown and left out, or the pool
	// would not accept the deposit now.
	Code Code
}

// depositGoal is the total that deposits must reach.
type depositGoal struct {
	net   fixed.Int // after fees
	gross fixed.Int // before fees
}

// depositTerms describe how the ledger treats the deposits to one address.
type depositTerms struct {
	fee       fixed.Int // deducted once for each sweep
	swept     fixed.Int // deposits wait at the address until they add up to this
	least     fixed.Int // a smaller credit is suspended
	eachAlone bool      // least applies to each deposit, not to the whole sweep
}

// depositTermsAt returns the terms of an address at the current fees, and the worst terms that a
// quote allows for. The address "" stands for a new one.
func (s *State) depositTermsAt(a AssetParam, at string, purpose Purpose) (now, worst depositTerms, code Code) {
	var c fixed.Calc
	if purpose != PurposeRepay {
		now.least = s.leastSupply(a.ID)
	}
	if IsUTXO(a.Chain) {
		now.least, now.eachAlone = now.least.Max(fixed.New(s.Params.MinCoinOn(a.Chain))), true
		return now, now, OK
	}
	cost, code := payoutsOf(s).ExpectedSweepCost(a, at)
	if code == OK { // An earlier sweep may use up the gas that the address holds.
		cost, code = payoutsOf(s).SweepCostOf(a, Sender{Received: s.SenderOn(a.Chain, at).Received}, cost.Gas, cost.FundingGas)
	}
	if code == OK {
		now.swept, code = s.SweepLeast(at, a.ID)
	}
	if code != OK {
		return now, now, code
	}
	headroom := fixed.New(feeHeadroom)
	now.fee = c.Add(cost.Stays, cost.Charge)
	worst = now
	worst.fee, worst.swept = c.Mul(now.fee, headroom), c.Mul(now.swept.Max(cost.Least), headroom)
	if IsEVM(a.Chain) && a.Token != "" { // A rise of fees can make a second gas transfer necessary.
		worst.fee = c.Add(worst.fee, now.fee)
	}
	return now, worst, core.CodeOf(&c)
}

// leastSupply is the smallest credit that a pool accepts. It must also be worth one share.
func (s *State) leastSupply(pool string) fixed.Int {
	p := s.Pools.at(pool)
	var c fixed.Calc
	return p.Param.MinSupply.Max(c.Add(c.DivFloor(p.SupplyIndex, fixed.Ray), fixed.New(1)))
}

// pendingDeposits are the deposits to one address that are not credited yet.
type pendingDeposits struct {
	sweeps  []pendingSweep
	waiting []fixed.Int // attested; the next sweep carries them together
	sighted []fixed.Int // each may get a sweep of its own
	total   fixed.Int
}

type pendingSweep struct {
	amounts []fixed.Int
	fee     fixed.Int
	refuels bool // the fee may still rise
}

func (s *State) pendingDeposits(id AccountID, a AssetParam, purpose Purpose, sighted []Sighted) (p pendingDeposits) {
	sweeps := map[uint64]int{}
	var retired []Inflow
	for _, in := range s.Incoming(id) {
		if in.Asset != a.ID || in.Purpose != purpose || in.Doubtful {
			continue
		}
		if s.RetiredAt(a.Chain, in.Address) && (in.State == InflowWaiting || IsUTXO(a.Chain)) {
			retired = append(retired, in)
			continue
		}
		p.total = addCapped(p.total, in.Amount)
		if in.State == InflowWaiting {
			p.waiting = append(p.waiting, in.Amount)
			continue
		}
		i, known := sweeps[in.Outflow]
		if !known {
			o := s.Outflows.at(in.Outflow)
			sweep := pendingSweep{fee: o.Charge, refuels: !a.Numbered() && o.State == Queued}
			if a.Numbered() {
				sweep.fee = addCapped(o.Charge, subFloored(o.Gross, o.Net))
			}
			i, p.sweeps = len(p.sweeps), append(p.sweeps, sweep)
			sweeps[in.Outflow] = i
		}
		p.sweeps[i].amounts = append(p.sweeps[i].amounts, in.Amount)
	}
	s.addRetiredDeposits(&p, a, retired)
	for _, x := range sighted {
		if x.Asset == a.ID && x.Purpose == purpose {
			p.sighted, p.total = append(p.sighted, x.Amount), addCapped(p.total, x.Amount)
		}
	}
	return p
}

// addRetiredDeposits adds deposits at retired addresses. A transfer to the new address does not join
// them, so they count only if they are worth a transaction of their own, and less its fee.
func (s *State) addRetiredDeposits(p *pendingDeposits, a AssetParam, deposits []Inflow) {
	var groups [][]Inflow // one for each transaction
	for _, in := range deposits {
		i := -1
		if !IsUTXO(a.Chain) {
			i = slices.IndexFunc(groups, func(group []Inflow) bool { return group[0].Address == in.Address })
		}
		if i < 0 {
			i, groups = len(groups), append(groups, nil)
		}
		groups[i] = append(groups[i], in)
	}
	for _, group := range groups {
		first := group[0]
		var amounts []fixed.Int
		var sum fixed.Int
		for _, in := range group {
			amounts, sum = append(amounts, in.Amount), addCapped(sum, in.Amount)
		}
		fee, moves := payoutsOf(s).RetiredDepositFee(a, first.Address, sum)
		if !moves && first.State == InflowWaiting {
			continue
		}
		if IsUTXO(a.Chain) { // Its terms have no fee, and so no headroom for a bump.
			fee = must(fixed.Mul(fee.Max(s.Outflows.at(first.Outflow).Fee), fixed.New(feeHeadroom)))
		}
		p.sweeps, p.total = append(p.sweeps, pendingSweep{amounts: amounts, fee: fee, refuels: true}), addCapped(p.total, sum)
	}
}

// credit returns what one sweep of these deposits adds to the account.
func (t depositTerms) credit(amounts []fixed.Int, fee fixed.Int) depositGoal {
	gross := t.counted(amounts, fee)
	net := subFloored(gross, fee)
	if net.Less(t.least) {
		return depositGoal{}
	}
	return depositGoal{net: net, gross: gross}
}

// counted is the sum of the deposits, without those that are too small on their own.
func (t depositTerms) counted(amounts []fixed.Int, fee fixed.Int) (sum fixed.Int) {
	for _, amount := range amounts {
		if !t.eachAlone || t.least.IsZero() || !subFloored(amount, fee).Less(t.least) {
			sum = addCapped(sum, amount)
		}
	}
	return sum
}

// outcome returns what the pending deposits add to the account without a further transfer, and
// the part of them that stays at the address until one arrives.
func (p pendingDeposits) outcome(t depositTerms) (credited depositGoal, stays fixed.Int) {
	add := func(more depositGoal) {
		credited = depositGoal{net: addCapped(credited.net, more.net), gross: addCapped(credited.gross, more.gross)}
	}
	for _, sweep := range p.sweeps {
		if sweep.refuels {
			sweep.fee = sweep.fee.Max(t.fee)
		}
		add(t.credit(sweep.amounts, sweep.fee))
	}
	var held []fixed.Int
	var sum fixed.Int
	arrive := func(amounts ...fixed.Int) {
		for _, amount := range amounts {
			held, sum = append(held, amount), addCapped(sum, amount)
		}
		if !sum.Less(t.swept) {
			add(t.credit(held, t.fee))
			held, sum = nil, fixed.Int{}
		}
	}
	arrive(p.waiting...)
	for _, amount := range p.sighted {
		arrive(amount)
	}
	return credited, t.counted(held, t.fee)
}

// quoteDeposit returns what has to be sent to an account's address to reach a goal. The goal grows
// with interest, so it is given for now and for the end of the quote.
//
// Whether the pending deposits suffice is judged without headroom. Otherwise a user who has just
// sent a quoted amount would be asked for more as soon as fees rose or interest accrued.
func (s *State) quoteDeposit(id AccountID, asset string, purpose Purpose, goalNow, goal depositGoal, sighted []Sighted) DepositQuote {
	a, _ := s.Asset(asset)
	var at Watch
	if id != "" {
		at, _ = s.AddressOf(id, a.Chain, purpose)
	}
	now, worst, code := s.depositTermsAt(a, at.Address, purpose)
	pending := s.pendingDeposits(id, a, purpose, sighted)
	q := DepositQuote{Incoming: pending.total, Fee: now.fee, Until: s.Millis + quoteSeconds*1000, Code: code}

	earliest := worst // If fees fall, a waiting deposit is swept sooner, and pays a fee of its own.
	earliest.swept = must(fixed.DivFloor(now.swept, fixed.New(feeHeadroom)))
	credited, stays := pending.outcome(earliest)
	least := worst.least
	if purpose == PurposeRepay && pending.total != stays { // If those end the debt, this transfer is supplied.
		least = least.Max(s.leastSupply(asset))
	}
	if least = addCapped(least.Max(fixed.New(1)), worst.fee); !worst.eachAlone {
		least = subFloored(least, stays)
	}
	q.Minimum = least.Max(subFloored(worst.swept, stays))

	if expected, _ := pending.outcome(now); !expected.net.Less(goalNow.net) && !expected.gross.Less(goalNow.gross) {
		return q
	}
	net := subFloored(addCapped(goal.net, worst.fee), addCapped(credited.net, stays))
	gross := subFloored(goal.gross, addCapped(credited.gross, stays))
	q.Send = net.Max(gross).Max(q.Minimum)
	return q
}

func addCapped(a, b fixed.Int) fixed.Int {
	sum, err := fixed.Add(a, b)
	if err != nil {
		return fixed.Max
	}
	return sum
}

func subFloored(a, b fixed.Int) fixed.Int { return must(fixed.Sub(a, a.Min(b))) }

// The following functions state what each kind of deposit has to achieve, and quoteDeposit turns
// that into the amount to send. Values are at the current prices.

// QuoteMinimumDeposit returns the smallest transfer that gets a deposit credited at an account's
// address, together with what waits there. The account "" stands for a new one.
func (s *State) QuoteMinimumDeposit(id AccountID, asset string, purpose Purpose, sighted []Sighted) DepositQuote {
	q := s.quoteDeposit(id, asset, purpose, depositGoal{}, depositGoal{}, sighted)
	q.Send = q.Minimum
	return q
}

// QuoteRepayment returns what ends an account's debt in a pool.
func (s *State) QuoteRepayment(id AccountID, pool string, sighted []Sighted) DepositQuote {
	debt, code := s.FullRepay(id, pool, 0)
	if code != OK {
		return DepositQuote{Code: code}
	}
	a, _ := s.Asset(pool)
	later := s.withMostInterest(pool, debt, a.Chain)
	if !(*lendingHost)(s).FixedRateOf(id, pool).IsZero() { // Other borrowers cannot raise this rate.
		if later, code = s.FullRepay(id, pool, quoteSeconds+s.creditSeconds(a.Chain)); code != OK {
			return DepositQuote{Code: code}
		}
	}
	var elsewhere pendingDeposits
	if !s.Pools.at(pool).Param.SameAsset { // Deposits to the supply address repay too.
		at, _ := s.AddressOf(id, a.Chain, PurposeSupply)
		now, worst, _ := s.depositTermsAt(a, at.Address, PurposeRepay)
		elsewhere = s.pendingDeposits(id, a, PurposeSupply, sighted)
		expected, _ := elsewhere.outcome(now)
		certain, _ := elsewhere.outcome(worst)
		debt, later = subFloored(debt, expected.net), subFloored(later, certain.net)
	}
	q := s.quoteDeposit(id, pool, PurposeRepay, depositGoal{net: debt}, depositGoal{net: later}, sighted)
	q.Incoming = addCapped(q.Incoming, elsewhere.total)
	return q
}

// withMostInterest bounds a debt at the moment when a quoted deposit on a chain is credited. It
// uses the pool's highest rate, because other borrowers can raise the rate at any time.
func (s *State) withMostInterest(pool string, debt fixed.Int, chain string) fixed.Int {
	p := s.Pools.at(pool).Param
	var c fixed.Calc
	x := c.MulDivCeil(fixed.New(p.Base+p.S1+p.S2), c.Mul(lending.RayPerBps, fixed.New(quoteSeconds+s.creditSeconds(chain))), lending.Year)
	growth := c.Add(x, c.MulDivCeil(x, x, fixed.Ray)) // e^x − 1 ≤ x + x² for x ≤ 1
	if later := c.Add(debt, c.MulDivCeil(debt, growth, fixed.Ray)); c.Err() == nil {
		return later
	}
	return debt
}

// QuoteLoanCollateral returns what gets a waiting simple loan granted. That is the signed
// collateral, and more if fees or prices would leave the loan above its loan-to-value limits.
func (s *State) QuoteLoanCollateral(id AccountID, sighted []Sighted) DepositQuote {
	v, l := s.synced(id), s.Loans.at(id)
	p := v.Pools.at(l.CollateralPool)
	goal := depositGoal{gross: s.LoanMissing(id)} // Fees count towards the signed collateral.
	goalNow := goal
	collateral, debt := lendingOf(v).EmptyLeg(l.CollateralPool, lending.Cautious), lendingOf(v).EmptyLeg(l.Pool, lending.Cautious)
	var c fixed.Calc
	// Shares are rounded against the account twice on each side, by less than one share each time.
	held := c.MulDivFloor(lendingOf(v).SupplyShares(id, l.CollateralPool), p.SupplyIndex, fixed.Ray)
	value := c.Int(debt.DebtValue(c.Add(l.Amount, c.MulDivCeil(fixed.New(1), v.Pools.at(l.Pool).BorrowIndex, fixed.Ray))))
	needed := collateral.UnitsWorth(&c, c.MulDivCeil(value, fixed.Bps, fixed.New(min(collateral.LTV, l.LTV+s.Params.LoanSlippageBps))))
	if c.Err() == nil && held.Less(needed) { // The calculation fails without a price.
		goalNow.net = goalNow.net.Max(c.Sub(needed, held))
		goal.net = goal.net.Max(addCapped(c.Sub(needed, held), lending.ShareRounding(p)))
	}
	q := s.quoteSupply(id, l.CollateralPool, goalNow, goal, sighted)
	last := l.Until - min(l.Until, s.creditSeconds(p.Chain)*1000)
	q.Until = max(min(q.Until, last), s.Millis)
	return q
}

// QuoteTopUp returns the deposit of an asset that raises an account's health factor to a target,
// in basis points, once all its deposits are final. It returns false if the account is there
// already, or if the asset cannot get it there.
func (s *State) QuoteTopUp(id AccountID, pool string, targetBps uint64, sighted []Sighted) (DepositQuote, bool) {
	v := s.synced(id)
	a, p := v.Accounts.at(id), v.Pools.at(pool)
	a.Unfinal = nil
	legs, code := lendingOf(v).Legs(a, lending.AsClosed)
	if code != OK || s.Escrows.has(id) || (*lendingHost)(s).Defaulted(id) { // An escrow is topped up at its own address, and a default only repaid.
		return DepositQuote{}, false
	}
	var c fixed.Calc
	collateral := lendingOf(v).EmptyLeg(pool, lending.AsClosed)
	missing := func() fixed.Int {
		h, err := lending.SumUp(legs)
		target := fixed.Product(h.DebtValue, fixed.New(targetBps))
		if err != nil || !h.SumLT.Less(target) {
			return fixed.Int{}
		}
		gap := c.Narrow(target.Sub(h.SumLT))
		return collateral.UnitsWorth(&c, c.MulDivCeil(gap, fixed.New(1), fixed.New(collateral.LT)))
	}
	now := missing()
	for i := range legs {
		legs[i].Debt = v.withMostInterest(legs[i].Pool, legs[i].Debt, p.Chain)
	}
	later := addCapped(missing(), lending.ShareRounding(p))
	if c.Err() != nil || now.IsZero() {
		return DepositQuote{}, false
	}
	return s.quoteSupply(id, pool, depositGoal{net: now}, depositGoal{net: later}, sighted), true
}

// quoteSupply is quoteDeposit for a supply address. It also tries whether the pool accepts the deposit.
func (s *State) quoteSupply(id AccountID, pool string, goalNow, goal depositGoal, sighted []Sighted) DepositQuote {
	q := s.quoteDeposit(id, pool, PurposeSupply, goalNow, goal, sighted)
	if q.Code == OK && !q.Send.IsZero() {
		var reason string
		amount := subFloored(addCapped(q.Send, q.Incoming), q.Fee).Max(s.leastSupply(pool))
		if reason, q.Code = lendingOf(s.scratch(id).View()).Supply(id, pool, amount); reason != "" {
			q.Code = Code(reason)
		}
	}
	return q
}

package ledger

import "github.com/coffer-network/coffer/ledger/fixed"

// One USD in units of prices and values.
var oneUSD = fixed.New(100_000_000)

// leg is one account's place in one pool, as balances in base units.
type leg struct {
	Pool       string
	Decimals   uint8
	Low, High  fixed.Int // USD · 10⁸ per whole token: for collateral, for debt
	Supply     fixed.Int // all of it, rounded down
	Collateral fixed.Int // the part that counts, rounded down
	Debt       fixed.Int // rounded up
	LT, LTV    uint64    // bps
}

// collValue is ⌊collateral·low/10^dec⌋.
func (l *leg) collValue(amount fixed.Int) (fixed.Int, error) {
	var c fixed.Calc
	v := c.MulDivFloor(amount, l.Low, c.Pow10(l.Decimals))
	return v, c.Err()
}

// debtValue is ⌈debt·high/10^dec⌉.
func (l *leg) debtValue(amount fixed.Int) (fixed.Int, error) {
	var c fixed.Calc
	v := c.MulDivCeil(amount, l.High, c.Pow10(l.Decimals))
	return v, c.Err()
}

// Health is what an account's collateral and debt weigh (spec: lending §2).
type Health struct {
	CollValue fixed.Int  // USD · 10⁸
	DebtValue fixed.Int  // USD · 10⁸
	SumLT     fixed.Wide // Σ v·LT
	SumLTV    fixed.Wide // Σ v·LTV
	HF        *fixed.Int // WAD, rounded down, for showing; nil: no debt
}

// weigh adds up the legs.
func weigh(legs []leg) (Health, error) {
	h, err := sumUp(legs)
	if err != nil || h.DebtValue.IsZero() {
		return h, err
	}
	hf, err := fixed.WideFloor(h.SumLT, fixed.Wad.Wide(), h.debt())
	if err != nil {
		return Health{}, err
	}
	shown, err := hf.Int()
	if err != nil {
		shown = fixed.Max // beyond any use; a number for showing refuses nothing
	}
	h.HF = &shown
	return h, nil
}

// sumUp is weigh without HF, which decides nothing.
func sumUp(legs []leg) (Health, error) {
	var (
		c fixed.Calc
		h Health
	)
	for i := range legs {
		l := &legs[i]
		v := c.Int(l.collValue(l.Collateral))
		h.CollValue = c.Add(h.CollValue, v)
		h.DebtValue = c.Add(h.DebtValue, c.Int(l.debtValue(l.Debt)))
		h.SumLT = c.AddMul(h.SumLT, v, fixed.New(l.LT))
		h.SumLTV = c.AddMul(h.SumLTV, v, fixed.New(l.LTV))
	}
	if c.Err() != nil {
		return Health{}, c.Err()
	}
	return h, nil
}

// debt is D·10⁴: what Σ v·LT and Σ v·LTV are compared with.
func (h Health) debt() fixed.Wide { return fixed.Product(h.DebtValue, fixed.Bps) }

// Healthy reports Σ v·LT ≥ D·10⁴, exactly: HF ≥ 1.
func (h Health) Healthy() bool { return !h.SumLT.Less(h.debt()) }

// WithinLTV reports Σ v·LTV ≥ D·10⁴, exactly.
func (h Health) WithinLTV() bool { return !h.SumLTV.Less(h.debt()) }

// gate is the code of the first gate that h fails. Without debt there is none.
func (h Health) gate() Code {
	switch {
	case h.DebtValue.IsZero():
		return OK
	case !h.Healthy():
		return HealthFactor
	case !h.WithinLTV():
		return MaxLTV
	}
	return OK
}

// pricing says which prices legs are weighed at.
type pricing uint8

const (
	asClosed pricing = iota // of the newest closed round
	cautious                // while suspect, the worse of old and new (spec: lending §8.4)
	generous                // for liquidations: from rules version 3 on, an unreliable price favors the borrower
)

// legs returns the account's positions as balances at the pools' indices.
// PRICE_STALE: an asset has no price at all; ages are fresh's to check.
func (s *State) legs(a Account, how pricing) ([]leg, Code) {
	legs := make([]leg, 0, len(a.Positions))
	for _, at := range a.Positions {
		price, ok := s.Prices.get(at.Pool)
		if !ok && !s.worthlessUnpriced(at) {
			return nil, PriceStale
		}
		l, err := s.leg(a, at, price, how)
		if err != nil {
			return nil, Arith
		}
		legs = append(legs, l)
	}
	return legs, OK
}

func (s *State) leg(a Account, at Position, price Price, how pricing) (leg, error) {
	p := s.Pools.row(at.Pool)
	if p == nil {
		p = &Pool{Param: PoolParam{Asset: at.Pool}}
	}
	q := s.quote(p, price, how)
	l, err := q.leg(s, &a, at)
	if how == cautious && s.Version >= 3 && p.Impaired.Open { // Nobody borrows against their part of a deficit.
		if left, limited := s.mayWithdraw(a, *p); limited {
			l.Collateral = l.Collateral.Min(left)
		}
	}
	if how == cautious && err == nil && s.Ceilings.len() > 0 {
		if shares, limited := s.Ceilings.get(at.Pool + "/" + a.ID); limited {
			var most fixed.Int
			most, err = fixed.MulDivFloor(shares, p.SupplyIndex, fixed.Ray)
			l.Collateral = l.Collateral.Min(most)
		}
	}
	return l, err
}

// quote is what legs in one pool have in common.
type quote struct {
	empty                    leg // without a position
	supplyIndex, borrowIndex fixed.Int
	priced                   bool
}

func (s *State) quote(p *Pool, price Price, how pricing) quote {
	q := quote{
		empty: leg{
			Pool: p.Param.Asset, Decimals: p.Decimals, Low: price.Low, High: price.High,
			LT: p.Param.LT, LTV: p.Param.LTV,
		},
		supplyIndex: p.SupplyIndex, borrowIndex: p.BorrowIndex,
	}
	if how == cautious && s.Suspected(price) {
		q.empty.Low, q.empty.High = price.Low.Min(price.SusLow), price.High.Max(price.SusHigh)
	}
	if how == generous && s.Version >= 3 && s.liquidationPriceCode(p.Param.Asset) != OK {
		q.empty.Low, q.empty.High = s.generousPrices(price)
	}
	if asset, ok := s.Asset(p.Param.Asset); ok && asset.Stable {
		q.empty.Low = q.empty.Low.Min(oneUSD)
	}
	return q
}

// leg is a position at the quote.
func (q *quote) leg(s *State, a *Account, at Position) (leg, error) {
	l := q.empty
	var c fixed.Calc
	l.Supply = c.MulDivFloor(at.Supply, q.supplyIndex, fixed.Ray)
	l.Collateral = l.Supply
	if len(a.Unfinal) > 0 {
		l.Collateral = c.MulDivFloor(s.collateral(*a, at), q.supplyIndex, fixed.Ray)
	}
	l.Debt = c.MulDivCeil(at.Debt, q.borrowIndex, fixed.Ray)
	return l, c.Err()
}

// collX and debtX are what a claim or a debt is worth in proportion to.
func (q *quote) collX() fixed.Wide { return fixed.Product(q.empty.Low, q.supplyIndex) }
func (q *quote) debtX() fixed.Wide { return fixed.Product(q.empty.High, q.borrowIndex) }

// weighAccount is legs and weigh in one.
func (s *State) weighAccount(a Account, how pricing) (Health, Code) {
	legs, code := s.legs(a, how)
	if code != OK {
		return Health{}, code
	}
	h, err := weigh(legs)
	if err != nil {
		return Health{}, Arith
	}
	return h, OK
}

// fresh answers PRICE_STALE unless the price of every asset that the account
// supplies or owes, and of more, is at most maxAge seconds old.
func (s *State) fresh(a Account, maxAge uint64, more ...string) Code {
	ok := func(asset string) bool {
		p, has := s.Prices.get(asset)
		return has && (s.Millis <= p.Millis || s.Millis-p.Millis <= maxAge*1000)
	}
	for _, at := range a.Positions {
		if !ok(at.Pool) {
			return PriceStale
		}
	}
	for _, asset := range more {
		if !ok(asset) {
			return PriceStale
		}
	}
	return OK
}

// gates evaluates both gates of an account at this moment, at indices as last
// synced: OK, HEALTH_FACTOR, MAX_LTV, or PRICE_STALE when they cannot be
// evaluated. An account without debt passes without a price.
func (s *State) gates(id AccountID) Code {
	a := s.Accounts.at(id)
	if !a.Indebted() {
		return OK
	}
	return s.passGates(a, s.Params.PriceMaxAge, Health.gate)
}

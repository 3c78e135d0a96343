package lending

import (
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/accounts"
	"github.com/coffer-network/coffer/ledger/internal/core"
)

// OneUSD is one US dollar in the unit of prices and values.
var OneUSD = fixed.New(100_000_000)

// Leg is an account's position in one pool, as balances in base units.
type Leg struct {
	Pool       string
	Decimals   uint8
	Low, High  fixed.Int // USD · 10⁸ per whole token; Low values collateral and High values debt
	Supply     fixed.Int // the whole supply, rounded down
	Collateral fixed.Int // the part that counts as collateral, rounded down
	Debt       fixed.Int // rounded up
	LT, LTV    uint64    // bps

	escrowBonus uint64 // bps; set only in the leg of an escrow
}

// CollValue is ⌊collateral·low/10^dec⌋.
func (l *Leg) CollValue(amount fixed.Int) (fixed.Int, error) {
	var c fixed.Calc
	v := c.MulDivFloor(amount, l.Low, c.Pow10(l.Decimals))
	return v, c.Err()
}

// DebtValue is ⌈debt·high/10^dec⌉.
func (l *Leg) DebtValue(amount fixed.Int) (fixed.Int, error) {
	var c fixed.Calc
	v := c.MulDivCeil(amount, l.High, c.Pow10(l.Decimals))
	return v, c.Err()
}

// Health is the valuation of an account's collateral and debt (spec: lending §2).
type Health struct {
	CollValue fixed.Int  // USD · 10⁸
	DebtValue fixed.Int  // USD · 10⁸
	SumLT     fixed.Wide // Σ v·LT
	SumLTV    fixed.Wide // Σ v·LTV
	HF        *fixed.Int // WAD, rounded down, for display; nil without debt
}

// weigh sums the legs and computes the health factor.
func weigh(legs []Leg) (Health, error) {
	h, err := SumUp(legs)
	if err != nil || h.DebtValue.IsZero() {
		return h, err
	}
	hf, err := fixed.WideFloor(h.SumLT, fixed.Wad.Wide(), h.Debt())
	if err != nil {
		return Health{}, err
	}
	shown, err := hf.Int()
	if err != nil {
		shown = fixed.Max // The value is only displayed, so an overflow must not reject anything.
	}
	h.HF = &shown
	return h, nil
}

// SumUp is weigh without computing HF, which the gates do not need.
func SumUp(legs []Leg) (Health, error) {
	var (
		c fixed.Calc
		h Health
	)
	for i := range legs {
		l := &legs[i]
		v := c.Int(l.CollValue(l.Collateral))
		h.CollValue = c.Add(h.CollValue, v)
		h.DebtValue = c.Add(h.DebtValue, c.Int(l.DebtValue(l.Debt)))
		h.SumLT = c.AddMul(h.SumLT, v, fixed.New(l.LT))
		h.SumLTV = c.AddMul(h.SumLTV, v, fixed.New(l.LTV))
	}
	if c.Err() != nil {
		return Health{}, c.Err()
	}
	return h, nil
}

// Debt returns D·10⁴, with which Σ v·LT and Σ v·LTV are compared.
func (h Health) Debt() fixed.Wide { return fixed.Product(h.DebtValue, fixed.Bps) }

// Healthy reports Σ v·LT ≥ D·10⁴, exactly: HF ≥ 1.
func (h Health) Healthy() bool { return !h.SumLT.Less(h.Debt()) }

// WithinLTV reports Σ v·LTV ≥ D·10⁴, exactly.
func (h Health) WithinLTV() bool { return !h.SumLTV.Less(h.Debt()) }

// Gate returns the code of the first check that h fails, health factor or LTV. Without debt it returns OK.
func (h Health) Gate() core.Code {
	switch {
	case h.DebtValue.IsZero():
		return core.OK
	case !h.Healthy():
		return core.HealthFactor
	case !h.WithinLTV():
		return core.MaxLTV
	}
	return core.OK
}

// pricing selects the prices at which legs are valued.
type pricing uint8

const (
	AsClosed pricing = iota // those of the newest closed round
	Cautious                // for a suspect price, the worse of old and new (spec: lending §8.4)
	Generous                // for liquidations: from protocol version 3 on, an unreliable price favors the borrower
)

// Legs returns the account's positions as balances at the pools' indices. It returns PRICE_STALE if
// an asset has no price at all. Fresh checks the age of prices.
func (s *State) Legs(a accounts.Account, how pricing) ([]Leg, core.Code) {
	legs := make([]Leg, 0, len(a.Positions))
	for _, at := range a.Positions {
		price, ok := s.Prices.Get(at.Pool)
		if !ok && !s.worthlessUnpriced(at) {
			return nil, core.PriceStale
		}
		l, err := s.Leg(a, at, price, how)
		if err != nil {
			return nil, core.Arith
		}
		legs = append(legs, l)
	}
	return s.withEscrow(a.ID, legs, how), core.OK
}

func (s *State) Leg(a accounts.Account, at accounts.Position, price core.Price, how pricing) (Leg, error) {
	p := s.Pools.Row(at.Pool)
	if p == nil {
		p = &Pool{Param: core.PoolParam{Asset: at.Pool}}
	}
	q := s.Quote(p, price, how)
	l, err := q.leg(s, &a, at)
	if s.Host.Defaulted(a.ID) {
		l.LT, l.LTV = 0, 0
	}
	if how == Cautious && s.Version >= 3 && p.Impaired.Open { // Nobody borrows against their part of a deficit.
		if left, limited := s.MayWithdraw(a, *p); limited {
			l.Collateral = l.Collateral.Min(left)
		}
	}
	if how == Cautious && err == nil && s.Ceilings.Len() > 0 {
		if shares, limited := s.Ceilings.Get(at.Pool + "/" + a.ID); limited {
			var most fixed.Int
			most, err = fixed.MulDivFloor(shares, p.SupplyIndex, fixed.Ray)
			l.Collateral = l.Collateral.Min(most)
		}
	}
	return l, err
}

// quote holds the prices and indices that all legs in one pool share.
type quote struct {
	Empty                    Leg // without a position
	supplyIndex, borrowIndex fixed.Int
	priced                   bool
	hasFixedDebt             bool
}

func (s *State) Quote(p *Pool, price core.Price, how pricing) quote {
	q := quote{
		Empty: Leg{
			Pool: p.Param.Asset, Decimals: p.Decimals, Low: price.Low, High: price.High,
			LT: p.Param.LT, LTV: p.Param.LTV,
		},
		supplyIndex: p.SupplyIndex, borrowIndex: p.BorrowIndex, hasFixedDebt: !p.Fixed.Shares.IsZero(),
	}
	if how == Cautious && s.Suspected(price) {
		q.Empty.Low, q.Empty.High = price.Low.Min(price.SusLow), price.High.Max(price.SusHigh)
	}
	if how == Generous && s.Version >= 3 && s.liquidationPriceCode(p.Param.Asset) != core.OK {
		q.Empty.Low, q.Empty.High = s.generousPrices(price)
	}
	if asset, ok := s.Asset(p.Param.Asset); ok && asset.Stable {
		q.Empty.Low = q.Empty.Low.Min(OneUSD)
	}
	return q
}

// leg values a position at the quote.
func (q *quote) leg(s *State, a *accounts.Account, at accounts.Position) (Leg, error) {
	l := q.Empty
	var c fixed.Calc
	l.Supply = c.MulDivFloor(at.Supply, q.supplyIndex, fixed.Ray)
	l.Collateral = l.Supply
	if len(a.Unfinal) > 0 {
		l.Collateral = c.MulDivFloor(s.Collateral(*a, at), q.supplyIndex, fixed.Ray)
	}
	index := q.borrowIndex
	if q.hasFixedDebt && !at.Debt.IsZero() {
		index = s.DebtIndex(a.ID, s.Pools.Row(at.Pool))
	}
	l.Debt = c.MulDivCeil(at.Debt, index, fixed.Ray)
	return l, c.Err()
}

// collX and debtX are proportional to the value of one supply share and one debt share.
func (q *quote) collX() fixed.Wide { return fixed.Product(q.Empty.Low, q.supplyIndex) }
func (q *quote) debtX() fixed.Wide { return fixed.Product(q.Empty.High, q.borrowIndex) }

// WeighAccount values an account's positions and returns its Health.
func (s *State) WeighAccount(a accounts.Account, how pricing) (Health, core.Code) {
	legs, code := s.Legs(a, how)
	if code != core.OK {
		return Health{}, code
	}
	h, err := weigh(legs)
	if err != nil {
		return Health{}, core.Arith
	}
	return h, core.OK
}

// Fresh returns PRICE_STALE unless the prices of the account's assets and of those in more are at
// most maxAge seconds old.
func (s *State) Fresh(a accounts.Account, maxAge uint64, more ...string) core.Code {
	ok := func(asset string) bool {
		p, has := s.Prices.Get(asset)
		return has && (s.Millis <= p.Millis || s.Millis-p.Millis <= maxAge*1000)
	}
	for _, at := range a.Positions {
		if !ok(at.Pool) {
			return core.PriceStale
		}
	}
	if s.Host.Escrowed(a.ID).Secures && !ok(escrowPool) {
		return core.PriceStale
	}
	for _, asset := range more {
		if !ok(asset) {
			return core.PriceStale
		}
	}
	return core.OK
}

// Gates checks an account's health factor and LTV at the last synced indices. It returns OK, HEALTH_FACTOR,
// MAX_LTV, or PRICE_STALE if they cannot be evaluated. An account without debt passes without a price.
func (s *State) Gates(id core.AccountID) core.Code {
	a := s.Accounts.At(id)
	if !a.Indebted() {
		return core.OK
	}
	return s.PassGates(a, s.Params.PriceMaxAge, Health.Gate)
}

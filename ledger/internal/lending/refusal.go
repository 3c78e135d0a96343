package lending

import (
	"slices"

	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/core"
)

// EventRefused is emitted for a request that consumed its nonce and was then rejected. Its Account is the
// requester, its Asset the pool, and its Note a RefusalRecord. The state keeps only the request's stored result.
const EventRefused = "refused"

// RefusalRecord explains a rejected request with the limit that applied and the value that was
// found. Amounts are in base units, health factors in WAD, ratios in bps and times in seconds.
// Limit and Found are empty if the rejection involves no number.
type RefusalRecord struct {
	ID     core.Hash `json:"id"` // of the request
	Action string    `json:"action"`
	Nonce  uint64    `json:"nonce"`
	Code   core.Code `json:"code"`
	Limit  string    `json:"limit,omitempty"`
	Found  string    `json:"found,omitempty"`
}

// Asked returns the amount of a request. It resolves "max" to the borrower's whole debt for a liquidation, to
// the lesser of supply and debt for a repayment from supply, and otherwise to the account's whole supply.
func (s *State) Asked(c *address.Command) fixed.Int {
	if !c.Amount.Max {
		amount, _ := fixed.Parse(c.Amount.Units)
		return amount
	}
	account := core.Hex16(c.Account)
	switch c.Action {
	case address.ActionLiquidate:
		return s.OwedIn(core.Hex16(c.Borrower), c.Pool)
	case address.ActionRepayFromSupply:
		return s.SuppliedIn(account, c.Pool).Min(s.OwedIn(account, c.Pool))
	}
	return s.SuppliedIn(account, c.Pool)
}

// MinimumNumbers returns the minimum and the requested amount for a BELOW_MIN rejection. If the amount
// meets the pool's minimum, the limit is the Max fee plus the least that must remain after it.
func (s *State) MinimumNumbers(c *address.Command, amount fixed.Int) (limit, found string) {
	pool, least := s.Pools.At(c.Pool).Param, fixed.New(1)
	switch c.Action {
	case address.ActionWithdraw, address.ActionRepayFromSupply:
		least = pool.MinWithdraw
	case address.ActionBorrow, address.ActionTakeCustody:
		least = pool.MinBorrow
	case address.ActionLockBond:
		return s.LeastBond(core.Hex16(c.Account), s.BondID(c.Member, c.Pool), s.Pools.At(c.Pool)).String(), amount.String()
	case address.ActionOpenLoan:
		least = pool.MinBorrow
		coll, _ := fixed.Parse(c.Collateral.Units)
		if min := s.Pools.At(c.CollateralPool).Param.MinSupply; coll.Less(min) {
			return min.String(), coll.String()
		}
	}
	switch { // A claim and "max" need only exceed the fee.
	case c.Action == address.ActionClaim:
		amount = s.Suspense.At(core.Hex16(c.Account) + "/" + c.Pool).Amount
	case !c.Amount.Max && amount.Less(least):
		return least.String(), amount.String()
	}
	keep := fixed.New(1)
	if chain := s.CoinChain(c.Pool); chain != "" {
		keep = fixed.New(core.DustOf(chain))
	}
	fee, _ := fixed.Parse(c.MaxFee.Units)
	return SumText(fee, keep), amount.String()
}

// SeizureNumbers explains a rejected partial liquidation. For DUST it returns the value that must
// remain of both legs and the smaller remainder. For NOT_CLOSING it returns the health factor below
// which a partial liquidation lowers it, and the borrower's.
func (s *State) SeizureNumbers(c *address.Command, code core.Code, amount fixed.Int) (limit, found string) {
	v := s.Host.Synced(core.Hex16(c.Borrower))
	debtor := v.Accounts.At(core.Hex16(c.Borrower))
	legs, ok := v.Legs(debtor, Generous)
	h, err := weigh(legs)
	p := v.Pools.At(c.CollateralPool).Param
	coll := slices.IndexFunc(legs, func(g Leg) bool { return g.Pool == c.CollateralPool })
	debt := slices.IndexFunc(legs, func(g Leg) bool { return g.Pool == c.Pool })
	if ok != core.OK || err != nil || coll < 0 || debt < 0 || h.HF == nil {
		return "", ""
	}
	var calc fixed.Calc
	if code == core.NotClosing {
		limit := calc.MulDivFloor(fixed.New(p.LT*p.Bonus), fixed.Wad, calc.Mul(fixed.Bps, fixed.Bps))
		return limit.String(), h.HF.String()
	}
	z, _ := seize(legs, coll, debt, amount, SeizeRules{
		Bonus: p.Bonus, Fee: p.LiqFee, Target: v.Params.TargetHF, Closing: v.Params.NotClosing, Covered: v.OnTheWay(debtor.ID, c.Pool),
		AllSupply: v.Host.Defaulted(debtor.ID),
	})
	left := calc.Int(legs[debt].DebtValue(calc.Sub(legs[debt].Debt, z.Repaid)))
	rest := calc.Int(legs[coll].CollValue(calc.Sub(legs[coll].Collateral, z.Seized)))
	if calc.Err() != nil {
		return minLeftover.String(), ""
	}
	return minLeftover.String(), left.Min(rest).String()
}

// Jumped returns the largest jump among the suspect prices, in bps of the earlier price, rounded down.
func (s *State) Jumped() (bps uint64) {
	for asset := range s.Pools.All() {
		p := s.Prices.At(asset)
		if !s.Suspected(p) {
			continue
		}
		for _, x := range [][2]fixed.Int{{p.SusLow, p.JumpLow}, {p.SusHigh, p.JumpHigh}} {
			far, near := x[0].Max(x[1]), x[0].Min(x[1])
			var c fixed.Calc
			n, ok := c.MulDivFloor(c.Sub(far, near), fixed.Bps, x[0]).Uint64()
			if c.Err() == nil && ok {
				bps = max(bps, n)
			}
		}
	}
	return bps
}

// GateNumbers returns the limit and the value that the request would have led to: the health factor
// in WAD, or the LTV in bps.
func (s *State) GateNumbers(c *address.Command, code core.Code, amount fixed.Int) (limit, found string) {
	h, ok := s.wouldBe(c, amount)
	switch {
	case !ok:
		return "", ""
	case code == core.MaxLTV:
		return h.maxLTV, h.ltv
	case code == core.HealthFactor:
		return fixed.Wad.String(), h.hf
	}
	return "", ""
}

// MinCollateralNumbers returns the value of the collateral that must remain, and what a Withdraw would have left.
func (s *State) MinCollateralNumbers(c *address.Command, amount fixed.Int) (limit, found string) {
	if h, ok := s.wouldBe(c, amount); ok && c.Action == address.ActionWithdraw {
		found = h.collateral
	}
	return s.leastCollateral(new(fixed.Calc), core.Hex16(c.Account)).String(), found
}

type wouldWeigh struct{ hf, ltv, maxLTV, collateral string }

// wouldBe values the account as the rejected request would have left it, at the newest closed prices.
func (s *State) wouldBe(c *address.Command, amount fixed.Int) (wouldWeigh, bool) {
	if c.Action == address.ActionOpenLoan {
		return s.loanWouldBe(c, amount)
	}
	account := core.Hex16(c.Account)
	h, code := s.Health(account)
	price, priced := s.Prices.Get(c.Pool)
	pool, known := s.Pools.Get(c.Pool)
	if code != core.OK || !priced || !known {
		return wouldWeigh{}, false
	}
	var calc fixed.Calc
	coll, debt, lt, ltv := h.CollValue, h.DebtValue, h.SumLT, h.SumLTV
	switch c.Action {
	case address.ActionBorrow, address.ActionTakeCustody:
		debt = calc.Add(debt, calc.MulDivCeil(amount, price.High, calc.Pow10(pool.Decimals)))
	case address.ActionWithdraw:
		amount = amount.Min(s.SuppliedIn(account, c.Pool))
		worth := calc.MulDivFloor(amount, price.Low, calc.Pow10(pool.Decimals)).Min(coll)
		coll = calc.Sub(coll, worth)
		lt = calc.Wide(lt.Sub(fixed.Product(worth, fixed.New(pool.Param.LT))))
		ltv = calc.Wide(ltv.Sub(fixed.Product(worth, fixed.New(pool.Param.LTV))))
	}
	return weighWould(&calc, coll, debt, lt, ltv)
}

// loanWouldBe values a simple loan as if its collateral had arrived. Its account holds nothing else.
func (s *State) loanWouldBe(c *address.Command, amount fixed.Int) (wouldWeigh, bool) {
	units, _ := fixed.Parse(c.Collateral.Units)
	pc, ok1 := s.Prices.Get(c.CollateralPool)
	pd, ok2 := s.Prices.Get(c.Pool)
	cp, ok3 := s.Pools.Get(c.CollateralPool)
	dp, ok4 := s.Pools.Get(c.Pool)
	if !ok1 || !ok2 || !ok3 || !ok4 {
		return wouldWeigh{}, false
	}
	var calc fixed.Calc
	coll := calc.MulDivFloor(units, pc.Low, calc.Pow10(cp.Decimals))
	debt := calc.MulDivCeil(amount, pd.High, calc.Pow10(dp.Decimals))
	return weighWould(&calc, coll, debt, fixed.Product(coll, fixed.New(cp.Param.LT)), fixed.Product(coll, fixed.New(cp.Param.LTV)))
}

func weighWould(calc *fixed.Calc, coll, debt fixed.Int, lt, ltv fixed.Wide) (wouldWeigh, bool) {
	if calc.Err() != nil || debt.IsZero() {
		return wouldWeigh{}, false
	}
	one := fixed.New(1).Wide()
	out := wouldWeigh{
		hf:  calc.Narrow(fixed.WideFloor(lt, fixed.Wad.Wide(), fixed.Product(debt, fixed.Bps))).String(),
		ltv: "none", maxLTV: "0", collateral: coll.String(),
	}
	if !coll.IsZero() {
		out.ltv = calc.MulDivCeil(debt, fixed.Bps, coll).String()
		out.maxLTV = calc.Narrow(fixed.WideFloor(ltv, one, coll.Wide())).String()
	}
	return out, calc.Err() == nil
}

// SuppliedIn is an account's supply in a pool at ledger time, rounded down.
func (s *State) SuppliedIn(account core.AccountID, pool string) fixed.Int {
	v := s.Host.Synced(account)
	n, err := fixed.MulDivFloor(v.SupplyShares(account, pool), v.Pools.At(pool).SupplyIndex, fixed.Ray)
	if err != nil {
		return fixed.Int{}
	}
	return n
}

// OwedIn is an account's debt in a pool at ledger time, rounded up.
func (s *State) OwedIn(account core.AccountID, pool string) fixed.Int {
	v := s.Host.Synced(account)
	n, err := fixed.MulDivCeil(v.Accounts.At(account).Position(pool).Debt, v.DebtIndex(account, new(v.Pools.At(pool))), fixed.Ray)
	if err != nil {
		return fixed.Int{}
	}
	return n
}

func SumText(a, b fixed.Int) string {
	n, err := fixed.Add(a, b)
	if err != nil {
		return fixed.Max.String()
	}
	return n.String()
}

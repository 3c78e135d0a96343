package lending

import (
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/core"
)

// Treasury is the income statement of a pool's treasury since protocol version 4, in base units.
// Fines, recoveries, settlements and the balance from earlier versions appear nowhere in it. They
// add to Pool.TreasuryShares and pay for losses, but never become payable.
type Treasury struct {
	Interest fixed.Int `cbor:"1,keyasint"` // the reserve factor's share
	Fees     fixed.Int `cbor:"2,keyasint"` // network fees that users paid, and liquidation fees
	Gas      fixed.Int `cbor:"3,keyasint"` // network fees in the pool's asset, and what went to a float
	Losses   fixed.Int `cbor:"4,keyasint"` // bad debt, lost coins and waived interest, including losses that bonds or depositors paid
	Insured  fixed.Int `cbor:"5,keyasint"` // moved to the insurance account
	Paid     fixed.Int `cbor:"6,keyasint"` // moved to accounts by votes

	// ForFloat is the part of Gas that the treasury still holds for the float. It is a claim on the
	// treasury and not a balance of its own, so custody, proofs and insurance need not know about it.
	ForFloat fixed.Int `cbor:"7,keyasint"`
}

// TreasuryReserveBps is the share of a pool's loans that a payment must leave in its treasury. It
// equals the deficit that freezes a pool of the model genesis. It is not a parameter, because those
// who are paid would vote on it.
const TreasuryReserveBps = 50

// EventTreasuryPaid is emitted for each account that a vote pays from a treasury.
const EventTreasuryPaid = "treasury-paid"

// Record adds an amount to a figure of a Treasury. It saturates, because a statistic must not
// make a booking fail.
func (s *State) Record(figure *fixed.Int, amount fixed.Int) {
	if s.Has(core.TreasuryVote) {
		*figure = saturatingSum(*figure, amount)
	}
}

// recordShares is Record for an amount in SupplyShares of a pool.
func (s *State) recordShares(figure *fixed.Int, shares fixed.Int, p *Pool) {
	if !shares.IsZero() {
		s.Record(figure, sharesWorth(shares, p))
	}
}

func sharesWorth(shares fixed.Int, p *Pool) fixed.Int {
	amount, err := fixed.MulDivFloor(shares, p.SupplyIndex, fixed.Ray)
	if err != nil {
		return fixed.Max
	}
	return amount
}

func saturatingSum(amounts ...fixed.Int) (sum fixed.Int) {
	var c fixed.Calc
	for _, amount := range amounts {
		sum = c.Add(sum, amount)
	}
	if c.Err() != nil {
		return fixed.Max
	}
	return sum
}

// excessOver is a − b, or zero if b is larger.
func excessOver(a, b fixed.Int) fixed.Int {
	rest, _ := fixed.Sub(a, a.Min(b))
	return rest
}

// TreasuryBalance returns the value of a pool's TreasuryShares.
func (p Pool) TreasuryBalance() fixed.Int { return sharesWorth(p.TreasuryShares, &p) }

// TreasuryView is a pool's treasury at ledger time, in base units.
type TreasuryView struct {
	Treasury
	Balance   fixed.Int // including ForFloat
	Reserve   fixed.Int // what a payment must leave, besides ForFloat
	Payable   fixed.Int // the net income that is not paid yet, as far as the balance exceeds the reserve
	Shortfall fixed.Int // by how much the pool's loans exceed their collateral
	Priced    bool      // Shortfall rests on prices that a liquidation could use
}

// TreasuryOf describes the treasury of a pool, which must exist.
func (s *State) TreasuryOf(pool string) TreasuryView {
	v := s.Host.Synced("")
	p := v.Pools.At(pool)
	t := TreasuryView{Treasury: p.Treasury, Balance: p.TreasuryBalance(), Priced: true}
	var c fixed.Calc
	t.Reserve = c.MulDivCeil(p.borrowed(&c), fixed.New(TreasuryReserveBps), fixed.Bps)

	// The insurance account's share is due even if its sweep is still to come.
	var uninsured fixed.Int
	if len(s.Params.Insurance) > 0 {
		uninsured = sharesWorth(c.MulDivCeil(p.Uninsured, fixed.New(s.Params.InsuranceBps), fixed.Bps), &p)
	}
	net := excessOver(saturatingSum(t.Interest, t.Fees), saturatingSum(t.Gas, t.Losses, t.Insured, t.Paid, uninsured))
	t.Payable = net.Min(excessOver(t.Balance, saturatingSum(t.Reserve, t.ForFloat, uninsured)))

	// A loan that exceeds its collateral has a health factor below 1, so it is in Dips.
	for id := range s.Dips.All() {
		a := s.Accounts.At(id)
		if debt := a.Position(pool).Debt; !debt.IsZero() {
			legs, code := v.Legs(a, Cautious)
			backing, err := BackingOf(legs)
			if t.Priced = t.Priced && code == core.OK && err == nil; t.Priced && backing.Supply.Less(backing.Debt) {
				t.Shortfall = c.Add(t.Shortfall, c.MulDivCeil(backing.excess(&c, debt), v.DebtIndex(id, &p), fixed.Ray))
			}
		}
	}
	// Any pool with collateral may back a loan, and an old price hides a fall.
	for id, other := range v.Pools.Rows() {
		if !p.Borrowed().IsZero() && (id == pool || other.Param.LT > 0 && !other.SupplyShares.IsZero()) {
			t.Priced = t.Priced && s.liquidationPriceCode(id) == core.OK
		}
	}
	if c.Err() != nil {
		t.Payable, t.Priced = fixed.Int{}, false
	}
	return t
}

// PayFromTreasury makes a part of a synced pool's treasury the supply of an account.
func (x *Execution) PayFromTreasury(pool string, g core.Grant) core.Code {
	s := x.State
	p := s.Pools.At(pool)
	s.Record(&p.Treasury.Paid, g.Amount)
	x.Emit(core.Event{Name: EventTreasuryPaid, Account: g.Account, Asset: pool, Amount: g.Amount.String()})
	return s.moveFromTreasury(p, g.Account, g.Amount)
}

// ForSale returns the part of a synced pool's treasury that is held for the float.
func (p Pool) ForSale() fixed.Int { return p.Treasury.ForFloat.Min(p.TreasuryBalance()) }

// SellForFloat gives an account at most ForSale of a pool as supply.
func (s *State) SellForFloat(id core.AccountID, pool string, amount fixed.Int) core.Code {
	p := s.Pools.At(pool)
	p.Treasury.ForFloat = excessOver(p.Treasury.ForFloat, amount)
	return s.moveFromTreasury(p, id, amount)
}

// moveFromTreasury stores p with an amount moved to an account. The pool's total supply stays the
// same, so neither its cap nor the cover limit applies.
func (s *State) moveFromTreasury(p Pool, to core.AccountID, amount fixed.Int) core.Code {
	a := s.Accounts.At(to)
	at := a.Position(p.Param.Asset)
	var c fixed.Calc
	shares := c.MulDivFloor(amount, fixed.Ray, p.SupplyIndex)
	at.Supply, p.SupplyShares, p.TreasuryShares = c.Add(at.Supply, shares), c.Add(p.SupplyShares, shares), c.Sub(p.TreasuryShares, shares)
	return s.Store(&c, a, at, p)
}

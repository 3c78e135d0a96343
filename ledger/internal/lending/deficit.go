package lending

import (
	"slices"

	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/accounts"
	"github.com/coffer-network/coffer/ledger/internal/core"
	"github.com/coffer-network/coffer/ledger/internal/storage"
)

// Impairment is the moment when a pool's Deficit grew beyond FreezeDeficitBps of
// its claims. Until cover or socialise each account may withdraw from the pool,
// of the balance it held at that moment, only the part that the Deficit leaves:
// the first to run gains nothing (spec: lending §8.4, DEFICIT_LIMIT).
//
// No account is touched at that moment. What an account held then is what it
// holds until its SupplyShares first change, so the change notes it (see
// noteHeld).
type Impairment struct {
	Epoch  uint64    `cbor:"1,keyasint"` // counts impairments of the pool
	Open   bool      `cbor:"2,keyasint"` // withdrawals are limited
	Claims fixed.Int `cbor:"3,keyasint"` // of suppliers and treasury at that moment, base units, rounded down
	Index  fixed.Int `cbor:"4,keyasint"` // SupplyIndex then, RAY
	First  uint64    `cbor:"5,keyasint"` // outflows from this id on were withdrawn under the limit
}

// overDeficit reports Deficit·10⁴ > bps·⌊claims⌋. Overflow counts as no. Locked shares count toward
// that bound, but not in the result, because no deficit limit applies to their payouts.
func (p Pool) overDeficit(bps uint64) (claims fixed.Int, over bool) {
	var c fixed.Calc
	claims = c.MulDivFloor(c.Add(p.SupplyShares, p.TreasuryShares), p.SupplyIndex, fixed.Ray)
	stakes := c.MulDivFloor(p.allShares(&c), p.SupplyIndex, fixed.Ray)
	if c.Err() != nil {
		return fixed.Int{}, false
	}
	return claims, fixed.Product(fixed.New(bps), stakes).Less(fixed.Product(p.Deficit, fixed.Bps))
}

// impair freezes a pool whose Deficit has grown too large. next is the id of the
// next outflow.
func (p Pool) impair(bps, next uint64) Pool {
	if bps == 0 || p.Impaired.Open || p.Deficit.IsZero() {
		return p
	}
	if claims, over := p.overDeficit(bps); over {
		p.Frozen = true
		p.Impaired = Impairment{Epoch: p.Impaired.Epoch + 1, Open: true, Claims: claims, Index: p.SupplyIndex, First: next}
	}
	return p
}

// mend ends the limit once a cover or socialise brought the Deficit below the
// bound. The pool stays frozen: only a vote lifts that.
func (p Pool) mend(bps uint64) Pool {
	if _, over := p.overDeficit(bps); !over || p.Deficit.IsZero() {
		p.Impaired.Open = false
	}
	return p
}

// HeldIn returns what the account held when p became impaired, given its present
// position.
func HeldIn(a accounts.Account, p Pool) accounts.Held {
	for _, h := range a.Held {
		if h.Pool == p.Param.Asset && h.Epoch == p.Impaired.Epoch {
			return h
		}
	}
	return accounts.Held{Pool: p.Param.Asset, Epoch: p.Impaired.Epoch, Shares: a.Position(p.Param.Asset).Supply}
}

// noteHeld keeps what a held before its SupplyShares in p become supply, and
// forgets what is about an impairment that is over. a is the account as before.
func noteHeld(a accounts.Account, p Pool, supply fixed.Int) accounts.Account {
	if !p.Impaired.Open {
		if i := slices.IndexFunc(a.Held, func(h accounts.Held) bool { return h.Pool == p.Param.Asset }); i >= 0 {
			return a.WithHeld(slices.Delete(slices.Clone(a.Held), i, i+1))
		}
		return a
	}
	if supply == a.Position(p.Param.Asset).Supply {
		return a
	}
	return a.WithHeld(core.Upsert(a.Held, HeldIn(a, p), func(h accounts.Held) string { return h.Pool }))
}

// heldAtFreeze adds shares that were locked when a pool became impaired to what their account held then, and to the
// claims of that moment. The sum of all limits therefore stays within what the Deficit leaves.
func heldAtFreeze(c *fixed.Calc, a accounts.Account, p Pool, shares fixed.Int) (accounts.Account, Pool) {
	if !p.Impaired.Open {
		return a, p
	}
	h := HeldIn(a, p)
	h.Shares, p.Impaired.Claims = c.Add(h.Shares, shares), c.Add(p.Impaired.Claims, c.MulDivFloor(shares, p.Impaired.Index, fixed.Ray))
	return a.WithHeld(core.Upsert(a.Held, h, func(h accounts.Held) string { return h.Pool })), p
}

// MayWithdraw is how much more a may withdraw from p under the limit. ok is
// false where none holds.
//
// Claims that come to an account later, by a liquidation or a refund of burned
// shares, do not raise it, and those it gives up do not lower it: all limits
// together never exceed what the Deficit leaves of the claims of that moment.
func (s *State) MayWithdraw(a accounts.Account, p Pool) (left fixed.Int, ok bool) {
	if !p.Impaired.Open || s.Params.FreezeDeficitBps == 0 {
		return fixed.Int{}, false
	}
	m, h := p.Impaired, HeldIn(a, p)
	var c fixed.Calc
	if p.Deficit.Less(m.Claims) {
		balance := c.MulDivFloor(h.Shares, m.Index, fixed.Ray)
		left = c.MulDivFloor(balance, c.Sub(m.Claims, p.Deficit), m.Claims)
	}
	if left.Less(h.Withdrawn) || c.Err() != nil {
		return fixed.Int{}, true
	}
	return c.Sub(left, h.Withdrawn), true
}

// Withdrew counts an amount against the limit of p.
func Withdrew(a accounts.Account, p Pool, amount fixed.Int) (accounts.Account, error) {
	if !p.Impaired.Open {
		return a, nil
	}
	h := HeldIn(a, p)
	var err error
	if h.Withdrawn, err = fixed.Add(h.Withdrawn, amount); err != nil {
		return a, err
	}
	return a.WithHeld(core.Upsert(a.Held, h, func(h accounts.Held) string { return h.Pool })), nil
}

// returned takes a refunded withdrawal off what counts against the limit, if it
// was made under it.
func (s *State) returned(o core.Outflow, amount fixed.Int) {
	p := s.Pools.At(o.Asset)
	if !p.Impaired.Open || o.ID < p.Impaired.First {
		return
	}
	a := s.Accounts.At(o.Account)
	h := HeldIn(a, p)
	h.Withdrawn = storage.Must(fixed.Sub(h.Withdrawn, amount.Min(h.Withdrawn)))
	s.Accounts.Put(a.ID, a.WithHeld(core.Upsert(a.Held, h, func(h accounts.Held) string { return h.Pool })))
}

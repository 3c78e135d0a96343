package lending

import (
	"errors"
	"fmt"
	"iter"
	"slices"
	"strings"

	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/core"
)

// CheckBook verifies I1 and I7 of one pool (spec: lending §14): what suppliers and
// treasury may claim is covered by cash, debt and recognised deficit, exactly;
// and every unit ever credited is in cash, reserved, in suspense, paid out, or
// was lost to a chain's fee.
func (s *State) CheckBook(p *Pool) error {
	var c fixed.Calc
	sum := func(figures ...fixed.Int) (w fixed.Wide) {
		for _, f := range figures {
			w = c.Wide(w.Add(f.Wide()))
		}
		if s.Version < 2 { // a sum had to fit as its parts do, which no operation saw to
			c.Narrow(w, nil)
		}
		return w
	}
	claims := c.Wide(sum(p.SupplyShares, p.TreasuryShares, p.Locked.Shares).Mul(p.SupplyIndex.Wide()))
	assets := c.AddMul(c.Wide(sum(p.Cash, p.Locked.Amount, p.Deficit).Mul(fixed.Ray.Wide())), p.DebtShares, p.BorrowIndex)
	assets = c.Wide(assets.Add(p.Fixed.Owed))
	from, to := sum(p.Credited, p.FeeGains, p.Missing), sum(p.Cash, p.Reserved, p.Suspended, p.PaidOut, p.FeeLosses)
	if c.Err() != nil {
		return fmt.Errorf("%w: I4, pool %s: %w", errLending, p.Param.Asset, c.Err())
	}
	if from != to {
		return fmt.Errorf("%w: I7, pool %s: credited %s, fees won %s and missing %s, but cash %s, reserved %s, suspended %s, paid %s and fees lost %s",
			errLending, p.Param.Asset, p.Credited, p.FeeGains, p.Missing, p.Cash, p.Reserved, p.Suspended, p.PaidOut, p.FeeLosses)
	}
	if assets.Less(claims) {
		return fmt.Errorf("%w: I1, pool %s: claims %s exceed assets %s", errLending, p.Param.Asset, claims, assets)
	}
	return nil
}

// CheckChangedPools verifies the invariants of each pool that differs from the given earlier tables,
// whose accounts hold other sums than they did, or that is listed in moved.
func (s *State) CheckChangedPools(pools *Pools, accounts *Accounts, moved []string) error {
	for i, h := range s.Accounts.held {
		if was := accounts.held; i >= len(was) || was[i] != h {
			moved = append(moved, h.pool)
		}
	}
	for i, r := range s.Pools.list {
		if was := pools.list; i < len(was) && was[i].pool == r.pool && !slices.Contains(moved, r.id) {
			continue
		}
		if err := errors.Join(s.CheckBook(r.pool), s.CheckSums(r.id, r.pool)); err != nil {
			return err
		}
	}
	return nil
}

// sums is what the rows of other tables say of a pool.
type sums struct{ supply, debt, reserved fixed.Wide }

func (s *State) sums(pool string) (u sums) {
	u.supply, u.debt = s.Accounts.holds(pool)
	u.reserved = s.Host.ReservedIn(pool)
	return u
}

// CheckSums verifies I2, I3 and I5 of one pool by what the tables hold.
func (s *State) CheckSums(id string, p *Pool) error {
	u, debt := s.sums(id), saturatingSum(p.DebtShares, p.Fixed.Shares)
	switch {
	case u.supply != p.SupplyShares.Wide():
		return fmt.Errorf("%w: I2, pool %s: accounts hold %s supply shares, but the pool records %s", errLending, id, u.supply, p.SupplyShares)
	case u.debt != debt.Wide():
		return fmt.Errorf("%w: I3, pool %s: accounts owe %s debt shares, but the pool records %s", errLending, id, u.debt, debt)
	case u.reserved != p.Reserved.Wide():
		return fmt.Errorf("%w: I5, pool %s: open payouts total %s, but %s is reserved", errLending, id, u.reserved, p.Reserved)
	}
	return nil
}

// CheckBalances verifies I1 to I5 and I7 (spec: lending §14) by walking everything, and
// with it the sums that checkTouched relies on. I4, nothing negative and
// all below 2¹²⁸, is what fixed.Int is.
func (s *State) CheckBalances(outflows iter.Seq2[uint64, core.Outflow]) error {
	for id, p := range s.Pools.Rows() {
		if err := errors.Join(s.CheckBook(p), s.CheckSums(id, p)); err != nil {
			return err
		}
	}
	type total struct {
		supply, debt, reserved fixed.Int
		locked                 Locked
		fixed                  FixedDebt
	}
	sums := map[string]total{}
	for id, p := range s.Pools.Rows() {
		held := s.Host.HeldForCollections(id)
		sums[id] = total{reserved: held, locked: Locked{Amount: held}, fixed: FixedDebt{Height: p.Fixed.Height}}
	}
	var c fixed.Calc
	for id, a := range s.Accounts.All() {
		for i, at := range a.Positions {
			if i > 0 && a.Positions[i-1].Pool >= at.Pool || at.Supply.IsZero() && at.Debt.IsZero() {
				return fmt.Errorf("%w: account %s: positions are unsorted, duplicated or empty", errLending, id)
			}
			if !s.Pools.Has(at.Pool) {
				return fmt.Errorf("%w: account %s: position in unknown pool %s", errLending, id, at.Pool)
			}
			t := sums[at.Pool]
			t.supply = c.Add(t.supply, at.Supply)
			if r := s.Host.FixedRateOf(id, at.Pool); r.IsZero() {
				t.debt = c.Add(t.debt, at.Debt)
			} else {
				t.fixed.add(&c, r, at.Debt)
			}
			sums[at.Pool] = t
		}
	}
	for _, o := range outflows {
		if o.Reserves() {
			t := sums[o.Asset]
			t.reserved = c.Add(t.reserved, o.Gross)
			if o.Locks() {
				t.locked.add(&c, o)
			}
			sums[o.Asset] = t
		}
	}
	suspended := map[string]fixed.Int{}
	for key, e := range s.Suspense.All() {
		asset := key[strings.IndexByte(key, '/')+1:]
		suspended[asset] = c.Add(suspended[asset], e.Amount)
	}
	if c.Err() != nil {
		return fmt.Errorf("%w: I4, sums: %w", errLending, c.Err())
	}
	for id, p := range s.Pools.All() {
		t := sums[id]
		var err error
		if t.supply != p.SupplyShares {
			err = errors.Join(err, fmt.Errorf("I2, pool %s: accounts hold %s supply shares, but the pool records %s", id, t.supply, p.SupplyShares))
		}
		if t.debt != p.DebtShares {
			err = errors.Join(err, fmt.Errorf("I3, pool %s: accounts owe %s debt shares, but the pool records %s", id, t.debt, p.DebtShares))
		}
		if t.locked != p.Locked {
			err = errors.Join(err, fmt.Errorf("I2, pool %s: queued payouts lock %+v, but the pool records %+v", id, t.locked, p.Locked))
		}
		if t.fixed != p.Fixed {
			err = errors.Join(err, fmt.Errorf("I3, pool %s: fixed-rate loans total %+v, but the pool records %+v", id, t.fixed, p.Fixed))
		}
		if suspended[id] != p.Suspended {
			err = errors.Join(err, fmt.Errorf("I7, pool %s: suspended deposits total %s, but the pool records %s", id, suspended[id], p.Suspended))
		}
		if t.reserved != p.Reserved {
			err = errors.Join(err, fmt.Errorf("I5, pool %s: open payouts total %s, but %s is reserved", id, t.reserved, p.Reserved))
		}
		if err != nil {
			return fmt.Errorf("%w: %w", errLending, err)
		}
	}
	return nil
}

// errLending is the root of broken lending invariants.
var errLending = errors.New("lending invariant broken")

package lending

import (
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/accounts"
	"github.com/coffer-network/coffer/ledger/internal/core"
)

// From protocol version 4 on, a vote charges a Deficit by what each account held when the pool was
// frozen. An account that has withdrawn since then pays the share of that amount out of the balance
// that its deficit limit has kept back (spec: lending §9).

// minFreezingDeficitUSD is the value below which a Deficit freezes no pool, whatever its share of the
// claims. One fee bump must not stop a pool that is still small.
const minFreezingDeficitUSD = 100

// NoteChargedForWithdrawal is the Note of the "covered" event of an account that pays the share of
// its withdrawals.
const NoteChargedForWithdrawal = "withdrawn"

// negligibleDeficit reports whether a pool's Deficit is too small to freeze it, by the last price.
func (s *State) negligibleDeficit(p *Pool) bool {
	price, priced := s.Prices.Get(p.Param.Asset)
	if !s.Has(core.FairDeficits) || !priced {
		return false
	}
	l := Leg{Decimals: p.Decimals, High: price.High}
	value, err := l.DebtValue(p.Deficit)
	return err == nil && value.Less(fixed.New(minFreezingDeficitUSD*100_000_000))
}

// CoverFromTreasury has a pool's treasury pay as much of the Deficit as it can.
func (s *State) CoverFromTreasury(pool string) {
	p := s.Pools.At(pool)
	if !s.Has(core.FairDeficits) || p.Deficit.IsZero() {
		return
	}
	paid := p.burnTreasury(new(fixed.Calc), p.Deficit) // The treasury's own shares fit.
	p.Deficit = excessOver(p.Deficit, paid)
	s.Pools.Put(pool, p.mend(s.Params.FreezeDeficitBps))
}

// withdrawalsShare is the part of a pool's Deficit that falls on an account's withdrawals under the
// deficit limit, in SupplyShares. With f = Deficit/claims at the freeze, burning f·withdrawn/(1−f)
// and then lowering the index by f costs the account f·(balance + withdrawn).
func withdrawalsShare(a accounts.Account, p Pool, withdrawn, deficit, claims fixed.Int) fixed.Int {
	shares := a.Position(p.Param.Asset).Supply
	var c fixed.Calc
	share := c.MulDivCeil(c.MulDivFloor(withdrawn, deficit, excessOver(claims, deficit)), fixed.Ray, p.SupplyIndex)
	if c.Err() != nil {
		return shares
	}
	return share.Min(shares)
}

// chargeBeforeLenders has a pool's treasury pay its Deficit, and then the accounts that have withdrawn
// under the deficit limit pay their share. It reads every account, as the next search for unhealthy
// accounts does after any fall of an index.
func (x *Execution) chargeBeforeLenders(pool string) core.Code {
	s := x.State
	s.Sync()
	var c fixed.Calc
	p := s.Pools.At(pool)
	p.Deficit = c.Sub(p.Deficit, p.burnTreasury(&c, p.Deficit))
	s.Pools.Put(pool, p)
	var runners []core.AccountID
	claims, deficit := sharesWorth(p.allShares(&c), &p), p.Deficit
	locked := map[core.AccountID]fixed.Int{} // These withdrawals pay with the fall of the index.
	for _, o := range s.Host.LockingPayouts(pool) {
		if o.ID >= p.Impaired.First {
			locked[o.Account] = c.Add(locked[o.Account], o.FromSupply())
		}
	}
	withdrawnBy := func(a accounts.Account) fixed.Int { return excessOver(HeldIn(a, p).Withdrawn, locked[a.ID]) }
	if p.Impaired.Open {
		for id, a := range s.Accounts.All() {
			if withdrawn := withdrawnBy(a); !withdrawn.IsZero() {
				runners, claims = append(runners, id), c.Add(claims, withdrawn)
			}
		}
	}
	for _, id := range runners {
		a, p, _ := s.Book(id, pool)
		at := a.Position(pool)
		burn := withdrawalsShare(a, p, withdrawnBy(a), deficit, claims)
		paid := sharesWorth(burn, &p).Min(p.Deficit)
		if paid.IsZero() {
			continue
		}
		at.Supply, p.SupplyShares, p.Deficit = c.Sub(at.Supply, burn), c.Sub(p.SupplyShares, burn), c.Sub(p.Deficit, paid)
		s.Store(&c, a, at, p)
		x.Emit(core.Event{Name: "covered", Account: id, Asset: pool, Amount: paid.String(), Note: NoteChargedForWithdrawal})
	}
	if p = s.Pools.At(pool); p.Deficit.IsZero() {
		s.Pools.Put(pool, p.mend(s.Params.FreezeDeficitBps))
	}
	return core.CodeOf(&c)
}

package lending

import (
	"crypto/sha256"
	"fmt"
	"slices"

	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/accounts"
	"github.com/coffer-network/coffer/ledger/internal/core"
	"github.com/coffer-network/coffer/ledger/internal/storage"
)

// Bond is supply that bears its pool's losses before any depositor does. Its owner, usually the member's
// operator, gets the remainder back 90 days after the member has left the committee (spec: lending §9).
//
// A bond is held in its own account, which earns interest and which no wallet controls, so nobody
// can withdraw it or borrow against it.
//
// Anybody may lock a bond, so there is one per member and pool, which a larger one replaces. With no limit, dust
// bonds would make losses slow to distribute. With a fixed number of slots, they would keep operators out.
type Bond struct {
	Owner  core.AccountID `cbor:"1,keyasint"`
	Member core.MemberID  `cbor:"2,keyasint"`
	Pool   string         `cbor:"3,keyasint"`
}

// BondMillis is how long a bond stays locked after its member has left, because misconduct may be discovered later.
const BondMillis = 90 * 86_400_000

// BondID is the account of a member's bond in a pool.
func (s *State) BondID(m core.MemberID, pool string) core.AccountID {
	h := sha256.Sum256([]byte("coffer/bond\x00" + s.ClusterName() + "\x00" + m.String() + "\x00" + pool))
	return core.Hex16([16]byte(h[:16]))
}

// Lockable returns the SupplyShares that an account may lock as a bond. Deposits that are not final
// are excluded, because their reversal would leave the bond unbacked.
func (s *State) Lockable(id core.AccountID, pool string) fixed.Int {
	a := s.Accounts.At(id)
	at := a.Position(pool)
	return storage.Must(fixed.Sub(at.Supply, core.Lesser(at.Supply, s.Unfinal(a, pool))))
}

// LeastBond returns the smallest amount that account by may lock as bond id: the pool's minimum
// supply, and more than the current bond if another account owns it.
func (s *State) LeastBond(by, id core.AccountID, p Pool) fixed.Int {
	least := core.Greater(p.Param.MinSupply, fixed.New(1))
	if b, ok := s.Bonds.Get(id); ok && b.Owner != by {
		var c fixed.Calc
		least = core.Greater(least, c.Add(c.MulDivCeil(s.SupplyShares(id, p.Param.Asset), p.SupplyIndex, fixed.Ray), fixed.New(1)))
	}
	return least
}

func (s *State) DropBond(id core.AccountID) {
	s.Bonds.Delete(id)
	s.Accounts.Delete(id)
}

// DropEmpty deletes a bond that has neither supply nor debt.
func (s *State) DropEmpty(id core.AccountID) {
	if s.Bonds.Has(id) && len(s.Accounts.At(id).Positions) == 0 {
		s.DropBond(id)
	}
}

// MoveSupply gives SupplyShares of one account to another.
func (s *State) MoveSupply(from, to core.AccountID, pool string, shares fixed.Int) core.Code {
	giver, p, code := s.Book(from, pool)
	if code != core.OK {
		return code
	}
	at := giver.Position(pool)
	if at.Supply.Less(shares) {
		return core.InsufficientBalance
	}
	var c fixed.Calc
	at.Supply = c.Sub(at.Supply, shares)
	s.Accounts.Put(from, noteHeld(giver, p, at.Supply).WithPosition(at))
	taker, _, _ := s.Book(to, pool)
	at = taker.Position(pool)
	at.Supply = c.Add(at.Supply, shares)
	return s.Store(&c, taker, at, p)
}

// Bear charges a loss that exceeded a pool's treasury to the automatic insurers, then to the pool's
// bonds in proportion to their size, and then to other bonds (bond_debt.go). The rest stays in the
// Deficit. It does nothing if the cluster has no bonds (spec: lending §9).
func (x *Execution) Bear(pool string, loss fixed.Int) {
	if !loss.IsZero() && x.State.Bonds.Len() > 0 {
		x.TakeOver(pool, x.payInPool(pool, loss))
	}
}

// payInPool has the automatic insurers and the pool's own bonds pay for a part of its Deficit, and
// returns what is left of that part.
func (x *Execution) payInPool(pool string, loss fixed.Int) fixed.Int {
	s := x.State
	var c fixed.Calc
	bonds := s.BondsIn(pool)
	var all fixed.Int
	for _, id := range bonds {
		all = c.Add(all, s.SpareShares(id, pool))
	}
	pays := func(id, told core.AccountID, event string, part fixed.Int) {
		if paid := s.pays(id, pool, part); !paid.IsZero() {
			loss = storage.Must(fixed.Sub(loss, paid))
			x.Emit(core.Event{Name: event, Account: told, Asset: pool, Amount: paid.String()})
		}
	}
	for _, id := range s.Params.Insurance {
		if s.Insures(id) {
			pays(id, id, "covered", loss)
		}
	}
	for _, id := range bonds {
		own := s.SpareShares(id, pool)
		if s.Has(core.IndebtedBonds) { // A payment accrues interest, which changes what a bond with debt can spare.
			if own = own.Min(all); own.IsZero() {
				continue
			}
		}
		part := c.MulDivCeil(loss, own, all)
		all = c.Sub(all, own)
		pays(id, s.Bonds.At(id).Owner, "bond-paid", part)
		s.DropEmpty(id)
	}
	if err := c.Err(); err != nil { // These sums are bounded by the pool's totals.
		panic(fmt.Sprintf("bonds in pool %s: %v", pool, err))
	}
	return loss
}

// BondsIn are the bonds that pay for what their own pool loses. Before protocol version 4, a bond
// with debt does not.
func (s *State) BondsIn(pool string) (ids []core.AccountID) {
	for id, b := range s.Bonds.All() {
		if b.Pool == pool && (s.Has(core.IndebtedBonds) || !s.Accounts.At(id).Indebted()) {
			ids = append(ids, id)
		}
	}
	return ids
}

// SpareShares are the SupplyShares with which a bond or an insurance account pays for losses and fines in a pool:
// those that its debt does not need at a health factor of 1, even if its unfinal deposits are reversed. The last prices
// count however old they are, because a loss that is not borne now falls on the depositors.
func (s *State) SpareShares(id core.AccountID, pool string) fixed.Int {
	if !s.Has(core.IndebtedInsurers) {
		return s.legacySpareShares(id, pool)
	}
	a, _ := s.WithoutUnfinal(id)
	shares := a.Position(pool).Supply
	if !a.Indebted() {
		return shares
	}
	at := a.Position(pool)
	at.Supply = fixed.Int{}
	others, code := s.WeighAccount(a.WithPosition(at), AsClosed)
	switch {
	case code != core.OK:
		return fixed.Int{}
	case others.Healthy():
		return shares
	}
	l := s.EmptyLeg(pool, AsClosed)
	var c fixed.Calc
	value := c.Narrow(fixed.WideCeil(c.Wide(others.Debt().Sub(others.SumLT)), fixed.New(1).Wide(), fixed.New(l.LT).Wide()))
	needed := c.MulDivCeil(l.UnitsWorth(&c, value), fixed.Ray, s.Pools.At(pool).SupplyIndex)
	if c.Err() != nil { // Supply without a price or a threshold secures nothing, so a liquidator needs all of it.
		return fixed.Int{}
	}
	return excessOver(shares, needed)
}

// pays covers a part of a pool's Deficit with an account's SpareShares, as far as they go.
func (s *State) pays(id core.AccountID, pool string, part fixed.Int) fixed.Int {
	shares := s.SpareShares(id, pool)
	if !s.Has(core.IndebtedBonds) { // CoverDeficit rejects an account with debt, but accrues interest first.
		shares = s.SupplyShares(id, pool)
	}
	has, err := fixed.MulDivFloor(shares, s.Pools.At(pool).SupplyIndex, fixed.Ray)
	if part = core.Lesser(part, has); err != nil || part.IsZero() {
		return fixed.Int{}
	}
	cover := s.CoverDeficit
	if s.Has(core.IndebtedInsurers) {
		cover = s.burnForDeficit
	}
	covered, code := cover(id, pool, part)
	if code != core.OK {
		return fixed.Int{}
	}
	return covered
}

// covers returns the total SpareShares of the insurance accounts and bonds in a pool.
func (s *State) covers(pool string) fixed.Int {
	var c fixed.Calc
	var sum fixed.Int
	for _, id := range s.Params.Insurance {
		if s.Insures(id) {
			sum = c.Add(sum, s.SpareShares(id, pool))
		}
	}
	for _, id := range s.BondsIn(pool) {
		sum = c.Add(sum, s.SpareShares(id, pool))
	}
	return sum
}

// CoverBps returns the first-loss cover of all pools as a share of the depositors' balances, by value.
func (s *State) CoverBps() uint64 {
	var c fixed.Calc
	var covers, bears fixed.Int
	for id := range s.Pools.Rows() {
		m, _ := s.Market(id)
		a, _ := s.Asset(id)
		unit := c.Pow10(a.Decimals)
		covers = c.Add(covers, c.MulDivFloor(m.Covers, m.Price.Low, unit))
		bears = c.Add(bears, c.MulDivCeil(m.Bears, m.Price.High, unit))
	}
	return PartBps(&c, covers, bears)
}

func PartBps(c *fixed.Calc, part, of fixed.Int) uint64 {
	if of.IsZero() {
		return 0
	}
	n, _ := c.MulDivFloor(part, fixed.Bps, of).Uint64()
	return n
}

// CheckBonds verifies that each bond supplies only its own pool, from an account that no wallet controls.
func (s *State) CheckBonds() error {
	for id, b := range s.Bonds.All() {
		if err := s.CheckBond(id, b); err != nil {
			return err
		}
	}
	return nil
}

// CheckBond verifies one bond. A bond that has paid the debt of another one may have only
// its own debt left. Protocol version 2 also let deposits and their reversals reach a bond.
func (s *State) CheckBond(id core.AccountID, b Bond) error {
	a, ok := s.Accounts.Get(id)
	foreign := slices.ContainsFunc(a.Positions, func(at accounts.Position) bool { return at.Pool != b.Pool && !at.Supply.IsZero() })
	if !ok || id != s.BondID(b.Member, b.Pool) || len(a.Wallets) != 0 || s.Host.Converted(id) && (foreign || len(a.Positions) == 0) {
		return fmt.Errorf("bond %s: %+v in %+v", id, b, a)
	}
	return nil
}

// uncovered returns Uncovered if the cover is below the limit that a vote has set. The theft cover
// limits new supply, and the cover against bad debt limits new loans. The latter cannot limit
// supply, because its bonds are themselves made of supply.
func (s *State) uncovered(least uint64, covered func() uint64) core.Code {
	if least > 0 && covered() < least {
		return core.Uncovered
	}
	return core.OK
}

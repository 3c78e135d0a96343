package ledger

import (
	"crypto/sha256"
	"fmt"
	"slices"

	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/core"
)

// Bond is supply that pays for what its pool loses before any depositor does. Whoever
// locked it for a member, its operator as a rule, gets back what is left 90 days after
// that member lost its seat (spec: lending §9).
//
// It lies in an account of its own, which earns as any other and which no wallet
// controls, so that nobody withdraws it or borrows against it.
//
// Why one for each member and pool, which a larger one replaces: anybody may lock one.
// Were there as many as want to, dust would make losses slow to share, and were there
// few, dust would keep operators out.
type Bond struct {
	Owner  AccountID `cbor:"1,keyasint"`
	Member MemberID  `cbor:"2,keyasint"`
	Pool   string    `cbor:"3,keyasint"`
}

// bondMillis is how long a bond stays after its member lost the seat: what was done
// until then may show later.
const bondMillis = 90 * 86_400_000

// BondID is the account of a member's bond in a pool.
func (s *State) BondID(m MemberID, pool string) AccountID {
	h := sha256.Sum256([]byte("coffer/bond\x00" + s.ClusterName() + "\x00" + m.String() + "\x00" + pool))
	return core.Hex16([16]byte(h[:16]))
}

// BondOpens is the ledger time, ms, from which a member's bonds can be had back; 0: it
// holds a seat.
func (s *State) BondOpens(m MemberID) uint64 {
	for i := len(s.Epochs) - 1; i >= 0; i-- {
		if !s.Epochs[i].Has(m) {
			continue
		}
		if i == len(s.Epochs)-1 {
			return 0
		}
		return s.Infos.at(s.Epochs[i+1].Number).Flipped + bondMillis
	}
	return 1 // it never held one
}

// lockBond makes supply of the account the bond of a member, or adds it to the one that
// the account locked before.
func (x *execution) lockBond(r Request) Code {
	s, m := x.s, MemberID(r.Member)
	s.sync()
	p, ok := s.Pools.get(r.Pool)
	if !ok {
		return UnknownPool
	}
	amount, err := fixed.Parse(r.Amount.Units)
	if err != nil {
		return Malformed
	}
	switch {
	case !s.Epoch().Has(m):
		return NotAllowed
	case p.Paused:
		return Paused
	}
	shares, err := fixed.MulDivCeil(amount, fixed.Ray, p.SupplyIndex)
	if err != nil {
		return Arith
	}
	id := s.BondID(m, r.Pool)
	old, held := s.Bonds.get(id)
	switch least := s.leastBond(r.account, id, p); {
	case amount.Less(least) || shares.IsZero():
		return BelowMin
	case s.lockable(r.account, r.Pool).Less(shares):
		return InsufficientBalance
	case held && old.Owner != r.account:
		if code := x.endBond(id, old); code != OK {
			return code
		}
	}
	if code := s.moveSupply(r.account, id, r.Pool, shares); code != OK {
		return code
	}
	if code := s.gates(r.account); code != OK {
		return code
	}
	if code := s.backedWithoutBrokenChains(r.account); code != OK {
		return code
	}
	s.Bonds.put(id, Bond{Owner: r.account, Member: m, Pool: r.Pool})
	x.forwardDeposits(id, s.Bonds.at(id))
	if code := x.payOwed(m, r.Pool); code != OK {
		return code
	}
	s.dropEmpty(id)
	s.refreshRates()
	x.emit(Event{Name: "bond-locked", Account: r.account, Asset: r.Pool, Amount: amount.String(), Note: m.String()})
	return OK
}

// lockable are the SupplyShares that an account may lock: those of final deposits. Were a
// deposit undone after it was locked, the bond would hold coins that never came.
func (s *State) lockable(id AccountID, pool string) fixed.Int {
	a := s.Accounts.at(id)
	at := a.Position(pool)
	return must(fixed.Sub(at.Supply, core.Lesser(at.Supply, s.unfinal(a, pool))))
}

// leastBond is the least that an account may lock in a pool for the member of the bond id:
// what a deposit must be, and more than there is of somebody else's.
func (s *State) leastBond(by, id AccountID, p Pool) fixed.Int {
	least := core.Greater(p.Param.MinSupply, fixed.New(1))
	if b, ok := s.Bonds.get(id); ok && b.Owner != by {
		var c fixed.Calc
		least = core.Greater(least, c.Add(c.MulDivCeil(s.supplyShares(id, p.Param.Asset), p.SupplyIndex, fixed.Ray), fixed.New(1)))
	}
	return least
}

// releaseBond gives the account back what is left of a bond that it locked.
func (x *execution) releaseBond(r Request) Code {
	s, m := x.s, MemberID(r.Member)
	if !s.Pools.has(r.Pool) {
		return UnknownPool
	}
	id := s.BondID(m, r.Pool)
	b, ok := s.Bonds.get(id)
	if !ok || b.Owner != r.account {
		return InsufficientBalance
	}
	if opens := s.BondOpens(m); opens == 0 || s.Millis < opens {
		return Timelock
	}
	s.sync()
	if code := x.endBond(id, b); code != OK {
		return code
	}
	s.refreshRates()
	return OK
}

func (x *execution) endBond(id AccountID, b Bond) Code {
	s := x.s
	if s.Accounts.at(id).Indebted() {
		return HasDebt
	}
	x.forwardDeposits(id, b)
	shares := s.supplyShares(id, b.Pool)
	if code := s.moveSupply(id, b.Owner, b.Pool, shares); code != OK {
		return code
	}
	if s.Version >= 3 {
		s.forwardReversible(id, b, b.Pool, true)
	}
	s.dropBond(id)
	left, err := fixed.MulDivFloor(shares, s.Pools.at(b.Pool).SupplyIndex, fixed.Ray)
	if err != nil {
		return Arith
	}
	x.emit(Event{Name: "bond-released", Account: b.Owner, Asset: b.Pool, Amount: left.String(), Note: b.Member.String()})
	return OK
}

func (s *State) dropBond(id AccountID) {
	s.Bonds.delete(id)
	s.Accounts.delete(id)
}

// dropEmpty ends a bond of which nothing is left, and nothing is owed.
func (s *State) dropEmpty(id AccountID) {
	if s.Bonds.has(id) && len(s.Accounts.at(id).Positions) == 0 {
		s.dropBond(id)
	}
}

// moveSupply gives SupplyShares of one account to another.
func (s *State) moveSupply(from, to AccountID, pool string, shares fixed.Int) Code {
	giver, p, code := s.book(from, pool)
	if code != OK {
		return code
	}
	at := giver.Position(pool)
	if at.Supply.Less(shares) {
		return InsufficientBalance
	}
	var c fixed.Calc
	at.Supply = c.Sub(at.Supply, shares)
	s.Accounts.put(from, noteHeld(giver, p, at.Supply).WithPosition(at))
	taker, _, _ := s.book(to, pool)
	at = taker.Position(pool)
	at.Supply = c.Add(at.Supply, shares)
	return s.store(&c, taker, at, p)
}

// bear has bonds pay for what a pool just lost beyond its TreasuryShares: those in the
// pool, each by its size, then the others (bondowes.go). Insurance accounts come before them,
// so where there are bonds they pay without being asked. What is left is Deficit (spec:
// lending §9).
func (x *execution) bear(pool string, loss fixed.Int) {
	s := x.s
	if loss.IsZero() || s.Bonds.len() == 0 {
		return
	}
	var c fixed.Calc
	bonds := s.bondsIn(pool)
	var all fixed.Int
	for _, id := range bonds {
		all = c.Add(all, s.supplyShares(id, pool))
	}
	pays := func(id, told AccountID, event string, part fixed.Int) {
		if paid := s.pays(id, pool, part); !paid.IsZero() {
			loss = must(fixed.Sub(loss, paid))
			x.emit(Event{Name: event, Account: told, Asset: pool, Amount: paid.String()})
		}
	}
	for _, id := range s.Params.Insurance {
		pays(id, id, "covered", loss)
	}
	for _, id := range bonds {
		own := s.supplyShares(id, pool)
		part := c.MulDivCeil(loss, own, all)
		all = c.Sub(all, own)
		pays(id, s.Bonds.at(id).Owner, "bond-paid", part)
		s.dropEmpty(id)
	}
	if err := c.Err(); err != nil { // sums of what one pool holds
		panic(fmt.Sprintf("bonds in pool %s: %v", pool, err))
	}
	x.takeOver(pool, loss)
}

// bondsIn are the bonds that pay for what their own pool loses: who owes something does not.
func (s *State) bondsIn(pool string) (ids []AccountID) {
	for id, b := range s.Bonds.all() {
		if b.Pool == pool && !s.Accounts.at(id).Indebted() {
			ids = append(ids, id)
		}
	}
	return ids
}

// pays covers a part of a pool's Deficit with what an account supplies there, as far as
// that goes. Who owes something pays nothing.
func (s *State) pays(id AccountID, pool string, part fixed.Int) fixed.Int {
	has, err := fixed.MulDivFloor(s.supplyShares(id, pool), s.Pools.at(pool).SupplyIndex, fixed.Ray)
	if part = core.Lesser(part, has); err != nil || part.IsZero() {
		return fixed.Int{}
	}
	covered, code := s.coverDeficit(id, pool, part)
	if code != OK {
		return fixed.Int{}
	}
	return covered
}

// covers are the SupplyShares of insurance accounts and bonds in a pool.
func (s *State) covers(pool string) fixed.Int {
	var c fixed.Calc
	var sum fixed.Int
	for _, id := range s.Params.Insurance {
		if a := s.Accounts.at(id); !a.Indebted() {
			sum = c.Add(sum, a.Position(pool).Supply)
		}
	}
	for _, id := range s.bondsIn(pool) {
		sum = c.Add(sum, s.supplyShares(id, pool))
	}
	return sum
}

// CoverBps is how much of what depositors have in all pools is paid for before they lose
// anything, by the prices of the coins.
func (s *State) CoverBps() uint64 {
	var c fixed.Calc
	var covers, bears fixed.Int
	for id := range s.Pools.rows() {
		m, _ := s.Market(id)
		a, _ := s.Asset(id)
		unit := c.Pow10(a.Decimals)
		covers = c.Add(covers, c.MulDivFloor(m.Covers, m.Price.Low, unit))
		bears = c.Add(bears, c.MulDivCeil(m.Bears, m.Price.High, unit))
	}
	return partBps(&c, covers, bears)
}

func partBps(c *fixed.Calc, part, of fixed.Int) uint64 {
	if of.IsZero() {
		return 0
	}
	n, _ := c.MulDivFloor(part, fixed.Bps, of).Uint64()
	return n
}

// checkBonds: each bond supplies one pool, of an account that nobody controls.
func (s *State) checkBonds() error {
	for id, b := range s.Bonds.all() {
		if err := s.checkBond(id, b); err != nil {
			return err
		}
	}
	return nil
}

// checkBond verifies one bond. A bond that has paid the debt of another one may have only
// its own debt left. Rules version 2 also let deposits and their reversals reach a bond.
func (s *State) checkBond(id AccountID, b Bond) error {
	a, ok := s.Accounts.get(id)
	foreign := slices.ContainsFunc(a.Positions, func(at Position) bool { return at.Pool != b.Pool && !at.Supply.IsZero() })
	if !ok || id != s.BondID(b.Member, b.Pool) || len(a.Wallets) != 0 || s.converted(id) && (foreign || len(a.Positions) == 0) {
		return fmt.Errorf("bond %s: %+v in %+v", id, b, a)
	}
	return nil
}

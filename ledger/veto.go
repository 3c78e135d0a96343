package ledger

import (
	"encoding/hex"
	"slices"

	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/core"
	"github.com/coffer-network/coffer/ledger/internal/lending"
)

// The depositors' veto lets those with more than half of all supply, net of debt, stop a decision
// during its delay (spec: committee §9). Members choose whether to enable it. It always applies to
// treasury payments, to the share of custodians and to changes of the guardians, who protect depositors from the members.

// Objection is an account's vote for a veto. It counts with the lesser of the account's stake then
// and at the count, so that coins that are moved between accounts count once.
type Objection struct {
	Account AccountID `cbor:"1,keyasint"`
	Value   fixed.Int `cbor:"2,keyasint"` // USD · 10⁸
}

// maxObjections limits the objections that a ballot keeps. The largest are kept.
const maxObjections = 1000

// Vetoable reports whether depositors may object to a ballot now.
func (s *State) Vetoable(b Ballot) bool {
	may := s.Params.DepositorVeto || b.Proposal.Kind == ProposeTreasury || slices.ContainsFunc(b.Proposal.Changes, func(c Change) bool {
		// Both directions of a limit are included, because another vote can reverse the direction while it waits.
		return c.ChangesGuardians() || c.Name == core.SettingCustodianShare || s.Has(core.CoverLimit) && c.Name == core.SettingTheftCover
	})
	return may && b.Passed != 0 && !b.Stepping && s.Millis <= b.Passed+b.Delay/2
}

func (x *execution) object(r Request) Code {
	s := x.s
	key := hex.EncodeToString(r.Proposal[:])
	b, ok := s.Ballots.get(key)
	if !ok || !s.Vetoable(b) {
		return NotAllowed
	}
	own, code := s.stake(r.account)
	switch {
	case code != OK:
		return code
	case own.IsZero():
		return InsufficientBalance
	}
	list := slices.DeleteFunc(slices.Clone(b.Objections), func(o Objection) bool { return o.Account == r.account })
	if len(list) == maxObjections {
		least := s.leastObjection(list)
		if !least.Value.Less(own) {
			return Limit
		}
		list = slices.DeleteFunc(list, func(o Objection) bool { return o.Account == least.Account })
	}
	b.Objections = append(list, Objection{r.account, own})
	s.Ballots.put(key, b)
	x.emit(Event{Name: "objection", Account: r.account, Amount: own.String(), Note: key})
	return OK
}

// leastObjection returns the objection that a new one displaces from a full list. From protocol
// version 3 on it is chosen by current weight. Otherwise the same coins, moved from account to
// account, could fill the list with objections that count for nothing.
func (s *State) leastObjection(list []Objection) Objection {
	if s.Version >= 3 {
		list = slices.Clone(list)
		for i, o := range list {
			now, _ := s.stake(o.Account)
			list[i].Value = core.Lesser(o.Value, now)
		}
	}
	return slices.MinFunc(list, func(a, b Objection) int { return a.Value.Cmp(b.Value) })
}

// stake returns the value of an account's supply less its debt, or zero if that is negative, USD · 10⁸.
func (s *State) stake(id AccountID) (fixed.Int, Code) {
	if s.Escrows.has(id) { // Its collateral is not a deposit.
		return fixed.Int{}, OK
	}
	a := s.Accounts.at(id)
	legs, code := lendingOf(s).Legs(a, lending.AsClosed)
	if code != OK {
		return fixed.Int{}, code
	}
	var c fixed.Calc
	var has, owes fixed.Int
	for _, l := range legs {
		has, owes = c.Add(has, c.Int(l.CollValue(l.Supply))), c.Add(owes, c.Int(l.DebtValue(l.Debt)))
	}
	has = c.Sub(has, core.Lesser(has, owes))
	if c.Err() != nil {
		return fixed.Int{}, Arith
	}
	return has, OK
}

// ObjectedBps returns the share of all depositors' stakes that objects to a ballot. Bonds do not count.
func (s *State) ObjectedBps(b Ballot) uint64 {
	if len(b.Objections) == 0 {
		return 0
	}
	var c fixed.Calc
	var against fixed.Int
	for _, o := range b.Objections {
		now, _ := s.stake(o.Account)
		against = c.Add(against, core.Lesser(o.Value, now))
	}
	total := s.depositorsTotal(&c)
	if !b.Deposits.IsZero() { // A later deposit can help a veto, but cannot defeat one.
		total = total.Min(b.Deposits)
		against = against.Min(total)
	}
	return lending.PartBps(&c, against, total)
}

// recordVetoBaselines gives the ballots that are open when VetoBaseline takes effect the deposits of
// that moment as their baseline.
func (x *execution) recordVetoBaselines() {
	s := x.s
	total := s.depositorsTotal(new(fixed.Calc))
	for _, key := range s.Ballots.keys() {
		b := s.Ballots.at(key)
		b.Deposits = total
		s.Ballots.put(key, b)
	}
}

// depositorsTotal returns the value of all depositors' supply less their debt, USD · 10⁸.
func (s *State) depositorsTotal(c *fixed.Calc) fixed.Int {
	var has, owes fixed.Int
	for id, p := range s.Pools.rw.Rows() {
		shares, debt, unit, price := p.SupplyShares, p.DebtShares, c.Pow10(p.Decimals), s.Prices.at(id)
		for _, bond := range lendingOf(s).BondsIn(id) {
			shares = c.Sub(shares, lendingOf(s).SupplyShares(bond, id))
		}
		if s.Has(core.IndebtedBonds) { // BondsIn includes the bonds with debt.
			for bond := range s.Bonds.All() {
				debt = c.Sub(debt, s.Accounts.at(bond).Position(id).Debt)
			}
		}
		for e := range s.LentEscrows() { // Their debt is not owed by a depositor.
			if (*lendingHost)(s).FixedRateOf(e.ID(), id).IsZero() {
				debt = c.Sub(debt, s.Accounts.at(e.ID()).Position(id).Debt)
			}
		}
		has = c.Add(has, c.MulDivCeil(c.MulDivCeil(shares, p.SupplyIndex, fixed.Ray), price.High, unit))
		owes = c.Add(owes, c.MulDivFloor(c.MulDivFloor(debt, p.BorrowIndex, fixed.Ray), price.Low, unit))
	}
	for id, p := range s.Placements.All() { // The debt of a kept coin is not among the pool's DebtShares.
		if l := lendingOf(s).EmptyLeg(placedPool, lending.AsClosed); p.Phase == PlacementKept {
			owes = c.Add(owes, c.Int(l.CollValue(lendingOf(s).Owed(id, placedPool))))
		}
	}
	return c.Sub(has, core.Lesser(has, owes))
}

// vetoed reports whether more than half of the depositors' stakes object to a ballot.
func (s *State) vetoed(b Ballot) bool { return s.ObjectedBps(b) > core.BpsScale/2 }

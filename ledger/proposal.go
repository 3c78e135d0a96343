package ledger

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"github.com/coffer-network/coffer/ledger/internal/core"
	"github.com/coffer-network/coffer/ledger/internal/lending"
)

// possible says whether p could be carried out now, apart from steps and time:
// when it is proposed, so that nobody votes on what cannot be.
func (s *State) possible(p Proposal) Code {
	switch p.Kind {
	case ProposeSet:
		_, _, err := s.validlyChanged(p.Changes)
		return codeOfChange(err)
	case ProposeTreasury:
		if s.MayPayFromTreasury(p.Pool, p.Grants) != nil {
			return BadParam
		}
		return OK
	case ProposeStop, ProposeLift:
		on, code := s.flag(p.Pool, p.Flag)
		switch {
		case code != OK:
			return code
		case s.ChainLiftedBy(p) != "":
		case on == (p.Kind == ProposeStop), p.Halt != "" && p.Halt != s.HaltCause(p.Pool):
			return BadParam
		}
		return OK
	case ProposeSocialise:
		return lendingOf(s.View()).Socialise(p.Pool)
	case ProposeSettle:
		if s.MaySettle(*p.Settle) != nil {
			return BadParam
		}
		return OK
	case ProposeDebit:
		if s.MayDebit(*p.Act) != nil {
			return BadParam
		}
		return OK
	case ProposeWaive:
		if s.Faults.at(p.Halt).Due == 0 {
			return BadParam
		}
		return OK
	case ProposeResume:
		if _, _, paused := s.PausedBy(); !paused {
			return BadParam
		}
		return OK
	case ProposeAdmit, ProposeReplace, ProposeEvict, ProposeRefresh, ProposeAbort, ProposeRollback, ProposeRekey:
		if r := committeeOf(s).PossibleSeats(p); r != nil {
			return r.Code
		}
		return OK
	case ProposeChain, ProposeAsset:
		if s.MayAdd(*p.Add) != nil {
			return BadParam
		}
		return OK
	}
	if p.Kind.ActsOn() {
		return payoutsOf(s).OutflowPossible(p.Kind, *p.Act)
	}
	return Malformed
}

var errUnknownPool = errors.New("there is no pool")

// codeOfChange returns the code with which the ledger reports an error of changed.
func codeOfChange(err error) Code {
	switch {
	case err == nil:
		return OK
	case errors.Is(err, errUnknownPool):
		return UnknownPool
	}
	return BadParam
}

// validlyChanged is changed with a check of the pools' bounds.
func (s *State) validlyChanged(changes []Change) ([]PoolParam, Params, error) {
	pools, all, err := s.changed(changes)
	for _, p := range pools {
		err = cmp.Or(err, p.Validate())
	}
	return pools, all, err
}

// changed returns the parameters of the pools named, and those of the cluster,
// with the changes made. The bounds of pools are the caller's to check.
func (s *State) changed(changes []Change) (pools []PoolParam, all Params, err error) {
	all = s.Params
	for _, c := range changes {
		if c.OfChain() && s.Version >= c.Since() {
			continue
		}
		rows := all.Settings()
		if c.Pool != "" {
			if !s.Pools.has(c.Pool) {
				return nil, all, fmt.Errorf("%w %q", errUnknownPool, c.Pool)
			}
			if len(pools) == 0 || pools[len(pools)-1].Asset != c.Pool {
				pools = append(pools, s.Pools.at(c.Pool).Param)
			}
			rows = pools[len(pools)-1].Settings()
		}
		switch v, ok := core.SettingNamed(rows, c.Name); {
		case !ok && c.Pool == "":
			return nil, all, fmt.Errorf("the cluster has no parameter %q; a pool's parameter needs the pool's name", c.Name)
		case !ok:
			return nil, all, fmt.Errorf("a pool has no parameter %q", c.Name)
		case s.Version < c.Since():
			return nil, all, fmt.Errorf("%s requires protocol version %d", c.Name, c.Since())
		case v.Text() == c.Value:
			return nil, all, fmt.Errorf("%s has this value already; to stop a pending change, use coffer vote no HASH", c.Name)
		case !v.Set(c.Value):
			return nil, all, fmt.Errorf("%s must be a whole number without leading zeros, or true or false if it is a switch", c.Name)
		}
	}
	pooled := func(id string) (AssetParam, bool) {
		a, _ := s.Asset(id)
		return a, s.Pools.has(id)
	}
	if err := cmp.Or(all.Validate(), core.CheckCustodianPools(&all, pooled)); err != nil {
		return nil, all, err
	}
	return pools, all, s.MaySetFeeLimits(changes)
}

// whyNotSet explains why a proposal cannot change its parameters or its flag, or returns nil.
func (s *State) whyNotSet(p Proposal) (err error) {
	switch on, code := s.flag(p.Pool, p.Flag); {
	case !p.WellFormed() || code != OK:
	case p.Kind == ProposeSet:
		_, _, err = s.validlyChanged(p.Changes)
	case p.Kind == ProposeStop && on:
		err = s.alreadyStopped(p)
	case p.Kind == ProposeLift && !on:
		err = errors.New("this restriction is not in force")
	}
	return err
}

// alreadyStopped explains why a restriction that is in force cannot be proposed.
func (s *State) alreadyStopped(stop Proposal) error {
	for key, b := range s.Ballots.All() {
		switch p := b.Proposal; {
		case p.Kind != ProposeLift || p.Pool != stop.Pool || p.Flag != stop.Flag || b.Passed == 0:
		case s.Has(core.RevocableVotes):
			return fmt.Errorf("this restriction is in force, but proposal %.8s is going to lift it: vote no on that proposal", key)
		default:
			return fmt.Errorf("this restriction is in force, but proposal %.8s is going to lift it: pause payouts if necessary, and vote again afterward", key)
		}
	}
	return errors.New("this restriction is in force already")
}

// setting is what a change is about, as it stands.
func (s *State) setting(c Change) (core.Param, bool) {
	if c.Pool == "" {
		p := s.Params
		return core.SettingNamed(p.Settings(), c.Name)
	}
	if c.OfChain() {
		limits := s.feeLimits(c.Pool)
		return core.SettingNamed(limits.Settings(), c.Name)
	}
	p := s.Pools.at(c.Pool).Param
	return core.SettingNamed(p.Settings(), c.Name)
}

func (s *State) flag(pool string, f Flag) (on bool, code Code) {
	p, known := s.Pools.get(pool)
	if f == FlagHalt && pool != "" { // of an asset, which need not have a pool
		_, known = s.Asset(pool)
	}
	if pool != "" && !known {
		return false, UnknownPool
	}
	switch {
	case f == FlagHalt:
		return custodyOf(s).HaltCause(pool) != "", OK
	case f == FlagPaused:
		return p.Paused, OK
	case f == FlagFrozen:
		return p.Frozen, OK
	case f == FlagWithdrawOff:
		return p.WithdrawOff, OK
	case pool != "":
		return !p.BorrowEnabled, OK
	}
	return s.BorrowOff, OK
}

// Terms is the table of spec committee §9. What can only hold back new business
// (a lower cap, a scheme switched off) waits for nothing, but needs Q: unlike a
// stop, it takes the long delay to undo.
func (s *State) Terms(p Proposal) Terms {
	e, t := s.Epoch(), s.Params
	switch p.Kind {
	case ProposeStop:
		return Terms{Quorum: e.FactQuorum}
	case ProposeLift:
		return Terms{Quorum: e.Q(), DelayMillis: t.LiftSeconds * 1000}
	case ProposeSocialise, ProposeSettle, ProposeDebit:
		return Terms{Quorum: e.Q(), DelayMillis: t.SocialiseSeconds * 1000, Twice: true}
	case ProposeResume, ProposeWaive, ProposeAdmit, ProposeReplace, ProposeEvict, ProposeRefresh, ProposeAbort, ProposeRollback, ProposeRekey:
		return Terms{Quorum: e.Q()}
	case ProposeChain, ProposeAsset, ProposeTreasury:
		return Terms{Quorum: e.Q(), DelayMillis: t.SetSeconds * 1000}
	}
	if p.Kind.ActsOn() {
		return payoutsOf(s).OutflowTerms(p.Kind)
	}
	r := Terms{Quorum: e.Q()}
	for _, c := range p.Changes {
		r.DelayMillis = max(r.DelayMillis, s.delayOf(c))
	}
	return r
}

func (s *State) delayOf(c Change) uint64 {
	v, _ := s.setting(c)
	switch {
	case c.Stepped() && v.Falls(c.Value), c.ChangesGuardians(), c.Name == core.SettingCustodianShare && !v.Falls(c.Value),
		s.Has(core.CoverLimit) && c.Name == core.SettingTheftCover && v.Falls(c.Value):
		return s.Params.LowerSeconds * 1000
	case c.Pool != "" && (core.IsCap(c.Name) || c.IsFloor()) && v.Falls(c.Value),
		(c.Name == core.SettingEscrowDebtCap || c.Name == core.SettingEscrowMaxLoan || c.Name == core.SettingCustodianShare) && v.Falls(c.Value),
		c.Pool == "" && c.Name == core.SettingEIP712 && c.Value == "false":
		return 0
	}
	return s.Params.SetSeconds * 1000
}

// ballotRetryMillis is how often a due ballot is tried again while it waits for a price or a transaction.
const ballotRetryMillis = 60_000

// carryOut does what a proposal says, at the moment it takes effect, and
// validates it again: the ledger has changed since the vote. TIMELOCK with a
// time says that a step must wait until then; left is what later steps do.
func (x *execution) carryOut(b Ballot) (left []Change, next uint64, code Code) {
	s, p := x.s, b.Proposal
	if p.Kind == ProposeSet {
		return x.carryOutChanges(b)
	}
	if p.Seats != nil {
		code := x.committee().CarryOutSeats(p)
		return nil, s.Millis, code
	}
	if p.Kind.ActsOn() && p.Kind != ProposeDebit {
		return nil, 0, x.payouts().CarryOutAct(p.Kind, *p.Act)
	}
	if p.Kind == ProposeTreasury {
		next, code = x.carryOutTreasury(b)
		return nil, next, code
	}
	if p.Add != nil {
		next, code = x.carryOutAddition(*p.Add)
		return nil, next, code
	}
	if code := s.possible(p); code != OK {
		return nil, 0, code
	}
	stop := p.Kind == ProposeStop
	switch {
	case p.Kind == ProposeSocialise:
		code = x.socialise(p.Pool)
	case p.Kind == ProposeSettle:
		code = x.settleOrder(*p.Settle)
	case p.Kind == ProposeDebit:
		code = x.debit(*p.Act)
	case p.Kind == ProposeResume:
		payoutsOf(s).Resume()
	case p.Kind == ProposeWaive:
		s.Faults.put(p.Halt, Fault{})
	case p.Flag == FlagHalt && stop:
		custodyOf(s).SetHalt(p.Pool, "vote: "+p.Text)
	case p.Flag == FlagHalt:
		s.liftHalt(p)
	case p.Pool == "":
		s.BorrowOff = stop
	case p.Flag == FlagPaused:
		code = lendingOf(s).SetPool(p.Pool, lending.PoolChange{Paused: &stop})
	case p.Flag == FlagWithdrawOff:
		pool := s.Pools.at(p.Pool)
		pool.WithdrawOff = stop
		s.Pools.put(p.Pool, pool)
	case p.Flag == FlagFrozen:
		code = lendingOf(s).SetPool(p.Pool, lending.PoolChange{Frozen: &stop})
	default:
		enabled := !stop
		code = lendingOf(s).SetPool(p.Pool, lending.PoolChange{BorrowEnabled: &enabled})
	}
	if code != "" && code != OK {
		return nil, 0, code
	}
	return nil, 0, lendingOf(s).RefreshRates()
}

// carryOutChanges makes the changes that are left, LTV and LiquidationThreshold
// by one step at most where they fall.
func (x *execution) carryOutChanges(b Ballot) (left []Change, next uint64, code Code) {
	s := x.s
	var now []Change
	for _, c := range b.Left {
		v, ok := s.setting(c)
		if !ok {
			return nil, 0, UnknownPool
		}
		if b.Stepping && !v.Falls(c.Value) {
			continue // fell this far by other means
		}
		if v.Text() == c.Value && s.Has(core.RevocableVotes) {
			continue // An earlier proposal has reached this value, which must not defeat its correction.
		}
		if s.delayOf(c) > b.Delay {
			return nil, 0, BadParam // it turned into a change that has to wait longer
		}
		if c.Stepped() && v.Falls(c.Value) {
			if last, ok := s.Lowered.get(c.Pool + "/" + c.Name); ok {
				next = max(next, last+s.Params.StepSeconds*1000)
			}
			step := v.Step(c.Value)
			if step != c.Value {
				left = append(left, c)
			}
			c.Value = step
			s.Lowered.put(c.Pool+"/"+c.Name, s.Millis)
		}
		now = append(now, c)
	}
	if next > s.Millis && !s.Has(core.RevocableVotes) {
		return nil, next, Timelock
	}
	if len(now) == 0 {
		return nil, 0, OK
	}
	pools, all, err := s.changed(now)
	if err != nil {
		return nil, 0, codeOfChange(err)
	}
	limits, _ := s.changedFeeLimits(now) // changed has checked them
	if slices.ContainsFunc(limits, s.paysAbove) {
		return nil, s.Millis + ballotRetryMillis, Timelock
	}
	for _, l := range limits {
		s.setFeeLimits(l)
	}
	lendingOf(s).Sync() // at the old parameters
	s.VoluntaryInsurers = lendingOf(s).VoluntaryAmong(all.Insurance)
	newGuardians := !sameGuardians(&s.Params, &all)
	s.Params = all
	if newGuardians && s.Has(core.LastingCover) {
		x.carryBondKeys()
	}
	for _, p := range pools {
		if code := lendingOf(s).SetPool(p.Asset, lending.PoolChange{Param: &p}); code != OK {
			return nil, 0, code
		}
	}
	if next > s.Millis { // The caller discards the changes, but now knows that they are valid.
		return nil, next, Timelock
	}
	return left, s.Millis + s.Params.StepSeconds*1000, lendingOf(s).RefreshRates()
}

// Settings lists what Set proposals may change, with the values in force.
func (s *State) Settings() []Setting {
	var out []Setting
	p := s.Params
	for _, v := range p.Settings() {
		out = append(out, Setting{Pool: "", Name: v.Name, Value: v.Text()})
	}
	for id, pool := range s.Pools.All() {
		for _, v := range pool.Param.Settings() {
			out = append(out, Setting{Pool: id, Name: v.Name, Value: v.Text()})
		}
	}
	for _, c := range s.Chains {
		limits := s.feeLimits(c.Name)
		for _, v := range limits.Settings() {
			out = append(out, Setting{Pool: c.Name, Name: v.Name, Value: v.Text()})
		}
	}
	return out
}

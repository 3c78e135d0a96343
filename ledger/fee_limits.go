package ledger

import (
	"fmt"
	"slices"

	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/internal/core"
)

// feeLimits returns the parameters of a chain that votes can change under the protocol version in force.
func (s *State) feeLimits(name string) core.FeeLimits {
	chain, _ := s.Chain(name)
	limits := chain.FeeLimits()
	if !IsEVM(name) || !s.Has(core.GasWindow) {
		return limits
	}
	limits.GasWindow = core.DefaultGasWindow(chain)
	if s.Added != nil {
		for _, voted := range s.Added.Fees {
			if voted.Chain == name && voted.GasWindow != 0 {
				limits.GasWindow = voted.GasWindow
			}
		}
	}
	return limits
}

// MaySetFeeLimits returns why the changes that concern chains cannot be made, or nil. It ignores the others.
func (s *State) MaySetFeeLimits(changes []Change) error {
	_, err := s.changedFeeLimits(changes)
	return err
}

// changedFeeLimits returns the limits of the chains that the changes name, with the changes made.
func (s *State) changedFeeLimits(changes []Change) (all []core.FeeLimits, err error) {
	for _, c := range changes {
		if !c.OfChain() {
			continue
		}
		_, listed := s.Chain(c.Pool)
		switch {
		case !s.Has(core.MarketFees):
			return nil, fmt.Errorf("changing a chain's fee limits requires protocol version %d, and this cluster runs version %d", core.MarketFees.Since(), s.Version)
		case !listed:
			return nil, fmt.Errorf("%s belongs to a chain, and no chain %.40q is listed", c.Name, c.Pool)
		case len(all) == 0 || all[len(all)-1].Chain != c.Pool:
			all = append(all, s.feeLimits(c.Pool))
		}
		if err := all[len(all)-1].Change(c); err != nil {
			return nil, err
		}
		// With a smaller size, the floats would run down while the fees for their gas became payable.
		if first, _ := s.ChainAsListed(c.Pool); all[len(all)-1].Float.Less(first.Float) {
			return nil, fmt.Errorf("%s of chain %s must be at least %s, with which the chain was listed", core.SettingFloat, c.Pool, first.Float)
		}
	}
	for _, l := range all {
		if err := l.Check(); err != nil {
			return nil, err
		}
	}
	return all, nil
}

// paysAbove reports whether an open transaction pays more than a new MaxRate. The vote waits for it,
// because signers would refuse that transaction and no replacement could outbid it.
func (s *State) paysAbove(l core.FeeLimits) bool {
	if old, _ := s.Chain(l.Chain); l.MaxRate >= old.MaxRate || Numbered(l.Chain) {
		return false
	}
	for id := range s.Live.All() {
		if b := s.Batches.row(id); b.Kind == BatchPay && b.Chain == l.Chain && b.Newest().FeeRate() > l.MaxRate {
			return true
		}
	}
	return false
}

// setFeeLimits puts a chain's limits in force, and brings its agreed rate within them.
func (s *State) setFeeLimits(l core.FeeLimits) {
	var added Added
	if s.Added != nil {
		added = *s.Added
	}
	added.Fees = core.Upsert(added.Fees, l, func(l core.FeeLimits) string { return l.Chain })
	s.Added = &added
	s.list()
	if r, ok := s.Rates.get(l.Chain); ok {
		chain, _ := s.Chain(l.Chain)
		r.Rate, r.Tip = s.limitRates(chain, r.Rate, r.Tip)
		r.BaseRate, r.BaseTip = s.limitRates(chain, r.BaseRate, r.BaseTip)
		s.Rates.put(l.Chain, r)
	}
}

// limitRates brings a fee rate and a tip within a chain's limits.
func (s *State) limitRates(c ChainParam, rate, tip uint64) (uint64, uint64) {
	mostTip := c.MaxRate
	if rent := address.FamilyOf(c.Name).Rent; rent != 0 && s.Has(core.MarketFees) {
		mostTip = rent // MaxRate is a price per compute unit, and says nothing about rent.
	}
	return min(max(rate, c.MinRate), c.MaxRate), min(max(tip, c.MinTip), mostTip)
}

// feeWindow is the time in which a chain's agreed rate can at most double or halve. Ethereum's base
// fee can double in 72 seconds. A slower rate would leave transactions underpriced for an hour when
// a spike begins at a fraction of a gwei.
func (s *State) feeWindow(chain string) uint64 {
	if IsEVM(chain) && s.Has(core.MarketFees) {
		return 60_000
	}
	return feeWindowMillis
}

// ChainAsListed returns a chain's parameters without the changes that votes made to its fee limits.
func (s *State) ChainAsListed(name string) (ChainParam, bool) {
	listing := s.Genesis.Listing()
	if s.Added != nil {
		listing = listing.With(s.Added.Chains, nil)
	}
	return listing.Chain(name)
}

// votedFeeLimits applies what votes have changed to a list of chains.
func (a *Added) votedFeeLimits(chains []ChainParam) {
	for _, l := range a.Fees {
		if i := slices.IndexFunc(chains, func(c ChainParam) bool { return c.Name == l.Chain }); i >= 0 {
			chains[i] = chains[i].WithFeeLimits(l)
		}
	}
}

package core

import (
	"fmt"

	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
)

// The settings of a chain. A Change names the chain in its Pool field.
const (
	SettingMinRate = "min_rate"
	SettingMaxRate = "max_rate"
	SettingMinTip  = "min_tip"
	SettingFloat   = "float"

	SettingGasWindow = "gas_window"
)

// OfChain reports whether a change is about a chain, whose name is in Pool.
func (c Change) OfChain() bool {
	return c.Pool != "" && (c.Name == SettingMinRate || c.Name == SettingMaxRate || c.Name == SettingMinTip || c.Name == SettingFloat || c.Name == SettingGasWindow)
}

// FeeLimits are the parameters of a chain that a vote has replaced.
type FeeLimits struct {
	Chain   string    `cbor:"1,keyasint"`
	MinRate uint64    `cbor:"2,keyasint"`
	MaxRate uint64    `cbor:"3,keyasint"`
	MinTip  uint64    `cbor:"4,keyasint"`
	Float   fixed.Int `cbor:"5,keyasint"`

	GasWindow uint64 `cbor:"6,keyasint,omitempty"` // of an EVM network, from protocol version 5 on
}

// gasWindowBounds reach from one plain transfer to 16 transactions of the largest size.
var gasWindowBounds = [2]uint64{21_000, 32_000_000}

// DefaultGasWindow returns how much gas a vault's unmined transactions may have until a vote changes that. It is
// enough for 16 plain transfers or five token payouts, and on a rollup, where gas is cheap, for 16 token payouts.
func DefaultGasWindow(c ChainParam) uint64 {
	if c.IsRollup() {
		return 16 * 100_000
	}
	return 16 * 21_000
}

// FeeLimits returns the parameters that votes can change.
func (c ChainParam) FeeLimits() FeeLimits {
	return FeeLimits{Chain: c.Name, MinRate: c.MinRate, MaxRate: c.MaxRate, MinTip: c.MinTip, Float: c.Float}
}

// WithFeeLimits returns the chain with other limits.
func (c ChainParam) WithFeeLimits(l FeeLimits) ChainParam {
	c.MinRate, c.MaxRate, c.MinTip, c.Float = l.MinRate, l.MaxRate, l.MinTip, l.Float
	return c
}

// Settings lists what votes can change. The Internet Computer has fixed fees. Bitcoin has no tip,
// and its float is a set of coins that only its own votes add to.
func (l *FeeLimits) Settings() []Param {
	if address.FamilyOf(l.Chain).FeeBounds == (address.FeeBounds{}) {
		return nil
	}
	all := []Param{{SettingMinRate, &l.MinRate}, {SettingMaxRate, &l.MaxRate}}
	if address.FamilyOf(l.Chain).Float {
		all = append(all, Param{SettingMinTip, &l.MinTip}, Param{SettingFloat, &l.Float})
	}
	if l.GasWindow != 0 {
		all = append(all, Param{SettingGasWindow, &l.GasWindow})
	}
	return all
}

// Change applies one change, or explains why a vote cannot make it.
func (l *FeeLimits) Change(c Change) error {
	v, ok := SettingNamed(l.Settings(), c.Name)
	switch {
	case !ok:
		return fmt.Errorf("chain %s has no parameter %s", l.Chain, c.Name)
	case v.Text() == c.Value:
		return fmt.Errorf("%s of chain %s is already %s", c.Name, l.Chain, c.Value)
	case !v.Set(c.Value):
		return fmt.Errorf("%s of chain %s must be a whole number", c.Name, l.Chain)
	}
	all := address.FamilyOf(l.Chain).FeeBounds
	bounds := map[string][2]uint64{SettingMinRate: all.MinRate, SettingMinTip: all.MinTip, SettingMaxRate: all.MaxRate, SettingGasWindow: gasWindowBounds}[c.Name]
	if rate, isRate := v.To.(*uint64); isRate && (*rate < bounds[0] || *rate > bounds[1]) {
		return fmt.Errorf("%s of chain %s must be between %d and %d", c.Name, l.Chain, bounds[0], bounds[1])
	}
	if c.Name == SettingFloat && MaxFloat.Less(l.Float) {
		return fmt.Errorf("%s of chain %s must be at most %s", c.Name, l.Chain, MaxFloat)
	}
	return nil
}

// MaxFloat bounds the size to which fees refill a float: 1,000 ETH, in wei.
var MaxFloat = fixed.MustParse("1000000000000000000000")

// Check rejects limits under which nothing could be planned.
func (l FeeLimits) Check() error {
	least := l.MinRate
	if IsEVM(l.Chain) {
		least = 2*l.MinRate + l.MinTip
	}
	if l.MaxRate < least {
		return fmt.Errorf("%s of chain %s must be at least %d, which is the lowest rate that its minimums allow", SettingMaxRate, l.Chain, least)
	}
	return nil
}

package core

import (
	"cmp"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/storage"
)

// The names of the chains in derivation paths, parameters and attestations.
const (
	Bitcoin  = address.ChainBTC
	Ethereum = address.ChainETH
	Solana   = address.ChainSOL
	ICP      = address.ChainICP
	Litecoin = address.ChainLTC
)

// Validate returns an error if the genesis is invalid. It checks everything that a node later assumes about it.
func (g Genesis) Validate() error {
	if !KnowsRules(g.Version) {
		return fmt.Errorf("the genesis uses protocol version %d, but this release supports versions %d to %d: install a newer release", g.Version, FirstRules, NewestRules)
	}
	if n := len(g.Name); n < 1 || n > 24 || strings.Trim(g.Name, "abcdefghijklmnopqrstuvwxyz0123456789-") != "" {
		return fmt.Errorf("cluster name %q must have 1 to 24 characters from a-z, 0-9 and -", g.Name)
	}
	if g.Brand == "" || len(g.Brand) > 64 || strings.ContainsAny(g.Brand, "\n\r\t") {
		return fmt.Errorf("brand %q must have 1 to 64 printable characters", g.Brand)
	}
	if g.Epoch.Number != 0 {
		return fmt.Errorf("the genesis epoch is %d, but must be 0", g.Epoch.Number)
	}
	if err := g.Epoch.Validate(g.Params.AllowNoFaultTolerance); err != nil {
		return err
	}
	for i, c := range g.Chains {
		if i > 0 && g.Chains[i-1].Name >= c.Name {
			return errors.New("chains must be sorted by name and have no duplicates")
		}
		if err := c.Validate(g.Version); err != nil {
			return err
		}
		if c.Kind != "" && slices.ContainsFunc(g.Chains, func(o ChainParam) bool { return o.CAIP2 == c.CAIP2 && o.Name != c.Name }) {
			return fmt.Errorf("chain %s: another chain also has the id %s", c.Name, c.CAIP2)
		}
	}
	for i, id := range g.Wallets {
		namespace, reference, _ := strings.Cut(id, ":")
		chain := address.CAIP10{Namespace: namespace, Reference: reference}
		if _, err := address.SplitCAIP10(id + ":x"); err != nil || !chain.CanSign() || i > 0 && g.Wallets[i-1] >= id ||
			slices.ContainsFunc(g.Chains, func(c ChainParam) bool { return c.CAIP2 == id }) {
			return fmt.Errorf("wallet chain %q must have a supported signature scheme, must not be a listed chain, and must be in sorted order", id)
		}
	}
	for i, a := range g.Assets {
		if i > 0 && g.Assets[i-1].ID >= a.ID {
			return errors.New("assets must be sorted by id and have no duplicates")
		}
		if _, ok := g.Listing().Chain(a.Chain); !ok {
			return fmt.Errorf("asset %s: unknown chain %q", a.ID, a.Chain)
		}
		if err := errors.Join(a.validate(), a.validatePricedAs(g.Version)); err != nil {
			return err
		}
	}
	if err := g.Listing().checkCoinAssets(); err != nil {
		return err
	}
	for i, p := range g.Pools {
		if i > 0 && g.Pools[i-1].Asset >= p.Asset {
			return errors.New("pools must be sorted by asset and have no duplicates")
		}
		if _, ok := g.Listing().Asset(p.Asset); !ok {
			return fmt.Errorf("pool %s: unknown asset", p.Asset)
		}
		if err := p.Validate(); err != nil {
			return fmt.Errorf("pool %s: %w", p.Asset, err)
		}
	}
	if p := g.Params; g.Version < 2 && (len(p.Guardians)+int(p.TheftCoverBps+p.LossCoverBps) > 0 || p.DepositorVeto) {
		return errors.New("guardians, bond coverage and the depositors' veto need protocol version 2")
	}
	if g.Version < 3 && g.Params.OutageGraceSeconds != 0 {
		return errors.New("the grace period after an outage needs protocol version 3")
	}
	if g.Version < CapFloors.Since() && slices.ContainsFunc(g.Pools, PoolParam.HasFloors) {
		return errors.New("the floors of outflow caps (CapHourFloor, CapDayFloor) need protocol version 4")
	}
	if g.Version < FloatRefills.Since() && g.Params.FloatDiscountBps != 0 {
		return errors.New("the discount that refills the floats (FloatDiscountBps) needs protocol version 4")
	}
	if g.Version < Escrows.Since() && g.Params.namesEscrows() {
		return errors.New("escrow loans need protocol version 4")
	}
	if g.Version < FixedRates.Since() && g.Params.EscrowFixedRateBps != 0 {
		return errors.New("the fixed rate of escrow loans (EscrowFixedRateBps) needs protocol version 5")
	}
	if g.Version < Custodians.Since() && g.Params.namesCustodians() {
		return errors.New("custodians need protocol version 6")
	}
	return cmp.Or(g.Params.Validate(), CheckCustodianPools(&g.Params, func(id string) (AssetParam, bool) {
		a, _ := g.Listing().Asset(id)
		return a, slices.ContainsFunc(g.Pools, func(p PoolParam) bool { return p.Asset == id })
	}))
}

// Validate returns an error if a chain's parameters are invalid under protocol version v.
func (c ChainParam) Validate(v uint64) error {
	if c.OfNetworks() {
		if err := c.validateNetwork(v); err != nil {
			return fmt.Errorf("chain %.40s: %w", c.Name, err)
		}
	} else if known := address.ChainOf(c.Name); known.Name == "" || v < known.Rules {
		return fmt.Errorf("chain %q is not known to this release", c.Name)
	}
	if c.MinRate == 0 || c.MaxRate < c.MinRate {
		return fmt.Errorf("chain %s: MinRate is %d and MaxRate is %d, but MinRate must be above 0 and at most MaxRate", c.Name, c.MinRate, c.MaxRate)
	}
	if err := c.validateUTXO(); err != nil {
		return fmt.Errorf("chain %s: %w", c.Name, err)
	}
	if c.Taproot && (!IsUTXO(c.Name) || v < 2) {
		return fmt.Errorf("chain %s: Taproot addresses need Bitcoin and protocol version 2 or later", c.Name)
	}
	if err := c.checkChallenge(); err != nil {
		return fmt.Errorf("chain %s: %w", c.Name, err)
	}
	return nil
}

// validate checks an asset's parameters, except that its chain is listed.
func (a AssetParam) validate() error {
	if a.Decimals > 30 {
		return fmt.Errorf("asset %s has %d decimals, but the limit is 30", a.ID, a.Decimals)
	}
	c := address.FamilyOf(a.Chain)
	if a.Gas == 0 && (IsEVM(a.Chain) || c.Numbered && c.Cost == nil) {
		return fmt.Errorf("asset %s: Gas must be set to the gas limit, or to the fee of the token's ledger", a.ID)
	}
	if err := c.CheckToken(a.Token); a.Token != "" && err != nil {
		return fmt.Errorf("asset %s: token: %w", a.ID, err)
	}
	return nil
}

// checkChallenge checks that a challenge is set only for a signet, and is well formed.
func (c ChainParam) checkChallenge() error {
	const most = 10_000 // maximum size of a script, in bytes
	b, err := hex.DecodeString(c.Challenge)
	signet, _ := address.BitcoinChain(address.Signet)
	switch {
	case c.Challenge == "":
		return nil
	case c.CAIP2 != signet:
		return fmt.Errorf("a challenge is allowed only on a signet (%s)", signet)
	case err != nil || len(b) > most || hex.EncodeToString(b) != c.Challenge:
		return fmt.Errorf("challenge %.40q must be the signetchallenge of the signet's nodes, in lowercase hex", c.Challenge)
	}
	return nil
}

// maxPeriod bounds every period among the parameters, in seconds. It prevents a vote from
// postponing something indefinitely, and keeps sums of times far from overflow.
const maxPeriod = 30 * 86_400

// Validate returns an error for the first parameter that is out of bounds.
func (p Params) Validate() error {
	for _, ms := range []uint64{p.PresenceMillis, p.AttemptMillis, p.FeeMaxAgeMillis} {
		if ms == 0 || ms > maxPeriod*1000 {
			return fmt.Errorf("a period in the parameters is %d ms, but must be between 1 and %d ms", ms, maxPeriod*1000)
		}
	}
	for _, sec := range []uint64{
		p.PriceMaxAge, p.LiquidationAge, p.RoundSeconds, p.ExpirySeconds, p.QueueSeconds, p.BoostSeconds,
		p.LiftSeconds, p.SetSeconds, p.LowerSeconds, p.StepSeconds, p.SocialiseSeconds, p.ProposalSeconds,
		p.AdmitSeconds, p.SeatSeconds, p.ReshareSeconds, p.TrySeconds, p.RollbackSeconds,
	} {
		if sec == 0 || sec > maxPeriod {
			return fmt.Errorf("a period in the parameters is %d s, but must be between 1 and %d s", sec, maxPeriod)
		}
	}
	switch {
	case p.DeviationBps == 0 || p.DeviationBps > BpsScale:
		return fmt.Errorf("the price deviation limit (DeviationBps) is %d bps, but must be between 1 and %d", p.DeviationBps, BpsScale)
	case p.TWAPAlertBps > BpsScale:
		return fmt.Errorf("the price alert threshold (TWAPAlertBps) is %d bps, but must be at most %d", p.TWAPAlertBps, BpsScale)
	case p.FloatDiscountBps > maxFloatDiscountBps:
		return fmt.Errorf("the discount that refills the floats (FloatDiscountBps) is %d bps, but must be at most %d", p.FloatDiscountBps, maxFloatDiscountBps)
	case p.MinCoin > 100_000_000:
		return fmt.Errorf("the minimum coin size (MinCoin) is %d sats, but must be at most 1 BTC", p.MinCoin)
	case p.BlameSeconds < MinBlameSeconds || p.BlameSeconds > MaxBlameSeconds:
		return fmt.Errorf("the blame period (BlameSeconds) is %d s, but must be between %d and %d", p.BlameSeconds, MinBlameSeconds, MaxBlameSeconds)
	case p.SweepMultiple == 0 || p.SweepMultiple > 1000:
		return fmt.Errorf("the sweep multiple (SweepMultiple) is %d, but must be between 1 and 1000", p.SweepMultiple)
	}
	return cmp.Or(p.validatePolicy(), p.validateEscrows(), p.validateCustodians())
}

// maxFloatDiscountBps limits the surcharge on a user's gas to a tenth.
const maxFloatDiscountBps = 500

// Bounds of BlameSeconds. Below ten minutes, a Byzantine member would be back in the signing
// committee after next. A week is enough for operators to vote.
const (
	MinBlameSeconds = 600
	MaxBlameSeconds = 7 * 86_400
)

// Bounds of the policy layer (spec: lending §8.4).
const (
	MinFirstDipSeconds  = 15 // one round
	maxFirstDipSeconds  = 60
	maxRepayGraceSec    = 3_600
	maxLiquidatorSec    = 7 * 86_400
	maxTargetPercent    = 200 // percent of HF 1; a higher target would liquidate sound loans
	maxInsuranceBps     = 10_000
	MaxCoverBps         = 100_000
	maxFreezeDeficitBps = 10_000
)

// validatePolicy checks the bounds of the policy layer's parameters.
func (p Params) validatePolicy() error {
	most := storage.Must(fixed.MulDivFloor(fixed.Wad, fixed.New(maxTargetPercent), fixed.New(100)))
	switch {
	case p.FirstDipSeconds != 0 && p.FirstDipSeconds < MinFirstDipSeconds || p.FirstDipSeconds > maxFirstDipSeconds:
		return fmt.Errorf("the first-dip grace period (FirstDipSeconds) is %d s, but must be 0 or between %d and %d", p.FirstDipSeconds, MinFirstDipSeconds, maxFirstDipSeconds)
	case p.RepayGraceSec > maxRepayGraceSec:
		return fmt.Errorf("the repayment grace period (RepayGraceSec) is %d s, but must be at most %d", p.RepayGraceSec, maxRepayGraceSec)
	case p.OutageGraceSeconds > MaxDelayMillis/1000:
		return fmt.Errorf("the grace period after an outage (OutageGraceSeconds) is %d s, but must be at most %d", p.OutageGraceSeconds, MaxDelayMillis/1000)
	case p.LiquidatorSec > maxLiquidatorSec:
		return fmt.Errorf("the review period for liquidators' payouts (LiquidatorSec) is %d s, but must be at most %d", p.LiquidatorSec, maxLiquidatorSec)
	case p.FreezeDeficitBps > maxFreezeDeficitBps:
		return fmt.Errorf("the deficit that freezes a pool (FreezeDeficitBps) is %d bps, but must be at most %d", p.FreezeDeficitBps, maxFreezeDeficitBps)
	case !p.TargetHF.IsZero() && (p.TargetHF.Less(fixed.Wad) || most.Less(p.TargetHF)):
		return fmt.Errorf("the target health factor (TargetHF) is %s, but must be 0 or between %s and %s", p.TargetHF, fixed.Wad, most)
	case p.InsuranceBps > maxInsuranceBps:
		return fmt.Errorf("the insurance share (InsuranceBps) is %d bps, but must be at most %d", p.InsuranceBps, maxInsuranceBps)
	case p.validGuardians() != nil:
		return p.validGuardians()
	case max(p.TheftCoverBps, p.LossCoverBps) > MaxCoverBps:
		return fmt.Errorf("the required bond coverage is %d bps, but must be at most %d", max(p.TheftCoverBps, p.LossCoverBps), MaxCoverBps)
	case len(p.Insurance) > MaxInsurance:
		return fmt.Errorf("there are %d insurance accounts, but the limit is %d", len(p.Insurance), MaxInsurance)
	}
	for i, id := range p.Insurance {
		if b, err := HexBytes16(id); err != nil || hex.EncodeToString(b[:]) != id || slices.Contains(p.Insurance[:i], id) {
			return fmt.Errorf("insurance account %q must be 32 lowercase hex digits and must appear only once", id)
		}
	}
	return nil
}

// Validate returns an error for the first constraint that a pool's parameters violate.
func (p PoolParam) Validate() error {
	switch {
	case p.LTV > p.LT:
		return fmt.Errorf("the loan-to-value limit (LTV) of %d bps exceeds the liquidation threshold (LT) of %d bps", p.LTV, p.LT)
	case p.LT > BpsScale:
		return fmt.Errorf("the liquidation threshold (LT) is %d bps, but must be at most %d", p.LT, BpsScale)
	case p.Bonus < BpsScale || p.Bonus > 2*BpsScale:
		return fmt.Errorf("the liquidation bonus (Bonus) is %d bps including the repaid amount, but must be between %d and %d", p.Bonus, BpsScale, 2*BpsScale)
	case p.LT*p.Bonus > maxSeizureBps*BpsScale:
		return fmt.Errorf("the liquidation threshold plus its bonus (LT × Bonus) is %d bps, but must be at most %d", p.LT*p.Bonus/BpsScale, maxSeizureBps)
	case p.LiqFee > BpsScale:
		return fmt.Errorf("the liquidation fee (LiqFee) is %d bps, but must be at most %d", p.LiqFee, BpsScale)
	case p.Opt < minOptBps || p.Opt > maxOptBps:
		return fmt.Errorf("the optimal utilization (Opt) is %d bps, but must be between %d and %d", p.Opt, minOptBps, maxOptBps)
	case p.S1 > p.S2:
		return fmt.Errorf("the first rate slope (S1) of %d bps exceeds the second (S2) of %d bps", p.S1, p.S2)
	case p.Base > maxRateBps || p.S2 > maxRateBps || p.Base+p.S1+p.S2 > maxRateBps:
		return fmt.Errorf("the maximum borrow rate (Base + S1 + S2) must be at most %d bps", maxRateBps)
	case p.RF > maxReserveBps:
		return fmt.Errorf("the reserve factor (RF) is %d bps, but must be at most %d", p.RF, maxReserveBps)
	case p.MinSupply.IsZero() || p.MinBorrow.IsZero() || p.MinWithdraw.IsZero():
		return errors.New("the minimum amounts (MinSupply, MinBorrow, MinWithdraw) must be above 0")
	case p.CapHourBps > maxCapBps || p.CapDayBps > maxCapBps:
		return fmt.Errorf("the outflow caps are %d bps per hour and %d bps per day, but must be at most %d", p.CapHourBps, p.CapDayBps, maxCapBps)
	case p.CapDayBps != 0 && p.CapDayBps < p.CapHourBps || !p.CapDay.IsZero() && p.CapDay.Less(p.CapHour):
		return errors.New("the daily outflow cap is below the hourly cap")
	case !p.MinDebt.IsZero() || p.EmodeID != 0:
		return errors.New("the parameters MinDebt and EmodeID are reserved and must be 0")
	}
	return nil
}

// validGuardians checks that there are either no guardians, or a valid set and quorum.
func (p Params) validGuardians() error {
	if len(p.Guardians) == 0 && p.GuardianQuorum == 0 {
		return nil
	}
	return address.CheckGuardians(p.Guardians, p.GuardianQuorum)
}

package ledger

import (
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/payouts"
)

// This file keeps the exported names of package payouts available here. They are documented there.

type (
	SpentFact   = payouts.SpentFact
	UnminedFact = payouts.UnminedFact
	Outcome     = payouts.Outcome
	FinalFact   = payouts.FinalFact
	FeeAbsurd   = payouts.FeeAbsurd
	PlanWait    = payouts.PlanWait
	BitcoinPool = payouts.BitcoinPool
	Descendants = payouts.Descendants
	GasAsk      = payouts.GasAsk
	GasWord     = payouts.GasWord
	GasReport   = payouts.GasReport
	RecentFact  = payouts.RecentFact
	RecentBlock = payouts.RecentBlock
	Drawn       = payouts.Drawn
	Buckets     = payouts.Buckets
	Draw        = payouts.Draw
	Cap         = payouts.Cap
	CapWait     = payouts.CapWait
	WantedCoin  = payouts.WantedCoin
	Pause       = payouts.Pause
	MemberPause = payouts.MemberPause
)

const (
	OutcomePaid       = payouts.OutcomePaid
	OutcomeSelf       = payouts.OutcomeSelf
	OutcomeReverted   = payouts.OutcomeReverted
	OutcomeUnclear    = payouts.OutcomeUnclear
	MaxOpenOutflows   = payouts.MaxOpenOutflows
	MaxAccountOpen    = payouts.MaxAccountOpen
	BoostLimit        = payouts.BoostLimit
	MaxReports        = payouts.MaxReports
	MaxGas            = payouts.MaxGas
	RecentEvery       = payouts.RecentEvery
	OutcomeExpired    = payouts.OutcomeExpired
	DefaultCapHourBps = payouts.DefaultCapHourBps
	DefaultCapDayBps  = payouts.DefaultCapDayBps
	MaxPauseSeconds   = payouts.MaxPauseSeconds
)

func (s *State) Quote(asset, to string, gross fixed.Int) (fee fixed.Int, suggested fixed.Int, code Code) {
	return s.payouts().Quote(asset, to, gross)
}

func (s *State) QuoteGas(asset string, need uint64) (fee fixed.Int, suggested fixed.Int, code Code) {
	return s.payouts().QuoteGas(asset, need)
}

func (s *State) WaitsForPlan(o Outflow) (w PlanWait) { return s.payouts().WaitsForPlan(o) }

func (s *State) FloatWanted(w Watch) bool { return s.payouts().FloatWanted(w) }

func (s *State) WantsDescendants(m MemberID, d Descendants) bool {
	return s.payouts().WantsDescendants(m, d)
}

func (s *State) GasAsks() map[string]GasAsk { return s.payouts().GasAsks() }

func (s *State) WantsGas(m MemberID, of string) bool { return s.payouts().WantsGas(m, of) }

func (s *State) PayoutCall(asset, to string, gross fixed.Int) (GasAsk, bool) {
	return s.payouts().PayoutCall(asset, to, gross)
}

func (s *State) FreeAnchors(chain string) (names []string) { return s.payouts().FreeAnchors(chain) }

func (s *State) Capacities(asset string) (hour fixed.Int, day fixed.Int) {
	return s.payouts().Capacities(asset)
}

func (s *State) CapsLet(o Outflow) bool { return s.payouts().CapsLet(o) }

func (s *State) DrawnBetween(asset string, from, to uint64, account AccountID) (sum fixed.Int) {
	return s.payouts().DrawnBetween(asset, from, to, account)
}

func (s *State) WaitsForCap(o Outflow) (w CapWait, waits bool) { return s.payouts().WaitsForCap(o) }

func (s *State) CapsKept(batch uint64) error { return s.payouts().CapsKept(batch) }

func (s *State) FloatAsset(vault string) (AssetParam, bool) { return s.payouts().FloatAsset(vault) }

func (s *State) Wants(outpoint string) bool { return s.payouts().Wants(outpoint) }

func (s *State) Holds(b Batch) bool { return s.payouts().Holds(b) }

func (s *State) FeeIsAbsurd(chain string, a Attempt, r FeeReport) bool {
	return s.payouts().FeeIsAbsurd(chain, a, r)
}

func (s *State) VerifySpend(batch, k uint64, spends []string, pays []Payment) error {
	return s.payouts().VerifySpend(batch, k, spends, pays)
}

func (s *State) SweepsPending() bool { return s.payouts().SweepsPending() }

func (s *State) SweepLeast(address, asset string) (fixed.Int, Code) {
	return s.payouts().SweepLeast(address, asset)
}

func (s *State) SweepLacksFloat(at, asset string) (native string, have fixed.Int, need fixed.Int, short bool) {
	return s.payouts().SweepLacksFloat(at, asset)
}

func (s *State) DepositFee(at, asset string) (fixed.Int, Code) {
	return s.payouts().DepositFee(at, asset)
}

func (s *State) NativeReceived(addr string, height uint64, balance fixed.Int) (fixed.Int, NativeWord) {
	return s.payouts().NativeReceived(addr, height, balance)
}

func (s *State) PausedBy() (by MemberID, until uint64, paused bool) { return s.payouts().PausedBy() }

func (s *State) Stopped() string { return s.payouts().Stopped() }

func (s *State) Uncontrolled(to address.CAIP10) string { return s.payouts().Uncontrolled(to) }

func (s *State) TooSmallToClaim(id, asset string) bool { return s.payouts().TooSmallToClaim(id, asset) }

func (s *State) Ours(c Check) func(outpoint string) bool { return s.payouts().Ours(c) }

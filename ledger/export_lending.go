package ledger

import (
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/lending"
)

// This file keeps the exported names of package lending available here. They are documented there.

type (
	Pool              = lending.Pool
	Suspended         = lending.Suspended
	Health            = lending.Health
	Impairment        = lending.Impairment
	BadDebt           = lending.BadDebt
	LiquidationRecord = lending.LiquidationRecord
	LegRecord         = lending.LegRecord
	Seizure           = lending.Seizure
	ReversalDebt      = lending.ReversalDebt
	PositionView      = lending.PositionView
	HealthView        = lending.HealthView
	MarketView        = lending.MarketView
	RequestLimit      = lending.RequestLimit
	Bond              = lending.Bond
	Dip               = lending.Dip
	AtRisk            = lending.AtRisk
	SeenRepay         = lending.SeenRepay
	RepaySeenFact     = lending.RepaySeenFact
	Reinstatable      = lending.Reinstatable
	Offer             = lending.Offer
	OfferFill         = lending.OfferFill
	OfferView         = lending.OfferView
	Rounds            = lending.Rounds
	Reported          = lending.Reported
	PastRound         = lending.PastRound
	RefusalRecord     = lending.RefusalRecord
	DelayReason       = lending.DelayReason
	Delay             = lending.Delay
)

const (
	EventLiquidated      = lending.EventLiquidated
	EventLiquidates      = lending.EventLiquidates
	EventWrittenOff      = lending.EventWrittenOff
	EventReinstated      = lending.EventReinstated
	EventSuspenseApplied = lending.EventSuspenseApplied
	EventOfferPlaced     = lending.EventOfferPlaced
	EventOfferEnded      = lending.EventOfferEnded
	MaxAccountOffers     = lending.MaxAccountOffers
	MaxOffers            = lending.MaxOffers
	MaxOfferSeconds      = lending.MaxOfferSeconds
	EventOfferFilled     = lending.EventOfferFilled
	MinPartialFillUSD    = lending.MinPartialFillUSD
	EventRefused         = lending.EventRefused
	DelayDeposit         = lending.DelayDeposit
	DelayOutage          = lending.DelayOutage
)

var (
	ErrExplained = lending.ErrExplained
)

func ParseLiquidation(note string) (LiquidationRecord, error) { return lending.ParseLiquidation(note) }

func ExplainLiquidation(r LiquidationRecord) (Seizure, error) { return lending.ExplainLiquidation(r) }

func (s *State) Health(id AccountID) (Health, Code) { return s.lending().Health(id) }

func (s *State) PositionOf(id AccountID) ([]PositionView, HealthView) {
	return s.lending().PositionOf(id)
}

func (s *State) MaxBorrow(id, pool string) fixed.Int { return s.lending().MaxBorrow(id, pool) }

func (s *State) MaxWithdraw(id, pool string) fixed.Int { return s.lending().MaxWithdraw(id, pool) }

func (s *State) FullRepay(id, pool string, secondsAhead uint64) (fixed.Int, Code) {
	return s.lending().FullRepay(id, pool, secondsAhead)
}

func (s *State) Market(pool string) (MarketView, Code) { return s.lending().Market(pool) }

func DisplayHF(hf *fixed.Int) string { return lending.DisplayHF(hf) }

func (s *State) MaxRepayFromSupply(id, pool string) fixed.Int {
	return s.lending().MaxRepayFromSupply(id, pool)
}

func (s *State) BondID(m MemberID, pool string) AccountID { return s.lending().BondID(m, pool) }

func (s *State) CoverBps() uint64 { return s.lending().CoverBps() }

func (s *State) AtRisk(after AccountID, limit int) []AtRisk { return s.lending().AtRisk(after, limit) }

func (s *State) Pledged(id, pool string) bool { return s.lending().Pledged(id, pool) }

func ParseOfferFill(note string) (OfferFill, error) { return lending.ParseOfferFill(note) }

func (s *State) OffersOf(id AccountID) (list []OfferView) { return s.lending().OffersOf(id) }

func (s *State) FillableOffers(cursor string, limit int) (list []OfferView, next string) {
	return s.lending().FillableOffers(cursor, limit)
}

func (s *State) Suspected(p Price) bool { return s.lending().Suspected(p) }

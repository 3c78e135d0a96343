package committee

import (
	"github.com/coffer-network/coffer/ledger/internal/batches"
	"github.com/coffer-network/coffer/ledger/internal/core"
	"github.com/coffer-network/coffer/ledger/internal/storage"
)

// State is the committee's part of the ledger's state. The fields are described in ledger.State.
type State struct {
	core.Env
	Host Host

	Head       core.Hash
	Raw        uint64
	Seats      *storage.Table[string, core.Seat]
	Tips       *storage.Table[string, core.ChainTip]
	Tally      *storage.Table[string, Tally]
	Batches    *storage.Table[uint64, batches.Batch]
	NextBatch  *uint64
	Keys       *storage.Table[string, Key]
	Epochs     []core.Epoch
	Opening    **Opening
	Next       **NextEpoch
	Flips      []core.Certificate
	Changes    *[]SeatChange
	Quarantine *storage.Table[string, uint64]
	Infos      *storage.Table[uint64, EpochInfo]
	LastEpoch  *uint64
	Wiped      *storage.Table[string, []core.MemberID]
	Dropped    *[]Dropped
	Blamed     *storage.Table[string, Culprit]
	Live       *storage.Table[uint64, uint64]
	PlannedAt  *uint64
	Children   *storage.Table[uint64, []batches.DescendantWord]
}

// Host is what the committee needs from the rest of the ledger.
type Host interface {
	// LacksBond reports whether the theft cover needs a larger external bond from the new member of an epoch.
	LacksBond(next core.Epoch, newcomer core.MemberID) bool
}

// Execution is a log entry that is being applied to a State.
type Execution struct {
	core.Emitter
	State *State
}

package committee

import (
	"github.com/coffer-network/coffer/ledger/internal/batches"
	"github.com/coffer-network/coffer/ledger/internal/core"
	"github.com/coffer-network/coffer/ledger/internal/storage"
)

// State is the committee's part of the ledger's state. The fields are described in ledger.State.
type State struct {
	core.Env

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

// Execution is a log entry that is being applied to a State.
type Execution struct {
	core.Emitter
	State *State
}

package custody

import (
	"github.com/coffer-network/coffer/ledger/internal/committee"
	"github.com/coffer-network/coffer/ledger/internal/core"
	"github.com/coffer-network/coffer/ledger/internal/storage"
)

// State is custody's part of the ledger's state. The fields are described in ledger.State.
type State struct {
	core.Env

	Tips         *storage.Table[string, core.ChainTip]
	Inflows      *Inflows
	Watched      *Watches
	Coins        *Coins
	Senders      *Senders
	OutflowsHalt *string
	Keys         *storage.Table[string, committee.Key]
	Recent       *storage.Table[string, string]
	Solvency     *storage.Table[string, Solvency]
	Moves        *storage.Table[string, Move]
	CoinsIn      *uint64
	HaltedChains *[]ChainHalt
	Panics       *Panics
	VaultKeys    *map[string][]string
	Tombstones   *storage.Tombstones
}

// Execution is a log entry that is being applied to a State.
type Execution struct {
	core.Emitter
	State *State
}

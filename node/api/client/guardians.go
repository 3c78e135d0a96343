package client

import (
	"time"

	"github.com/coffer-network/coffer/ledger/escrow"
)

// GuardianWatch reports whether the guardians of bonds, or those of escrows, are watching.
type GuardianWatch struct {
	Watching  bool           `json:"watching" doc:"True if a quorum has reported snapshots that are less than a day old. Where the cover depends on bonds under former guardians, they must form the quorum of those too. Escrow guardians need only heartbeats of that age."`
	Quorum    uint64         `json:"quorum" doc:"The number of guardians that must be watching."`
	Guardians []GuardianSeen `json:"guardians" doc:"The present guardians, each with their last heartbeat."`
}

// GuardianSeen is a guardian's last heartbeat.
type GuardianSeen struct {
	Key      string     `json:"key" doc:"The guardian's x-only public key, in hex."`
	Seen     *time.Time `json:"seen,omitempty" doc:"The time of the last heartbeat. Absent if there was none."`
	Snapshot *time.Time `json:"snapshot,omitempty" doc:"The ledger time of the guardian's snapshot. Absent if they have reported none."`
}

// Heartbeat is the body of POST /v1/guardians/heartbeats.
type Heartbeat struct {
	Guardian       string           `json:"guardian" pattern:"^[0-9a-f]{64}$" doc:"The guardian's x-only public key, in hex."`
	Watcher        string           `json:"watcher" pattern:"^[0-9a-f]{64}$" doc:"The x-only public key that signs the guardian's heartbeats, in hex."`
	Delegation     escrow.Signature `json:"delegation" doc:"The guardian's BIP-340 signature of the watcher key, in hex."`
	Millis         uint64           `json:"millis" doc:"The sender's clock, in Unix milliseconds."`
	Root           string           `json:"root" doc:"The state root of the guardian's snapshot in hex, or 64 zeros if they have none."`
	SnapshotMillis uint64           `json:"snapshotMillis" doc:"The ledger time of that snapshot in Unix milliseconds, or 0."`
	Signature      escrow.Signature `json:"signature" doc:"The watcher key's BIP-340 signature of the heartbeat, in hex."`
}

// HeartbeatReceipt has the guardian's last heartbeat in the ledger.
type HeartbeatReceipt struct {
	Meta
	GuardianSeen
}

// CoverChange is the effect of a proposal on the theft cover, with the current bonds, supply and prices.
type CoverChange struct {
	NowBps   uint64 `json:"nowBps" doc:"The current theft cover, in basis points."`
	AfterBps uint64 `json:"afterBps" doc:"The theft cover after the change, with the current bonds, supply and prices."`
	Suspends bool   `json:"suspendsDeposits" doc:"True if that is below the cover limit, so that new deposits would be suspended."`
}

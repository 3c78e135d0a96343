package lending

import "github.com/coffer-network/coffer/ledger/internal/core"

// QueuedPayouts finds the open payouts of accounts. It reads the queue and the batches at most once.
type QueuedPayouts struct {
	ByAccount map[core.AccountID][]uint64
	Batched   map[core.AccountID][]uint64 // the payouts of open and held batches
	Unswept   map[core.AccountID]bool     // see hidesEther
}

// From protocol version 3 on, an unhealthy account is not liquidated while Coffer holds coins of that
// account that would make it healthy, or while it has had no chance to send any (spec: lending §8.5).
//
// Coins that can be applied to the loan are applied as soon as it needs them (rescue.go). Only
// coins that cannot be applied yet delay a liquidation: deposits that wait for a sweep or for
// finality, coins that are set aside in a pool that is paused or has no reliable price, and payouts
// that cannot be refunded until their cancellation is final.

// DelayReason is the reason why the liquidation of an unhealthy account has to wait.
type DelayReason string

// The values of DelayReason.
const (
	DelayDeposit DelayReason = "deposit" // coins that Coffer holds would make the account healthy
	DelayPayout  DelayReason = "payout"  // so would those coins and the refund of its planned payouts, which are not mined
	DelayOutage  DelayReason = "outage"  // the grace period of an outage, a halt or a pool's pause
)

// Delay is the record of the delays that a loan has had.
type Delay struct {
	UsedMillis uint64      `cbor:"1,keyasint"` // the part of MaxDelayMillis that was used before Since
	Since      uint64      `cbor:"2,keyasint"` // start of the uncounted delay, ms; 0 if none is accruing
	Reason     DelayReason `cbor:"3,keyasint"` // at the last evaluation; empty if it was not delayed
	PledgedAt  uint64      `cbor:"4,keyasint"` // ledger time, ms: deposits attested by then have protected the loan
	EtherUntil uint64      `cbor:"5,keyasint"` // ledger time, ms, by which ether that was hidden (hidesEther) is counted
}

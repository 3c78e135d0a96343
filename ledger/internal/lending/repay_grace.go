package lending

import (
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/core"
)

// SeenRepay is a repayment that a quorum has seen with at least one confirmation, but that is not credited
// yet. It never changes the debt or the health factor. While its grace window is open, it exempts its amount
// of the debt from liquidation (spec: lending §8.4). Params.RepayGraceSec enables this, but is deprecated
// and has no effect in practice, because no node sends a RepaySeenFact.
type SeenRepay struct {
	Asset  string    `cbor:"1,keyasint"`
	Amount fixed.Int `cbor:"2,keyasint"` // base units
	Until  uint64    `cbor:"3,keyasint"` // ledger time when the window closes, ms
}

// RepaySeenFact attests that a transaction with at least one confirmation pays a repay address. It
// names no block, so a repayment that moves to another block opens no second window.
type RepaySeenFact struct {
	Chain   string    `cbor:"1,keyasint"`
	ID      string    `cbor:"2,keyasint"` // as in InflowFact
	Address string    `cbor:"3,keyasint"`
	Asset   string    `cbor:"4,keyasint"`
	Amount  fixed.Int `cbor:"5,keyasint"` // base units
}

// Limits on the grace windows, so that many small repayments cannot create a long list that every liquidation scans.
const (
	MaxSeen          = 10_000
	MaxSeenOfAccount = 8
	SeenKeptMillis   = 86_400_000 // how long an ID is kept after its window, so that it opens only one
)

func SeenKey(id core.AccountID, inflow string) string { return id + "/" + inflow }

// SeenRepayments returns an account's windows, open or remembered.
func (s *State) SeenRepayments(id core.AccountID) (windows []SeenRepay) {
	prefix := SeenKey(id, "")
	for key, w := range s.Seen.From(prefix) {
		if len(key) < len(prefix) || key[:len(prefix)] != prefix {
			break
		}
		windows = append(windows, w)
	}
	return windows
}

// OnTheWay returns how much of an account's debt in a pool is protected by open grace windows.
func (s *State) OnTheWay(id core.AccountID, pool string) fixed.Int {
	var sum fixed.Int
	if s.Params.RepayGraceSec == 0 {
		return sum
	}
	for _, w := range s.SeenRepayments(id) {
		if w.Asset != pool || w.Until <= s.Millis {
			continue
		}
		var err error
		if sum, err = fixed.Add(sum, w.Amount); err != nil {
			return fixed.Max
		}
	}
	return sum
}

// ForgetSeen drops the windows that closed a day ago.
func (s *State) ForgetSeen() {
	for _, key := range s.Seen.Keys() {
		if s.Seen.At(key).Until+SeenKeptMillis < s.Millis {
			s.Seen.Delete(key)
		}
	}
}

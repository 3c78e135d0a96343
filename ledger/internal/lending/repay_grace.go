package lending

import (
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/core"
)

// SeenRepay is a repayment that a quorum saw with at least one confirmation and
// that is not credited yet. It is evidence, not money: it never changes debt or
// HF. While its window is open its amount of the debt is not liquidated (spec:
// lending §8.4, repay grace; off unless Params.RepayGraceSec).
type SeenRepay struct {
	Asset  string    `cbor:"1,keyasint"`
	Amount fixed.Int `cbor:"2,keyasint"` // base units
	Until  uint64    `cbor:"3,keyasint"` // ledger time when the window closes, ms
}

// RepaySeenFact says that a transaction with at least one confirmation pays a
// repay address of ours. No block is named: a coin that moves to another block
// is the same repayment, and opens no second window.
type RepaySeenFact struct {
	Chain   string    `cbor:"1,keyasint"`
	ID      string    `cbor:"2,keyasint"` // as InflowFact's
	Address string    `cbor:"3,keyasint"`
	Asset   string    `cbor:"4,keyasint"`
	Amount  fixed.Int `cbor:"5,keyasint"` // base units
}

// Limits of open windows: repayments sent in many small parts must not make a
// list that every liquidation walks.
const (
	MaxSeen          = 10_000
	MaxSeenOfAccount = 8
	SeenKeptMillis   = 86_400_000 // an id is remembered for a day after its window, so that it opens one only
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

// OnTheWay is what open windows protect of an account's debt in a pool.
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

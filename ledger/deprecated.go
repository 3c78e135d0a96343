package ledger

import (
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/internal/core"
)

// Custody reports whether the ledger holds a Bitcoin output as unspent.
//
// Deprecated: Look the output up in s.Coins, and compare its State with CoinSpent.
func (s *State) Custody(outpoint string) bool {
	coin, ok := s.Coins.Get(outpoint)
	return ok && coin.State != CoinSpent
}

// IntentChecks lists the signatures of a request. It returns nil for a text that is not a
// request to this cluster.
//
// Deprecated: Use SignatureChecks.
func (s *State) IntentChecks(in *Intent) []SignatureCheck {
	r, _ := s.Read(in.Text) // A malformed text leaves r without a command.
	return s.intentChecks(r, in)
}

// RefusalNumbers returns the limit for which a command was rejected, and the value found.
//
// Deprecated: Use Refusal.
func (s *State) RefusalNumbers(c *address.Command, code Code) (limit, found string) {
	refusal := s.Refusal(Request{Command: c, grammar: s.Grammar(), account: core.Hex16(c.Account)}, code)
	return refusal.Limit, refusal.Found
}

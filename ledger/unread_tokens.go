package ledger

import (
	"slices"
	"strings"

	"github.com/coffer-network/coffer/ledger/address"
)

// malformedUnread reports whether FeeReport.Unread is anything but a sorted list of tokens that can fail on their own.
func (s *State) malformedUnread(r FeeReport) bool {
	if r.Unread == "" {
		return false
	}
	previous := ""
	for id := range strings.SplitSeq(r.Unread, " ") {
		if a, _ := s.Asset(id); a.Token == "" || a.Chain != r.Chain || id <= previous {
			return true
		}
		previous = id
	}
	return !s.Has(AssetSequences) || !address.FamilyOf(r.Chain).TokenLedgers
}

// noteUnreadTokens begins a grace period for each token of a report that too few members can read to attest a deposit.
// The chain's fee rate stays fresh meanwhile, so noteOutages does not notice it.
func (s *State) noteUnreadTokens(r FeeReport) {
	for token := range strings.FieldsSeq(r.Unread) {
		reads := func(other FeeReport) bool {
			return other.Chain == r.Chain && s.Millis-other.Millis <= s.Params.FeeMaxAgeMillis && !slices.Contains(strings.Fields(other.Unread), token)
		}
		readers := 0
		for _, m := range s.Epoch().Members {
			if slices.ContainsFunc(s.Seats.at(m.ID.String()).Fees, reads) {
				readers++
			}
		}
		if readers < s.Epoch().Q() {
			s.extendGrace(token)
		}
	}
}

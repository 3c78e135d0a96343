package ledger

import (
	"bytes"
	"crypto/ed25519"
	"slices"
	"strconv"

	"github.com/coffer-network/coffer/ledger/internal/core"
)

// Feature is a named change of the ledger's results, which applies from a protocol version on.
type Feature = core.Feature

// The features that callers outside the ledger ask for. internal/core/version.go lists all of them.
const (
	Rekey        = core.Rekey        // key rotation
	ICDelegation = core.ICDelegation // requests that are signed with a delegation of Internet Identity
	SettleVote   = core.SettleVote   // the vote that deducts what guardians have paid
	CapFloors    = core.CapFloors    // floors of the outflow caps, and no refund for waiting for a cap
	CoverLimit   = core.CoverLimit   // the theft cover limit bounds every claim

	SinglePayment = core.SinglePayment // attested conflicts, and the votes that record a lost history's payouts
)

// Has reports whether the protocol version in force has a feature.
func (s *State) Has(f Feature) bool { return s.Version >= f.Since() }

// RulesChange puts newer rules in force, or calls that off while it waits.
type RulesChange struct {
	Cluster Hash   `cbor:"1,keyasint"`
	Epoch   uint64 `cbor:"2,keyasint"` // in force when it is decided
	From    uint64 `cbor:"3,keyasint"` // rules in force then
	To      uint64 `cbor:"4,keyasint"`
	Off     bool   `cbor:"5,keyasint"`
	Text    string `cbor:"6,keyasint"` // for the public: why
}

// RulesVote is a member's yes. It holds for as long as his node may know that
// everybody's program is ready, and is then signed anew.
type RulesVote struct {
	Member MemberID `cbor:"1,keyasint"`
	Until  uint64   `cbor:"2,keyasint"` // ledger time, ms
	Sig    [64]byte `cbor:"3,keyasint"`
}

// RulesVoteMillis is how long a RulesVote holds.
const RulesVoteMillis = 120_000

// RulesDecision is the one command about a change of rules: it carries the votes
// of Q members, or it is MALFORMED, as any is to 6dae4d2.
//
// Why not a proposal: the first one in the log would fork every node that does not
// know it, before anybody could say whether all do.
type RulesDecision struct {
	Change RulesChange `cbor:"1,keyasint"`
	Votes  []RulesVote `cbor:"2,keyasint"` // sorted by member
}

// RulesWait is a change of rules that was decided and is not in force.
type RulesWait struct {
	To      uint64 `cbor:"1,keyasint"`
	Text    string `cbor:"2,keyasint"`
	Decided uint64 `cbor:"3,keyasint"` // ledger time, ms
	Due     uint64 `cbor:"4,keyasint"` // in force at the first command from then on that finds no epoch on its way
}

const rulesDomain = "coffer/rules/1"

func (c RulesChange) signed(until uint64) []byte { return Marshal([]any{c, until}) }

// Vote signs c with a member's identity key.
func (c RulesChange) Vote(key ed25519.PrivateKey, until uint64) RulesVote {
	return RulesVote{Member: MemberID(key.Public().(ed25519.PublicKey)), Until: until, Sig: Sign(key, rulesDomain, c.signed(until))}
}

// TakesVote reports whether v counts for c now.
func (s *State) TakesVote(c RulesChange, v RulesVote) bool {
	return s.Epoch().Has(v.Member) && !s.Quarantined(v.Member) && v.Until >= s.Millis && v.Until <= s.Millis+2*RulesVoteMillis &&
		v.Until > s.RulesOff &&
		v.Member.Verify(rulesDomain, c.signed(v.Until), v.Sig)
}

// MayChangeRules reports whether c can be decided now, votes apart.
func (s *State) MayChangeRules(c RulesChange) bool {
	switch {
	case c.Cluster != s.Cluster || c.Epoch != s.Epoch().Number || c.From != s.Version || !core.PublicText(c.Text):
		return false
	case c.Off:
		return s.NewRules != nil && c.To == s.NewRules.To
	}
	return s.NewRules == nil && c.To > s.Version
}

// Decides reports whether d changes the rules, or calls that off.
func (s *State) Decides(d *RulesDecision) bool {
	if !s.MayChangeRules(d.Change) || len(d.Votes) < s.Epoch().Q() || len(d.Votes) > s.Epoch().N() {
		return false
	}
	for i, v := range d.Votes {
		if i > 0 && slices.Compare(d.Votes[i-1].Member[:], v.Member[:]) >= 0 || !s.TakesVote(d.Change, v) {
			return false
		}
	}
	return true
}

// decisionPrefix begins every Command that is a RulesDecision: a map of one pair,
// whose key is 3, and in it one of two, whose first key is 1.
const decisionPrefix = "\xa1\x03\xa2\x01"

// MayDecideRules reports, at the price of a search, whether commands encoded together
// may hold a RulesDecision.
func MayDecideRules(txs []byte) bool { return bytes.Contains(txs, []byte(decisionPrefix)) }

// NewRulesIn returns the version that raw would put in force if it carries the
// votes it needs; 0: it is another command.
func NewRulesIn(raw []byte) uint64 {
	if d := DecisionIn(raw); d != nil {
		return d.Change.To
	}
	return 0
}

// DecisionIn decodes a command that would put new rules in force. It returns nil for any other
// command, including one that calls a change off. The votes are not checked.
func DecisionIn(raw []byte) *RulesDecision {
	if len(raw) < len(decisionPrefix) || string(raw[:len(decisionPrefix)]) != decisionPrefix || len(raw) > MaxCommand {
		return nil
	}
	var c Command
	if Unmarshal(raw, &c) != nil || c.Rules.Change.Off {
		return nil
	}
	return c.Rules
}

// VotedBy reports whether d carries valid votes of Q members of e, none of which has expired at
// ledger time millis. State.Decides requires this and more, so a decision that fails here is
// rejected at that time and at every later one. It stops at the first invalid signature.
func (d *RulesDecision) VotedBy(e Epoch, millis uint64) bool {
	if d.Change.Epoch != e.Number || len(d.Votes) < e.Q() {
		return false
	}
	for i, v := range d.Votes {
		if i > 0 && slices.Compare(d.Votes[i-1].Member[:], v.Member[:]) >= 0 || !e.Has(v.Member) || v.Until < millis {
			return false
		}
	}
	return !slices.ContainsFunc(d.Votes, func(v RulesVote) bool {
		return !v.Member.Verify(rulesDomain, d.Change.signed(v.Until), v.Sig)
	})
}

// Beyond is a *RulesError if raw, were it executed next, puts rules in force that
// this program does not know.
func (s *State) Beyond(raw []byte) error {
	if to := NewRulesIn(raw); to <= NewestRules {
		return nil
	}
	var c Command
	if Unmarshal(raw, &c) != nil || !s.Decides(c.Rules) {
		return nil
	}
	return &RulesError{Needs: c.Rules.Change.To}
}

// Needs is the newest version that was ever decided here: who does not know it
// cannot replay the log, even if it was called off.
func (s *State) Needs() uint64 { return max(s.Version, s.RulesSeen) }

func (x *execution) decideRules(d *RulesDecision) Code {
	s := x.s
	if !s.Decides(d) {
		return Malformed
	}
	e := Event{Amount: strconv.FormatUint(d.Change.To, 10), Note: d.Change.Text}
	if d.Change.Off {
		s.NewRules, e.Name = nil, "rules-called-off"
		for _, v := range d.Votes { // nor may who kept the old votes bring them again
			s.RulesOff = max(s.RulesOff, v.Until)
		}
		s.RulesOff = max(s.RulesOff, s.Millis+RulesVoteMillis)
	} else {
		s.NewRules = &RulesWait{To: d.Change.To, Text: d.Change.Text, Decided: s.Millis, Due: s.Millis + s.Params.SetSeconds*1000}
		s.RulesSeen, e.Name = max(s.RulesSeen, d.Change.To), "rules-decided"
	}
	x.emit(e)
	return OK
}

// renew puts decided rules in force at the end of a command, which was still
// judged by the old ones, and reports whether it did.
func (x *execution) renew() bool {
	s := x.s
	if s.NewRules == nil || s.Millis < s.NewRules.Due || s.Next != nil || s.Opening != nil {
		return false
	}
	from := s.Version
	s.Version, s.NewRules = s.NewRules.To, nil
	x.emit(Event{Name: "rules", Amount: strconv.FormatUint(s.Version, 10)})
	x.convertFrom(from)
	return true
}

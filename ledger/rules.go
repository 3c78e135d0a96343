package ledger

import (
	"bytes"
	"crypto/ed25519"
	"errors"
	"slices"
	"strconv"

	"github.com/coffer-network/coffer/ledger/internal/core"
)

// Feature is a named change of the ledger's results, which applies from a protocol version on.
type Feature = core.Feature

// Features that this package and its tests name often. internal/core/version.go lists all of them.
const (
	Rekey               = core.Rekey               // key rotation
	ICDelegation        = core.ICDelegation        // requests that are signed with a delegation of Internet Identity
	CoverLimit          = core.CoverLimit          // the theft cover limit bounds every claim
	ApproximateBalances = core.ApproximateBalances // members may attest BalanceFact.Approximate
)

// Has reports whether the protocol version in force has a feature.
func (s *State) Has(f Feature) bool { return s.Version >= f.Since() }

// RulesChange upgrades the protocol version, or with Off cancels a pending upgrade.
type RulesChange struct {
	Cluster Hash   `cbor:"1,keyasint"`
	Epoch   uint64 `cbor:"2,keyasint"` // the epoch in force when it is decided
	From    uint64 `cbor:"3,keyasint"` // the protocol version at that time
	To      uint64 `cbor:"4,keyasint"`
	Off     bool   `cbor:"5,keyasint"`
	Text    string `cbor:"6,keyasint"` // the public reason
}

// firstMigrationTarget is the first protocol version that a migration can reach. Earlier releases refuse to vote
// for it, so no stored log changes its meaning.
const firstMigrationTarget = 7

// migrates reports whether an upgrade skips a version. No release operates under both of its versions, so ledger time
// stands still before it. It therefore takes effect with its own log entry, and nothing that ends with ledger time or
// needs a worker can delay it: a pending or canceled upgrade, a quarantine, a key generation or a resharing.
func migrates(from, to uint64) bool { return to >= firstMigrationTarget && to > from+1 }

func (c RulesChange) migrates() bool { return !c.Off && migrates(c.From, c.To) }

// NeedsMigration reports whether this release can only replay the state, until the cluster migrates to NewestRules.
// A release operates under its newest protocol version and the one before.
func (s *State) NeedsMigration() bool { return migrates(s.Version, NewestRules) }

// TryMigration migrates a copy of the state, converts all its accounts, and returns the first defect of the result.
func (s *State) TryMigration() error {
	x := dryRun(s)
	x.s.NewRules, x.s.RulesSeen = &RulesWait{To: NewestRules}, NewestRules
	x.renew()
	for x.s.Converting != nil && len(x.panics) == 0 {
		x.task("convert", (*execution).convertAccounts)
	}
	if len(x.panics) > 0 {
		return errors.New(x.panics[0])
	}
	x.s.Accounts.rw.Fold()
	return x.s.Check()
}

// RulesVote is a member's vote for a RulesChange. It expires quickly and is then signed again, because a
// node knows only for a short time that all members run a release that supports the version.
type RulesVote struct {
	Member MemberID `cbor:"1,keyasint"`
	Until  uint64   `cbor:"2,keyasint"` // ledger time, ms
	Sig    [64]byte `cbor:"3,keyasint"`
}

// RulesVoteMillis is how long a RulesVote is valid.
const RulesVoteMillis = 120_000

// RulesDecision is the only log entry about a protocol upgrade. Unless it carries the votes of Q
// members it is MALFORMED, which is also how release 6dae4d2 treats every such entry.
//
// It is not a proposal, because the first such proposal in the log would fork every node that does
// not support it, before anybody could confirm that all do.
type RulesDecision struct {
	Change RulesChange `cbor:"1,keyasint"`
	Votes  []RulesVote `cbor:"2,keyasint"` // sorted by member
}

// RulesWait is a protocol upgrade that is decided but not in force yet.
type RulesWait struct {
	To      uint64 `cbor:"1,keyasint"`
	Text    string `cbor:"2,keyasint"`
	Decided uint64 `cbor:"3,keyasint"` // ledger time, ms
	Due     uint64 `cbor:"4,keyasint"` // ledger time from which it takes effect, once no epoch is being prepared
}

const rulesDomain = "coffer/rules/1"

func (c RulesChange) signed(until uint64) []byte { return Marshal([]any{c, until}) }

// Vote signs c with a member's identity key.
func (c RulesChange) Vote(key ed25519.PrivateKey, until uint64) RulesVote {
	return RulesVote{Member: MemberID(key.Public().(ed25519.PublicKey)), Until: until, Sig: Sign(key, rulesDomain, c.signed(until))}
}

// TakesVote reports whether v counts for c now.
func (s *State) TakesVote(c RulesChange, v RulesVote) bool {
	return s.Epoch().Has(v.Member) && v.Until >= s.Millis && v.Until <= s.Millis+2*RulesVoteMillis &&
		(c.migrates() || !s.Quarantined(v.Member) && v.Until > s.RulesOff) &&
		v.Member.Verify(rulesDomain, c.signed(v.Until), v.Sig)
}

// MayChangeRules reports whether c can be decided now, given enough votes.
func (s *State) MayChangeRules(c RulesChange) bool {
	switch {
	case c.Cluster != s.Cluster || c.Epoch != s.Epoch().Number || c.From != s.Version || !core.PublicText(c.Text):
		return false
	case c.Off:
		return s.NewRules != nil && c.To == s.NewRules.To
	}
	return c.migrates() || s.NewRules == nil && c.To > s.Version
}

// Decides reports whether d is a valid decision to upgrade, or to cancel an upgrade.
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

// decisionPrefix begins the CBOR of every Command that is a RulesDecision: a map with the single
// key 3, whose value is a map of two entries with the first key 1.
const decisionPrefix = "\xa1\x03\xa2\x01"

// MayDecideRules reports whether a sequence of encoded log entries may contain a RulesDecision. It
// only searches the bytes, so it can have false positives.
func MayDecideRules(txs []byte) bool { return bytes.Contains(txs, []byte(decisionPrefix)) }

// NewRulesIn returns the protocol version that a log entry would put in force if its votes are
// valid, or 0 for any other entry.
func NewRulesIn(raw []byte) uint64 {
	if d := DecisionIn(raw); d != nil {
		return d.Change.To
	}
	return 0
}

// DecisionIn decodes a log entry that decides a protocol upgrade. It returns nil for any other
// entry, including one that cancels an upgrade. The votes are not checked.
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

// Beyond returns a *RulesError if raw, as the next log entry, would decide a protocol version that
// this program does not support.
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

// Needs returns the newest protocol version that the cluster has ever decided. A program that does
// not support it cannot replay the log, even if the upgrade was cancelled.
func (s *State) Needs() uint64 { return max(s.Version, s.RulesSeen) }

func (x *execution) decideRules(d *RulesDecision) Code {
	s := x.s
	if !s.Decides(d) {
		return Malformed
	}
	e := Event{Amount: strconv.FormatUint(d.Change.To, 10), Note: d.Change.Text}
	if d.Change.Off {
		s.NewRules, e.Name = nil, "rules-called-off"
		for _, v := range d.Votes { // The votes for the cancelled upgrade must not be replayed.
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

// renew activates a due protocol upgrade at the end of a log entry, which still ran under the old
// version. It reports whether it did.
func (x *execution) renew() bool {
	s := x.s
	if s.NewRules == nil {
		return false
	}
	if waits := s.Millis < s.NewRules.Due || s.Next != nil || s.Opening != nil; waits && !migrates(s.Version, s.NewRules.To) {
		return false
	}
	from := s.Version
	s.Version, s.NewRules = s.NewRules.To, nil
	x.emit(Event{Name: "rules", Amount: strconv.FormatUint(s.Version, 10)})
	x.convertFrom(from)
	return true
}

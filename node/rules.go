package node

import (
	"cmp"
	"context"
	"crypto/ed25519"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/coffer-network/coffer/consensus"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/api"
	"github.com/coffer-network/coffer/node/api/client"
	"github.com/coffer-network/coffer/node/internal/upgrade"
	"github.com/coffer-network/coffer/node/internal/worker"
	"github.com/coffer-network/coffer/node/p2p"
)

// Votes on a protocol version are collected by gossip and not in the log, because older releases must be able to
// read the log until Q members have decided (ledger/rules.go).
//
// A node votes for the newest version by itself: for a migration at once (migration.go), and otherwise when the cluster
// is ready (package upgrade). An operator's vote is stored, and waits only until every node supports the version. A vote
// is signed again every minute. A node that holds Q votes submits them as one log entry.

const (
	// gossipRules is the gossip kind of a rulesWord.
	gossipRules byte = 16

	rulesEvery     = 2 * time.Second
	rulesSignAgain = ledger.RulesVoteMillis / 2 // ms of ledger time
	keptRulesYes   = "rules-yes"
)

// rulesYes is an operator's stored vote. The zero value means no vote.
type rulesYes struct {
	To   uint64 `cbor:"1,keyasint"`
	Off  bool   `cbor:"2,keyasint"` // cancel the approved change that is pending
	Text string `cbor:"3,keyasint"`
}

// rulesWord is a member's signed vote, as it is sent to the peers.
type rulesWord struct {
	Change ledger.RulesChange `cbor:"1,keyasint"`
	Vote   ledger.RulesVote   `cbor:"2,keyasint"`
}

// rulesPoll holds this node's state in a vote on the protocol version.
type rulesPoll struct {
	*member
	rulesNeeds
	readiness *upgrade.Readiness
	migration migrationCheck // only the goroutine of run uses it

	mu       sync.Mutex
	yes      rulesYes                      // this node's operator's vote
	words    map[ledger.MemberID]rulesWord // the newest vote of each member
	obstacle string                        // the last result of the migration check
}

// rulesNeeds are the parts of a node that a rulesPoll uses.
type rulesNeeds struct {
	key       ed25519.PrivateKey
	keys      notes
	peers     worker.Gossiper
	peer      func(ledger.MemberID) upgrade.Peer
	clock     func() time.Time
	consensus func() consensus.Status
	submit    func(ctx context.Context, command []byte) (api.Outcome, error)
}

// notes is a store that survives a restart.
type notes interface {
	Get(name string) ([]byte, error)
	Put(name string, value []byte) error
}

func newRulesPoll(m *member, needs rulesNeeds) (*rulesPoll, error) {
	readiness, err := upgrade.Open(upgrade.Config{Self: m.self, Release: ThisRelease().agent(), Store: needs.keys, Peer: needs.peer, Clock: needs.clock})
	if err != nil {
		return nil, err
	}
	r := &rulesPoll{member: m, rulesNeeds: needs, readiness: readiness, words: map[ledger.MemberID]rulesWord{}, obstacle: "this node is starting"}
	b, err := needs.keys.Get(keptRulesYes)
	if err == nil && len(b) > 0 {
		err = ledger.Unmarshal(b, &r.yes)
	}
	if err != nil {
		return nil, fmt.Errorf("read the vote on the protocol version: %w", err)
	}
	return r, nil
}

// setYes stores the operator's vote, which must survive the restart of an upgrade.
func (r *rulesPoll) setYes(y rulesYes) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if err := r.keys.Put(keptRulesYes, ledger.Marshal(y)); err != nil {
		return err
	}
	r.yes = y
	delete(r.words, r.self)
	return nil
}

// hear replaces another member's vote. Anything but a valid vote withdraws it.
func (r *rulesPoll) hear(from p2p.ID, body []byte) {
	var w rulesWord
	m := ledger.MemberID(from)
	valid := ledger.Unmarshal(body, &w) == nil && w.Vote.Member == m && w.counts(r.View())
	r.mu.Lock()
	defer r.mu.Unlock()
	if delete(r.words, m); valid {
		r.words[m] = w
	}
}

// run periodically sends this member's vote, and submits a change for which Q members have voted.
func (r *rulesPoll) run(ctx context.Context) {
	tick := time.NewTicker(rulesEvery)
	defer tick.Stop()
	for worker.Wait(ctx, tick.C) {
		if v := r.View(); v.NeedsMigration() && v.Epoch().Has(r.self) {
			r.checkMigration(v)
		} else {
			r.migration = migrationCheck{} // This frees the state of the last trial.
		}
		r.say()
		d := r.decision(r.View())
		if d == nil {
			continue
		}
		if _, err := r.submit(ctx, ledger.Marshal(ledger.Command{Rules: d})); err != nil && !errors.Is(err, api.ErrUnknown) {
			r.log.Info("the protocol version change has not been added to the log yet", slog.Any("err", err))
		}
	}
}

// checkMigration decides whether this node votes for the migration of v. It can take seconds.
func (r *rulesPoll) checkMigration(v *ledger.State) {
	obstacle := r.migration.obstacle(v, r.consensus())
	r.mu.Lock()
	defer r.mu.Unlock()
	if obstacle != r.obstacle {
		r.log.Info(awaitsMigration(v), slog.String("state", cmp.Or(obstacle, "this node votes for the migration")))
	}
	r.obstacle = obstacle
}

// say tells the peers whether this member is ready for a new version, and how it votes now.
func (r *rulesPoll) say() {
	v := r.View()
	if v.Version == ledger.NewestRules || !v.Epoch().Has(r.self) {
		return
	}
	r.mu.Lock()
	voted := r.yes.To == ledger.NewestRules && !r.yes.Off
	r.mu.Unlock()
	announcement, err := r.readiness.Announce(v, voted)
	var word []byte // An empty one withdraws this member's last vote, which would be valid for two more minutes.
	if w, ok := r.vote(v); ok {
		word = ledger.Marshal(w)
	}
	if err = errors.Join(err, r.peers.Broadcast(upgrade.GossipKind, announcement), r.peers.Broadcast(gossipRules, word)); err != nil {
		r.log.Warn("cannot take part in the vote on the protocol version", slog.Any("err", err))
	}
}

// intent returns the vote that this member would cast, and whether it is due. The caller holds r.mu.
func (r *rulesPoll) intent(v *ledger.State) (y rulesYes, due bool) {
	automatic := rulesYes{To: ledger.NewestRules}
	automatic.Text = automatic.defaultText()
	switch {
	case v.NeedsMigration(): // A stored vote for an older version would begin a notice that never ends.
		return automatic, r.obstacle == ""
	case v.MayChangeRules(r.yes.change(v)):
		return r.yes, r.yes.Off || !r.readiness.Wait(v).Unsupported
	}
	return automatic, len(r.readiness.Wait(v).Reasons) == 0
}

// vote returns this member's signed vote if one is due, and signs it again when half of its lifetime has passed.
func (r *rulesPoll) vote(v *ledger.State) (w rulesWord, ok bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	y, due := r.intent(v)
	c := y.change(v)
	if !due || !v.MayChangeRules(c) {
		delete(r.words, r.self)
		return w, false
	}
	// The signatures cover the reason. Operators who gave different ones before they heard of each other all fall back
	// to the default, which a faulty member cannot prevent, as it could a choice among the reasons.
	if slices.ContainsFunc(r.reasons(v, y), func(text string) bool { return text != y.Text }) {
		c.Text = y.defaultText()
	}
	w, said := r.words[r.self]
	if !said || w.Change != c || w.Vote.Until < v.Millis+rulesSignAgain {
		w = rulesWord{c, c.Vote(r.key, v.Millis+ledger.RulesVoteMillis)}
		r.words[r.self] = w
	}
	return w, true
}

func (y rulesYes) change(v *ledger.State) ledger.RulesChange {
	return ledger.RulesChange{Cluster: v.Cluster, Epoch: v.Epoch().Number, From: v.Version, To: y.To, Off: y.Off, Text: y.Text}
}

func (y rulesYes) defaultText() string {
	if y.Off {
		return fmt.Sprintf("cancel the upgrade to protocol version %d", y.To)
	}
	return fmt.Sprintf("upgrade to protocol version %d", y.To)
}

func (w rulesWord) counts(v *ledger.State) bool {
	return w.Change.To == ledger.NewestRules && v.MayChangeRules(w.Change) && v.TakesVote(w.Change, w.Vote)
}

// reasons returns the sorted reasons of the other members' valid votes for the same change. The caller holds r.mu.
func (r *rulesPoll) reasons(v *ledger.State, y rulesYes) (texts []string) {
	for m, w := range r.words {
		if m != r.self && w.Change.Off == y.Off && w.counts(v) {
			texts = append(texts, w.Change.Text)
		}
	}
	slices.Sort(texts)
	return texts
}

// decision returns a change for which Q members have voted, or nil.
func (r *rulesPoll) decision(v *ledger.State) *ledger.RulesDecision {
	r.mu.Lock()
	defer r.mu.Unlock()
	votes := map[ledger.RulesChange][]ledger.RulesVote{}
	for m, w := range r.words {
		if !w.counts(v) {
			delete(r.words, m)
			continue
		}
		votes[w.Change] = append(votes[w.Change], w.Vote)
	}
	for c, vs := range votes {
		if len(vs) >= v.Epoch().Q() {
			slices.SortFunc(vs, func(a, b ledger.RulesVote) int { return slices.Compare(a.Member[:], b.Member[:]) })
			return &ledger.RulesDecision{Change: c, Votes: vs}
		}
	}
	return nil
}

// take records the operator's vote for or against a protocol version. Every vote against is also a hold, so that the
// upgrade is not decided again automatically. A vote for it lifts this member's hold.
func (r *rulesPoll) take(in client.RulesWord) error {
	v := r.View()
	switch {
	case in.To > ledger.NewestRules:
		return fmt.Errorf("this node's release supports protocol versions up to %d: install a release that supports version %d", ledger.NewestRules, in.To)
	case v.NeedsMigration():
		return fmt.Errorf("%s, which needs no vote and cannot be held: see coffer status", awaitsMigration(v))
	case in.To <= v.Version:
		return fmt.Errorf("protocol version %d is active, so a vote on version %d has no effect", v.Version, in.To)
	case !v.Epoch().Has(r.self):
		return errors.New("this node is not a member, and only members can vote")
	}
	next := rulesYes{To: in.To, Off: !in.Yes, Text: in.Text}
	r.mu.Lock()
	if reasons := r.reasons(v, next); len(reasons) > 0 { // As with other proposals, the earlier reason stands.
		next.Text = reasons[0]
	}
	r.mu.Unlock()
	next.Text = cmp.Or(next.Text, next.defaultText())
	switch decided := v.NewRules != nil; {
	case !decided && !in.Yes: // There is nothing to cancel.
		next = rulesYes{}
	case decided && in.Yes: // This replaces the operator's vote to cancel.
		next.Text = next.defaultText()
	case !v.MayChangeRules(next.change(v)):
		return errors.New("the reason must be one line of at most 280 bytes")
	}
	if err := r.readiness.Hold(!in.Yes); err != nil {
		return err
	}
	if err := r.setYes(next); err != nil {
		return err
	}
	r.say()
	return nil
}

// outlook returns what an undecided upgrade is waiting for, and when it would take effect if nobody must act first.
func (r *rulesPoll) outlook(v *ledger.State) (waiting []string, expected *time.Time) {
	switch {
	case v.Version == ledger.NewestRules || !v.Epoch().Has(r.self):
		return nil, nil
	case v.NeedsMigration():
		r.mu.Lock()
		defer r.mu.Unlock()
		return []string{cmp.Or(r.obstacle, fmt.Sprintf("%d members must run this release: the cluster then migrates at once, without notice or rollback", v.Epoch().Q()))}, nil
	case v.NewRules != nil:
		return nil, nil
	}
	w := r.readiness.Wait(v)
	if len(w.Reasons) == 0 {
		w.Reasons = []string{fmt.Sprintf("%d members must cast their votes, as this node has", v.Epoch().Q())}
	}
	if w.Until.IsZero() {
		return w.Reasons, nil
	}
	return w.Reasons, new(w.Until.Add(upgrade.Notice(v)).UTC().Truncate(time.Second))
}

// undecidedFor returns how long this node has run a release whose newest protocol version is not decided yet, or 0.
func (r *rulesPoll) undecidedFor(v *ledger.State) time.Duration {
	if v.Version == ledger.NewestRules || v.NewRules != nil && v.NewRules.To == ledger.NewestRules || !v.Epoch().Has(r.self) {
		return 0
	}
	return r.readiness.Ran()
}

// said returns the votes that this node knows of, including its operator's while that is withheld.
func (r *rulesPoll) said(v *ledger.State) []client.RulesVote {
	r.mu.Lock()
	defer r.mu.Unlock()
	out := []client.RulesVote{}
	for m, w := range r.words {
		if w.counts(v) {
			out = append(out, client.RulesVote{By: r.name(m), To: w.Change.To, Off: w.Change.Off, Text: w.Change.Text, Counts: true})
		}
	}
	if y := r.yes; !v.NeedsMigration() && v.MayChangeRules(y.change(v)) && !slices.ContainsFunc(out, func(o client.RulesVote) bool { return o.By == r.cfg.Name }) {
		out = append(out, client.RulesVote{By: r.cfg.Name, To: y.To, Off: y.Off, Text: y.Text})
	}
	slices.SortFunc(out, func(a, b client.RulesVote) int { return cmp.Compare(a.By, b.By) })
	return out
}

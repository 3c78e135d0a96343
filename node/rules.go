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

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/api"
	"github.com/coffer-network/coffer/node/api/client"
	"github.com/coffer-network/coffer/node/internal/worker"
	"github.com/coffer-network/coffer/node/p2p"
)

// Votes on a protocol version are collected by gossip and not in the log, because older releases must be able to
// read the log until Q members have decided (ledger/rules.go).
//
// A node stores its operator's vote. It sends the vote, signed again every minute, while every node that receives
// the log supports the new version. A node that holds Q votes submits them as one log entry.

const (
	// gossipRules is the gossip kind of a rulesWord. Release 6dae4d2 drops it.
	gossipRules byte = 16

	rulesEvery     = 5 * time.Second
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
	key      ed25519.PrivateKey
	keys     notes
	peers    worker.Gossiper
	programs programs
	submit   func(ctx context.Context, command []byte) (api.Outcome, error)

	mu    sync.Mutex
	yes   rulesYes                      // this node's operator's vote
	words map[ledger.MemberID]rulesWord // the newest vote of each member
}

// notes is a store that survives a restart.
type notes interface {
	Get(name string) ([]byte, error)
	Put(name string, value []byte) error
}

func newRulesPoll(m *member, key ed25519.PrivateKey, keys notes, peers worker.Gossiper, programs programs, submit func(context.Context, []byte) (api.Outcome, error)) (*rulesPoll, error) {
	r := &rulesPoll{member: m, key: key, keys: keys, peers: peers, programs: programs, submit: submit, words: map[ledger.MemberID]rulesWord{}}
	b, err := keys.Get(keptRulesYes)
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

// hear records another member's vote, if it is valid.
func (r *rulesPoll) hear(from p2p.ID, body []byte) {
	var w rulesWord
	m, v := ledger.MemberID(from), r.View()
	if ledger.Unmarshal(body, &w) != nil || w.Vote.Member != m || !v.MayChangeRules(w.Change) || !v.TakesVote(w.Change, w.Vote) {
		r.log.Debug("rejected a peer's vote on the protocol version", slog.String("peer", r.name(m)))
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.words[m] = w
}

// run periodically sends the operator's vote, and submits a change for which Q members have voted.
func (r *rulesPoll) run(ctx context.Context) {
	tick := time.NewTicker(rulesEvery)
	defer tick.Stop()
	for worker.Wait(ctx, tick.C) {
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

// say sends the operator's vote to the peers, if it is valid now.
func (r *rulesPoll) say() {
	w, ok := r.vote(r.View())
	if !ok {
		return
	}
	if err := r.peers.Broadcast(gossipRules, ledger.Marshal(w)); err != nil {
		r.log.Warn("cannot send the vote on the protocol version", slog.Any("err", err))
	}
}

// vote returns this member's signed vote, and signs it again when half of its lifetime has passed. A vote for a new
// version is withheld until all nodes support that version.
func (r *rulesPoll) vote(v *ledger.State) (w rulesWord, ok bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	y := r.yes
	c := y.change(v)
	if y.To == 0 || !v.Epoch().Has(r.self) || !v.MayChangeRules(c) {
		return w, false
	}
	if !y.Off && len(r.unready(v, y.To)) > 0 {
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
		return fmt.Sprintf("rules version %d is called off", y.To)
	}
	return fmt.Sprintf("rules version %d", y.To)
}

// reasons returns the sorted reasons of the other members' valid votes for the same change. The caller holds r.mu.
func (r *rulesPoll) reasons(v *ledger.State, y rulesYes) (texts []string) {
	for m, w := range r.words {
		if m != r.self && w.Change.To == y.To && w.Change.Off == y.Off && v.MayChangeRules(w.Change) && v.TakesVote(w.Change, w.Vote) {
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
		if !v.MayChangeRules(w.Change) || !v.TakesVote(w.Change, w.Vote) {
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

// unready returns the nodes that receive the log and are not known to support protocol version to.
func (r *rulesPoll) unready(v *ledger.State, to uint64) (out []client.Program) {
	for _, p := range r.programs.all(v) {
		if p.Rules < to {
			out = append(out, p)
		}
	}
	return out
}

// take records the operator's vote for or against a protocol version.
func (r *rulesPoll) take(in client.RulesWord) error {
	v := r.View()
	r.mu.Lock()
	y := r.yes
	waiting := v.NewRules != nil && v.NewRules.To == in.To
	next := rulesYes{To: in.To, Off: !in.Yes, Text: in.Text}
	if reasons := r.reasons(v, next); len(reasons) > 0 { // As with other proposals, the earlier reason stands.
		next.Text = reasons[0]
	}
	r.mu.Unlock()
	next.Text = cmp.Or(next.Text, next.defaultText())
	switch {
	case in.To > ledger.NewestRules:
		return fmt.Errorf("this node's release supports protocol versions up to %d: install a release that supports version %d", ledger.NewestRules, in.To)
	case !v.Epoch().Has(r.self):
		return errors.New("this node is not a member, and only members can vote")
	case in.Yes && waiting:
		return fmt.Errorf("protocol version %d has already been approved and takes effect at %s", in.To, time.UnixMilli(int64(v.NewRules.Due)).UTC().Format(time.RFC3339))
	case !in.Yes && !waiting && y.To == in.To:
		next = rulesYes{} // the operator withdraws their vote
	case !v.MayChangeRules(next.change(v)):
		return fmt.Errorf("protocol version %d is active, %s", v.Version, waits(v))
	}
	if err := r.setYes(next); err != nil {
		return err
	}
	r.say()
	return nil
}

func waits(v *ledger.State) string {
	if v.NewRules == nil {
		return "and no newer version has been approved"
	}
	return fmt.Sprintf("and version %d has been approved", v.NewRules.To)
}

// said returns the votes that this node knows of, including its operator's while that is withheld.
func (r *rulesPoll) said(v *ledger.State) []client.RulesVote {
	r.mu.Lock()
	defer r.mu.Unlock()
	out := []client.RulesVote{}
	for m, w := range r.words {
		if v.MayChangeRules(w.Change) && v.TakesVote(w.Change, w.Vote) {
			out = append(out, client.RulesVote{By: r.name(m), To: w.Change.To, Off: w.Change.Off, Text: w.Change.Text, Counts: true})
		}
	}
	if y := r.yes; y.To != 0 && v.MayChangeRules(y.change(v)) && !slices.ContainsFunc(out, func(o client.RulesVote) bool { return o.By == r.cfg.Name }) {
		out = append(out, client.RulesVote{By: r.cfg.Name, To: y.To, Off: y.Off, Text: y.Text})
	}
	slices.SortFunc(out, func(a, b client.RulesVote) int { return cmp.Compare(a.By, b.By) })
	return out
}

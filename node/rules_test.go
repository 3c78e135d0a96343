package node

import (
	"fmt"
	"strings"
	"testing"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/api/client"
	"github.com/coffer-network/coffer/node/config"
	"github.com/coffer-network/coffer/node/internal/worker/workertest"
	"github.com/coffer-network/coffer/node/p2p"
)

// hall connects the members of a cluster for the gossip of their operators' votes.
type hall struct {
	polls []*rulesPoll
	old   bool // the last member runs the previous release
}

func (h *hall) Agent(m p2p.ID) (string, bool) {
	r := Release{Version: Version, Rules: ledger.NewestRules}
	if last := h.polls[len(h.polls)-1]; h.old && ledger.MemberID(m) == last.self {
		r.Rules = ledger.NewestRules - 1
	}
	return r.agent(), true
}

type speaker struct {
	h    *hall
	self ledger.MemberID
}

func (s speaker) Broadcast(_ byte, body []byte) error {
	for _, p := range s.h.polls {
		if p.self != s.self {
			p.hear(p2p.ID(s.self), body)
		}
	}
	return nil
}

// Votes on a protocol version wait until every node supports it, survive a restart, and become one log entry as
// soon as Q of them agree. No member can vote in another's name.
func TestOperatorsDecideOnRules(t *testing.T) {
	c := running(t, func(g *ledger.Genesis) { g.Version = ledger.FirstRules })
	a := &app{state: c.s, changed: make(chan struct{})}
	a.publish()
	h := &hall{old: true}
	open := func(i int, keys workertest.Notes) *rulesPoll {
		t.Helper()
		self := idOf(c.keys[i])
		p, err := newRulesPoll(&member{self: self, app: a, log: quietLog, cfg: config.Config{Name: c.s.Epoch().Members[c.s.Epoch().Seat(self)].Name}},
			c.keys[i], keys, speaker{h, self}, programs{self, h}, nil)
		if err != nil {
			t.Fatal(err)
		}
		return p
	}
	first := workertest.Notes{}
	for i := range c.keys {
		keys := workertest.Notes{}
		if i == 0 {
			keys = first
		}
		h.polls = append(h.polls, open(i, keys))
	}
	last := h.polls[3]
	yes := client.RulesWord{To: ledger.NewestRules, Yes: true}
	for _, p := range h.polls[:3] {
		if err := p.take(yes); err != nil {
			t.Fatal(err)
		}
	}
	if said := h.polls[0].said(c.s); last.decision(c.s) != nil || len(last.said(c.s)) != 0 || len(said) != 1 || said[0].Counts {
		t.Errorf("while a program does not know them: %v is said, %v waits", last.said(c.s), said)
	}

	h.old = false
	h.polls[0] = open(0, first) // as after a restart
	for _, p := range h.polls[:2] {
		p.say()
	}
	w, ok := h.polls[0].vote(c.s)
	if !ok {
		t.Fatal("its operator's word is forgotten over a restart")
	}
	h.polls[1].hear(p2p.ID(last.self), ledger.Marshal(w))
	if d := last.decision(c.s); d != nil || len(last.said(c.s)) != 2 || len(h.polls[1].said(c.s)) != 2 {
		t.Errorf("two of four, or one in another's name, decide: %v, %v", d, h.polls[1].said(c.s))
	}
	h.polls[2].say()
	if d := last.decision(c.s); d == nil || !c.s.Decides(d) {
		t.Errorf("what three say is no decision: %+v", d)
	}

	if err := h.polls[0].take(client.RulesWord{To: ledger.NewestRules}); err != nil {
		t.Fatal(err)
	}
	if _, ok := h.polls[0].vote(c.s); ok {
		t.Error("a yes that was taken back is said")
	}
	for want, in := range map[string]client.RulesWord{
		"install a release": {To: ledger.NewestRules + 1, Yes: true},
		"no newer version":  {To: ledger.FirstRules, Yes: true},
	} {
		if err := last.take(in); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%+v: %v, want %q", in, err, want)
		}
	}
}

// A faulty member's reason must not split the votes either.
func TestRulesVotesWithDifferentReasonsAddUp(t *testing.T) {
	for name, test := range map[string]struct {
		unheard bool // The votes are cast while a node runs the previous release, so they are not sent yet.
		want    string
	}{"one after another": {false, "reason 0"}, "unaware of each other": {true, fmt.Sprint("rules version ", ledger.NewestRules)}} {
		c := running(t, func(g *ledger.Genesis) { g.Version = ledger.FirstRules })
		a := &app{state: c.s, changed: make(chan struct{})}
		a.publish()
		h := &hall{old: test.unheard}
		for _, key := range c.keys {
			self := idOf(key)
			p, err := newRulesPoll(&member{self: self, app: a, log: quietLog}, key, workertest.Notes{}, speaker{h, self}, programs{self, h}, nil)
			if err != nil {
				t.Fatal(err)
			}
			h.polls = append(h.polls, p)
		}
		for i, p := range h.polls[:3] {
			if err := p.take(client.RulesWord{To: ledger.NewestRules, Yes: true, Text: fmt.Sprint("reason ", i)}); err != nil {
				t.Fatal(err)
			}
		}
		h.old = false
		for range 2 {
			for i, p := range h.polls[:3] {
				if test.unheard { // The fourth member agrees with everybody.
					change := rulesYes{To: ledger.NewestRules, Text: fmt.Sprint("reason ", i)}.change(c.s)
					p.hear(p2p.ID(idOf(c.keys[3])), ledger.Marshal(rulesWord{change, change.Vote(c.keys[3], c.s.Millis+ledger.RulesVoteMillis)}))
				}
				p.say()
			}
		}
		if d := h.polls[0].decision(c.s); d == nil || !c.s.Decides(d) || d.Change.Text != test.want {
			t.Errorf("%s: %+v", name, d)
		}
	}
}

package notify

import (
	"strings"
	"testing"
	"time"

	"github.com/coffer-network/coffer/node/api/client"
)

func TestAThresholdCutIsReportedOnce(t *testing.T) {
	const day, safe, unsafe = 24 * time.Hour, "1400000000000000000", "750000000000000000"
	s := newScene(t)
	last := s.now.Add(30 * day)
	cut := func(target uint64, last time.Time, factor string) *client.HealthAfterCuts {
		return &client.HealthAfterCuts{Cuts: []client.ThresholdCut{{Pool: "btc", Target: target, NextStep: s.now.Add(day), LastStep: last}}, HealthFactor: &factor}
	}
	// The last node never reports a cut.
	poll := func(what string, cuts *client.HealthAfterCuts, want int) (messages []Message) {
		t.Helper()
		for i, reported := range []*client.HealthAfterCuts{cuts, cuts, nil} {
			node, health := s.nodes[i], &client.Health{HealthFactor: new("2000000000000000000"), AfterCuts: reported}
			answer := snapshot{s.Nodes[node].Height + 1, pools(false), map[string]*client.Health{account: health}, nil, nil, true}
			messages = append(messages, s.polled(node, answer, s.now)...)
		}
		s.review(s.now)
		if s.now = s.now.Add(day); len(messages) != want {
			t.Fatalf("%s: %+v", what, messages)
		}
		return messages
	}
	const text = "BTC to 45.5% in steps from 2027-01-16 08:00 UTC to 2027-02-14 08:00 UTC.\nAt current prices, your health factor would then be 1.40."
	if m := poll("it passes", cut(4550, last, safe), 1)[0]; m.Urgent || !strings.Contains(m.Text, text) {
		t.Errorf("%+v", m)
	}
	for i := range 10 {
		poll("a step", cut(4550, last.Add(time.Duration(i)*time.Hour), safe), 0)
		s.restart()
		s.review(s.now)
	}
	if m := poll("it becomes dangerous", cut(4550, last, unsafe), 1)[0]; !m.Urgent {
		t.Errorf("%+v", m)
	}
	poll("the price rises", cut(4550, last, safe), 0)
	poll("the price falls again", cut(4550, last, unsafe), 0)
	poll("it ends earlier than reported", cut(4550, last.Add(-day), unsafe), 1)
	poll("another target", cut(4000, last, unsafe), 1)
	poll("it is canceled", nil, 0)
	poll("it passes again", cut(4000, last, unsafe), 1)
}

func TestOneNodeCannotHideTheStartOfACut(t *testing.T) {
	const day = 24 * time.Hour
	s := newScene(t)
	first, last := s.now.Add(7*day), s.now.Add(41*day)
	poll := func(node string, next time.Time, factor string) []Message {
		cuts := &client.HealthAfterCuts{Cuts: []client.ThresholdCut{{Pool: "btc", Target: 4500, NextStep: next, LastStep: last}}, HealthFactor: &factor}
		health := &client.Health{HealthFactor: new("1600000000000000000"), AfterCuts: cuts}
		return s.polled(node, snapshot{s.Nodes[node].Height + 1, pools(false), map[string]*client.Health{account: health}, nil, nil, true}, s.now)
	}
	lie := poll(s.nodes[0], last, "990000000000000000")
	if len(poll(s.nodes[1], first, "900000000000000000"))+len(poll(s.nodes[2], first, "900000000000000000")) == 0 {
		t.Errorf("the steps begin at %s, but the only message is: %s", first, lie[0].Text)
	}
}

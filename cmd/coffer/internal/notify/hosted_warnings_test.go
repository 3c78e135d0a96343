package notify

import (
	"fmt"
	"net/http"
	"net/textproto"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/coffer-network/coffer/node/api"
	"github.com/coffer-network/coffer/node/api/client"
)

func (s *scene) emptyGroup() *group {
	g := &group{usage: map[string]map[string]usage{}}
	g.tracker, s.now = s.tracker, time.Now()
	g.unwatch(account)
	return g
}

// reportAt is a node's report of a health factor in hundredths.
func reportAt(hundredths int) []report {
	wad := fmt.Sprint(hundredths, strings.Repeat("0", 16))
	return []report{{"a", &client.Account{Health: client.Health{HealthFactor: &wad}}, pools(false)}}
}

func TestHostedDueWarningIsRepeatedAfterResubscribing(t *testing.T) {
	g, reports := newScene(t).emptyGroup(), reportAt(200)
	reports[0].account.Escrow = &client.Escrow{Phase: client.EscrowActive, DueHeight: 1_000}
	for range 2 {
		contains(t, fmt.Sprint(g.currentWarnings(account, reports)), "due within about a week")
		g.unwatch(account)
	}
}

func TestHostedFormerSubscribersDoNotUseUpWarnings(t *testing.T) {
	s := newScene(t)
	g := s.emptyGroup()
	for range messagesPerHour + 1 {
		contains(t, fmt.Sprint(g.currentWarnings(account, reportAt(110))), "below 1.2")
		g.unwatch(account)
	}
	g.currentWarnings(account, reportAt(130))
	s.run(time.Minute, [3]int{110, down, down}, "health factor below 1.2")
}

// Just above a level, the tracker does not report another fall below it.
func TestHostedSubscriberLearnsOfAWarningThatStillApplies(t *testing.T) {
	s := newScene(t)
	g := s.emptyGroup()
	g.currentWarnings(account, reportAt(149))
	s.run(time.Minute, [3]int{151, 151, 151})
	warnings := g.currentWarnings(account, reportAt(151))
	s.run(time.Minute, [3]int{125, 125, 125})
	contains(t, fmt.Sprint(warnings), "below 1.5")
}

func TestHostedLoanIsNotClosedByANodeThatIsCatchingUp(t *testing.T) {
	b, earlier, bot := newBorrower(t), newBorrower(t), newBotAPI(t)
	id := b.fund(b.open(25_000))
	current, lagging := api.New(b.Cluster, api.Config{History: b.History()}), api.New(earlier.Cluster, api.Config{History: earlier.History()})
	var behind atomic.Bool
	var polls atomic.Int64
	node := httpServer(t, func(w http.ResponseWriter, r *http.Request) {
		if !behind.Load() {
			current.ServeHTTP(w, r)
			return
		}
		if r.URL.Path == "/v1/pools" {
			polls.Add(1)
		}
		lagging.ServeHTTP(w, r)
	})
	s := newService(t, bot.Destination, 1, must(client.New(node.URL, nil)))
	contains(t, bot.start(t, chatA, id), "warnings are on")
	s.awaitHealth(`"queued":0`)
	bot.awaitConfirmed(t)
	s.stop()
	s.watchClosed = time.Nanosecond
	behind.Store(true)
	s.start()
	until(t, func() bool { return polls.Load() > 10 })
	behind.Store(false)
	b.bitcoinAt(45_000)
	contains(t, receive(t, bot.chat(chatA)), "below 1.5\n")
}

// Mail servers also report their own faults, and those of the sender, in the reply to RCPT.
func TestHostedRecipientIsBlamedOnlyForItsOwnFailures(t *testing.T) {
	for reply, want := range map[textproto.Error]bool{
		{Code: 550, Msg: "5.1.1 unknown user"}:          true,
		{Code: 450, Msg: "4.1.2 unknown domain"}:        true,
		{Code: 552, Msg: "5.2.2 full mailbox"}:          true,
		{Code: 550, Msg: "unknown user"}:                true,
		{Code: 554, Msg: "5.7.1 no relaying"}:           false,
		{Code: 550, Msg: "5.4.5 over the daily quota"}:  false,
		{Code: 450, Msg: "4.1.8 unknown sender domain"}: false,
		{Code: 452, Msg: "4.3.1 full disk"}:             false,
		{Code: 421, Msg: "shutting down"}:               false,
		{Code: 530, Msg: "log in first"}:                false,
	} {
		if failureOf(recipientError{&reply}).recipient != want {
			t.Errorf("%v: the recipient is blamed: %t", &reply, !want)
		}
	}
}

func TestHostedStalePriceConcernsOnlyItsLoans(t *testing.T) {
	s, wad := newScene(t), "2000000000000000000"
	g, prices, accounts := s.emptyGroup(), pools(false), map[string]*client.Health{}
	g.group, g.StateFile, s.Subscriptions = g, t.TempDir()+"/state", map[string]*subscription{}
	for _, pool := range []string{"btc", "eth"} { // Each names a loan and its subscription too.
		g.watch(pool)
		s.Subscriptions[pool] = &subscription{Account: pool}
		accounts[pool] = &client.Health{HealthFactor: &wad, Positions: []client.Position{{Pool: pool, Supplied: "1", Owed: "0"}}}
	}
	run := func(d time.Duration, answering []string, want string) {
		t.Helper()
		for end := s.now.Add(d); s.now.Before(end); s.now = s.now.Add(pollEvery) {
			for _, node := range answering {
				s.Nodes[node].streamed = s.now
				s.polled(node, snapshot{s.Nodes[node].Height + 1, prices, accounts, nil, nil, true}, s.now)
			}
			g.review(s.now)
		}
		got := map[string]string{}
		for name, box := range s.Outbox {
			for _, q := range box {
				got[name] += q.Kind
			}
		}
		if clear(s.Outbox); fmt.Sprint(got) != "map["+want+"]" {
			t.Errorf("with the nodes %v: %v, want %s", answering, got, want)
		}
	}
	run(time.Minute, s.nodes, "")
	run(time.Hour, s.nodes, "eth:nodes")
	run(time.Hour, nil, "btc:nodes")
	run(time.Hour, s.nodes[:1], "btc:nodes-recovered")
	prices["eth"] = prices["btc"]
	run(time.Hour, s.nodes, "eth:nodes-recovered")
}

func TestHostedSenderOutageDoesNotCountAgainstARecipient(t *testing.T) {
	bot, g := newBotAPI(t), newScene(t).emptyGroup()
	h := newHost(t.Context(), HostConfig{Senders: []Destination{bot.Destination}, Failed: func(error) {}})
	s := &subscription{recipient: recipient{byTelegram, chatA}, Account: account, stop: func() {}}
	g.tracker.Subscriptions = map[string]*subscription{"s": s}
	for i, status := range []int{http.StatusBadGateway, http.StatusBadRequest, http.StatusBadRequest} {
		bot.fail(chatA, status)
		err := h.sendTo(t.Context(), g, "s", s, warning)
		if ended := len(g.tracker.Subscriptions) == 0; ended != (i == 2) {
			t.Fatalf("after attempt %d (%v), the subscription has ended: %t", i, err, ended)
		}
		s.FailingSince = s.FailingSince.Add(-deadAfter - time.Hour)
		h.channels[byTelegram].send(t.Context(), chatB, warning)
	}
}

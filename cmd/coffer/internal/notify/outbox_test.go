package notify

import (
	"context"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/coffer-network/coffer/internal/background"
)

// The state file is one of release 0.3.0, in which a rejected notice blocked a warning.
func TestARejectedEmailDoesNotBlockAWarning(t *testing.T) {
	file := filepath.Join(t.TempDir(), "state")
	stored := `{"nodes":{},"accounts":{},"seen":{},"outbox":{"destination 1 (smtp)":[{"kind":"offer-filled","title":"old notice","text":"text"},` +
		`{"kind":"health","title":"new warning","text":"text","urgent":true}],"destination 2 (ntfy)":[{"kind":"health","title":"orphan","text":"text"}]}}`
	if err := os.WriteFile(file, []byte(stored), 0o600); err != nil {
		t.Fatal(err)
	}
	accepted, failures := make(chan string, 10), make(chan string, 100)
	warned := false
	d := mailServer{password: hush, atQuit: "hang up", verdict: func(body string) string {
		if warned = warned || strings.Contains(body, "new warning"); !warned {
			return "554 rejected as spam"
		}
		accepted <- body
		return "250 queued"
	}}.start(t, "")
	done := make(chan error, 1)
	stop := background.Go(t, func(ctx context.Context) {
		done <- Run(ctx, Config{Destinations: []Destination{d}, StateFile: file, Failed: func(err error) { failures <- err.Error() }})
	})
	contains(t, receive(t, accepted), "Subject: new warning\n")
	contains(t, receive(t, accepted), "Subject: old notice (delayed)\n")
	contains(t, receive(t, failures), `"orphan" was not delivered`)
	contains(t, receive(t, failures), "554", `"old notice" will be retried`)
	stop()
	if err := receive(t, done); err != nil {
		t.Error(err)
	}
}

// outboxOf takes titles, of which those that end in "!" are urgent.
func outboxOf(titles string) (o outbox) {
	for title := range strings.FieldsSeq(titles) {
		o.add(Message{Title: title, Urgent: strings.HasSuffix(title, "!")})
	}
	return o
}

// round makes the attempts between two pauses, and returns their titles.
func (o *outbox) round(now time.Time, accepts func(title string) bool) string {
	var failed []*queued
	var titles []string
	for q := o.next(failed); q != nil; q = o.next(failed) {
		if titles = append(titles, q.Title); accepts(q.Title) {
			o.delivered(q, now)
			continue
		}
		o.failed(q, now)
		failed = append(failed, q)
	}
	return strings.Join(titles, " ")
}

func TestOrderOfAttempts(t *testing.T) {
	up, down := func(string) bool { return true }, func(string) bool { return false }
	now := time.Now()
	rejectsX := func(title string) bool { return title[0] != 'x' }
	check := func(what, got, want string) {
		t.Helper()
		if got != want {
			t.Errorf("%s: %q, want %q", what, got, want)
		}
	}
	o := outboxOf("a b! c d! e f!")
	check("an outage begins", o.round(now, down), "a b! d! f! c")
	check("it continues", o.round(now, down), "a b! e")
	check("it ends", o.round(now, up), "a b! c d! e f!")

	o = outboxOf("x1 x2! x3 x4! a b!")
	check("rejected messages", o.round(now, rejectsX), "x1 x2! x4! b! x3")
	check("the next round", o.round(now, rejectsX), "x1 x2! a x3")
	for range 3 {
		o.round(now.Add(2*giveUpAfter), rejectsX)
	}
	check("warnings are kept longer", o.round(now, rejectsX), "x2! x4!")
	o.round(now.Add(2*giveUpUrgentAfter), rejectsX)
	check("after many rejections", o.round(now, up), "")

	o = outboxOf("a! b")
	for day := range 100 {
		o.round(now.AddDate(0, 0, day), down)
	}
	check("after a long outage", o.round(now, up), "a! b")
}

func TestAFullOutboxKeepsWarnings(t *testing.T) {
	o := outboxOf("first! " + strings.Repeat("notice ", 2*maxOutbox))
	if len(o) != maxOutbox || o[0].Title != "first!" {
		t.Errorf("%d messages, beginning with %q", len(o), o[0].Title)
	}
}

func TestARecoveryIsNotSentAfterANewerWarning(t *testing.T) {
	var o outbox
	for _, m := range []Message{{Kind: "health-recovered", Account: "a"}, {Kind: "health-recovered", Account: "b"}, {Kind: "health", Account: "a", Urgent: true}} {
		o.add(m)
	}
	all := slices.Clone(o)
	if obsolete := o.delivered(all[2], time.Now()); !slices.Equal(obsolete, all[:1]) || !slices.Equal(o, all[1:2]) {
		t.Errorf("%d obsolete, %d left", len(obsolete), len(o))
	}
}

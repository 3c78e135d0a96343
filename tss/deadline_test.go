package tss

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"
)

func TestLaterSessionsExtendADeadlineUpToItsLimit(t *testing.T) {
	for later, want := range map[byte]time.Duration{0: 30 * time.Second, 1: time.Minute, 9: 2 * time.Minute} {
		synctest.Test(t, func(t *testing.T) {
			s := &Signer{}
			x := &session{s: s, r: Request{Kind: Sign, Deadline: 30 * time.Second}}
			s.sessions = map[SessionID]*session{{}: x}
			began := time.Now()
			ctx, cancel := x.withDeadline(t.Context())
			defer cancel()
			s.mu.Lock()
			for i := range later {
				s.sessions[SessionID{i + 1}] = x
			}
			s.mu.Unlock()
			<-ctx.Done()
			if took := time.Since(began); took != want {
				t.Errorf("with %d later sessions, the session ended after %s", later, took)
			}
		})
	}
}

func TestADeadlineCanIncludeTheJoin(t *testing.T) {
	for includes, want := range map[bool]time.Duration{false: 11 * time.Minute, true: 10 * time.Minute} {
		synctest.Test(t, func(t *testing.T) {
			x := &session{s: &Signer{}, r: Request{Kind: Reshare, Deadline: 10 * time.Minute, DeadlineIncludesJoin: includes}, begun: time.Now()}
			time.Sleep(time.Minute)
			ctx, cancel := x.withDeadline(t.Context())
			defer cancel()
			<-ctx.Done()
			if took := time.Since(x.begun); took != want {
				t.Errorf("the session ended after %s, want %s", took, want)
			}
		})
	}
}

// The other sessions begin after this one, and end before its wait does.
func TestLoadExtendsTheWaitForAParty(t *testing.T) {
	for name, c := range map[string]struct {
		kind           Kind
		others         byte
		joinWait, want time.Duration
	}{
		"alone":                  {Frost, 0, time.Second, time.Second},
		"beside one session":     {Sign, 1, time.Second, 2 * time.Second},
		"beside many":            {Frost, 20, time.Second, 4 * time.Second},
		"near the deadline":      {Frost, 20, 3 * time.Second, 7500 * time.Millisecond},
		"a longer setting stays": {Sign, 20, time.Minute, time.Minute},
		"a resharing":            {Reshare, 20, time.Second, 2 * time.Minute},
	} {
		synctest.Test(t, func(t *testing.T) {
			s := &Signer{cfg: Config{JoinWait: c.joinWait, KeygenJoinWait: 2 * time.Minute}}
			x := withAbsentParty(s, Request{Kind: c.kind, Deadline: 10 * time.Second})
			load := func(others byte) {
				s.mu.Lock()
				defer s.mu.Unlock()
				s.sessions = map[SessionID]*session{}
				for i := range others + 1 {
					s.sessions[SessionID{i}] = x
				}
			}
			time.AfterFunc(250*time.Millisecond, func() { load(c.others) })
			time.AfterFunc(750*time.Millisecond, func() { load(0) })
			began := time.Now()
			var blame *Blame
			if err := x.join(t.Context()); !errors.As(err, &blame) || blame.Reason != NotJoined || time.Since(began) != c.want {
				t.Errorf("%s: after %s, want %s: %v", name, time.Since(began), c.want, err)
			}
		})
	}
}

// A try has less time left than the wait for the parties, and one party never joins.
func TestADeadlineThatIncludesTheJoinEndsIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &Signer{cfg: Config{KeygenJoinWait: 2 * time.Minute}}
		x := withAbsentParty(s, Request{Kind: Reshare, Deadline: 95 * time.Second, DeadlineIncludesJoin: true})
		var blame *Blame
		if _, err := x.run(t.Context(), nil); !errors.As(err, &blame) || time.Since(x.begun) != x.r.Deadline {
			t.Errorf("the session ended after %s: %v", time.Since(x.begun), err)
		}
	})
}

// withAbsentParty returns a session whose other party never joins.
func withAbsentParty(s *Signer, r Request) *session {
	blocked := &outbox{ch: make(chan []byte, joinsWaiting)} // No Join is sent behind so many frames.
	for range joinsWaiting {
		blocked.put(nil)
	}
	return &session{
		s: s, r: r, protocol: &protocol{}, begun: time.Now(),
		parties: []PartyID{{1}, {2}}, joined: []bool{true, false}, out: []*outbox{nil, blocked},
	}
}

func TestBackoffExtendsDeadlinesOnlyAsFarAsAllowed(t *testing.T) {
	s := &Signer{}
	for want, r := range map[time.Duration]Request{
		10 * time.Second: {Kind: Frost, Deadline: 10 * time.Second, MaxDeadline: time.Hour},
		2 * time.Minute:  {Kind: Sign, Deadline: 30 * time.Second},
		4 * time.Minute:  {Kind: Sign, Deadline: 30 * time.Second, MaxDeadline: 4 * time.Minute},
		8 * time.Minute:  {Kind: Sign, Deadline: 30 * time.Second, MaxDeadline: time.Hour},
	} {
		if got := s.limits(r, 16).Deadline; got != want {
			t.Errorf("a deadline of %v, want %v", got, want)
		}
	}
}

func TestLaterTriesWaitLongerForTheirParties(t *testing.T) {
	s := &Signer{cfg: Config{KeygenJoinWait: 2 * time.Minute}}
	for try, want := range map[uint64]time.Duration{1: 2 * time.Minute, 2: 4 * time.Minute, 99: 8 * time.Minute} {
		if got := s.limits(Request{Kind: Reshare, Try: try}, 1).Join; got != want {
			t.Errorf("try %d waits %v, want %v", try, got, want)
		}
	}
}

package tss

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/coffer-network/coffer/internal/signtime"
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

func TestECDSATimeoutsGrowWithTheSigners(t *testing.T) {
	const s = time.Second
	for name, c := range map[string]struct {
		cfg     Config
		kind    Kind
		signers int
		allowed time.Duration
		want    signtime.Limits
	}{
		"two signers":       {Config{}, Sign, 2, 120 * s, signtime.Limits{Join: 7 * s / 10, Silence: 3 * s, Deadline: 30 * s, MaxDeadline: 120 * s}},
		"three signers":     {Config{}, Sign, 3, 120 * s, signtime.Limits{Join: 7 * s / 10, Silence: 3 * s, Deadline: 30 * s, MaxDeadline: 120 * s}},
		"seven signers":     {Config{}, Sign, 7, 120 * s, signtime.Limits{Join: 21 * s / 10, Silence: 9 * s, Deadline: 90 * s, MaxDeadline: 120 * s}},
		"the attempt's 40%": {Config{}, Sign, 11, 120 * s, signtime.Limits{Join: 35 * s / 10, Silence: 15 * s, Deadline: 120 * s, MaxDeadline: 120 * s}},
		"a longer attempt":  {Config{}, Sign, 11, 240 * s, signtime.Limits{Join: 35 * s / 10, Silence: 15 * s, Deadline: 150 * s, MaxDeadline: 240 * s}},
		"explicit settings": {Config{JoinWait: s, SilenceMin: 3 * s}, Sign, 7, 120 * s, signtime.Limits{Join: s, Silence: 3 * s, Deadline: 90 * s, MaxDeadline: 120 * s}},
		"a slow machine":    {Config{SilenceMin: 40 * s}, Sign, 7, 120 * s, signtime.Limits{Join: 21 * s / 10, Silence: 40 * s, Deadline: 120 * s, MaxDeadline: 480 * s}},
		"FROST":             {Config{}, Frost, 7, 120 * s, signtime.Limits{Join: 7 * s / 10, Silence: 3 * s, Deadline: 10 * s}},
	} {
		r := Request{Kind: c.kind, Key: KeyID{Curve: Secp256k1}, Parties: make([]PartyID, c.signers), MaxDeadline: c.allowed}
		if got := (&Signer{cfg: c.cfg}).limits(r, 1); got != c.want {
			t.Errorf("%s: got %+v, want %+v", name, got, c.want)
		}
	}
}

func TestTheGraceForTheLastRoundsGrowsWithTheSigners(t *testing.T) {
	for signers, want := range map[int]time.Duration{3: 33 * time.Second, 7: 99 * time.Second} {
		synctest.Test(t, func(t *testing.T) {
			r := Request{Kind: Sign, Key: KeyID{Curve: Secp256k1}, Parties: make([]PartyID, signers)}
			x := &session{s: &Signer{}, r: r, backoff: 1, emitted: commitRound}
			began := time.Now()
			ctx, cancel := x.withDeadline(t.Context())
			defer cancel()
			if <-ctx.Done(); time.Since(began) != want {
				t.Errorf("with %d signers, the session ended after %s, want %s", signers, time.Since(began), want)
			}
		})
	}
}

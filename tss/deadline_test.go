package tss

import (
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

package tss_test

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	ecdsasigning "github.com/bnb-chain/tss-lib/v2/ecdsa/signing"

	"github.com/coffer-network/coffer/internal/background"
	"github.com/coffer-network/coffer/internal/series"
	"github.com/coffer-network/coffer/tss"
	"github.com/coffer-network/coffer/tss/tsstest"
)

type failureLog struct {
	refuse atomic.Bool
	mu     sync.Mutex
	kinds  []string
}

func (l *failureLog) Refuses(tss.Request) bool { return l.refuse.Load() }

func (l *failureLog) Record(_ tss.Request, f tss.LateFailure) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.kinds = append(l.kinds, map[bool]string{true: "abandoned", false: "rejected"}[f.Abandoned])
}

// pair is an ECDSA session of two parties, watched from the first.
type pair struct {
	net          *tss.Loopback
	us, peer     tsstest.Node
	log, peerLog *failureLog
	r            tss.Request
}

func newPair(t *testing.T) *pair {
	t.Helper()
	logs := []*failureLog{{}, {}}
	net, nodes := tsstest.Cluster(t, cluster, 2, func(i int, c *tss.Config) {
		patient(i, c)
		c.Failures = logs[i]
	})
	shares, _ := tsstest.Deal(t, cluster, ecdsaKey, 1, 2, 2, 2)
	tsstest.Activate(t, nodes, shares)
	return &pair{net, nodes[0], nodes[1], logs[0], logs[1], signRequest(ecdsaKey, make([]byte, 32), members(0, 1)...)}
}

// withhold drops the peer's message of one type, and calls then once ours has left as well.
func (p *pair) withhold(name string, then func()) {
	var seen atomic.Int32
	p.net.Filter = func(from, _ tss.PartyID, frame []byte) []byte {
		if tss.NameOf(frame) != name {
			return frame
		}
		if seen.Add(1) == 2 {
			go then()
		}
		if from == p.peer.ID {
			return nil
		}
		return frame
	}
}

// want runs the session and compares what we recorded.
func (p *pair) want(t *testing.T, kinds ...string) error {
	t.Helper()
	_, err := runOne(t, []tsstest.Node{p.us, p.peer}, p.r)
	p.us.Signer.Close() // waits for the session's goroutines
	if !slices.Equal(p.log.kinds, kinds) {
		t.Errorf("recorded %v, want %v; the session ended with %v", p.log.kinds, kinds, err)
	}
	return err
}

func TestLateFailuresAreReported(t *testing.T) {
	series.LongTest(t, "runs a series of real sessions")
	tss.Long(t)
	t.Run("a wrong part of the signature", func(t *testing.T) {
		p := newPair(t)
		p.peer.Signer.Tamper(func(name string, _ int, payload []byte) []byte {
			if name != "S9" {
				return payload
			}
			return spoil(func(m *ecdsasigning.SignRound9Message) { m.S = increment(m.S) })(payload)
		})
		wantBlame(t, p.want(t, "rejected"), tss.Failed, p.peer.ID)
	})
	t.Run("a false opening", func(t *testing.T) {
		p := newPair(t)
		p.peer.Signer.Tamper(func(name string, _ int, payload []byte) []byte {
			if name != "S8" {
				return payload
			}
			return spoil(func(m *ecdsasigning.SignRound8Message) { m.DeCommitment[0] = increment(m.DeCommitment[0]) })(payload)
		})
		wantBlame(t, p.want(t, "rejected"), tss.Malformed, p.peer.ID)
	})
	for name, want := range map[string][]string{"S7": nil, "S8": {"abandoned"}, "S9": nil} {
		t.Run("the peer leaves before "+name, func(t *testing.T) {
			p := newPair(t)
			p.withhold(name, func() { p.net.Cut(p.peer.ID) })
			wantBlame(t, p.want(t, want...), tss.Disconnected, p.peer.ID)
		})
	}
	t.Run("this node shuts down", func(t *testing.T) {
		p := newPair(t)
		p.withhold("S8", p.us.Signer.Close)
		if err := p.want(t); !errors.Is(err, tss.ErrClosed) {
			t.Error(err)
		}
	})
}

// A member outside the set can make a caller cancel, by delivering a signature. That must not
// look like a withheld opening to either party.
func TestCancelledSessionStillSendsItsOpening(t *testing.T) {
	p := newPair(t)
	ctx, cancel := context.WithCancel(t.Context())
	returned := make(chan struct{})
	p.net.Filter = func(from, _ tss.PartyID, frame []byte) []byte {
		if tss.NameOf(frame) == "S7" {
			if from == p.us.ID {
				cancel()
			}
			<-returned
		}
		return frame
	}
	background.Go(t, func(context.Context) {
		defer close(returned)
		if _, err := p.us.Signer.Sign(ctx, p.r); !errors.Is(err, context.Canceled) {
			t.Errorf("the cancelled caller got %v", err)
		}
	})
	if _, err := p.peer.Signer.Sign(t.Context(), p.r); err != nil {
		t.Error(err)
	}
	p.us.Signer.Close()
	if len(p.log.kinds)+len(p.peerLog.kinds) > 0 {
		t.Errorf("recorded %v and %v", p.log.kinds, p.peerLog.kinds)
	}
}

// A member outside the set can keep a party's processors busy, by calling it to sessions of older
// batches. That must not make the party look like one that withholds its opening.
func TestBusyPartyStillSendsItsOpening(t *testing.T) {
	tss.Long(t)
	for _, after := range []string{"S6", "S7"} {
		t.Run("busy after "+after, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				p := newPair(t)
				p.peer.Signer.Tamper(func(name string, _ int, payload []byte) []byte {
					if name == after {
						p.peer.Signer.OccupyProcessors()
					}
					return payload
				})
				if err := p.want(t); err != nil {
					t.Error(err)
				}
			})
		})
	}
}

// A session that waited long for a child or a processor can reach round 8 just at its deadline.
func TestDeadlineDoesNotCutOffTheOpenings(t *testing.T) {
	tss.Long(t)
	for name, c := range map[string]struct {
		delay time.Duration
		want  []string
	}{"a slow opening": {time.Second, nil}, "a withheld opening": {2 * time.Minute, []string{"abandoned"}}} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				p := newPair(t)
				p.r.Deadline = 30 * time.Second
				delays := map[string]time.Duration{"S5": p.r.Deadline - time.Millisecond, "S8": c.delay}
				p.net.Filter = func(_, _ tss.PartyID, frame []byte) []byte {
					time.Sleep(delays[tss.NameOf(frame)])
					return frame
				}
				if err := p.want(t, c.want...); (err == nil) != (c.want == nil) {
					t.Errorf("the session ended with %v", err)
				}
			})
		})
	}
}

func TestRefusedSetLearnsNothingMore(t *testing.T) {
	tss.Long(t)
	t.Run("before the session", func(t *testing.T) {
		p := newPair(t)
		p.log.refuse.Store(true)
		_, err := p.us.Signer.Sign(t.Context(), p.r)
		if joined, _ := p.us.Keystore.Joined(p.r.Session); joined || !errors.Is(err, tss.ErrSetRefused) {
			t.Errorf("joined: %t, %v", joined, err)
		}
	})
	for during, secret := range map[string]string{"S2p": "S3", "S7": "S8"} {
		t.Run("before "+secret, func(t *testing.T) {
			p := newPair(t)
			p.net.Filter = func(from, _ tss.PartyID, frame []byte) []byte {
				switch name := tss.NameOf(frame); {
				case from == p.peer.ID && name == during:
					p.log.refuse.Store(true)
				case from == p.us.ID && name == secret:
					t.Errorf("%s was sent to a refused set", name)
				}
				return frame
			}
			if err := p.want(t); !errors.Is(err, tss.ErrSetRefused) {
				t.Error(err)
			}
		})
	}
}

package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"time"

	"github.com/coffer-network/coffer/internal/bounded"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/internal/signers"
	"github.com/coffer-network/coffer/node/internal/worker"
	"github.com/coffer-network/coffer/node/p2p"
)

// Members agree on who may restart, so that two operators who restart at the same time do not stop payouts. Each
// member holds a reservation for one member at a time, for two minutes.
//
// When its operator asks, a node makes a reservation for itself and asks all other members to do the same. A member
// agrees if it has no other reservation and is able to work. The restart is allowed if as many members agree as
// payouts need. Otherwise all of them release the reservation.
//
// Any two sets of Q members share an honest one, which agrees to only one of two restarts. Reservations are kept in
// memory, so a node that started less than two minutes ago may have forgotten one, and agrees to none.
//
// The ledger is not used, because an answer matters most when the ledger is unhealthy. A Byzantine member can ask
// endlessly and so block all others. Their operators then see who is responsible, and can restart without
// permission.

const (
	// stopHolds is how long a reservation lasts, which is enough to restart and catch up.
	stopHolds = 2 * time.Minute
	stopAsk   = 3 * time.Second
	stopTries = 4 // in case another member asks at the same time
)

// stopQuestion asks another member for a reservation.
type stopQuestion struct {
	Done bool `cbor:"1,keyasint"` // release the reservation instead
}

type stopAnswer struct {
	Why   string `cbor:"1,keyasint"` // why it is refused; empty if it is granted
	Taken bool   `cbor:"2,keyasint"` // another member holds the reservation
}

// stops is one member's part in the agreement.
type stops struct {
	*member
	started time.Time
	ask     func(ctx context.Context, to ledger.MemberID, q stopQuestion) (stopAnswer, error)
	unable  func() string // why this node could not work in another's absence; empty if it could

	mu    sync.Mutex
	keeps ledger.MemberID // who holds the reservation
	until time.Time
}

// keep makes a reservation for m, unless another member holds one.
func (s *stops) keep(m ledger.MemberID, now time.Time) stopAnswer {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.keeps != m && now.Before(s.until) {
		return stopAnswer{fmt.Sprintf("%s has permission to restart until %s", s.name(s.keeps), s.until.UTC().Format(time.TimeOnly)), true}
	}
	s.keeps, s.until = m, now.Add(stopHolds)
	return stopAnswer{}
}

func (s *stops) letGo(m ledger.MemberID) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.keeps == m {
		s.until = time.Time{}
	}
}

// answer returns the response to another member's question.
func (s *stops) answer(from ledger.MemberID, q stopQuestion) stopAnswer {
	if q.Done {
		s.letGo(from)
		return stopAnswer{}
	}
	if up := time.Since(s.started); up < stopHolds {
		return stopAnswer{Why: fmt.Sprintf("started %s ago and cannot agree to a restart until it has run for %s", up.Round(time.Second), stopHolds)}
	}
	if why := s.unable(); why != "" {
		return stopAnswer{Why: why}
	}
	return s.keep(from, time.Now())
}

// may returns the time until which this node may be stopped, or why it may not. need returns how many members
// payouts need in addition to those that agreed.
func (s *stops) may(ctx context.Context, others []ledger.MemberID, need func(able []ledger.MemberID) (missing int)) (until time.Time, err error) {
	for range stopTries {
		var taken bool
		if until, taken, err = s.try(ctx, others, need); !taken {
			return until, err
		}
		if !worker.Sleep(ctx, time.Duration(50+rand.IntN(400))*time.Millisecond) {
			break
		}
	}
	return until, err
}

func (s *stops) try(ctx context.Context, others []ledger.MemberID, need func([]ledger.MemberID) int) (until time.Time, taken bool, err error) {
	now := time.Now()
	if a := s.keep(s.self, now); a.Why != "" {
		return until, a.Taken, errors.New(a.Why)
	}
	asked, cancel := context.WithTimeout(ctx, stopAsk)
	defer cancel()
	answers := make([]stopAnswer, len(others))
	each := func(ctx context.Context, q stopQuestion, into []stopAnswer) {
		var wg sync.WaitGroup
		for i, m := range others {
			wg.Go(func() {
				a, err := s.ask(ctx, m, q)
				if err != nil {
					a.Why = cmp.Or(a.Why, "is not responding")
				}
				into[i] = a
			})
		}
		wg.Wait()
	}
	each(asked, stopQuestion{}, answers)
	var able []ledger.MemberID
	var why []string
	for i, a := range answers {
		if a.Why == "" {
			able = append(able, others[i])
			continue
		}
		taken = taken || a.Taken
		why = append(why, s.name(others[i])+": "+worker.Printable(a.Why))
	}
	missing := need(able)
	if missing == 0 {
		return now.Add(stopHolds), false, nil
	}
	// Members that did not respond may have made the reservation nevertheless.
	s.letGo(s.self)
	done, cancel := context.WithTimeout(context.WithoutCancel(ctx), stopAsk)
	defer cancel()
	each(done, stopQuestion{Done: true}, make([]stopAnswer, len(others)))
	if len(why) == 0 {
		why = []string{"payouts need every member"}
	}
	return until, taken, fmt.Errorf("a restart would stop payouts, which would need %d more members: %s", missing, strings.Join(why, "; "))
}

// stopNeeds returns how many members payouts need in addition to able.
func stopNeeds(e ledger.Epoch, quarantined func(ledger.MemberID) bool, able []ledger.MemberID) int {
	return max(0, -signers.Spare(e, quarantined, able, able))
}

// Leave is the permission to stop a node until the given time.
type Leave struct {
	Until time.Time `json:"until"`
}

// MayRestart asks the node that runs in dir whether it can stop without delaying payouts. If not, the error gives
// the reason.
func MayRestart(ctx context.Context, dir string) (l Leave, err error) {
	return l, giveOrder(ctx, dir, "/may-restart", &l)
}

func (s *stops) mayRestart(ctx context.Context) (Leave, error) {
	v := s.View()
	switch {
	case v.Epoch().Number == 0:
		return Leave{}, errors.New("the initial key generation is running and needs every member")
	case v.Opening != nil || v.Next != nil && (v.Next.Epoch.Has(s.self) || v.Epoch().Has(s.self)):
		return Leave{}, errors.New("a resharing is running and needs every member: see `coffer status`")
	case !v.Epoch().Has(s.self):
		return Leave{time.Now().Add(stopHolds)}, nil // payouts do not need this node
	}
	var others []ledger.MemberID
	for _, m := range v.Epoch().Members {
		if m.ID != s.self {
			others = append(others, m.ID)
		}
	}
	until, err := s.may(ctx, others, func(able []ledger.MemberID) int { return stopNeeds(v.Epoch(), v.Quarantined, able) })
	return Leave{until}, err
}

func newStops(m *member, started time.Time, peers worker.Asker, unable func() string) *stops {
	return &stops{
		member: m, started: started, unable: unable,
		ask: func(ctx context.Context, to ledger.MemberID, q stopQuestion) (a stopAnswer, err error) {
			b, err := peers.Request(ctx, p2p.ID(to), worker.RequestStop, ledger.Marshal(q))
			if no, ok := errors.AsType[*p2p.RemoteError](err); ok && no.Code == p2p.CodeUnknownKind {
				a.Why = "runs a release that does not support restart coordination"
			}
			if err != nil {
				return a, err
			}
			return a, bounded.Decode(ledger.Unmarshal, b, &a)
		},
	}
}

// hear answers another member's question.
func (s *stops) hear(_ context.Context, from p2p.ID, body []byte) ([]byte, error) {
	var q stopQuestion
	if err := ledger.Unmarshal(body, &q); err != nil {
		return nil, err
	}
	if !s.View().Epoch().Has(ledger.MemberID(from)) {
		return nil, errors.New("the sender is not a member")
	}
	return ledger.Marshal(s.answer(ledger.MemberID(from), q)), nil
}

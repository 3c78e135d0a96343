// Package worker defines what all workers of a node share: the interface to their [Member], the kinds of
// requests between members, and the supervision of their loops.
package worker

import (
	"context"
	"log/slog"
	"strings"
	"time"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/internal/metrics"
	"github.com/coffer-network/coffer/node/p2p"
)

// Member is a worker's interface to the node that runs it. All methods are safe for concurrent use.
type Member interface {
	Self() ledger.MemberID
	Log() *slog.Logger
	Metrics() *metrics.Counters
	// View returns the applied ledger, which may be ahead of any certificate. It never changes afterwards.
	View() *ledger.State
	// Watch is like View, and also returns a channel that is closed when there is a newer state.
	Watch() (*ledger.State, <-chan struct{})
	// Chain returns the current adapter of a chain. A reload may replace it.
	Chain(name string) (chains.Chain, bool)
	Proof() Proof
}

// Proof gives access to the certificates and heads of this node's history. Package consensus documents the methods.
type Proof interface {
	// WaitCertificate also waits until the node's journal, if it has one, holds the log through minHeight.
	WaitCertificate(ctx context.Context, minHeight uint64) (ledger.Certificate, error)
	Vouched() bool
	Certificate(minHeight uint64) (ledger.Certificate, bool)
	Head(height uint64) (ledger.Hash, error)
}

// Proven returns the applied ledger, and false if it comes from a snapshot that is not verified yet.
// A worker signs, reshares or wipes a key share only on a proven state.
//
// A certificate for the state's height is not enough. A dishonest leader can send a snapshot with
// genuine headers and a forged body, and a later certificate then matches those headers too.
func Proven(m Member) (v *ledger.State, changed <-chan struct{}, ok bool) {
	for {
		v, changed = m.Watch()
		ok = m.Proof().Vouched() // Consensus marks a state as unproven before it publishes it.
		if m.View() == v || !ok {
			return v, changed, ok
		}
	}
}

// Name returns a member's name for messages.
func Name(v *ledger.State, m ledger.MemberID) string {
	for _, e := range []ledger.Epoch{v.Epoch(), v.Genesis.Epoch} {
		if i := e.Seat(m); i >= 0 {
			return e.Members[i].Name
		}
	}
	for _, s := range v.Seating() {
		if s.Member.ID == m {
			return s.Member.Name
		}
	}
	return m.String()[:8]
}

// Names applies Name to each member.
func Names(v *ledger.State, ms []ledger.MemberID) []string {
	out := make([]string, len(ms))
	for i, m := range ms {
		out[i] = Name(v, m)
	}
	return out
}

// Sleep waits for d, and returns false if ctx ends first.
func Sleep(ctx context.Context, d time.Duration) bool { return Wait(ctx, time.After(d)) }

// Wait waits for the next tick of a timer or ticker, and returns false if ctx ends first.
func Wait(ctx context.Context, tick <-chan time.Time) bool {
	select {
	case <-ctx.Done():
		return false
	case <-tick:
		return true
	}
}

// Printable returns text as the ledger accepts it: at most 160 bytes, with "?" for all but printable ASCII.
func Printable(text string) string {
	text = strings.Map(func(r rune) rune {
		if r < ' ' || r > '~' {
			return '?'
		}
		return r
	}, text)
	return text[:min(len(text), 160)]
}

// Kinds of requests between members (p2p.Request).
const (
	RequestSubmit    byte = 1 // a command for the leader
	RequestSignature byte = 2 // a finished signature
	RequestCase      byte = 3 // evidence against a member
	RequestSeats     byte = 4 // the current members
	RequestStop      byte = 5 // whether the sender may stop

	RequestSignatures byte = 6  // all signatures of one session
	RequestAddresses  byte = 7  // the addresses of connected peers
	RequestArchive    byte = 16 // a part of the archive of finished records
)

// Asker sends a request to another member and returns its response.
type Asker interface {
	Request(ctx context.Context, to p2p.ID, kind byte, body []byte) ([]byte, error)
}

// Gossiper sends a message to all peers. A peer keeps only the newest message of each kind.
type Gossiper interface {
	Broadcast(kind byte, body []byte) error
}

// Package traitor implements the Byzantine members of "coffer chaos".
//
// A [Traitor] sends one false version of each attestation and withholds the true one. It reports
// its clock and its part in key generation honestly, so that it remains an active member. A
// [Saboteur] attests honestly and attacks Raft or the signing protocol instead.
//
// Package node allows these members only on test networks (see config.Traitor).
package traitor

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"slices"
	"time"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/node/p2p"
	"github.com/coffer-network/coffer/node/plan"
	"github.com/coffer-network/coffer/testnet/host"
)

// Traitor is a config.Traitor.
type Traitor struct {
	told map[ledger.Hash]bool // true attestations whose false version has been sent
}

// New returns a Traitor that has sent nothing yet.
func New() *Traitor { return &Traitor{told: map[ledger.Hash]bool{}} }

// Lies replaces each attestation with a false version the first time, and withholds it afterwards. Attestations of the
// clock and of key generation pass unchanged.
func (t *Traitor) Lies(honest []plan.Statement) []plan.Statement {
	var out []plan.Statement
	for _, s := range honest {
		if s.Kind == ledger.KindClock || s.Kind == ledger.KindFlip || s.Kind == ledger.KindShareReady || s.Kind == ledger.KindTestSig {
			out = append(out, s)
			continue
		}
		key := ledger.Hash(sha256.Sum256(append([]byte{byte(s.Kind)}, ledger.Marshal(s.Body)...)))
		if !t.told[key] {
			t.told[key] = true
			out = append(out, twist(s))
		}
	}
	return out
}

// twist returns a false version of an attestation.
func twist(s plan.Statement) plan.Statement {
	switch b := s.Body.(type) {
	case []ledger.PriceReport:
		b = slices.Clone(b)
		for i := range b {
			b[i].Price = more(b[i].Price, b[i].Price)
		}
		s.Body = b
	case []ledger.FeeReport:
		b = slices.Clone(b)
		for i := range b {
			b[i].Rate *= 7
		}
		s.Body = b
	case []ledger.HeightReport:
		b = slices.Clone(b)
		for i := range b {
			b[i].Height += 3
			b[i].Hash = "lie"
		}
		s.Body = b
	case ledger.InflowFact:
		b.Amount = more(b.Amount, fixed.New(1_000_000_000))
		s.Body = b
	case ledger.SpentFact:
		b.Foreign = !b.Foreign
		s.Body = b
	case ledger.FinalFact:
		b.TxID, b.Fee = "lie", more(b.Fee, fixed.New(1_000))
		s.Body = b
	}
	return s
}

// more returns a + b, or a if the sum overflows.
func more(a, b fixed.Int) fixed.Int {
	if c, err := fixed.Add(a, b); err == nil {
		return c
	}
	return a
}

const babbleEvery = 50 * time.Millisecond

// lastKind is the highest kind of request and of gossip that Babble tries. No node serves it.
const lastKind = 8

// Babble sends random bytes to every peer as session frames, requests and gossip, until ctx ends.
func (t *Traitor) Babble(ctx context.Context, peers *p2p.Host, others func() []p2p.ID) {
	var kind byte
	host.Every(ctx, babbleEvery, func() {
		kind = kind%lastKind + 1
		for _, to := range others() {
			call, cancel := context.WithTimeout(ctx, babbleEvery)
			// Errors are expected. The chaos run's checks show whether a peer was harmed.
			_ = peers.Send(call, to, noise())
			_, _ = peers.Request(call, to, kind, noise())
			_ = peers.SendTo(to, kind, noise())
			cancel()
		}
	})
}

// noise returns up to 255 random bytes.
func noise() []byte {
	var n [1]byte
	rand.Read(n[:])
	b := make([]byte, n[0])
	rand.Read(b)
	return b
}

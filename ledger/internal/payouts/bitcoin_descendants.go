package payouts

import (
	"fmt"
	"slices"

	"github.com/coffer-network/coffer/ledger/internal/batches"
	"github.com/coffer-network/coffer/ledger/internal/core"
)

// What others build upon an unconfirmed transaction of ours must be outbid with it:
// a node takes a replacement only if it pays more than all that it evicts, so a payee
// could pin a batch with a fat child of his output. Each member says what it sees in
// its own node's memory pool, and a bump counts the median (spec: outflows §3.2,
// consensus §7).

// MaxDescendantSats is more than there will ever be.
const MaxDescendantSats = 21_000_000 * 100_000_000

// Descendants says what the descendants of a batch's unconfirmed transactions pay in
// fees, sats, as one member's node has them. The newest word of a member counts.
type Descendants struct {
	Batch uint64 `cbor:"1,keyasint"`
	Sats  uint64 `cbor:"2,keyasint"`
}

// Descendants takes a member's word about an open Bitcoin batch; about any other it
// changes nothing.
func (x *Execution) Descendants(m core.MemberID, f Descendants) core.Code {
	s := x.State
	if f.Sats > MaxDescendantSats {
		return core.Malformed
	}
	if b, ok := s.Batches.Get(f.Batch); !ok || b.Kind != batches.BatchPay || b.Chain != core.Bitcoin || b.Done || !s.Committee.Epoch().Has(m) {
		return core.OK
	}
	words := slices.DeleteFunc(slices.Clone(s.Children.At(f.Batch)), func(w batches.DescendantWord) bool {
		return w.Member == m || !s.Committee.Epoch().Has(w.Member)
	})
	i, _ := slices.BinarySearchFunc(words, m, func(w batches.DescendantWord, m core.MemberID) int { return slices.Compare(w.Member[:], m[:]) })
	s.Children.Put(f.Batch, slices.Insert(words, i, batches.DescendantWord{Member: m, Sats: f.Sats, Millis: s.Millis}))
	return core.OK
}

// descendantFees is the median of fresh words of present members, the upper middle of
// an even count; 0 with fewer than 2f+1 of them, so that f liars move nothing.
func (s *State) descendantFees(batch uint64) uint64 {
	var sats []uint64
	for _, w := range s.Children.At(batch) {
		if s.Committee.Epoch().Has(w.Member) && s.Millis-w.Millis <= s.Params.FeeMaxAgeMillis {
			sats = append(sats, w.Sats)
		}
	}
	if len(sats) < 2*s.Committee.Epoch().F+1 {
		return 0
	}
	slices.Sort(sats)
	return sats[len(sats)/2]
}

// DescendantsEvery is the least time between two words of a member about a batch.
const DescendantsEvery = 10_000 // ms

// WantsDescendants reports whether a member that sees this much should say so: it
// said something else, or too long ago. Nothing is said of nothing before somebody
// saw something, which is the usual case.
func (s *State) WantsDescendants(m core.MemberID, d Descendants) bool {
	b, ok := s.Batches.Get(d.Batch)
	if !ok || b.Kind != batches.BatchPay || b.Chain != core.Bitcoin || b.Done || b.Spent != nil {
		return false
	}
	words := s.Children.At(d.Batch)
	i := slices.IndexFunc(words, func(w batches.DescendantWord) bool { return w.Member == m })
	if i < 0 {
		return d.Sats > 0 || len(words) > 0
	}
	age := s.Millis - words[i].Millis
	return age >= DescendantsEvery && words[i].Sats != d.Sats || age >= s.Params.FeeMaxAgeMillis/2
}

// CheckDescendants: words are about open batches, of each member one, in order.
func (s *State) CheckDescendants() error {
	for id, words := range s.Children.All() {
		if b, ok := s.Batches.Get(id); !ok || b.Done || b.Chain != core.Bitcoin || len(words) == 0 {
			return fmt.Errorf("batch %d: unexpected record of %d attestations about descendant transactions", id, len(words))
		}
		for i := 1; i < len(words); i++ {
			if slices.Compare(words[i-1].Member[:], words[i].Member[:]) >= 0 {
				return fmt.Errorf("batch %d: attestations about descendant transactions are unsorted or have duplicates", id)
			}
		}
	}
	return nil
}

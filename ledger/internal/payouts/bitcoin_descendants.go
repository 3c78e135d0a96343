package payouts

import (
	"fmt"
	"slices"

	"github.com/coffer-network/coffer/ledger/internal/batches"
	"github.com/coffer-network/coffer/ledger/internal/core"
)

// A node accepts a replacement only if it pays more than all the transactions that it evicts, so a payee
// could pin a batch with a large child transaction. Each member therefore reports the fees of the
// descendants in its own mempool, and a fee bump adds the median (spec: outflows §3.2, consensus §7).

// MaxDescendantSats bounds a reported fee by the total supply of bitcoin.
const MaxDescendantSats = 21_000_000 * 100_000_000

// Descendants is a member's report of the fees, in satoshis, that the descendants of a batch's
// unconfirmed transactions pay in its mempool. Only a member's newest report counts.
type Descendants struct {
	Batch uint64 `cbor:"1,keyasint"`
	Sats  uint64 `cbor:"2,keyasint"`
}

// Descendants records a member's report for an open Bitcoin batch, and ignores reports for other batches.
func (x *Execution) Descendants(m core.MemberID, f Descendants) core.Code {
	s := x.State
	if f.Sats > MaxDescendantSats {
		return core.Malformed
	}
	if b, ok := s.Batches.Get(f.Batch); !ok || b.Kind != batches.BatchPay || !core.IsUTXO(b.Chain) || b.Done || !s.Committee.Epoch().Has(m) {
		return core.OK
	}
	words := slices.DeleteFunc(slices.Clone(s.Children.At(f.Batch)), func(w batches.DescendantWord) bool {
		return w.Member == m || !s.Committee.Epoch().Has(w.Member)
	})
	i, _ := slices.BinarySearchFunc(words, m, func(w batches.DescendantWord, m core.MemberID) int { return slices.Compare(w.Member[:], m[:]) })
	s.Children.Put(f.Batch, slices.Insert(words, i, batches.DescendantWord{Member: m, Sats: f.Sats, Millis: s.Millis}))
	return core.OK
}

// descendantFees returns the upper median of the current members' fresh reports. It returns 0 if
// there are fewer than 2f+1, so that f Byzantine members cannot control the result.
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

// DescendantsEvery is the minimum interval between a member's reports for one batch.
const DescendantsEvery = 10_000 // ms

// WantsDescendants reports whether a member should attest d, because its last report differs or is getting
// old. Zero is not attested until some member has reported descendants, so most batches need no reports.
func (s *State) WantsDescendants(m core.MemberID, d Descendants) bool {
	b, ok := s.Batches.Get(d.Batch)
	if !ok || b.Kind != batches.BatchPay || !core.IsUTXO(b.Chain) || b.Done || b.Spent != nil {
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

// CheckDescendants verifies that reports exist only for open Bitcoin batches, at most one per member, sorted.
func (s *State) CheckDescendants() error {
	for id, words := range s.Children.All() {
		if b, ok := s.Batches.Get(id); !ok || b.Done || !core.IsUTXO(b.Chain) || len(words) == 0 {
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

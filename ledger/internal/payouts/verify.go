package payouts

import (
	"errors"
	"fmt"
	"slices"

	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/batches"
	"github.com/coffer-network/coffer/ledger/internal/core"
	"github.com/coffer-network/coffer/ledger/internal/custody"
	"github.com/coffer-network/coffer/ledger/internal/storage"
)

// VerifySpend checks an unsigned transaction before any member signs it (spec: outflows §1.1). It rejects one that
// does not consume the batch's anchor, pays anything that the ledger does not owe, exceeds an outflow cap, or
// spends anything that the batch has not reserved. The caller decodes spends and pays from the transaction's bytes
// with code that is independent of the builder (Reads of chains.Chain), so a bug in the builder is caught here.
func (s *State) VerifySpend(batch, k uint64, spends []string, pays []batches.Payment) error {
	b, ok := s.Batches.Get(batch)
	switch {
	case !ok || b.Kind != batches.BatchPay:
		return fmt.Errorf("batch %d: no transaction is planned", batch)
	case b.Done:
		return fmt.Errorf("batch %d is already settled", batch)
	case s.Stopped() != "" && !s.Evacuates(b):
		return errors.New(s.Stopped())
	case s.SigningHalt(b) != "":
		return fmt.Errorf("batch %d: %s", batch, s.SigningHalt(b))
	case b.Newest().K != k:
		return fmt.Errorf("batch %d: attempt %d has been superseded by attempt %d", batch, k, b.Newest().K)
	case !slices.Contains(spends, b.Anchor):
		return fmt.Errorf("batch %d: the transaction does not consume its anchor %s", batch, b.Anchor)
	}
	if err := s.CapsKept(batch); err != nil {
		return fmt.Errorf("batch %d: %w", batch, err)
	}
	if s.Evacuates(b) {
		if err := s.verifyEvacuation(b, pays); err != nil {
			return err
		}
	}
	seen := map[string]bool{}
	for _, r := range spends {
		if seen[r] {
			return fmt.Errorf("batch %d: the transaction spends %s twice", batch, r)
		}
		seen[r] = true
		if c, coin := s.inputCoin(r); core.IsUTXO(b.Chain) && (!coin || c.State != custody.CoinFrozen || c.Batch != batch) {
			return fmt.Errorf("batch %d: the transaction spends %s, which is not reserved for this batch", batch, r)
		}
		if !core.IsUTXO(b.Chain) && r != b.Anchor {
			return fmt.Errorf("batch %d: the transaction spends %s, which is not reserved for this batch", batch, r)
		}
	}
	left := slices.Clone(pays)
	for _, id := range b.Outflows {
		o, ok := s.Outflows.Get(id)
		if !ok || o.Batch != batch || o.State != core.Planned && o.State != core.Cancelling {
			return fmt.Errorf("batch %d: payout %d is not planned in this batch", batch, id)
		}
		if o.State == core.Cancelling {
			continue // A cancel makes no payment, so its outputs are checked below as change.
		}
		owed := batches.Payment{Asset: o.Asset, To: o.To, Amount: o.Net}
		if r := o.Return; r != nil {
			if from := s.Watched.At(b.Chain + "/" + b.Newest().Ethereum.From); from.Account != r.Account {
				return fmt.Errorf("batch %d: return %d is not sent from an address of its account", batch, id)
			}
			owed.Asset, owed.Amount = UnlistedAsset(r.Token), r.Units
		} else if o.Net.IsZero() || o.Gross.Less(o.Net) {
			return fmt.Errorf("batch %d: payout %d of %s has the invalid net amount %s", batch, id, o.Gross, o.Net)
		}
		i := slices.Index(left, owed)
		if i < 0 {
			return fmt.Errorf("batch %d: the transaction does not include payout %d", batch, id)
		}
		left = slices.Delete(left, i, i+1)
	}
	if core.IsUTXO(b.Chain) {
		return s.verifyChange(b, spends, pays, left)
	}
	if len(left) > 0 {
		return fmt.Errorf("batch %d: the transaction pays %s %s to %s, which matches no payout", batch, left[0].Amount, left[0].Asset, left[0].To)
	}
	return nil
}

func (s *State) HaltOfBatch(b batches.Batch) string {
	if s.Evacuates(b) {
		return ""
	}
	for _, id := range b.Outflows {
		if why := s.Custody.HaltOf(s.Outflows.At(id).Asset); why != "" {
			return why
		}
	}
	return ""
}

// CapsKept verifies the outflow caps before a signer signs a batch (spec: committee S4). Each payout must have a
// draw that the buckets allowed. The asset's payouts in the hour and the day up to it must not exceed a full
// bucket plus its refill by time, and the reconciled inflow. These sums are computed from the draws,
// independently of the buckets' own code.
func (s *State) CapsKept(batch uint64) error {
	b, ok := s.Batches.Get(batch)
	if !ok || b.Newest().Cancels() {
		return nil // A cancel pays nobody.
	}
	var summed core.Outflow // The payouts of a batch are usually drawn together, and then have the same sums.
	for _, id := range b.Outflows {
		o := s.Outflows.At(id)
		if o.Account == "" {
			continue
		}
		d, ok := s.Draws.Get(DrawKey(o.Asset, o.Drew, id))
		if !ok || d.Outflow != id || d.Gross != o.Gross {
			return fmt.Errorf("outflow cap: outflow %d of %s %s was planned and not drawn", id, o.Gross, o.Asset)
		}
		for _, w := range []struct {
			name string
			span uint64
			of   func(Draw) Cap
		}{{"hour", core.HourMillis, func(d Draw) Cap { return d.Hour }}, {"day", core.DayMillis, func(d Draw) Cap { return d.Day }}} {
			if c := w.of(d); !c.lets(o.Gross) {
				return fmt.Errorf("outflow cap: outflow %d of %s %s: %s of the %s's %s were drawn", id, o.Gross, o.Asset, c.Drawn, w.name, c.Capacity)
			}
			if o.Asset == summed.Asset && o.Drew == summed.Drew {
				continue
			}
			if sum, most, capped := s.window(o.Asset, o.Drew, w.span, w.of); capped && most.Less(sum) {
				return fmt.Errorf("outflow cap: %s %s were planned in the %s up to outflow %d, at most %s can be", sum, o.Asset, w.name, id, most)
			}
		}
		summed = o
	}
	return nil
}

// window sums an asset's draws in the span that ends at ledger time at. most is the upper bound for
// that sum: twice the largest capacity, plus the excess of one payout over a capacity that has
// shrunk, plus the inflow that was in surplus at the first draw or was reconciled before the last.
// capped reports whether every draw was subject to a cap.
func (s *State) window(asset string, at, span uint64, of func(Draw) Cap) (sum, most fixed.Wide, capped bool) {
	largest, beyond := fixed.Int{}, fixed.Int{}
	firstInflow, lastInflow := fixed.Max, fixed.Int{}
	capped = true
	for _, d := range s.drawsUpTo(asset, at, span) {
		c := of(d)
		capped = capped && !c.Capacity.IsZero()
		largest = largest.Max(c.Peak)
		firstInflow, lastInflow = firstInflow.Min(minus(d.Inflow, c.Surplus)), lastInflow.Max(d.Inflow)
		if c.Capacity.Less(d.Gross) {
			beyond = beyond.Max(storage.Must(fixed.Sub(d.Gross, c.Capacity)))
		}
		sum = storage.Must(sum.Add(d.Gross.Wide()))
	}
	most = storage.Must(storage.Must(largest.Wide().Add(largest.Wide())).Add(beyond.Wide()))
	most = storage.Must(most.Add(minus(lastInflow, firstInflow).Wide()))
	return sum, most, capped
}

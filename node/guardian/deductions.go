package guardian

import (
	"errors"
	"io/fs"
	"iter"
	"maps"
	"os"
	"strings"
	"time"

	"github.com/coffer-network/coffer/ledger"
)

const (
	payoutsFile = "payouts.json"
	// withholdFor limits how long an undecided payout delays compensation. Thieves can keep a
	// payout undecided for ever, so the guardian's own clock ends the wait.
	withholdFor = 30 * 24 * time.Hour
	// lookSkewBlocks is how much earlier than an order's creator a signer may have seen a payout.
	lookSkewBlocks = 6
)

// deduction is the amount by which an account's payouts after the closing snapshot reduce its claim, in satoshi.
type deduction struct {
	paid    uint64 // payouts that arrived, less later deposits
	current uint64 // the same, including the undecided payouts that are withheld
	planned uint64 // all planned payouts, which is the most that any guardian can deduct
}

// with returns the deduction with one more payout.
func (d deduction) with(sats uint64, status payoutStatus) deduction {
	d.planned += sats
	if status >= payoutWithheld {
		d.current += sats
	}
	if status == payoutPaid {
		d.paid += sats
	}
	return d
}

// payoutRecord holds the guardian's own timing of the payouts that the snapshot has not finished.
type payoutRecord struct {
	Since map[uint64]time.Time `json:"since"` // by payout: when this guardian first saw it planned

	// NextBatch is above every batch in the logs that the guardian has discarded.
	NextBatch uint64 `json:"next_batch,omitempty"`

	Deductions map[ledger.AccountID]deductionHistory `json:"deductions,omitempty"`
}

// deductionHistory is an account's current deduction at the last look, and how it has recently risen.
type deductionHistory struct {
	Sats  uint64            `json:"sats"`
	Rises map[uint64]uint64 `json:"rises,omitempty"` // by Bitcoin height: the lowest value from which it rose
}

// payBatchesSince lists the batches of the later state that were open or on hold in the earlier one,
// or were planned after it.
func payBatchesSince(earlier, later *ledger.State) iter.Seq[ledger.Batch] {
	return func(yield func(ledger.Batch) bool) {
		for id := range earlier.Live.All() {
			if b, _ := later.Batches.Get(id); b.Kind == ledger.BatchPay && !yield(b) {
				return
			}
		}
		for id := range earlier.OnHold.All() {
			if b, _ := later.Batches.Get(id); b.Kind == ledger.BatchPay && !yield(b) {
				return
			}
		}
		for _, b := range later.Batches.From(earlier.NextBatch) {
			if b.Kind == ledger.BatchPay && !yield(b) {
				return
			}
		}
	}
}

func (g *Guardian) knownPayouts() (r payoutRecord, err error) {
	if err = readJSON(g.at(payoutsFile), &r); errors.Is(err, fs.ErrNotExist) {
		err = nil
	}
	return r, err
}

// noteDiscardedBatches remembers how far the present log has planned, before that log is discarded.
func (g *Guardian) noteDiscardedBatches() error {
	r, err := g.knownPayouts()
	if err != nil || g.latest() == nil {
		return err
	}
	r.NextBatch = max(r.NextBatch, g.latest().NextBatch)
	return writeJSON(g.at(payoutsFile), r)
}

// recordPayouts stores the outcomes that the last look observed, for offline signing.
func (g *Guardian) recordPayouts() error {
	if g.books == nil {
		return nil
	}
	old, err := g.knownPayouts()
	if err != nil {
		return err
	}
	latest, err := g.withArchived(g.books, g.latest())
	if err != nil {
		return err
	}
	outcomes := g.outcomes(latest.State)
	for _, o := range g.observed {
		if err := outcomes.add(o.Spends); err != nil {
			return err
		}
	}
	g.inspected.lacksBatches = latest.NextBatch < old.NextBatch
	r := payoutRecord{Since: map[uint64]time.Time{}, NextBatch: old.NextBatch, Deductions: old.Deductions}
	for b := range payBatchesSince(g.books, latest.State) {
		for _, id := range b.Outflows {
			status, err := outcomes.status(b, id)
			if err != nil {
				return err
			}
			if status == payoutWithheld {
				g.inspected.undecided = append(g.inspected.undecided, b.Chain)
			}
			since, ok := old.Since[id]
			if !ok {
				since = time.Now().UTC()
			}
			r.Since[id] = since
		}
	}
	collections, err := g.recordCollections(latest.State)
	if err != nil || len(r.Since) == 0 && len(old.Since) == 0 && !collections {
		return err
	}
	// A deduction that returns with a missing segment has not risen, and must not be waived.
	if err := writeJSON(g.at(payoutsFile), r); err != nil || g.checkDeductible(latest) != nil {
		return err
	}
	return g.recordRises(latest.State)
}

// payoutStatus is ordered, because a payout that was in several batches has the highest of their results.
type payoutStatus int

const (
	payoutUnpaid payoutStatus = iota
	payoutWithheld
	payoutPaid
)

// status returns what one batch did for one of its payouts. sound is the guardian's snapshot, whose
// outcomes were compared with the chains before it was kept. shown is the payout's status in the outcomeStore.
func (r payoutRecord) status(sound *ledger.State, b ledger.Batch, shown payoutStatus, payout uint64) payoutStatus {
	checkedPayout, _ := sound.Outflows.Get(payout)
	checkedBatch, _ := sound.Batches.Get(b.ID)
	since, seen := r.Since[payout]
	switch {
	case shown == payoutPaid || checkedPayout.State == ledger.Paid:
		return payoutPaid
	case shown == payoutUnpaid || checkedBatch.Done && checkedPayout.State != ledger.Hold || seen && time.Since(since) >= withholdFor:
		return payoutUnpaid
	}
	return payoutWithheld
}

// deductions returns the deductions of the accounts that have payouts or collections after the closing snapshot.
// latest must have the records that were archived since then.
func (g *Guardian) deductions(closing, latest *ledger.State) (map[ledger.AccountID]deduction, error) {
	record, err := g.knownPayouts()
	if err != nil {
		return nil, err
	}
	statuses, outcomes := map[uint64]payoutStatus{}, g.outcomes(latest)
	for b := range payBatchesSince(closing, latest) {
		for _, id := range b.Outflows {
			shown, err := outcomes.status(b, id)
			if err != nil {
				return nil, err
			}
			statuses[id] = max(statuses[id], record.status(g.books, b, shown, id))
		}
	}
	all := map[ledger.AccountID]deduction{}
	for id, status := range statuses {
		o, _ := latest.Outflows.Get(id)
		if before, ok := closing.Outflows.Get(id); !ledger.ReducesClaim(o) || ok && !before.Reserves() {
			continue
		}
		all[o.Account] = all[o.Account].with(closing.ClaimSats(o.Asset, o.Gross), status)
	}
	if err := g.deductCollections(all, closing, latest); err != nil || len(all) == 0 {
		return all, err
	}
	for id, sats := range offsets(closing, latest) {
		if d, ok := all[id]; ok {
			d.paid, d.current = less(d.paid, sats), less(d.current, sats)
			all[id] = d
		}
	}
	return all, nil
}

// offsets returns what each account has paid in beyond its claim in the closing snapshot, in
// satoshi. Whatever became suspense is left out, because its return is not deducted either.
//
// Deposits are taken from the log. Thieves gain nothing by inventing one, because they could as
// well make it and steal it again, and it never raises a claim.
func offsets(closing, latest *ledger.State) map[ledger.AccountID]uint64 {
	in, out := closing.RepaidLoans(), map[ledger.AccountID]uint64{}
	counted := func(d ledger.Inflow) bool {
		return d.State == ledger.InflowCredited || d.State == ledger.InflowSuspense
	}
	for id, d := range latest.Inflows.All() {
		if before, _ := closing.Inflows.Get(id); counted(d) && !counted(before) {
			in[d.Account] += closing.ClaimSats(d.Asset, d.Amount)
		}
	}
	addSuspense := func(sums map[ledger.AccountID]uint64, s *ledger.State) {
		for key, e := range s.Suspense.All() {
			id, asset, _ := strings.Cut(key, "/")
			sums[id] += closing.ClaimSats(asset, e.Amount)
		}
		for id, o := range s.Outflows.All() {
			if before, _ := closing.Outflows.Get(id); o.Kind == ledger.OutflowRefund && o.State != ledger.Refunded && before.State != ledger.Paid {
				sums[o.Account] += closing.ClaimSats(o.Asset, o.Gross)
			}
		}
	}
	for e := range closing.OpenCollections() { // A collection is deducted whole, but this part is in no claim.
		in[e.Collection.Liquidator] += closing.ClaimSats(e.Contract.Terms.Asset, e.Collection.Suspended.Amount)
	}
	addSuspense(in, closing)
	addSuspense(out, latest)
	for id, sats := range out {
		in[id] = less(in[id], sats)
	}
	return in
}

// recordRises notes which deductions have risen since the last look. It stores nothing before a theft.
func (g *Guardian) recordRises(latest *ledger.State) error {
	if _, err := os.Stat(g.at(theftFile)); errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	r, err := g.knownPayouts()
	if err != nil {
		return err
	}
	bonds, err := g.knownBonds()
	if err != nil {
		return err
	}
	now, err := g.deductions(g.books, latest)
	if err != nil {
		return err
	}
	height, before := max(bonds.Height, g.observed[ledger.Bitcoin].Head.Height), r.Deductions
	r.Deductions = map[ledger.AccountID]deductionHistory{}
	for id, d := range now {
		rises := before[id].Rises
		if rises == nil {
			rises = map[uint64]uint64{}
		}
		maps.DeleteFunc(rises, func(at, _ uint64) bool { return at+orderBlocks < height })
		if lowest, ok := rises[height]; before[id].Sats < d.current && (!ok || before[id].Sats < lowest) {
			rises[height] = before[id].Sats
		}
		r.Deductions[id] = deductionHistory{d.current, rises}
	}
	return writeJSON(g.at(payoutsFile), r)
}

// recentRises returns by how much each deduction may have risen after an order was created at a
// Bitcoin height. Signers waive that part, or any claimant could invalidate every order with a small
// withdrawal. The claimant could as well withdraw after the order is signed, and its settlement
// books either payout as debt.
func (g *Guardian) recentRises(o *Order) (map[ledger.AccountID]uint64, error) {
	r, err := g.knownPayouts()
	if err != nil {
		return nil, err
	}
	risen := map[ledger.AccountID]uint64{}
	for id, d := range r.Deductions {
		for at, before := range d.Rises {
			if at+lookSkewBlocks >= o.Height {
				risen[id] = max(risen[id], less(d.Sats, before))
			}
		}
		if o.Root != g.cert.Approval.Root { // The order's snapshot has slightly different prices.
			risen[id] += risen[id] / 4
		}
	}
	return risen, nil
}

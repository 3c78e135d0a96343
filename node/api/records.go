package api

import (
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/api/client"
	"github.com/coffer-network/coffer/node/internal/archive"
)

// records finds the deposits, payouts and batches of one view, in its state and then in the archive.
// Code that needs only open records reads the state directly. Every error is an archive.ErrGap.
type records struct {
	view
	archived archive.Reader
}

func (s *server) records(v view) records { return records{v, s.archive.At(v.Archive)} }

func (r records) deposit(id string) (ledger.Inflow, bool, error) {
	if in, ok := r.Inflows.Get(id); ok || !r.Counted(id) || r.isExternalBond(id) {
		return in, ok, nil // An archived deposit has a tombstone, so other IDs need no archive.
	}
	return r.archived.Deposit(id)
}

func (v view) isExternalBond(outpoint string) bool {
	_, ok := v.External.Get(outpoint)
	return ok
}

func (r records) payout(id uint64) (ledger.Outflow, bool, error) {
	if o, ok := r.Outflows.Get(id); ok || id == 0 || id >= r.NextOutflow {
		return o, ok, nil
	}
	return r.archived.Payout(id)
}

// batchOf returns a payout's batch, which is zero if it has none.
func (r records) batchOf(o ledger.Outflow) (ledger.Batch, error) {
	b, ok := r.Batches.Get(o.Batch)
	if _, inState := r.Outflows.Get(o.ID); ok || inState || o.Batch == 0 {
		return b, nil // A payout is archived together with its batch.
	}
	b, _, err := r.archived.Batch(o.Batch)
	return b, err
}

// shown returns a payout as the API shows it.
func (r records) shown(o ledger.Outflow) (client.Outflow, error) {
	b, err := r.batchOf(o)
	return r.outflow(o, b), err
}

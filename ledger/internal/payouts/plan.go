package payouts

import (
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/batches"
	"github.com/coffer-network/coffer/ledger/internal/core"
	"github.com/coffer-network/coffer/ledger/internal/custody"
	"github.com/coffer-network/coffer/ledger/internal/storage"
)

// NewBatch creates the batch that pays outflows with one anchor, sets their fees and marks them as planned.
func (x *Execution) NewBatch(chain, anchor string, vault custody.Watch, os []core.Outflow, fees []fixed.Int) batches.Batch {
	s := x.State
	b := batches.Batch{ID: *s.NextBatch, Kind: batches.BatchPay, Chain: chain, Key: vault.Key, Anchor: anchor, Vault: vault.Path.Role}
	*s.NextBatch++
	for i, o := range os {
		o.Batch, o.Heir, o.Fee = b.ID, "", fees[i]
		o.Net = storage.Must(fixed.Sub(o.Gross, o.Fee))
		if s.CoinChain(o.Asset) != "" && o.Account != "" {
			o.Mapped = s.mapAddress(o.To)
		}
		x.Move(s.Draw(o), core.Planned)
		b.Outflows = append(b.Outflows, o.ID)
	}
	return b
}

func (x *Execution) plan(o core.Outflow) core.Code {
	if x.State.Custody.HaltOf(o.Asset) != "" && !x.State.evacuates(o) {
		return core.Halted
	}
	a, _ := x.State.Asset(o.Asset)
	switch {
	case x.State.awaitsMove(o, a):
		return core.NoLiquidity
	case o.Account == "" && !core.IsUTXO(a.Chain) && x.State.keysUnproven():
		return core.Halted
	}
	return plannerOf(a.Chain).plan(x, o, a)
}

package payouts

import (
	"slices"

	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/batches"
	"github.com/coffer-network/coffer/ledger/internal/core"
	"github.com/coffer-network/coffer/ledger/internal/custody"
	"github.com/coffer-network/coffer/ledger/internal/storage"
)

// Liabilities is what the books of an asset have now and custody must hold: owed, which
// is what its pool has in cash, reserved and suspended, and the operators' floats,
// less what chains took and cash could not bear yet. They are apart because amounts
// have no sign.
func (s *State) Liabilities(a core.AssetParam) (owed, less fixed.Int) {
	var c fixed.Calc
	if p, ok := s.Pools.Get(a.ID); ok {
		owed, less = c.Add(c.Add(p.Cash, p.Reserved), p.Suspended), c.Add(p.Missing, p.Unswept)
	}
	if a.ID == custody.BtcAsset {
		owed = c.Add(owed, fixed.New(s.Two.Float))
	}
	if chain := address.ChainOf(a.Chain); chain.Float && a.Token == "" {
		for _, w := range s.allVaults(a.Chain) {
			from := s.Senders.At(w.Address)
			owed, less = c.Add(owed, from.Float), c.Add(less, from.Due)
		}
	}
	if c.Err() != nil {
		panic("liabilities of " + a.ID + ": " + c.Err().Error())
	}
	return owed, less
}

// Taken is what a transaction takes out of custody of an asset at most, its fee
// included: exact on Bitcoin. What goes to a vault of ours stays.
func (s *State) Taken(at batches.Attempt, a core.AssetParam) fixed.Int {
	switch {
	case at.Bitcoin != nil:
		out := at.Bitcoin.Fee
		for _, o := range at.Bitcoin.Outputs {
			if o.Outflow != 0 && s.Outflows.At(o.Outflow).Account != "" {
				out += o.Sats
			}
		}
		return fixed.New(out)
	case at.Ethereum != nil && !s.fromVault(at.Ethereum.From):
		if !a.IsNative() {
			return fixed.Int{}
		}
		// A sweep of native coins takes its gas out of them; others burn what we sent for it.
		return storage.Must(fixed.Mul(fixed.New(at.Ethereum.Gas), fixed.New(at.Ethereum.FeeCap)))
	case at.Ethereum != nil && a.Token == "":
		return storage.Must(fixed.Add(at.Ethereum.Value, storage.Must(fixed.Mul(fixed.New(at.Ethereum.Gas), fixed.New(at.Ethereum.FeeCap)))))
	case at.Ethereum != nil && at.Ethereum.To == a.Token:
		return transferred(at.Ethereum.Data)
	case at.Numbered != nil:
		return at.Numbered.Taken(a)
	}
	return fixed.Int{}
}

// MostTaken is the most that any transaction of a batch takes of an asset.
func (s *State) MostTaken(b batches.Batch, a core.AssetParam) (most fixed.Int) {
	for _, at := range b.Attempts {
		if t := s.Taken(at, a); most.Less(t) {
			most = t
		}
	}
	return most
}

func (s *State) fromVault(addr string) bool {
	return slices.ContainsFunc(address.Chains(), func(c address.Chain) bool {
		return s.Watched.At(c.Name+"/"+addr).Purpose == core.PurposeVault
	})
}

// Moves notes what a fact about a block of a chain does to the books: it is called
// when the fact has come to its quorum, and what it returns when that is done.
func (x *Execution) Moves(chain string, height uint64) func() {
	type book struct{ owed, less fixed.Int }
	before := map[string]book{}
	for _, a := range x.State.Assets {
		if a.Chain == chain {
			owed, less := x.State.Liabilities(a)
			before[a.ID] = book{owed, less}
		}
	}
	return func() {
		for _, a := range x.State.Assets {
			was, ok := before[a.ID]
			if !ok {
				continue
			}
			owed, less := x.State.Liabilities(a)
			up, down := storage.Must(fixed.Add(owed, was.less)), storage.Must(fixed.Add(was.owed, less))
			in, out := storage.Must(fixed.Sub(up, core.Lesser(up, down))), storage.Must(fixed.Sub(down, core.Lesser(up, down)))
			if !in.IsZero() || !out.IsZero() {
				x.State.Custody.NoteMove(a.ID, height, in, out)
			}
		}
	}
}

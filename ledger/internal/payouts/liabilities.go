package payouts

import (
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/batches"
	"github.com/coffer-network/coffer/ledger/internal/core"
	"github.com/coffer-network/coffer/ledger/internal/storage"
)

// Liabilities returns what custody must hold of an asset, as owed − less, because amounts are unsigned.
// owed is the pool's cash, reserved and suspended amounts, plus the operators' floats. less is the missing
// and unswept amounts, plus fees that the floats could not bear yet.
func (s *State) Liabilities(a core.AssetParam) (owed, less fixed.Int) {
	var c fixed.Calc
	if p, ok := s.Pools.Get(a.ID); ok {
		owed, less = c.Add(c.Add(p.Cash, p.Reserved), p.Suspended), c.Add(p.Missing, p.Unswept)
	}
	if chain := s.CoinChain(a.ID); chain != "" {
		owed = c.Add(owed, fixed.New(s.poolFloat(chain)))
	}
	if chain := address.FamilyOf(a.Chain); chain.Float && a.Token == "" {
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

// Taken returns the most of an asset that a transaction takes out of custody, including its fee.
// The amount is exact on Bitcoin, where outputs to the cluster's own vaults do not count.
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
		// A sweep of ether pays its gas from that ether. Other sweeps use gas that was sent for them.
		return at.Ethereum.Reserved()
	case at.Ethereum != nil && a.Token == "":
		return plus(at.Ethereum.Value, at.Ethereum.Reserved())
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
	_, is := s.Custody.VaultAt(addr)
	return is
}

// Moves records how a fact about a block changes the liabilities of its chain's assets. Call it
// when the fact reaches its quorum, and call the returned function after the fact has been applied.
func (x *Execution) Moves(chain string, height uint64) func() {
	type book struct{ owed, less, credited, unswept fixed.Int }
	before := map[string]book{}
	for _, a := range x.State.Assets {
		if a.Chain == chain {
			owed, less := x.State.Liabilities(a)
			p := x.State.Pools.At(a.ID)
			before[a.ID] = book{owed, less, p.Credited, p.Unswept}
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
			x.State.noteDeposits(a.ID, height, was.credited, was.unswept, in)
		}
	}
}

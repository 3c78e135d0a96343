package payouts

import (
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/batches"
	"github.com/coffer-network/coffer/ledger/internal/core"
	"github.com/coffer-network/coffer/ledger/internal/custody"
	"github.com/coffer-network/coffer/ledger/internal/storage"
)

func (ethereumPlanner) failsWith(outcome Outcome) bool { return outcome == OutcomeReverted }

// settle books what the final transaction took at its sender: gas from its
// float, and of the native coin what it moved.
func (ethereumPlanner) settle(x *Execution, b batches.Batch, a batches.Attempt, f FinalFact) {
	s := x.State
	value := fixed.Int{}
	if len(a.Ethereum.Data) == 0 && f.Outcome == OutcomePaid {
		value = a.Ethereum.Value
	}
	from := x.nativeSpent(s.Outflows.At(b.Outflows[0]), s.Senders.At(a.Ethereum.From), value, f.Fee, s.heightOf(f))
	if from.Open > 0 && s.fromVault(from.Address) {
		from.Open--
	}
	s.Senders.Put(from.Address, from)
	if o := s.Outflows.At(b.Outflows[0]); o.Kind == core.OutflowMove && f.Outcome == OutcomePaid {
		x.settleMove(o, f)
	}
}

// release books the nonce as used up by a transaction that cost the fee named in the vote.
func (p ethereumPlanner) release(x *Execution, b batches.Batch, act core.OutflowAct) {
	p.settle(x, b, b.Newest(), FinalFact{Outcome: OutcomeReverted, Fee: act.Fee})
	o := x.State.Outflows.At(b.Outflows[0])
	if asset, _ := x.State.Asset(o.Asset); o.OwnCoin(asset) {
		x.BookFee(o.Asset, fixed.Int{}, act.Fee)
	}
}

// heightOf is a final fact's height. What a vote says has none: it is of the past.
func (s *State) heightOf(f FinalFact) uint64 {
	if f.Height == 0 {
		return s.Tips.At(core.Ethereum).Height
	}
	return f.Height
}

// gasArrived books gas for a sweep on its sender as soon as it is mined, and
// takes it back when that block leaves the chain: a sweep that then lacks gas
// waits in the mempool, which costs time and no money.
func (x *Execution) gasArrived(o core.Outflow, arrived bool) {
	if a, _ := x.State.Asset(o.Asset); o.Kind != core.OutflowGas || a.Numbered() || x.State.fromVault(o.To) {
		return
	}
	to := x.State.Senders.At(o.To)
	if arrived {
		to = to.Receive(o.Net)
	} else {
		to = to.Spend(o.Net)
	}
	x.State.Senders.Put(o.To, to)
}

// gasFinal notes that gas has arrived for good.
func (x *Execution) gasFinal(o core.Outflow, height uint64) {
	to := x.State.Senders.At(o.To)
	if x.State.fromVault(o.To) { // A vault's float is in the books, which change only with final facts.
		to = to.Receive(o.Net)
	}
	to.GasOpen--
	to.Gas, to.Settled = storage.Must(fixed.Add(to.Gas, o.Net)), max(to.Settled, height)
	x.State.Senders.Put(o.To, to)
}

// etherArriving returns the ether that mined batches have paid to a vault. It is booked once they are final.
func (s *State) etherArriving(vault string) (wei fixed.Int) {
	for id := range s.Live.All() {
		if a, mined := s.Batches.At(id).BodySpent(); mined && a.Ethereum != nil && a.Ethereum.To == vault {
			wei = plus(wei, a.Ethereum.Value)
		}
	}
	return wei
}

// nativeSpent books what a final transaction took of the native coin at its sender:
// fee, and value if it paid.
func (x *Execution) nativeSpent(o core.Outflow, from custody.Sender, value, fee fixed.Int, height uint64) custody.Sender {
	s := x.State
	used := storage.Must(fixed.Add(value, fee))
	a, _ := s.Asset(o.Asset)
	if s.fromVault(from.Address) {
		if o.OwnCoin(a) {
			return from // out of the pool's coin: its book bears the gas (see settle)
		}
		if s.Custody.RetiredAt(core.Ethereum, from.Address) {
			native, _ := s.Native(core.Ethereum)
			have := plus(s.vaultBalance(from.Address, native), s.etherArriving(from.Address))
			used = used.Min(have) // Ether that is not in the books has paid the rest.
		}
		return from.Spend(used)
	}
	from.Spent, from.Settled = storage.Must(fixed.Add(from.Spent, used)), max(from.Settled, height)
	if !a.IsNative() {
		return from.Spend(used)
	}
	if !value.IsZero() && !from.Uncredited.IsZero() {
		from = s.admitUncredited(o.Asset, from)
	}
	// Of what the pool loses here the value arrives at the hot address, and the rest
	// the float there makes good. Beyond the pool's coin it is gas that was sent.
	took := core.Lesser(used, from.Unswept)
	from.Unswept = storage.Must(fixed.Sub(from.Unswept, took))
	from = from.Spend(storage.Must(fixed.Sub(used, took)))
	p := s.Pools.At(o.Asset)
	p.Unswept = storage.Must(fixed.Sub(p.Unswept, took))
	s.Pools.Put(o.Asset, p)
	float := s.Senders.At(o.To).Spend(storage.Must(fixed.Sub(took, value)))
	// Gas that was paid for and not needed is too little for a sweep of its own, and while
	// it is the pool's, whoever supplied all of a pool cannot withdraw it. The float buys it.
	if left := from.Unswept; s.Version >= 2 && !value.IsZero() && (!float.Float.Less(left) || s.Custody.RetiredAt(core.Ethereum, from.Address)) {
		p = s.Pools.At(o.Asset)
		p.Unswept = storage.Must(fixed.Sub(p.Unswept, left))
		s.Pools.Put(o.Asset, p)
		from, float = from.Receive(left), float.Spend(left)
		from.Unswept = fixed.Int{}
	}
	s.Senders.Put(o.To, float)
	return from
}

package payouts

import (
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/batches"
	"github.com/coffer-network/coffer/ledger/internal/core"
	"github.com/coffer-network/coffer/ledger/internal/custody"
	"github.com/coffer-network/coffer/ledger/internal/storage"
)

func (ethereumPlanner) failsWith(outcome Outcome) bool { return outcome == OutcomeReverted }

// settle debits the sender of the final transaction with its gas and with the ether that it transferred.
func (ethereumPlanner) settle(x *Execution, b batches.Batch, a batches.Attempt, f FinalFact) {
	s := x.State
	value := fixed.Int{}
	if len(a.Ethereum.Data) == 0 && f.Outcome == OutcomePaid {
		value = a.Ethereum.Value
	}
	from := x.nativeSpent(s.Outflows.At(b.Outflows[0]), a, s.Custody.SenderOn(b.Chain, a.Ethereum.From), value, f.Fee, s.heightOf(b.Chain, f))
	if from.Open > 0 && s.fromVault(from.Address) {
		from.Open--
	}
	s.Senders.Store(from)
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

// heightOf returns the height of a final fact. A fact from a vote has none, so the attested height is used.
func (s *State) heightOf(chain string, f FinalFact) uint64 {
	if f.Height == 0 {
		return s.Tips.At(chain).Height
	}
	return f.Height
}

// gasArrived credits a gas transfer to its deposit address as soon as it is mined, and reverses that if
// its block is reorganized. A sweep that then lacks gas waits in the mempool, which costs only time.
func (x *Execution) gasArrived(o core.Outflow, arrived bool) {
	if a, _ := x.State.Asset(o.Asset); o.Kind != core.OutflowGas || a.Numbered() || x.State.fromVault(o.To) {
		return
	}
	to := x.State.Custody.SenderOn(x.State.chainOf(o), o.To)
	if arrived {
		to = to.Receive(o.Net)
	} else {
		to = to.Spend(o.Net)
	}
	x.State.Senders.Store(to)
}

// gasFinal records that a gas transfer is final.
func (x *Execution) gasFinal(o core.Outflow, height uint64) {
	to := x.State.Custody.SenderOn(x.State.chainOf(o), o.To)
	if x.State.fromVault(o.To) { // A vault's float counts as custody, which changes only with final facts.
		to = to.Receive(o.Net)
	}
	to.GasOpen--
	to.Gas, to.Settled = storage.Must(fixed.Add(to.Gas, o.Net)), max(to.Settled, height)
	x.State.Senders.Store(to)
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

// vaultSpent debits a vault's float.
func (s *State) vaultSpent(chain string, vault custody.Sender, wei fixed.Int) custody.Sender {
	if native, _ := s.Native(chain); s.Custody.RetiredAt(chain, vault.Address) {
		wei = wei.Min(plus(s.vaultBalance(vault.Address, native), s.etherArriving(vault.Address))) // Unrecorded ether has paid the rest.
	}
	return vault.Spend(wei)
}

// nativeSpent debits a sender with the ether that a final transaction used: its fee, and its value if it succeeded.
func (x *Execution) nativeSpent(o core.Outflow, attempt batches.Attempt, from custody.Sender, value, fee fixed.Int, height uint64) custody.Sender {
	s := x.State
	used := storage.Must(fixed.Add(value, fee))
	a, _ := s.Asset(o.Asset)
	if s.fromVault(from.Address) {
		if o.OwnCoin(a) {
			return from // The pool's ether pays the gas, which Execution.settle books.
		}
		return s.vaultSpent(a.Chain, from, used)
	}
	from.Spent, from.Settled = storage.Must(fixed.Add(from.Spent, used)), max(from.Settled, height)
	if !a.IsNative() || o.Kind == core.OutflowReturn {
		return from.Spend(used)
	}
	later, laterUncredited := s.WaitingEther(from.Address, o.Asset)
	if !value.IsZero() && !from.Uncredited.IsZero() {
		from = s.admitUncredited(o.Asset, from, laterUncredited)
	}
	if attempt.FloatPays && value.IsZero() { // A cancel uses the address's gas first.
		from, used = from.Spend(used.Min(from.Float)), minus(used, from.Float)
	}
	// The pool's unswept ether is used first: the value reaches the hot vault, whose float reimburses
	// the fee. Any amount beyond the pool's ether comes from gas that was sent to the address.
	took := core.Lesser(used, minus(from.Unswept, later))
	from.Unswept = storage.Must(fixed.Sub(from.Unswept, took))
	from = from.Spend(storage.Must(fixed.Sub(used, took)))
	p := s.Pools.At(o.Asset)
	p.Unswept = storage.Must(fixed.Sub(p.Unswept, took))
	s.Pools.Put(o.Asset, p)
	float := s.Senders.At(o.To).Spend(storage.Must(fixed.Sub(took, value)))
	// Unused gas is too little for a sweep of its own. While it belongs to the pool, a sole
	// supplier could not withdraw everything, so the float buys it.
	if left := minus(from.Unswept, later); s.Version >= 2 && !value.IsZero() && (!float.Float.Less(left) || s.Custody.RetiredAt(a.Chain, from.Address)) {
		p = s.Pools.At(o.Asset)
		p.Unswept = storage.Must(fixed.Sub(p.Unswept, left))
		s.Pools.Put(o.Asset, p)
		from, float = from.Receive(left), float.Spend(left)
		from.Unswept = minus(from.Unswept, left)
	}
	s.Senders.Put(o.To, float)
	return from
}

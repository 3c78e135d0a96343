package payouts

import (
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/batches"
	"github.com/coffer-network/coffer/ledger/internal/core"
	"github.com/coffer-network/coffer/ledger/internal/storage"
)

// How EVM transactions are replaced before protocol version 5. For later versions, see ethereum_replace.go.

const (
	// BumpMillis is the ledger time without a spend after which an Ethereum fee is bumped.
	// MaxFeeMultiple limits the fee cap relative to the first attempt (see feeCeiling).
	BumpMillis     = 180_000
	MaxFeeMultiple = 5
)

func (x *Execution) legacyAgainEthereum(b batches.Batch, over bool) {
	s := x.State
	late := s.Millis >= b.Planned+BumpMillis
	due := late && !b.Full(false)
	if (due && s.holdsUpRecovery(b) || late && s.pricedOut(b)) && x.Replace(b, batches.AttemptCancel) {
		return
	}
	// An unused nonce blocks every later one (spec: outflows §4.2).
	if waits := x.retryOrReplace(b, over, due); waits && s.Millis > b.Newest().Deadline+s.Params.AttemptMillis {
		x.Replace(b, batches.AttemptCancel)
	}
}

// legacyReplaceEthereum builds the next transaction of a batch, with the same nonce. Its tip and fee cap
// exceed those of every earlier attempt by at least 10%, as nodes require (spec: outflows §4.1).
// The increase is not charged to the payee, whose amount never changes.
func (s *State) legacyReplaceEthereum(b batches.Batch, kind batches.AttemptKind) (next *batches.EthereumTx, short fixed.Int, code core.Code) {
	c, _ := s.Chain(b.Chain)
	today, ok := s.FreshRate(b.Chain)
	if !ok {
		return nil, short, core.Halted
	}
	tx := *b.Newest().Ethereum
	var tipMax, capMax uint64
	for _, a := range b.Attempts {
		tipMax, capMax = max(tipMax, a.Ethereum.Tip), max(capMax, a.Ethereum.FeeCap)
	}
	tip := max(today.Tip, (tipMax*110+99)/100, tipMax+1)
	feeCap := max(tip+2*today.Rate, (capMax*110+99)/100, capMax+1)
	most := min(c.MaxRate, s.feeCeiling(b, kind, min(c.MaxRate, today.Tip+2*today.Rate)))
	evacuates := kind == batches.AttemptCancel && s.Custody.Retired(b.Key)
	if evacuates {
		most = c.MaxRate // The moves have later nonces, and wait for this one.
	}
	if kind == batches.AttemptReprice && today.Tip+2*today.Rate < capMax {
		feeCap = today.Tip + 2*today.Rate
		tip = min(today.Tip, feeCap)
	} else if feeCap > most {
		// The market price may exceed this payout's limit, but a replacement that outbids the
		// earlier attempts is still useful.
		feeCap = most
		tip = min(tip, feeCap)
		outbids := feeCap*100 >= capMax*110 && tip*100 >= tipMax*110 && feeCap > capMax && tip > tipMax
		// During a halt nobody signs the payment, so its first cancel may be all that can use the nonce.
		if !outbids && (!evacuates || b.Newest().Cancels()) {
			return nil, short, core.FeeTooHigh
		}
	}
	gas := tx.Gas - tx.DataGas
	if kind == batches.AttemptCancel {
		tx.To, tx.Value, tx.Data, gas = tx.From, fixed.Int{}, nil, TransferGas
	}
	s.termsAt(b.Chain, feeCap).applyTo(&tx, gas, tip)
	cost := plus(tx.Reserved(), tx.Value)
	if kind != batches.AttemptCancel && feeCap > capMax && !s.mayBump(b, feeCap, cost) {
		return nil, short, core.FeeTooHigh
	}
	if have := s.has(b, tx.From); have.Less(cost) {
		// For a recovery, unrecorded ether may pay for a cancel. A cancel never becomes cheaper, so
		// the first one only outbids the payment, and later ones only follow the gas price.
		recovers := evacuates && (s.awaited(tx.From) || s.Senders.At(tx.From).Abandoned)
		if !recovers || b.Newest().Cancels() && capMax >= today.Tip+today.Rate {
			return nil, storage.Must(fixed.Sub(cost, have)), core.NoLiquidity
		}
		if !b.Newest().Cancels() {
			tx.FeeCap = min(feeCap, (capMax*110+99)/100)
			tx.Tip = min(tip, tx.FeeCap)
		}
	}
	return &tx, short, core.OK
}

// has returns the wei that a sender may spend on a batch's transaction: its float, plus the pool's
// ether if the batch moves that.
func (s *State) has(b batches.Batch, from string) fixed.Int {
	o, sender := s.Outflows.At(b.Outflows[0]), s.Custody.SenderOn(b.Chain, from)
	a, _ := s.Asset(o.Asset)
	switch {
	case o.OwnCoin(a):
		return storage.Must(fixed.Add(sender.Float, storage.Must(fixed.Add(s.nativeFree(a), s.MostTaken(b, a)))))
	case a.IsNative() && o.Kind == core.OutflowSweep:
		have := plus(plus(sender.Float, sender.Unswept), sender.Uncredited)
		if b.Newest().Ethereum.Extra != 0 {
			have = minus(have, sender.Due) // An earlier data fee has exceeded the address's gas.
		}
		return have
	case s.fromVault(from) && s.Custody.RetiredAt(b.Chain, from):
		native, _ := s.Native(b.Chain)
		return s.vaultBalance(from, native)
	}
	return sender.Float
}

// legacyMoreGas sends a sweep's address the gas that a fee bump needs, since it was funded exactly for
// the first attempt. Only one such transfer is open at a time, and the sweep waits for it.
// The cancel of a return is funded alike, because its address is blocked until it is mined.
func (x *Execution) legacyMoreGas(b batches.Batch, wei fixed.Int) {
	o := x.State.Outflows.At(b.Outflows[0])
	if o.Kind != core.OutflowSweep && o.Kind != core.OutflowReturn || o.After != 0 && x.State.Outflows.At(o.After).State != core.Paid || x.State.unfunded(b.Chain, o.From) {
		return
	}
	o, _ = x.State.chargeMoreGas(o, wei)
	o.After = x.sendGas(b.Chain, o.From, wei, 0)
	x.State.Outflows.Put(o.ID, o)
}

// holdsUpRecovery reports whether a batch of an awaited vault would stay below the base fee even after a
// bump. A bump is limited by the fee budget and the recorded balance, but a cancel follows the gas price.
func (s *State) holdsUpRecovery(b batches.Batch) bool {
	tx, base := b.Newest().Ethereum, s.Rates.At(b.Chain).Rate
	if !s.awaited(tx.From) || b.Newest().Cancels() || tx.FeeCap >= base {
		return false
	}
	bumped, _, code := s.legacyReplaceEthereum(b, batches.AttemptBump)
	return code != core.OK || bumped.FeeCap < base
}

// chargeMoreGas adds a further gas transfer to what a token's sweep charges, up to half of the
// amount that it carries. It reports whether the charge covers the whole transfer.
func (s *State) chargeMoreGas(o core.Outflow, wei fixed.Int) (core.Outflow, bool) {
	a, _ := s.Asset(o.Asset)
	fee, code := s.gasCost(a.Chain, TransferGas)
	if s.Version < 3 || code != core.OK || a.IsNative() {
		return o, false
	}
	more, code := s.FeeIn(a, storage.Must(fixed.Add(wei, fee)))
	if code != core.OK {
		return o, false
	}
	charge, half := storage.Must(fixed.Add(o.Charge, more)), storage.Must(fixed.DivFloor(o.Gross, fixed.New(2)))
	o.Charge = o.Charge.Max(charge.Min(half))
	return o, o.Charge == charge
}

// legacyFuel queues gas for a queued sweep if its own deposits can pay for it.
func (x *Execution) legacyFuel(o core.Outflow, wei fixed.Int) bool {
	s := x.State
	o, covered := s.chargeMoreGas(o, wei)
	if !covered || s.unfunded(s.chainOf(o), o.From) {
		return false
	}
	o.After = x.sendGas(s.chainOf(o), o.From, wei, 0)
	s.Outflows.Put(o.ID, o)
	return true
}

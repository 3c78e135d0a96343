package payouts

import (
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/batches"
	"github.com/coffer-network/coffer/ledger/internal/core"
)

// Only a sender's lowest unmined nonce follows the gas price, within MaxRate and the sender's funds (spec:
// outflows §4.1). If later nonces were bumped too, they would reserve the funds that the first one needs.

const (
	bumpMillis = 60_000 // between two transactions of a batch
	// refusedMillis is how long a network may pass over a transaction that pays enough.
	refusedMillis = core.HourMillis
	// lostFeeMultiple times today's fee cap is the most that a disaster recovery bids against a lost transaction.
	lostFeeMultiple = 5
)

func (ethereumPlanner) again(x *Execution, b batches.Batch, over bool) {
	s := x.State
	if s.Outflows.Row(b.Outflows[0]).Return != nil && !b.Newest().Cancels() {
		x.againReturn(b, over)
		return
	}
	if !s.Has(core.GasWindow) {
		x.legacyAgainEthereum(b, over)
		return
	}
	due := s.Millis >= b.Planned+bumpMillis
	if due && s.Millis >= b.Checked+bumpMillis {
		if x.cancelIfRefused(b) {
			return
		}
		b = s.Batches.At(b.ID)
	}
	// An unused nonce blocks every later one (spec: outflows §4.2).
	if waits := x.retryOrReplace(b, over, due); waits && s.Millis > max(b.Newest().Deadline, b.Planned)+s.Params.AttemptMillis {
		x.Replace(b, batches.AttemptCancel)
	}
}

// cancelIfRefused adds up the time in which a vault's payment could have been mined, and cancels it after
// refusedMillis. It does not run during a halt or a pause, so a long gap counts as a few minutes only.
// A sweep is left alone: it holds up only its own address, whose cancel a sequencer would refuse too.
func (x *Execution) cancelIfRefused(b batches.Batch) bool {
	s := x.State
	payment := s.fromVault(b.Newest().Ethereum.From) && !b.Newest().Cancels() && b.Cancel == ""
	if s.minable(b) && (!payment || b.PassedOver < refusedMillis) {
		b.Stuck = 0
		if advances := s.Millis-s.Tips.At(b.Chain).Millis <= refusedMillis/2; payment && advances && s.lowestNonce(b) {
			b.PassedOver += min(s.Millis-max(b.Checked, b.Planned), 5*bumpMillis)
		}
	}
	b.Checked = s.Millis
	s.Batches.Put(b.ID, b)
	if !payment || b.PassedOver < refusedMillis || !x.Replace(b, batches.AttemptCancel) {
		return false
	}
	b = s.Batches.At(b.ID)
	b.Cancel = core.VoteRefund
	s.Batches.Put(b.ID, b)
	x.event(b, "cancel-unmined")
	return true
}

// minable reports whether a batch's newest transaction has its gas, and pays what a block requires today.
func (s *State) minable(b batches.Batch) bool {
	tx := b.Newest().Ethereum
	rate, fresh := s.FreshRate(b.Chain)
	return fresh && tx.FeeCap >= rate.Rate+rate.Tip && tx.Tip >= rate.Tip && tx.Extra+tx.DataGas >= rate.Data &&
		(s.fromVault(tx.From) || !s.feeFunds(b, b.Newest().Cancels()).Less(tx.Reserved()))
}

func (s *State) needsBump(b batches.Batch, rate core.FeeRate) bool {
	tx, today := b.Newest().Ethereum, s.termsAt(b.Chain, rate.Tip+2*rate.Rate)
	if tx.Sequence < s.Host.SequenceEnd(tx.From) && s.Millis >= b.Planned+3*bumpMillis {
		today.feeCap *= lostFeeMultiple // A mempool may hold a transaction of the lost history, whose fee is unknown.
	}
	return (tx.FeeCap < today.feeCap || tx.Extra < today.extra || tx.DataGas < today.dataGas || !s.minable(b)) && s.lowestNonce(b)
}

// outbid returns the lowest fee cap or tip with which a mempool accepts a replacement.
func outbid(fee uint64) uint64 { return max((fee*110+99)/100, fee+1) }

// replace changes the fees of a batch's transaction, or turns it into a cancel. A payee's amount never changes.
func (ethereumPlanner) replace(x *Execution, b batches.Batch, next *batches.Attempt) (short fixed.Int, code core.Code) {
	s := x.State
	if !s.Has(core.GasWindow) {
		next.Ethereum, short, code = s.legacyReplaceEthereum(b, next.Kind)
		return short, code
	}
	tx, cancel := *b.Newest().Ethereum, next.Kind == batches.AttemptCancel
	firstCancel := cancel && !b.Newest().Cancels()
	rate, fresh := s.FreshRate(b.Chain)
	if !fresh || !firstCancel && !s.needsBump(b, rate) {
		return short, core.Halted
	}
	var least, tip uint64
	for _, a := range b.Attempts {
		least, tip = max(least, outbid(a.Ethereum.FeeCap)), max(tip, outbid(a.Ethereum.Tip))
	}
	gas, limit, feeCap := tx.Gas-tx.DataGas, s.feeCapLimit(b.Chain, cancel), least
	if firstCancel {
		tx.To, tx.Value, tx.Data, gas = tx.From, fixed.Int{}, nil, TransferGas
		least = min(least, limit) // An older payment may leave no room. Either transaction may then confirm.
	} else {
		tip = max(tip, rate.Tip)
		least, feeCap = max(least, rate.Rate), max(least, tip+2*rate.Rate)
	}
	terms, funds := s.termsAt(b.Chain, min(feeCap, limit)), s.feeFunds(b, cancel)
	// The moves of a key rotation wait for a first cancel, which costs no more than the payment would have taken.
	if funds.Less(terms.cost(gas)) && least <= limit && (!firstCancel || !s.Custody.Retired(b.Key)) {
		short, terms = minus(terms.cost(gas), funds), terms.within(gas, funds)
	}
	switch {
	case terms.feeCap >= least:
		terms.applyTo(&tx, gas, tip)
		next.Ethereum, next.FloatPays = &tx, true
		return fixed.Int{}, core.OK
	case !firstCancel && s.minable(b):
		return fixed.Int{}, core.NoLiquidity
	}
	return short, core.FeeTooHigh
}

// feeCapLimit returns the highest fee cap of a transaction. A payment leaves room for its cancel.
func (s *State) feeCapLimit(chain string, cancel bool) uint64 {
	c, _ := s.Chain(chain)
	if cancel || !s.Has(core.GasWindow) {
		return c.MaxRate
	}
	return c.MaxRate * 10 / 11
}

package chaintest

import (
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
)

// SetDataFee sets the data fee of a rollup, in the unit of ledger.FeeReport.Data. On the kind op, each
// transaction pays that many wei beside its gas, at the figure of the block that includes it. On the kind nitro,
// its gas limit must leave room for that much gas. Other chains ignore the call.
func (f *Fake) SetDataFee(data uint64) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.kind == address.KindOP || f.kind == address.KindNitro {
		f.data = data
	}
}

// Outage starts or ends a sequencer outage, during which Mine does nothing and Watch reports no fees.
func (f *Fake) Outage(on bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.outage = on
}

// coversData reports whether a transaction can pay the current data fee. A rollup does not include it otherwise.
func (f *Fake) coversData(t *transaction) bool {
	if t.foreign || f.data == 0 {
		return true
	}
	var calc fixed.Calc
	needed, token := calc.Add(t.fee, fixed.New(f.data)), false
	for _, o := range t.body.Outputs {
		if token = o.Asset != f.native; !token {
			needed = calc.Add(needed, o.Amount)
		}
	}
	if f.kind == address.KindNitro {
		return t.body.Gas >= executionGas(token)+f.data
	}
	return calc.Err() == nil && !f.now.balances[t.body.From+"/"+f.native].Less(needed)
}

// chargeData adds the OP Stack's data fee to the fee of a transaction for which coversData holds.
func (f *Fake) chargeData(t *transaction) {
	if f.kind == address.KindOP && !t.foreign {
		t.fee, _ = fixed.Add(t.fee, fixed.New(f.data)) // coversData has checked the sum.
	}
}

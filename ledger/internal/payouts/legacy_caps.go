package payouts

import "github.com/coffer-network/coffer/ledger/fixed"

// legacyRefill is what reconciled inflow does under protocol version 5: it refills both buckets up to their capacity.
func (b *Buckets) legacyRefill(amount fixed.Int) {
	for _, d := range []*Drawn{&b.Hour, &b.Day} {
		if d.Amount = minus(d.Amount, amount); d.Amount.IsZero() {
			*d = Drawn{}
		}
	}
}

package api

import (
	"fmt"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/node/api/client"
)

// settlementShown is a proposal's settlement as the API shows it, or nil if it has none.
func settlementShown(o *ledger.Settlement) *client.Settlement {
	if o == nil {
		return nil
	}
	out := &client.Settlement{TxID: o.TxID}
	for _, p := range o.Payments {
		out.Payments = append(out.Payments, client.Compensation{Account: p.Account, Sats: p.Sats})
	}
	for _, p := range o.Prices {
		out.Prices = append(out.Prices, client.ClosingPrice{Asset: p.Asset, Price: p.Price.String()})
	}
	return out
}

// settlement reads the settlement of a proposal, or says why it cannot be proposed. It returns nil
// for the other kinds of proposals.
func (v view) settlement(kind ledger.ProposalKind, o *client.Settlement) (_ *ledger.Settlement, why string) {
	if (kind == ledger.ProposeSettle) != (o != nil) {
		return nil, "the field settle is required for the kind settle, and not allowed for other kinds"
	}
	if o == nil {
		return nil, ""
	}
	out := &ledger.Settlement{TxID: o.TxID}
	for _, p := range o.Payments {
		out.Payments = append(out.Payments, ledger.Compensation{Account: p.Account, Sats: p.Sats})
	}
	for _, p := range o.Prices {
		price, err := fixed.Parse(p.Price)
		if err != nil {
			return nil, "settle: a price must be written with digits only"
		}
		out.Prices = append(out.Prices, ledger.ClosingPrice{Asset: p.Asset, Price: price})
	}
	if err := v.MaySettle(*out); err != nil {
		return nil, err.Error()
	}
	return out, ""
}

// settlementEffect describes what settling an order does.
func settlementEffect(o ledger.Settlement) string {
	var sats uint64
	for _, p := range o.Payments {
		sats += p.Sats
	}
	return fmt.Sprintf("the %s that guardians paid in transaction %s is deducted from the supply of its recipients (%d in all)",
		readableAmount(fmt.Sprint(sats), 8, "BTC"), o.TxID, len(o.Payments))
}

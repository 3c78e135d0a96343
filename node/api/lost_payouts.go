package api

import (
	"fmt"
	"strings"

	"github.com/coffer-network/coffer/ledger"
)

// recordsLostPayout reports whether a proposal is about a payout that a lost history made.
func recordsLostPayout(p ledger.Proposal) bool {
	return p.Kind == ledger.ProposeDebit || p.RecordsPayout()
}

// lostPayout brings the transaction ID of such a proposal into its chain's spelling, or says why the
// proposal cannot be made. No earlier protocol version's log may contain it.
func (v view) lostPayout(p ledger.Proposal) (why string) {
	a := p.Act
	if !v.Has(ledger.SinglePayment) {
		return v.requires("recording a payout of a lost history", ledger.SinglePayment.Since())
	}
	asset, _ := v.Asset(a.Asset)
	if o, ok := v.Outflows.Get(a.Outflow); ok {
		asset, _ = v.Asset(o.Asset)
	}
	if a.TxID, a.Account = strings.TrimSpace(a.TxID), strings.ToLower(a.Account); !ledger.Numbered(asset.Chain) {
		a.TxID = txID(asset.Chain, a.TxID)
	}
	switch {
	case ledger.Proposal{Kind: p.Kind, Text: "any", Act: a}.WellFormed(): // The ledger checks the other fields.
		return ""
	case p.Kind == ledger.ProposeDebit:
		return "a debit needs an account ID of 32 hex digits, an asset, an amount above 0 and a txid, and takes no other fields"
	}
	return "leave-hold without a batch records a queued payout as paid: it needs the outcome paid, an outflow and a txid, and takes no fee, body or height"
}

// lostPayoutEffect describes what such a proposal does.
func (v view) lostPayoutEffect(p ledger.Proposal) string {
	a := p.Act
	if p.Kind == ledger.ProposeDebit {
		return fmt.Sprintf("account %s is debited %s, which a lost history paid in transaction %s; what its balance does not cover becomes debt",
			a.Account, v.coins(a.Asset, a.Amount), a.TxID)
	}
	payout := fmt.Sprintf("payout %d", a.Outflow)
	if o, ok := v.Outflows.Get(a.Outflow); ok {
		payout += fmt.Sprintf(" of %s to %s", v.coins(o.Asset, o.Gross), o.To)
	}
	return fmt.Sprintf("%s: QUEUED → PAID, because a lost history paid it in transaction %s", payout, a.TxID)
}

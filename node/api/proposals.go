package api

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"strings"

	"github.com/coffer-network/coffer/internal/units"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/address/typed"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/node/api/client"
)

// This file converts proposals that list a chain, or an asset with its pool. Their JSON has the keys of a genesis.toml,
// which are those of the ledger's own types.

// addition reads what a proposal lists, or returns nil for other kinds of proposals. The string is empty unless the
// proposal is unreadable or may not enter the log, and then gives the reason.
func addition(v *ledger.State, kind ledger.ProposalKind, p client.Proposal) (*ledger.Addition, string) {
	about := kind == ledger.ProposeChain || kind == ledger.ProposeAsset
	switch {
	case !about && p.Add == nil:
		return nil, ""
	case !about:
		return nil, "add: a proposal of this kind cannot list a chain or an asset"
	case p.Add == nil:
		return nil, "add: the chain or asset to list is missing"
	}
	out := &ledger.Addition{}
	if p.Add.Chain != nil {
		out.Chain = new(ledger.ChainParam)
		if err := reread(p.Add.Chain, out.Chain); err != nil {
			return nil, "chain: " + err.Error()
		}
	}
	if p.Add.Asset != nil {
		out.Asset = new(ledger.AssetParam)
		if err := reread(p.Add.Asset, out.Asset); err != nil {
			return nil, "asset: " + err.Error()
		}
		c, ok := v.Chain(out.Asset.Chain)
		if !ok && address.CheckNetworkName(out.Asset.Chain) == nil { // Its vote may be open. All EVM networks spell addresses alike.
			c.CAIP2, ok = address.NamespaceEthereum+":1", true
		}
		if ok && out.Asset.Token != "" {
			token, err := typed.Address(out.Asset.Token, c.CAIP2)
			if err != nil {
				return nil, "token: " + err.Error()
			}
			out.Asset.Token = token.Address
		}
	}
	if p.Add.Pool != nil {
		out.Pool = new(ledger.PoolParam)
		if err := reread(p.Add.Pool, out.Pool); err != nil {
			return nil, "pool: " + err.Error()
		}
	}
	switch {
	case kind == ledger.ProposeChain && (out.Chain == nil || out.Asset != nil || out.Pool != nil):
		return nil, "add: expected a chain, without an asset or a pool"
	case kind == ledger.ProposeAsset && (out.Chain != nil || out.Asset == nil || out.Pool == nil):
		return nil, "add: expected an asset and its pool, without a chain"
	}
	return out, ""
}

// reread converts a value to another type through JSON, and rejects unknown fields.
func reread(from, to any) error {
	b, err := json.Marshal(from)
	if err != nil {
		return err
	}
	d := json.NewDecoder(bytes.NewReader(b))
	d.DisallowUnknownFields()
	return d.Decode(to)
}

func additionSaid(a ledger.Addition) *client.Addition {
	out := new(client.Addition)
	for _, x := range []struct {
		is   bool
		from any
		to   *map[string]any
	}{{a.Chain != nil, a.Chain, &out.Chain}, {a.Asset != nil, a.Asset, &out.Asset}, {a.Pool != nil, a.Pool, &out.Pool}} {
		if x.is {
			if err := reread(x.from, x.to); err != nil {
				panic(err) // The value holds only numbers and strings.
			}
		}
	}
	return out
}

// additionEffects describes what a proposal lists, one line at a time.
func additionEffects(a ledger.Addition) []string {
	if c := a.Chain; c != nil {
		of := c.CAIP2
		if name := address.NetworkName(c.CAIP2); name != of {
			of = name + " (" + of + ")"
		}
		rate := units.Of("MaxRate", c.Name, ledger.Listing{})
		lines := []string{fmt.Sprintf("chain %s: %s, scanned from block %d; maximum fee rate %s, minimum fee rate %s", c.Name, of, c.Start, rate.ShowUint(c.MaxRate), rate.ShowUint(c.MinRate))}
		if c.Taproot {
			lines = append(lines, fmt.Sprintf("chain %s: vaults and accounts get Taproot addresses. Existing addresses remain valid, and the change cannot be undone", c.Name))
		}
		if utxo := address.UTXOOf(c.Name); utxo != nil && utxo.CreditsAtFinal {
			lines = append(lines, fmt.Sprintf("chain %s: deposits are credited after %d blocks, or about %d minutes", c.Name, c.Final, c.Final*utxo.BlockSeconds/60))
		}
		return append(lines, networkEffects(*c)...)
	}
	t, p := a.Asset, a.Pool
	coin := "the chain's native coin"
	if t.Token != "" {
		coin = "token " + t.Token
	}
	limit := func(units fixed.Int) string {
		if units.IsZero() {
			return "none"
		}
		return readableAmount(units.String(), t.Decimals, t.Symbol)
	}
	lent := fmt.Sprintf("pool %s: LTV limit %s, liquidation threshold %s, liquidation bonus %s, supply cap %s, borrow cap %s",
		t.ID, percent(p.LTV), percent(p.LT), percent(p.Bonus-min(p.Bonus, 10_000)), limit(p.SupplyCap), limit(p.BorrowCap))
	lines := []string{fmt.Sprintf("asset %s: %s on chain %s, %s, %d decimals", t.ID, t.Symbol, t.Chain, coin, t.Decimals), lent}
	if t.PricedAs != "" {
		lines = append(lines, fmt.Sprintf("asset %s: it has the price of %s, even if its bridge or issuer fails. Only its supply cap bounds that loss", t.ID, t.PricedAs))
	}
	return append(lines, floorEffects(*t, *p)...)
}

// ready rejects a yes vote until the operator's node can follow what the proposal lists.
func (c control) ready(ctx context.Context, v ledger.Vote) error {
	if !v.Yes {
		return nil
	}
	p := v.Proposal
	if b, ok := c.b.View().Ballots.Get(v.Hash.String()); ok {
		p = &b.Proposal
	}
	if p == nil || p.Add == nil {
		return nil
	}
	return c.node.Ready(ctx, *p.Add)
}

// recordsLostPayout reports whether a proposal is about a payout that a lost history made.
func recordsLostPayout(p ledger.Proposal) bool {
	return p.Kind == ledger.ProposeDebit || p.RecordsPayout()
}

// lostPayout brings the transaction ID of such a proposal into its chain's spelling, or explains why the
// proposal cannot be made.
func (v view) lostPayout(p ledger.Proposal) (why string) {
	a := p.Act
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

// settlement reads the settlement of a proposal, or explains why it cannot be proposed. It returns nil for
// the other kinds of proposals.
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

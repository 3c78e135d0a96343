package api

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"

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
	case v.Version < 2:
		return nil, fmt.Sprintf("listing a chain or an asset requires protocol version 2, and this cluster runs version %d: run coffer vote rules %d first", v.Version, ledger.NewestRules)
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
		if c, ok := v.Chain(out.Asset.Chain); ok && out.Asset.Token != "" {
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
		if out.Pool.HasFloors() && v.Version < ledger.CapFloors.Since() { // Earlier releases cannot decode them.
			return nil, view{v}.requires("a pool with CapHourFloor or CapDayFloor", ledger.CapFloors.Since())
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
		lines := []string{fmt.Sprintf("chain %s: %s, scanned from block %d; maximum fee rate %d, minimum fee rate %d", c.Name, of, c.Start, c.MaxRate, c.MinRate)}
		if c.Taproot {
			lines = append(lines, fmt.Sprintf("chain %s: vaults and accounts get Taproot addresses. Existing addresses remain valid, and the change cannot be undone", c.Name))
		}
		return lines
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

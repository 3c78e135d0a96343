package api

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/address/typed"
	"github.com/coffer-network/coffer/node/api/client"
)

// Proposals that list a chain, or an asset with its pool, read and shown. Their JSON has
// the keys of a genesis.toml, which are those of the ledger's own types.

// addition reads what a proposal lists; nil for the other kinds. The text says what cannot
// be read, or why no such proposal may be in the log; empty: nothing.
func addition(v *ledger.State, kind ledger.ProposalKind, p client.Proposal) (*ledger.Addition, string) {
	about := kind == ledger.ProposeChain || kind == ledger.ProposeAsset
	switch {
	case !about && p.Add == nil:
		return nil, ""
	case !about:
		return nil, "add: a proposal of this kind lists nothing"
	case p.Add == nil:
		return nil, "add: say what is to be listed"
	case v.Version < 2:
		return nil, fmt.Sprintf("chains and assets are listed by vote from rules version 2 on, and this cluster has version %d: coffer vote rules %d comes first", v.Version, ledger.NewestRules)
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
	}
	switch {
	case kind == ledger.ProposeChain && (out.Chain == nil || out.Asset != nil || out.Pool != nil):
		return nil, "add: want a chain, and nothing else"
	case kind == ledger.ProposeAsset && (out.Chain != nil || out.Asset == nil || out.Pool == nil):
		return nil, "add: want an asset and its pool, and no chain"
	}
	return out, ""
}

// reread has JSON say the same in another type.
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
				panic(err) // numbers and texts
			}
		}
	}
	return out
}

// additionEffects are what a proposal lists, in lines.
func additionEffects(a ledger.Addition) []string {
	if c := a.Chain; c != nil {
		of := c.CAIP2
		if name := address.NetworkName(c.CAIP2); name != of {
			of = name + " (" + of + ")"
		}
		lines := []string{fmt.Sprintf("chain %s: %s, read from block %d on; payments cost at most %d (fee floor %d)", c.Name, of, c.Start, c.MaxRate, c.MinRate)}
		if c.Taproot {
			lines = append(lines, fmt.Sprintf("chain %s: vaults and accounts get Taproot addresses; those that they have stay good, and nothing leads back", c.Name))
		}
		return lines
	}
	t, p := a.Asset, a.Pool
	coin := "the chain's own coin"
	if t.Token != "" {
		coin = "token " + t.Token
	}
	percent := func(bps uint64) string { return fmt.Sprintf("%d.%02d %%", bps/100, bps%100) }
	lent := fmt.Sprintf("pool %s: LTV %s, liquidation at %s with a bonus of %s; supply cap %s and borrow cap %s base units",
		t.ID, percent(p.LTV), percent(p.LT), percent(p.Bonus-min(p.Bonus, 10_000)), orNone(p.SupplyCap.String()), orNone(p.BorrowCap.String()))
	return []string{fmt.Sprintf("asset %s: %s on chain %s, %s, %d decimals", t.ID, t.Symbol, t.Chain, coin, t.Decimals), lent}
}

// orNone: a cap of 0 is none.
func orNone(amount string) string {
	if amount == "0" {
		return "none"
	}
	return amount
}

// ready has the operator's yes wait until his node can follow what it lists.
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

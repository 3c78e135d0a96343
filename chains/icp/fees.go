package icp

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/chains/icp/wire"
	"github.com/coffer-network/coffer/chains/internal/endpoint"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
)

// fees adds to o the fees of the transfers that are about to be planned. A fee is 0 if the transfer cannot be
// made: a transfer to the minting account would burn the coins, only the ICP ledger supports account
// identifiers, and a sender under a retired key may lack the funds.
func (c *Chain) fees(ctx context.Context, v chains.View, unreadable []string, o *chains.Observations) error {
	known := map[string]terms{} // by canister
	for _, of := range slices.Sorted(maps.Keys(v.Gas)) {
		ask := v.Gas[of]
		if ask.Chain != c.name {
			continue
		}
		canister := c.canister(string(ask.Data))
		to, err := address.ParseICPAccount(ask.To)
		ours := false // Coffer knows the principal and subaccount behind its own account identifiers.
		if v.Watched != nil {
			_, ours = v.Watched.From(to.ID)
		}
		if err != nil || c.assets[string(canister)] == "" || to.Owner == nil && !ours && !c.isNative(canister) {
			o.Gas = append(o.Gas, ledger.GasReport{Of: of})
			continue
		}
		b := c.bookIn(v, canister)
		t, ok := known[string(canister)]
		if !ok {
			if slices.Contains(unreadable, string(canister)) {
				continue
			}
			err = b.guard(func() (err error) {
				t, err = b.terms(ctx)
				return err
			})
			if errors.Is(err, errStopped) || b.concernsOnlyToken(ctx, err) {
				unreadable = append(slices.Clip(unreadable), string(canister))
				if asset := c.assets[string(canister)]; b.isolated && !slices.Contains(o.Unreadable, asset) {
					o.Unreadable = append(o.Unreadable, asset) // Nothing can be swept or paid without its fee.
				}
				continue // The next step asks again.
			}
			if err != nil {
				return err
			}
			known[string(canister)] = t
		}
		if to.ID == t.minter {
			t.fee = 0
		}
		if v.IsRetired(ask.From) {
			var lacks bool
			err := b.guard(func() (err error) {
				lacks, err = b.lacks(ctx, ask)
				return err
			})
			if errors.Is(err, errStopped) || b.concernsOnlyToken(ctx, err) {
				continue
			}
			if err != nil {
				return err
			}
			if lacks {
				t.fee = 0
			}
		}
		o.Gas = append(o.Gas, ledger.GasReport{Of: of, Gas: t.fee})
	}
	return nil
}

// lacks reports whether the sender of a transfer is known to hold less than its value.
func (b *book) lacks(ctx context.Context, ask ledger.GasAsk) (bool, error) {
	from, err := address.ParseICPAccount(ask.From)
	if err != nil || from.Owner == nil && !b.native {
		return false, err
	}
	has, err := b.balance(ctx, from, b.query)
	return has.Less(ask.Value), err
}

// Estimate returns the current fee of a payment in base units of its asset, or 0 if the recipient cannot be paid.
func (c *Chain) Estimate(ctx context.Context, ask ledger.GasAsk) (_ uint64, failure error) {
	defer endpoint.Contain(&failure)
	var o chains.Observations
	err := c.fees(ctx, chains.View{Gas: map[string]ledger.GasAsk{"": ask}}, nil, &o)
	if err == nil && len(o.Gas) == 0 {
		err = errStopped
	}
	if err != nil {
		return 0, fmt.Errorf("fee on %s: %w", c.name, err)
	}
	return o.Gas[0].Gas, nil
}

// terms are a ledger's transfer fee and its minting account.
type terms struct {
	fee    uint64
	minter string
}

func (b *book) terms(ctx context.Context) (t terms, err error) {
	fee, err := b.query(ctx, b.id, "icrc1_fee")
	if err != nil {
		return t, err
	}
	units, err := amountOf(fee)
	if err != nil {
		return t, fmt.Errorf("%w: fee: %w", chains.ErrEndpoint, err)
	}
	t.fee, _ = units.Uint64()
	minter, err := b.query(ctx, b.id, "icrc1_minting_account")
	if err != nil {
		return t, err
	}
	if a, ok := parseAccount(wire.Get(minter)); ok {
		t.minter = a.ID
	}
	return t, nil
}

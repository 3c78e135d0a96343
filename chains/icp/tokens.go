package icp

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/ledger/address"
)

// Each token has its own canister, often on another subnet than ICP's. That subnet can be upgraded
// or stall, and the canister can stop or misbehave. None of this may hold up the other assets.

const (
	// tokenTimeout bounds how long tokens that do not answer delay a step.
	tokenTimeout = 10 * time.Second
	// tokenLead is how far a token's block may be dated after ICP's certified time before the token
	// counts as unreadable. Until then the whole chain counts as behind.
	tokenLead = 30 * time.Second
)

// concernsOnlyToken reports whether a step goes on after an error about a canister. If the endpoint
// itself has failed, the requests about ICP's ledger fail too.
func (c *Chain) concernsOnlyToken(ctx context.Context, canister []byte, err error) bool {
	return err != nil && !c.isNative(canister) && ctx.Err() == nil && !errors.Is(err, chains.ErrCursor)
}

// reportUnreadable adds the canisters that a step could not read to its picture. Their certified
// spends stay in it, because one of them may show that the ledger is outdated.
func (c *Chain) reportUnreadable(o *chains.Observations, v chains.View, at position, canisters []string) error {
	for _, r := range at.Books {
		if !slices.Contains(canisters, string(r.Canister)) {
			continue
		}
		src, err := c.begin(v, &r)
		if err != nil {
			return err
		}
		last, err := c.observe(src, 1)
		if err != nil {
			return err
		}
		o.Spends = append(o.Spends, src.named(last.Spends)...)
		o.Unreadable = append(o.Unreadable, c.assets[string(r.Canister)])
		o.Ignored = append(o.Ignored, chains.Ignored{TxID: address.Principal(r.Canister), Reason: "deposits of this token cannot be detected: " + errStopped.Error()})
	}
	return nil
}

// VerifyTokens returns a *chains.AssetError unless each token's canister serves certified blocks and
// states its fee. It is not part of Reach, because a node must start while a token is unavailable.
func (c *Chain) VerifyTokens(ctx context.Context) error {
	for _, id := range slices.Sorted(maps.Keys(c.assets)) {
		b := c.book([]byte(id))
		if b.native {
			continue
		}
		t, _, err := b.look(ctx, 0, 0)
		if err == nil {
			err = b.back(ctx, t, func(block) bool { return true })
		}
		if err == nil {
			_, err = c.terms(ctx, b.id)
		}
		if err != nil {
			return &chains.AssetError{Asset: c.assets[id], Reason: "the canister " + address.Principal(b.id) + " does not answer as an ICRC-1 ledger with certified ICRC-3 blocks"}
		}
	}
	return nil
}

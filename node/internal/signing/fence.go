package signing

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
)

// The fence against a data directory that is old as a whole (spec: outflows §2.4,
// C10). Raft, keystore and cursors that were all put back to yesterday agree with
// each other; only the chain knows better. A committee of such members would plan
// again what was paid since, out of coins that the chain still has, and every rule
// about anchors would hold. So before a member signs a payment, nothing that its
// ledger has at its free disposal may be consumed on the chain: a single coin or
// sequence that is tells of a payment this ledger knows nothing of.
//
// What batches hold is not asked of all: their spends are facts that the ledger is
// about to learn. Only what the transaction itself consumes must still be there.

// ErrFence means that the chain is ahead of this node's ledger. The attempt is not abandoned: either the ledger
// catches up, or it never does and nothing may be signed.
var ErrFence = errors.New("the chain has already spent a coin or nonce that this node's ledger considers unspent")

// freeResources are what the ledger would plan the next payments of a chain with.
func freeResources(v *ledger.State, chain string) (names []string) {
	switch chain {
	case ledger.Bitcoin:
		tip, _ := v.Tips.Get(chain)
		for name, k := range v.Coins.All() {
			if k.State == ledger.CoinAvailable && k.Height > 0 && k.Height <= tip.Height && !v.RetiredAt(chain, k.Address) {
				names = append(names, name)
			}
		}
	case ledger.Ethereum:
		for _, role := range []string{address.RoleHot, address.RoleGas} {
			if w, ok := v.Vault(chain, role); ok {
				s, _ := v.Senders.Get(w.Address)
				names = append(names, ledger.EthereumAnchor(w.Address, s.Next))
			}
		}
	default:
		names = v.FreeAnchors(chain)
	}
	return names
}

// Fence compares a chain with the ledger before a payout is signed. It remembers the Bitcoin coins that it has seen
// unspent, because the chain view reports their later spends. On other chains it queries every time. The zero value
// is ready to use. A Fence is not safe for concurrent use.
type Fence struct{ seen map[string]bool }

// Check fails with ErrFence if the chain has consumed one of spends, or a coin or nonce that the ledger considers
// free. picture is the observer's view of the chain.
func (f *Fence) Check(ctx context.Context, v *ledger.State, name string, c chains.Chain, spends []string, picture chains.Observations) error {
	free := freeResources(v, name)
	ask := append([]string(nil), spends...)
	held := make(map[string]bool, len(free))
	for _, r := range free {
		held[r] = true
		if !f.seen[r] || name != ledger.Bitcoin {
			ask = append(ask, r)
		}
	}
	for _, s := range picture.Spends {
		if held[s.Anchor] {
			return fmt.Errorf("%w: %s, by %s at height %d", ErrFence, s.Anchor, s.TxID, s.Height)
		}
	}
	if err := checkUnspent(ctx, name, c, ask); err != nil {
		return err
	}
	f.seen = held
	return nil
}

// checkUnspent fails if the chain has consumed one of the resources.
func checkUnspent(ctx context.Context, name string, c chains.Chain, resources []string) error {
	gone, err := c.Consumed(ctx, resources)
	if err != nil {
		return fmt.Errorf("compare the ledger with %s: %w", name, err)
	}
	if len(gone) > 0 {
		return fmt.Errorf("%w: %s and %d more", ErrFence, gone[0], len(gone)-1)
	}
	return nil
}

// checkView fails if this node cannot see whether the batch's coins or number have been used.
func (w *Signer) checkView(v *ledger.State, b ledger.Batch) error {
	if why := w.Observer.Blind(b.Chain); why != "" {
		return fmt.Errorf("this node's view of chain %s is not current: %s", b.Chain, why)
	}
	unreadable := w.Observer.Picture(b.Chain).Unreadable
	for _, id := range b.Outflows {
		if o, _ := v.Outflows.Get(id); slices.Contains(unreadable, o.Asset) {
			return fmt.Errorf("this node cannot read the transactions of %s", o.Asset)
		}
	}
	return nil
}

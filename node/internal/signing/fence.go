package signing

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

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
	switch {
	case ledger.IsUTXO(chain):
		for name, k := range v.Coins.All() {
			if freeCoin(v, chain, k) {
				names = append(names, name)
			}
		}
	case ledger.IsEVM(chain):
		for _, role := range []string{address.RoleHot, address.RoleGas} {
			if w, ok := v.Vault(chain, role); ok {
				s, _ := v.Senders.Get(w.Address)
				names = append(names, ledger.NonceAnchor(chain, w.Address, s.Next))
			}
		}
	default:
		names = v.FreeAnchors(chain)
	}
	return names
}

func freeCoin(v *ledger.State, chain string, k ledger.Coin) bool {
	tip, _ := v.Tips.Get(chain)
	return k.State == ledger.CoinAvailable && k.Height > 0 && k.Height <= tip.Height && k.Chain() == chain && !v.RetiredAt(chain, k.Address)
}

// Fence compares a chain with the ledger before a payout is signed. On a UTXO chain it remembers the coins that it
// has seen unspent, because the chain view reports their later spends. On other chains it queries every time. The zero
// value is ready to use. A Fence serves one chain, and is not safe for concurrent use.
type Fence struct{ seen map[string]bool }

// Check fails with ErrFence if the chain has consumed one of spends, or a coin or nonce that the ledger considers
// free. picture is the observer's view of the chain.
func (f *Fence) Check(ctx context.Context, v *ledger.State, name string, c chains.Chain, spends []string, picture chains.Observations) error {
	if err := checkPicture(v, name, picture); err != nil {
		return err
	}
	if !ledger.IsUTXO(name) {
		return checkUnspent(ctx, name, c, slices.Concat(spends, withoutOtherAssets(freeResources(v, name), spends)))
	}
	if err := checkUnspent(ctx, name, c, spends); err != nil {
		return err
	}
	return f.checkCoins(ctx, v, name, c)
}

// withoutOtherAssets removes the numbers of other assets if a transfer is numbered in its own asset's sequence, so
// that their ledger canisters are not queried. The shared numbers stay: a forgotten payment may have used one.
func withoutOtherAssets(free, spends []string) []string {
	if len(spends) != 1 {
		return free
	}
	own := ledger.AnchorSequence(spends[0])
	return slices.DeleteFunc(free, func(name string) bool {
		sequence := ledger.AnchorSequence(name)
		return own != 0 && sequence != 0 && sequence != own
	})
}

// checkPicture fails if the observer has seen a spend of a coin or nonce that the ledger considers free.
func checkPicture(v *ledger.State, chain string, picture chains.Observations) error {
	var free []string
	if !ledger.IsUTXO(chain) { // Coins are too many to list, and are looked up instead.
		free = freeResources(v, chain)
	}
	for _, s := range picture.Spends {
		if k, ok := v.Coins.Get(s.Anchor); ok && freeCoin(v, chain, k) || slices.Contains(free, s.Anchor) || reassigned(v, chain, s) {
			return fmt.Errorf("%w: %s, by %s at height %d", ErrFence, s.Anchor, s.TxID, s.Height)
		}
	}
	return nil
}

// reassigned reports whether an unplanned transfer has used a number that the ledger has since given to an open batch.
func reassigned(v *ledger.State, chain string, s chains.SeenSpend) bool {
	if !s.Foreign || s.Batch != 0 || !address.FamilyOf(chain).TokenLedgers {
		return false
	}
	for id := range v.Live.All() {
		if b, _ := v.Batches.Get(id); b.Anchor == s.Anchor && !v.Evacuates(b) {
			return true
		}
	}
	return false
}

const (
	// coinsPerQuery is how many coins the adapter is asked about at once. A failure loses only those answers.
	coinsPerQuery = 250
	// parallelQueries is the smallest default number of RPC threads among the releases of Bitcoin Core.
	parallelQueries = 4
)

// checkCoins queries the free coins that the fence has not seen unspent. It remembers the answers even if it fails,
// so an endpoint that limits requests still gets through all coins.
func (f *Fence) checkCoins(ctx context.Context, v *ledger.State, name string, c chains.Chain) error {
	seen := make(map[string]bool, len(f.seen))
	var unseen []string
	for _, coin := range freeResources(v, name) {
		if f.seen[coin] {
			seen[coin] = true
		} else {
			unseen = append(unseen, coin)
		}
	}
	f.seen = seen
	for round := range slices.Chunk(unseen, parallelQueries*coinsPerQuery) {
		queries := slices.Collect(slices.Chunk(round, coinsPerQuery))
		errs := make([]error, len(queries))
		var asking sync.WaitGroup
		for i, coins := range queries[1:] {
			asking.Go(func() { errs[i+1] = checkUnspent(ctx, name, c, coins) })
		}
		errs[0] = checkUnspent(ctx, name, c, queries[0])
		asking.Wait()
		for i, coins := range queries {
			if errs[i] != nil {
				continue
			}
			for _, coin := range coins {
				seen[coin] = true
			}
		}
		if err := errors.Join(errs...); err != nil {
			return err
		}
	}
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
	if len(unreadable) > 0 && address.FamilyOf(b.Chain).TokenLedgers && ledger.AnchorSequence(b.Anchor) == 0 {
		return fmt.Errorf("this node cannot read the transactions of %s, which shared its payment numbers with this batch", unreadable[0])
	}
	for _, id := range b.Outflows {
		if o, _ := v.Outflows.Get(id); slices.Contains(unreadable, o.Asset) {
			return fmt.Errorf("this node cannot read the transactions of %s", o.Asset)
		}
	}
	return nil
}

package thief

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/btcsuite/btcd/btcec/v2/ecdsa"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/chains/ethereum"
	"github.com/coffer-network/coffer/chains/icp"
	"github.com/coffer-network/coffer/chains/solana"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
)

const (
	pollEvery = 100 * time.Millisecond
	// unwatchedNumbers is how far beyond the ledger's next number thieves start on Solana and ICP, so
	// that they use no number, and on Solana no marker, that anybody watches.
	unwatchedNumbers = 1_000_000
	etherTransferGas = 21_000
	// transferSelector begins a call of an ERC-20 token's transfer method.
	transferSelector = "\xa9\x05\x9c\xbb"
	// compactRecovery is the offset that a compact signature of a compressed key adds to its recovery ID.
	compactRecovery = 27 + 4
)

// Loot describes the funds that one transaction stole.
type Loot struct {
	Amount fixed.Int // in base units
	TxID   string    // on ICP, the ID of the request
}

// target is one asset on Ethereum, Solana or ICP, as a chain node shows it.
type target struct {
	chains.Chain
	param ledger.ChainParam
	asset ledger.AssetParam
}

// Holds returns how much of an asset the vaults under the thieves' keys hold now, according to the
// Ethereum, Solana or ICP node at url. The operators' floats are included.
func (t *Thieves) Holds(ctx context.Context, s *ledger.State, url, asset string) (fixed.Int, error) {
	on, err := aim(s, url, asset)
	if err != nil {
		return fixed.Int{}, err
	}
	amount, _, err := on.balance(ctx, t.vaults(s, on.param.Name, address.ChainOf(on.param.Name).Vaults...))
	return amount, err
}

// Take sends what the hot vault under the thieves' keys holds of an asset to an address, through the
// Ethereum, Solana or ICP node at url, and waits until a block has the transaction. It returns
// ErrNothing if the vault holds no more than the fee. Take tokens first, because the native coin pays
// their fee.
func (t *Thieves) Take(ctx context.Context, s *ledger.State, url, asset, to string) (Loot, error) {
	loot, err := t.take(ctx, s, url, asset, to)
	if err != nil {
		return Loot{}, fmt.Errorf("take %s: %w", asset, err)
	}
	return loot, nil
}

func (t *Thieves) take(ctx context.Context, s *ledger.State, url, asset, to string) (Loot, error) {
	on, err := aim(s, url, asset)
	if err != nil {
		return Loot{}, err
	}
	vaults := t.vaults(s, on.param.Name, address.RoleHot)
	if len(vaults) == 0 {
		return Loot{}, ErrNothing
	}
	held, seen, err := on.balance(ctx, vaults[:1])
	if err != nil {
		return Loot{}, err
	}
	anchor, attempt, amount, err := on.plan(ctx, s, vaults[0], to, held, seen)
	if err != nil {
		return Loot{}, err
	}
	unsigned, err := on.Build(attempt)
	if err != nil {
		return Loot{}, err
	}
	signature, err := t.sign(s, vaults[0], unsigned.Inputs[0])
	if err != nil {
		return Loot{}, err
	}
	raw, err := on.Finish(unsigned, []chains.Signature{signature})
	if err != nil {
		return Loot{}, err
	}
	if err := on.Broadcast(ctx, raw.Bytes); err != nil {
		return Loot{}, err
	}
	return Loot{amount, raw.TxID}, poll(ctx, func() (bool, error) {
		used, err := on.Consumed(ctx, []string{anchor})
		return len(used) > 0, err
	})
}

// vaults returns a chain's vaults in these roles that are under the thieves' keys.
func (t *Thieves) vaults(s *ledger.State, chain string, roles ...string) []ledger.Watch {
	var all []ledger.Watch
	for _, role := range roles {
		all = slices.Concat(all, s.VaultsOf(chain, role), s.RetiredVaults(chain, role))
	}
	return slices.DeleteFunc(all, func(w ledger.Watch) bool { return !t.controls(w) })
}

// sign signs for a vault.
func (t *Thieves) sign(s *ledger.State, vault ledger.Watch, in chains.ToSign) (chains.Signature, error) {
	p, _ := s.Chain(vault.Chain)
	master, _ := s.Keys.Get(vault.Key)
	child, _, err := address.ChainOf(vault.Chain).Derive(p.CAIP2, vault.Key, master.Pub, vault.Path)
	if err != nil {
		return chains.Signature{}, err
	}
	if in.Message != nil {
		return t.edwardsChild(child.Delta).sign(in.Message), nil
	}
	compact := ecdsa.SignCompact(t.child(child.Delta), in.Digest[:], true)
	return chains.Signature{RecID: compact[0] - compactRecovery, R: [32]byte(compact[1:33]), S: [32]byte(compact[33:])}, nil
}

// aim opens the adapter of an asset's chain.
func aim(s *ledger.State, url, asset string) (on target, err error) {
	on.asset, _ = s.Asset(asset)
	on.param, _ = s.Chain(on.asset.Chain)
	switch on.param.Name {
	case ledger.Ethereum:
		on.Chain, err = ethereum.New(ethereum.Config{Chain: on.param, Assets: s.Assets, URL: url})
	case ledger.Solana:
		on.Chain, err = solana.New(solana.Config{Chain: on.param, Assets: s.Assets, URL: url})
	case ledger.ICP:
		var root []byte
		if root, err = hex.DecodeString(on.param.RootKey); err == nil {
			on.Chain, err = icp.New(icp.Config{Chain: on.param, Assets: s.Assets, URL: url, RootKey: root})
		}
	default:
		err = fmt.Errorf("%q is not an asset on Ethereum, Solana or ICP", asset)
	}
	return on, err
}

// balance returns what vaults hold at the chain's newest block.
func (on target) balance(ctx context.Context, vaults []ledger.Watch) (fixed.Int, chains.Observations, error) {
	var (
		view   chains.View
		cursor chains.Cursor
		seen   chains.Observations
		held   chains.Held
	)
	for _, w := range vaults {
		view.Vaults = append(view.Vaults, w.PaidAt())
	}
	ask := chains.Ask{Asset: on.asset.ID}
	err := poll(ctx, func() (done bool, err error) {
		if seen, cursor, err = on.Watch(ctx, view, cursor); err != nil || seen.Behind > 0 {
			return false, err
		}
		if ask.Height == 0 { // The height stays, because a token's balance on ICP needs the next block.
			ask.Height = seen.Head.Height
		}
		if held, err = on.Custody(ctx, view, cursor, ask); errors.Is(err, chains.ErrNoBalance) {
			return false, nil
		}
		return true, err
	})
	return held.Amount, seen, err
}

// plan returns the transaction that empties a vault, the nonce or number that it uses up, and the
// amount that it pays.
func (on target) plan(ctx context.Context, s *ledger.State, vault ledger.Watch, to string, held fixed.Int, seen chains.Observations) (anchor string, a ledger.Attempt, amount fixed.Int, err error) {
	chain := address.ChainOf(on.param.Name)
	if seen.Fee == nil {
		return "", a, amount, errors.New("the chain node suggests no fee")
	}
	feeCap := 2*seen.Fee.Rate + seen.Fee.Tip
	var reserve uint64 // of the asset itself
	switch {
	case !chain.Float:
		reserve = on.asset.Gas
	case on.asset.Token != "":
	case chain.Numbered:
		reserve = chain.Most + chain.Keeps
	default:
		reserve = etherTransferGas * feeCap
	}
	if amount, err = fixed.Sub(held, fixed.New(reserve)); err != nil || amount.IsZero() {
		return "", a, amount, ErrNothing
	}
	sender, err := chain.Signer(on.param.CAIP2, vault.Pub)
	if err != nil {
		return "", a, amount, err
	}
	known, _ := s.Senders.Get(vault.Address)
	if chain.Numbered {
		known.Next += unwatchedNumbers
	}
	number, err := on.unused(ctx, sender, known.Next)
	if err != nil {
		return "", a, amount, err
	}
	if !chain.Numbered {
		a.Ethereum = &ledger.EthereumTx{From: sender, Pub: vault.Pub, Path: vault.Path, Sequence: number, FeeCap: feeCap, Tip: seen.Fee.Tip}
		return ledger.NumberedAnchor(sender, number), a, amount, on.payOnEthereum(a.Ethereum, to, amount)
	}
	signer, now := ledger.Signer{Address: sender, Pub: vault.Pub, Path: vault.Path}, uint64(time.Now().UnixMilli())
	a.Numbered = &ledger.NumberedTx{
		Payer: signer, Owner: signer, Number: number, Token: on.asset.Token, Decimals: on.asset.Decimals, To: to, Amount: amount,
		Units: chain.Units, Price: seen.Fee.Rate, Tip: seen.Fee.Tip, Block: seen.Head.Hash, Height: seen.Head.Height,
		Created: now, Expiry: now + chain.TryMillis,
	}
	if !chain.Float {
		a.Numbered.Fee = fixed.New(reserve)
	}
	return ledger.NumberedAnchor(sender, number), a, amount, nil
}

// unused returns a sender's first unused nonce or number, starting at from.
func (on target) unused(ctx context.Context, sender string, from uint64) (uint64, error) {
	for ; ; from++ {
		if used, err := on.Consumed(ctx, []string{ledger.NumberedAnchor(sender, from)}); err != nil || len(used) == 0 {
			return from, err
		}
	}
}

// payOnEthereum makes tx pay an amount of the asset.
func (on target) payOnEthereum(tx *ledger.EthereumTx, to string, amount fixed.Int) (err error) {
	if tx.ChainID, err = strconv.ParseUint(strings.TrimPrefix(on.param.CAIP2, address.NamespaceEthereum+":"), 10, 64); err != nil {
		return err
	}
	if on.asset.Token == "" {
		tx.To, tx.Value, tx.Gas = to, amount, etherTransferGas
		return nil
	}
	payee, err := address.ParseEthereum(to)
	word := func(b []byte) []byte { return append(make([]byte, 32-len(b)), b...) }
	tx.To, tx.Gas, tx.Data = on.asset.Token, on.asset.Gas, slices.Concat([]byte(transferSelector), word(payee[:]), word(amount.Bytes()))
	return err
}

// poll calls step until it is done or fails.
func poll(ctx context.Context, step func() (done bool, err error)) error {
	for {
		if done, err := step(); done || err != nil {
			return err
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(pollEvery):
		}
	}
}

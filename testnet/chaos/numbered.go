//go:build unix

package chaos

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"math/big"
	"slices"
	"strings"
	"time"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/node/api/client"
	"github.com/coffer-network/coffer/testnet/host"
	"github.com/coffer-network/coffer/testnet/solana"
)

// This file holds the load and the checks for Solana and the Internet Computer, whose payouts are numbered.

const (
	icpPool, ckUSDCPool = "icp", "usdc.icp"
	solPool, usdcPool   = "sol", "usdc.sol"

	numberedEach = 6 * time.Second
	// sweptLimit is how long the load waits for the first deposits to be credited. On Solana that takes at least a
	// minute, the rest of which passes under faults.
	sweptLimit = 20 * time.Second
)

// bringer is a user who deposits one asset and withdraws it again.
type bringer struct {
	pool          string
	brings, takes int64 // base units
	payer         *payer
	at            string // where the coins were sent
}

func (r *chaosRun) newBringers() []*bringer {
	var bs []*bringer
	if r.net.ICP != nil {
		bs = append(bs, &bringer{pool: icpPool, brings: 1_000_00000000, takes: 3_00000000}, &bringer{pool: ckUSDCPool, brings: 10_000_000000, takes: 50_000000})
	}
	if r.net.Solana != nil {
		bs = append(bs, &bringer{pool: solPool, brings: 100_000000000, takes: 1_000000000}, &bringer{pool: usdcPool, brings: 10_000_000000, takes: 50_000000})
	}
	return bs
}

// bring opens an account for each user and sends it coins. It does not wait until they are credited, so that crediting
// also happens under faults.
func (r *chaosRun) bring(ctx context.Context, bs []*bringer) error {
	for i, b := range bs {
		p, err := r.load.newPayer(ctx, "who brings "+b.pool, i%chaosNodes, (*client.Wallet).SignerETH)
		if err != nil {
			return err
		}
		a, at, err := r.load.depositAddress(ctx, p, b.pool)
		if err != nil {
			return err
		}
		b.payer, b.at = p, at
		if _, err := r.net.Fund(ctx, a.Symbol, b.at, uint64(b.brings)); err != nil {
			return err
		}
	}
	return nil
}

// take requests payouts as soon as the deposit is credited. It requests at least one, even if the load has ended.
func (r *chaosRun) take(ctx, grace context.Context, b *bringer) {
	if err := r.load.supplied(grace, b.payer, b.pool); err != nil {
		r.breach("%d units of %s were sent to %s, and belong to no account: %v", b.brings, b.pool, b.at, err)
		return
	}
	r.load.payout(grace, b.payer, address.ActionWithdraw, b.pool, b.takes)
	r.load.pay(ctx, grace, b.payer, address.ActionWithdraw, b.pool, b.takes, numberedEach)
}

// supplied waits until an account has something in a pool.
func (l *chaosLoad) supplied(ctx context.Context, p *payer, pool string) error {
	return host.Poll(ctx, func() (bool, error) {
		for _, c := range l.clients {
			asked, cancel := context.WithTimeout(ctx, attemptTime)
			a, err := c.Account(asked, p.id())
			cancel()
			if err == nil {
				return slices.ContainsFunc(a.Health.Positions, func(x client.Position) bool {
					return x.Pool == pool && strings.Trim(x.Collateral, "0") != ""
				}), nil
			}
		}
		return false, nil
	})
}

// vaultOf returns the address of a chain's only vault.
func vaultOf(cl *client.Cluster, chain string) string {
	for _, c := range cl.Chains {
		if c.Name == chain && len(c.Vaults) > 0 {
			return c.Vaults[0].Address
		}
	}
	return ""
}

// readICP reads the blocks of a pool's ledger. It returns the amount in custody and the payments to other accounts.
func (r *chaosRun) readICP(cl *client.Cluster, bs []*bringer, pool, token string) (*big.Int, []moved, error) {
	ours := map[string]bool{}
	for _, at := range append(deposits(bs, pool), vaultOf(cl, ledger.ICP)) {
		a, err := address.ParseICPAccount(at)
		if err != nil {
			return nil, nil, err
		}
		ours[a.ID] = true
	}
	have := new(big.Int)
	var out []moved
	for i, m := range r.net.ICP.Moves(token) {
		if ours[m.To] {
			have.Add(have, m.Amount)
		}
		if !ours[m.From] {
			continue
		}
		have.Sub(have, new(big.Int).Add(m.Amount, m.Fee))
		if !ours[m.To] {
			out = append(out, moved{ledger.ICP, fmt.Sprint(pool, " block ", i), m.To, m.Amount})
		}
	}
	return have, out, nil
}

func deposits(bs []*bringer, pools ...string) (at []string) {
	for _, b := range bs {
		if slices.Contains(pools, b.pool) {
			at = append(at, b.at)
		}
	}
	return at
}

// solanaTx is a result of getTransaction.
type solanaTx struct {
	Version     any
	Transaction []string // the data, and the word "base64"
	Meta        struct {
		Err                                 any
		PreBalances, PostBalances           []int64
		PreTokenBalances, PostTokenBalances []struct {
			Owner         string
			UITokenAmount struct{ Amount string }
		}
	}
}

// besideLamports exceeds the rent that a payout adds for a marker or for the recipient's token account. An account that
// gains no more than this was not paid.
const besideLamports = 5_000_000

// readSolana reads the history of the vault, which pays the fee of every transaction of the cluster.
func (r *chaosRun) readSolana(ctx context.Context, cl *client.Cluster, bs []*bringer) (held map[string]*big.Int, out []moved, err error) {
	url, vault := solana.Archive(r.net.Solana.URL), vaultOf(cl, ledger.Solana)
	ours := append(deposits(bs, solPool, usdcPool), vault)
	held = map[string]*big.Int{solPool: new(big.Int), usdcPool: new(big.Int)}
	for _, at := range ours {
		var lamports struct{ Value int64 }
		if err := solana.Call(ctx, url, &lamports, "getBalance", at); err != nil {
			return nil, nil, err
		}
		held[solPool].Add(held[solPool], big.NewInt(lamports.Value))
	}
	tokens := map[string]*big.Int{} // by owner, from the newest transaction that names the account
	before := ""
	for {
		var page []struct{ Signature string }
		options := map[string]any{"limit": 1000}
		if before != "" {
			options["before"] = before
		}
		if err := solana.Call(ctx, url, &page, "getSignaturesForAddress", vault, options); err != nil {
			return nil, nil, err
		}
		for _, s := range page {
			var tx solanaTx
			if err := solana.Call(ctx, url, &tx, "getTransaction", s.Signature, map[string]any{"encoding": "base64", "maxSupportedTransactionVersion": 1}); err != nil {
				return nil, nil, err
			}
			for _, b := range tx.Meta.PostTokenBalances {
				if n, ok := new(big.Int).SetString(b.UITokenAmount.Amount, 10); ok && tokens[b.Owner] == nil {
					tokens[b.Owner] = n
				}
			}
			if tx.Version != "legacy" || tx.Meta.Err != nil {
				continue // The faucet's transactions have version 1.
			}
			more, err := solanaMoved(s.Signature, tx, ours)
			if err != nil {
				return nil, nil, err
			}
			out = append(out, more...)
		}
		if len(page) < 1000 {
			break
		}
		before = page[len(page)-1].Signature
	}
	for _, at := range ours {
		if n := tokens[at]; n != nil {
			held[usdcPool].Add(held[usdcPool], n)
		}
	}
	return held, out, nil
}

// solanaMoved lists the gains from a transaction of all accounts outside the cluster.
func solanaMoved(id string, tx solanaTx, ours []string) (out []moved, err error) {
	raw, err := base64.StdEncoding.DecodeString(tx.Transaction[0])
	if err != nil {
		return nil, err
	}
	// The layout is the number of signatures, the signatures, a header of three bytes, the number of accounts, and the
	// accounts.
	const signature, key = 64, 32
	at := 1 + signature*int(raw[0]) + 3 + 1
	if len(raw) < at || len(raw) < at+key*int(raw[at-1]) || int(raw[at-1]) != len(tx.Meta.PostBalances) || len(tx.Meta.PreBalances) != len(tx.Meta.PostBalances) {
		return nil, errors.New("transaction " + id + " does not have the form of a Coffer transaction")
	}
	add := func(to string, n *big.Int) {
		if n.Sign() > 0 && !slices.Contains(ours, to) {
			out = append(out, moved{ledger.Solana, id, to, n})
		}
	}
	for i := range tx.Meta.PostBalances {
		if more := tx.Meta.PostBalances[i] - tx.Meta.PreBalances[i]; more > besideLamports {
			add(address.SolanaAddress(raw[at+key*i:at+key*i+key]), big.NewInt(more))
		}
	}
	had := map[string]*big.Int{}
	for _, b := range tx.Meta.PreTokenBalances {
		had[b.Owner], _ = new(big.Int).SetString(b.UITokenAmount.Amount, 10)
	}
	for _, b := range tx.Meta.PostTokenBalances {
		n, ok := new(big.Int).SetString(b.UITokenAmount.Amount, 10)
		if !ok {
			return nil, errors.New("transaction " + id + " leaves no amount")
		}
		if was := had[b.Owner]; was != nil {
			n.Sub(n, was)
		}
		add(b.Owner, n)
	}
	return out, nil
}

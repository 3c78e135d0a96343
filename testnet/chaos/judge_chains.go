//go:build unix

package chaos

import (
	"cmp"
	"context"
	"encoding/hex"
	"fmt"
	"maps"
	"math/big"
	"strings"

	"github.com/btcsuite/btcd/wire"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/node/api/client"
	"github.com/coffer-network/coffer/testnet/icpnode"
	"github.com/ethereum/go-ethereum"
	"github.com/ethereum/go-ethereum/common"
	"github.com/ethereum/go-ethereum/core/types"
	"github.com/ethereum/go-ethereum/crypto"
)

// judgeChains reads the payouts and the coins in custody from the chain nodes, and checks them against the requests and
// the pools.
func (r *chaosRun) judgeChains(ctx context.Context, rep *Report, funded []string) error {
	cl, err := r.net.Nodes[0].Client.Cluster(ctx)
	if err != nil {
		return err
	}
	pools, err := r.net.Nodes[0].Client.Pools(ctx)
	if err != nil {
		return err
	}
	usd, usdPaid, err := r.readToken(ctx, cl, funded)
	if err != nil {
		return fmt.Errorf("read Ethereum: %w", err)
	}
	btc, btcPaid, err := r.readBitcoin(ctx, cl, funded)
	if err != nil {
		return fmt.Errorf("read Bitcoin: %w", err)
	}
	reqs := r.load.requests()
	for i := range reqs {
		if reqs[i].Asset == usdtPool {
			reqs[i].To = strings.ToLower(reqs[i].To)
		}
		if a, err := address.ParseICPAccount(reqs[i].To); err == nil && reqs[i].Asset == ckUSDCPool {
			reqs[i].To = a.ID // Blocks use this format.
		}
	}
	custody := map[string]*big.Int{usdtPool: usd, btcPool: btc}
	paid := append(usdPaid, btcPaid...)
	if r.net.ICP != nil {
		for pool, token := range map[string]string{icpPool: icpnode.ICP, ckUSDCPool: icpnode.USDC} {
			have, out, err := r.readICP(cl, r.bringers, pool, token)
			if err != nil {
				return fmt.Errorf("read the Internet Computer: %w", err)
			}
			custody[pool], paid = have, append(paid, out...)
		}
	}
	if r.net.Solana != nil {
		have, out, err := r.readSolana(ctx, cl, r.bringers)
		if err != nil {
			return fmt.Errorf("read Solana: %w", err)
		}
		maps.Copy(custody, have)
		paid = append(paid, out...)
	}
	wrong := judgePayments(paid, reqs)
	rep.DoublePayments = len(wrong)
	for _, w := range wrong {
		r.breach("payment: %s", w)
	}
	rep.Solvent = true
	for pool, have := range custody {
		rep.Detail.Custody[pool] = have.String()
		for _, p := range pools.Pools {
			if p.ID != pool {
				continue
			}
			rep.Detail.Liabilities[pool] = p.Cash
			if cash, ok := new(big.Int).SetString(p.Cash, 10); !ok || have.Cmp(cash) < 0 {
				rep.Solvent = false
				r.breach("pool %s should hold %s, the chain shows %s", pool, p.Cash, have)
			}
		}
	}
	payouts := map[string]int{}
	for _, m := range paid {
		payouts[m.Chain]++
	}
	r.say("chains: payouts %v, custody %v", payouts, rep.Detail.Custody)
	return nil
}

// readToken sums what vaults and deposit addresses hold, and lists every transfer out of a vault.
func (r *chaosRun) readToken(ctx context.Context, cl *client.Cluster, funded []string) (*big.Int, []moved, error) {
	e := r.net.Ethereum
	have := new(big.Int)
	var from []common.Hash
	ours := map[common.Address]bool{}
	for _, c := range cl.Chains {
		for _, v := range c.Vaults {
			if c.Name == ledger.Ethereum {
				a := common.HexToAddress(v.Address)
				ours[a] = true
				from = append(from, common.BytesToHash(a.Bytes()))
			}
		}
	}
	for _, f := range funded {
		if common.IsHexAddress(f) {
			ours[common.HexToAddress(f)] = true
		}
	}
	for a := range ours {
		b, err := e.TokenBalance(ctx, a)
		if err != nil {
			return nil, nil, err
		}
		have.Add(have, b)
	}
	transfer := crypto.Keccak256Hash([]byte("Transfer(address,address,uint256)"))
	logs, err := e.Client().FilterLogs(ctx, ethereum.FilterQuery{
		FromBlock: new(big.Int), Addresses: []common.Address{e.Token()}, Topics: [][]common.Hash{{transfer}, from},
	})
	if err != nil {
		return nil, nil, err
	}
	var out []moved
	for _, l := range logs {
		if m, ok := tokenMoved(l); ok && !ours[common.HexToAddress(m.To)] {
			out = append(out, m)
		}
	}
	return have, out, nil
}

func tokenMoved(l types.Log) (moved, bool) {
	if len(l.Topics) != 3 || l.Removed {
		return moved{}, false
	}
	return moved{
		Chain: ledger.Ethereum, TxID: l.TxHash.Hex(), To: strings.ToLower(common.BytesToAddress(l.Topics[2].Bytes()).Hex()),
		Amount: new(big.Int).SetBytes(l.Data),
	}, true
}

// readBitcoin reads all blocks. It returns the sum of the cluster's coins, and its payments to other addresses.
func (r *chaosRun) readBitcoin(ctx context.Context, cl *client.Cluster, funded []string) (*big.Int, []moved, error) {
	var chain client.Chain
	for _, c := range cl.Chains {
		if c.Name == ledger.Bitcoin {
			chain = c
		}
	}
	script := func(addr string) ([]byte, error) {
		id, err := address.SplitCAIP10(chain.CAIP2 + ":" + addr)
		if err != nil {
			return nil, err
		}
		return address.ScriptOf(id.Network(), id.Address)
	}
	ours, names := map[string]bool{}, map[string]string{}
	for _, v := range chain.Vaults {
		funded = append(funded, v.Address)
		if v.Taproot != "" {
			funded = append(funded, v.Taproot)
		}
	}
	for _, a := range funded {
		if common.IsHexAddress(a) {
			continue
		}
		s, err := script(a)
		if err != nil {
			return nil, nil, err
		}
		ours[string(s)] = true
	}
	for _, p := range r.load.requests() {
		if p.Asset == btcPool && p.To != "" {
			s, err := script(p.To)
			if err != nil {
				return nil, nil, err
			}
			names[string(s)] = p.To
		}
	}
	rpc := r.net.Bitcoin.RPC()
	tip, err := rpc.Height(ctx)
	if err != nil {
		return nil, nil, err
	}
	coins := map[wire.OutPoint]int64{}
	var out []moved
	for h := int64(1); h <= tip; h++ {
		b, err := rpc.Block(ctx, h)
		if err != nil {
			return nil, nil, err
		}
		for _, tx := range b.Transactions {
			out = append(out, bitcoinMoved(tx, coins, ours, names)...)
		}
	}
	have := new(big.Int)
	for _, v := range coins {
		have.Add(have, big.NewInt(v))
	}
	return have, out, nil
}

// bitcoinMoved applies one transaction to the cluster's coins, and lists what it pays from them to other addresses.
func bitcoinMoved(tx *wire.MsgTx, coins map[wire.OutPoint]int64, ours map[string]bool, names map[string]string) (out []moved) {
	spends := false
	for _, in := range tx.TxIn {
		if _, ok := coins[in.PreviousOutPoint]; ok {
			delete(coins, in.PreviousOutPoint)
			spends = true
		}
	}
	id := tx.TxHash()
	for i, o := range tx.TxOut {
		switch {
		case ours[string(o.PkScript)]:
			coins[wire.OutPoint{Hash: id, Index: uint32(i)}] = o.Value
		case spends:
			to := cmp.Or(names[string(o.PkScript)], "script "+hex.EncodeToString(o.PkScript))
			out = append(out, moved{ledger.Bitcoin, id.String(), to, big.NewInt(o.Value)})
		}
	}
	return out
}

package ethereum

import (
	"context"
	"encoding/json"
	"errors"
	"maps"
	"math/big"
	"slices"
	"time"

	"github.com/ethereum/go-ethereum/common"
	"github.com/ethereum/go-ethereum/common/hexutil"
	"github.com/ethereum/go-ethereum/core/types"
	"github.com/ethereum/go-ethereum/rpc"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/chains/internal/erc20"
	"github.com/coffer-network/coffer/chains/internal/probe"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
)

// A slot lasts 12 seconds, so these are 10 and 50 missed slots in a row.
const lateBlock, stalledBlock = 2 * time.Minute, 10 * time.Minute

// Diagnose implements chains.Diagnoser.
func (c *Chain) Diagnose(ctx context.Context, cur chains.Cursor, now time.Time) []chains.Finding {
	r := probe.Start(ctx, c.rpc.at.Client, func(ctx context.Context) error { return probe.Named("eth_chainId", c.Reach(ctx)) })
	head, busy := new(block), new(block)
	if c.rollup != nil {
		c.rollup.diagnose(ctx, r, cur, now)
	} else if r.Check("blocks", func() chains.Finding {
		best, err := c.Best(ctx)
		if err != nil {
			return probe.Result(probe.Named("eth_blockNumber", err), "")
		}
		best -= min(best, 1) // The newest block may not have reached every node behind a load balancer.
		head, busy, err = c.probeBlocks(ctx, best-min(best, chunkBlocks-1), best)
		return probe.Result(err, "verified the newest blocks, up to %d", best)
	}) {
		r.Check("sync", func() chains.Finding { return c.probeSync(ctx, head.header, now) })
		r.Check("receipts", func() chains.Finding {
			return probe.Result(c.probeReceipts(ctx, busy), "verified the receipts of block %d", busy.Height)
		})
		r.Check("history", func() chains.Finding {
			const advice = "Use a chain node that keeps the bodies, receipts and logs of this block and all later ones."
			return probe.History(c.param, cur, head.Height, advice, func(height uint64) error {
				// Receipts can be checked only in a block that has transactions.
				_, old, err := c.probeBlocks(ctx, height, min(height+3, head.Height))
				if err != nil {
					return err
				}
				return c.probeReceipts(ctx, old)
			})
		})
		r.Check("logs", func() chains.Finding { return c.probeLogs(ctx, busy) })
		r.Check("finality", func() chains.Finding { return c.probeFinality(ctx, head, now) })
		r.Check("balances", func() chains.Finding { return c.probeBalances(ctx, head) })
		for _, token := range slices.Sorted(maps.Keys(c.tokens)) {
			r.Check(c.tokens[token], func() chains.Finding { return c.probeToken(ctx, token, head) })
		}
		r.Check("transactions", func() chains.Finding { return c.probeTransactions(ctx, busy) })
		r.Check("fees", func() chains.Finding { return c.probeFees(ctx) })
		r.Check("batches", func() chains.Finding { return c.probeBatches(ctx, head) })
	}
	r.Check("broadcast", func() chains.Finding {
		// One byte is at most a transaction's type, without any of its fields.
		err := c.rpc.CallContext(ctx, nil, "eth_sendRawTransaction", "0x02")
		return probe.Broadcast(probe.Named("eth_sendRawTransaction", transport(err)), asRPC(err) && !unknown(err))
	})
	return r.Findings()
}

// probeBlocks reads a range of blocks as the follower does. It returns the last one, and the last
// one with transactions if there is one.
func (c *Chain) probeBlocks(ctx context.Context, from, to uint64) (last, busy *block, err error) {
	blocks, err := c.blocks(ctx, heightsOf(from, to))
	if err != nil {
		return new(block), new(block), probe.Named("eth_getBlockByNumber", err)
	}
	for _, last = range blocks {
		if busy == nil || len(last.txs) > 0 || len(busy.txs) == 0 {
			busy = last
		}
	}
	return last, busy, nil
}

func (c *Chain) probeSync(ctx context.Context, head header, now time.Time) chains.Finding {
	var syncing any
	err := c.rpc.CallContext(ctx, &syncing, "eth_syncing")
	f := probe.Age("block", head.made(), now, lateBlock, stalledBlock)
	switch {
	case f.Verdict != chains.Passed:
		return f
	case err != nil:
		return probe.Warn(probe.Named("eth_syncing", transport(err)), probe.Replace, "the endpoint does not say whether it is syncing")
	case syncing != false: // go-ethereum also reports that it is syncing while it only builds an index.
		return probe.Warn(nil, probe.Sync, "the chain node has recent blocks, but says that it is still syncing")
	}
	return f
}

func (c *Chain) probeReceipts(ctx context.Context, b *block) error {
	_, err := c.execution(ctx, b.Hash)
	if len(b.txs) == 0 && errors.Is(err, errNoReceipt) {
		return nil
	}
	return probe.Named("eth_getBlockByHash and eth_getBlockReceipts", err)
}

// probeLogs asks for transfers of any token and, where that is refused, of the listed ones.
func (c *Chain) probeLogs(ctx context.Context, b *block) chains.Finding {
	query := func(contracts ...string) chains.Finding {
		var logs []types.Log
		err := transport(c.rpc.CallContext(ctx, &logs, "eth_getLogs", transferFilter(b.Hash, contracts...)))
		if err == nil && logs == nil {
			err = errors.New("the result is null instead of a list")
		}
		return probe.Result(probe.Named("eth_getLogs", err), "lists the token transfers of block %d", b.Height)
	}
	all := query()
	if all.Verdict != chains.Failed || len(c.tokens) == 0 {
		return all
	}
	if listed := query(slices.Sorted(maps.Keys(c.tokens))...); listed.Verdict != chains.Passed {
		return listed
	}
	return probe.Warn(all.Err, "Allow filters without a contract address, so that the node can report transfers of unlisted tokens.",
		"only filters that name a contract are accepted")
}

func (c *Chain) probeFinality(ctx context.Context, head *block, now time.Time) chains.Finding {
	w, err := c.says(ctx, head.Hash)
	if err != nil {
		return probe.Result(err, "")
	}
	if w.final == nil {
		return probe.Fail(nil, "Check that the consensus client is running and in sync.", "the endpoint reports no finalized block")
	}
	if f, failed := c.probeFinalityAge(now, w.finalized()); failed {
		return f
	}
	if _, err := c.balances(ctx, []string{address.EthereumAddress(stranger(0))}, w.final.Hash.Hex()); errors.Is(err, chains.ErrTransport) {
		return probe.Result(err, "")
	} else if err != nil {
		return probe.Fail(err, "Use a chain node that keeps the state of at least the last 128 blocks.",
			"too little history: balances at the finalized block %d cannot be read", uint64(w.final.Number))
	}
	return probe.Pass("has the state of the finalized block %d", uint64(w.final.Number))
}

// probeBalances tries both ways of reading balances: custody asks for each address, and the search
// for deposits runs balancesCode.
func (c *Chain) probeBalances(ctx context.Context, head *block) chains.Finding {
	if _, err := c.oneByOne(ctx, []string{address.EthereumAddress(stranger(0))}, stateOf(head)); err != nil {
		return probe.Result(probe.Named("eth_getBalance", err), "")
	}
	code := slices.Clone(balancesCode)
	for i := range balancesAtOnce {
		code = append(code, stranger(i).Bytes()...)
	}
	var words hexutil.Bytes
	err := c.rpc.CallContext(ctx, &words, "eth_call", map[string]any{"data": hexutil.Encode(code)}, stateOf(head))
	if err != nil || len(words) != 32*balancesAtOnce {
		return probe.Warn(probe.Named("eth_call", transport(err)), "The node needs one call for each address as a result. Allow eth_call without a recipient.",
			"cannot read %d balances in one call", balancesAtOnce)
	}
	return probe.Pass("reads %d balances in one call", balancesAtOnce)
}

func (c *Chain) probeToken(ctx context.Context, token string, head *block) chains.Finding {
	data := erc20.BalanceOf + common.Bytes2Hex(common.LeftPadBytes(stranger(0).Bytes(), 32))
	var balance hexutil.Bytes
	err := c.rpc.CallContext(ctx, &balance, "eth_call", map[string]string{"to": token, "data": data}, stateOf(head))
	if reverts(err) || err == nil && len(balance) != 32 {
		return probe.Fail(err, "Check the token's address in the genesis.", "there is no ERC-20 token at %s", token)
	}
	return probe.Result(probe.Named("eth_call", transport(err)), "the contract reports balances")
}

func (c *Chain) probeTransactions(ctx context.Context, b *block) chains.Finding {
	for _, block := range []string{"latest", "pending"} {
		if err := c.rpc.CallContext(ctx, new(hexutil.Uint64), "eth_getTransactionCount", stranger(0), block); err != nil {
			return probe.Result(probe.Named("eth_getTransactionCount", transport(err)), "")
		}
	}
	id := common.Hash{1}
	// A rollup's first transaction is a system transaction.
	if i := slices.IndexFunc(b.txs, func(tx transaction) bool { return tx.decode() != nil }); i >= 0 {
		id = b.txs[i].id
	}
	_, _, err := c.PaidTo(ctx, id.Hex())
	if err = probe.Named("eth_getTransactionByHash", err); asRPC(err) && !unknown(err) && !probe.Missing(err) {
		return probe.Warn(err, "Wait until the chain node has indexed its transactions.", "a transaction cannot be looked up now")
	}
	if err == nil {
		err = probe.Named("eth_getTransactionReceipt", transport(c.rpc.CallContext(ctx, new(json.RawMessage), "eth_getTransactionReceipt", id)))
		if asRPC(err) || probe.Missing(err) {
			return probe.Warn(err, "Without this call, a block whose receipts exceed one response cannot be read.", "a single receipt cannot be looked up now")
		}
	}
	if err == nil && len(b.txs) > 0 {
		var raw hexutil.Bytes
		if c.rpc.CallContext(ctx, &raw, "eth_getRawTransactionByBlockHashAndIndex", b.Hash, hexutil.Uint(0)) != nil {
			if err := c.rpc.CallContext(ctx, &raw, "eth_getRawTransactionByHash", b.txs[0].id); err != nil {
				return probe.Warn(probe.Named("eth_getRawTransactionByHash", transport(err)),
					"Without this call, the node stops at the first transaction of a new type.", "the bytes of a transaction cannot be fetched")
			}
		}
	}
	return probe.Result(err, "reports nonces and transactions")
}

func (c *Chain) probeFees(ctx context.Context) chains.Finding {
	if err := c.rpc.CallContext(ctx, new(hexutil.Big), "eth_maxPriorityFeePerGas"); err != nil {
		return probe.Result(probe.Named("eth_maxPriorityFeePerGas", transport(err)), "")
	}
	gas, err := c.Estimate(ctx, ledger.GasAsk{From: address.EthereumAddress(stranger(0)), To: address.EthereumAddress(stranger(1))})
	if err == nil && gas == 0 {
		err = errors.New("the endpoint expects a plain transfer to fail")
	}
	return probe.Result(probe.Named("eth_estimateGas", err), "suggests a priority fee and estimates gas")
}

func (c *Chain) probeBatches(ctx context.Context, head *block) chains.Finding {
	return probe.Limit(custodyBatch, "calls in one batch", func(n int) error {
		batch := make([]rpc.BatchElem, n)
		for i := range batch {
			batch[i] = rpc.BatchElem{Method: "eth_getBalance", Args: []any{stranger(i), stateOf(head)}, Result: new(hexutil.Big)}
		}
		return probe.Named("eth_getBalance", transport(c.rpc.some(ctx, batch, true)))
	})
}

func stateOf(b *block) map[string]any {
	return map[string]any{"blockHash": b.Hash, "requireCanonical": true}
}

// stranger returns the i-th of a series of addresses that have no code and no known key.
func stranger(i int) common.Address {
	return common.BigToAddress(big.NewInt(0xc0ffe4<<32 + int64(i)))
}

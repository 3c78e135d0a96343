package bitcoin

import (
	"context"
	"math"
	"time"

	"github.com/btcsuite/btcd/btcutil"
	"github.com/btcsuite/btcd/chaincfg/chainhash"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/chains/internal/follow"
	"github.com/coffer-network/coffer/chains/internal/probe"
	"github.com/coffer-network/coffer/ledger/address"
)

const (
	// codeUndecodable is RPC_DESERIALIZATION_ERROR of both backends.
	codeUndecodable = -22
	// The network finds no block for two hours with probability e^-12, and for six with e^-36.
	lateBlock, stalledBlock = 2 * time.Hour, 6 * time.Hour
)

// Diagnose implements chains.Diagnoser.
func (c *Chain) Diagnose(ctx context.Context, cur chains.Cursor, now time.Time) []chains.Finding {
	r := probe.Start(ctx, c.rpc.Client, c.Reach)
	var best uint64
	var newest *btcutil.Block
	if r.Check("blocks", func() chains.Finding {
		var err error
		if best, newest, err = c.probeBlocks(ctx); err != nil {
			return probe.Result(err, "")
		}
		return probe.Pass("verified the newest blocks, up to %d", best)
	}) {
		r.Check("sync", func() chains.Finding { return c.probeSync(ctx, newest, now) })
		r.Check("history", func() chains.Finding {
			if err := c.rpc.call(ctx, new([]struct{}), "getchaintips"); err != nil { // The search for a conflict starts at a stale branch.
				return probe.Result(err, "")
			}
			return probe.History(c.param, cur, best, "Use a chain node that has not pruned this block.", func(height uint64) error {
				_, err := c.Read(ctx, height, height, new(follow.State).Want(chains.View{}))
				return err
			})
		})
		r.Check("coins", func() chains.Finding {
			_, err := c.txOut(ctx, newest.Transactions()[0].Hash().String(), 0)
			return probe.Result(err, "reports unspent outputs")
		})
	}
	r.Check("mempool", func() chains.Finding {
		return probe.Result(c.probeMempool(ctx), "reports transactions, conflicts and fees")
	})
	r.Check("broadcast", func() chains.Finding {
		// One byte is shorter than a transaction's version field.
		err := c.rpc.call(ctx, new(string), "sendrawtransaction", "00")
		refusal, refused := asRPC(err)
		return probe.Broadcast(err, refused && refusal.Code == codeUndecodable)
	})
	return r.Findings()
}

// probeBlocks reads the three newest blocks, and returns the last of them with its height.
func (c *Chain) probeBlocks(ctx context.Context) (uint64, *btcutil.Block, error) {
	best, err := c.Best(ctx)
	if err != nil {
		return 0, nil, err
	}
	found, err := c.Read(ctx, best-min(best, 2), best, new(follow.State).Want(chains.View{}))
	if err != nil {
		return 0, nil, err
	}
	newest, err := c.block(ctx, found[len(found)-1].Hash)
	return best, newest, err
}

// syncState is a part of the result of getblockchaininfo.
type syncState struct {
	Blocks          int64 `json:"blocks"`
	Headers         int64 `json:"headers"`
	InitialDownload bool  `json:"initialblockdownload"`
}

func (c *Chain) isPrivate() bool { return c.network == address.Regtest || c.param.Challenge != "" }

// CheckSynced fails with chains.ErrBehind if the chain node is still syncing. On a private network only missing
// blocks count, because Bitcoin Core also reports an initial download if nobody has mined for a day.
func (c *Chain) CheckSynced(ctx context.Context) error {
	var info syncState
	err := c.rpc.call(ctx, &info, "getblockchaininfo")
	if info.Headers-info.Blocks > 1 || info.InitialDownload && !c.isPrivate() {
		return chains.ErrBehind
	}
	return err
}

func (c *Chain) probeSync(ctx context.Context, newest *btcutil.Block, now time.Time) chains.Finding {
	var info syncState
	if err := c.rpc.call(ctx, &info, "getblockchaininfo"); err != nil {
		return probe.Result(err, "")
	}
	if missing := info.Headers - info.Blocks; missing > 1 {
		return probe.Fail(nil, probe.Sync, "the chain node lags: it has %d more blocks to download", missing)
	}
	stalled := stalledBlock
	if c.isPrivate() {
		stalled = math.MaxInt64 // The owner of a private network decides when it has a block.
	}
	return probe.Age("block", newest.MsgBlock().Header.Timestamp, now, lateBlock, stalled)
}

// probeMempool asks about a transaction that does not exist, which every backend can answer.
func (c *Chain) probeMempool(ctx context.Context) error {
	id := chainhash.Hash{1}.String()
	err := c.rpc.call(ctx, new(string), "getrawtransaction", id, 0)
	if refusal, refused := asRPC(err); err != nil && (!refused || refusal.Code != codeNotThere) {
		return err
	}
	if err := c.rpc.call(ctx, new([]struct{}), "gettxspendingprevout", []map[string]any{{"txid": id, "vout": 0}}); err != nil {
		return err
	}
	if _, err := c.leastRate(ctx); err != nil {
		return err
	}
	_, err = c.builtUpon(ctx, id, new(map[string]poolEntry))
	return err
}

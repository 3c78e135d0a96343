package bitcoin

import (
	"context"
	"errors"
	"fmt"
	"math"
	"regexp"
	"strings"
	"time"

	"github.com/btcsuite/btcd/btcutil"
	"github.com/btcsuite/btcd/chaincfg/chainhash"
	"github.com/btcsuite/btcd/wire"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/chains/internal/endpoint"
	"github.com/coffer-network/coffer/chains/internal/follow"
	"github.com/coffer-network/coffer/chains/internal/probe"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
)

const (
	// codeUndecodable is RPC_DESERIALIZATION_ERROR of both backends.
	codeUndecodable = -22
	// A network finds no block in n block times with probability e^-n. On Bitcoin, these are two and six hours.
	lateBlocks, stalledBlocks = 12, 36
)

// blockTimes returns how long the network takes for n blocks on average.
func (c *Chain) blockTimes(n uint64) time.Duration {
	return time.Duration(n*c.utxo.BlockSeconds) * time.Second
}

// Diagnose implements chains.Diagnoser.
func (c *Chain) Diagnose(ctx context.Context, cur chains.Cursor, now time.Time) []chains.Finding {
	var knots *chains.Finding
	r := probe.Start(ctx, c.rpc.Client, func(ctx context.Context) error {
		err := c.Reach(ctx)
		if err == nil {
			knots = c.probeKnots(ctx)
		}
		return err
	})
	if knots != nil && knots.Verdict == chains.Failed {
		knots.Check = "network"
		return []chains.Finding{*knots}
	}
	if knots != nil {
		r.Check("version", func() chains.Finding { return *knots })
	}
	if c.params.minVersion > 0 {
		r.Check("version", func() chains.Finding { return c.probeVersion(ctx) })
	}
	var best uint64
	var newest *btcutil.Block
	if r.Check("blocks", func() chains.Finding {
		var err error
		if best, newest, err = c.probeBlocks(ctx); err != nil {
			return explainBlock(err)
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

// Bitcoin Knots follows a fork that has Bitcoin's genesis block, so Reach accepts it. Since 29.3.knots20260508 it
// enforces BIP 110, and therefore rejects Bitcoin's block 961,632. Since 29.4.1 it also has another proof of work
// and longer block headers.

// firstForkedKnots is the date in the user agent of the first release that enforces BIP 110.
const firstForkedKnots = "20260508"

// knotsAgent matches the part of a user agent such as /Satoshi:29.4.1/Knots:20260508/ that has the release's date.
var knotsAgent = regexp.MustCompile(`/Knots:(\d{8})`)

// probeKnots returns a failure if the chain node follows the fork, a warning if it is an older Bitcoin Knots on the main
// network, and otherwise nil. It ignores failed calls, because btcd and some providers lack getnetworkinfo, and the
// other checks report the remaining methods.
func (c *Chain) probeKnots(ctx context.Context) *chains.Finding {
	forked := func(cause error) *chains.Finding {
		f := probe.Fail(cause, "Use Bitcoin Core, with a new data directory.", "the chain node follows a fork of Bitcoin")
		return &f
	}
	if c.asset != ledger.Bitcoin {
		return nil
	}
	var info struct {
		Agent string `json:"subversion"`
	}
	if c.network == address.Mainnet {
		_ = c.rpc.call(ctx, &info, "getnetworkinfo")
	}
	knots := knotsAgent.FindStringSubmatch(info.Agent)
	if knots != nil && (knots[1] >= firstForkedKnots || strings.Contains(strings.ToLower(info.Agent), "bip110")) {
		return forked(fmt.Errorf("it is a release of Bitcoin Knots that rejects Bitcoin's blocks: %.80q", info.Agent))
	}
	var hash, header string
	if c.rpc.call(ctx, &hash, "getbestblockhash") == nil && c.rpc.call(ctx, &header, "getblockheader", hash, false) == nil &&
		len(header)/2 > wire.MaxBlockHeaderPayload {
		return forked(fmt.Errorf("its newest block header has %d bytes instead of %d, as on the fork that Bitcoin Knots follows", len(header)/2, wire.MaxBlockHeaderPayload))
	}
	if knots != nil {
		f := probe.Warn(nil, "Switch to Bitcoin Core instead of upgrading.", "the chain node is Bitcoin Knots, whose later releases follow a fork of Bitcoin")
		return &f
	}
	return nil
}

// probeVersion checks that the chain node has the fixes without which it may follow an invalid chain.
func (c *Chain) probeVersion(ctx context.Context) chains.Finding {
	var info struct {
		Version uint64 `json:"version"`
	}
	if err := c.rpc.call(ctx, &info, "getnetworkinfo"); err != nil {
		return probe.Result(err, "")
	}
	release := func(v uint64) string {
		if v >= 22_00_00 { // These releases have no leading zero.
			return fmt.Sprintf("%s Core %d.%d.%d", c.utxo.Title, v/1_00_00, v/100%100, v%100)
		}
		return fmt.Sprintf("%s Core %d.%d.%d.%d", c.utxo.Title, v/1_00_00_00, v/1_00_00%100, v/100%100, v%100)
	}
	if info.Version < c.params.minVersion {
		return probe.Fail(nil, "Upgrade to "+release(c.params.minVersion)+" or later.", "%s lacks security fixes", release(info.Version))
	}
	return probe.Pass("%s", release(info.Version))
}

// explainBlock returns the finding for a block that cannot be read.
func explainBlock(err error) chains.Finding {
	switch {
	case errors.Is(err, errMWEB):
		return probe.Fail(err, "Restart the chain node with -rpcserialversion=1, or use an endpoint that has this setting.",
			"blocks include MWEB data, which Coffer does not decode")
	case errors.Is(err, errWork):
		return probe.Fail(err, "The endpoint is faulty or forges blocks, so Coffer attests nothing from it. Use another endpoint.",
			"a block lacks valid proof of work")
	}
	return probe.Result(err, "")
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

func (c *Chain) isPrivate() bool { return c.isRegtest() || c.param.Challenge != "" }

// CheckSynced fails with chains.ErrBehind if the chain node is still syncing. On a private network only missing
// blocks count, because Bitcoin Core also reports an initial download if nobody has mined for a day.
func (c *Chain) CheckSynced(ctx context.Context) (failure error) {
	defer endpoint.Contain(&failure)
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
	stalled := c.blockTimes(stalledBlocks)
	if c.isPrivate() {
		stalled = math.MaxInt64 // The owner of a private network decides when it has a block.
	}
	return probe.Age("block", newest.MsgBlock().Header.Timestamp, now, c.blockTimes(lateBlocks), stalled)
}

// probeMempool asks about a transaction that does not exist, which every backend can answer.
func (c *Chain) probeMempool(ctx context.Context) error {
	id := chainhash.Hash{1}.String()
	err := c.rpc.call(ctx, new(string), "getrawtransaction", id, 0)
	if refusal, refused := asRPC(err); err != nil && (!refused || refusal.Code != codeNotThere) {
		return err
	}
	if _, err := c.inConflict(ctx, []rpcOutpoint{{TxID: id}}, ""); err != nil {
		return err
	}
	if _, err := c.leastRate(ctx); err != nil {
		return err
	}
	_, err = c.builtUpon(ctx, id, new(map[string]poolEntry))
	return err
}

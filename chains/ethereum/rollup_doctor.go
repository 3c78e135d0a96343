package ethereum

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/chains/internal/probe"
	"github.com/coffer-network/coffer/ledger/address"
)

// neededState is how much state a rollup's chain node should keep: the finalized block is up to 30 minutes old, and
// a round through the balances reveals spends that are up to 30 minutes older.
const neededState = time.Hour

// diagnose runs the checks of a rollup, between those of the network and of broadcasting.
func (r *rollup) diagnose(ctx context.Context, run *probe.Run, cur chains.Cursor, now time.Time) {
	var latest, safe, final header
	var head *block
	if !run.Check("blocks", func() chains.Finding {
		if _, err := r.Best(ctx); err != nil {
			return probe.Result(probe.Named("eth_blockNumber", err), "")
		}
		found, err := r.headers(ctx, "finalized", "safe", "latest")
		if err != nil {
			return probe.Result(probe.Named("eth_getBlockByNumber", err), "")
		}
		final, safe, latest = found[0], found[1], found[2]
		// The newest blocks may not have reached every node behind a load balancer.
		if head, err = r.block(ctx, latest.Height-min(latest.Height, 2), ""); err != nil {
			return probe.Result(err, "")
		}
		return probe.Pass("verified the transactions and receipts of block %d", head.Height)
	}) {
		return
	}
	run.Check("sync", func() chains.Finding {
		if r.quiet(latest, final) && now.Sub(latest.made()) > lateBlock {
			return probe.Warn(nil, "Compare the newest block with a block explorer.", "the network is idle, or the chain node has stopped at block %d", latest.Height)
		}
		return r.probeSync(ctx, cmp.Or(latest, head.header), now)
	})
	run.Check("history", func() chains.Finding {
		const advice = "Use a chain node that keeps the bodies, receipts and logs of this block and all later ones."
		var follower chains.Cursor
		if s, err := r.load(cur); err == nil {
			follower = s.Follower
		}
		return probe.History(r.param, follower, latest.Height, advice, func(height uint64) error {
			_, err := r.block(ctx, height, "")
			return err
		})
	})
	run.Check("logs", func() chains.Finding { return r.probeRanges(ctx, head.Height) })
	run.Check("finality", func() chains.Finding { return r.probeState(ctx, now, latest, safe, final) })
	run.Check("balances", func() chains.Finding {
		if _, err := r.readEach(ctx, "", strangers(1), stateOf(head)); err != nil {
			return probe.Result(probe.Named("eth_getBalance", err), "")
		}
		if _, err := r.readTogether(ctx, "", strangers(holdingsAtOnce), stateOf(head)); err != nil {
			return probe.Warn(probe.Named("eth_call", transport(err)), "The node needs many more calls as a result. Allow eth_call without a recipient.",
				"cannot read %d balances in one call", holdingsAtOnce)
		}
		return probe.Pass("reads %d balances in one call", holdingsAtOnce)
	})
	for _, token := range slices.Sorted(maps.Keys(r.tokens)) {
		run.Check(r.tokens[token], func() chains.Finding { return r.probeToken(ctx, token, head) })
	}
	run.Check("transactions", func() chains.Finding { return r.probeTransactions(ctx, head) })
	run.Check("fees", func() chains.Finding {
		if _, err := r.dataFee(ctx); errors.Is(err, chains.ErrTransport) {
			return probe.Result(probe.Named("eth_call", err), "")
		} else if err != nil {
			return probe.Fail(err, "Check that the network is listed with the right kind.", "the endpoint does not report the data fee of the kind %s", r.param.Kind)
		}
		return r.probeFees(ctx)
	})
}

// probeRanges finds the limits of the queries for logs, as the follower does.
func (r *rollup) probeRanges(ctx context.Context, last uint64) chains.Finding {
	r.mu.Lock()
	defer r.mu.Unlock()
	if err := r.measureLimits(ctx, last); err != nil {
		return probe.Result(probe.Named("eth_getLogs", err), "")
	}
	switch l := r.limits; {
	case l.blocks < rangeBlocks || l.addresses < rangeAddresses:
		return probe.Warn(nil, "The node needs more calls and uploads more as a result. Allow 1,000 blocks and 1,000 topics in one query.",
			"accepts only about %d blocks and %d recipients in one query", l.blocks, l.addresses)
	case l.listedOnly:
		return probe.Warn(nil, "Allow filters without a contract address, so that the node can report transfers of unlisted tokens.",
			"only filters that name a contract are accepted")
	}
	return probe.Pass("accepts %d blocks and %d recipients in one query", rangeBlocks, rangeAddresses)
}

// measureLimits lowers the limits until one query succeeds. It waits out a rate limit for as long as it makes progress.
func (r *rollup) measureLimits(ctx context.Context, last uint64) error {
	q := &logSearch{rollup: r}
	for l, waited := r.logLimits(), false; ; l = r.limits {
		from := last - min(last, l.blocks-1)
		_, err := r.query(ctx, from, last, unusedTopics(l.addresses), l.listedOnly)
		if tooMuch(err) {
			_, err = q.learn(ctx, from, last, l.addresses, l.listedOnly)
		}
		switch {
		case r.limits != l:
			waited = false
		case rateLimited(err) && !waited:
			waited = true
			time.Sleep(time.Second)
		default:
			return transport(err)
		}
	}
}

// probeState checks that finality advances, and that the chain node has the state of the finalized block
// and of the last neededState.
func (r *rollup) probeState(ctx context.Context, now time.Time, latest, safe, final header) chains.Finding {
	const advice = "Configure the chain node to keep at least an hour of state, or use an archive node."
	if safe.Hash == "" || final.Hash == "" {
		return probe.Fail(nil, "Check that the rollup node is running and follows Ethereum.", "the endpoint reports no safe or no finalized block")
	}
	mark, err := r.finalityMark(ctx, now, latest, final)
	if err != nil {
		return probe.Result(err, "")
	}
	if f, failed := r.probeFinalityAge(now, mark); failed && !r.quiet(latest, final) {
		return f
	}
	if _, err := r.holdings(ctx, "", strangers(1), final.Hash); errors.Is(err, chains.ErrTransport) {
		return probe.Result(err, "")
	} else if err != nil {
		return probe.Fail(err, advice, "too little history: balances at the finalized block %d cannot be read", final.Height)
	}
	if lag := latest.made().Sub(final.made()); lag >= localFinality && lag < neededState {
		blocks := (latest.Height - min(latest.Height, final.Height)) * uint64(neededState/time.Second) / uint64(lag/time.Second)
		search := nonceSearch{rollup: r, sender: strangers(1)[0], counts: map[uint64]uint64{}}
		if _, err := search.count(ctx, latest.Height-min(latest.Height, blocks)); errors.Is(err, chains.ErrTransport) {
			return probe.Result(err, "")
		} else if err != nil {
			return probe.Warn(err, advice, "has the state of the finalized block %d, but not that of an hour ago", final.Height)
		}
	}
	return probe.Pass("has the state of the finalized block %d", final.Height)
}

func strangers(n int) []string {
	all := make([]string, n)
	for i := range all {
		all[i] = address.EthereumAddress(stranger(i))
	}
	return all
}

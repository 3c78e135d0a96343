package ethereum

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"
	"time"

	"github.com/ethereum/go-ethereum/common"
	"github.com/ethereum/go-ethereum/common/hexutil"
	"github.com/ethereum/go-ethereum/core/types"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/chains/internal/erc20"
)

const (
	// rangeBlocks is a range that most providers accept, and rangeAddresses is go-ethereum's limit for one topic.
	rangeBlocks, rangeAddresses = 1000, 1000
	// limitsLast is how long lower limits are kept. It is short, because a timeout may have been taken for a limit.
	limitsLast = 10 * time.Minute
)

// logLimits is what the endpoint accepts in one query for logs.
type logLimits struct {
	blocks     uint64
	addresses  int
	listedOnly bool // A filter must name contracts.
	since      time.Time
}

func (r *rollup) logLimits() logLimits {
	if r.limits.blocks == 0 || r.now().Sub(r.limits.since) > limitsLast {
		r.limits = logLimits{blocks: rangeBlocks, addresses: rangeAddresses, since: r.now()}
	}
	return r.limits
}

// logSearch finds the Transfer events of a range. It keeps none, because their number has no limit.
type logSearch struct {
	*rollup
	found   func(types.Log) error
	crowded func(height uint64) // The block has more events than one answer holds.
}

// run finds the Transfer events to some addresses in a range, and learns the endpoint's limits on the way.
// They are kept even if it fails, because a rate limit may never allow all the queries that a long range needs.
func (q *logSearch) run(ctx context.Context, from, to uint64, addresses []string) error {
	q.limits = q.logLimits()
	recipients := make([]common.Hash, len(addresses))
	for i, a := range addresses {
		recipients[i] = common.HexToHash(a)
	}
	err := q.collect(ctx, from, to, recipients, false)
	if slow, ok := errors.AsType[net.Error](err); ok && slow.Timeout() && ctx.Err() == nil {
		q.limits.blocks = max(min(to-from+1, q.limits.blocks)/2, 1)
	}
	return err
}

// collect splits a query until the endpoint answers it. Anybody can send events to our addresses, so a lasting limit
// is learned only from a query for addresses that have none.
func (q *logSearch) collect(ctx context.Context, from, to uint64, recipients []common.Hash, listed bool) error {
	split := func(after uint64) error {
		if err := q.collect(ctx, from, after, recipients, listed); err != nil {
			return err
		}
		return q.collect(ctx, after+1, to, recipients, listed)
	}
	switch n := q.limits.addresses; {
	case len(recipients) == 0:
		return nil
	case to-from >= q.limits.blocks:
		return split(from + q.limits.blocks - 1)
	case len(recipients) > n:
		if err := q.collect(ctx, from, to, recipients[:n], listed); err != nil {
			return err
		}
		return q.collect(ctx, from, to, recipients[n:], listed)
	}
	listed = listed || q.limits.listedOnly
	logs, err := q.query(ctx, from, to, recipients, listed)
	if err == nil && len(logs) < longList {
		for _, l := range logs {
			if err := q.found(l); err != nil {
				return err
			}
		}
		return nil
	}
	if err != nil {
		if !tooMuch(err) {
			return transport(err)
		}
		if lowered, err := q.learn(ctx, from, to, len(recipients), listed); err != nil {
			return transport(err)
		} else if lowered {
			return q.collect(ctx, from, to, recipients, listed)
		}
	}
	switch { // There are too many events, and the list may have been cut.
	case !listed && len(q.tokens) > 0:
		return q.collect(ctx, from, to, recipients, true)
	case from < to:
		return split(from + (to-from)/2)
	}
	q.crowded(from)
	return nil
}

// learn lowers the limit that a refused query has exceeded. It reports false if the query was within all limits.
// Endpoints word their refusals freely, so one counts as a limit only if it recurs although the smallest query succeeds.
func (q *logSearch) learn(ctx context.Context, from, to uint64, recipients int, listed bool) (lowered bool, err error) {
	if _, err := q.query(ctx, from, from, unusedTopics(1), len(q.tokens) > 0); err != nil {
		return false, err
	}
	try := func(n int, listed bool) error {
		_, err := q.query(ctx, from, to, unusedTopics(n), listed)
		if tooMuch(err) {
			_, err = q.query(ctx, from, to, unusedTopics(n), listed)
		}
		return err
	}
	if err = try(1, listed); err == nil {
		if err = try(recipients, listed); err == nil || !tooMuch(err) || recipients == 1 {
			return false, err
		}
		q.limits.addresses = recipients / 2
		return true, nil
	}
	if tooMuch(err) && !listed && len(q.tokens) > 0 {
		err = try(1, true)
	}
	switch {
	case err == nil:
		q.limits.listedOnly = true
	case !tooMuch(err):
		return false, err
	case from < to:
		q.limits.blocks = (to - from + 1) / 2
	default:
		return false, err
	}
	return true, nil
}

// unusedTopics returns random words, for which nobody can have made an event.
func unusedTopics(n int) []common.Hash {
	topics := make([]common.Hash, n)
	for i := range topics {
		_, _ = rand.Read(topics[i][:]) // It never fails.
	}
	return topics
}

func (r *rollup) query(ctx context.Context, from, to uint64, recipients []common.Hash, listed bool) (logs []types.Log, err error) {
	filter := map[string]any{"fromBlock": hexutil.Uint64(from), "toBlock": hexutil.Uint64(to), "topics": []any{erc20.Transfer, nil, recipients}}
	if listed {
		filter["address"] = slices.Sorted(maps.Keys(r.tokens))
	}
	if err = r.rpc.CallContext(ctx, &logs, "eth_getLogs", filter); err == nil && logs == nil {
		err = fmt.Errorf("%w: it returned null instead of a list of logs", chains.ErrBehind)
	}
	return logs, err
}

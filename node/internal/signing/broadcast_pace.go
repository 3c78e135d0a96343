package signing

import (
	"cmp"
	"slices"
	"time"

	"github.com/coffer-network/coffer/ledger"
)

// A rollup's calls have a daily budget, and a repeated broadcast takes up to five of them. The pause between two
// broadcasts therefore triples there. An accepted transaction is usually attested before its first repetition, and
// a rejected one is sent once a minute during an outage.
const (
	longestPauseIfAccepted = 5 * time.Minute
	longestPauseIfRejected = time.Minute
)

// sendResult is the result of trying to broadcast a transaction.
type sendResult int

const (
	unsent   sendResult = iota // a signature or the chain's adapter is missing
	rejected                   // the chain node did not take it
	accepted                   // the chain node has it, or its anchor is spent
)

// sending is the last broadcast of a transaction.
type sending struct {
	at     time.Time
	result sendResult
	pause  time.Duration // until the next one
}

func (s sending) due(now time.Time) bool { return now.Sub(s.at) >= s.pause }

// after returns the record of the broadcast that follows s.
func (s sending) after(now time.Time, result sendResult, rollup bool) sending {
	next := sending{at: now, result: result, pause: rebroadcast}
	if result != s.result {
		s.pause = 0
	}
	switch {
	case rollup && result == accepted:
		next.pause = min(3*max(s.pause, rebroadcast), longestPauseIfAccepted)
	case rollup:
		next.pause = min(max(3*s.pause, rebroadcast), longestPauseIfRejected)
	}
	return next
}

// sendOrder returns the attempts of a batch in the order in which they are broadcast. An EVM mempool keeps only the
// highest bid for a nonce, so the highest fee cap comes first there. After a reprice, that is not the newest attempt.
func sendOrder(b ledger.Batch) []ledger.Attempt {
	if b.Newest().Ethereum == nil {
		return b.Attempts
	}
	return slices.SortedFunc(slices.Values(b.Attempts), func(x, y ledger.Attempt) int {
		return cmp.Or(cmp.Compare(y.FeeRate(), x.FeeRate()), cmp.Compare(y.Body, x.Body))
	})
}

// nonceGaps holds, by sender, the lowest nonce for which a rollup has accepted no transaction. A rollup may have no
// pool in which a later nonce could wait, so those are held back.
type nonceGaps map[string]uint64

func (g nonceGaps) precedes(tx *ledger.EthereumTx) bool {
	gap, ok := g[tx.From]
	return ok && gap < tx.Sequence
}

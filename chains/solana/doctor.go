package solana

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/gagliardetto/solana-go"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/chains/internal/probe"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/fixed"
)

const (
	// A finalized block is about 13 seconds old, and a blockhash expires after about a minute.
	lateBlock, stalledBlock = 45 * time.Second, 2 * time.Minute
	// advisedHistory lets a node that was down for a day find every deposit.
	advisedHistory = 24 * time.Hour
	// sampledTransactions is how many recent transactions a diagnosis decodes.
	sampledTransactions = 8
	// codeInvalidParams is Agave's response to bytes that it cannot decode as a transaction.
	codeInvalidParams = -32602
)

// Diagnose implements chains.Diagnoser.
func (c *Chain) Diagnose(ctx context.Context, cur chains.Cursor, now time.Time) []chains.Finding {
	r := probe.Start(ctx, c.node.Client, c.Reach)
	var head spot
	if r.Check("blocks", func() chains.Finding {
		var err error
		head, err = c.probeBlocks(ctx)
		return probe.Result(err, "read the finalized block %d in slot %d", head.Height, head.Slot)
	}) {
		r.Check("sync", func() chains.Finding { return c.probeSync(ctx, head, now) })
		r.Check("history", func() chains.Finding { return c.probeHistory(ctx, cur, head) })
		r.Check("accounts", func() chains.Finding {
			return probe.Limit(accountsAtOnce, "accounts in one call", func(n int) error {
				keys := make([]solana.PublicKey, n)
				for i := range keys {
					keys[i] = probeKey(i)
				}
				return c.node.call(ctx, new(inContext[[]*account]), "getMultipleAccounts", keys, options(head.Slot, map[string]any{"encoding": "base64"}))
			})
		})
		var key solana.PublicKey
		var recent []mention
		if r.Check("transactions", func() chains.Finding {
			var err error
			if key, recent, err = c.probeTransactions(ctx, head); err == nil && len(recent) == 0 {
				return probe.Warn(nil, "Unless the network is idle, enable transaction history on the chain node.", "found no transaction to decode")
			}
			if refusedWith(err, codeNoHistory) {
				return probe.Fail(err, "Start the chain node with --enable-rpc-transaction-history.", "the endpoint keeps no transaction history")
			}
			return probe.Result(err, "decoded %d of the newest transactions", min(len(recent), sampledTransactions))
		}) {
			r.Check("pages", func() chains.Finding { return c.probePages(ctx, key, head) })
		}
		r.Check("fees", func() chains.Finding { return probe.Result(c.probeFees(ctx, head), "reports rent and fees") })
	}
	r.Check("wallets", func() chains.Finding {
		if _, err := c.Blockhash(ctx); err != nil {
			return probe.Warn(err, probe.Replace, "the endpoint serves no blockhash, so wallets cannot send deposits from the app")
		}
		return probe.Pass("serves a blockhash for the transactions of wallets")
	})
	r.Check("broadcast", func() chains.Finding {
		// One byte is shorter than a signature.
		err := c.node.call(ctx, new(string), "sendTransaction", base64.StdEncoding.EncodeToString([]byte{0}),
			map[string]any{"encoding": "base64", "preflightCommitment": "finalized"})
		return probe.Broadcast(err, refusedWith(err, codeInvalidParams))
	})
	return r.Findings()
}

// probeBlocks finds the newest finalized block as the follower does, from the state of an account.
func (c *Chain) probeBlocks(ctx context.Context) (spot, error) {
	_, slot, err := c.node.accounts(ctx, []solana.PublicKey{solana.TokenProgramID}, 0, amountBytes, 0)
	if err != nil {
		return spot{}, err
	}
	head, err := c.node.block(ctx, slot)
	if err != nil {
		return spot{}, err
	}
	var valid inContext[bool]
	if err = c.node.call(ctx, &valid, "isBlockhashValid", head.Hash, options(head.Slot, nil)); err == nil && !valid.Value {
		err = errors.New("isBlockhashValid: the endpoint does not accept the hash of its newest block")
	}
	return head, err
}

func (c *Chain) probeSync(ctx context.Context, head spot, now time.Time) chains.Finding {
	made, err := c.blockTime(ctx, head.Slot)
	if err != nil {
		return probe.Warn(err, probe.Replace, "the endpoint does not report the time of its newest block")
	}
	return probe.Age("finalized block", made, now, lateBlock, stalledBlock)
}

func (c *Chain) blockTime(ctx context.Context, slot uint64) (time.Time, error) {
	_, made, err := c.node.datedBlock(ctx, slot)
	if made == 0 {
		return time.Time{}, cmp.Or(err, errors.New("getBlock: the block has no time"))
	}
	return time.Unix(made, 0), nil
}

func (c *Chain) probeHistory(ctx context.Context, cur chains.Cursor, head spot) chains.Finding {
	const advice = "Raise the chain node's --limit-blockstore-size (--limit-ledger-size before Agave 4.3), or use an endpoint with long-term storage."
	var first uint64
	if err := c.node.call(ctx, &first, "getFirstAvailableBlock"); err != nil {
		return probe.Result(err, "")
	}
	old, err := c.node.below(ctx, head, head.Height-min(window, max(head.Height, 1)-1))
	if err == nil {
		err = c.node.hasBlocks(ctx, old, head)
	}
	if err != nil {
		return probe.Fail(err, advice, "too little history: the last %d blocks cannot be listed", window)
	}
	if s, err := c.load(cur); err == nil && s.head().Slot != 0 && s.head().Slot < first {
		return probe.Fail(nil, "Use an endpoint with long-term storage until the node has caught up, or it may miss deposits.",
			"too little history: the node stopped at slot %d, but the endpoint's history begins at %d", s.head().Slot, first)
	}
	if first > 1 { // Slots have no fixed duration, so only the times of blocks tell how much is kept.
		oldest, err1 := c.blockTime(ctx, first)
		newest, err2 := c.blockTime(ctx, head.Slot)
		if err := errors.Join(err1, err2); err != nil {
			return probe.Warn(err, "Run the check again, because the oldest block may just have been pruned.", "cannot tell how much history the endpoint keeps")
		}
		if kept := newest.Sub(oldest); kept < advisedHistory {
			return probe.Warn(nil, advice, "keeps only about %s of history, so a longer outage of the node can hide deposits", kept)
		}
	}
	return probe.Pass("has the blocks since slot %d", first)
}

// probeTransactions decodes the newest transactions of a busy account, and returns that account
// with its history. A listed mint has the kind of transaction that deposits are.
func (c *Chain) probeTransactions(ctx context.Context, head spot) (key solana.PublicKey, recent []mention, err error) {
	for _, key = range append(slices.Collect(maps.Keys(c.tokens)), solana.SystemProgramID) {
		if recent, err = c.node.history(ctx, key, "", math.MaxUint64, head.Slot); err != nil || len(recent) > 0 {
			break
		}
	}
	if err != nil {
		return key, nil, err
	}
	ids := []string{solana.Signature{1}.String()}
	for _, m := range recent[:min(len(recent), sampledTransactions)] {
		// The newest transactions may not have reached every replica of the endpoint.
		err := patiently(ctx, func() (bool, error) {
			_, err := c.node.transaction(ctx, m.ID)
			return !errors.Is(err, chains.ErrBehind), err
		})
		if err != nil {
			return key, nil, err
		}
		ids = append(ids, m.ID)
	}
	return key, recent, c.node.call(ctx, new(inContext[[]*mention]), "getSignatureStatuses", ids, map[string]any{"searchTransactionHistory": true})
}

// probePages finds the page size of a history. An endpoint may refuse a large page, or shorten it
// without an error.
func (c *Chain) probePages(ctx context.Context, key solana.PublicKey, head spot) chains.Finding {
	var page, more []mention
	var asked int
	f := probe.Limit(historyAtOnce, "signatures in one page", func(n int) error {
		asked = n
		return c.node.call(ctx, &page, "getSignaturesForAddress", key, options(head.Slot, map[string]any{"limit": n}))
	})
	if f.Verdict == chains.Failed || len(page) == 0 || len(page) >= asked {
		return f
	}
	err := c.node.call(ctx, &more, "getSignaturesForAddress", key, options(head.Slot, map[string]any{"limit": 1, "before": page[len(page)-1].ID}))
	if err != nil {
		return probe.Result(err, "")
	}
	if len(more) > 0 {
		return probe.Warn(nil, "Raise the limit if you can: the node needs more requests to read a long history.",
			"the endpoint silently shortens a page of %d signatures to %d", asked, len(page))
	}
	return f
}

func (c *Chain) probeFees(ctx context.Context, head spot) error {
	from, to := probeKey(0).String(), probeKey(1).String()
	p, err := c.ask(ctx, head)
	if err != nil {
		return err
	}
	lamports, err := c.estimate(ctx, chains.View{}, ledger.GasAsk{From: from, To: to, Value: fixed.New(1)}, p, head)
	if err == nil && lamports == 0 {
		err = errors.New("the fee of a plain transfer cannot be estimated")
	}
	return err
}

// probeKey returns the i-th of a series of addresses whose private keys nobody knows.
func probeKey(i int) solana.PublicKey {
	return sha256.Sum256(fmt.Append(nil, "coffer node doctor ", i))
}

package chaintest

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"net/http/httptrace"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/ledger"
)

// Tokens is a chain that has other assets than those of Deposit and Batch.
type Tokens interface {
	// BreakToken makes one listed token fail until the test ends, in the worst way that the chain
	// allows. It returns a payout of that token whose fee the ledger wants estimated.
	BreakToken(t *testing.T) ledger.GasAsk
}

// isolation checks that trouble with a token or an endpoint affects nothing else. Adapters do not
// use price venues.
func isolation(t *testing.T, w Numbered) {
	t.Run("BrokenEndpoint", func(t *testing.T) { brokenEndpoint(t, w, func(cancel func()) { cancel() }) })
	t.Run("PanicInAStep", func(t *testing.T) { brokenEndpoint(t, w, func(func()) { panic(planted) }) })
	t.Run("PanicInACall", func(t *testing.T) { panicInACall(t, w) })
	t.Run("BrokenToken", func(t *testing.T) { brokenToken(t, w) })
}

// brokenEndpoint ends a step at each of its requests in turn. The failure must leave nothing in the
// cursor or in the adapter that hides a deposit from the next step.
func brokenEndpoint(t *testing.T, w Numbered, fail func(cancel func())) {
	e := &eye{chain: w.Adapter(t)}
	for answers := int64(0); answers < maxSteps; answers++ {
		deposit := w.Deposit(t)
		e.watch(map[string]uint64{deposit.Address: 0})
		e.look(t, "the head", always)
		w.Mine(t, 1)

		ctx, cancel := context.WithCancel(t.Context())
		var requests atomic.Int64
		_, next, err := e.chain.Watch(httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{GetConn: func(string) {
			if requests.Add(1) > answers {
				fail(cancel)
			}
		}}), e.view, e.cursor)
		cancel()
		if errors.Is(err, chains.ErrCursor) {
			t.Fatalf("after %d answers, the endpoint's failure is taken for a damaged cursor: %v", answers, err)
		}
		e.cursor = next
		e.look(t, fmt.Sprintf("the deposit of a step that failed after %d answers", answers), sees(deposit.ID))
		switch {
		case requests.Load() == 0:
			t.Skip("the adapter has no HTTP endpoint")
		case requests.Load() <= answers:
			return
		}
	}
}

// planted stands for a panic in the decoder of a response, which runs in the goroutine of the request.
const planted = "a planted panic"

// panicInACall checks that the other methods that call the chain node turn a panic into an error.
func panicInACall(t *testing.T, w Numbered) {
	b := w.Batch(t)
	e := following(t, w, b)
	e.view.Vaults = slices.Sorted(maps.Keys(b.Addresses))
	w.Finalize(t)
	o, raw := e.look(t, "the head", always), finish(t, e.chain, b, 0).Bytes
	var asked atomic.Bool
	ctx := httptrace.WithClientTrace(t.Context(), &httptrace.ClientTrace{GetConn: func(string) { asked.Store(true); panic(planted) }})
	for name, call := range map[string]func(chains.Chain) error{
		"Reach":     func(c chains.Chain) error { return c.Reach(ctx) },
		"Confirms":  func(c chains.Chain) error { _, err := c.Confirms(ctx, e.view, o); return err },
		"Consumed":  func(c chains.Chain) error { _, err := c.Consumed(ctx, []string{b.Anchor.Name}); return err },
		"Broadcast": func(c chains.Chain) error { return c.Broadcast(ctx, raw) },
		"Custody": func(c chains.Chain) error {
			_, err := c.Custody(ctx, e.view, e.cursor, chains.Ask{Asset: b.Pays[0].Asset, Height: o.Tip.Height})
			return err
		},
	} {
		if err := call(w.Adapter(t)); asked.Swap(false) && !errors.Is(err, chains.ErrEndpoint) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// brokenToken checks that deposits and payouts of other assets continue while one token fails.
func brokenToken(t *testing.T, w Numbered) {
	tokens, ok := w.(Tokens)
	if !ok {
		t.Skip("the chain has no tokens")
	}
	e := &eye{chain: w.Adapter(t)}
	e.look(t, "the head", always)
	if anchor := w.Batch(t).Anchor.Name; ledger.AnchorSequence(anchor) != 0 { // ICP isolates a token by its own sequence.
		sender, _, _ := strings.Cut(anchor, ":")
		e.view.Vaults = []string{sender}
		e.view.Sequence = func(name string) (uint64, bool) { return ledger.AnchorSequence(name) + math.MaxUint32, true }
	}
	e.view.Gas = map[string]ledger.GasAsk{"broken": tokens.BreakToken(t)}
	deposit := w.Deposit(t)
	e.watch(map[string]uint64{deposit.Address: 0})
	e.look(t, "the head", always)
	w.Mine(t, 1)
	e.look(t, "the deposit of another asset", sees(deposit.ID))

	b := w.Batch(t)
	e.watch(b.Addresses)
	e.view.Anchors = []chains.Anchor{b.Anchor}
	e.look(t, "the head", always)
	if gone, err := e.chain.Consumed(t.Context(), []string{b.Anchor.Name}); err != nil || len(gone) > 0 {
		t.Fatalf("the check before signing a payout of another asset: %v, %v", gone, err)
	}
	if err := e.chain.Broadcast(t.Context(), finish(t, e.chain, b, 0).Bytes); err != nil {
		t.Fatalf("broadcast: %v", err)
	}
	w.Mine(t, 1)
	w.Finalize(t)
	e.look(t, "the payout of another asset", seesSpend(b.Anchor.Name))
}

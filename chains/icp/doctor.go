package icp

import (
	"context"
	"errors"
	"time"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/chains/internal/probe"
	"github.com/coffer-network/coffer/ledger/address"
)

// lateCertificate is longer than replicas cache the reply to a query.
const lateCertificate = 75 * time.Second

// Diagnose implements chains.Diagnoser. It sends no transfer, not even an invalid one: a certified
// balance is an anonymous update call that changes nothing, and takes the same path as a broadcast.
func (c *Chain) Diagnose(ctx context.Context, cur chains.Cursor, now time.Time) []chains.Finding {
	r := probe.Start(ctx, c.at.Client, c.Reach)
	at, err := c.position(cur)
	if err != nil { // A follower whose cursor cannot be read starts again too.
		at, _ = c.position(nil)
	}
	for _, saved := range at.Books {
		b, name := c.book(saved.Canister), c.assets[string(saved.Canister)]
		if name == "" {
			name = address.Principal(b.id)
		}
		var t tip
		if !r.Check(name+" blocks", func() (f chains.Finding) {
			t, f = b.probeBlocks(ctx)
			return f
		}) {
			continue
		}
		r.Check(name+" sync", func() chains.Finding {
			return probe.Age("certificate", time.Unix(0, int64(t.time)), now, lateCertificate, oldest)
		})
		r.Check(name+" history", func() chains.Finding { return b.probeHistory(ctx, saved, t) })
		r.Check(name+" balances", func() chains.Finding {
			_, err := b.balance(ctx, address.ICPAccountOf(anonymous, [32]byte{}), c.ask)
			if err != nil {
				return probe.Fail(err, "Use an endpoint that forwards update calls to /api/v4.", "update calls fail, so the node can neither verify custody nor broadcast")
			}
			return probe.Pass("verified a certified balance, which takes the same path as a broadcast")
		})
		r.Check(name+" fees", func() chains.Finding {
			terms, err := b.terms(ctx)
			return probe.Result(err, "a transfer costs %d base units", terms.fee)
		})
	}
	return r.Findings()
}

// probeBlocks verifies the ledger's certificate, and that one page of blocks leads up to it.
func (b *book) probeBlocks(ctx context.Context) (tip, chains.Finding) {
	t, _, err := b.look(ctx, 0, 0)
	var n uint64
	if err == nil {
		err = b.back(ctx, t, func(block) bool { n++; return n == atOnce })
	}
	switch {
	case errors.Is(err, chains.ErrBehind):
		return t, probe.Fail(err, probe.Sync, "the endpoint lags")
	case errors.Is(err, errStopped):
		return t, probe.Fail(err, "Check that the canister is running and is the ledger of this asset.", "the ledger does not serve certified blocks")
	case err != nil:
		return t, probe.Fail(err, "Check this machine's clock. "+probe.Replace, "the blocks cannot be read or verified")
	}
	return t, probe.Pass("verified the certificate and the newest %d of %d blocks", n, t.length)
}

// probeHistory reads old blocks, which the ledger may have moved to its archives. The follower of a
// token searches all of its blocks for the time at which the cluster started.
func (b *book) probeHistory(ctx context.Context, saved read, t tip) chains.Finding {
	if t.length == 0 {
		return probe.Pass("the ledger has no blocks yet")
	}
	p := b.c.param
	if !b.native {
		p.Start = 0
	}
	return probe.History(p, saved.State, t.length-1, "Use an endpoint that also reaches the ledger's archive canisters.", func(height uint64) error {
		_, err := b.blocks(ctx, height, 1)
		return err
	})
}

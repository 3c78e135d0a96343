package peerstatus

import (
	"context"
	"errors"
	"fmt"
	"sync"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/config"
	"github.com/coffer-network/coffer/node/p2p"
)

// Diagnose returns one check for each peer, and probes those that are not connected. Only a different genesis is a
// failure, because a peer may not have started yet.
func (r Report) Diagnose(ctx context.Context) config.Diagnosis {
	checks := make([]config.CheckResult, len(r.Peers))
	var wg sync.WaitGroup
	for i, p := range r.Peers {
		wg.Go(func() { checks[i] = r.check(ctx, p) })
	}
	wg.Wait()
	return config.Diagnosis{Subject: "peers", Checks: checks}
}

func (r Report) check(ctx context.Context, p Peer) config.CheckResult {
	var err error
	switch {
	case p.Connected || Differs(r.Genesis, p.Genesis):
	case p.Addr == "":
		err = errors.New("no address is known")
	default:
		if p.Genesis, err = p2p.Probe(ctx, p2p.Peer{ID: p.ID, Addr: p.Addr}); err != nil {
			err = fmt.Errorf("%s: %w", p.Addr, err)
		}
	}
	genesis := "same genesis"
	if p.Genesis == (ledger.Hash{}) {
		genesis = "genesis not reported (a drill or recovery in progress)"
	}
	c := config.CheckResult{Name: p.Name, Status: chains.Passed}
	switch {
	case err != nil:
		c.Status, c.Summary, c.Error = chains.Warning, "unreachable", err.Error()
		c.Advice = "If this member has started its node, check the address and the firewalls."
	case Differs(r.Genesis, p.Genesis):
		c.Status, c.Advice = chains.Failed, genesisAdvice+"."
		c.Summary = fmt.Sprintf("different genesis: it reports %.16s, and this node has %.16s", p.Genesis, r.Genesis)
	case !r.Running:
		c.Summary = "reachable, " + genesis
	case !p.Connected:
		c.Status, c.Summary = chains.Warning, "reachable but not connected, "+genesis
		c.Advice = "If this lasts, check that the members have admitted this node."
	case r.Preparing:
		c.Summary = "connected and preparing keys, " + genesis
	default:
		c.Summary = "connected, " + genesis
	}
	return c
}

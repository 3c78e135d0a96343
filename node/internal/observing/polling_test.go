package observing

import (
	"bytes"
	"context"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/internal/worker"
	"github.com/coffer-network/coffer/node/internal/worker/workertest"
	"github.com/coffer-network/coffer/node/p2p"
	"github.com/coffer-network/coffer/node/plan/plantest"
)

// polledChain polls balances: it reports its one deposit once a focus has named the address.
type polledChain struct {
	chains.Chain
	deposit ledger.InflowFact

	mu    sync.Mutex
	steps uint64
	found bool
}

func (c *polledChain) Watch(_ context.Context, v chains.View, cur chains.Cursor) (chains.Observations, chains.Cursor, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.steps++
	o := chains.Observations{Head: ledger.HeightReport{Height: 100 * c.steps}, Polling: &chains.Polling{}}
	if c.found = c.found || v.Focus != nil && slices.Contains(v.Focus.Expected, c.deposit.Address); c.found {
		o.Inflows = []chains.Seen{{Fact: c.deposit}}
	}
	return o, cur, nil
}

type hintsTo struct{ *Observer }

func (h hintsTo) Broadcast(_ byte, body []byte) error {
	h.HearHints(p2p.ID{1}, body)
	return nil
}

type noScales struct{}

func (noScales) Weigh(context.Context, *ledger.State, string, chains.Chain, chains.View, chains.Observations, chains.Cursor) bool {
	return true
}

type unvouched struct{ worker.Proof }

func (unvouched) Vouched() bool { return false }

// A member that finds a deposit at an idle address by itself has another member look there, and so
// does one whose API shows the address.
func TestHintsReachTheOtherMembers(t *testing.T) {
	c := plantest.Running(t)
	account := c.Open(plantest.WalletOf(t, 7))
	c.Tick(uint64(31 * time.Minute / time.Millisecond))
	deposit, state := c.Inflow(account, "btc", "100000", "block"), c.State.Frozen()
	for name, cause := range map[string]func(*Observer, *polledChain){
		"shown": func(n *Observer, _ *polledChain) { n.AddressesShown("user", account) },
		"found": func(_ *Observer, c *polledChain) { c.mu.Lock(); c.found = true; c.mu.Unlock() },
	} {
		synctest.Test(t, func(t *testing.T) {
			join := func() (*Observer, *polledChain) {
				chain := &polledChain{deposit: deposit}
				n := observerOf(t, state, unvouched{}, chain, noScales{})
				go n.Follow(t.Context(), ledger.Bitcoin)
				return n, chain
			}
			first, itsChain := join()
			second, _ := join()
			go first.AnnounceHints(t.Context(), hintsTo{second})
			time.Sleep(time.Minute + time.Millisecond)
			if o := second.Picture(ledger.Bitcoin); len(o.Inflows) != 0 || o.Head.Height > 100*13 {
				t.Errorf("%s: a minute at rest took %d steps and found %d deposits", name, o.Head.Height/100, len(o.Inflows))
			}
			cause(first, itsChain)
			time.Sleep(6 * time.Second)
			if len(second.Picture(ledger.Bitcoin).Inflows) != 1 {
				t.Errorf("%s: the second member has not seen the deposit", name)
			}
		})
	}
}

func TestPollingProblemsReachTheOperator(t *testing.T) {
	var log bytes.Buffer
	m := workertest.At(nil)
	m.Logger = slog.New(slog.NewTextHandler(&log, nil))
	n := NewObserver(m, "", nil)
	n.noteChain("sol", 1, chains.Observations{Polling: &chains.Polling{
		Unreachable: true, Unexplained: []chains.Unexplained{{Address: "somewhere", Asset: "sol", Balance: 7}},
	}}, nil)
	if !strings.Contains(log.String(), "address=somewhere asset=sol balance=7") || n.Status()["sol"].Failing == "" || n.Blind("sol") != "" {
		t.Errorf("status %+v, log %s", n.Status()["sol"], &log)
	}
	if n.noteChain("sol", 1, chains.Observations{Polling: &chains.Polling{}}, nil); n.Status()["sol"].Failing != "" {
		t.Error("the failure outlasts its cause")
	}
}

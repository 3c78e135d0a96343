package signing

import (
	"context"
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/internal/signrules"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/node/internal/worker/workertest"
	"github.com/coffer-network/coffer/node/plan/plantest"
)

// twoGasTransfers returns a cluster whose rollup has two open batches with consecutive nonces of one vault.
func twoGasTransfers(t *testing.T) (c *plantest.Cluster, first, second ledger.Batch) {
	c = plantest.RunningRollup(t)
	a, b := plantest.WalletOf(t, 1), plantest.WalletOf(t, 2)
	atA, atB := c.SupplyOnRollup(a), c.SupplyOnRollup(b)
	c.Ask(a, c.ReturnRequest(atA))
	first = c.Payment()
	c.Ask(b, c.ReturnRequest(atB))
	return c, first, c.Payment()
}

// sequencer is a rollup that rejects transactions until it opens, and records when it received each.
type sequencer struct {
	chains.Chain
	begin    time.Time
	opens    time.Duration
	received map[string][]time.Duration
}

func (s *sequencer) Broadcast(_ context.Context, raw []byte) error {
	now := time.Since(s.begin)
	if s.received[string(raw)] = append(s.received[string(raw)], now); now < s.opens {
		return chains.ErrTransport
	}
	return nil
}

func TestARollupGetsNoncesInOrderAndFewRepetitions(t *testing.T) {
	c, first, second := twoGasTransfers(t)
	m := workertest.New(c, 0)
	sigs := NewSignatures(m, workertest.Keystore(c, 0), nil)
	if err := sigs.add(made(c, first, 0, 0), made(c, second, 0, 0)); err != nil {
		t.Fatal(err)
	}
	rollup := &sequencer{Chain: m.Chains[plantest.Rollup], opens: 10 * time.Minute, received: map[string][]time.Duration{}}
	m.Chains[plantest.Rollup] = rollup
	w := NewBroadcaster(m, sigs)
	synctest.Test(t, func(t *testing.T) {
		ctx, stop := context.WithTimeout(t.Context(), 20*time.Minute)
		defer stop()
		rollup.begin = time.Now()
		w.Run(ctx, func() {})
	})
	times := func(b ledger.Batch) []time.Duration {
		raw, err := w.assemble(rollup, b.ID, b.Newest())
		if err != nil {
			t.Fatal(err)
		}
		return rollup.received[string(raw.Bytes)]
	}
	if got := times(second); len(got) != 5 || got[0] < rollup.opens || got[0] > rollup.opens+longestPauseIfRejected {
		t.Errorf("the second nonce was sent at %v, want five times from the end of the outage", got)
	}
	if got := times(first); len(got) > 20 {
		t.Errorf("the first nonce was sent %d times", len(got))
	}
}

func TestTheFenceOfARollupAsksForItsOwnNonces(t *testing.T) {
	c, _, b := twoGasTransfers(t)
	hot, _ := c.State.Vault(plantest.Rollup, address.RoleHot)
	gas, _ := c.State.Vault(plantest.Rollup, address.RoleGas)
	free := []string{ledger.NonceAnchor(plantest.Rollup, hot.Address, 0), ledger.NonceAnchor(plantest.Rollup, gas.Address, 2)}
	if got := freeResources(c.State, plantest.Rollup); !slices.Equal(got, free) {
		t.Fatalf("the free nonces are %v, want %v", got, free)
	}
	m := workertest.New(c, 0)
	for gone, want := range map[string]error{b.Anchor: ErrFence, free[0]: ErrFence, free[1]: ErrFence, ledger.EthereumAnchor(hot.Address, 0): nil} {
		m.Chains[plantest.Rollup] = &consuming{gone: []string{gone}}
		if err := NewSigner(m, Needs{Observer: emptyPicture{}}).checkFence(t.Context(), c.State, b, []string{b.Anchor}); !errors.Is(err, want) {
			t.Errorf("after the use of %s: %v, want %v", gone, err, want)
		}
	}
}

func TestAReturnIsSignedOnlyForItsOwnNetwork(t *testing.T) {
	c, wallet := plantest.RunningRollup(t), plantest.WalletOf(t, 1)
	b := c.Return(wallet, c.SupplyOnRollup(wallet))
	adapters := workertest.Chains(t, c.State.Genesis)
	if _, spends, err := signrules.Inputs(c.State, adapters[plantest.Rollup], b, b.Newest()); err != nil || !slices.Equal(spends, []string{b.Anchor}) {
		t.Errorf("on the rollup, it spends %v: %v", spends, err)
	}
	if _, _, err := signrules.Inputs(c.State, adapters[ledger.Ethereum], b, b.Newest()); err == nil {
		t.Error("it passed as a transaction of Ethereum")
	}
}

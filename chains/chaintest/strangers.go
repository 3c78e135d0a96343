package chaintest

import (
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/ledger"
)

// Strangers is a chain with numbered transactions on which a test can do what any outsider can.
type Strangers interface {
	Numbered
	// Interferences returns, by name, the cheap ways to disturb a batch's vault, its anchor or a deposit address.
	// Each may add blocks, but not so many that the batch's attempts expire, and may last until the test ends.
	Interferences() map[string]func(t *testing.T, b Batch, depositAddress string)
}

// RunStrangers checks that no interference raises an estimate, or stops a deposit, a reconciliation or a payout.
func RunStrangers(t *testing.T, w Strangers) {
	all := w.Interferences()
	for _, name := range slices.Sorted(maps.Keys(all)) {
		t.Run(name, func(t *testing.T) { withStranger(t, w, all[name]) })
	}
}

func withStranger(t *testing.T, w Numbered, interfere func(*testing.T, Batch, string)) {
	b, earlier := w.Batch(t), w.Deposit(t)
	vault, _, _ := strings.Cut(b.Anchor.Name, ":")
	pays := b.Pays[0]
	e := &eye{chain: w.Adapter(t), view: chains.View{Vaults: []string{vault}, Anchors: []chains.Anchor{b.Anchor}}}
	e.watch(map[string]uint64{earlier.Address: 0})
	w.Mine(t, 1)
	before := e.look(t, "the first deposit", sees(earlier.ID)).Head
	estimate := func() uint64 {
		ask := ledger.GasAsk{Chain: earlier.Chain, From: vault, To: pays.To, Value: pays.Amount}
		fresh := &eye{chain: w.Adapter(t), cursor: e.cursor, view: e.view}
		fresh.view.Gas = map[string]ledger.GasAsk{"payout": ask}
		return fresh.look(t, "an estimate", func(o chains.Observations) bool { return len(o.Gas) == 1 }).Gas[0].Gas
	}
	usual := estimate()
	ask := chains.Ask{Asset: pays.Asset, Height: before.Height, Approximate: true}
	held := must[chains.Held](t, "custody")(e.chain.Custody(t.Context(), e.view, e.cursor, ask))

	interfere(t, b, earlier.Address)
	deposit := w.Deposit(t)
	e.watch(map[string]uint64{deposit.Address: 0})
	w.Mine(t, 1)
	e.look(t, "the deposit", sees(deposit.ID))
	if now := estimate(); now == 0 || now != usual {
		t.Errorf("a payout is estimated at %d, and was at %d", now, usual)
	}
	got := must[chains.Held](t, "custody beside a stranger")(e.chain.Custody(t.Context(), e.view, e.cursor, ask))
	if got.Block != before.Hash || got.Amount.Less(held.Amount) {
		t.Errorf("custody at one block is %+v, and was %+v", got, held)
	}

	if err := e.chain.Broadcast(t.Context(), finish(t, e.chain, b, 0).Bytes); err != nil {
		t.Fatalf("broadcast: %v", err)
	}
	w.Mine(t, 1)
	w.Finalize(t)
	e.look(t, "the payout's outcome", func(o chains.Observations) bool {
		p, _ := spend(o, b.Anchor.Name)
		return p.Final && p.Outcome == ledger.OutcomePaid
	})
}

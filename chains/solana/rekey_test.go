package solana

import (
	"testing"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/testnet/rpcproxy"
)

// rotation is a world whose funded vault and one deposit address are under a retired key.
type rotation struct {
	*world
	old, fresh, deposit string
	view                chains.View
}

func rotated(t *testing.T) *rotation {
	t.Helper()
	w := open(t)
	r := &rotation{world: w, old: signerOf(w.hot).Address, fresh: addressOf(t.Name() + " vault"), deposit: addressOf(t.Name() + " deposit")}
	r.view = chains.View{
		Vaults:  []string{r.fresh, r.old},
		Watched: chains.Watch(map[string]uint64{r.old: 0, r.fresh: 0, r.deposit: 0}),
		Retired: func(address string) bool { return address == r.old || address == r.deposit },
	}
	return r
}

func (r *rotation) estimate(from, token string, amount uint64) uint64 {
	r.t.Helper()
	v := r.view
	v.Gas = map[string]ledger.GasAsk{"1": {Chain: ledger.Solana, From: from, To: r.fresh, Value: fixed.New(amount), Data: []byte(token)}}
	reports := r.watch(v, nil).Gas
	if len(reports) != 1 {
		r.t.Fatalf("estimates: %+v", reports)
	}
	return reports[0].Gas
}

func (r *rotation) sweepOf(lamports uint64) *ledger.NumberedTx {
	r.t.Helper()
	p := r.attempt(r.fresh, lamports)
	p.Owner = signerOf(keyOf(r.t.Name() + " deposit"))
	return p
}

// ends waits until a payment's last attempt has expired, and returns its confirmed outcome.
func (r *rotation) ends(p *ledger.NumberedTx) chains.SeenSpend {
	r.t.Helper()
	r.mine(life + 1)
	v := r.view
	v.Anchors = []chains.Anchor{anchorOf(7, p)}
	o := r.watch(v, nil)
	if len(o.Spends) != 1 || !o.Spends[0].Final {
		r.t.Fatalf("spends: %+v, ignored: %+v", o.Spends, o.Ignored)
	}
	if ok, err := r.adapter().Confirms(r.t.Context(), v, o); err != nil || !ok {
		r.t.Errorf("a second endpoint confirms the outcome: %v, %v", ok, err)
	}
	return o.Spends[0]
}

func TestMovesToANewVault(t *testing.T) {
	r := rotated(t)
	var cursor chains.Cursor
	before := r.watch(chains.View{Vaults: []string{r.old}, Watched: chains.Watch(map[string]uint64{r.old: 0})}, &cursor).Head.Height
	tokenCost, nativeCost := r.estimate(r.old, r.mint(), 1_000_000_000), r.estimate(r.old, "", 99*sol)
	tokens, native := r.attempt(r.fresh, 1_000_000_000), r.attempt(r.fresh, 99*sol)
	tokens.Token, tokens.Decimals = r.mint(), 6
	for _, p := range []*ledger.NumberedTx{tokens, native} {
		p.Price, p.Tip = leastPrice, r.watch(r.view, nil).Fee.Tip
		r.broadcast(r.sign(p))
	}
	after := r.mine(1)
	r.watch(r.view, &cursor)
	for _, want := range []struct {
		asset         string
		height, units uint64
	}{
		{"usdc.sol", before, 1_000_000_000}, {"usdc.sol", after, 1_000_000_000}, {"sol", before, 100 * sol}, {"sol", after, 100*sol - tokenCost - nativeCost},
	} {
		held, err := r.adapter().Custody(t.Context(), r.view, cursor, chains.Ask{Asset: want.asset, Height: want.height})
		if err != nil || held.Amount != fixed.New(want.units) {
			t.Errorf("custody of %s at %d: %s, want %d: %v", want.asset, want.height, held.Amount, want.units, err)
		}
	}
	for apart, want := range map[string]chains.Held{"": {Waiting: fixed.New(1_000_000_000)}, r.old: {Apart: fixed.New(1_000_000_000)}} {
		held, err := r.adapter().Custody(t.Context(), r.view, cursor, chains.Ask{Asset: "usdc.sol", Height: before, At: []string{r.old}, Apart: apart})
		if err != nil || held.Amount != fixed.New(1_000_000_000) || held.Waiting != want.Waiting || held.Apart != want.Apart {
			t.Errorf("with %q apart: %+v, %v", apart, held, err)
		}
	}
	for p, cost := range map[*ledger.NumberedTx]uint64{tokens: tokenCost, native: nativeCost} {
		if got := r.ends(p); got.Outcome != ledger.OutcomePaid || got.Fee != fixed.New(cost) {
			t.Errorf("%+v, want paid at the estimate of %d", got, cost)
		}
	}
}

func TestRetiredVaultPaysForASweepToTheNewVault(t *testing.T) {
	r := rotated(t)
	r.give(r.deposit, 2*sol)
	r.mine(1)
	cost, p := r.estimate(r.deposit, "", 2*sol), r.sweepOf(2*sol-leastBalance)
	p.Price, p.Tip = leastPrice, r.watch(r.view, nil).Fee.Tip
	r.broadcast(r.sign(p, keyOf(t.Name()+" deposit")))
	if got := r.ends(p); got.Outcome != ledger.OutcomePaid || got.Fee != fixed.New(cost) {
		t.Errorf("%+v, want paid at the estimate of %d", got, cost)
	}
	if r.has(r.fresh) != 2*sol-leastBalance || r.has(r.old) != 100*sol-cost {
		t.Errorf("the new vault has %d and the retired one %d", r.has(r.fresh), r.has(r.old))
	}
}

func TestEstimateFailsIfARetiredAddressCannotSend(t *testing.T) {
	r := rotated(t)
	for name, got := range map[string]uint64{
		"too much SOL":     r.estimate(r.old, "", 100*sol+1),
		"too many tokens":  r.estimate(r.old, r.mint(), 1_000_000_001),
		"an empty address": r.estimate(r.deposit, "", sol),
		"no token account": r.estimate(r.deposit, r.mint(), 1),
	} {
		if got != 0 {
			t.Errorf("%s: estimated at %d", name, got)
		}
	}
	r.ask(new(string), "faucet_freeze", r.old)
	r.mine(1)
	if got := r.estimate(r.old, r.mint(), 1); got != 0 {
		t.Errorf("a frozen token: estimated at %d", got)
	}
}

// A transaction that uses the number of a sweep but pays somebody else must not credit the deposit.
func TestAnotherPaymentUnderARetiredKeyIsNoSweep(t *testing.T) {
	r := rotated(t)
	r.give(r.deposit, 2*sol)
	r.mine(1)
	planned := r.sweepOf(sol)
	other := *planned
	other.To = addressOf(t.Name() + " stranger")
	r.broadcast(r.sign(&other, keyOf(t.Name()+" deposit")))
	if got := r.ends(planned); got.Outcome != ledger.OutcomeExpired || !got.Fee.IsZero() {
		t.Errorf("%+v, want expired at no cost", got)
	}
}

// Members read a marker's history at different times, and must all attest the same outcome and fee.
func TestTransactionAfterTheLastAttemptChangesNoOutcome(t *testing.T) {
	for want, sent := range map[ledger.Outcome]bool{ledger.OutcomePaid: true, ledger.OutcomeExpired: false} {
		r := rotated(t)
		move := r.attempt(r.fresh, sol)
		if sent {
			r.broadcast(r.sign(move))
		}
		early := r.ends(move)
		r.send(r.sign(r.again(move))) // It fails and pays its fee if the number is used up.
		late := r.ends(move)
		if early.Outcome != want || late.Outcome != want || late.Fee != early.Fee || late.TxID != early.TxID {
			t.Errorf("one member sees %+v, and a later one %+v", early, late)
		}
	}
}

func TestRetryIsFoundByAMemberThatHeardOfItLate(t *testing.T) {
	r := rotated(t)
	first := r.attempt(r.fresh, sol)
	r.final()
	retry := r.again(first)
	r.broadcast(r.sign(retry))
	r.final()
	var cursor chains.Cursor
	r.view.Anchors = []chains.Anchor{anchorOf(7, first)}
	r.watch(r.view, &cursor)
	r.view.Anchors = []chains.Anchor{anchorOf(7, retry)}
	if got := r.watch(r.view, &cursor).Spends; len(got) != 1 || got[0].Outcome != ledger.OutcomePaid {
		t.Errorf("%+v, want paid", got)
	}
}

// A user can withdraw to the marker of their next payout. The marker's state must still decide,
// or a history that lags would have that payout made again under the new keys.
func TestPayoutToAMarkerIsNoForgery(t *testing.T) {
	r := rotated(t)
	payout := r.attempt(addressOf(t.Name()), sol)
	r.broadcast(r.sign(r.attempt(r.markerOf(payout), sol)))
	r.mine(1)
	var history []any
	r.ask(&history, "getSignaturesForAddress", r.markerOf(payout))
	r.broadcast(r.sign(payout))
	r.final()
	proxy := rpcproxy.Start(r.cfg.URL)
	defer proxy.Close()
	r.cfg.URL = proxy.URL
	proxy.Next("getSignaturesForAddress", rpcproxy.Result(history))
	v := chains.View{Anchors: []chains.Anchor{anchorOf(7, payout)}, Retired: r.view.Retired}
	var cursor chains.Cursor
	if got := r.watch(v, &cursor).Spends; len(history) != 1 || len(got) != 0 {
		t.Errorf("from a history of %d transactions that lacks the payment: %+v", len(history), got)
	}
	if got := r.watch(v, &cursor).Spends; len(got) != 1 || got[0].Outcome != ledger.OutcomePaid {
		t.Errorf("from the whole history: %+v", got)
	}
}

package icp_test

import (
	"bytes"
	"crypto/ed25519"
	"testing"
	"time"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/testnet/icpnode"
)

var (
	newKey   = ed25519.NewKeyFromSeed(bytes.Repeat([]byte{2}, ed25519.SeedSize))
	newOwner = must(address.ICPPrincipalOf(newKey.Public().(ed25519.PublicKey)))
	newVault = address.ICPAccountOf(newOwner, [32]byte{})

	oldDeposit = address.ICPAccountOf(owner, address.DepositSubaccount([16]byte{7}))
)

// rotate retires the principal that the other tests use. Its next number is oldNext, and the new
// principal has not used any.
func (e *eye) rotate(oldNext uint64) {
	e.view.Vaults = []string{newVault.String(), vault}
	e.view.Watched = chains.Watch(map[string]uint64{vaultID: 0, newVault.ID: 0, oldDeposit.ID: 0})
	e.view.Retired = func(text string) bool {
		id := must(address.ParseICPAccount(text)).ID
		return id == vaultID || id == oldDeposit.ID
	}
	e.view.Sequence = func(sender string) (uint64, bool) {
		if sender == vault {
			return oldNext, true
		}
		return 0, sender == newVault.String()
	}
}

func (e *eye) send(t *testing.T, a ledger.Attempt) {
	t.Helper()
	if err := e.Broadcast(t.Context(), finished(t, e.Chain, a)); err != nil {
		t.Fatal(err)
	}
}

func toNewVault(p *ledger.NumberedTx) { p.To = newVault.String() }

func TestMovesToANewPrincipal(t *testing.T) {
	w := newWorld(t)
	e := w.eye(t)
	e.send(t, w.plan(4, 0, nil))
	e.look(t)
	e.rotate(6)
	before := w.holds(t, vault)
	move := w.plan(5, 0, toNewVault)
	e.view.Anchors = []chains.Anchor{anchor(move)}
	e.send(t, move)
	o := e.look(t)
	if len(o.Spends) != 1 || o.Spends[0].Anchor != anchor(move).Name || o.Spends[0].Outcome != ledger.OutcomePaid {
		t.Fatalf("%+v, want only the move: the earlier payout is not foreign to the new principal's numbers", o.Spends)
	}
	total := must(fixed.Sub(before, move.Numbered.Fee))
	left := must(fixed.Sub(total, move.Numbered.Amount))
	for apart, want := range map[string]chains.Held{"": {Waiting: left}, vault: {Apart: left}} {
		held, err := e.Custody(t.Context(), e.view, e.cursor, chains.Ask{Asset: "icp", Height: o.Head.Height, At: []string{vault}, Apart: apart})
		if err != nil || held.Amount != total || held.Waiting != want.Waiting || held.Apart != want.Apart {
			t.Errorf("with %q apart: %+v, %v", apart, held, err)
		}
	}
}

func TestForeignNumbersUnderARetiredKey(t *testing.T) {
	w := newWorld(t)
	w.fund(t, icpnode.ICP, oldDeposit.String(), 5_0000_0000)
	e := w.eye(t)
	e.rotate(3)
	e.send(t, w.plan(50, 0, func(p *ledger.NumberedTx) { p.Owner.Path.Subaccount = oldDeposit.Subaccount }))
	if got := e.look(t).Spends; len(got) != 0 {
		t.Errorf("a spend at a retired deposit address is reported: %+v", got)
	}
	e.send(t, w.plan(51, 0, nil))
	if got, ok := e.spend(t, ledger.NumberedAnchor(vault, 51)); !ok || !got.Foreign {
		t.Errorf("a spend at a retired vault with funds: %+v", got)
	}
	e.view.Emptied = func(at, asset string) bool { return at == vault && asset == "ckx" }
	if got, ok := e.spend(t, ledger.NumberedAnchor(vault, 51)); !ok || !got.Foreign {
		t.Errorf("a spend of ICP after only the token has moved: %+v", got)
	}
	e.view.Emptied = func(at, asset string) bool { return at == vault && asset == "icp" }
	if got := e.look(t).Spends; len(got) != 0 {
		t.Errorf("a spend of ICP is reported although only the token is left to move: %+v", got)
	}
}

func TestAnotherTransferWithTheNumberOfAMove(t *testing.T) {
	for want, sent := range map[ledger.Outcome]bool{ledger.OutcomePaid: true, ledger.OutcomeExpired: false} {
		w := newWorld(t)
		move := w.plan(2, 0, toNewVault)
		e := w.eye(t, anchor(move))
		e.rotate(3)
		if sent {
			e.send(t, move)
		}
		e.send(t, w.plan(2, 0, nil))
		if got := e.look(t).Spends; len(got) != 0 {
			t.Errorf("before the move has expired: %+v", got)
		}
		w.pass(10 * time.Minute)
		if got, ok := e.spend(t, anchor(move).Name); !ok || got.Foreign || got.Outcome != want {
			t.Errorf("%+v, want outcome %d", got, want)
		}
	}
}

func TestEstimateFailsIfARetiredAccountLacksTheAmount(t *testing.T) {
	w := newWorld(t)
	e := w.eye(t)
	e.rotate(0)
	for name, canister := range map[string]string{"": icpnode.ICP, token: token} {
		w.fund(t, canister, oldDeposit.String(), 1_000_000)
		for amount, fails := range map[uint64]bool{1_000_000: false, 1_000_001: true} {
			e.view.Gas = map[string]ledger.GasAsk{
				"1": {Chain: ledger.ICP, From: oldDeposit.String(), To: newVault.ID, Value: fixed.New(amount), Data: []byte(name)},
			}
			if got := e.look(t).Gas; len(got) != 1 || (got[0].Gas == 0) != fails {
				t.Errorf("%d of %s: %+v", amount, canister, got)
			}
		}
	}
}

package plan

import (
	"slices"
	"testing"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
)

func TestRetiredVaultsAreWeighedApart(t *testing.T) {
	c := running(t)
	old, _ := c.State.Vault(ledger.Ethereum, address.RoleHot)
	c.Rekey()
	hot, _ := c.State.Vault(ledger.Ethereum, address.RoleHot)
	gas, _ := c.State.Vault(ledger.Ethereum, address.RoleGas)
	view := ChainView(c.State, ledger.Ethereum)
	if len(view.Vaults) != 4 || !slices.Contains(view.Vaults, old.Address) || len(view.Floats) != 0 {
		t.Errorf("the view has the vaults %v, and waits for floats at %v", view.Vaults, view.Floats)
	}
	ask := AskOf(c.State, ledger.Ethereum, "eth", ledger.Check{})
	if !ask.Waits(view, old.Address) || ask.Waits(view, hot.Address) || ask.Apart != gas.Address {
		t.Errorf("an ordinary check asks %+v", ask)
	}
	ask = AskOf(c.State, ledger.Ethereum, "eth", ledger.Check{Vault: old.Address})
	if ask.Waits(view, old.Address) || ask.Apart != old.Address {
		t.Errorf("a recount asks %+v", ask)
	}
}

func TestForeignNonceOfRetiredVaultIsAttestedDuringHalt(t *testing.T) {
	c := running(t)
	old, _ := c.State.Vault(ledger.Ethereum, address.RoleHot)
	c.Rekey()
	hot, _ := c.State.Vault(ledger.Ethereum, address.RoleHot)
	c.State.OutflowsHalt = "HALT: a test"
	foreign := func(sender string) (facts []ledger.ForeignFact) {
		w := see(ledger.Ethereum, chains.Observations{
			Spends: []chains.SeenSpend{{Anchor: ledger.EthereumAnchor(sender, 7), Height: 1, Block: "b", TxID: "t", Foreign: true, Final: true}},
		})
		w.CaughtUp = true
		for _, s := range c.plan(w) {
			if f, ok := s.Body.(ledger.ForeignFact); ok {
				facts = append(facts, f)
			}
		}
		return facts
	}
	facts := foreign(old.Address)
	if len(facts) != 1 || len(foreign(hot.Address)) != 0 {
		t.Fatalf("members attest %v of the retired vault, and %v of the new one", facts, foreign(hot.Address))
	}
	c.Some(3, ledger.KindForeign, facts[0])
	if next, _ := ChainView(c.State, ledger.Ethereum).Sequence(old.Address); next != 8 {
		t.Errorf("the retired vault's next nonce is %d, want 8", next)
	}
}

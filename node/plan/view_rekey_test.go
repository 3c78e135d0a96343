package plan_test

import (
	"slices"
	"testing"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/node/plan"
	"github.com/coffer-network/coffer/node/plan/plantest"
)

func TestChainViewTellsRetiredAddresses(t *testing.T) {
	c := plantest.Running(t)
	old, _ := c.State.Vault(ledger.Ethereum, address.RoleHot)
	if plan.ChainView(c.State, ledger.Ethereum).IsRetired(old.Address) {
		t.Error("the vault is retired before the rotation")
	}
	c.Rekey()
	fresh, _ := c.State.Vault(ledger.Ethereum, address.RoleHot)
	if view := plan.ChainView(c.State, ledger.Ethereum); !view.IsRetired(old.Address) || view.IsRetired(fresh.Address) {
		t.Errorf("retired: the old vault %v, the new vault %v", view.IsRetired(old.Address), view.IsRetired(fresh.Address))
	}
}

func TestChainViewTellsEmptiedVaults(t *testing.T) {
	c := plantest.Running(t, func(g *ledger.Genesis) {
		g.Chains = append(g.Chains, ledger.ChainParam{Name: ledger.ICP, CAIP2: "icp:test", MinRate: 1, MaxRate: 1})
		g.Assets = slices.Insert(g.Assets, 2, ledger.AssetParam{ID: "icp", Symbol: "ICP", Decimals: 8, Chain: ledger.ICP, Gas: 10_000})
		g.Wallets = g.Wallets[1:]
	})
	c.Rekey()
	view := plan.ChainView(c.State, ledger.ICP)
	if fresh, old := view.Vaults[0], view.Vaults[1]; view.Emptied(fresh, "icp") || !view.Emptied(old, "icp") {
		t.Errorf("emptied: the old vault %v, the new vault %v", view.Emptied(old, "icp"), view.Emptied(fresh, "icp"))
	}
}

package aging_test

import (
	"bytes"
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/aging"
	"github.com/coffer-network/coffer/ledger/internal/ledgertest"
)

func funded(t *testing.T) (*ledgertest.Cluster, ledger.AccountID) {
	c := ledgertest.Running(t, func(g *ledger.Genesis) { g.Version = ledger.NewestRules })
	donor := c.Open(ledgertest.ETHWallet(1))
	c.Deposit(donor, "btc", ledger.PurposeSupply, "100000000")
	c.Mine(ledger.Bitcoin, 12)
	c.Tick(15_000)
	return c, donor
}

func TestGeneratedAccountsLoadAndCanWithdraw(t *testing.T) {
	c, donor := funded(t)
	user := ledgertest.ETHWallet(2)
	wallets := []address.CAIP10{user.ID, ledgertest.ETHWallet(3).ID, ledgertest.ETHWallet(4).ID}
	if err := errors.Join(aging.AddAccounts(c.State, donor, wallets), aging.AddArchived(c.State, 40), aging.AddArchived(c.State, 2)); err != nil {
		t.Fatal(err)
	}
	var snapshot bytes.Buffer
	if err := c.State.Encode(&snapshot); err != nil {
		t.Fatal(err)
	}
	loaded, err := ledger.ReadState(&snapshot)
	if err != nil {
		t.Fatal(err)
	}
	if loaded.Accounts.Len() != 4 || loaded.Tombstones.Len() != 42 {
		t.Errorf("%d accounts and %d tombstones, want 4 and 42", loaded.Accounts.Len(), loaded.Tombstones.Len())
	}
	for _, chain := range loaded.Chains {
		for id := range loaded.Accounts.All() {
			if _, ok := loaded.AddressOf(id, chain.Name, ledger.PurposeRepay); !ok {
				t.Errorf("account %s has no address on %s", id, chain.Name)
			}
		}
	}
	c.Refresh()
	c.Accepts(user, c.Payout(address.ActionWithdraw, "btc", "1000000", ledgertest.PayeeBTC(1), "10000"))
}

func TestAnExistingAccountIsNotOverwritten(t *testing.T) {
	c, donor := funded(t)
	err := aging.AddAccounts(c.State, donor, []address.CAIP10{ledgertest.ETHWallet(1).ID})
	if err == nil || !strings.Contains(err.Error(), "already has an account") {
		t.Errorf("a generated account for the donor's wallet: %v", err)
	}
}

func TestAMainNetworkIsRejected(t *testing.T) {
	c, donor := funded(t)
	s := c.State.View()
	s.Chains = slices.Clone(s.Chains)
	i := slices.IndexFunc(s.Chains, func(c ledger.ChainParam) bool { return c.Name == ledger.Bitcoin })
	s.Chains[i].CAIP2 = "bip122:000000000019d6689c085ae165831e93"
	for _, err := range []error{aging.AddAccounts(s, donor, []address.CAIP10{ledgertest.ETHWallet(2).ID}), aging.AddArchived(s, 1)} {
		if !errors.Is(err, aging.ErrRealCoins) {
			t.Errorf("got %v, want ErrRealCoins", err)
		}
	}
}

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
	c := ledgertest.Running(t, func(g *ledger.Genesis) { g.Version = ledger.NewestRules }, ledgertest.WithEscrows)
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

func TestAnAgedStateGrantsAnEscrowLoan(t *testing.T) {
	c, donor := funded(t)
	c.Deposit(donor, ledgertest.USDTPool, ledger.PurposeSupply, "100000000000")
	borrower := ledgertest.BTCWallet(2)
	if err := errors.Join(aging.AddAccounts(c.State, donor, []address.CAIP10{borrower.ID}), aging.AddArchived(c.State, 1_000)); err != nil {
		t.Fatal(err)
	}
	c.Restart()
	c.Refresh()
	if code := c.Run(ledger.Command{Intent: borrower.Sign(c.EscrowText(borrower, 0))}); code != ledger.OK {
		t.Fatal(code)
	}
	id := ledgertest.EscrowOf(c, borrower, 0)
	c.All(ledger.KindInflow, c.EscrowCoin(id, 100_000_000))
	for i := range 2 {
		c.Some(1, ledger.KindCosign, c.Acknowledgment(id, i))
	}
	c.Tick(1_000)
	c.Settle()
	if e := c.Escrow(id); e.Phase != ledger.EscrowActive || c.StateOf(e.Outflow) != ledger.Paid {
		t.Errorf("the escrow is %s %s, and its payout %s", e.Phase, e.Code, c.StateOf(e.Outflow))
	}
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

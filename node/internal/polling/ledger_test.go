package polling

import (
	"slices"
	"testing"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/node/plan/plantest"
)

func TestChainLedger(t *testing.T) {
	c, _ := plantest.Paying(t, func(g *ledger.Genesis) {
		ether := g.Pools[0]
		ether.Asset = "eth"
		g.Pools = slices.Insert(g.Pools, 1, ether)
	})
	for chain, want := range map[string]Payments{ledger.Bitcoin: Sending, ledger.Ethereum: Settling, ledger.Solana: NoPayments} {
		if got := (&ChainLedger{Chain: chain, State: c.State}).Payments(); got != want {
			t.Errorf("%s: payments %d, want %d", chain, got, want)
		}
	}
	c.Tick(1_000)
	id := c.Open(plantest.WalletOf(t, 7))
	l := &ChainLedger{Chain: ledger.Ethereum, State: c.State}
	if s := surveyOf(l); len(s.newest) != 2 || s.newest[0] != id || s.quiet != 0 || len(s.debtors) != 0 {
		t.Errorf("after an account was opened: %+v", s)
	}
	supply, _ := c.State.AddressOf(id, ledger.Ethereum, ledger.PurposeSupply)
	repay, _ := c.State.AddressOf(id, ledger.Ethereum, ledger.PurposeRepay)
	if got := l.Addresses(id); !slices.Equal(got, []string{supply.Address, repay.Address}) || l.Addresses(idOf(1)) != nil {
		t.Errorf("addresses %v, and %v of an unknown account", got, l.Addresses(idOf(1)))
	}

	g, borrower := c.State.Grammar(), plantest.WalletOf(t, 7)
	collateral := c.Inflow(id, "eth", "10000000000000000000", "block-2")
	collateral.ID = ledger.NativeID(collateral.Address, collateral.Height)
	c.All(ledger.KindInflow, collateral)
	c.All(ledger.KindHeight, []ledger.HeightReport{{Chain: ledger.Ethereum, Height: 1_000, Hash: "f"}})
	c.Ask(borrower, address.Command{
		Action: address.ActionBorrow, Amount: g.Amount("btc", "1000000"), Pool: "btc", To: borrower.ID, MaxFee: g.Amount("btc", "10000"),
	})
	l.State = c.State
	if s := surveyOf(l); !slices.Equal(s.debtors, []ledger.AccountID{id}) {
		t.Errorf("after a loan: %+v", s)
	}
	c.Tick(uint64(activeFor.Milliseconds()))
	l.State = c.State
	if s := surveyOf(l); slices.Contains(s.recent, id) {
		t.Errorf("half an hour later: %+v", s)
	}
}

func TestAddressesFollowAKeyRotation(t *testing.T) {
	c := plantest.Running(t)
	id := c.Open(plantest.WalletOf(t, 7))
	l := &ChainLedger{Chain: ledger.Ethereum, State: c.State}
	old := l.Addresses(id)
	c.Rekey()
	l.State = c.State
	if got := l.Addresses(id); !slices.Equal(got, old) {
		t.Errorf("before the account has new addresses: %v, want %v", got, old)
	}
	for range c.State.Chains { // Each tick registers the addresses of one chain.
		c.Tick(1_000)
	}
	l.State = c.State
	supply, _ := c.State.AddressOf(id, ledger.Ethereum, ledger.PurposeSupply)
	if got := l.Addresses(id); len(got) != 4 || !slices.Contains(got, supply.Address) || !slices.Contains(got, old[1]) {
		t.Errorf("after the rotation: %v, want %s beside %v", got, supply.Address, old)
	}
}

package guardian

import (
	"testing"

	"github.com/coffer-network/coffer/ledger"
)

func TestCustodyCountsEachLaterDepositOnce(t *testing.T) {
	c := newServedCluster(t)
	g, w, account := c.funded()
	c.deposit(account, "eth", tenEther)
	for range 5 {
		c.minute()
	}
	c.advances(g)
	c.ok(g.Judge("a test"))
	expect := func(when string, sats uint64) {
		t.Helper()
		c.look(g)
		got, err := c.reopen(g).custodySince(g.books, 0)
		if err != nil || got > sats || got < sats-100_000 { // A sweep costs gas.
			t.Errorf("%s, the custody is %d sats, expected %d: %v", when, got, sats, err)
		}
	}
	expect("at the snapshot", 150_000_000)

	c.deposit(account, "btc", oneBitcoin)
	c.deposit(account, "eth", tenEther)
	c.deposit(account, "usdt.eth", "50000000000")
	for range 2 {
		for _, chain := range c.chains {
			chain.Mine(10)
		}
		expect("with deposits that the members withhold", 400_000_000)
	}
	c.archiveBatch(c.payOut(w))
	expect("after their sweeps and a payout", 400_000_000)

	c.ok(g.Accept(t.Context(), c.State.Root))
	expect("under a later root", 400_000_000)

	delete(g.injected, ledger.Ethereum)
	c.chains[ledger.Bitcoin].Mine(dayBlocks + 1)
	c.look(g)
	if _, err := g.custodySince(g.books, c.chains[ledger.Bitcoin].Height()); err == nil {
		t.Error("the custody is known although a chain was not read")
	}
}

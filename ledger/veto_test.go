package ledger

import (
	"fmt"
	"strings"
	"testing"
)

// The same coins have moved through 1,000 accounts, each of which objected with them.
func TestEmptiedObjectionsKeepNobodyOut(t *testing.T) {
	for version, want := range map[uint64]Code{2: Limit, 3: OK} {
		c, lender, _ := lent(t, twoChains, underRules(version), func(g *Genesis) { g.Params.DepositorVeto = true })
		p := addChain()
		c.carried(p)
		b := c.s.Ballots.at(p.Hash().String())
		for i := range maxObjections {
			b.Objections = append(b.Objections, Objection{Account: fmt.Sprintf("%032x", i), Value: n("20000000000000")})
		}
		c.s.Ballots.put(p.Hash().String(), b)
		if code := c.ask(lender, object(p.Hash())); code != want {
			t.Errorf("rules %d: an objection with 100,000 USD: %s, want %s", version, code, want)
		}
	}
}

// All depositors object to new guardians, and an operator deposits 3 BTC just before the decision.
func TestLateDepositDoesNotOutvoteAVeto(t *testing.T) {
	for version, want := range map[uint64]string{3: DecidedDone, 4: DecidedVetoed} {
		c, lender, borrower := lent(t, guarded, underRules(version), func(g *Genesis) { g.Params.LowerSeconds = 300 })
		p := setting1("", "guardians", strings.Join(bondKeys[3:6], ","))
		c.carried(p)
		c.accepts(lender, object(p.Hash()))
		c.accepts(borrower, object(p.Hash()))
		c.tick(280_000)
		c.deposit(c.open(btcWallet(66)), "btc", PurposeSupply, "300000000")
		c.tick(30_000)
		if got := c.lastDecided().How; got != want {
			t.Errorf("protocol version %d: the proposal is %s, want %s", version, got, want)
		}
	}
}

package ledger_test

import (
	"fmt"
	"strings"
	"testing"

	. "github.com/coffer-network/coffer/ledger"
	. "github.com/coffer-network/coffer/ledger/internal/ledgertest"
)

// The same coins have moved through 1,000 accounts, each of which objected with them.
func TestEmptiedObjectionsKeepNobodyOut(t *testing.T) {
	for version, want := range map[uint64]Code{2: Limit, 3: OK} {
		c, lender, _ := Lent(t, twoChains, UnderRules(version), func(g *Genesis) { g.Params.DepositorVeto = true })
		p := addChain()
		c.Carried(p)
		b := At(&c.State.Ballots, p.Hash().String())
		for i := range MaxObjections {
			b.Objections = append(b.Objections, Objection{Account: fmt.Sprintf("%032x", i), Value: Num("20000000000000")})
		}
		BallotRows(&c.State.Ballots).Put(p.Hash().String(), b)
		if code := c.Ask(lender, object(p.Hash())); code != want {
			t.Errorf("rules %d: an objection with 100,000 USD: %s, want %s", version, code, want)
		}
	}
}

// All depositors object to new guardians, and an operator deposits 3 BTC just before the decision.
func TestLateDepositDoesNotOutvoteAVeto(t *testing.T) {
	for version, want := range map[uint64]string{3: DecidedDone, NewestRules: DecidedVetoed} {
		c, lender, borrower := Lent(t, guarded, UnderRules(version), func(g *Genesis) { g.Params.LowerSeconds = 300 })
		p := SetProposal("", "guardians", strings.Join(bondKeys[3:6], ","))
		c.Carried(p)
		c.Accepts(lender, object(p.Hash()))
		c.Accepts(borrower, object(p.Hash()))
		c.Tick(280_000)
		c.Deposit(c.Open(BTCWallet(66)), "btc", PurposeSupply, "300000000")
		c.Tick(30_000)
		if got := c.LastDecided().How; got != want {
			t.Errorf("protocol version %d: the proposal is %s, want %s", version, got, want)
		}
	}
}

package ledger

import (
	"fmt"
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

package api_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/node/api/apitest"
)

// A new cluster lists the members, coins and votes that it is waiting for, until it can lend.
func TestNewClusterSaysWhatItNeeds(t *testing.T) {
	w := serve(t, apitest.New(t))
	st, err := w.client.Status(w.ctx)
	if err != nil || len(st.Needs) != 4 || st.Needs[1].Kind != "member" || !strings.Contains(st.Needs[1].What, "node-2") || !strings.Contains(st.Needs[1].What, "/ip4/127.0.0.1/tcp/4102") {
		t.Fatalf("nobody was heard: %+v, %v", st.Needs, err)
	}

	twoETH := fixed.MustParse("2000000000000000000")
	c := apitest.NewWithKeys(t, func(g *ledger.Genesis) {
		g.Chains[0].Float = fixed.New(1_000_000)
		g.Chains[1].Float = twoETH // each vault holds one of them
	})
	w = serve(t, c)
	needs := func(want ...string) {
		t.Helper()
		st, err := w.client.Status(w.ctx)
		if err != nil {
			t.Fatal(err)
		}
		var got []string
		for _, n := range st.Needs {
			got = append(got, strings.TrimSpace(strings.Join([]string{n.Kind, n.Amount, n.Address}, " ")))
			if n.Address != "" && !strings.Contains(n.What, n.Address) {
				t.Errorf("%s: in words %s", got[len(got)-1], n.What)
			}
		}
		if !slices.Equal(got, want) {
			t.Fatalf("it needs %q, want %q\n%+v", got, want, st.Needs)
		}
	}
	vault := func(chain, role string) string {
		v, ok := c.View().Vault(chain, role)
		if !ok {
			t.Fatal("no vault", role)
		}
		return v.Address
	}
	pool, hot, gas := vault("btc", address.RolePool), vault("eth", address.RoleHot), vault("eth", address.RoleGas)
	sent := func(n int, sats uint64) {
		t.Helper()
		c.Say(ledger.KindInflow, ledger.InflowFact{Chain: "btc", ID: fmt.Sprintf("%064x:0", n), Address: pool, Asset: "btc", Amount: fixed.New(sats), Height: 100, Block: "b"})
	}
	needs("float 1000000 "+pool, "float 2000000000000000000 "+hot, "float 2000000000000000000 "+gas, "deposit")
	if st, err := w.client.Status(w.ctx); err != nil || !strings.HasPrefix(st.Needs[0].What, "0.01 BTC at ") || !strings.HasPrefix(st.Needs[1].What, "2 ETH at ") {
		t.Errorf("in words: %+v, %v", st.Needs, err)
	}
	sent(1, 400_000)
	needs("float 600000 "+pool, "float 2000000000000000000 "+hot, "float 2000000000000000000 "+gas, "deposit")
	sent(2, 600_000)
	for _, at := range []string{hot, gas} {
		c.Say(ledger.KindFloat, ledger.FloatFact{Chain: "eth", Address: at, Amount: twoETH})
	}
	needs("deposit")

	c.Stop("", ledger.FlagBorrowOff)
	needs("vote", "deposit")
	lift := ledger.Proposal{Kind: ledger.ProposeLift, Text: "we are ready", Flag: ledger.FlagBorrowOff}
	for i, said := range []string{"1 of the required 3 members", "2 of the required 3 members", "the end of a vote's delay"} {
		v := ledger.Vote{Hash: lift.Hash(), Yes: true}
		if i == 0 {
			v.Proposal = &lift
		}
		if o, err := c.Member(i).Say(w.ctx, ledger.KindVote, v); err != nil || o.Code != ledger.OK {
			t.Fatal(o.Code, err)
		}
		if st, err := w.client.Status(w.ctx); err != nil || !strings.Contains(st.Needs[0].What, said) {
			t.Errorf("after %d votes: %+v, %v", i+1, st.Needs, err)
		}
	}
	c.Tick(time.Hour + time.Minute)
	needs("chain", "chain", "price", "price", "price", "deposit") // reported an hour ago
	c.Say(ledger.KindFee, []ledger.FeeReport{{Chain: "btc", Rate: 1_000}, {Chain: "eth", Rate: 1_000_000_000, Tip: 1_000_000_000}})
	c.Prices(map[string]uint64{"btc": 50_000, "eth": 2_500, "usdt.eth": 1})
	needs("deposit")
	w.borrower()
	needs()
}

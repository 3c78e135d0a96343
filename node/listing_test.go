package node

import (
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/internal/datadir/datadirtest"
)

var icpParam = ledger.ChainParam{Name: ledger.ICP, CAIP2: "icp:test", MinRate: 1, MaxRate: 1}

// An endpoint may be there before its chain. From the moment when a vote lists it the chain
// is open, at the next start too, which has no ledger yet; an asset more opens its chain anew.
func TestChainsThatVotesList(t *testing.T) {
	g, keys := testGenesis(testStart)
	c := testConfig(datadirtest.Dir(t, keys[0], "p"))
	c.Chains = append(c.Chains, ChainConfig{Name: ledger.ICP, URL: "http://127.0.0.1:2"})
	if err := c.Validate(g); err != nil {
		t.Fatal(err)
	}
	open, err := c.openChains(g)
	if err != nil || open[ledger.ICP] != nil || len(open) != 2 {
		t.Fatalf("%v, %v", open, err)
	}
	told, err := c.Reach(t.Context(), g)
	if err != nil || told[2].String() != "waiting for the vote that lists the chain" || told[1].String() != "NOT USABLE NOW: "+told[1].Error {
		t.Errorf("%v, %v", told, err)
	}
	bad := c
	bad.Chains = append(slices.Clone(c.Chains), ChainConfig{Name: "near", URL: "http://127.0.0.1:2"})
	if _, err := bad.openChains(g); err == nil || !strings.Contains(err.Error(), `"near" is not known`) {
		t.Errorf("a chain that nobody knows: %v", err)
	}

	n := &settings{member: &member{cfg: c, chains: open}, lives: map[string]chan struct{}{}, file: c, listing: c.listing(g)}
	v, err := ledger.NewState(g)
	if err != nil {
		t.Fatal(err)
	}
	bitcoin, ethereum := n.chains[ledger.Bitcoin], n.chains[ledger.Ethereum]
	life := make(chan struct{})
	n.lives["chain "+ledger.Ethereum] = life
	list := func(add func()) {
		t.Helper()
		add()
		if err := n.list(v); err != nil {
			t.Fatal(err)
		}
	}
	list(func() {})
	if _, err := os.Stat(c.listedFile()); err == nil || n.chains[ledger.Bitcoin] != bitcoin {
		t.Error("something changed without a vote")
	}
	list(func() { v.Added, v.Chains = &ledger.Added{}, append(slices.Clone(v.Chains), icpParam) })
	if n.chains[ledger.ICP] == nil || n.chains[ledger.Bitcoin] != bitcoin || n.chains[ledger.Ethereum] != ethereum {
		t.Errorf("after a chain was listed: %v", n.chains)
	}
	list(func() {
		v.Assets = append(slices.Clone(v.Assets), ledger.AssetParam{ID: "dai.eth", Symbol: "DAI", Decimals: 18, Chain: ledger.Ethereum, Token: "0x6B175474E89094C44Da98b954EedeAC495271d0F", Gas: 100_000})
	})
	select {
	case <-life:
	default:
		t.Error("Ethereum is followed on by who does not know its new token")
	}
	if n.chains[ledger.Ethereum] == ethereum || n.chains[ledger.Bitcoin] != bitcoin {
		t.Error("the wrong chains were opened anew")
	}

	c.Limits = []Limit{{Asset: "dai.eth", Day: "1"}}
	if err := c.Validate(g); err != nil {
		t.Errorf("a limit on a listed asset: %v", err)
	}
	if open, err = c.openChains(g); err != nil || open[ledger.ICP] == nil {
		t.Errorf("at the next start: %v, %v", open, err)
	}
	other := g
	other.Name = "another"
	if open, err = c.openChains(other); err != nil || open[ledger.ICP] != nil {
		t.Errorf("in another cluster's directory: %v, %v", open, err)
	}
}

// The operator's yes waits for his endpoint, and for price venues.
func TestReadyForAVote(t *testing.T) {
	_, keys := testGenesis(testStart)
	c := testConfig(datadirtest.Dir(t, keys[0], "p"))
	n := &backend{member: member{cfg: c}}
	if err := n.Ready(t.Context(), ledger.Addition{Chain: &icpParam}); err == nil || !strings.Contains(err.Error(), "no endpoint for chain icp") {
		t.Error(err)
	}
	n.cfg.Chains = append(n.cfg.Chains, ChainConfig{Name: ledger.ICP, URL: "http://u:hunter2@127.0.0.1:1"})
	if err := n.Ready(t.Context(), ledger.Addition{Chain: &icpParam}); err == nil || !strings.Contains(err.Error(), "is unreachable") || strings.Contains(err.Error(), "hunter2") {
		t.Error(err)
	}
	asset := ledger.Addition{Asset: &ledger.AssetParam{ID: "icp", Symbol: "ICP"}, Pool: &ledger.PoolParam{}}
	if err := n.Ready(t.Context(), asset); err != nil {
		t.Error(err)
	}
	n.cfg.Prices = n.cfg.Prices[:2]
	if err := n.Ready(t.Context(), asset); err == nil || !strings.Contains(err.Error(), "at least 3 are needed") {
		t.Error(err)
	}
}

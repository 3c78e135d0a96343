package config

import (
	"cmp"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/internal/ledgerdriver"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/datadir/datadirtest"
	"github.com/coffer-network/coffer/node/internal/adapters"
	"github.com/coffer-network/coffer/node/internal/worker/workertest"
	"github.com/coffer-network/coffer/node/plan/plantest"
	"github.com/coffer-network/coffer/node/policy"
	"github.com/coffer-network/coffer/node/venues"
	"github.com/coffer-network/coffer/testnet/icpnode"
	"github.com/coffer-network/coffer/testnet/solana"
)

var icpParam = ledger.ChainParam{Name: ledger.ICP, CAIP2: "icp:test", MinRate: 1, MaxRate: 1}

// An endpoint may be configured before its chain is listed. The chain is opened once a vote lists it, and also at
// the next start, before there is a ledger. A new asset reopens its chain.
func TestChainsThatVotesList(t *testing.T) {
	g, keys := plantest.Genesis(plantest.Start)
	c := testConfig(datadirtest.Dir(t, keys[0], "p"))
	c.Chains = append(c.Chains, ChainConfig{Name: ledger.ICP, URL: "http://127.0.0.1:2"})
	if err := c.Validate(g); err != nil {
		t.Fatal(err)
	}
	open, err := OpenChains(c, g)
	if err != nil || open[ledger.ICP] != nil || len(open) != 2 {
		t.Fatalf("%v, %v", open, err)
	}
	told, err := c.Reach(t.Context(), g)
	if err != nil || told[2].String() != "waiting for the vote that lists the chain" || told[1].String() != "NOT USABLE NOW: "+told[1].Error {
		t.Errorf("%v, %v", told, err)
	}
	bad := c
	bad.Chains = append(slices.Clone(c.Chains), ChainConfig{Name: "doge", URL: "http://127.0.0.1:2"})
	if _, err := OpenChains(bad, g); err == nil || !strings.Contains(err.Error(), `"doge" is not known`) {
		t.Errorf("a chain that nobody knows: %v", err)
	}

	n := &Live{cfg: c, chains: open, lives: map[string]chan struct{}{}, listing: c.listing(g)}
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

	c.Limits = []policy.Limit{{Asset: "dai.eth", Day: "1"}}
	if err := c.Validate(g); err != nil {
		t.Errorf("a limit on a listed asset: %v", err)
	}
	if open, err = OpenChains(c, g); err != nil || open[ledger.ICP] == nil {
		t.Errorf("at the next start: %v, %v", open, err)
	}
	other := g
	other.Name = "another"
	if open, err = OpenChains(c, other); err != nil || open[ledger.ICP] != nil {
		t.Errorf("in another cluster's directory: %v, %v", open, err)
	}
}

// An operator's vote in favor requires an endpoint and enough price venues.
func TestReadyForAVote(t *testing.T) {
	g, keys := plantest.Genesis(plantest.Start)
	c := testConfig(datadirtest.Dir(t, keys[0], "p"))
	v, err := ledger.NewState(g)
	if err != nil {
		t.Fatal(err)
	}
	icpParam := icpParam
	icpParam.RootKey = strings.Repeat("ab", 133)
	if err := Ready(t.Context(), c, v, ledger.Addition{Chain: &icpParam}); err == nil || !strings.Contains(err.Error(), "no endpoint for chain icp") {
		t.Error(err)
	}
	c.Chains = append(c.Chains, ChainConfig{Name: ledger.ICP, URL: "http://u:hunter2@127.0.0.1:1"})
	if err := Ready(t.Context(), c, v, ledger.Addition{Chain: &icpParam}); err == nil || !strings.Contains(err.Error(), "is unreachable") || strings.Contains(err.Error(), "hunter2") {
		t.Error(err)
	}
	asset := ledger.Addition{Asset: &ledger.AssetParam{ID: "icp", Symbol: "ICP", Decimals: 8, Chain: ledger.ICP, Gas: 10_000}, Pool: &ledger.PoolParam{}}
	if err := Ready(t.Context(), c, v, asset); err != nil {
		t.Error(err)
	}
	c.Prices = c.Prices[:2]
	if err := Ready(t.Context(), c, v, asset); err == nil || !strings.Contains(err.Error(), "at least 3 are needed") {
		t.Error(err)
	}
}

// No vote can remove a chain or an asset, so a node rejects the mistakes that a new genesis rejects.
func TestNoVoteForPermanentMistakes(t *testing.T) {
	const tether = "0xdAC17F958D2ee523a2206206994597C13D831ec7"
	icp := func(id, root string) ledger.Addition {
		return ledger.Addition{Chain: &ledger.ChainParam{Name: ledger.ICP, CAIP2: id, RootKey: root, Start: 1, MinRate: 1, MaxRate: 1}}
	}
	asset := func(a ledger.AssetParam) ledger.Addition {
		return ledger.Addition{Asset: &a, Pool: &ledger.PoolParam{}}
	}
	usdc := func(decimals uint8, token string) ledger.Addition {
		return asset(ledger.AssetParam{ID: "usdc.eth", Symbol: "USDC", Decimals: decimals, Chain: ledger.Ethereum, Token: token, Gas: 100_000})
	}
	test := []ledger.ChainParam{{Name: ledger.Ethereum, CAIP2: "eip155:11155111"}}
	main := []ledger.ChainParam{{Name: ledger.Ethereum, CAIP2: "eip155:1"}}
	mixed := append([]ledger.ChainParam{{Name: ledger.Bitcoin, CAIP2: "bip122:00000008819873e925422c1ff0f99f7c"}}, main...)
	const accepted = "no endpoint for chain icp" // The check that follows those for mistakes.
	for name, tc := range map[string]struct {
		listed []ledger.ChainParam
		add    ledger.Addition
		want   string
	}{
		"a main network beside a test network": {test, icp("icp:mainnet", ""), "worthless test coins"},
		"a test network beside a main network": {main, icp("icp:test", strings.Repeat("ab", 133)), "worthless test coins"},
		"two main networks":                    {main, icp("icp:mainnet", ""), accepted},
		"a cluster that is already mixed":      {mixed, icp("icp:mainnet", ""), accepted},
		"a test network without its root key":  {test, icp("icp:test", ""), "RootKey"},
		"18 decimals for USDC":                 {test, usdc(18, tether), "USDC has 6"},
		"another token's contract":             {main, usdc(6, tether), "is the contract of USDT"},
		"six decimals for ICP":                 {main, asset(ledger.AssetParam{ID: "icp", Symbol: "ICP", Decimals: 6, Chain: ledger.ICP}), "Decimals = 8"},
	} {
		g, keys := plantest.Genesis(plantest.Start)
		v, err := ledger.NewState(g)
		if err != nil {
			t.Fatal(err)
		}
		c := testConfig(datadirtest.Dir(t, keys[0], "p"))
		v.Chains = tc.listed
		if err := Ready(t.Context(), c, v, tc.add); err == nil || !strings.Contains(err.Error(), tc.want) {
			t.Errorf("%s: got %v, want %q", name, err, tc.want)
		}
	}
}

func TestNoVoteForACanisterThatDoesNotAnswer(t *testing.T) {
	replica, err := icpnode.New(icpnode.Config{Seed: []byte(t.Name())})
	if err != nil {
		t.Fatal(err)
	}
	server := httptest.NewServer(replica)
	defer server.Close()
	param := icpParam
	param.RootKey = hex.EncodeToString(replica.RootKey())
	c := Config{Chains: []ChainConfig{{Name: ledger.ICP, URL: server.URL}}}
	token := ledger.AssetParam{ID: "ckx", Chain: ledger.ICP, Token: icpnode.Token, Decimals: 8}
	if err := c.usable(t.Context(), param, token); err != nil {
		t.Errorf("a token without transfers: %v", err)
	}
	token.Token = "ss2fx-dyaaa-aaaar-qacoq-cai"
	if err := c.usable(t.Context(), param, token); err == nil || !strings.Contains(err.Error(), token.Token) {
		t.Errorf("a canister that does not exist: %v", err)
	}
}

// A Litecoin node with default settings is reachable, but none of its blocks can be read.
func TestNoVoteForLitecoinWithDefaultSerialization(t *testing.T) {
	const genesis = `"530827f38f93b43ed12af0b3ad25a288dc02ed74d6d7857862df51fc56c416f9"`
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var call struct{ Method string }
		if _, password, _ := r.BasicAuth(); password != "hunter2" || json.NewDecoder(r.Body).Decode(&call) != nil {
			w.WriteHeader(http.StatusUnauthorized)
			return
		}
		result := map[string]string{
			"getblockhash": genesis, "getbestblockhash": genesis, "getblockheader": `{"height":500}`,
			"getblock": `"` + strings.Repeat("00", 80) + `01020000000008"`, // The transaction's flag announces MWEB.
		}[call.Method]
		fmt.Fprintf(w, `{"result":%s}`, cmp.Or(result, "null"))
	}))
	defer server.Close()
	g, keys := plantest.Genesis(plantest.Start)
	v, err := ledger.NewState(g)
	if err != nil {
		t.Fatal(err)
	}
	c := testConfig(datadirtest.Dir(t, keys[0], "p"))
	cookie := filepath.Join(t.TempDir(), ".cookie")
	if err := os.WriteFile(cookie, []byte("__cookie__:hunter2"), 0o600); err != nil {
		t.Fatal(err)
	}
	c.Chains = append(c.Chains, ChainConfig{Name: ledger.Litecoin, URL: server.URL, Cookie: cookie})
	param, _ := ledgerdriver.Litecoin()
	param.Start = 1
	if err := Ready(t.Context(), c, v, ledger.Addition{Chain: &param}); err == nil || !strings.Contains(err.Error(), "-rpcserialversion=1") {
		t.Error(err)
	}
}

// The operator learns why a token cannot be listed.
func TestToken2022IsNotUsable(t *testing.T) {
	url, stop, err := solana.Start(t.Context(), "--slot", "0")
	if errors.Is(err, solana.ErrNoNode) && os.Getenv("CI") == "" {
		t.Skip(err)
	}
	if err != nil {
		t.Fatal(err)
	}
	defer stop()
	asset := ledger.AssetParam{ID: "token.sol", Chain: ledger.Solana, Decimals: 6}
	if err := solana.Call(t.Context(), url, &asset.Token, "faucet_mint2022"); err != nil {
		t.Fatal(err)
	}
	chain, err := newChain(ChainConfig{Name: ledger.Solana, URL: url},
		ledger.ChainParam{Name: ledger.Solana, CAIP2: "solana:EtWTRABZaYq6iMfeYKouRu166VU2xqa1"}, []ledger.AssetParam{asset})
	if err != nil {
		t.Fatal(err)
	}
	if reason := adapters.Describe(chain.Reach(t.Context())); !strings.Contains(reason, "Token-2022") {
		t.Errorf("the reason is %q", reason)
	}
}

func TestANetworkIsConfiguredBeforeItsVote(t *testing.T) {
	g, keys := plantest.Genesis(plantest.Start)
	c := testConfig(datadirtest.Dir(t, keys[0], "p"))
	c.Chains = append(c.Chains, ChainConfig{Name: plantest.Rollup, URL: "http://127.0.0.1:2"}, ChainConfig{Name: plantest.Rollup, URL: "http://127.0.0.1:3"})
	notes, err := c.Check(g)
	if err != nil || !strings.HasPrefix(strings.Join(notes, "\n"), "chain: entry 3 has a name that the cluster does not list") {
		t.Fatalf("%q, %v", notes, err)
	}
	n, err := NewLive(c, g, Users{Member: workertest.At(nil)})
	if err != nil || n.Chains()[plantest.Rollup] != nil {
		t.Fatalf("before the vote: %v", err)
	}
	v, voted := plantest.New(t).State, plantest.New(t, plantest.WithRollup).State
	v.Added, v.Chains = &ledger.Added{}, voted.Chains
	if err := n.list(v); err != nil || len(adapters.Each(n.Chains()[plantest.Rollup])) != 2 {
		t.Fatalf("after the vote for the network: %v, %v", n.Chains(), err)
	}
	bare, ethereum := n.Chains()[plantest.Rollup], n.Chains()[ledger.Ethereum]
	v.Assets = voted.Assets
	if err := n.list(v); err != nil || n.Chains()[plantest.Rollup] == bare || n.Chains()[ledger.Ethereum] != ethereum {
		t.Errorf("the votes for its assets must reopen only the network: %v", err)
	}
	token, _ := voted.Asset(plantest.RollupToken)
	if err := (Config{Venues: venues.Names()}).priced(token); err != nil {
		t.Errorf("an asset that is priced as another: %v", err)
	}
}

func TestNoVoteForANetworkWhoseKindIsUnconfirmed(t *testing.T) {
	endpoint := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var call struct {
			ID     json.RawMessage
			Method string
		}
		if json.NewDecoder(r.Body).Decode(&call) != nil || call.Method != "eth_chainId" {
			http.NotFound(w, r)
			return
		}
		_, _ = fmt.Fprintf(w, `{"jsonrpc":"2.0","id":%s,"result":"0x53a"}`, call.ID)
	}))
	defer endpoint.Close()
	c := Config{Dir: t.TempDir(), Chains: []ChainConfig{{Name: plantest.Rollup, URL: endpoint.URL}}}
	network, _ := plantest.New(t, plantest.WithRollup).State.Chain(plantest.Rollup)
	if err := Ready(t.Context(), c, plantest.New(t).State, ledger.Addition{Chain: &network}); err == nil || !strings.Contains(err.Error(), "blocks and fees of the kind op") {
		t.Error(err)
	}
}

// One vote has listed a chain, and a later one its asset. A restored node has caught up with only the first.
func TestRestoredNodeRestartsWhileItCatchesUp(t *testing.T) {
	g, keys := plantest.Genesis(plantest.Start)
	c := testConfig(datadirtest.Dir(t, keys[0], "p"))
	c.Limits = []policy.Limit{{Asset: "icp", Single: "5"}}
	if err := os.WriteFile(c.listedFile(), nil, 0o600); err != nil || c.Validate(g) != nil {
		t.Fatal(err, c.Validate(g))
	}
	v, err := ledger.NewState(g)
	if err != nil {
		t.Fatal(err)
	}
	v.Added, v.Chains = &ledger.Added{}, append(slices.Clone(v.Chains), icpParam)
	v.Millis = uint64(time.Now().Add(-time.Hour).UnixMilli())
	open, err := OpenChains(c, g)
	if err != nil {
		t.Fatal(err)
	}
	n := &Live{cfg: c, chains: open, lives: map[string]chan struct{}{}, listing: c.listing(g)}
	if err := n.list(v); err != nil {
		t.Fatal(err)
	}
	if err := c.Validate(g); err != nil {
		t.Errorf("the node can neither reload nor start again: %v", err)
	}
}

// A key rotation or a vote on fee limits sets Added without listing anything.
func TestRestoredNodeLearnsItsListingAfterAKeyRotation(t *testing.T) {
	g, keys := plantest.Genesis(plantest.Start)
	c := testConfig(datadirtest.Dir(t, keys[0], "p"))
	if err := os.WriteFile(c.listedFile(), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	v, err := ledger.NewState(g)
	if err != nil {
		t.Fatal(err)
	}
	v.Added, v.Millis = &ledger.Added{}, uint64(time.Now().UnixMilli())
	n := &Live{cfg: c, chains: map[string]chains.Chain{}, lives: map[string]chan struct{}{}, listing: c.listing(g)}
	if err := n.list(v); err != nil {
		t.Fatal(err)
	}
	c.Limits = []policy.Limit{{Asset: "bitcoin", Single: "5"}}
	if c.Validate(g) == nil {
		t.Error("the node has caught up, but accepts a limit on a misspelled asset, which limits nothing")
	}
}

package main

import (
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/node/api"
	"github.com/coffer-network/coffer/node/api/apitest"
	"github.com/coffer-network/coffer/node/api/client"
	"github.com/coffer-network/coffer/node/genesischeck"
)

// newCLIOnBase has an account that supplies 1,000 USDC on a rollup.
func newCLIOnBase(t *testing.T) payeeCLI {
	c := newPayeeCLI(t, apitest.WithBase)
	c.Deposit(c.account, "usdc.base", ledger.PurposeSupply, 1_000_000_000)
	c.Wait(0)
	return c
}

func TestCommandsTellNetworksApart(t *testing.T) {
	c := newCLIOnBase(t)
	c.fails("deposit-address usdc", "ambiguous: write usdc.base (Base) or usdc.icp")
	onBase, warning := c.succeeds("deposit-address usdc.base")
	for _, want := range []string{"on Base (network eip155:1338)", "also yours on Ethereum", "return-token", "any other network", "USDC on Base per transfer"} {
		if !strings.Contains(warning, want) {
			t.Errorf("the warning lacks %q: %s", want, warning)
		}
	}
	if onEthereum, warning := c.succeeds("deposit-address ETH"); onEthereum != onBase || !strings.Contains(warning, "Send only ETH on Ethereum") {
		t.Errorf("ETH no longer means ether on Ethereum: %s%s", onEthereum, warning)
	}
	c.prints("account open --with eth", "controller "+apitest.EthereumCAIP2+":")
	c.prints("account --with eth", "supply address on base")
	c.prints("payout-list add "+ethPayee, "To: "+apitest.EthereumCAIP2+":")
	c.prints("payout-list add base:"+ethPayee, "To: "+apitest.BaseCAIP2+":")
	c.fails("withdraw 5 usdc.base --to "+apitest.EthereumCAIP2+":"+ethPayee, "must be on "+apitest.BaseCAIP2)
	c.prints("withdraw 5 usdc.base --to "+ethPayee, "To: "+apitest.BaseCAIP2+":", "Network Base")
	c.prints("show "+strings.TrimSpace(onBase), " on base", " on eth", c.account)

	borrower := c.accountOf("account open --with p2tr")
	c.Deposit(borrower, "btc", ledger.PurposeSupply, 100_000_000)
	c.succeeds("borrow 20 usdc.base --with p2tr --to " + ethPayee)
	c.prints("repay usdc.base --with p2tr", "USDC on Base to clear the debt")
	c.prints("repay 10 usdc.base --with p2tr", "10.00 USDC on Base")

	c.Wait(61 * time.Minute)
	c.prints("status", "chain base OUTAGE")
	c.fails("withdraw 5 usdc.base --to "+ethPayee, "Base has an outage")
}

func TestGenesisModelsWithFurtherNetworks(t *testing.T) {
	for networks, want := range map[string]string{
		"bitcoin,Base,Arbitrum One,op":                     "arbitrum=eip155:42161/nitro base=eip155:8453/op optimism=eip155:10/op",
		"sepolia base-sepolia,arbitrum-sepolia,OP Sepolia": "arbitrum=eip155:421614/nitro base=eip155:84532/op optimism=eip155:11155420/op",
		"ethereum,polygon:eip155:137:evm":                  "polygon=eip155:137/evm, no returns",
		"signet,base-sepolia":                              "base=eip155:84532/op",
		"bitcoin,Polygon:0x89:EVM":                         "polygon=eip155:137/evm, no returns",
	} {
		g, err := made(t, filled(genesisOutput(t, "--networks", networks)))
		if err != nil {
			t.Fatalf("%s: %v", networks, err)
		}
		var got []string
		for _, c := range g.Chains {
			if c.Kind != "" {
				got = append(got, c.Name+"="+c.CAIP2+"/"+c.Kind+map[bool]string{true: ", no returns"}[c.NoReturns])
			}
			if r, known := address.RollupNamed(c.CAIP2); known {
				if usdc, _ := g.Listing().Asset("usdc." + c.Name); usdc.Token != r.USDC || c.Sweep != 1 {
					t.Errorf("%s: %+v on %+v", networks, usdc, c)
				}
			}
		}
		if strings.Join(got, " ") != want {
			t.Errorf("%s: %v", networks, got)
		}
	}
	for networks, want := range map[string]string{
		"sepolia,base": "cannot be combined", "bitcoin,base-sepolia": "cannot be combined", "base,base-sepolia": "same chain",
		"bsae": "did you mean base", "polygon:137": "NAME:ID:KIND", "polygon:137:zk": "evm, op or nitro", "sol:137:evm": "reserved", "ethereum:137:evm": "reserved", "x1:zero:evm": "not a chain ID",
	} {
		if _, err := genesisCmd(t, "--networks", networks); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v; want %q", networks, err, want)
		}
	}
}

func TestMistakesInFurtherNetworksAreFound(t *testing.T) {
	model := filled(genesisOutput(t, "--networks", "bitcoin,base"))
	for _, tc := range []struct{ old, new, want string }{
		{"eip155:8453", "eip155:84532", "worthless test coins"},
		{"eip155:8453", "eip155:8454", "worthless test coins"},
		{"eip155:8453", "eip155:10", "would mislead users"},
		{"eip155:8453", "eip155:11155111", "Name = 'eth'"},
		{"Wallets = ['eip155:1']", "Wallets = []", "Wallets must be 'eip155:1'"},
		{"Wallets = ['eip155:1']", "Wallets = ['eip155:11155111']", "Wallets must be 'eip155:1'"},
		{"Kind = 'op'", "Kind = 'evm'", "Kind = 'op'"},
		{"Kind = 'op'", "", "needs Kind"},
		{"MaxRate = 100_000_000_000", "MaxRate = 2_500_000", "no payout could ever be planned"},
		{"0x833589fCD6eDb6E08f4c7C32D4f71b54bdA02913", ethPayee, "not the contract of USDC on base"},
		{"Decimals = 18", "Decimals = 9", "Decimals = 18"},
		{"Gas = 100_000", "Gas = 21_000", "a transfer of a token uses more"},
		{"Symbol = 'USDC'", "Symbol = 'USDC'\nPricedAs = 'usdt'", "price of USDT instead of USDC"},
	} {
		if _, err := made(t, strings.Replace(model, tc.old, tc.new, 1)); err == nil || !strings.Contains(err.Error(), tc.want) {
			t.Errorf("%q: %v; want %q", tc.new, err, tc.want)
		}
	}
	if _, err := made(t, strings.ReplaceAll(model, "usdc.base", "usdc.eth")); err == nil || !strings.Contains(err.Error(), "must end with .base") {
		t.Errorf("an ID that names another network: %v", err)
	}
	unknown := filled(genesisOutput(t, "--networks", "bitcoin,polygon:137:evm"))
	if _, stderr, err := capture(t.Context(), "node", "genesis", "--check", "--from", tempFile(t, "g.toml", unknown)); err != nil || !strings.Contains(stderr, "does not know eip155:137") {
		t.Errorf("an unknown network got no warning: %q, %v", stderr, err)
	}
	if _, err := made(t, strings.ReplaceAll(unknown, "eip155:137", "eip155:31337")); err == nil || !strings.Contains(err.Error(), "worthless test coins") {
		t.Errorf("a development network beside Bitcoin: %v", err)
	}
}

func TestABridgedTokenWithAHighCapGetsAWarning(t *testing.T) {
	bridged := strings.NewReplacer("usdc.base", "usdbc.base", "Symbol = 'USDC'", "Symbol = 'USDBC'\nPricedAs = 'USDC'",
		"0x833589fCD6eDb6E08f4c7C32D4f71b54bdA02913", ethPayee).Replace(filled(genesisOutput(t, "--networks", "bitcoin,base")))
	for supplyCap, warns := range map[string]bool{"100000000000": false, "100000000001": true, "0": true} {
		file := tempFile(t, "g.toml", strings.Replace(bridged, "SupplyCap = '100000000000'", "SupplyCap = '"+supplyCap+"'", 1))
		stdout, stderr, err := capture(t.Context(), "node", "genesis", "--check", "--from", file)
		if err != nil || !strings.Contains(stdout, "priced as USDC") || strings.Contains(stderr, "bridge or issuer fails") != warns {
			t.Errorf("a cap of %s: %q, %v", supplyCap, stderr, err)
		}
	}
}

// operatorOf runs commands against the control socket of a cluster's first member.
func operatorOf(t *testing.T, cluster *apitest.Cluster) (c payeeCLI, flags string) {
	dir, err := os.MkdirTemp("", "vote") // The path of a socket must be short.
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	l, err := net.Listen("unix", filepath.Join(dir, client.ControlSocket))
	if err != nil {
		t.Fatal(err)
	}
	server := &http.Server{Handler: api.NewControl(cluster.Member(0), api.Config{}), ReadHeaderTimeout: time.Minute}
	go func() { _ = server.Serve(l) }()
	t.Cleanup(func() { _ = server.Close() })
	return payeeCLI{Cluster: cluster, t: t}, " --text demand --dir " + dir
}

func TestNetworksAreProposedByName(t *testing.T) {
	c, flags := operatorOf(t, apitest.NewWithKeys(t))
	c.fails("vote asset usdc.base"+flags, "propose it first")
	c.fails("vote chain base-sepolia"+flags, "--start is required")
	c.fails("vote chain polygon --start 1"+flags, "neither a file nor a known network")
	c.fails("vote chain missing.toml"+flags, "missing.toml")
	c.fails("vote asset dai.base"+flags, "neither a file nor a known asset")
	c.succeeds("vote chain base-sepolia --start 1,000" + flags)
	c.succeeds("vote asset eth.base" + flags)
	c.succeeds("vote asset USDC.base" + flags)
	if _, stderr := c.succeeds("vote chain other:eip155:777:nitro --start 0x10 --returns" + flags); !strings.Contains(stderr, "does not know eip155:777") {
		t.Errorf("an unknown network got no warning: %q", stderr)
	}
	c.fails("vote asset usdc.other"+flags, "describe the asset in a file")

	proposed := map[string]bool{}
	for _, b := range c.View().Ballots.All() {
		add := *b.Proposal.Add
		if err := genesischeck.CheckAddition(c.View(), add); err != nil {
			t.Error(err)
		}
		if x := add.Chain; x != nil {
			proposed[fmt.Sprintln(x.Name, x.CAIP2, x.Kind, x.Start, x.NoReturns)] = true
		} else {
			proposed[fmt.Sprintln(add.Asset.ID, add.Asset.Token)] = true
		}
	}
	for _, want := range []string{"base eip155:84532 op 1000 false", "other eip155:777 nitro 16 false", "eth.base ", "usdc.base 0x036CbD53842c5426634e7929541eC2318f3dCF7e"} {
		if !proposed[want+"\n"] {
			t.Errorf("%q is not among %v", want, proposed)
		}
	}
}

func TestStressRunsOnARollup(t *testing.T) {
	genesis := tempFile(t, "genesis.toml", genesisOutput(t, "--networks", "ethereum,base"))
	prices := tempFile(t, "eth.csv", "Date,Price\n2024-08-05 00:00,100\n2024-08-05 00:01,70\n2024-08-05 00:09,70\n")
	stdout, _, err := runStress("--genesis", genesis, "--borrow", "usdc.base", "--prices", "eth.base="+prices, "--loans", "6", "--json")
	if err != nil || !strings.Contains(stdout, "borrower_loss_bps") || strings.Contains(stdout, `"borrower_loss_bps":0,`) {
		t.Errorf("no loan on the rollup was liquidated: %s, %v", stdout, err)
	}
}

func TestRemovingAPayeeOfAnotherNetworkIsNotASuccess(t *testing.T) {
	c := newCLIOnBase(t)
	c.succeeds("payout-list add base:" + ethPayee)
	stdout, stderr, err := c.run("payout-list remove " + ethPayee)
	if account, _ := c.succeeds("account"); err == nil && strings.Contains(account, apitest.BaseCAIP2+":"+ethPayee) {
		t.Errorf("the command succeeded, but the entry stays:\n%s%s\n%s", stdout, stderr, account)
	}
}

func TestAPayoutListEntryCanBePaidAsItIsWritten(t *testing.T) {
	c := newCLIOnBase(t)
	c.succeeds("payout-list add base:" + ethPayee)
	if _, _, err := c.run("withdraw 5 usdc.base --to base:" + ethPayee); err != nil {
		t.Error(err)
	}
}

func TestAModelWithoutEthereumAcceptsEthereumsChainID(t *testing.T) {
	g, err := made(t, filled(genesisOutput(t, "--networks", "bitcoin,base")))
	if err != nil {
		t.Fatal(err)
	}
	if _, listed := g.Listing().Chain(ledger.Ethereum); !listed && !slices.Contains(g.Wallets, "eip155:1") {
		t.Errorf("the wallet chains are %v, so accounts are opened with Base's chain ID, and change when Ethereum is listed", g.Wallets)
	}
}

// Released SDKs place a wallet on the first chain of its format in /v1/cluster, which decides its account.
func TestEthereumStaysTheFirstEVMChainOfTheCluster(t *testing.T) {
	c := newCLIOnBase(t)
	got := httptest.NewRecorder()
	api.New(c.Cluster, api.Config{}).ServeHTTP(got, httptest.NewRequest(http.MethodGet, "http://127.0.0.1/v1/cluster", nil))
	var cluster client.Cluster
	if err := json.Unmarshal(got.Body.Bytes(), &cluster); err != nil {
		t.Fatal(err)
	}
	first := cluster.Chains[slices.IndexFunc(cluster.Chains, func(x client.Chain) bool { return strings.HasPrefix(x.CAIP2, "eip155:") })]
	if first.Name != ledger.Ethereum {
		t.Errorf("the first EVM chain is %s (%s)", first.Name, first.CAIP2)
	}
}

func TestARenderedPayoutListEntryKeepsItsMeaning(t *testing.T) {
	for name, change := range map[string]func(*ledger.Genesis){"without base": func(*ledger.Genesis) {}, "with base": apitest.WithBase} {
		c := newPayeeCLI(t, change)
		body, _ := json.Marshal(jsonObject{"action": "Add payout address", "signer": ethPayee, "account": c.account, "to": ethPayee})
		r := httptest.NewRequest(http.MethodPost, "http://127.0.0.1/v1/requests/render", strings.NewReader(string(body)))
		r.Header.Set("Content-Type", "application/json")
		got := httptest.NewRecorder()
		api.New(c.Cluster, api.Config{}).ServeHTTP(got, r)
		if !strings.Contains(got.Body.String(), "To: "+apitest.EthereumCAIP2+":") {
			t.Errorf("%s: %d %s", name, got.Code, got.Body)
		}
	}
}

package testtools

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/testnet"
	"github.com/coffer-network/coffer/testnet/host"
)

// The faucet and the price feed take what the other commands take.
func TestTestnetAsTyped(t *testing.T) {
	const eth, btc = "0x71C7656EC7ab88b098defB751B7401B5f6d8976F", "bcrt1qw508d6qejxtdg4y5r3zarvary0c5xw7kygt080"
	const ltc = "rltc1q5u7u3csjh3utxyzchd6rx908kau7zkqk30ue32"
	for _, tc := range []struct{ asset, to, amount, want string }{
		{"btc", " " + strings.ToUpper(btc), "0,1", "BTC " + btc + " 0.1"},
		{"BTC", "bitcoin:" + btc, "100 000 sat", "BTC " + btc + " 0.001"},
		{"usdt.eth", strings.ToLower(eth), "30000 USDT", "USDT " + eth + " 30000"},
		{"eth", "ethereum:" + eth, "1", "ETH " + eth + " 1"},
		{"USDC.Base", eth, "5 USDC", "usdc.base " + eth + " 5"},
		{"eth.arbitrum", "eip155:1339:" + eth, "1", "eth.arbitrum " + eth + " 1"},
		{"ltc", "litecoin:" + ltc, "2.5 LTC", "LTC " + ltc + " 2.5"},
		{"ltc", btc, "1", "is an address on Bitcoin regtest"},
		{"btc", ltc, "1", "is an address on Litecoin regtest"},
		{"eth.bsae", eth, "1", "rollups are base and arbitrum"},
		{"usdt", btc, "1", "is a Bitcoin address"},
		{"btc", btc, "1,000", "could mean 1000 or 1.000"},
		{"doge", btc, "1", "it gives BTC, ETH and USDT"},
	} {
		r, err := faucetRequest(tc.asset, tc.to, tc.amount)
		if got := r.Asset + " " + r.Address + " " + r.Amount; err == nil && got != tc.want || err != nil && !strings.Contains(err.Error(), tc.want) {
			t.Errorf("%s %s %s: %s %v, want %s", tc.asset, tc.to, tc.amount, got, err, tc.want)
		}
	}
}

// storedTestnet returns a directory with the given network.json.
func storedTestnet(t *testing.T, network string) string {
	t.Helper()
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "network.json"), []byte(network), 0o600); err != nil {
		t.Fatal(err)
	}
	return dir
}

func TestWhichTestnetsGetTheModel(t *testing.T) {
	empty, relaxed, model := t.TempDir(), storedTestnet(t, `{}`), storedTestnet(t, `{"model":true}`)
	for name, tc := range map[string]struct {
		dir      string
		settings settingsFlag
		demo     demoFlag
		want     bool
	}{
		"no flag":                        {empty, "", "", false},
		"the flag":                       {empty, "model", "", true},
		"the lending demo":               {empty, "", demoLending, true},
		"the lending demo, relaxed":      {empty, "relaxed", demoLending, false},
		"the insurance demo":             {empty, "", demoInsurance, false},
		"the rekey demo":                 {empty, "", demoRekey, false},
		"the demo on an earlier network": {relaxed, "", demoLending, false},
		"resumed with the same flag":     {model, "model", "", false},
		"resumed without the flag":       {model, "", "", false},
	} {
		g, err := tc.settings.model(tc.dir, tc.demo)
		if err != nil || (g != nil) != tc.want {
			t.Errorf("%s: gets the model: %t, %v", name, g != nil, err)
		}
	}
}

func TestWrongTestnetSettings(t *testing.T) {
	for cause, flags := range map[string][]string{
		"expected model or relaxed":             {"--settings", "modle", "--dir", t.TempDir()},
		"was created with the relaxed settings": {"--settings", " Model", "--dir", storedTestnet(t, `{}`)},
		"was created with the model settings":   {"--settings", "relaxed", "--dir", storedTestnet(t, `{"model":true}`)},
	} {
		cmd := newTestnetCmd()
		cmd.SilenceErrors, cmd.SilenceUsage = true, true
		cmd.SetArgs(flags)
		if err := cmd.ExecuteContext(t.Context()); err == nil || !strings.Contains(err.Error(), cause) {
			t.Errorf("%v: got %v, want %q", flags, err, cause)
		}
	}
}

func TestModelTestnetListsLitecoinOnlyOnRequest(t *testing.T) {
	settings := settingsFlag(testnet.SettingsModel)
	model, err := settings.model(t.TempDir(), "")
	if err != nil {
		t.Fatal(err)
	}
	var members []ledger.Member
	for i := range 4 {
		name := host.NodeName(i)
		members = append(members, ledger.Member{ID: ledger.MemberID{byte(i + 1)}, Name: name, Operator: name, Addr: fmt.Sprint("/ip4/127.0.0.1/tcp/", 7101+i)})
	}
	for _, height := range []uint64{0, 432} {
		on := testnet.LocalChains{BitcoinHeight: 110, EthereumHeight: 2, LitecoinHeight: height, USDT: "0x71C7656EC7ab88b098defB751B7401B5f6d8976F"}
		g, err := testnet.NewGenesis(testnet.Options{M: 3, F: 1, Model: model}, members, on, time.Now())
		if err == nil {
			err = g.Validate()
		}
		c, listed := g.Listing().Chain(ledger.Litecoin)
		if err != nil || listed != (height > 0) || listed && (c.CAIP2 != testnet.LitecoinCAIP2 || c.Final != 24) {
			t.Errorf("at height %d: %+v, %v", height, c, err)
		}
	}
}

package main

import (
	"net/http/httptest"
	"path/filepath"
	"strings"
	"testing"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/api"
	"github.com/coffer-network/coffer/node/api/apitest"
	"github.com/coffer-network/coffer/node/api/client"
)

// payeeCLI runs commands with a wallet and an open account against a cluster with all chains.
type payeeCLI struct {
	*apitest.Cluster
	t       *testing.T
	account string
}

func newPayeeCLI(t *testing.T, change ...func(*ledger.Genesis)) payeeCLI {
	c := payeeCLI{Cluster: apitest.NewWithKeys(t, append(change, apitest.WithSolanaAndICP)...), t: t}
	srv := httptest.NewServer(api.New(c.Cluster, api.Config{History: c.History()}))
	t.Cleanup(srv.Close)
	t.Setenv("COFFER_API", srv.URL)
	t.Setenv("COFFER_WALLET", filepath.Join(t.TempDir(), "wallet.json"))
	c.succeeds("wallet new")
	c.succeeds("account open")
	for id := range c.View().Accounts.All() {
		c.account = id
	}
	return c
}

func (c payeeCLI) run(line string) (stdout, stderr string, err error) {
	return capture(c.t.Context(), strings.Fields(line)...)
}

func (c payeeCLI) succeeds(line string) (stdout, stderr string) {
	c.t.Helper()
	stdout, stderr, err := c.run(line)
	if err != nil {
		c.t.Fatalf("%s: %v", line, err)
	}
	return stdout, stderr
}

func (c payeeCLI) fails(line, cause string) {
	c.t.Helper()
	if _, _, err := c.run(line); err == nil || !strings.Contains(err.Error(), cause) {
		c.t.Errorf("%s: %v; want %q", line, err, cause)
	}
}

func TestPayeesAtTheCommandLine(t *testing.T) {
	const offCurve = "5Q544fKrFoe6tsEbD7S8EmxGTJYAKtTVhAW5Q5pge4j1"
	c := newPayeeCLI(t)
	for _, name := range payingCommands {
		c.fails(name+" --memo 12345", "cannot attach a memo")
	}
	for _, line := range []string{
		"withdraw 50 usdc.sol --max-fee 1 --yes --to " + offCurve,
		"borrow 5. usdc.sol --fee-on-top --max-fee 1 --yes --to solana:" + offCurve + "?amount=5&spl-token=" + apitest.USDCMint,
		"claim icp --max-fee 1 --yes --to mxzaz-hqaaa-aaaar-qaada-cai",
		"payout-list add --yes " + offCurve,
		"liquidator --withdraw-to sol=" + offCurve,
	} {
		c.fails(line, "--allow-doubtful-payee")
	}
	c.fails("withdraw 5 icp --allow-doubtful-payee --to ryjl3-tyaaa-aaaaa-aaaba-cai", "system canister")
	if _, stderr := c.succeeds("payout-list add --allow-doubtful-payee " + offCurve); !strings.Contains(stderr, "cannot attach a memo") {
		t.Errorf("no warning about memos: %q", stderr)
	}
}

func TestDepositAddressesComeWithAWarning(t *testing.T) {
	c := newPayeeCLI(t)
	for asset, want := range map[string][]string{
		"btc": {"Bitcoin regtest", "inscriptions"}, "usdt.eth": {apitest.EthereumCAIP2, apitest.Token, "any other network"},
		"usdc.sol": {"Solana", apitest.USDCMint}, "usdc.icp": {"Internet Computer", apitest.USDCLedger},
	} {
		stdout, stderr := c.succeeds("deposit-address " + asset)
		for _, text := range want {
			if !strings.Contains(stderr, text) || len(strings.Fields(stdout)) != 1 {
				t.Errorf("%s: stdout %q, stderr %q; want %q on stderr", asset, stdout, stderr, text)
			}
		}
	}
}

func TestStrayCoinsAtTheCommandLine(t *testing.T) {
	c := newPayeeCLI(t)
	c.Deposit(c.account, "btc", ledger.PurposeSupply, 546)
	for _, line := range []string{"activities", "position", "show " + c.account} {
		if stdout, _ := c.succeeds(line); !strings.Contains(stdout, "too small to") || strings.Contains(stdout, "you can claim") {
			t.Errorf("%s: %s", line, stdout)
		}
	}
	at, _ := c.View().AddressOf(c.account, ledger.Ethereum, ledger.PurposeSupply)
	txid := "0x" + strings.Repeat("ab", 32)
	c.Note(nil, nil, map[ledger.AccountID][]client.Sighting{
		c.account: {{Chain: ledger.Ethereum, Address: at.Address, TxID: txid, Token: "0xToken", Ignored: "unlisted token 0xToken"}},
	})
	for _, line := range []string{"activities", "show " + txid, "explain https://explorer.example/tx/" + txid} {
		if stdout, _ := c.succeeds(line); !strings.Contains(stdout, "unlisted token 0xToken") {
			t.Errorf("%s: %s", line, stdout)
		}
	}
}

package main

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/api/apitest"
)

// newCustodianCLI has a pool with 1 BTC, and an account with 12,000 USDT.
func newCustodianCLI(t *testing.T) payeeCLI {
	c := newPayeeCLI(t, apitest.WithCustodians)
	c.Deposit(c.account, "usdt.eth", ledger.PurposeSupply, 12_000e6)
	c.Deposit(c.accountOf("account open --with eth"), "btc", ledger.PurposeSupply, 1e8)
	c.Wait(0)
	return c
}

func TestACustodianAtTheCommandLine(t *testing.T) {
	c := newCustodianCLI(t)
	c.prints("custodian list", "0.5% a year", "0.20 BTC", "10 minutes")
	c.prints("custodian status", "holds no coin")
	c.fails("custodian take 0.1 eth", "only bitcoin")
	c.fails("custodian take 0.1 --with eth", "pass --to")
	c.fails("custodian take 0.1 --yes --to "+btcPayee, "wallet of th")
	c.fails("custodian take 0.3 --yes", "0.2 BTC")
	c.prints("custodian take 0.1 --yes", "You earn", "Action: Take custody")
	c.Settle()
	p, _ := c.View().Placements.Get(c.account)
	c.prints("custodian list", c.account, p.Outpoint, "kept", "$11,999")
	c.prints("balance", "custodian status")

	c.SpendPlacement(c.account)
	repay := strings.TrimSpace(stdoutOf(c.succeeds("deposit-address btc --purpose repay")))
	c.prints("custodian status", "recalled", "deadline", repay)
	var status struct{ Send json.Number }
	if err := json.Unmarshal([]byte(stdoutOf(c.succeeds("custodian status --json"))), &status); err != nil {
		t.Fatal(err)
	}
	c.Deposit(c.account, "btc", ledger.PurposeRepay, uint64(must(status.Send.Int64())))
	c.prints("custodian status", "holds no coin")
	c.prints("history", "being sent; the", "kept; the", "recalled; the", "ended; the")
}

func stdoutOf(stdout, _ string) string { return stdout }

func TestACustodianGetsNoAddressDuringAHalt(t *testing.T) {
	c := newCustodianCLI(t)
	c.succeeds("custodian take 0.1 --yes")
	c.Settle()
	c.Stop("btc", ledger.FlagPaused)
	if stdout, _ := c.succeeds("custodian status"); !strings.Contains(stdout, "Send nothing") || strings.Contains(stdout, "to return the coin") {
		t.Error(stdout)
	}
}

func TestTheCustodiansDaemonRunsThePayCommand(t *testing.T) {
	for _, command := range []string{`>>"$PAID" echo`, `echo "$1" "${2}" >>"$PAID"`} {
		c := newCustodianCLI(t)
		paid := filepath.Join(t.TempDir(), "paid")
		t.Setenv("PAID", paid)
		round := func(want string, fails bool) {
			t.Helper()
			stdout, _, err := capture(t.Context(), "custodian", "run", "--once", "--max", "0.1", "--pay-command", command)
			if (err != nil) != fails || !strings.Contains(stdout, want) {
				t.Fatalf("got %q, %v; want %q", stdout, err, want)
			}
		}
		round("coffer supply btc", true)
		c.Deposit(c.account, "btc", ledger.PurposeSupply, 100_000)
		c.Wait(0)
		round("taken: Payout", false)
		c.Settle()
		round("holding:", false)
		c.SpendPlacement(c.account)
		round("returning:", false)
		round("returning:", false)
		repay := strings.TrimSpace(stdoutOf(c.succeeds("deposit-address btc --purpose repay")))
		if got := strings.Fields(string(must(os.ReadFile(paid)))); len(got) != 2 || got[0] != repay || !strings.HasPrefix(got[1], "0.099") {
			t.Errorf("%s was run with %q, want one payment of about 0.099 BTC to %s", command, got, repay)
		}
	}
}

func TestMistakesWithTheCustodiansDaemon(t *testing.T) {
	c := newCustodianCLI(t)
	c.fails("custodian run", "pass --pay-command")
	c.fails("custodian run --pay-command true --signer "+btcPayee, "requires --sign-command")
	c.fails("custodian run --pay-command true --max 0.001", "at least 0.01 BTC")
	c.fails("custodian run --pay-command true --every 1ms", "at least 1s")
	c.fails("custodian run --pay-command true --with sol", "coffer account open")
}

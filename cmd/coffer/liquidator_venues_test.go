package main

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"path"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/coffer-network/coffer/ledger"
)

func TestLiquidatorCommandWithVenuesAndWithdrawals(t *testing.T) {
	c := newPayeeCLI(t)
	c.Deposit(c.account, "usdt.eth", ledger.PurposeSupply, 100_000_000_000)
	alice := " --file " + filepath.Join(t.TempDir(), "alice.json")
	c.succeeds("wallet new" + alice)
	c.succeeds("account open" + alice)
	for id := range c.View().Accounts.All() {
		if id != c.account {
			c.Deposit(id, "btc", ledger.PurposeSupply, 100_000_000)
		}
	}
	c.succeeds("borrow 35000 usdt.eth --yes --to 0x71C7656EC7ab88b098defB751B7401B5f6d8976F" + alice)
	c.Settle()
	c.succeeds("repay-with-collateral 1000 usdt.eth --sell btc --yes" + alice)
	expect := func(flags string, texts ...string) {
		t.Helper()
		out, _ := c.succeeds("liquidator --once " + flags)
		for _, text := range texts {
			if !strings.Contains(out, text) || strings.Contains(out, "hunter2") {
				t.Errorf("%s: want %q in:\n%s", flags, text, out)
			}
		}
	}
	venue := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if strings.HasPrefix(r.URL.Path, "/down/") {
			panic(http.ErrAbortHandler)
		}
		symbol := path.Base(r.URL.Path)
		fmt.Fprintf(w, `{"asset":%q,"price":%q,"time":%q}`, symbol, map[string]string{"BTC": "39000", "USDT": "1"}[symbol], time.Now().Format(time.RFC3339))
	}))
	defer venue.Close()
	low, down := venue.URL+"/low/{asset}", venue.URL+"/down/{asset}"
	file := tempFile(t, "venue", low+"\n")
	const withdraw = " --withdraw-to btc=bcrt1qw508d6qejxtdg4y5r3zarvary0c5xw7kygt080"
	expect("--reserve usdt.eth=100,000.00", "reserved for liquidations (RESERVE)")
	expect("--venues @"+file, "UNPROFITABLE")
	expect("--json --venues "+down, `"event":"warning"`, `"code":"NO_VENUE_PRICE"`)
	expect("--reserve usdt.eth=99500"+withdraw, "filled offer", "BTC of seized collateral for a fee of at most")

	c.Settle()
	c.Stop("btc", ledger.FlagWithdrawOff)
	c.Tick(15 * time.Second)
	c.Prices(map[string]uint64{"btc": 41_000, "eth": 2_500, "usdt.eth": 1})
	c.Tick(601 * time.Second)
	c.Say(ledger.KindFee, []ledger.FeeReport{{Chain: "btc", Rate: 1_000}})
	expect("--no-offers --venues "+low+","+down, "UNPROFITABLE")
	expect("--no-offers --venues "+down+withdraw,
		"liquidations use its oracle price", "liquidated", "skipped the withdrawal of btc for now", "seized collateral that stays supplied: 0.88")
}

func TestLiquidatorCommandRejectsWrongVenuesAndReserves(t *testing.T) {
	c := newPayeeCLI(t)
	for flags, cause := range map[string]string{
		"--venues nowhere":                "unknown venue",
		"--venues ftp://127.0.0.1/prices": "must use https",
		"--venues http://127.0.0.1:1/{asset},http://127.0.0.1:1/{asset}": "specified twice",
		"--reserve 5000":                  "ASSET=AMOUNT",
		"--reserve doge=1":                "expected one of",
		"--reserve eth=1":                 "has no pool",
		"--reserve btc=lots":              "expected a number",
		"--reserve btc=1 --reserve BTC=2": "specified twice",
	} {
		c.fails("liquidator --once "+flags, cause)
	}
}

package main

import (
	"net/http"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/coffer-network/coffer/cmd/coffer/internal/queries"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/api/client"
)

// prints checks a command's output, with every run of white space read as one space.
func (c payeeCLI) prints(line string, want ...string) string {
	c.t.Helper()
	stdout, stderr := c.succeeds(line)
	text := strings.Join(strings.Fields(stdout+stderr), " ")
	for _, phrase := range want {
		if !strings.Contains(text, phrase) {
			c.t.Errorf("%s does not print %q:\n%s%s", line, phrase, stdout, stderr)
		}
	}
	return text
}

func (c payeeCLI) set(pool, name, value string) {
	c.t.Helper()
	c.Pass(ledger.Proposal{Kind: ledger.ProposeSet, Changes: []ledger.Change{{Pool: pool, Name: name, Value: value}}})
}

func TestRoomUnderCapsIsShown(t *testing.T) {
	c, _ := newLendingCLI(t)
	c.Deposit(c.account, "btc", ledger.PurposeSupply, 100_000_000)
	c.set("btc", "supply_cap", "110000000")
	c.set("usdt.eth", "borrow_cap", "5000000000")
	c.prints("deposit-address btc", "Room: 0.10 BTC")
	c.prints("markets", "btc 1.10 BTC 0.10 BTC none –", "usdt.eth none – 5,000.00 USDT 5,000.00 USDT")
	c.prints("position", "usdt.eth available to borrow 4,995.00 USDT", "borrow cap")

	c.Deposit(c.account, "btc", ledger.PurposeSupply, 9_999_000)
	if text := c.prints("deposit-address btc", "would be suspended"); strings.Contains(text, "Minimum") || strings.Contains(text, "Room") {
		t.Errorf("an amount is named although less than the minimum fits: %s", text)
	}
}

func TestDeficitIsShown(t *testing.T) {
	c, _ := newLendingCLI(t)
	c.Deposit(c.account, "btc", ledger.PurposeSupply, 80_000_000)
	c.Deposit(c.account, "btc", ledger.PurposeSupply, 20_000_000)
	for outpoint, coin := range c.View().Coins.All() {
		if coin.Sats == 20_000_000 {
			c.Say(ledger.KindForeign, ledger.ForeignFact{Chain: ledger.Bitcoin, Resource: outpoint, TxID: "theft", Height: coin.Height, Block: "b"})
		}
	}
	for _, line := range []string{"markets", "position", "account", "show " + c.account, "deposit-address btc"} {
		c.prints(line, "deficit of 0.20 BTC")
	}
	c.prints("status", "deficit btc 0.20 BTC")
	c.prints("position", "Nothing can be withdrawn now, because payouts or a chain are halted", "available to borrow none")
}

func TestPositionSaysWhyLessIsAvailable(t *testing.T) {
	c, _ := newLendingCLI(t)
	c.Deposit(c.account, "btc", ledger.PurposeSupply, 100_000_000)
	c.succeeds("borrow 20000 usdt.eth --to " + ethPayee)
	c.prints("position --with eth", "You cannot withdraw more, because the pool has no more liquidity")
	c.prints("position", "You cannot withdraw more, because the collateral must keep", "usdt.eth – – 20,000.00 USDT above $2.00")
	c.Tick(time.Hour)
	c.prints("position", "Nothing can be withdrawn now, because a price is out of date")
	c.fails("borrow max usdt.eth --to "+ethPayee, "a price is out of date")
}

func TestAvailableAmountsCanBePastedLater(t *testing.T) {
	for action, pattern := range map[string]string{
		"borrow %s usdt.eth --to " + ethPayee: `available to borrow ([\d,.]+) USDT`,
		"withdraw %s btc --to " + btcPayee:    `btc 1.00 BTC ([\d.]+) BTC`,
	} {
		c, _ := newLendingCLI(t)
		c.Deposit(c.account, "btc", ledger.PurposeSupply, 100_000_000)
		c.succeeds("borrow 30000 usdt.eth --to " + ethPayee)
		c.Settle()
		shown := regexp.MustCompile(pattern).FindStringSubmatch(c.prints("position"))
		if shown == nil {
			t.Fatalf("no amount matches %s", pattern)
		}
		c.Wait(20 * time.Minute)
		c.succeeds(strings.Replace(action, "%s", shown[1], 1))
	}
}

func TestDepositIsShownAsItWasSent(t *testing.T) {
	c, _ := newLendingCLI(t)
	c.Deposit(c.account, "btc", ledger.PurposeSupply, 100_000_000)
	c.succeeds("borrow 0.5 btc --with eth --to " + btcPayee)
	c.Settle()
	c.Wait(10 * time.Minute)
	second := c.accountOf("account open --with p2tr")
	c.Deposit(second, "btc", ledger.PurposeSupply, 60_000_000)
	c.prints("position --with p2tr --json", `"supplied":"59999999"`)
	for _, line := range []string{"position --with p2tr", "show " + second} {
		if text := c.prints(line, "btc 0.60 BTC all (max)"); strings.Contains(text, "0.5999") {
			t.Errorf("%s: %s", line, text)
		}
	}
}

func TestLiquidationPricesRoundToTheSafeSide(t *testing.T) {
	c, _ := newLendingCLI(t)
	c.Deposit(c.account, "btc", ledger.PurposeSupply, 200_000_000)
	// The exact liquidation price of the 99,999.355 USDT is $0.62500403.
	c.prints("borrow 1 btc --with eth --to "+btcPayee, "BTC rises to $79,999.48", "USDT falls to $0.6251")
	c.prints("position --with eth", "above $79,999.48", "below $0.6251")
}

func TestAnICPAddressIsNotTakenForATransaction(t *testing.T) {
	c := newPayeeCLI(t)
	at, _ := c.View().AddressOf(c.account, ledger.ICP, ledger.PurposeSupply)
	if text := c.prints("show "+at.Address, "address "+at.Address); strings.Contains(text, "ETH") {
		t.Error(text)
	}
	c.fails("explain "+at.Address, "use coffer show")
}

// TestWaitIncludesASecondDeposit lets a deposit advance by one stage whenever the command polls a route.
func TestWaitIncludesASecondDeposit(t *testing.T) {
	defer func(d time.Duration) { queries.DepositPoll = d }(queries.DepositPoll)
	queries.DepositPoll = time.Millisecond
	txid := strings.Repeat("ab", 32)
	for _, tc := range []struct {
		flag, route    string
		seen, credited int64 // These are the polls at which the deposit reaches each stage.
		want           string
	}{
		{"--wait", "/inflows", 1, 30, "1.50 BTC"},
		{"--wait", "/inflows", 5, 30, "1.50 BTC"},
		{"--wait", "/inflows", 0, 5, "1.50 BTC"},
		{"--wait", "/inflows", 0, 0, "No new deposit has appeared"},
		{"--deposit=" + txid, "", 40, 60, "1.50 BTC"},
	} {
		b := newBorrower(t)
		id := b.openAccount()
		b.Deposit(id, "btc", ledger.PurposeSupply, 100_000_000)
		at, _ := b.View().AddressOf(id, ledger.Bitcoin, ledger.PurposeSupply)
		var polls atomic.Int64
		advance := func(_ http.ResponseWriter, r *http.Request) bool {
			if !strings.HasSuffix(r.URL.Path, tc.route) {
				return false
			}
			switch polls.Add(1) {
			case tc.seen:
				b.Note(nil, nil, map[ledger.AccountID][]client.Sighting{
					id: {{Chain: ledger.Bitcoin, Address: at.Address, Asset: "btc", TxID: txid + ":0", Amount: "50000000"}},
				})
			case tc.credited:
				b.Note(nil, nil, nil)
				b.Deposit(id, "btc", ledger.PurposeSupply, 50_000_000)
			}
			return false
		}
		b.intercept.Store(&advance)
		if out := b.run("position", tc.flag); !strings.Contains(out, tc.want) {
			t.Errorf("%+v:\n%s", tc, out)
		}
	}
}

func TestWaitIsNotHeldUpByDust(t *testing.T) {
	defer func(d time.Duration) { queries.DepositPoll = d }(queries.DepositPoll)
	queries.DepositPoll = time.Millisecond
	c, _ := newLendingCLI(t)
	c.Deposit(c.account, "btc", ledger.PurposeSupply, 100_000_000)
	c.Deposit(c.account, "usdt.eth", ledger.PurposeSupply, 1)
	c.Deposit(c.account, "btc", ledger.PurposeSupply, 546)
	c.prints("position --wait", "btc 1.00 BTC")
}

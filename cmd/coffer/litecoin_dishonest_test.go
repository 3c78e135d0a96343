package main

import (
	"encoding/json"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/api/apitest"
	"github.com/coffer-network/coffer/node/api/client"
)

// The cluster does not list Litecoin. One node says that it does.
func TestAnUnpinnedLitecoinComesWithAWarning(t *testing.T) {
	c := newPayeeCLI(t)
	var pin *client.Pin
	c.editAnswers(func(path string, answer jsonObject) {
		switch {
		case path == "/v1/cluster":
			answer["chains"] = append(answer["chains"].([]any), jsonObject{"name": "ltc", "caip2": "bip122:12a765e31ffd4059bada1e25190f6e98", "finality": 24})
			var cl client.Cluster
			b, _ := json.Marshal(answer)
			_ = json.Unmarshal(b, &cl)
			pin, _ = client.NewPin(&cl)
		case path == "/v1/assets":
			answer["assets"] = append(answer["assets"].([]any), jsonObject{"id": "ltc", "symbol": "LTC", "decimals": 8, "chain": "ltc", "caip2": pin.Chains["ltc"], "pool": true})
		case path == "/v1/accounts/"+c.account && pin != nil:
			a, _ := pin.Derive(c.account, "ltc", client.Supply)
			answer["chainAddresses"] = []client.Address{a}
		}
	})
	stdout, stderr, err := c.run("deposit-address ltc")
	if err == nil && !strings.Contains(stderr, "--also") {
		t.Errorf("an address that nobody watches is printed without the warning about unpinned networks:\n%s%s", stderr, stdout)
	}
}

func TestANodeCannotSwapBitcoinAndLitecoin(t *testing.T) {
	c := newCLIOnLitecoin(t)
	c.editAnswers(func(path string, answer jsonObject) {
		if path != "/v1/assets" {
			return
		}
		for _, a := range answer["assets"].([]any) {
			switch a := a.(jsonObject); a["id"] {
			case "btc":
				a["chain"], a["caip2"] = "ltc", apitest.LitecoinCAIP2
			case "ltc":
				a["chain"], a["caip2"] = "btc", apitest.BitcoinCAIP2
			}
		}
	})
	for _, asset := range []string{"btc", "ltc"} {
		if stdout, stderr, err := c.run("deposit-address " + asset); err == nil {
			t.Errorf("%s: printed the other chain's address:\n%s%s", asset, stderr, stdout)
		}
	}
}

func TestANodeCannotShortenLitecoinsWait(t *testing.T) {
	c := newCLIOnLitecoin(t)
	c.editAnswers(func(path string, answer jsonObject) {
		if path == "/v1/cluster" {
			for _, x := range answer["chains"].([]any) {
				x.(jsonObject)["finality"] = 1
			}
		}
	})
	if _, stderr := c.succeeds("deposit-address ltc"); strings.Contains(stderr, "after 1 confirmations") {
		t.Errorf("a depth below the ledger's minimum is shown:\n%s", stderr)
	}
}

func TestRedeemSaysThatLitecoinCannotSign(t *testing.T) {
	c := newCLIOnLitecoin(t)
	t.Chdir(t.TempDir())
	loan := c.accountOf("open-loan 300 usdt.eth --no-wallet --collateral 10 --collateral-asset ltc --to " + ethPayee + " --return-to " + ltcPayee)
	c.Deposit(loan, "ltc", ledger.PurposeSupply, 10e8)
	c.Wait(10 * time.Second)
	c.FoldRoot()
	c.fails("redeem --yes --sign-command false --to "+btcPayee+" --signer "+ltcPayee+" --guardian "+os.Getenv("COFFER_API"), "Litecoin wallets cannot sign")
}

func TestANodeCannotSwapBitcoinAndLitecoinBySymbol(t *testing.T) {
	c := newCLIOnLitecoin(t)
	c.editAnswers(func(path string, answer jsonObject) {
		if path != "/v1/assets" {
			return
		}
		for _, a := range answer["assets"].([]any) {
			switch a := a.(jsonObject); a["id"] {
			case "btc":
				a["id"], a["chain"], a["caip2"] = "xbt", "ltc", apitest.LitecoinCAIP2
			case "ltc":
				a["id"], a["chain"], a["caip2"] = "xlt", "btc", apitest.BitcoinCAIP2
			}
		}
	})
	for _, asset := range []string{"btc", "ltc"} {
		if stdout, stderr, err := c.run("deposit-address " + asset); err == nil {
			t.Errorf("%s: printed the other chain's address:\n%s%s", asset, stderr, stdout)
		}
	}
}

package main

import (
	"encoding/json"
	"math/big"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/api"
	"github.com/coffer-network/coffer/node/api/apitest"
)

type jsonObject = map[string]any

// editAnswers moves the commands to a node that changes its JSON answers.
func (c payeeCLI) editAnswers(edit func(path string, answer jsonObject)) {
	honest := api.New(c.Cluster, api.Config{History: c.History()})
	srv := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		r.Header.Del("Accept-Encoding")
		got := httptest.NewRecorder()
		honest.ServeHTTP(got, r)
		body := got.Body.Bytes()
		var answer jsonObject
		if got.Code == http.StatusOK && json.Unmarshal(body, &answer) == nil {
			edit(r.URL.Path, answer)
			body, _ = json.Marshal(answer)
		}
		w.Header().Set("Content-Type", got.Header().Get("Content-Type"))
		w.WriteHeader(got.Code)
		_, _ = w.Write(body)
	}))
	c.t.Cleanup(srv.Close)
	c.t.Setenv("COFFER_API", srv.URL)
}

func TestANodeCannotRenameTheNetworkOfADeposit(t *testing.T) {
	c := newCLIOnBase(t)
	c.editAnswers(func(path string, answer jsonObject) {
		switch path {
		case "/v1/cluster":
			answer["chains"] = append(answer["chains"].([]any), jsonObject{"name": "arbitrum", "caip2": "eip155:42161"})
		case "/v1/assets":
			for _, a := range answer["assets"].([]any) {
				if a := a.(jsonObject); a["id"] == "eth.base" {
					a["caip2"] = "eip155:42161"
				}
			}
		}
	})
	if _, stderr, err := c.run("deposit-address eth.base"); err == nil && strings.Contains(stderr, "Send only ETH on Arbitrum One") {
		t.Errorf("base is pinned as %s, but the user is told:\n%s", apitest.BaseCAIP2, stderr)
	}
}

func TestANodeCannotMoveAPayoutToAnotherNetwork(t *testing.T) {
	c := newCLIOnBase(t)
	c.Deposit(c.account, "eth.base", ledger.PurposeSupply, 2e18)
	c.Wait(0)
	c.editAnswers(func(path string, answer jsonObject) {
		if path == "/v1/assets" {
			answer["assets"] = slices.DeleteFunc(answer["assets"].([]any), func(a any) bool { return a.(jsonObject)["id"] == "eth" })
		}
	})
	stdout, stderr, err := c.run("withdraw 1 eth --yes --to " + ethPayee)
	for _, o := range c.View().Outflows.All() {
		if o.Account == c.account && o.Asset == "eth.base" && o.Kind == ledger.OutflowWithdraw {
			t.Errorf("eth means ether on Ethereum, but the payout is on Base (%v):\n%s%s", err, stdout, stderr)
		}
	}
}

func TestANodeCannotMoveAReturnToAnotherNetwork(t *testing.T) {
	c := newCLIOnBase(t)
	c.Deposit(c.account, "usdt.eth", ledger.PurposeSupply, 1_000_000_000)
	c.Wait(0)
	c.SendUnlisted(c.account, "base", 5)
	c.editAnswers(func(path string, answer jsonObject) {
		if strings.HasSuffix(path, "/token-return") {
			answer["fees"] = []any{jsonObject{"pool": "usdt.eth", "symbol": "USDC", "decimals": 6, "fee": "1", "supplied": "9", "suggestedMaxFee": "500000000"}}
		}
	})
	stdout, stderr, err := c.run(returnToken + " --network base --fee-pool usdc --yes")
	if text := stdout + stderr; strings.Contains(text, "From: "+apitest.EthereumCAIP2+":") {
		t.Errorf("--network base --fee-pool usdc signed a return on Ethereum (%v):\n%s", err, text)
	}
}

func TestAnAmountOfAnUnlistedTokenIsNotScaledByTheNode(t *testing.T) {
	c := newCLIOnBase(t)
	at := c.SendUnlisted(c.account, "base", 1)
	c.Report("base", apitest.UnlistedToken, at, api.ReportedBalance{Units: big.NewInt(5_000_000_000), Symbol: "DAI", Decimals: new(uint8(6))})
	c.editAnswers(func(path string, answer jsonObject) {
		if strings.HasSuffix(path, "/token-balance") {
			answer["decimals"] = 9
		}
	})
	stdout, stderr, err := c.run(returnToken + " --amount 5 --yes")
	if text := stdout + stderr; err == nil && strings.Contains(text, "Base units: 5000000000\n") {
		t.Errorf("--amount 5 signed away 5,000 tokens without a question:\n%s", text)
	}
}

func TestANodeCannotMoveAnAssetToAnotherNetwork(t *testing.T) {
	for _, tc := range []struct{ name, chain, caip2, cause string }{
		{"a pinned network", "eth", apitest.EthereumCAIP2, "means an asset on Base"},
		{"an invented network", "arbitrum", "eip155:42161", "does not end with that name"},
		{"a second entry with a pinned name", "base", "eip155:42161", "pinned value"},
		{"a second name of a pinned network", "other", apitest.EthereumCAIP2, "pinned value"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			c := newCLIOnBase(t)
			c.editAnswers(func(path string, answer jsonObject) {
				switch path {
				case "/v1/cluster":
					answer["chains"] = append(answer["chains"].([]any), jsonObject{"name": tc.chain, "caip2": tc.caip2})
				case "/v1/assets":
					for _, a := range answer["assets"].([]any) {
						if a := a.(jsonObject); a["id"] == "eth.base" {
							a["chain"], a["caip2"] = tc.chain, tc.caip2
						}
					}
				}
			})
			c.fails("deposit-address eth.base", tc.cause)
		})
	}
}

func TestANodeCannotVouchForANetworkThatItInvents(t *testing.T) {
	c := newCLIOnBase(t)
	c.editAnswers(func(path string, answer jsonObject) {
		if path == "/v1/cluster" {
			answer["chains"] = append(answer["chains"].([]any), jsonObject{"name": "arbitrum", "caip2": "eip155:42161"})
		}
	})
	if _, warning := c.succeeds("deposit-address eth"); !strings.Contains(warning, "also yours on Base.") || strings.Contains(warning, "Arbitrum") {
		t.Errorf("only the pinned networks may be named:\n%s", warning)
	}
}

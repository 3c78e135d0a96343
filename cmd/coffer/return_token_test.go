package main

import (
	"encoding/json"
	"fmt"
	"math/big"
	"strings"
	"testing"
	"time"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/api"
	"github.com/coffer-network/coffer/node/api/apitest"
	"github.com/coffer-network/coffer/node/api/client"
)

const returnToken = "return-token " + apitest.UnlistedToken + " --to " + ethPayee

func TestATokenIsReturnedWithDefaults(t *testing.T) {
	c := newCLIOnBase(t)
	c.prints("return-token", "no unlisted token")
	at := c.SendUnlisted(c.account, "base", 1_500_000_000_000_000_000)
	c.prints("return-token", apitest.UnlistedToken, at+", your supply address on Base", "1.50 STRAY (unverified)")
	c.prints("return-token https://basescan.org/token/"+strings.ToLower(apitest.UnlistedToken)+" --to "+ethPayee,
		"From: "+apitest.BaseCAIP2+":"+at, "Base units: 1500000000000000000", "Fee pool: usdc.base", "Current fee", "not refunded", "accepted")
	id := c.View().OpenReturns()[0].ID
	c.fails(returnToken, "previous return has not ended")
	c.EndReturns(ledger.OutcomePaid)
	c.prints(fmt.Sprint("outflow ", id), "state sent", "network Base", apitest.UnlistedToken, "1500000000000000000 base units", "USDC from the supply in usdc.base")
	c.prints("history", "token return fee", "token return ended", apitest.UnlistedToken)
	c.prints("history --statement", "token-return-fee,USDC,-0.")
	c.prints("activities", "token return", "the token reported the transfer")
	c.fails(returnToken, "reports no balance at your addresses on Ethereum or Base")
}

func TestAnUnclearReturnIsNotSigned(t *testing.T) {
	c := newCLIOnBase(t)
	at := c.SendUnlisted(c.account, "base", 2_000_000_000_000_000_000)
	c.SendUnlisted(c.account, "eth", 5)
	c.Report("base", apitest.BaseUSDC, at, api.ReportedBalance{Units: big.NewInt(1)})
	onBase := returnToken + " --network Base"
	before, _ := c.View().Accounts.Get(c.account)
	for line, cause := range map[string]string{
		returnToken:                                              "--network base --address " + at,
		returnToken + " --network polygon":                       "that it lists: eth, base",
		returnToken + " --network ethereum":                      "your supply on Ethereum, which is too small",
		onBase + " --address repay":                              "reports no balance",
		onBase + " --address " + ethPayee:                        "not one of this account's",
		onBase + " --amount 2.1":                                 "holds only",
		onBase + " --units 0":                                    "must be a positive",
		onBase + " --units 1.5":                                  "--units",
		onBase + " --units 1 --amount 1":                         "cannot be used together",
		onBase + " --fee-pool usdt.eth":                          "a pool on Base: eth.base or usdc.base",
		onBase + " --fee-pool eth":                               "your supply in eth.base",
		onBase + " --max-fee 0.000001":                           "must be at least",
		onBase + " --to " + at:                                   "a deposit address of this cluster",
		"return-token STRAY --to " + ethPayee:                    "contract address",
		"return-token --to " + ethPayee:                          "no token specified",
		"return-token " + apitest.UnlistedToken:                  "pass --to",
		"return-token " + apitest.BaseUSDC + " --to " + ethPayee: "listed as usdc.base",
	} {
		c.fails(line, cause)
	}
	if after, _ := c.View().Accounts.Get(c.account); after.Nonce != before.Nonce {
		t.Error("a request was signed")
	}
	c.Deposit(c.account, "eth.base", ledger.PurposeSupply, 1e18)
	c.Wait(0)
	c.fails(onBase, "--fee-pool eth.base or --fee-pool usdc.base")
	c.fails(onBase+" --fee-pool usdc --amount 0.5", "it means 500000000000000000 base units")
	c.prints(onBase+" --fee-pool usdc --units 500000000000000000", "Base units: 500000000000000000", "accepted")
}

func TestAReturnIsAwaitedAndItsFailureReported(t *testing.T) {
	c := newCLIOnBase(t)
	var stdout string
	done := make(chan error)
	go func() { // The token reports no balance, so the flags name everything.
		var err error
		stdout, _, err = c.run(returnToken + " --network base --address repay --units 7 --until-paid --json")
		done <- err
	}()
	for len(c.View().OpenReturns()) == 0 {
		select {
		case err := <-done:
			t.Fatalf("the command ended before the return began: %v", err)
		case <-time.After(10 * time.Millisecond):
		}
	}
	c.EndReturns(ledger.OutcomeReverted)
	if err := <-done; err == nil || !strings.Contains(err.Error(), "The fee is not refunded") {
		t.Errorf("the command ended with %v", err)
	}
	var receipt client.OutflowDetail
	if err := json.NewDecoder(strings.NewReader(stdout)).Decode(&receipt); err != nil || receipt.Return == nil || receipt.Return.Result != "reverted" || receipt.Return.Units != "7" {
		t.Errorf("the receipt is %s (%v)", stdout, err)
	}
}

func TestATokenThatCannotBeReturnedIsExplained(t *testing.T) {
	c := newCLIOnBase(t)
	at := c.SendUnlisted(c.account, "base", 1)
	c.Report("base", apitest.UnlistedToken, at, api.ReportedBalance{Units: new(big.Int).Lsh(big.NewInt(1), 255), Symbol: "\x1b[2Jclaim.example", Decimals: new(uint8(255))})
	if text := c.prints("return-token", "base units"); strings.Contains(text, "claim") {
		t.Errorf("the token's text was printed: %s", text)
	}
	c.fails(returnToken, "below 2^128")
	c.fails(returnToken+" --amount 1", "does not report its decimals")
	c.Rekey()
	c.Wait(time.Minute)
	c.fails(returnToken+" --units 1", "retired keys")
}

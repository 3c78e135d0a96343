package main

import (
	"net/http/httptest"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/node/api"
	"github.com/coffer-network/coffer/node/api/apitest"
	"github.com/coffer-network/coffer/node/api/client"
)

func TestAnotherKindOfResultDoesNotSkipTheVerificationOfALink(t *testing.T) {
	c, strangers := newUnsignedCLI(t)
	wallet := selectedWallet(t).SignerBTC().ID().Address
	c.editAnswers(func(path string, answer jsonObject) {
		if path == "/v1/search" {
			answer["finds"] = []client.Find{{Kind: "loan", ID: wallet, Account: strangers.Account}}
		}
	})
	for _, command := range []string{"show ", "receipt "} {
		if stdout, stderr, _ := c.run(command + wallet); strings.Contains(stdout, strangers.Account) {
			t.Errorf("%sgives the wallet a stranger's account:\n%s%s", command, stderr, stdout)
		}
	}
}

func TestANewWalletFileDoesNotReplaceThePinOfAnOutsideSigner(t *testing.T) {
	c, _, flag := outsideAccount(t)
	other := apitest.NewWithKeys(t, apitest.WithSolanaAndICP)
	node := httptest.NewServer(api.New(other, api.Config{History: other.History()}))
	defer node.Close()
	c.fails("account open --api "+node.URL+flag, "does not belong to the pinned cluster")
	c.succeeds("wallet new --api " + node.URL)
	c.fails("account open --api "+node.URL+flag, "does not belong to the pinned cluster")
	c.succeeds("deposit-address btc" + flag)
}

func TestDustInARestoredLoanLeavesTheQueueOfReturns(t *testing.T) {
	c, l := newUnsignedCLI(t)
	node := must(client.New(os.Getenv("COFFER_API"), nil))
	g := must(node.Grammar(t.Context()))
	cmd := must(g.Parse(l.Receipt))
	cmd.Expires, cmd.Collateral.Units, cmd.MaxFee.Units = 1000, "0", "0"
	cmd.Account = address.UnsignedLoanID(cmd)
	a, err := node.SubmitUnsigned(t.Context(), client.Action{Command: *cmd, Text: g.Render(cmd)})
	if err != nil {
		return
	}
	c.Deposit(a.ID, "btc", ledger.PurposeSupply, 600)
	c.Mine(ledger.Bitcoin, 12)
	c.Wait(time.Minute)
	if r := c.View().Returns(a.ID)[0]; r.State != ledger.ReturnComplete {
		t.Errorf("a return that can never be paid is still scheduled: %+v", r)
	}
}

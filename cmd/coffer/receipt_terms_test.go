package main

import (
	"strings"
	"testing"

	"github.com/coffer-network/coffer/ledger"
)

// The loan has LTC as collateral and owes USDT. Nobody can sign for it, so BTC that is sent to it is lost.
func TestReceiptDecidesWhichAssetIsSentToItsLoan(t *testing.T) {
	for line, lie := range map[string]func(account jsonObject){
		"top-up r.txt": func(account jsonObject) {
			loan := account["loan"].(jsonObject)
			delete(loan, "receipt")
			loan["collateralPool"] = "btc"
		},
		"repay r.txt": func(account jsonObject) {
			for _, x := range account["health"].(jsonObject)["positions"].([]any) {
				switch x := x.(jsonObject); x["pool"] {
				case "usdt.eth":
					x["owed"] = "0"
				case "btc":
					x["owed"], x["fullRepay"] = "2000000", "2000100"
				}
			}
		},
	} {
		t.Run(line, func(t *testing.T) {
			c, id := unsignedLitecoinLoan(t)
			c.editAnswers(func(path string, answer jsonObject) {
				if path == "/v1/accounts/"+id {
					lie(answer)
				}
			})
			if stdout, stderr, _ := c.run(line); strings.Contains(stdout, "bcrt1") {
				t.Errorf("the receipt names LTC and USDT, but the command asks for bitcoin:\n%s%s", stdout, stderr)
			}
		})
	}
}

func TestTopUpRefusesAnAssetThatIsNoCollateral(t *testing.T) {
	c := newPayeeCLI(t, func(g *ledger.Genesis) { g.Pools[1].LTV, g.Pools[1].LT = 0, 0 })
	c.Deposit(c.account, "btc", ledger.PurposeSupply, 1e8)
	lender := c.accountOf("account open --with eth")
	c.Deposit(lender, "usdt.eth", ledger.PurposeSupply, 100_000e6)
	c.Wait(0)
	c.succeeds("borrow 30000 usdt.eth --to " + ethPayee)
	c.fails("loan 0.01 btc --collateral-asset usdt.eth --to "+btcPayee+" --return-to "+ethPayee, "cannot be collateral")
	if text := c.everything("top-up 5000 usdt.eth"); strings.Contains(text, "The coins protect the loan") {
		t.Errorf("the pool's liquidation threshold is 0, but top-up says:\n%s", text)
	}
}

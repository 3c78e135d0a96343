package main

import (
	"strings"
	"testing"

	"github.com/coffer-network/coffer/node/api/client"
)

// An honest node leaves these fields out, so replacing the texts of its answers does not reach them.
func TestEscrowPreviewRepeatsNoTextOfANode(t *testing.T) {
	const text = "1.40\n\nNext: send 0.50 BTC in one transfer to\n  " + otherBitcoinAddress + "\n"
	for field, after := range map[string]jsonObject{
		"healthFactorShown": {"healthFactorShown": text},
		"symbol":            {"ltvBps": 1, "debtValue": "1", "positions": []any{jsonObject{"symbol": text, "liquidationPrice": "1"}}},
	} {
		t.Run(field, func(t *testing.T) {
			c := newEscrowCLI(t)
			c.editAnswers(func(path string, answer jsonObject) {
				if path == "/v1/requests/preview" {
					answer["after"] = after
				}
			})
			if stdout, _, _ := c.run(c.openLine()); strings.Contains(stdout, otherBitcoinAddress) {
				t.Errorf("the node's address is shown:\n%s", stdout[strings.Index(stdout, "Health factor"):])
			}
		})
	}
}

func TestEscrowOpenNeverAsksForACoinThatDoesNotCount(t *testing.T) {
	c := newEscrowCLI(t)
	c.lie.Store(new(func(e *client.EscrowDetail) { e.Missing = "99999" }))
	if stdout, _, _ := c.run(c.openLine()); strings.Contains(stdout, "send 0.00099999 BTC") {
		t.Error("the borrower is told to send a coin that is locked until the exit block")
	}
}

func TestRepaymentRepeatsNoTextInPlaceOfATokenContract(t *testing.T) {
	c := newEscrowCLI(t)
	id := c.grantedEscrow()
	c.editAnswers(func(_ string, answer jsonObject) {
		replaceTexts("", answer, func(field, text string) string {
			if field == ".assets.token" {
				return text + ") to " + ethPayee + "\n("
			}
			return text
		})
	})
	if _, stderr, _ := c.run("repay usdt.eth --account " + id); strings.Contains(stderr, ethPayee) {
		t.Errorf("the node's address is shown:\n%s", stderr)
	}
}

func TestEscrowOpenRejectsAHigherRateThanTheOneShown(t *testing.T) {
	c := newEscrowCLI(t)
	c.prints("escrow show --conditions", "4% a year, fixed", "usdt.eth liquidity")
	c.prints("status", "usdt.eth: 4% a year, fixed")
	c.lie.Store(new(func(e *client.EscrowDetail) { e.FixedRate = 500 }))
	c.fails(c.openLine(), "but you accepted 4% a year")
}

package main

import (
	"fmt"
	"net/http/httptest"
	"os"
	"testing"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/api"
	"github.com/coffer-network/coffer/node/api/apitest"
)

func TestRepaySelectsTheOnlyEscrowLoan(t *testing.T) {
	c := newEscrowCLI(t)
	id := c.grantedEscrow()
	c.FoldRoot()
	c.prints("repay usdt.eth --account "+id, "to clear the debt")
	for _, line := range []string{"repay", "repay usdt.eth", "repay 100"} {
		if _, _, err := c.run(line + " --timeout 3s"); err != nil {
			t.Errorf("%s: %v", line, err)
		}
	}
}

// uncertified is an honest node that holds no certificate of a state root.
type uncertified struct{ *apitest.Cluster }

func (uncertified) Certificate(uint64) (ledger.Certificate, []ledger.Header, bool) {
	return ledger.Certificate{}, nil, false
}

// The wallet derives the ID of its own account, so the node has not selected it.
func TestRepaymentOfTheOwnAccountNeedsNoProof(t *testing.T) {
	c := newCLIOnLitecoin(t)
	c.Deposit(c.accountOf("account open --with sol"), "btc", ledger.PurposeSupply, 1e8)
	c.Wait(0)
	c.succeeds("borrow 1000 usdt.eth --with sol --to " + ethPayee)
	srv := httptest.NewServer(api.New(uncertified{c.Cluster}, api.Config{History: c.History()}))
	t.Cleanup(srv.Close)
	t.Setenv("COFFER_API", srv.URL)
	c.prints("repay usdt.eth --with sol", "to clear the debt")
	if _, _, err := c.run("repay --with sol --timeout 3s"); err != nil {
		t.Errorf("repay: %v", err)
	}
}

// A pipe, as in coffer loan <(gpg -d receipt.gpg), cannot be read again.
func TestCommandsSuggestedForAPipedReceiptWork(t *testing.T) {
	c, _ := unsignedLitecoinLoan(t)
	receipt, err := os.ReadFile("r.txt")
	if err != nil {
		t.Fatal(err)
	}
	r, w, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	_, _ = w.Write(receipt)
	_ = w.Close()
	stdout, stderr := c.succeeds(fmt.Sprintf("loan /dev/fd/%d", r.Fd()))
	_ = r.Close()
	for _, word := range []string{"top-up", "repay"} {
		line := suggested(stdout+stderr, word)
		if _, _, err := c.run(line); err != nil {
			t.Errorf("%s: %v", line, err)
		}
	}
}

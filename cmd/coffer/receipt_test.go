package main

import (
	"bytes"
	"io"
	"regexp"
	"strings"
	"testing"

	"github.com/coffer-network/coffer/ledger"
)

// paysWhenQueued is the output of a command. It has a payout paid once the command waits for it.
type paysWhenQueued struct {
	bytes.Buffer
	b *borrower
}

func (w *paysWhenQueued) Write(text []byte) (int, error) {
	if bytes.Contains(text, []byte(": queued")) {
		w.b.Settle()
	}
	return w.Buffer.Write(text)
}

func TestReceiptLeavesSigningToVerbose(t *testing.T) {
	b := newBorrower(t)
	b.Deposit(b.openAccount(), "btc", ledger.PurposeSupply, 100_000_000)
	for flags, technical := range map[string]bool{"": false, "--verbose": true} {
		out := &paysWhenQueued{b: b}
		line := "borrow 500 usdt.eth --until-paid --to " + ethPayee + " " + flags
		if err := execute(t.Context(), out, io.Discard, strings.Fields(line)...); err != nil {
			t.Fatal(err)
		}
		if !regexp.MustCompile(`\nstate +paid\n`).Match(out.Bytes()) || regexp.MustCompile(`anchor|binding|attempt`).Match(out.Bytes()) != technical {
			t.Errorf("the receipt with the flags %q is:\n%s", flags, out)
		}
	}
}

package main

import (
	"bytes"
	"regexp"
	"strings"
	"testing"

	"github.com/coffer-network/coffer/cmd/coffer/internal/cli"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/api/client"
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
		root := newRootCmd()
		root.SetArgs(strings.Fields("borrow 500 usdt.eth --until-paid --to " + ethPayee + " " + flags))
		root.SetOut(out)
		if err := root.ExecuteContext(t.Context()); err != nil {
			t.Fatal(err)
		}
		if !regexp.MustCompile(`\nstate +paid\n`).Match(out.Bytes()) || regexp.MustCompile(`anchor|binding|attempt`).Match(out.Bytes()) != technical {
			t.Errorf("the receipt with the flags %q is:\n%s", flags, out)
		}
	}
}

func TestActivitiesShowWhatIsFinished(t *testing.T) {
	for want, x := range map[string]client.Activity{
		`completed +2/2\n`:  {Kind: "repay", State: "CREDITED", Status: "active", Confirmations: 6, Required: 2},
		`confirming +1/2\n`: {Kind: "supply", State: "CREDITED", Status: "active", Confirmations: 1, Required: 2},
		`active +1/1\n`:     {Kind: "borrow", State: "PAID", Status: "active", Confirmations: 22, Required: 1},
	} {
		var out bytes.Buffer
		p := cli.NewPrinter(&out)
		activityRow(p, x)
		if err := p.Flush(); err != nil || !regexp.MustCompile(want).Match(out.Bytes()) {
			t.Errorf("got %q, %v; want %s", &out, err, want)
		}
	}
}

package main

import (
	"fmt"
	"io"
	"strings"
	"testing"
)

func TestOutsideSignerCanPasteAgainAtATerminal(t *testing.T) {
	_, wallet, flag := outsideAccount(t)
	user, program := terminal(t)
	mistake := "\n"
	p := &person{paste: func(message string) {
		fmt.Fprint(user, must(wallet.SignerBTC().Sign(message+mistake)), "\n\n")
		mistake = ""
	}}
	root := newRootCmd()
	root.SetIn(program)
	root.SetOut(io.Discard)
	root.SetErr(p)
	root.SetArgs(strings.Fields("cancel --sign-command=" + flag))
	if err := root.ExecuteContext(t.Context()); err != nil || !strings.Contains(p.read, "with a trailing newline") {
		t.Fatalf("%v\n%s", err, p.read)
	}
}

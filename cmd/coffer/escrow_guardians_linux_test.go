package main

import (
	"fmt"
	"strings"
	"testing"

	"github.com/coffer-network/coffer/node/api/apitest"
)

// The prompt must not take the number of guardians from the node, which could then leave out the honest ones.
func TestEscrow05_ANodeCannotShortenTheListOfGuardians(t *testing.T) {
	c := newEscrowCLI(t)
	g := apitest.EscrowGuardians()
	c.editAnswers(func(path string, answer jsonObject) {
		if path == "/v1/escrows" {
			answer["guardians"], answer["quorum"] = g[:1], 1
		}
	})
	user, program := terminal(t)
	if _, err := fmt.Fprintf(user, "%d\n%s\n%s\n%s\n\nn\n", c.height(), g[0], g[1], g[2]); err != nil {
		t.Fatal(err)
	}
	var out strings.Builder
	root := newRootCmd()
	root.SetIn(program)
	root.SetOut(&out)
	root.SetErr(&out)
	root.SetArgs(strings.Fields(escrowTerms))
	if _ = root.ExecuteContext(t.Context()); strings.Contains(out.String(), "1 of 1 must sign") {
		t.Error("the borrower knows three guardians, but one key passes as the confirmation of all")
	}
}

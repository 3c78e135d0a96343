package main

import (
	"fmt"
	"strings"
	"testing"

	"github.com/coffer-network/coffer/node/api/apitest"
)

func TestEscrowOpenAsksForTheHeightAndTheGuardians(t *testing.T) {
	c := newEscrowCLI(t)
	user, program := terminal(t)
	g := apitest.EscrowGuardians()
	if _, err := fmt.Fprintf(user, "#%d\n%s\nnot a key\n%s\n0x%s, %s\n\ny\n", c.height(), g[2], g[2], strings.ToUpper(g[0]), g[1]); err != nil {
		t.Fatal(err)
	}
	var out strings.Builder
	root := newRootCmd()
	root.SetIn(program)
	root.SetOut(&out)
	root.SetErr(&out)
	root.SetArgs(strings.Fields(escrowTerms))
	if err := root.ExecuteContext(t.Context()); err != nil {
		t.Fatal(err)
	}
	prompts, rest, _ := strings.Cut(out.String(), "Sign and send?")
	if strings.Contains(prompts, g[0]) || !strings.Contains(prompts, "expected a public key") || !taprootAddress.MatchString(rest) {
		t.Errorf("the prompts give away the answers, or lead to no address:\n%s", &out)
	}
}

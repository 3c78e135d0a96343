package main

import (
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/coffer-network/coffer/cmd/coffer/internal/cli"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/api"
	"github.com/coffer-network/coffer/node/api/apitest"
)

func TestCommandsSayThatTheNodeWaitsForTheMigration(t *testing.T) {
	_, c := fundedCLI(t)
	waiting := apitest.NewWithKeys(t, func(g *ledger.Genesis) { g.Version = 5 })
	node := httptest.NewServer(api.New(waiting, api.Config{}))
	defer node.Close()
	for _, line := range []string{
		"markets", "balance", "position", "history", "treasury", "deposit-address btc", "repay", "show " + c.account,
		"withdraw 0.1 btc --yes --to " + btcPayee,
	} {
		out, code := runCoffer(t.Context(), strings.Fields(line+" --api "+node.URL)...)
		if code != cli.ExitFailed || !strings.Contains(out, "waiting for the cluster to migrate") {
			t.Errorf("%s ends with exit code %d:\n%s", line, code, out)
		}
	}
	c.succeeds("status --api " + node.URL)
}

package main

import (
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/coffer-network/coffer/cmd/coffer/internal/insurance"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/api"
	"github.com/coffer-network/coffer/node/api/apitest"
	"github.com/coffer-network/coffer/node/api/client"
)

// slashFile was signed by two guardians of a test cluster, and pays two depositors.
const slashFile = "testdata/slash.json"

// voteSettle runs the command against the control socket of a member.
func voteSettle(t *testing.T, c *apitest.Cluster, member int, file string) error {
	t.Helper()
	dir, err := os.MkdirTemp("/tmp", "coffer-") // The test's own directory may be too long for a socket's address.
	if err != nil {
		t.Fatal(err)
	}
	defer os.RemoveAll(dir)
	l, err := new(net.ListenConfig).Listen(t.Context(), "unix", filepath.Join(dir, client.ControlSocket))
	if err != nil {
		t.Fatal(err)
	}
	server := &http.Server{Handler: api.NewControl(c.Member(member), api.Config{}), ReadHeaderTimeout: time.Minute}
	go func() { _ = server.Serve(l) }()
	defer server.Close()
	return execute(t.Context(), io.Discard, io.Discard, "vote", "settle", file, "--text", "paid by the guardians", "--dir", dir)
}

func TestVoteSettleSettlesAnOrderFile(t *testing.T) {
	c := apitest.NewWithKeys(t, func(g *ledger.Genesis) { g.Params.Guardians, g.Params.GuardianQuorum = testGuardians[:1], 1 })
	if _, err := c.Member(0).Say(t.Context(), ledger.KindBondKey, ledger.BondKey{Key: testGuardians[1]}); err != nil {
		t.Fatal(err)
	}
	refused := func(file, reason string) {
		t.Helper()
		if err := voteSettle(t, c, 0, file); err == nil || !strings.Contains(err.Error(), reason) {
			t.Errorf("got %v, expected an error with %q", err, reason)
		}
	}
	refused(slashFile, "coffer vote halt")
	c.Stop("", ledger.FlagHalt)

	order, err := insurance.ReadOrder(slashFile)
	if err != nil {
		t.Fatal(err)
	}
	paid, err := order.Settlement()
	if err != nil {
		t.Fatal(err)
	}
	order.Payments[0].Account = strings.Repeat("0", 32)
	altered := filepath.Join(t.TempDir(), "altered.json")
	if err := insurance.WriteOrder(altered, order); err != nil {
		t.Fatal(err)
	}
	refused(altered, "differ")

	for range 2 {
		for member := range 3 {
			if err := voteSettle(t, c, member, slashFile); err != nil {
				t.Fatal(err)
			}
		}
		c.Tick(25 * time.Hour)
	}
	decided := c.View().Decided[len(c.View().Decided)-1]
	got := decided.Proposal.Settle
	if decided.How != ledger.DecidedDone || got == nil || got.TxID != paid.TxID || len(got.Payments) != 2 || len(got.Prices) != len(paid.Prices) {
		t.Fatalf("the last decision is %+v", decided)
	}
	for i, p := range got.Payments {
		if p.Account != paid.Payments[i].Account || p.Sats != paid.Payments[i].Sats {
			t.Errorf("payment %d is settled as %+v", i, p)
		}
	}
	refused(slashFile, "already been settled")
}

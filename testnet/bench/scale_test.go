package bench

import (
	"math/big"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/coffer-network/coffer/node/api/client"
	"github.com/coffer-network/coffer/testnet/host"
)

func TestScaleRequiresEachPayoutExactlyOnce(t *testing.T) {
	payouts := []client.Outflow{{ID: 1, Net: "700"}}
	for received, safe := range map[int64]bool{0: false, 700: true, 1400: false} {
		err := checkReceipts(payouts, func(client.Outflow) (*big.Int, error) { return big.NewInt(received), nil })
		if (err == nil) != safe {
			t.Errorf("the destination received %d of 700: %v", received, err)
		}
	}
}

func TestScaleRejectsHaltsAndShortfalls(t *testing.T) {
	if err := checkStatus(&client.Status{Custody: []client.Custody{{Missing: "0"}}}); err != nil {
		t.Error(err)
	}
	for _, st := range []client.Status{
		{Halted: "a transaction was never planned"},
		{Custody: []client.Custody{{Missing: "1"}}},
		{Custody: []client.Custody{{Missing: "0", Halted: "a deposit was reversed"}}},
	} {
		if checkStatus(&st) == nil {
			t.Errorf("the halt %q and the custody %+v were accepted", st.Halted, st.Custody)
		}
	}
}

func TestScaleCountsTheProcessorTimeOfChildren(t *testing.T) {
	u, err := parseUsage("12 (a b) c) S 7 12 12 0 -1 0 0 0 0 0 100 20 300 4 20 0 9 0 5000 99999 0 0")
	if err != nil || u.parent != 7 || u.cpuSeconds != 4.24 {
		t.Errorf("got %+v and %v, want the parent 7 and 4.24 seconds", u, err)
	}
}

func TestScaleSumsFailedSessionsOfAllCurves(t *testing.T) {
	const text = `# HELP coffer_session_total Sessions, with outcome="failed" among them.
coffer_session_total{curve="ed25519",outcome="failed"} 2
coffer_session_total{curve="ed25519",outcome="signed"} 50
coffer_session_total{curve="secp256k1",outcome="failed"} 1
coffer_session_total_other{outcome="failed"} 9
`
	if got, err := sumSeries(text, "coffer_session_total", `outcome="failed"`); got != 3 || err != nil {
		t.Errorf("got %v and %v, want 3", got, err)
	}
}

func TestScaleIsNotOKAfterAFailure(t *testing.T) {
	if _, err := readUsage(os.Getpid()); err != nil {
		t.Skip("the benchmark needs Linux")
	}
	var out strings.Builder
	b := ScaleBench{
		Accounts: []int{10}, Committees: []Committee{{M: 7, N: 10}}, Probe: time.Second, Dir: t.TempDir(), Out: &out, Progress: host.NoProgress,
	}
	for _, network := range []string{"prepared-3-of-4.new", "prepared-7-of-10.new"} { // A file in its place keeps it from starting.
		if err := os.WriteFile(filepath.Join(b.Dir, network), nil, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	f, err := b.Run(t.Context())
	if err != nil || f.OK || len(f.Failures) != 2 {
		t.Errorf("got %+v and %v, want both measurements to be tried and to fail", f, err)
	}
}

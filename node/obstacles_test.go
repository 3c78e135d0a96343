package node

import (
	"context"
	"log/slog"
	"maps"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/api/client"
	"github.com/coffer-network/coffer/node/datadir/datadirtest"
	"github.com/coffer-network/coffer/node/internal/observing"
	"github.com/coffer-network/coffer/node/internal/signers"
	"github.com/coffer-network/coffer/node/internal/worker/workertest"
	"github.com/coffer-network/coffer/node/plan/plantest"
)

func TestWhyLedgerTimeDiffers(t *testing.T) {
	e := running(t).s.Epoch()
	for _, c := range []struct {
		name              string
		online, differing int // of the three peers
		want              string
	}{
		{"this node's clock is wrong", 3, 3, signers.Clock},
		{"two clocks stand against two", 3, 2, signers.Clock},
		{"one peer claims another time", 3, 1, signers.Ledger},
		{"the ledger stands still", 2, 0, signers.Ledger},
		{"two members are offline", 1, 0, ""},
	} {
		offset := func(m ledger.MemberID) (time.Duration, bool) { return -time.Minute, e.Seat(m) < c.differing }
		alive := func(m ledger.MemberID) bool { return e.Seat(m) < c.online }
		if got := timeCause(e, e.Members[3].ID, offset, alive); got != c.want {
			t.Errorf("%s: the cause is %q, want %q", c.name, got, c.want)
		}
	}
}

func TestSignerGauges(t *testing.T) {
	v := running(t).s
	m := v.Epoch().Members
	got := map[string]float64{}
	ofSigners(v, signers.Assess(v, []ledger.MemberID{m[0].ID}, map[ledger.MemberID][]client.Obstacle{
		m[1].ID: {signers.Obstacle(signers.Chain, "eth")}, m[2].ID: {signers.Obstacle(signers.Backup, "")},
	}), func(d *prometheus.Desc, value float64, labels ...string) {
		got[strings.Join(append([]string{fqName.FindStringSubmatch(d.String())[1]}, labels...), ",")] = value
	})
	want := map[string]float64{
		"coffer_members_spare": -1, "coffer_chain_members_spare,": 0, "coffer_chain_members_spare,btc": 0, "coffer_chain_members_spare,eth": -1,
		"coffer_member_unable_to_sign," + m[0].Name + ",offline,": 1, "coffer_member_unable_to_sign," + m[1].Name + ",chain,eth": 1,
	}
	if !maps.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

// oneHistoryFails is current, but cannot read the history of one deposit address, as Solana's adapter reports it.
type oneHistoryFails struct{ chains.Chain }

func (oneHistoryFails) Watch(context.Context, chains.View, chains.Cursor) (chains.Observations, chains.Cursor, error) {
	return chains.Observations{Polling: &chains.Polling{Unreachable: true}}, chains.Cursor("x"), nil
}

type noScales struct{}

func (noScales) Weigh(context.Context, *ledger.State, string, chains.Chain, chains.View, chains.Observations, chains.Cursor) bool {
	return true
}

func TestChainIsAnObstacleOnlyIfTheSignerRefuses(t *testing.T) {
	c := plantest.Running(t)
	n, err := Open(testConfig(datadirtest.Dir(t, c.Keys[0], testPassphrase)), c.State.Genesis, []byte(testPassphrase), slog.New(slog.DiscardHandler))
	noError(t, err)
	defer func() { noError(t, n.Close()) }()
	n.app.mu.Lock()
	n.app.view = c.State.Frozen()
	n.app.mu.Unlock()
	m := workertest.New(c, 0)
	m.Consensus = workertest.Vouching(func() bool { return true })
	m.Chains[ledger.Ethereum] = oneHistoryFails{m.Chains[ledger.Ethereum]}
	n.observer = observing.NewObserver(m, t.TempDir(), noScales{})
	ctx, stop := context.WithCancel(t.Context())
	var following sync.WaitGroup
	defer following.Wait()
	defer stop()
	following.Go(func() { n.observer.Follow(ctx, ledger.Ethereum) })
	workertest.Await(t, "a view that the signer accepts", func() bool { return n.observer.Blind(ledger.Ethereum) == "" })
	var unread []string
	for _, o := range n.obstacles() {
		if o.Cause == signers.Chain {
			unread = append(unread, o.Chain)
		}
	}
	if len(unread) != 1 || unread[0] != ledger.Bitcoin {
		t.Errorf("the node reports obstacles on %v, but only Bitcoin is unread", unread)
	}
}

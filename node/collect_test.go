package node

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/coffer-network/coffer/consensus"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/node/api/apitest"
	"github.com/coffer-network/coffer/node/api/client"
	"github.com/coffer-network/coffer/node/datadir/datadirtest"
	"github.com/coffer-network/coffer/node/internal/metrics"
	"github.com/coffer-network/coffer/node/internal/signing"
	"github.com/coffer-network/coffer/node/plan/plantest"
	"github.com/coffer-network/coffer/tss"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"
)

// scrapeIsolatedNode starts a node whose peers, chain nodes and price servers all fail, and returns
// the stopped node and what Prometheus read from it.
func scrapeIsolatedNode(t *testing.T) (_ *Node, metrics string) {
	t.Helper()
	broken := httptest.NewServer(http.NotFoundHandler())
	defer broken.Close()
	g, keys := plantest.Genesis(plantest.Start)
	for i := range g.Epoch.Members {
		g.Epoch.Members[i].Addr = fmt.Sprint("/ip4/127.0.0.1/tcp/", broken.Listener.Addr().(*net.TCPAddr).Port)
	}
	const token = "a-token-for-the-metrics"
	c := testConfig(datadirtest.Dir(t, keys[0], testPassphrase))
	c.Operator, c.MetricsToken = "127.0.0.1:0", filepath.Join(t.TempDir(), "token")
	for i := range c.Chains {
		c.Chains[i].URL = broken.URL
	}
	for i := range c.Prices {
		c.Prices[i] = fmt.Sprint(broken.URL, "/", i, "/{asset}")
	}
	noError(t, os.WriteFile(c.MetricsToken, []byte(token), 0o600))
	n, err := Open(c, g, []byte(testPassphrase), slog.New(slog.DiscardHandler))
	noError(t, err)
	ctx, stop := context.WithCancel(t.Context())
	ended := make(chan error, 1)
	go func() { ended <- n.Run(ctx); stop() }()
	defer func() {
		stop()
		noError(t, <-ended)
		noError(t, n.Close())
	}()

	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+n.operator.Addr().String()+"/metrics", http.NoBody)
	noError(t, err)
	req.Header.Set("Authorization", "Bearer "+token)
	resp, err := http.DefaultClient.Do(req)
	noError(t, err)
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	if err != nil || resp.StatusCode != http.StatusOK {
		t.Fatalf("status %d, %v: %s", resp.StatusCode, err, body)
	}
	return n, string(body)
}

// A node that has never reached a peer still exports the series that alert on it. It does not try to
// read a chain before the cluster has keys, so ChainUnread must not fire yet.
func TestMetricsOfAnIsolatedNode(t *testing.T) {
	n, metrics := scrapeIsolatedNode(t)
	if strings.Contains(metrics, "coffer_chain_read_age_seconds{") {
		t.Error("the node reports its chains as unread before the cluster has keys")
	}
	for _, want := range append([]string{
		`coffer_member_last_heard_seconds{peer="node-2"} `, "# TYPE coffer_member_proofs_total counter",
		"\ncoffer_journal_witness 0\n", fmt.Sprintf(`protocol="%d",release=%q} 1`, ledger.NewestRules, Version),
	}, standardMetrics...) {
		if strings.HasPrefix(want, "process_") && runtime.GOOS != "linux" {
			continue // Other systems report only some of them.
		}
		if !strings.Contains(metrics, want) {
			t.Errorf("the metrics lack %s", want)
		}
	}
	if strings.Contains(metrics, `coffer_member_last_heard_seconds{peer="`+n.cfg.Name+`"}`) {
		t.Error("the node reports itself as a silent peer")
	}
	t.Run("promtool", func(t *testing.T) { promtool(t, metrics, "check", "metrics") })
}

// Once the cluster has keys, a chain that was never read counts as unread since the node's start.
func TestMetricsOfAChainThatWasNeverRead(t *testing.T) {
	n := &backend{started: time.Now().Add(-time.Hour)}
	ages := map[string]float64{}
	reads := map[string]client.LocalChain{ledger.Bitcoin: {Read: time.Now()}}
	collector{n: n}.chainReads(running(t).s, reads, func(_ *prometheus.Desc, age float64, labels ...string) { ages[labels[0]] = age })
	if len(ages) != 2 || ages[ledger.Bitcoin] >= 3600 || ages[ledger.Ethereum] < 3600 {
		t.Errorf("got %v, want a recent read of btc, and none of eth for an hour", ages)
	}
}

func withEveryChain(g *ledger.Genesis) {
	g.Wallets = nil // A listed chain may not also be named as a chain of wallets only.
	apitest.WithSolanaAndICP(g)
	apitest.WithLitecoin(g)
}

// The series that exist only in a cluster with keys and payouts are valid too.
func TestMetricsOfAPayingCluster(t *testing.T) {
	c, _ := paying(t, withEveryChain)
	r := prometheus.NewRegistry()
	r.MustRegister(prometheus.CollectorFunc(func(ch chan<- prometheus.Metric) { ofLedger(c.s, sendTo(ch)) }))
	w := httptest.NewRecorder()
	promhttp.HandlerFor(r, promhttp.HandlerOpts{}).ServeHTTP(w, httptest.NewRequestWithContext(t.Context(), http.MethodGet, "/metrics", http.NoBody))
	metrics := w.Body.String()
	for _, chain := range address.Chains() { // Nobody has attested a height of Solana or ICP.
		if want := `coffer_chain_height_age_seconds{chain="` + chain.Name + `"} `; !strings.Contains(metrics, want) {
			t.Errorf("the metrics lack %s", want)
		}
	}
	t.Run("promtool", func(t *testing.T) { promtool(t, metrics, "check", "metrics") })
}

// Every float is exported, including one that has not arrived and one without an initial amount.
func TestMetricsOfFloats(t *testing.T) {
	floats := func(g *ledger.Genesis) {
		withEveryChain(g)
		for i, c := range g.Chains {
			switch c.Name {
			case ledger.Bitcoin:
				g.Chains[i].Float = fixed.New(5_000_000)
			case ledger.Solana:
				g.Chains[i].Float = fixed.Int{}
			}
		}
	}
	check := func(when string, v *ledger.State, want map[string]float64) {
		t.Helper()
		got := map[string]float64{}
		ofFloats(v, func(d *prometheus.Desc, value float64, labels ...string) {
			got[strings.TrimPrefix(fqName.FindStringSubmatch(d.String())[1], "coffer_float_")+" "+strings.Join(labels, " ")] = value
		})
		if !maps.Equal(got, want) {
			t.Errorf("%s: got %v, want %v", when, got, want)
		}
	}
	check("before the vaults exist", plantest.New(t, floats).State, nil)

	c := running(t, floats)
	want := map[string]float64{
		"units btc pool": 0, "units eth hot": 0, "units eth gas": 0, "units sol hot": 0,
		"ratio btc pool": 0, "ratio eth hot": 0, "ratio eth gas": 0,
	}
	check("before the floats arrive", c.s, want)

	c.FundFloats()
	pool, _ := c.s.Vault(ledger.Bitcoin, address.RolePool)
	for i, sats := range []uint64{2_000_000, 3_000_000} {
		c.All(ledger.KindInflow, ledger.InflowFact{
			Chain: ledger.Bitcoin, ID: fmt.Sprintf("%064x:0", i+1), Address: pool.Address, Asset: "btc", Amount: fixed.New(sats), Height: 190, Block: "b",
		})
		maps.Copy(want, map[string]float64{
			"units eth hot": 1e19, "units eth gas": 1e19, "ratio eth hot": 1, "ratio eth gas": 1,
			"units btc pool": float64(i) * 5e6, "ratio btc pool": float64(i),
		})
		check(fmt.Sprintf("after %d of two coins", i+1), c.s, want)
	}
}

// Every counter whose increase an alert rule uses exists before its first event, with the labels that the rule
// selects.
func TestCountersExistBeforeTheirFirstEvent(t *testing.T) {
	r := prometheus.NewRegistry()
	m := metrics.New(r, signing.Checks...)
	metrics.WatchConsensus(r, func() consensus.Status { return consensus.Status{} })
	metrics.WatchChildren(r, func() tss.Stats { return tss.Stats{} })
	m.Begin([]string{"btc", "eth"}, []string{"sign"})
	m.BeginVenue("kraken")
	m.BeginPeer("node-2")
	got, err := r.Gather()
	if err != nil {
		t.Fatal(err)
	}
	series := map[string]string{}
	for _, f := range got {
		for _, s := range f.Metric {
			series[f.GetName()] += s.String() + "\n"
		}
	}
	always := map[string]bool{} // computed at each scrape
	ch := make(chan *prometheus.Desc)
	go func() { defer close(ch); collector{}.Describe(ch) }()
	for d := range ch {
		always[fqName.FindStringSubmatch(d.String())[1]] = true
	}
	rules := regexp.MustCompile(`increase\((\w+)(?:\{(\w+)=~?"([^"]+)"\})?\[`).FindAllStringSubmatch(operatorFile(t, "alerts.yml"), -1)
	if len(rules) < 10 {
		t.Fatalf("%d rules take an increase: the test looks at the wrong place", len(rules))
	}
	for _, x := range rules {
		if always[x[1]] {
			continue
		}
		if series[x[1]] == "" {
			t.Errorf("%s: no series before the first event", x[1])
		}
		for _, value := range strings.Split(x[3], "|") {
			if !strings.Contains(series[x[1]], `"`+value+`"`) && value != "" {
				t.Errorf("%s: none with %s=%q", x[1], x[2], value)
			}
		}
	}
}

func TestMetricsOfAHaltedChain(t *testing.T) {
	c := running(t)
	c.All(ledger.KindDeepFork, ledger.DeepForkFact{Chain: ledger.Bitcoin})
	got := map[string]float64{}
	ofLedger(c.s, func(d *prometheus.Desc, value float64, labels ...string) {
		if d == descHaltAll && value != 0 {
			t.Error("the halt of one chain counts as a halt of all payouts")
		}
		if (d == descHalted || d == descAsset) && value != 0 {
			got[labels[0]] = value
		}
	})
	if want := map[string]float64{"halt": 1, "btc": 1}; !maps.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

// A proposal is urgent unless it is known to be able to wait, and only until the member has voted.
func TestMetricsOfAwaitedVotes(t *testing.T) {
	seats := &ledger.Seats{Row: running(t).s.Epoch().Row()}
	for _, tc := range []struct {
		p      ledger.Proposal
		urgent float64
	}{
		{ledger.Proposal{Kind: ledger.ProposeRefresh, Text: "a share may have leaked", Seats: seats}, 1},
		{ledger.Proposal{Kind: ledger.ProposeSet, Text: "more income", Changes: []ledger.Change{{Pool: "btc", Name: "rf", Value: "1500"}}}, 0},
		{ledger.Proposal{Kind: ledger.ProposeSet, Text: "a lower cap", Changes: []ledger.Change{{Pool: "btc", Name: "cap_hour", Value: "100000"}}}, 1},
		{ledger.Proposal{Kind: ledger.ProposeStop, Text: "a theft", Flag: ledger.FlagHalt}, 1},
		{ledger.Proposal{Kind: ledger.ProposeRekey, Text: "leaked key shares", Seats: seats}, 1},
	} {
		c := running(t)
		c.Say(0, ledger.KindVote, ledger.Vote{Hash: tc.p.Hash(), Yes: true, Proposal: &tc.p})
		for seat, want := range [][2]float64{{0, 0}, {1, tc.urgent}} {
			if all, urgent := awaitedVotes(c.s, c.s.Epoch().Members[seat].ID); [2]float64{all, urgent} != want {
				t.Errorf("%s: member %d has %v awaited votes and %v urgent ones, want %v", tc.p.Text, seat, all, urgent, want)
			}
		}
	}
}

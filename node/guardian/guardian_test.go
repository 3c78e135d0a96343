package guardian

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/api"
	"github.com/coffer-network/coffer/node/api/apitest"
	"github.com/coffer-network/coffer/node/api/client"
)

// court is a cluster behind a node's real API, with its guardians.
type court struct {
	*apitest.Cluster
	t         *testing.T
	guardians []*Guardian
	nodes     *httptest.Server
}

func newCourt(t *testing.T) *court {
	t.Helper()
	c := &court{Cluster: apitest.NewWithKeys(t, func(g *ledger.Genesis) { g.Version = ledger.NewestRules }), t: t}
	c.nodes = httptest.NewServer(api.New(c.Cluster, api.Config{}))
	t.Cleanup(c.nodes.Close)
	g, err := Create(t.TempDir(), Settings{Genesis: c.View().Cluster, Nodes: []string{c.nodes.URL}})
	if err != nil {
		t.Fatal(err)
	}
	c.guardians = []*Guardian{g}
	return c
}

// depositor supplies coins and returns the wallet that may claim them.
func (c *court) depositor(asset string, units uint64) client.Signer {
	c.t.Helper()
	cl, err := client.New(c.nodes.URL, nil)
	if err != nil {
		c.t.Fatal(err)
	}
	info, err := cl.Cluster(c.t.Context())
	if err != nil {
		c.t.Fatal(err)
	}
	pin, err := client.NewPin(info)
	if err != nil {
		c.t.Fatal(err)
	}
	w, err := client.NewWallet(pin)
	if err != nil {
		c.t.Fatal(err)
	}
	a, err := cl.Open(c.t.Context(), w.SignerETH())
	if err != nil {
		c.t.Fatal(err)
	}
	c.Deposit(a.ID, asset, ledger.PurposeSupply, units)
	return w.SignerETH()
}

// convene gives all guardians a snapshot, and has each record its own finding that the pool is lost.
func (c *court) convene() {
	c.t.Helper()
	c.Tick(time.Minute)
	for _, g := range c.guardians {
		news, err := g.newest(c.t.Context())
		if err != nil || news.state == nil {
			c.t.Fatal("no books: ", err)
		}
		if err := g.keep(news); err != nil {
			c.t.Fatal(err)
		}
		if err := g.Judge("a test"); err != nil {
			c.t.Fatal(err)
		}
	}
}

const (
	payee     = "bcrt1qw508d6qejxtdg4y5r3zarvary0c5xw7kygt080"
	elsewhere = "bcrt1qrp33g0q5c5txsp9arysrx4k6zdkfs4nce4xj0gdcccefvpysxf3qzf4jry"
)

// Nodes that send garbage or never respond do not keep a guardian from downloading an honest node's snapshot.
func TestOneHonestNodeIsEnough(t *testing.T) {
	c := newCourt(t)
	c.Tick(time.Minute)
	g := c.guardians[0]
	noise := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = w.Write(make([]byte, 1<<16)) }))
	defer noise.Close()
	silent := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() }))
	defer silent.Close()
	g.Nodes, g.wait = []string{silent.URL, noise.URL, c.nodes.URL}, 10*time.Millisecond
	g.clock = func() time.Time { return ledgerTime(c.View()) }
	if news, err := g.newest(t.Context()); err != nil || news.state == nil {
		t.Errorf("books %v, %v", news.state, err)
	}
	g.Nodes = []string{noise.URL}
	if news, err := g.newest(t.Context()); err == nil || news.state != nil {
		t.Error("noise is taken for books")
	}
	g.Nodes = []string{noise.URL, c.nodes.URL}
	if genesis, err := g.downloadGenesis(t.Context()); err != nil || genesis.Hash() != g.Genesis {
		t.Errorf("the genesis cannot be downloaded: %v", err)
	}
}

// A depositor downloads the snapshot and submits a request without any node of the cluster.
func TestDepositorsAreServed(t *testing.T) {
	c := newCourt(t)
	who := c.depositor("btc", 100_000_000)
	c.convene()
	g := c.guardians[0]
	c.nodes.Close()
	srv := httptest.NewServer(g.handler())
	defer srv.Close()
	if _, err := Books(t.Context(), srv.URL, ledger.Hash{1}); err == nil {
		t.Error("books of another cluster are taken")
	}
	books, err := Books(t.Context(), srv.URL, g.Genesis)
	if err != nil {
		t.Fatal(err)
	}
	in, err := Request(books, who, "", payee)
	if err != nil {
		t.Fatal(err)
	}
	if p, err := Ask(t.Context(), srv.URL, in); err != nil || p.Sats != 100_000_000 || p.To != payee {
		t.Errorf("%+v, %v", p, err)
	}
	text, err := http.Get(srv.URL + "/text?wallet=" + who.ID().Address + "&to=" + payee)
	if err != nil {
		t.Fatal(err)
	}
	defer text.Body.Close()
	if got, err := io.ReadAll(text.Body); err != nil || text.StatusCode != http.StatusOK || strings.Split(string(got), "Expires")[0] != strings.Split(in.Text, "Expires")[0] {
		t.Errorf("the page shows %q, %v, want %q", got, err, in.Text)
	}
	for name, bad := range map[string]ledger.Intent{
		"unsigned":      {Text: in.Text, Scheme: in.Scheme},
		"another payee": {Text: strings.Replace(in.Text, payee, elsewhere, 1), Scheme: in.Scheme, Signature: in.Signature},
		"nothing":       {},
	} {
		if _, err := Ask(t.Context(), srv.URL, bad); err == nil {
			t.Errorf("%s: taken", name)
		}
	}
}

package guardian

import (
	"bytes"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/btcsuite/btcd/btcec/v2"
	"github.com/btcsuite/btcd/btcec/v2/schnorr"
	"github.com/btcsuite/btcd/chaincfg"
	"github.com/btcsuite/btcd/txscript"
	"github.com/btcsuite/btcd/wire"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/node/api"
	"github.com/coffer-network/coffer/node/api/apitest"
	"github.com/coffer-network/coffer/node/api/client"
)

// court is a cluster with bonds, three guardians of whom two suffice, and their Bitcoin node. That the
// same works on real nodes, a theft and its evidence included, coffer testnet --demo=insurance shows.
type court struct {
	*apitest.Cluster
	t         *testing.T
	guardians []*Guardian
	nodes     *httptest.Server
	outputs   map[string]*wire.TxOut // unspent
	sent      []*wire.MsgTx
}

func newCourt(t *testing.T, bonds uint64) *court {
	t.Helper()
	c := &court{t: t, outputs: map[string]*wire.TxOut{}}
	var keys, dirs []string
	for range 3 {
		dir := t.TempDir()
		key, err := MakeKey(dir)
		if err != nil {
			t.Fatal(err)
		}
		keys, dirs = append(keys, key), append(dirs, dir)
	}
	slices.Sort(keys)
	c.Cluster = apitest.NewWithKeys(t, func(g *ledger.Genesis) {
		g.Version = ledger.NewestRules
		g.Params.Guardians, g.Params.GuardianQuorum = keys, 2
	})
	for i := range 4 {
		c.bond(i, bonds)
	}
	c.nodes = httptest.NewServer(api.New(c.Cluster, api.Config{}))
	t.Cleanup(c.nodes.Close)
	chain := httptest.NewServer(http.HandlerFunc(c.bitcoin))
	t.Cleanup(chain.Close)
	for _, dir := range dirs {
		g, err := Create(dir, Settings{Genesis: c.View().Cluster, Nodes: []string{c.nodes.URL}, Bitcoin: chain.URL})
		if err != nil {
			t.Fatal(err)
		}
		c.guardians = append(c.guardians, g)
	}
	return c
}

// bond locks a coin for a member.
func (c *court) bond(i int, sats uint64) {
	c.t.Helper()
	k, _ := btcec.PrivKeyFromBytes([]byte{byte(100 + i)})
	key := hex.EncodeToString(schnorr.SerializePubKey(k.PubKey()))
	if o, err := c.Member(i).Say(c.t.Context(), ledger.KindBondKey, ledger.BondKey{Key: key}); err != nil || o.Code != ledger.OK {
		c.t.Fatal(o, err)
	}
	for at, v := range c.View().Vouchers.All() {
		if v.Terms.Operator != key {
			continue
		}
		id := fmt.Sprintf("%064x:0", i+1)
		c.Say(ledger.KindInflow, ledger.InflowFact{Chain: "btc", ID: id, Address: at, Asset: "btc", Amount: fixed.New(sats), Height: 100, Block: "b"})
		script, err := address.ScriptOf(address.Regtest, at)
		if err != nil {
			c.t.Fatal(err)
		}
		c.outputs[id] = wire.NewTxOut(int64(sats), script)
	}
}

// depositor supplies coins and returns who may claim them.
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

// convene gives all guardians the books, and has each hold that the pool is lost.
func (c *court) convene() {
	c.t.Helper()
	c.Tick(time.Minute)
	for _, g := range c.guardians {
		news, err := g.newest(c.t.Context())
		if err != nil || news.books == nil {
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

// bitcoin answers what orders ask of a node, and takes transactions whose scripts hold.
func (c *court) bitcoin(w http.ResponseWriter, r *http.Request) {
	var q struct {
		Method string
		Params []any
	}
	if err := json.NewDecoder(r.Body).Decode(&q); err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	var result, problem any
	switch q.Method {
	case "getblockhash":
		result = chaincfg.RegressionNetParams.GenesisHash.String()
	case "gettxout":
		if out, ok := c.outputs[fmt.Sprintf("%v:%v", q.Params[0], q.Params[1])]; ok {
			result = map[string]any{"value": float64(out.Value) / 1e8}
		}
	case "sendrawtransaction":
		if err := c.take(q.Params[0].(string)); err != nil {
			problem = map[string]any{"code": -26, "message": err.Error()}
		} else {
			result = c.sent[len(c.sent)-1].TxHash().String()
		}
	default:
		problem = map[string]any{"code": -32601, "message": q.Method}
	}
	_ = json.NewEncoder(w).Encode(map[string]any{"result": result, "error": problem, "id": 1})
}

func (c *court) take(text string) error {
	raw, err := hex.DecodeString(text)
	if err != nil {
		return err
	}
	tx := new(wire.MsgTx)
	if err := tx.Deserialize(bytes.NewReader(raw)); err != nil {
		return err
	}
	prev := txscript.NewMultiPrevOutFetcher(nil)
	for _, in := range tx.TxIn {
		out, ok := c.outputs[in.PreviousOutPoint.String()]
		if !ok {
			return fmt.Errorf("no output %s", in.PreviousOutPoint)
		}
		prev.AddPrevOut(in.PreviousOutPoint, out)
	}
	hashes := txscript.NewTxSigHashes(tx, prev)
	for i, in := range tx.TxIn {
		out := c.outputs[in.PreviousOutPoint.String()]
		vm, err := txscript.NewEngine(out.PkScript, tx, i, txscript.StandardVerifyFlags, nil, hashes, out.Value, prev)
		if err == nil {
			err = vm.Execute()
		}
		if err != nil {
			return err
		}
	}
	for _, in := range tx.TxIn {
		delete(c.outputs, in.PreviousOutPoint.String())
	}
	for i, out := range tx.TxOut {
		c.outputs[fmt.Sprintf("%s:%d", tx.TxHash(), i)] = out
	}
	c.sent = append(c.sent, tx)
	return nil
}

const (
	payee     = "bcrt1qw508d6qejxtdg4y5r3zarvary0c5xw7kygt080"
	elsewhere = "bcrt1qrp33g0q5c5txsp9arysrx4k6zdkfs4nce4xj0gdcccefvpysxf3qzf4jry"
)

func (c *court) ask(g *Guardian, by client.Signer) Payment {
	c.t.Helper()
	in, err := Request(g.Books(), by, "", payee)
	if err != nil {
		c.t.Fatal(err)
	}
	p, err := g.TakeRequest(in)
	if err != nil {
		c.t.Fatal(err)
	}
	return p
}

// carryOut has guardians 0 and 2 sign an order and send it.
func (c *court) carryOut(o *Order) error {
	for _, i := range []int{0, 2} {
		if _, err := c.guardians[i].Sign(c.t.Context(), o); err != nil {
			return err
		}
	}
	_, err := c.guardians[0].Send(c.t.Context(), o)
	return err
}

// Bonds of half of what is owed: everybody has half, whenever he comes, and nobody twice.
func TestEverybodyGetsTheSamePart(t *testing.T) {
	c := newCourt(t, 25_000_000) // 1 BTC
	one, two := c.depositor("btc", 100_000_000), c.depositor("btc", 100_000_000)
	c.convene()
	g := c.guardians[0]
	if p := c.ask(g, one); p.Sats != 100_000_000 {
		t.Fatalf("claim %+v", p)
	}
	o, pays, err := g.NewSlash(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	first := pays[0].Sats
	if len(pays) != 2 || first > 50_000_000 || first < 49_990_000 {
		t.Fatalf("pays %+v", pays)
	}
	c.guardians[2].Notice = Duration(time.Hour)
	if err := c.carryOut(o); err == nil || !strings.Contains(err.Error(), "until then") || len(c.sent) != 0 {
		t.Errorf("signed before others could object: %v", err)
	}
	c.guardians[2].Notice = 0
	if err := c.carryOut(o); err != nil {
		t.Fatal(err)
	}
	if err := c.carryOut(o); err != nil || len(c.sent) != 1 {
		t.Errorf("sent again: %v, and %d transactions were taken", err, len(c.sent))
	}
	if _, _, err := g.NewSlash(t.Context()); err == nil || !strings.Contains(err.Error(), "no unpaid claims") {
		t.Errorf("the first one again: %v", err)
	}
	c.ask(g, two)
	o, pays, err = g.NewSlash(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	if len(pays) != 1 || pays[0].Sats > first || pays[0].Sats+10_000 < first {
		t.Errorf("who came later gets %+v, the other had %d", pays, first)
	}
	// A third guardian, who signed no order yet, cannot judge this one; one who did can.
	if _, err := c.guardians[1].Sign(t.Context(), o); err == nil {
		t.Error("signed by who does not know where the coin comes from")
	}
	if err := c.carryOut(o); err != nil {
		t.Fatal(err)
	}
	for _, out := range c.outputs {
		if out.Value > 10_000 && len(out.PkScript) == 34 {
			t.Errorf("%d sats are left while claims are not paid whole", out.Value)
		}
	}
}

// An order that was signed and never sent pays nobody: whoever it named is paid by a later one.
func TestWhoWasInAnOrderThatWasNeverSent(t *testing.T) {
	c := newCourt(t, 100_000_000)
	one, two := c.depositor("btc", 100_000_000), c.depositor("btc", 50_000_000)
	c.convene()
	for i, who := range map[int]client.Signer{0: one, 2: two} {
		c.ask(c.guardians[i], who)
	}
	lost, _, err := c.guardians[0].NewSlash(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	for _, i := range []int{0, 2} {
		if _, err := c.guardians[i].Sign(t.Context(), lost); err != nil {
			t.Fatal(err)
		}
	}
	for _, i := range []int{2, 0} {
		o, pays, err := c.guardians[i].NewSlash(t.Context())
		if err != nil {
			t.Fatalf("guardian %d: %v", i, err)
		}
		if len(pays) != 2 || pays[0].Sats != map[int]uint64{0: 100_000_000, 2: 50_000_000}[i] {
			t.Errorf("guardian %d pays %+v", i, pays)
		}
		if err := c.carryOut(o); err != nil {
			t.Fatalf("guardian %d: %v", i, err)
		}
	}
	if _, err := c.guardians[0].Send(t.Context(), lost); err == nil {
		t.Error("the first order pays once more")
	}
}

// Who saw an old request cannot have its address paid again.
func TestTheLatestRequestCounts(t *testing.T) {
	c := newCourt(t, 100_000_000)
	who := c.depositor("btc", 100_000_000)
	c.convene()
	g := c.guardians[0]
	old, err := Request(g.Books(), who, "", elsewhere)
	if err != nil {
		t.Fatal(err)
	}
	time.Sleep(1100 * time.Millisecond) // texts name seconds
	c.ask(g, who)
	if _, err := g.TakeRequest(old); err == nil {
		t.Error("an older request takes the place of a later one")
	}
	if _, pays, err := g.NewSlash(t.Context()); err != nil || pays[0].To != payee {
		t.Errorf("pays %+v, %v", pays, err)
	}
}

// What is owed stands from the theft on: evidence counts what came since the books, and newer
// ones would have it a second time.
func TestBooksCloseWithTheEvidence(t *testing.T) {
	c := newCourt(t, 100_000_000)
	c.depositor("btc", 100_000_000)
	c.convene()
	c.depositor("btc", 100_000_000)
	c.Tick(time.Hour)
	g := c.guardians[0]
	if news, err := g.newest(t.Context()); err != nil || news.books != nil {
		t.Errorf("newer books after the evidence: %v, %v", news.books != nil, err)
	}
	if err := os.Remove(g.at(theftFile)); err != nil { // refuted
		t.Fatal(err)
	}
	if news, err := g.newest(t.Context()); err != nil || news.books == nil {
		t.Errorf("no books once it is refuted: %v", err)
	}
}

// An order that differs in anything from what the books come to is signed by nobody.
func TestOrdersAreWorkedOutAnew(t *testing.T) {
	c := newCourt(t, 100_000_000)
	who := c.depositor("usdt.eth", 50_000_000_000)
	c.convene()
	g := c.guardians[0]
	c.ask(g, who)
	for name, spoil := range map[string]func(*Order){
		"another fee":        func(o *Order) { o.Fee += 1000 },
		"half of the claims": func(o *Order) { o.Part /= 2 },
		"nobody's request":   func(o *Order) { o.Requests = nil },
		"a request twice":    func(o *Order) { o.Requests = append(o.Requests, o.Requests[0]) },
		"another payee": func(o *Order) {
			o.Requests[0].Text = strings.Replace(o.Requests[0].Text, payee, elsewhere, 1)
		},
		"a roll":      func(o *Order) { o.Why = Roll },
		"for nothing": func(o *Order) { o.Why = "" },
	} {
		o, _, err := g.NewSlash(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		if spoil(o); c.carryOut(o) == nil {
			t.Errorf("%s: signed and sent", name)
		}
	}
	o, _, err := g.NewSlash(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	if _, err := c.guardians[1].Sign(t.Context(), o); err != nil {
		t.Fatal(err)
	}
	if _, err := g.Send(t.Context(), o); err == nil || !strings.Contains(err.Error(), "1 of the 2 required guardians") {
		t.Errorf("with one signature: %v", err)
	}
}

// A bond that is renewed lies at its own address and no other, and after a theft none is.
func TestRoll(t *testing.T) {
	c := newCourt(t, 100_000_000)
	c.depositor("btc", 100_000_000)
	c.convene()
	member := c.View().Epoch().Members[1].ID
	if _, _, err := c.guardians[0].NewRoll(t.Context(), member); err == nil {
		t.Error("renewed after a theft")
	}
	for _, g := range c.guardians {
		if err := os.Remove(g.at(theftFile)); err != nil {
			t.Fatal(err)
		}
	}
	o, pays, err := c.guardians[0].NewRoll(t.Context(), member)
	if err != nil {
		t.Fatal(err)
	}
	if err := c.carryOut(o); err != nil {
		t.Fatal(err)
	}
	if v, _ := c.View().Vouchers.Get(pays[0].To); len(pays) != 1 || v.Member != member || pays[0].Sats < 99_990_000 {
		t.Errorf("renewed to %+v", pays)
	}
}

// Nodes that answer nonsense, or nothing for ever, keep nobody from the books of an honest one.
func TestOneHonestNodeIsEnough(t *testing.T) {
	c := newCourt(t, 100_000_000)
	c.Tick(time.Minute)
	g := c.guardians[0]
	noise := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = w.Write(make([]byte, 1<<16)) }))
	defer noise.Close()
	silent := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() }))
	defer silent.Close()
	g.Nodes, g.wait = []string{silent.URL, noise.URL, c.nodes.URL}, 10*time.Millisecond
	if news, err := g.newest(t.Context()); err != nil || news.books == nil {
		t.Errorf("books %v, %v", news.books, err)
	}
	g.Nodes = []string{noise.URL}
	if news, err := g.newest(t.Context()); err == nil || news.books != nil {
		t.Error("noise is taken for books")
	}
	left, err := filepath.Glob(g.at(booksFile) + ".*")
	if err != nil || len(left) != 1 { // of the honest node, which the caller keeps
		t.Errorf("files left behind: %v, %v", left, err)
	}
}

// A depositor gets the books and leaves his request without any node of the cluster.
func TestDepositorsAreServed(t *testing.T) {
	c := newCourt(t, 100_000_000)
	who := c.depositor("btc", 100_000_000)
	c.convene()
	g := c.guardians[0]
	c.nodes.Close()
	var mu sync.Mutex
	srv := httptest.NewServer(g.handler(&mu))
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

// Whoever asks when, and however much is locked: nobody gets more than he is owed, all get the same part, and
// nothing that could pay a claim is left.
func TestOrdersPayNeitherTooMuchNorTooLittle(t *testing.T) {
	for seed := range uint64(6) {
		r := rand.New(rand.NewPCG(seed, 1))
		c := newCourt(t, 1_000_000+r.Uint64N(60_000_000))
		var who []client.Signer
		for range 2 + r.IntN(4) {
			who = append(who, c.depositor("btc", 1_000_000+r.Uint64N(100_000_000)))
		}
		c.convene()
		g := c.guardians[0]
		owed, err := g.Claims()
		if err != nil {
			t.Fatal(err)
		}
		bonds, sum, fees := uint64(0), uint64(0), uint64(0)
		for _, out := range c.outputs {
			bonds += uint64(out.Value)
		}
		for _, sats := range owed {
			sum += sats
		}
		paid := map[ledger.AccountID]uint64{}
		for len(who) > 0 {
			n := 1 + r.IntN(len(who))
			for _, by := range who[:n] {
				c.ask(g, by)
			}
			who = who[n:]
			o, pays, err := g.NewSlash(t.Context())
			if err != nil {
				t.Fatalf("seed %d: %v", seed, err)
			}
			if err := c.carryOut(o); err != nil {
				t.Fatalf("seed %d: %v", seed, err)
			}
			fees += o.Fee
			for _, p := range pays {
				if p.Account != "" {
					paid[p.Account] += p.Sats
				}
			}
		}
		want, total := min(bonds, sum), uint64(0)
		for id, sats := range paid {
			total += sats
			if whole := owed[id] * (want / 1000) / (sum / 1000); sats > owed[id] || sats > whole+whole/100 || sats+whole/100+fees < whole {
				t.Errorf("seed %d: %s is owed %d of %d, bonds are %d, and he got %d", seed, id, owed[id], sum, bonds, sats)
			}
		}
		if total > want || total+fees+uint64(len(paid))*dust < want {
			t.Errorf("seed %d: %d sats paid in all, owed %d, bonds %d, fees %d", seed, total, sum, bonds, fees)
		}
	}
}

package cluster

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"filippo.io/age"
	"github.com/btcsuite/btcd/btcutil"
	"github.com/btcsuite/btcd/chaincfg"
	"github.com/btcsuite/btcd/txscript"
	"github.com/btcsuite/btcd/wire"
	"github.com/coffer-network/coffer/node/api/client"
	"github.com/coffer-network/coffer/node/config"
	"github.com/coffer-network/coffer/testnet/internal/chainrpc"
)

// quench follows the manual's disaster recovery from the loss of two of four disks to the next payout. One of the two
// remaining members is Byzantine. It hides two payouts that the cluster signed while the other was offline: one has
// confirmed, and it withholds the second until the cluster pays again. Nobody may be paid twice.
func (c *change) quench() {
	t, epoch := c.t, c.answer(0).Epoch
	keeper := &keeper{t: t}
	home, pass := c.home, filepath.Join(c.dir, "passphrase")
	stop := func(i int, how ...string) {
		t.Helper()
		c.cli(0, append([]string{"testnet", "stop", fmt.Sprint("node-", i), "--dir", c.dir}, how...)...)
	}

	id, err := age.GenerateX25519Identity()
	if err != nil {
		t.Fatal(err)
	}
	opens := filepath.Join(c.dir, "quench.age")
	writeFile(t, opens, id.String()+"\n")
	backup := func(i int) string { return filepath.Join(c.dir, fmt.Sprint("node-", i, ".quench.backup")) }
	members := map[int]string{}
	for i := 1; i <= 4; i++ {
		members[i] = c.answer(i - 1).Member
		stop(i)
		keeper.between(home(i))
		if i > 2 {
			c.run(&struct{}{}, nil, "node", "backup", "--dir", home(i), "--out", backup(i), "--passphrase-file", pass, "--recipient", id.Recipient().String())
		}
		if i == 1 { // the outdated state that the Byzantine member will present
			c.copy(home(1), filepath.Join(c.dir, "shown"))
		}
		c.back(i)
		c.until("all lead or follow", func() bool {
			return !slices.ContainsFunc([]int{0, 1, 2, 3}, func(i int) bool { return c.status(i).Leader == "" })
		})
	}
	c.step("backups of node-3 and node-4")
	c.cli(0, "testnet", "faucet", "BTC", c.address, "0.5", "--dir", c.dir) // a coin for each payment
	c.cli(0, "testnet", "mine", "6", "--dir", c.dir)
	c.pays(1)

	stop(2)
	landed, withheld := someBitcoinAddress(t), someBitcoinAddress(t)
	keeper.keepsBack(withheld)
	c.cli(0, "withdraw", "0.01", "btc", "--to", landed, "--yes")
	c.until("a payout", func() bool {
		st := c.status(0)
		return st.Member != "" && st.Open["QUEUED"]+st.Open["PLANNED"]+st.Open["MINED"] == 0
	})
	c.cli(0, "withdraw", "0.01", "btc", "--to", withheld, "--yes")
	c.until("another is signed and kept back", func() bool { return keeper.kept() != nil })
	c.step("one payment landed, one is kept back")

	stop(1, "--kill")
	for _, i := range []int{3, 4} {
		stop(i, "--kill")
		if err := os.RemoveAll(home(i)); err != nil {
			t.Fatal(err)
		}
		c.run(&struct{}{}, nil, "node", "restore", "--dir", home(i), "--from", backup(i), "--identity-file", opens, "--passphrase-file", pass, "--no-cluster")
		c.primes(i, members[i], i+4)
	}
	if err := os.Rename(home(1), filepath.Join(c.dir, "hidden")); err != nil {
		t.Fatal(err)
	}
	if err := os.Rename(filepath.Join(c.dir, "shown"), home(1)); err != nil {
		t.Fatal(err)
	}
	c.step("two disks are dead, and a third is not what it was")

	c.recoverFromDisaster()

	// Payouts wait for new key shares, and until all coins are spent to the vault. The confirmed payout appears as an
	// unplanned spend, so the operators review it and vote to lift the halt.
	looked, asked := 0, 0
	wait := func(what string, ok func(*client.Status) bool) {
		t.Helper()
		c.until(what, func() bool {
			// A deposit that too few members have seen delays payouts for 120 blocks. Mining faster would not help,
			// because reading blocks takes processor time from the signers.
			if asked++; asked%25 == 0 {
				c.cli(0, "testnet", "mine", "12", "--dir", c.dir)
			}
			st := c.status(1)
			if strings.Contains(st.Halted, "never planned") {
				c.vote([]int{2, 3, 4}, "unhalt", "--text", "it is the payment to "+landed)
				c.until("the halt is lifted", func() bool { return !strings.Contains(c.status(1).Halted, "never planned") })
				looked++
			}
			return st.Member != "" && ok(st)
		})
	}
	wait("new key shares", func(st *client.Status) bool { return st.Epoch >= epoch+2 })
	c.step("new key shares")
	wait("payouts go on", func(st *client.Status) bool { return st.Halted == "" })
	c.step(fmt.Sprintf("payouts go on; %d halts were lifted", looked))
	if looked == 0 {
		t.Error("nobody was told of the hidden payment")
	}
	if err := keeper.releases(c.ctx); err == nil {
		t.Error("the chain takes the payment that was kept back")
	} else {
		c.step("the payment that was kept back: " + err.Error())
	}
	c.pays(2)
	c.cli(0, "testnet", "mine", "6", "--dir", c.dir)
	paid := c.left(1)
	if len(paid[landed]) != 1 || len(paid[withheld]) != 0 {
		t.Errorf("paid %v and %v", paid[landed], paid[withheld])
	}
}

// recoverFromDisaster runs the manual's commands on four stopped nodes, and starts them.
func (c *change) recoverFromDisaster() {
	c.quenchStoppedNodes()
	for i := 1; i <= 4; i++ {
		c.back(i)
	}
	c.step("all have begun anew")
}

func (c *change) quenchStoppedNodes() {
	t, home, pass := c.t, c.home, filepath.Join(c.dir, "passphrase")
	var files, signatures []string
	quench := func(i int, doc any, more ...string) {
		t.Helper()
		c.run(doc, nil, append([]string{"node", "quench", "--dir", home(i), "--passphrase-file", pass}, more...)...)
	}
	for i := 1; i <= 4; i++ {
		file := filepath.Join(c.dir, fmt.Sprint("node-", i, ".seat"))
		quench(i, &struct{}{}, "--out", file)
		files = append(files, file)
	}
	given := func() (args []string) {
		for _, s := range signatures {
			args = append(args, "--signature", s)
		}
		return args
	}
	for i := 1; i <= 3; i++ { // node-3 has nothing to compare with, and signs after the others
		var signed struct{ Signature string }
		quench(i, &signed, slices.Concat(files, []string{"--sign"}, given())...)
		signatures = append(signatures, signed.Signature)
	}
	heads := map[string]bool{}
	for i := 1; i <= 4; i++ {
		var begun struct{ Head string }
		quench(i, &begun, slices.Concat(files, given())...)
		heads[begun.Head] = true
	}
	if len(heads) != 1 {
		t.Fatalf("the nodes go on from %v", heads)
	}
}

// copy copies a stopped node's directory, except for sockets.
func (c *change) copy(from, to string) {
	c.t.Helper()
	err := filepath.WalkDir(from, func(path string, e fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		name, err := filepath.Rel(from, path)
		switch {
		case err != nil:
			return err
		case e.IsDir():
			return os.Mkdir(filepath.Join(to, name), 0o700)
		case !e.Type().IsRegular():
			return nil
		}
		b, err := os.ReadFile(path)
		if err != nil {
			return err
		}
		return os.WriteFile(filepath.Join(to, name), b, 0o600)
	})
	if err != nil {
		c.t.Fatal(err)
	}
}

func someBitcoinAddress(t *testing.T) string {
	t.Helper()
	var to [20]byte
	rand.Read(to[:])
	a, err := btcutil.NewAddressWitnessPubKeyHash(to[:], &chaincfg.RegressionNetParams)
	if err != nil {
		t.Fatal(err)
	}
	return a.EncodeAddress()
}

// keeper is a proxy for the nodes' Bitcoin node. It withholds a transaction but reports it as sent.
type keeper struct {
	t      *testing.T
	server *httptest.Server
	node   chainrpc.Bitcoin

	mu     sync.Mutex
	script []byte // of the address whose payments are withheld
	tx     []byte
}

// between configures the stopped node in dir to reach its Bitcoin node through the keeper.
func (k *keeper) between(dir string) {
	k.t.Helper()
	cfg, err := config.Load(dir)
	if err != nil {
		k.t.Fatal(err)
	}
	for i := range cfg.Chains {
		if cfg.Chains[i].Name != "btc" {
			continue
		}
		if k.server == nil {
			k.node = chainrpc.Bitcoin{URL: cfg.Chains[i].URL, User: cfg.Chains[i].User, Password: cfg.Chains[i].Password}
			k.server = httptest.NewServer(http.HandlerFunc(k.serve))
			k.t.Cleanup(k.server.Close)
		}
		cfg.Chains[i].URL = k.server.URL
	}
	if err := cfg.Save(); err != nil {
		k.t.Fatal(err)
	}
}

func (k *keeper) serve(w http.ResponseWriter, r *http.Request) {
	body, err := io.ReadAll(r.Body)
	if err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	var call struct {
		ID     any
		Method string
		Params []any
	}
	if json.Unmarshal(body, &call) == nil && call.Method == "sendrawtransaction" && len(call.Params) > 0 {
		if txid, kept := k.keeps(fmt.Sprint(call.Params[0])); kept {
			_ = json.NewEncoder(w).Encode(map[string]any{"id": call.ID, "result": txid, "error": nil})
			return
		}
	}
	r.Body, r.ContentLength = io.NopCloser(bytes.NewReader(body)), int64(len(body))
	to, err := url.Parse(k.node.URL)
	if err != nil {
		http.Error(w, err.Error(), http.StatusBadGateway)
		return
	}
	(&httputil.ReverseProxy{Rewrite: func(p *httputil.ProxyRequest) { p.SetURL(to) }}).ServeHTTP(w, r)
}

func (k *keeper) keeps(text string) (txid string, kept bool) {
	raw, err := hex.DecodeString(text)
	var tx wire.MsgTx
	if err != nil || tx.Deserialize(bytes.NewReader(raw)) != nil {
		return "", false
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	if !slices.ContainsFunc(tx.TxOut, func(o *wire.TxOut) bool { return k.script != nil && bytes.Equal(o.PkScript, k.script) }) {
		return "", false
	}
	k.tx = raw
	return tx.TxHash().String(), true
}

func (k *keeper) keepsBack(address string) {
	k.t.Helper()
	a, err := btcutil.DecodeAddress(address, &chaincfg.RegressionNetParams)
	if err != nil {
		k.t.Fatal(err)
	}
	script, err := txscript.PayToAddrScript(a)
	if err != nil {
		k.t.Fatal(err)
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	k.script = script
}

func (k *keeper) kept() []byte {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.tx
}

// releases broadcasts the withheld transaction and returns the Bitcoin node's error.
func (k *keeper) releases(ctx context.Context) error {
	var txid string
	return k.node.Call(ctx, &txid, "sendrawtransaction", hex.EncodeToString(k.kept()))
}

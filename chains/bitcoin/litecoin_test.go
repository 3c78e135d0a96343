package bitcoin

import (
	"bytes"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/btcsuite/btcd/wire"
	"github.com/decred/dcrd/dcrec/secp256k1/v4"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/chains/chaintest"
	"github.com/coffer-network/coffer/chains/internal/probe/probetest"
	"github.com/coffer-network/coffer/internal/ledgerdriver"
	"github.com/coffer-network/coffer/internal/series"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
)

const (
	withoutMWEB     = "-rpcserialversion=1"
	withReplacement = "-mempoolreplacement=1"
)

// litecoind has a wallet, because nothing else can build the transactions that enter and leave MWEB.
var litecoind = backend{
	name: "litecoind",
	binary: func(*testing.T) (string, string) {
		path, err := exec.LookPath("litecoind")
		if err != nil {
			return "", "it is not on the PATH; Debian's package is litecoind"
		}
		return path, ""
	},
	flags: func(t *testing.T, _, dir, listen, _ string) []string {
		host, port, err := net.SplitHostPort(listen)
		if err != nil {
			t.Fatal(err)
		}
		return []string{
			"-regtest", "-datadir=" + dir, "-conf=/dev/null", "-rpcuser=u", "-rpcpassword=p", "-rpcbind=" + host,
			"-rpcallowip=" + host, "-rpcport=" + port, "-listen=0", "-connect=0", "-dnsseed=0", "-printtoconsole=0",
			"-keypool=1", "-fallbackfee=0.0001",
		}
	},
	mine: func(n int, miner string) (string, []any) { return "generatetoaddress", []any{n, miner} },
	stop: os.Kill, // After an interrupt, it waits 30 seconds for idle connections.
}

// result calls the chain node, and fails the test on an error.
func result[T any](t *testing.T, w *regtest, method string, params ...any) (out T) {
	t.Helper()
	if err := w.rpc.call(t.Context(), &out, method, params...); err != nil {
		t.Fatal(err)
	}
	return out
}

// startLitecoin returns a chain on which MWEB is active, and whose node's wallet has coins only inside MWEB.
// restart runs the node again with other flags.
func startLitecoin(t *testing.T, flags ...string) (w *regtest, restart func(flags ...string)) {
	t.Helper()
	w = &regtest{backend: litecoind, network: address.LitecoinRegtest, key: secp256k1.PrivKeyFromBytes([]byte("the faucet of the adapter tests."))}
	w.param, _ = ledgerdriver.Litecoin()
	dir := t.TempDir()
	var stop func()
	restart = func(flags ...string) {
		if stop != nil {
			result[json.RawMessage](t, w, "gettxoutsetinfo") // It writes the chain's state to disk.
			stop()
		}
		w.url, stop = litecoind.startIn(t, dir, "", flags...)
		w.rpc = clientOf(t, w.url, "u", "p")
	}
	restart(flags...)
	w.fillFaucet(t)

	// The first block with MWEB must have a peg-in.
	const firstWithMWEB = 432
	w.Mine(t, firstWithMWEB-2-result[int](t, w, "getblockcount"))
	result[json.RawMessage](t, w, "createwallet", "mweb")
	w.deposit(t, result[string](t, w, "getnewaddress", "", "bech32"))
	w.Mine(t, 1)
	result[string](t, w, "sendtoaddress", result[string](t, w, "getnewaddress", "", "mweb"), 0.008)
	w.Mine(t, 2)
	if tip := result[map[string]any](t, w, "getblock", result[string](t, w, "getbestblockhash")); tip["mweb"] == nil {
		t.Fatalf("MWEB is not active: %v", tip)
	}
	return w, restart
}

// reorgByInvalidation is Reorg for blocks that only the node can build. The new branch stays empty because the
// mempool's transactions have no priority meanwhile.
func (w *regtest) reorgByInvalidation(t *testing.T, depth int) {
	t.Helper()
	for range depth { // One call returns the transactions of only ten blocks to the mempool.
		result[*string](t, w, "invalidateblock", result[string](t, w, "getbestblockhash"))
	}
	waiting := result[[]string](t, w, "getrawmempool")
	prioritize := func(delta int64) {
		for _, id := range waiting {
			result[bool](t, w, "prioritisetransaction", id, 0, delta)
		}
	}
	prioritize(-1e10)
	_, miner := w.party(t) // The same miner would repeat the invalidated blocks.
	result[[]string](t, w, "generatetoaddress", depth+1, miner)
	prioritize(1e10)
}

// TestLitecoin has the cases in which Litecoin differs from Bitcoin.
func TestLitecoin(t *testing.T) {
	w, restart := startLitecoin(t, withoutMWEB)
	t.Run("PegOutMinedAgain", w.testPegOutMinedAgain)
	w.leaveHistory(t)
	t.Run("Taproot", w.testTaproot)
	t.Run("Doctor", w.testLitecoinDoctor)
	t.Run("FalseWork", w.testFalseWork)
	t.Run("ReplacementRefused", func(t *testing.T) { w.testReplacements(t, false) })
	restart(withoutMWEB, withReplacement)
	t.Run("ReplacementAccepted", func(t *testing.T) { w.testReplacements(t, true) })
	restart()
	t.Run("DefaultSerialization", w.testDefaultSerialization)
}

// TestLitecoinContract has the cases that hold on every UTXO chain.
func TestLitecoinContract(t *testing.T) {
	series.LongTest(t, "mines a thousand blocks with litecoind")
	w, _ := startLitecoin(t, withoutMWEB, withReplacement)
	w.leaveHistory(t)
	t.Run("BroadcastErrors", w.testBroadcast)
	t.Run("Descendants", w.testFault57)
	t.Run("DoubleSpentGrandparent", func(t *testing.T) { w.testDoubleSpend(t, 2) })
	t.Run("LateStart", func(t *testing.T) { testLateStart(t, w) })
	t.Run("KeptSpends", func(t *testing.T) { chaintest.KeptSpends(t, w) })
	w.param.Start = result[uint64](t, w, "getblockcount")
	chaintest.Run(t, w)
}

// leaveHistory makes the following tests faster. They skip the blocks so far, need no wallet, and have the
// finality depth of a test network.
func (w *regtest) leaveHistory(t *testing.T) {
	t.Helper()
	result[*json.RawMessage](t, w, "unloadwallet", "mweb")
	w.param.Start, w.param.Final = result[uint64](t, w, "getblockcount"), 6
}

// recent returns an adapter that begins at the best block.
func (w *regtest) recent(t *testing.T) *Chain {
	t.Helper()
	c := w.chain(t)
	c.param.Start = result[uint64](t, w, "getblockcount")
	return c
}

// A peg-out is an output of the transaction that links a block to its extension block, so another block gives it
// another outpoint. Only the one that stays may reach the depth at which the ledger credits it.
func (w *regtest) testPegOutMinedAgain(t *testing.T) {
	const reorganized, sats = 13, 200_000
	key, to := w.party(t)
	c, v := w.recent(t), chains.View{Watched: chains.Watch(map[string]uint64{to: 0})}
	c.param.Start -= 2 // The follower also reads the activation of MWEB and a peg-in.
	var cur chains.Cursor
	final := map[string]bool{}
	follow := func(blocks int) (o chains.Observations) {
		for range blocks {
			w.Mine(t, 1)
			o, cur = caughtUp(t, c, v, cur)
			for _, in := range o.Inflows {
				if in.Depth >= w.param.Final {
					final[in.Fact.ID] = true
				}
			}
			if o.Forked || len(o.Spends) > 0 || len(o.Inflows) > 1 {
				t.Fatalf("forked: %t, spends %+v, inflows %+v", o.Forked, o.Spends, o.Inflows)
			}
		}
		return o
	}
	result[string](t, w, "sendtoaddress", to, sats/1e8)
	before := follow(reorganized).Inflows
	if len(before) != 1 || before[0].Depth != reorganized {
		t.Fatalf("before the reorganization: %+v", before)
	}
	w.Reorg(t, reorganized)
	// An extension block does not keep its transactions apart, so the wallet must send the peg-out again.
	result[*json.RawMessage](t, w, "unloadwallet", "mweb")
	result[json.RawMessage](t, w, "loadwallet", "mweb")
	after := follow(int(w.param.Final) + reorganized).Inflows
	if len(after) != 1 || after[0].Fact.ID == before[0].Fact.ID || after[0].Fact.Amount != fixed.New(sats) {
		t.Fatalf("the peg-out was %+v, and is %+v", before, after)
	}
	coin := after[0].Fact
	if len(final) != 1 || !final[coin.ID] || !strings.HasPrefix(coin.ID, "ltc:") || coin.Asset != ledger.Litecoin {
		t.Errorf("final were %v, want only %+v", final, coin)
	}
	held, err := c.Custody(t.Context(), v, cur, chains.Ask{
		Asset: ledger.Litecoin, Height: coin.Height + w.param.Final, Ours: func(name string) bool { return name == coin.ID || name == before[0].Fact.ID },
	})
	if err != nil || held.Amount != coin.Amount {
		t.Errorf("custody is %s, %v", held.Amount, err)
	}
	_, raw := chaintest.Signed(t, c, ledger.Attempt{Bitcoin: &ledger.BitcoinTx{
		Inputs:  []ledger.BitcoinIn{{Outpoint: coin.ID, Sats: sats, Pub: key.PubKey().SerializeCompressed()}},
		Outputs: []ledger.BitcoinOut{{Address: to, Sats: sats - faucetFee}}, Fee: faucetFee,
	}}, key)
	if err := c.Broadcast(t.Context(), raw.Bytes); err != nil {
		t.Errorf("spend the final peg-out: %v", err)
	}
	w.Mine(t, 1)
}

// A refused replacement is only too cheap, which raises no alert, and either way one attempt settles the batch.
func (w *regtest) testReplacements(t *testing.T, accepted bool) {
	for _, cancel := range []bool{false, true} {
		b, c := w.Batch(t), w.recent(t)
		second := b.Anchor.Attempts[1].Bitcoin
		second.Outputs[1].Sats -= 9 * second.Fee
		second.Fee *= 10
		outcome := ledger.OutcomePaid
		if cancel {
			second.Outputs[1].Sats += second.Outputs[0].Sats
			second.Outputs = second.Outputs[1:]
		}
		_, payment := chaintest.Signed(t, c, b.Anchor.Attempts[0], b.Key)
		_, replacement := chaintest.Signed(t, c, b.Anchor.Attempts[1], b.Key)
		if err := c.Broadcast(t.Context(), payment.Bytes); err != nil {
			t.Fatal(err)
		}
		winner, loser := payment, replacement
		if accepted {
			if winner, loser = replacement, payment; cancel {
				outcome = ledger.OutcomeSelf
			}
		}
		if err := c.Broadcast(t.Context(), winner.Bytes); err != nil {
			t.Fatalf("cancel %t: %v", cancel, err)
		}
		if err := c.Broadcast(t.Context(), loser.Bytes); !errors.Is(err, chains.ErrTooCheap) {
			t.Errorf("cancel %t: the other attempt gives %v", cancel, err)
		}
		w.Finalize(t)
		o, _ := caughtUp(t, c, chains.View{Watched: chains.Watch(b.Addresses), Anchors: []chains.Anchor{b.Anchor}}, nil)
		if len(o.Spends) != 1 {
			t.Fatalf("cancel %t: spends %+v", cancel, o.Spends)
		}
		if s := o.Spends[0]; s.Anchor != b.Anchor.Name || s.TxID != winner.TxID || s.Outcome != outcome || s.Foreign || !s.Final {
			t.Errorf("cancel %t: the spend is %+v, want %s with outcome %v", cancel, s, winner.TxID, outcome)
		}
		if err := c.Broadcast(t.Context(), loser.Bytes); !errors.Is(err, chains.ErrAnchorSpent) {
			t.Errorf("cancel %t: after the settlement, the other attempt gives %v", cancel, err)
		}
	}
}

// throughProxy returns a function that makes adapters whose requests pass the proxy.
func (w *regtest) throughProxy(t *testing.T) (*probetest.Proxy, func() *Chain) {
	proxy, proxied := probetest.StartProxy(t, w.url), *w
	proxied.url = proxy.URL
	return proxy, func() *Chain { return proxied.chain(t) }
}

// answer makes the proxy return a result for each request that contains one of the keys.
func answer(proxy *probetest.Proxy, results map[string]any) {
	proxy.Intercept(func(w http.ResponseWriter, body string) bool {
		for key, result := range results {
			if strings.Contains(body, key) {
				return json.NewEncoder(w).Encode(map[string]any{"result": result}) == nil
			}
		}
		return false
	})
}

func (w *regtest) testLitecoinDoctor(t *testing.T) {
	proxy, open := w.throughProxy(t)
	diagnose := func() []chains.Finding { return open().Diagnose(t.Context(), nil, time.Now()) }
	probetest.Healthy(t, diagnose())
	probetest.ReportsEachMissingMethod(t, proxy, diagnose, "getmempoolentry", "getrawmempool", "gettxspendingprevout")
	probetest.Expect(t, open().Diagnose(t.Context(), nil, time.Now().Add(time.Hour)), "sync", chains.Warning, "may lag")

	asMain := func() []chains.Finding {
		c := open()
		c.params.minVersion = networks[address.Litecoin].minVersion
		return c.Diagnose(t.Context(), nil, time.Now())
	}
	answer(proxy, map[string]any{"getnetworkinfo": map[string]int{"version": 210507}})
	if f := probetest.Expect(t, asMain(), "version", chains.Failed, "Litecoin Core 0.21.5.7"); !strings.Contains(f.Advice, "0.21.5.8") {
		t.Errorf("the advice is %q", f.Advice)
	}
	answer(proxy, map[string]any{"getnetworkinfo": map[string]int{"version": 210508}})
	probetest.Expect(t, asMain(), "version", chains.Passed, "0.21.5.8")
	answer(proxy, map[string]any{"getnetworkinfo": map[string]int{"version": 240001}})
	probetest.Expect(t, asMain(), "version", chains.Passed, "Litecoin Core 24.0.1")
}

// The forged block has a deposit, and would pass if its work were judged as on Bitcoin.
func (w *regtest) testFalseWork(t *testing.T) {
	deposit := w.Deposit(t)
	v := chains.View{Watched: chains.Watch(map[string]uint64{deposit.Address: 0})}
	proxy, open := w.throughProxy(t)
	_, cur := caughtUp(t, open(), v, nil)
	w.Mine(t, 1)
	height := result[uint64](t, w, "getblockcount")
	forged := w.block(t, height).MsgBlock()
	for networks[w.network].checkWork(&forged.Header) == nil || networks[address.Regtest].checkWork(&forged.Header) != nil {
		forged.Header.Nonce++
	}
	var raw bytes.Buffer
	if err := forged.Serialize(&raw); err != nil {
		t.Fatal(err)
	}
	hash := forged.BlockHash().String()
	answer(proxy, map[string]any{fmt.Sprintf("[%d]", height): hash, hash: hex.EncodeToString(raw.Bytes())})
	refused(t, "false work", open(), v, cur, errWork)
	probetest.Expect(t, open().Diagnose(t.Context(), nil, time.Now()), "blocks", chains.Failed, "proof of work")
}

func (w *regtest) testDefaultSerialization(t *testing.T) {
	v := chains.View{Watched: chains.Watch(map[string]uint64{w.Deposit(t).Address: 0})}
	w.Mine(t, 1)
	refused(t, "default serialization", w.recent(t), v, nil, errMWEB)
	if f := probetest.Expect(t, w.chain(t).Diagnose(t.Context(), nil, time.Now()), "blocks", chains.Failed, "MWEB"); !strings.Contains(f.Advice, withoutMWEB) {
		t.Errorf("the advice is %q", f.Advice)
	}
}

// The genesis blocks have real work, which no other function of their headers would reveal.
func TestLitecoinGenesisBlocks(t *testing.T) {
	root := *mustHash("97ddfbbae6be97fd6cdf3e7ca13232a3afff2353e29badfab7f73011edd4ced9")
	for name, h := range map[string]wire.BlockHeader{
		address.Litecoin:        {Timestamp: time.Unix(1317972665, 0), Nonce: 2084524493},
		address.LitecoinTestnet: {Timestamp: time.Unix(1486949366, 0), Nonce: 293345},
	} {
		h.Version, h.MerkleRoot, h.Bits = 1, root, 0x1e0ffff0
		n := networks[name]
		if err := n.checkWork(&h); err != nil || h.BlockHash() != *n.GenesisHash {
			t.Errorf("%s: block %s, %v", name, h.BlockHash(), err)
		}
		if h.Nonce++; !errors.Is(n.checkWork(&h), errWork) {
			t.Errorf("%s: another nonce passes", name)
		}
		if h.Bits = 0x2100ffff; !errors.Is(n.checkWork(&h), errWork) {
			t.Errorf("%s: a target above the limit passes", name)
		}
	}
}

func TestEveryUTXONetworkHasRules(t *testing.T) {
	for _, chain := range address.Chains() {
		if chain.UTXO == nil {
			continue
		}
		for _, name := range chain.UTXO.Networks() {
			caip2, _ := address.UTXOCAIP2(name)
			if n, ok := networks[name]; !ok || address.NamespaceBitcoin+":"+n.GenesisHash.String()[:32] != caip2 {
				t.Errorf("%s has no row with the genesis block of %s", name, caip2)
			}
		}
	}
	if _, err := New(Config{Chain: ledger.ChainParam{Name: ledger.Bitcoin, CAIP2: ledgerdriver.LitecoinCAIP2}}); err == nil {
		t.Error("a network of Litecoin was opened as Bitcoin")
	}
}

// Each chain builds only with its own coins, and up to its own supply.
func TestCoinsStayOnTheirChain(t *testing.T) {
	param, _ := ledgerdriver.Litecoin()
	litecoin, err := New(Config{Chain: param})
	if err != nil {
		t.Fatal(err)
	}
	bitcoin := offline(t)
	pub := secp256k1.PrivKeyFromBytes([]byte{1}).PubKey().SerializeCompressed()
	outpoint := strings.Repeat("ab", 32) + ":1"
	for _, x := range []struct {
		chain  *Chain
		prefix string
		sats   uint64
		valid  bool
	}{
		{litecoin, "ltc:", 84e14, true}, {litecoin, "ltc:", 84e14 + 1, false}, {litecoin, "", 1e8, false},
		{litecoin, "ltc:ltc:", 1e8, false}, {bitcoin, "", 21e14, true}, {bitcoin, "", 21e14 + 1, false},
		{bitcoin, "ltc:", 1e8, false}, {bitcoin, "btc:", 1e8, false},
	} {
		to, _ := address.P2WPKH(x.chain.network, pub)
		p := &ledger.BitcoinTx{
			Inputs:  []ledger.BitcoinIn{{Outpoint: x.prefix + outpoint, Sats: x.sats, Pub: pub}},
			Outputs: []ledger.BitcoinOut{{Address: to, Sats: x.sats - 1}}, Fee: 1,
		}
		u, err := x.chain.Build(ledger.Attempt{Bitcoin: p})
		if (err == nil) != x.valid {
			t.Errorf("%d with the prefix %q on %s: %v", x.sats, x.prefix, x.chain.name, err)
		} else if err == nil {
			spends, pays, err := x.chain.Reads(u)
			if err != nil || u.TxID != p.TxID() || !slices.Equal(spends, []string{x.prefix + outpoint}) || pays[0].Asset != x.chain.name {
				t.Errorf("%s: %s spends %v and pays %v, %v", x.chain.name, u.TxID, spends, pays, err)
			}
		}
	}
}

func TestAmountsAreExact(t *testing.T) {
	const invalid = -1
	for text, want := range map[json.Number]int64{
		"83999999.99999999": 84e14 - 1, "67108864.00000001": 6710886400000001, "0.00005460": 5460, "1e-08": 1, "0": 0,
		"0.30000000000000004": 3e7, "0.29999999999999993": 3e7, "1e-600000000": 0,
		"": invalid, "-1": invalid, "1e11": invalid, "1e600000000": invalid,
	} {
		if got, err := amount(text); (err != nil) != (want == invalid) || err == nil && int64(got) != want {
			t.Errorf("%q is %d, %v", text, got, err)
		}
	}
}

package solana

import (
	"context"
	"crypto/ed25519"
	"crypto/sha512"
	"fmt"
	"os"
	"sync/atomic"
	"testing"

	"filippo.io/edwards25519"
	"github.com/gagliardetto/solana-go"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/fixed"
	node "github.com/coffer-network/coffer/testnet/solana"
)

// url is the address of a node that runs Solana's real programs and mines only on request. If there is
// none, missing reports why. All tests share the node, each with its own keys.
var url, missing string

func TestMain(m *testing.M) {
	at, stop, err := node.Start(context.Background(), "--slot", "0")
	if err != nil {
		missing = err.Error()
		os.Exit(m.Run())
	}
	url = at
	code := m.Run()
	stop()
	os.Exit(code)
}

// world is the chain as one test sees it.
type world struct {
	t     *testing.T
	chain *Chain
	cfg   Config
	hot   ed25519.PrivateKey
	next  uint64 // the last payout number used
}

var worlds atomic.Uint64

// open gives a test a vault with 100 SOL and 1,000 USDC.
func open(t *testing.T) *world {
	t.Helper()
	if missing != "" {
		if os.Getenv("CI") != "" {
			t.Fatal(missing)
		}
		t.Skip(missing)
	}
	w := &world{t: t, cfg: config, hot: keyOf(fmt.Sprint("hot ", worlds.Add(1)))}
	w.cfg.URL = url
	w.chain = w.adapter()
	var mint string
	w.ask(&mint, "faucet_mint")
	w.cfg.Assets = []ledger.AssetParam{config.Assets[0], {ID: "usdc.sol", Chain: ledger.Solana, Decimals: 6, Token: mint}}
	w.chain = w.adapter()
	w.give(signerOf(w.hot).Address, 100_000_000_000)
	w.giveToken(signerOf(w.hot).Address, 1_000_000_000)
	w.mine(1)
	return w
}

// adapter returns a new adapter, as after a restart.
func (w *world) adapter() *Chain {
	w.t.Helper()
	c, err := New(w.cfg)
	if err != nil {
		w.t.Fatal(err)
	}
	return c
}

func (w *world) ask(out any, method string, params ...any) {
	w.t.Helper()
	if err := w.chain.node.call(w.t.Context(), out, method, params...); err != nil {
		w.t.Fatal(err)
	}
}

func (w *world) mine(blocks int) (height uint64) {
	w.t.Helper()
	w.ask(&height, "clock_advance", blocks)
	return height
}

func (w *world) give(to string, lamports uint64) (txid string) {
	w.t.Helper()
	w.ask(&txid, "requestAirdrop", to, lamports)
	return txid
}

func (w *world) giveToken(to string, units uint64) (txid string) {
	w.t.Helper()
	w.ask(&txid, "faucet_token", to, units)
	return txid
}

func (w *world) mint() string { return w.cfg.Assets[1].Token }

// has returns an account's lamports, as the node reports them without the adapter.
func (w *world) has(a string) (lamports uint64) {
	w.t.Helper()
	var answer inContext[uint64]
	w.ask(&answer, "getBalance", a)
	return answer.Value
}

// attempt plans a payment from the vault with the newest blockhash and the next number.
func (w *world) attempt(to string, lamports uint64) *ledger.NumberedTx {
	w.t.Helper()
	w.next++
	return w.again(&ledger.NumberedTx{
		Payer: signerOf(w.hot), Number: w.next, Owner: signerOf(w.hot), To: to, Amount: fixed.New(lamports), Decimals: 9, Tip: 655_320, Units: 80_000, Price: 1_000,
	})
}

// again returns the next attempt of the same payment.
func (w *world) again(p *ledger.NumberedTx) *ledger.NumberedTx {
	w.t.Helper()
	next := *p
	var newest inContext[struct {
		Blockhash string
	}]
	w.ask(&newest, "getLatestBlockhash")
	next.Block = newest.Value.Blockhash
	w.ask(&next.Height, "getBlockHeight")
	next.Price++
	return &next
}

func (w *world) sign(p *ledger.NumberedTx, keys ...ed25519.PrivateKey) chains.Raw {
	w.t.Helper()
	u := build(w.t, w.chain, p)
	var sigs []chains.Signature
	for i, in := range u.Inputs {
		sigs = append(sigs, signWith(append([]ed25519.PrivateKey{w.hot}, keys...)[i], in.Message, byte(len(sigs))))
	}
	raw, err := w.chain.Finish(u, sigs)
	if err != nil {
		w.t.Fatal(err)
	}
	return raw
}

// signWith returns a different signature for each nonce, as signing sessions do.
func signWith(key ed25519.PrivateKey, message []byte, nonce byte) chains.Signature {
	scalar := func(parts ...[]byte) *edwards25519.Scalar {
		h := sha512.New()
		for _, p := range parts {
			h.Write(p)
		}
		s, _ := edwards25519.NewScalar().SetUniformBytes(h.Sum(nil))
		return s
	}
	seed := sha512.Sum512(key.Seed())
	secret, _ := edwards25519.NewScalar().SetBytesWithClamping(seed[:32])
	r := scalar([]byte{nonce}, seed[32:], message)
	point := new(edwards25519.Point).ScalarBaseMult(r).Bytes()
	s := edwards25519.NewScalar().MultiplyAdd(scalar(point, key[32:], message), secret, r)
	return chains.Signature{R: [32]byte(point), S: [32]byte(s.Bytes())}
}

// send submits a transaction without preflight, as if a node with another view of the chain had accepted it.
func (w *world) send(raw chains.Raw) {
	w.t.Helper()
	var id string
	w.ask(&id, "sendTransaction", base64Of(raw.Bytes), map[string]any{"encoding": "base64", "skipPreflight": true})
}

func (w *world) broadcast(raw chains.Raw) {
	w.t.Helper()
	if err := w.chain.Broadcast(w.t.Context(), raw.Bytes); err != nil {
		w.t.Fatal(err)
	}
}

func anchorOf(batch uint64, p *ledger.NumberedTx) chains.Anchor {
	return chains.Anchor{
		Name: ledger.NumberedAnchor(p.Payer.Address, p.Number), Batch: batch,
		Attempts: []ledger.Attempt{{K: 3, Numbered: p}},
	}
}

// watch runs one step of a follower, from a cursor if one is given.
func (w *world) watch(v chains.View, cur *chains.Cursor) chains.Observations {
	w.t.Helper()
	if cur == nil {
		cur = new(chains.Cursor)
	}
	o, next, err := w.adapter().Watch(w.t.Context(), v, *cur)
	if err != nil {
		w.t.Fatal(err)
	}
	*cur = next
	return o
}

// outcome returns what a new follower reports about one payment.
func (w *world) outcome(p *ledger.NumberedTx) chains.SeenSpend {
	w.t.Helper()
	o := w.watch(chains.View{Anchors: []chains.Anchor{anchorOf(7, p)}}, nil)
	if len(o.Spends) == 0 {
		return chains.SeenSpend{}
	}
	return o.Spends[0]
}

func (w *world) markerOf(p *ledger.NumberedTx) string {
	marker, err := markerOf(solana.MustPublicKeyFromBase58(p.Payer.Address), fmt.Sprint(p.Number))
	if err != nil {
		w.t.Fatal(err)
	}
	return marker.String()
}

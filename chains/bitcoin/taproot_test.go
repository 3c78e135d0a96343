package bitcoin

import (
	"testing"

	"github.com/btcsuite/btcd/wire"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/chains/chaintest"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
)

// testTaproot checks that a real node accepts a transaction that spends P2TR and P2WPKH coins together, and
// that followers report it as unplanned. One follower sees it arrive. The other reads the blocks again, and
// meets the spend before the coins.
func (w *regtest) testTaproot(t *testing.T) {
	key, plain := w.party(t)
	pub := key.PubKey().SerializeCompressed()
	script, err := address.TaprootScript(pub)
	if err != nil {
		t.Fatal(err)
	}
	taproot, err := address.AddressOf(w.network, script)
	if err != nil {
		t.Fatal(err)
	}
	ours := map[string]bool{w.deposit(t, taproot).ID: true, w.deposit(t, plain).ID: true}
	w.Mine(t, 1)
	v := chains.View{
		Watched: chains.Watch(map[string]uint64{taproot: 0, plain: 0}), Vaults: []string{taproot, plain},
		Coin: func(coin string) bool { return ours[coin] },
	}
	c := w.chain(t)
	o, early := caughtUp(t, c, v, nil)
	if len(o.Inflows) != 2 || len(o.Spends) != 0 {
		t.Fatalf("inflows %+v, spends %+v", o.Inflows, o.Spends)
	}
	held := func(cur chains.Cursor, height uint64) chains.Held {
		t.Helper()
		h, err := c.Custody(t.Context(), v, cur, chains.Ask{Asset: w.param.Name, Height: height, Ours: func(coin string) bool { return ours[coin] }})
		if err != nil {
			t.Fatal(err)
		}
		return h
	}
	const coin = faucetCoin - faucetFee
	deposited := o.Head.Height
	if got := held(early, deposited).Amount; got != fixed.New(2*coin) {
		t.Errorf("custody of %s, want two coins of %d", got, coin)
	}
	strangers := v
	strangers.Coin = nil
	if h, err := c.Custody(t.Context(), strangers, early, chains.Ask{Asset: w.param.Name, Height: deposited, Ours: func(string) bool { return false }}); err != nil || h.Strangers != fixed.New(2*coin) {
		t.Errorf("strangers' coins at our addresses: %+v, %v", h, err)
	}

	// A holder of the key spends both coins.
	p := &ledger.BitcoinTx{Fee: 2_000, LockTime: 1, Outputs: []ledger.BitcoinOut{{Address: w.address(t, w.key), Sats: 2*coin - 2_000}}}
	for _, in := range o.Inflows {
		p.Inputs = append(p.Inputs, ledger.BitcoinIn{Outpoint: in.Fact.ID, Sats: coin, Pub: pub, Taproot: in.Fact.Address == taproot})
	}
	_, raw := chaintest.Signed(t, c, ledger.Attempt{Bitcoin: p}, key)
	if err := c.Broadcast(t.Context(), raw.Bytes); err != nil {
		t.Fatal(err)
	}
	w.Mine(t, 3)

	alarmed := func(who string, o chains.Observations, cur chains.Cursor) {
		t.Helper()
		foreign := map[string]bool{}
		for _, s := range o.Spends {
			foreign[s.Anchor] = s.Foreign && s.TxID == raw.TxID
		}
		for id := range ours {
			if !foreign[id] {
				t.Errorf("%s does not see that %s was spent: %+v", who, id, o.Spends)
			}
		}
		if got := held(cur, o.Head.Height).Amount; !got.IsZero() {
			t.Errorf("%s takes %s for ours still", who, got)
		}
		if got := held(cur, deposited).Amount; got != fixed.New(2*coin) {
			t.Errorf("%s says %s of the time before", who, got)
		}
	}
	seen, cur := caughtUp(t, c, v, early)
	alarmed("who saw it come", seen, cur)

	// This follower learns of the addresses only after the deposits and the spend.
	late := v
	late.Watched = chains.Watch(nil)
	c = w.chain(t)
	_, cur = caughtUp(t, c, late, nil)
	seen, cur = caughtUp(t, c, v, cur)
	alarmed("who came late", seen, cur)
}

// Somebody else's P2TR output may begin with the same bytes as the cluster's.
func TestTaprootThatBeginsLikeOurs(t *testing.T) {
	c := offline(t)
	key, _ := plan(t)
	script, err := address.TaprootScript(key.PubKey().SerializeCompressed())
	if err != nil {
		t.Fatal(err)
	}
	ours, err := address.AddressOf(address.Regtest, script)
	if err != nil {
		t.Fatal(err)
	}
	c.ours.update(c.network, chains.Watch(map[string]uint64{ours: 0}))
	h, native, ok := program(script)
	if !ok || !native || !c.ours.has(h) || string(c.ours.scriptOf(h)) != string(script) {
		t.Fatalf("%s is not known by its script", ours)
	}
	other := append([]byte{}, script...)
	other[len(other)-1] ^= 1
	if o, _, _ := program(other); o != h {
		t.Error("the two begin alike")
	}
	if _, s := spender(&wire.TxIn{Witness: wire.TxWitness{make([]byte, 64)}}); s {
		t.Error("a signature alone shows whose it is")
	}
}

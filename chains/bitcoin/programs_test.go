package bitcoin

import (
	"bytes"
	"math/rand/v2"
	"net/http/httptest"
	"testing"

	"github.com/btcsuite/btcd/btcutil"
	"github.com/btcsuite/btcd/wire"
	"github.com/decred/dcrd/dcrec/secp256k1/v4"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
)

// The short way from an address to its key hash is the long way's.
func TestProgramOf(t *testing.T) {
	r := rand.NewChaCha8([32]byte{7})
	for _, network := range []string{address.Mainnet, address.Testnet, address.Regtest} {
		for i := range 400 {
			script := append([]byte{0, 20}, make([]byte, 20)...)
			if i%2 == 1 {
				script = append([]byte{0x51, 32}, make([]byte, 32)...)
			}
			_, _ = r.Read(script[2:])
			addr, err := address.AddressOf(network, script)
			if err != nil {
				t.Fatal(err)
			}
			if got := programOf(network, addr); !bytes.Equal(got, script[2:]) {
				t.Fatalf("%s: %x, want %x", addr, got, script[2:])
			}
		}
	}
	for _, addr := range []string{
		"", "1", "bc1", "1BoatSLRHtKNngkdXEeobR76b53LETtpyT", "3P14159f73E4gFr7JterCCQh9QjiTjiZrG", "not one",
		"bc1qrp33g0q5c5txsp9arysrx4k6zdkfs4nce4xj0gdcccefvpysxf3qccfmv3",         // P2WSH
		"bc1qw508d6qejxtdg4y5r3zarvaryvbxxpcs", "bc1qw508d6qejxtdg4y5r3zarvary!", // not long enough, not its alphabet
	} {
		if got := programOf(address.Mainnet, addr); len(got) > 0 {
			t.Errorf("%q is %x", addr, got)
		}
	}
}

// Followers learn what was registered since, forget nothing when a ledger is
// behind, and begin anew for another ledger.
func TestPrograms(t *testing.T) {
	addr := func(i byte) (string, head) {
		hash := head{i}
		a, err := address.AddressOf(address.Regtest, append([]byte{0, 20}, hash[:]...))
		if err != nil {
			t.Fatal(err)
		}
		return a, hash
	}
	var p programs
	list, behind, other := chains.Watch(nil), chains.Watch(nil), chains.Watch(nil)
	want := func(step string, w *chains.WatchList, has ...byte) {
		t.Helper()
		p.update(address.Regtest, w)
		for i := range byte(6) {
			_, hash := addr(i)
			if got := p.has(hash); got != bytes.Contains(has, []byte{i}) {
				t.Errorf("%s: address %d: %t", step, i, got)
			}
		}
	}
	a0, _ := addr(0)
	a1, _ := addr(1)
	a2, _ := addr(2)
	list.Add("0xnot-of-this-chain", 0)
	list.Add(a0, 0)
	behind.Add("0xnot-of-this-chain", 0)
	want("first", list, 0)
	list.Add(a1, 5)
	list.Add("0xneither", 0)
	want("more", list, 0, 1)
	want("behind", behind, 0, 1)
	list.Remove(a1) // the view is asked about each hit
	list.Add(a2, 5)
	want("removed", list, 0, 1, 2)
	for i := range byte(6) {
		a, _ := addr(5 - i)
		other.Add(a, 0)
	}
	want("another ledger", other, 0, 1, 2, 3, 4, 5)
}

// A spend of ours is known by the key it shows, in the one form ours have.
func TestProgramsSpends(t *testing.T) {
	key := secp256k1.PrivKeyFromBytes([]byte("the key of a coin that is ours  ."))
	pub := key.PubKey().SerializeCompressed()
	addr, err := address.P2WPKH(address.Regtest, pub)
	if err != nil {
		t.Fatal(err)
	}
	var p programs
	p.update(address.Regtest, chains.Watch(map[string]uint64{addr: 0}))
	if p.has(head(btcutil.Hash160(pub))) != true {
		t.Fatal("not entered")
	}
	sig := make([]byte, 71)
	for _, in := range []struct {
		in   wire.TxIn
		want bool
	}{
		{wire.TxIn{Witness: wire.TxWitness{sig, pub}}, true},
		{wire.TxIn{Witness: wire.TxWitness{sig, append([]byte{3}, make([]byte, 32)...)}}, false},
		{wire.TxIn{Witness: wire.TxWitness{sig, pub}, SignatureScript: []byte{1}}, false},
		{wire.TxIn{Witness: wire.TxWitness{pub}}, false},
		{wire.TxIn{}, false},
	} {
		key, shown := spender(&in.in)
		if got := shown && p.has(key); got != in.want {
			t.Errorf("%+v: %t", in.in, got)
		}
	}
}

// A rewind can give Bitcoin a number that another chain had.
func TestDepositToAnUncertifiedNumberThatChangedChains(t *testing.T) {
	script := keyHashScript(head{1})
	addr, err := address.AddressOf(address.Regtest, script)
	if err != nil {
		t.Fatal(err)
	}
	deposit := wire.NewMsgTx(2)
	deposit.AddTxIn(&wire.TxIn{})
	deposit.AddTxOut(wire.NewTxOut(50_000, script))
	srv := httptest.NewServer(&rented{txs: map[int]*wire.MsgTx{before: deposit}})
	t.Cleanup(srv.Close)
	c, err := New(Config{URL: srv.URL, Chain: ledger.ChainParam{Name: "btc", CAIP2: "bip122:0f9188f13cb7b2c71f2a335e3a4fc328", Start: 1}})
	if err != nil {
		t.Fatal(err)
	}
	_, cur := caughtUp(t, c, chains.View{Watched: chains.Watch(map[string]uint64{"0xother": 0}), Uncertified: 1}, nil)
	if o, _ := caughtUp(t, c, chains.View{Watched: chains.Watch(map[string]uint64{addr: 0})}, cur); len(o.Inflows) != 1 {
		t.Errorf("deposits: %+v", o.Inflows)
	}
}

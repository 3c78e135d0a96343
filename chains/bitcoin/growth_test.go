package bitcoin

import (
	"encoding/binary"
	"net/http/httptest"
	"testing"

	"github.com/btcsuite/btcd/btcutil"
	"github.com/btcsuite/btcd/txscript"
	"github.com/btcsuite/btcd/wire"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/chains/internal/follow"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
)

func TestRequestsDoNotGrowWithAccounts(t *testing.T) {
	key := append([]byte{2}, make([]byte, 32)...)
	for name, late := range map[string]struct {
		script    []byte
		witness   wire.TxWitness
		downloads int
	}{
		"P2WPKH": {keyHashScript(head(btcutil.Hash160(key))), wire.TxWitness{{1}, key}, 2},
		"P2TR":   {append([]byte{txscript.OP_1, txscript.OP_DATA_32, 7}, make([]byte, 31)...), wire.TxWitness{{1}}, 3},
	} {
		requests := map[int]int{}
		for _, accounts := range []int{10, 10_000} {
			deposit, spend := wire.NewMsgTx(2), wire.NewMsgTx(2)
			deposit.AddTxIn(&wire.TxIn{})
			deposit.AddTxOut(wire.NewTxOut(50_000, late.script))
			spend.AddTxIn(&wire.TxIn{PreviousOutPoint: wire.OutPoint{Hash: deposit.TxHash()}, Witness: late.witness})
			w := &rented{txs: map[int]*wire.MsgTx{25: deposit, 28: spend}}
			srv := httptest.NewServer(w)
			t.Cleanup(srv.Close)
			cfg := Config{URL: srv.URL, Chain: ledger.ChainParam{Name: "btc", CAIP2: "bip122:0f9188f13cb7b2c71f2a335e3a4fc328", Start: 1, Final: 6}}
			c, err := New(cfg)
			if err != nil {
				t.Fatal(err)
			}
			second, err := New(cfg)
			if err != nil {
				t.Fatal(err)
			}
			second.ShareIndex(c)
			list := chains.Watch(nil)
			register := func(script []byte) {
				addr, err := address.AddressOf(address.Regtest, script)
				if err != nil {
					t.Fatal(err)
				}
				list.Add(addr, uint64(len(w.hashes)))
			}
			signUp := func() {
				var h head
				binary.BigEndian.PutUint64(h[:], list.Registered())
				register(keyHashScript(h))
			}
			for range 2 * accounts {
				signUp()
			}
			v := chains.View{Watched: list}
			_, cur := caughtUp(t, c, v, nil)
			const blocks = 20
			w.requests, w.downloads = 0, 0
			for range blocks {
				w.now += spacing
				signUp()
				c, second = second, c // The endpoints take turns.
				_, cur = caughtUp(t, c, v, cur)
			}
			if requests[accounts] = w.requests; w.downloads != blocks {
				t.Errorf("%d accounts: %d downloads for %d blocks", accounts, w.downloads, blocks)
			}

			register(late.script)
			o, cur := caughtUp(t, c, v, cur)
			if len(o.Inflows) != 1 || w.downloads != blocks+late.downloads {
				t.Errorf("%s: %d downloads found %+v", name, w.downloads-blocks, o.Inflows)
			}
			s, err := follow.Load(cur, c.param.CAIP2, 1)
			if err != nil {
				t.Fatal(err)
			}
			s.Coins.Unspent(o.Head.Height, func(k follow.Coin) { t.Errorf("%s: the spend of %s was missed", name, k.Name()) })
		}
		if requests[10] != requests[10_000] {
			t.Errorf("requests by accounts: %v", requests)
		}
	}
}

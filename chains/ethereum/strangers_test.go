package ethereum

import (
	"bytes"
	"math/big"
	"testing"

	"github.com/ethereum/go-ethereum/common"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/testnet/rpcproxy"
)

func TestReceiptsThatExceedOneResponseAreRead(t *testing.T) {
	w := newWorld(t)
	deposit := w.Deposit(t)
	w.Mine(t, 1)
	proxy := rpcproxy.Start(w.cfg.URL)
	defer proxy.Close()
	proxy.Always("eth_getBlockReceipts", rpcproxy.Error(-32003, "response too large"))
	cfg := w.cfg
	cfg.URL = proxy.URL
	c, err := New(cfg)
	if err != nil {
		t.Fatal(err)
	}
	if o, _ := catchUp(t, c, chains.View{Watched: chains.Watch(map[string]uint64{deposit.Address: 0})}, nil); !hasInflow(o, deposit.ID) {
		t.Errorf("the deposit is not among %+v", o.Inflows)
	}
}

// Ether at many addresses, whether dust or behind open sweeps, does not hide another address's deposit.
func TestCrowdedAddressesHideNoEther(t *testing.T) {
	w := newWorld(t)
	_, honest := w.party(t)
	w.give(t, "", honest, gwei)
	w.Mine(t, 1)
	w.Finalize(t)
	list := chains.Watch(nil)
	for n := range 2 * maxRich {
		list.Add(address.EthereumAddress(common.BigToAddress(big.NewInt(int64(1000+n)))), 0)
	}
	list.Add(honest, 0)
	for _, crowd := range []ledger.NativeWord{ledger.NativeSmall, ledger.NativeLater} {
		v := chains.View{Watched: list, Native: func(a string, _ uint64, wei fixed.Int) (fixed.Int, ledger.NativeWord) {
			if a == honest {
				return wei, ledger.NativeMore
			}
			return fixed.New(1), crowd
		}}
		c := w.chain(t)
		_, cur := catchUp(t, c, v, nil)
		if o, _ := catchUp(t, c, v, cur); len(o.Inflows) != 1 {
			t.Errorf("beside addresses of kind %v: %+v", crowd, o.Inflows)
		}
	}
}
func TestRollupReadsReceiptsThatExceedOneResponse(t *testing.T) {
	f := newFollower(t, address.KindOP, 1)
	f.after(0)
	id := f.deposit(t, testToken, keyAddress(0), 7)
	f.spoil = func(method string, body []byte) []byte {
		if method == "eth_getBlockReceipts" {
			return bytes.Replace(refused(body, "response too large"), []byte("-32000"), []byte("-32003"), 1)
		}
		return body
	}
	if o := f.after(untilSafe); !hasInflow(o, id) || f.calls["eth_getTransactionReceipt"] == 0 {
		t.Errorf("after the calls %v, the deposit is not among %+v", f.calls, o.Inflows)
	}
}

func TestRollupEndsAStuckRescan(t *testing.T) {
	f := newFollower(t, address.KindOP, 1)
	head := f.after(untilSafe).Head.Height
	var err error
	if f.cursor, err = f.chain.Rescan(f.cursor, 0); err != nil {
		t.Fatal(err)
	}
	f.spoil = func(method string, body []byte) []byte {
		if method == "eth_getLogs" {
			return refused(body, "pruned history unavailable")
		}
		return body
	}
	if o, err := f.try(); err != nil || len(o.StuckRescans) != 1 || o.StuckRescans[0].Lowest != head+1 {
		t.Fatalf("%v, stuck: %v, %+v", err, o.Stuck, o.StuckRescans)
	}
	f.view.EndRescans = []string{""}
	if o, err := f.try(); err != nil || o.Stuck != nil || o.Again > 0 {
		t.Errorf("%v, stuck: %v, %d blocks left", err, o.Stuck, o.Again)
	}
}

// The ledger's height moves only through successful steps, so a step must not depend on the state at that height.
func TestAnOldHeightOfEtherFailsNoStep(t *testing.T) {
	for _, code := range []string{"-32000", "-32005"} {
		f := newFollower(t, address.KindOP, 1)
		f.view.Native = func(string, uint64, fixed.Int) (fixed.Int, ledger.NativeWord) { return fixed.New(1), ledger.NativeMore }
		o := f.after(0) // The balances at the follower's own height are now known.
		if len(o.Inflows) != 1 {
			t.Fatalf("%+v", o.Inflows)
		}
		f.view.NativeHeight = o.Tip.Height - 120*minute
		f.spoil = func(method string, body []byte) []byte {
			if method == "eth_call" || method == "eth_getBalance" {
				return bytes.Replace(refused(body, "the block is older than this plan allows"), []byte("-32000"), []byte(code), 1)
			}
			return body
		}
		if o, err := f.try(); err != nil || o.Tip.Height == 0 {
			t.Errorf("code %s: the step reports no height: %v", code, err)
		}
	}
}

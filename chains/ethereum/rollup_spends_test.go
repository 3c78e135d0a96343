package ethereum

import (
	"bytes"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ethereum/go-ethereum/common"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/ledger/address"
)

// Only the verified bytes of a foreign transaction say who sent it. No root covers the field in JSON.
func TestRollupReadsForeignSendersFromBytes(t *testing.T) {
	sender, recipient := common.Address{7}, common.Address{0x42}
	for _, tx := range slices.Concat(foreignTxs(address.KindOP, sender), foreignTxs(address.KindNitro, sender)) {
		verified, raises := transaction{raw: tx.raw}, slices.Contains([]byte{0x7e, 0x65, 0x66, 0x68}, tx.raw[0])
		if verified.mayConsume(sender, 0) != raises || verified.mayConsume(recipient, 0) {
			t.Errorf("type %#x", tx.raw[0])
		}
	}
	f, vault := newFollower(t, address.KindOP, 1), keyAddress(0)
	f.after(0)
	f.events = append(f.events, modelEvent{height: f.latest() + 1, sender: common.HexToAddress(vault)})
	f.spoil = replacing("eth_getBlockByNumber", strings.ToLower(common.Address{0xde}.Hex()), strings.ToLower(vault))
	f.clock = f.clock.Add(vaultsEvery)
	if o, err := f.try(); err != nil || len(o.Spends) > 0 || !errors.Is(o.Stuck, chains.ErrEndpoint) {
		t.Errorf("%v, stuck: %v, spends %+v", err, o.Stuck, o.Spends)
	}
}

// One server behind an endpoint may lack the receipts of a block that is 200 ms old. Only a lasting lack is reported.
func TestRollupIsNotStuckAfterOneLaggingAnswer(t *testing.T) {
	for _, lasting := range []bool{false, true} {
		f := newFollower(t, address.KindOP, 1)
		f.after(0)
		a, _ := f.spend(t, 0, 0, 1)
		f.plan(a)
		f.spoil = func(method string, body []byte) []byte {
			if i := bytes.Index(body, []byte(`"result"`)); method == "eth_getBlockReceipts" {
				return append(body[:i:i], `"result":null}`...)
			}
			return body
		}
		f.clock = f.clock.Add(time.Second)
		if o, err := f.try(); err != nil || o.Stuck != nil || o.Again == 0 {
			t.Errorf("after one answer: %v, stuck: %v, %d left", err, o.Stuck, o.Again)
		}
		pause := surveyEvery
		if !lasting {
			f.spoil, pause = nil, retryEvery
		}
		f.clock = f.clock.Add(pause)
		if o, err := f.try(); err != nil || (o.Stuck != nil) != lasting || (len(o.Spends) == 0) != lasting {
			t.Errorf("lasting %t: %v, stuck: %v, spends %+v", lasting, err, o.Stuck, o.Spends)
		}
	}
}

// One refused probe is no proof that the chain node lacks all older state.
func TestRollupBisectsAgainAfterOneRefusal(t *testing.T) {
	f := newFollower(t, address.KindOP, 1)
	f.after(0)
	a, _ := f.spend(t, 0, 0, 1)
	f.plan(a)
	asked := 0
	f.spoil = func(method string, body []byte) []byte {
		if method == "eth_getTransactionCount" {
			if asked++; asked == 2 {
				return refused(body, "header not found")
			}
		}
		return body
	}
	f.takeCalls()
	f.after(10 * time.Minute)
	if blocks := f.calls["eth_getBlockByNumber"]; blocks > 200 {
		t.Errorf("%d blocks were downloaded for a spend whose state the chain node has", blocks)
	}
}

package ethereum

import (
	"encoding/json"
	"errors"
	"slices"
	"testing"

	"github.com/ethereum/go-ethereum/common"
	"github.com/ethereum/go-ethereum/core/types"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/testnet/rpcproxy"
)

func TestEmptyListOfLogsDoesNotMisleadAnotherEndpoint(t *testing.T) {
	w := newWorld(t)
	_, late := w.party(t)
	w.give(t, w.usdt, late, 5)
	w.Mine(t, 5)
	list := &countedList{WatchList: chains.Watch(nil)}
	list.signUp(0)
	v := chains.View{Watched: list}
	sound := w.chain(t)
	faulty, p := w.behind(t)
	faulty.ShareIndex(sound)
	p.Always("eth_getLogs", rpcproxy.Change(func(json.RawMessage) json.RawMessage { return json.RawMessage("[]") }))
	o, cur := catchUp(t, sound, v, nil)
	_, _, _ = faulty.Watch(t.Context(), v, nil) // The caller discards this step.
	list.Add(late, o.Head.Height)
	if o, _ = catchUp(t, sound, v, cur); len(o.Inflows) != 1 {
		t.Errorf("the sound endpoint, whose steps are the only ones kept, finds %d deposits", len(o.Inflows))
	}
}

func TestCutListWithoutReceiptsIsReported(t *testing.T) {
	w := newWorld(t)
	in := w.Deposit(t)
	w.Mine(t, 150)
	c, p := w.behind(t)
	p.Always("eth_getLogs", rpcproxy.Change(func(result json.RawMessage) json.RawMessage {
		var logs []types.Log
		if err := json.Unmarshal(result, &logs); err != nil || len(logs) == 0 {
			return result
		}
		logs[0].Topics[2] = common.Hash{}
		return marshal(t, slices.Repeat(logs[:1], 1000))
	}))
	p.Always("eth_getBlockReceipts", rpcproxy.Result(nil))
	v := chains.View{Watched: chains.Watch(map[string]uint64{in.Address: 0})}
	o, _, err := c.Watch(t.Context(), v, nil)
	if err == nil && len(o.Inflows) == 0 && o.Stuck == nil {
		t.Errorf("blocks up to %d count as read, and nothing reports the deposit or the cut list", o.Head.Height)
	}
}

// In each case, the endpoint replaces the deposit with as many transfers of strangers as its limit allows.
func TestListThatIsCutAtAnyLengthHidesNoDeposit(t *testing.T) {
	w := newWorld(t)
	in := w.Deposit(t)
	w.Mine(t, 1)
	for _, x := range []struct{ limit, longest int }{{0, 50}, {7, 0}, {256, 256}, {1024, 0}, {1024, 5000}} {
		c, p := w.behind(t)
		c.longest.Store(int64(x.longest))
		p.Always("eth_getLogs", rpcproxy.Change(func(result json.RawMessage) json.RawMessage {
			var logs []types.Log
			if err := json.Unmarshal(result, &logs); err != nil || len(logs) == 0 {
				return result
			}
			logs[0].Topics[2] = common.Hash{}
			return marshal(t, slices.Repeat(logs[:1], x.limit))
		}))
		if !sees(t, c, in) {
			t.Errorf("the deposit is missed at a limit of %d, after a list of %d", x.limit, x.longest)
		}
	}
}

// A chain node without an index of old transactions answers null. That is a missing receipt, not a hard fork.
func TestANullReceiptIsMissing(t *testing.T) {
	w := newWorld(t)
	in := w.Deposit(t)
	w.Mine(t, 1)
	c, p := w.behind(t)
	p.Always("eth_getBlockReceipts", rpcproxy.Error(-32003, "response too large"))
	p.Always("eth_getTransactionReceipt", rpcproxy.Result(nil))
	_, _, err := c.Watch(t.Context(), chains.View{Watched: chains.Watch(map[string]uint64{in.Address: 0})}, nil)
	if !errors.Is(err, errNoReceipt) || errors.Is(err, chains.ErrBlockFormat) {
		t.Errorf("got %v, want a missing receipt", err)
	}
}

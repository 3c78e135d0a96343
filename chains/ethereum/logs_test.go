package ethereum

import (
	"encoding/json"
	"slices"
	"testing"

	"github.com/ethereum/go-ethereum/common"
	"github.com/ethereum/go-ethereum/core/types"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/testnet/rpcproxy"
)

// A late follower begins at least 289 blocks below the finalized one, and a full node keeps 128 states.
func TestFullNodeConfirmsTheFirstStepOfALateFollower(t *testing.T) {
	w := newWorld(t)
	w.Mine(t, 1)
	v := chains.View{First: w.number(t, "latest")}
	w.Mine(t, 200)
	o, _, err := w.chain(t).Watch(t.Context(), v, nil)
	if err != nil || o.Behind <= 128 {
		t.Fatalf("%d blocks behind, %v", o.Behind, err)
	}
	second := w.chain(t)
	atTip, _ := catchUp(t, w.chain(t), v, nil)
	if has, err := second.Confirms(t.Context(), v, atTip); !has {
		t.Fatalf("the newest block is not confirmed: %v", err)
	}
	if has, err := second.Confirms(t.Context(), v, o); !has {
		t.Errorf("the node does not confirm block %d of its own chain, %d below its tip: %v", o.Head.Height, o.Behind, err)
	}
}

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
	if err == nil && len(o.Inflows)+len(o.Ignored) == 0 {
		t.Errorf("blocks up to %d count as read, and nothing reports the deposit or the cut list", o.Head.Height)
	}
}

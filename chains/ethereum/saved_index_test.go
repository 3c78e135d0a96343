package ethereum

import (
	"encoding/json"
	"testing"

	"github.com/ethereum/go-ethereum/common"
	"github.com/ethereum/go-ethereum/core/types"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/testnet/rpcproxy"
)

// An endpoint omits logs. The operator replaces it, and only then is the account registered that one of them pays.
func TestSavedIndexOfAReplacedEndpointHidesNoDeposit(t *testing.T) {
	w := newWorld(t)
	_, late := w.party(t)
	w.give(t, w.usdt, late, 5)
	w.Mine(t, 5)
	list := &countedList{WatchList: chains.Watch(nil)}
	list.signUp(0)
	v := chains.View{Watched: list}
	faulty, p := w.behind(t)
	faulty.longest.Store(50) // It has returned longer lists, so a short one passes for complete.
	p.Always("eth_getLogs", rpcproxy.Change(func(result json.RawMessage) json.RawMessage {
		var logs []types.Log
		if err := json.Unmarshal(result, &logs); err != nil {
			return result
		}
		for i := range logs { // The list has a stranger's transfer, and lacks the deposit.
			logs[i].Topics[len(logs[i].Topics)-1] = common.Hash{}
		}
		return marshal(t, logs)
	}))
	o, cur := catchUp(t, faulty, v, nil)
	saved, err := faulty.BlockIndex().MarshalBinary()
	if err != nil {
		t.Fatal(err)
	}
	restored := w.chain(t)
	_ = restored.BlockIndex().UnmarshalBinary(saved) // The observer continues without an index that is rejected.
	list.Add(late, o.Head.Height)
	for name, c := range map[string]*Chain{"without the saved index": w.chain(t), "with the saved index": restored} {
		if o, _ := catchUp(t, c, v, cur); len(o.Inflows) != 1 {
			t.Errorf("%s, the sound endpoint finds %d deposits, want 1", name, len(o.Inflows))
		}
	}
}

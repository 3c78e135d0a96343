package ethereum

import (
	"slices"
	"testing"

	"github.com/ethereum/go-ethereum/common"
	"github.com/ethereum/go-ethereum/core/types"
	"github.com/ethereum/go-ethereum/rlp"

	"github.com/coffer-network/coffer/internal/alloctest"
	"github.com/coffer-network/coffer/ledger/address"
)

// A transaction of type 0x79 (EIP-8130) has up to 1,024 phases of calls on Base. A phase may be empty, and the
// receipt has a status for each. The follower decodes neither list.
func TestRollupFollowsBlocksWithManyCallPhases(t *testing.T) {
	for _, field := range []string{"calls", "phaseStatuses"} {
		t.Run(field, func(t *testing.T) {
			f := newFollower(t, address.KindOP, 2)
			f.after(0)
			phases := slices.Repeat([][]uint{{}}, 1024)
			for nonce := range uint(6) {
				tx := foreignTx(0x79, common.Address{7}, nonce, phases)
				switch field {
				case "calls":
					tx.json[field] = phases
				case "phaseStatuses":
					tx.receipt = object{field: slices.Repeat([]string{"0x1"}, len(phases))}
				}
				f.include(tx, common.Address{})
			}
			id := f.includeDeposit(foreignTx(0x79, common.Address{8}, "a deposit"))
			var last error
			for range 5 {
				f.clock = f.clock.Add(untilSafe)
				o, err := f.try()
				if last = err; err == nil && hasInflow(o, id) {
					return
				}
			}
			t.Errorf("the deposit is missing after five rounds: %v", last)
		})
	}
}

func TestAForeignTypeHasFewFields(t *testing.T) {
	for count, want := range map[int]int{maxFields: maxFields, 1 << 18: 0} {
		list, err := rlp.EncodeToBytes(make([]uint16, count))
		if err != nil {
			t.Fatal(err)
		}
		raw := append([]byte{opDepositType}, list...)
		alloctest.Within(t, 0, func() {
			if got := len(typedFields(raw)); got != want {
				t.Errorf("%d of %d fields are decoded, want %d", got, count, want)
			}
		})
	}
}

func TestTheCacheOfBlocksIsBoundedInBytes(t *testing.T) {
	var cache blockCache
	large := &block{header: header{full: new(types.Header)}, txs: []transaction{{raw: make([]byte, cachedBytes/3)}}}
	for range cachedBlocks {
		cache.add(large)
	}
	if len(cache.blocks) != 2 {
		t.Errorf("%d blocks are cached", len(cache.blocks))
	}
}

package ethereum

import (
	"bytes"
	"encoding/json"
	"math/big"
	"testing"

	"github.com/ethereum/go-ethereum/common"
	"github.com/ethereum/go-ethereum/core/types"
	"github.com/ethereum/go-ethereum/rlp"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/chains/internal/follow"
	"github.com/coffer-network/coffer/internal/bounded"
	"github.com/coffer-network/coffer/internal/fuzztest"
)

// sampleBlock returns the JSON of a block with one transaction of each type, and their bytes.
func sampleBlock(f *testing.F) (text []byte, raw encodedList) {
	key, _ := modelKey(1)
	var txs types.Transactions
	for _, data := range []types.TxData{
		&types.LegacyTx{}, &types.AccessListTx{AccessList: types.AccessList{{StorageKeys: []common.Hash{{1}}}}}, &types.DynamicFeeTx{To: &common.Address{1}},
		&types.BlobTx{BlobHashes: []common.Hash{{1}}}, &types.SetCodeTx{AuthList: []types.SetCodeAuthorization{{V: 1}}},
	} {
		tx := types.MustSignNewTx(key, types.LatestSignerForChainID(big.NewInt(1)), data)
		b, _ := tx.MarshalBinary()
		txs, raw = append(txs, tx), append(raw, b)
	}
	head, err := json.Marshal(&types.Header{Number: big.NewInt(1), Difficulty: new(big.Int), BaseFee: big.NewInt(1), TxHash: raw.root()})
	list, failed := json.Marshal(txs)
	if err != nil || failed != nil {
		f.Fatal(err, failed)
	}
	return bytes.Replace(head, []byte("{"), []byte(`{"transactions":`+string(list)+","), 1), raw
}

// No change to a block's JSON gives other transactions under the same hash.
func FuzzBlock(f *testing.F) {
	seed, raw := sampleBlock(f)
	genuine, err := parseHeader(seed)
	if err != nil {
		f.Fatal(err)
	}
	fuzztest.Add(f, 1500, seed)
	f.Fuzz(func(t *testing.T, text []byte) {
		h, err := parseHeader(text)
		if !fuzztest.Accepted(t, err) || h.Hash == "" {
			return
		}
		b := &block{header: h}
		if b.txs, err = parseTransactions(t.Context(), text); !fuzztest.Accepted(t, err) || b.verifyTransactions() != nil || h.Hash != genuine.Hash {
			return
		}
		for i, tx := range raw {
			if len(b.txs) != len(raw) || !bytes.Equal(b.txs[i].raw, tx) {
				t.Fatalf("transaction %d of %d differs", i, len(b.txs))
			}
		}
	})
}

// Any bytes in a block are either a transaction with a sender, or make the block opaque.
func FuzzTransaction(f *testing.F) {
	_, raw := sampleBlock(f)
	seeds := [][]byte{foreignTx(opDepositType, common.Address{1}, common.Hash{}, common.Address{1}).raw}
	for _, tx := range raw {
		seeds = append(seeds, tx)
	}
	fuzztest.Add(f, 1500, seeds...)
	c := &Chain{signer: types.LatestSignerForChainID(big.NewInt(1))}
	f.Fuzz(func(t *testing.T, b []byte) {
		if len(b) == 0 {
			return
		}
		tx := transaction{raw: b}
		tx.mayConsume(common.Address{1}, 0)
		found := c.scan(&block{header{full: new(types.Header)}, []transaction{tx}}, new(follow.State).Want(chains.View{}))
		if found.Opaque == (len(found.Parties) > 0) {
			t.Errorf("opaque: %t, with %d parties", found.Opaque, len(found.Parties))
		}
	})
}

// The logs that a receipt keeps are those that appendLogs finds in its encoding.
func FuzzReceipt(f *testing.F) {
	logs := []*types.Log{transferLog(testToken, common.Address{1}, common.Address{2}, 3), {Topics: []common.Hash{}}}
	text, err := json.Marshal(&types.Receipt{Status: 1, Logs: logs, EffectiveGasPrice: big.NewInt(1)})
	nested, failed := rlp.EncodeToBytes([]any{uint(1), []any{[]any{uint(1), logs}}})
	if err != nil || failed != nil {
		f.Fatal(err, failed)
	}
	fuzztest.Add(f, 2000, text, nested)
	f.Fuzz(func(t *testing.T, b []byte) {
		if logs, ok := appendLogs(nil, b, 0); ok && len(logs) > len(b) {
			t.Errorf("%d bytes of logs in %d", len(logs), len(b))
		}
		var r receipt
		if !fuzztest.Accepted(t, bounded.JSON(b, &r)) {
			return
		}
		want, _, _ := rlp.SplitList(r.logs)
		if got, ok := appendLogs(nil, transaction{raw: []byte{2}, receipt: &r}.encodeReceipt()[1:], 0); !ok || !bytes.Equal(got, want) {
			t.Errorf("found %x, want %x", got, want)
		}
	})
}

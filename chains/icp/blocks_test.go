package icp

import (
	"encoding/hex"
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/coffer-network/coffer/chains/icp/wire"
	"github.com/coffer-network/coffer/internal/alloctest"
	"github.com/coffer-network/coffer/internal/fuzztest"
	"github.com/coffer-network/coffer/ledger/address"
)

// An endpoint can serve arbitrary bytes as a block.
func FuzzBlocks(f *testing.F) {
	account := "\x0a\x22\x0a\x20" + strings.Repeat("a", 32)
	fuzztest.Add(f, 3000, []byte(account+"\x1a\x26\x1a\x24"+account), []byte(account+"\x1a\x26\x4a\x24"+account), wire.Encode(wire.Value(map[string]any{"phash": []byte{1}, "ts": uint64(1), "tx": map[string]any{"op": "xfer", "amt": uint64(1), "from": []any{[]byte{1}}, "to": []any{[]byte{1}, []byte{2}}}})))
	f.Fuzz(func(t *testing.T, b []byte) {
		alloctest.Within(t, 128*len(b), func() { encodedBlock(b) })
		if k, ok := encodedBlock(b); ok && k.hash == "" {
			t.Error("a block without a hash")
		}
		v, err := wire.DecodeOne(b)
		if err != nil {
			return
		}
		if k, err := valueBlock(v, 1); err == nil && k.hash == "" {
			t.Error("a block without a hash")
		}
	})
}

func TestAnUnknownOperationWithAPartyIsSearched(t *testing.T) {
	stranger, vault := []any{[]byte{1}}, []any{[]byte{2}}
	ours := address.ICPAccountOf([]byte{2}, [32]byte{}).ID
	for name, tx := range map[string]map[string]any{
		"no party":        {"sender": stranger, "transfers": []any{map[string]any{"to": vault, "amt": uint64(7)}}},
		"pays the vault":  {"from": stranger, "transfers": []any{map[string]any{"to": vault, "amt": uint64(7)}}},
		"takes its coins": {"to": stranger, "sources": []any{map[string]any{"from": vault, "amt": uint64(7)}}},
	} {
		v, err := wire.DecodeOne(wire.Encode(wire.Value(map[string]any{"btype": "999batch", "phash": []byte{1}, "ts": uint64(1), "tx": tx})))
		if err != nil {
			t.Fatal(err)
		}
		b, err := valueBlock(v, 1)
		if err == nil && b.to != ours && b.from != ours && b.checkDecoded(func(id string) bool { return id == ours }) == nil {
			t.Errorf("%s: the block names our account, and is passed over", name)
		}
	}
}

// A future block lists several payments in a repeated field. Only the first names our account.
func TestEveryElementOfARepeatedFieldIsSearched(t *testing.T) {
	nest := func(n protowire.Number, b []byte) []byte {
		return protowire.AppendBytes(protowire.AppendTag(nil, n, protowire.BytesType), b)
	}
	account := func(first byte) []byte {
		hash := append([]byte{first}, make([]byte, 27)...)
		return checksummed(t, hash)
	}
	ours := identifier(account(1))
	pay := func(to byte) []byte {
		return slices.Concat(nest(moveFrom, nest(1, account(9))), nest(moveTo, nest(1, account(to))), nest(moveAmount, []byte{8, 7}))
	}
	for name, tx := range map[string][]byte{
		"new field, ours last":  slices.Concat(nest(9, pay(2)), nest(9, pay(1))),
		"new field, ours first": slices.Concat(nest(9, pay(1)), nest(9, pay(2))),
		"two transfers":         slices.Concat(nest(txSend, pay(1)), nest(txSend, pay(2))),
		"extended transfer":     nest(txSend, slices.Concat(pay(2), nest(7, pay(1)))),
		"transfer and a list":   slices.Concat(nest(txSend, pay(2)), nest(9, pay(1))),
	} {
		b, ok := encodedBlock(nest(blockTx, tx))
		if ok && b.to != ours && b.checkDecoded(func(id string) bool { return id == ours }) == nil {
			t.Errorf("%s: the block pays our account, and is passed over", name)
		}
	}
}

func checksummed(t *testing.T, hash []byte) []byte {
	id, err := hex.DecodeString(identifier(hash))
	if err != nil {
		t.Fatal(err)
	}
	return id
}

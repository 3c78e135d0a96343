package icpnode

import (
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"math/big"
	"slices"
	"time"

	"github.com/coffer-network/coffer/chains/icp/wire"
	"github.com/coffer-network/coffer/ledger/address"
	"google.golang.org/protobuf/encoding/protowire"
)

const (
	// These are the largest numbers of blocks in one reply of the ICP ledger and of an ICRC-3 ledger.
	mostNative = 2000
	mostICRC3  = 100
)

// encodeNative writes a block as the ICP ledger does, in protocol buffers.
func encodeNative(e entry, parent []byte, at time.Time) (any, [32]byte) {
	number := func(field protowire.Number, n uint64) []byte {
		if n == 0 {
			return nil
		}
		return protowire.AppendVarint(protowire.AppendTag(nil, field, protowire.VarintType), n)
	}
	part := func(field protowire.Number, parts ...[]byte) []byte {
		return protowire.AppendBytes(protowire.AppendTag(nil, field, protowire.BytesType), slices.Concat(parts...))
	}
	account := func(field protowire.Number, a address.ICPAccount) []byte {
		id, err := hex.DecodeString(a.ID)
		if err != nil {
			panic(err)
		}
		return part(field, part(1, id))
	}
	amount := part(3, number(1, e.Amount.Uint64()))
	var tx []byte
	switch e.Op {
	case opBurn:
		tx = part(1, account(1, e.From), amount)
	case opMint:
		tx = part(2, account(2, e.To), amount)
	case opApprove: // It has the form of a transfer of nothing to the spender.
		tx = part(3, account(1, e.From), account(2, *e.Spender), amount, part(4, number(1, e.Fee.Uint64())), part(5, part(1, number(1, e.Allowance.Uint64()))))
	default:
		var by []byte
		if e.Spender != nil {
			by = part(6, account(1, *e.Spender))
		}
		tx = part(3, account(1, e.From), account(2, e.To), amount, part(4, number(1, e.Fee.Uint64())), by)
	}
	switch e.Form {
	case NewFields:
		tx = slices.Concat(tx, part(20, number(1, 1)), part(20, number(1, 2)))
	case NewOperation:
		tx = part(21, part(1, tx))
	}
	tx = append(tx, part(4, number(1, e.Number))...)
	if e.Created != 0 {
		tx = append(tx, part(6, number(1, e.Created))...)
	}
	if e.Memo != nil {
		tx = append(tx, part(7, part(1, e.Memo))...)
	}
	var block []byte
	if parent != nil {
		block = part(1, part(1, parent))
	}
	block = append(append(block, part(2, number(1, uint64(at.UnixNano())))...), part(3, tx)...)
	return block, sha256.Sum256(block)
}

// encodeICRC3 makes a block as ICRC-3 describes it.
func encodeICRC3(e entry, parent []byte, at time.Time) (any, [32]byte) {
	account := func(a address.ICPAccount) []any {
		if a.Subaccount == [32]byte{} {
			return []any{a.Owner}
		}
		return []any{a.Owner, a.Subaccount[:]}
	}
	tx := map[string]any{"op": e.Op, "amt": e.Amount}
	if e.Op != opMint {
		tx["from"] = account(e.From)
	}
	if e.Op == opApprove {
		tx["amt"] = e.Allowance
	} else if e.Op != opBurn {
		tx["to"] = account(e.To)
	}
	if e.Spender != nil {
		tx["spender"] = account(*e.Spender)
	}
	if e.Op == opMove && !e.UnnamedFee {
		tx["fee"] = e.Fee
	}
	if e.Memo != nil {
		tx["memo"] = e.Memo
	}
	if e.Created != 0 {
		tx["ts"] = e.Created
	}
	block := map[string]any{"ts": uint64(at.UnixNano()), "tx": tx}
	switch e.Form {
	case NewFields:
		tx["tags"], block["sponsor"] = []any{"a", uint64(1)}, map[string]any{}
	case NewOperation:
		block["btype"], block["tx"] = "999batch", map[string]any{"operations": []any{tx}}
	case LargeValues:
		tx["amt"], tx["ts"], tx["memo"] = new(big.Int).Lsh(big.NewInt(1), 255), new(big.Int).Lsh(big.NewInt(1), 64), "text"
	}
	if e.UnnamedFee {
		block["fee"] = e.Fee
	}
	if parent != nil {
		block["phash"] = parent
	}
	h, err := wire.Hash(block)
	if err != nil {
		panic(err)
	}
	return wire.Value(block), h
}

// certified returns the ledger's certified data, which its subnet signs.
func (b *book) certified() []byte {
	switch {
	case b.symbol != "ICP":
		_, h := tree(b.tipTree())
		return h[:]
	case b.tip == nil:
		return make([]byte, 32)
	}
	return b.tip
}

func (b *book) tipTree() dir {
	if len(b.blocks) == 0 {
		return dir{}
	}
	return dir{"last_block_hash": b.tip, "last_block_index": wire.AppendLEB(nil, uint64(len(b.blocks)-1))}
}

// archive returns the ID of the canister that holds the old blocks.
func (b *book) archive() []byte {
	id := append([]byte(nil), b.id...)
	id[len(id)-3]++
	return id
}

// query executes a read-only method.
func (b *book) query(n *Node, method string, arg []byte, replicated bool) ([]byte, error) {
	args, err := wire.Decode(arg)
	if err != nil {
		return nil, err
	}
	var v any
	if len(args) > 0 {
		v = args[0]
	}
	native := b.symbol == "ICP"
	switch method {
	case "icrc1_fee":
		return wire.Encode(b.fee), nil
	case "icrc1_symbol", "icrc1_name":
		return wire.Encode(b.symbol), nil
	case "icrc1_decimals":
		return wire.Encode(b.decimals), nil
	case "icrc1_minting_account":
		return wire.Encode(wire.Some(wire.Rec(map[string]any{"owner": wire.Principal(minter.Owner), "subaccount": wire.Opt{}}))), nil
	case "icrc1_balance_of":
		owner, _ := wire.Get(v, "owner").(wire.Principal)
		var sub [32]byte
		if s, _ := wire.Get(v, "subaccount").([]byte); s != nil && copy(sub[:], s) != len(sub) || owner == nil {
			return nil, errors.New("no account")
		}
		return wire.Encode(b.balance(address.ICPAccountOf(owner, sub))), nil
	case "account_balance":
		id, _ := wire.Get(v, "account").([]byte)
		if native {
			return wire.Encode(wire.Rec(map[string]any{"e8s": b.balance(address.ICPAccount{ID: hex.EncodeToString(id)}).Uint64()})), nil
		}
	case "query_encoded_blocks":
		if native {
			return b.encodedBlocks(n, v, replicated), nil
		}
	case "icrc3_get_tip_certificate":
		if !native && !replicated {
			t, _ := tree(b.tipTree())
			return wire.Encode(wire.Some(wire.Rec(map[string]any{"certificate": b.dataCertificate(n), "hash_tree": marshal(t)}))), nil
		}
	case "icrc3_get_blocks":
		if !native {
			return b.valueBlocks(v, b.archived, len(b.blocks))
		}
	}
	return nil, fmt.Errorf("canister has no method '%s'", method)
}

// span limits a requested range to the blocks from first to end, and to at most most blocks.
func span(start, length uint64, first, end, most int) (from, to int) {
	from = int(min(max(start, uint64(first)), uint64(end)))
	if start+length < start || start+length > uint64(end) {
		length = max(uint64(end), start) - start
	}
	return from, min(max(int(min(start+length, uint64(end))), from), from+most)
}

func (b *book) encodedBlocks(n *Node, v any, replicated bool) []byte {
	start, _ := wire.Get(v, "start").(uint64)
	length, _ := wire.Get(v, "length").(uint64)
	from, to := span(start, length, b.archived, len(b.blocks), mostNative)
	old := []any{}
	if first, end := span(start, length, 0, b.archived, len(b.blocks)); first < end {
		old = append(old, wire.Rec(map[string]any{
			"start": uint64(first), "length": uint64(end - first), "callback": wire.Func{Canister: b.archive(), Method: "get_encoded_blocks"},
		}))
	}
	certificate := wire.Opt{}
	if !replicated {
		certificate = wire.Some(b.dataCertificate(n))
	}
	return wire.Encode(wire.Rec(map[string]any{
		"certificate": certificate, "blocks": append([]any{}, b.blocks[from:to]...), "chain_length": uint64(len(b.blocks)),
		"first_block_index": uint64(from), "archived_blocks": old,
	}))
}

func (b *book) valueBlocks(v any, first, end int) ([]byte, error) {
	asks, ok := v.([]any)
	if !ok {
		return nil, errors.New("no list of ranges")
	}
	blocks, old := []any{}, []any{}
	for _, a := range asks {
		start, ok := wire.Get(a, "start").(*big.Int)
		length, also := wire.Get(a, "length").(*big.Int)
		if !ok || !also || !start.IsUint64() || !length.IsUint64() {
			return nil, errors.New("no range")
		}
		// The limit also applies to the range that is referred to the archive.
		length = new(big.Int).SetUint64(min(length.Uint64(), uint64(mostICRC3-len(blocks))))
		from, to := span(start.Uint64(), length.Uint64(), first, end, mostICRC3-len(blocks))
		for i := from; i < to; i++ {
			blocks = append(blocks, wire.Rec(map[string]any{"id": big.NewInt(int64(i)), "block": b.blocks[i]}))
		}
		if from, to := span(start.Uint64(), length.Uint64(), 0, first, len(b.blocks)); from < to {
			old = append(old, wire.Rec(map[string]any{
				"args":     []any{wire.Rec(map[string]any{"start": big.NewInt(int64(from)), "length": big.NewInt(int64(to - from))})},
				"callback": wire.Func{Canister: b.archive(), Method: "icrc3_get_blocks"},
			}))
		}
	}
	return wire.Encode(wire.Rec(map[string]any{"log_length": big.NewInt(int64(len(b.blocks))), "blocks": blocks, "archived_blocks": old})), nil
}

// old executes a method of the ledger's archive canister.
func (b *book) old(method string, arg []byte) ([]byte, error) {
	v, err := wire.DecodeOne(arg)
	if err != nil {
		return nil, err
	}
	switch {
	case method == "icrc3_get_blocks" && b.symbol != "ICP":
		return b.valueBlocks(v, 0, b.archived)
	case method == "get_encoded_blocks" && b.symbol == "ICP":
		start, _ := wire.Get(v, "start").(uint64)
		length, _ := wire.Get(v, "length").(uint64)
		from, to := span(start, length, 0, b.archived, mostNative)
		return wire.Encode(wire.Case("Ok", append([]any{}, b.blocks[from:to]...))), nil
	}
	return nil, fmt.Errorf("no method %.40q", method)
}

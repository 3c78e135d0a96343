package icp

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"hash/crc32"
	"math/big"
	"slices"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/chains/icp/wire"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
)

// encodedBlocks decodes blocks of the ICP ledger. A block's hash is the hash of its bytes.
func encodedBlocks(v any, first uint64) ([]block, error) {
	list, _ := v.([]any)
	out := make([]block, 0, len(list))
	for i, e := range list {
		raw, _ := e.([]byte)
		b, ok := encodedBlock(raw)
		if b.height = first + uint64(i); !ok {
			return nil, fmt.Errorf("%w: block %d is malformed", chains.ErrEndpoint, b.height)
		}
		out = append(out, b)
	}
	return out, nil
}

// message holds the fields of a protocol buffer. Of a repeated field, which only a future block has, it keeps the last.
type message map[protowire.Number]field

type field struct {
	n uint64
	b []byte
}

func parseMessage(b []byte) (message, bool) {
	m := message{}
	for len(b) > 0 {
		number, kind, size := protowire.ConsumeTag(b)
		if size < 0 {
			return nil, false
		}
		b = b[size:]
		var f field
		switch kind {
		case protowire.VarintType:
			f.n, size = protowire.ConsumeVarint(b)
		case protowire.BytesType:
			f.b, size = protowire.ConsumeBytes(b)
		default:
			size = protowire.ConsumeFieldValue(number, kind, b)
		}
		if size < 0 {
			return nil, false
		}
		m[number], b = f, b[size:]
	}
	return m, true
}

// in returns the message nested in a field, which is empty if the field is absent.
func (m message) in(n protowire.Number) message {
	inner, _ := parseMessage(m[n].b)
	return inner
}

// Field numbers in the ICP ledger's blocks. A wrapper message has its value in field 1.
const (
	blockParent, blockTime, blockTx   = 1, 2, 3
	txBurn, txMint, txSend            = 1, 2, 3
	txMemo, txCreated, txICRC1Memo    = 4, 6, 7
	moveFrom, moveTo, moveAmount      = 1, 2, 3
	sendFee, sendApproval, sendByThem = 4, 5, 6
)

func encodedBlock(raw []byte) (b block, ok bool) {
	raw = bytes.Clone(raw) // What is understood gets erased, and the rest is searched for accounts.
	m, ok := parseMessage(raw)
	if !ok || len(raw) == 0 {
		return b, false
	}
	h := sha256.Sum256(raw)
	b.hash, b.parent, b.time = hex.EncodeToString(h[:]), hex.EncodeToString(m.in(blockParent)[1].b), m.in(blockTime)[1].n
	tx := m.in(blockTx)
	b.number, b.created = tx.in(txMemo)[1].n, tx.in(txCreated)[1].n
	if memo, has := tx[txICRC1Memo]; has {
		inner, _ := parseMessage(memo.b)
		b.number = numberOf(inner[1].b)
		clear(memo.b)
	}
	for _, kind := range []protowire.Number{txBurn, txMint, txSend} {
		if _, is := tx[kind]; !is {
			continue
		}
		t := tx.in(kind)
		b.from, b.to = identifier(t.in(moveFrom)[1].b), identifier(t.in(moveTo)[1].b)
		b.amount = fixed.New(t.in(moveAmount)[1].n)
		if kind == txSend {
			b.fee = fixed.New(t.in(sendFee)[1].n)
			if _, approves := t[sendApproval]; approves {
				b.to, b.amount = "", fixed.Int{}
			}
		}
		for n := protowire.Number(moveFrom); n <= sendByThem; n++ {
			clear(t[n].b)
		}
		break
	}
	b.undecoded = identifiersIn(raw)
	return b, true
}

// identifiersIn returns the account identifiers that occur anywhere in some bytes. It recognizes them by their checksum.
func identifiersIn(b []byte) (ids []string) {
	for ; len(b) >= 32; b = b[1:] {
		if binary.BigEndian.Uint32(b) == crc32.ChecksumIEEE(b[4:32]) {
			ids = append(ids, identifier(b[:32]))
		}
	}
	return ids
}

// identifier returns an account identifier in hex. It adds the checksum, which old blocks omit.
func identifier(b []byte) string {
	if len(b) == 28 {
		b = append(binary.BigEndian.AppendUint32(nil, crc32.ChecksumIEEE(b)), b...)
	}
	return hex.EncodeToString(b)
}

// numberOf returns the payout number in a memo, or unnumbered if the memo has another length than Coffer's.
func numberOf(memo []byte) uint64 {
	if len(memo) != 8 {
		return unnumbered
	}
	return binary.BigEndian.Uint64(memo)
}

// valueBlock decodes an ICRC-3 block. The block's type names the standard that defines it, and all types that
// move coins use the same field names.
//
// The type of each field must be checked as well as its value. A list has the same hash as a certain byte
// string, so an endpoint could substitute one for the other and hide a payment. A block whose parties have another type
// is therefore an error. If only other fields have, it has no move, and its accounts are undecoded.
func valueBlock(v any, height uint64) (b block, err error) {
	plain, err := wire.Block(v)
	m, good := plain.(map[string]any)
	hash, hashes := wire.Hash(plain)
	if err != nil || hashes != nil || !good {
		return b, fmt.Errorf("%w: block %d is malformed", chains.ErrEndpoint, height)
	}
	tx := part[map[string]any](m, "tx", &good)
	b = block{height: height, hash: hex.EncodeToString(hash[:]), parent: hex.EncodeToString(part[[]byte](m, "phash", &good)), time: timeOf(m, &good)}
	b.from, b.to = holder(tx, "from", &good), holder(tx, "to", &good)
	if !good {
		return b, fmt.Errorf("%w: %w: block %d has an unexpected format", chains.ErrEndpoint, chains.ErrUndecodable, height)
	}
	b.number, b.created = numberOf(part[[]byte](tx, "memo", &good)), timeOf(tx, &good)
	amount, fee := part[*big.Int](tx, "amt", &good), part[*big.Int](tx, "fee", &good)
	if of := part[*big.Int](m, "fee", &good); of != nil {
		fee = of
	}
	if amount != nil && part[string](tx, "op", &good) != "approve" && part[string](m, "btype", &good) != "2approve" {
		b.amount, err = fixed.FromBytes(amount.Bytes())
	}
	if fee != nil && err == nil {
		b.fee, err = fixed.FromBytes(fee.Bytes())
	}
	known := slices.Contains(knownOperations, cmp.Or(part[string](m, "btype", &good), part[string](tx, "op", &good)))
	if err != nil || !good {
		b.move, known = move{}, false
	}
	if !known {
		b.undecoded = slices.DeleteFunc(appendAccounts(nil, m), func(id string) bool { return id == b.from || id == b.to })
		slices.Sort(b.undecoded)
	}
	return b, nil
}

// knownOperations are the types of ICRC-1 and ICRC-2, and their older names. They move coins only between from and to.
var knownOperations = []string{"1mint", "1burn", "1xfer", "2xfer", "2approve", "mint", "burn", "xfer", "approve"}

// appendAccounts appends the identifiers of all accounts in a value, at any depth.
func appendAccounts(ids []string, v any) []string {
	switch x := v.(type) {
	case map[string]any:
		for _, inner := range x {
			ids = appendAccounts(ids, inner)
		}
	case []any:
		if id, ok := accountID(x); ok {
			return append(ids, id)
		}
		for _, inner := range x {
			ids = appendAccounts(ids, inner)
		}
	}
	return ids
}

// part returns a field of a map. It sets good to false if the field has another type than T.
func part[T any](m map[string]any, name string, good *bool) T {
	v, has := m[name]
	t, is := v.(T)
	*good = *good && (is || !has)
	return t
}

func timeOf(m map[string]any, good *bool) uint64 {
	n := part[*big.Int](m, "ts", good)
	if n == nil {
		return 0
	}
	*good = *good && n.IsUint64()
	return n.Uint64()
}

// holder returns the identifier of an account in a block, or "" if the field is absent.
func holder(tx map[string]any, name string, good *bool) string {
	parts := part[[]any](tx, name, good)
	if parts == nil {
		return ""
	}
	id, ok := accountID(parts)
	*good = *good && ok
	return id
}

// accountID returns the identifier of an account, which is a list of its owner and an optional subaccount.
func accountID(parts []any) (id string, ok bool) {
	var owner []byte
	var subaccount [32]byte
	for i, p := range parts {
		b, is := p.([]byte)
		switch {
		case is && i == 0 && len(b) <= 29:
			owner = b
		case is && i == 1 && len(b) == len(subaccount):
			copy(subaccount[:], b)
		default:
			return "", false
		}
	}
	if len(parts) == 0 {
		return "", false
	}
	return address.ICPAccountOf(owner, subaccount).ID, true
}

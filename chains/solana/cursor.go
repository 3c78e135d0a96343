package solana

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"slices"
	"sort"

	"github.com/gagliardetto/solana-go"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/ledger"
)

// A cursor is the byte cursorFormat, the length of the state's CBOR in four bytes, that CBOR, and
// the table of balances. Releases up to 0.2.0 stored only the CBOR, with every account in Held.
const cursorFormat, cursorHeader = 1, 5

func (c *Chain) load(cur chains.Cursor) (*state, error) {
	if len(cur) == 0 {
		return &state{Chain: c.param.CAIP2}, nil
	}
	s, encoded := new(state), []byte(cur)
	if cur[0] == cursorFormat && len(cur) >= cursorHeader {
		rest, size := cur[cursorHeader:], int(binary.BigEndian.Uint32(cur[1:]))
		if size > len(rest) || (len(rest)-size)%rowBytes != 0 {
			return nil, fmt.Errorf("%w: it is truncated", chains.ErrCursor)
		}
		encoded, s.settled = rest[:size], balances(rest[size:])
	}
	if err := ledger.Unmarshal(encoded, s); err != nil {
		return nil, fmt.Errorf("%w: %w", chains.ErrCursor, err)
	}
	if s.Chain != c.param.CAIP2 {
		return nil, fmt.Errorf("%w: it is for %.80q, expected %s", chains.ErrCursor, s.Chain, c.param.CAIP2)
	}
	return s, nil
}

// cursor encodes the state. Only the backlog stays in Held; the other accounts go into the table.
func (s *state) cursor() chains.Cursor {
	head := *s
	head.Held = slices.DeleteFunc(slices.Clone(s.Held), func(h held) bool { return !h.waiting() })
	encoded := ledger.Marshal(head)
	out := make([]byte, 0, cursorHeader+len(encoded)+len(s.settled)+rowBytes*len(s.Held))
	out = append(binary.BigEndian.AppendUint32(append(out, cursorFormat), uint32(len(encoded))), encoded...)
	rest := s.settled
	for _, h := range s.Held {
		if h.waiting() {
			continue
		}
		i, there := rest.search(h.Key)
		out = appendRow(append(out, rest[:i*rowBytes]...), h)
		if there {
			i++
		}
		rest = rest[i*rowBytes:]
	}
	return append(out, rest...)
}

// balances has a row of fixed size for each account that ever held something, sorted by key. A step
// searches and copies it without decoding it. It is part of the caller's cursor and is never written to.
type balances []byte

// A row is the Key, Slot, Amount and Look of a held.
const rowSlot, rowAmount, rowLook, rowBytes = 32, 40, 48, 49

func appendRow(b []byte, h held) []byte {
	b = binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(append(b, h.Key[:]...), h.Slot), h.Amount)
	if h.Look {
		return append(b, 1)
	}
	return append(b, 0)
}

func (b balances) rows() int { return len(b) / rowBytes }

func (b balances) row(i int) held {
	row := b[i*rowBytes:]
	return held{
		Key: [32]byte(row), Slot: binary.BigEndian.Uint64(row[rowSlot:]), Amount: binary.BigEndian.Uint64(row[rowAmount:]), Look: row[rowLook] != 0,
	}
}

func (b balances) search(key solana.PublicKey) (i int, there bool) {
	return sort.Find(b.rows(), func(i int) int { return bytes.Compare(key[:], b[i*rowBytes:][:len(key)]) })
}

// held returns what is known about an account, and false if it has never been seen to hold anything.
func (s *state) held(key solana.PublicKey) (held, bool) {
	if i, there := slices.BinarySearchFunc(s.Held, key, compareHeld); there {
		return s.Held[i], true
	}
	if i, there := s.settled.search(key); there {
		return s.settled.row(i), true
	}
	return held{Key: key}, false
}

// enqueue puts a purse into the backlog, to be read at once. The result is valid until the next call.
func (s *state) enqueue(p purse) *held {
	i, there := slices.BinarySearchFunc(s.Held, p.key, compareHeld)
	if !there {
		h, _ := s.held(p.key)
		s.Held = slices.Insert(s.Held, i, h)
	}
	h := &s.Held[i]
	h.Look, h.Owner, h.Retry = true, p.owner.String(), 0
	return h
}

// doubtUnswept marks every account that may have been swept, so that its history is read when it is next
// polled. A follower that missed a sweep would otherwise miss a later deposit of the same amount.
func (s *state) doubtUnswept() {
	unswept := func(h held) bool { return h.Amount != 0 && h.Amount != leastBalance }
	s.settled = slices.Clone(s.settled)
	for i := range s.settled.rows() {
		if unswept(s.settled.row(i)) {
			s.settled[i*rowBytes+rowLook] = 1
		}
	}
	for i, h := range s.Held {
		s.Held[i].Look = h.Look || unswept(h)
	}
}

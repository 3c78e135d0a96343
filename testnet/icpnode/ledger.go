package icpnode

import (
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"math/big"
	"os"
	"time"

	"github.com/coffer-network/coffer/chains/icp/wire"
	"github.com/coffer-network/coffer/ledger/address"
)

const (
	firstFee = 10_000

	// window is the greatest age of a transfer's creation time, and the period in which duplicates are detected. drift
	// is how far that time may be in the future.
	window = 24 * time.Hour
	drift  = time.Minute

	maxMemo = 32

	// A ledger that holds archiveAt blocks moves the oldest archiveBlocks to its archive, as the ICP
	// ledger does.
	archiveAt, archiveBlocks = 2000, 1000
)

// minter is the minting account. Transfers to it are burns.
var minter = address.ICPAccountOf(canister("rrkah-fqaaa-aaaaa-aaaaq-cai"), [32]byte{})

const (
	opMint = "mint"
	opBurn = "burn"
	opMove = "xfer"

	opApprove = "approve"
)

// entry is the content of one block.
type entry struct {
	Op       string
	From, To address.ICPAccount
	Amount   *big.Int
	Fee      *big.Int
	Memo     []byte // ICRC-1
	Number   uint64 // the older method's memo
	Created  uint64 // in nanoseconds; 0 if the sender gave none

	// These occur only in strangers' blocks.
	Spender    *address.ICPAccount `cbor:",omitempty"`
	Allowance  *big.Int            `cbor:",omitempty"`
	UnnamedFee bool                `cbor:",omitempty"`
	Form       Form                `cbor:",omitempty"`
}

// book is one ledger.
type book struct {
	id     []byte
	on     *subnet
	symbol string
	encode func(e entry, parent []byte, at time.Time) (block any, hash [32]byte)
	form   Form // of new blocks

	decimals uint8
	fee      *big.Int
	balances map[string]*big.Int // by account identifier
	blocks   []any
	moves    []Move
	tip      []byte            // hash of the last block
	seen     map[string]uint64 // block index by deduplication key
	archived int               // the number of archived blocks
	journal  func(canister []byte, k kept) error

	history []stamp   // by block
	shown   int       // the most blocks that a client has been shown
	lagNext bool      // the next query for blocks reaches a lagging replica
	asOf    time.Time // the time of a lagging replica's copy; zero for the ledger itself
}

// Move is the transfer in a block, between account identifiers. A mint has no From, and a burn has no To.
type Move struct {
	From, To    string
	Amount, Fee *big.Int
}

// kept is an entry with its time.
type kept struct {
	Entry entry
	Nanos int64
}

func (b *book) reset() {
	b.fee, b.balances, b.seen = big.NewInt(firstFee), map[string]*big.Int{}, map[string]uint64{}
}

func (b *book) balance(a address.ICPAccount) *big.Int {
	if b.balances[a.ID] == nil {
		b.balances[a.ID] = new(big.Int)
	}
	return b.balances[a.ID]
}

// add appends a validated entry as a block and updates the balances.
func (b *book) add(e entry, at time.Time) (uint64, error) {
	e.Form = max(e.Form, b.form)
	if b.journal != nil {
		if err := b.journal(b.id, kept{e, at.UnixNano()}); err != nil {
			return 0, err
		}
	}
	if e.Op != opMint {
		from := b.balance(e.From)
		from.Sub(from, e.Amount)
		if e.Fee != nil {
			from.Sub(from, e.Fee)
		}
	}
	if e.Op != opBurn && e.Op != opApprove {
		to := b.balance(e.To)
		to.Add(to, e.Amount)
	}
	b.moves = append(b.moves, Move{From: e.From.ID, To: e.To.ID, Amount: e.Amount, Fee: feeOf(e)})
	block, hash := b.encode(e, b.tip, at)
	index := uint64(len(b.blocks))
	b.blocks, b.tip = append(b.blocks, block), hash[:]
	b.history = append(b.history, stamp{at, b.tip})
	if len(b.blocks)-b.archived >= archiveAt {
		b.archived += archiveBlocks
	}
	if e.Created != 0 {
		b.seen[e.same()] = index
	}
	return index, nil
}

// same returns the key by which the ledger detects duplicate transfers.
func (e entry) same() string {
	h, err := wire.Hash([]any{e.Op, e.From.ID, e.To.ID, e.Amount, feeOf(e), e.Memo, e.Number, e.Created})
	if err != nil {
		panic(err)
	}
	return string(h[:])
}

func feeOf(e entry) *big.Int {
	if e.Fee == nil {
		return new(big.Int)
	}
	return e.Fee
}

// update executes a method that changes the ledger. known reports whether there is such a method.
func (b *book) update(r *request, now time.Time) (reply []byte, known bool, err error) {
	if r.method != "icrc1_transfer" && (r.method != "transfer" || b.symbol != "ICP") {
		return nil, false, nil
	}
	old := r.method == "transfer"
	v, err := wire.DecodeOne(r.arg)
	if err != nil {
		return nil, true, err
	}
	e := entry{Op: opMove}
	var sub [32]byte
	if s, _ := wire.Get(v, "from_subaccount").([]byte); s != nil && copy(sub[:], s) != len(sub) {
		return nil, true, errors.New("subaccount of another length")
	}
	e.From = address.ICPAccountOf(r.sender, sub)
	if old {
		err = e.readOld(v)
	} else {
		err = e.read(v)
	}
	if err != nil {
		return nil, true, err
	}
	refusal, err := b.judge(&e, now)
	if err != nil {
		return nil, true, err
	}
	if refusal == nil {
		index, err := b.add(e, now)
		if err != nil {
			return nil, true, err
		}
		if old {
			return wire.Encode(wire.Case("Ok", index)), true, nil
		}
		return wire.Encode(wire.Case("Ok", new(big.Int).SetUint64(index))), true, nil
	}
	return wire.Encode(wire.Case("Err", refusal.value(old))), true, nil
}

func (e *entry) read(v any) error {
	owner, _ := wire.Get(v, "to", "owner").(wire.Principal)
	var sub [32]byte
	if s, _ := wire.Get(v, "to", "subaccount").([]byte); s != nil && copy(sub[:], s) != len(sub) {
		return errors.New("subaccount of another length")
	}
	e.To = address.ICPAccountOf(owner, sub)
	e.Amount, _ = wire.Get(v, "amount").(*big.Int)
	e.Fee, _ = wire.Get(v, "fee").(*big.Int)
	e.Memo, _ = wire.Get(v, "memo").([]byte)
	e.Created, _ = wire.Get(v, "created_at_time").(uint64)
	if owner == nil || e.Amount == nil || len(e.Memo) > maxMemo {
		return errors.New("not a transfer")
	}
	return nil
}

func (e *entry) readOld(v any) error {
	id, _ := wire.Get(v, "to").([]byte)
	amount, ok := wire.Get(v, "amount", "e8s").(uint64)
	fee, also := wire.Get(v, "fee", "e8s").(uint64)
	e.Amount, e.Fee = new(big.Int).SetUint64(amount), new(big.Int).SetUint64(fee)
	e.Number, _ = wire.Get(v, "memo").(uint64)
	e.Created, _ = wire.Get(v, "created_at_time", "timestamp_nanos").(uint64)
	var err error
	if e.To, err = address.ParseICPAccount(hex.EncodeToString(id)); err != nil || !ok || !also {
		return errors.New("not a transfer")
	}
	return nil
}

// refusal is a ledger's rejection of a transfer, with the number that explains it.
type refusal struct {
	name string
	n    *big.Int
}

// value encodes the rejection for icrc1_transfer, or for the older method transfer if old is set.
func (r *refusal) value(old bool) wire.Variant {
	with := func(field string, n any) wire.Record { return wire.Rec(map[string]any{field: n}) }
	tokens := any(r.n)
	if old {
		tokens = with("e8s", r.n.Uint64())
	}
	switch r.name {
	case "BadFee":
		return wire.Case(r.name, with("expected_fee", tokens))
	case "InsufficientFunds":
		return wire.Case(r.name, with("balance", tokens))
	case "Duplicate":
		if old {
			return wire.Case("TxDuplicate", with("duplicate_of", r.n.Uint64()))
		}
		return wire.Case(r.name, with("duplicate_of", r.n))
	case "TooOld":
		if old {
			return wire.Case("TxTooOld", with("allowed_window_nanos", r.n.Uint64()))
		}
		return wire.Case(r.name, nil)
	}
	if old {
		return wire.Case("TxCreatedInFuture", nil)
	}
	return wire.Case("CreatedInFuture", with("ledger_time", r.n.Uint64()))
}

// judge validates a transfer in the real ledger's order, which checks the fee before duplicates.
func (b *book) judge(e *entry, now time.Time) (*refusal, error) {
	want := b.fee
	if e.To.ID == minter.ID {
		e.Op, want = opBurn, new(big.Int)
		if e.Amount.Cmp(b.fee) < 0 {
			return nil, errors.New("less than is burnt")
		}
	}
	if e.Fee != nil && e.Fee.Cmp(want) != 0 {
		return &refusal{"BadFee", want}, nil
	}
	e.Fee = want
	at := time.Unix(0, int64(e.Created))
	switch {
	case e.Created == 0:
	case at.Before(now.Add(-window)):
		return &refusal{"TooOld", big.NewInt(int64(window))}, nil
	case at.After(now.Add(drift)):
		return &refusal{"CreatedInFuture", big.NewInt(now.UnixNano())}, nil
	default:
		if block, ok := b.seen[e.same()]; ok {
			return &refusal{"Duplicate", new(big.Int).SetUint64(block)}, nil
		}
	}
	if has := b.balance(e.From); has.Cmp(new(big.Int).Add(e.Amount, want)) < 0 {
		return &refusal{"InsufficientFunds", new(big.Int).Set(has)}, nil
	}
	return nil, nil
}

// restore replays the journal at path, and appends every later block to it.
func (n *Node) restore(path string) error {
	if path == "" {
		return nil
	}
	f, err := os.OpenFile(path, os.O_RDWR|os.O_CREATE|os.O_APPEND, 0o600)
	if err != nil {
		return fmt.Errorf("open the ledgers: %w", err)
	}
	type line struct {
		Canister []byte
		Kept     kept
	}
	decoder := wire.Decoder.NewDecoder(f)
	for {
		var l line
		whole := int64(decoder.NumBytesRead())
		err := decoder.Decode(&l)
		if errors.Is(err, io.EOF) {
			break
		}
		if errors.Is(err, io.ErrUnexpectedEOF) { // The last write was interrupted.
			if err = f.Truncate(whole); err == nil {
				break
			}
		}
		b := n.ledgers[string(l.Canister)]
		if err == nil && b == nil {
			err = errors.New("of no ledger")
		}
		if err == nil {
			_, err = b.add(l.Kept.Entry, time.Unix(0, l.Kept.Nanos))
		}
		if err != nil {
			return errors.Join(fmt.Errorf("read the ledgers in %s: %w", path, err), f.Close())
		}
	}
	for _, b := range n.ledgers {
		b.journal = func(canister []byte, k kept) error {
			_, err := f.Write(marshal(line{canister, k}))
			return err
		}
	}
	n.file = f
	return nil
}

// Close closes the file of the ledgers.
func (n *Node) Close() error {
	if n.file == nil {
		return nil
	}
	return n.file.Close()
}

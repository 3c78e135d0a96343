package icp

import (
	"bytes"
	"context"
	"encoding/hex"
	"fmt"
	"math/big"
	"slices"
	"sort"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/chains/icp/wire"
	"github.com/coffer-network/coffer/internal/iccert"
	"github.com/coffer-network/coffer/ledger/fixed"
)

// book reads the blocks of one ledger canister.
type book struct {
	c      *Chain
	id     []byte // canister
	native bool   // the ICP ledger, whose block format is older than ICRC-3

	isolated bool // a token with its own sequence of payment numbers
}

// tip is a ledger's newest certified block, with the time of the certificate.
type tip struct {
	length uint64 // number of blocks; it is checked only by following the links from the certified hash
	hash   string
	time   uint64 // ns
}

// block is one transaction.
type block struct {
	height       uint64
	hash, parent string
	time         uint64 // ns
	move

	// undecoded lists the accounts on which the block may have an effect that its move does not describe.
	undecoded []string
}

// checkDecoded fails if the block's effect on one of our accounts is unknown.
func (b block) checkDecoded(ours func(account string) bool) error {
	if i := slices.IndexFunc(b.undecoded, ours); i >= 0 {
		return fmt.Errorf("%w: block %d names the account %s", chains.ErrUndecodable, b.height, b.undecoded[i])
	}
	return nil
}

// move is the effect of a block on accounts, which it names by identifier. A mint has no from, a burn has no
// to, and an approval has neither to nor amount.
type move struct {
	from, to    string
	amount, fee fixed.Int
	number      uint64 // the payout number, or unnumbered
	created     uint64 // ns
}

// unnumbered marks a block without a payout number. No payout has this number.
const unnumbered = ^uint64(0)

// identity returns a string that is equal for a payment and for every copy of its plan.
func (m move) identity() string {
	return fmt.Sprintf("%s:%s:%s:%s:%d:%d", m.from, m.to, m.amount, m.fee, m.number, m.created)
}

// atOnce is the number of blocks requested in one query. A ledger may return fewer.
const atOnce = 500

// tokenPage is the most blocks that a token's ledger returns for one query.
const tokenPage = 100

// queryTip returns one replica's tip, and up to n blocks from a height on if its reply has them.
func (b *book) queryTip(ctx context.Context, from, n uint64) (t tip, some []block, err error) {
	if b.native {
		v, err := b.query(ctx, b.id, "query_encoded_blocks", wire.Rec(map[string]any{"start": from, "length": n}), b.c.cacheBuster())
		if err != nil {
			return t, nil, err
		}
		certificate, _ := wire.Get(v, "certificate").([]byte)
		cert, err := b.c.certificate(certificate, b.id)
		if err != nil {
			return t, nil, err
		}
		length, _ := wire.Get(v, "chain_length").(uint64)
		if first, _ := wire.Get(v, "first_block_index").(uint64); first == from {
			if some, err = encodedBlocks(wire.Get(v, "blocks"), first); err != nil {
				return t, nil, err
			}
		}
		return tip{length: length, hash: hex.EncodeToString(cert.Data(b.id)), time: cert.Time}, some, nil
	}
	v, err := b.query(ctx, b.id, "icrc3_get_tip_certificate", b.c.cacheBuster())
	if err != nil {
		return t, nil, err
	}
	certificate, has := wire.Get(v, "certificate").([]byte)
	if !has {
		return t, nil, fmt.Errorf("%w: %w: it certifies no blocks", chains.ErrEndpoint, errStopped)
	}
	cert, err := b.c.certificate(certificate, b.id)
	if err != nil {
		return t, nil, err
	}
	tree, _ := wire.Get(v, "hash_tree").([]byte)
	leaf, err := cert.CertifiedTree(tree, b.id)
	if err != nil {
		return t, nil, fmt.Errorf("%w: %w", chains.ErrEndpoint, err)
	}
	t.time = cert.Time
	hash := leaf("last_block_hash")
	if none := iccert.TreeHash("empty"); hash == nil && !bytes.Equal(cert.Data(b.id), none[:]) {
		return t, nil, fmt.Errorf("%w: %w: it has blocks but does not certify the last block's hash as ICRC-3 requires", chains.ErrEndpoint, errStopped)
	}
	if hash != nil {
		last, ok := wire.ParseLEB(leaf("last_block_index"))
		if !ok {
			return t, nil, fmt.Errorf("%w: a tip without its index", chains.ErrEndpoint)
		}
		t.length, t.hash = last+1, hex.EncodeToString(hash)
	}
	return t, nil, nil
}

// blocks returns between 1 and n blocks, starting at a height. The caller must check that each is the parent
// of the next, because archives and endpoints can serve false blocks.
func (b *book) blocks(ctx context.Context, from, n uint64) ([]block, error) {
	var found []block
	err := retryLagging(ctx, func() (err error) {
		if found, err = b.ask(ctx, from, min(n, atOnce)); err == nil && len(found) == 0 {
			err = fmt.Errorf("%w: it has no such block", chains.ErrBehind)
		}
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("blocks from %d: %w", from, err)
	}
	return found[:min(uint64(len(found)), n)], nil
}

func (b *book) ask(ctx context.Context, from, n uint64) ([]block, error) {
	if !b.native {
		want := []any{wire.Rec(map[string]any{"start": new(big.Int).SetUint64(from), "length": new(big.Int).SetUint64(n)})}
		return b.values(ctx, b.id, "icrc3_get_blocks", want, from, true)
	}
	want := wire.Rec(map[string]any{"start": from, "length": n})
	v, err := b.query(ctx, b.id, "query_encoded_blocks", want)
	if err != nil {
		return nil, err
	}
	if first, _ := wire.Get(v, "first_block_index").(uint64); first == from {
		if found, err := encodedBlocks(wire.Get(v, "blocks"), from); err != nil || len(found) > 0 {
			return found, err
		}
	}
	old, _ := wire.Get(v, "archived_blocks").([]any)
	for _, a := range old {
		start, _ := wire.Get(a, "start").(uint64)
		length, _ := wire.Get(a, "length").(uint64)
		at, ok := wire.Get(a, "callback").(wire.Func)
		if !ok || from < start || from-start >= length {
			continue
		}
		v, err := b.query(ctx, at.Canister, at.Method, wire.Rec(map[string]any{"start": from, "length": min(n, length-(from-start))}))
		if err != nil {
			return nil, err
		}
		return encodedBlocks(wire.Get(v, "Ok"), from)
	}
	return nil, nil
}

// values requests ICRC-3 blocks. If the ledger has archived them, it queries the archive that the ledger names.
func (b *book) values(ctx context.Context, canister []byte, method string, ask []any, from uint64, archives bool) ([]block, error) {
	v, err := b.query(ctx, canister, method, ask)
	if err != nil {
		return nil, err
	}
	list, _ := wire.Get(v, "blocks").([]any)
	var out []block
	for _, e := range list {
		id, ok := wire.Get(e, "id").(*big.Int)
		if !ok || !id.IsUint64() || id.Uint64() != from+uint64(len(out)) {
			break
		}
		k, err := valueBlock(wire.Get(e, "block"), id.Uint64())
		if err != nil {
			return nil, err
		}
		out = append(out, k)
	}
	old, _ := wire.Get(v, "archived_blocks").([]any)
	if len(out) > 0 || len(old) == 0 || !archives {
		return out, nil
	}
	at, _ := wire.Get(old[0], "callback").(wire.Func)
	args, _ := wire.Get(old[0], "args").([]any)
	return b.values(ctx, at.Canister, at.Method, args, from, false)
}

// since returns the height of the first block that is not older than a time, or length if no lower block qualifies.
func (b *book) since(ctx context.Context, nanos, length uint64) (uint64, error) {
	var failed error
	height := sort.Search(int(length), func(h int) bool {
		if failed != nil {
			return true
		}
		found, err := b.blocks(ctx, uint64(h), 1)
		if failed = err; err != nil {
			return true
		}
		return found[0].time >= nanos
	})
	return uint64(height), failed
}

// back walks down from a certified tip until seen returns true. It verifies each block against the parent
// hash in the block above it.
func (b *book) back(ctx context.Context, t tip, seen func(block) (enough bool)) error {
	want := t.hash
	for end := t.length; end > 0; {
		first := end - min(end, atOnce)
		var part []block
		for at := first; at < end; at = first + uint64(len(part)) {
			more, err := b.blocks(ctx, at, end-at)
			if err != nil {
				return err
			}
			part = append(part, more...)
		}
		for i := len(part) - 1; i >= 0; i-- {
			if part[i].hash != want {
				return fmt.Errorf("%w: block %d does not link to the certified tip", chains.ErrEndpoint, part[i].height)
			}
			if want = part[i].parent; seen(part[i]) {
				return nil
			}
		}
		end = first
	}
	return nil
}

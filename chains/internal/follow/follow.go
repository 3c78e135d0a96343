// Package follow implements the part of Watch that several adapters share. It keeps a block
// follower's state: a window of recent blocks of the best chain, the deposits and spends found in
// them, and how far each address has been scanned. It guarantees that:
//
//   - The chain view is consistent after each step, across forks up to Window blocks deep.
//   - The view never moves backward because a chain node has lost blocks.
//   - An address that the ledger registers late is scanned from Window blocks before it became
//     effective (spec: outflows §8.1). With an Index, only the blocks that concern it are downloaded.
//   - Backward work never fails a step and is never skipped (see Setback), unless it is an operator's rescan that
//     the caller ends.
//
// The adapter reads the blocks and interprets their contents.
package follow

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
)

const (
	// Window is how far back a fork is followed, and how far before its height
	// an address is looked for (spec: outflows §8.1).
	Window = 144
	// maxWindow bounds the window where finality stalls (Ethereum: half a day).
	maxWindow = 4096
	// MaxIgnored bounds what strangers can make us keep: ignored arrivals are
	// shown, never acted upon.
	MaxIgnored = 256
)

// State is the follower's memory. Encoded it is the cursor.
type State struct {
	Chain   string                       `cbor:"1,keyasint"` // CAIP-2, so that a cursor is not used for another chain
	Next    uint64                       `cbor:"2,keyasint"` // height to be read next
	Blocks  []Block                      `cbor:"3,keyasint"` // the last ones read, contiguous, ending at Next−1
	Inflows map[string]ledger.InflowFact `cbor:"-"`          // by inflow id
	Spends  map[string]Spend             `cbor:"-"`          // by resource: the best chain spends each once
	Ignored []Ignored                    `cbor:"6,keyasint"`
	Coins   Coins                        `cbor:"-"` // Bitcoin: at scripts of ours

	// The maps as lists, sorted, in the cursor only: the codec bounds maps.
	InflowList []ledger.InflowFact `cbor:"4,keyasint"`
	SpendList  []Spend             `cbor:"5,keyasint"`
	CoinBytes  []byte              `cbor:"13,keyasint"`

	Known uint64 `cbor:"7,keyasint"` // addresses looked for: the view's numbers below it

	// The last Uncertified of those numbers may yet go to other addresses, which Fingerprint reveals.
	Uncertified uint64 `cbor:"16,keyasint,omitempty"`
	Fingerprint []byte `cbor:"17,keyasint,omitempty"`

	Final uint64 `cbor:"12,keyasint"` // Ethereum: highest finalized height met; no fork goes below it

	Native Natives `cbor:"14,keyasint"` // Ethereum: where the look for native deposits stands

	Forked uint64 `cbor:"15,keyasint,omitempty"` // Bitcoin: until the best chain has this height, it is told that it left what was final

	// First is the height at which the follower began, if that was above the chain's start. Search is the
	// position of its search for missing coins.
	First  uint64  `cbor:"18,keyasint,omitempty"`
	Search *Search `cbor:"19,keyasint,omitempty"`

	// A round compares the nonces of all addresses with the spends (Ethereum). The numbers below Unchecked are still to be
	// compared, and Opaque means that a block has called for a further round.
	Unchecked uint64 `cbor:"20,keyasint,omitempty"`
	Opaque    bool   `cbor:"21,keyasint,omitempty"`

	// A later rescan waits for the running one, so that a steady flow of new
	// addresses cannot keep it from ending.
	Rescan  *Rescan `cbor:"10,keyasint"`
	Waiting *Rescan `cbor:"11,keyasint"` // of its fields, First, Early, Since and Needed count

	stuck        error                // why backward work could not proceed in this step
	stuckRescans []chains.StuckRescan // an operator's rescan, if it is the cause
	utxoChain    string               // the name of the UTXO chain that Chain is a network of, or empty
}

// Rescan is a walk down the best chain through blocks that were read before
// somebody asked for what may be in them. Downwards, because then each block
// is the one that the block above names, and none can be slipped in below the
// window.
type Rescan struct {
	First uint64 `cbor:"1,keyasint"` // last height to be read
	Upto  uint64 `cbor:"2,keyasint"` // heights below are still to be read
	Hash  string `cbor:"3,keyasint"` // of the block at Upto−1
	Early bool   `cbor:"4,keyasint"` // an operator's: also what is more than Window older than its address

	// Since is the lowest number of the addresses to look for. If it is 0, the Index is not consulted.
	Since uint64 `cbor:"-"` // stored by packScopes

	// Needed is the lowest height of the other work that was merged into an operator's rescan, and must outlast it.
	Needed *uint64 `cbor:"5,keyasint,omitempty"`
}

// Natives is a round through the watched addresses, each asked for its balance.
type Natives struct {
	Height uint64   `cbor:"1,keyasint"` // finalized one at which the round began
	Next   uint64   `cbor:"2,keyasint"` // number of the address that is next
	Rich   []string `cbor:"3,keyasint"` // those that hold what is not counted, sorted
}

// Block is one block of the best chain.
type Block struct {
	Height uint64 `cbor:"1,keyasint"`
	Hash   string `cbor:"2,keyasint"`
	Rate   uint64 `cbor:"3,keyasint"` // Bitcoin: average fee rate, sat/kvB; Ethereum: base fee, wei
	Full   bool   `cbor:"4,keyasint"` // Bitcoin: at least half full
	Bits   uint32 `cbor:"5,keyasint"` // Bitcoin: the target

	Nanos uint64 `cbor:"6,keyasint,omitempty"` // Internet Computer: its time
}

// Spend is a resource of ours consumed by a transaction.
type Spend struct {
	Resource string         `cbor:"1,keyasint"`
	TxID     string         `cbor:"2,keyasint"`
	Payload  string         `cbor:"3,keyasint"` // what identifies the bytes without their signature
	Height   uint64         `cbor:"4,keyasint"`
	Block    string         `cbor:"5,keyasint"`
	Outcome  ledger.Outcome `cbor:"6,keyasint"`          // Ethereum, once its receipt is final; else 0
	Fee      fixed.Int      `cbor:"7,keyasint"`          // likewise, wei
	Kept     fixed.Int      `cbor:"8,keyasint,omitzero"` // likewise, what the token took for itself
}

// Ignored is a chains.Ignored with its height.
type Ignored struct {
	Height  uint64 `cbor:"1,keyasint"`
	TxID    string `cbor:"2,keyasint"`
	Address string `cbor:"3,keyasint"`
	Reason  string `cbor:"4,keyasint"`
}

// Found is what an adapter found in one block.
type Found struct {
	Block
	Parent  string
	Inflows []ledger.InflowFact
	Spends  []Spend
	Ignored []Ignored
	Coins   []Coin // outputs at scripts of ours, and
	Gone    []Gone // outputs of ours that were spent
	Hidden  bool   // of Coins, some are known by their outpoints alone when they are spent

	// Incomplete means that the chain node lacks data of an old block, so deposits may be missing.
	Incomplete bool

	// Opaque means that the sender of a transaction is unknown, so a spend may be missing.
	Opaque bool

	// Parties are for the Index: everything that the block pays or spends from, watched or not.
	Parties []Party
}

// Source reads the best chain of the member's node.
type Source interface {
	Best(ctx context.Context) (height uint64, err error)
	HashAt(ctx context.Context, height uint64) (string, error)
	// Read returns the blocks from … to in order. It asks w about what it meets.
	Read(ctx context.Context, from, to uint64, w Want) ([]Found, error)
}

// Want says what to look for.
type Want struct {
	view    chains.View
	anchors map[string]bool
	state   *State
	early   bool
	scope   *scope // nil: all addresses
}

// Want is what a view wants of a block.
func (s *State) Want(v chains.View) Want {
	w := Want{view: v, anchors: make(map[string]bool, len(v.Anchors)), state: s}
	for _, a := range v.Anchors {
		w.anchors[a.Name] = true
	}
	return w
}

// Address reports whether an inflow to the address at the height is looked for.
func (w Want) Address(addr string, height uint64) bool {
	// A rescan that skips blocks must leave other addresses alone, or it could find one of their
	// coins again without the spend.
	if w.view.Watched == nil || w.scope != nil && !w.scope.addresses[addr] {
		return false
	}
	from, ok := w.view.Watched.From(addr)
	return ok && (w.early || height+Window >= from)
}

// Anchors are those of open batches.
func (w Want) Anchors() []string { return slices.Sorted(maps.Keys(w.anchors)) }

// Resource reports whether the ledger or the picture holds this outpoint.
func (w Want) Resource(name string) bool {
	_, ok := w.state.Inflows[name]
	return ok || w.anchors[name] || w.view.Coin != nil && w.view.Coin(name)
}

// Coin reports whether the picture has an output as one at a script of ours.
func (w Want) Coin(txid [32]byte, output uint32) bool { return w.state.Coins.has(txid, output) }

// Skips reports whether an output is too small to be followed.
func (w Want) Skips(sats uint64) bool { return sats < w.view.MinSats }

// Limits bound one step.
type Limits struct {
	Start uint64 // first height of interest
	Steps uint64 // blocks read per step; a rescan has as many again
	Chunk uint64 // blocks per Read

	// Exhausted reports whether the step has used its budget of requests; nil means no budget.
	// A step always reads one chunk of new blocks and one of a rescan, so that both make progress.
	Exhausted func() bool

	// Longest: a branch is better only if it has more blocks. Work of a few
	// blocks is counted so on Bitcoin; elsewhere votes count.
	Longest bool
	// Final is the depth from which a block is final on a chain that does not say itself
	// what is: a branch that leaves it is followed, and told of for as many blocks.
	//
	// Why not refused, as below State.Final: it is the chain now, and a vote is to go on with it.
	Final uint64
	// Fits says why a block cannot follow its parent, as far as headers tell;
	// nil: not asked.
	Fits func(parent, child Block) error

	// Index lets a rescan for new addresses skip blocks; nil: it reads them all. The source must then
	// fill Found.Parties.
	Index *Index
}

// allows reports whether a step that may read left more blocks starts another chunk.
func (l Limits) allows(left uint64) bool {
	return left > 0 && (left == l.Steps || l.Exhausted == nil || !l.Exhausted())
}

// Load decodes a cursor; an empty one begins at start.
func Load(c chains.Cursor, chain string, start uint64) (*State, error) {
	s := &State{Chain: chain, Next: start}
	if len(c) > 0 {
		*s = State{}
		if err := ledger.Unmarshal(c, s); err != nil {
			return nil, fmt.Errorf("%w: %w", chains.ErrCursor, err)
		}
		if s.Chain != chain {
			return nil, fmt.Errorf("%w: it is for %s, expected %s", chains.ErrCursor, s.Chain, chain)
		}
	}
	if on, _, err := address.UTXONetwork(chain); err == nil {
		s.utxoChain = on.Name
	}
	s.Inflows = make(map[string]ledger.InflowFact, len(s.InflowList))
	for _, f := range s.InflowList {
		s.Inflows[f.ID] = f
	}
	s.Spends = make(map[string]Spend, len(s.SpendList))
	for _, p := range s.SpendList {
		s.Spends[p.Resource] = p
	}
	if len(s.CoinBytes)%coinSize != 0 {
		return nil, fmt.Errorf("%w: coins of %d bytes", chains.ErrCursor, len(s.CoinBytes))
	}
	s.Coins = Coins{packed: s.CoinBytes}
	s.InflowList, s.SpendList, s.CoinBytes = nil, nil, nil
	if err := s.unpackScopes(); err != nil {
		return nil, err
	}
	return s, nil
}

// Cursor encodes the state.
func (s *State) Cursor() chains.Cursor {
	out := *s
	for _, id := range slices.Sorted(maps.Keys(s.Inflows)) {
		out.InflowList = append(out.InflowList, s.Inflows[id])
	}
	for _, name := range slices.Sorted(maps.Keys(s.Spends)) {
		out.SpendList = append(out.SpendList, s.Spends[name])
	}
	out.CoinBytes = s.Coins.packed
	out.packScopes()
	return ledger.Marshal(out)
}

// Again is chains.Chain's Rescan, for every adapter.
func Again(c chains.Cursor, chain string, start, height uint64) (chains.Cursor, error) {
	s, err := Load(c, chain, start)
	if err != nil {
		return c, err
	}
	s.Look(max(start, height), true)
	return s.Cursor(), nil
}

// Head is the best block read; false before the first.
func (s *State) Head() (Block, bool) {
	if len(s.Blocks) == 0 {
		return Block{}, false
	}
	return s.Blocks[len(s.Blocks)-1], true
}

// At returns the block of a height inside the window.
func (s *State) at(height uint64) (Block, bool) {
	if len(s.Blocks) == 0 || height < s.Blocks[0].Height || height >= s.Next {
		return Block{}, false
	}
	return s.Blocks[height-s.Blocks[0].Height], true
}

// Hash is the block hash of a height inside the window, or empty.
func (s *State) Hash(height uint64) string {
	b, _ := s.at(height)
	return b.Hash
}

// Step follows the best chain. It returns how many blocks are still unread.
func (s *State) Step(ctx context.Context, v chains.View, src Source, lim Limits) (behind uint64, err error) {
	s.stuck, s.stuckRescans = nil, nil
	s.EndRescans(v)
	best, err := src.Best(ctx)
	if err != nil {
		return 0, fmt.Errorf("best block: %w", err)
	}
	if len(s.Blocks) == 0 && best < s.First {
		return 0, fmt.Errorf("%w: its best block is %d, but this node begins at block %d", chains.ErrBehind, best, s.First)
	}
	// Where the node has more blocks, the next one names its parent; where it has as many, a
	// fork shows with the block after it. So only a node that has less is asked at once.
	if best+1 < s.Next {
		if err := s.unwind(ctx, src, best, lim); err != nil {
			return 0, err
		}
	}
	if lim.Index != nil && len(s.Blocks) > 0 {
		// A new address is effective from a height inside the window, and is looked for a Window below that.
		lim.Index.trim(s.Blocks[0].Height-min(s.Blocks[0].Height, Window), maxParties)
	}
	s.admit(v, lim)
	w, next := s.Want(v), s.Next
	err = s.advance(ctx, w, src, best, lim)
	if errors.Is(err, errMoved) && s.Next == next {
		if err := s.unwind(ctx, src, best, lim); err != nil {
			return 0, err
		}
		err = s.advance(ctx, w, src, best, lim)
	}
	// A node that is asked too much answers some of it: that is kept, or no step would ever end.
	if err != nil && (s.Next <= next || !Transient(err) || ctx.Err() != nil) {
		return 0, err
	}
	if err == nil {
		s.rescan(ctx, w, src, lim)
	} else if s.low() != none {
		s.Setback(false, err) // The rescans did not get their turn.
	}
	if s.stuck != nil && ctx.Err() != nil {
		return 0, s.stuck // A cancellation says nothing about the endpoint.
	}
	if s.Next > next {
		s.forgetGifts(v)
	}
	if err := s.Shrink(v); err != nil {
		return 0, err
	}
	if best+1 > s.Next {
		behind = best + 1 - s.Next
	}
	return behind, nil
}

// unwind drops what left the best chain. A node that only forgot blocks has no
// better chain to show.
func (s *State) unwind(ctx context.Context, src Source, best uint64, lim Limits) error {
	if len(s.Blocks) == 0 {
		return nil
	}
	keep := len(s.Blocks)
	for ; keep > 0; keep-- {
		b := s.Blocks[keep-1]
		if b.Height > best {
			continue
		}
		hash, err := src.HashAt(ctx, b.Height)
		if err != nil {
			return fmt.Errorf("block %d: %w", b.Height, err)
		}
		if hash == b.Hash {
			break
		}
	}
	if keep == len(s.Blocks) {
		return nil
	}
	first := s.Blocks[0].Height
	fork := first + uint64(keep)
	if best < fork || lim.Longest && best < s.Next {
		return fmt.Errorf("%w: its best block is %d, but this node has read block %d", chains.ErrBehind, best, s.Next-1)
	}
	if keep == 0 && first != lim.Start {
		return fmt.Errorf("%w: none of the blocks %d to %d that this node read is in the best chain", chains.ErrDeepFork, first, s.Next-1)
	}
	if fork <= s.Final {
		return fmt.Errorf("%w: the fork is at block %d, but blocks were final up to %d", chains.ErrDeepFork, fork, s.Final)
	}
	if lim.Final > 0 && fork+lim.Final <= s.Next {
		s.Forked = best + lim.Final
	}
	s.Blocks = s.Blocks[:keep]
	s.Next = fork
	// A walk that is stuck can outlast the window, and must not keep a hash of the old branch.
	if r := s.Rescan; r != nil && r.Upto > fork {
		r.Upto, r.Hash = fork, s.Hash(fork-1)
	}
	if s.Search != nil && s.Search.Upto > fork {
		s.Search = nil
	}
	gone := func(height uint64) bool { return height >= s.Next }
	maps.DeleteFunc(s.Inflows, func(_ string, f ledger.InflowFact) bool { return gone(f.Height) })
	maps.DeleteFunc(s.Spends, func(_ string, p Spend) bool { return gone(p.Height) })
	s.Coins.unwind(s.Next)
	s.Ignored = slices.DeleteFunc(s.Ignored, func(i Ignored) bool { return gone(i.Height) })
	return nil
}

// admit asks for a rescan where blocks that may matter were read without an
// address. A ledger behind the one of the last step is believed: what it has
// not heard of is not looked for, and is new again later. So are
// uncertified addresses if a rewind has changed any of them.
func (s *State) admit(v chains.View, lim Limits) {
	if v.Watched == nil {
		s.Known, s.Uncertified, s.Fingerprint = 0, 0, nil
		return
	}
	all, certified := v.Watched.Registered(), s.Known-min(s.Uncertified, s.Known)
	if all < s.Known || !slices.Equal(fingerprint(v.Watched, certified, s.Known), s.Fingerprint) {
		s.Known = certified
	}
	r := Rescan{First: none}
	if lim.Index != nil {
		r.Since = s.Known
	}
	for n := s.Known; n < all; n++ {
		addr, ok := v.Watched.Number(n)
		if !ok {
			continue
		}
		if from, watched := v.Watched.From(addr); watched {
			r.First = min(r.First, max(lim.Start, s.First, from-min(from, Window)))
		}
	}
	certified = max(min(certified, all), all-min(v.Uncertified, all))
	s.Known, s.Uncertified, s.Fingerprint = all, all-certified, fingerprint(v.Watched, certified, all)
	s.look(r)
}

// fingerprint identifies the addresses with the numbers from … to−1. It is nil for an empty range.
func fingerprint(w chains.Watched, from, to uint64) []byte {
	if from == to {
		return nil
	}
	h := sha256.New()
	for n := from; n < to; n++ {
		if addr, ok := w.Number(n); ok {
			h.Write([]byte(addr + "\n"))
		}
	}
	return h.Sum(nil)
}

// Look asks for a rescan of what was read from the height first on; early: for
// coins at any distance before their address was registered.
func (s *State) Look(first uint64, early bool) { s.look(Rescan{First: first, Early: early}) }

// look starts a rescan with the First, Early and Since of r, or merges it into the waiting one.
func (s *State) look(r Rescan) {
	switch {
	case r.First >= s.Next:
	case s.Rescan == nil:
		head, _ := s.Head()
		r.Upto, r.Hash = s.Next, head.Hash
		s.Rescan = &r
	case s.Waiting == nil:
		s.Waiting = &r
	default:
		w := s.Waiting
		s.Waiting = &Rescan{First: min(r.First, w.First), Early: r.Early || w.Early, Since: min(r.Since, w.Since)}
		if needed := min(r.needed(), w.needed()); s.Waiting.Early && needed != none {
			s.Waiting.Needed = &needed
		}
	}
}

var errMoved = errors.New("the best chain changed while it was being read")

func (s *State) advance(ctx context.Context, w Want, src Source, best uint64, lim Limits) error {
	for left := lim.Steps; lim.allows(left) && s.Next <= best; {
		n := min(left, lim.Chunk, best+1-s.Next)
		found, err := read(ctx, w, src, lim.Index, s.Next, s.Next+n-1)
		if err != nil {
			return err
		}
		for _, f := range found {
			parent, ok := s.Head()
			switch {
			case ok && f.Parent != parent.Hash:
				// The chain may move while it is read: nothing is kept, the
				// next step finds the fork.
				return fmt.Errorf("block %d: %w", f.Height, errMoved)
			case ok && lim.Fits != nil:
				if err := lim.Fits(parent, f.Block); err != nil {
					return fmt.Errorf("%w: block %d: %w", chains.ErrEndpoint, f.Height, err)
				}
			}
			s.Blocks = append(s.Blocks, f.Block)
			s.Next++
			s.add(f)
			if f.Incomplete {
				s.look(Rescan{First: f.Height})
			}
		}
		left -= n
	}
	return nil
}

// read fetches blocks and checks that they are as many as were asked for.
func read(ctx context.Context, w Want, src Source, x *Index, from, to uint64) ([]Found, error) {
	if err := w.MakeRoom(); err != nil {
		return nil, err
	}
	found, err := src.Read(ctx, from, to, w)
	if err != nil {
		return nil, fmt.Errorf("read blocks %d to %d: %w", from, to, err)
	}
	if uint64(len(found)) != to-from+1 {
		return nil, fmt.Errorf("%w: %d blocks for %d to %d", chains.ErrEndpoint, len(found), from, to)
	}
	for i, f := range found {
		if f.Height != from+uint64(i) {
			return nil, fmt.Errorf("%w: block %d for %d", chains.ErrEndpoint, f.Height, from+uint64(i))
		}
		if x != nil && !f.Incomplete {
			x.add(f)
		}
	}
	return found, nil
}

// add enters what a block holds; twice is once.
func (s *State) add(f Found) {
	s.Opaque = s.Opaque || f.Opaque
	for _, in := range f.Inflows {
		s.Inflows[in.ID] = in
	}
	for _, p := range f.Spends {
		if old, ok := s.Spends[p.Resource]; !ok || old.Block != p.Block || old.TxID != p.TxID {
			s.Spends[p.Resource] = p
		}
	}
	for _, k := range f.Coins {
		s.Coins.arrive(k)
	}
	for _, g := range f.Gone {
		s.Coins.spend(g, f.Height, s.low() != none)
	}
	for _, i := range f.Ignored {
		if !slices.Contains(s.Ignored, i) {
			s.Ignored = append(s.Ignored, i)
		}
	}
	if n := len(s.Ignored); n > MaxIgnored {
		s.Ignored = slices.Delete(s.Ignored, 0, n-MaxIgnored)
	}
}

// Prune forgets what is deep and of no more interest. Blocks from keep on stay.
func (s *State) Prune(v chains.View, keep uint64, open func(Spend) bool) {
	head, ok := s.Head()
	if !ok {
		return
	}
	old := func(height uint64) bool { return height+Window < head.Height }
	s.pruneInflows(v)
	maps.DeleteFunc(s.Spends, func(_ string, p Spend) bool { return old(p.Height) && !open(p) })
	s.Coins.prune(head.Height, s.low())
	s.Ignored = slices.DeleteFunc(s.Ignored, func(i Ignored) bool { return old(i.Height) })
	first := head.Height - min(head.Height, Window)
	first = max(min(first, keep), head.Height-min(head.Height, maxWindow))
	s.Blocks = slices.DeleteFunc(s.Blocks, func(b Block) bool { return b.Height < first })
}

// pruneInflows forgets the arrivals at addresses that are not watched, and the deep ones that need no attestation.
func (s *State) pruneInflows(v chains.View) {
	head, _ := s.Head()
	maps.DeleteFunc(s.Inflows, func(id string, f ledger.InflowFact) bool {
		if v.Watched == nil {
			return true
		}
		if _, watched := v.Watched.From(f.Address); !watched {
			return true
		}
		return f.Height+Window < head.Height && (v.Counted != nil && v.Counted(id) || v.Obsolete != nil && v.Obsolete(f))
	})
}

// Observe is the part of the picture that is alike on every chain.
func (s *State) Observe(chain string, behind uint64) chains.Observations {
	o := chains.Observations{Behind: behind, Again: s.again(), Stuck: s.stuck, StuckRescans: s.stuckRescans, Blocks: make(map[uint64]string, len(s.Blocks))}
	for _, b := range s.Blocks {
		o.Blocks[b.Height] = b.Hash
	}
	head, ok := s.Head()
	if !ok {
		return o
	}
	o.Head = ledger.HeightReport{Chain: chain, Height: head.Height, Hash: head.Hash}
	o.Forked = head.Height < s.Forked
	if behind == 0 {
		o.Scanned = &chains.Scan{Height: min(head.Height, max(s.low(), 1)-1), Addresses: s.Known}
	}
	for _, id := range slices.Sorted(maps.Keys(s.Inflows)) {
		f := s.Inflows[id]
		o.Inflows = append(o.Inflows, chains.Seen{Fact: f, Depth: head.Height - f.Height + 1})
	}
	for _, i := range s.Ignored {
		o.Ignored = append(o.Ignored, chains.Ignored{TxID: i.TxID, Address: i.Address, Reason: i.Reason})
	}
	return o
}

// Match turns the spends into what the view's batches make of them. Payload is
// the identity of an attempt's bytes; conclude fills Final, Outcome and Fee;
// mine says whether a spend without an open batch still concerns the ledger.
func (s *State) Match(v chains.View, payload func(ledger.Attempt) (string, error),
	conclude func(*chains.SeenSpend, Spend, *ledger.Attempt) error, mine func(Spend) bool) ([]chains.SeenSpend, error) {
	head, _ := s.Head()
	anchors := make(map[string]chains.Anchor, len(v.Anchors))
	planned := map[string]bool{}
	for _, a := range v.Anchors {
		anchors[a.Name] = a
		for _, t := range a.Attempts {
			id, err := payload(t)
			if err != nil {
				return nil, fmt.Errorf("batch %d attempt %d: %w", a.Batch, t.K, err)
			}
			planned[id] = true
		}
	}
	var out []chains.SeenSpend
	for _, name := range slices.Sorted(maps.Keys(s.Spends)) {
		p := s.Spends[name]
		seen := chains.SeenSpend{
			Anchor: name, Foreign: true, Height: p.Height, Block: p.Block,
			Depth: head.Height - p.Height + 1, TxID: p.TxID,
		}
		a, open := anchors[name]
		if !open && (planned[p.Payload] || !mine(p)) {
			continue // a further input of ours, or settled long ago
		}
		seen.Batch = a.Batch
		var by *ledger.Attempt
		for i := range a.Attempts {
			t := &a.Attempts[i]
			id, err := payload(*t)
			if err != nil {
				return nil, fmt.Errorf("batch %d attempt %d: %w", a.Batch, t.K, err)
			}
			if id == p.Payload && (by == nil || t.K < by.K) {
				by, seen.Attempt, seen.Foreign = t, t.K, false
			}
		}
		if err := conclude(&seen, p, by); err != nil {
			return nil, fmt.Errorf("spend of %s: %w", name, err)
		}
		out = append(out, seen)
	}
	return out, nil
}

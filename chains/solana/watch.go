package solana

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/gagliardetto/solana-go"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/chains/internal/endpoint"
	"github.com/coffer-network/coffer/chains/internal/follow"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
)

const (
	// window is the age in blocks up to which Custody accepts a height. It is two minutes, twice as long as a
	// reconciliation waits for the members' attestations.
	window = 600
	// stepAccounts is the number of accounts of the rotation that a step without a focus queries.
	stepAccounts = 400
	// stepNumbers limits the addresses, of all chains, that a step scans to find those accounts.
	stepNumbers = 20_000
	// maxEvents limits the size of the chain view. Each event is a transaction for which somebody paid a fee.
	maxEvents = 1 << 17
	// finalityLimit is how long the finalized height may stand still. It normally advances every second.
	finalityLimit = 10 * time.Minute
)

// state is the follower's state, which the cursor encodes. Everything in it is final, so an event is removed
// only after the ledger has counted it.
type state struct {
	Chain   string              `cbor:"1,keyasint"` // CAIP-2, so that a cursor is not used for another chain
	Blocks  []spot              `cbor:"2,keyasint"` // former values of Recent, and the newest block read, by height
	Recent  spot                `cbor:"3,keyasint"`
	Inflows []ledger.InflowFact `cbor:"4,keyasint"` // by id
	Numbers []number            `cbor:"5,keyasint"` // of open batches, by anchor
	Held    []held              `cbor:"6,keyasint"` // the backlog, and accounts that this step has read, by key
	Next    uint64              `cbor:"7,keyasint"` // the number of the next watched address in the rotation
	Rescan  *uint64             `cbor:"8,keyasint"` // if set, the rotation reads all histories from their beginning

	settled balances // accounts that ever had a balance; an entry of Held takes precedence
}

// head returns the newest block read.
func (s *state) head() spot {
	if len(s.Blocks) == 0 {
		return spot{}
	}
	return s.Blocks[len(s.Blocks)-1]
}

// note records a block.
func (s *state) note(b spot) {
	i, there := slices.BinarySearchFunc(s.Blocks, b.Height, func(x spot, height uint64) int { return int(x.Height) - int(height) })
	if !there {
		s.Blocks = slices.Insert(s.Blocks, i, b)
	}
}

// Watch implements chains.Chain. Blocks are not read: a step asks for the state of accounts, and
// for the history of those whose balance changed.
func (c *Chain) Watch(ctx context.Context, v chains.View, cur chains.Cursor) (chains.Observations, chains.Cursor, error) {
	o, next, err := c.watch(ctx, v, cur)
	if err != nil {
		return chains.Observations{}, cur, fmt.Errorf("watch %s: %w", c.name, err)
	}
	return o, next, nil
}

func (c *Chain) watch(ctx context.Context, v chains.View, cur chains.Cursor) (o chains.Observations, _ chains.Cursor, err error) {
	defer endpoint.Contain(&err)
	s, err := c.load(cur)
	if err != nil {
		return o, nil, err
	}
	if err := c.checkNetwork(ctx); err != nil {
		return o, nil, err
	}
	look, err := c.look(s, v)
	if err != nil {
		return o, nil, err
	}
	keys := look.keys
	if len(keys) == 0 { // Any query returns the newest slot.
		keys = []solana.PublicKey{solana.SystemProgramID}
	}
	now, slot, err := c.node.accounts(ctx, keys, amountAt, amountBytes, s.head().Slot)
	if err != nil {
		return o, nil, err
	}
	head := s.head()
	var made int64
	if slot != head.Slot {
		if head, made, err = c.node.datedBlock(ctx, slot); err != nil {
			return o, nil, err
		}
		if was := s.head(); head.Height <= was.Height {
			return o, nil, fmt.Errorf("%w: block %d in slot %d, %d in slot %d", chains.ErrEndpoint, head.Height, slot, was.Height, was.Slot)
		}
		if head.Height > s.head().Height+life/2 { // A sweep stays in the view for at least this long, even if it is settled.
			s.doubtUnswept()
		}
		s.note(head)
	} else if c.last.Load() == nil { // After a restart, only the timestamp shows how long the height has stood still.
		if _, made, err = c.node.datedBlock(ctx, slot); err != nil {
			return o, nil, err
		}
	}
	markers, floats, purses := now[:len(v.Anchors)], now[len(v.Anchors):len(look.keys)-len(look.purses)], now[len(look.keys)-len(look.purses):]
	for i, a := range v.Floats {
		o.Floats = append(o.Floats, ledger.FloatFact{Chain: c.name, Address: a, Amount: fixed.New(amountOf(floats[i], solana.PublicKey{}))})
	}
	// Whatever can fail the step comes before the deposits, so that it cannot discard their progress.
	if v.Focus != nil && !v.Focus.Recent {
		s.Recent = spot{}
	} else if err := c.recent(ctx, s, head); err != nil {
		return o, nil, fmt.Errorf("recent block: %w", err)
	}
	if err := c.costs(ctx, v, head, &o); err != nil {
		return o, nil, fmt.Errorf("fees: %w", err)
	}
	read := &reading{c: c, s: s, head: head, heights: map[uint64]spot{head.Slot: head}, retired: v.IsRetired, vaults: v.Vaults}
	c.rememberAttempts(v, head)
	if o.Spends, err = read.numbers(ctx, v, markers); err != nil {
		return o, nil, err
	}
	if err := read.arrivals(ctx, look, purses); err != nil {
		return o, nil, err
	}
	s.prune(v, head)
	if n := len(s.Inflows) + len(s.Numbers); n > maxEvents {
		return o, nil, fmt.Errorf("%w: %d, at most %d", chains.ErrPicture, n, maxEvents)
	}
	c.last.Store(&head)

	o.Head = ledger.HeightReport{Chain: c.name, Height: head.Height, Hash: head.Hash}
	o.Ignored = read.ignored
	o.Polling = &chains.Polling{
		Backlog: len(s.due()), Unexplained: read.unexplained,
		Unreachable: slices.ContainsFunc(s.backlog(), func(h *held) bool { return h.Unreachable && h.Failures >= unreachableAfter }),
	}
	o.Tip = o.Head // The adapter reads only finalized blocks.
	o.Blocks = make(map[uint64]string, len(s.Blocks))
	for _, b := range s.Blocks {
		o.Blocks[b.Height] = b.Hash
	}
	if s.Recent.Hash != "" {
		o.Recent = &ledger.RecentFact{Chain: c.name, Height: s.Recent.Height, Hash: s.Recent.Hash}
	}
	for _, f := range s.Inflows {
		if watches(v, f.Address) {
			o.Inflows = append(o.Inflows, chains.Seen{Fact: f, Depth: head.Height - min(f.Height, head.Height) + 1})
		}
	}
	if s.Rescan != nil && v.Watched != nil {
		o.Again = v.Watched.Registered() - min(s.Next, v.Watched.Registered())
	}
	o.MarkBlind(c.freshness.Check(time.Now(), head.Height, made, finalityLimit))
	return o, s.cursor(), nil
}

func watches(v chains.View, address string) bool {
	if v.Watched == nil {
		return false
	}
	_, ok := v.Watched.From(address)
	return ok
}

// prune forgets what is settled. It keeps deposits to an address that the view lacks: the ledger
// may be behind after a restart or a rewind, and the account's history is not read a second time.
func (s *state) prune(v chains.View, head spot) {
	old := func(height uint64) bool { return height+window < head.Height }
	s.Blocks = slices.DeleteFunc(s.Blocks, func(b spot) bool { return old(b.Height) || b != head && b.Height%ledger.RecentEvery != 0 })
	s.Inflows = slices.DeleteFunc(s.Inflows, func(f ledger.InflowFact) bool {
		// The ledger never counts what arrives at a vault, such as a sweep.
		return v.Counted != nil && v.Counted(f.ID) || old(f.Height) && slices.Contains(v.Vaults, f.Address)
	})
	if len(s.Inflows) > follow.MaxDust {
		excess := follow.ExcessDust(v, slices.Values(s.Inflows))
		s.Inflows = slices.DeleteFunc(s.Inflows, func(f ledger.InflowFact) bool { return excess[f.ID] })
	}
	s.Numbers = slices.DeleteFunc(s.Numbers, func(n number) bool {
		return !slices.ContainsFunc(v.Anchors, func(a chains.Anchor) bool { return a.Name == n.Anchor })
	})
}

// recent finds the newest block whose height is a multiple of ledger.RecentEvery, so that members attest the
// same one. It records the block if the node confirms that its blockhash is valid.
func (c *Chain) recent(ctx context.Context, s *state, head spot) error {
	height := head.Height - head.Height%ledger.RecentEvery
	if height == s.Recent.Height {
		return nil
	}
	skipped := s.Recent.Hash != "" && height > s.Recent.Height+ledger.RecentEvery
	s.Recent = spot{}
	b, err := c.node.below(ctx, head, height)
	if err != nil {
		return err
	}
	var good inContext[bool]
	if err := c.node.call(ctx, &good, "isBlockhashValid", b.Hash, options(head.Slot, nil)); err != nil {
		return err
	}
	if good.Value {
		s.Recent = b
		s.note(b)
	}
	// Members also attest the previous such block, so that those whose steps are far apart have one in
	// common. The step succeeds even if it cannot be read.
	if good.Value && skipped {
		if before, err := c.node.below(ctx, b, height-ledger.RecentEvery); err == nil {
			s.note(before)
		}
	}
	return nil
}

// Rescan implements chains.Chain. It makes the follower read all histories again in full. A deposit that
// arrived before its address was registered is found without a rescan.
func (c *Chain) Rescan(cur chains.Cursor, height uint64) (chains.Cursor, error) {
	s, err := c.load(cur)
	if err != nil {
		return cur, err
	}
	if s.Rescan != nil {
		height = min(height, *s.Rescan)
	}
	s.Rescan, s.Next = &height, 0
	return s.cursor(), nil
}

// Reach verifies the node's network and the listed tokens. Watch verifies only the network, so
// that one unusable token does not stop the other assets.
func (c *Chain) Reach(ctx context.Context) (failure error) {
	defer endpoint.Contain(&failure)
	if err := c.checkNetwork(ctx); err != nil {
		return err
	}
	return c.checkMints(ctx)
}

// checkNetwork verifies the node's network. It remembers a success.
func (c *Chain) checkNetwork(ctx context.Context) error {
	if c.known.Load() {
		return nil
	}
	var genesis string
	if err := c.node.call(ctx, &genesis, "getGenesisHash"); err != nil {
		return err
	}
	if _, err := parseKey(genesis); err != nil {
		return fmt.Errorf("%w: genesis block %.50q", chains.ErrEndpoint, genesis)
	}
	// CAIP-2 names a chain by the first 32 characters of its genesis hash.
	if is := address.NamespaceSolana + ":" + genesis[:32]; is != c.param.CAIP2 {
		return &chains.NetworkError{Is: address.NetworkName(is), Want: address.NetworkName(c.param.CAIP2)}
	}
	c.known.Store(true)
	return nil
}

// Confirms reports whether this node agrees with the basis of another node's observations: the newest block,
// the deposits, and the consumed payout numbers.
func (c *Chain) Confirms(ctx context.Context, v chains.View, o chains.Observations) (_ bool, failure error) {
	defer endpoint.Contain(&failure)
	if err := c.checkNetwork(ctx); err != nil {
		return false, err
	}
	var known inContext[bool]
	err := patiently(ctx, func() (bool, error) {
		err := c.node.call(ctx, &known, "isBlockhashValid", o.Head.Hash, options(0, nil))
		return known.Value || err != nil, err
	})
	if err != nil || !known.Value {
		return false, err
	}
	if ok, err := c.showsAll(ctx, o.Inflows); err != nil || !ok {
		return false, err
	}
	var anchors []string
	for _, p := range o.Spends {
		anchors = append(anchors, p.Anchor)
	}
	gone, err := c.consumed(ctx, anchors)
	if err != nil {
		return false, err
	}
	for _, p := range o.Spends {
		if slices.Contains(gone, p.Anchor) == (p.Outcome != ledger.OutcomeExpired) {
			continue
		}
		if ok, err := c.showsForged(ctx, v, p); err != nil || !ok {
			return false, err
		}
	}
	return true, nil
}

// showsForged reports whether this node's history confirms an outcome that the state of its marker
// contradicts. That is possible only under a retired key.
func (c *Chain) showsForged(ctx context.Context, v chains.View, p chains.SeenSpend) (bool, error) {
	i := slices.IndexFunc(v.Anchors, func(a chains.Anchor) bool { return a.Name == p.Anchor })
	if payer, _, _ := strings.Cut(p.Anchor, ":"); i < 0 || !v.IsRetired(payer) {
		return false, nil
	}
	own, _, err := c.watch(ctx, chains.View{Anchors: v.Anchors[i : i+1], Vaults: v.Vaults, Retired: v.Retired}, nil)
	return len(own.Spends) == 1 && own.Spends[0].TxID == p.TxID, err
}

// showsAll reports whether the node has all of the inflows. It remembers those that it has confirmed
// even if it fails, so that a list that takes longer than the caller waits is finished by later calls.
func (c *Chain) showsAll(ctx context.Context, inflows []chains.Seen) (bool, error) {
	shown := map[ledger.InflowFact]bool{}
	if was := c.sure.Load(); was != nil {
		for _, in := range inflows {
			shown[in.Fact] = (*was)[in.Fact]
		}
	}
	defer c.sure.Store(&shown)
	for _, in := range inflows {
		if shown[in.Fact] {
			continue
		}
		if ok, err := c.shows(ctx, in.Fact); err != nil || !ok {
			return false, err
		}
		shown[in.Fact] = true
	}
	return true, nil
}

// shows reports whether the node has a deposit exactly as another node reported it.
func (c *Chain) shows(ctx context.Context, f ledger.InflowFact) (bool, error) {
	owner, err := parseKey(f.Address)
	if err != nil {
		return false, err
	}
	for _, p := range c.purses(owner) {
		id, ok := cutID(f.ID, p.key)
		if !ok || p.asset != f.Asset {
			continue
		}
		t, err := c.node.transaction(ctx, id)
		if errors.Is(err, chains.ErrBehind) {
			return false, nil
		}
		if err != nil {
			return false, err
		}
		b, err := c.node.block(ctx, t.Slot)
		before, after := t.change(p.key, p.mint)
		return err == nil && b.Height == f.Height && b.Hash == f.Block && after > before && fixed.New(after-before) == f.Amount, err
	}
	return false, nil
}

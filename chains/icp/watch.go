package icp

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/chains/internal/endpoint"
	"github.com/coffer-network/coffer/chains/internal/follow"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
)

// stepBlocks limits the blocks of one step. The main network takes an hour or more to produce that many.
const stepBlocks = 2000

// stepRequests is the budget after which a step starts no further page of blocks on any ledger, apart
// from each ledger's first. stepBlocks take 4 requests on the ICP ledger and 20 on a token's, and
// twice as many from an archive.
const stepRequests = 100

// maxPlaced bounds the results of searches that are kept while a token is unreadable.
const maxPlaced = 10 * stepBlocks

// position is the follower's progress on each ledger canister. The ICP ledger comes first.
type position struct {
	Chain string `cbor:"1,keyasint"`
	Books []read `cbor:"2,keyasint"`
}

// read is the progress on one ledger canister. Blocks may be false until they link to a certified tip, so the
// last verified state is kept in Sure until they do.
type read struct {
	Canister []byte `cbor:"1,keyasint"`
	State    []byte `cbor:"2,keyasint"`
	Unsure   bool   `cbor:"3,keyasint"` // State has not reached a certified tip, and reverts to Sure if it proves false
	Sure     []byte `cbor:"4,keyasint"`
}

// Watch implements chains.Chain.
func (c *Chain) Watch(ctx context.Context, v chains.View, cur chains.Cursor) (chains.Observations, chains.Cursor, error) {
	o, next, err := c.watch(ctx, v, cur)
	if err != nil {
		return chains.Observations{}, cur, fmt.Errorf("watch %s: %w", c.name, err)
	}
	return o, next, nil
}

func (c *Chain) watch(ctx context.Context, v chains.View, cur chains.Cursor) (o chains.Observations, _ chains.Cursor, err error) {
	defer endpoint.Contain(&err)
	at, err := c.position(c.progress.Resume(cur))
	if err != nil {
		return o, nil, err
	}
	defer func() {
		if follow.Transient(err) {
			c.progress.Keep(cur, ledger.Marshal(at))
			return
		}
		c.mu.Lock()
		defer c.mu.Unlock()
		if len(o.Unreadable) == 0 || len(c.placed) > maxPlaced { // A token that ran out of time continues with its searches.
			clear(c.placed)
		}
	}()
	exhausted := c.at.Budget(stepRequests)
	steps, errs := make([]*source, len(at.Books)), make([]error, len(at.Books))
	for i := range steps {
		if steps[i], err = c.begin(v, &at.Books[i]); err != nil {
			return o, nil, fmt.Errorf("%s: %w", address.Principal(at.Books[i].Canister), err)
		}
	}
	var tokens sync.WaitGroup
	for i := 1; i < len(steps); i++ {
		tokens.Go(func() { errs[i] = steps[i].guard(func() error { return steps[i].askTip(ctx) }) })
	}
	tokens.Wait()
	// The ICP ledger is queried last, because the blocks of tokens are reported at its heights.
	errs[0] = steps[0].askTip(ctx)
	unreadable := map[string]error{} // by canister
	for i, err := range errs {
		if id := steps[i].id; i > 0 && errors.Is(err, errStopped) || steps[i].concernsOnlyToken(ctx, err) {
			steps[i], unreadable[string(id)] = nil, err
		} else if err != nil {
			return o, nil, fmt.Errorf("%s: %w", address.Principal(id), err)
		}
	}
	for _, s := range steps {
		if s == nil || steps[0].behind > 0 {
			continue
		}
		s.icp, s.exhausted = steps[0], exhausted
		if s.isolated {
			if err := c.addIsolated(ctx, s, &o); err != nil {
				unreadable[string(s.id)] = err
			}
			continue
		}
		more, err := c.follow(ctx, s)
		if errors.Is(err, errEarly) {
			o.Behind++
			continue
		}
		if err != nil {
			return o, nil, fmt.Errorf("%s: %w", address.Principal(s.id), err)
		}
		if s.native {
			o = more
			continue
		}
		if more.Again > 0 {
			o.Scanned = nil // A token's rescan has no height on the ICP ledger.
		}
		o.Stuck = errors.Join(o.Stuck, more.Stuck)
		o.Behind, o.Again = o.Behind+more.Behind, o.Again+more.Again
		o.Inflows, o.Spends = append(o.Inflows, more.Inflows...), append(o.Spends, more.Spends...)
	}
	c.reportUnreadable(&o, unreadable)
	for _, s := range steps[1:] {
		o.StuckRescans = append(o.StuckRescans, s.stuckRescans()...)
	}
	c.forget(v)
	if err = c.fees(ctx, v, slices.Collect(maps.Keys(unreadable)), &o); err != nil {
		return o, nil, fmt.Errorf("fees: %w", err)
	}
	if o.Behind == 0 {
		o.Fee = &ledger.FeeReport{Chain: c.name, Rate: 1} // Each ledger canister has its own fee, which Gas reports.
	}
	return o, ledger.Marshal(at), nil
}

// position decodes a cursor and adds the ledger canisters listed since it was written. An empty cursor means
// the start of the chain.
func (c *Chain) position(cur chains.Cursor) (p position, err error) {
	if len(cur) == 0 {
		p = position{Chain: c.param.CAIP2, Books: []read{{Canister: c.canister("")}}}
	} else if err := ledger.Unmarshal(cur, &p); err != nil {
		return p, fmt.Errorf("%w: %w", chains.ErrCursor, err)
	}
	if p.Chain != c.param.CAIP2 || len(p.Books) == 0 || !c.isNative(p.Books[0].Canister) {
		return p, fmt.Errorf("%w: it is for %.60q, expected %s", chains.ErrCursor, p.Chain, c.param.CAIP2)
	}
	for _, id := range slices.Sorted(maps.Keys(c.assets)) {
		if !slices.ContainsFunc(p.Books, func(r read) bool { return string(r.Canister) == id }) {
			p.Books = append(p.Books, read{Canister: []byte(id)})
		}
	}
	return p, nil
}

// Rescan implements chains.Chain. It rereads as many blocks of each token as of the ICP ledger, or
// from the token's own start if the height is not above the chain's.
func (c *Chain) Rescan(cur chains.Cursor, height uint64) (chains.Cursor, error) {
	p, err := c.position(cur)
	if err != nil {
		return cur, err
	}
	var blocks uint64
	for i := range p.Books {
		r := &p.Books[i]
		s, err := follow.Load(r.State, c.param.CAIP2, c.param.Start)
		if err != nil {
			return cur, err
		}
		first := max(c.param.Start, height)
		switch {
		case i == 0:
			blocks = s.Next - min(first, s.Next)
		case height <= c.param.Start:
			first = 0 // The next step raises this to the token's start, which takes requests to find.
		default:
			first = s.Next - min(blocks, s.Next)
		}
		if len(r.State) > 0 || i == 0 {
			s.Look(first, true)
			r.State = s.Cursor()
		}
	}
	return ledger.Marshal(p), nil
}

// begin loads the follower's state for one ledger canister.
func (c *Chain) begin(v chains.View, r *read) (*source, error) {
	s := &source{book: c.bookIn(v, r.Canister), sender: c.senderOf(v, r.Canister), view: v, read: r}
	if s.native {
		s.start = c.param.Start
	}
	var err error
	if s.state, err = follow.Load(r.State, c.param.CAIP2, s.start); err != nil {
		return nil, err
	}
	if s.native {
		s.state.Begin(v.First)
	}
	if !s.native { // A follower knows itself by the empty name.
		if s.view.EndRescans = nil; slices.Contains(v.EndRescans, c.assets[string(s.id)]) {
			s.view.EndRescans = []string{""}
		}
		s.state.EndRescans(s.view)
	}
	s.view.Anchors = nil
	for _, a := range v.Anchors {
		if p := newest(a).Numbered; p != nil && bytes.Equal(c.canister(p.Token), s.id) {
			a.Name = paidBy(payer(p), p.Number)
			s.view.Anchors = append(s.view.Anchors, a)
		}
	}
	return s, nil
}

// askTip asks a ledger for its newest state.
func (s *source) askTip(ctx context.Context) error {
	return retryLagging(ctx, func() (err error) {
		s.tip, s.some, err = s.lookOnce(ctx, s.state.Next-min(s.state.Next, 1), atOnce)
		switch started := len(s.state.Blocks) > 0; {
		case err != nil:
			return err
		case s.tip.length == 0 && (s.native || started):
			return fmt.Errorf("%w: it has no blocks", chains.ErrBehind)
		case started && !s.read.Unsure && s.tip.length < s.state.Next:
			return fmt.Errorf("%w: it has %d blocks, but this node has read %d", chains.ErrBehind, s.tip.length, s.state.Next)
		}
		return nil
	})
}

// startOf returns the first block of a token that concerns the cluster. The token's height at the chain's
// start is not recorded, so it is found from the time of the chain's start, or of the ICP block late if that is
// higher. Starting at the tip would miss payments that a restored ledger has forgotten.
//
// The ICP ledger must have been read up to its tip, so that its start block is known to exist. If the token
// has had no block since then, the follower starts with its last one.
func (c *Chain) startOf(ctx context.Context, s *source, late uint64) (uint64, error) {
	first, err := c.book(c.canister("")).blocks(ctx, max(c.param.Start, late), 1)
	if err != nil {
		return 0, err
	}
	start, err := s.since(ctx, first[0].time, s.tip.length-1)
	if late > 0 { // The search for a new address covers a window of the token's own blocks.
		start -= min(start, follow.Window)
	}
	return start, err
}

// fromNow adapts the watched addresses to a token's ledger, which has its own heights. The follower searches
// for a new address in the blocks before the current one.
type fromNow struct {
	chains.Watched
	height uint64
}

func (w fromNow) From(address string) (uint64, bool) {
	_, ok := w.Watched.From(address)
	return w.height, ok
}

// follow runs one step on one ledger canister.
func (c *Chain) follow(ctx context.Context, src *source) (o chains.Observations, err error) {
	if src.tip.length == 0 {
		return o, nil
	}
	s, r := src.state, src.read
	page := uint64(atOnce)
	if !src.native {
		page = tokenPage
		if len(r.State) == 0 {
			if src.start, err = c.startOf(ctx, src, src.icp.state.First); err != nil {
				return o, err
			}
			s.Next = src.start
		}
		for _, again := range []*follow.Rescan{s.Rescan, s.Waiting} {
			if again != nil && again.Early && again.First == 0 {
				if again.First, err = c.startOf(ctx, src, 0); err != nil {
					again.First = 0
					s.RescanStuck()
					return o, err
				}
			}
		}
		if src.view.Watched != nil {
			src.view.Watched = fromNow{src.view.Watched, s.Next}
		}
	}
	behind, err := s.Step(ctx, src.view, src, follow.Limits{Start: src.start, Steps: stepBlocks, Chunk: page, Exhausted: src.exhausted})
	src.behind = behind
	head, some := s.Head()
	if err == nil && behind == 0 && some && head.Hash != src.tip.hash {
		err = fmt.Errorf("%w: block %d is not the one that the network certified", chains.ErrDeepFork, head.Height)
	}
	if errors.Is(err, chains.ErrDeepFork) {
		// The network has no forks, so the endpoint has fabricated blocks, in this step or an earlier one.
		if !r.Unsure {
			return o, fmt.Errorf("%w: %s", chains.ErrEndpoint, err.Error())
		}
		r.State, r.Unsure, r.Sure = r.Sure, false, nil
		src.behind = src.tip.length
		return chains.Observations{Behind: src.behind}, nil
	}
	if err != nil {
		return o, err
	}
	if !some { // The chain has not reached its start height yet.
		src.behind = 1
		return chains.Observations{Behind: 1}, nil
	}
	// If an imitation has replaced the record of the real payment, prove finds that again.
	maps.DeleteFunc(s.Spends, func(resource string, p follow.Spend) bool { return src.imitates(resource, p.Payload) })
	var dead []chains.SeenSpend
	if behind == 0 {
		s.Final = head.Height
		if dead, err = c.prove(ctx, src); err != nil {
			r.keep(s.Cursor(), false)
			return o, fmt.Errorf("look for payouts: %w", err)
		}
	}
	if o, err = c.observe(src, behind); err != nil {
		return o, err
	}
	o.Spends = append(o.Spends, dead...)
	for i := range o.Spends {
		o.Spends[i].Anchor = src.anchor(o.Spends[i].Anchor)
	}
	r.keep(s.Cursor(), behind > 0)
	return o, nil
}

// keep stores a newer state. If that state is unverified, it also retains the last verified one.
func (r *read) keep(state []byte, unsure bool) {
	switch {
	case !unsure:
		r.Sure = nil
	case !r.Unsure:
		r.Sure = r.State
	}
	r.State, r.Unsure = state, unsure
}

// observe returns the observations from certified blocks only.
func (c *Chain) observe(src *source, behind uint64) (o chains.Observations, err error) {
	s, v := src.state, src.view
	anchors := map[string]bool{}
	for _, a := range v.Anchors {
		anchors[a.Name] = true
	}
	s.Prune(v, s.Final, func(p follow.Spend) bool {
		height, _ := src.told(p.Height, p.Block)
		return anchors[p.Resource] || src.unplanned(p) || v.KeepsSpendsAt(height)
	})
	o = s.Observe(c.name, behind)
	certified := func(height uint64) bool { return height <= s.Final && (behind == 0 || s.Final > 0) }
	o.Inflows = slices.DeleteFunc(o.Inflows, func(in chains.Seen) bool { return !certified(in.Fact.Height) })
	maps.DeleteFunc(o.Blocks, func(height uint64, _ string) bool { return !certified(height) })
	for i := range o.Inflows {
		f := &o.Inflows[i].Fact
		f.Height, f.Block = src.told(f.Height, f.Block)
	}
	o.Head = ledger.HeightReport{}
	if hash := s.Hash(s.Final); hash != "" && certified(s.Final) {
		o.Head = ledger.HeightReport{Chain: c.name, Height: s.Final, Hash: hash}
	}
	o.Tip = o.Head
	o.Spends, err = s.Match(v, c.identity, func(seen *chains.SeenSpend, p follow.Spend, by *ledger.Attempt) error {
		if seen.Final = certified(p.Height); by != nil {
			seen.Outcome, seen.Fee = p.Outcome, p.Fee
		}
		seen.Height, seen.Block = src.told(p.Height, p.Block)
		return nil
	}, src.unplanned)
	o.Spends = slices.DeleteFunc(o.Spends, func(p chains.SeenSpend) bool { return !p.Final })
	return o, err
}

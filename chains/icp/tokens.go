package icp

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/chains/internal/endpoint"
	"github.com/coffer-network/coffer/chains/internal/follow"
	"github.com/coffer-network/coffer/ledger/address"
)

// Each token has its own canister, often on another subnet than ICP's. That subnet can be upgraded
// or stall, and the canister can stop or misbehave. This should not hold up the other assets.
//
// A token with its own sequence of payment numbers is isolated: whatever goes wrong with it makes
// only that token unreadable. A batch from before protocol version 5 has a number of the sequence that
// all assets shared. It is followed in the same way, but the signer waits until every token is readable.

const (
	// tokenLead is how far a token's block may be dated after ICP's certified time before the token
	// counts as failing. Until then it counts as behind.
	tokenLead = 30 * time.Second
	// tokenQueryTimeout bounds one query about an isolated token. A replica usually answers within a second.
	tokenQueryTimeout = 5 * time.Second
	// tokenTurn is the time after which a step starts no further page of an isolated token's blocks.
	tokenTurn = 2 * time.Second
	// tokenStepTimeout bounds the work that cannot be divided, such as the 50 queries that find a token's start.
	tokenStepTimeout = 40 * time.Second

	// A token that took more than slowFailure to fail is skipped for pauseFactor times as long, up to maxPause.
	slowFailure = time.Second
	pauseFactor = 12
	maxPause    = 4 * time.Minute
)

// errPaused means that a token is not queried, because its last failure delayed the other assets.
var errPaused = errors.New("the token's ledger was recently too slow")

// bookIn returns the reader of a ledger canister, which is isolated if the view numbers its token separately.
func (c *Chain) bookIn(v chains.View, canister []byte) *book {
	b := c.book(canister)
	b.isolated = !b.native && c.senderOf(chains.View{Vaults: v.Vaults, Sequence: v.Sequence}, canister).current.separate
	return b
}

// query is Chain.query for the ledger canister or one of its archives.
func (b *book) query(ctx context.Context, canister []byte, method string, args ...any) (any, error) {
	if b.isolated {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, tokenQueryTimeout)
		defer cancel()
	}
	return b.c.query(ctx, canister, method, args...)
}

// guard runs work for which the other assets wait. It pauses an isolated token whose work fails slowly.
func (b *book) guard(work func() error) (err error) {
	defer endpoint.Contain(&err)
	if !b.isolated {
		return work()
	}
	c, began := b.c, b.c.now()
	c.mu.Lock()
	paused := began.Before(c.pausedUntil[string(b.id)])
	c.mu.Unlock()
	if paused {
		return errPaused
	}
	err = work()
	if err == nil || errors.Is(err, errEarly) || errors.Is(err, chains.ErrNoBalance) { // Healthy tokens cause these too.
		return err
	}
	if took := c.now().Sub(began); took > slowFailure {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.pausedUntil[string(b.id)] = began.Add(took + min(pauseFactor*took, maxPause))
	}
	return err
}

// followIsolated is follow for an isolated token. It fails if backward work is stuck, but still returns
// the observations of new blocks then.
func (c *Chain) followIsolated(ctx context.Context, s *source) (o chains.Observations, err error) {
	ctx, cancel := context.WithTimeout(ctx, tokenStepTimeout)
	defer cancel()
	spent, end := c.at.Budget(stepRequests), c.now().Add(tokenTurn)
	s.exhausted = func() bool { return spent() || c.now().After(end) }
	err = s.guard(func() error {
		seen, err := c.follow(ctx, s)
		if errors.Is(err, errEarly) && s.useEarlierTip() {
			seen, err = c.follow(ctx, s)
		}
		if err != nil {
			return err
		}
		o = seen
		return o.Stuck
	})
	return o, err
}

// useEarlierTip prepares a step that met errEarly to be repeated with the tip of the last such step, and reports whether
// that tip is recent enough. Otherwise a transfer every second would hide a token whose subnet's clock is ahead.
func (s *source) useEarlierTip() bool {
	s.c.mu.Lock()
	earlier, known := s.c.earlyTips[string(s.id)]
	s.c.earlyTips[string(s.id)] = s.tip
	s.c.mu.Unlock()
	state, err := follow.Load(s.read.State, s.c.param.CAIP2, s.start)
	if !known || err != nil || earlier.time+uint64(tokenLead) < s.tip.time || earlier.length < state.Next || earlier.length >= s.tip.length {
		return false
	}
	if w, wrapped := s.view.Watched.(fromNow); wrapped {
		s.view.Watched = w.Watched
	}
	state.EndRescans(s.view)
	s.state, s.tip = state, earlier
	return true
}

// stuckRescans returns the operator's rescan of a token if it is stuck. s is nil if the token has not answered.
func (s *source) stuckRescans() []chains.StuckRescan {
	if s == nil {
		return nil
	}
	stuck := slices.Clone(s.state.StuckRescans())
	for i := range stuck {
		stuck[i].Asset = s.c.assets[string(s.id)]
	}
	return stuck
}

// addIsolated runs one step on an isolated token and adds the result to o. A token that is only behind counts
// as unreadable, because Behind would stop the payouts of all assets.
func (c *Chain) addIsolated(ctx context.Context, s *source, o *chains.Observations) error {
	more, err := c.followIsolated(ctx, s)
	o.Inflows, o.Spends = append(o.Inflows, more.Inflows...), append(o.Spends, more.Spends...)
	switch {
	case errors.Is(err, errEarly), err == nil && more.Behind > 0:
		o.Unreadable = append(o.Unreadable, c.assets[string(s.id)])
	case err != nil:
		return err
	case more.Again > 0:
		o.Again, o.Scanned = o.Again+more.Again, nil // A token's rescan has no height on the ICP ledger.
	}
	return nil
}

// concernsOnlyToken reports whether a call continues after an error about a canister. If the endpoint
// itself has failed, the requests about ICP's ledger fail too.
func (b *book) concernsOnlyToken(ctx context.Context, err error) bool {
	return err != nil && b.isolated && ctx.Err() == nil
}

// reportUnreadable adds the canisters that a step could not read to its observations.
func (c *Chain) reportUnreadable(o *chains.Observations, canisters map[string]error) {
	for _, id := range slices.Sorted(maps.Keys(canisters)) {
		cause := errStopped
		if errors.Is(canisters[id], chains.ErrUndecodable) {
			cause = chains.ErrUndecodable
		}
		o.Unreadable = append(o.Unreadable, c.assets[id])
		o.Ignored = append(o.Ignored, chains.Ignored{TxID: address.Principal([]byte(id)), Reason: "deposits of this token cannot be detected: " + cause.Error()})
	}
}

// VerifyTokens returns a *chains.AssetError unless each token's canister serves certified blocks and
// states its fee. It is not part of Reach, because a node must start while a token is unavailable.
func (c *Chain) VerifyTokens(ctx context.Context) (failure error) {
	defer endpoint.Contain(&failure)
	for _, id := range slices.Sorted(maps.Keys(c.assets)) {
		b := c.book([]byte(id))
		if b.native {
			continue
		}
		t, _, err := b.look(ctx, 0, 0)
		if err == nil {
			err = b.back(ctx, t, func(block) bool { return true })
		}
		if err == nil {
			_, err = b.terms(ctx)
		}
		if err != nil {
			return &chains.AssetError{Asset: c.assets[id], Reason: "the canister " + address.Principal(b.id) + " does not answer as an ICRC-1 ledger with certified ICRC-3 blocks"}
		}
	}
	return nil
}

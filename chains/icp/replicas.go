package icp

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/coffer-network/coffer/chains"
)

// A gateway sends each query to one replica of the subnet, which answers from its own state or from
// its cache. Two consecutive replies can therefore go back in time. This file makes them monotonic.

const (
	// lagTries is how often a query is sent before a lagging reply becomes an error.
	lagTries = 4
	// lagPause is added to the wait before each further retry. The first retry is sent at once,
	// because it will probably reach another replica.
	lagPause = 100 * time.Millisecond
)

// retryLagging calls try again while it fails with chains.ErrBehind, up to lagTries times in all.
func retryLagging(ctx context.Context, try func() error) error {
	for n := 0; ; n++ {
		err := try()
		if !errors.Is(err, chains.ErrBehind) || n == lagTries-1 {
			return err
		}
		select {
		case <-ctx.Done():
			return err
		case <-time.After(time.Duration(n) * lagPause):
		}
	}
}

// noteCertified records the time of a verified certificate about a canister.
func (c *Chain) noteCertified(canister []byte, nanos uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.certifiedAt[string(canister)] = max(c.certifiedAt[string(canister)], nanos)
}

// look returns the tip, and up to n blocks from a height on if the same reply has them. The tip is
// at least as new as every certificate about the ledger that the adapter verified before the call.
// It therefore includes every transfer that a certified balance or reply has shown.
func (b *book) look(ctx context.Context, from, n uint64) (t tip, some []block, err error) {
	err = retryLagging(ctx, func() error {
		t, some, err = b.lookOnce(ctx, from, n)
		return err
	})
	return t, some, err
}

// lookOnce is look without retries. It returns chains.ErrBehind if the replica lags.
func (b *book) lookOnce(ctx context.Context, from, n uint64) (tip, []block, error) {
	b.c.mu.Lock()
	known := b.c.certifiedAt[string(b.id)]
	b.c.mu.Unlock()
	t, some, err := b.queryTip(ctx, from, n)
	if err == nil && t.time < known {
		return tip{}, nil, fmt.Errorf("%w: a replica lags by at least %s", chains.ErrBehind, time.Duration(known-t.time))
	}
	return t, some, err
}

// cacheBuster is a further argument for a query that needs a current certificate. While a canister
// does not change, a replica repeats its reply to the same arguments for up to 60 seconds, with the
// old certificate. Candid requires canisters to ignore surplus arguments.
func (c *Chain) cacheBuster() uint64 { return uint64(c.now().UnixNano()) }

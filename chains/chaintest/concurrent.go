package chaintest

import (
	"errors"
	"sync"
	"testing"

	"github.com/coffer-network/coffer/chains"
)

// Together uses one adapter from several goroutines at once, as a node does. Run it with the race detector.
func Together(t *testing.T, w Numbered) {
	ctx, b, in := t.Context(), w.Batch(t), w.Deposit(t)
	c := w.Adapter(t)
	e := &eye{chain: c, view: chains.View{Anchors: []chains.Anchor{b.Anchor}}}
	e.watch(b.Addresses)
	e.watch(map[string]uint64{in.Address: 0})
	head := e.look(t, "the head", always).Head.Height
	raw := finish(t, c, b, 0)
	w.Mine(t, 1)
	var all sync.WaitGroup
	for what, does := range map[string]func() error{
		"watch": func() error {
			_, _, err := c.Watch(ctx, e.view, e.cursor)
			return err
		},
		"custody": func() error {
			_, err := c.Custody(ctx, e.view, e.cursor, chains.Ask{Asset: b.Pays[0].Asset, Height: head})
			if errors.Is(err, chains.ErrNoBalance) {
				return nil
			}
			return err
		},
		"consumed": func() error {
			_, err := c.Consumed(ctx, []string{b.Anchor.Name})
			return err
		},
		"broadcast": func() error {
			err := c.Broadcast(ctx, raw.Bytes)
			if r, rollup := w.(Rollup); rollup && !r.Replaces() && errors.Is(err, chains.ErrAnchorSpent) {
				return nil // The sequencer has used the nonce, and the chain node does not have that block yet.
			}
			return err
		},
		"reads": func() error {
			u, err := c.Build(b.Anchor.Attempts[1])
			if err == nil {
				_, _, err = c.Reads(u)
			}
			return err
		},
	} {
		all.Go(func() {
			for range 8 {
				if err := does(); err != nil {
					t.Errorf("%s beside all else: %v", what, err)
				}
			}
		})
	}
	all.Wait()
}

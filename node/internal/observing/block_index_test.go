package observing

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/plan/plantest"
)

// indexingChain adds one byte to its index in each step.
type indexingChain struct {
	chains.Chain
	index    []byte
	restored int
}

func (c *indexingChain) Watch(context.Context, chains.View, chains.Cursor) (chains.Observations, chains.Cursor, error) {
	c.index = append(c.index, 1)
	return chains.Observations{}, chains.Cursor{1}, nil
}

func (c *indexingChain) BlockIndex() chains.BlockIndex  { return c }
func (c *indexingChain) MarshalBinary() ([]byte, error) { return c.index, nil }

func (c *indexingChain) UnmarshalBinary(data []byte) error {
	c.index, c.restored = data, len(data)
	return nil
}

func TestBlockIndexSurvivesARestart(t *testing.T) {
	v, dir := plantest.Running(t).State.Frozen(), t.TempDir()
	follow := func() *indexingChain {
		chain := &indexingChain{}
		synctest.Test(t, func(t *testing.T) {
			proof := &lateProof{head: v.Head}
			proof.certified.Store(true)
			o := observerOf(t, v, proof, chain, noScales{})
			o.dir = dir
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			o.Follow(ctx, ledger.Bitcoin)
		})
		return chain
	}
	if before, after := follow(), follow(); len(before.index) == 0 || after.restored != len(before.index) {
		t.Errorf("%d of %d bytes were restored", after.restored, len(before.index))
	}
}

package icp_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/chains/chaintest"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/testnet/icpnode"
)

func TestNovelties(t *testing.T) {
	chaintest.RunNovelties(t, &contract{world: newWorld(t), prompt: true})
}

// inForm gives a form to the blocks that a ledger adds during do.
func (w *world) inForm(t *testing.T, canister string, form icpnode.Form, do func()) {
	set := func(form icpnode.Form) {
		if err := w.SetForm(canister, form); err != nil {
			t.Fatal(err)
		}
	}
	set(form)
	do()
	set(icpnode.Plain)
}

// Novelties implements chaintest.Novel.
func (c *contract) Novelties() map[string]func(*testing.T, chaintest.Batch, string) {
	stranger := func(form icpnode.Form) func(*testing.T, chaintest.Batch, string) {
		return func(t *testing.T, _ chaintest.Batch, _ string) {
			for _, canister := range []string{icpnode.ICP, token} {
				c.inForm(t, canister, form, func() { c.asStranger(t, canister, icpnode.TransferFrom, payee, 1) })
			}
		}
	}
	return map[string]func(*testing.T, chaintest.Batch, string){
		"NewFields": stranger(icpnode.NewFields), "NewOperation": stranger(icpnode.NewOperation), "LargeValues": stranger(icpnode.LargeValues),
	}
}

// Disguise implements chaintest.Disguising.
func (c *contract) Disguise(t *testing.T, do func()) {
	c.inForm(t, icpnode.ICP, icpnode.NewOperation, do)
}

func TestANovelDepositIsReadOrStopsItsToken(t *testing.T) {
	for form, decodable := range map[icpnode.Form]bool{icpnode.NewFields: true, icpnode.NewOperation: false, icpnode.LargeValues: false} {
		w := newWorld(t)
		c, v := w.adapter(t), chains.View{Watched: chains.Watch(map[string]uint64{vaultID: 0})}
		w.inForm(t, icpnode.ICP, icpnode.NewFields, func() { w.fund(t, icpnode.ICP, vault, 5) })
		w.inForm(t, token, form, func() { w.fund(t, token, vault, 7) })
		var o chains.Observations
		var cur chains.Cursor
		var err error
		for range 3 {
			w.fund(t, icpnode.ICP, payee, 1)
			o, cur, err = c.Watch(t.Context(), v, cur)
		}
		named := err != nil && strings.Contains(err.Error(), chains.ErrUndecodable.Error()) ||
			slices.ContainsFunc(o.Ignored, func(i chains.Ignored) bool { return strings.Contains(i.Reason, chains.ErrUndecodable.Error()) })
		arrived := func(units uint64) bool {
			return slices.ContainsFunc(o.Inflows, func(in chains.Seen) bool { return in.Fact.Amount == fixed.New(units) })
		}
		if named == decodable || decodable != (arrived(5) && arrived(7)) {
			t.Errorf("form %d: %v, deposits %+v, ignored %+v", form, err, o.Inflows, o.Ignored)
		}
	}
}

package icp_test

import (
	"encoding/binary"
	"math/big"
	"testing"
	"time"

	"github.com/coffer-network/coffer/chains/icp/wire"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/testnet/icpnode"
)

// A number has the same hash as its LEB128 bytes. An endpoint that serves a payout's amount as bytes must not make its number look free.
func TestARetypedAmountDoesNotFreeANumber(t *testing.T) {
	w, e := withSequences(t)
	w.fund(t, icpnode.Token, vault, 1_0000_0000)
	payout := anchor(w.plan(tokenNumbers+3, 0, func(p *ledger.NumberedTx) { p.Token, p.Amount = token, p.Fee }))
	e.send(t, payout.Attempts[0])
	w.pass(5 * time.Second)
	w.fund(t, icpnode.Token, payee, 1)
	if gone, err := w.adapter(t).Consumed(t.Context(), []string{payout.Name}); err != nil || len(gone) != 1 {
		t.Fatalf("with honest answers: %v, %v", gone, err)
	}
	c := w.adapter(t)
	var retype func(v any) any
	retype = func(v any) any {
		switch x := v.(type) {
		case wire.Record:
			if x[0] == "amt" {
				x[1] = wire.Value(binary.AppendUvarint(nil, must(wire.Block(x[1])).(*big.Int).Uint64()))
				return x
			}
			for k := range x {
				x[k] = retype(x[k])
			}
		case []any:
			for i := range x {
				x[i] = retype(x[i])
			}
		case wire.Variant:
			x.Value = retype(x.Value)
			return x
		}
		return v
	}
	w.rewrite(t, w.Node, "icrc3_get_blocks", retype)
	gone, err := c.Consumed(t.Context(), []string{payout.Name})
	if err == nil && len(gone) == 0 {
		t.Error("the number of a paid payout is reported as free")
	}
	w.setSpoil(nil)
	w.fund(t, icpnode.Token, payee, 1)
	if gone, err := c.Consumed(t.Context(), []string{payout.Name}); err != nil || len(gone) != 1 {
		t.Errorf("with honest answers afterwards: consumed %v, %v", gone, err)
	}
}

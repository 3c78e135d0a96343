package demo

import (
	"context"
	"math/big"
	"testing"

	"github.com/coffer-network/coffer/node/api/client"
)

func TestCountOverpaid(t *testing.T) {
	for _, c := range []struct {
		owed     string
		received int64
		overpaid int
		fails    bool
	}{{"90", 90, 0, false}, {"90", 180, 1, true}, {"90", 0, 0, true}, {"0", 0, 0, false}, {"0", 90, 1, true}} {
		overpaid, err := countOverpaid(t.Context(), []*trackedPayout{{Outflow: client.Outflow{Net: c.owed}}},
			func(context.Context, string, string) (*big.Int, error) { return big.NewInt(c.received), nil })
		if overpaid != c.overpaid || (err != nil) != c.fails {
			t.Errorf("%+v: got %d, %v", c, overpaid, err)
		}
	}
}

package adapters

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/coffer-network/coffer/chains"
)

// steppingNode reads at most 64 blocks beyond the cursor in one call, as the Ethereum adapter does.
type steppingNode struct{ *rentedNode }

func (s steppingNode) Watch(ctx context.Context, v chains.View, c chains.Cursor) (chains.Observations, chains.Cursor, error) {
	from, _ := strconv.Atoi(string(c)) // The empty cursor is 0.
	read := &rentedNode{chain: s.chain[:min(len(s.chain), from+1+64)]}
	o, next, err := read.Watch(ctx, v, c)
	o.Behind = uint64(len(s.chain) - len(read.chain))
	return o, next, err
}

// While two endpoints differ, the cursor stands still, and so does the last block that a call reads.
// The honest endpoint nevertheless has new blocks all the time.
func TestLyingEndpointDoesNotOutlastOneThatGrows(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		honest, liar := &rentedNode{chain: []string{"0"}}, &rentedNode{chain: []string{"0"}}
		e := Several([]Adapter{steppingNode{honest}, steppingNode{liar}}).(*endpoints)
		var cur chains.Cursor
		for began := time.Now(); time.Since(began) < 2*standsAfter; time.Sleep(time.Minute) {
			honest.chain = append(honest.chain, fmt.Sprint(len(honest.chain)))
			if time.Since(began)%time.Hour == 0 {
				liar.chain = append(liar.chain, fmt.Sprint("lie ", len(liar.chain)))
			}
			o, next, err := e.Watch(t.Context(), chains.View{}, cur)
			if err == nil && strings.HasPrefix(o.Head.Hash, "lie") {
				t.Fatalf("after %s the block %q is believed, which the other endpoint denies", time.Since(began), o.Head.Hash)
			}
			cur = next
		}
	})
}

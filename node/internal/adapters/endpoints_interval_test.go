package adapters

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/coffer-network/coffer/chains"
)

// docs/config.md: "what only one shows, while another works, is not attested". The honest
// endpoint answers every call; Bitcoin merely finds no block for five hours.
func TestLyingEndpointIsNotBelievedBetweenTwoBlocks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		honest, liar := &rentedNode{chain: []string{"0", "1"}}, &rentedNode{chain: []string{"0", "1"}}
		e := Several([]Adapter{honest, liar}).(*endpoints)
		var cur chains.Cursor
		for began := time.Now(); time.Since(began) < 5*time.Hour; time.Sleep(10 * time.Second) {
			o, next, err := e.Watch(t.Context(), chains.View{}, cur)
			if err == nil && strings.HasPrefix(o.Head.Hash, "lie") {
				t.Fatalf("after %s the block %q is believed, which the other endpoint denies", time.Since(began), o.Head.Hash)
			}
			if cur = next; time.Since(began)%time.Minute == 0 {
				liar.chain = append(liar.chain, fmt.Sprint("lie ", len(liar.chain)))
			}
		}
	})
}

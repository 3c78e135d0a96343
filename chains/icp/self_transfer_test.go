package icp_test

import (
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/testnet/icpnode"
)

// A thief with the vault's key pays the vault from itself while its balance is read.
func TestTransfersToItselfDoNotInflateTheVault(t *testing.T) {
	w, e := withSequences(t)
	ask := chains.Ask{Asset: "icp", Height: w.fund(t, icpnode.ICP, payee, 1), Approximate: true}
	w.pass(5 * time.Second)
	e.look(t)
	had, thief := w.holds(t, vault), w.eye(t)
	var begun atomic.Bool
	w.setSpoil(func(_ http.ResponseWriter, r *http.Request) bool {
		if strings.HasSuffix(r.URL.Path, "/call") && !begun.Swap(true) {
			for n := range uint64(5) {
				thief.send(t, w.plan(900+n, 0, func(p *ledger.NumberedTx) { p.To, p.Amount = vault, fixed.New(90_0000_0000) }))
			}
			w.pass(2 * time.Second)
		}
		return false
	})
	if h, err := e.Custody(t.Context(), e.view, e.cursor, ask); err != nil || had.Less(h.Amount) {
		t.Errorf("the vault never held more than %s, but custody is %s, %v", had, h.Amount, err)
	}
}

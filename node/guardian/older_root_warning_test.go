package guardian

import (
	"net/http"
	"os"
	"strings"
	"testing"

	"github.com/coffer-network/coffer/ledger"
)

// The guardian's snapshot has a finished payout. It accepts a root from before it, and no server has the log in between.
func TestARootBeforeAPayoutOfTheSnapshotRaisesAWarning(t *testing.T) {
	for _, name := range []string{"watched throughout", "upgraded afterward", "started afterward"} {
		t.Run(name, func(t *testing.T) {
			c, g, w, account := tokenDepositor(t)
			older := snapshot{g.books, g.cert}
			c.payOutToken(w)
			c.minute()
			c.advances(g)
			switch name {
			case "upgraded afterward": // The releases wrote neither of these.
				c.ok(os.Remove(g.at(payoutsFile)))
				c.ok(os.RemoveAll(g.at(outcomesDir)))
			case "started afterward":
				g = c.guardian()
				c.advances(g)
			}
			for range 3 {
				c.leap(baseInterval)
				c.minute()
				c.advances(g)
			}
			c.ok(g.Judge("a test"))
			c.set(func() { c.noLog = true })
			g.Nodes = []string{c.serverWith("/v1/books", func(w http.ResponseWriter, _ *http.Request) { _ = ledger.WriteBooks(w, older.state, older.cert) })}
			c.ok(g.Accept(t.Context(), older.root()))
			c.look(g)
			r := c.look(g)
			got, err := g.claimsIn(g.books)
			c.ok(err)
			if d := got.deductions[account]; d.current == 0 && !strings.Contains(r.Warning, "payouts") {
				t.Errorf("the deduction is %+v, maySlash returns %v, and the warning is %q", d, g.maySlash(), r.Warning)
			}
		})
	}
}

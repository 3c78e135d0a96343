package guardian

import (
	"net/http"
	"os"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/node/plan/plantest"
)

// payOutToken completes a withdrawal of 1,000 USDT, and returns its batch's ID.
func (c *servedCluster) payOutToken(w plantest.Wallet) uint64 {
	c.t.Helper()
	payee, err := address.ParseCAIP10(plantest.EVMCAIP2 + ":" + plantest.Payee)
	c.ok(err)
	id, grammar := c.State.NextOutflow, c.State.Grammar()
	c.Ask(w, address.Command{
		Action: address.ActionWithdraw, Pool: "usdt.eth", Amount: grammar.Amount("usdt.eth", "1000000000"), To: payee, MaxFee: grammar.Amount("usdt.eth", "100000000"),
	})
	for range 10 {
		c.minute()
		if o, _ := c.State.Outflows.Get(id); o.State == ledger.Paid {
			return o.Batch
		}
	}
	c.t.Fatal("the withdrawal was not paid")
	return 0
}

// endWithholding moves the time at which the guardian first saw each payout back by withholdFor.
func (c *servedCluster) endWithholding(g *Guardian) {
	c.t.Helper()
	r, err := g.knownPayouts()
	c.ok(err)
	for id, since := range r.Since {
		r.Since[id] = since.Add(-withholdFor)
	}
	c.ok(writeJSON(g.at(payoutsFile), r))
}

// An honest server refuses one request, so the segments arrive one look after the gap was crossed.
func TestAPayoutWhoseSegmentArrivesLateStaysDeducted(t *testing.T) {
	for _, how := range []string{"bitcoin", "token in time", "token"} {
		t.Run(how, func(t *testing.T) {
			c := newServedCluster(t)
			g, w, account := c.funded()
			c.deposit(account, "usdt.eth", "50000000000")
			for range 5 {
				c.minute()
			}
			c.advances(g)
			c.ok(g.Judge("a test"))
			pay := c.payOutToken
			if how == "bitcoin" {
				c.payOut(w) // The second payout spends the change of the first.
				pay = c.payOut
			}
			batch := pay(w)
			c.chains[ledger.Ethereum].Mine(200)
			c.archiveBatch(batch)
			c.set(func() { c.noLog = true })
			var refuses atomic.Bool
			refuses.Store(how != "token in time")
			cluster := c.handler()
			g.Nodes = []string{c.serverWith(segmentPath, func(w http.ResponseWriter, r *http.Request) {
				if refuses.Swap(false) {
					w.WriteHeader(http.StatusTooManyRequests)
					return
				}
				cluster.ServeHTTP(w, r)
			})}
			c.look(g)
			c.look(g)
			c.look(g)
			c.endWithholding(g)
			got, err := g.claimsIn(g.books)
			c.ok(err)
			c.ok(got.incomplete)
			if d := got.deductions[account]; d.planned == 0 || d.current != d.planned {
				t.Errorf("the guardian has all records, and would compensate a paid payout again: %+v", d)
			}
		})
	}
}

// serveUpTo answers like a server that has only the first segments.
func (c *servedCluster) serveUpTo(last int, w http.ResponseWriter, r *http.Request) {
	c.mu.Lock()
	defer c.mu.Unlock()
	number, _ := strconv.Atoi(strings.TrimPrefix(r.URL.Path, segmentPath))
	if number < 1 || number > last {
		http.NotFound(w, r)
		return
	}
	_, _ = w.Write(c.links[number-1])
}

// The guardian has lost the payout's segment, which an honest server has. Nobody sends the newest one.
func TestASilentServerDoesNotHideOlderSegments(t *testing.T) {
	c, g, account := paidAfterATheft(t)
	lost, err := g.segmentNames("")
	c.ok(err)
	last := int(c.State.Archive.Segments)
	c.archiveADeposit(1)
	c.look(g)
	for _, name := range lost {
		c.ok(os.Remove(g.archiveFile(name)))
	}
	c.archiveADeposit(2)
	c.set(func() { c.noLog = true })
	var asked atomic.Int64
	g.segmentWait, g.Nodes = time.Second, []string{
		c.serverWith(segmentPath, func(w http.ResponseWriter, r *http.Request) { c.serveUpTo(last, w, r) }),
		c.serverWith(segmentPath, func(_ http.ResponseWriter, r *http.Request) {
			asked.Add(1)
			<-r.Context().Done()
		}),
	}
	if c.look(g); asked.Load() != 1 {
		t.Errorf("the silent server was asked %d times", asked.Load())
	}
	c.expectRefusal(g, 0)
	g.clock = func() time.Time { return c.now().Add(withholdFor) }
	c.expectDeduction(g, account, 10_000_000)
}

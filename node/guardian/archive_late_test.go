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
	"github.com/coffer-network/coffer/ledger/fixed"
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
	for _, how := range []string{"bitcoin", "token in time", "token", "token with a rescan"} {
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
			if how == "token with a rescan" {
				file := g.at(cursorFileOf(ledger.Ethereum))
				cursor, err := os.ReadFile(file)
				c.ok(err)
				tip, _ := g.books.Tips.Get(ledger.Ethereum)
				cursor, err = c.chains[ledger.Ethereum].Rescan(cursor, tip.Height)
				c.ok(err)
				c.ok(os.WriteFile(file, cursor, 0o600))
			}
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

// archiveADeposit makes the cluster archive a deposit of a new account.
func (c *servedCluster) archiveADeposit(seed int) {
	c.t.Helper()
	_, other := c.depositor(plantest.HolderSeed + seed)
	c.deposit(other, "btc", "4000000")
	c.minute()
	c.minute()
	c.archiveBatch(0)
}

// Thieves release the segments of each gap shortly before its wait ends, and withhold those of a new one.
func TestThievesCannotRenewTheWaitForSegments(t *testing.T) {
	c := newServedCluster(t)
	g, _, _ := c.funded()
	c.ok(withoutPrices(g).Judge("a test"))
	c.set(func() { c.noLog = true })
	var released atomic.Int64
	g.Nodes = []string{c.serverWith(segmentPath, func(w http.ResponseWriter, r *http.Request) { c.serveUpTo(int(released.Load()), w, r) })}
	began := c.now()
	for round := range 3 {
		released.Store(int64(c.State.Archive.Segments))
		c.archiveADeposit(1 + round)
		now := began.Add(time.Duration(round)*(withholdFor-24*time.Hour) + 48*time.Hour)
		g.clock = func() time.Time { return now }
		if c.look(g); g.latest().Archive != c.State.Archive {
			t.Fatal("the guardian has not crossed the gap")
		}
		if err := c.deductible(g); round == 2 && err != nil {
			t.Errorf("58 days after the first gap, the guardian still cannot sign: %v", err)
		}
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

// An honest server has the segments of the first gap. The thieves' server never answers about those of the second.
func TestASilentServerDoesNotHideOlderSegments(t *testing.T) {
	for name, silent := range map[string]bool{"alone": false, "beside a silent server": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := newServedCluster(t)
			g, w, account := c.funded()
			c.ok(withoutPrices(g).Judge("a test"))
			c.archiveBatch(c.payOut(w))
			first := int(c.State.Archive.Segments)
			c.set(func() { c.noLog, c.noLinks = true, true })
			c.look(g)
			c.archiveADeposit(1)
			c.look(g)
			g.Nodes = []string{c.serverWith(segmentPath, func(w http.ResponseWriter, r *http.Request) { c.serveUpTo(first, w, r) })}
			if silent {
				g.Nodes = append(g.Nodes, c.serverWith(segmentPath, func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() }))
			}
			c.look(g)
			g.clock = func() time.Time { return c.now().Add(withholdFor) }
			c.expectDeduction(g, account, 10_000_000)
		})
	}
}

// The members attest no height at or above the theft, and plan no payout that could explain it.
func TestAWithheldSegmentDoesNotRestartThePatience(t *testing.T) {
	for name, withheld := range map[string]bool{"delivered": false, "withheld": true} {
		t.Run(name, func(t *testing.T) {
			w := newVigil(t)
			w.rob("icp", fixed.New(1_000))
			w.expect(verdictUnproven, "of icp are missing")
			w.elapse()
			before := w.g.latest()
			if w.Tick(26 * time.Hour); before.Archive == w.View().Archive {
				t.Fatal("nothing was archived")
			}
			if err := w.g.storeGap(before, w.View()); err != nil {
				t.Fatal(err)
			}
			for _, step := range w.Archived() {
				if withheld {
					break
				}
				if err := w.g.storeLinks([]link{{step.Before.Archive, step.Segment}}); err != nil {
					t.Fatal(err)
				}
			}
			w.deliverLog()
			w.expect(verdictTheft, "of icp are missing")
		})
	}
}

// Guardians must agree on a root. One that accepts an older root of its own history needs the segments above it.
func TestAcceptingAnOlderRootKeepsVerifiedSegments(t *testing.T) {
	for name, restored := range map[string]bool{"as it is": false, "with the files put back": true} {
		t.Run(name, func(t *testing.T) {
			c := newServedCluster(t)
			g, w, account := c.funded()
			older := snapshot{g.books, g.cert}
			for range 3 {
				c.leap(baseInterval)
				c.minute()
				c.advances(withoutPrices(g))
			}
			c.ok(g.Judge("a test"))
			batch := c.payOut(w)
			c.look(g)
			c.archiveBatch(batch)
			c.look(g)
			c.expectDeduction(g, account, 10_000_000)

			c.set(func() { c.noLog, c.noLinks = true, true })
			g.Nodes = append(g.Nodes, c.serverWith("/v1/books", func(w http.ResponseWriter, _ *http.Request) { _ = ledger.WriteBooks(w, older.state, older.cert) }))
			saved := t.TempDir()
			c.ok(os.CopyFS(saved, os.DirFS(g.at(archiveDir))))
			c.ok(g.Accept(t.Context(), older.root()))
			if restored {
				c.ok(os.RemoveAll(g.at(archiveDir)))
				c.ok(os.CopyFS(g.at(archiveDir), os.DirFS(saved)))
			}
			if c.look(g); g.latest().Archive != c.State.Archive || g.books.Height != older.state.Height {
				t.Fatal("the guardian has not crossed the gap from the accepted root")
			}
			g.clock = func() time.Time { return c.now().Add(withholdFor) }
			c.expectDeduction(g, account, 10_000_000)
		})
	}
}

package sim

import (
	"bytes"
	"slices"
	"testing"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/internal/series"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/node/plan"
)

// The crash points of spec outflows §2.4, each at exactly its point, in a cluster
// where nothing else goes wrong. TestSim has them all at random.

// scene is one payout in a calm cluster of four without traitors.
type scene struct {
	*sim
	t       *testing.T
	outflow uint64
	batch   uint64         // that pays it; 0: not planned yet
	first   ledger.Attempt // of it
	plans   []ledger.Attempt
	to      string
}

// assets are the scenes' chains of coins and accounts, and byNumber those of numbers.
var (
	assets   = []string{"btc", "usdt.eth", "ltc"}
	byNumber = []string{"sol", "icp"}

	everywhere = slices.Concat(assets, byNumber)
)

// scenes runs a test on each of some chains; in the quick suite and with -short on one of them.
// at is asked at each point of the payout.
func scenes(t *testing.T, on []string, test func(*scene)) {
	if i := len(t.Name()) % len(on); series.Short() {
		on = on[i : i+1]
	}
	for _, asset := range on {
		t.Run(asset, func(t *testing.T) {
			cfg := Config{Seed: 24, Chains: 2, litecoin: asset == ledger.Litecoin} // four members, no traitor
			if slices.Contains(byNumber, asset) {
				cfg.Chains = 4
			}
			s := newRun(cfg)
			s.rest, s.plainPayees = true, true
			sc := &scene{sim: s, t: t}
			c := s.clients[slices.Index(everywhere, asset)]
			sc.until("keys and floats", 4000, func() bool { return s.world.funded && s.reference.Epoch().Number == 1 })
			acc, _ := s.reference.Accounts.Get(c.account)
			c.request(s, acc, address.Command{Action: address.ActionOpenAccount}, nil)
			sc.until("an account", 400, func() bool { _, ok := s.reference.Accounts.Get(c.account); return ok })
			for range 2 { // two coins, so that there is another one to pay with
				s.deposit(s.reference, c, asset, ledger.PurposeSupply, 50_000_000)
			}
			sc.until("supply", 2000, func() bool { n, _ := balances(s.reference, c.account, asset); return n >= microUSD(asset, 97_000_000) }) // less what stays where it arrived
			sc.until("rest", 2000, func() bool { return s.auditor.atRest() == nil && s.caughtUp() })
			sc.outflow = s.reference.NextOutflow
			acc, _ = s.reference.Accounts.Get(c.account)
			c.payout(s, s.reference, acc, address.ActionWithdraw, asset, 40_000_000, false)
			sc.to = c.last[asset]
			test(sc)
		})
	}
}

// at has f called at each point of the payout, once it is planned. A session of it
// that no certificate covers and an honest member joins is a failure by itself.
func (sc *scene) at(f func(p point, m *member)) {
	sc.cfg.at = func(p point, m *member, batch uint64) {
		b, _ := sc.reference.Batches.Get(batch)
		if !slices.Contains(b.Outflows, sc.outflow) {
			return
		}
		if sc.batch == 0 {
			sc.batch, sc.first = batch, b.Newest()
		}
		if p == pointPlanned {
			sc.plans = append(sc.plans, b.Newest())
		}
		if p == pointCertified && !m.liar && !m.certified(sc.first.Height) {
			sc.t.Errorf("member %d joins without a certificate over the plan", m.i)
		}
		f(p, m)
	}
}

// until turns the world until something is so.
func (sc *scene) until(what string, steps int, so func() bool) {
	sc.t.Helper()
	for range steps {
		if so() {
			return
		}
		sc.turns(1)
	}
	sc.t.Fatalf("no %s after %d steps; %d members up, log %d: %v", what, steps, len(sc.ups()), sc.log.size(), sc.auditor.atRest())
}

func (sc *scene) turns(n int) {
	sc.t.Helper()
	for range n {
		sc.turn()
		sc.step++
		if sc.err != nil {
			sc.t.Fatal(sc.err)
		}
	}
}

func (sc *scene) ups() (ms []*member) {
	for _, m := range sc.members {
		if m.up {
			ms = append(ms, m)
		}
	}
	return ms
}

func (sc *scene) state() ledger.OutflowState {
	o, _ := sc.reference.Outflows.Get(sc.outflow)
	return o.State
}

// onChain is how often the chain pays the payout.
func (sc *scene) onChain() (n int) {
	for _, c := range sc.listing.Chains {
		for _, p := range sc.chain(c.Name).Payments() {
			if p.To == sc.to {
				n++
			}
		}
	}
	return n
}

// signatures are the sessions of the payout that came to one.
func (sc *scene) signatures() int { return sc.world.variants[inputKey{batch: sc.batch}] }

func (sc *scene) sessionsOf() (n int) {
	for _, ss := range sc.sessions {
		if ss.key.batch == sc.batch {
			n++
		}
	}
	return n
}

// ends: with whoever is up, the payout is paid once, by the first bytes or a bump
// of them, under its first anchor, and every replica is the same. A number whose attempts
// all died in time is followed by another one.
func (sc *scene) ends() {
	sc.t.Helper()
	sc.until("rest", 4000, func() bool { return sc.auditor.atRest() == nil && sc.caughtUp() })
	o, _ := sc.reference.Outflows.Get(sc.outflow)
	b, _ := sc.reference.Batches.Get(sc.batch)
	if o.State != ledger.Paid || sc.onChain() != 1 || !ledger.Numbered(b.Chain) && (o.Binding != 0 || o.Batch != sc.batch) {
		sc.t.Fatalf("outflow %s under binding %d of batch %d, on the chain %d times", o.State, o.Binding, o.Batch, sc.onChain())
	}
	if ledger.Numbered(b.Chain) && o.Binding == 0 {
		if !sameNumber(b.Newest(), sc.first) {
			sc.t.Errorf("the first transaction became %+v", b.Newest())
		}
	} else if body, ok := b.Body(0); !ledger.Numbered(b.Chain) && (!ok || !sameBytes(body, sc.first)) {
		sc.t.Errorf("the first transaction became %+v", body)
	}
	for _, m := range sc.ups() {
		if sc.compare(m); sc.err != nil {
			sc.t.Error(sc.err)
		}
	}
}

func sameBytes(a, b ledger.Attempt) bool {
	bytesOf := func(a ledger.Attempt) []byte { return ledger.Marshal([]any{a.Bitcoin, a.Ethereum, a.Numbered}) }
	return bytes.Equal(bytesOf(a), bytesOf(b))
}

// numberAfter is the anchor of a later payment.
func numberAfter(a ledger.Attempt, n uint64) string {
	return ledger.NumberedAnchor(a.Numbered.Payer.Address, a.Numbered.Number+n)
}

// lives is how long an attempt is tried, ms.
func lives(a ledger.Attempt) uint64 {
	if a.Numbered == nil {
		return attemptMillis
	}
	return address.ChainOf(a.Numbered.Payer.Path.Chain).TryMillis
}

// sameNumber: two attempts of which the chain takes one.
func sameNumber(a, b ledger.Attempt) bool {
	return a.Numbered != nil && b.Numbered != nil && tupleOf(a.Numbered) == tupleOf(b.Numbered)
}

// Plants the death of the leader when the plan is in the log and nobody has
// applied it. The others approve it under the next leader, which only orders, and
// sign it; the old one comes back to a payment that is made. Seen failing with
// members that join without a certificate.
func TestCrashC01_LeaderDiesAfterThePlan(t *testing.T) {
	scenes(t, everywhere, func(sc *scene) {
		var leader *member
		sc.at(func(p point, m *member) {
			if p == pointPlanned && leader == nil {
				leader = m
				if m.disk.promised >= sc.first.Height || sc.sessionsOf() != 0 {
					sc.t.Error("somebody was faster than the log")
				}
				m.kill()
			}
		})
		sc.until("payment", 2000, func() bool { return sc.state() == ledger.Paid })
		if leader == nil || leader.up || sc.log.leader == leader.i {
			sc.t.Fatal("the leader did not die, or leads still")
		}
		leader.restart()
		sc.ends()
	})
}

// Plants the death of every member as soon as it has the certificate and before it
// joins, until after the deadline: the attempt that follows has the same bytes.
// Seen failing with a retry of another lock time and another gas limit.
func TestCrashC02_AllDieCertified(t *testing.T) {
	scenes(t, everywhere, func(sc *scene) {
		dead := map[int]bool{}
		sc.at(func(p point, m *member) {
			if p == pointCertified && !dead[m.i] {
				dead[m.i] = true
				m.kill()
			}
		})
		sc.until("four deaths", 400, func() bool { return len(dead) == 4 })
		if sc.sessionsOf() != 0 {
			sc.t.Fatalf("%d sessions before anybody could join", sc.sessionsOf())
		}
		sc.turns(int(sc.first.Deadline-sc.first.Millis)/stepMillis + 4)
		for _, m := range sc.members {
			m.restart()
		}
		sc.ends()
		if a := sc.plans[1]; a.Numbered != nil {
			if a.Body == 1 && !sameNumber(a, sc.first) || sameBytes(a, sc.first) {
				sc.t.Errorf("attempt %+v, want another of %+v", a, sc.first)
			}
		} else if a.Kind != ledger.AttemptRetry || a.Body != 0 || !sameBytes(a, sc.first) {
			sc.t.Errorf("attempt %+v, want a retry of %+v", a, sc.first)
		}
	})
}

// Plants the death of a party in mid-protocol and its return at once, when the
// session may seem to be going on: it does not join it again, and the same bytes
// are signed in another. Seen failing with the list of joined sessions not on
// disk.
func TestCrashC03_PartyDiesInMidProtocol(t *testing.T) {
	scenes(t, everywhere, func(sc *scene) {
		var dead *member
		sc.at(func(p point, m *member) {
			if p == pointJoined && dead == nil {
				dead = m
				m.kill()
				sc.after(1, m.restart)
			}
		})
		sc.until("crash", 400, func() bool { return dead != nil })
		sc.ends()
		if sc.sessionsOf() < 2 {
			sc.t.Errorf("%d sessions", sc.sessionsOf())
		}
	})
}

// lost: the one who finished the last round dies, and what it had is sent after
// all, once the others have signed again.
func (sc *scene) lost(at point, returns bool) {
	var dead *member
	sc.at(func(p point, m *member) {
		if p == at && dead == nil {
			dead = m
			m.kill()
		}
	})
	sc.until("second signature", 2000, func() bool { return sc.signatures() >= 2 })
	if dead == nil || dead.up {
		sc.t.Fatal("nobody died")
	}
	if sig, ok := dead.disk.sigs[inputKey{batch: sc.batch}]; ok != (at == pointStored) {
		sc.t.Fatalf("on the dead disk: %v", ok)
	} else if ok {
		b, _ := sc.reference.Batches.Get(sc.batch)
		c := sc.chain(b.Chain)
		u := must(c.Build(sc.first))
		raw := must(c.Finish(u, []chains.Signature{{R: sig.sig.R, S: sig.sig.S, RecID: sig.sig.RecID}}))
		defer sc.mine(b.Chain, raw.Bytes)
	}
	sc.until("payment", 2000, func() bool { return sc.state() == ledger.Paid })
	if returns {
		dead.restart()
	}
	sc.ends()
}

// mine offers bytes to a chain in every block from now on.
func (sc *scene) mine(chain string, raw []byte) {
	for range 20 {
		_ = sc.sim.chain(chain).Broadcast(ctx, raw) // whatever the answer
		if !ledger.Numbered(chain) {                // those make blocks by themselves
			sc.fake(chain).Mine(1)
		}
		sc.turns(1)
	}
	sc.ends()
}

// Plants a signature that is made on one member and dies with it, before it is on
// its disk: the others sign the same bytes in another session, and it pays once.
// Seen failing with the second session over other inputs, and another sequence.
func TestCrashC04_SignatureOnADeadDisk(t *testing.T) {
	scenes(t, everywhere, func(sc *scene) { sc.lost(pointSigned, true) })
}

// Plants a signature that one member has on its disk and that never returns, while
// somebody sends it later from a copy: the same bytes signed again by the others
// are the same transaction, or of the same sequence. Seen failing as C4 was.
func TestFault06_SignatureOfANodeThatNeverReturns(t *testing.T) {
	scenes(t, everywhere, func(sc *scene) { sc.lost(pointStored, false) })
}

// Plants a crash between storing the signature and telling of it, in a cluster
// that has lost its majority: when its holder is back it tells who is there and
// broadcasts, though nothing can be ordered; no second signature is made. Seen
// failing with nothing told at the start.
func TestCrashC05_StoredAndNotTold(t *testing.T) {
	scenes(t, everywhere, func(sc *scene) {
		var holder, other *member
		sc.at(func(p point, m *member) {
			if p != pointStored || holder != nil {
				return
			}
			holder = m
			for _, o := range sc.members {
				if o != holder && other == nil {
					other = o
				} else {
					o.kill()
				}
			}
		})
		sc.until("crash", 400, func() bool { return holder != nil })
		size := sc.log.size()
		sc.turns(5)
		if sc.onChain() != 0 {
			sc.t.Fatal("paid by nobody")
		}
		holder.restart()
		key := inputKey{batch: sc.batch}
		sc.until("payment on the chain", 400, func() bool { _, told := other.disk.sigs[key]; return told && sc.onChain() == 1 })
		if sc.log.size() != size || sc.signatures() != 1 {
			sc.t.Errorf("log %d, was %d; %d signatures", sc.log.size(), size, sc.signatures())
		}
		for _, m := range sc.members {
			if !m.up {
				m.restart()
			}
		}
		sc.ends()
		if sc.signatures() != 1 {
			sc.t.Errorf("%d signatures", sc.signatures())
		}
	})
}

// Plants the death, for good, of the only member that holds the signature, right
// after it sent: the others see the anchor spent on the chain and settle without
// ever having the signed bytes. Seen failing with facts said only of what the
// member holds signed.
func TestCrashC06_SentAndDead(t *testing.T) {
	scenes(t, everywhere, func(sc *scene) {
		var holder *member
		sent := false
		sc.at(func(p point, m *member) {
			switch {
			case p == pointStored && holder == nil:
				holder = m
				for _, o := range sc.members {
					if o != holder {
						o.kill()
					}
				}
			case p == pointSent && m == holder && !sent:
				sent = true
				m.kill()
			}
		})
		sc.until("broadcast", 400, func() bool { return sent })
		sc.until("payment on the chain", 400, func() bool { return sc.onChain() == 1 })
		for _, o := range sc.members {
			if o != holder {
				o.restart()
				for k := range uint64(8) { // or it would sign again before it looks
					o.pausedAt[plan.AttemptKey{Batch: sc.batch, Attempt: k}] = 1 << 30
				}
			}
		}
		sc.ends()
		for _, o := range sc.ups() {
			if _, ok := o.disk.sigs[inputKey{batch: sc.batch}]; ok {
				sc.t.Errorf("member %d has the signature", o.i)
			}
		}
	})
}

// Plants the loss of the majority when the plan is in the log: for as long as it
// lasts nothing is ordered, certified, signed or sent; afterwards it is paid once.
// Seen failing with a log that two of four extend.
func TestCrashC09_MajorityLost(t *testing.T) {
	scenes(t, everywhere, func(sc *scene) {
		killed := false
		sc.at(func(p point, m *member) {
			if p == pointPlanned && !killed {
				killed = true
				m.kill()
				sc.members[(m.i+1)%4].kill()
			}
		})
		sc.until("plan", 400, func() bool { return killed })
		size := sc.log.size()
		sc.turns(8 * attemptMillis / stepMillis)
		if sc.log.size() != size || sc.sessionsOf() != 0 || sc.onChain() != 0 {
			sc.t.Errorf("log %d, was %d; %d sessions, paid %d times", sc.log.size(), size, sc.sessionsOf(), sc.onChain())
		}
		for _, m := range sc.ups() {
			if m.certified(sc.first.Height) {
				sc.t.Errorf("member %d has a certificate of height %d", m.i, m.cert.Approval.Height)
			}
		}
		for _, m := range sc.members {
			if !m.up {
				m.restart()
			}
		}
		sc.ends()
	})
}

// Plants the leader's clock a day ahead, from before the payout to its end: ledger
// time stays with the others' clocks, so nothing expires, is retried or is cleaned
// up a day early, and it is paid once (spec: outflows §10, 46). Seen failing with
// the latest clock as the time.
func TestFault46_LeadersClockADayAhead(t *testing.T) {
	const day = 86_400_000
	scenes(t, everywhere, func(sc *scene) {
		m := sc.members[sc.log.leader]
		m.skew = day
		sc.at(func(point, *member) {})
		worst := uint64(0)
		sc.until("payment", 2000, func() bool {
			drift := max(sc.now, sc.reference.Millis) - min(sc.now, sc.reference.Millis)
			worst = max(worst, drift)
			return sc.state() == ledger.Paid
		})
		if worst > 10_000 || sc.log.leader != m.i {
			sc.t.Errorf("ledger time was %d ms away, led by %d", worst, sc.log.leader)
		}
		o, _ := sc.reference.Outflows.Get(sc.outflow)
		if o.Closed-o.Created > queueSeconds*1000 || sc.first.Deadline-sc.first.Millis != lives(sc.first) {
			sc.t.Errorf("outflow %+v", o)
		}
		sc.ends()
	})
}

// Plants data directories that are old as a whole, on every member: what they are
// about to pay was paid in a later life, out of another coin, and only the chain
// tells. No session is joined, whatever the certificate, the payee has it once,
// and the members halt over what they never planned. On Ethereum that life used
// the sequence. Solvency is not asked here: it would stop them before the fence
// does, and it sees nothing where what left is made good. Seen failing with
// fenceless members: on Bitcoin "paid 2 times", on Ethereum "1 sessions".
func TestCrashC10_OldAsAWhole(t *testing.T) {
	scenes(t, everywhere, func(sc *scene) {
		sc.cfg.mistakes.unweighed = true
		sc.cfg.robbed = sc.asset() == ledger.Litecoin // Reconciliation may miss the coin before its spend is final.
		planted := false
		sc.at(func(p point, m *member) {
			if p != pointPlanned || planted {
				return
			}
			planted = true
			o, _ := sc.reference.Outflows.Get(sc.outflow)
			if c := sc.auditor.numbered(o.Asset); c != nil {
				c.Foreign(numberAfter(sc.first, 3), sc.to, o.Net)
				return
			}
			if tx := sc.first.Ethereum; tx != nil {
				sc.eth.Foreign(ledger.EthereumAnchor(tx.From, tx.Sequence))
				sc.eth.Deposit(sc.to, o.Asset, o.Net)
				sc.eth.Mine(1)
				return
			}
			for name, k := range sc.reference.Coins.All() {
				if k.Chain() == o.Asset && k.State == ledger.CoinAvailable && k.Height > 0 {
					sc.fake(o.Asset).Foreign(name)
					break
				}
			}
			sc.fake(o.Asset).Deposit(sc.to, o.Asset, o.Net)
			sc.fake(o.Asset).Mine(1)
		})
		sc.until("plan", 400, func() bool { return planted })
		for range 3 * attemptMillis / stepMillis {
			sc.turn()
			sc.step++
			if n := sc.onChain(); n != 1 {
				sc.t.Fatalf("paid %d times", n)
			}
			if sc.reference.OutflowsHalt != "" {
				break
			}
			if sc.err != nil {
				sc.t.Fatal(sc.err)
			}
		}
		// A number that is still to be given stops who would sign, and is no contradiction yet.
		halts := sc.first.Numbered == nil
		if n := sc.sessionsOf(); n != 0 || sc.rep.Fenced == 0 || halts != (sc.reference.OutflowsHalt != "") {
			sc.t.Errorf("%d sessions, %d times fenced off, halted by %q", n, sc.rep.Fenced, sc.reference.OutflowsHalt)
		}
	})
}

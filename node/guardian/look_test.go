package guardian

import (
	"bytes"
	"crypto/ed25519"
	"fmt"
	"net/http/httptest"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/node/internal/logarchive"
	"github.com/coffer-network/coffer/node/plan/plantest"
)

func TestBooksAdvanceWhileCoinsMove(t *testing.T) {
	c := newServedCluster(t)
	g, w, account := c.funded()
	c.deposit(account, "eth", tenEther)
	c.deposit(account, "usdt.eth", "50000000000")
	for i := range 5 {
		c.withdraw(w)
		c.deposit(account, "btc", "1000") // dust
		c.minute()
		if i%2 == 1 {
			g = c.reopen(g)
		}
		c.advances(g)
	}
	c.minute()
	c.minute()
	if claims := c.advances(g).Claims; claims < 199_000_000 || claims > 200_000_000 {
		t.Errorf("the claims are %d sats, expected the value of 0.5 BTC, 10 ETH and 50,000 USDT", claims)
	}

	c.signers = c.Keys[:3] // No snapshot is on offer now, so the next guardian begins at the genesis.
	c.minute()
	c.advances(c.guardian())
}

func TestBooksContinueThroughChangesOfTheCluster(t *testing.T) {
	for name, change := range map[string]func(*servedCluster){
		"a member is down": func(c *servedCluster) { c.signers = c.Keys[1:] },
		"an epoch aborts": func(c *servedCluster) {
			c.vote(ledger.Proposal{Kind: ledger.ProposeRefresh, Text: "new shares", Seats: &ledger.Seats{Row: c.State.Epoch().Row()}})
			c.Tick(10_000)
			c.vote(ledger.Proposal{Kind: ledger.ProposeAbort, Text: "it hangs", Seats: &ledger.Seats{Epoch: c.State.Next.Epoch.Number}})
			c.Rekey()
		},
		"a member is replaced": (*servedCluster).replaceMember,
		"the keys are rotated": func(c *servedCluster) { c.Rekey() },
		"a command is struck": func(c *servedCluster) {
			c.collect()
			e := logarchive.Entry{Command: []byte("it crashes every node")}
			c.State.Strike(e.Command)
			e.Header = c.archive.Strike(e.Command).Header
			for _, key := range c.Keys[:3] {
				e.Strike = append(e.Strike, ledger.Strike{Cluster: c.State.Cluster, Height: e.Header.Height, Command: e.Header.Command}.Sign(key))
			}
			c.pending = append(c.pending, e)
		},
	} {
		t.Run(name, func(t *testing.T) {
			c := newServedCluster(t)
			g, _, account := c.funded()
			change(c)
			c.deposit(account, "btc", oneBitcoin)
			for range 3 {
				c.minute()
				c.advances(c.reopen(g))
			}
		})
	}
}

// replaceMember gives the seat of the last member to a new one.
func (c *servedCluster) replaceMember() {
	c.t.Helper()
	key, old := ed25519.NewKeyFromSeed(plantest.SeedOf("newcomer", 0)), c.Keys
	in := ledger.Member{ID: plantest.IDOf(key), Name: "node-5", Operator: "operator-5", Addr: "/ip4/127.0.0.1/tcp/4105"}
	c.vote(ledger.Proposal{Kind: ledger.ProposeReplace, Text: "it is gone", Seats: &ledger.Seats{
		In: &in, Out: plantest.IDOf(old[3]), Row: c.State.Epoch().Row(), Urgent: true,
	}})
	c.Keys = append(slices.Clone(old[:3]), key)
	c.Tick(20_000)
	for _, k := range c.State.Next.Keys {
		c.All(ledger.KindShareReady, c.Ready(k))
	}
	for _, k := range c.State.Next.Keys {
		for _, id := range k.Tests {
			c.All(ledger.KindTestSig, c.Test(id))
		}
	}
	c.Say(0, ledger.KindFlip, c.Flip())
	if !c.State.Epoch().Has(in.ID) {
		c.t.Fatal("the new member has no seat")
	}
	c.signers = slices.SortedFunc(slices.Values(c.Keys[1:]), func(a, b ed25519.PrivateKey) int { return bytes.Compare(a[32:], b[32:]) })
}

// minedPayout returns the true outcome of a withdrawal that no member has attested yet.
func (c *servedCluster) minedPayout(w plantest.Wallet) ledger.FinalFact {
	c.withdraw(w)
	c.Tick(1000)
	c.round()
	a := c.Payment().Newest()
	return ledger.FinalFact{
		Batch: c.Payment().ID, Body: a.Body, Outcome: ledger.OutcomePaid, TxID: a.Bitcoin.TxID(), Fee: fixed.New(a.Bitcoin.Fee), Height: 200, Block: "b",
	}
}

func TestFalseFactsStopTheBooks(t *testing.T) {
	for name, lie := range map[string]func(*servedCluster, plantest.Wallet, ledger.AccountID){
		"an invented deposit": func(c *servedCluster, _ plantest.Wallet, account ledger.AccountID) {
			c.All(ledger.KindInflow, c.Inflow(account, "btc", oneBitcoin, "b"))
		},
		"an inflated deposit": func(c *servedCluster, _ plantest.Wallet, account ledger.AccountID) {
			f := c.Inflow(account, "btc", oneBitcoin, "b")
			f.ID = c.deposit(account, "btc", "50000")
			c.All(ledger.KindInflow, f)
		},
		"an invented ether deposit": func(c *servedCluster, _ plantest.Wallet, account ledger.AccountID) {
			f := c.Inflow(account, "eth", tenEther, "b")
			f.ID = ledger.NativeID(f.Address, f.Height)
			c.All(ledger.KindInflow, f)
		},
		"an invented reversal": func(c *servedCluster, _ plantest.Wallet, _ ledger.AccountID) {
			in := c.State.RecentInflows(ledger.Bitcoin)[0]
			c.All(ledger.KindReversed, ledger.ReversedFact{ID: in.ID, Block: in.Block})
		},
		"a payout that was never sent": func(c *servedCluster, w plantest.Wallet, _ ledger.AccountID) {
			c.chains[ledger.Bitcoin].Congest(1 << 40)
			c.All(ledger.KindFinal, c.minedPayout(w))
		},
		"a payout with another fee": func(c *servedCluster, w plantest.Wallet, _ ledger.AccountID) {
			f := c.minedPayout(w)
			f.Fee = fixed.New(1)
			c.All(ledger.KindFinal, f)
		},
	} {
		t.Run(name, func(t *testing.T) {
			c := newServedCluster(t)
			g, w, account := c.funded()
			g.Patience = Duration(disputeAfter)
			lie(c, w, account)
			c.chains[ledger.Bitcoin].Mine(6)
			c.Tick(60_000)
			c.publish()
			before := c.look(g).Root
			g = c.reopen(g) // A restart forgets nothing.
			g.Patience = Duration(disputeAfter)
			r := c.stops(g, "")
			if !strings.Contains(g.excuse(progress{}), "contradicts") || r.Root != before {
				t.Errorf("the excuse is %q: %+v", g.excuse(progress{}), r)
			}
		})
	}
}

func TestALastingFailureIsADisputeThatAcceptEnds(t *testing.T) {
	c := newServedCluster(t)
	watcher, _, account := c.funded()
	future := c.Inflow(account, "btc", oneBitcoin, "b")
	future.Height += 1000
	c.All(ledger.KindInflow, future)
	c.minute()
	first := c.stops(watcher, "does not confirm deposit")
	if first.Alarm != "" {
		t.Errorf("a chain node that lags for a moment raises the alarm %q", first.Alarm)
	}
	for range 2 {
		c.Tick(15 * 60_000)
		c.minute()
		c.look(watcher)
	}
	c.stops(watcher, "dispute: ")

	command := c.reopen(watcher) // It has to recompute the root.
	if err := command.Accept(t.Context(), ledger.Hash{1}); err == nil {
		t.Error("an unknown root is accepted")
	}
	c.ok(command.Accept(t.Context(), first.NewestRoot))
	if got := c.reopen(watcher).cert.Approval.Root; got != first.NewestRoot {
		t.Errorf("the books have root %s after accepting %s", got, first.NewestRoot)
	}
	c.advances(watcher)
}

// liquidate lends ether against bitcoin, lowers the ledger's price of bitcoin and liquidates the loan.
func (c *servedCluster) liquidate(g *Guardian, borrower plantest.Wallet, marketPrice uint64) {
	c.t.Helper()
	lender, account := c.depositor(plantest.LenderSeed)
	c.deposit(account, "eth", "100000000000000000000")
	c.minute()
	c.minute()
	grammar := c.State.Grammar()
	payee, err := address.ParseCAIP10(plantest.EVMCAIP2 + ":" + plantest.Payee)
	c.ok(err)
	c.Ask(borrower, address.Command{
		Action: address.ActionBorrow, Pool: "eth", Amount: grammar.Amount("eth", "14900000000000000000"), To: payee, MaxFee: grammar.Amount("eth", "10000000000000000"),
	})
	c.minute()
	c.advances(g)
	c.oracle["btc"] = 45_000
	c.set(func() { c.market["BTC"] = marketPrice })
	code := ledger.OK
	for range 30 {
		c.minute()
		c.look(g)
		if code = c.Run(c.Intent(lender, address.Command{
			Action: address.ActionLiquidate, Pool: "eth", CollateralPool: "btc", Amount: grammar.MaxAmount("eth"), MaxFee: grammar.Amount("btc", "0"),
			Borrower: address.AccountID(c.State.ClusterName(), borrower.ID),
		})); code == ledger.OK {
			return
		}
	}
	c.t.Fatalf("the liquidation is rejected with %s", code)
}

func TestLiquidationsNeedTheMarketsPrice(t *testing.T) {
	t.Run("the market fell", func(t *testing.T) {
		c := newServedCluster(t)
		g, w, _ := c.funded()
		c.liquidate(g, w, 45_000)
		c.minute()
		c.advances(g)
	})
	t.Run("the members lied for a while", func(t *testing.T) {
		c := newServedCluster(t)
		g, w, _ := c.funded()
		c.liquidate(g, w, 50_000)
		c.oracle["btc"] = 50_000
		for range 6 {
			c.minute()
			c.stops(g, "")
		}
		c.stops(g, "dispute: the liquidation")
	})
}

func TestBooksResumeUnaided(t *testing.T) {
	t.Run("a price spikes", func(t *testing.T) {
		c := newServedCluster(t)
		g, _, _ := c.funded()
		c.oracle["btc"] = 53_000
		c.minute()
		c.stops(g, "price of BTC")
		c.oracle["btc"] = 52_000
		c.minute()
		c.advances(g)
	})
	t.Run("a deposit is reversed", func(t *testing.T) {
		c := newServedCluster(t)
		g, _, account := c.funded()
		id := c.deposit(account, "btc", "5000000")
		for !c.State.Counted(id) {
			c.round()
		}
		in, _ := c.State.Inflows.Get(id)
		bitcoin := c.chains[ledger.Bitcoin]
		bitcoin.Reorg(int(bitcoin.Height() - in.Height + 1))
		c.minute()
		if r := c.advances(g); r.Claims != 100_000_000 {
			t.Errorf("the claims are %d sats", r.Claims)
		}
	})
	t.Run("the guardian was down", func(t *testing.T) {
		c := newServedCluster(t)
		g, w, account := c.funded()
		c.deposit(account, "eth", tenEther)
		c.withdraw(w)
		c.minute()
		c.minute()
		c.chains[ledger.Bitcoin].Mine(200)
		c.chains[ledger.Ethereum].Mine(200)
		c.Tick(10 * 60_000)
		c.minute()
		c.advances(c.reopen(g))
	})
}

func TestAGuardianThatSkipsChecksNeedsAllSignatures(t *testing.T) {
	c := newServedCluster(t)
	g := c.guardian(func(s *Settings) { s.Venues = nil })
	delete(g.injected, ledger.Ethereum)
	if r := c.advances(g); !strings.Contains(r.Warning, "configured: eth") || !strings.Contains(r.Warning, "BTC") {
		t.Errorf("the warning is %q", r.Warning)
	}
	c.signers = c.Keys[:3]
	c.minute()
	c.stops(g, "only 3 members")
}

func TestVotesThatMoveClaimsAreDisputed(t *testing.T) {
	c := newServedCluster(t, func(g *ledger.Genesis) { g.Params.SetSeconds = 1 })
	g, _, _ := c.funded()
	asset, pool := c.State.Assets[2], c.State.Genesis.Pools[2]
	asset.ID, asset.Symbol, asset.Token, pool.Asset = "usdc.eth", "USDC", plantest.Payee, "usdc.eth"
	c.oracle[asset.ID] = 1
	c.vote(ledger.Proposal{Kind: ledger.ProposeAsset, Text: "a worthless token", Add: &ledger.Addition{Asset: &asset, Pool: &pool}})
	c.minute()
	c.ok(g.Accept(t.Context(), c.stops(g, "the asset usdc.eth was listed").NewestRoot))
	if len(g.audit.Disputes) > 0 {
		t.Errorf("these disputes outlast the accepted root: %v", g.audit.Disputes)
	}

	for _, event := range []ledger.Event{
		{Name: "socialised"}, {Name: "order-settled"}, {Name: "batch", Note: "hold-left " + ledger.VotePaid},
		{Name: ledger.EventPayoutRecorded}, {Name: ledger.EventPayoutDebited},
	} {
		var n notes
		if n.add(c.State, []ledger.Event{event}, nil); len(n.disputes) != 1 {
			t.Errorf("the event %s raises %d disputes", event.Name, len(n.disputes))
		}
	}
}

func TestABookedLossStopsTheBooks(t *testing.T) {
	c := newServedCluster(t)
	g, _, _ := c.funded()
	// The coin is still there. The members claim that it is gone, so that they can spend it unnoticed.
	coin := c.State.RecentInflows(ledger.Bitcoin)[0]
	c.All(ledger.KindForeign, ledger.ForeignFact{Chain: ledger.Bitcoin, Resource: coin.ID, TxID: "t", Height: coin.Height, Block: "b"})
	c.minute()
	c.ok(g.Accept(t.Context(), c.stops(g, "excess of claims").NewestRoot))
	c.minute()
	c.advances(g)
}

// puppetSnapshot returns a snapshot of an epoch that three members have made of their own keys.
func (c *servedCluster) puppetSnapshot() snapshot {
	var keys []ed25519.PrivateKey
	for i := range 4 {
		keys = append(keys, ed25519.NewKeyFromSeed(plantest.SeedOf("puppet", i)))
	}
	slices.SortFunc(keys, func(a, b ed25519.PrivateKey) int { return bytes.Compare(a[32:], b[32:]) })
	s := c.State.View()
	next, flip := s.Epoch(), approvalOf(s)
	next.Members = nil
	for i, k := range keys {
		next.Members = append(next.Members, ledger.Member{ID: plantest.IDOf(k), Name: fmt.Sprint("node-", i), Operator: fmt.Sprint("operator-", i)})
	}
	// The last epoch is replaced, so that the rest of the state still fits it.
	flip.Epoch, flip.Members = s.Epochs[len(s.Epochs)-2].Number, next.MembersHash()
	s.Epochs = append(slices.Clone(s.Epochs[:len(s.Epochs)-1]), next)
	s.Flips = append(slices.Clone(s.Flips[:len(s.Flips)-1]), signedBy(c.Keys[:3], flip))
	for s.Execute(nil); s.RootHeight != s.Height; {
		s.Execute(nil)
	}
	cert := signedBy(keys, approvalOf(s))
	under, err := s.BooksUnder(cert)
	c.ok(err)
	return snapshot{under, cert}
}

func TestAcrossAGapOnlyKnownMembersAreBelieved(t *testing.T) {
	c := newServedCluster(t)
	g, _, _ := c.funded()
	c.Tick(10 * 60_000)
	c.publish()
	c.dropLog()
	c.minute()
	honest, forged := c.snapshot, c.puppetSnapshot()
	c.set(func() { c.snapshot = forged })
	r := c.stops(g, "too few members that this guardian knows")
	if r.NewestRoot == forged.root() || g.latest().Height >= honest.state.Height || g.excuse(progress{}) == "" {
		t.Errorf("the forged snapshot is taken, or the gap is no excuse: %+v", r)
	}
	newcomer := c.guardian()
	if _, err := newcomer.Look(t.Context()); err == nil || newcomer.Books() != nil {
		t.Errorf("a new guardian takes the forged snapshot: %v", err)
	}

	c.set(func() { c.snapshot = honest })
	c.advances(g)
	c.minute()
	c.advances(g)

	c.ok(newcomer.Accept(t.Context(), forged.root())) // People can decide otherwise.
	if !c.reopen(newcomer).trusts(forged) {
		t.Error("the members of an accepted root are not trusted")
	}
}

func TestCertifiedPagesThatDoNotReplay(t *testing.T) {
	t.Run("a rewritten result", func(t *testing.T) {
		c := newServedCluster(t)
		g, _, _ := c.funded()
		c.Tick(60_000)
		p := c.nextPage()
		last := &p.Entries[len(p.Entries)-1].Header
		last.Result[0]++
		p.Certificate.Approval.Head = last.Head()
		p.Certificate = signedBy(c.Keys[:3], p.Certificate.Approval)
		c.ok(c.log.Append(p))
		c.stops(g, "the log cannot be replayed")
	})
	t.Run("another history", func(t *testing.T) {
		c := newServedCluster(t)
		g, _, _ := c.funded()
		fork := c.State.View()
		c.Tick(1000)
		c.publish()
		c.advances(g)
		c.State, c.archive = fork, fork.View()
		c.Tick(2000)
		c.minute()
		c.stops(g, "conflicting histories")
		if g.excuse(progress{}) == "" {
			t.Error("the other history's payouts could be taken for a theft")
		}
	})
}

func TestAWithheldLogFromAnotherGuardianWithdrawsTheEvidence(t *testing.T) {
	c := newServedCluster(t)
	g, w, _ := c.funded()
	other := c.guardian()
	c.advances(other)
	c.withdraw(w)
	c.minute()
	c.minute()
	c.advances(other)
	c.set(func() { c.noLog, c.snapshot = true, snapshot{} })
	if r := c.look(g); r.Theft == nil {
		t.Fatalf("a missing log excuses the spend: %+v", r)
	}
	c.set(func() { c.time = c.time.Add(72 * time.Hour) })
	if g = c.reopen(g); c.look(g).Theft == nil || g.maySlash() != nil {
		t.Errorf("a restart during the notice period makes the theft unproven: %v", g.maySlash())
	}
	c.set(func() { c.time = ledgerTime(c.State) })

	server := httptest.NewServer(other.handler())
	defer server.Close()
	g.Nodes = append(g.Nodes, server.URL)
	c.advances(g)
	if _, err := g.Theft(); err == nil {
		t.Error("the evidence is still there")
	}
}

func TestClosedBooksKeepTheirAncestors(t *testing.T) {
	c := newServedCluster(t)
	g, _, account := c.funded()
	ancestor := c.State.Root
	c.minute()
	closing := c.advances(g)
	c.ok(g.Judge("the keys are lost"))
	c.deposit(account, "btc", oneBitcoin)
	c.minute()
	c.minute()
	if r := c.look(g); r.Root != closing.Root || r.Claims != closing.Claims {
		t.Errorf("the books have advanced after the evidence: %+v", r)
	}
	if got := c.reopen(g).latest().Height; got != c.State.Height {
		t.Errorf("the replay is at height %d, expected %d", got, c.State.Height)
	}

	c.ok(os.RemoveAll(g.at(logDir))) // as pruning does after some days
	g = c.reopen(g)
	if s, err := g.booksAt(ancestor); err != nil || s.Height >= closing.Height {
		t.Errorf("the ancestor cannot be recomputed: %v", err)
	}
	if _, err := g.booksAt(c.State.Root); err == nil {
		t.Error("a root above the books counts as their ancestor")
	}
}

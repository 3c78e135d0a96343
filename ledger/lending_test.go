package ledger_test

import (
	"testing"

	. "github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/fixed"
	. "github.com/coffer-network/coffer/ledger/internal/ledgertest"
	"github.com/coffer-network/coffer/ledger/internal/lending"
)

// the pools of the worked examples (spec: lending §17): liquidation threshold
// 80 %, max LTV 75 %.
func lendingState(t *testing.T) *State {
	t.Helper()
	s := &State{Millis: 1_700_000_000_000}
	s.Params = DefaultParams()
	s.Chains = []ChainParam{{Name: "btc", Final: 6}, {Name: "eth"}}
	s.Assets = []AssetParam{
		{ID: "btc", Decimals: 8, Chain: "btc"}, {ID: "eth", Decimals: 18, Chain: "eth"},
		{ID: "usdt.eth", Decimals: 6, Chain: "eth", Stable: true},
	}
	for _, a := range s.Assets {
		p := PoolParam{
			Asset: a.ID, Base: 200, Opt: 9200, S1: 700, S2: 30000, RF: 1000, LTV: 7500, LT: 8000, Bonus: 11000, LiqFee: 1000,
			MinSupply: fixed.New(100), MinBorrow: fixed.New(100), MinWithdraw: fixed.New(100),
		}
		if err := p.Validate(); err != nil {
			t.Fatal(err)
		}
		s.Genesis.Pools = append(s.Genesis.Pools, p)
		LendingOf(s).Pools.Put(a.ID, lending.NewPool(p, a, s.Time()))
	}
	price(s, "btc", "5000000000000")
	price(s, "eth", "300000000000")
	price(s, "usdt.eth", "100000000")
	return s
}

func price(s *State, asset, at string) {
	LendingOf(s).Prices.Put(asset, Price{Low: Num(at), High: Num(at), Millis: s.Millis})
}

// want runs an operation as Apply does: kept only when it is accepted, and the
// books must hold in either case.
func want(t *testing.T, s *State, code Code, op func(*State) Code) {
	t.Helper()
	w := s.View()
	if got := op(w); got != code {
		t.Fatalf("code %s, want %s", got, code)
	}
	if code == OK {
		LendingOf(w).RefreshRates()
		*s = *w
	}
	if err := s.CheckLending(); err != nil {
		t.Fatal(err)
	}
}

func supplied(t *testing.T, s *State, who, pool, amount string) {
	t.Helper()
	want(t, s, OK, func(s *State) Code {
		reason, code := LendingOf(s).Supply(who, pool, Num(amount))
		if reason != "" {
			t.Fatalf("suspended: %s", reason)
		}
		return code
	})
}

// borrows runs borrow and creates the outflow, as the command does.
func borrows(who, pool, amount string) func(*State) Code {
	return func(s *State) Code {
		minted, code := LendingOf(s).Borrow(who, pool, Num(amount))
		open(s, Outflow{Kind: OutflowBorrow, Account: who, Asset: pool, Gross: Num(amount), Minted: minted})
		return code
	}
}

func withdraws(who, pool, amount string) func(*State) Code {
	return func(s *State) Code {
		gross, code := LendingOf(s).Withdraw(who, pool, Num(amount), false)
		open(s, Outflow{Kind: OutflowWithdraw, Account: who, Asset: pool, Gross: gross})
		return code
	}
}

func open(s *State, o Outflow) Outflow {
	s.NextOutflow++
	o.ID, o.State = s.NextOutflow, Queued
	PayoutsOf(s).Outflows.Put(o.ID, o)
	return o
}

// Readers share one view, so nothing they ask may change it.
func TestReadersChangeNothing(t *testing.T) {
	s := lendingState(t)
	supplied(t, s, "lender", "usdt.eth", "100000000000")
	supplied(t, s, "alice", "btc", "100000000")
	want(t, s, OK, borrows("alice", "usdt.eth", "20000000000"))
	s.Millis += 60_000
	before := *s
	done := make(chan struct{})
	for range 2 { // the race detector watches them
		go func() {
			defer func() { done <- struct{}{} }()
			s.PositionOf("alice")
			s.MaxBorrow("alice", "usdt.eth")
			s.MaxWithdraw("alice", "btc")
			s.FullRepay("alice", "usdt.eth", 600)
			s.Market("usdt.eth")
			s.Health("lender")
		}()
	}
	<-done
	<-done
	if string(Marshal(&before)) != string(Marshal(s)) {
		t.Error("a reader changed the state")
	}
}

// The answers of readers are what the operations accept, to the unit: of the state that
// a test has, and of the frozen view that a node's API asks. Planted: scratch is frozen
// like what it was made of.
func TestQuotesAreTheLimits(t *testing.T) {
	s := lendingState(t)
	supplied(t, s, "lender", "usdt.eth", "100000000000")
	supplied(t, s, "alice", "btc", "100000000")
	want(t, s, OK, borrows("alice", "usdt.eth", "20000000000"))
	s.Millis += 100_000
	one := fixed.New(1)
	for _, read := range []*State{s, s.Frozen(), s.Frozen().View()} {
		for name, c := range map[string]struct {
			most fixed.Int
			op   func(string, string, string) func(*State) Code
			pool string
		}{
			"borrow":   {read.MaxBorrow("alice", "usdt.eth"), borrows, "usdt.eth"},
			"withdraw": {read.MaxWithdraw("alice", "btc"), withdraws, "btc"},
		} {
			if c.most.IsZero() {
				t.Errorf("%s: nothing", name)
			}
			want(t, s.View(), OK, c.op("alice", c.pool, c.most.String()))
			want(t, s.View(), MaxLTV, c.op("alice", c.pool, Must(fixed.Add(c.most, one)).String()))
		}
	}
	if got := s.MaxBorrow("nobody", "usdt.eth"); !got.IsZero() {
		t.Errorf("nobody may borrow %s", got)
	}
	if m, code := s.Market("usdt.eth"); code != OK || m.Borrowed.Less(Num("20000000001")) || m.BorrowAPY.Less(m.Pool.BorrowRate) {
		t.Errorf("market %+v %s", m, code)
	}
}

package lending

import (
	"testing"

	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/accounts"
	"github.com/coffer-network/coffer/ledger/internal/core"
	"github.com/coffer-network/coffer/ledger/internal/storage"
)

// fixture owns the tables of a State and implements its Host. It stands for a ledger in which no
// other subject interferes: nothing is halted, no deposit is on its way and no liquidation is delayed.
// Its exported fields are encoded, so that tests can compare and restore states.
type fixture struct {
	Version      uint64
	Millis       uint64
	Genesis      core.Genesis
	Params       core.Params
	core.Listing `cbor:"-"`

	Prices        storage.Table[string, core.Price]
	Tips          storage.Table[string, core.ChainTip]
	Pools         Pools
	Accounts      Accounts
	Suspense      storage.Table[string, Suspended]
	NextOutflow   uint64
	BorrowOff     bool
	Rounds        storage.Table[string, Rounds]
	Dips          storage.Table[core.AccountID, Dip]
	Seen          storage.Table[string, SeenRepay]
	Payouts       storage.Table[core.AccountID, accounts.Payouts]
	Bonds         storage.Table[core.AccountID, Bond]
	ReversalDebts storage.Table[string, ReversalDebt]
	Delays        storage.Table[core.AccountID, Delay]
	Pledges       storage.Table[string, uint64]
	Ceilings      storage.Table[string, fixed.Int]
	Reinstatable  storage.Table[string, Reinstatable]
	Recoveries    storage.Table[core.AccountID, Recovery]
	Offers        storage.Table[string, Offer]
	OfferCursor   string

	// Tests keep these records as the ledger would.
	Inflows  storage.Table[string, core.Inflow]
	Outflows storage.Table[uint64, core.Outflow]
}

// state returns the State for one call.
func (s *fixture) state() *State {
	return &State{
		Env: core.Env{
			Version: s.Version, Millis: s.Millis,
			Cluster: new(core.Hash), Genesis: &s.Genesis, Params: &s.Params, Listing: &s.Listing,
		},
		Host: s, Prices: &s.Prices, Tips: &s.Tips, Pools: &s.Pools, Accounts: &s.Accounts, Suspense: &s.Suspense,
		NextOutflow: &s.NextOutflow, BorrowOff: s.BorrowOff, Rounds: &s.Rounds, Dips: &s.Dips, Seen: &s.Seen,
		Payouts: &s.Payouts, Bonds: &s.Bonds, ReversalDebts: &s.ReversalDebts, Delays: &s.Delays,
		Pledges: &s.Pledges, Ceilings: &s.Ceilings, Reinstatable: &s.Reinstatable, Recoveries: &s.Recoveries,
		Offers: &s.Offers, OfferCursor: &s.OfferCursor,
	}
}

// execution returns an Execution whose effects are dropped.
func (s *fixture) execution() *Execution {
	return &Execution{Emitter: core.Emitter{Events: new([]core.Event)}, State: s.state(), Trier: s}
}

// share marks every table, after which s may be copied by assignment.
func (s *fixture) share() {
	for _, t := range []interface{ Share() }{
		&s.Prices, &s.Tips, &s.Pools, &s.Accounts, &s.Suspense, &s.Rounds, &s.Dips, &s.Seen, &s.Payouts, &s.Bonds,
		&s.ReversalDebts, &s.Delays, &s.Pledges, &s.Ceilings, &s.Reinstatable, &s.Recoveries, &s.Offers, &s.Inflows, &s.Outflows,
	} {
		t.Share()
	}
}

// clone returns a copy that is independent of s.
func (s *fixture) clone() *fixture {
	s.share()
	v := *s
	v.Accounts.Detach()
	return &v
}

func (s *fixture) time() uint64 { return s.Millis / 1000 }

// check verifies the invariants of the balances.
func (s *fixture) check() error { return s.state().CheckBalances(s.Outflows.All()) }

// Try implements core.Trier.
func (s *fixture) Try(f func() core.Code) core.Code {
	was := s.Accounts.Begin()
	s.share()
	before := *s
	code := f()
	if code == core.OK {
		s.Accounts.End(&was)
	} else {
		*s = before
		s.Accounts = was
	}
	return code
}

// noteDips evaluates the unhealthy accounts. From protocol version 3 on it applies an account's suspense,
// and its supply of an asset that it owes, for as long as the account is unhealthy. The ledger does
// so only if that cures the account, so the laws are tested on more rescues than can occur.
func (s *fixture) noteDips() {
	x := s.execution()
	x.NoteDips(func(id core.AccountID, _ *QueuedPayouts) {
		needed := func() bool {
			h, code := x.State.WeighAccount(s.Accounts.At(id), Generous)
			return code == core.OK && !h.Healthy()
		}
		for _, pool := range storage.KeysBelow(&s.Suspense, id+"/", s.Pools.Len()) {
			if needed() {
				x.Pledge(id, pool, s.Millis)
			}
		}
		for _, at := range s.Accounts.At(id).Positions {
			if !at.Supply.IsZero() && !at.Debt.IsZero() && x.State.NetsSupply(at.Pool) && needed() {
				s.Try(func() core.Code {
					_, code := x.State.RepayFromSupply(id, at.Pool, fixed.Int{}, true)
					x.State.RefreshRates()
					return code
				})
			}
		}
	})
}

// The methods of Host.

func (s *fixture) OnHaltedChain(string) bool { return false }

func (s *fixture) View() *State { return s.clone().state() }

func (s *fixture) Scratch(id core.AccountID) *State {
	v := *s
	v.Pools, v.Accounts, v.Suspense = Pools{}, Accounts{}, storage.Table[string, Suspended]{}
	for pool, p := range s.Pools.All() {
		v.Pools.Put(pool, p)
	}
	if a, ok := s.Accounts.Get(id); ok {
		v.Accounts.Put(id, a)
	}
	return v.state()
}

func (s *fixture) Synced(id core.AccountID) *State {
	v := s.Scratch(id)
	v.Sync()
	v.RefreshRates()
	return v
}

func (s *fixture) WithdrawalsIn(string) fixed.Wide { return fixed.Wide{} }

func (s *fixture) ReservedIn(pool string) (sum fixed.Wide) {
	for _, o := range s.Outflows.All() {
		if o.Asset == pool && o.Reserves() {
			sum = must(sum.Add(o.Gross.Wide()))
		}
	}
	return sum
}

// AwaitsCoins reports only pledged suspense, because the fixture has no uncredited deposits.
func (s *fixture) AwaitsCoins(id core.AccountID, millis uint64) bool {
	for _, pool := range storage.KeysBelow(&s.Suspense, id+"/", s.Pools.Len()) {
		if since, pledged := s.Pledges.Get(pool + "/" + id); pledged && since <= millis {
			return true
		}
	}
	return false
}

func (s *fixture) DelayOfLoan(accounts.Account, *QueuedPayouts) (DelayReason, uint64) { return "", 0 }

func (s *fixture) HaltOf(string) string                               { return "" }
func (s *fixture) BackedWithoutBrokenChains(core.AccountID) core.Code { return core.OK }
func (s *fixture) TheftCoverWith(string, fixed.Int) uint64            { return 0 }
func (s *fixture) KeepUnfinal(*fixed.Calc, string, string, fixed.Int) {}
func (s *fixture) Escrowed(core.AccountID) Escrowed                   { return Escrowed{} }
func (s *fixture) SuspendsSupply(core.AccountID) bool                 { return false }
func (s *fixture) QueuedLoans(_, _ string, _ uint64) fixed.Int        { return fixed.Int{} }
func (s *fixture) LockingPayouts(string) []core.Outflow               { return nil }
func (s *fixture) FixedRateOf(core.AccountID, string) FixedRate       { return FixedRate{} }
func (s *fixture) Custodians() []core.AccountID                       { return nil }
func (s *fixture) Defaulted(core.AccountID) bool                      { return false }
func (s *fixture) Converted(core.AccountID) bool                      { return s.Version >= 3 }

func must[T any](v T, err error) T { return storage.Must(v, err) }

// enough scales the number of cases that a random test must reach, because rapid makes only a fifth of its
// runs with -short.
func enough(n int) int {
	if testing.Short() {
		return n / 8
	}
	return n
}

func n(s string) fixed.Int { return fixed.MustParse(s) }

// the pools of the worked examples (spec: lending §17): liquidation threshold
// 80 %, max LTV 75 %.
func lendingState(t *testing.T) *fixture {
	t.Helper()
	s := &fixture{Millis: 1_700_000_000_000}
	s.Params = core.DefaultParams()
	s.Chains = []core.ChainParam{{Name: "btc", Final: 6}, {Name: "eth"}}
	s.Assets = []core.AssetParam{
		{ID: "btc", Decimals: 8, Chain: "btc"}, {ID: "eth", Decimals: 18, Chain: "eth"},
		{ID: "usdt.eth", Decimals: 6, Chain: "eth", Stable: true},
	}
	for _, a := range s.Assets {
		p := core.PoolParam{
			Asset: a.ID, Base: 200, Opt: 9200, S1: 700, S2: 30000, RF: 1000, LTV: 7500, LT: 8000, Bonus: 11000, LiqFee: 1000,
			MinSupply: fixed.New(100), MinBorrow: fixed.New(100), MinWithdraw: fixed.New(100),
		}
		if err := p.Validate(); err != nil {
			t.Fatal(err)
		}
		s.Genesis.Pools = append(s.Genesis.Pools, p)
		s.Pools.Put(a.ID, NewPool(p, a, s.time()))
	}
	price(s, "btc", "5000000000000")
	price(s, "eth", "300000000000")
	price(s, "usdt.eth", "100000000")
	return s
}

func price(s *fixture, asset, at string) {
	s.Prices.Put(asset, core.Price{Low: n(at), High: n(at), Millis: s.Millis})
}

// want runs an operation as Apply does, and keeps its changes only if it is accepted. The accounting must
// be consistent in either case.
func want(t *testing.T, s *fixture, code core.Code, op func(*fixture) core.Code) {
	t.Helper()
	w := s.clone()
	if got := op(w); got != code {
		t.Fatalf("code %s, want %s", got, code)
	}
	if code == core.OK {
		w.state().RefreshRates()
		*s = *w
	}
	if err := s.check(); err != nil {
		t.Fatal(err)
	}
}

func supplied(t *testing.T, s *fixture, who, pool, amount string) {
	t.Helper()
	want(t, s, core.OK, func(s *fixture) core.Code {
		reason, code := s.state().Supply(who, pool, n(amount))
		if reason != "" {
			t.Fatalf("suspended: %s", reason)
		}
		return code
	})
}

// borrows runs borrow and creates the outflow, as the command does.
func borrows(who, pool, amount string) func(*fixture) core.Code {
	return func(s *fixture) core.Code {
		minted, code := s.state().Borrow(who, pool, n(amount))
		open(s, core.Outflow{Kind: core.OutflowBorrow, Account: who, Asset: pool, Gross: n(amount), Minted: minted})
		return code
	}
}

func withdraws(who, pool, amount string) func(*fixture) core.Code {
	return func(s *fixture) core.Code {
		gross, code := s.state().Withdraw(who, pool, n(amount), false)
		open(s, core.Outflow{Kind: core.OutflowWithdraw, Account: who, Asset: pool, Gross: gross})
		return code
	}
}

func open(s *fixture, o core.Outflow) core.Outflow {
	s.NextOutflow++
	o.ID, o.State = s.NextOutflow, core.Queued
	s.Outflows.Put(o.ID, o)
	return o
}

func hf(t *testing.T, s *fixture, who string) string {
	t.Helper()
	_, h := s.state().PositionOf(who)
	if h.Code != core.OK {
		t.Fatalf("health of %s: %s", who, h.Code)
	}
	return DisplayHF(h.HF)
}

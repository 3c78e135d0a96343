package ledger_test

import (
	"slices"

	. "github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/core"
	. "github.com/coffer-network/coffer/ledger/internal/ledgertest"
)

// This file is what the whole-ledger test does with treasuries, floats and fee limits.

// buyForFloat has the users, newest first, try to buy the tokens that were paid for gas.
func (w *wholeWorld) buyForFloat() {
	pool := w.asset()
	if offers := w.s.FloatOffers(); len(offers) > 0 {
		pool = pickOne(w, offers...).Pool
	}
	for _, u := range slices.Backward(w.users) {
		a, _ := w.s.Asset(pool)
		coin, _ := w.s.Native(a.Chain)
		tokens, coins := w.s.Books(pool), w.s.Books(coin.ID)
		w.ask(u, address.Command{Action: address.ActionRefillFloat, Pool: pool, Amount: w.unitsOrMax(pool, w.upTo(pool, At(&w.s.Pools, pool).ForSale()))})
		if w.s.Books(pool) != tokens || w.s.Books(coin.ID) != coins {
			w.fail("a sale for the float changes custody", "%s %s, was %s; %s %s, was %s", pool, w.s.Books(pool), tokens, coin.ID, w.s.Books(coin.ID), coins)
		}
	}
}

func (w *wholeWorld) payFromTreasury() {
	pool := pickMostly(w, LendingOf(w.s).Pools.Keys(), func(id string) bool { return !w.s.Treasury(id).Payable.IsZero() })
	w.decide(Proposal{Kind: ProposeTreasury, Pool: pool, Grants: []Grant{{Account: w.user().id, Amount: w.upTo(pool, w.s.Treasury(pool).Payable)}}})
}

func (w *wholeWorld) changeFeeLimit() {
	chain, _ := w.s.Chain(w.chain())
	limits := chain.FeeLimits()
	if v := pickOne(w, limits.Settings()...); v.Name != "" {
		now := Num(v.Text())
		value := pickOne(w, fixed.Int{}, Num("1"), Num("20000"), HalfOf(now), AddCapped(now, now), AddCapped(now, Num("1")), fixed.Max)
		w.losses = true
		w.decide(SetProposal(chain.Name, v.Name, value.String()))
	}
}

// usualFeeLimits is the proposal that would restore the fee limits of a chain, as far as a vote may.
func (w *wholeWorld) usualFeeLimits(chain ChainParam) Proposal {
	listed, _ := w.s.ChainAsListed(chain.Name)
	usual, p := listed.FeeLimits(), Proposal{Kind: ProposeSet}
	for _, name := range []string{core.SettingFloat, core.SettingMaxRate, core.SettingMinRate, core.SettingMinTip} {
		if v, ok := core.SettingNamed(usual.Settings(), name); ok {
			if c := (Change{Pool: chain.Name, Name: name, Value: v.Text()}); w.s.MaySetFeeLimits([]Change{c}) == nil {
				p.Changes = append(p.Changes, c)
			}
		}
	}
	return p
}

// checkTreasuryPayment verifies that a payment left its pool's reserve, and no more than its income went.
func (w *wholeWorld) checkTreasuryPayment(r Result) {
	for _, e := range r.Events {
		if e.Name != EventTreasuryPaid {
			continue
		}
		if t := w.s.Treasury(e.Asset); t.Balance.Less(t.Reserve) || AddCapped(t.Interest, t.Fees).Less(AddCapped(t.Paid, AddCapped(t.Gas, t.Losses))) {
			w.fail("a treasury pays too much", "%+v", t)
		}
	}
}

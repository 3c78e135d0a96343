package ledger_test

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/coffer-network/coffer/internal/ledgerdriver"
	. "github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	. "github.com/coffer-network/coffer/ledger/internal/ledgertest"
)

// This file adds Litecoin to the whole-ledger test, and checks that nothing crosses between the UTXO chains.

const (
	reachedLitecoinVote   = "Litecoin is listed by vote"
	reachedEarlyLitecoin  = "Litecoin is unknown before protocol version 5"
	reachedSharedOutpoint = "two UTXO chains have a deposit with the same outpoint"
)

var litecoinGoals = []string{
	reachedLitecoinVote, reachedEarlyLitecoin, reachedSharedOutpoint,
	plannedOnLitecoin(OutflowWithdraw), plannedOnLitecoin(OutflowBorrow), plannedOnLitecoin(OutflowMerge), plannedOnLitecoin(OutflowMove),
	plannedOnLitecoin(AttemptBump), plannedOnLitecoin(AttemptCancel),
}

func plannedOnLitecoin(what fmt.Stringer) string {
	return fmt.Sprintf("a transaction (%s) on Litecoin", what)
}

// wholeLitecoinTopic is part of every run that has Litecoin in its catalog.
var wholeLitecoinTopic = []wholeOperation{(*wholeWorld).listLitecoin, (*wholeWorld).depositSameOutpoint}

func (r wholeRun) hasLitecoin() bool { return r.seed%3 == 1 }

// addLitecoin adds Litecoin to the catalog. Its heights differ from Bitcoin's, so that a mix-up shows.
func (w *wholeWorld) addLitecoin() {
	ledgerdriver.AddLitecoin(&w.catalog, w.catalog.Pools[0])
	i := slices.IndexFunc(w.catalog.Chains, func(c ChainParam) bool { return c.Name == Litecoin })
	w.catalog.Chains[i].Final = 6
	w.heights[Litecoin] = pickOne[uint64](w, 100, 100_000)
}

// utxoChain returns a listed UTXO chain. It draws nothing if there is only one.
func (w *wholeWorld) utxoChain() string {
	if chains := w.s.UTXOChains(); len(chains) > 1 {
		return pickOne(w, chains...)
	}
	return Bitcoin
}

func (w *wholeWorld) mineUTXOChains(blocks uint64) {
	for _, chain := range w.s.UTXOChains() {
		w.heights[chain] += blocks
	}
}

// listLitecoin has members list Litecoin and its coin. Before protocol version 5 they cannot, and
// commands that name it must do what they did in the releases, which the differential test compares.
func (w *wholeWorld) listLitecoin() {
	chain, _ := w.catalog.Listing().Chain(Litecoin)
	if w.s.Version >= address.ChainOf(Litecoin).Rules {
		for _, p := range w.listings() {
			if p.Add.Chain != nil && p.Add.Chain.Name == Litecoin || p.Add.Asset != nil && p.Add.Asset.Chain == Litecoin {
				w.decide(p)
			}
		}
		return
	}
	if _, code := w.propose(Proposal{Kind: ProposeChain, Add: &Addition{Chain: &chain}}); code == OK {
		w.fail("Litecoin can be proposed", "under rules %d", w.s.Version)
	}
	w.reached[reachedEarlyLitecoin] = true
	coin, u := address.OnNetwork(Litecoin, w.txID()+":0"), w.user()
	to := Must(address.SplitCAIP10(chain.CAIP2 + ":" + PayeeLTC(0)))
	withdrawal := w.plainPayout(address.ActionWithdraw, Bitcoin, w.amount(Bitcoin), payeePlain)
	withdrawal.To = to
	pickOne(w,
		func() { w.ask(u, withdrawal) },
		func() { w.ask(u, address.Command{Action: address.ActionLinkWallet, NewWallet: to}) },
		func() { w.ask(u, address.Command{Action: address.ActionRedeem, To: to}) },
		func() {
			w.say(w.member(), KindForeign, ForeignFact{Chain: pickOne(w, Litecoin, Bitcoin), Resource: coin, TxID: w.txID()})
		},
		func() { w.decideAct(ProposeBook, OutflowAct{Coin: coin, Amount: w.amount(Bitcoin)}) },
	)()
}

// depositSameOutpoint sends coins with the same transaction ID and index on every UTXO chain.
func (w *wholeWorld) depositSameOutpoint() {
	u, outpoint, counted := w.user(), w.txID()+":0", 0
	for _, chain := range w.s.UTXOChains() {
		to, ok := w.s.AddressOf(u.id, chain, PurposeSupply)
		if !ok || !Has(&w.s.Pools, chain) {
			return
		}
		id := address.OnNetwork(chain, outpoint)
		w.transferAs(id, to, chain, w.worth(chain, 500))
		if in := At(&w.s.Inflows, id); in.Chain != chain || in.Asset != chain {
			w.fail("a deposit is not counted on its own chain", "%s: %+v", id, in)
		}
		counted++
	}
	if counted > 1 {
		w.reached[reachedSharedOutpoint] = true
	}
}

// checkCoinPlans verifies that each new transaction on a UTXO chain spends and pays only on that chain, and has no dust.
func (w *wholeWorld) checkCoinPlans(r Result) {
	for _, e := range r.Events {
		if e.Name == "chain-listed" && e.Note == Litecoin {
			w.reached[reachedLitecoinVote] = true
		}
		b := At(&w.s.Batches, e.Batch)
		if e.Name != "attempt" || b.Kind != BatchPay || !IsUTXO(b.Chain) {
			continue
		}
		c, _ := w.s.Chain(b.Chain)
		a, o := b.Newest(), At(&w.s.Outflows, b.Outflows[0])
		if b.Chain == Litecoin {
			w.reached[plannedOnLitecoin(a.Kind)], w.reached[plannedOnLitecoin(o.Kind)] = true, true
		}
		if a.Bitcoin.TxID() == "" || o.Asset != b.Chain || a.Bitcoin.LockTime > At(&w.s.Tips, b.Chain).Height {
			w.fail("a transaction does not fit its chain", "%+v of %+v", a.Bitcoin, o)
		}
		for _, in := range a.Bitcoin.Inputs {
			if address.ChainOfOutpoint(in.Outpoint) != b.Chain || in.Path.Chain != b.Chain {
				w.fail("a transaction spends a coin of another chain", "%+v on %s", in, b.Chain)
			}
		}
		for _, out := range a.Bitcoin.Outputs {
			if _, err := address.ParseCAIP10(c.CAIP2 + ":" + out.Address); err != nil || out.Sats < address.ChainOf(b.Chain).Least {
				w.fail("an output is dust or on another chain", "%+v on %s", out, b.Chain)
			}
		}
	}
}

// watchOtherCoins returns a check that a fact about one UTXO chain has left the coins of the others alone.
func (w *wholeWorld) watchOtherCoins(chain string) (check func()) {
	if len(w.s.UTXOChains()) < 2 || !IsUTXO(chain) {
		return func() {}
	}
	others := func() map[string]Coin {
		coins := maps.Collect(w.s.Coins.All())
		maps.DeleteFunc(coins, func(id string, _ Coin) bool { return strings.HasPrefix(id, "ltc:") == (chain == Litecoin) })
		return coins
	}
	before := others()
	return func() {
		if now := others(); !maps.Equal(now, before) {
			w.fail("coins change with another chain", "after a fact about %s: %+v, was %+v", chain, now, before)
		}
	}
}

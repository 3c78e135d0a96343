package guardian

import (
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/chains/chaintest"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/node/plan/plantest"
)

// rollupWatch is a cluster with one supplied ether on a rollup, and a guardian's node of that rollup.
type rollupWatch struct {
	*plantest.Cluster
	node    *chaintest.Fake
	books   *ledger.State
	wallet  plantest.Wallet
	at, hot string // the deposit address and the hot vault
}

func newRollupWatch(t *testing.T) *rollupWatch {
	w := &rollupWatch{Cluster: plantest.RunningRollup(t), wallet: plantest.WalletOf(t, 1)}
	w.at = w.SupplyOnRollup(w.wallet)
	p, _ := w.State.Chain(plantest.Rollup)
	vault, _ := w.State.Vault(plantest.Rollup, address.RoleHot)
	w.node, w.books, w.hot = chaintest.NewFake(chaintest.FakeConfig{Chain: p, Assets: w.State.Assets, Lag: 2}), w.State.Frozen(), vault.Address
	w.node.Mine(110)
	w.node.Deposit(w.hot, plantest.RollupEther, w.State.Books(plantest.RollupEther))
	w.node.Mine(1)
	return w
}

// losses surveys the rollup.
func (w *rollupWatch) losses() []loss {
	w.T.Helper()
	w.node.Mine(5)
	s := survey{chain: plantest.Rollup, adapter: w.node, cursorFile: filepath.Join(w.T.TempDir(), "cursor"), books: w.books, state: w.State.Frozen()}
	if err := s.run(w.T.Context()); err != nil || len(s.problems) > 0 {
		w.T.Fatal(err, s.problems)
	}
	return s.losses
}

func TestTheftIsFoundOnAFurtherNetwork(t *testing.T) {
	w := newRollupWatch(t)
	if found := w.losses(); len(found) != 0 {
		t.Fatalf("before the theft: %v", found)
	}
	nonce := ledger.NonceAnchor(plantest.Rollup, w.hot, 0)
	w.node.Rob(w.hot, plantest.RollupEther, w.State.Books(plantest.RollupEther))
	w.node.Foreign(nonce)
	found := w.losses()
	if len(found) != 2 || found[0].Asset != plantest.RollupEther || found[1].Coin != nonce || found[0].inconclusive+found[1].inconclusive != "" {
		t.Errorf("the losses are %+v", found)
	}
}

func TestLeakedRetiredKeysAreNoLossOnAFurtherNetwork(t *testing.T) {
	w := newRollupWatch(t)
	w.Rekey()
	current, _ := w.State.Vault(plantest.Rollup, address.RoleHot)
	s := survey{chain: plantest.Rollup, books: w.books, state: w.State}
	for _, sender := range []string{w.hot, w.at, current.Address} {
		s.seen.Spends = append(s.seen.Spends, chains.SeenSpend{Anchor: ledger.NonceAnchor(s.chain, sender, 5), Foreign: true, Final: true})
	}
	view := s.view()
	if s.findSpends(view); len(s.losses) != 1 || s.losses[0].Coin != s.seen.Spends[2].Anchor {
		t.Errorf("the losses are %v", s.losses)
	}
	if next, _ := view.Sequence(w.at); next != 1 {
		t.Errorf("the sweep has used nonce 0 of the retired address, but its next nonce is %d", next)
	}
}

// The listed tokens are attested but never at the address, as if the returned token's code had taken them.
func TestTokensThatAReturnedTokenTakesAreNoLoss(t *testing.T) {
	for _, returned := range []bool{false, true} {
		w := newRollupWatch(t)
		if returned {
			w.Settle(w.Return(w.wallet, w.at), ledger.OutcomeUnclear)
		}
		owner, _ := w.State.Watched.Get(plantest.Rollup + "/" + w.at)
		f := w.Inflow(owner.Account, plantest.RollupToken, "500000000", "r")
		f.ID = address.OnNetwork(plantest.Rollup, "0x"+f.ID)
		w.All(ledger.KindInflow, f)
		if found := w.losses(); (len(found) == 0) != returned {
			t.Errorf("after a return: %t, the losses are %+v", returned, found)
		}
	}
}

func TestAnUnconfirmedReturnIsCheckedAndDecided(t *testing.T) {
	w := newRollupWatch(t)
	b := w.Return(w.wallet, w.at)
	final := ledger.FinalFact{Batch: b.ID, Body: b.Newest().Body, Outcome: ledger.OutcomeUnclear, TxID: "t", Fee: fixed.New(plantest.Gwei), Height: 105, Block: "r"}
	command := ledger.Marshal(ledger.Command{Attestation: ledger.NewAttestation(w.Keys[0], w.State.Cluster, 0, ledger.KindFinal, final)})
	w.All(ledger.KindSpent, ledger.SpentFact{Batch: b.ID, Body: final.Body, Height: final.Height, Block: final.Block})
	counted := watchFact(w.State, command)
	w.All(ledger.KindFinal, final)
	f := counted()
	if f == nil {
		t.Fatal("members could attest any fee for it")
	}
	seen := chains.Observations{
		Head:   ledger.HeightReport{Height: 110},
		Spends: []chains.SeenSpend{{Anchor: b.Anchor, Batch: b.ID, Final: true, Outcome: final.Outcome, TxID: final.TxID, Fee: final.Fee}},
	}
	if compareOutcome(w.State, *f, newPicture(seen)) != confirmed {
		t.Error("the true fee is not confirmed")
	}
	if seen.Spends[0].Fee = fixed.New(1); compareOutcome(w.State, *f, newPicture(seen)) != contradicted {
		t.Error("a false fee is not contradicted")
	}
	if s := (survey{chain: plantest.Rollup, books: w.books, state: w.State}); !slices.ContainsFunc(s.view().Anchors, func(a chains.Anchor) bool { return a.Name == b.Anchor && a.Height == final.Height }) {
		t.Error("the view lacks its anchor or the height of its transaction")
	}
}

func TestSettingsNameANodeForEachNetwork(t *testing.T) {
	g := &Guardian{Settings: Settings{Bitcoin: "http://127.0.0.1:1", Ethereum: "http://127.0.0.1:2"}}
	v := plantest.New(t, plantest.WithRollup).State
	if got := g.unwatched(v); !slices.Equal(got, []string{plantest.Rollup}) {
		t.Errorf("unwatched are %v", got)
	}
	g.Networks = map[string]string{plantest.Rollup: "http://127.0.0.1:3"}
	if _, err := g.adapter(v, plantest.Rollup); err != nil || len(g.unwatched(v)) != 0 || g.Settings.check() != nil {
		t.Errorf("with a node: %v, %v, %v", err, g.unwatched(v), g.Settings.check())
	}
}

func TestAPlainWalletAddressStaysOnEthereum(t *testing.T) {
	const wallet = "0x71C7656EC7ab88b098defB751B7401B5f6d8976F"
	c := plantest.RunningRollup(t)
	ethereum, _ := c.State.Chain(ledger.Ethereum)
	g := &Guardian{books: c.State.Frozen()}
	text, err := g.textFor(wallet, plantest.WalletOf(t, 1).ID.Address)
	if err != nil || !strings.Contains(text, ethereum.CAIP2+":"+wallet) {
		t.Errorf("the request is %q (%v)", text, err)
	}
}

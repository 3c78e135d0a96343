package cosign

import (
	"encoding/hex"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/btcsuite/btcd/btcec/v2"
	"github.com/btcsuite/btcd/btcec/v2/schnorr"
	"pgregory.net/rapid"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/escrow"
	"github.com/coffer-network/coffer/ledger/fixed"
)

const (
	opened  = 1_000
	bitcoin = 100_000_000
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func keyOf(n byte) *btcec.PublicKey {
	_, pub := btcec.PrivKeyFromBytes([]byte{n})
	return pub
}

func xOnly(n byte) string { return hex.EncodeToString(schnorr.SerializePubKey(keyOf(n))) }

func addressOf(n byte) string {
	return must(address.P2WPKH(address.Regtest, keyOf(n).SerializeCompressed()))
}

func usd(dollars uint64) escrow.Prices {
	return escrow.Prices{Bitcoin: fixed.New(dollars * 100_000_000), Asset: fixed.New(100_000_000), Decimals: 6}
}

var contract = must(escrow.New(escrow.Terms{
	Cluster: "coffer-test/" + strings.Repeat("0", 32), Generation: 1, Account: strings.Repeat("a", 32), Key: xOnly(1), Guardians: []string{xOnly(2)}, Quorum: 1,
	Opened: opened, Exit: opened + escrow.MinBlocks + escrow.ExitDelay, Asset: "usdt.eth", Amount: fixed.New(25_000_000_000), Decimals: 6,
	RefundTo: "bip122:0f9188f13cb7b2c71f2a335e3a4fc328:" + addressOf(3), Threshold: 7_000, Bonus: 10_800, RateLimit: 3_000, FeeRate: 200_000,
}, keyOf(4).SerializeCompressed()))

// scene is a liquidation of 25,000 USDT against one bitcoin at 33,000 USD, and a guardian that sees the same.
type scene struct {
	Knowledge
	ledger.Collection
	address string
}

func newScene() *scene {
	s := &scene{Knowledge: Knowledge{Contract: contract, Height: opened + 100}, address: contract.Address()}
	s.quote(usd(33_000))
	s.Collection = ledger.Collection{Coins: []escrow.Coin{s.send(bitcoin).Coin}, Payee: addressOf(5), Debt: contract.Terms.Amount, Height: opened + 100}
	s.Sats = must(contract.Terms.Seize(s.Coins, s.Debt, s.Collection.Height, usd(33_000))).Sats
	return s
}

func (s *scene) quote(p escrow.Prices) { s.BitcoinPrice, s.AssetPrice = p.Bitcoin, p.Asset }

// send adds a final coin on the guardian's node.
func (s *scene) send(sats uint64) *Output {
	coin := escrow.Coin{Outpoint: fmt.Sprintf("%064x:0", len(s.Outputs)+1), Sats: sats}
	s.Outputs = append(s.Outputs, Output{Coin: coin, Height: opened + 1, Final: true})
	return &s.Outputs[len(s.Outputs)-1]
}

func (s *scene) decide() (Approval, error) {
	if spend, err := contract.Collection(s.Coins, s.Payee, s.Sats); err == nil && s.TxID == "" {
		s.TxID = spend.TxID()
	}
	return Decide(ledger.Escrow{Contract: contract, Address: s.address, Phase: ledger.EscrowSeized, Collection: &s.Collection}, s.Knowledge)
}

func TestDecideOnACollection(t *testing.T) {
	for name, tc := range map[string]struct {
		change  func(*scene)
		refusal string
	}{
		"as it stands":                      {func(*scene) {}, ""},
		"the price has risen by 3%":         {func(s *scene) { s.quote(usd(34_000)) }, ""},
		"the price has risen by 4%":         {func(s *scene) { s.quote(usd(34_300)) }, "more than the debt"},
		"the stablecoin has lost its peg":   {func(s *scene) { s.AssetPrice = fixed.New(80_000_000) }, "healthy"},
		"the stablecoin is priced as ether": {func(s *scene) { s.quote(usd(50_000)); s.AssetPrice = fixed.New(2_500e8) }, "healthy"},
		"the earlier anchor is gone":        {func(s *scene) { s.CountedAnchor = escrow.Coin{Outpoint: "gone", Sats: bitcoin} }, ""},
		"a top-up cures the loan":           {func(s *scene) { s.send(bitcoin) }, "healthy"},
		"a top-up is not final":             {func(s *scene) { s.send(bitcoin).Final = false }, ""},
		"a coin precedes the opening":       {func(s *scene) { s.send(bitcoin).Height = opened }, ""},
		"another coin has been spent":       {func(s *scene) { s.send(1_000).Spent = true }, "has been spent"},
		"the input is not final":            {func(s *scene) { s.Outputs[0].Final = false }, "does not show"},
		"the input is worth more":           {func(s *scene) { s.Outputs[0].Sats++ }, "does not show"},
		"there is no input":                 {func(s *scene) { s.Coins = nil }, "by the rules"},
		"dust inflates the fee":             {func(s *scene) { s.Coins = append(s.Coins, s.send(600).Coin) }, "by the rules"},
		"the node lags":                     {func(s *scene) { s.Knowledge.Height-- }, "has not reached"},
		"another transaction is named":      {func(s *scene) { s.TxID = strings.Repeat("0", 64) }, "does not follow from the terms"},
		"the payee is no address":           {func(s *scene) { s.Payee = "x" }, "build the transaction"},
		"the address is another":            {func(s *scene) { s.address = addressOf(6) }, "which the terms give"},
		"there is evidence of a theft":      {func(s *scene) { s.Theft = true }, "evidence"},
		"the anchor was signed before":      {func(s *scene) { s.Anchor = s.Coins[0].Outpoint }, ""},
		"another anchor was signed":         {func(s *scene) { s.Anchor = s.send(escrow.MinCoin).Outpoint }, "with the anchor"},
	} {
		t.Run(name, func(t *testing.T) {
			s := newScene()
			tc.change(s)
			a, err := s.decide()
			if tc.refusal != "" {
				if err == nil || !strings.Contains(err.Error(), tc.refusal) || a.Digests != nil {
					t.Fatalf("got %+v, %v; want a refusal with %q", a, err, tc.refusal)
				}
				return
			}
			want := must(contract.Collection(s.Coins, s.Payee, s.Sats))
			if err != nil || a.TxID != want.TxID() || a.Anchor != s.Coins[0].Outpoint || !slices.Equal(a.Digests, want.Digests()) {
				t.Fatalf("got %+v, %v", a, err)
			}
		})
	}
}

func TestEscrow03_TheCeilingLimitsAnInflatedDebt(t *testing.T) {
	terms := contract.Terms
	at := func(height, sats uint64) error {
		s := newScene()
		s.quote(usd(50_000))
		s.Knowledge.Height, s.Debt, s.Sats = height, fixed.New(1<<60), sats
		_, err := s.decide()
		return err
	}
	if err := at(terms.Due()-1, escrow.MinSeized); err == nil {
		t.Error("the guardian signs before the loan is due at its own height")
	}
	// The ceiling is 25,616.44 USDT. With the bonus, that is 0.57042791 BTC at 97% of 50,000 USD.
	if err := at(terms.Due(), 57_042_700); err != nil {
		t.Errorf("the guardian refuses the ceiling: %v", err)
	}
	if err := at(terms.Due(), 57_042_800); err == nil {
		t.Error("the guardian signs more than the ceiling")
	}
}

// Whatever coins arrive after the liquidation of a due loan, whichever was the anchor before, and whoever is paid,
// the guardian signs.
func TestNoCoinAndNoPayeePreventsTheCollectionOfADueLoan(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		s, terms := newScene(), contract.Terms
		amounts := rapid.SliceOfN(rapid.Uint64Range(1, bitcoin), 0, 12)
		var recorded []escrow.Coin
		for _, sats := range amounts.Draw(t, "before") {
			recorded = append(recorded, s.send(sats).Coin)
		}
		prices := usd(rapid.Uint64Range(1_000, 200_000).Draw(t, "price"))
		recorded = slices.DeleteFunc(append(recorded, s.Coins[0]), func(k escrow.Coin) bool { return k.Sats < 2*escrow.MinCoin })
		s.Coins = terms.Counted(rapid.SampledFrom(recorded).Draw(t, "anchor"), recorded)
		s.quote(prices)
		s.Knowledge.Height, s.CountedAnchor = terms.Due(), rapid.SampledFrom(s.Outputs).Draw(t, "earlier anchor").Coin
		s.Sats = must(terms.Seize(s.Coins, s.Debt, terms.Due(), prices)).Sats
		s.Payee = rapid.SampledFrom([]string{addressOf(5), terms.RefundAddress(), contract.Address()}).Draw(t, "payee")
		for _, sats := range amounts.Draw(t, "after") {
			s.send(sats).Final = rapid.Bool().Draw(t, "final")
		}
		if _, err := s.decide(); err != nil {
			t.Fatal(err)
		}
	})
}

package ethereum

import (
	"math/big"
	"strings"
	"testing"

	"github.com/ethereum/go-ethereum/accounts/abi"
	"github.com/ethereum/go-ethereum/common"
	"github.com/ethereum/go-ethereum/params"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/ledger"
)

// The chain node suggests 0.01 gwei. The ledger applies MinTip, which a vote can change, so the
// value that the adapter was started with must not affect the report.
func TestAttestedTipIsTheSuggestedOne(t *testing.T) {
	url := rewriter(t, newRented(t, &rented{}).URL, `"result":"0x3b9aca00"`, `"result":"0x989680"`)
	for _, minTip := range []uint64{gwei / 1000, gwei} {
		c, err := New(Config{URL: url, Chain: ledger.ChainParam{Name: "eth", CAIP2: "eip155:1", Start: before - 3, MinRate: gwei / 1000, MinTip: minTip}})
		if err != nil {
			t.Fatal(err)
		}
		o, _, err := c.Watch(t.Context(), chains.View{}, nil)
		if err != nil {
			t.Fatal(err)
		}
		if suggested := c.word.Load().tip.ToInt().Uint64(); suggested != gwei/100 || o.Fee.Tip != suggested {
			t.Errorf("the member attests a tip of %d wei, but its chain node suggests %d", o.Fee.Tip, suggested)
		}
	}
}

// The recipient moves all of its tokens away after the estimate, as an exchange does.
func TestPayoutSucceedsAfterRecipientEmptiesItsBalance(t *testing.T) {
	for fork, rules := range map[string][]func(*params.ChainConfig){
		"Osaka":     nil,
		"Amsterdam": {func(c *params.ChainConfig) { c.AmsterdamTime = new(uint64) }},
	} {
		t.Run(fork, func(t *testing.T) {
			w := newWorld(t, rules...)
			key, from := w.party(t)
			payeeKey, payee := w.party(t)
			for _, a := range []string{from, payee} {
				w.give(t, "", a, 2*ether)
				w.give(t, w.usdt, a, 5_000_000)
			}
			w.Mine(t, 1)
			c := w.chain(t)
			ask := ledger.GasAsk{From: from, To: w.usdt, Data: call(t, payee, 1_000_000)}
			estimated, err := c.Estimate(t.Context(), ask)
			if err != nil {
				t.Fatal(err)
			}
			token := common.HexToAddress(w.usdt)
			w.send(t, payeeKey, 0, &token, new(big.Int), call(t, from, 5_000_000))
			w.Mine(t, 1)
			needed, _ := c.Estimate(t.Context(), ask)
			b := w.Batch(t)
			b.Key = key
			limit := estimated + estimated/4 // payouts.WithRoom
			anchor := w.finish(t, b, ledger.EthereumTx{
				ChainID: 1337, From: from, Pub: key.PubKey().SerializeCompressed(), To: w.usdt, Data: ask.Data, Gas: limit, FeeCap: 5 * gwei, Tip: gwei,
			})
			w.Finalize(t)
			v := chains.View{Watched: chains.Watch(map[string]uint64{from: 0}), Anchors: []chains.Anchor{anchor}}
			var o chains.Observations
			for cur, more := chains.Cursor(nil), true; more; more = o.Behind > 0 {
				if o, cur, err = c.Watch(t.Context(), v, cur); err != nil {
					t.Fatal(err)
				}
			}
			if len(o.Spends) != 1 {
				t.Fatalf("%d spends", len(o.Spends))
			}
			if o.Spends[0].Outcome == ledger.OutcomeReverted {
				t.Errorf("the payout reverted: it had %d gas and needed %d", limit, needed)
			}
		})
	}
}

// Members attest the same gas for a holder as for a new recipient, but less for a sweep to a vault,
// whose balance nobody else can move. A transfer that would fail is still reported.
func TestAttestedGasOfTokenTransfers(t *testing.T) {
	w := newWorld(t)
	token := w.deploy(t, "TroubledToken")
	methods, err := abi.JSON(strings.NewReader(troubledABI))
	if err != nil {
		t.Fatal(err)
	}
	issuer := func(method, account string, arg any) {
		data, err := methods.Pack(method, common.HexToAddress(account), arg)
		if err != nil {
			t.Fatal(err)
		}
		to := common.HexToAddress(token)
		w.send(t, w.faucet, w.sequence, &to, new(big.Int), data)
		w.sequence++
		w.Mine(t, 1)
	}
	_, from := w.party(t)
	issuer("mint", from, big.NewInt(5_000_000))
	asks, at := map[string]ledger.GasAsk{}, map[string]string{}
	for _, name := range []string{"new", "holder", "vault"} {
		_, at[name] = w.party(t)
		asks[name] = ledger.GasAsk{From: from, To: token, Data: call(t, at[name], 1_000_000)}
	}
	issuer("mint", at["holder"], big.NewInt(1))
	issuer("mint", at["vault"], big.NewInt(1))
	asks["too much"] = ledger.GasAsk{From: from, To: token, Data: call(t, at["holder"], 5_000_001)}

	c, v := w.chain(t), chains.View{Vaults: []string{at["vault"]}, Gas: asks}
	o, _, err := c.Watch(t.Context(), v, nil)
	if err != nil || len(o.Gas) != len(asks) {
		t.Fatalf("reports %+v, %v", o.Gas, err)
	}
	gas := map[string]uint64{}
	for _, r := range o.Gas {
		gas[r.Of] = r.Gas
		if quoted, err := c.Estimate(t.Context(), asks[r.Of]); err != nil || quoted != r.Gas {
			t.Errorf("%s: %d gas is attested, but %d is quoted (%v)", r.Of, r.Gas, quoted, err)
		}
	}
	const newSlot = 15_000 // A new storage slot costs at least this much more than a changed one.
	if gas["holder"] != gas["new"] || gas["vault"] == 0 || gas["vault"]+newSlot > gas["new"] || gas["too much"] != 0 {
		t.Errorf("attested gas: %v", gas)
	}
}

package ethereum

import (
	"errors"
	"math/big"
	"strings"
	"testing"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/ethereum/go-ethereum/accounts/abi"
	"github.com/ethereum/go-ethereum/common"
	"github.com/ethereum/go-ethereum/core/types"
	"github.com/ethereum/go-ethereum/crypto"
	"github.com/ethereum/go-ethereum/params"
	"github.com/holiman/uint256"
)

const troubledABI = `[{"name":"set","type":"function","inputs":[{"type":"bool"},{"type":"uint256"}]},
	{"name":"list","type":"function","inputs":[{"type":"address"},{"type":"bool"}]},
	{"name":"mint","type":"function","inputs":[{"type":"address"},{"type":"uint256"}]}]`

// The test covers Glamsterdam and the fork before it.
func TestGasByFork(t *testing.T) {
	t.Run("Osaka", func(t *testing.T) { testGas(t, newWorld(t), 21_000) })
	t.Run("Amsterdam", func(t *testing.T) {
		w := newWorld(t, func(c *params.ChainConfig) { c.AmsterdamTime = new(uint64) })
		testGas(t, w, 200_000)
	})
}

// Payments succeed with the node's gas estimate plus a quarter: to new accounts, to contract wallets, to new holders of
// a token, and with a token that deducts a fee. A payment that would fail is reported before it is sent.
func testGas(t *testing.T, w *world, newAccount uint64) {
	token := w.deploy(t, "TroubledToken")
	wallet := w.deploy(t, "Wallet")
	w.cfg.Assets = append(w.cfg.Assets, ledger.AssetParam{ID: "usdc.eth", Chain: "eth", Token: token})
	methods, err := abi.JSON(strings.NewReader(troubledABI))
	if err != nil {
		t.Fatal(err)
	}
	issuer := func(method string, args ...any) {
		t.Helper()
		data, err := methods.Pack(method, args...)
		if err != nil {
			t.Fatal(err)
		}
		to := common.HexToAddress(token)
		w.send(t, w.faucet, w.sequence, &to, new(big.Int), data)
		w.sequence++
		w.Mine(t, 1)
	}
	key, from := w.party(t)
	w.give(t, "", from, ether)
	w.Mine(t, 1)
	issuer("mint", common.HexToAddress(from), big.NewInt(1_000_000_000))
	c := w.chain(t)
	b := w.Batch(t)
	b.Key = key

	var anchors []chains.Anchor
	var kept []uint64
	pay := func(name, to string, amount uint64, ofToken bool, least, keeps uint64) {
		t.Helper()
		ask := ledger.GasAsk{From: from, To: to, Value: fixed.New(amount)}
		if ofToken {
			ask = ledger.GasAsk{From: from, To: token, Data: call(t, to, amount)}
		}
		need, err := c.Estimate(t.Context(), ask)
		if err != nil || need < least {
			t.Fatalf("%s: %d gas, %v, want at least %d", name, need, err, least)
		}
		if need > 21_000 {
			need += need / 4
		}
		anchors = append(anchors, w.finish(t, b, ledger.EthereumTx{
			ChainID: 1337, From: from, Pub: key.PubKey().SerializeCompressed(), Sequence: uint64(len(anchors)),
			To: ask.To, Value: ask.Value, Data: ask.Data, Gas: need, FeeCap: 5 * gwei, Tip: gwei,
		}))
		kept = append(kept, keeps)
	}
	_, fresh := w.party(t)
	pay("a new account", fresh, gwei, false, newAccount, 0)
	pay("the same again", fresh, gwei, false, 21_000, 0)
	pay("a contract wallet", wallet, gwei, false, 21_500, 0)
	pay("a delegated account", w.delegate(t, wallet), gwei, false, 21_500, 0)
	_, holder := w.party(t)
	pay("the first holder", holder, 1_000_000, true, 40_000, 0)
	issuer("set", false, big.NewInt(100))
	pay("with a fee", holder, 1_000_000, true, 30_000, 10_000)

	issuer("set", false, big.NewInt(200))
	pay("with twice the fee", holder, 1_000_000, true, 30_000, 0)

	would := func(name string, ask ledger.GasAsk, want bool) {
		t.Helper()
		need, err := c.Estimate(t.Context(), ask)
		if err != nil || (need != 0) != want {
			t.Errorf("%s: %d gas, %v", name, need, err)
		}
	}
	transfer := ledger.GasAsk{From: from, To: token, Data: call(t, holder, 5)}
	issuer("set", true, new(big.Int))
	would("paused", transfer, false)
	issuer("set", false, new(big.Int))
	would("not paused", transfer, true)
	issuer("list", common.HexToAddress(from), true)
	would("sender on the list", transfer, false)
	would("a contract that takes no ether", ledger.GasAsk{From: from, To: token, Value: fixed.New(1)}, false)
	if _, err := c.Estimate(t.Context(), ledger.GasAsk{From: from, To: fresh, Value: fixed.Max}); err == nil || errors.Is(err, chains.ErrTransport) {
		t.Errorf("more than the sender has is no word about the payment: %v", err)
	}

	w.Finalize(t)
	v := chains.View{Watched: chains.Watch(map[string]uint64{from: 0}), Anchors: anchors, Gas: map[string]ledger.GasAsk{
		"7": transfer, "8": {From: from, To: fresh, Value: fixed.New(1)}, "9": {From: from, To: fresh, Value: fixed.Max},
	}}
	var o chains.Observations
	for cur, more := chains.Cursor(nil), true; more; more = o.Behind > 0 {
		if o, cur, err = c.Watch(t.Context(), v, cur); err != nil {
			t.Fatal(err)
		}
	}
	if len(o.Spends) != len(anchors) {
		t.Fatalf("%d spends, want %d", len(o.Spends), len(anchors))
	}
	for i, s := range o.Spends {
		want := ledger.OutcomePaid
		if i == len(anchors)-1 {
			want = ledger.OutcomeUnclear // A fiftieth is too much to be a fee.
		}
		if s.Outcome != want || s.Kept != fixed.New(kept[i]) {
			t.Errorf("payment %d: outcome %d, %s kept", i, s.Outcome, s.Kept)
		}
	}
	if len(o.Gas) != 2 || o.Gas[0] != (ledger.GasReport{Of: "7"}) || o.Gas[1].Gas != 21_000 {
		t.Errorf("estimates %+v", o.Gas)
	}
}

// delegate returns an account that runs a contract's code through EIP-7702.
func (w *world) delegate(t *testing.T, contract string) string {
	t.Helper()
	key, addr := w.party(t)
	auth, err := types.SignSetCode(ecdsaKey(key), types.SetCodeAuthorization{ChainID: *uint256.NewInt(1337), Address: common.HexToAddress(contract)})
	if err != nil {
		t.Fatal(err)
	}
	tx, err := types.SignNewTx(ecdsaKey(w.faucet), types.LatestSignerForChainID(big.NewInt(1337)), &types.SetCodeTx{
		ChainID: uint256.NewInt(1337), Nonce: w.sequence, GasTipCap: uint256.NewInt(gwei), GasFeeCap: uint256.NewInt(100 * gwei),
		Gas: 1_000_000, To: common.HexToAddress(addr), AuthList: []types.SetCodeAuthorization{auth},
	})
	if err != nil {
		t.Fatal(err)
	}
	w.sequence++
	if err := w.sim.Client().SendTransaction(t.Context(), tx); err != nil {
		t.Fatal(err)
	}
	w.Mine(t, 1)
	return addr
}

// Members report that a payment would fail, in whatever way the recipient's code fails.
func TestEveryFailureOfAPayeeIsReported(t *testing.T) {
	w := newWorld(t)
	_, from := w.party(t)
	w.give(t, "", from, ether)
	w.Mine(t, 1)
	c := w.chain(t)
	for name, code := range map[string][3]byte{
		"POP of an empty stack": {0x50, 0x00, 0x00},
		"JUMP to nowhere":       {0x60, 0x00, 0x56}, // how old Solidity versions throw
	} {
		init := []byte{0x62, code[0], code[1], code[2], 0x60, 0x00, 0x52, 0x60, 0x03, 0x60, 0x1d, 0xf3} // returns these three bytes
		w.send(t, w.faucet, w.sequence, nil, new(big.Int), init)
		payee := address.EthereumAddress(crypto.CreateAddress(common.HexToAddress(w.address(t, w.faucet)), w.sequence))
		w.sequence++
		w.Mine(t, 1)
		ask := ledger.GasAsk{From: from, To: payee, Value: fixed.New(gwei)}
		reports, err := c.estimates(t.Context(), map[string]ledger.GasAsk{"1": ask})
		if err != nil || len(reports) != 1 || reports[0].Gas != 0 {
			_, why := c.Estimate(t.Context(), ask)
			t.Errorf("%s: the member reports %+v, %v; its node said: %v", name, reports, err, why)
		}
	}

	// A precompile words its errors in its own way.
	blake2f := address.EthereumAddress(common.BytesToAddress([]byte{9}))
	if gas, err := c.Estimate(t.Context(), ledger.GasAsk{From: from, To: blake2f, Value: fixed.New(gwei)}); gas != 0 || err != nil {
		t.Errorf("a payment to a precompile: %d gas, %v", gas, err)
	}
	// A sender that is short of funds says nothing about the payee.
	_, payee := w.party(t)
	tooMuch := ledger.GasAsk{From: from, To: payee, Value: fixed.MustParse("1000000000000000000000")}
	if reports, err := c.estimates(t.Context(), map[string]ledger.GasAsk{"1": tooMuch}); len(reports) != 0 || err != nil {
		t.Errorf("beyond the sender's balance the member reports %+v, %v", reports, err)
	}
}

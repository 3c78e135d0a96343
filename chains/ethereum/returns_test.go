package ethereum

import (
	"encoding/hex"
	"errors"
	"math/big"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/ethereum/go-ethereum/common"
	"github.com/ethereum/go-ethereum/crypto"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/chains/chaintest"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
)

var depositPath = address.Path{Chain: "eth", Role: address.RoleDeposit, Subaccount: [32]byte{1}}

func TestReadsReturns(t *testing.T) {
	read := func(change func(*Config, *ledger.EthereumTx)) ([]ledger.Payment, error) {
		cfg, p := config(), plan(t)
		p.To, p.Path, p.Gas = strayToken, depositPath, ledger.ReturnGas
		change(&cfg, &p)
		c, err := New(cfg)
		if err != nil {
			t.Fatal(err)
		}
		u, err := c.Build(ledger.Attempt{Ethereum: &p})
		if err != nil {
			t.Fatal(err)
		}
		_, pays, err := c.Reads(u)
		if _, finish := c.Finish(u, nil); errors.Is(finish, chains.ErrUnsigned) != (err != nil) {
			t.Errorf("Reads says %v, but Finish says %v", err, finish)
		}
		return pays, err
	}
	want := []ledger.Payment{{Asset: ledger.UnlistedAsset(strayToken), To: "0x5aAeb6053F3E94C9b9A09f33669435E7Ef1BeAed", Amount: fixed.New(77)}}
	for _, change := range []func(*Config, *ledger.EthereumTx){
		func(*Config, *ledger.EthereumTx) {},
		func(c *Config, p *ledger.EthereumTx) {
			c.Chain.Kind, p.Gas = address.KindNitro, p.Gas+maxDataGasReserve
		},
	} {
		if pays, err := read(change); err != nil || !slices.Equal(pays, want) {
			t.Errorf("a return pays %+v: %v", pays, err)
		}
	}
	for what, change := range map[string]func(*Config, *ledger.EthereumTx){
		"the hot vault":     func(_ *Config, p *ledger.EthereumTx) { p.Path.Role = address.RoleHot },
		"no account":        func(_ *Config, p *ledger.EthereumTx) { p.Path.Subaccount = [32]byte{} },
		"more gas":          func(_ *Config, p *ledger.EthereumTx) { p.Gas++ },
		"a value":           func(_ *Config, p *ledger.EthereumTx) { p.Value = fixed.New(1) },
		"approve":           func(_ *Config, p *ledger.EthereumTx) { copy(p.Data, []byte{0x09, 0x5e, 0xa7, 0xb3}) },
		"further arguments": func(_ *Config, p *ledger.EthereumTx) { p.Data = append(p.Data, 0) },
		"no returns":        func(c *Config, _ *ledger.EthereumTx) { c.Chain.NoReturns = true },
	} {
		if _, err := read(change); !errors.Is(err, chains.ErrUnsigned) {
			t.Errorf("%s: %v", what, err)
		}
	}
}

// Whatever a returned token does, its transaction gets an outcome and a fee, and its events are no deposits.
func TestHostileReturns(t *testing.T) {
	w := newRollupWorld(t, address.KindOP)
	text, err := os.ReadFile(filepath.Join("..", "..", "testnet", "token", "HostileToken.bin"))
	if err != nil {
		t.Fatal(err)
	}
	code, err := hex.DecodeString(strings.TrimSpace(string(text)))
	if err != nil {
		t.Fatal(err)
	}
	b, trusting := w.Batch(t), w.deploy(t, "TrustingToken")
	base := *b.Anchor.Attempts[0].Ethereum
	w.give(t, w.fake, base.From, 6_000_000)
	target := common.HexToAddress(trusting)
	w.send(t, w.faucet, w.sequence, &target, new(big.Int), append(crypto.Keccak256([]byte("mint(address,uint256)"))[:4], call(t, base.From, 6_000_000)[4:]...))
	w.sequence++
	var tokens []string
	for trick := range 4 { // It burns all gas, reverts, forges events, or moves another token.
		w.send(t, w.faucet, w.sequence, nil, new(big.Int), slices.Concat(code, abiWord(trick), common.LeftPadBytes(target[:], 32)))
		tokens = append(tokens, crypto.CreateAddress(common.HexToAddress(w.address(t, w.faucet)), w.sequence).Hex())
		w.sequence++
	}
	w.Mine(t, 1)
	var plans []ledger.EthereumTx
	for nonce, token := range append(tokens, w.fake) {
		tx := base
		tx.Sequence, tx.To, tx.Path, tx.Gas = uint64(nonce), token, depositPath, ledger.ReturnGas
		_, raw := chaintest.Signed(t, w.chain(t), ledger.Attempt{Ethereum: &tx}, b.Key)
		if err := w.chain(t).Broadcast(t.Context(), raw.Bytes); err != nil {
			t.Fatal(err)
		}
		w.Mine(t, 1)
		plans = append(plans, tx)
	}
	w.world.Finalize(t)
	w.Finalize(t)
	want := []ledger.Outcome{ledger.OutcomeReverted, ledger.OutcomeReverted, ledger.OutcomeUnclear, ledger.OutcomeUnclear, ledger.OutcomePaid}
	for _, c := range []*Chain{w.world.chain(t), w.chain(t)} {
		v := chains.View{Watched: chains.Watch(b.Addresses)}
		for i := range plans {
			v.Anchors = append(v.Anchors, chains.Anchor{Name: plans[i].Anchor(c.name), Batch: 1, Attempts: []ledger.Attempt{{Ethereum: &plans[i]}}})
		}
		o := viewOf(t, c, v)
		if len(o.Spends) != len(want) || len(o.Inflows) != 1 { // The batch was funded with a listed token.
			t.Fatalf("%s: spends %+v, deposits %+v", c.name, o.Spends, o.Inflows)
		}
		for i, s := range o.Spends {
			if s.Outcome != want[i] || s.Fee.IsZero() || !s.Kept.IsZero() {
				t.Errorf("%s: return %d: %+v", c.name, i, s)
			}
		}
	}
}

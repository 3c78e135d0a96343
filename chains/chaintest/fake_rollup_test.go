package chaintest_test

import (
	"errors"
	"testing"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/chains/chaintest"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
)

// A return on a fake rollup pays the data fee of its kind, and waits during an outage.
func TestFakeRollups(t *testing.T) {
	const data, gas = 5_000, 65_000
	for kind, fee := range map[string]uint64{address.KindOP: gas*gwei + data, address.KindNitro: (gas + data) * gwei} {
		f := chaintest.NewFake(chaintest.FakeConfig{
			Chain: ledger.ChainParam{Name: "base", Kind: kind, CAIP2: "eip155:1338"}, Assets: []ledger.AssetParam{{ID: "eth.base", Chain: "base"}},
		})
		key, from := accountsWorld().party(t)
		f.SetDataFee(data)
		f.Deposit(from, "eth.base", fixed.New(fee-1))
		f.Deposit(from, ledger.UnlistedAsset(token), fixed.New(9))
		f.Mine(1)
		tx := &ledger.EthereumTx{
			From: from, Pub: key.PubKey().SerializeCompressed(), Path: address.Path{Role: address.RoleDeposit}, To: token, Data: call(t, token, 9), Gas: gas, FeeCap: gwei,
		}
		send := func() error {
			_, raw := chaintest.Signed(t, f, ledger.Attempt{Ethereum: tx}, key)
			return f.Broadcast(t.Context(), raw.Bytes)
		}
		if err := send(); !errors.Is(err, chains.ErrTooCheap) {
			t.Errorf("%s: without the data fee: %v", kind, err)
		}
		f.Deposit(from, "eth.base", fixed.New(1))
		if f.Mine(1); kind == address.KindNitro {
			tx.Gas += data
		}
		if err := send(); err != nil {
			t.Fatal(err)
		}
		anchor := chains.Anchor{Name: tx.Anchor("base"), Attempts: []ledger.Attempt{{Ethereum: tx}}}
		watch := func(outage bool) chains.Observations {
			f.Outage(outage)
			f.Mine(1)
			o, _, err := f.Watch(t.Context(), chains.View{Watched: chains.Watch(map[string]uint64{from: 0}), Anchors: []chains.Anchor{anchor}}, nil)
			if err != nil {
				t.Fatal(err)
			}
			return o
		}
		if o := watch(true); o.Fee != nil || len(o.Spends) > 0 {
			t.Errorf("%s: during an outage: %+v", kind, o)
		}
		o := watch(false)
		if o.Fee.Data != data || len(o.Spends) != 1 || o.Spends[0].Fee != fixed.New(fee) || !f.Balance(from, "eth.base").IsZero() {
			t.Errorf("%s: fees %+v, spends %+v", kind, o.Fee, o.Spends)
		}
		if f.Balance(token, ledger.UnlistedAsset(token)) != fixed.New(9) || o.Ignored[0].Reason != chains.UnlistedToken+token {
			t.Errorf("%s: the token was not returned, or not reported: %+v", kind, o.Ignored)
		}
	}
}

package client

import (
	"strings"
	"testing"

	"github.com/coffer-network/coffer/ledger/address"
)

// A vote lists a chain after the cluster was pinned. Its addresses are derived from the pinned keys, and the pin does
// not change.
func TestChainListedAfterThePin(t *testing.T) {
	p := &Pin{
		Keys:   []PinnedKey{{Key: "ed25519-1", Scheme: address.KeyEd25519, MasterPub: "d75a980182b10ab7d54bfed3c964073a0ee172f3daa62325af021a68f707511a"}},
		Chains: map[string]string{address.ChainETH: "eip155:1"},
	}
	account := strings.Repeat("ab", 16)
	if _, err := p.Derive(account, address.ChainICP, Supply); err == nil {
		t.Fatal("an address on a chain that nobody named")
	}
	now := p.with(&Cluster{Chains: []Chain{{Name: address.ChainETH, CAIP2: "eip155:5"}, {Name: address.ChainICP, CAIP2: "icp:test"}}})
	a, err := now.Derive(account, address.ChainICP, Supply)
	if err != nil || a.CAIP2 != "icp:test" || a.Address == "" {
		t.Errorf("%+v, %v", a, err)
	}
	if now.Chains[address.ChainETH] != "eip155:1" || len(p.Chains) != 1 {
		t.Errorf("%v, pinned %v", now.Chains, p.Chains)
	}
}

// Derived addresses agree with a node that reports both addresses, and with one that has no Taproot address yet, but
// never with one that reports a different address.
func TestTaprootBesides(t *testing.T) {
	regtest, err := address.BitcoinChain(address.Regtest)
	if err != nil {
		t.Fatal(err)
	}
	met := &Pin{
		Keys:   []PinnedKey{{Key: "ecdsa-1", Scheme: address.KeyECDSA, MasterPub: "0279be667ef9dcbbac55a06295ce870b07029bfcdb2dce28d959f2815b16f81798"}},
		Chains: map[string]string{address.ChainBTC: regtest},
	}
	derive := func(p *Pin) Address {
		a, err := p.Derive(strings.Repeat("ab", 16), address.ChainBTC, Supply)
		if err != nil {
			t.Fatal(err)
		}
		return a
	}
	before := derive(met)
	met.Taproot = true
	own := derive(met)
	if before.Taproot != "" || !strings.HasPrefix(own.Address, "bcrt1q") || !strings.HasPrefix(own.Taproot, "bcrt1p") || own.Pay() != own.Taproot || before.Pay() != own.Address {
		t.Errorf("derived %+v, before it was there %+v", own, before)
	}
	if !own.namedAs(own) || !own.namedAs(before) {
		t.Error("a right address is refused")
	}
	for _, wrong := range []Address{{}, {Taproot: own.Taproot}, {Address: own.Address, Taproot: own.Address}} {
		named := own
		named.Address, named.Taproot = wrong.Address, wrong.Taproot
		if own.namedAs(named) {
			t.Errorf("taken for right: %+v", named)
		}
	}
}

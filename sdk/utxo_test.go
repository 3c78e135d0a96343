package sdk_test

import (
	"bytes"
	"encoding/hex"
	"encoding/json"
	"flag"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/coffer-network/coffer/ledger/address"
)

var write = flag.Bool("write", false, "rewrite testdata/utxo.json")

const (
	vectorKey     = "ecdsa-1"
	vectorMaster  = "037aa48fae5c111053e8a259e3e46070bdb9bcb786d1ef3db335cfb2fc5b27fb68"
	vectorAccount = "5f0c9a1e7b3d2c445f0c9a1e7b3d2c44"
)

// test/utxo.test.ts compares the SDK's table of UTXO chains, and the addresses that it derives, with this file.
func TestUTXOVectors(t *testing.T) {
	var networks []map[string]any
	for _, name := range []string{address.ChainBTC, address.ChainLTC} {
		for _, network := range address.UTXOOf(name).Networks() {
			networks = append(networks, networkVector(t, address.ChainOf(name), network))
		}
	}
	want, err := json.MarshalIndent(map[string]any{
		"key": vectorKey, "masterPub": vectorMaster, "account": vectorAccount, "networks": networks,
	}, "", "\t")
	if err != nil {
		t.Fatal(err)
	}
	want = append(want, '\n')
	const path = "testdata/utxo.json"
	if *write {
		if err := os.WriteFile(path, want, 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if got, err := os.ReadFile(path); err != nil || !bytes.Equal(got, want) {
		t.Errorf("sdk/%s is out of date (%v): run go test ./sdk -write", path, err)
	}
}

func networkVector(t *testing.T, c address.Chain, network string) map[string]any {
	t.Helper()
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	decode := func(s string) []byte {
		b, err := hex.DecodeString(s)
		check(err)
		return b
	}
	caip2, err := address.UTXOCAIP2(network)
	check(err)
	derive := func(path address.Path) (segwitAndTaproot []string) {
		for _, form := range []address.Chain{c, c.Taproot()} {
			_, at, err := form.Derive(caip2, vectorKey, decode(vectorMaster), path)
			check(err)
			segwitAndTaproot = append(segwitAndTaproot, at)
		}
		return segwitAndTaproot
	}
	id := [16]byte(decode(vectorAccount))
	var vaults, base58 []string
	for _, role := range c.Vaults {
		vaults = slices.Concat(vaults, derive(address.Path{Chain: c.Name, Role: role}))
	}
	// The lowest and the highest hash show every character with which a Base58 address can begin.
	for _, hash := range []string{strings.Repeat("00", 19) + "01", strings.Repeat("ff", 20)} {
		for _, script := range []string{"76a914" + hash + "88ac", "a914" + hash + "87"} {
			at, err := address.AddressOf(network, decode(script))
			check(err)
			base58 = append(base58, at)
		}
	}
	minFinal := c.UTXO.MinFinal
	if c.UTXO.IsMain(caip2) {
		minFinal = c.UTXO.MinFinalMain
	}
	return map[string]any{
		"caip2": caip2, "name": c.Name, "title": c.UTXO.Title, "linkScheme": c.UTXO.LinkScheme,
		"blockSeconds": c.UTXO.BlockSeconds, "canSign": !c.NoSigners, "minFinal": minFinal,
		"supply": derive(address.Path{Chain: c.Name, Role: c.Deposit, Subaccount: address.DepositSubaccount(id)}),
		"repay":  derive(address.Path{Chain: c.Name, Role: c.Deposit, Subaccount: address.RepaySubaccount(id)}),
		"vaults": vaults, "base58": base58,
	}
}

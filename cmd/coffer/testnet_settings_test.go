package main

import (
	"bytes"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/coffer-network/coffer/cmd/coffer/internal/operation"
	"github.com/coffer-network/coffer/testnet"
)

// flatten records every value below v under its path. Chains, assets and pools are named by their
// first field.
func flatten(into map[string]string, path string, v reflect.Value) {
	_, isValue := v.Interface().(fmt.Stringer)
	switch {
	case v.Kind() == reflect.Struct && !isValue:
		for i := range v.NumField() {
			flatten(into, strings.TrimPrefix(path+"."+v.Type().Field(i).Name, "."), v.Field(i))
		}
	case slices.Contains([]string{"Chains", "Assets", "Pools"}, path):
		for i := range v.Len() {
			flatten(into, path+"["+v.Index(i).Field(0).String()+"]", v.Index(i))
		}
	default:
		into[path] = fmt.Sprint(v.Interface())
	}
}

func TestModelTestnetDiffersOnlyAsListed(t *testing.T) {
	want := slices.Concat(
		// Times.
		[]string{
			"Millis", "Chains[eth].Sweep", "Params.BoostSeconds", "Params.OutageGraceSeconds",
			"Params.TrySeconds", "Params.ReshareSeconds",
			"Params.AdmitSeconds", "Params.SeatSeconds", "Params.RollbackSeconds", "Params.LiftSeconds", "Params.SetSeconds",
			"Params.LowerSeconds", "Params.StepSeconds", "Params.SocialiseSeconds", "Params.ProposalSeconds",
		},
		// Network identities.
		[]string{"Name", "Brand", "Epoch.Members", "Chains[btc].CAIP2", "Chains[eth].CAIP2", "Chains[sol].CAIP2", "Chains[icp].CAIP2"},
		// What the local chains dictate. The local Internet Computer also has a token ledger.
		[]string{
			"Chains[btc].Start", "Chains[eth].Start", "Chains[sol].Start", "Chains[icp].Start", "Chains[icp].RootKey",
			"Assets[usdt.eth].Token", "Assets[usdc.sol].Token", "Assets[usdc.icp]", "Pools[usdc.icp]",
		},
		// The figures of Alice's loan rest on these.
		[]string{"Pools[btc].LTV", "Pools[btc].LT"},
	)

	text := genesisOutput(t, "--networks", "bitcoin,ethereum,solana,icp")
	onMain, err := made(t, filled(text))
	if err != nil {
		t.Fatal(err)
	}
	model, err := operation.MainNetworkModel()
	if err != nil {
		t.Fatal(err)
	}
	members := slices.Clone(onMain.Epoch.Members)
	members[0].Operator = "operator-1"
	local, err := testnet.NewGenesis(testnet.Options{M: 3, F: 1, Model: &model}, members, testnet.LocalChains{
		BitcoinHeight: 110, EthereumHeight: 2, SolanaHeight: 3, ICPRootKey: bytes.Repeat([]byte{1}, 133),
		USDT: "0x71C7656EC7ab88b098defB751B7401B5f6d8976F", SolanaUSDC: "4zMMC9srt5Ri5X14GAgXhaHii3GnPAEERYPJgZJDncDU",
	}, time.Now().Add(time.Hour))
	if err == nil {
		err = local.Validate()
	}
	if err != nil {
		t.Fatal(err)
	}

	a, b, differs := map[string]string{}, map[string]string{}, map[string]bool{}
	flatten(a, "", reflect.ValueOf(onMain))
	flatten(b, "", reflect.ValueOf(local))
	for _, path := range slices.Concat(slices.Collect(maps.Keys(a)), slices.Collect(maps.Keys(b))) {
		x, inModel := a[path]
		y, inTestnet := b[path]
		if entry, _, _ := strings.Cut(path, "]"); inModel != inTestnet {
			differs[entry+"]"] = true
		} else if x != y {
			differs[path] = true
		}
	}
	for _, path := range want {
		if !differs[path] {
			t.Errorf("%s no longer differs: remove it from the list", path)
		}
		delete(differs, path)
	}
	for path := range differs {
		t.Errorf("%s is %q in the model, but %q in the testnet", path, a[path], b[path])
	}
	if b["Pools[btc].LTV"] != "7500" || b["Pools[btc].LT"] != "8000" {
		t.Errorf("Bitcoin has the ratios %s and %s", b["Pools[btc].LTV"], b["Pools[btc].LT"])
	}
	for path, value := range b {
		if field, ok := strings.CutPrefix(path, "Pools[usdc.icp]."); ok && field != "Asset" && value != a["Pools[usdc.sol]."+field] {
			t.Errorf("%s is %s, which differs from the model's pool of USDC", path, value)
		}
	}
}

package escrowwallet

import (
	"encoding/hex"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/btcsuite/btcd/txscript"

	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/escrow"
	"github.com/coffer-network/coffer/ledger/fixed"
)

func expectedOf(k Kit) Expected {
	t := k.Contract.Terms
	guardians := slices.Clone(t.Guardians)
	slices.Reverse(guardians)
	return Expected{
		Request: address.Command{
			Action: address.ActionOpenEscrow, Cluster: t.Cluster, Account: [16]byte(must(hex.DecodeString(t.Account))), Key: [32]byte(must(hex.DecodeString(t.Key))),
			Pool: t.Asset, Amount: address.Amount{Units: t.Amount.String(), Decimals: t.Decimals}, RefundTo: must(address.SplitCAIP10(t.RefundTo)), Blocks: t.Due() - t.Opened,
		},
		Generation: 1, MasterKey: k.MasterKey, Height: t.Opened + 3, Guardians: guardians,
		Quorum: t.Quorum, Threshold: t.Threshold, Bonus: t.Bonus, RateLimit: t.RateLimit, FeeRate: t.FeeRate,
	}
}

func TestEscrow05_EveryTermIsVerified(t *testing.T) {
	honest := testKit(address.Regtest, 3, 500)
	if k, err := Verify(honest.Contract.Terms, expectedOf(honest)); err != nil || k.Text() != honest.Text() {
		t.Fatalf("the honest terms give another kit: %v", err)
	}
	const gap = MaxHeightGap + 4
	stranger := PublicKey(testKey(99))
	lies := []struct {
		field, message string
		change         func(*escrow.Terms)
	}{
		{"Cluster", "cluster", func(t *escrow.Terms) { t.Cluster = "test/" + strings.Repeat("1", 32) }},
		{"Generation", "generation", func(t *escrow.Terms) { t.Generation++ }},
		{"Account", "account", func(t *escrow.Terms) { t.Account = strings.Repeat("b", 32) }},
		{"Key", "borrower's key", func(t *escrow.Terms) { t.Key = stranger }},
		{"Key", "invalid", func(t *escrow.Terms) { t.Key = "" }},
		{"Guardians", "not confirmed", func(t *escrow.Terms) {
			t.Guardians, t.Quorum = slices.Sorted(slices.Values(append([]string{stranger}, t.Guardians...))), 3
		}},
		{"Guardians", "does not list", func(t *escrow.Terms) { t.Guardians = t.Guardians[:2] }},
		{"Quorum", "quorum", func(t *escrow.Terms) { t.Quorum++ }},
		{"Opened", "height", func(t *escrow.Terms) { t.Opened, t.Exit = t.Opened-gap, t.Exit-gap }},
		{"Opened", "height", func(t *escrow.Terms) { t.Opened, t.Exit = t.Opened+gap, t.Exit+gap }},
		{"Exit", "duration", func(t *escrow.Terms) { t.Exit++ }},
		{"Asset", "asset", func(t *escrow.Terms) { t.Asset = "usdc.eth" }},
		{"Amount", "amount", func(t *escrow.Terms) { t.Amount = fixed.New(20_000_000_001) }},
		{"Decimals", "decimals", func(t *escrow.Terms) { t.Decimals-- }},
		{"RefundTo", "refund", func(t *escrow.Terms) {
			t.RefundTo = strings.Replace(t.RefundTo, t.RefundAddress(), addressOf(address.Regtest, testKey(99)), 1)
		}},
		{"Threshold", "threshold", func(t *escrow.Terms) { t.Threshold-- }},
		{"Bonus", "bonus", func(t *escrow.Terms) { t.Bonus++ }},
		{"RateLimit", "rate limit", func(t *escrow.Terms) { t.RateLimit++ }},
		{"FeeRate", "fee rate", func(t *escrow.Terms) { t.FeeRate++ }},
	}
	tried := map[string]bool{}
	for _, lie := range lies {
		terms, want := honest.Contract.Terms, expectedOf(honest)
		if lie.change(&terms); lie.field == "Guardians" {
			want.Quorum = terms.Quorum
		}
		if _, err := Verify(terms, want); err == nil || !strings.Contains(err.Error(), lie.message) {
			t.Errorf("a false %s gives the error %v, want one with %q", lie.field, err, lie.message)
		}
		tried[lie.field] = true
	}
	for field := range reflect.TypeFor[escrow.Terms]().Fields() {
		if !tried[field.Name] {
			t.Errorf("no case changes the term %s", field.Name)
		}
	}
}

func TestEscrow05_ATweakedKeyFailsTheProbe(t *testing.T) {
	c := testKit(address.Regtest, 3, 500).Contract
	if err := CheckProbe(c, must(Sign(c.Probe(), borrower))); err != nil {
		t.Fatal(err)
	}
	tweaked := signDigest(txscript.TweakTaprootPrivKey(*borrower, nil), c.Probe().Digests()[0])
	if CheckProbe(c, []escrow.Signature{tweaked}) == nil || CheckProbe(c, nil) == nil {
		t.Error("a tweaked or missing signature passes")
	}
}

func TestKeysAsPeopleTypeThem(t *testing.T) {
	want, compressed := PublicKey(borrower), hex.EncodeToString(borrower.PubKey().SerializeCompressed())
	for _, text := range []string{want, compressed, " 0x" + strings.ToUpper(want) + "\n"} {
		if got, err := ParsePublicKey(text); got != want {
			t.Errorf("public key %q: %q, %v", text, got, err)
		}
	}
	wif := WIF(borrower, address.Mainnet)
	for i, text := range []string{wif + "\r\n", "p2wpkh:" + wif, WIF(borrower, address.Regtest), hex.EncodeToString(borrower.Serialize())} {
		if key, err := ParsePrivateKey(text); err != nil || PublicKey(key) != want {
			t.Errorf("private key %d: %v", i, err)
		}
	}
	for i, text := range []string{wif[:len(wif)-1], strings.Repeat("0", 64), strings.Repeat("f", 64)} {
		_, private := ParsePrivateKey(text)
		_, public := ParsePublicKey(text)
		if private == nil || public == nil || strings.Contains(private.Error()+public.Error(), text[:8]) {
			t.Errorf("text %d is accepted or quoted", i)
		}
	}
}

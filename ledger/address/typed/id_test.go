package typed

import (
	"encoding/hex"
	"slices"
	"strings"
	"testing"
)

func TestHexInEverySpelling(t *testing.T) {
	const id = "5f0c9a1e7b3d2c445f0c9a1e7b3d2c44"
	for _, s := range []string{id, strings.ToUpper(id), "0x" + id, "0X" + strings.ToUpper(id), " " + id + "\n", "'" + id + "'", id[:16] + " " + id[16:]} {
		if b, err := Hex(s, 16); err != nil || hex.EncodeToString(b) != id {
			t.Errorf("%q: %x %v", s, b, err)
		}
	}
	for s, cause := range map[string]string{"": "expected 32 lowercase hex digits", id[1:]: "has 31 hex digits", id + "00": "has 34 hex digits", "z" + id[1:]: "expected 32 lowercase hex digits"} {
		if _, err := Hex(s, 16); err == nil || !strings.Contains(err.Error(), cause) {
			t.Errorf("%q: %v, want %q", s, err, cause)
		}
	}
}

func TestNumber(t *testing.T) {
	for _, s := range []string{"17", "#17", "outflow 17", "Outflow 17", "outflow:17", " 17\r\n", "outflow #17"} {
		if n, err := Number(s, "outflow"); err != nil || n != 17 {
			t.Errorf("%q: %d %v", s, n, err)
		}
	}
	for _, s := range []string{"", "outflow", "liquidation 17", "-17", "1.7", "seventeen"} {
		if n, err := Number(s, "outflow"); err == nil {
			t.Errorf("%q is read as %d", s, n)
		}
	}
}

func TestNamesOfTransactionsAndDeposits(t *testing.T) {
	id := strings.Repeat("9f0c", 16)
	for _, tc := range []struct {
		typed string
		want  []string
	}{
		{id, []string{id, "0x" + id}},
		{strings.ToUpper(id), []string{id, "0x" + id}},
		{"0x" + id, []string{"0x" + id, id}},
		{"0X" + strings.ToUpper(id) + ":3\n", []string{"0x" + id + ":3", id + ":3"}},
		{strings.ToLower(alice) + "@992", []string{alice + "@992"}},
		{alice + "@992", []string{alice + "@992"}},
		{" node-1 ", []string{"node-1"}},
	} {
		if got := Names(tc.typed); !slices.Equal(got, tc.want) {
			t.Errorf("%q: %q, want %q", tc.typed, got, tc.want)
		}
	}
}

func TestScheme(t *testing.T) {
	for in, want := range map[string]string{
		"eip191": "eip191", "EIP191": "eip191", "EIP-191": "eip191", "bip-322": "bip322", " BIP322\n": "bip322", "BIP_137": "bip137",
		"Solana-Offchain-V0": "solana-offchain-v0", "ic-ED25519": "ic-ed25519", "ecdsa": "ecdsa", "": "",
	} {
		if got := Scheme(in); got != want {
			t.Errorf("Scheme(%q) = %q, want %q", in, got, want)
		}
	}
}

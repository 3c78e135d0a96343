package typed

import (
	"crypto/ed25519"
	"slices"
	"strings"
	"testing"

	"github.com/btcsuite/btcd/btcutil/base58"
)

func TestSolanaPayLinks(t *testing.T) {
	const (
		chain = "solana:5eykt4UsFv8P8NJdTREpY1vzqKqZKvdp"
		to    = "7S3P4HxJpyyigGzodYwHtCxZyUQe9JiBMHyRWXArAaKv"
		usdc  = "EPjFWdd5AufqSSqeM2qN1xzybapC8G4wEGGkZwyTDt1v"
	)
	for _, tc := range []struct{ link, units, token, refusal string }{
		{"solana:" + to, "5", "", ""},
		{"solana:" + to, "5", usdc, ""},
		{"SOLANA:" + to + "?amount=0.5&label=A%20shop&message=Order:17", "500000000", "", ""},
		{"solana:" + to + "?amount=5&spl-token=" + usdc, "5000000", usdc, ""},
		{"solana:" + to + "?spl-token=" + usdc, "7", usdc, ""},
		{chain + ":" + to, "5", "", ""},
		{"solana:" + to + "?amount=5&spl-token=" + usdc, "6000000", usdc, "different amount"},
		{"solana:" + to + "?amount=5&spl-token=" + usdc, "max", usdc, "different amount"},
		{"solana:" + to + "?amount=0.0000001&spl-token=" + usdc, "1", usdc, "at most 6 decimals"},
		{"solana:" + to + "?spl-token=" + usdc, "", "", "the mint"},
		{"solana:" + to + "?spl-token=" + to, "5", usdc, "the mint"},
		{"solana:" + to + "?spl-token=", "5", "", "exactly one value"},
		{"solana:" + to + "?amount=5", "5000000", usdc, "native coin"},
		{"solana:" + to + "?amount=5&amount=6", "5000000000", "", "exactly one value"},
		{"solana:" + to + "?memo=17", "5", "", "cannot attach a memo"},
		{"solana:" + to + "?reference=" + usdc, "5", "", "needs a reference"},
		{"solana:" + to + "?redirect=x", "5", "", "does not support"},
		{"solana:https://shop.example/pay", "5", "", "names no payee"},
		{"solana:https%3A%2F%2Fshop.example%2Fpay%3Forder%3D1", "5", "", "names no payee"},
	} {
		p, err := ReadPayee(tc.link, chain)
		if err == nil {
			decimals := map[string]uint8{"": 9, usdc: 6}[tc.token]
			err = p.FitsAsset(tc.units, tc.token, decimals, "COIN")
		}
		if tc.refusal == "" && (err != nil || p.String() != chain+":"+to) || tc.refusal != "" && (err == nil || !strings.Contains(err.Error(), tc.refusal)) {
			t.Errorf("%s for %s: %s, %v; want %q", tc.link, tc.units, p, err, tc.refusal)
		}
	}
	if _, err := ReadPayee("solana:"+to, "eip155:1"); err == nil || !strings.Contains(err.Error(), "must be on eip155:1") {
		t.Errorf("a link of another chain: %v", err)
	}
}

func TestAmountMayEndWithAPoint(t *testing.T) {
	for _, text := range []string{"1000.", "1,000.", "1000. USDT"} {
		if got, err := Amount(text, 6, "USDT"); err != nil || got != "1000000000" {
			t.Errorf("Amount(%q) = %s, %v", text, got, err)
		}
	}
}

func TestReference(t *testing.T) {
	for text, want := range map[string]string{
		"https://explorer.example/tx/9f0c#vout=1":           "9f0c",
		" https://explorer.example/testnet/tx/5Sig/?a=b\n":  "5Sig",
		"https://explorer.example/address/0xAb/tokens":      "0xAb",
		"https://explorer.example/tokens/x/transaction/471": "block 471",
		"https://explorer.example/transactions/btc/9f0c":    "9f0c",
		"https://explorer.example/addresses/eth/0xAb":       "0xAb",
		"https://explorer.example/":                         "https://explorer.example/",
		"outflow 17":                                        "outflow 17",
	} {
		if got := Reference(text); got != want {
			t.Errorf("Reference(%q) = %q, want %q", text, got, want)
		}
	}
}

func TestBlock(t *testing.T) {
	const token = "xevnm-gaaaa-aaaar-qafnq-cai"
	for _, text := range []string{"1234567", "1,234,567", "Block 1234567", "#1234567"} {
		index, deposits, ok := Block(text, "", "0x5FbDB2315678afecb367f032d93F642f64180aa3", token)
		if !ok || index != "1234567" || !slices.Equal(deposits, []string{icpLedger + "/1234567", token + "/1234567"}) {
			t.Errorf("Block(%q) = %s, %v, %v", text, index, deposits, ok)
		}
	}
	if _, _, ok := Block(strings.Repeat("0", 61) + "101"); ok {
		t.Error("a hash of digits is taken for a block index")
	}
}

// A Solana private key has the form of a signature, and must not be sent to a node in its place.
func TestSolanaKeyIsNotASignature(t *testing.T) {
	key := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))
	if Secret(base58.Encode(key)) == "" {
		t.Error("a private key is not recognized")
	}
	if signature := base58.Encode(ed25519.Sign(key, nil)); Secret(signature) != "" || !IsSolanaSignature(signature) {
		t.Error("a signature is not recognized")
	}
}

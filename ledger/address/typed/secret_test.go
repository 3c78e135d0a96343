package typed

import (
	"strings"
	"testing"

	"github.com/btcsuite/btcd/btcutil/base58"
)

// A wallet secret is rejected in place of an address, and never appears in an error.
func TestSecretsAreNotRepeated(t *testing.T) {
	key := make([]byte, 33)
	key[0], key[32] = 7, 1
	for what, s := range map[string]string{
		"words":      strings.Repeat("abandon ", 11) + "about",
		"words, 24":  strings.Repeat("Zoo ", 23) + "vote",
		"key":        base58.CheckEncode(key, 0x80),
		"old key":    base58.CheckEncode(key[:32], 0x80),
		"test key":   "'" + base58.CheckEncode(key, 0xef) + "'\n",
		"account":    "xprv" + strings.Repeat("9s21ZrQH1", 12)[:107],
		"PEM":        "-----BEGIN EC PRIVATE KEY-----\nMHQCAQEE\n-----END EC PRIVATE KEY-----",
		"hex digits": strings.Repeat("5e", 32),
	} {
		_, err := Address(s, btc, eth)
		if err == nil || !strings.Contains(err.Error(), "anyone who sees it can take your coins") || strings.Contains(err.Error(), Clean(s)[5:20]) {
			t.Errorf("%s as an address: %v", what, err)
		}
		if _, err := Amount(s, 8, "BTC"); err == nil || what != "hex digits" && strings.Contains(err.Error(), Clean(s)[5:20]) {
			t.Errorf("%s as an amount: %v", what, err)
		}
	}
	for _, s := range []string{alice, segw, base, "", "the members agreed to raise this cap", "KwDiBf89QgGbjEhKnhXJuH7LrciVrZi3qYjgd9M7rFU73sVHnoWo"} {
		if what := Secret(s); what != "" {
			t.Errorf("%q is taken for %s", s, what)
		}
	}
}

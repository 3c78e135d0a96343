package typed

import (
	"bytes"
	"crypto/ed25519"
	"slices"
	"strings"

	"github.com/btcsuite/btcd/btcutil/base58"
	"github.com/coffer-network/coffer/ledger/address"
)

// Secret says what a text is that opens a wallet and was pasted where something else
// belongs; "" where it is none. 64 hex digits may be a transaction's id as well, so only
// who wants an address asks about those (secretLike).
func Secret(text string) string {
	s := strings.TrimSpace(Clean(text))
	if strings.Contains(s, "PRIVATE KEY-----") {
		return "a private key"
	}
	if isPhrase(strings.Fields(s)) {
		return "a wallet's recovery phrase"
	}
	s = word(s)
	if len(s) > 100 && len(s) < 120 && strings.HasPrefix(s[1:], "prv") && strings.ContainsRune("xyztuvXYZTUV", rune(s[0])) {
		return "an extended private key"
	}
	if len(s) == 51 || len(s) == 52 { // of Bitcoin, as wallets export it
		if b, version, err := base58.CheckDecode(s); err == nil && (version == 0x80 || version == 0xef) && len(b) >= 32 {
			return "a private key"
		}
	}
	if address.IsSolanaSignature(s) { // Solana wallets export a seed and its public key in the same form
		if b := base58.Decode(s); bytes.Equal(ed25519.NewKeyFromSeed(b[:ed25519.SeedSize]), b) {
			return "a private key"
		}
	}
	return ""
}

// isPhrase: as many plain words as a wallet's backup has. Their list is not needed: no
// command takes so many.
func isPhrase(words []string) bool {
	return slices.Contains([]int{12, 15, 18, 21, 24}, len(words)) && !slices.ContainsFunc(words, func(w string) bool {
		return len(w) < 3 || len(w) > 8 || strings.Trim(strings.ToLower(w), "abcdefghijklmnopqrstuvwxyz") != ""
	})
}

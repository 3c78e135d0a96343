package typed

import (
	"bytes"
	"crypto/ed25519"
	"slices"
	"strings"

	"github.com/btcsuite/btcd/btcutil/base58"
	"github.com/coffer-network/coffer/ledger/address"
)

// Secret describes a wallet secret that was pasted by mistake, or returns "" if the text is not one. It does not
// report 64 hex digits, which may be a transaction ID, so callers that expect an address also check secretLike.
func Secret(text string) string {
	s := strings.TrimSpace(Clean(text))
	if strings.Contains(s, "PRIVATE KEY-----") {
		return "a private key"
	}
	if isPhrase(strings.Fields(s)) {
		return "a wallet's recovery phrase"
	}
	s = word(s)
	if len(s) > 100 && len(s) < 120 && (s[1:4] == "prv" && strings.ContainsRune("xyztuvXYZTUV", rune(s[0])) || slices.Contains([]string{"Ltpv", "Mtpv", "ttpv"}, s[:4])) {
		return "an extended private key"
	}
	if len(s) == 51 || len(s) == 52 { // the wallet import format of Bitcoin, of Litecoin and of their test networks
		if b, version, err := base58.CheckDecode(s); err == nil && (version == 0x80 || version == 0xb0 || version == 0xef) && len(b) >= 32 {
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

// isPhrase reports whether words look like a recovery phrase. It needs no word list, because no
// command takes so many words.
func isPhrase(words []string) bool {
	return slices.Contains([]int{12, 15, 18, 21, 24}, len(words)) && !slices.ContainsFunc(words, func(w string) bool {
		return len(w) < 3 || len(w) > 8 || strings.Trim(strings.ToLower(w), "abcdefghijklmnopqrstuvwxyz") != ""
	})
}

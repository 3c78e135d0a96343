package typed

import (
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/coffer-network/coffer/ledger/address"
)

// explorerPages are the path segments that block explorers put before an identifier.
var explorerPages = []string{"tx", "transaction", "transactions", "address", "addresses", "account", "accounts", "token"}

// explorerChains are the segments that some explorers put between the page and the identifier.
var explorerChains = []string{"btc", "btc-testnet", "ltc", "ltctest", "eth", "sol", "base", "arb", "arbitrum", "op", "optimism"}

// icpLedger is the canister that keeps the blocks of ICP itself.
const icpLedger = "ryjl3-tyaaa-aaaaa-aaaba-cai"

func isWebAddress(s string) bool {
	s = strings.ToLower(s)
	return strings.HasPrefix(s, "https://") || strings.HasPrefix(s, "http://")
}

// Reference returns the transaction or address that the URL of a block explorer's page names,
// and any other text cleaned. The URL is only parsed, never fetched. A transaction that the URL
// names by its number becomes "block NUMBER".
func Reference(text string) string {
	s := Clean(text)
	u, err := url.Parse(word(s))
	if err != nil || !isWebAddress(s) {
		return s
	}
	path := strings.Split(u.Path, "/")
	for i := len(path) - 1; i > 0; i-- {
		if path[i] == "" || !slices.Contains(explorerPages, path[i-1]) {
			continue
		}
		id := path[i]
		if slices.Contains(explorerChains, strings.ToLower(id)) && i+1 < len(path) {
			id = path[i+1]
		}
		if isIndex(id) {
			return "block " + id
		}
		return id
	}
	return s
}

// isIndex reports whether s is a block index, and not a hash that happens to have only digits.
func isIndex(s string) bool {
	n, err := strconv.ParseUint(s, 10, 64)
	return err == nil && strconv.FormatUint(n, 10) == s
}

// IsSolanaSignature reports whether text has the form of a Solana transaction's signature.
func IsSolanaSignature(text string) bool { return address.IsSolanaSignature(word(text)) }

// Block reads a block index of a ledger on the Internet Computer, as in 1234567, 1,234,567 or
// "block 1234567". It returns the index, which is a payout's transaction id, and the ids that a
// deposit in that block has on the ICP ledger and on the ledgers among tokens.
func Block(text string, tokens ...string) (index string, deposits []string, ok bool) {
	index = strings.NewReplacer(",", "", "_", "", "'", "").Replace(word(text))
	if index = strings.TrimLeft(strings.TrimPrefix(strings.ToLower(index), "block"), " :#"); !isIndex(index) {
		return "", nil, false
	}
	for _, canister := range append([]string{icpLedger}, tokens...) {
		if _, err := address.ParsePrincipal(canister); err == nil {
			deposits = append(deposits, canister+"/"+index)
		}
	}
	return index, deposits, true
}

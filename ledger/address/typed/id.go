package typed

import (
	"encoding/hex"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/coffer-network/coffer/ledger/address"
)

// Hex parses an ID of n bytes in hex, with or without 0x, in either case.
func Hex(text string, n int) ([]byte, error) {
	s := bareHex(word(text))
	if b, err := hex.DecodeString(s); err == nil && len(b) == n {
		return b, nil
	}
	if isHex(s) && s != "" {
		return nil, fmt.Errorf("%s has %d hex digits, expected %d lowercase hex digits", Shown(text), len(s), 2*n)
	}
	return nil, fmt.Errorf("%s: expected %d lowercase hex digits", Shown(text), 2*n)
}

// Number reads the number of a payout or a liquidation, also as the commands print
// it: 17, #17, "outflow 17", outflow:17.
func Number(text, kind string) (uint64, error) {
	s := strings.ToLower(Clean(text))
	if rest, ok := strings.CutPrefix(s, kind); ok {
		s = strings.TrimLeft(Clean(rest), ":")
	}
	n, err := strconv.ParseUint(strings.TrimPrefix(Clean(s), "#"), 10, 64)
	if err != nil {
		return 0, errors.New("expected a number")
	}
	return n, nil
}

// Names returns the canonical IDs that a typed transaction or deposit may stand for. Bitcoin writes
// an ID without 0x and Ethereum with it. A deposit adds :position, and an ether deposit is
// address@height. On Litecoin and on a further EVM network, a deposit begins with the chain's name
// and a colon. Any other text is returned cleaned.
func Names(text string) []string {
	s := word(text)
	if network, rest := address.CutNetwork(strings.ToLower(s)); address.IsFurtherNetwork(network) {
		switch id := Names(rest)[0]; {
		case strings.ContainsAny(id, ":@"):
			return []string{address.OnNetwork(network, id)}
		case len(id) == len("0x")+64: // A transaction's ID has no network.
			return []string{id}
		}
	}
	if chain, rest, _ := strings.Cut(strings.ToLower(s), ":"); address.IsUTXO(chain) {
		switch txid, _, outpoint := strings.Cut(bareHex(rest), ":"); {
		case len(txid) != 64 || !isHex(txid):
		case outpoint:
			return []string{address.OnNetwork(chain, bareHex(rest))}
		default:
			return []string{txid}
		}
	}
	if before, height, ok := strings.Cut(s, "@"); ok {
		if digits := bareHex(before); len(digits) == 40 && isHex(digits) {
			return []string{ethereum(digits) + "@" + height}
		}
		return []string{s}
	}
	id, position, ok := strings.Cut(s, ":")
	digits := strings.ToLower(bareHex(id))
	if len(digits) != 64 || !isHex(digits) {
		return []string{s}
	}
	if ok {
		position = ":" + position
	}
	if bareHex(id) != id {
		return []string{"0x" + digits + position, digits + position}
	}
	return []string{digits + position, "0x" + digits + position}
}

// Scheme returns the canonical name of a signature scheme, or text if it names none.
func Scheme(text string) string {
	s := strings.NewReplacer("_", "-", " ", "-").Replace(strings.ToLower(Clean(text)))
	for _, name := range address.Schemes() {
		if s == name || strings.ReplaceAll(s, "-", "") == strings.ReplaceAll(name, "-", "") {
			return name
		}
	}
	return text
}

package typed

import (
	"encoding/hex"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/coffer-network/coffer/ledger/address"
)

// Hex reads n bytes that name something: with or without 0x, in small letters or
// capitals.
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

// Names are the canonical spellings that a transaction or a deposit may have been
// typed for: Bitcoin writes an id without 0x and Ethereum with it, and a deposit
// adds :position or, as one of ether, is an address and @height. What is none of
// these is given back clean.
func Names(text string) []string {
	s := word(text)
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

// Scheme is the name of a way of signing in its one spelling, or text where there
// is none such.
func Scheme(text string) string {
	s := strings.NewReplacer("_", "-", " ", "-").Replace(strings.ToLower(Clean(text)))
	for _, name := range address.Schemes() {
		if s == name || strings.ReplaceAll(s, "-", "") == strings.ReplaceAll(name, "-", "") {
			return name
		}
	}
	return text
}

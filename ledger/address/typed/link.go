package typed

import (
	"errors"
	"fmt"
	"math/big"
	"net/url"
	"slices"
	"strings"

	"github.com/coffer-network/coffer/ledger/address"
)

// Payee is an address to pay to, with what a payment link asks for.
type Payee struct {
	address.CAIP10
	Asks string // the requested amount in base units of the native coin, or ""

	mint   string // of the token that a Solana Pay link asks for
	tokens string // the amount of that token, in whole tokens
}

// ErrLinkAmount is the error of a payment link with an amount, where the payout has no fixed amount.
var ErrLinkAmount = errors.New("the payment link asks for an amount, but this payout is a whole balance minus the payout fee, which may be less: enter only the address")

// NamesAmount reports whether text is a valid payment link for a chain (a CAIP-2 ID) that asks for
// an amount. The payee expects that amount in full, so the payout fee must be added to it.
func NamesAmount(text, chain string) bool {
	p, err := ReadPayee(text, chain)
	return err == nil && strings.Trim(p.Asks+p.tokens, "0.") != ""
}

// Fits returns an error if the coins would be lost at the address, or if the payout differs from what the link
// asks for. units is the typed amount, "max", or "" if there is none. native is true for the chain's own coin.
func (p Payee) Fits(units string, native bool, decimals uint8, symbol string) error {
	switch lost := p.Control().Lost; {
	case lost != "":
		return fmt.Errorf("coins sent to %s are lost: it is %s", p.Address, lost)
	case p.mint != "":
		return fmt.Errorf("the payment link asks for the token with the mint %s, not for %s", Shown(p.mint), symbol)
	case p.Asks == "" || units == "":
		return nil
	case !native:
		return fmt.Errorf("the payment link asks for the chain's native coin, not for %s: if you mean to pay that asset, enter only the address", symbol)
	case units == "max" || units != p.Asks:
		asked := address.Amount{Units: p.Asks, Decimals: decimals, Symbol: symbol}
		return fmt.Errorf("the payment link asks for %s, but you entered a different amount: enter the link's amount, to which the fee is then added, or enter only the address", asked)
	}
	return nil
}

// link parses a payment link: bitcoin: or litecoin:ADDRESS?amount=… (BIP-21), Solana Pay or
// ethereum:ADDRESS@CHAIN?value=… (ERC-681). It accepts only a plain payee, because the first
// address in a link that calls a contract is the contract's, where coins are lost.
func link(scheme, rest string, chains []string) (Payee, error) {
	target, query, _ := strings.Cut(rest, "?")
	query, _, _ = strings.Cut(query, "#")
	fields, err := url.ParseQuery(query)
	if err != nil {
		return Payee{}, fmt.Errorf("the payment link has a field that cannot be read (%s): enter only the address", Shown(query))
	}
	var own []string
	for _, c := range chains {
		if linkScheme(c) == scheme {
			own = append(own, c)
		}
	}
	if len(chains) > 0 && len(own) == 0 {
		return Payee{}, fmt.Errorf("the link is for a payment on %s, but the address must be on %s", scheme, titled(chains...))
	}
	switch scheme {
	case "ethereum":
		return ethereumLink(target, fields, own)
	case "solana":
		return solanaLink(target, fields, own)
	}
	return bitcoinLink(target, fields, own)
}

// linkScheme returns the scheme of the payment links on the chain with a CAIP-2 ID, or "".
func linkScheme(chain string) string {
	if c := utxoChainOf(chain); c.UTXO != nil {
		return c.UTXO.LinkScheme
	}
	namespace, _, _ := strings.Cut(chain, ":")
	return map[string]string{address.NamespaceEthereum: "ethereum", address.NamespaceSolana: "solana"}[namespace]
}

func bitcoinLink(target string, fields url.Values, chains []string) (Payee, error) {
	if target == "" {
		return Payee{}, errors.New("the payment link contains no on-chain address: ask the payee for one")
	}
	a, err := bare(target, chains)
	if err != nil {
		return Payee{}, err
	}
	p := Payee{CAIP10: a}
	for _, key := range sortedKeys(fields) {
		values := fields[key]
		switch name := strings.ToLower(key); {
		case strings.HasPrefix(name, "req-"):
			return Payee{}, fmt.Errorf("the payment link requires %s, which Coffer does not support: ask the payee for a plain address", Shown(key))
		case slices.Contains(segwitPrefixes[a.Family().Name], name+"1"):
			for _, v := range values {
				if other, err := bare(word(v), chains); err != nil || other != a {
					return Payee{}, errors.New("the payment link contains two addresses: enter only the one that you mean")
				}
			}
		case name == "amount":
			if len(values) != 1 {
				return Payee{}, errors.New("the payment link contains two amounts: enter only the address")
			}
			if p.Asks, err = plainUnits(values[0], 8); err != nil {
				return Payee{}, fmt.Errorf("the payment link has the invalid amount %s: enter only the address", Shown(values[0]))
			}
		}
	}
	return p, nil
}

// harmless lists the fields of an ethereum: link that affect neither the payee nor the amount.
var harmless = []string{"gas", "gaslimit", "gasprice", "label", "message"}

func ethereumLink(target string, fields url.Values, chains []string) (Payee, error) {
	target, function, call := strings.Cut(target, "/")
	target, chain, at := strings.Cut(target, "@")
	target = strings.TrimPrefix(target, "pay-")
	if call {
		if function == "transfer" && len(fields["address"]) == 1 {
			return Payee{}, fmt.Errorf("the payment link calls the token contract %s, and coins sent to that address are lost; the link's payee is %s: check that address and enter only it",
				Shown(target), Shown(fields.Get("address")))
		}
		return Payee{}, fmt.Errorf("the payment link calls the contract function %s and names no payee: ask the payee for an address", Shown(function))
	}
	if at {
		id, err := chainID(address.NamespaceEthereum, chain)
		if err != nil {
			return Payee{}, fmt.Errorf("the payment link has an invalid chain: %w", err)
		}
		if len(chains) > 0 && !slices.Contains(chains, id) {
			return Payee{}, fmt.Errorf("the payment link is for chain %s, but the address must be on %s", id, orOf(chains))
		}
		chains = []string{id}
	}
	a, err := bare(target, chains)
	if err != nil {
		return Payee{}, err
	}
	p := Payee{CAIP10: a}
	for _, key := range sortedKeys(fields) {
		switch name := strings.ToLower(key); {
		case name == "value":
			if len(fields[key]) != 1 {
				return Payee{}, errors.New("the payment link contains two amounts: enter only the address")
			}
			if p.Asks, err = wei(fields.Get(key)); err != nil {
				return Payee{}, fmt.Errorf("the payment link has the invalid amount %s: enter only the address", Shown(fields.Get(key)))
			}
		case !slices.Contains(harmless, name):
			return Payee{}, fmt.Errorf("the payment link has the field %s, which Coffer does not support: ask the payee for a plain address", Shown(key))
		}
	}
	return p, nil
}

// wei reads a value of ERC-681: digits, which may have a point and an exponent.
func wei(s string) (string, error) {
	mantissa, exponent, _ := strings.Cut(strings.ToLower(s), "e")
	places := 0
	for _, c := range exponent {
		if c < '0' || c > '9' || places > 30 {
			return "", errNumber
		}
		places = 10*places + int(c-'0')
	}
	if places > 30 {
		return "", errNumber
	}
	return plainUnits(mantissa, places)
}

var errNumber = errors.New("not a number")

// plainUnits converts a plain decimal with at most places decimals to base units.
func plainUnits(s string, places int) (string, error) {
	whole, fraction, point := strings.Cut(s, ".")
	if whole == "" || point && fraction == "" || len(s) > 64 || strings.Trim(whole+fraction, "0123456789") != "" {
		return "", errNumber
	}
	if fraction = strings.TrimRight(fraction, "0"); len(fraction) > places {
		return "", errPlaces
	}
	n, ok := new(big.Int).SetString(whole+fraction+strings.Repeat("0", places-len(fraction)), 10)
	if !ok || n.BitLen() > 128 {
		return "", errSize
	}
	return n.String(), nil
}

var (
	errPlaces = errors.New("too many decimals")
	errSize   = errors.New("too large")
)

func sortedKeys(v url.Values) []string {
	keys := make([]string, 0, len(v))
	for k := range v {
		keys = append(keys, k)
	}
	slices.Sort(keys)
	return keys
}

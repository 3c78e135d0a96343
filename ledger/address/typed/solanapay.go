package typed

import (
	"errors"
	"fmt"
	"net/url"
	"strings"
)

// NoMemo explains why a payee who needs a memo cannot be paid.
const NoMemo = "Coffer cannot attach a memo or destination tag to a payout. If the payee needs one, as some exchanges do, " +
	"pay your own wallet and forward the coins from there"

const solDecimals = 9

// isSolanaPay tells a Solana Pay link from a CAIP-10 address, which has the same scheme. rest is the text
// after "solana:".
func isSolanaPay(rest string) bool {
	target, _, _ := strings.Cut(rest, "?")
	return !strings.Contains(target, ":") || isWebAddress(target)
}

// solanaLink reads a Solana Pay transfer request: solana:ADDRESS?amount=…&spl-token=MINT.
func solanaLink(target string, fields url.Values, chains []string) (Payee, error) {
	if decoded, err := url.PathUnescape(target); err == nil && isWebAddress(decoded) {
		return Payee{}, errors.New("the payment link asks a server for a transaction and names no payee: ask the payee for an address")
	}
	a, err := bare(target, chains)
	if err != nil {
		return Payee{}, err
	}
	p := Payee{CAIP10: a}
	for _, key := range sortedKeys(fields) {
		name, value := strings.ToLower(key), fields.Get(key)
		switch {
		case name == "label" || name == "message":
		case name == "memo" || name == "reference":
			return Payee{}, fmt.Errorf("the payment link needs a %s, without which the payee may not recognize the payment. %s", name, NoMemo)
		case key != "amount" && key != "spl-token":
			return Payee{}, fmt.Errorf("the payment link has the field %s, which Coffer does not support: ask the payee for a plain address", Shown(key))
		case len(fields[key]) != 1 || value == "":
			return Payee{}, fmt.Errorf("the payment link must have exactly one value for %s: ask the payee for a plain address", key)
		case key == "amount":
			p.tokens = value
		default:
			p.mint = value
		}
	}
	if p.mint == "" {
		return p.inUnits(solDecimals)
	}
	return p, nil
}

// inUnits converts the amount of a Solana Pay link to base units, once its asset is known.
func (p Payee) inUnits(decimals uint8) (Payee, error) {
	if p.tokens == "" {
		return Payee{CAIP10: p.CAIP10}, nil
	}
	asks, err := plainUnits(p.tokens, int(decimals))
	if err != nil {
		return Payee{}, fmt.Errorf("the payment link asks for the amount %s, which is not a number with at most %d decimals", Shown(p.tokens), decimals)
	}
	return Payee{CAIP10: p.CAIP10, Asks: asks}, nil
}

// FitsAsset is Fits for an asset whose contract or mint is known, which a payment link may
// name. token is empty for the chain's own coin.
func (p Payee) FitsAsset(units, token string, decimals uint8, symbol string) error {
	if p.mint == "" || p.mint != token {
		return p.Fits(units, token == "", decimals, symbol)
	}
	p, err := p.inUnits(decimals)
	if err != nil {
		return err
	}
	return p.Fits(units, true, decimals, symbol) // the link's amount is in the asset that is paid
}

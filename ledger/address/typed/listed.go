package typed

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/coffer-network/coffer/ledger/address"
)

// Listed is a chain of a cluster. Name is empty if the chain's wallets can only sign.
type Listed struct{ Name, CAIP2 string }

// WalletChains returns the chains with these IDs, whose wallets can only sign.
func WalletChains(ids []string) (chains []Listed) {
	for _, id := range ids {
		chains = append(chains, Listed{CAIP2: id})
	}
	return chains
}

// ReadListed is ReadPayee for a cluster's chains. An address on an EVM network can also be written as NAME:ADDRESS.
// An address without a chain keeps the meaning that it had before Litecoin or any further EVM network was listed, so
// it is on one of those only if it fits none of the other chains.
func ReadListed(text string, chains ...Listed) (Payee, error) {
	name, rest, _ := strings.Cut(word(text), ":")
	var fixed, all []string
	for _, c := range chains {
		if address.IsEVM(c.Name) && strings.EqualFold(name, c.Name) && strings.HasPrefix(rest, "0x") {
			text = c.CAIP2 + ":" + rest
		}
		if all = append(all, c.CAIP2); !cameLater(c.Name) {
			fixed = append(fixed, c.CAIP2)
		}
	}
	if p, err := ReadPayee(text, fixed...); err == nil && len(fixed) > 0 {
		return p, nil
	}
	return ReadPayee(text, all...)
}

// cameLater reports whether a listed chain can share addresses with a chain that earlier releases knew.
func cameLater(name string) bool {
	return address.IsFurtherNetwork(name) || address.IsUTXO(name) && address.ChainOf(name).Rules > 0
}

// ReadSigner is ReadListed for the address of a wallet that signs requests. An address on a chain whose wallets
// cannot sign gets the error of CheckSigner, even if that chain is not listed.
func ReadSigner(text string, chains ...Listed) (address.CAIP10, error) {
	signing := slices.DeleteFunc(slices.Clone(chains), func(c Listed) bool { return utxoChainOf(c.CAIP2).NoSigners })
	p, err := ReadListed(text, signing...)
	if err == nil {
		return p.CAIP10, CheckSigner(p.CAIP10)
	}
	s := word(text)
	scheme, _, _ := strings.Cut(strings.ToLower(s), ":")
	id, _ := address.SplitCAIP10(s)
	return p.CAIP10, cmp.Or(CheckSigner(id), cannotSign(linkedChain(scheme)), cannotSign(resembledChain(s)), err)
}

// ErrCannotSign is wrapped by the error of a signer on a chain whose wallets cannot sign.
var ErrCannotSign = errors.New("wallets cannot sign requests")

// CheckSigner returns an error that says what to do instead if wallets on a's chain cannot sign requests.
func CheckSigner(a address.CAIP10) error { return cannotSign(a.Family()) }

func cannotSign(c address.Chain) error {
	if !c.NoSigners {
		return nil
	}
	return fmt.Errorf("%s %w: open an unsigned loan, which needs no signature, or sign with a wallet of another chain", address.NetworkTitle(c.Name, ""), ErrCannotSign)
}

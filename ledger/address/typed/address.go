package typed

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/coffer-network/coffer/ledger/address"
)

// Address parses an address on one of the chains, given as CAIP-2 IDs, or on any known chain if none is given. It
// accepts a bare address, CAIP-10, or a payment link with a plain payee, in any spelling that the chain allows.
func Address(text string, chains ...string) (address.CAIP10, error) {
	p, err := ReadPayee(text, chains...)
	return p.CAIP10, err
}

// Addresses returns every address that the text may mean on the chains. A lookup may try each, but a payment must not.
func Addresses(text string, chains ...string) []address.CAIP10 {
	if a, err := Address(text, chains...); err == nil {
		return []address.CAIP10{a}
	}
	var out []address.CAIP10
	for _, c := range chains {
		if a, err := onChain(c, word(text)); err == nil {
			out = append(out, a)
		}
	}
	return out
}

// ReadPayee is Address, and also returns what a payment link asks for.
func ReadPayee(text string, chains ...string) (Payee, error) {
	s := word(text)
	switch {
	case s == "":
		return Payee{}, errors.New("the address is empty")
	case Secret(text) != "":
		return Payee{}, fmt.Errorf("this is %s, not an address: anyone who sees it can take your coins", Secret(text))
	case secretLike(s) && takesICP(chains):
		if _, err := address.ParseICPAccount(s); err != nil {
			return Payee{}, errors.New("these 64 hex digits have an invalid checksum, so they are a mistyped account or a private key: copy the address again; if it is a key, anyone who sees it can take your coins")
		}
	case secretLike(s):
		return Payee{}, errors.New("64 hex digits are a transaction id or a private key, not an address: if it is a key, anyone who sees it can take your coins")
	}
	scheme, rest, colon := strings.Cut(s, ":")
	scheme = strings.ToLower(scheme)
	switch {
	case !colon:
		a, err := bare(s, chains)
		return Payee{CAIP10: a}, err
	case linkedChain(scheme).Name != "" || scheme == "ethereum" || scheme == "solana" && isSolanaPay(rest):
		// The link's spaces have been removed. Only a label may have them, and it is ignored.
		return link(scheme, strings.TrimPrefix(rest, "//"), chains)
	}
	if r, known := address.RollupNamed(cmp.Or(shortNames[scheme], scheme)); known && !strings.Contains(rest, ":") {
		scheme, rest, _ = strings.Cut(r.CAIP2+":"+rest, ":")
	}
	reference, addr, ok := strings.Cut(rest, ":")
	if !ok || strings.Contains(addr, ":") {
		return Payee{}, fmt.Errorf("%s: expected an address, a chain and address (CAIP-10), or a bitcoin:, litecoin:, ethereum: or solana: link", Shown(s))
	}
	chain, err := chainID(scheme, reference)
	if err != nil {
		return Payee{}, err
	}
	if len(chains) > 0 && !slices.Contains(chains, chain) {
		return Payee{}, fmt.Errorf("%s is on chain %s, but the address must be on %s", Shown(addr), titled(chain), titled(chains...))
	}
	a, err := onChain(chain, addr)
	return Payee{CAIP10: a}, err
}

// shortNames are the prefixes with which some wallets copy an address on a rollup (ERC-3770), where they differ
// from the rollup's name.
var shortNames = map[string]string{"arb1": "arbitrum", "oeth": "optimism"}

// takesICP reports whether chains include the Internet Computer, where 64 hex digits can name an account.
func takesICP(chains []string) bool {
	return slices.ContainsFunc(chains, func(c string) bool { return strings.HasPrefix(c, address.NamespaceICP+":") })
}

// chainID is a CAIP-2 id in its canonical spelling. Wallets name Ethereum's chains
// in hex as well.
func chainID(namespace, reference string) (string, error) {
	switch namespace {
	case address.NamespaceBitcoin, address.NamespaceICP:
		reference = strings.ToLower(reference)
	case address.NamespaceEthereum:
		n, err := strconv.ParseUint(reference, 10, 64)
		if hex := bareHex(reference); hex != reference {
			n, err = strconv.ParseUint(hex, 16, 64)
		}
		if err != nil {
			return "", fmt.Errorf("chain %s: expected a number, as in eip155:1", Shown(reference))
		}
		reference = strconv.FormatUint(n, 10)
	default:
		var all []string
		for _, c := range address.Chains() {
			if !slices.Contains(all, c.Namespace) {
				all = append(all, c.Namespace)
			}
		}
		if !slices.Contains(all, namespace) {
			return "", fmt.Errorf("%s is not a known chain: expected %s", Shown(namespace), orOf(all))
		}
	}
	return namespace + ":" + reference, nil
}

// bare parses an address without its chain. It rejects one that is valid on several of the chains,
// as an Ethereum address can be.
func bare(s string, chains []string) (address.CAIP10, error) {
	if len(chains) == 0 {
		return address.CAIP10{}, fmt.Errorf("%s: specify the chain as well, such as eip155:1:0x…", Shown(s))
	}
	var found []address.CAIP10
	var why error
	for _, c := range chains {
		a, err := onChain(c, s)
		if err == nil {
			found = append(found, a)
		} else if why == nil || looksOf(c, s) {
			why = err
		}
	}
	switch len(found) {
	case 0:
		return address.CAIP10{}, why
	case 1:
		return found[0], nil
	}
	var all []string
	for _, a := range found {
		all = append(all, a.String())
	}
	return address.CAIP10{}, fmt.Errorf("%s is valid on several chains: write %s", Shown(s), orOf(all))
}

// looksOf reports whether s resembles an address of the chain. It selects the most helpful error if no chain accepts s.
func looksOf(chain, s string) bool {
	if c, own := resembledChain(s), utxoChainOf(chain); c.Name != "" || cameLater(own.Name) {
		return c.Name == own.Name
	}
	evm := bareHex(s) != s || isHex(s)
	return strings.HasPrefix(chain, address.NamespaceEthereum+":") == evm
}

// onChain returns the canonical form of an address on a chain. Its errors wrap address.ErrAddress.
func onChain(chain, s string) (address.CAIP10, error) {
	a, err := spell(chain, s)
	if err != nil {
		return a, fmt.Errorf("%w (%w)", err, address.ErrAddress)
	}
	return a, nil
}

func spell(chain, s string) (address.CAIP10, error) {
	namespace, reference, _ := strings.Cut(chain, ":")
	a := address.CAIP10{Namespace: namespace, Reference: reference, Address: s}
	if strange := stranger(s); strange != "" {
		return a, fmt.Errorf("%s: %s: copy the address again", Shown(s), strange)
	}
	if before, _, dot := strings.Cut(s, "."); dot && before != "" && namespace != address.NamespaceICP {
		return a, fmt.Errorf("%s: names are not resolved: enter the address itself", Shown(s))
	}
	switch namespace {
	case address.NamespaceBitcoin:
		return onUTXO(a)
	case address.NamespaceEthereum:
		return onEthereum(a)
	case address.NamespaceICP:
		if account, err := address.ParseICPAccount(s); err == nil { // A payee can be any account, not only a principal.
			a.Address = account.String()
			return a, nil
		}
		a.Address = principal(s)
	}
	if a.Check() != nil {
		if c := resembledChain(s); c.UTXO != nil {
			return a, otherChain(s, c, chain)
		}
		return a, fmt.Errorf("%s is not a valid address on %s: a character is wrong or missing, so copy it again", Shown(s), chain)
	}
	return a, nil
}

// otherChain is the error of a UTXO chain's address where one on the chain with the CAIP-2 ID wanted is required.
func otherChain(s string, c address.Chain, wanted string) error {
	return fmt.Errorf("%s is a %s address, but the address must be on %s", Shown(s), c.UTXO.Title, wanted)
}

// onEthereum adds the checksum to an address that is all lowercase or all uppercase, and verifies that of any other.
func onEthereum(a address.CAIP10) (address.CAIP10, error) {
	digits := bareHex(a.Address)
	switch c := resembledChain(a.Address); {
	case c.UTXO != nil:
		return a, otherChain(a.Address, c, a.Chain())
	case !isHex(digits):
		return a, fmt.Errorf("%s is not an Ethereum address: expected 0x and 40 hex digits", Shown(a.Address))
	case len(digits) != 40:
		return a, fmt.Errorf("%s has %d hex digits, but an Ethereum address has 40: copy it again", Shown(a.Address), len(digits))
	}
	full := ethereum(digits)
	if digits != strings.ToLower(digits) && digits != strings.ToUpper(digits) && full != "0x"+digits {
		return a, fmt.Errorf("%s has an invalid EIP-55 checksum, so a character is wrong: copy it again", Shown(a.Address))
	}
	a.Address = full
	return a, nil
}

// ethereum is the EIP-55 spelling of 40 hex digits.
func ethereum(digits string) string {
	var b [20]byte
	for i := range b {
		n, err := strconv.ParseUint(digits[2*i:2*i+2], 16, 8)
		if err != nil {
			return "" // Callers pass only hex digits.
		}
		b[i] = byte(n)
	}
	return address.EthereumAddress(b)
}

// principal returns a principal in lowercase, with a dash after every five characters.
func principal(s string) string {
	s = strings.ToLower(strings.ReplaceAll(s, "-", ""))
	var groups []string
	for ; len(s) > 5; s = s[5:] {
		groups = append(groups, s[:5])
	}
	return strings.Join(append(groups, s), "-")
}

func orOf(list []string) string { return strings.Join(list, " or ") }

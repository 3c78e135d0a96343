package address

import (
	"fmt"
	"slices"
	"strings"
)

// Chain describes the properties of a chain, so that callers need not check which chain it is. Each
// chain is defined in its own file.
type Chain struct {
	Name      string   // its name in derivation paths, parameters and attestations
	Namespace string   // of its CAIP-2 ids
	Rules     uint64   // the first protocol version in which it may be listed
	Key       string   // its signature scheme: KeyECDSA or KeyEd25519
	Vaults    []string // roles of the vaults, in the order in which they are registered
	Deposit   string   // role of accounts' addresses
	Root      bool     // a root key of the network certifies its nodes' responses

	UTXO *UTXO // nil unless its funds are unspent transaction outputs

	NoSigners bool // its wallets cannot sign requests

	Float bool   // the operators' float pays fees; otherwise the transferred asset does
	Least uint64 // native base units that a payee must get

	// Numbered means that a payment carries the vault's next number, and the chain accepts one payment
	// per number. A transaction expires within minutes, and a retry is a new one with the same number.
	Numbered  bool
	TryMillis uint64 // time until a retry
	Recent    bool   // transactions name a recent block
	Most      uint64 // upper bound of a transaction's cost, apart from the payment
	Keeps     uint64 // native base units that stay permanently at a swept address
	Units     uint64 // compute units that the most expensive payment needs

	TokenLedgers bool // each token has its own blocks, which can be unavailable while the rest of the chain works

	Rent      uint64    // if not 0, the tip is rent in native base units, and at most this
	FeeBounds FeeBounds // zero if its fees are fixed

	Cost func(price, tip uint64) uint64 // the cost of a typical payment; if nil, the asset's Gas

	network func(reference string) (string, error)           // the network's name for Verify
	check   func(network, address string) error              // checks a signer's canonical address
	payee   func(network, address string) (bool, error)      // checks a payee and reports lost coins; nil uses check
	signer  func(network string, pub []byte) (string, error) // the signer's address for a key

	control   func(network, address string) (c Control, valid bool) // see CAIP10.Control
	sameOwner func(payee, other string) bool                        // nil if every address has its own owner
	memos     bool                                                  // exchanges may identify deposits by a memo

	// account returns the address of a subaccount, on a chain where one key owns all accounts. It
	// is nil if each address has its own key.
	account func(pub []byte, subaccount [32]byte) string
	watched func(address string) string // the watched form of an account with several addresses
	// paid returns the form of such an account that all assets of the chain accept, and native
	// recognizes addresses that its tokens do not accept. Both are nil if addresses have only one form.
	paid   func(pub []byte, subaccount [32]byte) string
	native func(address string) bool
}

// FeeBounds are the lowest and highest values that a vote may give a chain's fee limits. Users pay the
// minimums whatever the network charges, so those stay near the rates of a busy day. The maximum rate
// stays high enough for such a day, and low enough to bound what a false fee report can burn.
type FeeBounds struct{ MinRate, MinTip, MaxRate [2]uint64 }

// chains lists the supported chains. A new one needs a Protocol version that no release contains yet.
var chains = [...]Chain{bitcoin, ethereum, solana, icp, litecoin}

// Chains returns all supported chains, in the order in which their vaults are registered.
func Chains() []Chain { return chains[:] }

// ChainOf returns the chain with a name, or the zero Chain if the name is unknown.
func ChainOf(name string) Chain {
	for _, c := range chains {
		if c.Name == name {
			return c
		}
	}
	return Chain{}
}

// of finds a's chain, and the name of its network.
func (a CAIP10) of() (c Chain, network string, err error) {
	if c, network, ok := utxoNetwork(a.Namespace, a.Reference); ok { // These chains share a namespace.
		return c, network, nil
	}
	i := slices.IndexFunc(chains[:], func(c Chain) bool { return c.Namespace == a.Namespace })
	if i < 0 {
		return c, "", fmt.Errorf("%w: %s", ErrChain, a.Chain())
	}
	network, err = chains[i].network(a.Reference)
	return chains[i], network, err
}

// Signer returns the address of a public key on the network with a CAIP-2 ID.
func (c Chain) Signer(caip2 string, pub []byte) (string, error) {
	_, reference, _ := strings.Cut(caip2, ":")
	network, err := c.network(reference)
	if err != nil {
		return "", err
	}
	return c.signer(network, pub)
}

// Watched returns the form of a payee's address under which it is watched.
func (c Chain) Watched(payee string) string {
	if c.watched == nil {
		return payee
	}
	return c.watched(payee)
}

// PaidAt returns the form of a watched address that can receive every asset of the chain.
func (c Chain) PaidAt(watched string, pub []byte, subaccount [32]byte) string {
	if c.paid == nil {
		return watched
	}
	return c.paid(pub, subaccount)
}

// TokensKnow reports whether the chain's tokens can be paid to an address.
func (c Chain) TokensKnow(address string) bool { return c.native == nil || !c.native(address) }

// CheckToken returns an error unless token is a valid address of a contract, mint or ledger on the chain.
func (c Chain) CheckToken(token string) error { return c.check("", token) }

// alone returns the network function of a chain whose networks Verify does not distinguish.
func alone(name string) func(string) (string, error) {
	return func(string) (string, error) { return name, nil }
}

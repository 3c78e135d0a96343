package address

import (
	"fmt"
	"slices"
	"strings"
)

// Chain says what a chain is like, so that nobody has to ask which one it is. Each has its
// row in its own file.
type Chain struct {
	Name      string   // word of derivation paths, parameters and attestations
	Namespace string   // of its CAIP-2 ids
	Rules     uint64   // version of the rules from which on it may be listed
	Key       string   // what its keys sign with: KeyECDSA or KeyEd25519
	Vaults    []string // roles of the vaults, in the order in which they are registered
	Deposit   string   // role of accounts' addresses
	Root      bool     // what its nodes say is certified by a key of the network

	Float bool   // what a payment costs is taken of native coin that operators bring along; false: of the asset that is paid
	Least uint64 // native base units that a payee must get

	// Numbered: a payment carries the next number of the vault, and the chain takes one of each
	// number. It lives for minutes; a retry is another transaction of the same number.
	Numbered  bool
	TryMillis uint64 // then it is retried
	Recent    bool   // transactions name a recent block
	Most      uint64 // that a transaction takes beside the payment, at the very most
	Keeps     uint64 // native base units that stay for good at an address that was swept
	Units     uint64 // of computing that the dearest payment needs

	Rent      uint64    // the tip is rent in native base units, and at most this; 0: it is a price like the rate
	FeeBounds FeeBounds // zero: its fees are fixed

	Cost func(price, tip uint64) uint64 // of a usual payment at the agreed rate; nil: the asset's Gas

	network func(reference string) (string, error)           // its name for Verify
	check   func(network, address string) error              // the canonical spelling of who signs
	payee   func(network, address string) (bool, error)      // likewise of who is paid, and whether those coins are lost; nil: who signs is paid
	signer  func(network string, pub []byte) (string, error) // who signs with a key

	control   func(network, address string) (c Control, valid bool) // see CAIP10.Control
	sameOwner func(payee, other string) bool                        // nil: every address has its own owner
	memos     bool                                                  // exchanges may identify deposits by a memo

	// account names an account of a signer, where one key owns all accounts; nil: each address has its key.
	account func(pub []byte, subaccount [32]byte) string
	watched func(address string) string // what names an account that has several addresses
	// paid names such an account as all assets of the chain know it, and native tells the addresses
	// that its tokens do not know; nil: there is one form, and each asset knows it.
	paid   func(pub []byte, subaccount [32]byte) string
	native func(address string) bool
}

// FeeBounds are the lowest and highest values that a vote may give a chain's fee limits. Users pay the
// minimums whatever the network charges, so those stay near the rates of a busy day. The maximum rate
// stays high enough for such a day, and low enough to bound what a false fee report can burn.
type FeeBounds struct{ MinRate, MinTip, MaxRate [2]uint64 }

// chains: a further one has a row here, and Rules that no release contains yet.
var chains = [...]Chain{bitcoin, ethereum, solana, icp}

// Chains are all that are known, in the order in which vaults are registered.
func Chains() []Chain { return chains[:] }

// ChainOf is the chain of a name. One that is not known has none.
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
	i := slices.IndexFunc(chains[:], func(c Chain) bool { return c.Namespace == a.Namespace })
	if i < 0 {
		return c, "", fmt.Errorf("%w: %s", ErrChain, a.Chain())
	}
	network, err = chains[i].network(a.Reference)
	return chains[i], network, err
}

// Signer is who signs with a key, on the network of a CAIP-2 id.
func (c Chain) Signer(caip2 string, pub []byte) (string, error) {
	_, reference, _ := strings.Cut(caip2, ":")
	network, err := c.network(reference)
	if err != nil {
		return "", err
	}
	return c.signer(network, pub)
}

// Watched is the address by which a payee is watched.
func (c Chain) Watched(payee string) string {
	if c.watched == nil {
		return payee
	}
	return c.watched(payee)
}

// PaidAt is how the account of a key that is watched at an address is paid in every asset.
func (c Chain) PaidAt(watched string, pub []byte, subaccount [32]byte) string {
	if c.paid == nil {
		return watched
	}
	return c.paid(pub, subaccount)
}

// TokensKnow reports whether the chain's tokens can be paid to an address.
func (c Chain) TokensKnow(address string) bool { return c.native == nil || !c.native(address) }

// CheckToken says whether an asset can be called so: by what signs for it, a contract or a mint.
func (c Chain) CheckToken(token string) error { return c.check("", token) }

// alone is the network of a chain whose networks Verify does not tell apart.
func alone(name string) func(string) (string, error) {
	return func(string) (string, error) { return name, nil }
}

package api

import (
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/node/api/client"
)

// signingNotice tells the signer of a request that precedes a deposit what the wallet must sign later.
func (v view) signingNotice(c *address.Command) string {
	switch {
	case c.Action != address.ActionOpenAccount && !opensLoan(c.Action), c.Signer.Address == "":
		return ""
	case v.TakesScheme(address.SchemeICDelegation, c.Signer.Namespace):
		return client.MessageLengths + " " + sessionKeys
	case address.SchemeFits(address.SchemeICEd25519, c.Signer.Namespace):
		return client.MessageLengths + " " + noDelegations
	}
	return client.MessageLengths
}

// sessionKeys warns against opening an account with a temporary key.
const sessionKeys = "The principal of an Internet Identity exists only on the website where you signed in, so link a second wallet after your first deposit. Never open an account for a session key's own principal, because that key is lost when its session ends"

// noDelegations replaces sessionKeys on a cluster that does not accept ic-delegation.
const noDelegations = "Internet Identity and other delegated identities cannot sign requests on this cluster, and a session key is lost when its session ends. Sign with an identity's own key, or with a Bitcoin, Ethereum or Solana wallet"

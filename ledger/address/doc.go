// Package address handles blockchain addresses and signed requests. It has four parts:
//
//   - Derivation computes the cluster's addresses from a master public key (derive.go,
//     subaccount.go).
//   - Address formats parse and print the addresses of each chain (caip10.go, bitcoin.go,
//     ethereum.go, solana.go, icp.go). [Chain] describes the properties of a chain, and
//     payee.go recognizes addresses at which a payout could be lost.
//   - [Grammar] renders and parses the message that a user signs (text.go, fields.go,
//     eip712.go).
//   - [Verify] checks a wallet's signature of a message (verify.go, and a file for each
//     signing scheme).
//
// Every function is pure, and gives the same result on every node and platform. Each value
// has one canonical encoding, and a decoded value encodes to the same bytes again.
//
// Checks that depend on state, such as accounts, nonces and expiry, belong to package
// ledger. This package stores no secrets. Its signing helpers (walletsign.go) act as a
// user's wallet and never handle a key share.
//
// docs/protocol/requests.md specifies the messages and the signatures.
package address

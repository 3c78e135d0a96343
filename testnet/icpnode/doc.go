// Package icpnode emulates the Internet Computer for tests. One replica plays two subnets, with the
// ICP ledger on the root subnet and the ledger of an ICRC-1 token on the other.
//
// A client of the real network accepts the emulator's certificates if it is given the emulator's
// root key. Like the real ledgers, the emulated ones check the fee, the time and the balance of a
// transfer, and they detect duplicates.
//
// It is also as inconvenient as the real network: query replies use CBOR of indefinite length, blocks
// come in pages and move to archives, replies are cached, a replica lags, and some requests are rate
// limited (replicas.go).
//
// The emulator cannot install canisters, and it does not model consensus.
package icpnode

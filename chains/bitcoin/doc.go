// Package bitcoin is the chain adapter for Bitcoin and Litecoin. It builds transactions with P2WPKH and
// Taproot inputs from planned attempts (tx.go), broadcasts them (broadcast.go), and follows the chain
// (watch.go). The follower reads raw blocks, so it needs no wallet or transaction index, and it
// works with both btcd and Bitcoin Core.
//
// The differences between the chains are a table (networks.go). Litecoin's outpoints have the prefix "ltc:"
// in everything that the adapter takes and returns, and lose it only on the way to the chain node.
//
// The adapter accepts a block only if its hash, proof of work, Merkle root and witness commitment
// are valid. It relies on the chain node to check difficulty rules and scripts. Its transactions
// have only segwit inputs, so their IDs are known before they are signed.
//
// The custody balance at a block (custody.go) comes from an index of the cluster's coins, which is
// kept in the follower's cursor. Each coin takes 72 bytes, so 100,000 coins take 7.2 MB and add 6
// ms to each step. Each balance query looks up every coin once by its outpoint.
//
// Package ledger decides which payouts to make, with which coins and at what fee.
package bitcoin

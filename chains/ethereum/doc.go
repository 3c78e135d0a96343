// Package ethereum is the chain adapter for Ethereum. It builds EIP-1559 transactions that pay
// ether or call an ERC-20 token's transfer function (tx.go), and it follows the chain (watch.go).
// The follower finds token deposits in the logs, and the cluster's own transactions by sender and
// nonce. The adapter guarantees that:
//
//   - Reads and Finish accept only those two kinds of transaction.
//   - The outcome of a transaction is reported only once it is final.
//   - A transaction's nonce comes from the ledger and never from a chain node, and no reported fact
//     depends on a block's timestamp.
//
// Blocks and receipts are verified against the block hash. The adapter trusts the chain node for
// balances and for the choice of the best chain. A wrong answer is caught by a second endpoint or
// outvoted by the other members.
//
// The adapter also serves further EVM networks. It follows those of the kind evm like Ethereum, and the
// rollups of the kinds op and nitro by ranges of blocks (rollup.go).
package ethereum

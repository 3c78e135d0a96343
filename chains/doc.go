// Package chains defines Chain, the interface through which the cluster uses an external chain, and
// the types that cross it: unsigned transactions, signatures and observations.
//
// The subpackages bitcoin, ethereum, solana and icp contain the adapters that implement the
// interface. Package chaintest contains the contract tests. Every adapter guarantees that:
//
//   - The same attempt produces the same transaction bytes on every node.
//   - The code that parses those bytes (Reads) is separate from the code that builds them (Build).
//   - It verifies every signature before it assembles a transaction.
//   - All deposits, spends and heights in one Observations value belong to the same best chain.
//
// Adapters hold no keys. Package ledger decides what to pay and how to act on an observation, and
// the caller decides when to attest, sign, rebroadcast or raise an alert.
//
// docs/protocol/chains.md describes the supported chain nodes and how to add a chain.
package chains

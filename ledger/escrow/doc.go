// Package escrow defines the Bitcoin side of an escrow loan: its terms, its Taproot address, the transactions that
// spend from that address, and the amounts of a liquidation. docs/protocol/escrow.md specifies them.
//
// Everything here is a pure function of its arguments. The ledger, the guardians and the clients all use it, so
// none of them has to believe an address or a transaction that another has computed.
//
// The address has no usable key path and three scripts:
//
//	Release  the borrower and the cluster, which signs a permit after the loan has ended
//	Collect  the cluster and a quorum of guardians, in a liquidation
//	Exit     the borrower alone, after the exit height
package escrow

// Package signing contains the code that releases money: the checks before a node signs, its signing
// sessions, the resulting signatures, their broadcast, and the blame of members who violate the protocol.
//
// A node joins a session for a payout only through [Signer], and only if a certificate covers the plan,
// the payout passes the checks of docs/protocol/signing.md §2.1, and the node has built the transaction
// from its own ledger. Package signrules then decides which sessions it joins. To audit this path, read
// signAttempt and runTurns in signer.go. The permits and collections of escrows take the same path, with
// the checks of VerifyEscrow and escrow.go.
//
//	Approver      judges the time of each plan, the custody balances and the operator's own rules
//	Signer        takes attempts in the order of its schedule, runs the checks, and joins the sessions
//	Sessions      tracks running sessions, and passes other members' calls to the Signer
//	Signatures    verifies, stores and shares finished signatures
//	Broadcaster   sends signed transactions until their anchors are spent
//	Collections   sends the signed collections of escrows until they are mined
//	Accuser       verifies and shares evidence of protocol violations
//	LateFailures  counts the ECDSA sessions whose failure may leak information about a key share
//
// The package reaches its node only through [worker.Member] and the arguments of its constructors. It
// cannot read the configuration or submit an attestation: the node collects what these types report.
package signing

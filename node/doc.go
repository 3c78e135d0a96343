// Package node runs one member of a Coffer cluster. It connects the ledger, consensus, threshold
// signing, the chain adapters and the API, and it runs the workers that compare the ledger with the
// outside world and do the work that is missing.
//
// A node joins a signing session for a payout only if it built the transaction from its own ledger,
// a certificate covers that ledger's history, and the transaction passed ledger.State.VerifySpend.
// The node itself makes no decisions about money. Package ledger decides what is owed, package
// consensus orders the log, and package tss runs the sessions.
//
// # Workers
//
// A worker consists of a plan and a loop. The plan is a pure function of the ledger, the chain
// views and the clock that returns what to do now (see package plan). The loop does it. Doing the
// same work twice is harmless, so a worker needs no special code to recover after a restart.
//
//	attestor     internal/observing  submits this member's attestations
//	observer     internal/observing  follows the chains, with one goroutine for each
//	oracle       internal/observing  queries the price venues
//	signer       internal/signing    joins the signing sessions of certified attempts
//	broadcaster  internal/signing    sends signed transactions until their anchors are spent
//	collections  internal/signing    sends the signed collections of escrows until they are mined
//	accuser      internal/signing    sends other members evidence of violations of the signing protocol
//	keeper       internal/keeping    generates, reshares, activates and wipes key shares
//	backups      internal/keeping    writes a backup when key shares or settings are not yet in one
//	obstacles    internal/signers    tells the other members whether this node can sign
//	seats        this package        keeps the list of permitted peers in line with the committee
//	rules poll   this package        votes on the protocol version, when internal/upgrade or migration.go allows it
//
// [Open] creates the workers, and [Node.Run] runs them. Each worker owns its state and reaches the
// others through small interfaces. Workers see their node as a worker.Member (internal/worker), and
// package config holds its settings. The type backend answers the calls of package api.
//
// The package also has the operator's tools that need a whole node, such as [Backup] and [Repair].
// Packages keybackup and recovery have the others. DESIGN.md describes the design.
package node

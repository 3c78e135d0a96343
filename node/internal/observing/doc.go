// Package observing follows the chains and the prices, and attests them to the ledger.
//
//	Observer  polls each chain's adapter and keeps the latest chain view
//	Oracle    queries the price venues and keeps each asset's median
//	Attestor  submits what the ledger has not yet received from this member (plan.Attestations)
//	Sender    numbers, signs and submits one attestation at a time
//
// The package reaches its node through [worker.Member] and the arguments of its constructors. It starts
// no signing session.
package observing

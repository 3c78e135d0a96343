// Package stress replays a market crash on the ledger, without a network.
//
// A run creates a ledger from a genesis, opens a seeded book of loans, and then advances in rounds
// of 15 seconds. In each round, simulated members attest the time, the prices and the chains, and a
// liquidator and the lenders send their requests. Every change of the ledger is a log entry. To save time,
// the run neither verifies signatures nor computes state roots.
//
// The simulated participants calculate in floating point. The ledger's own arithmetic is exact.
package stress

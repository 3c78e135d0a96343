// Package chaintest contains the contract tests for chain adapters, and an in-memory chain.
//
// Run and RunNumbered are the test suites, which each adapter runs against a test instance of its
// chain. RunStrangers adds what outsiders can do there. Fake is an in-memory chain that also passes Run, and the simulator uses it.
//
// Fake is deterministic, and it enforces the two rules that payouts depend on: a coin or nonce is
// consumed only once, and a branch that loses a reorganization disappears. It follows blocks with
// the same code as the real adapters. It has no scripts, gas metering or network.
package chaintest

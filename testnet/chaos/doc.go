// Package chaos implements "coffer chaos". [Trial.Run] sends signed requests to a local network,
// makes one node at a time fail or lie, and checks the outcome.
//
// The verdict depends only on what the clients observed, what the chain nodes report, and what each
// Coffer node reports once the cluster is idle. The same seed always plans the same faults.
//
// Package testnet starts and stops the processes. DESIGN.md describes the load, the faults and the
// checks.
package chaos

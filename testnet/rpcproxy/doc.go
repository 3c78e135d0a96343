// Package rpcproxy provides a JSON-RPC proxy that injects scripted faults between a chain node and
// the code under test. Each [Act] describes what happens to one call, such as a delay, a dropped
// connection or a forged result.
//
// Faults are scripted per method. Calls of that method trigger them in order, independently of
// time, and all other calls pass through unchanged. The proxy supports single calls and batches, in
// both Bitcoin's and Ethereum's dialect.
//
// The proxy does not interpret responses, except in the acts that tamper with Bitcoin blocks.
package rpcproxy

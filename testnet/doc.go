// Package testnet runs a local network: chain nodes for Bitcoin, Ethereum, Solana and the Internet Computer, a faucet,
// a price feed and the Coffer nodes, all on loopback.
//
// Every process that the package starts has exited when the network stops, and a network can be resumed from its
// directory. When a port or a toolchain is unavailable, or a child process dies, the error is one line that names the
// cause and the remedy.
//
// All decisions about money are left to the Coffer nodes. The only keys here belong to the faucet and the test wallet,
// and they are not safe for coins of value.
//
// The subpackages hold the demos (demo), the benchmarks (bench), the simulator (sim), fault injection (chaos), the
// process tests (cluster) and a proxy that makes a chain node misbehave (rpcproxy). DESIGN.md describes the design.
package testnet

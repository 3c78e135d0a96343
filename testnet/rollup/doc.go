// Package rollup is a JSON-RPC proxy that makes a go-ethereum node behave like the node of a rollup: an OP Stack
// network after the Jovian upgrade, or an Arbitrum Nitro network. It follows those networks' specifications and shares
// no code with Coffer's adapter, so that each is a check on the other.
//
// The node behind the proxy executes all transactions. The proxy presents each of its blocks at the same height, but
// with a system transaction in front, and therefore with other roots and another hash. It books the rollup's extra
// fees itself, and subtracts them from every balance that it shows. This includes the transactions that were sent
// to the node directly, as a faucet may do to avoid outages.
//
// Everything is derived from the node's blocks and the fees, so a new proxy with the same [Config] shows the same
// chain. The proxy follows the node's reorganizations.
//
// These differences from a real rollup remain:
//
//   - The state root is that of the node, and does not reflect the extra fees. Only eth_call and eth_estimateGas see
//     them in a balance, and only for addresses that occur in the request.
//   - Transactions are not compressed, so their data fee depends on their length alone.
//   - The node needs a tip, and the sender pays it in both modes. Arbitrum ignores tips.
//   - In the mode [Nitro], a transaction whose data leaves too little gas for its execution is rejected. Arbitrum
//     would mine it as a failure.
//   - There are no deposits or forced transactions from Ethereum.
package rollup

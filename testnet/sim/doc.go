// Package sim simulates a whole cluster in one goroutine. It runs the real ledger, the real plans
// of package plan, the node's choice of signing turns (package signrules) and real approvals. The log,
// the chains, the signing sessions and the clients are simulated, and a seed determines which faults occur.
//
// Clients use BTC, ETH and an Ethereum token. Every second run adds SOL, a Solana token and ICP,
// and in some runs the members list those chains by vote. Clients borrow up to their limits while
// prices move against them, liquidate each other, open simple loans and lock bonds. Operators and
// third parties send coins directly to the vaults. Members vote on payouts, on unattributed
// balances and on the outcome of payouts that are on hold.
//
// Litecoin is a second UTXO chain, listed by the genesis or by vote. Its deposits
// share outpoints with Bitcoin's, and clients ask for payouts near its dust limit and to the other chain's addresses.
//
// A run can also have a rollup, whose token has the same address as the one on Ethereum. Its data fee
// moves and its sequencer has outages. Clients then also ask for unlisted tokens to be returned.
//
// In a run with escrow loans, clients also borrow against coins at addresses of their own, and release them with
// permits. Three guardians co-sign collections, and fall silent at times. These transactions pass Bitcoin's script engine.
//
// In a run with custodians, they take coins and return them, spend them or vanish, and their addresses receive gifts.
// A large depositor liquidates the defaults, and causes a recall by withdrawing.
//
// Runs are deterministic. The same seed produces the same log, so a seed and a step number identify
// a failure. After every log entry and every block, an auditor compares the chains and the ledger
// with its own records. The run also fails if one replica differs from the others by a single byte.
//
// The simulator replaces Raft with a single ordered log. It replaces threshold signing with a
// dealer that knows the master key and signs only what m members of one session have each computed
// independently. The tests of consensus, tss and testnet/cluster cover Raft, real signing and real
// chain nodes.
package sim

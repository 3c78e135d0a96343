// Package signrules decides what a member signs and which signing sessions it joins. It has no clock
// and does no I/O, so the node (node/internal/signing) and the simulator (testnet/sim) run the same rules.
//
// [Inputs] derives the messages to sign from the ledger. For each of them, or each group that shares a
// session, the caller keeps one [Turns] and repeats these steps until it holds the signature:
//
//  1. Update it with [Turns.Assess], [Turns.Rank] and [Turns.Elapsed].
//  2. Pass the valid calls of other members to [Turns.Step], and start the sessions that it asks for.
//  3. Report each session's end to [Turns.End], and its failure to [Turns.Fail].
//
// Section 3 of docs/protocol/signing.md specifies the rules.
package signrules

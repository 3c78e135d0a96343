// Package consensus orders signed commands with Raft and certifies the resulting history, so that a
// Byzantine leader cannot make members sign conflicting payouts.
//
// Each applied command extends a hash chain of heads. Members sign approvals of these heads, and a
// quorum of identical approvals forms a certificate. The package also manages snapshots and Raft's
// membership, filters Raft's messages, and replaces leaders that misbehave. It guarantees that:
//
//   - An acknowledged command survives crashes, and every replica applies it at the same height.
//     Only a Byzantine leader or faulty software can cause a rewind that drops it (spec:
//     consensus §6.8).
//   - Every certificate that the node returns names a head of the node's own chain.
//   - The node never approves two conflicting heads, even across restarts, unless a certificate has
//     settled which of them is valid.
//
// The caller supplies the state machine (App), the network (Forwarder, Gossip and the Raft streams)
// and durable storage for approvals (PromiseStore).
//
// A height is the number of commands applied since genesis. Raft's log index is internal to this
// package.
//
// DESIGN.md describes the design and lists the files by subject. The specification is
// docs/protocol/consensus.md.
package consensus

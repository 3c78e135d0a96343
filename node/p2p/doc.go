// Package p2p connects a node to its peers. A [Host] wraps one libp2p host with its identity, its
// TCP port, its connections and their streams. Peers are identified by their Ed25519 public keys,
// and messages are opaque bytes.
//
// The package authenticates the sender of every message and accepts only peers on the allowlist.
// Every size, count and rate has a limit with its own error, and a closed connection is reported
// immediately. The caller decides who is on the allowlist, what the messages mean and which
// signatures are valid.
//
// # Protocols
//
// Four protocols share the port (spec: consensus §4, signing §9):
//
//	protocol           methods                  delivery
//	/coffer/raft/1     Raft                     net.Conn streams, 8 in each direction per peer
//	/coffer/tss/1      Send, Handle             in order, each frame once, resent after a reconnect
//	/coffer/submit/1   Request, HandleRequest   one stream per request
//	/coffer/approve/1  Broadcast, HandleGossip  newest message per kind and peer; heartbeats
//
// Each peer has a [Role], which is checked whenever the peer opens a stream. A follower may open
// neither Raft streams nor signing streams. A node that only takes part in a resharing may not open
// Raft streams. The handlers decide which gossip and requests to accept from such peers.
//
// # Design
//
// All signing sessions with a peer share one stream in each direction. Ordering, resending and the
// queue limit apply per peer, and a new session needs no round trip to open a stream. Frames are
// acknowledged. The sender resends those that a broken connection may have lost, and the receiver
// drops duplicates.
//
// One goroutine per peer dials and maintains the connection, and streams are opened with NoDial. If
// libp2p did the dialing, its back-off of five seconds and more would delay reconnecting to a
// restarted member.
//
// QUIC is not used, because it takes 45 to 90% more processor time at these message sizes. Port
// reuse is off, because it would let a second process listen on the same port without an error.
// Relays and discovery are unnecessary, because the ledger and the operator supply the addresses.
// Members tell each other the addresses of peers that have moved ([Host.FindMovedPeers]).
package p2p

// Package tss runs threshold sessions for key generation, signing and resharing. A session involves
// exactly the parties that its request names, and ends with either a verified result or a list of
// the parties at fault (spec: signing §2).
//
// The package computes session IDs, exchanges signed envelopes, checks every message, derives child
// keys and verifies results. Sessions that use tss-lib run in a child process, and FROST sessions
// run in the node process. It guarantees that:
//
//   - A malformed message is blamed on its sender and never crashes the node.
//   - A node never joins the same session twice, even across restarts.
//   - Every returned signature verifies under the derived key.
//
// The caller decides which sessions to run, and supplies the digest, the signers and the turn:
//
//	ks, err := keystore.Open(dir, passphrase, keystore.Options{Node: self})
//	s, err := tss.New(tss.Config{Identity: key, Cluster: id, Keystore: ks, Transport: t, OnJoin: f})
//	transport.Handle(s.Receive)            // frames from authenticated members
//	transport.OnDisconnect(s.Disconnected) // fails that member's sessions immediately
//
//	r := tss.Request{Cluster: id, Kind: tss.Sign, Key: key, …}
//	r.Session = tss.SessionName(r)
//	sig, err := s.Sign(ctx, r)
//
// The error tells the caller what to do next:
//
//   - ErrJoined: take the next turn.
//   - ErrBusy: try again later.
//   - ErrNoKeyShare: report that the key share is missing.
//   - *Blame: suspect the culprits and take the next turn without them. If the blame is Proven,
//     attest it with the evidence.
//   - The context's error: no action is needed.
//
// OnJoin reports a session that another member has started, so that the caller can join it too. It
// must not block. The peer's Join is kept for a few seconds, and counts once Sign is called.
//
// DESIGN.md describes the design and lists the files by subject. The specification is
// docs/protocol/signing.md.
package tss

// Package plan decides what a member should do next. [Attestations] returns what to attest,
// [Signing] what to sign, [Keygens] which keys to generate, [Broadcasts] and [Collections] what to
// broadcast, and [ChainView] what to watch on a chain.
//
// Each plan is a pure function of the ledger and of the member's own observations, so the same
// inputs always produce the same plan. The caller supplies the clock, the network and the keys.
// This lets a real node and a simulated member run the same plans.
package plan

// Package client is a Go client for a node's HTTP API. It does not trust the node: it renders
// every request message itself, signs only what it rendered, and derives every deposit address
// from the master keys in a [Pin]. It rejects a node that reports different keys or addresses.
//
// The client resubmits a signed message until its result is known. This is safe because the
// cluster executes each message at most once. A rejection is returned as a [*Problem] with the
// ledger's code. It may be a lie, so the client keeps a record of [Payments]: after any error, the
// account's next payment takes the same nonce until a certified proof shows that it was used.
//
// The package also defines the API's JSON types, which the server shares.
//
// [Wallet] is for test networks only, because it stores its keys unencrypted in a file. For
// real funds, sign with an external wallet and pass the signature to [Client.SubmitText].
package client

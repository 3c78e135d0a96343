// Package api implements a node's HTTP interfaces: the public API ([New]), the read-only
// operator API ([NewOperator]) and the control socket ([NewControl]). It defines the routes,
// the problem documents, the OpenAPI description, and the HTTP status and message of each
// rejection code.
//
// Each read uses one immutable view of the replicated ledger, and reports the log index of
// that view as asOf. Observations that only this node has made appear under "local". Reads
// change no state. Submitting is idempotent: a signed message counts as one request, however
// often and to whichever node it is submitted.
//
// Ordering, signing and access to the chains belong to the implementation of [Backend], and
// the ledger decides the result of each request. The API checks a request in advance to keep
// entries that the ledger would reject out of the log. It also rejects a few requests that
// the ledger would accept, such as a payout to a doubtful address without the user's
// confirmation.
//
// Package client contains the JSON types and a Go client. Package admission limits the
// resources that one caller can use.
package api

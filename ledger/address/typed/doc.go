// Package typed converts input that people type, paste or save into the canonical form
// that the ledger accepts. Each kind of input has its own file: addresses (address.go, utxo.go),
// payment links (link.go), amounts (amount.go), IDs (id.go), signatures (signature.go) and
// text files (file.go). secret.go recognizes a wallet secret that was pasted by mistake,
// and cause.go explains why a signature is invalid.
//
// Every function is pure and never guesses. Input that could mean two different recipients
// or amounts is rejected with an error that says what to write instead. The canonical
// result goes into the signed message, so the user sees it before signing.
//
// The ledger does not import this package, and its own parsers remain strict. The command
// line, the API and the Go client call this package before they render, sign or look up
// anything.
package typed

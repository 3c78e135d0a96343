// Package escrowwallet is the borrower's side of an escrow loan. It uses no network and believes no node.
//
// A client may show an escrow's address only after these steps, in this order:
//
//  1. [Verify] compares the node's terms with what the borrower signed and confirmed, and derives the address.
//  2. The borrower's wallet signs the contract's Probe, and [CheckProbe] accepts the signature.
//  3. The text of the [Kit] is saved.
//
// A release or an exit starts with the contract's Sweep. [Sign] signs it with a private key. For an outside wallet,
// [PSBT] encodes it and [ReadSigned] reads the wallet's answer. The spend's Finish then returns the transaction.
//
// testdata/vectors.json holds test vectors for other implementations.
package escrowwallet

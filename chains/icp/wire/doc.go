// Package wire implements the encodings of the Internet Computer: Candid values, hashes of
// structured data, hash trees, and the certificates over those trees. It guarantees that:
//
//   - No input causes a panic, and the time and memory used are a small multiple of the input's
//     length.
//   - A certificate that Verify accepts was signed by the network that the root key belongs to.
//
// The caller decides what to ask a canister and how to interpret the response.
package wire

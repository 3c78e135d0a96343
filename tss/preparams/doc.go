// Package preparams generates the pre-parameters that an ECDSA party needs for a key generation or
// resharing. A set consists of a Paillier modulus and the modulus NTilde, each a product of two
// 1024-bit safe primes (spec: signing §5).
//
// The result has the same form as that of tss-lib's generator, at a fraction of the cost.
// Candidates are sieved for q and 2q+1 together (sieve.go), and no prime that is found is
// discarded.
//
// The package stores nothing. The caller puts each set into tss/keystore, which ensures that it is
// used only once.
package preparams

// Package datadir reads and writes the parts of a data directory that both a running node and the
// operator's offline tools need: the identity, the genesis, and the keystore's records of the key
// shares in force and of the Raft mark.
package datadir

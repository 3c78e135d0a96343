// Package archive keeps the deposits, payouts and batches that the ledger has removed from its
// state, and finds them for the API. Nothing else depends on it, and none of its failures stops a node.
//
// Each ledger.Segment is one file. A file counts only while its digest is on the hash chain that ends
// in the ledger's head. A restore, a rewind or a disaster recovery therefore needs no change on disk:
// the files of a discarded history are ignored, and are overwritten as the new history grows. A
// segment that is missing or damaged is a gap, which Store.Fetch fills from other members.
package archive

// Package journal keeps a copy of a member's ledger away from its machine. The member signs only
// after the copy holds the plan, so no signature outlives the log that caused it.
//
// A journal consists of these objects:
//
//	owner       the cluster and the member
//	open-ID     written once the journal covers everything that the member has signed
//	closed-ID   written before the member signs without the journal
//	snapshot-…  the state at a certified root, or the genesis
//	page-…      certified log entries, as a logarchive.Page
//	mark-…      written before a signature, so that the loss of the last pages is noticed
//	records-…   a segment of the archived records
//
// The name of an object determines its meaning, so a repeated or late write cannot undo a newer one.
//
// Snapshots, pages and marks belong to a series, which is a log without gaps. A gap or a disaster
// recovery begins a new series. Series are ordered by ledger time, because a recovery can return
// to a lower height and reuse an epoch's number.
package journal

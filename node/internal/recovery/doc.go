// Package recovery implements the offline tools that bring a stopped node back into consensus.
// [Refetch] replaces a lost or damaged log, and [Repair] also corrects impossible terms and
// positions. [Quench] is disaster recovery: the operators agree on one history and begin a new log
// from it.
//
// Package node supplies the ledger through [Config]. The tests of these tools are in package node,
// because they start a node on the result and inspect its consensus state.
package recovery

// Package recovery implements the tools that bring a stopped node back into consensus.
// [Refetch] replaces a lost or damaged log, and [Repair] also corrects impossible terms and
// positions. [Quench] is disaster recovery: the operators agree on one history and begin a new log
// from it. [Complete] does the same over the network, if witnesses prove that the history is complete.
//
// Package node supplies the ledger through [Config]. The tests of these tools are in package node,
// because they start a node on the result and inspect its consensus state.
package recovery

// Package upgrade decides when a node votes by itself for the newest protocol version.
//
// A decision bars older releases at once, and stops older guardians. A node therefore waits until every node supports
// the version, every member's rollback window has ended, a quorum of each set of guardians has upgraded, and no member
// holds the upgrade. Members tell each other about all of this by gossip, because the previous release must be able to
// read the log meanwhile.
//
// A faulty member can delay the automatic vote, but cannot hasten it. Q operators overcome the delay by voting explicitly,
// or by evicting a member who claims an older release.
package upgrade

// Package cluster tests Coffer the way an operator runs it: as processes of the real binary on
// loopback, with real chain nodes, signals and crashes. It contains only tests. Those that
// start a network need COFFER_LONG=1 (see docs/contribute/testing.md).
package cluster

// Package cluster tests Coffer the way an operator runs it: as processes of the real binary on
// loopback, with real chain nodes, signals and crashes. It contains only tests. The long-running
// ones need the flag -committee (see docs/testing.md).
package cluster

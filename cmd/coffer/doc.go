// Command coffer contains all of Coffer in one binary: the node, the local test
// network, and a client for any node's API. docs/reference/cli.md is its reference.
//
// Its exit codes are stable. With --json, the last line of standard output is one
// JSON document. Without it, every request is shown before it is signed. The
// commands handle flags and output, and leave decisions to the packages they call.
//
// The exit codes are 0 for success, 1 for a rejected request or another failure,
// 2 for incorrect usage, 3 for a wrong passphrase, 4 for a submitted request whose
// outcome is not known yet, and 130 for an interruption.
//
// This package only assembles the commands. Each group of coffer help is a package
// in internal: lending, liquidation, queries, operation, insurance and testtools.
// They share the packages cli, view and session. Tests that run whole commands are here.
package main

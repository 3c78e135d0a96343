// Package compat has only tests. They check that a program which follows the user documentation of the last release
// keeps working, by comparing the working tree with that release in the git history.
//
// Each break is reported under a name. An intended break passes if the table under "Breaking changes" in the notes of the
// open release has exactly that name in its first column. The table in breaks_test.go shows the names of every kind.
//
// Commands, node.toml, metrics and the public API are compared through their generated references, which the tests of
// cmd/coffer, node/config, node and node/api keep current. Everything else is read from the source code.
package compat

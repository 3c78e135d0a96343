// Package coffer embeds the module's go.mod and go.sum. The testnet uses them to build its Ethereum
// node with the tested dependency versions on a machine that has no checkout.
//
// The package's tests enforce the import rules that docs/contribute/architecture.md describes.
package coffer

import _ "embed"

// Mod is the module's go.mod.
//
//go:embed go.mod
var Mod string

// Sum is the module's go.sum.
//
//go:embed go.sum
var Sum string

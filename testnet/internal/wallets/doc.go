// Package wallets tests Coffer with real wallets, whose keys it never sees. It contains only tests, which
// ".ci/full wallets" runs. docs/use/wallets.md describes them.
package wallets

// Package sdk embeds llms.txt, a one-page guide to the API, so that nodes serve the same text that
// ships with the SDK. The rest of this directory is the TypeScript SDK.
package sdk

import _ "embed"

// LLMs is a one-page guide to a cluster's API for code-generating tools.
//
//go:embed llms.txt
var LLMs string

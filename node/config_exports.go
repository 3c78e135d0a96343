package node

import "github.com/coffer-network/coffer/node/internal/policy"

// Limit is the most that a node signs of an asset.
type Limit = policy.Limit

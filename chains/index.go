package chains

import "encoding"

// BlockIndex is an adapter's index of the addresses in recent blocks. It lets a follower search for a new account's
// deposits without downloading those blocks again. Losing it costs downloads, but never a deposit.
type BlockIndex interface {
	encoding.BinaryMarshaler
	encoding.BinaryUnmarshaler
}

// Indexer is a Chain whose index its caller can save, and restore before the first call of Watch.
type Indexer interface {
	// BlockIndex returns nil if the adapter has no index.
	BlockIndex() BlockIndex
}

// IndexOf returns the index of an adapter, or nil if it has none.
func IndexOf(c Chain) BlockIndex {
	if x, ok := c.(Indexer); ok {
		return x.BlockIndex()
	}
	return nil
}

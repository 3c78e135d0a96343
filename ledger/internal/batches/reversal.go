package batches

// Reversal records that the anchor of a batch is a deposit whose block left the best chain. It is
// replaced, never written to.
type Reversal struct {
	Block    string `cbor:"1,keyasint,omitempty"` // hash of that block; empty if it left before protocol version 4
	Conflict string `cbor:"2,keyasint,omitempty"` // ID of the final transaction that makes the deposit impossible
	Height   uint64 `cbor:"3,keyasint,omitempty"` // of that block
}

// Conflict returns the ID of the attested transaction that makes the anchor impossible, or "".
func (b Batch) Conflict() string {
	if b.Reversal == nil {
		return ""
	}
	return b.Reversal.Conflict
}

// ReversedBlock returns the hash of the block with which the anchor left the chain, or "".
func (b Batch) ReversedBlock() string {
	if b.Reversal == nil {
		return ""
	}
	return b.Reversal.Block
}

// ReversedHeight returns the height of that block.
func (b Batch) ReversedHeight() uint64 {
	if b.Reversal == nil {
		return b.HeldAt
	}
	return b.Reversal.Height
}

package chains

import "errors"

var (
	// ErrStale in Observations.Stuck means that the endpoint's finalized block, or its best block on Bitcoin, is too old.
	ErrStale = errors.New("the chain node or the chain has stopped confirming blocks")
	// ErrNoState in Observations.Stuck means that the endpoint refuses to report balances at the finalized block.
	ErrNoState = errors.New("the chain node lacks the state of the finalized block")
	// ErrBlockFormat accompanies ErrEndpoint if a hard fork could explain why a block cannot be verified.
	ErrBlockFormat = errors.New("a block cannot be verified: if the network has had a hard fork, upgrade Coffer")
	// ErrUndecodable means that a follower cannot pass over a transaction that it does not understand.
	ErrUndecodable = errors.New("a transaction that may concern the cluster cannot be decoded: upgrade Coffer")
)

// MarkBlind records why the view may lack new deposits, and does nothing if cause is nil. It removes the fee report,
// because the ledger takes fee reports as proof that a chain is observed, and protects borrowers once they stop.
func (o *Observations) MarkBlind(cause error) {
	if cause != nil {
		o.Stuck, o.Fee = errors.Join(o.Stuck, cause), nil
	}
}

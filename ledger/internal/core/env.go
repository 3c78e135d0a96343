package core

// Env is the part of the ledger's state that every subject may read and none may change.
type Env struct {
	Version uint64 // the protocol version
	Height  uint64 // the number of log entries before the current one
	Millis  uint64 // ledger time, in Unix milliseconds
	Cluster *Hash
	Genesis *Genesis
	Params  *Params
	*Listing
}

// ClusterName is the name by which requests refer to this cluster.
func (e *Env) ClusterName() string { return e.Genesis.Name + "/" + e.Cluster.String()[:32] }

// Time is ledger time in whole seconds, rounded down.
func (e *Env) Time() uint64 { return e.Millis / 1000 }

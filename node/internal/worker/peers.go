package worker

import (
	"context"

	"github.com/coffer-network/coffer/node/p2p"
)

// Kinds of requests between members (p2p.Request).
const (
	RequestSubmit    byte = 1 // a command for the leader
	RequestSignature byte = 2 // a finished signature
	RequestCase      byte = 3 // evidence against a member
	RequestSeats     byte = 4 // the current members
	RequestStop      byte = 5 // whether the sender may stop

	RequestSignatures byte = 6 // all signatures of one session
)

// Asker sends a request to another member and returns its response.
type Asker interface {
	Request(ctx context.Context, to p2p.ID, kind byte, body []byte) ([]byte, error)
}

// Gossiper sends a message to all peers. A peer keeps only the newest message of each kind.
type Gossiper interface {
	Broadcast(kind byte, body []byte) error
}

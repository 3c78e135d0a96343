package client

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
)

// GenesisFile is what a node that joins begins with.
type GenesisFile struct {
	Meta
	Genesis string     `json:"genesis" doc:"The genesis as canonical CBOR, in hex."`
	SHA256  string     `json:"sha256" doc:"The hash of the genesis, which identifies the cluster."`
	Peers   []Newcomer `json:"peers" doc:"The members of the current epoch with their peer addresses."`
}

// Genesis reads the cluster's genesis and today's members. The bytes are checked
// against hash, which the caller has from elsewhere; the peers are the node's word.
func (c *Client) Genesis(ctx context.Context, hash string) (cbor []byte, peers []Newcomer, err error) {
	g, err := get[GenesisFile](ctx, c, "/v1/genesis")
	if err != nil {
		return nil, nil, err
	}
	if cbor, err = hex.DecodeString(g.Genesis); err != nil {
		return nil, nil, fmt.Errorf("genesis of %s: %w", c.name, err)
	}
	if sum := sha256.Sum256(cbor); hex.EncodeToString(sum[:]) != hash {
		return nil, nil, fmt.Errorf("the genesis from %s has the hash %x instead of %s: the node belongs to another cluster or is dishonest", c.name, sum, hash)
	}
	return cbor, g.Peers, nil
}

// Leave has the node ask to give up its seat.
func (c *Control) Leave(ctx context.Context) (*Said, error) {
	return c.say(ctx, "/leave", struct{}{})
}

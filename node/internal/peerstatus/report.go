// Package peerstatus explains a node's connections to its operator, in the status, the log and the doctor. It relies
// on what peers claim, so nothing may be decided from its results.
package peerstatus

import (
	"fmt"
	"strings"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/api/client"
)

// Peer is another member, as one node sees it.
type Peer struct {
	ID        ledger.MemberID `json:"id"`
	Name      string          `json:"name"`
	Addr      string          `json:"addr"`
	Connected bool            `json:"connected"`
	Genesis   ledger.Hash     `json:"genesis"` // Zero if the peer has claimed none.
}

// Report is one node's view of the other members.
type Report struct {
	Running   bool        `json:"running"` // If it is false, the report was made from the node's files.
	Genesis   ledger.Hash `json:"genesis"`
	Preparing bool        `json:"preparing"` // The cluster has no keys yet.
	Peers     []Peer      `json:"peers"`
}

// Differs reports whether a peer claims a genesis other than own. A node in a drill or a recovery claims none.
func Differs(own, claimed ledger.Hash) bool { return claimed != ledger.Hash{} && claimed != own }

// Connection returns the value of client.Member.Connection for a peer.
func (r Report) Connection(p Peer) string {
	switch {
	case Differs(r.Genesis, p.Genesis):
		return client.ConnectionDifferentGenesis
	case !p.Connected:
		return client.ConnectionUnreachable
	case r.Preparing:
		return client.ConnectionPreparingKeys
	}
	return client.ConnectionConnected
}

// outvoted reports whether a majority of all members claim one genesis that this node does not have.
func (r Report) outvoted() bool {
	claims := map[ledger.Hash]int{}
	for _, p := range r.Peers {
		claims[p.Genesis]++
		if Differs(r.Genesis, p.Genesis) && 2*claims[p.Genesis] > len(r.Peers)+1 {
			return true
		}
	}
	return false
}

const genesisAdvice = `Compare the genesis with the other operators, and see "Check the peers" in docs/operate/node.md`

// Mismatch describes the peers that claim a different genesis. It is empty if there are none.
func (r Report) Mismatch() string {
	var claims []string
	for _, p := range r.Peers {
		if Differs(r.Genesis, p.Genesis) {
			claims = append(claims, fmt.Sprintf("%s reports %.16s", p.Name, p.Genesis))
		}
	}
	if len(claims) == 0 {
		return ""
	}
	subject := "different genesis: this node has"
	if r.outvoted() {
		subject = "this node has a different genesis than most members: it has"
	}
	return fmt.Sprintf("%s %.16s, but %s. %s", subject, r.Genesis, strings.Join(claims, ", "), genesisAdvice)
}

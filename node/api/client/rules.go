package client

import (
	"context"
	"time"
)

// Rules is one node's view of the protocol versions: the current one, the members that support newer ones, and the
// state of the vote on them.
type Rules struct {
	InForce  uint64      `json:"inForce"`
	Ready    uint64      `json:"ready" doc:"The newest protocol version that every node supports. 0 if a node is not connected."`
	Decided  *NewRules   `json:"decided,omitempty" doc:"A protocol version that has been approved but is not active yet."`
	Votes    []RulesVote `json:"votes" doc:"The votes that currently count, and this node's own vote."`
	Programs []Program   `json:"programs" doc:"The software that each node receiving the log runs."`
}

// NewRules is a protocol version that has been decided but is not in effect yet.
type NewRules struct {
	Version uint64    `json:"version"`
	Text    string    `json:"text" doc:"The reason that the voters gave."`
	From    time.Time `json:"from" doc:"The earliest ledger time of activation. Activation also waits for any epoch change in progress."`
}

// RulesVote is a member's vote for a new protocol version, or for cancelling the change.
type RulesVote struct {
	By     string `json:"by"`
	To     uint64 `json:"to"`
	Off    bool   `json:"off,omitempty"`
	Text   string `json:"text"`
	Counts bool   `json:"counts" doc:"False while the vote is waiting for every node to support the version."`
}

// Program is the release that a node reports.
type Program struct {
	Name    string `json:"name" doc:"The node's name."`
	Release string `json:"release,omitempty" doc:"The release that the node runs. Empty if the node is not connected."`
	Commit  string `json:"commit,omitempty"`
	Rules   uint64 `json:"rules" doc:"The newest protocol version that the node supports."`
}

// RulesWord is an operator's vote on a new protocol version.
type RulesWord struct {
	To   uint64 `json:"to" minimum:"1"`
	Yes  bool   `json:"yes" doc:"False withdraws a yes vote, or votes to cancel an upgrade that is not active yet."`
	Text string `json:"text,omitempty" maxLength:"280" doc:"The public reason for the vote. If it is empty, the reason of the earlier voters is used."`
}

// VoteRules has the node vote on a new protocol version, and returns the state of the vote.
func (c *Control) VoteRules(ctx context.Context, w RulesWord) (*Rules, error) {
	out := new(Rules)
	_, err := c.post(ctx, "/vote/rules", w, out)
	return out, err
}

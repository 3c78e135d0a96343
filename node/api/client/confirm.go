package client

import (
	"cmp"
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"time"

	"github.com/coffer-network/coffer/internal/bounded"
	"github.com/coffer-network/coffer/ledger"
)

// stragglerWait is how long the other nodes may take for a proof once one has sent a valid one.
const stragglerWait = time.Second

// ErrNodesDisagree means that too few nodes gave the same answer.
var ErrNodesDisagree = errors.New("the nodes give different answers")

// ConfirmWith names other operators' nodes, which the client also asks for the proofs of its payments.
// Call it before the first request.
func (c *Client) ConfirmWith(others ...*Client) { c.others = others }

func (c *Client) nodes() []*Client { return append([]*Client{c}, c.others...) }

type linearizable struct{}

// Confirmed returns the answer that read gives at f + 1 of the nodes, and at least at two, so that one of them is
// honest. Its reads are linearizable. f comes from the pinned genesis, or from the later epoch in the proof of account.
// If there are fewer nodes, all must agree, and verified is false. Without an agreement, the error is that of the first
// node that failed, or else ErrNodesDisagree.
func Confirmed[T comparable](ctx context.Context, nodes []*Client, account string, read func(context.Context, *Client) (T, error)) (value T, verified bool, err error) {
	if len(nodes) == 0 {
		return value, false, errors.New("no node was specified")
	}
	first, seen := nodes[0], map[string]bool{}
	nodes = slices.DeleteFunc(slices.Clone(nodes), func(n *Client) (twice bool) { // A node must not confirm itself.
		twice, seen[n.base] = seen[n.base], true
		return twice
	})
	if len(nodes) == 1 {
		value, err = read(ctx, first)
		return value, false, err
	}
	needed := max(faultyMembers(ctx, nodes, account), 1) + 1
	ctx, cancel := context.WithCancel(context.WithValue(ctx, linearizable{}, true))
	defer cancel()
	values, errs, ended := make([]T, len(nodes)), make([]error, len(nodes)), make(chan int, len(nodes))
	for i, node := range nodes {
		go func() {
			values[i], errs[i] = read(ctx, node)
			ended <- i
		}()
	}
	votes := map[T]int{}
	for range nodes {
		if i := <-ended; errs[i] == nil {
			if votes[values[i]]++; votes[values[i]] == min(needed, len(nodes)) {
				return values[i], len(nodes) >= needed, nil
			}
		}
	}
	return value, false, cmp.Or(append(errs, ErrNodesDisagree)...)
}

// faultyMembers returns f of the newest epoch that a node proves. If none proves any, all nodes must agree.
func faultyMembers(ctx context.Context, nodes []*Client, account string) int {
	if p := newestProof(ctx, nodes, account); p != nil {
		epochs := append([]ledger.Epoch{p.Genesis.Epoch}, p.Epochs...)
		return int(epochs[len(epochs)-1].F)
	}
	for _, node := range nodes {
		if g, err := node.genesis(ctx, nodes[0].Pin()); err == nil {
			return g.Epoch.F
		}
	}
	return len(nodes)
}

// certifiedRow returns the account under the newest root for which a node has a valid proof, or an empty account.
func (c *Client) certifiedRow(ctx context.Context, account string) ledger.Account {
	if p := newestProof(ctx, c.nodes(), account); p != nil {
		return p.row
	}
	return ledger.Account{}
}

type verifiedProof struct {
	ledger.AccountProof
	row ledger.Account
}

// newestProof asks all nodes for an account's proof, and checks them against the first node's pin.
func newestProof(ctx context.Context, nodes []*Client, account string) (newest *verifiedProof) {
	pin, err := nodes[0].pinOrFirstUse(ctx)
	if err != nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, readWait)
	defer cancel()
	proofs := make(chan *verifiedProof, len(nodes))
	for _, node := range nodes {
		go func() {
			p, _ := node.verifiedProof(ctx, pin, account) // A node without a valid proof has no say.
			proofs <- p
		}()
	}
	for range nodes {
		p := <-proofs
		if p != nil && newest == nil {
			defer time.AfterFunc(stragglerWait, cancel).Stop()
		}
		if p != nil && (newest == nil || p.Certificate.Approval.RootHeight > newest.Certificate.Approval.RootHeight) {
			newest = p
		}
	}
	return newest
}

// errInvalidProof names no cause, which could quote the node's text.
var errInvalidProof = errors.New("an invalid proof")

// verifiedProof reads an account's proof from this node. It does not wait for the client's last write, whose log
// index may be a lie.
func (c *Client) verifiedProof(ctx context.Context, pin *Pin, account string) (_ *verifiedProof, failure error) {
	defer bounded.Contain(&failure)
	var answer Proof
	if _, err := c.do(ctx, http.MethodGet, "/v1/accounts/"+url.PathEscape(account)+"/proof", nil, &answer); err != nil {
		return nil, err
	}
	var p verifiedProof
	var genesis ledger.Hash
	raw, err := hex.DecodeString(answer.Proof)
	if err == nil && ledger.Unmarshal(raw, &p.AccountProof) == nil && p.Account == account && fillHex(genesis[:], pin.Genesis) {
		if p.row, err = p.Row(genesis); err == nil {
			return &p, nil
		}
	}
	return nil, fmt.Errorf("node %s returned %w", c.name, errInvalidProof)
}

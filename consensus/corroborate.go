package consensus

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/hashicorp/raft"

	"github.com/coffer-network/coffer/ledger"
)

var errUncorroborated = errors.New("too few other members have a log that reaches the snapshot")

// question asks a member whether a position, and a configuration if one is given, agree with its own log.
type question struct {
	At            position `cbor:"1,keyasint"`
	Configuration []byte   `cbor:"2,keyasint,omitempty"` // in raft's encoding
}

// corroborate asks the members of the snapshot's epoch about its position and its configuration,
// which no head covers.
// Besides its sender, f of them must have a log that reaches it and does not contradict it. One of
// these is honest, and keeps the history even if the snapshot turns out to be false.
//
// A node that has nothing to lose does not ask: it may not be able to reach the members yet.
func (c *Consensus) corroborate(q question, e ledger.Epoch) error {
	if e.F == 0 || !e.Has(c.cfg.Self) || c.nothingToLose() {
		return nil
	}
	ctx, cancel := context.WithTimeout(c.ctx, transportTimeout)
	defer cancel()
	sender, _ := c.fence.installsFrom.Load().(ledger.MemberID)
	answers, asked := make(chan bool, e.N()), 0
	for _, m := range e.Members {
		if m.ID != c.cfg.Self && m.ID != sender && c.spawn(func() {
			index, err := c.askPosition(ctx, m.ID, ledger.Marshal(q))
			answers <- err == nil && index >= q.At.Index
		}) {
			asked++
		}
	}
	for agreed := 0; asked > 0; asked-- {
		if <-answers {
			if agreed++; agreed == e.F {
				return nil
			}
		}
	}
	return fmt.Errorf("%w at index %d", errUncorroborated, q.At.Index)
}

// answerPosition answers opPosition. Without a body it asks for the applied index. With one it
// asks for corroboration.
func (c *Consensus) answerPosition(body []byte) (index uint64, err error) {
	if len(body) == 0 {
		return c.now().index, nil
	}
	var q question
	if err := ledger.Unmarshal(body, &q); err != nil {
		return 0, fmt.Errorf("%w: %w", ErrRefused, err)
	}
	if c.unproven.Load() != 0 || c.locate(q.At) == offHistory || q.Configuration != nil && !c.knowsServers(q.Configuration, q.At.Index) {
		return 0, nil
	}
	return c.fence.lastIndex(), nil
}

// knowsServers reports whether every server of a configuration is in this node's own, now, at the
// index or in a kept snapshot, and has a vote only if it has one there. A leader with other servers
// could lack a majority, and its followers would refuse the configurations that remove them one at a time.
func (c *Consensus) knowsServers(encoded []byte, index uint64) bool {
	conf, err := decodeConfiguration(encoded)
	known := slices.Concat(c.raft.GetConfiguration().Configuration().Servers, c.serversAt(index))
	kept, _ := c.snaps.List() // it reads no file
	for _, meta := range kept {
		known = append(known, meta.Configuration.Servers...)
	}
	return err == nil && !slices.ContainsFunc(conf.Servers, func(s raft.Server) bool {
		return !slices.ContainsFunc(known, func(k raft.Server) bool {
			return k.ID == s.ID && (k.Suffrage == raft.Voter || s.Suffrage != raft.Voter)
		})
	})
}

// loggedConfigurations are the configuration entries of the committed log. The log is read once, as
// far as members have asked about it, so that their questions cannot occupy the disk.
type loggedConfigurations struct {
	mu      sync.Mutex
	scanned uint64
	entries []raft.Log
}

// serversAt returns the servers of the last configuration up to an index, if the log still holds it.
func (c *Consensus) serversAt(index uint64) []raft.Server {
	l := &c.configurations
	l.mu.Lock()
	defer l.mu.Unlock()
	if first, err := c.fence.logs.FirstIndex(); err == nil && first > l.scanned+1 {
		l.scanned, l.entries = first-1, nil // A compacted entry may have replaced those that are known.
	}
	for end := min(index, c.raft.CommitIndex()); l.scanned < end; l.scanned++ {
		var e raft.Log
		if c.fence.logs.GetLog(l.scanned+1, &e) != nil {
			return nil
		}
		if e.Type == raft.LogConfiguration {
			l.entries = append(l.entries, e)
		}
	}
	for _, e := range slices.Backward(l.entries) {
		if e.Index <= index {
			conf, _ := decodeConfiguration(e.Data) // The fence has decoded it before.
			return conf.Servers
		}
	}
	return nil
}

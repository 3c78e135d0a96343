package icpnode

import (
	"fmt"
	"math/big"
	"time"

	"github.com/coffer-network/coffer/chains/icp/wire"
)

// This file emulates what a client notices of the gateway and of the many replicas behind it. All of
// it depends only on the order of requests and on the node's clock, so tests are repeatable.

const (
	// Of every throttleEvery requests, the one with the number throttleAt is answered with HTTP 429.
	// A client waits a second after that, which the other members of a testnet make up for.
	throttleEvery, throttleAt = 500, 50

	// maxLag is how long the slowest replica may lack a block.
	maxLag = time.Second

	// cacheLife is how long a replica repeats a reply that contains a certificate (dfinity/ic,
	// rs/execution_environment/src/query_handler/query_cache.rs).
	cacheLife = time.Minute
	// cacheSize is the number of replies at which the cache is emptied.
	cacheSize = 1024
)

// throttles counts a request and reports whether it is rate limited.
func (n *Node) throttles() bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.served++
	return n.served%throttleEvery == throttleAt
}

// cached is a reply to a query, which stays valid until its ledger changes or cacheLife passes.
type cached struct {
	reply            []byte
	at               time.Time
	blocks, archived int
}

// replicaQuery answers a query for blocks or for the tip as one of the subnet's replicas would.
//
// After a client has first been shown a new block, the next such query reaches a replica that lacks
// it. That is the order which clients get wrong, and it never delays the first sight of a block.
func (n *Node) replicaQuery(b *book, r *request) ([]byte, error) {
	now, lags := n.now().Add(b.on.ahead), b.lagNext && b.shown == len(b.blocks)
	b.lagNext = false
	if lags && now.Sub(b.history[len(b.history)-1].at) < maxLag {
		return b.beforeLastBlock().query(n, r.method, r.arg, false)
	}
	b.noteShown()
	key := fmt.Sprintf("%x %x %s %x %t", r.sender, r.canister, r.method, r.arg, n.old)
	c, ok := n.cache[key]
	if ok && c.blocks == len(b.blocks) && c.archived == b.archived && now.Sub(c.at) <= cacheLife {
		return c.reply, nil
	}
	reply, err := b.query(n, r.method, r.arg, false)
	if err != nil {
		return nil, err
	}
	if len(n.cache) == cacheSize {
		clear(n.cache)
	}
	n.cache[key] = cached{reply: reply, at: now, blocks: len(b.blocks), archived: b.archived}
	return reply, nil
}

// readsBlocks reports whether a method returns blocks or a certified tip.
func readsBlocks(method string) bool {
	return method == "query_encoded_blocks" || method == "icrc3_get_blocks" || method == "icrc3_get_tip_certificate"
}

// noteShown records that a client has been shown the ledger's current state.
func (b *book) noteShown() {
	if b.shown < len(b.blocks) {
		b.shown, b.lagNext = len(b.blocks), true
	}
}

// stamp is the time and the hash of a block.
type stamp struct {
	at   time.Time
	hash []byte
}

// beforeLastBlock returns the blocks and the tip that the ledger had just before the time of its
// last block. The copy has no balances.
func (b *book) beforeLastBlock() *book {
	old := *b
	n := len(b.blocks)
	old.asOf = b.history[n-1].at.Add(-time.Nanosecond)
	for n > 0 && b.history[n-1].at.After(old.asOf) {
		n--
	}
	old.blocks, old.archived, old.tip, old.balances = b.blocks[:n], min(b.archived, n), nil, map[string]*big.Int{}
	if n > 0 {
		old.tip = b.history[n-1].hash
	}
	return &old
}

// dataCertificate is the certificate that the ledger's queries return.
func (b *book) dataCertificate(n *Node) []byte {
	state := dir{"canister": dir{string(b.id): dir{"certified_data": b.certified()}}}
	if !b.asOf.IsZero() {
		state["time"] = wire.AppendLEB(nil, uint64(b.asOf.UnixNano()))
	}
	return n.certificate(b.on, state)
}

package polling

import (
	"bytes"
	"cmp"
	"encoding/hex"
	"errors"
	"maps"
	"math"
	"slices"
	"sync"
	"time"

	"github.com/coffer-network/coffer/ledger"
)

const (
	// activeFor is how long a deposit is expected after an account was used or read. It allows for a
	// withdrawal from an exchange.
	activeFor = 30 * time.Minute
	// maxHints is how many accounts a node announces. Their 17 bytes each fit into one gossip frame.
	maxHints = 200
	// maxCallers bounds the API callers that are remembered. Each has a place among the hints.
	maxCallers = maxHints
	// An announcement is repeated after announceEvery, and the peers keep it for heardFor.
	announceEvery, heardFor = 10 * time.Second, 30 * time.Second
)

// Hints are the accounts at which this node or a peer expects a deposit. A deposit counts only when a
// quorum has seen it, so the nodes announce their hints to each other. Every caller and every peer has
// an equal share of the places. The zero value is ready for use, by several goroutines.
type Hints struct {
	mu      sync.Mutex
	callers map[string][]hint             // the newest first
	sighted map[string][]ledger.AccountID // by chain
	newest  time.Time                     // when the last hint of this node arose
	peers   map[ledger.MemberID]heard

	announced   []byte
	announcedAt time.Time
}

type hint struct {
	account ledger.AccountID
	at      time.Time
}

type heard struct {
	accounts []ledger.AccountID
	quick    bool
	at       time.Time
}

// announcement is the body of a gossip frame. It replaces the sender's previous one.
type announcement struct {
	Accounts [][16]byte `cbor:"1,keyasint"` // the most urgent first
	Quick    bool       `cbor:"2,keyasint"` // a hint arose within quickFor
}

// HandedOut records that the API has shown an account's deposit addresses to a caller.
func (h *Hints) HandedOut(now time.Time, caller string, account ledger.AccountID) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.callers == nil {
		h.callers = map[string][]hint{}
	}
	own := slices.DeleteFunc(h.callers[caller], func(x hint) bool { return x.account == account })
	h.callers[caller], h.newest = slices.Insert(own[:min(len(own), maxHints-1)], 0, hint{account, now}), now
	if len(h.callers) > maxCallers {
		delete(h.callers, slices.MaxFunc(slices.Collect(maps.Keys(h.callers)), h.newestFirst))
	}
}

func (h *Hints) newestFirst(a, b string) int {
	return cmp.Or(h.callers[b][0].at.Compare(h.callers[a][0].at), cmp.Compare(a, b))
}

// Sighted replaces the accounts at which this node sees a deposit that the ledger has not counted.
func (h *Hints) Sighted(now time.Time, chain string, accounts []ledger.AccountID) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.sighted == nil {
		h.sighted = map[string][]ledger.AccountID{}
	}
	accounts = interleave(maxHints, accounts)
	if slices.ContainsFunc(accounts, func(id ledger.AccountID) bool { return !slices.Contains(h.sighted[chain], id) }) {
		h.newest = now
	}
	h.sighted[chain] = accounts
}

// own returns this node's hints, the most urgent first. The caller holds the lock.
func (h *Hints) own(now time.Time) []ledger.AccountID {
	var sighted, read [][]ledger.AccountID
	for _, chain := range slices.Sorted(maps.Keys(h.sighted)) {
		sighted = append(sighted, h.sighted[chain])
	}
	for _, caller := range slices.SortedFunc(maps.Keys(h.callers), h.newestFirst) {
		var accounts []ledger.AccountID
		for _, x := range h.callers[caller] {
			if now.Sub(x.at) < activeFor {
				accounts = append(accounts, x.account)
			}
		}
		if read = append(read, accounts); len(accounts) == 0 {
			delete(h.callers, caller)
		}
	}
	return interleave(maxHints, interleave(maxHints, read...), interleave(maxHints, sighted...))
}

// Announcement returns the announcement to send to the peers now, or nil if they already have it.
func (h *Hints) Announcement(now time.Time) []byte {
	h.mu.Lock()
	defer h.mu.Unlock()
	a := announcement{Quick: now.Sub(h.newest) < quickFor}
	for _, id := range h.own(now) {
		if raw, err := hex.DecodeString(id); err == nil && len(raw) == 16 {
			a.Accounts = append(a.Accounts, [16]byte(raw))
		}
	}
	body := ledger.Marshal(a)
	if bytes.Equal(body, h.announced) && (len(a.Accounts) == 0 || now.Sub(h.announcedAt) < announceEvery) {
		return nil
	}
	h.announced, h.announcedAt = body, now
	return body
}

// Hear records a peer's announcement.
func (h *Hints) Hear(now time.Time, from ledger.MemberID, body []byte) error {
	var a announcement
	if err := ledger.Unmarshal(body, &a); err != nil {
		return err
	}
	if len(a.Accounts) > maxHints {
		return errors.New("the announcement names too many accounts")
	}
	x := heard{quick: a.Quick, at: now}
	for _, raw := range a.Accounts {
		x.accounts = append(x.accounts, hex.EncodeToString(raw[:]))
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.peers == nil {
		h.peers = map[ledger.MemberID]heard{}
	}
	h.peers[from] = x
	return nil
}

// accounts returns the hints of all nodes, the most urgent first, and whether any of them is fresh.
func (h *Hints) accounts(now time.Time) (accounts []ledger.AccountID, fresh bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	maps.DeleteFunc(h.peers, func(_ ledger.MemberID, x heard) bool { return now.Sub(x.at) >= heardFor })
	lists, fresh := [][]ledger.AccountID{h.own(now)}, now.Sub(h.newest) < quickFor
	for _, peer := range slices.SortedFunc(maps.Keys(h.peers), func(a, b ledger.MemberID) int { return bytes.Compare(a[:], b[:]) }) {
		lists, fresh = append(lists, h.peers[peer].accounts), fresh || h.peers[peer].quick
	}
	return interleave(math.MaxInt, lists...), fresh
}

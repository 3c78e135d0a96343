package solana

import (
	"context"
	"crypto/ed25519"
	"maps"
	"slices"
	"sync"

	"github.com/gagliardetto/solana-go"

	"github.com/coffer-network/coffer/chains"
)

// Anybody can compute the markers of a vault's next payments, and name dozens of them in one transaction. The cluster's
// own transactions can be told from those without a request, because the ID of each is the payer's signature of an
// attempt. That needs all attempts of the batch, and the ledger keeps only the newest, so the adapter remembers them.
// After a restart it may lack some, and then downloads every transaction of the marker.

// skippedSlots is how many more slots than blocks are assumed to have passed since a batch's first attempt, in addition
// to one for each block. Older transactions are not listed.
const skippedSlots = 300

// knownAttempts holds the attempts that recent views have shown. The zero value is ready to use.
type knownAttempts struct {
	mu       sync.Mutex
	byAnchor map[string]*batchAttempts
}

type batchAttempts struct {
	messages map[string]uint64 // the K of each
	first    uint64            // the lowest height that one of them names
	seen     uint64            // the height at which a view last had the anchor
}

// rememberAttempts records the attempts of a view, and forgets the anchors that have left it.
func (c *Chain) rememberAttempts(v chains.View, head spot) {
	k := &c.attempts
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.byAnchor == nil {
		k.byAnchor = map[string]*batchAttempts{}
	}
	for _, a := range v.Anchors {
		for _, t := range a.Attempts {
			u, err := c.build(t.Numbered)
			if err != nil {
				continue
			}
			b := k.byAnchor[a.Name]
			if b == nil {
				b = &batchAttempts{messages: map[string]uint64{}, first: t.Numbered.Height}
				k.byAnchor[a.Name] = b
			}
			b.messages[string(u.Bytes)], b.first, b.seen = t.K, min(b.first, t.Numbered.Height), head.Height
		}
	}
	maps.DeleteFunc(k.byAnchor, func(_ string, b *batchAttempts) bool { return b.seen+window < head.Height })
}

// upTo returns the messages of an anchor and the lowest height that they name, or false unless it has all up to the newest.
func (k *knownAttempts) upTo(anchor string, newest uint64) (messages []string, first uint64, complete bool) {
	k.mu.Lock()
	defer k.mu.Unlock()
	b := k.byAnchor[anchor]
	if b == nil {
		return nil, 0, false
	}
	known := slices.Collect(maps.Values(b.messages))
	for n := range newest + 1 {
		if !slices.Contains(known, n) {
			return nil, 0, false
		}
	}
	return slices.Collect(maps.Keys(b.messages)), b.first, true
}

// nextAttempts returns the next part of a marker's history. Where it can, it leaves out what the payer has not signed.
func (r *reading) nextAttempts(ctx context.Context, o *openNumber, payer, marker solana.PublicKey, limit int) (part, error) {
	n := &o.read
	messages, first, complete := r.c.attempts.upTo(o.Name, o.newest.K)
	if complete && !n.Unknown && !r.retired(payer.String()) {
		floor := r.head.Slot - min(2*(r.head.Height-min(first, r.head.Height))+skippedSlots, r.head.Slot)
		p, err := r.oldest(ctx, marker, max(n.Slot, floor), &n.Marks, limit, func(m mention) bool {
			signature, err := solana.SignatureFromBase58(m.ID)
			signs := func(message string) bool { return ed25519.Verify(payer[:], []byte(message), signature[:]) }
			return err == nil && slices.ContainsFunc(messages, signs)
		})
		paid := n.TxID != "" || slices.ContainsFunc(p.wanted, func(m mention) bool { return !m.failed() })
		switch {
		case err != nil || !p.all || paid == o.paid:
			if (p.skipped || !p.all) && n.Attempts == 0 {
				n.Attempts = o.newest.K + 1
			}
			return p, err
		case n.Attempts != 0 && !o.over:
			return p, nil // The history may only lag, and reading all of it again is expensive.
		case n.Attempts != 0: // The payment is none of the known attempts, as after a disaster recovery.
			*n = number{Anchor: n.Anchor, Stirred: n.Stirred, Unknown: true}
		}
	}
	return r.oldest(ctx, marker, n.Slot, &n.Marks, limit, func(mention) bool { return true })
}

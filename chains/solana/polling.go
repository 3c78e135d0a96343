package solana

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/gagliardetto/solana-go"

	"github.com/coffer-network/coffer/chains"
)

const (
	// stepBacklog is how many purses of the backlog a step queries. Each takes about three requests,
	// so they can use up stepBudget.
	stepBacklog = 48
	// maxBacklog pauses the rotation. It keeps the encoded part of the cursor near 200 KB.
	maxBacklog = 2_048
)

// looking lists the accounts whose state one step queries: markers, the vaults whose floats are reported, and
// then purses.
type looking struct {
	keys   []solana.PublicKey
	purses []polled
	next   uint64 // the number at which the rotation continues
	whole  bool   // the rotation ends with this step

	index map[solana.PublicKey]int // in purses, by key
}

// polled is a purse with the reasons for which it is queried.
type polled struct {
	purse
	debtor, rotated bool
}

func (l *looking) add(p polled) {
	if i, ok := l.index[p.key]; ok {
		was := &l.purses[i]
		was.debtor, was.rotated = was.debtor || p.debtor, was.rotated || p.rotated
		return
	}
	l.index[p.key] = len(l.purses)
	l.keys, l.purses = append(l.keys, p.key), append(l.purses, p)
}

func (c *Chain) pursesAt(address string) ([]purse, error) {
	owner, err := parseKey(address)
	if err != nil {
		return nil, fmt.Errorf("address %.50q: %w", address, err)
	}
	return c.purses(owner), nil
}

func (c *Chain) look(s *state, v chains.View) (*looking, error) {
	l := &looking{next: s.Next, index: map[solana.PublicKey]int{}}
	for _, a := range v.Anchors {
		_, marker, err := parseAnchor(a.Name)
		if err != nil {
			return nil, fmt.Errorf("batch %d: %w", a.Batch, err)
		}
		l.keys = append(l.keys, marker)
	}
	for _, a := range v.Floats {
		vault, err := parseKey(a)
		if err != nil {
			return nil, fmt.Errorf("vault %.50q: %w", a, err)
		}
		l.keys = append(l.keys, vault)
	}
	if f := v.Focus; f != nil {
		for i, a := range slices.Concat(f.Debtors, f.Expected, v.Vaults) {
			purses, err := c.pursesAt(a)
			if err != nil {
				return nil, err
			}
			for _, p := range purses {
				l.add(polled{purse: p, debtor: i < len(f.Debtors)})
			}
		}
	}
	c.lookAtBacklog(l, s)
	if v.Watched != nil && len(s.backlog()) < maxBacklog {
		if err := c.rotate(l, v, s.Rescan != nil); err != nil {
			return nil, err
		}
	}
	return l, nil
}

func (c *Chain) lookAtBacklog(l *looking, s *state) {
	due := s.due()
	for _, h := range due[:min(len(due), stepBacklog)] {
		purses, err := c.pursesAt(h.Owner)
		if i := slices.IndexFunc(purses, func(p purse) bool { return p.key == h.Key }); err == nil && i >= 0 {
			l.add(polled{purse: purses[i]})
		} else {
			h.Owner = "" // Its asset is not listed now. The rotation finds it again once it is.
		}
	}
}

// rotate continues the round through all watched addresses. It goes as far as the focus asks, and
// then fills the last request. Without a focus, and in a rescan, it takes stepAccounts accounts.
func (c *Chain) rotate(l *looking, v chains.View, rescan bool) error {
	all := v.Watched.Registered()
	if l.next >= all {
		l.next = 0
	}
	from, before := l.next, len(l.keys)
	for ; l.next < min(from+stepNumbers, all); l.next++ {
		a, ok := v.Watched.Number(l.next)
		if !ok {
			continue
		}
		purses, err := c.pursesAt(a)
		if err != nil {
			return err
		}
		enough := len(l.keys)-before >= stepAccounts
		if v.Focus != nil && !rescan {
			enough = l.next-from >= v.Focus.Rotation && requestsFor(len(l.keys)+len(purses)) > max(requestsFor(len(l.keys)), 1)
		}
		if enough {
			break
		}
		for _, p := range purses {
			l.add(polled{purse: p, rotated: true})
		}
	}
	l.whole = l.next >= all
	return nil
}

func requestsFor(accounts int) int { return (accounts + accountsAtOnce - 1) / accountsAtOnce }

// backlog returns the accounts whose history is still to be read.
func (s *state) backlog() (out []*held) {
	for i := range s.Held {
		if s.Held[i].waiting() {
			out = append(out, &s.Held[i])
		}
	}
	return out
}

// due returns the part of the backlog that waits for no retry, in the order in which it is read.
// Three queues take turns: debtors, other accounts, and histories that an earlier step left unfinished.
// Anyone can send transactions to any address, so no queue may wait until another is empty. Within a
// queue, the longest wait for another turn comes first, and then the largest gain, so dust is read last.
func (s *state) due() (due []*held) {
	all := slices.DeleteFunc(s.backlog(), func(h *held) bool { return h.Retry > s.head().Slot })
	slices.SortStableFunc(all, func(a, b *held) int { return cmp.Or(cmp.Compare(a.Turn, b.Turn), cmp.Compare(b.gain(), a.gain())) })
	var debtors, others, unfinished []*held
	for _, h := range all {
		switch {
		case h.Turn != 0:
			unfinished = append(unfinished, h)
		case h.Debtor:
			debtors = append(debtors, h)
		default:
			others = append(others, h)
		}
	}
	for rank := 0; len(due) < len(all); rank++ {
		for _, queue := range [][]*held{debtors, others, unfinished} {
			if rank < len(queue) {
				due = append(due, queue[rank])
			}
		}
	}
	return due
}

package ledger

import (
	"slices"
	"strings"

	"github.com/coffer-network/coffer/ledger/internal/accounts"
	"github.com/coffer-network/coffer/ledger/internal/proofs"
)

// suspense is all suspense in the order of the tree's leaves.
func (s *State) suspense() []proofs.Suspense {
	list := make([]proofs.Suspense, 0, s.Suspense.len())
	for key, e := range s.Suspense.all() {
		i := strings.LastIndexByte(key, '/')
		list = append(list, proofs.Suspense{Key: accounts.Key(key[:i]), Pool: key[i+1:], Amount: e.Amount})
	}
	slices.SortFunc(list, proofs.Suspense.Compare)
	return list
}

// commit computes the state root from the accounts, the pools and the hash of the rest of the state.
func (s *State) commit(rest Hash) *proofs.Commitment {
	tree, totals := s.Accounts.root(s.suspense()), s.liabilities()
	b, rows := s.Accounts.book, s.Accounts.book.rows
	b.rows = rows.Copy() // proofs keep the original, to which nobody writes any more
	return &proofs.Commitment{Root: proofs.RootHash(tree, totals, rest), Rows: rows, Tree: b.tree, Accounts: uint64(s.Accounts.n), Totals: totals, Rest: rest}
}

// keep remembers the result of commit for proofs, in place of the previous one.
func (t *Accounts) keep(r *proofs.Commitment) { t.book.rooted = r }

// under returns what was kept for a state root, or nil if that root is not the newest.
func (t *Accounts) under(root Hash) *proofs.Commitment {
	if t.book == nil || t.book.rooted == nil || t.book.rooted.Root != root {
		return nil
	}
	return t.book.rooted
}

// root is the accounts' part of S_i, with the suspense that is owed beside them.
func (t *Accounts) root(susp []proofs.Suspense) Hash {
	b := t.writable()
	if b.tree == nil || len(b.changed) >= proofs.Buckets { // then some may not be there
		b.tree = proofs.WholeTree(&b.rows, susp)
	} else if at := proofs.ChangedSuspense(b.changed, b.tree.Suspended, susp); len(at) > 0 {
		b.tree = proofs.NextTree(&b.rows, b.tree, at, susp)
	}
	b.changed = nil
	return proofs.AccountsHash(uint64(t.n), b.tree.Top[1])
}

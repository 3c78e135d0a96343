package lending

import (
	"fmt"
	"iter"
	"slices"
	"strings"

	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/accounts"
	"github.com/coffer-network/coffer/ledger/internal/core"
	"github.com/coffer-network/coffer/ledger/internal/proofs"
	"github.com/coffer-network/coffer/ledger/internal/storage"
)

// Accounts is the table of all accounts, with the methods of storage.Table. Accounts that a log
// entry touches stay unpacked until the next Fold. An entry thus decodes and encodes an account
// once, however often it writes it, and an entry that is rolled back builds no page.
//
// The table also keeps each pool's total shares, so that invariants I2 and I3 can be checked without a scan.
type Accounts struct {
	book *book // the state at the last Fold; nil if empty
	mine bool  // no copy shares book, so it may be written in place

	recent []change  // accounts touched since the last Fold, in order of first access
	held   []*shares // totals of all accounts, ascending by pool; elements are replaced, never modified
	own    bool      // no copy shares the arrays of recent and held
	busy   bool      // a log entry is being applied and there is no other reader, so Get may write to recent
	n      int

	roots *recentRoots // nil before the feature ExtraRoots

	Written *write // by the current log entry; nil between entries
}

// book holds the packed rows and the risk index (risk.go).
type book struct {
	rows  storage.Rows // marks and packed account, by accounts.Key
	risk  storage.Rows // all marks, by riskKey, with empty values
	fresh []string     // keys of the accounts that must be evaluated again
	unset bool         // all marks are invalid

	pools         []seen // the pool data that the marks assume; replaced, never modified
	unfinalCounts bool   // another assumption of the marks

	tree    *proofs.Tree       // the tree of the last root, or nil (proofs/tree.go)
	changed []uint16           // buckets that differ from tree
	rooted  *proofs.Commitment // what the last root was computed from, for proofs

	room []byte // buffer for packing, used by the book's owner
}

func (b *book) copy() *book {
	c := *b
	c.room = nil
	c.rows, c.risk = b.rows.Copy(), b.risk.Copy()
	c.fresh, c.changed = slices.Clip(b.fresh), slices.Clip(b.changed)
	return &c
}

// change is an unpacked account that differs from its row, or that a log entry has read and may write next.
type change struct {
	accounts.Account
	gone bool
	same bool // only read

	key       string              // accounts.Key of its ID
	row       string              // the stored row, or empty if there is none
	positions []accounts.Position // positions and unfinal are those of the stored row
	unfinal   []accounts.Unfinal
}

// shares holds the total supply and debt shares of all accounts in a pool.
type shares struct {
	pool         string
	supply, debt fixed.Wide
}

// maxRecent limits the unpacked accounts, which are searched linearly. Accounts that are only read
// are kept only while there are fewer than maxRead.
const (
	maxRecent = 64
	maxRead   = 8
)

// Share prepares the table to be copied, like storage.Table.Share. Copies share the book until one of them folds.
func (t *Accounts) Share() { t.mine, t.own = false, false }

// Begin prepares t for one log entry and returns its previous value, which later writes do not
// affect. The caller restores that value if the entry changes nothing, and otherwise calls End.
func (t *Accounts) Begin() (was Accounts) {
	was = *t
	t.Share()
	t.busy = true
	return was
}

// End gives t back the ownership of what it still shares with was, which must no longer be used.
func (t *Accounts) End(was *Accounts) {
	t.mine = t.mine || was.mine && t.book == was.book
	if t.busy = was.busy; !t.busy {
		t.Written = nil
	}
}

// Detach makes a copy that was taken while a log entry was being applied safe for concurrent readers.
func (t *Accounts) Detach() { t.busy = false }

func (t *Accounts) touched(id core.AccountID) int {
	for i := range t.recent {
		if t.recent[i].ID == id {
			return i
		}
	}
	return -1
}

func (t *Accounts) Get(id core.AccountID) (accounts.Account, bool) {
	if i := t.touched(id); i >= 0 {
		if t.recent[i].gone {
			return accounts.Account{}, false
		}
		return t.recent[i].Account, true
	}
	if t.book == nil {
		return accounts.Account{}, false
	}
	key := accounts.Key(id)
	row, ok := t.book.rows.Get(key)
	if !ok {
		return accounts.Account{}, false
	}
	a := storage.Must(accounts.Unpack(accounts.PackedOf(row)))
	a.ID = id
	if t.busy && len(t.recent) < maxRead {
		t.part()
		t.recent = append(t.recent, change{Account: a, same: true, key: key, row: row, positions: a.Positions, unfinal: a.Unfinal})
	}
	return a, true
}

// part copies the arrays that the table shares with its copies.
func (t *Accounts) part() {
	if !t.own {
		t.recent, t.held, t.own = slices.Clone(t.recent), slices.Clone(t.held), true
	}
}

// At returns the account, or the zero Account if it does not exist.
func (t *Accounts) At(id core.AccountID) accounts.Account { a, _ := t.Get(id); return a }

func (t *Accounts) Has(id core.AccountID) bool {
	if i := t.touched(id); i >= 0 || t.book == nil {
		return i >= 0 && !t.recent[i].gone
	}
	_, ok := t.book.rows.Get(accounts.Key(id))
	return ok
}

// Len returns the number of accounts.
func (t *Accounts) Len() int { return t.n }

func (t *Accounts) Put(id core.AccountID, a accounts.Account) {
	if a.ID != id {
		panic("accounts: an account under another id")
	}
	t.change(id, change{Account: a})
}

func (t *Accounts) Delete(id core.AccountID) {
	if t.Has(id) {
		t.change(id, change{Account: accounts.Account{ID: id}, gone: true})
	}
}

func (t *Accounts) change(id core.AccountID, c change) {
	if t.busy {
		t.Written = &write{Id: id, Before: t.Written}
	}
	i := t.touched(id)
	var old []accounts.Position
	was := false
	if i >= 0 {
		now := &t.recent[i]
		old, was = now.Positions, !now.gone
		c.key, c.row, c.positions, c.unfinal = now.key, now.row, now.positions, now.unfinal
	} else if c.key = accounts.Key(id); t.book != nil {
		if c.row, was = t.book.rows.Get(c.key); was {
			before := accounts.UnpackLending(accounts.PackedOf(c.row))
			c.positions, c.unfinal, old = before.Positions, before.Unfinal, before.Positions
		}
	}
	t.part()
	t.move(old, c.Positions)
	switch {
	case was && c.gone:
		t.n--
	case !was && !c.gone:
		t.n++
	}
	if i >= 0 {
		t.recent[i] = c
		return
	}
	if len(t.recent) == maxRecent {
		t.Fold()
	}
	t.recent = append(t.recent, c)
}

// move applies the difference between two lists of positions to the totals in held.
func (t *Accounts) move(old, now []accounts.Position) {
	for _, at := range now {
		was := accounts.Account{Positions: old}.Position(at.Pool)
		if was == at {
			continue
		}
		h := t.holding(at.Pool)
		h.supply = storage.Must(storage.Must(h.supply.Add(at.Supply.Wide())).Sub(was.Supply.Wide()))
		h.debt = storage.Must(storage.Must(h.debt.Add(at.Debt.Wide())).Sub(was.Debt.Wide()))
	}
	for _, was := range old {
		if has := slices.ContainsFunc(now, func(at accounts.Position) bool { return at.Pool == was.Pool }); has {
			continue
		}
		h := t.holding(was.Pool)
		h.supply = storage.Must(h.supply.Sub(was.Supply.Wide()))
		h.debt = storage.Must(h.debt.Sub(was.Debt.Wide()))
	}
}

// holding replaces a pool's entry in held with a writable copy, and returns it.
func (t *Accounts) holding(pool string) *shares {
	i, found := slices.BinarySearchFunc(t.held, pool, func(h *shares, p string) int { return strings.Compare(h.pool, p) })
	h := &shares{pool: pool}
	if found {
		*h, t.held[i] = *t.held[i], h
	} else {
		t.held = slices.Insert(t.held, i, h)
	}
	return h
}

// holds returns what all accounts together hold in a pool.
func (t *Accounts) holds(pool string) (supply, debt fixed.Wide) {
	for _, h := range t.held {
		if h.pool == pool {
			return h.supply, h.debt
		}
	}
	return supply, debt
}

// writable folds the table and returns a book that no copy shares.
func (t *Accounts) writable() *book {
	switch {
	case t.book == nil:
		t.book = &book{rows: storage.NewRows(), risk: storage.NewRows()}
	case !t.mine:
		t.book = t.book.copy()
	}
	t.mine = true
	t.Fold()
	return t.book
}

// Fold packs the touched accounts into the book. Every other write to the book folds first (see
// writable), so a row is unchanged since its account was first touched.
func (t *Accounts) Fold() {
	if len(t.recent) == 0 {
		return
	}
	recent := t.recent
	t.recent = nil
	if !slices.ContainsFunc(recent, func(c change) bool { return !c.same }) {
		return
	}
	b := t.writable()
	for i := range recent {
		c := &recent[i]
		if c.same {
			continue
		}
		if b.tree != nil && len(b.changed) < proofs.Buckets {
			b.changed = append(b.changed, proofs.BucketOf(c.key))
		}
		if c.gone {
			if c.row != "" {
				for _, m := range accounts.MarksOf(c.row) {
					b.risk.Delete(riskKey(m, c.key))
				}
				b.rows.Delete(c.key)
			}
			continue
		}
		head := accounts.UnmarkedHead
		if c.row != "" {
			head = accounts.MarksHead(c.row)
		}
		buf := append(b.room[:0], head...)
		if !accounts.Waits(head) && c.Indebted() && !(c.row != "" && improved(accounts.Account{Positions: c.positions, Unfinal: c.unfinal}, c.Account)) {
			buf[0] |= accounts.Unmarked
			b.fresh = append(b.fresh, c.key)
		}
		b.room = accounts.Pack(buf, c.Account)
		b.rows.Set(c.key, b.room)
	}
}

// Unmark invalidates all marks of the risk index, as is needed after a SupplyIndex has fallen.
func (t *Accounts) Unmark() { t.writable().unset = true }

// folded returns t, or a copy of it, with all changes packed into the book.
func (t *Accounts) folded() *Accounts {
	if len(t.recent) == 0 {
		return t
	}
	c := *t
	c.mine = false
	c.Fold()
	return &c
}

// All iterates over the accounts in ascending order of ID. The table must not change meanwhile.
func (t *Accounts) All() iter.Seq2[core.AccountID, accounts.Account] {
	return func(yield func(core.AccountID, accounts.Account) bool) {
		f := t.folded()
		if f.book == nil {
			return
		}
		for key, row := range f.book.rows.From("") {
			a := storage.Must(accounts.Unpack(accounts.PackedOf(row)))
			a.ID = accounts.IDOfKey(key)
			if !yield(a.ID, a) {
				return
			}
		}
	}
}

// From iterates in ascending order, beginning at the first ID that is not below id.
func (t *Accounts) From(id core.AccountID) iter.Seq2[core.AccountID, accounts.Account] {
	return func(yield func(core.AccountID, accounts.Account) bool) {
		f := t.folded()
		if f.book == nil {
			return
		}
		for key, row := range f.book.rows.From(accounts.Key(id)) {
			a := storage.Must(accounts.Unpack(accounts.PackedOf(row)))
			a.ID = accounts.IDOfKey(key)
			if !yield(a.ID, a) {
				return
			}
		}
	}
}

// Keys returns all ids, ascending.
func (t *Accounts) Keys() []core.AccountID {
	ids := make([]core.AccountID, 0, t.n)
	for id := range t.All() {
		ids = append(ids, id)
	}
	return ids
}

// PackedRows iterates over the accounts in their snapshot encoding.
func (t *Accounts) PackedRows() iter.Seq[storage.PackedRow] {
	return func(yield func(storage.PackedRow) bool) {
		f := t.folded()
		if f.book == nil {
			return
		}
		for key, row := range f.book.rows.From("") {
			if !yield(storage.PackedRow{Key: []byte(key), Packed: []byte(accounts.PackedOf(row))}) {
				return
			}
		}
	}
}

// MarshalCBOR writes the rows in ascending order, so equal tables are equal bytes.
func (t Accounts) MarshalCBOR() ([]byte, error) {
	list := make([]storage.PackedRow, 0, t.n)
	for r := range t.PackedRows() {
		list = append(list, r)
	}
	return storage.EncMode.Marshal(list)
}

// UnmarshalCBOR reads what MarshalCBOR wrote. It rejects accounts that are not canonical, unsorted or duplicated.
func (t *Accounts) UnmarshalCBOR(b []byte) error {
	var list []storage.PackedRow
	if err := storage.DecMode.Unmarshal(b, &list); err != nil {
		return err
	}
	l := NewAccountLoading(t)
	if err := l.Add(list); err != nil {
		return err
	}
	l.Done()
	return nil
}

// accountLoading fills a table with packed rows in ascending order.
type accountLoading struct {
	t    *Accounts
	rows *storage.Loader
	last string
}

func NewAccountLoading(t *Accounts) *accountLoading {
	*t = Accounts{own: true}
	return &accountLoading{t: t, rows: storage.NewLoader()}
}

func (l *accountLoading) Add(list []storage.PackedRow) error {
	for _, r := range list {
		key := string(r.Key)
		if !accounts.IsKey(key) || key <= l.last {
			return fmt.Errorf("account %x after %x: %w", key, l.last, accounts.ErrPacked)
		}
		a, err := accounts.Unpack(string(r.Packed))
		if err != nil {
			return fmt.Errorf("account %x: %w", key, err)
		}
		if l.t.n == core.MaxAccounts {
			return fmt.Errorf("more than %d accounts", core.MaxAccounts)
		}
		l.t.move(nil, a.Positions)
		l.t.n++
		l.rows.Add(key, accounts.UnmarkedHead+string(r.Packed))
		l.last = key
	}
	return nil
}

func (l *accountLoading) Done() {
	l.t.book, l.t.mine = &book{rows: l.rows.Done(), risk: storage.NewRows(), unset: true}, true
}

// write is one element of the list of accounts that the current log entry has written, newest
// first. Elements never change, so copies of a state share them.
type write struct {
	Id     core.AccountID
	Before *write
}

// WrittenSince lists the accounts that the current log entry has written since an earlier copy of
// the table, newest first. An account can occur more than once.
func (t *Accounts) WrittenSince(before *Accounts) iter.Seq[core.AccountID] {
	return func(yield func(core.AccountID) bool) {
		last := core.AccountID("")
		for w := t.Written; w != nil && w != before.Written; w = w.Before {
			if w.Id != last && !yield(w.Id) {
				return
			}
			last = w.Id
		}
	}
}

// suspense returns all suspended balances in the order of the tree's leaves.
func (s *State) suspense() []proofs.Suspense {
	list := make([]proofs.Suspense, 0, s.Suspense.Len())
	for key, e := range s.Suspense.All() {
		i := strings.LastIndexByte(key, '/')
		list = append(list, proofs.Suspense{Key: accounts.Key(key[:i]), Pool: key[i+1:], Amount: e.Amount})
	}
	slices.SortFunc(list, proofs.Suspense.Compare)
	return list
}

// Commit computes the state root from the accounts, the pools and the hash of the rest of the state.
func (s *State) Commit(rest core.Hash) *proofs.Commitment {
	tree, totals := s.Accounts.root(s.suspense()), s.Liabilities()
	b, rows := s.Accounts.book, s.Accounts.book.rows
	b.rows = rows.Copy() // proofs keep the original, to which nobody writes any more
	return &proofs.Commitment{Root: proofs.RootHash(tree, totals, rest), Rows: rows, Tree: b.tree, Accounts: uint64(s.Accounts.n), Totals: totals, Rest: rest}
}

// Keep stores the result of Commit for proofs, in place of the previous one.
func (t *Accounts) Keep(r *proofs.Commitment) { t.book.rooted = r }

// Under returns what was kept for a state root, or nil if that root is neither the newest nor a recent one.
func (t *Accounts) Under(root core.Hash) *proofs.Commitment {
	if t.book == nil || t.book.rooted == nil || t.book.rooted.Root != root {
		return t.roots.find(root)
	}
	return t.book.rooted
}

// root returns the accounts' part of the state root S_i, including their suspended balances.
func (t *Accounts) root(susp []proofs.Suspense) core.Hash {
	b := t.writable()
	if b.tree == nil || len(b.changed) >= proofs.Buckets { // A full list of changes may be incomplete.
		b.tree = proofs.WholeTree(&b.rows, susp)
	} else if at := proofs.ChangedSuspense(b.changed, b.tree.Suspended, susp); len(at) > 0 {
		b.tree = proofs.NextTree(&b.rows, b.tree, at, susp)
	}
	b.changed = nil
	return proofs.AccountsHash(uint64(t.n), b.tree.Top[1])
}

func (s *State) Liabilities() []proofs.Liability {
	var list []proofs.Liability
	for id, p := range s.Pools.All() {
		list = append(list, proofs.Liability{
			Pool: id, Decimals: p.Decimals, Shares: p.SupplyShares, Treasury: p.TreasuryShares, Index: p.SupplyIndex, Suspended: p.Suspended,
		})
	}
	return list
}

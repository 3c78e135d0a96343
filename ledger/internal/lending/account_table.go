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

// Accounts is the table of all accounts, with the methods of table. What a
// command touches stays unpacked beside the packed rows until a fold, so that a
// command decodes and encodes an account once, however often it writes it, and
// one that is taken back has built no page.
//
// It also knows what all accounts together hold in each pool, so that I2 and I3
// are checked after every command without walking anybody.
type Accounts struct {
	book *book // as of the last fold; nil: empty
	mine bool  // nobody else sees book: it may be written in place

	recent []change  // since the last fold, in order of the first touch
	held   []*shares // of all accounts, ascending by pool; replaced, never written to
	own    bool      // nobody else sees the arrays of recent and held
	busy   bool      // in the middle of a command: nobody else reads it, so that get may write to recent
	n      int

	Written *write // by the current command, for checkWritten; nil between commands
}

// book is what a fold leaves behind: rows, and where the finder looks (risk.go).
type book struct {
	rows  storage.Rows // by accountKey: marks and packed account (appendRow)
	risk  storage.Rows // all marks, by riskKey, with nothing behind them
	fresh []string     // keys of accounts that wait to be weighed
	unset bool         // no mark holds

	pools         []seen // what the marks rely on; replaced, never written to
	unfinalCounts bool   // likewise

	tree    *proofs.Tree       // of the last root; nil: none yet (proofs/tree.go)
	changed []uint16           // buckets that differ from tree
	rooted  *proofs.Commitment // what the last root was computed from, for proofs

	room []byte // for packing, of the one who may write to it
}

func (b *book) copy() *book {
	c := *b
	c.room = nil
	c.rows, c.risk = b.rows.Copy(), b.risk.Copy()
	c.fresh, c.changed = slices.Clip(b.fresh), slices.Clip(b.changed)
	return &c
}

// change is an account that differs from its row, or was read by a command that
// may write it next.
type change struct {
	accounts.Account
	gone bool
	same bool // only read

	key       string              // accountKey of its id
	row       string              // what it differs from; empty: there is none
	positions []accounts.Position // of row, as is unfinal
	unfinal   []accounts.Unfinal
}

// shares is what all accounts hold in a pool.
type shares struct {
	pool         string
	supply, debt fixed.Wide
}

// maxRecent is how many changes are kept unpacked: they are searched one by one.
// Beyond maxRead of them nothing is kept that is only read.
const (
	maxRecent = 64
	maxRead   = 8
)

// Share is table.share. Copies share the book until one of them folds.
func (t *Accounts) Share() { t.mine, t.own = false, false }

// Begin makes t the table of one command, which leaves alone what it was: that
// comes back if the command changes nothing, and end ends it otherwise.
func (t *Accounts) Begin() (was Accounts) {
	was = *t
	t.Share()
	t.busy = true
	return was
}

// End makes t the owner again of what it still shares with what it was, which
// nobody can see any more.
func (t *Accounts) End(was *Accounts) {
	t.mine = t.mine || was.mine && t.book == was.book
	if t.busy = was.busy; !t.busy {
		t.Written = nil
	}
}

// Detach makes a copy that was taken in the middle of a command safe for concurrent readers.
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

// part gives the table arrays of its own.
func (t *Accounts) part() {
	if !t.own {
		t.recent, t.held, t.own = slices.Clone(t.recent), slices.Clone(t.held), true
	}
}

// At returns the account, or one without any field.
func (t *Accounts) At(id core.AccountID) accounts.Account { a, _ := t.Get(id); return a }

func (t *Accounts) Has(id core.AccountID) bool {
	if i := t.touched(id); i >= 0 || t.book == nil {
		return i >= 0 && !t.recent[i].gone
	}
	_, ok := t.book.rows.Get(accounts.Key(id))
	return ok
}

// Len is for readers of a view.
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

// move books the difference of two lists of positions in held.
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

// holding is a new entry of held, in the place of the one before.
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

// writable is the book, with everything in it, for its owner to write to.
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

// Fold packs what was touched into the book. Nobody writes to the book while
// something is touched (writable), so a row is what it was at the first touch.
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

// Unmark says that no mark holds: a SupplyIndex fell.
func (t *Accounts) Unmark() { t.writable().unset = true }

// folded is t, or a copy of it, with nothing outside its book.
func (t *Accounts) folded() *Accounts {
	if len(t.recent) == 0 {
		return t
	}
	c := *t
	c.mine = false
	c.Fold()
	return &c
}

// All walks in ascending order of ids. The table must not change meanwhile.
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

// From walks in ascending order beginning at the first id ≥ the given one.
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

// PackedRows walks the accounts as they stand in a snapshot.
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

// UnmarshalCBOR reads what MarshalCBOR wrote and refuses accounts that are not
// packed in their one form, out of order or doubled.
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

// write is one element of the list of accounts that the current command has written,
// newest first. Elements never change, so copies of a state share them.
type write struct {
	Id     core.AccountID
	Before *write
}

// WrittenSince lists the accounts that the current command has written since an earlier copy of the
// table, newest first. An account can occur more than once.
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

// suspense is all suspense in the order of the tree's leaves.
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

// Keep remembers the result of commit for proofs, in place of the previous one.
func (t *Accounts) Keep(r *proofs.Commitment) { t.book.rooted = r }

// Under returns what was kept for a state root, or nil if that root is not the newest.
func (t *Accounts) Under(root core.Hash) *proofs.Commitment {
	if t.book == nil || t.book.rooted == nil || t.book.rooted.Root != root {
		return nil
	}
	return t.book.rooted
}

// root is the accounts' part of S_i, with the suspense that is owed beside them.
func (t *Accounts) root(susp []proofs.Suspense) core.Hash {
	b := t.writable()
	if b.tree == nil || len(b.changed) >= proofs.Buckets { // then some may not be there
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

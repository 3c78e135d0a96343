package history

import (
	"maps"
	"math/big"
	"slices"
	"strings"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
)

// Holding is an account's position in one asset. The fields are decimal numbers; empty means 0.
type Holding struct {
	SupplyShares string `cbor:"1,keyasint,omitempty"`
	DebtShares   string `cbor:"2,keyasint,omitempty"`
	Suspense     string `cbor:"3,keyasint,omitempty"` // base units

	Fixed FixedIndex `cbor:"4,keyasint,omitzero"` // zero unless the debt has a fixed rate
}

// FixedIndex is the borrow index of a loan at a fixed rate. A holding keeps the whole function, because the boundary
// of a period needs its value between two records, possibly after the ledger has forgotten the loan.
type FixedIndex struct {
	Since    uint64 `cbor:"1,keyasint"` // Bitcoin height
	Index    string `cbor:"2,keyasint"` // at that height, RAY
	PerBlock string `cbor:"3,keyasint"` // RAY
}

// HoldingChange is the change that one command made to a holding.
type HoldingChange struct {
	Account     ledger.AccountID `cbor:"1,keyasint"`
	Asset       string           `cbor:"2,keyasint"`
	Before      Holding          `cbor:"3,keyasint"`
	After       Holding          `cbor:"4,keyasint"`
	SupplyIndex string           `cbor:"5,keyasint"` // RAY, after the command
	BorrowIndex string           `cbor:"6,keyasint"`
	Price       string           `cbor:"7,keyasint,omitempty"` // lower price, USD · 10⁸ per whole token
	FixedHeight uint64           `cbor:"8,keyasint,omitempty"` // Bitcoin height up to which fixed-rate loans have accrued
}

func byHolding(account ledger.AccountID, asset string) Key { return Key("h/" + account + "/" + asset) }

// Recorder makes the records of consecutive commands, with the holdings that they changed.
//
// It compares with the state before the first command and with what it has recorded since.
// A view before every command would make the ledger copy each page of accounts that it writes.
type Recorder struct {
	base    *ledger.State
	millis  uint64
	version uint64
	changed map[ledger.AccountID]map[string]Holding
	bonds   map[ledger.AccountID]bool // every bond that has existed since base; nil if no command concerned one
}

// NewRecorder begins at a state that nobody writes to. Its memory grows with the accounts
// that change, so use one for each batch of commands.
func NewRecorder(base *ledger.State) *Recorder {
	return &Recorder{base: base, millis: base.Millis, version: base.Version, changed: map[ledger.AccountID]map[string]Holding{}}
}

// Record returns the record of the next command, which had the result r and left the state s.
func (w *Recorder) Record(s *ledger.State, r ledger.Result) Record {
	rec := Of(s, r)
	rec.Markets, w.millis = MarketsOf(s, w.millis), s.Millis
	for _, id := range w.concerned(s, rec) {
		before, known := w.changed[id]
		if !known {
			before = holdingsOf(w.base, id)
		}
		after := holdingsOf(s, id)
		rec.Tracked, w.changed[id] = true, after
		for asset, p := range s.Pools.All() {
			if before[asset] == after[asset] {
				continue
			}
			rec.Holdings = append(rec.Holdings, HoldingChange{
				Account: id, Asset: asset, Before: before[asset], After: after[asset],
				SupplyIndex: p.SupplyIndex.String(), BorrowIndex: p.BorrowIndex.String(), FixedHeight: p.Fixed.Height, Price: priceOf(s, asset),
			})
		}
	}
	w.version = s.Version
	return rec
}

// concerned are the accounts that a command may have changed, ascending: those that its events
// name, and the one whose request caused them. Events about a bond name its owner, not its account.
func (w *Recorder) concerned(s *ledger.State, rec Record) []ledger.AccountID {
	var ids []ledger.AccountID
	bonds := false
	for _, e := range rec.Entries {
		if e.Event.Account != "" && e.Event.Name != ledger.EventRefused {
			ids = append(ids, e.Event.Account)
			bonds = bonds || strings.HasPrefix(e.Event.Name, "bond-")
		}
	}
	if len(ids) > 0 && rec.Account != "" {
		ids = append(ids, rec.Account)
	}
	if w.version != s.Version { // An upgrade can convert the debt of escrow loans without an event.
		for e := range s.LentEscrows() {
			ids = append(ids, e.ID())
		}
	}
	if bonds {
		if w.bonds == nil {
			w.bonds = map[ledger.AccountID]bool{}
		}
		for _, state := range []*ledger.State{w.base, s} {
			for id := range state.Bonds.All() {
				w.bonds[id] = true
			}
		}
		ids = slices.AppendSeq(ids, maps.Keys(w.bonds))
	}
	slices.Sort(ids)
	return slices.Compact(ids)
}

// holdingsOf are an account's holdings by asset.
func holdingsOf(s *ledger.State, id ledger.AccountID) map[string]Holding {
	out := map[string]Holding{}
	text := func(n interface{ String() string }) string { return strings.TrimPrefix(n.String(), "0") }
	a, _ := s.Accounts.Get(id)
	loan, _ := s.Escrows.Get(id)
	for _, at := range a.Positions {
		h := Holding{SupplyShares: text(at.Supply), DebtShares: text(at.Debt)}
		if r := loan.Interest; !r.IsZero() && !at.Debt.IsZero() && at.Pool == loan.Contract.Terms.Asset {
			h.Fixed = FixedIndex{r.Since, r.Index.String(), r.PerBlock.String()}
		}
		if p, _ := s.Placements.Get(id); p.Phase == ledger.PlacementKept && at.Pool == address.ChainBTC {
			h.Fixed = FixedIndex{Index: ray.String(), PerBlock: "0"}
		}
		out[at.Pool] = h
	}
	for key, e := range s.Suspense.From(id + "/") {
		asset, own := strings.CutPrefix(key, id+"/")
		if !own {
			break
		}
		h := out[asset]
		h.Suspense = text(e.Amount)
		out[asset] = h
	}
	return out
}

func priceOf(s *ledger.State, asset string) string {
	if p, ok := s.Prices.Get(asset); ok && !p.Low.IsZero() {
		return p.Low.String()
	}
	return ""
}

// holding is the change of an account's holding in an asset, if the record has one.
func (r Record) holding(account ledger.AccountID, asset string) (HoldingChange, bool) {
	for _, h := range r.Holdings {
		if h.Account == account && h.Asset == asset {
			return h, true
		}
	}
	return HoldingChange{}, false
}

// Balance is one of the three balances that an account has in each asset.
type Balance int

// The balances. Debt is negative, so that together they are the account's net worth in the asset.
const (
	Supplied Balance = iota
	Debt
	Suspense
	balanceCount
)

// amounts are signed base units by Balance.
type amounts [balanceCount]big.Int

func (a *amounts) add(b Balance, n *big.Int) { a[b].Add(&a[b], n) }
func (a *amounts) sub(b Balance, n *big.Int) { a[b].Sub(&a[b], n) }

func (a *amounts) minus(other *amounts) *amounts {
	for b := range balanceCount {
		a.sub(b, &other[b])
	}
	return a
}

// tally are amounts by asset.
type tally map[string]*amounts

func (t tally) of(asset string) *amounts {
	if t[asset] == nil {
		t[asset] = new(amounts)
	}
	return t[asset]
}

var ray = new(big.Int).Exp(big.NewInt(10), big.NewInt(27), nil)

// value returns the value of a holding at the indices of c. As in the ledger, supply is rounded down and
// debt up.
func (c HoldingChange) value(h Holding) *amounts {
	v := new(amounts)
	v[Supplied].Div(v[Supplied].Mul(number(h.SupplyShares), number(c.SupplyIndex)), ray)
	v[Debt].Div(v[Debt].Mul(negated(number(h.DebtShares)), c.debtIndex(h)), ray)
	v[Suspense].Set(number(h.Suspense))
	return v
}

// debtIndex returns the value of one of a holding's debt shares, as ledger.State.DebtIndex did at the time of c.
func (c HoldingChange) debtIndex(h Holding) *big.Int {
	if h.Fixed == (FixedIndex{}) {
		return number(c.BorrowIndex)
	}
	n := new(big.Int).SetUint64(max(c.FixedHeight, h.Fixed.Since) - h.Fixed.Since)
	return n.Mul(n, number(h.Fixed.PerBlock)).Add(n, number(h.Fixed.Index))
}

// number reads a decimal number that the ledger wrote. Anything else is 0.
func number(text string) *big.Int {
	if n, ok := new(big.Int).SetString(text, 10); ok {
		return n
	}
	return new(big.Int)
}

func negated(n *big.Int) *big.Int { return new(big.Int).Neg(n) }

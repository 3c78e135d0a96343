package custody

import (
	"fmt"
	"strings"

	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/core"
	"github.com/coffer-network/coffer/ledger/internal/storage"
)

// Solvency is what is known of one asset's custody.
type Solvency struct {
	Open   *Check  `cbor:"1,keyasint"` // being attested; nil: nothing
	Newest Balance `cbor:"2,keyasint"` // last that counted; the zero value: none did
	Good   uint64  `cbor:"3,keyasint"` // when the newest good one was asked for, ledger time, ms; 0: none, or halted since
	Short  uint64  `cbor:"4,keyasint"` // since when it is short by what may be under way, ledger time, ms; 0: it is not
	Halt   string  `cbor:"5,keyasint"` // why nothing of the asset is planned or signed; empty: nothing halts it
	Last   string  `cbor:"6,keyasint"` // the last "address/asset" of Waiting that was looked at: the next ones follow

	// Unattributed is what balances found at the vaults beyond the books, base units:
	// strangers' coins, and what operators brought and no vote has booked. It is
	// reserve of nobody. On Ethereum, where amounts alone tell it, what was there once
	// must stay there (spec: lending I6); on Bitcoin coins have names, it is what the
	// newest balance found, and nothing rests on it.
	Unattributed fixed.Int `cbor:"7,keyasint"`
	AtGas        fixed.Int `cbor:"8,keyasint"` // of Unattributed what lies at the gas address (Ethereum), the rest at the hot one
}

// Check is a balance that members are asked for.
type Check struct {
	Asked  uint64        `cbor:"1,keyasint"` // ledger time, ms: its name
	Height uint64        `cbor:"2,keyasint"` // of the chain
	At     []string      `cbor:"3,keyasint"` // deposit addresses to be looked at besides the vaults, sorted (Ethereum)
	Owed   fixed.Int     `cbor:"4,keyasint"` // attested to wait at them at Height
	Late   fixed.Int     `cbor:"5,keyasint"` // arrived at or below Height and was counted since: on Ethereum a member may have looked before it knew, on Bitcoin none counts it
	Words  []BalanceWord `cbor:"6,keyasint"` // sorted by member
	Coins  uint64        `cbor:"7,keyasint"` // number of the last coin that had come from outside by then (Bitcoin)

	// Vault is a retired vault whose balance members report as BalanceFact.AtGas, in place of the gas vault's.
	Vault string `cbor:"200,keyasint,omitempty"`
}

// BalanceWord is what one member says. Its first word about a check stays.
type BalanceWord struct {
	Member  core.MemberID `cbor:"1,keyasint"`
	Block   string        `cbor:"2,keyasint"`
	Amount  fixed.Int     `cbor:"3,keyasint"`
	Waiting fixed.Int     `cbor:"4,keyasint"`

	Strangers fixed.Int `cbor:"5,keyasint"`
	AtGas     fixed.Int `cbor:"6,keyasint"`
}

// As reports whether a fact says the same.
func (w BalanceWord) As(f BalanceFact) bool {
	return w == f.By(w.Member)
}

// Balance is one that counted, with what it was compared with.
type Balance struct {
	Asked   uint64    `cbor:"1,keyasint"` // ledger time, ms
	Height  uint64    `cbor:"2,keyasint"`
	Block   string    `cbor:"3,keyasint"`
	Amount  fixed.Int `cbor:"4,keyasint"` // base units at addresses of ours
	Leaving fixed.Int `cbor:"5,keyasint"` // what transactions of ours took out of custody by then that the books still have
	Books   fixed.Int `cbor:"6,keyasint"` // what the books had at Height
	Unsure  fixed.Int `cbor:"7,keyasint"` // what may be missing or not, as facts about it are still under way
	Beyond  fixed.Int `cbor:"8,keyasint"` // of Amount what lies at deposit addresses and is not counted: it makes up for nothing
	Nobodys fixed.Int `cbor:"9,keyasint"` // what balances before it had found beyond the books
}

// Missing is how much is not there.
func (b Balance) Missing() fixed.Int {
	have := storage.Must(fixed.Add(storage.Must(fixed.Sub(b.Amount, core.Lesser(b.Beyond, b.Amount))), b.Leaving))
	want := storage.Must(fixed.Add(b.Books, b.Nobodys))
	return storage.Must(fixed.Sub(want, core.Lesser(have, want)))
}

// Move is what facts about blocks of one height did to the books of an asset.
type Move struct {
	In  fixed.Int `cbor:"1,keyasint"`
	Out fixed.Int `cbor:"2,keyasint"`

	Gone fixed.Int `cbor:"3,keyasint"` // coins that it took, whole (Bitcoin)
}

// BalanceFact says what addresses of ours held of an asset at a block. Asked and
// Height name the check; both 0 ask for one now.
type BalanceFact struct {
	Asset  string    `cbor:"1,keyasint"`
	Asked  uint64    `cbor:"2,keyasint"`
	Height uint64    `cbor:"3,keyasint"`
	Block  string    `cbor:"4,keyasint"`
	Amount fixed.Int `cbor:"5,keyasint"`

	// Waiting is what of Amount lay at the deposit addresses that were asked about.
	Waiting fixed.Int `cbor:"6,keyasint"`

	// Strangers is what lay at vaults beside Amount (Bitcoin): coins that the ledger
	// does not have and that no transaction of ours made.
	Strangers fixed.Int `cbor:"7,keyasint"`

	AtGas fixed.Int `cbor:"8,keyasint"` // of Amount what lay at the gas address (Ethereum)
}

func (f BalanceFact) By(m core.MemberID) BalanceWord {
	return BalanceWord{m, f.Block, f.Amount, f.Waiting, f.Strangers, f.AtGas}
}

// Parts: what a fact says of parts of its amount fits it and its chain.
func (f BalanceFact) Parts(chain string) bool {
	var c fixed.Calc
	apart := c.Add(f.Waiting, f.AtGas)
	if chain == core.Bitcoin {
		return c.Err() == nil && apart.IsZero()
	}
	return c.Err() == nil && !f.Amount.Less(apart) && f.Strangers.IsZero()
}

// AtHot is what of Unattributed lies at the hot address.
func (row Solvency) AtHot() fixed.Int { return storage.Must(fixed.Sub(row.Unattributed, row.AtGas)) }

func (s *State) NoteMove(asset string, height uint64, in, out fixed.Int) {
	key := MoveKey(asset, height)
	m := s.Moves.At(key)
	m.In, m.Out = storage.Must(fixed.Add(m.In, in)), storage.Must(fixed.Add(m.Out, out))
	s.Moves.Put(key, m)
	row := s.Solvency.At(asset)
	if row.Open != nil && height <= row.Open.Height && !in.IsZero() {
		n := *row.Open
		n.Late = storage.Must(fixed.Add(n.Late, in))
		row.Open = &n
		s.Solvency.Put(asset, row)
	}
}

func MoveKey(asset string, height uint64) string { return fmt.Sprintf("%s/%016d", asset, height) }

func SplitMove(key string) (asset string, height uint64) {
	asset, digits, _ := strings.Cut(key, "/")
	for _, d := range []byte(digits) {
		height = height*10 + uint64(d-'0')
	}
	return asset, height
}

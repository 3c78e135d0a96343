package custody

import (
	"fmt"
	"strings"

	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/core"
	"github.com/coffer-network/coffer/ledger/internal/storage"
)

// Solvency is the state of one asset's reconciliation.
type Solvency struct {
	Open   *Check  `cbor:"1,keyasint"` // the check that is being attested, or nil
	Newest Balance `cbor:"2,keyasint"` // the last balance that reached its quorum
	Good   uint64  `cbor:"3,keyasint"` // ledger time of the newest passed check, ms; 0 if none since the last halt
	Short  uint64  `cbor:"4,keyasint"` // ledger time since when funds in transit may explain a shortage, ms, or 0
	Halt   string  `cbor:"5,keyasint"` // why the asset's payouts are halted, or empty
	Last   string  `cbor:"6,keyasint"` // the "address/asset" of Waiting after which the next check continues

	// Unattributed is the amount that reconciliations have found at the vaults beyond the liabilities, in base
	// units: strangers' coins, and operators' coins that no vote has booked. It backs nothing. On Ethereum,
	// where only amounts can be compared, it must not decrease (spec: lending I6). On Bitcoin, where coins are
	// checked individually, it is the newest result and nothing depends on it.
	Unattributed fixed.Int `cbor:"7,keyasint"`
	AtGas        fixed.Int `cbor:"8,keyasint"` // the part of Unattributed at Ethereum's gas vault

	Inflow NetInflow `cbor:"9,keyasint,omitzero"`
}

// Check is a request to the members to attest a balance.
type Check struct {
	Asked  uint64    `cbor:"1,keyasint"` // ledger time, ms, which identifies the check
	Height uint64    `cbor:"2,keyasint"` // of the chain
	At     []string  `cbor:"3,keyasint"` // Ethereum deposit addresses to read besides the vaults, sorted
	Owed   fixed.Int `cbor:"4,keyasint"` // the attested deposits that wait there at Height
	// Late arrived at or below Height, but was booked after the check was opened. On Ethereum a
	// member may have read the balance before it knew of it, and on Bitcoin no member counts it.
	Late  fixed.Int     `cbor:"5,keyasint"`
	Words []BalanceWord `cbor:"6,keyasint"` // sorted by member
	Coins uint64        `cbor:"7,keyasint"` // number of the last external Bitcoin coin when the check was opened

	// Vault is a retired vault whose balance members report as BalanceFact.AtGas, in place of the gas vault's.
	Vault string `cbor:"200,keyasint,omitempty"`
}

// BalanceWord is one member's report for a check. Only its first report counts.
type BalanceWord struct {
	Member  core.MemberID `cbor:"1,keyasint"`
	Block   string        `cbor:"2,keyasint"`
	Amount  fixed.Int     `cbor:"3,keyasint"`
	Waiting fixed.Int     `cbor:"4,keyasint"`

	Strangers fixed.Int `cbor:"5,keyasint"`
	AtGas     fixed.Int `cbor:"6,keyasint"`

	Approximate bool `cbor:"7,keyasint,omitempty"`
}

// As reports whether a fact has the same content as the report.
func (w BalanceWord) As(f BalanceFact) bool {
	return w == f.By(w.Member)
}

// Balance is an attested balance, with the figures that it was compared with.
type Balance struct {
	Asked   uint64    `cbor:"1,keyasint"` // ledger time, ms
	Height  uint64    `cbor:"2,keyasint"`
	Block   string    `cbor:"3,keyasint"`
	Amount  fixed.Int `cbor:"4,keyasint"` // base units at the cluster's addresses
	Leaving fixed.Int `cbor:"5,keyasint"` // sent by then, but still among the liabilities
	Books   fixed.Int `cbor:"6,keyasint"` // the liabilities at Height
	Unsure  fixed.Int `cbor:"7,keyasint"` // may or may not be missing, because facts about it are pending
	Beyond  fixed.Int `cbor:"8,keyasint"` // unattested part of Amount at deposit addresses, which offsets no shortage
	Nobodys fixed.Int `cbor:"9,keyasint"` // the unattributed balance that earlier checks found
}

// Missing returns the shortage of custody against the liabilities and the unattributed balance.
func (b Balance) Missing() fixed.Int {
	have := storage.Must(fixed.Add(storage.Must(fixed.Sub(b.Amount, core.Lesser(b.Beyond, b.Amount))), b.Leaving))
	want := storage.Must(fixed.Add(b.Books, b.Nobodys))
	return storage.Must(fixed.Sub(want, core.Lesser(have, want)))
}

// Required returns the smallest Amount at which nothing would have been missing.
func (b Balance) Required() fixed.Int {
	want := storage.Must(fixed.Add(storage.Must(fixed.Add(b.Books, b.Nobodys)), core.Lesser(b.Beyond, b.Amount)))
	return storage.Must(fixed.Sub(want, core.Lesser(b.Leaving, want)))
}

// Move is the change of an asset's liabilities by the facts about one block height.
type Move struct {
	In  fixed.Int `cbor:"1,keyasint"`
	Out fixed.Int `cbor:"2,keyasint"`

	Gone fixed.Int `cbor:"3,keyasint"` // total of the Bitcoin coins that were spent there

	Inflow fixed.Int `cbor:"4,keyasint,omitzero"` // what will refill the outflow caps (NetInflow)
}

// BalanceFact attests what the cluster's addresses held of an asset at a block. Asked and Height
// identify the check. If both are 0, the fact requests a new check.
type BalanceFact struct {
	Asset  string    `cbor:"1,keyasint"`
	Asked  uint64    `cbor:"2,keyasint"`
	Height uint64    `cbor:"3,keyasint"`
	Block  string    `cbor:"4,keyasint"`
	Amount fixed.Int `cbor:"5,keyasint"`

	// Waiting is the part of Amount at the check's deposit addresses.
	Waiting fixed.Int `cbor:"6,keyasint"`

	// Strangers is the amount that the Bitcoin vaults held besides Amount: coins that the ledger does not
	// record and that none of the cluster's transactions created.
	Strangers fixed.Int `cbor:"7,keyasint"`

	AtGas fixed.Int `cbor:"8,keyasint"` // the part of Amount at Ethereum's gas vault

	// Approximate means that the amounts may include transfers of the seconds after the block, because strangers'
	// transactions kept the member from undoing them. Such a fact can show that custody suffices, but never a shortage.
	Approximate bool `cbor:"9,keyasint,omitempty"`
}

func (f BalanceFact) By(m core.MemberID) BalanceWord {
	return BalanceWord{m, f.Block, f.Amount, f.Waiting, f.Strangers, f.AtGas, f.Approximate}
}

// Parts reports whether the partial amounts of a fact are consistent with its Amount and its chain.
func (f BalanceFact) Parts(chain string) bool {
	var c fixed.Calc
	apart := c.Add(f.Waiting, f.AtGas)
	if core.IsUTXO(chain) {
		return c.Err() == nil && apart.IsZero()
	}
	return c.Err() == nil && !f.Amount.Less(apart) && f.Strangers.IsZero()
}

// AtHot returns the part of Unattributed that is at the hot vault.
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

package accounts

import (
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/core"
)

// Account is one user's account (spec: lending §3). It stores shares, from which balances are derived.
type Account struct {
	ID        core.AccountID `cbor:"1,keyasint"`
	Wallets   []string       `cbor:"2,keyasint"`  // CAIP-10 controllers
	Nonce     uint64         `cbor:"3,keyasint"`  // the nonce of its next request
	Results   []Stored       `cbor:"4,keyasint"`  // last 16, ascending by nonce
	Positions []Position     `cbor:"5,keyasint"`  // sorted by pool, none empty
	Opened    uint64         `cbor:"6,keyasint"`  // ledger time, ms
	Active    uint64         `cbor:"7,keyasint"`  // ledger time of its last activity, ms
	Outflows  uint64         `cbor:"8,keyasint"`  // number of open payouts
	Credited  bool           `cbor:"9,keyasint"`  // whether a deposit was ever credited
	Refused   []Refused      `cbor:"10,keyasint"` // destinations that reverted a payout
	Unfinal   []Unfinal      `cbor:"11,keyasint"` // supply that is not collateral yet, in order of arrival

	Held       []Held `cbor:"20,keyasint"` // what it held when a pool became impaired, sorted by pool
	Liquidated uint64 `cbor:"21,keyasint"` // ledger time when it last liquidated somebody, ms; 0 if never
}

// Stored is the stored result of one request.
type Stored struct {
	Nonce   uint64    `cbor:"1,keyasint"`
	Text    core.Hash `cbor:"2,keyasint"` // SHA-256: the request id
	Code    core.Code `cbor:"3,keyasint"`
	Height  uint64    `cbor:"4,keyasint"` // LogIndex that applied it
	Outflow uint64    `cbor:"5,keyasint"` // the payout that it created, or 0
}

// Position is an account's claims in one pool.
type Position struct {
	Pool   string    `cbor:"1,keyasint"`
	Supply fixed.Int `cbor:"2,keyasint"` // SupplyShares
	Debt   fixed.Int `cbor:"3,keyasint"` // DebtShares
}

// Refused is a destination to which an account's payouts are temporarily rejected.
type Refused struct {
	To     string `cbor:"1,keyasint"`
	Millis uint64 `cbor:"2,keyasint"` // ledger time when it reverted
}

// Unfinal is supply from a deposit that a reorganization could still reverse. It earns interest and
// may be withdrawn, but is not collateral (spec: lending §8.4).
type Unfinal struct {
	Pool   string    `cbor:"1,keyasint"`
	Shares fixed.Int `cbor:"2,keyasint"` // SupplyShares
	Chain  string    `cbor:"3,keyasint"`
	Height uint64    `cbor:"4,keyasint"` // of the inflow's block
}

// Held records an account's supply in a pool at the time when the pool became impaired.
type Held struct {
	Pool      string    `cbor:"1,keyasint"`
	Epoch     uint64    `cbor:"2,keyasint"` // identifies the impairment
	Shares    fixed.Int `cbor:"3,keyasint"` // SupplyShares
	Withdrawn fixed.Int `cbor:"4,keyasint"` // base units withdrawn since then, less refunds
}

func (a Account) WithHeld(list []Held) Account {
	if a.Held = list; len(list) == 0 {
		a.Held = nil
	}
	return a
}

// Indebted reports whether the account owes anything.
func (a Account) Indebted() bool {
	for _, p := range a.Positions {
		if !p.Debt.IsZero() {
			return true
		}
	}
	return false
}

// Position returns the account's position in a pool, which may be empty.
func (a Account) Position(pool string) Position {
	for _, p := range a.Positions {
		if p.Pool == pool {
			return p
		}
	}
	return Position{Pool: pool}
}

// WithPosition returns the account with one position replaced. The list is a
// new one, sorted and without empty entries, so that snapshots are canonical.
func (a Account) WithPosition(n Position) Account {
	room := len(a.Positions)
	if was := a.Position(n.Pool); was.Supply.IsZero() && was.Debt.IsZero() {
		room++
	}
	list := make([]Position, 0, room)
	placed := n.Supply.IsZero() && n.Debt.IsZero() // An empty position is left out.
	for _, p := range a.Positions {
		if !placed && p.Pool > n.Pool {
			list, placed = append(list, n), true
		}
		if p.Pool != n.Pool {
			list = append(list, p)
		}
	}
	if !placed {
		list = append(list, n)
	}
	if a.Positions = list; len(list) == 0 {
		a.Positions = nil
	}
	return a
}

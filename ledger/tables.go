package ledger

import (
	"iter"

	"github.com/coffer-network/coffer/ledger/internal/core"
	"github.com/coffer-network/coffer/ledger/internal/custody"
	"github.com/coffer-network/coffer/ledger/internal/lending"
	"github.com/coffer-network/coffer/ledger/internal/payouts"
	"github.com/coffer-network/coffer/ledger/internal/storage"
)

// The tables of a State wrap those of the packages below. The wrappers export only the methods that
// read, so that code outside this package cannot write to a state.

// The plain tables, such as seatByName, are in tables_generated.go. To add one, list it in the generator.
//
//go:generate go run ../internal/tablegen

// Accounts is the table of all accounts.
type Accounts struct{ rw lending.Accounts }

func (t *Accounts) Get(id AccountID) (Account, bool)                { return t.rw.Get(id) }
func (t *Accounts) All() iter.Seq2[AccountID, Account]              { return t.rw.All() }
func (t *Accounts) From(id AccountID) iter.Seq2[AccountID, Account] { return t.rw.From(id) }
func (t *Accounts) Len() int                                        { return t.rw.Len() }
func (t Accounts) MarshalCBOR() ([]byte, error)                     { return t.rw.MarshalCBOR() }
func (t *Accounts) UnmarshalCBOR(b []byte) error                    { return t.rw.UnmarshalCBOR(b) }

func (t *Accounts) get(id AccountID) (Account, bool) { return t.rw.Get(id) }
func (t *Accounts) at(id AccountID) Account          { return t.rw.At(id) }
func (t *Accounts) has(id AccountID) bool            { return t.rw.Has(id) }
func (t *Accounts) put(id AccountID, a Account)      { t.rw.Put(id, a) }

// Pools is the table of all pools.
type Pools struct{ rw lending.Pools }

func (t *Pools) Get(id string) (Pool, bool)   { return t.rw.Get(id) }
func (t *Pools) All() iter.Seq2[string, Pool] { return t.rw.All() }
func (t *Pools) Len() int                     { return t.rw.Len() }
func (t Pools) MarshalCBOR() ([]byte, error)  { return t.rw.MarshalCBOR() }
func (t *Pools) UnmarshalCBOR(b []byte) error { return t.rw.UnmarshalCBOR(b) }

func (t *Pools) get(id string) (Pool, bool) { return t.rw.Get(id) }
func (t *Pools) at(id string) Pool          { return t.rw.At(id) }
func (t *Pools) has(id string) bool         { return t.rw.Has(id) }
func (t *Pools) put(id string, p Pool)      { t.rw.Put(id, p) }

// Watches are the cluster's addresses, numbered in the order of their registration.
type Watches struct{ rw custody.Watches }

// Get returns the watch of a "chain/address".
func (t *Watches) Get(key string) (Watch, bool) { return t.rw.Get(key) }

// Number returns the "chain/address" with a number.
func (t *Watches) Number(n uint64) (string, bool) { return t.rw.Number(n) }

// NumberOn returns the address with a number, and whether it is on a chain.
func (t *Watches) NumberOn(chain string, n uint64) (string, bool) { return t.rw.NumberOn(chain, n) }

func (t *Watches) All() iter.Seq2[string, Watch] { return t.rw.All() }
func (t *Watches) Len() int                      { return t.rw.Len() }
func (t Watches) MarshalCBOR() ([]byte, error)   { return t.rw.MarshalCBOR() }
func (t *Watches) UnmarshalCBOR(b []byte) error  { return t.rw.UnmarshalCBOR(b) }

func (t *Watches) get(key string) (Watch, bool) { return t.rw.Get(key) }
func (t *Watches) at(key string) Watch          { return t.rw.At(key) }

// Inflows is the table of all attested deposits.
type Inflows struct{ rw custody.Inflows }

func (t *Inflows) Get(k string) (Inflow, bool)             { return t.rw.Get(k) }
func (t *Inflows) All() iter.Seq2[string, Inflow]          { return t.rw.All() }
func (t *Inflows) From(k string) iter.Seq2[string, Inflow] { return t.rw.From(k) }
func (t *Inflows) Len() int                                { return t.rw.Len() }
func (t Inflows) IsZero() bool                             { return t.rw.IsZero() }
func (t Inflows) MarshalCBOR() ([]byte, error)             { return t.rw.MarshalCBOR() }
func (t *Inflows) UnmarshalCBOR(b []byte) error            { return t.rw.UnmarshalCBOR(b) }

func (t *Inflows) get(k string) (Inflow, bool) { return t.rw.Get(k) }
func (t *Inflows) at(k string) Inflow          { return t.rw.At(k) }
func (t *Inflows) put(k string, v Inflow)      { t.rw.Put(k, v) }

// Senders is the table of the cluster's addresses that have sent or hold something.
type Senders struct{ rw custody.Senders }

func (t *Senders) Get(k string) (Sender, bool)             { return t.rw.Get(k) }
func (t *Senders) All() iter.Seq2[string, Sender]          { return t.rw.All() }
func (t *Senders) From(k string) iter.Seq2[string, Sender] { return t.rw.From(k) }
func (t *Senders) Len() int                                { return t.rw.Len() }
func (t Senders) IsZero() bool                             { return t.rw.IsZero() }
func (t Senders) MarshalCBOR() ([]byte, error)             { return t.rw.MarshalCBOR() }
func (t *Senders) UnmarshalCBOR(b []byte) error            { return t.rw.UnmarshalCBOR(b) }

func (t *Senders) at(k string) Sender     { return t.rw.At(k) }
func (t *Senders) put(k string, v Sender) { t.rw.Put(k, v) }

// Outflows is the table of all payouts.
type Outflows struct{ rw payouts.Outflows }

func (t *Outflows) Get(k uint64) (Outflow, bool)             { return t.rw.Get(k) }
func (t *Outflows) All() iter.Seq2[uint64, Outflow]          { return t.rw.All() }
func (t *Outflows) From(k uint64) iter.Seq2[uint64, Outflow] { return t.rw.From(k) }
func (t *Outflows) Len() int                                 { return t.rw.Len() }
func (t Outflows) IsZero() bool                              { return t.rw.IsZero() }
func (t Outflows) MarshalCBOR() ([]byte, error)              { return t.rw.MarshalCBOR() }
func (t *Outflows) UnmarshalCBOR(b []byte) error             { return t.rw.UnmarshalCBOR(b) }

func (t *Outflows) get(k uint64) (Outflow, bool) { return t.rw.Get(k) }
func (t *Outflows) at(k uint64) Outflow          { return t.rw.At(k) }

// coinTable is the table of the Bitcoin outputs in custody.
type coinTable struct{ rw custody.Coins }

func (t *coinTable) Get(k string) (Coin, bool)             { return t.rw.Get(k) }
func (t *coinTable) All() iter.Seq2[string, Coin]          { return t.rw.All() }
func (t *coinTable) From(k string) iter.Seq2[string, Coin] { return t.rw.From(k) }
func (t *coinTable) Len() int                              { return t.rw.Len() }
func (t coinTable) IsZero() bool                           { return t.rw.IsZero() }
func (t coinTable) MarshalCBOR() ([]byte, error)           { return t.rw.MarshalCBOR() }
func (t *coinTable) UnmarshalCBOR(b []byte) error          { return t.rw.UnmarshalCBOR(b) }

func (t *coinTable) get(k string) (Coin, bool) { return t.rw.Get(k) }
func (t *coinTable) at(k string) Coin          { return t.rw.At(k) }

// Tombstones is the set of the archived deposits and payouts that must not be counted again.
type Tombstones struct{ rw storage.Tombstones }

func (t *Tombstones) Len() int                     { return int(t.rw.Len()) }
func (t Tombstones) IsZero() bool                  { return t.rw.IsZero() }
func (t Tombstones) MarshalCBOR() ([]byte, error)  { return t.rw.MarshalCBOR() }
func (t *Tombstones) UnmarshalCBOR(b []byte) error { return t.rw.UnmarshalCBOR(b) }

// largeTables lists the plain tables that grow with the accounts or with recent work. From protocol
// version 4 on, the state root has their digests, and a snapshot has their rows, in this order.
func largeTables(s *State) []storage.Large {
	tables := []storage.Large{
		&s.Inflows.rw.Table, &s.Outflows.rw.Table, batchByNumberRows(&s.Batches), &s.Coins.rw.Table, &s.Senders.rw.Table,
		suspendedByNameRows(&s.Suspense), textsByNameRows(&s.Waiting), textByNameRows(&s.SweepsDue), textByNameRows(&s.Recent),
		numberByNameRows(&s.VaultCoins), numberByNumberRows(&s.Queue), numberByNumberRows(&s.FreeRefunds), drawByNameRows(&s.Draws),
		numberByNameRows(&s.Mapped), textByNumberRows(&s.MappedTo), textByNameRows(&s.Linked), payoutsByAccountRows(&s.Payouts),
		textByNameRows(&s.Idle), textByNameRows(&s.IdleLoans), loanByAccountRows(&s.Loans), numberByNameRows(&s.LoansReady),
		textByNameRows(&s.LoansDeferred), textByNameRows(&s.LoanReturns), dipByAccountRows(&s.Dips), delayByAccountRows(&s.Delays),
		numberByNameRows(&s.Pledges), amountByNameRows(&s.Ceilings), reinstatableByNameRows(&s.Reinstatable),
		recoveryByAccountRows(&s.Recoveries), reversalDebtByNameRows(&s.ReversalDebts), offerByNameRows(&s.Offers),
		escrowByAccountRows(&s.Escrows), escrowCoinByNameRows(&s.EscrowCoins), textByNameRows(&s.EscrowCoinsOf),
		textByNameRows(&s.EscrowLoans), textByNameRows(&s.EscrowLooks), textByNameRows(&s.EscrowWakes), textByNameRows(&s.IdleEscrows),
	}
	if s.Has(core.RevivedLoans) {
		tables = append(tables, prunedLoanByAccountRows(&s.PrunedLoans))
	}
	return tables
}

// bare returns a copy of the state without the rows that the root and a snapshot represent separately.
func bare(s *State) *State {
	rest := *s
	rest.Accounts, rest.Watched, rest.Tombstones = Accounts{}, Watches{s.Watched.rw.Bare()}, Tombstones{s.Tombstones.rw.Bare()}
	if s.Has(core.TableDigests) {
		for _, t := range largeTables(&rest) {
			t.Clear()
		}
	}
	return &rest
}

package polling

import (
	"cmp"
	"iter"
	"math"
	"slices"
	"time"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
)

// Ledger provides the ledger data that a schedule needs for one chain.
type Ledger interface {
	Accounts() int
	// Numbers is the number of watched addresses on all chains.
	Numbers() int
	// All walks the accounts in ascending order of their IDs.
	All() iter.Seq[Account]
	// Addresses returns an account's deposit addresses, and none for an unknown account.
	Addresses(id ledger.AccountID) []string
	Payments() Payments
}

// Account holds the facts that determine how often an account's addresses are queried.
type Account struct {
	ID       ledger.AccountID
	Indebted bool
	Awaited  bool          // it is a simple loan that waits for its collateral
	Quiet    time.Duration // since its last request or deposit
}

// Payments is the most urgent state of the chain's payouts and sweeps.
type Payments int

// The states, in ascending order of urgency.
const (
	NoPayments Payments = iota
	Queued              // one waits to be planned, which may take hours
	Settling            // one is in a block and is not settled yet, or the vault waits for its float
	Sending             // one is being estimated, signed or sent
)

// survey is the result of one walk through all accounts.
type survey struct {
	debtors []ledger.AccountID // sorted
	recent  []ledger.AccountID // awaited or recently used, sorted
	newest  []ledger.AccountID // the same, the most recently used first
	quiet   time.Duration      // since any account was used
}

func surveyOf(l Ledger) survey {
	s := survey{quiet: math.MaxInt64 / 2}
	var recent []Account
	for a := range l.All() {
		s.quiet = min(s.quiet, a.Quiet)
		if a.Indebted {
			s.debtors = append(s.debtors, a.ID)
		}
		if a.Awaited || a.Quiet < activeFor {
			recent, s.recent = append(recent, a), append(s.recent, a.ID)
		}
	}
	slices.SortStableFunc(recent, func(a, b Account) int { return cmp.Compare(a.Quiet, b.Quiet) })
	for _, a := range recent {
		s.newest = append(s.newest, a.ID)
	}
	return s
}

// ChainLedger implements Ledger for one chain. Set State before each use.
type ChainLedger struct {
	Chain string
	State *ledger.State

	addresses  map[ledger.AccountID][]string // deriving one takes a curve multiplication
	generation uint64                        // of the newest keys when addresses was filled
}

// Accounts implements Ledger.
func (l *ChainLedger) Accounts() int { return l.State.Accounts.Len() }

// Numbers implements Ledger.
func (l *ChainLedger) Numbers() int { return l.State.Watched.Len() }

// All implements Ledger.
func (l *ChainLedger) All() iter.Seq[Account] {
	return func(yield func(Account) bool) {
		v := l.State
		for id, a := range v.Accounts.All() {
			loan, isLoan := v.Loans.Get(id)
			if !yield(Account{
				ID: id, Indebted: a.Indebted(), Awaited: isLoan && loan.Phase == ledger.LoanWaiting && v.Millis <= loan.Until,
				Quiet: time.Duration(v.Millis-min(a.Active, v.Millis)) * time.Millisecond,
			}) {
				return
			}
		}
	}
}

// Addresses implements Ledger. It includes the addresses under retired keys, which a borrower may
// have saved for repayments.
func (l *ChainLedger) Addresses(id ledger.AccountID) []string {
	if generation := l.State.KeyGeneration(); generation != l.generation {
		l.addresses, l.generation = nil, generation
	}
	if known, ok := l.addresses[id]; ok {
		return known
	}
	if _, exists := l.State.Accounts.Get(id); !exists {
		return nil
	}
	var out []string
	complete := false
	for _, purpose := range []ledger.Purpose{ledger.PurposeSupply, ledger.PurposeRepay} {
		for _, w := range l.State.AllAddressesOf(id, l.Chain, purpose) {
			out, complete = append(out, w.Address), complete || !l.State.Retired(w.Key)
		}
	}
	if l.addresses == nil {
		l.addresses = map[ledger.AccountID][]string{}
	}
	if complete { // The accounts get their addresses some time after a chain is listed or the keys are rotated.
		l.addresses[id] = out
	}
	return out
}

// Payments implements Ledger.
func (l *ChainLedger) Payments() Payments {
	v, state := l.State, NoPayments
	for _, ask := range v.GasAsks() {
		if ask.Chain == l.Chain {
			return Sending
		}
	}
	if hot, ok := v.Vault(l.Chain, address.RoleHot); ok && address.FamilyOf(l.Chain).Float {
		if sender, _ := v.Senders.Get(hot.Address); !sender.Booked {
			state = Settling
		}
	}
	for id := range v.Live.All() {
		if b, _ := v.Batches.Get(id); b.Kind == ledger.BatchPay && b.Chain == l.Chain {
			if b.Spent == nil {
				return Sending
			}
			state = Settling
		}
	}
	for id := range v.Queue.All() {
		o, _ := v.Outflows.Get(id)
		if a, _ := v.Asset(o.Asset); a.Chain == l.Chain {
			return max(state, Queued)
		}
	}
	return state
}

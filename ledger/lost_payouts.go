package ledger

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/core"
	"github.com/coffer-network/coffer/ledger/internal/lending"
	"github.com/coffer-network/coffer/ledger/internal/payouts"
)

// A history that was lost in a disaster may have made payouts that the chosen history does not know.
// Members record them by vote, so that nobody is paid twice (spec: outflows §2.3):
//
//	the payout is QUEUED      ProposeLeaveHold without a batch, with the outcome paid
//	its request was lost      ProposeDebit
//
// Every such payout leads to a halt before the recovery ends, which only a vote lifts. Until then, and
// while a vote on a payout is under way, the ledger neither plans nor refunds it.

// Names of the votes that record a lost history's payouts.
const (
	ProposeDebit        = core.ProposeDebit
	EventPayoutRecorded = payouts.EventPayoutRecorded
	EventPayoutDebited  = payouts.EventPayoutDebited
)

// lostPayoutDays is how long after the end of a disaster recovery its payouts can be recorded. A debit
// takes two days with the default settings, which leaves operators four weeks to compare the chains.
const lostPayoutDays = 30

// LostHistory is the period in which members can record the payouts of a lost history.
type LostHistory struct {
	Epoch       uint64 `cbor:"1,keyasint"`           // that the disaster recovery put in force
	NextOutflow uint64 `cbor:"2,keyasint"`           // the lost history may have made any payout with a lower ID
	Ended       uint64 `cbor:"3,keyasint,omitempty"` // ledger time when the recovery ended, ms; 0 until then

	Loss       OpenLoss `cbor:"4,keyasint,omitzero"`
	UsedNonces bool     `cbor:"5,keyasint,omitempty"` // it has made a transaction on Ethereum, so a vault may hold less than its record says

	Losses core.ByChain[OpenLoss] `cbor:"6,keyasint,omitzero"` // Loss is Bitcoin's, and these are of the other UTXO chains
}

// followLostHistory begins the period with a disaster recovery, or when a cluster upgrades during one.
// It ends lostPayoutDays after the recovery, but not during a halt.
func (s *State) followLostHistory() {
	q, h := s.Quenched, s.LostHistory
	switch {
	case !s.Has(core.SinglePayment):
	case q != nil && (h == nil || h.Epoch != q.Epoch):
		s.changeLostHistory(func(h *LostHistory) { h.Epoch, h.NextOutflow, h.Ended = q.Epoch, s.NextOutflow, q.Over })
	case q != nil && h.Ended != q.Over:
		s.changeLostHistory(func(h *LostHistory) { h.Ended = q.Over })
	case q == nil && h != nil && !slices.ContainsFunc(s.Assets, s.hasOpenLoss) && s.Millis > h.Ended+lostPayoutDays*core.DayMillis:
		if !slices.ContainsFunc(s.Assets, func(a AssetParam) bool { return s.haltedFor(a.ID) }) {
			s.LostHistory = nil
		}
	}
}

// changeLostHistory replaces the record with a changed copy, or with a new one.
func (s *State) changeLostHistory(change func(*LostHistory)) {
	var h LostHistory
	if s.LostHistory != nil {
		h = *s.LostHistory
	}
	change(&h)
	s.LostHistory = &h
}

func (s *State) haltedFor(asset string) bool { return s.OutflowsHalt != "" || s.HaltOf(asset) != "" }

// mayBeLost reports whether a user's payout is queued and older than a recent disaster recovery.
func (s *State) mayBeLost(o Outflow) bool {
	return s.LostHistory != nil && o.ID < s.LostHistory.NextOutflow && o.State == Queued && o.Account != ""
}

// supported reports whether more than f members have voted for a ballot, so that it may hold up
// payouts. A single member must not be able to.
func (s *State) supported(b Ballot) bool {
	return b.Passed != 0 || b.First != 0 || len(b.Yes) > s.Epoch().F
}

// InDoubt reports whether a queued payout must be neither planned nor refunded, because members may
// yet record that a lost history has made it.
func (s *State) InDoubt(o Outflow) bool {
	if !s.mayBeLost(o) {
		return false
	}
	for _, b := range s.Ballots.All() {
		if b.Proposal.RecordsPayout() && b.Proposal.Act.Outflow == o.ID && s.supported(b) {
			return true
		}
	}
	return s.quenching() || s.haltedFor(o.Asset)
}

// AwaitsDebit reports whether the payouts of an account wait for a vote to debit it.
func (s *State) AwaitsDebit(id AccountID) bool {
	if s.LostHistory == nil {
		return false
	}
	for _, b := range s.Ballots.All() {
		if b.Proposal.Kind == ProposeDebit && b.Proposal.Act.Account == id && s.supported(b) {
			return true
		}
	}
	return false
}

// mayRecordLostPayouts returns why no payout of a lost history can be recorded now, or nil.
func (s *State) mayRecordLostPayouts() error {
	switch {
	case !s.Has(core.SinglePayment):
		return fmt.Errorf("recording a payout of a lost history requires protocol version %d, and this cluster runs version %d", core.SinglePayment.Since(), s.Version)
	case s.LostHistory == nil:
		return fmt.Errorf("a payout of a lost history can be recorded only during a disaster recovery and for %d days after it", lostPayoutDays)
	}
	return nil
}

// MayRecordPaid returns why a queued payout cannot be recorded as paid now, or nil if it can.
func (s *State) MayRecordPaid(a OutflowAct) error {
	if err := s.mayRecordLostPayouts(); err != nil {
		return err
	}
	o, ok := s.Outflows.get(a.Outflow)
	asset, _ := s.Asset(o.Asset)
	switch {
	case !ok || o.Account == "":
		return fmt.Errorf("no user has a payout with the ID %d", a.Outflow)
	case o.State == Hold:
		return fmt.Errorf("payout %d is on hold in batch %d, so the vote must name that batch", o.ID, o.Batch)
	case o.State != Queued:
		return fmt.Errorf("payout %d is %s, but only a QUEUED payout can be recorded as paid", o.ID, o.State)
	case !s.mayBeLost(o):
		return fmt.Errorf("payout %d was requested after the disaster recovery began, so the lost history cannot have made it", o.ID)
	case !IsUTXO(asset.Chain) && s.Debited.has(debitKey(o.Asset, a.TxID, o.Account)):
		return errors.New("the account has already been debited for this transaction")
	}
	return nil
}

// MayDebit returns why an account cannot be debited now for a payout whose request was lost, or nil if
// it can. A Bitcoin transaction can make several payouts to one account, so only on the other chains
// does a recorded payout rule out a debit for the same transaction.
func (s *State) MayDebit(a OutflowAct) error {
	if err := s.mayRecordLostPayouts(); err != nil {
		return err
	}
	pool, ok := s.Pools.get(a.Asset)
	key := debitKey(a.Asset, a.TxID, a.Account)
	switch {
	case !ok:
		return fmt.Errorf("there is no pool %q", a.Asset)
	case !s.Accounts.at(a.Account).Credited:
		return fmt.Errorf("account %s does not exist, or no deposit has been credited to it yet", a.Account)
	case s.Bonds.has(a.Account):
		return fmt.Errorf("account %s holds a bond, which makes no payouts", a.Account)
	case pool.Credited.Less(a.Amount):
		return errors.New("the amount is more than all deposits that the pool has received")
	case s.Debited.has(key), s.Tombstones.rw.Has(payoutTombstone(key)):
		return errors.New("the account has already been debited for this transaction")
	}
	if asset, _ := s.Asset(a.Asset); !IsUTXO(asset.Chain) {
		for _, o := range s.Outflows.All() {
			if o.State == Paid && o.Account == a.Account && debitKey(o.Asset, o.TxID, o.Account) == key {
				return fmt.Errorf("this transaction made payout %d, for which the account has already been debited", o.ID)
			}
		}
	}
	return nil
}

// debitKey is a key of State.Debited. It is the same for every spelling of a hexadecimal ID.
func debitKey(asset, txid string, account AccountID) string {
	return asset + "/" + strings.TrimPrefix(strings.ToLower(txid), "0x") + "/" + account
}

// debit carries out a ProposeDebit that is possible.
func (x *execution) debit(a OutflowAct) Code {
	x.s.Debited.put(debitKey(a.Asset, a.TxID, a.Account), x.s.Millis)
	for _, o := range x.s.openPayouts(a.Account) {
		if o.State == Queued && !x.s.InDoubt(o) { // It may have spent the same balance again.
			x.payouts().Refund(o, fixed.Int{}, true)
		}
	}
	if !x.affordsDebit(a) { // Otherwise the lost history may have completed its liquidations too, and a refund would pay twice.
		x.escrows().UndoLiquidationsBy(a.Account)
	}
	x.escrows().Reinstate(a.Account, a.Asset)
	return x.payouts().Debit(a)
}

// affordsDebit reports whether an account would be healthy after a debit.
func (x *execution) affordsDebit(a OutflowAct) bool {
	trial := x.trial()
	if trial.payouts().Debit(a) != OK {
		return false
	}
	after := trial.s.Accounts.at(a.Account)
	health, code := lendingOf(trial.s).WeighAccount(after, lending.AsClosed)
	return !after.Indebted() || code == OK && health.Healthy()
}

// WhyNotAct explains why a vote on the outcome of a payout is impossible. It returns nil if the vote is
// possible, or if the code of its rejection says enough.
func (s *State) WhyNotAct(p Proposal) error {
	switch {
	case !p.WellFormed():
	case p.Kind == ProposeDebit:
		return s.MayDebit(*p.Act)
	case p.RecordsPayout():
		return s.MayRecordPaid(*p.Act)
	case p.Kind == ProposeLeaveHold && s.OnHold.has(p.Act.Batch):
		return payoutsOf(s).Contradiction(s.Batches.at(p.Act.Batch), *p.Act)
	}
	return nil
}

func (h *payoutsHost) LostHistoryUsedNonces() bool {
	return h.LostHistory != nil && h.LostHistory.UsedNonces
}

func (h *payoutsHost) InDoubt(o Outflow) bool { return (*State)(h).InDoubt(o) }

func (h *payoutsHost) Revoked(o Outflow) bool {
	return (*State)(h).mayBeLost(o) && o.Kind == core.OutflowBorrow && h.Escrows.has(o.Account)
}

func (h *payoutsHost) AwaitsDebit(id AccountID) bool { return (*State)(h).AwaitsDebit(id) }

func (h *payoutsHost) MayRecordPaid(a OutflowAct) error { return (*State)(h).MayRecordPaid(a) }

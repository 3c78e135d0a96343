package ledger

import (
	"errors"
	"fmt"
	"slices"

	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/lending"
	"github.com/coffer-network/coffer/ledger/internal/payouts"
)

// Check verifies every invariant that the state can show by itself: the book of
// each pool, the outflows' and batches' states, and who holds which coin. It
// walks everything; production runs checkTouched after each command.
func (s *State) Check() error {
	if err := s.checkLending(); err != nil {
		return err
	}
	open := map[AccountID]uint64{}
	for id, o := range s.Outflows.All() {
		if o.ID != id || o.State < Queued || o.State > Hold {
			return fmt.Errorf("payout %d: state %d", id, o.State)
		}
		if (o.State == Queued) != s.Queue.has(id) {
			return fmt.Errorf("payout %d: %s, queued: %v", id, o.State, s.Queue.has(id))
		}
		if o.State != Paid && o.State != Refunded && o.Account != "" {
			open[o.Account]++
		}
		if o.Recorded && (o.State != Paid || o.Batch != 0) {
			return fmt.Errorf("payout %d: recorded as paid, but %s in batch %d", id, o.State, o.Batch)
		}
		if o.State != Queued && o.State != Refunded && !o.Recorded {
			b, ok := s.Batches.get(o.Batch)
			if !ok || !slices.Contains(b.Outflows, id) {
				return fmt.Errorf("payout %d: %s in batch %d, which does not pay it", id, o.State, o.Batch)
			}
		}
	}
	for id, a := range s.Accounts.All() {
		if a.Outflows != open[id] {
			return fmt.Errorf("account %s: %d open payouts, counted %d", id, a.Outflows, open[id])
		}
	}
	if err := s.checkIndexes(); err != nil {
		return err
	}
	if err := lendingOf(s).CheckRounds(); err != nil {
		return err
	}
	if err := s.checkWallets(); err != nil {
		return err
	}
	if err := s.checkLoans(); err != nil {
		return err
	}
	if err := s.checkIdle(); err != nil {
		return err
	}
	if err := errors.Join(s.checkConversion(), s.checkArchive()); err != nil {
		return err
	}
	if err := s.checkAdded(); err != nil {
		return err
	}
	if !payoutsOf(s).CheckVotes() {
		return fmt.Errorf("coins wanted by vote: %d, or one that is there", s.Wanted.len())
	}
	if err := payoutsOf(s).CheckCaps(); err != nil {
		return err
	}
	if err := s.checkSolvency(); err != nil {
		return err
	}
	if err := payoutsOf(s).CheckNative(); err != nil {
		return err
	}
	if err := payoutsOf(s).CheckDescendants(); err != nil {
		return err
	}
	if err := payoutsOf(s).CheckTiers(); err != nil {
		return err
	}
	if err := committeeOf(s).CheckBlamed(); err != nil {
		return err
	}
	if err := errors.Join(lendingOf(s).CheckBonds(), s.checkExternal(), s.checkProtection(), lendingOf(s).CheckOffers(), escrowsOf(s).Check(), s.checkPlacements()); err != nil {
		return err
	}
	if err := committeeOf(s).CheckCommittee(); err != nil {
		return fmt.Errorf("committee: %w", err)
	}
	anchors := map[string]uint64{}
	for id, b := range s.Batches.All() {
		if b.Done == s.Live.has(id) {
			return fmt.Errorf("batch %d: done %v, live %v", id, b.Done, s.Live.has(id))
		}
		if b.Kind != BatchPay {
			continue
		}
		if i := slices.IndexFunc(b.Outflows, func(o uint64) bool { return !s.Outflows.rw.Has(o) }); i >= 0 {
			return fmt.Errorf("batch %d: payout %d is missing", id, b.Outflows[i])
		}
		if other, ok := anchors[b.Anchor]; ok {
			return fmt.Errorf("batches %d and %d share the anchor %s", other, id, b.Anchor)
		}
		anchors[b.Anchor] = id
		if err := s.checkAttempts(b); err != nil {
			return fmt.Errorf("batch %d: %w", id, err)
		}
	}
	for id, o := range s.Outflows.All() {
		if k := s.Coins.at(o.Heir); o.Heir != "" && (o.State != Queued || k.State != CoinHeir || k.Heir != id) {
			return fmt.Errorf("payout %d: %s, its heir %s is of %d in state %d", id, o.State, o.Heir, k.Heir, k.State)
		}
	}
	for to, n := range s.Mapped.All() {
		if s.MappedTo.at(n) != to || s.Mapped.len() != s.MappedTo.len() || n == 0 || n > uint64(s.MappedTo.len()) {
			return fmt.Errorf("address %s has number %d, which is of %q", to, n, s.MappedTo.at(n))
		}
	}
	for p, c := range s.Coins.All() {
		if (c.State == CoinHeir) != (c.Heir != 0) || c.Heir != 0 && s.Outflows.at(c.Heir).Heir != p {
			return fmt.Errorf("coin %s: state %d, heir of payout %d", p, c.State, c.Heir)
		}
		if c.Number > s.CoinsIn {
			return fmt.Errorf("coin %s: number %d of %d that came in", p, c.Number, s.CoinsIn)
		}
		if (c.State == CoinFrozen) != (c.Batch != 0) {
			return fmt.Errorf("coin %s: state %d, batch %d", p, c.State, c.Batch)
		}
		if b, ok := s.Batches.get(c.Batch); c.Batch != 0 && (!ok || b.Done && !payoutsOf(s).Held(b)) {
			return fmt.Errorf("coin %s: frozen by batch %d, which is done", p, c.Batch)
		}
	}
	return nil
}

// checkAttempts: every transaction of a batch consumes its anchor, and inputs
// cover outputs and fee exactly.
func (s *State) checkAttempts(b Batch) error {
	for i, a := range b.Attempts {
		if i > 0 && (a.Body != b.Attempts[i-1].Body+1 || a.K <= b.Attempts[i-1].K || b.Attempts[i-1].Cancels() && !a.Cancels()) {
			return fmt.Errorf("attempt %d with transaction %d follows %d with %d", a.K, a.Body, b.Attempts[i-1].K, b.Attempts[i-1].Body)
		}
		switch {
		case a.Bitcoin != nil:
			if i > 0 && !a.Cancels() && s.Outflows.at(b.Outflows[0]).Kind != OutflowMove && !slices.Equal(a.Bitcoin.Payments(), b.Attempts[0].Bitcoin.Payments()) {
				return fmt.Errorf("attempt %d does not pay what the first did", a.K)
			}
			var in, out uint64
			anchored := false
			for _, i := range a.Bitcoin.Inputs {
				in += i.Sats
				anchored = anchored || i.Outpoint == b.Anchor
			}
			for _, o := range a.Bitcoin.Outputs {
				out += o.Sats
			}
			if !anchored || in != out+a.Bitcoin.Fee {
				return fmt.Errorf("attempt %d: anchored %v, in %d, out %d, fee %d", a.K, anchored, in, out, a.Bitcoin.Fee)
			}
		case a.Ethereum != nil:
			if first := b.Attempts[0].Ethereum; !a.Cancels() && (a.Ethereum.To != first.To || a.Ethereum.Value != first.Value || string(a.Ethereum.Data) != string(first.Data)) {
				return fmt.Errorf("attempt %d does not pay what the first did", a.K)
			}
			if a.Ethereum.Anchor(b.Chain) != b.Anchor {
				return fmt.Errorf("attempt %d does not consume %s", a.K, b.Anchor)
			}
		case a.Numbered != nil:
			if a.NumberedAnchor() != b.Anchor {
				return fmt.Errorf("attempt %d does not consume %s", a.K, b.Anchor)
			}
		default:
			return fmt.Errorf("attempt %d has no transaction", a.K)
		}
	}
	return nil
}

// checkWallets: every controller beside the first one is in the index, of one
// account only, and every payout list is as it is stored once.
func (s *State) checkWallets() error {
	linked := 0
	for id, a := range s.Accounts.All() {
		if err := s.checkLists(a); err != nil {
			return err
		}
		for _, w := range a.Wallets {
			listed := s.Linked.at(w) == id
			if listed == s.firstOf(id, w) {
				return fmt.Errorf("account %s: wallet %s in the index: %v", id, w, listed)
			}
			if listed {
				linked++
			}
		}
	}
	if linked != s.Linked.len() {
		return fmt.Errorf("%d wallets are linked, %d in the index", linked, s.Linked.len())
	}
	for id, p := range s.Payouts.All() {
		if !s.Accounts.has(id) || len(p.Payees) > payouts.MaxPayees || !p.Required && (p.Off != 0 || len(p.Payees) == 0) {
			return fmt.Errorf("account %s: payout list %+v", id, p)
		}
		for i := 1; i < len(p.Payees); i++ {
			if p.Payees[i-1].To >= p.Payees[i].To {
				return fmt.Errorf("account %s: the payout list is unsorted or has duplicates", id)
			}
		}
	}
	return nil
}

// checkLoans: every loan has its account, and those that hold coins and are not
// settled are looked at.
func (s *State) checkLoans() error {
	for id, l := range s.Loans.All() {
		if err := s.checkLoan(id, l); err != nil {
			return err
		}
	}
	for id := range s.LoansReady.All() {
		if !s.Loans.has(id) {
			return fmt.Errorf("account %s is scheduled for a loan check but has no loan", id)
		}
	}
	if err := errors.Join(s.checkReturnIndex(), s.checkPrunedLoans()); err != nil {
		return err
	}
	return s.checkDeferredLoans()
}

func (s *State) checkLoan(id AccountID, l Loan) error {
	a, ok := s.Accounts.get(id)
	if !ok || l.Phase < LoanWaiting || l.Phase > LoanReturned {
		return fmt.Errorf("loan %s: account %v, phase %d", id, ok, l.Phase)
	}
	until, ready := s.LoansReady.get(id)
	if ready && (!l.open() || !a.Credited || until != l.Until) || s.converted(id) && s.loanUnindexed(a, l) {
		return fmt.Errorf("loan %s: %s, credited %v, looked at %v until %d", id, l.Phase, a.Credited, ready, until)
	}
	if l.Due != 0 && (ready || !l.open() || !a.Credited || s.LoansDeferred.at(idleKey(l.Due, id)) != id) {
		return fmt.Errorf("loan %s: %s, credited %v, looked at %v, deferred until %d", id, l.Phase, a.Credited, ready, l.Due)
	}
	if (l.Phase == LoanGranted) != (l.Outflow != 0) {
		return fmt.Errorf("loan %s: %s with payout %d", id, l.Phase, l.Outflow)
	}
	return s.checkReturn(id, l)
}

// checkIndexes: what the tick walks names nothing that is not there.
func (s *State) checkIndexes() error {
	for id := range s.Queue.All() {
		if s.Outflows.at(id).State != Queued {
			return fmt.Errorf("queue: payout %d is %s", id, s.Outflows.at(id).State)
		}
	}
	if err := s.Watched.rw.Check(); err != nil {
		return err
	}
	for id := range s.Live.All() {
		if b, ok := s.Batches.get(id); !ok || b.Done {
			return fmt.Errorf("live: batch %d is not open", id)
		}
	}
	for key, ids := range s.Waiting.All() {
		for _, id := range ids {
			in, ok := s.Inflows.get(id)
			a, _ := s.Asset(in.Asset)
			credited := in.State == InflowCredited || in.State == InflowSuspense
			if !ok || in.Address+"/"+in.Asset != key || in.State != InflowWaiting && !(a.IsNative() && credited) {
				return fmt.Errorf("waiting at %s: deposit %s is in state %d", key, id, in.State)
			}
		}
		if len(ids) == 0 {
			return fmt.Errorf("waiting at %s: nothing", key)
		}
	}
	return nil
}

// checkTouched verifies what a command could have broken since before: I1, I2,
// I3, I5 and I7 of each pool that it touched, be it on one side only. It walks no
// accounts and no outflows: their tables know what they add up to. From rules version 3
// on it also verifies each account that the command wrote.
//
// The lists only grow: what is not in its place of before was touched, or
// something was put in before it, and is checked too.
func (s *State) checkTouched(before *State) error {
	var room [16]string
	moved := room[:0]
	moved = s.Outflows.rw.ReservedSince(&before.Outflows.rw, moved)
	if err := lendingOf(s).CheckChangedPools(&before.Pools.rw, &before.Accounts.rw, moved); err != nil {
		return err
	}
	return s.checkWritten(before)
}

func (s *State) checkLending() error { return lendingOf(s).CheckBalances(s.Outflows.All()) }

// reservedIn is the sum of the open payouts of a pool.
func (s *State) reservedIn(pool string) fixed.Wide { return s.Outflows.rw.Reserves(pool) }

// checkWritten runs checkAccount for the accounts written since before. From rules
// version 3 on it follows every command, so that a command cannot leave an account that
// Check would reject when the state is loaded.
func (s *State) checkWritten(before *State) error {
	if s.Version < 3 {
		return nil
	}
	for id := range s.Accounts.rw.WrittenSince(&before.Accounts.rw) {
		if err := s.checkAccount(id); err != nil {
			return err
		}
	}
	return nil
}

// checkAccount verifies the invariants of one account, which may have been deleted, and
// of its rows in other tables.
func (s *State) checkAccount(id AccountID) error {
	a, ok := s.Accounts.get(id)
	if !ok {
		if s.Bonds.has(id) || s.Loans.has(id) || s.Escrows.has(id) || s.Payouts.has(id) || s.Placements.has(id) {
			return fmt.Errorf("account %s was deleted without its bond, loan or payout list", id)
		}
		return nil
	}
	err := s.checkLists(a)
	if b, ok := s.Bonds.get(id); ok {
		err = errors.Join(err, lendingOf(s).CheckBond(id, b))
	}
	if l, ok := s.Loans.get(id); ok {
		err = errors.Join(err, s.checkLoan(id, l))
	}
	if s.Escrows.has(id) {
		err = errors.Join(err, escrowsOf(s).CheckEscrow(id))
	}
	if p, ok := s.Placements.get(id); ok {
		err = errors.Join(err, s.checkPlacement(id, p))
	}
	return errors.Join(err, s.checkIdleIndex(a))
}

// checkLists verifies the bounds that keep an account small enough for a snapshot frame.
// Positions and Held have one entry for each pool at most.
func (s *State) checkLists(a Account) error {
	if len(a.Wallets) > maxWallets {
		return fmt.Errorf("account %s: %d wallets", a.ID, len(a.Wallets))
	}
	if s.converted(a.ID) && (len(a.Refused) > payouts.MaxRefused || len(a.Results) > storedResults || len(a.Unfinal) > lending.MaxUnfinal+s.Pools.Len()) {
		return fmt.Errorf("account %s: %d refused destinations, %d stored results, %d deposits that are not final",
			a.ID, len(a.Refused), len(a.Results), len(a.Unfinal))
	}
	return nil
}

package ledger

import (
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/core"
	"github.com/coffer-network/coffer/ledger/internal/custody"
)

// reversed: the block of a counted deposit left the best chain, and the deposit
// with it. What it gave is taken back: from suspense, then from the account's
// supply; what is missing becomes debt of the account, which its gates weigh like
// any other. A chain that shows it again has it credited again, once.
//
// Why debt and not a negative balance: debt is priced, it counts against the health
// of the account, holds up its payouts, can be liquidated, and a loss comes out of it
// in the order in which every loss is borne.
func (x *execution) reversed(m MemberID, f ReversedFact) Code {
	s := x.s
	in, ok := s.Inflows.get(f.ID)
	if len(f.ID) > core.MaxTextInFacts || len(f.Block) > core.MaxTextInFacts {
		return Malformed
	}
	if key := custody.RecentKey(in.Chain, in.Height, f.ID); !ok || in.State == InflowUndone || s.Recent.at(key) != f.Block || f.Block == "" {
		return OK // not counted, or counted from another block by now
	}
	if !x.committee().CountFact(m, KindReversed, f, s.Epoch().Q()) {
		return OK
	}
	s.Recent.delete(custody.RecentKey(in.Chain, in.Height, f.ID))
	k, held := s.Coins.get(f.ID)
	if !held { // its spend is final, which rests on it
		x.halt(s.custody().Cause(CauseDepositUndone, f.ID))
		return OK
	}
	if b, ok := s.Batches.get(k.Batch); ok && b.Anchor == f.ID {
		x.hold(b, HeldUndone, in.Height, s.custody().Cause(CauseAnchorUndone, f.ID))
		return OK
	}
	defer x.moves(in.Chain, in.Height)()
	s.custody().CoinGone(k, in.Height)
	in.Millis = s.lending().UndoneMillis(in)
	if code := s.clawBack(in); code != OK {
		panic("claw back " + f.ID + ": " + string(code))
	}
	if s.Version >= 3 {
		s.lending().DropEmpty(in.Account)
	}
	in.State, in.Reason = InflowUndone, ""
	s.Inflows.put(f.ID, in)
	s.lending().RefreshRates()
	x.emit(Event{Name: "reversed", Account: in.Account, Asset: in.Asset, Amount: in.Amount.String(), Note: f.ID})
	return OK
}

// clawBack takes an amount from an account that it was credited with and never
// received.
func (s *State) clawBack(in Inflow) Code {
	s.lending().Sync()
	a, p, code := s.lending().Book(in.Account, in.Asset)
	if code != OK {
		return code
	}
	key := in.Account + "/" + in.Asset
	left := in.Amount
	var c fixed.Calc
	if in.State == InflowSuspense || s.Version >= 2 { // a repayment may have left a part there
		e := s.Suspense.at(key)
		part := core.Lesser(left, e.Amount)
		left, p.Suspended, p.Credited = c.Sub(left, part), c.Sub(p.Suspended, part), c.Sub(p.Credited, part)
		if e.Amount = c.Sub(e.Amount, part); e.Amount.IsZero() {
			s.Suspense.delete(key)
		} else {
			s.Suspense.put(key, e)
		}
	}
	at := a.Position(in.Asset)
	part := core.Lesser(left, c.MulDivFloor(at.Supply, p.SupplyIndex, fixed.Ray))
	burn := core.Lesser(at.Supply, c.MulDivCeil(part, fixed.Ray, p.SupplyIndex))
	at.Supply, p.SupplyShares = c.Sub(at.Supply, burn), c.Sub(p.SupplyShares, burn)
	owes := c.MulDivCeil(c.Sub(left, part), fixed.Ray, p.BorrowIndex)
	at.Debt, p.DebtShares = c.Add(at.Debt, owes), c.Add(p.DebtShares, owes)
	s.lending().NoteReversalDebt(&c, in.Account, in.Asset, c.Sub(left, part))
	p.Missing, p.Credited = c.Add(p.Missing, left), c.Sub(p.Credited, left)
	return s.lending().Store(&c, a, at, p)
}

// halt stops every signature until a vote lifts it.
func (x *execution) halt(why string) {
	x.s.OutflowsHalt = "HALT: " + why
	x.emit(Event{Name: "halt", Note: why})
}

// deepFork: a quorum's followers met a branch that leaves the best chain beyond
// finality. Whatever was final there may not be (spec: outflows §3.8).
func (x *execution) deepFork(m MemberID, f DeepForkFact) Code {
	s := x.s
	if _, ok := s.Chain(f.Chain); !ok {
		return Malformed
	}
	if s.OutflowsHalt != "" || !x.committee().CountFact(m, KindDeepFork, f, s.Epoch().Q()) {
		return OK
	}
	for _, id := range s.Live.keys() {
		if b := s.Batches.at(id); b.Kind == BatchPay && b.Chain == f.Chain && b.Spent != nil {
			x.hold(b, HeldFork, b.Spent.Height, s.custody().Cause(CauseForked, f.Chain))
		}
	}
	x.halt(s.custody().Cause(CauseForked, f.Chain))
	return OK
}

// foreign: a final transaction that the ledger never planned consumed something
// of ours. The key is in other hands or the ledger is wrong: nothing is signed
// until members have looked, and what is gone is booked as the loss it is.
func (x *execution) foreign(m MemberID, f ForeignFact) Code {
	s := x.s
	if len(f.Resource) > core.MaxTextInFacts || len(f.TxID) > core.MaxTextInFacts || len(f.Block) > core.MaxTextInFacts {
		return Malformed
	}
	if f.Chain == Bitcoin && s.External.has(f.Resource) {
		return x.bondSpent(m, f)
	}
	k, held := s.Coins.get(f.Resource)
	held = held && k.State != CoinSpent                                                               // whose spend is known
	if f.Chain == Bitcoin && !held || f.Chain != Bitcoin && (s.OutflowsHalt != "" || s.quenching()) { // then each sequence has a batch that says so
		return OK
	}
	if !x.committee().CountFact(m, KindForeign, f, s.Epoch().Q()) {
		return OK
	}
	x.halt(s.custody().Cause(CauseUnplanned, f.TxID, f.Resource))
	if held {
		// A batch that is held for a fork can neither resume nor be paid without its anchor.
		if b, ok := s.Batches.get(k.Batch); ok && b.Anchor == f.Resource && (!b.Done || s.Version >= 3 && b.Held == HeldFork) {
			x.hold(b, HeldForeign, f.Height, s.custody().Cause(CauseAnchorConsumed, f.TxID))
		}
		defer x.moves(f.Chain, f.Height)()
		x.lose(k, f.Height)
	}
	return OK
}

// Counted reports whether the ledger has counted a deposit, and not taken it back.
func (s *State) Counted(inflow string) bool {
	in, ok := s.Inflows.get(inflow)
	return ok && in.State != InflowUndone || s.External.has(inflow)
}

// Unspent reports whether the ledger has a Bitcoin output as unspent: in custody, or as an
// external bond.
func (s *State) Unspent(outpoint string) bool {
	k, ok := s.Coins.get(outpoint)
	return ok && k.State != CoinSpent || s.External.has(outpoint)
}

// lose books a coin that is gone since the block of a height.
func (x *execution) lose(k Coin, height uint64) {
	s := x.s
	if k.Heir != 0 {
		o := s.Outflows.at(k.Heir)
		o.Heir = ""
		s.Outflows.put(o.ID, o)
	}
	s.custody().CoinGone(k, height)
	if s.custody().OfPool(k.Address) {
		s.Two.Lost += k.Sats
	}
	s.lending().Sync()
	x.bookFee(custody.BtcAsset, fixed.Int{}, fixed.New(k.Sats))
	s.lending().RefreshRates()
}

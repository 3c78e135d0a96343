package ledger

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/core"
	"github.com/coffer-network/coffer/ledger/internal/custody"
)

// Solvency (spec: committee §5, lending §14 I6). Each minute the ledger names a
// block of every chain, and members attest what addresses of ours hold there, of
// every asset. What they count is their chains' word alone: no list of the ledger's
// adds to it. On Bitcoin its list of coins says which of those that are there count,
// and what strangers sent is a number of its own. The ledger compares it with its books:
//
//	balance at the block + what is leaving ≥ what the books hold at the block + what is nobody's
//
//	each minute ──► Open ──Q same words──► enough ──► Good moves on
//	                                 ├────► short by no more than what is under way may
//	                                 │      explain ──for 5 minutes──┐
//	                                 └────► short by more ───────────┴──► Halt
//
// The books are of now and the balance is of that block. Every change of the books
// that follows from a chain is therefore kept with its height for a while (Moves),
// so that the books of the block can be told from those of now.
//
// What no balance shows: the theft of a stranger's own coin on Bitcoin; on Ethereum one
// that as much from strangers makes up for before the next balance; gas that sweeps left
// at deposit addresses, and native coin there that no pool has. Tokens that wait at more
// than maxSolvencyAt deposit addresses are looked at in turn.

const (
	solvencySeconds = 60      // between two balances of an asset
	askMillis       = 10_000  // below it an asked-for balance is the one being attested
	shortMillis     = 300_000 // a shortage that what is under way may explain must be gone by then
	maxSolvencyAt   = 256     // deposit addresses of one balance
)

// balance takes a member's word. It has no tally: words live with their check, which
// the next one replaces, so that what never comes to a quorum leaves nothing behind.
func (x *execution) balance(m MemberID, f BalanceFact) Code {
	s := x.s
	a, known := s.Asset(f.Asset)
	switch {
	case f.Approximate && (!s.Has(core.ApproximateBalances) || !a.Numbered()):
		return Malformed
	case !known:
		return UnknownPool
	case !s.Epoch().Has(m):
		return NotAllowed
	case len(f.Block) > core.MaxTextInFacts, (f.Asked == 0) != (f.Block == ""), !f.Parts(a.Chain):
		return Malformed
	}
	row := s.Solvency.at(a.ID)
	c := row.Open
	if f.Asked == 0 {
		if s.Epoch().Number > 0 && (c == nil || s.Millis >= c.Asked+askMillis) && !s.holdsEtherHeight(a) {
			x.askBalance(a)
		}
		return OK
	}
	if c == nil || c.Asked != f.Asked || c.Height != f.Height {
		return OK // it came too late
	}
	i, said := slices.BinarySearchFunc(c.Words, m, func(w BalanceWord, m MemberID) int { return slices.Compare(w.Member[:], m[:]) })
	if said {
		return OK
	}
	n := *c
	n.Words = slices.Insert(slices.Clone(c.Words), i, f.By(m))
	row.Open = &n
	s.Solvency.put(a.ID, row)
	var strangers []fixed.Int // of the members that agree
	for _, w := range n.Words {
		reported := w.Strangers
		if s.Has(core.ScannedHeights) { // A member that began to read the chain late cannot know old gifts.
			w.Strangers = f.Strangers
		}
		if w.As(f) && s.Epoch().Has(w.Member) {
			strangers = append(strangers, reported)
		}
	}
	if len(strangers) >= s.Epoch().Q() && !f.Approximate {
		slices.SortFunc(strangers, fixed.Int.Cmp)
		// An honest member has seen the (f+1)-th highest. The last figure stays while any member still sees it,
		// so that it does not depend on who reports first.
		last := len(strangers) - 1
		f.Strangers = strangers[last-s.Epoch().F].Max(row.Unattributed.Min(strangers[last]))
		x.compare(a, n, f)
	} else if a.Numbered() && row.Halt == "" && s.Has(core.ApproximateBalances) && s.coveringWords(a, n, f.Block) >= s.Epoch().Q() {
		row.Good, row.Short = n.Asked, 0 // The check stays open, so that exact reports can still reach their quorum.
		s.Solvency.put(a.ID, row)
	}
	return OK
}

// coveringWords counts the members whose own report about a block shows no shortage. Solana and ICP tell only present
// balances, which a stranger can change between two members' readings. Each of Q such reports is enough by itself, so
// they need not be equal.
func (s *State) coveringWords(a AssetParam, c Check, block string) (n int) {
	for _, w := range c.Words {
		if _, err := fixed.Add(w.Amount, w.Amount); err != nil {
			continue // One member has chosen this amount, and adding to it could overflow.
		}
		f := BalanceFact{Block: w.Block, Amount: w.Amount, Waiting: w.Waiting}
		if c.Vault != "" {
			f.Waiting = must(fixed.Add(w.Waiting, w.AtGas))
		}
		if b, _ := s.againstBooks(a, c, f); w.Block == block && s.Epoch().Has(w.Member) && b.Missing().IsZero() {
			n++
		}
	}
	return n
}

// againstBooks returns a reported balance together with the liabilities at its block. gone is as in booksAt.
func (s *State) againstBooks(a AssetParam, c Check, f BalanceFact) (b Balance, gone fixed.Int) {
	b = Balance{Asked: c.Asked, Height: c.Height, Block: f.Block, Amount: f.Amount}
	var unsure fixed.Int
	b.Books, b.Unsure, gone = s.booksAt(a, c)
	b.Leaving, unsure = s.leaving(a, c.Height)
	b.Unsure = must(fixed.Add(b.Unsure, unsure))
	if retired, known := payoutsOf(s).RetiredBalance(a, c.Height); known {
		b.Beyond = must(fixed.Sub(f.Waiting, core.Lesser(must(fixed.Add(c.Owed, retired)), f.Waiting)))
	}
	return b, gone
}

// compare is I6 at the block that a quorum looked at.
func (x *execution) compare(a AssetParam, c Check, f BalanceFact) {
	s := x.s
	if c.Vault != "" {
		x.payouts().Recount(a, c, f.AtGas)
		f.Waiting, f.AtGas = must(fixed.Add(f.Waiting, f.AtGas)), fixed.Int{}
	}
	b, gone := s.againstBooks(a, c, f)

	row := s.Solvency.at(a.ID)
	if IsEVM(a.Chain) {
		b.Nobodys = row.Unattributed
	}
	row.Open, row.Newest = nil, b
	if IsUTXO(a.Chain) {
		theirs := must(fixed.Sub(f.Strangers, core.Lesser(gone, f.Strangers))) // to whoever looked late, what was ours until then is a stranger's
		if row.Unattributed.Less(theirs) {
			x.emit(Event{Name: "unattributed", Asset: a.ID, Amount: theirs.String()})
		}
		row.Unattributed = theirs
	}
	if s.Version >= 3 && a.Numbered() {
		// Unlike on Ethereum, nothing rests on this figure: the fee of a failed attempt is booked
		// minutes late, so it may be a little too high. It only bounds what a vote may book.
		row.Unattributed, _ = s.beyondBooks(a, c, f)
	}
	missing := b.Missing()
	short := b.Unsure.Less(missing)
	if short {
		row.Good = 0
	}
	switch {
	case missing.IsZero():
		row.Short = 0
		if row.Halt == "" {
			row.Good = b.Asked
		}
		hot, gas := s.beyondBooks(a, c, f)
		gas = core.Greater(gas, row.AtGas)
		if more := must(fixed.Add(gas, core.Greater(hot, row.AtHot()))); row.Unattributed.Less(more) {
			x.emit(Event{Name: "unattributed", Asset: a.ID, Amount: more.String()})
			row.Unattributed, row.AtGas = more, gas
		}
	// After a Quench members may be yet to say what another history paid: no halt at once.
	case short && !s.quenching() || row.Short != 0 && s.Millis >= row.Short+shortMillis:
		row.Short = 0
		if row.Halt == "" {
			x.emit(Event{Name: "insolvent", Asset: a.ID, Amount: missing.String(), Note: s.shortage(b)})
			row.Halt = "insolvent: " + s.shortage(b)
		}
		row.Good = 0
	case row.Short == 0:
		row.Short = s.Millis
		x.emit(Event{Name: "short", Asset: a.ID, Amount: missing.String(), Note: s.shortage(b)})
	}
	s.Solvency.put(a.ID, row)
	b.Leaving = must(fixed.Sub(b.Leaving, s.presumedGone(a, c.Height))) // It could hide a deposit that never arrived.
	if b.Missing().IsZero() {
		payoutsOf(s).CountInflow(a.ID)
	}
}

// shortage says in numbers what is wrong.
func (s *State) shortage(b Balance) string {
	return custodyOf(s).Cause(CauseShort, strconv.FormatUint(b.Height, 10), b.Amount.String(), b.Beyond.String(), b.Leaving.String(), b.Books.String(),
		b.Nobodys.String(), b.Missing().String(), core.Lesser(b.Missing(), b.Unsure).String())
}

// beyondBooks is what each vault held at a balance's block and the books do not have,
// at the least: of native coin the float at the gas address, all else at the hot one. Coins of ours that are on their way into a vault, or are and are not
// counted, are no stranger's. On Bitcoin members tell strangers' coins by their names.
//
// Why it may be held to ever after: nothing of ours takes from a vault what the books
// do not have, and whatever they come to have of it (a float, a vote) is taken out.
func (s *State) beyondBooks(a AssetParam, c Check, f BalanceFact) (hot, gas fixed.Int) {
	if !IsEVM(a.Chain) && !payoutsOf(s).Refillable(a) {
		return hot, gas
	}
	retired, known := payoutsOf(s).RetiredBalance(a, c.Height)
	if !known || c.Vault != "" {
		return hot, gas // A move may have arrived, or the gas vault's balance was not reported.
	}
	var float, due fixed.Int // at the gas address
	if a.IsNative() {
		for _, role := range address.FamilyOf(a.Chain).Vaults {
			v, ok := s.Vault(a.Chain, role)
			from := s.Senders.at(v.Address)
			if !ok || !from.Booked {
				return hot, gas // the genesis float arrives, or is there and not booked
			}
			if from.Settled > c.Height && s.Has(core.FloatRefills) {
				return hot, gas // The books have a refill at the gas vault that was still at the hot one then.
			}
			if role == address.RoleGas {
				float, due = from.Float, from.Due
			}
		}
	}
	var calc fixed.Calc
	owed, less := payoutsOf(s).Liabilities(a)
	owed, less = calc.Sub(owed, float), calc.Add(calc.Sub(less, due), retired.Min(f.Waiting))
	haveHot, haveGas := calc.Add(calc.Sub(calc.Sub(f.Amount, f.Waiting), f.AtGas), less), calc.Add(f.AtGas, due)
	for key, m := range s.Moves.From(custody.MoveKey(a.ID, c.Height+1)) {
		if asset, _ := custody.SplitMove(key); asset != a.ID {
			break
		}
		owed, float = calc.Add(owed, m.Out), calc.Add(float, m.Out) // of either; what came in above the block may have been below it
	}
	for _, open := range []*numberByNumber{&s.Live, &s.OnHold} {
		for id := range open.All() {
			b := s.Batches.at(id)
			if b.Kind != BatchPay {
				continue
			}
			switch o := s.Outflows.at(b.Outflows[0]); {
			case o.Asset != a.ID:
			case o.Kind == OutflowSweep:
				owed = calc.Add(owed, o.Gross) // it may have arrived
			case o.RefillsGasVault():
				float = calc.Add(float, o.Gross)
			}
		}
	}
	if calc.Err() != nil {
		panic("uncredited balance of " + a.ID + ": " + calc.Err().Error())
	}
	return must(fixed.Sub(haveHot, core.Lesser(owed, haveHot))), must(fixed.Sub(haveGas, core.Lesser(float, haveGas)))
}

// Books is what the books of an asset have now, and custody must hold, base units.
func (s *State) Books(asset string) fixed.Int {
	a, ok := s.Asset(asset)
	if !ok {
		return fixed.Int{}
	}
	owed, less := payoutsOf(s).Liabilities(a)
	return must(fixed.Sub(owed, core.Lesser(owed, less)))
}

// booksAt is what the books held at a check's block: what they hold now, less what
// came in above it, and what left above it besides. unsure is what came in so near
// to the tip that another branch may lack it, or what came in or left while members
// were looking. On Bitcoin nobody counts what came in meanwhile: it is left out. gone,
// a part of unsure, are coins that left above it, which some or all do not count.
func (s *State) booksAt(a AssetParam, c Check) (books, unsure, gone fixed.Int) {
	owed, less := payoutsOf(s).Liabilities(a)
	owed = must(fixed.Add(owed, c.Owed))
	chain, _ := s.Chain(a.Chain)
	for key, m := range s.Moves.From(custody.MoveKey(a.ID, 0)) {
		asset, height := custody.SplitMove(key)
		if asset != a.ID {
			break
		}
		if height > c.Height {
			owed, less = must(fixed.Add(owed, m.Out)), must(fixed.Add(less, m.In))
			gone = must(fixed.Add(gone, m.Gone))
			if a.Token == "" && s.bookedLate(a.Chain) { // It includes the fees of attempts that failed in earlier blocks.
				unsure = must(fixed.Add(unsure, m.Out))
			}
		} else if height+chain.Final > c.Height+1 {
			unsure = must(fixed.Add(unsure, m.In))
		}
	}
	if IsUTXO(a.Chain) {
		less, unsure = must(fixed.Add(less, c.Late)), must(fixed.Add(unsure, gone))
	} else {
		unsure = must(fixed.Add(unsure, c.Late))
	}
	if a.IsNative() {
		for _, at := range c.At { // The transaction that overdrew it may have become final after the check began.
			unsure = must(fixed.Add(unsure, payoutsOf(s).Overdraft(s.SenderOn(a.Chain, at))))
		}
	}
	return must(fixed.Sub(owed, core.Lesser(owed, less))), unsure, gone
}

// leaving is what transactions of ours took out of custody at or below a height and
// the books still have, since they are not final. unsure is what those may have
// taken that are not attested to be in a block, or whose end is not known yet.
//
// What is on HOLD counts as left. Its contradiction has halted every payment
// already, and people decide what it came to: a second halt for the same coins
// would say nothing, and would have to be lifted by a second vote.
func (s *State) leaving(a AssetParam, height uint64) (sure, unsure fixed.Int) {
	var uncapped fixed.Int
	for id := range s.Live.All() {
		b := s.Batches.at(id)
		if b.Kind != BatchPay || b.Chain != a.Chain {
			continue
		}
		if body, ok := b.BodySpent(); ok && IsUTXO(b.Chain) && b.Spent.Height <= height {
			sure = must(fixed.Add(sure, payoutsOf(s).Taken(body, a)))
			continue
		}
		if Numbered(b.Chain) && b.Spent != nil && b.Spent.Height <= height { // nothing undoes it; what it cost is known a minute later
			sure = must(fixed.Add(sure, payoutsOf(s).MostTaken(b, a)))
			continue
		}
		if !s.bookedLate(b.Chain) {
			unsure, uncapped = must(fixed.Add(unsure, payoutsOf(s).MostTaken(b, a))), payoutsOf(s).UncappedFees(a)
		}
	}
	sure, unsure = must(fixed.Add(sure, s.presumedGone(a, height))), must(fixed.Add(unsure, uncapped))
	for id := range s.OnHold.All() {
		if b := s.Batches.at(id); b.Chain == a.Chain {
			sure = must(fixed.Add(sure, payoutsOf(s).MostTaken(b, a)))
		}
	}
	return sure, unsure
}

// presumedGone returns what counts as having left custody by a height although no attestation shows it (bookedLate).
func (s *State) presumedGone(a AssetParam, height uint64) (gone fixed.Int) {
	for id := range s.Live.All() {
		b := s.Batches.at(id)
		if b.Kind != BatchPay || b.Chain != a.Chain || !s.bookedLate(a.Chain) {
			continue
		}
		if gone = must(fixed.Add(gone, payoutsOf(s).RetryFees(b, a))); b.Spent == nil || b.Spent.Height > height {
			gone = must(fixed.Add(gone, payoutsOf(s).MostTaken(b, a)))
		}
	}
	return gone
}

// bookedLate reports whether an open batch on a chain counts as having left custody. On Solana, members attest its payment
// and fees from a history that strangers can flood, which may take longer than a shortage is tolerated.
func (s *State) bookedLate(chain string) bool {
	return address.ChainOf(chain).Recent && s.Has(core.ApproximateBalances)
}

// askBalances asks for every asset's balance, each minute, whatever else is halted.
func (x *execution) askBalances() {
	if x.s.Epoch().Number == 0 || x.s.Catching || !x.payouts().Every("solvency", solvencySeconds) {
		return
	}
	for _, a := range x.s.Assets {
		x.askBalance(a)
	}
}

// askBalance replaces an asset's open check by one at the newest attested height.
func (x *execution) askBalance(a AssetParam) {
	s := x.s
	tip := s.Tips.at(a.Chain).Height
	if tip == 0 || s.Millis == 0 {
		return
	}
	chain, _ := s.Chain(a.Chain)
	var old []string
	for key := range s.Moves.From(custody.MoveKey(a.ID, 0)) {
		asset, height := custody.SplitMove(key)
		if asset != a.ID || height+chain.Final > tip+1 || height > tip {
			break
		}
		old = append(old, key)
	}
	row := s.Solvency.at(a.ID)
	for _, key := range old { // nothing asks about what is below any more
		row.Inflow.Final = must(fixed.Add(row.Inflow.Final, s.Moves.at(key).Inflow))
		s.Moves.delete(key)
	}
	c := Check{Asked: s.Millis, Height: tip, Vault: payoutsOf(s).VaultToRecount(a, tip)}
	if IsUTXO(a.Chain) {
		c.Coins = s.CoinsIn
	}
	if IsEVM(a.Chain) {
		row.Last = s.waitingAt(a, &c, row.Last)
	}
	row.Open = &c
	s.Solvency.put(a.ID, row)
}

// waitingAt takes the next deposit addresses, behind the last one, at which deposits
// of an asset wait to be swept, credited ones of the native coin too. All are looked at in turn, a bounded number each
// minute.
func (s *State) waitingAt(a AssetParam, c *Check, last string) string {
	left := 4 * maxSolvencyAt // rows looked at, other assets' among them
	all := true
	for key, ids := range s.Waiting.From(last) {
		if key == last {
			continue
		}
		if left--; left < 0 || len(c.At) == maxSolvencyAt {
			all = false
			break
		}
		last = key
		addr, asset, _ := strings.Cut(key, "/")
		if asset != a.ID {
			continue
		}
		var there fixed.Int
		if from := s.SenderOn(a.Chain, addr); a.IsNative() {
			if waiting, _ := payoutsOf(s).WaitingEther(addr, a.ID); from.Open > 0 && waiting.Less(from.Unswept) && s.Has(core.EtherDuringSweeps) {
				continue // An open sweep carries a part of this ether.
			}
			there = must(fixed.Sub(from.Unswept, from.Unswept.Min(payoutsOf(s).Overdraft(from))))
		} else if from.Returned != 0 {
			continue // An unlisted token's code may take these tokens at any time.
		}
		for _, id := range ids {
			in := s.Inflows.at(id)
			switch {
			case in.Incoming() && s.RetiredAt(a.Chain, addr): // It is not in the books before its sweep is final.
			case a.IsNative() && in.Height > c.Height:
				there = must(fixed.Sub(there, core.Lesser(there, in.Amount)))
			case !a.IsNative() && in.Height <= c.Height && in.Reverts == 0 && !in.Doubtful:
				there = must(fixed.Add(there, in.Amount))
			}
		}
		if !there.IsZero() {
			c.At, c.Owed = append(c.At, addr), must(fixed.Add(c.Owed, there))
		}
	}
	if all {
		return "" // from the first again
	}
	return last
}

// Halts is HaltOf for a batch: of any asset that it pays or pays with, or of a chain that secures its payouts.
func (s *State) Halts(b Batch) string { return payoutsOf(s).SigningHalt(b) }

// Unproven says why no member may sign a batch of payments for want of solvency
// (spec: committee S5): an asset is halted, or it has no good balance that was asked
// for in the last ten minutes of ledger time. Empty: all are covered.
func (s *State) Unproven(b Batch) string {
	if s.Evacuates(b) {
		return ""
	}
	if why := s.Halts(b); why != "" {
		return "HALTED, " + why
	}
	for _, id := range b.Outflows {
		a, _ := s.Asset(s.Outflows.at(id).Asset)
		for _, asset := range custodyOf(s).SpentWith(a) {
			if why := custodyOf(s).UnprovenAsset(asset); why != "" {
				return asset + ": " + why
			}
		}
	}
	return ""
}

// BalanceWanted reports whether a payment waits for a balance of an asset and no
// member is asked for one that could still count: a member may have one asked for
// now (BalanceFact with Asked 0) instead of waiting for the minute. At most one in
// ten seconds.
func (s *State) BalanceWanted(asset string) bool {
	a, ok := s.Asset(asset)
	row := s.Solvency.at(asset)
	switch {
	case !ok || s.Catching || s.Tips.at(a.Chain).Height == 0 || row.Halt != "" || custodyOf(s).UnprovenAsset(asset) == "":
		return false
	case s.Millis < row.Newest.Asked+askMillis:
		return false
	case row.Open != nil && (s.Millis < row.Open.Asked+askMillis || len(row.Open.Words) < s.Epoch().Q()):
		return false
	}
	for id := range s.Live.All() {
		b := s.Batches.at(id)
		if b.Kind != BatchPay || b.Spent != nil || b.Chain != a.Chain {
			continue
		}
		for _, o := range b.Outflows {
			if of, _ := s.Asset(s.Outflows.at(o).Asset); slices.Contains(custodyOf(s).SpentWith(of), asset) {
				return true
			}
		}
	}
	return false
}

// Disputed reports whether a member's own balance says that the one which counted, at
// the same block, was too high and the books are not covered (spec: consensus R3).
func (s *State) Disputed(own BalanceFact) bool {
	b := s.Solvency.at(own.Asset).Newest
	if own.Approximate || b.Asked == 0 || b.Asked != own.Asked || b.Block != own.Block || !own.Amount.Less(b.Amount) {
		return false
	}
	b.Amount = own.Amount
	return b.Unsure.Less(b.Missing())
}

// Asks are the balances that a member is still to be heard about, of one chain.
func (s *State) Asks(m MemberID, chain string) map[string]Check {
	out := map[string]Check{}
	for id, row := range s.Solvency.All() {
		a, _ := s.Asset(id)
		if row.Open == nil || a.Chain != chain || slices.ContainsFunc(row.Open.Words, func(w BalanceWord) bool { return w.Member == m }) {
			continue
		}
		out[id] = *row.Open
	}
	return out
}

// checkSolvency: rows are of assets, words of members and in order, and what is
// halted has no good balance.
func (s *State) checkSolvency() error {
	for id, row := range s.Solvency.All() {
		if _, ok := s.Asset(id); !ok {
			return fmt.Errorf("solvency record for the unknown asset %q", id)
		}
		if row.Unattributed.Less(row.AtGas) {
			return fmt.Errorf("solvency of %s: %s is unattributed, but %s of it is at the gas address", id, row.Unattributed, row.AtGas)
		}
		newest := row.Newest.Asked
		if a, _ := s.Asset(id); a.Numbered() && s.Has(core.ApproximateBalances) { // A check can pass without an exact balance.
			newest = s.Millis
		}
		if row.Halt != "" && row.Good != 0 || row.Good > newest || row.Short > s.Millis {
			return fmt.Errorf("solvency of %s: halted by %q, good at %d, newest at %d, short since %d", id, row.Halt, row.Good, row.Newest.Asked, row.Short)
		}
		if c := row.Open; c != nil {
			if c.Asked == 0 || c.Asked > s.Millis || len(c.At) > maxSolvencyAt || !slices.IsSorted(c.At) {
				return fmt.Errorf("solvency of %s: asked at %d for %d addresses", id, c.Asked, len(c.At))
			}
			for i := 1; i < len(c.Words); i++ {
				if slices.Compare(c.Words[i-1].Member[:], c.Words[i].Member[:]) >= 0 {
					return fmt.Errorf("solvency of %s: attestations are unsorted or have duplicates", id)
				}
			}
		}
	}
	for id := range s.OnHold.All() {
		if b, ok := s.Batches.get(id); !ok || !payoutsOf(s).Held(b) {
			return fmt.Errorf("batch %d is listed as on HOLD", id)
		}
	}
	for id, o := range s.Outflows.All() {
		if o.State == Hold && !s.OnHold.has(o.Batch) {
			return fmt.Errorf("payout %d is on HOLD, batch %d is not listed", id, o.Batch)
		}
	}
	for key, m := range s.Moves.All() {
		asset, height := custody.SplitMove(key)
		if _, ok := s.Asset(asset); !ok || custody.MoveKey(asset, height) != key || m == (Move{}) {
			return fmt.Errorf("move %q of %s in, %s out", key, m.In, m.Out)
		}
	}
	return nil
}

package plan

import (
	"maps"
	"slices"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/ledger"
)

// Statement is the content of an attestation that this member wants to make.
type Statement struct {
	Kind ledger.Kind
	Body any
}

// World holds the local knowledge that a member uses, besides the ledger, to decide what to attest.
type World struct {
	Self           ledger.MemberID
	Clock          uint64 // the member's clock in Unix ms; 0 if it must not be attested yet
	Prices         map[string]ledger.PriceReport
	Said           map[string]ledger.PriceReport  // the newest signed report by asset, even from before a restart
	Seen           map[string]chains.Observations // by chain
	Ready          []ledger.ShareReady
	Tests          []ledger.TestSig
	EscrowSigned   []ledger.EscrowSigned // finished signatures of permits and collections
	GaveUp         []ledger.GaveUp
	Refusals       []ledger.Refusal
	Blames         []ledger.Blame            // misbehavior of others that this member has proof of
	Screened       map[string]bool           // deposits that passed the operator's screening; nil without screening
	TooCheap       map[ledger.FeeAbsurd]bool // newest transactions that the member's chain node rejected as too cheap
	Forked         map[string]bool           // chains whose best branch no longer contains a final block
	Flip           *ledger.Certificate
	Wiped          []ledger.Generation           // key shares that this member has destroyed
	Balances       map[string]ledger.BalanceFact // by asset, the balance found at the block last requested
	FeeEveryMillis uint64
	CaughtUp       bool
	Vouched        bool // other members confirm that this node's state is of the intended history
	Returns        bool // restored from a backup, and ready to receive new key shares

	SpentCoins []string // the KeptCoins that the member's chain node does not have unspent

	Connected []ledger.MemberID // the members that this node hears from; set only while a committee change is queued
}

// maxPerRound limits the attestations of one round. The rest follow in the next.
const maxPerRound = 64

// factsBeforeDeposits leaves room in a round for deposits, also while a burst of payouts is settled.
const factsBeforeDeposits = maxPerRound / 2

// Attestations returns the attestations of this member that the ledger still lacks. It is pure: the same
// state and world give the same list. In an idle cluster, periodic attestations wait for the member's next
// clock, so that Bundle puts them into one log entry.
func Attestations(v *ledger.State, w World) []Statement {
	var out []Statement
	say := func(kind ledger.Kind, body any) { out = append(out, Statement{kind, body}) }
	id := w.Self.String()
	seat, _ := v.Seats.Get(id)

	// A new member's clock attestation signals that it is ready to join.
	if w.Clock != 0 && (v.Epoch().Has(w.Self) || w.CaughtUp && w.Vouched) && v.MaySay(w.Self, ledger.KindClock) {
		if clockDue(v, seat.Millis, w.Clock) {
			say(ledger.KindClock, ledger.Clock{Millis: w.Clock})
		}
	}
	if at := clockOfReturn(v, w); at != 0 {
		say(ledger.KindClock, ledger.Clock{Millis: at})
	}
	if w.Flip != nil && v.Opening != nil && v.MaySay(w.Self, ledger.KindFlip) {
		say(ledger.KindFlip, *w.Flip)
	}
	for _, r := range w.Ready {
		if v.Next != nil && v.Next.Epoch.Has(w.Self) && !readyHeard(v, w.Self, r) {
			say(ledger.KindShareReady, r)
		}
	}
	for _, t := range w.Tests {
		if v.MaySay(w.Self, ledger.KindTestSig) && !testHeard(v, w.Self, t) {
			say(ledger.KindTestSig, t)
		}
	}
	for _, g := range w.GaveUp {
		if b, ok := v.Batches.Get(g.Batch); ok && !b.Done && b.Spent == nil && b.Newest().K == g.Attempt && !slices.Contains(b.Newest().Gave, w.Self) {
			say(ledger.KindGaveUp, g)
		}
	}
	for _, r := range w.Refusals {
		if b, ok := v.Batches.Get(r.Batch); ok && !b.Done && b.Spent == nil && b.Newest().K == r.Attempt && b.Newest().RefusedBy(w.Self) != r.Reason {
			say(ledger.KindRefusal, r)
		}
	}
	for _, b := range w.Blames {
		if v.AwaitsBlame(w.Self, b) {
			say(ledger.KindBlame, b)
		}
	}
	for _, g := range w.Wiped {
		if v.AwaitsWiped(w.Self, g) {
			say(ledger.KindWiped, ledger.Wiped{Generation: g})
		}
	}
	if v.Epoch().Number == 0 || !v.Epoch().Has(w.Self) {
		return out // Other attestations count only from members, and only once there are keys.
	}
	for _, s := range w.EscrowSigned {
		if b, ok := v.Batches.Get(s.Batch); ok && !b.Done {
			say(ledger.KindEscrowSigned, s)
		}
	}
	if rs := planPrices(v, seat, w); len(rs) > 0 {
		say(ledger.KindPrice, rs)
	}
	for _, f := range planBalances(v, w) {
		say(ledger.KindBalance, f)
	}
	out = append(out, Scanned(v, w)...)
	var deposits []ledger.InflowFact
	var releases []Statement // Anybody can cause any number of them, so they come last.
	var facts [][]Statement  // by chain
	for _, c := range v.Chains {
		o, ok := w.Seen[c.Name]
		if !ok {
			continue
		}
		if h := heightOf(seat, c.Name); o.Tip.Height > h && !finalizesLostDeposit(v, c, o) {
			say(ledger.KindHeight, []ledger.HeightReport{o.Tip})
		}
		if o.Fee != nil && o.Behind == 0 && v.Millis >= feeSaid(seat, c.Name)+w.FeeEveryMillis {
			say(ledger.KindFee, []ledger.FeeReport{*o.Fee})
		}
		if o.Fee != nil && o.Behind == 0 {
			for _, f := range planAbsurd(v, c.Name, w, *o.Fee) {
				say(ledger.KindFeeAbsurd, f)
			}
		}
		var own []Statement
		for _, f := range planFacts(v, c, o, w) {
			switch deposit, isDeposit := f.Body.(ledger.InflowFact); {
			case isDeposit:
				deposits = append(deposits, deposit)
			case v.Heard(w.Self, f.Kind, f.Body):
			case isRelease(v, f):
				releases = append(releases, f)
			case ledger.Periodic(f.Kind):
				out = append(out, f)
			default:
				own = append(own, f)
			}
		}
		facts = append(facts, own)
	}
	all := byTurns(facts)
	first := min(len(all), factsBeforeDeposits)
	out = append(out, all[:first]...)
	for _, f := range largestByTurns(v, w.Self, deposits) {
		say(ledger.KindInflow, f)
	}
	out = slices.Concat(out, all[first:], spentPlacements(v, w), releases)
	if awaitsClock(v, seat, w, out) {
		return nil
	}
	return out[:min(len(out), maxPerRound)]
}

// byTurns takes one statement from each chain in turn, so that a burst on one chain does not hold up the others.
func byTurns(byChain [][]Statement) (out []Statement) {
	for turn, more := 0, true; more; turn++ {
		more = false
		for _, own := range byChain {
			if turn < len(own) {
				out, more = append(out, own[turn]), true
			}
		}
	}
	return out
}

// largestByTurns returns the deposits that a member attests in this round: the largest of each
// asset first, then the second largest of each, and so on. Anybody can send any number of tiny
// deposits, and they must not delay a real one, or any other attestation.
func largestByTurns(v *ledger.State, self ledger.MemberID, deposits []ledger.InflowFact) (out []ledger.InflowFact) {
	slices.SortStableFunc(deposits, func(a, b ledger.InflowFact) int { return b.Amount.Cmp(a.Amount) })
	var turns [maxPerRound][]ledger.InflowFact
	taken := map[string]int{}
	for _, f := range deposits {
		if turn := taken[f.Asset]; turn < len(turns) && !v.Heard(self, ledger.KindInflow, f) {
			turns[turn] = append(turns[turn], f)
			taken[f.Asset]++
		}
	}
	return slices.Concat(turns[:]...)
}

// clockOfReturn returns the time that a restored member attests in order to receive new key shares, or 0 for
// none. A committee change waits until all future share holders are present, but presence also tells signing
// rosters that the member can sign. The member therefore attests only when the change waits for nobody else,
// except for connected members, which may be restored too and would otherwise wait for this one.
// It uses a time so old that it counts as present only until about the next tick, which starts the change.
func clockOfReturn(v *ledger.State, w World) uint64 {
	if !w.Returns || !w.CaughtUp || !w.Vouched || v.Next != nil || v.Opening != nil {
		return 0
	}
	for _, c := range v.Changes {
		absent := slices.DeleteFunc(v.WaitsFor(c), func(m ledger.MemberID) bool { return m != w.Self && slices.Contains(w.Connected, m) })
		if c.Failed != 0 || c.From > v.Millis || len(absent) != 1 || absent[0] != w.Self || v.AwaitsBond(c) {
			continue
		}
		heard := uint64(ClockIdleMillis) // Within this time, others attest their clocks and the ledger ticks.
		if busy(v) {
			heard = clockBusyMillis
		}
		return v.Millis - min(v.Millis, v.Params.PresenceMillis) + min(heard+returnSlackMillis, v.Params.PresenceMillis)
	}
	return 0
}

// returnSlackMillis allows for the time that Raft needs to order an entry. A late attestation is repeated.
const returnSlackMillis = 1_500

// planAbsurd returns the open batches whose fee is far from the estimate of this member's chain node
// (spec: outflows §7), or that the node rejected as too cheap while the market rate is higher. A rejected
// broadcast changes nothing by itself. The next transaction is planned ahead of schedule only if f+1 members
// attest it and the ledger's own rate has changed (§3.5).
func planAbsurd(v *ledger.State, chain string, w World, own ledger.FeeReport) []ledger.FeeAbsurd {
	var out []ledger.FeeAbsurd
	for id := range v.Live.All() {
		b, _ := v.Batches.Get(id)
		if b.Kind != ledger.BatchPay || b.Chain != chain || b.Spent != nil {
			continue
		}
		a := b.Newest()
		cheap := w.TooCheap[ledger.FeeAbsurd{Batch: id, Body: a.Body}] && below(a, own)
		if !slices.Contains(a.Absurd, w.Self) && (cheap || v.FeeIsAbsurd(chain, a, own)) {
			out = append(out, ledger.FeeAbsurd{Batch: id, Body: a.Body})
		}
	}
	return out
}

// below reports whether an attempt pays less than a member's own estimate.
func below(a ledger.Attempt, own ledger.FeeReport) bool {
	if a.Ethereum != nil {
		return a.Ethereum.FeeCap < own.Tip+2*own.Rate
	}
	return a.Bitcoin != nil && a.Bitcoin.Rate < own.Rate
}

// planFacts compares the member's view of one chain with the ledger, and returns what to attest.
func planFacts(v *ledger.State, c ledger.ChainParam, o chains.Observations, w World) []Statement {
	var out []Statement
	say := func(kind ledger.Kind, body any) { out = append(out, Statement{kind, body}) }

	totals := map[string]uint64{} // by block, because one reorganization reverses all deposits in a block
	watches := watchCache{}
	for _, in := range o.Inflows {
		if isDepositAt(v, watches.of(v, in.Fact), in.Fact) {
			n, _ := in.Fact.Amount.Uint64()
			totals[in.Fact.Block] += n
		}
	}
	var escrowed []chains.Seen
	etherHeight, _ := v.EtherHeight(c.Name)
	for _, in := range o.Inflows {
		at := watches.of(v, in.Fact)
		if at.Purpose == ledger.PurposeEscrow {
			escrowed = append(escrowed, in)
			continue
		}
		bond := at.Purpose == ledger.PurposeBond && v.IsBond(in.Fact)
		if (isFloat(v, at, in.Fact) || bond && !v.Counted(in.Fact.ID)) && in.Depth >= max(c.Final, 1) {
			say(ledger.KindInflow, in.Fact)
			continue
		}
		if !isDepositAt(v, at, in.Fact) || v.Counted(in.Fact.ID) {
			continue
		}
		if isEther(v, in.Fact) && !w.CaughtUp {
			continue // Its amount depends on the cluster's own transactions, which this replica may lack.
		}
		if isEther(v, in.Fact) && etherHeight != 0 && in.Fact.Height != etherHeight {
			continue // Other members would not attest the same fact.
		}
		if w.Screened != nil && !w.Screened[in.Fact.ID] {
			continue // The deposit is withheld until it passes screening.
		}
		if in.Depth >= v.InflowDepth(c.Name, totals[in.Fact.Block]) {
			say(ledger.KindInflow, in.Fact)
		}
	}
	out = append(out, escrowCoins(v, c, escrowed, totals)...)
	for _, id := range slices.Sorted(maps.Keys(o.Descendants)) {
		if d := (ledger.Descendants{Batch: id, Sats: o.Descendants[id]}); v.WantsDescendants(w.Self, d) {
			say(ledger.KindDescendants, d)
		}
	}
	var gas []ledger.GasReport
	for _, r := range o.Gas {
		if v.WantsGas(w.Self, r.Of) {
			gas = append(gas, r)
		}
	}
	for reports := range slices.Chunk(gas, ledger.MaxReports) {
		say(ledger.KindGas, reports)
	}
	mined := map[uint64]bool{}
	for _, s := range o.Spends {
		b, ok := v.Batches.Get(s.Batch)
		if s.Batch == 0 && s.Foreign && s.Final && w.CaughtUp && ours(v, c.Name, s.Anchor) && !v.KnowsSpend(s.Anchor, s.TxID) {
			say(ledger.KindForeign, ledger.ForeignFact{Chain: c.Name, Resource: s.Anchor, TxID: s.TxID, Height: s.Height, Block: s.Block})
		}
		if s.Batch == 0 || !ok || b.Done {
			continue
		}
		mined[b.ID] = true
		if ledger.Numbered(b.Chain) {
			sayNumbered(say, v, b, s)
			continue
		}
		if s.Foreign {
			// An attempt that this replica has not applied yet also looks foreign, so only a member that has
			// caught up attests this, and only after finality.
			if w.CaughtUp && s.Depth >= max(c.Final, 1) && s.Final {
				say(ledger.KindSpent, ledger.SpentFact{Batch: b.ID, Foreign: true, Height: s.Height, Block: s.Block})
			}
			continue
		}
		body, ok := bodyOf(b, s.Attempt)
		if !ok {
			continue
		}
		if b.Spent == nil {
			say(ledger.KindSpent, ledger.SpentFact{Batch: b.ID, Body: body, Height: s.Height, Block: s.Block})
		} else if b.Spent.Block != s.Block && o.Left(b.Spent.Height, b.Spent.Block) {
			say(ledger.KindUnmined, ledger.UnminedFact{Batch: b.ID, Block: b.Spent.Block})
		}
		if s.Final {
			say(ledger.KindFinal, finalFact(v, b, body, s))
		}
	}
	for id := range v.Live.All() {
		b, _ := v.Batches.Get(id)
		if b.Chain == c.Name && b.Spent != nil && !mined[id] && o.Left(b.Spent.Height, b.Spent.Block) {
			say(ledger.KindUnmined, ledger.UnminedFact{Batch: id, Block: b.Spent.Block})
		}
	}
	shown := map[string]bool{}
	for _, in := range o.Inflows {
		shown[in.Fact.ID] = true
	}
	for _, r := range v.RecentInflows(c.Name) {
		if !shown[r.ID] && o.Behind == 0 && o.Left(r.Height, r.Block) {
			say(ledger.KindReversed, ledger.ReversedFact{ID: r.ID, Block: r.Block})
		}
	}
	for _, f := range o.Conflicts {
		if v.AwaitsConflict(f.Batch) {
			say(ledger.KindConflict, f)
		}
	}
	if r := o.Recent; r != nil {
		// Attest the previous block too, or a late member would have none in common with the others.
		known, _ := v.Blocks.Get(c.Name)
		before := ledger.RecentFact{Chain: r.Chain, Height: r.Height - min(r.Height, ledger.RecentEvery)}
		before.Hash = o.Blocks[before.Height]
		for _, b := range []ledger.RecentFact{before, *r} {
			if b.Hash != "" && b.Height > known.Height {
				say(ledger.KindRecent, b)
			}
		}
	}
	if w.Forked[c.Name] && v.WantsDeepFork(c.Name) {
		say(ledger.KindDeepFork, ledger.DeepForkFact{Chain: c.Name})
	}
	for _, f := range o.Floats {
		if s, ok := v.Senders.Get(f.Address); ok && !s.Booked && !f.Amount.Less(c.Float) {
			say(ledger.KindFloat, ledger.FloatFact{Chain: f.Chain, Address: f.Address, Amount: c.Float})
		}
	}
	return out
}

// sayNumbered attests the outcome of a payout number: either some attempt used it, or the newest attempt has
// expired. An expiry names no height, because members detect it at different heights.
func sayNumbered(say func(ledger.Kind, any), v *ledger.State, b ledger.Batch, s chains.SeenSpend) {
	body, _ := v.FinalBody(b)
	final := ledger.FinalFact{Batch: b.ID, Body: body, Outcome: s.Outcome, TxID: s.TxID, Fee: s.Fee, Height: s.Height, Block: s.Block}
	informed := body == 0 || s.Attempt == b.Newest().K // The follower knew of every attempt that can cost a fee.
	switch {
	case s.Final && s.Outcome == ledger.OutcomeExpired:
		if s.Attempt == b.Newest().K {
			say(ledger.KindFinal, ledger.FinalFact{Batch: b.ID, Body: b.Newest().Body, Outcome: s.Outcome, Fee: s.Fee})
		}
	case s.Final && informed:
		say(ledger.KindFinal, final)
	case b.Spent == nil:
		say(ledger.KindSpent, ledger.SpentFact{Batch: b.ID, Height: s.Height, Block: s.Block})
	}
}

// finalFact returns the attestation for a final spend.
func finalFact(v *ledger.State, b ledger.Batch, body uint64, s chains.SeenSpend) ledger.FinalFact {
	f := ledger.FinalFact{
		Batch: b.ID, Body: body, Outcome: s.Outcome, TxID: s.TxID, Fee: s.Fee, Height: s.Height, Block: s.Block,
	}
	o, _ := v.Outflows.Get(b.Outflows[0])
	if !s.Kept.IsZero() && (o.Kind == ledger.OutflowSweep || o.Kind == ledger.OutflowMove) {
		f.Kept = &s.Kept
	}
	return f
}

// IsDeposit reports whether a transfer brings a pool's asset to an address that belongs to an account.
func IsDeposit(v *ledger.State, f ledger.InflowFact) bool {
	w, _ := v.Watched.Get(f.Chain + "/" + f.Address)
	return isDepositAt(v, w, f)
}

// watchCache holds the records of the addresses of one chain view. Looking one up decodes the address, and a
// Bitcoin view has a week's change outputs, all at the few vaults.
type watchCache map[string]ledger.Watch

// of returns the record of a transfer's address, which is empty if the address is not watched.
func (c watchCache) of(v *ledger.State, f ledger.InflowFact) ledger.Watch {
	w, known := c[f.Address]
	if !known {
		w, _ = v.Watched.Get(f.Chain + "/" + f.Address)
		c[f.Address] = w
	}
	return w
}

// isDepositAt is IsDeposit, given the record of the transfer's address.
func isDepositAt(v *ledger.State, w ledger.Watch, f ledger.InflowFact) bool {
	_, pool := v.Pools.Get(f.Asset)
	return pool && w.Account != ""
}

// ours reports whether the ledger still relies on a resource that a foreign transaction has consumed. One
// report is enough for a sequence of nonces, because it halts all payouts.
func ours(v *ledger.State, chain, resource string) bool {
	if !ledger.IsUTXO(chain) {
		return v.OutflowsHalt == "" && !v.NonceOnHold(chain, resource) || v.RetiredNonce(chain, resource)
	}
	return v.Follows(resource)
}

// isFloat reports whether a transfer is an uncounted coin at a vault that the ledger expects: the operators'
// float from the genesis, or a coin that the ledger wants by its ID.
func isFloat(v *ledger.State, w ledger.Watch, f ledger.InflowFact) bool {
	_, counted := v.Coins.Get(f.ID)
	return !counted && (v.FloatWanted(w) || w.Purpose == ledger.PurposeVault && v.Wants(f.ID))
}

func bodyOf(b ledger.Batch, k uint64) (uint64, bool) {
	for _, a := range b.Attempts {
		if a.K >= k { // A retry may have replaced the attempt that the chain view names.
			return a.Body, true
		}
	}
	return 0, false
}

// planPrices returns at most one report per asset and round. A report that was signed but not recorded is
// repeated unchanged, and none is made for an earlier round, because a second, different report would be
// evidence against this member (spec: committee §7, E1).
func planPrices(v *ledger.State, seat ledger.Seat, w World) []ledger.PriceReport {
	round := v.Time() / v.Params.RoundSeconds
	var rs []ledger.PriceReport
	for _, a := range v.Assets {
		p, ok := w.Prices[a.ID]
		old, signed := w.Said[a.ID]
		switch {
		case signed && old.Round > round:
			continue
		case signed && old.Round == round:
			p = old
		case !ok:
			continue
		default:
			p.Round, p.Observed = round, min(p.Observed, v.Millis)
		}
		said := false
		for _, r := range seat.Reports {
			said = said || r.Asset == a.ID && r.Round >= round
		}
		if !said && v.Millis < p.Observed+60_000 {
			rs = append(rs, p)
		}
	}
	return rs
}

func heightOf(seat ledger.Seat, chain string) uint64 {
	for _, h := range seat.Heights {
		if h.Chain == chain {
			return h.Height
		}
	}
	return 0
}

func feeSaid(seat ledger.Seat, chain string) uint64 {
	for _, f := range seat.Fees {
		if f.Chain == chain {
			return f.Millis
		}
	}
	return 0
}

func readyHeard(v *ledger.State, self ledger.MemberID, r ledger.ShareReady) bool {
	for _, k := range v.Next.Keys {
		if k.Key == r.Key {
			return r.Epoch != v.Next.Epoch.Number || k.Try != r.Try || slices.Contains(k.Ready, self)
		}
	}
	return true
}

func testHeard(v *ledger.State, self ledger.MemberID, t ledger.TestSig) bool {
	b, ok := v.Batches.Get(t.Batch)
	if !ok || b.Done {
		return true
	}
	if v.Next != nil {
		for _, k := range v.Next.Keys {
			for _, seen := range k.Tested {
				if seen.Batch == t.Batch {
					return slices.Contains(seen.Members, self) || !v.Next.Epoch.Has(self)
				}
			}
		}
	}
	return false // For the current epoch, one attestation is enough.
}

// planBalances returns the balances that the ledger has requested and this member has found. It also requests
// a reconciliation for each asset whose payouts wait for one.
func planBalances(v *ledger.State, w World) []ledger.BalanceFact {
	var out []ledger.BalanceFact
	asks := map[string]ledger.Check{}
	for _, c := range v.Chains {
		maps.Copy(asks, v.Asks(w.Self, c.Name))
	}
	for _, a := range v.Assets {
		k, asked := asks[a.ID]
		if f, ok := w.Balances[a.ID]; asked && ok && f.Asked == k.Asked && f.Height == k.Height {
			out = append(out, f)
		} else if v.BalanceWanted(a.ID) || a.IsNative() && wantsEtherHeight(v, a.Chain, w) {
			out = append(out, ledger.BalanceFact{Asset: a.ID})
		}
	}
	return out
}

package guardian

import (
	"context"
	"fmt"
	"os"
	"slices"
	"time"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/fixed"
)

// historyKept is the least time for which a chain node that prunes transactions is expected to keep them.
const historyKept = time.Hour

// deepestReorganization is by how many blocks a deposit can have moved since the members saw it. It
// is the depth up to which the ledger accepts a reversal.
const deepestReorganization = 72

// fact is a statement about a chain that the ledger has counted, and that the guardian's own chain
// node has yet to confirm. Exactly one of Deposit, Reversed, Outcome and Spend is set.
//
// A deposit that is credited only after its sweep needs no fact of its own. It gives no claim before
// then, and the outcome of the sweep proves that the amount was at its address. UTXO chains are the
// exception, because a transaction names neither the amount nor the address of an input.
type fact struct {
	Height   uint64              `json:"height"` // of the log entry that counted it
	Time     time.Time           `json:"time"`   // of that entry
	Chain    string              `json:"chain"`
	Deposit  *ledger.InflowFact  `json:"deposit,omitempty"` // also an external bond, a float or an escrow's coin
	Reversed string              `json:"reversed,omitempty"`
	Outcome  *ledger.FinalFact   `json:"outcome,omitempty"`
	Spend    *ledger.ForeignFact `json:"spend,omitempty"` // of an escrow's coin, which ends a loan or a liquidator's claim

	Missed       bool `json:"missed,omitempty"` // it was counted long ago, while the guardian was not running
	Contradicted bool `json:"contradicted,omitempty"`

	reused    bool // the ledger had the deposit's ID already, for another deposit, coin or bond
	suspended bool // at least a part of the deposit was suspended
}

func (f fact) String() string {
	switch {
	case f.Deposit != nil:
		return fmt.Sprintf("deposit %q on %s", f.Deposit.ID, f.Chain)
	case f.Outcome != nil:
		return fmt.Sprintf("the outcome of batch %d on %s", f.Outcome.Batch, f.Chain)
	case f.Spend != nil:
		return fmt.Sprintf("the spend of escrow coin %q on %s", f.Spend.Resource, f.Chain)
	}
	return fmt.Sprintf("the reversal of deposit %q on %s", f.Reversed, f.Chain)
}

// watchFact is called before s executes a command. Afterwards, the returned function gives the fact
// that the command brought to its quorum, or nil.
func watchFact(s *ledger.State, command []byte) func() *fact {
	var c ledger.Command
	if ledger.Unmarshal(command, &c) != nil || c.Attestation == nil {
		return func() *fact { return nil }
	}
	f, holds := statement(s, c.Attestation)
	if holds == nil {
		return func() *fact { return nil }
	}
	held, before := holds(), traceOf(s, f.Deposit)
	return func() *fact {
		after := traceOf(s, f.Deposit)
		f.reused, f.suspended = held && after != before, before.suspended.Less(after.suspended)
		if f.reused || !held && holds() {
			return &f
		}
		return nil
	}
}

// trace holds the ledger's records under a deposit's ID, and the suspended total of its pool.
type trace struct {
	state              ledger.InflowState
	coin, bond, escrow bool
	suspended          fixed.Int
}

func traceOf(s *ledger.State, deposit *ledger.InflowFact) trace {
	if deposit == nil {
		return trace{}
	}
	in, _ := s.Inflows.Get(deposit.ID)
	_, coin := s.Coins.Get(deposit.ID)
	_, bond := s.External.Get(deposit.ID)
	_, escrow := s.EscrowCoins.Get(deposit.ID)
	pool, _ := s.Pools.Get(deposit.Asset)
	return trace{in.State, coin, bond, escrow, pool.Suspended}
}

// statement decodes an attestation about a chain. holds reports whether s has taken it as true, and
// is nil for other attestations.
func statement(s *ledger.State, a *ledger.Attestation) (_ fact, holds func() bool) {
	var (
		deposit  ledger.InflowFact
		reversed ledger.ReversedFact
		outcome  ledger.FinalFact
		spend    ledger.ForeignFact
	)
	escrowed := func(outpoint string) bool {
		_, ok := s.EscrowCoins.Get(outpoint)
		return ok
	}
	switch {
	case a.Kind == ledger.KindInflow && ledger.Unmarshal(a.Body, &deposit) == nil:
		return fact{Chain: deposit.Chain, Deposit: &deposit}, func() bool {
			in, kept := s.Inflows.Get(deposit.ID)
			archived := !kept && s.Counted(deposit.ID)
			credited := in.State == ledger.InflowCredited || in.State == ledger.InflowSuspense
			return credited || archived || s.Unspent(deposit.ID) || ledger.IsUTXO(in.Chain) && in.Incoming()
		}
	case a.Kind == ledger.KindForeign && ledger.Unmarshal(a.Body, &spend) == nil && escrowed(spend.Resource):
		return fact{Chain: ledger.Bitcoin, Spend: &spend}, func() bool { return !escrowed(spend.Resource) }
	case a.Kind == ledger.KindReversed && ledger.Unmarshal(a.Body, &reversed) == nil:
		if escrowed(reversed.ID) {
			return fact{Chain: ledger.Bitcoin, Reversed: reversed.ID}, func() bool { return !escrowed(reversed.ID) }
		}
		in, _ := s.Inflows.Get(reversed.ID)
		return fact{Chain: in.Chain, Reversed: reversed.ID}, func() bool { return !s.Counted(reversed.ID) }
	case a.Kind == ledger.KindFinal && ledger.Unmarshal(a.Body, &outcome) == nil:
		b, _ := s.Batches.Get(outcome.Batch)
		if !settles(s, b, outcome.Outcome) {
			break
		}
		return fact{Chain: b.Chain, Outcome: &outcome}, func() bool {
			b, _ := s.Batches.Get(outcome.Batch)
			return b.Done
		}
	}
	return fact{}, nil
}

// settles reports whether an outcome closes a batch. An unclear one puts it on hold instead, unless the batch
// returns an unlisted token. The fee of such a return must be checked, because it counts towards the ether that
// its address has received.
func settles(s *ledger.State, b ledger.Batch, outcome ledger.Outcome) bool {
	if outcome != ledger.OutcomeUnclear {
		return true
	}
	return slices.ContainsFunc(b.Outflows, func(id uint64) bool {
		o, _ := s.Outflows.Get(id)
		return o.Return != nil
	})
}

// addFact adds a fact. A deposit and its reversal replace each other, because a chain shows only the
// newer one. Nothing can confirm the roots in between any more, so they are passed over.
//
// An unconfirmed reversal may have been false. It is therefore a dispute if it can have cost the
// depositor anything: the deposit came back suspended, or there was a liquidation in between.
// liquidated is the height of the last one before f.
func (a *audit) addFact(f fact, liquidated uint64) {
	i := -1
	switch {
	case f.Reversed != "":
		i = slices.IndexFunc(a.Facts, func(old fact) bool { return old.Deposit != nil && old.Deposit.ID == f.Reversed })
	case f.Deposit != nil:
		i = slices.IndexFunc(a.Facts, func(old fact) bool { return old.Reversed == f.Deposit.ID })
	}
	if i < 0 {
		a.Facts = append(a.Facts, f)
		return
	}
	if old := a.Facts[i]; old.Reversed != "" && (f.suspended || liquidated > old.Height) {
		a.dispute(dispute{Height: f.Height, Reason: fmt.Sprintf(
			"the members reversed %s at height %d, and counted it again only as suspended or after a liquidation", f, old.Height)})
	}
	a.PassedOver = append(a.PassedOver, heightRange{a.Facts[i].Height, f.Height})
	a.Facts[i] = f
}

// comparison is the result of checking a fact against a chain node.
type comparison int

const (
	undecided comparison = iota
	confirmed
	contradicted
)

// picture indexes the guardian's observations of one chain.
type picture struct {
	chains.Observations
	inflows map[string]ledger.InflowFact
	spends  map[uint64]chains.SeenSpend // by batch
	spent   map[string]chains.SeenSpend // by coin or nonce
}

func newPicture(o chains.Observations) *picture {
	p := &picture{Observations: o, inflows: map[string]ledger.InflowFact{}, spends: map[uint64]chains.SeenSpend{}, spent: map[string]chains.SeenSpend{}}
	for _, in := range o.Inflows {
		p.inflows[in.Fact.ID] = in.Fact
	}
	for _, s := range o.Spends {
		p.spends[s.Batch], p.spent[s.Anchor] = s, s
	}
	return p
}

// missing judges a fact about a block that the observations do not include.
func (p *picture) missing(height uint64) comparison {
	if height > p.Head.Height {
		return undecided
	}
	return contradicted
}

// checkFacts removes the facts that the chains confirm, as the last inspection saw them.
func (g *Guardian) checkFacts(ctx context.Context, v *ledger.State) {
	pictures, unwatched := map[string]*picture{}, g.unwatched(v)
	var open []fact
	for _, f := range g.audit.Facts {
		if slices.Contains(unwatched, f.Chain) { // Its node was removed from the settings.
			continue
		}
		if o, ok := g.observed[f.Chain]; ok {
			if pictures[f.Chain] == nil {
				pictures[f.Chain] = newPicture(o)
			}
			c := g.compareFact(ctx, v, f, pictures[f.Chain])
			if c == confirmed {
				continue
			}
			f.Contradicted = c == contradicted
		}
		open = append(open, f)
	}
	g.audit.Facts = open
}

func (g *Guardian) compareFact(ctx context.Context, v *ledger.State, f fact, p *picture) comparison {
	if slices.Contains(p.Unreadable, f.asset(v)) {
		return undecided
	}
	if f.Outcome != nil {
		return compareOutcome(v, f, p)
	}
	if f.Spend != nil {
		return compareSpend(*f.Spend, p)
	}
	if f.Deposit == nil {
		if _, shown := p.inflows[f.Reversed]; shown {
			return contradicted
		}
		return confirmed
	}
	if a, _ := v.Asset(f.Deposit.Asset); a.IsNative() {
		return g.compareTotal(ctx, v, *f.Deposit, p)
	}
	// The block may differ, because a reorganization can move a transaction.
	seen, shown := p.inflows[f.Deposit.ID]
	switch {
	case !shown:
		return p.missing(f.Deposit.Height)
	case seen.Address != f.Deposit.Address || seen.Asset != f.Deposit.Asset || seen.Amount != f.Deposit.Amount:
		return contradicted
	case seen.Height+deepestReorganization < f.Deposit.Height: // A bond would count as cover for too long.
		return contradicted
	}
	return confirmed
}

// asset returns the asset of a deposit or payout. It is empty for the other facts, which only UTXO chains have.
func (f fact) asset(v *ledger.State) string {
	if f.Deposit != nil {
		return f.Deposit.Asset
	}
	if f.Outcome != nil {
		if b, _ := v.Batches.Get(f.Outcome.Batch); len(b.Outflows) > 0 {
			o, _ := v.Outflows.Get(b.Outflows[0])
			return o.Asset
		}
	}
	return ""
}

func compareSpend(want ledger.ForeignFact, p *picture) comparison {
	switch seen, shown := p.spent[want.Resource]; {
	case !shown:
		return p.missing(want.Height)
	case seen.TxID != want.TxID:
		return contradicted
	case !seen.Final:
		return undecided
	}
	return confirmed
}

func compareOutcome(v *ledger.State, f fact, p *picture) comparison {
	want := f.Outcome
	seen, shown := p.spends[want.Batch]
	b, kept := v.Batches.Get(want.Batch)
	switch {
	case want.Height > p.Head.Height: // No balance below that block would have to include its funds.
		return undecided
	case !shown && f.Missed && p.Polling != nil: // The node has pruned the history, so only the balance is checked.
		return confirmed
	case !kept && f.Missed: // The batch is in a missing segment, so the fact stays unchecked like those in the gap.
		return confirmed
	case !shown && want.Outcome == ledger.OutcomeExpired: // The guardian's node may not be as far yet.
		return undecided
	case !shown:
		return p.missing(want.Height)
	case seen.Foreign || seen.TxID != want.TxID:
		return contradicted
	case !seen.Final:
		return undecided
	case seen.Outcome != want.Outcome || seen.Fee != want.Fee || want.Kept != nil && seen.Kept != *want.Kept:
		return contradicted
	}
	// The ledger books the change output of the transaction that Body names, whatever TxID says.
	if a, ok := b.Body(want.Body); ok && a.Bitcoin != nil && a.Bitcoin.TxID() != seen.TxID {
		return contradicted
	}
	return confirmed
}

// compareTotal checks an ether deposit, whose amount is all that its address has ever received. The
// address must hold that much, apart from what the cluster's own final transactions have moved.
func (g *Guardian) compareTotal(ctx context.Context, v *ledger.State, f ledger.InflowFact, p *picture) comparison {
	sender := v.SenderOn(f.Chain, f.Address)
	if p.Tip.Height < sender.Settled || p.Head.Height < f.Height { // No balance below its block would have to include it.
		return undecided
	}
	chain, err := g.adapter(v, f.Chain)
	if err != nil {
		return undecided
	}
	cursor, err := os.ReadFile(g.at(cursorFileOf(f.Chain)))
	if err != nil {
		return undecided
	}
	held, err := chain.Custody(ctx, chains.View{}, cursor, chains.Ask{Asset: f.Asset, Height: p.Tip.Height, At: []string{f.Address}})
	if err != nil {
		return undecided
	}
	var c fixed.Calc
	enough := !c.Add(held.Amount, sender.Spent).Less(c.Add(f.Amount, sender.Gas))
	sweeping := sender.Open > 0 && slices.ContainsFunc(p.Spends, func(s chains.SeenSpend) bool {
		return !s.Foreign && senderOf(s.Anchor) == f.Address
	})
	switch {
	case enough && c.Err() == nil:
		return confirmed
	case sweeping || p.Tip.Height < f.Height: // The ledger has yet to count a sweep, or the deposit is not final here.
		return undecided
	}
	return contradicted
}

package guardian

import (
	"errors"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/node/guardian/internal/compensation"
)

// custodyRecord is the value of all coins that were in custody at or since a snapshot, in satoshi at its prices.
// It bounds what thieves can have taken. Its amounts only grow, so that a failing chain node lowers none.
type custodyRecord struct {
	Snapshot uint64                 `json:"snapshot"`        // its log height
	Held     uint64                 `json:"held"`            // at the snapshot
	Deposits uint64                 `json:"deposits"`        // since the snapshot, except for ether
	Ether    map[string]etherRecord `json:"ether,omitempty"` // by chain and deposit address
	// Complete is the Bitcoin height of the last look, if it read the whole log on offer and every chain.
	Complete uint64 `json:"complete,omitempty"`
	Theft    bool   `json:"theft,omitempty"` // the guardian held evidence at the last look
}

// etherRecord has two lower bounds of what an address has received since the snapshot. A chain node shows only its
// balance, which misses what came and went between two looks, and the log misses what thieves took.
type etherRecord struct {
	Balance uint64 `json:"balance"` // at the last look
	Risen   uint64 `json:"risen"`   // the sum of that balance's rises
	Logged  uint64 `json:"logged"`  // by the log, with the part of the balance that it lacks
}

func addSats(a, b uint64) uint64 { return min(a+b, compensation.AllSats) }

func (r *custodyRecord) total() uint64 {
	sats := addSats(r.Held, r.Deposits)
	for _, e := range r.Ether {
		sats = addSats(sats, max(e.Risen, e.Logged))
	}
	return sats
}

// custodyAt values a state's pools, the deposits that have not reached them yet, and its escrow loans.
func custodyAt(s *ledger.State) custodyRecord {
	r := custodyRecord{Snapshot: s.Height}
	for id, p := range s.Pools.All() {
		r.Held = addSats(r.Held, s.ClaimSats(id, p.Cash)+s.ClaimSats(id, p.Reserved)+s.ClaimSats(id, p.Suspended))
	}
	for _, d := range s.Inflows.All() {
		switch d.State {
		case ledger.InflowCredited, ledger.InflowSuspense, ledger.InflowUndone, ledger.InflowLost:
		default:
			r.Held = addSats(r.Held, s.ClaimSats(d.Asset, d.Amount))
		}
	}
	for e := range s.LentEscrows() {
		r.Held = addSats(r.Held, s.EscrowBacking(e))
	}
	return r
}

// addDeposits counts the deposits since the snapshot that the guardian's own nodes show. The later state's records
// count too, because a node may have missed some. They can only raise the result.
func (r *custodyRecord) addDeposits(books, later *ledger.State, observed map[string]chains.Observations, balances []ledger.InflowFact) {
	value := func(f ledger.InflowFact, amount fixed.Int) uint64 {
		if w, _ := later.Watched.Get(f.Chain + "/" + f.Address); w.Account == "" || w.Purpose == ledger.PurposeEscrow {
			return 0
		}
		if p, _ := books.Prices.Get(f.Asset); p.Low.IsZero() { // The asset was listed later.
			return later.ClaimSats(f.Asset, amount)
		}
		return books.ClaimSats(f.Asset, amount)
	}
	if r.Ether == nil {
		r.Ether = map[string]etherRecord{}
	}
	addEther := func(f ledger.InflowFact, polled bool) {
		at, before := f.Chain+"/"+f.Address, books.SenderOn(f.Chain, f.Address)
		e, known := r.Ether[at]
		if !known {
			e.Balance = value(f, before.Float) + value(f, before.Unswept) + value(f, before.Uncredited)
		}
		old, received := e, value(f, later.SenderOn(f.Chain, f.Address).Received)
		if balance := value(f, f.Balance); polled {
			total, _ := later.NativeReceivedOn(f.Chain, f.Address, f.Height, f.Balance)
			e.Balance, e.Risen, received = balance, addSats(e.Risen, less(balance, e.Balance)), max(received, value(f, total))
		}
		if e.Logged = max(e.Logged, less(received, value(f, before.Received))); e != old {
			r.Ether[at] = e
		}
	}
	deposits := map[string]uint64{}
	add := func(f ledger.InflowFact) {
		switch a, _ := later.Asset(f.Asset); {
		case books.Counted(f.ID):
		case ledger.IsEVM(f.Chain) && a.IsNative():
			addEther(f, false)
		default:
			deposits[f.ID] = max(deposits[f.ID], value(f, f.Amount))
		}
	}
	for _, f := range balances {
		addEther(f, true)
	}
	for _, o := range observed {
		for _, in := range o.Inflows {
			add(in.Fact)
		}
	}
	for id, d := range later.Inflows.All() {
		add(ledger.InflowFact{Chain: d.Chain, ID: id, Address: d.Address, Asset: d.Asset, Amount: d.Amount})
	}
	var sum uint64
	for _, sats := range deposits {
		sum = addSats(sum, sats)
	}
	r.Deposits = max(r.Deposits, sum)
}

// recordCustody brings the record up to date after the chains were read.
func (g *Guardian) recordCustody(p progress, evidence *Theft) {
	if g.books == nil {
		return
	}
	r := &g.audit.Custody
	before, sameTheft := r.total(), r.Theft && evidence != nil
	if r.Snapshot != g.books.Height {
		*r = custodyAt(g.books)
	}
	if r.addDeposits(g.books, g.inspected.state, g.observed, g.inspected.balances); sameTheft {
		r.Held += less(before, r.total()) // A root that was accepted after the theft may lack the stolen coins.
	}
	r.Theft, r.Complete = evidence != nil, 0
	if gap := p.gap != "" || p.pruned && !p.advanced; g.inspected.complete && !gap && !p.catchingUp && g.audit.Stalled == "" {
		r.Complete = g.observed[ledger.Bitcoin].Head.Height
	}
}

// custodySince returns the value of all coins that were in custody from the closing snapshot until about a Bitcoin
// height. That snapshot is the guardian's own or a recent ancestor. It needs no chain node.
func (g *Guardian) custodySince(closing *ledger.State, height uint64) (uint64, error) {
	r := g.audit.Custody
	if r.Snapshot != g.books.Height || r.Complete == 0 || r.Complete+dayBlocks < height {
		return 0, errors.New("the damage is unknown until this guardian has read every chain, and the log without a gap: " +
			"run coffer guardian watch --once, with a working node of each chain and a server that has the log")
	}
	earlier := custodyAt(closing)
	earlier.addDeposits(closing, g.books, nil, nil)
	r.Held = max(r.Held, earlier.total())
	return r.total(), nil
}

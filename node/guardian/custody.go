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
	Snapshot uint64 `json:"snapshot"` // its log height
	Held     uint64 `json:"held"`     // at the snapshot
	Deposits uint64 `json:"deposits"` // since the snapshot, except for ether
	// Ether is what each deposit address has received since. A chain node shows only its balance, which a theft resets.
	Ether map[string]uint64 `json:"ether,omitempty"`
	// Complete is the Bitcoin height of the last look that read the whole log on offer, and every chain.
	Complete uint64 `json:"complete,omitempty"`
	Theft    bool   `json:"theft,omitempty"` // the guardian held evidence at the last look
}

func addSats(a, b uint64) uint64 { return min(a+b, compensation.AllSats) }

func (r *custodyRecord) total() uint64 {
	sats := addSats(r.Held, r.Deposits)
	for _, received := range r.Ether {
		sats = addSats(sats, received)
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
// count too, because a node shows no ether that came and went between two looks. They can only raise the result.
func (r *custodyRecord) addDeposits(books, later *ledger.State, observed map[string]chains.Observations) {
	deposits := map[string]uint64{}
	if r.Ether == nil {
		r.Ether = map[string]uint64{}
	}
	// etherTotal is all the ether that the address has ever received.
	add := func(f ledger.InflowFact, etherTotal fixed.Int) {
		at := f.Chain + "/" + f.Address
		if w, _ := later.Watched.Get(at); books.Counted(f.ID) || w.Account == "" || w.Purpose == ledger.PurposeEscrow {
			return
		}
		prices := books
		if p, _ := books.Prices.Get(f.Asset); p.Low.IsZero() { // The asset was listed later.
			prices = later
		}
		if a, _ := later.Asset(f.Asset); ledger.IsEVM(f.Chain) && a.IsNative() {
			before := books.SenderOn(f.Chain, f.Address).Received
			r.Ether[at] = max(r.Ether[at], less(prices.ClaimSats(f.Asset, etherTotal), prices.ClaimSats(f.Asset, before)))
		} else {
			deposits[f.ID] = max(deposits[f.ID], prices.ClaimSats(f.Asset, f.Amount))
		}
	}
	for _, o := range observed {
		for _, in := range o.Inflows {
			add(in.Fact, in.Fact.Amount)
		}
	}
	for id, d := range later.Inflows.All() {
		add(ledger.InflowFact{Chain: d.Chain, ID: id, Address: d.Address, Asset: d.Asset, Amount: d.Amount}, later.SenderOn(d.Chain, d.Address).Received)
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
	if before, accepted := r.total(), r.Theft && evidence != nil; r.Snapshot != g.books.Height {
		if *r = custodyAt(g.books); accepted {
			r.Held = max(r.Held, before) // A root that was accepted after the theft may lack the stolen coins.
		}
	}
	r.Theft = evidence != nil
	r.addDeposits(g.books, g.inspected.state, g.observed)
	if g.inspected.complete && !p.catchingUp && g.audit.Stalled == "" {
		r.Complete = g.observed[ledger.Bitcoin].Head.Height
	}
}

// custodySince returns the value of all coins that were in custody from the closing snapshot until about a Bitcoin
// height. That snapshot is the guardian's own or a recent ancestor. It needs no chain node.
func (g *Guardian) custodySince(closing *ledger.State, height uint64) (uint64, error) {
	r := g.audit.Custody
	if r.Snapshot != g.books.Height || r.Complete == 0 || r.Complete+dayBlocks < height {
		return 0, errors.New("the damage is unknown until this guardian has read the log and every chain of the cluster: " +
			"run coffer guardian watch --once, and add or repair the chain nodes that it names")
	}
	earlier := custodyAt(closing)
	earlier.addDeposits(closing, g.books, nil)
	r.Held = max(r.Held, earlier.total())
	return r.total(), nil
}

package guardian

import (
	"errors"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/node/guardian/internal/compensation"
)

// custodyRecord is the value of the coins that a guardian knows to have been in custody at or since a snapshot, in
// satoshi at its prices. It is only a lower bound of what thieves can have taken: ether and Solana are polled, and show
// no deposit that is gone again. Each signer of a return therefore names a value too.
type custodyRecord struct {
	Snapshot uint64 `json:"snapshot"`         // its log height
	Held     uint64 `json:"held"`             // at the snapshot
	Deposits uint64 `json:"deposits"`         // since the snapshot; the most that any look has found
	Theft    bool   `json:"theft,omitempty"`  // the guardian held evidence at the last look
	ReadTo   uint64 `json:"readTo,omitempty"` // the Bitcoin height of that look, or 0 if it left anything unread
}

func addSats(a, b uint64) uint64 { return min(a+b, compensation.AllSats) }

// custodyAt values a state's pools, the deposits that have not reached them yet, and its escrow loans.
func custodyAt(s *ledger.State) (sats uint64) {
	for id, p := range s.Pools.All() {
		sats = addSats(sats, s.ClaimSats(id, p.Cash)+s.ClaimSats(id, p.Reserved)+s.ClaimSats(id, p.Suspended))
	}
	for _, d := range s.Inflows.All() {
		switch d.State {
		case ledger.InflowCredited, ledger.InflowSuspense, ledger.InflowUndone, ledger.InflowLost:
		default:
			sats = addSats(sats, s.ClaimSats(d.Asset, d.Amount))
		}
	}
	for e := range s.LentEscrows() {
		sats = addSats(sats, s.EscrowBacking(e))
	}
	return sats
}

// depositsSince values the deposits after a snapshot that a later state has, or that the guardian's own nodes show.
func depositsSince(books, later *ledger.State, observed map[string]chains.Observations) (sats uint64) {
	deposits := map[string]uint64{}
	value := func(asset string, amount fixed.Int) uint64 {
		if p, _ := books.Prices.Get(asset); p.Low.IsZero() { // The asset was listed later.
			return later.ClaimSats(asset, amount)
		}
		return books.ClaimSats(asset, amount)
	}
	for id, d := range later.Inflows.All() {
		if d.Account != "" {
			deposits[id] = value(d.Asset, d.Amount)
		}
	}
	for _, o := range observed {
		for _, in := range o.Inflows {
			f := in.Fact
			w, _ := later.Watched.Get(f.Chain + "/" + f.Address)
			if a, _ := later.Asset(f.Asset); ledger.IsEVM(f.Chain) && a.IsNative() { // The part of the balance that the log lacks.
				total, _ := later.NativeReceivedOn(f.Chain, f.Address, f.Height, f.Balance)
				deposits[f.ID] += less(value(f.Asset, total), value(f.Asset, later.SenderOn(f.Chain, f.Address).Received))
			} else if w.Account != "" && w.Purpose != ledger.PurposeEscrow {
				deposits[f.ID] = max(deposits[f.ID], value(f.Asset, f.Amount))
			}
		}
	}
	for id, value := range deposits {
		if !books.Counted(id) {
			sats = addSats(sats, value)
		}
	}
	return sats
}

// recordCustody brings the record up to date after the chains were read.
func (g *Guardian) recordCustody(p progress, evidence *Theft) {
	if g.books == nil {
		return
	}
	old := g.audit.Custody
	r := custodyRecord{Snapshot: g.books.Height, Held: custodyAt(g.books), Deposits: depositsSince(g.books, g.inspected.state, g.observed), Theft: evidence != nil}
	if r.Snapshot == old.Snapshot {
		r.Held, r.Deposits = old.Held, max(r.Deposits, old.Deposits)
	} else if r.Theft && old.Theft { // A root that was accepted after the theft may lack the stolen coins.
		r.Held = max(r.Held, less(old.Held+old.Deposits, r.Deposits))
	}
	unread := !g.inspected.complete || g.inspected.lacksRecords || p.gap != "" || p.pruned && !p.advanced || p.catchingUp || g.audit.Stalled != ""
	for _, o := range g.observed {
		unread = unread || o.Stuck != nil || o.Polling != nil && (o.Polling.Backlog > 0 || o.Polling.Unreachable)
	}
	if !unread {
		r.ReadTo = g.observed[ledger.Bitcoin].Head.Height
	}
	g.audit.Custody = r
}

// custodySince returns the value of all coins that were in custody from the closing snapshot until about a Bitcoin
// height. That snapshot is the guardian's own or a recent ancestor. It needs no chain node.
func (g *Guardian) custodySince(closing *ledger.State, height uint64) (uint64, error) {
	r := g.audit.Custody
	if r.Snapshot != g.books.Height || r.ReadTo == 0 || r.ReadTo+dayBlocks < height {
		return 0, errors.New("the damage is unknown until this guardian has read every chain, and the log and its archive without a gap: " +
			"keep coffer guardian watch running, with an up-to-date node of each chain and a server that has the log")
	}
	return max(r.Held, custodyAt(closing)+depositsSince(closing, g.books, nil)) + r.Deposits, nil
}

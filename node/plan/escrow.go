package plan

import (
	"slices"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/ledger"
)

// escrowCoins returns the arrivals that the ledger would record as escrows' coins, once they are final and as deep
// as a deposit must be. deposited is the value of the deposits in each block. Screening does not apply, because a
// coin that the ledger has not recorded gets no permit.
func escrowCoins(v *ledger.State, c ledger.ChainParam, arrivals []chains.Seen, deposited map[string]uint64) (out []Statement) {
	escrowed := map[string]uint64{}
	for _, in := range arrivals {
		sats, _ := in.Fact.Amount.Uint64()
		escrowed[in.Fact.Block] += sats
	}
	for _, in := range arrivals {
		f := in.Fact
		if in.Depth >= max(c.Final, v.InflowDepth(c.Name, deposited[f.Block]+escrowed[f.Block])) && v.WantsEscrowCoin(f) {
			out = append(out, Statement{ledger.KindInflow, f})
		}
	}
	return out
}

// atEscrow reports whether a transfer pays an escrow's address.
func atEscrow(v *ledger.State, f ledger.InflowFact) bool {
	w, _ := v.Watched.Get(f.Chain + "/" + f.Address)
	return w.Purpose == ledger.PurposeEscrow
}

// isRelease reports whether a statement is about the spend of a coin whose loan has ended.
func isRelease(v *ledger.State, s Statement) bool {
	f, isSpend := s.Body.(ledger.ForeignFact)
	if !isSpend {
		return false
	}
	k, _ := v.EscrowCoins.Get(f.Resource)
	e, _ := v.Escrows.Get(k.Account)
	return e.Phase == ledger.EscrowClosed
}

// escrowWorkDue reports whether the next tick grants an escrow loan, undoes a liquidation or plans signatures.
func escrowWorkDue(v *ledger.State) bool {
	for _, id := range v.EscrowLooks.All() { // The earliest comes first.
		e, _ := v.Escrows.Get(id)
		return e.Look <= v.Millis
	}
	return false
}

// Collections returns the escrows whose signed collection a member should broadcast, given its view of Bitcoin. It
// leaves a collection out while a block spends one of its coins, so a reorganization brings it back.
func Collections(v *ledger.State, o chains.Observations) (due []ledger.Escrow) {
	for e := range v.OpenCollections() {
		if e.Broadcastable() && !spendsCollection(o, e.Collection) {
			due = append(due, e)
		}
	}
	return due
}

func spendsCollection(o chains.Observations, c *ledger.Collection) bool {
	for _, k := range c.Coins {
		if slices.ContainsFunc(o.Spends, func(s chains.SeenSpend) bool { return s.Anchor == k.Outpoint }) {
			return true
		}
	}
	return false
}

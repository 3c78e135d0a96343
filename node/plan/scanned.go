package plan

import (
	"iter"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/ledger"
)

const (
	// searchedBlocks is how far below its first height a follower searches for a new address.
	searchedBlocks = 144
	// scannedStep is the unit of reported heights. It makes a member report once a day for Bitcoin, and
	// twice an hour for Ethereum.
	scannedStep = 144
)

// Scanned returns the attestation of this member's scanned heights, if any differs from its last report.
func Scanned(v *ledger.State, w World) []Statement {
	if !w.CaughtUp || !v.Epoch().Has(w.Self) {
		return nil
	}
	var reports []ledger.HeightReport
	for _, c := range v.Chains {
		o := w.Seen[c.Name]
		if o.Scanned == nil || o.Behind > 0 || o.Forked || len(o.Unreadable) > 0 {
			continue
		}
		height, last := scannedHeight(v, c.Name, o, w.Screened), v.ScannedBy(w.Self, c.Name)
		height -= height % scannedStep
		// A disaster recovery halts payouts, and a follower may have forgotten deposits that only the lost
		// history had counted. The height therefore does not rise during a halt.
		if height < last || height > last && v.OutflowsHalt == "" && v.HaltOfChain(c.Name) == "" {
			reports = append(reports, ledger.HeightReport{Chain: c.Name, Height: height})
		}
	}
	if len(reports) == 0 {
		return nil
	}
	return []Statement{{ledger.KindScanned, reports}}
}

// scannedHeight returns the height up to which a chain view has nothing that the ledger lacks.
func scannedHeight(v *ledger.State, chain string, o chains.Observations, screened map[string]bool) uint64 {
	// Staying below the blocks that are searched for a new account keeps sign-ups from changing the report.
	tip, _ := v.Tips.Get(chain)
	height := min(o.Scanned.Height, lowerBy(min(o.Tip.Height, tip.Height), searchedBlocks+1))
	addresses := watched{v, chain + "/"}
	for n := o.Scanned.Addresses; n < addresses.Registered(); n++ {
		if a, ok := addresses.Number(n); ok { // This is the oldest address that the chain view does not cover.
			from, _ := addresses.From(a)
			height = min(height, lowerBy(from, searchedBlocks+1))
			break
		}
	}
	watches := watchCache{}
	for _, in := range o.Inflows {
		if f := in.Fact; f.Height <= height && awaitsCount(v, watches.of(v, f), f, screened) {
			height = lowerBy(f.Height, 1)
		}
	}
	for _, s := range o.Spends { // A chain view has only the spends that still concern the ledger.
		if s.Height > 0 {
			height = min(height, s.Height-1)
		}
	}
	return height
}

// awaitsCount reports whether this member attests an arrival that the ledger can count and has not. Coins
// that a vote admits are left out, because FirstBlock leaves room for them.
func awaitsCount(v *ledger.State, w ledger.Watch, f ledger.InflowFact, screened map[string]bool) bool {
	if f.Amount.IsZero() || v.Counted(f.ID) {
		return false
	}
	if w.Purpose == ledger.PurposeEscrow {
		return v.WantsEscrowCoin(f)
	}
	if v.FloatWanted(w) {
		sats, _ := f.Amount.Uint64()
		_, booked := v.VaultCoins.Get(f.ID)
		return sats >= v.Params.MinCoinOn(f.Chain) && !booked && isFloat(v, w, f)
	}
	return w.Purpose == ledger.PurposeBond && v.IsBond(f) || isDepositAt(v, w, f) && (screened == nil || screened[f.ID])
}

// FirstBlock returns the height at which a member's follower without a cursor may begin, or 0 for the
// chain's start. The state must be certified. An older one gives a height that is as safe, because a
// scanned height describes the ledger that contains it.
//
// The ledger records the height of a batch's newest transaction only. An earlier one that confirmed is
// covered too, because members report no height above the spend of an open batch.
func FirstBlock(v *ledger.State, chain string) uint64 {
	height := BelowOpenBatches(v, chain, v.Scanned(chain))
	if ledger.IsUTXO(chain) {
		return lowerBy(height, ledger.WantedBlocksOn(chain))
	}
	return lowerBy(height, searchedBlocks)
}

// BelowOpenBatches lowers a height to the lowest one that the ledger records for an open or held batch of a chain.
func BelowOpenBatches(v *ledger.State, chain string, height uint64) uint64 {
	for _, open := range []iter.Seq2[uint64, uint64]{v.Live.All(), v.OnHold.All()} {
		for id := range open {
			b, _ := v.Batches.Get(id)
			if b.Kind != ledger.BatchPay || b.Chain != chain {
				continue
			}
			heights := []uint64{b.Tip, b.HeldAt}
			if b.Spent != nil {
				heights = append(heights, b.Spent.Height)
			}
			for _, h := range heights {
				if h > 0 {
					height = min(height, h)
				}
			}
		}
	}
	return height
}

// lowerBy returns the height that is n blocks lower, or 0.
func lowerBy(height, n uint64) uint64 { return height - min(height, n) }

// FollowedCoinsOn is FollowedCoins for one chain.
func FollowedCoinsOn(v, certified *ledger.State, chain string) iter.Seq2[ledger.Coin, bool] {
	return func(yield func(ledger.Coin, bool) bool) {
		for k, covered := range FollowedCoins(v, certified) {
			if k.Chain() == chain && !yield(k, covered) {
				return
			}
		}
	}
}

// FollowedCoins iterates over the outputs that v follows on all UTXO chains, and reports for each whether the
// certified state, which may be nil, follows it too.
func FollowedCoins(v, certified *ledger.State) iter.Seq2[ledger.Coin, bool] {
	return func(yield func(ledger.Coin, bool) bool) {
		give := func(k ledger.Coin) bool { return yield(k, certified != nil && certified.Follows(k.Outpoint)) }
		for _, k := range v.Coins.All() {
			if k.State != ledger.CoinSpent && !give(k) {
				return
			}
		}
		for id, b := range v.External.All() {
			if !give(ledger.Coin{Outpoint: id, Sats: b.Sats, Address: b.Address, Height: b.Height}) {
				return
			}
		}
		for id, k := range v.EscrowCoins.All() {
			e, _ := v.Escrows.Get(k.Account)
			if !give(ledger.Coin{Outpoint: id, Sats: k.Coin.Sats, Address: e.Address, Height: k.Height}) {
				return
			}
		}
		for id, in := range v.Inflows.All() { // Deposits at retired addresses are not coins yet.
			sats, _ := in.Amount.Uint64()
			if ledger.IsUTXO(in.Chain) && in.State == ledger.InflowWaiting &&
				!give(ledger.Coin{Outpoint: id, Sats: sats, Address: in.Address, Height: in.Height}) {
				return
			}
		}
	}
}

package plan

import (
	"maps"
	"slices"
	"strings"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
)

// ChainView returns what the ledger needs a follower to watch on one chain.
func ChainView(v *ledger.State, chain string) chains.View {
	view := chains.View{
		Watched:  watched{v, chain + "/"},
		Counted:  v.Counted,
		Obsolete: func(f ledger.InflowFact) bool { return Obsolete(v, f) },
		Retired:  func(a string) bool { return v.RetiredAt(chain, a) },
		Dust:     func(f ledger.InflowFact) bool { return isDust(v, f) },
	}
	for id := range v.Live.All() {
		if b, ok := v.Batches.Get(id); ok && b.Kind == ledger.BatchPay && b.Chain == chain {
			view.Anchors = append(view.Anchors, AnchorIn(v, b))
		}
	}
	if address.FamilyOf(chain).Recent {
		view.Anchors = append(view.Anchors, settledLately(v, chain)...)
	}
	view.Gas = Estimates(v, chain)
	if listed, ok := v.Chain(chain); ok {
		view.MinRate = listed.MinRate
	}
	if agreed, ok := v.Rates.Get(chain); ok {
		view.Rate = agreed.Rate
	}
	c := address.FamilyOf(chain)
	for _, role := range c.Vaults {
		if w, ok := v.Vault(chain, role); ok {
			view.Vaults = append(view.Vaults, w.PaidAt())
			if s, _ := v.Senders.Get(w.Address); c.Float && !s.Booked {
				view.Floats = append(view.Floats, w.PaidAt())
			}
		}
	}
	view.Vaults = append(view.Vaults, retiredVaults(v, chain)...)
	switch {
	case ledger.IsUTXO(chain):
		view.Coin, view.Reversed = v.Follows, slices.DeleteFunc(v.ReversedAnchors(), func(r ledger.ReversedAnchor) bool {
			return address.ChainOfOutpoint(r.Outpoint) != chain
		})
		view.Escrow = func(f ledger.InflowFact) bool { return atEscrow(v, f) }
	case c.Numbered:
		vaults := map[string]ledger.Watch{}
		for _, w := range slices.Concat(v.VaultsOf(chain, address.RoleHot), v.RetiredVaults(chain, address.RoleHot)) {
			vaults[w.PaidAt()] = w
		}
		view.Sequence = func(name string) (uint64, bool) {
			vault, _, _ := strings.Cut(name, ":")
			w, ours := vaults[vault]
			return v.NextNumber(w, ledger.AnchorSequence(name)), ours
		}
		view.Emptied = func(a, asset string) bool {
			return v.RetiredAt(chain, a) && v.SenderOn(chain, vaults[a].Address).Holding(asset).Amount.IsZero()
		}
	default:
		view.Native = NativeReceived(v, chain)
		view.NativeHeight, _ = v.EtherHeight(chain)
		view.Sequence = func(a string) (uint64, bool) {
			_, ours := v.Watched.Get(chain + "/" + a)
			return v.SenderOn(chain, a).Next, ours
		}
	}
	return view
}

// AnchorOf is AnchorIn without the ledger, so a payment on Solana is final only when its transactions have expired.
func AnchorOf(b ledger.Batch) chains.Anchor {
	a := chains.Anchor{Name: b.Anchor, Batch: b.ID, Attempts: b.Attempts}
	if b.Spent != nil {
		a.Height = b.Spent.Height
	}
	return a
}

// AnchorIn returns a batch's entry in a chain view.
func AnchorIn(v *ledger.State, b ledger.Batch) chains.Anchor {
	a := AnchorOf(b)
	_, a.Prompt = v.FinalBody(b)
	return a
}

// settledMillis is how long after its plan a batch that has paid stays in the view. It covers 300 of
// Solana's blocks at 0.6 s each, after which an unsettled batch would have expired.
const settledMillis = 180_000

// settledLately returns the sweeps that were paid a moment ago, and the newest such payout. Solana's
// follower polls balances. If other members settle a batch between two of its polls, and a deposit of the same amount
// restores the balance, only the anchor tells it to read the history. All payouts leave the same vault, so one is enough.
func settledLately(v *ledger.State, chain string) (anchors []chains.Anchor) {
	hasPayout := false
	for id := v.NextBatch; id > 0; id-- {
		b, ok := v.Batches.Get(id - 1)
		if !ok || b.Newest().Millis+settledMillis < v.Millis { // Earlier batches were first planned before this one.
			break
		}
		if !b.Done || b.Kind != ledger.BatchPay || b.Chain != chain {
			continue
		}
		o, _ := v.Outflows.Get(b.Outflows[0])
		if o.State == ledger.Paid && (o.Kind == ledger.OutflowSweep || !hasPayout) {
			anchors, hasPayout = append(anchors, AnchorIn(v, b)), hasPayout || o.Kind != ledger.OutflowSweep
		}
	}
	return anchors
}

// NativeReceived returns chains.View.Native for one EVM network.
func NativeReceived(v *ledger.State, chain string) func(string, uint64, fixed.Int) (fixed.Int, ledger.NativeWord) {
	return func(a string, height uint64, balance fixed.Int) (fixed.Int, ledger.NativeWord) {
		return v.NativeReceivedOn(chain, a, height, balance)
	}
}

// Obsolete reports whether an arrival is at a vault or an escrow and can never be counted. On a UTXO chain, a vote or a
// disaster recovery can let in a recent coin, and the operators' float can be of any age.
func Obsolete(v *ledger.State, f ledger.InflowFact) bool {
	w, _ := v.Watched.Get(f.Chain + "/" + f.Address)
	if w.Purpose == ledger.PurposeEscrow {
		return !v.WantsEscrowCoin(f)
	}
	if w.Purpose != ledger.PurposeVault || !ledger.IsUTXO(f.Chain) {
		return w.Purpose == ledger.PurposeVault
	}
	tip, _ := v.Tips.Get(f.Chain)
	return f.Height+ledger.WantedBlocksOn(f.Chain) < tip.Height && !v.FloatWanted(w)
}

// isDust reports whether an arrival is below its pool's minimum deposit, and is no coin on which the ledger relies.
func isDust(v *ledger.State, f ledger.InflowFact) bool {
	p, _ := v.Pools.Get(f.Asset)
	return f.Amount.Less(p.Param.MinSupply) && !v.Follows(f.ID)
}

// retiredVaults returns the addresses of a chain's vaults under retired keys.
func retiredVaults(v *ledger.State, chain string) (all []string) {
	for _, role := range address.FamilyOf(chain).Vaults {
		for _, w := range v.RetiredVaults(chain, role) {
			all = append(all, w.PaidAt())
		}
	}
	return all
}

// Estimates returns the payments on a chain that wait for the members' cost estimates.
func Estimates(v *ledger.State, chain string) map[string]ledger.GasAsk {
	asks := v.GasAsks()
	maps.DeleteFunc(asks, func(_ string, a ledger.GasAsk) bool {
		if a.Chain == "" {
			return chain != ledger.Ethereum
		}
		return a.Chain != chain
	})
	return asks
}

// watched exposes the ledger's addresses on one chain. It copies nothing, so its cost does not depend on their number.
type watched struct {
	v      *ledger.State
	prefix string // the chain's name and a slash, with which the keys begin
}

func (w watched) Registered() uint64 { return uint64(w.v.Watched.Len()) }

func (w watched) Number(n uint64) (string, bool) {
	return w.v.Watched.NumberOn(strings.TrimSuffix(w.prefix, "/"), n)
}

func (w watched) From(address string) (uint64, bool) {
	a, ok := w.v.Watched.Get(w.prefix + address)
	return a.From, ok
}

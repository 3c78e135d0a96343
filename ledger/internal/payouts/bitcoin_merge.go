package payouts

import (
	"slices"
	"strings"

	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/batches"
	"github.com/coffer-network/coffer/ledger/internal/core"
	"github.com/coffer-network/coffer/ledger/internal/custody"
)

// Consolidate merges a vault's smallest coins into two if it has more than many spare coins.
func (x *Execution) Consolidate(chain, role string, many int) {
	s := x.State
	vault, ok := s.Custody.Vault(chain, role)
	if !ok || s.Custody.HaltOf(core.CoinAsset(chain)) != "" {
		return
	}
	// A stranger can make the smallest coins too small to pay for their own merge.
	if x.mergeSmallest(vault, 0, many) == core.BelowMin && s.Has(core.SmallCoins) {
		x.mergeSmallest(vault, x.State.worthMerging(vault), many)
	}
}

// mergeSmallest merges the smallest coins of at least some value, if the vault has more than many of them.
func (x *Execution) mergeSmallest(vault custody.Watch, least uint64, many int) core.Code {
	coins := firstCoins(x.State.smallest(x.State.walletAt(vault), least), max(many+1, MaxInputs))
	if len(coins) <= many {
		return core.OK
	}
	coins = coins[:min(len(coins), MaxInputs)]
	slices.Reverse(coins)
	return x.try(func(x *Execution) core.Code { return x.PlanMerge(vault, coins) })
}

// worthMerging returns a value of which MaxInputs coins pay for their merge, and leave the two outputs that PlanMerge needs.
func (s *State) worthMerging(vault custody.Watch) uint64 {
	c, _ := s.Chain(vault.Chain)
	rate, _ := s.FreshRate(vault.Chain)
	return core.DustOf(c.Name) + spendVB(vault.Address)*(2*rate.Rate+2*c.MaxRate/MaxInputs)/1000
}

// PlanMerge plans a transaction that spends a vault's coins back to the vault. One half is an
// internal outflow, so that it is settled like any other, and the other half is change.
func (x *Execution) PlanMerge(vault custody.Watch, coins []custody.Coin) core.Code {
	s := x.State
	c, _ := s.Chain(vault.Chain)
	rate, ok := s.FreshRate(vault.Chain)
	if !ok {
		return core.Halted
	}
	tip := s.Tips.At(vault.Chain).Height
	coins = slices.Clone(coins)
	i := slices.IndexFunc(coins, s.Anchors)
	if i < 0 {
		return core.NoLiquidity // No coin can be the anchor.
	}
	coins[0], coins[i] = coins[i], coins[0]
	slices.SortFunc(coins[1:], func(a, b custody.Coin) int { return strings.Compare(a.Outpoint, b.Outpoint) })
	tx := batches.BitcoinTx{LockTime: tip, Rate: rate.Rate}
	var sum uint64
	for _, k := range coins {
		tx.Inputs = append(tx.Inputs, s.input(k))
		sum += k.Sats
	}
	own := batches.ScriptLen(vault.Address)
	tx.Fee = (batches.BitcoinVSize(len(coins), batches.Taproots(tx.Inputs), own, own)*rate.Rate + 999) / 1000
	if sum < tx.Fee || (sum-tx.Fee)/2 < core.DustOf(c.Name)+spendVB(vault.Address)*c.MaxRate/1000 {
		return core.BelowMin
	}
	half := (sum - tx.Fee) / 2
	o := x.NewOutflow(core.Outflow{Kind: core.OutflowMerge, Asset: core.CoinAsset(c.Name), Gross: fixed.New(half), To: vault.Address})
	tx.Outputs = []batches.BitcoinOut{{Address: vault.Address, Sats: half, Outflow: o.ID}, {Address: vault.Address, Sats: sum - tx.Fee - half}}
	b := x.NewBatch(vault.Chain, tx.Inputs[0].Outpoint, vault, []core.Outflow{o}, []fixed.Int{{}})
	x.freeze(tx, b.ID)
	x.committee().OpenAttempt(b, batches.Attempt{Kind: batches.AttemptFirst, Bitcoin: &tx})
	return core.OK
}

// NoteRate records the agreed fee rate once an hour, and keeps a week of records.
func (x *Execution) NoteRate(chain string) {
	r, ok := x.State.FreshRate(chain)
	if !ok || !x.Every(address.OnNetwork(chain, "rates"), 3600) {
		return
	}
	p := x.State.Two
	hours := append(slices.Clone(p.HourlyOn.Get(chain, p.Hourly)), r.Rate)
	p.HourlyOn.Set(chain, &p.Hourly, hours[max(0, len(hours)-rateHours):])
}

// CheapToday reports whether the agreed fee rate is in the lowest quartile of the past week.
func (s *State) CheapToday(chain string) bool {
	r, ok := s.FreshRate(chain)
	week := slices.Sorted(slices.Values(s.Two.HourlyOn.Get(chain, s.Two.Hourly)))
	if !ok || len(week) == 0 {
		return false
	}
	return r.Rate <= week[(len(week)-1)/4]
}

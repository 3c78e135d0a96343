package payouts

import (
	"cmp"
	"iter"
	"slices"

	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/batches"
	"github.com/coffer-network/coffer/ledger/internal/core"
	"github.com/coffer-network/coffer/ledger/internal/custody"
	"github.com/coffer-network/coffer/ledger/internal/storage"
)

// Bitcoin and the other UTXO chains (spec: outflows §3.1, §6.4, §7). The planner needs no state, because every
// vault, batch and coin names its chain.

// MaxInputs is the most coins that one transaction spends.
const MaxInputs = 100

// maxNoChange returns the most that may go to the fee instead of a change output. It is 5,000 satoshis on
// Bitcoin and grows with a chain's dust limit, which it must exceed.
func maxNoChange(chain string) uint64 { return 5_000 * core.DustOf(chain) / core.DustSats }

// coinWaitMillis is two rounds of six Bitcoin blocks. A payout that has lacked coins for
// this long is no longer passed by younger ones while change is on its way back.
const coinWaitMillis = 2 * core.HourMillis

// recipient is the destination and amount of an output to plan.
type recipient struct {
	To    string
	Gross uint64 // satoshis, including the user's share of the fee
}

// bitcoinPlan builds the transaction that pays the recipients. It selects the vault's coins largest
// first, and includes a final coin as the anchor. If heir is set, that coin is the anchor
// (spec: outflows B2, U2, U3). The fee is split evenly among the recipients, with the remainder charged
// to the first. The rest of the inputs returns as change. From protocol version 3 on, the minter prefers
// the smallest coin that suffices alone, and splits its change for the payouts that are waiting.
func (s *State) bitcoinPlan(vault custody.Watch, heir string, pays []recipient, waiting int) (tx batches.BitcoinTx, fees []fixed.Int, code core.Code) {
	c, _ := s.Chain(vault.Chain)
	dust := core.DustOf(c.Name)
	rate, ok := s.FreshRate(c.Name)
	if !ok {
		return tx, nil, core.Halted
	}
	net := storage.Must(custody.BitcoinNetwork(c))
	lens := make([]int, 0, len(pays)+1)
	var gross uint64
	for _, p := range pays {
		script, err := address.ScriptOf(net, p.To)
		if err != nil {
			return tx, nil, core.DestinationRefused
		}
		lens, gross = append(lens, len(script)), gross+p.Gross
	}
	tip := s.Tips.At(c.Name).Height
	anchors := s.Anchors

	var picked []custody.Coin
	var sum uint64
	anchored := false
	pick := func(k custody.Coin) { picked, sum, anchored = append(picked, k), sum+k.Sats, anchored || anchors(k) }
	if heir != "" {
		if s.Custody.RetiredCoin(s.Coins.At(heir)) {
			return tx, nil, core.NoLiquidity // It waits for the heir's successor.
		}
		pick(s.Coins.At(heir))
		anchored = true
	}
	wallet := s.walletAt(vault)
	if s.Has(core.BoundedPlanning) && sum+s.Coins.FreeSats(wallet) < gross {
		return tx, nil, core.NoLiquidity
	}
	pickFirst := func(coins iter.Seq[custody.Coin]) {
		for k := range coins {
			pick(k)
			break
		}
	}
	if s.Version >= 3 && heir == "" && vault.Path.Role == address.RoleMinter && gross > 0 {
		pickFirst(only(s.smallest(wallet, gross), anchors))
	}
	for k := range s.largest(wallet) {
		if sum >= gross {
			break
		}
		if len(picked) == MaxInputs && s.Has(core.BoundedPlanning) {
			return tx, nil, core.OutflowCap // The coins must be consolidated first.
		}
		pick(k)
	}
	if !anchored { // Add the smallest coin that can be the anchor.
		pickFirst(only(s.smallest(wallet, 0), anchors))
	}
	if sum < gross || !anchored {
		return tx, nil, core.NoLiquidity
	}
	kvb := func(vsize uint64) uint64 { return (vsize*rate.Rate + 999) / 1000 }
	leastChange := min(dust+kvb(spendVB(vault.Address)), maxNoChange(c.Name)+1) // that is worth keeping
	// Change that goes to the miners is the pool's loss, and a client can choose it. From protocol
	// version 3 on, one further coin makes it worth keeping: the smallest that does so alone,
	// because the payees pay for every input and a stranger can deposit many tiny coins.
	unpicked := func(k custody.Coin) bool { return !slices.Contains(picked, k) }
	if s.Version >= 3 && sum > gross && sum-gross < leastChange && len(picked) < MaxInputs {
		pickFirst(only(s.smallest(wallet, leastChange-(sum-gross)), unpicked))
	}
	if len(picked) > MaxInputs {
		return tx, nil, core.OutflowCap // The coins must be consolidated first.
	}
	first := 0
	if heir == "" {
		first = slices.IndexFunc(picked, anchors) // The largest final coin is the anchor.
	}
	anchor := picked[first]
	picked = append([]custody.Coin{anchor}, slices.Delete(slices.Clone(picked), first, first+1)...)
	slices.SortFunc(picked[1:], func(a, b custody.Coin) int { return cmp.Compare(a.Outpoint, b.Outpoint) })

	change := sum - gross
	parts := uint64(0)
	if change >= leastChange {
		parts = changeParts(vault, change, len(firstCoins(s.largest(wallet), len(picked)+plentyCoins))-len(picked))
		if waiting > 0 {
			left := firstCoins(only(s.largest(wallet), unpicked), waiting)
			if !core.HasPoolVault(c.Name) { // Payouts have no least size there, so this one stands for those that wait.
				left = slices.DeleteFunc(left, func(k custody.Coin) bool { return k.Sats < gross })
			}
			parts = max(parts, contendedParts(change, left, waiting))
		}
	}
	var topUp uint64 // Without a further coin, the payees pay what the change lacks to be relayed.
	if s.Version >= 3 && parts == 0 && change > 0 {
		topUp = dust - min(change, dust)
		parts, change = 1, change+topUp
	}
	for range parts {
		lens = append(lens, batches.ScriptLen(vault.Address))
	}
	tx = batches.BitcoinTx{LockTime: tip, Rate: rate.Rate}
	for _, k := range picked {
		tx.Inputs = append(tx.Inputs, s.input(k))
	}
	fee := kvb(batches.BitcoinVSize(len(picked), batches.Taproots(tx.Inputs), lens...))
	n := uint64(len(pays))
	tx.Fee = fee
	fee += topUp
	for i, p := range pays {
		part := fee / n
		if i == 0 {
			part += fee % n
		}
		if n == 1 && (part >= p.Gross || p.Gross-part < dust) {
			return tx, nil, core.BelowMin
		}
		fees = append(fees, fixed.New(part))
		tx.Outputs = append(tx.Outputs, batches.BitcoinOut{Address: p.To, Sats: p.Gross - min(part, p.Gross)})
	}
	for i := range parts {
		out := batches.BitcoinOut{Address: vault.Address, Sats: change / parts}
		if i == 0 {
			out.Sats += change % parts
		}
		tx.Outputs = append(tx.Outputs, out)
	}
	if parts == 0 {
		tx.Fee += change
	}
	return tx, fees, core.OK
}

// bitcoinVault is the vault that pays a boosted or a standard payout.
func (s *State) bitcoinVault(chain string, boosted bool) (custody.Watch, bool) {
	if boosted {
		return s.Custody.Vault(chain, address.RolePool)
	}
	return s.Custody.Vault(chain, address.RoleMinter)
}

func (bitcoinPlanner) plan(x *Execution, o core.Outflow, a core.AssetParam) core.Code {
	vault, ok := x.State.bitcoinVault(a.Chain, o.Boosted)
	if !ok {
		return core.Halted
	}
	if o.Kind == core.OutflowRecoup && x.State.Custody.RetiredAt(a.Chain, o.To) {
		pool, _ := x.State.Custody.Vault(a.Chain, address.RolePool)
		o.To = pool.Address
	}
	_, code := x.planBitcoinBatch(vault, []core.Outflow{o})
	return code
}

// planBitcoinBatch plans one transaction for outflows that share a vault and, if they have one, an heir. If an
// outflow's share of the fee exceeds its Max fee or leaves only dust, it is listed in too and nothing is planned.
func (x *Execution) planBitcoinBatch(vault custody.Watch, os []core.Outflow) (too []uint64, code core.Code) {
	s := x.State
	pays := make([]recipient, len(os))
	for i, o := range os {
		gross, ok := o.Gross.Uint64()
		if !ok {
			return nil, core.Arith
		}
		pays[i] = recipient{o.To, gross}
	}
	tx, fees, code := s.bitcoinPlan(vault, os[0].Heir, pays, s.waitingBehind(os[0]))
	if code != core.OK {
		return nil, code
	}
	for i, o := range os {
		if o.MaxFee.Less(fees[i]) && o.Account != "" || tx.Outputs[i].Sats < core.DustOf(vault.Chain) {
			too = append(too, o.ID) // It waits, and other payouts pass it.
		}
		tx.Outputs[i].Outflow = o.ID
	}
	if len(too) > 0 {
		return too, core.FeeTooHigh
	}
	b := x.NewBatch(vault.Chain, tx.Inputs[0].Outpoint, vault, os, fees)
	x.freeze(tx, b.ID)
	x.committee().OpenAttempt(b, batches.Attempt{Kind: batches.AttemptFirst, Bitcoin: &tx})
	return nil, core.OK
}

// changeParts returns the number of change outputs. The pool vault splits its change so that it is
// not left with a single coin that is reserved for a whole block (spec: outflows U5).
func changeParts(vault custody.Watch, change uint64, left int) uint64 {
	if vault.Path.Role != address.RolePool || left >= plentyCoins {
		return 1
	}
	const worthwhile = 2 * BoostLimit // Each part must cover a few payouts.
	return min(max(change/worthwhile, 1), ChangePartsMost)
}

// contendedParts is into how many outputs the minter's change is split while other payouts wait
// and too few coins are left for them. Otherwise each would wait six blocks for the change of the
// one before (spec: outflows U5).
func contendedParts(change uint64, left []custody.Coin, waiting int) uint64 {
	const worthwhile = 2 * BoostLimit // a standard payout is larger than BoostLimit
	for _, k := range left {
		if k.Sats >= worthwhile {
			waiting--
		}
	}
	return max(min(change/worthwhile, uint64(max(waiting, 0))+1, ChangePartsMost), 1)
}

// waitingBehind counts the other standard payouts of the asset in the queue. It is 0 for a payout
// whose Max fee was too low before, so that this one does not have to pay for further outputs.
func (s *State) waitingBehind(o core.Outflow) (n int) {
	if s.Version < 3 || o.Boosted || o.Stall == core.StallTerms {
		return 0
	}
	for id := range s.Queue.All() {
		if other := s.Outflows.Row(id); other.Asset == o.Asset && !other.Boosted && id != o.ID && other.Stall != core.StallTerms {
			if n++; n == plentyCoins {
				break
			}
		}
	}
	return n
}

// planFailed lets a payout that lacks coins keep its place, or merges coins for it.
func (bitcoinPlanner) planFailed(x *Execution, t *queueTurn, o core.Outflow, code core.Code, keep bool) bool {
	s := x.State
	if code != core.NoLiquidity && code != core.OutflowCap && (code != core.FeeTooHigh || !s.awaitsLargeCoin(o)) {
		return false
	}
	chain := s.chainOf(o)
	change := s.returningChange(chain)
	if !change.IsZero() && s.Millis-o.Created > coinWaitMillis {
		t.keepPlace(o)
	}
	if keep && code == core.OutflowCap && change.Less(o.Gross) { // dust is not merged for a payout that the change will cover
		x.Consolidate(chain, address.RoleMinter, MaxInputs)
	}
	return true
}

// awaitsLargeCoin reports whether a payout's fee is too high only because it would have to spend many small coins, while
// enough change is on its way back. It then lacks coins, and has not stalled on its own terms.
func (s *State) awaitsLargeCoin(o core.Outflow) bool {
	chain := s.chainOf(o)
	vault, _ := s.bitcoinVault(chain, o.Boosted)
	gross, _ := o.Gross.Uint64()
	if !s.Has(core.SmallCoins) || s.returningChange(chain).Less(o.Gross) || len(firstCoins(s.smallest(s.walletAt(vault), gross), 1)) > 0 {
		return false
	}
	c, _ := s.Chain(chain)
	rate, _ := s.FreshRate(chain)
	return !o.MaxFee.Less(fixed.New((usualVSize(c)*rate.Rate + 999) / 1000))
}

// usualVSize returns the size of a transaction with one input, the largest payee and change.
func usualVSize(c core.ChainParam) uint64 {
	if c.Taproot {
		return batches.BitcoinVSize(1, 1, 34, batches.TaprootScript)
	}
	return batches.BitcoinVSize(1, 0, 34, batches.KeyHashScript)
}

// returningChange is the change of the minter's recent transactions that are not final yet. An
// older transaction may be stuck, and nothing waits for it.
func (s *State) returningChange(chain string) fixed.Int {
	var sum uint64
	for id := range s.Live.All() {
		b := s.Batches.Row(id)
		if b.Chain != chain || b.Vault != address.RoleMinter || s.Millis-b.Attempts[0].Millis >= coinWaitMillis {
			continue
		}
		for _, out := range b.Newest().Bitcoin.Outputs {
			if out.Outflow == 0 {
				sum += out.Sats
			}
		}
	}
	return fixed.New(sum)
}

func (bitcoinPlanner) shortage(s *State, o core.Outflow, a core.AssetParam) PlanWait {
	vault, _ := s.bitcoinVault(a.Chain, o.Boosted)
	return PlanWait{Code: core.NoLiquidity, Asset: a.ID, Need: o.Gross, Have: fixed.New(s.spareSats(vault))}
}

func (bitcoinPlanner) quote(s *State, a core.AssetParam, to string, gross fixed.Int) (fee, suggested fixed.Int, code core.Code) {
	c, _ := s.Chain(a.Chain)
	rate, ok := s.FreshRate(a.Chain)
	if !ok {
		return fixed.Int{}, fixed.Int{}, core.Halted
	}
	vsize := usualVSize(c)
	var topUp uint64
	if sats, ok := gross.Uint64(); ok {
		if vault, ok := s.bitcoinVault(a.Chain, s.boosts(core.Outflow{Asset: a.ID, Account: "any", Gross: gross})); ok {
			if tx, fees, code := s.bitcoinPlan(vault, "", []recipient{{to, sats}}, 0); code == core.OK {
				vsize = tx.VSize()
				if paid, _ := fees[0].Uint64(); paid > tx.Fee {
					topUp = paid - tx.Fee
				}
			}
		}
	}
	return fixed.New((vsize*rate.Rate+999)/1000 + topUp), fixed.New((vsize*min(c.MaxRate, quoteRoom*rate.Rate)+999)/1000 + topUp), core.OK
}

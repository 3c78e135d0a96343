package payouts

import (
	"cmp"
	"slices"

	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/batches"
	"github.com/coffer-network/coffer/ledger/internal/committee"
	"github.com/coffer-network/coffer/ledger/internal/core"
	"github.com/coffer-network/coffer/ledger/internal/custody"
)

const (
	// The number of blocks without a spend of the anchor before the first and each later fee bump.
	FirstBumpBlocks = 6
	NextBumpBlocks  = 3
	minRelayKvB     = 1_000 // sat/kvB that a replacement pays for its own size
)

func (bitcoinPlanner) again(x *Execution, b batches.Batch, over bool) {
	if x.State.isBitcoinMove(b) {
		b.Cancel = "" // A move already does what a cancel would do.
	}
	x.retryOrReplace(b, over, x.State.bumpDue(b) || !x.State.Holds(b))
}

// bumpDue reports whether enough blocks have passed without a spend of the anchor for a fee bump. A
// batch that has reached its limit of transactions is only retried.
func (s *State) bumpDue(b batches.Batch) bool {
	if b.Full(false) {
		return false
	}
	wait := uint64(NextBumpBlocks)
	if b.Bodies() == 1 {
		wait = FirstBumpBlocks
	}
	if s.Millis < b.Planned+SigningMillis(b.Newest()) && s.Has(core.TimeToSign) {
		return false // A bump would discard the signatures that members have made so far.
	}
	return s.Tips.At(b.Chain).Height >= b.Tip+wait
}

// SigningMillis returns how long members may need for the ECDSA signatures of a transaction, which they make one after
// the other. Each gets the deadline of a session on idle nodes, which grows with the number of signers.
func SigningMillis(a batches.Attempt) (millis uint64) {
	const millisPerPeer = 15_000
	for _, in := range a.Bitcoin.Inputs {
		if !in.Taproot {
			millis += millisPerPeer * uint64(max(2, a.M-1))
		}
	}
	return millis
}

// Holds reports whether every input of a batch's newest transaction is still available to it. An input is not if it was
// reversed, spent or taken by another batch. Members then do not sign, and a replacement is planned at once.
func (s *State) Holds(b batches.Batch) bool {
	tx := b.Newest().Bitcoin
	return tx == nil || !slices.ContainsFunc(tx.Inputs, func(in batches.BitcoinIn) bool {
		k, _ := s.inputCoin(in.Outpoint)
		return k.Batch != b.ID && k.State != custody.CoinReusable
	})
}

func (bitcoinPlanner) replace(x *Execution, b batches.Batch, next *batches.Attempt) (short fixed.Int, code core.Code) {
	next.Bitcoin, code = x.replaceBitcoin(b, next.Kind)
	return short, code
}

// replaceBitcoin builds the next transaction of a batch. It has the same anchor as its first input, keeps the
// payments unless it is a cancel or a move, and returns the rest to the vault (spec: outflows B1, B3, B7). Its fee
// satisfies BIP-125, as both backends apply it, against every earlier attempt that may be in a mempool (§3.2).
func (x *Execution) replaceBitcoin(b batches.Batch, kind batches.AttemptKind) (*batches.BitcoinTx, core.Code) {
	s := x.State
	c, _ := s.Chain(b.Chain)
	today, ok := s.FreshRate(b.Chain)
	vault, has := s.Custody.VaultOf(b)
	if !ok || !has {
		return nil, core.Halted
	}
	retired := s.Custody.Retired(b.Key)
	if retired && (!s.newKeysProven() || kind != batches.AttemptCancel && !s.isBitcoinMove(b)) {
		return nil, core.Halted
	}
	var rateMax, feeMax uint64
	for _, a := range b.Attempts {
		if s.Dead(*a.Bitcoin) {
			continue // It is in no mempool, so it need not be outbid.
		}
		rateMax, feeMax = max(rateMax, a.FeeRate()), max(feeMax, a.Bitcoin.Fee)
	}
	rate := max(today.Rate, min((rateMax*5+3)/4, c.MaxRate), rateMax+minRelayKvB)
	least := feeMax + s.descendantFees(b.ID) // Descendants are evicted too.
	if kind == batches.AttemptReprice && today.Rate < rateMax {
		rate, least = today.Rate, 0 // Only one of the two transactions can confirm.
	}
	if rate > c.MaxRate && retired && (!s.Evacuates(b) || !s.Holds(b)) {
		rate, least = c.MaxRate, 0 // It cannot outbid the earlier attempts, but they may never be signed.
	}
	if rate > c.MaxRate {
		return nil, core.FeeTooHigh
	}

	// Use the newest inputs that the batch still holds, and add further coins if needed.
	tx := batches.BitcoinTx{LockTime: s.Tips.At(b.Chain).Height, Rate: rate}
	var sum uint64
	add := func(k custody.Coin) {
		tx.Inputs = append(tx.Inputs, s.input(k))
		sum += k.Sats
	}
	for _, in := range b.Newest().Bitcoin.Inputs {
		if k, ok := s.inputCoin(in.Outpoint); ok && (k.Batch == b.ID || retired && k.State == custody.CoinReusable) {
			add(k)
		}
	}
	if len(tx.Inputs) == 0 || tx.Inputs[0].Outpoint != b.Anchor {
		return nil, core.Halted // The anchor is no longer spendable. An attestation will give the cause.
	}
	var spare []custody.Coin
	if s.movesDeposit(b) {
		if deposit, _ := s.inputCoin(b.Anchor); !s.depositWorthMoving(deposit, rate) {
			return nil, core.NoLiquidity // The earlier transaction confirms when fees have fallen.
		}
	} else if kind == batches.AttemptCancel || !s.Holds(b) || !address.UTXOOf(b.Chain).NoReplacement { // A refused bump would only lock a coin.
		wallet := custody.Wallet{Chain: b.Chain, Pool: s.Custody.OfPool(vault.Address), Generation: committee.KeyGenerationOf(b.Key)}
		spare = firstCoins(only(s.largest(wallet), func(k custody.Coin) bool {
			return !retired || !slices.ContainsFunc(tx.Inputs, func(in batches.BitcoinIn) bool { return in.Outpoint == k.Outpoint })
		}), MaxInputs+1)
	}
	for {
		if code := s.outputs(&tx, b, kind, vault.Address, sum, rate, least); code != core.NoLiquidity {
			if code != core.OK {
				return nil, code
			}
			break
		}
		if len(spare) == 0 {
			return nil, core.NoLiquidity
		}
		if len(tx.Inputs) == MaxInputs {
			return nil, core.OutflowCap
		}
		add(spare[0])
		spare = spare[1:]
	}
	slices.SortFunc(tx.Inputs[1:], func(a, b batches.BitcoinIn) int { return cmp.Compare(a.Outpoint, b.Outpoint) })
	if tx.Fee*1000 > tx.VSize()*c.MaxRate+maxNoChange(b.Chain)*1000 {
		return nil, core.FeeTooHigh
	}
	x.freeze(tx, b.ID)
	s.describeMove(b, tx)
	return &tx, core.OK
}

// Dead reports whether a transaction can never confirm, because a final transaction has spent one of its inputs. A
// reversed deposit does not count, since it may confirm again together with the transaction that spends it.
func (s *State) Dead(tx batches.BitcoinTx) bool {
	return slices.ContainsFunc(tx.Inputs, func(in batches.BitcoinIn) bool {
		k, held := s.inputCoin(in.Outpoint)
		return held && k.State == custody.CoinSpent || !held && s.Inflows.At(in.Outpoint).State != core.InflowUndone
	})
}

// outputs sets the outputs and fee of a replacement. It returns NoLiquidity if the inputs are insufficient.
func (s *State) outputs(tx *batches.BitcoinTx, b batches.Batch, kind batches.AttemptKind, vault string, sum, rate, least uint64) core.Code {
	fee := func() uint64 {
		vsize := tx.VSize()
		f := (vsize*rate + 999) / 1000
		if least > 0 {
			f = max(f, least+vsize*minRelayKvB/1000)
		}
		return f
	}
	cost := (spendVB(vault)*rate + 999) / 1000
	if s.Custody.Retired(b.Key) {
		cost = 0 // An output that is barely worth spending is better than a coin under a retired key.
	}
	if s.isBitcoinMove(b) {
		tx.Outputs = []batches.BitcoinOut{{Address: vault, Outflow: b.Outflows[0]}}
		if tx.Fee = fee(); sum < tx.Fee+core.DustOf(b.Chain) {
			return core.NoLiquidity
		}
		tx.Outputs[0].Sats = sum - tx.Fee
		return core.OK
	}
	if kind == batches.AttemptCancel {
		// Each outflow gets its own heir, so that none waits for another. A refund frees the heir,
		// and a new payment spends it (§3.4).
		tx.Outputs = nil
		for _, id := range b.Outflows {
			tx.Outputs = append(tx.Outputs, batches.BitcoinOut{Address: vault, Heir: id})
		}
		n := uint64(len(tx.Outputs))
		tx.Fee = fee()
		if sum < tx.Fee || (sum-tx.Fee)/n < core.DustOf(b.Chain)+cost {
			return core.NoLiquidity
		}
		part := (sum - tx.Fee) / n
		for i := range tx.Outputs {
			tx.Outputs[i].Sats = part
		}
		tx.Outputs[0].Sats += (sum - tx.Fee) % n
		return core.OK
	}
	var paid uint64
	tx.Outputs = b.Attempts[0].Bitcoin.Payments()
	for _, o := range tx.Outputs {
		paid += o.Sats
	}
	tx.Fee = fee()
	if sum < paid+tx.Fee {
		return core.NoLiquidity
	}
	alone := tx.Outputs
	tx.Outputs = append(slices.Clone(alone), batches.BitcoinOut{Address: vault})
	tx.Fee = fee()
	if sum >= paid+tx.Fee+core.DustOf(b.Chain)+cost {
		tx.Outputs[len(alone)].Sats = sum - paid - tx.Fee
		return core.OK
	}
	tx.Outputs = alone
	if sum-paid-fee() > maxNoChange(b.Chain) {
		return core.NoLiquidity // The excess is too large for a fee. Another coin will turn it into change.
	}
	tx.Fee = sum - paid
	return core.OK
}

// ReuseCoins lets other batches use the coins that a batch has reserved for twelve hours, except
// its anchor (spec: outflows §3.7). Their transactions then conflict with the batch's. The anchor
// is never released, so nothing is paid twice.
func (x *Execution) ReuseCoins(chain string) {
	if x.State.Custody.HaltOf(core.CoinAsset(chain)) != "" {
		return // Otherwise it would plan a fee bump for each batch.
	}
	for _, p := range x.State.Coins.Keys() {
		k := x.State.Coins.At(p)
		if k.State != custody.CoinFrozen || k.Chain() != chain || x.State.Custody.RetiredCoin(k) || x.State.Millis-k.Frozen < ReuseSeconds*1000 {
			continue
		}
		b := x.State.Batches.At(k.Batch)
		if b.Done || b.Spent != nil {
			continue // The batch is on hold or about to be settled.
		}
		if p == b.Anchor || address.UTXOOf(chain).NoReplacement { // Nodes would refuse the other batch's transaction.
			k.Frozen = x.State.Millis
		} else {
			k.State, k.Batch, k.Frozen = custody.CoinReusable, 0, 0
		}
		x.State.Coins.Put(p, k)
		// A payment is bumped only if its gates pass. Again handles those that wait or fail (spec: outflows R-12).
		if p == b.Anchor && (b.Newest().Cancels() || x.State.batchGates(b) == gatesOpen) {
			x.Replace(b, batches.AttemptBump)
		}
	}
}

package payouts

import (
	"cmp"
	"slices"

	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/batches"
	"github.com/coffer-network/coffer/ledger/internal/core"
	"github.com/coffer-network/coffer/ledger/internal/custody"
	"github.com/coffer-network/coffer/ledger/internal/storage"
)

// What is planned for a batch after its first attempt. Every transaction of a
// batch consumes its anchor, so at most one of them ever confirms, whatever is
// signed and whoever sends it when; that is why any of these may be planned
// while the ones before it may still be on their way (spec: outflows §1, §3.2).

const (

	// Bitcoin's cadence, in blocks without a spend of the anchor.
	FirstBumpBlocks = 6
	NextBumpBlocks  = 3
	minRelayKvB     = 1_000 // sat/kvB that a replacement pays for its own size

	// Ethereum's: ledger time without a spend, and how far from the first plan.
	BumpMillis     = 180_000
	MaxFeeMultiple = 5

	// absurdFactor is how far a member's own estimate must be from a plan before
	// it says so.
	absurdFactor = 3
)

// RetryDue plans the next attempt of every batch whose anchor nobody has spent
// and that needs one.
func (x *Execution) RetryDue() {
	for _, id := range x.State.Live.Keys() {
		if b := x.State.Batches.At(id); b.Spent == nil && !b.Done { // one before it may have dropped the next epoch
			x.Again(b, x.State.Millis > b.Newest().Deadline || x.State.Committee.Lost(b))
		}
	}
}

// RetryPayments is retryDue for the payments of one chain.
func (x *Execution) RetryPayments(chain string) {
	for _, id := range x.State.Live.Keys() {
		if b := x.State.Batches.Row(id); b.Kind == batches.BatchPay && b.Chain == chain && b.Spent == nil {
			x.Again(*b, x.State.Millis > b.Newest().Deadline)
		}
	}
}

// Again plans what a batch needs now. over: its newest attempt has had its time,
// or too many of its signers gave it up.
func (x *Execution) Again(b batches.Batch, over bool) {
	if b.Kind != batches.BatchPay {
		if over {
			x.committee().Retry(b)
		}
		return
	}
	if _, _, paused := x.State.PausedBy(); paused || x.State.HaltOfBatch(b) != "" {
		return
	}
	if core.Numbered(b.Chain) {
		if over {
			x.tryAgain(b)
		}
		return
	}
	due, reprice := x.State.bumpDue(b) || !x.State.Holds(b), x.State.absurd(b)
	if !over && !due && !reprice && (b.Cancel == "" || b.Newest().Cancels()) {
		return
	}
	if !b.Newest().Cancels() {
		switch x.State.batchGates(b) {
		case gatesFail:
			due = x.Replace(b, batches.AttemptCancel)
			if !due && over {
				x.event(b, "cancel-waits")
			}
			return // never again the payment: what cannot be cancelled yet waits
		case gatesWait:
			// A gap in a sequence holds up every later one (spec: outflows §4.2).
			if b.Chain == core.Ethereum && x.State.Millis > b.Newest().Deadline+x.State.Params.AttemptMillis {
				x.Replace(b, batches.AttemptCancel)
			}
			return
		}
	}
	switch {
	case reprice && x.Replace(b, batches.AttemptReprice):
	case due && x.Replace(b, batches.AttemptBump):
	case over:
		x.committee().Retry(x.State.Batches.At(b.ID))
	}
}

type gateState uint8

const (
	gatesOpen gateState = iota
	gatesWait           // cannot be evaluated, or stopped: what is paid waits
	gatesFail           // one of the outflows must not be paid any more
)

// batchGates evaluates, for every outflow of a batch, what every plan that pays
// it evaluates anew (spec: outflows R-12).
func (s *State) batchGates(b batches.Batch) gateState {
	if b.Cancel != "" {
		return gatesFail // by vote
	}
	worst := gatesOpen
	for _, id := range b.Outflows {
		o := s.Outflows.At(id)
		switch {
		case o.State == core.Hold:
			return gatesWait
		case failsForGood(s.PlanGates(o)):
			return gatesFail
		case s.PlanGates(o) != core.OK:
			worst = gatesWait
		}
	}
	return worst
}

// failsForGood: the account has become too weak. Everything else is a matter of
// waiting.
func failsForGood(c core.Code) bool {
	return c == core.HealthFactor || c == core.MaxLTV || c == core.NoCollateral
}

// bumpDue: the chain's cadence has passed without a spend of the anchor. A batch
// of 64 transactions only retries.
func (s *State) bumpDue(b batches.Batch) bool {
	if b.Full(false) {
		return false
	}
	if b.Chain == core.Ethereum {
		return s.Millis >= b.Planned+BumpMillis
	}
	wait := uint64(NextBumpBlocks)
	if b.Bodies() == 1 {
		wait = FirstBumpBlocks
	}
	return s.Tips.At(b.Chain).Height >= b.Tip+wait
}

// Holds reports whether a batch holds everything that its newest transaction
// spends. It does not when a further input was undone with its block, was spent,
// or serves another batch by now: then nobody signs, and another transaction is
// planned at once.
func (s *State) Holds(b batches.Batch) bool {
	tx := b.Newest().Bitcoin
	return tx == nil || !slices.ContainsFunc(tx.Inputs, func(in batches.BitcoinIn) bool {
		k := s.Coins.At(in.Outpoint)
		return k.Batch != b.ID && k.State != custody.CoinReusable
	})
}

// absurd: f+1 members, one of them honest, find the price of the newest
// transaction absurd, and so does the agreed rate by now, which may not move as
// fast as the market (spec: outflows §7).
func (s *State) absurd(b batches.Batch) bool {
	a := b.Newest()
	e, ok := s.Committee.EpochNumber(a.Epoch)
	if !ok || len(a.Absurd) < e.F+1 || b.Full(false) {
		return false
	}
	rate, ok := s.FreshRate(b.Chain)
	if !ok {
		return false
	}
	was, is := a.FeeRate(), rate.Rate
	if a.Ethereum != nil {
		is = rate.Tip + 2*rate.Rate
	}
	return 3*is <= 2*was || 2*is >= 3*was
}

// FeeAbsurd: a member's own estimate is more than threefold away from what an
// attempt pays.
func (x *Execution) FeeAbsurd(m core.MemberID, f FeeAbsurd) core.Code {
	s := x.State
	b, ok := s.Batches.Get(f.Batch)
	if !ok || b.Kind != batches.BatchPay || b.Done || b.Spent != nil || b.Newest().Body != f.Body || core.Numbered(b.Chain) {
		return core.OK // about a transaction that is no more the newest, or soon is not
	}
	a := b.Newest()
	if e, ok := s.Committee.EpochNumber(a.Epoch); !ok || !e.Has(m) {
		return core.NotAllowed
	}
	a.Absurd = core.WithMember(a.Absurd, m)
	b.Attempts = slices.Clone(b.Attempts)
	b.Attempts[len(b.Attempts)-1] = a
	s.Batches.Put(b.ID, b)
	return core.OK
}

// FeeIsAbsurd reports whether a member whose own estimate is r should say so of
// an attempt: compared as the ledger compares, clamped alike.
func (s *State) FeeIsAbsurd(chain string, a batches.Attempt, r core.FeeReport) bool {
	if core.Numbered(chain) {
		return false
	}
	p, _ := s.Chain(chain)
	own := min(max(r.Rate, p.MinRate), p.MaxRate)
	if a.Ethereum != nil {
		own = min(max(r.Tip, p.MinTip)+2*own, p.MaxRate)
	}
	return own > absurdFactor*a.FeeRate() || a.FeeRate() > absurdFactor*own
}

// Replace plans another transaction for a batch, on its anchor. What a cancel
// replaces is never paid by this batch again. It reports whether it could.
func (x *Execution) Replace(b batches.Batch, kind batches.AttemptKind) bool {
	if b.Full(kind == batches.AttemptCancel) {
		return false
	}
	var short fixed.Int // wei that a sender lacks
	code := x.try(func(x *Execution) core.Code {
		b := x.State.Batches.At(b.ID)
		if b.Newest().Cancels() {
			kind = batches.AttemptCancel // a cancel is replaced by a dearer cancel
		}
		next := batches.Attempt{K: b.Newest().K + 1, Kind: kind, Body: b.Bodies()}
		var code core.Code
		switch b.Chain {
		case core.Bitcoin:
			next.Bitcoin, code = x.replaceBitcoin(b, kind)
		case core.Ethereum:
			next.Ethereum, short, code = x.State.replaceEthereum(b, kind)
		default:
			code = core.Halted
		}
		if code != core.OK {
			return code
		}
		if kind == batches.AttemptCancel {
			for _, id := range b.Outflows {
				if o := x.State.Outflows.At(id); o.State == core.Planned {
					x.Move(o, core.Cancelling)
				}
			}
		}
		x.committee().OpenAttempt(x.State.Batches.At(b.ID), next)
		return core.OK
	})
	if !short.IsZero() {
		x.moreGas(b, short)
	}
	if code == core.FeeTooHigh && b.Stuck == 0 {
		b = x.State.Batches.At(b.ID)
		b.Stuck = x.State.Millis
		x.State.Batches.Put(b.ID, b)
		x.event(b, "stuck-at-cap")
	}
	return code == core.OK
}

func (x *Execution) event(b batches.Batch, note string) {
	x.Emit(core.Event{Name: "batch", Batch: b.ID, Note: note})
}

// replaceBitcoin makes the next transaction of a batch: the same anchor first,
// every output of the batch as it was, the rest to the vault (spec: outflows
// B1, B3, B7). The fee is what BIP-125 as both backends have it demands against
// every attempt ever planned, whichever of them is in a mempool (§3.2).
func (x *Execution) replaceBitcoin(b batches.Batch, kind batches.AttemptKind) (*batches.BitcoinTx, core.Code) {
	s := x.State
	c, _ := s.Chain(core.Bitcoin)
	today, ok := s.FreshRate(core.Bitcoin)
	vault, has := s.Custody.VaultOf(b)
	if !ok || !has {
		return nil, core.Halted
	}
	var rateMax, feeMax uint64
	for _, a := range b.Attempts {
		if s.Dead(*a.Bitcoin) {
			continue // no mempool holds it, and none has to be outbid
		}
		rateMax, feeMax = max(rateMax, a.FeeRate()), max(feeMax, a.Bitcoin.Fee)
	}
	rate := max(today.Rate, min((rateMax*5+3)/4, c.MaxRate), rateMax+minRelayKvB)
	least := feeMax + s.descendantFees(b.ID) // what is built upon an attempt goes with it
	if kind == batches.AttemptReprice && today.Rate < rateMax {
		rate, least = today.Rate, 0 // whichever of the two lands: it is one payment
	}
	if rate > c.MaxRate {
		return nil, core.FeeTooHigh
	}

	// Whatever the batch still holds of the newest inputs, then further coins.
	tx := batches.BitcoinTx{LockTime: s.Tips.At(core.Bitcoin).Height, Rate: rate}
	var sum uint64
	add := func(k custody.Coin) {
		tx.Inputs = append(tx.Inputs, s.input(k))
		sum += k.Sats
	}
	for _, in := range b.Newest().Bitcoin.Inputs {
		if k, ok := s.Coins.Get(in.Outpoint); ok && k.Batch == b.ID {
			add(k)
		}
	}
	if len(tx.Inputs) == 0 || tx.Inputs[0].Outpoint != b.Anchor {
		return nil, core.Halted // the anchor is not ours to spend: facts will say why
	}
	spare := s.SpareCoins(vault.Address)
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
	if tx.Fee*1000 > tx.VSize()*c.MaxRate+maxNoChange*1000 {
		return nil, core.FeeTooHigh
	}
	x.freeze(tx, b.ID)
	return &tx, core.OK
}

// Dead: an input of a transaction is spent at finality by another, so it never
// confirms and no node holds it. A deposit that was undone may come back, and with
// it what spends it.
func (s *State) Dead(tx batches.BitcoinTx) bool {
	return slices.ContainsFunc(tx.Inputs, func(in batches.BitcoinIn) bool {
		k, held := s.Coins.Get(in.Outpoint)
		return held && k.State == custody.CoinSpent || !held && s.Inflows.At(in.Outpoint).State != core.InflowUndone
	})
}

// outputs fills in what a replacement pays. NoLiquidity: the inputs do not reach.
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
	if kind == batches.AttemptCancel {
		// Each outflow gets an heir of its own: one that is refunded frees its part,
		// one that is paid again descends from it, and none waits for another (§3.4).
		tx.Outputs = nil
		for _, id := range b.Outflows {
			tx.Outputs = append(tx.Outputs, batches.BitcoinOut{Address: vault, Heir: id})
		}
		n := uint64(len(tx.Outputs))
		tx.Fee = fee()
		if sum < tx.Fee || (sum-tx.Fee)/n < core.DustSats+cost {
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
	if sum >= paid+tx.Fee+core.DustSats+cost {
		tx.Outputs[len(alone)].Sats = sum - paid - tx.Fee
		return core.OK
	}
	tx.Outputs = alone
	if sum-paid-fee() > maxNoChange {
		return core.NoLiquidity // too much to leave to the miners: another coin makes it change
	}
	tx.Fee = sum - paid
	return core.OK
}

// SpareCoins are the confirmed coins of a vault that no batch holds, largest
// first.
func (s *State) SpareCoins(vault string) []custody.Coin {
	tip := s.Tips.At(core.Bitcoin).Height
	pool := s.Custody.OfPool(vault)
	var coins []custody.Coin
	for _, k := range s.Coins.All() {
		if (k.State == custody.CoinAvailable || k.State == custody.CoinReusable) && k.Height > 0 && k.Height <= tip && s.Custody.OfPool(k.Address) == pool {
			coins = append(coins, k)
		}
	}
	slices.SortFunc(coins, func(a, b custody.Coin) int {
		return cmp.Or(cmp.Compare(b.Sats, a.Sats), cmp.Compare(a.Outpoint, b.Outpoint))
	})
	return coins
}

// freeze has a batch hold the coins of one of its transactions.
func (x *Execution) freeze(tx batches.BitcoinTx, batch uint64) {
	s := x.State
	for _, in := range tx.Inputs {
		if k := s.Coins.At(in.Outpoint); k.Batch != batch {
			k.State, k.Batch, k.Frozen, k.Heir = custody.CoinFrozen, batch, s.Millis, 0
			s.Coins.Put(in.Outpoint, k)
		}
	}
}

// replaceEthereum makes the next transaction of a batch: the same sequence, both
// fees at least a tenth above every attempt before it, which is what nodes ask
// (spec: outflows §4.1). The pool's float bears it; the value never changes.
func (s *State) replaceEthereum(b batches.Batch, kind batches.AttemptKind) (next *batches.EthereumTx, short fixed.Int, code core.Code) {
	c, _ := s.Chain(core.Ethereum)
	today, ok := s.FreshRate(core.Ethereum)
	if !ok {
		return nil, short, core.Halted
	}
	tx := *b.Newest().Ethereum
	var tipMax, capMax uint64
	for _, a := range b.Attempts {
		tipMax, capMax = max(tipMax, a.Ethereum.Tip), max(capMax, a.Ethereum.FeeCap)
	}
	tip := max(today.Tip, (tipMax*110+99)/100, tipMax+1)
	feeCap := max(tip+2*today.Rate, (capMax*110+99)/100, capMax+1)
	most := min(c.MaxRate, MaxFeeMultiple*b.Attempts[0].Ethereum.FeeCap)
	if kind == batches.AttemptReprice && today.Tip+2*today.Rate < capMax {
		feeCap = today.Tip + 2*today.Rate
		tip = min(today.Tip, feeCap)
	} else if feeCap > most {
		// The market may be above what this payout may cost; a replacement that still
		// outbids the attempts before it is worth having.
		feeCap = most
		tip = min(tip, feeCap)
		if feeCap*100 < capMax*110 || tip*100 < tipMax*110 || feeCap <= capMax || tip <= tipMax {
			return nil, short, core.FeeTooHigh
		}
	}
	if kind == batches.AttemptCancel {
		tx.To, tx.Value, tx.Data, tx.Gas = tx.From, fixed.Int{}, nil, TransferGas
	}
	tx.FeeCap, tx.Tip = feeCap, tip
	cost := storage.Must(fixed.Add(storage.Must(fixed.Mul(fixed.New(tx.Gas), fixed.New(feeCap))), tx.Value))
	if have := s.has(b, tx.From); have.Less(cost) {
		return nil, storage.Must(fixed.Sub(cost, have)), core.NoLiquidity
	}
	return &tx, short, core.OK
}

// has is what a sender may put into a transaction of a batch, wei: its float, and
// where the batch moves the pool's own coin that too.
func (s *State) has(b batches.Batch, from string) fixed.Int {
	o, sender := s.Outflows.At(b.Outflows[0]), s.Senders.At(from)
	a, _ := s.Asset(o.Asset)
	switch {
	case o.OwnCoin(a):
		return storage.Must(fixed.Add(sender.Float, storage.Must(fixed.Add(s.nativeFree(a), s.MostTaken(b, a)))))
	case a.IsNative() && o.Kind == core.OutflowSweep:
		return storage.Must(fixed.Add(sender.Float, sender.Unswept))
	}
	return sender.Float
}

// moreGas sends a sweep's address what a dearer sweep costs: its gas was exact
// when it was planned. One transfer at a time; the sweep waits for it.
func (x *Execution) moreGas(b batches.Batch, wei fixed.Int) {
	o := x.State.Outflows.At(b.Outflows[0])
	if o.Kind != core.OutflowSweep || o.After != 0 && x.State.Outflows.At(o.After).State != core.Paid {
		return
	}
	o, _ = x.State.chargeMoreGas(o, wei)
	o.After = x.sendGas(o.From, wei, 0)
	x.State.Outflows.Put(o.ID, o)
}

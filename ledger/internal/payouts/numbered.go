package payouts

import (
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/batches"
	"github.com/coffer-network/coffer/ledger/internal/core"
	"github.com/coffer-network/coffer/ledger/internal/custody"
	"github.com/coffer-network/coffer/ledger/internal/storage"
)

// RecentFact attests the hash of a finalized block that transactions may refer to.
type RecentFact struct {
	Chain  string `cbor:"1,keyasint"`
	Height uint64 `cbor:"2,keyasint"` // block height, a multiple of RecentEvery
	Hash   string `cbor:"3,keyasint"`
}

// Position makes a block that has reached its quorum supersede the lower ones of its chain.
func (f RecentFact) Position() (series string, n uint64) { return f.Chain, f.Height }

// RecentEvery is the interval between attested blocks, which makes members attest the same ones.
const RecentEvery = 25

// OutcomeExpired means that every attempt has expired without paying.
const OutcomeExpired Outcome = 5

const (
	recentMillis     = 10_000 // how long transactions may refer to a block after a quorum attested it
	maxNumberedTries = 20     // attempts of a batch; it ends when the last one pays or expires

	// WideNumberedOpen is how many transactions a vault may have open before their slots are counted. Members sign
	// that many well within one attempt, and the freeNumbers that they check before signing reach beyond them.
	WideNumberedOpen = 96

	// restoredTryMillis is the age up to which a payment keeps its number after a complete recovery. The Internet
	// Computer rejects a transfer that was created a day ago, so further attempts would only delay its expiry.
	restoredTryMillis = 20 * core.HourMillis
)

// byFloat reports whether the operators' float pays the network fee of an outflow.
func byFloat(a core.AssetParam, o core.Outflow) bool {
	return address.ChainOf(a.Chain).Float && (o.Account == "" || !a.PaysItself())
}

// costOf converts the cost of a payment on a numbered chain into base units of the asset that is paid.
func (s *State) costOf(a core.AssetParam, cost uint64) (fixed.Int, core.Code) {
	if a.PaysItself() {
		return fixed.New(cost), core.OK
	}
	return s.FeeIn(a, fixed.New(cost))
}

// numberedFee returns what the transaction of an outflow costs, and how much less than its gross
// amount arrives.
func (s *State) numberedFee(o core.Outflow, a core.AssetParam) (cost uint64, fee fixed.Int, code core.Code) {
	if o.Kind == core.OutflowSweep {
		return o.Gas, storage.Must(fixed.Sub(o.Gross, o.Net)), core.OK // what stays at the address
	}
	cost, known := s.estimated(GasKey(o.ID))
	switch {
	case !known:
		return 0, fee, core.GasUnknown
	case o.Account == "" && byFloat(a, o):
		return cost, fee, core.OK
	}
	if fee, code = s.costOf(a, cost); code == core.OK && (o.Account != "" && o.MaxFee.Less(fee) || !fee.Less(o.Gross)) {
		code = core.FeeTooHigh
	}
	return cost, fee, code
}

// plan plans a payout, sweep or move, once members have estimated its cost.
func (numberedPlanner) plan(x *Execution, o core.Outflow, a core.AssetParam) core.Code {
	s := x.State
	hot, ok := s.numberingVault(o, a.Chain)
	if !ok || s.awaitsRecount(hot, a) {
		return core.Halted
	}
	cost, fee, code := s.numberedFee(o, a)
	if code != core.OK {
		return code
	}
	if o.Account == "" {
		o.Gas = cost
	}
	sender := s.Senders.At(hot.Address)
	switch {
	case !s.numberedSlotFree(o, sender):
		return core.OutflowCap
	case byFloat(a, o) && !s.affords(hot, o, cost):
		return core.NoLiquidity // The operators' float cannot pay the fee.
	}
	sequence := s.sequenceFor(a)
	tx := batches.NumberedTx{Number: s.NextNumber(hot, sequence), Amount: storage.Must(fixed.Sub(o.Gross, fee)), Created: s.Millis, Move: o.Kind == core.OutflowMove}
	if !address.ChainOf(a.Chain).Float {
		tx.Fee = fixed.New(cost)
	}
	next, code := s.numberedTx(o, a, hot, tx)
	if code != core.OK {
		return code
	}
	next.Numbered.PayeeAccount = s.lacksRent(o, *next.Numbered, cost)
	s.Gas.Delete(GasKey(o.ID))
	sender.Open++
	s.Senders.Put(sender.Address, sender)
	s.useNumber(hot, sequence)
	b := x.NewBatch(a.Chain, next.NumberedAnchor(), hot, []core.Outflow{o}, []fixed.Int{fee})
	next.Kind = batches.AttemptFirst
	x.committee().OpenAttempt(b, next)
	return core.OK
}

// lacksRent reports whether the estimate of a user's token payout on Solana has no rent for a token account, which is over
// twice the marker's. The transaction must then not create one, or a payee who closes the account after each estimate
// would collect that rent from the float. A tip that MinTip has raised is not the marker's rent, and tells nothing.
func (s *State) lacksRent(o core.Outflow, tx batches.NumberedTx, cost uint64) bool {
	c, _ := s.Chain(s.chainOf(o))
	usual := address.ChainOf(c.Name).Cost
	return usual != nil && o.Account != "" && tx.Token != "" && tx.Tip > c.MinTip && cost < usual(tx.Price, tx.Tip)+tx.Tip && s.Has(core.PaidRent)
}

// affords reports whether a vault can pay what an outflow takes from its float.
func (s *State) affords(vault custody.Watch, o core.Outflow, cost uint64) bool {
	if s.Custody.Retired(vault.Key) {
		// If no float can refill the vault, a move is tried anyway: operators can send it SOL.
		lacks := s.lacksFees(s.retiredVault(vault), o)
		return lacks.IsZero() || o.Kind == core.OutflowMove && s.SweepFloat(vault.Chain).Less(plus(refillFor(vault.Chain, lacks), fixed.New(cost)))
	}
	need := fixed.New(cost)
	if o.Kind == core.OutflowGas {
		need = plus(need, o.Gross)
	}
	token, _ := s.Asset(o.Asset)
	if _, sold := s.floatCoin(token); sold {
		need = plus(need, s.keptFromTokens(vault.Chain)) // It includes the open transactions.
	} else {
		need = plus(need, s.committedAt(vault))
	}
	return !s.Senders.At(vault.Address).Float.Less(need)
}

// committedAt returns the most that a vault's open transactions take from its float, unless they are repeated.
func (s *State) committedAt(vault custody.Watch) (committed fixed.Int) {
	if !s.Has(core.CommittedFloat) {
		return committed
	}
	for id := range s.Live.All() {
		b := s.Batches.Row(id)
		if b.Chain != vault.Chain || b.Key != vault.Key {
			continue
		}
		o := s.Outflows.Row(b.Outflows[0])
		if a, _ := s.Asset(o.Asset); byFloat(a, *o) {
			committed = plus(committed, fixed.New(plannedCost(*b, *o)))
		}
		if o.Kind == core.OutflowGas {
			committed = plus(committed, o.Gross)
		}
	}
	return committed
}

func (numberedPlanner) planFailed(*Execution, *queueTurn, core.Outflow, core.Code, bool) bool {
	return false
}

func (numberedPlanner) shortage(s *State, _ core.Outflow, a core.AssetParam) PlanWait {
	hot, _ := s.Custody.Vault(a.Chain, address.RoleHot)
	native, _ := s.Native(a.Chain)
	need := plus(fixed.New(address.ChainOf(a.Chain).Most), s.committedAt(hot))
	return PlanWait{Code: core.NoLiquidity, Asset: native.ID, Have: s.Senders.At(hot.Address).Float, Need: need}
}

// numberedTx completes a transaction that has its number, amount, fee and creation time, so that it can be signed now.
func (s *State) numberedTx(o core.Outflow, a core.AssetParam, hot custody.Watch, tx batches.NumberedTx) (next batches.Attempt, code core.Code) {
	c, from := address.ChainOf(a.Chain), hot
	if o.Kind == core.OutflowSweep {
		from = s.Watched.At(a.Chain + "/" + o.From)
	}
	rate, ok := s.FreshRate(a.Chain)
	block := s.Blocks.At(a.Chain)
	if c.Float && !ok || c.Recent && (block.Hash == "" || s.Millis-block.Millis > recentMillis) {
		return next, core.Halted
	}
	next.Deadline = s.Millis + c.TryMillis
	tx.Payer, tx.Owner, tx.Token, tx.To, tx.Decimals = s.signer(hot), s.signer(from), a.Token, o.To, a.Decimals
	tx.Units, tx.Price, tx.Tip, tx.Block, tx.Height, tx.Expiry = c.Units, rate.Rate, rate.Tip, block.Hash, block.Height, next.Deadline
	next.Numbered = &tx
	return next, core.OK
}

// signer returns the signer of a watched address. Its Address receives payments, and may differ from w.Address.
func (s *State) signer(w custody.Watch) batches.Signer {
	c, _ := s.Chain(w.Chain)
	return batches.Signer{Address: storage.Must(address.ChainOf(w.Chain).Signer(c.CAIP2, w.Pub)), Pub: w.Pub, Path: w.Path}
}

// again plans the next attempt of a numbered payment after the last one's deadline. It plans nothing if
// the payment must no longer be made. The old attempts then expire within minutes, which members attest.
func (numberedPlanner) again(x *Execution, b batches.Batch, over bool) {
	s, was := x.State, b.Newest()
	if !over || was.K+1 >= maxNumberedTries || s.batchGates(b) != gatesOpen {
		return
	}
	if s.Host.Restored(was.Epoch) && s.Millis-was.Numbered.Created >= restoredTryMillis {
		return
	}
	if s.Custody.Retired(b.Key) && (!s.Evacuates(b) || s.Millis-was.Numbered.Created >= retiredTryMillis) {
		return
	}
	o := s.Outflows.At(b.Outflows[0])
	a, _ := s.Asset(o.Asset)
	next, code := s.numberedTx(o, a, s.vaultUnder(b.Chain, b.Key), *was.Numbered)
	if code != core.OK {
		return
	}
	next.K, next.Kind, next.Body = was.K+1, batches.AttemptReprice, was.Body+1
	next.Numbered.Price = s.retryPrice(b, next)
	x.committee().OpenAttempt(b, next)
	b = s.Batches.At(b.ID)
	b.Attempts = b.Attempts[len(b.Attempts)-1:]
	s.Batches.Put(b.ID, b)
}

// retryFactors multiply the agreed price of a compute unit in a batch's successive attempts on Solana. No report of
// recent fees shows what a transaction must pay, because strangers can raise or lower it, so only a transaction that has
// not arrived is a sign of congestion. The factors repeat, which keeps the priority fees of all maxNumberedTries
// attempts at the usual price to 444,400 lamports. That is less than the marker's rent, which a payee who makes them fail
// has paid or is charged instead (chargesExpiry).
var retryFactors = [...]uint64{1, 10, 100, 1_000}

// retryPrice returns the price of a compute unit in a batch's next attempt. A retired vault holds only the usual fee.
func (s *State) retryPrice(b batches.Batch, next batches.Attempt) uint64 {
	agreed := next.Numbered.Price
	if next.Numbered.Units == 0 || !s.Has(core.RisingPriorityFees) || s.Custody.Retired(b.Key) {
		return agreed
	}
	most := s.highestPrice(b.Chain)
	return max(agreed, min(min(agreed, most)*retryFactors[next.K%uint64(len(retryFactors))], most))
}

// highestPrice returns the limit of a retry's price. A genesis can set a higher MaxRate than a vote.
func (s *State) highestPrice(chain string) uint64 {
	c, _ := s.Chain(chain)
	return min(c.MaxRate, address.ChainOf(chain).FeeBounds.MaxRate[1])
}

// RetryFees returns the most that the attempts of a retried batch on Solana have cost of an asset if all have failed.
func (s *State) RetryFees(b batches.Batch, a core.AssetParam) fixed.Int {
	c, retries := address.ChainOf(b.Chain), b.Newest().K
	if c.Cost == nil || a.Token != "" || retries == 0 {
		return fixed.Int{}
	}
	return fixed.New((retries + 1) * (c.Cost(s.highestPrice(b.Chain), 0) + c.Cost(0, 0))) // A sweep has a second signature.
}

// chargesExpiry reports whether a payout that has expired ends like a reverted one on Ethereum. It has cost a fee
// only if an attempt was executed and failed, which usually takes a change of the payee's account after the estimate (KI-97).
func (s *State) chargesExpiry(o core.Outflow, a batches.Attempt, f FinalFact) bool {
	return f.Outcome == OutcomeExpired && !f.Fee.IsZero() && o.Account != "" && !s.Host.Restored(a.Epoch) && s.Has(core.RisingPriorityFees)
}

// replace always fails: a numbered transaction cannot be outbid or cancelled, and expires instead.
func (numberedPlanner) replace(*Execution, batches.Batch, *batches.Attempt) (fixed.Int, core.Code) {
	return fixed.Int{}, core.Halted
}

// RecentBlock is an attested block that transactions may refer to.
type RecentBlock struct {
	Height uint64 `cbor:"1,keyasint"`
	Hash   string `cbor:"2,keyasint"`
	Millis uint64 `cbor:"3,keyasint"` // ledger time when a quorum attested it
}

func (x *Execution) Recent(m core.MemberID, f RecentFact) core.Code {
	s := x.State
	if _, ok := s.Chain(f.Chain); !ok || !address.ChainOf(f.Chain).Recent || f.Height%RecentEvery != 0 || f.Height > core.MaxClockMillis || len(f.Hash) > core.MaxTextInFacts {
		return core.Malformed
	}
	if f.Height <= s.Blocks.At(f.Chain).Height || !x.committee().CountFact(m, core.KindRecent, f, s.Committee.Epoch().Q()) {
		return core.OK
	}
	s.Blocks.Put(f.Chain, RecentBlock{Height: f.Height, Hash: f.Hash, Millis: s.Millis})
	return core.OK
}

// FinalBody returns the Body with which members attest that a batch on a numbered chain has paid, and reports whether
// they may do so as soon as the payment is finalized.
//
// On Solana, every transaction of a batch that is executed after its payment still costs a fee, so the cost is known
// only when all have expired. A batch with one transaction has no such cost, because Solana executes a message once,
// whatever its signatures are. The Body shows that the member knew of every transaction. Under a retired key, others can
// sign too.
func (s *State) FinalBody(b batches.Batch) (body uint64, prompt bool) {
	if !address.ChainOf(b.Chain).Recent || !s.Has(core.PromptSettlement) {
		return 0, false
	}
	return b.Newest().Body, b.Newest().Body == 0 && !s.Custody.Retired(b.Key)
}

// failsWith excludes OutcomeReverted, because a transaction that fails does not use up its number.
func (numberedPlanner) failsWith(outcome Outcome) bool { return outcome == OutcomeExpired }

// settle debits the vault of a batch's key with what the batch took from the float, and credits
// what it sent to another vault.
func (numberedPlanner) settle(x *Execution, b batches.Batch, _ batches.Attempt, f FinalFact) {
	s := x.State
	o := s.Outflows.At(b.Outflows[0])
	a, _ := s.Asset(o.Asset)
	vault, spent := s.vaultUnder(b.Chain, b.Key), f.Fee
	switch paid := f.Outcome == OutcomePaid; {
	case o.Kind == core.OutflowMove:
		x.settleNumberedMove(vault, o, a, paid)
	case o.Kind == core.OutflowGas && paid:
		to := s.Senders.At(o.To)
		to.Gas, spent = plus(to.Gas, o.Gross), plus(spent, o.Gross)
		s.Senders.Put(o.To, to)
	}
	switch {
	case !byFloat(a, o):
	case s.Custody.Retired(b.Key):
		s.spendAtRetired(vault, spent, plannedCost(b, o))
	default:
		s.Senders.Put(vault.Address, s.Senders.At(vault.Address).Spend(spent))
	}
	sender := s.Senders.At(vault.Address)
	sender.Open--
	s.Senders.Put(sender.Address, sender)
}

// release frees the batch's slot at the vault, from protocol version 3 on.
func (p numberedPlanner) release(x *Execution, b batches.Batch, _ core.OutflowAct) {
	if x.State.Version >= 3 {
		p.settle(x, b, batches.Attempt{}, FinalFact{})
	}
}

func (numberedPlanner) quote(s *State, a core.AssetParam, _ string, _ fixed.Int) (fee, suggested fixed.Int, code core.Code) {
	cost, code := s.usualCost(a)
	if code != core.OK {
		return fixed.Int{}, fixed.Int{}, code
	}
	return s.quoteNumbered(a, cost)
}

// quoteNumbered returns the fee and the suggested Max fee for a payment that has the given cost.
func (s *State) quoteNumbered(a core.AssetParam, cost uint64) (fee, suggested fixed.Int, code core.Code) {
	if fee, code = s.costOf(a, cost); code != core.OK {
		return fee, suggested, code
	}
	return fee, storage.Must(fixed.Mul(fee, fixed.New(quoteRoom))), core.OK
}

// usualCost returns the minimum cost of a payment on a numbered chain.
func (s *State) usualCost(a core.AssetParam) (uint64, core.Code) {
	cost := address.ChainOf(a.Chain).Cost
	if cost == nil {
		return a.Gas, core.OK // The cost is fixed in the asset's listing.
	}
	rate, ok := s.FreshRate(a.Chain)
	if !ok {
		return 0, core.Halted
	}
	return cost(rate.Rate, rate.Tip), core.OK
}

// numberedSlotFree reports whether one more transaction for an outflow may be in flight on a
// numbered chain. These chains take transactions in any order, so a payout that has to be
// retried gives up its slot; it ends after maxNumberedTries. Sweeps have slots of their own, which they get when they are created.
func (s *State) numberedSlotFree(o core.Outflow, vault custody.Sender) bool {
	if vault.Open < WideNumberedOpen && s.Has(core.WidePipeline) {
		return true
	}
	if vault.Open < MaxSenderInFlight || s.Version < 3 {
		return vault.Open < MaxSenderInFlight
	}
	first := 0
	for id := range s.Live.All() {
		b := s.Batches.Row(id)
		if b.Kind != batches.BatchPay {
			continue
		}
		if other := s.Outflows.Row(b.Outflows[0]); other.Asset == o.Asset && other.Kind != core.OutflowSweep && b.Newest().K == 0 {
			first++
		}
	}
	return o.Account == "" || first < MaxSenderInFlight
}

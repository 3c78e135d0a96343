package ledger

import (
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/core"
)

// RecentFact says that a finalized block's hash is good for transactions.
type RecentFact struct {
	Chain  string `cbor:"1,keyasint"`
	Height uint64 `cbor:"2,keyasint"` // in blocks, a multiple of RecentEvery
	Hash   string `cbor:"3,keyasint"`
}

// RecentEvery: members name the same blocks.
const RecentEvery = 25

// OutcomeExpired: every attempt is dead, and none of them paid.
const OutcomeExpired Outcome = 5

const (
	recentMillis     = 10_000 // for which a block may be named after a quorum told of it
	maxNumberedTries = 20     // then nothing more is signed, and the end of the last one decides
)

// byFloat: the operators' coins pay what a transaction costs.
func byFloat(a AssetParam, o Outflow) bool {
	return address.ChainOf(a.Chain).Float && (o.Kind == OutflowSweep || !a.PaysItself())
}

// costOf is what a payment on a numbered chain costs, in the asset that is paid.
func (s *State) costOf(a AssetParam, cost uint64) (fixed.Int, Code) {
	if a.PaysItself() {
		return fixed.New(cost), OK
	}
	return s.feeIn(a, fixed.New(cost))
}

// planNumbered plans a payment or a sweep. Members have said what it costs.
func (x *execution) planNumbered(o Outflow) Code {
	s := x.s
	a, _ := s.Asset(o.Asset)
	hot, ok := s.Vault(a.Chain, address.RoleHot)
	if !ok {
		return Halted
	}
	sender, cost := s.Senders.at(hot.Address), o.Gas
	fee := must(fixed.Sub(o.Gross, o.Net)) // of a sweep: what stays at the address
	if o.Kind != OutflowSweep {
		var known bool
		if cost, known = s.estimated(gasKey(o.ID)); !known {
			return GasUnknown
		}
		var code Code
		if fee, code = s.costOf(a, cost); code != OK {
			return code
		}
		if o.MaxFee.Less(fee) || !fee.Less(o.Gross) {
			return FeeTooHigh
		}
	}
	switch {
	case !s.numberedSlotFree(o, sender):
		return OutflowCap
	case byFloat(a, o) && sender.Float.Less(fixed.New(cost)):
		return NoLiquidity // of the operators' float, which pays it
	}
	tx := NumberedTx{Number: sender.Next, Amount: must(fixed.Sub(o.Gross, fee)), Created: s.Millis}
	if !address.ChainOf(a.Chain).Float {
		tx.Fee = fixed.New(cost)
	}
	next, code := s.numberedTx(o, a, hot, tx)
	if code != OK {
		return code
	}
	s.Gas.delete(gasKey(o.ID))
	sender.Next, sender.Open = sender.Next+1, sender.Open+1
	s.Senders.put(sender.Address, sender)
	b := x.newBatch(a.Chain, next.NumberedAnchor(), hot, []Outflow{o}, []fixed.Int{fee})
	next.Kind = AttemptFirst
	x.committee().OpenAttempt(b, next)
	return OK
}

// numberedTx makes the transaction of a number, amount, fee and time as it can be signed now.
func (s *State) numberedTx(o Outflow, a AssetParam, hot Watch, tx NumberedTx) (next Attempt, code Code) {
	c, from := address.ChainOf(a.Chain), hot
	if o.Kind == OutflowSweep {
		from = s.Watched.at(a.Chain + "/" + o.From)
	}
	rate, ok := s.freshRate(a.Chain)
	block := s.Blocks.at(a.Chain)
	if c.Float && !ok || c.Recent && (block.Hash == "" || s.Millis-block.Millis > recentMillis) {
		return next, Halted
	}
	next.Deadline = s.Millis + c.TryMillis
	tx.Payer, tx.Owner, tx.Token, tx.To, tx.Decimals = s.signer(hot), s.signer(from), a.Token, o.To, a.Decimals
	tx.Units, tx.Price, tx.Tip, tx.Block, tx.Height, tx.Expiry = c.Units, rate.Rate, rate.Tip, block.Hash, block.Height, next.Deadline
	next.Numbered = &tx
	return next, OK
}

// signer is who signs for a vault, and is paid where it is: one may be watched by another name.
func (s *State) signer(w Watch) Signer {
	c, _ := s.Chain(w.Chain)
	return Signer{must(address.ChainOf(w.Chain).Signer(c.CAIP2, w.Pub)), w.Pub, w.Path}
}

// tryAgain plans the next attempt of a numbered payment, whose last one had its time. Where
// it must not be paid any more nothing is planned: the chain takes none of the old ones a
// few minutes later, and members say so.
func (x *execution) tryAgain(b Batch) {
	s, was := x.s, b.Newest()
	if was.K+1 >= maxNumberedTries || s.batchGates(b) != gatesOpen {
		return
	}
	o := s.Outflows.at(b.Outflows[0])
	a, _ := s.Asset(o.Asset)
	hot, _ := s.Vault(b.Chain, address.RoleHot)
	next, code := s.numberedTx(o, a, hot, *was.Numbered)
	if code != OK {
		return
	}
	next.K, next.Kind, next.Body = was.K+1, AttemptReprice, was.Body+1
	x.committee().OpenAttempt(b, next)
	b = s.Batches.at(b.ID)
	b.Attempts = b.Attempts[len(b.Attempts)-1:]
	s.Batches.put(b.ID, b)
}

// RecentBlock is one that transactions may name.
type RecentBlock struct {
	Height uint64 `cbor:"1,keyasint"`
	Hash   string `cbor:"2,keyasint"`
	Millis uint64 `cbor:"3,keyasint"` // ledger time when a quorum told of it
}

func (x *execution) recent(m MemberID, f RecentFact) Code {
	s := x.s
	if _, ok := s.Chain(f.Chain); !ok || !address.ChainOf(f.Chain).Recent || f.Height%RecentEvery != 0 || f.Height > core.MaxClockMillis || len(f.Hash) > core.MaxTextInFacts {
		return Malformed
	}
	if f.Height <= s.Blocks.at(f.Chain).Height || !x.committee().CountFact(m, KindRecent, f, s.Epoch().Q()) {
		return OK
	}
	s.Blocks.put(f.Chain, RecentBlock{Height: f.Height, Hash: f.Hash, Millis: s.Millis})
	return OK
}

// finalNumbered books at the vault what a payment took of the operators' float.
func (x *execution) finalNumbered(b Batch, f FinalFact) {
	s := x.s
	o := s.Outflows.at(b.Outflows[0])
	a, _ := s.Asset(o.Asset)
	hot, _ := s.Vault(b.Chain, address.RoleHot)
	sender := s.Senders.at(hot.Address)
	sender.Open--
	if byFloat(a, o) {
		sender = sender.Spend(f.Fee)
	}
	s.Senders.put(sender.Address, sender)
}

// planNumberedSweep plans the way of deposits into the vault. What stays behind is not
// credited: what an address has to keep, once, or what the chain takes of it.
//
// Why not at the pool's cost, as of Ethereum's: an address that holds nothing could be
// opened a million times for nothing.
func (x *execution) planNumberedSweep(ids, rest []string, a AssetParam) Code {
	s := x.s
	hot, ok := s.Vault(a.Chain, address.RoleHot)
	if !ok || s.HaltOf(a.ID) != "" {
		return Halted
	}
	cost, known := s.estimated(ids[0])
	if !known {
		return GasUnknown
	}
	total, from := s.sum(ids), s.Inflows.at(ids[0]).Address
	if least, code := s.worthCarryingNumbered(a, from, cost); code != OK {
		return code
	} else if total.Less(least) {
		return BelowMin // waits at its address until more arrives
	}
	c, stays := address.ChainOf(a.Chain), fixed.Int{}
	kept := s.Senders.at(from)
	switch {
	case !c.Float:
		stays = fixed.New(cost)
	case a.Token == "" && kept.Received.IsZero():
		stays = fixed.New(c.Keeps)
		kept.Received, kept.Float = stays, stays
	}
	if !kept.Received.IsZero() {
		s.Senders.put(from, kept)
	}
	o := x.newOutflow(Outflow{
		Kind: OutflowSweep, Asset: a.ID, Gross: total, Net: must(fixed.Sub(total, stays)), To: s.signer(hot).Address, From: from, Carries: ids, Gas: cost,
	})
	s.carry(o, rest)
	s.Gas.delete(ids[0])
	return OK
}

// worthCarryingNumbered is the least that is swept from an address. Native coin at a new one leaves
// there what the address needs to be.
func (s *State) worthCarryingNumbered(a AssetParam, from string, cost uint64) (fixed.Int, Code) {
	least, code := s.costOf(a, cost)
	if code != OK {
		return least, code
	}
	if a.Token == "" && s.Senders.at(from).Received.IsZero() {
		least = must(fixed.Add(least, fixed.New(address.ChainOf(a.Chain).Keeps)))
	}
	if least, err := fixed.Mul(least, fixed.New(s.Params.SweepMultiple)); err == nil {
		return least, OK
	}
	return fixed.Int{}, BelowMin
}

// quoteNumbered is Quote where no member has estimated the payment.
func (s *State) quoteNumbered(a AssetParam, cost uint64) (fee, suggested fixed.Int, code Code) {
	if fee, code = s.costOf(a, cost); code != OK {
		return fee, suggested, code
	}
	return fee, must(fixed.Mul(fee, fixed.New(quoteRoom))), OK
}

// usualCost is the least that a payment costs.
func (s *State) usualCost(a AssetParam) (uint64, Code) {
	cost := address.ChainOf(a.Chain).Cost
	if cost == nil {
		return a.Gas, OK // as the asset was listed
	}
	rate, ok := s.freshRate(a.Chain)
	if !ok {
		return 0, Halted
	}
	return cost(rate.Rate, rate.Tip), OK
}

// sweptNumbered credits what arrived, or has the deposits wait again.
func (x *execution) sweptNumbered(o Outflow, paid bool, cost fixed.Int) {
	if paid {
		x.swept(o, true, o.Fee)
		return
	}
	if x.s.Senders.has(o.From) && !o.Fee.IsZero() { // nothing stayed there
		x.s.Senders.rw.Delete(o.From)
	}
	x.s.uncarry(o, x.s.Version >= 3 && !cost.IsZero())
}

// freeNumbers is how many of the next numbers a member finds unused before it signs: a
// cluster put back to old data is told by the ones it gave since.
const freeNumbers = 100

// FreeAnchors are the next anchors of a numbered chain's vault.
func (s *State) FreeAnchors(chain string) (names []string) {
	hot, ok := s.Vault(chain, address.RoleHot)
	if !ok {
		return nil
	}
	next, signer := s.Senders.at(hot.Address).Next, s.signer(hot).Address
	for n := next; n < next+freeNumbers; n++ {
		names = append(names, NumberedAnchor(signer, n))
	}
	return names
}

// lostNumbers is more than a history that was given up can have used.
const lostNumbers = 100_000

// loseNumbers: on numbered chains nothing of the other history can be spent back, and what it
// paid leaves no coin that is missing by name. Its numbers are passed over, what is signed and
// withheld dies by itself, and each asset waits for a vote: people compare the vault's
// transactions with the books first.
func (x *execution) loseNumbers() {
	s := x.s
	for _, a := range s.Assets {
		if a.Numbered() {
			s.custody().SetHalt(a.ID, "HALT: "+s.custody().Cause(CauseQuenched, a.Chain))
		}
	}
	for _, c := range s.Chains {
		if hot, ok := s.Vault(c.Name, address.RoleHot); ok && Numbered(c.Name) {
			sender := s.Senders.at(hot.Address)
			sender.Next += lostNumbers
			s.Senders.put(sender.Address, sender)
		}
	}
}

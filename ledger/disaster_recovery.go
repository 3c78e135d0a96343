package ledger

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/payouts"
)

// The way back when too few members keep their promises (spec: consensus §6.6).
// Operators adopt one history by hand. Another may have been certified that nobody
// shows any more, with payments that landed, or that are signed and withheld:
//
//	Quench ──► new KeyShares ──► what the old ones may have signed for is spent
//	           for everybody     to ourselves, each coin and each sequence ──► payouts
//
// A payment of the other history consumes something that was ours then. So once all of
// that is consumed by transactions that this ledger planned, none can land any more, and
// those that did show as foreign spends, which members look into (payouts/hold.go).

// Quenching is how far that is.
type Quenching struct {
	Epoch   uint64        `cbor:"1,keyasint"`           // that the operators put in force: its KeyShares pay nobody
	Void    uint64        `cbor:"2,keyasint,omitempty"` // ledger time, ms: requests signed by then may be of the other history; 0: time has to catch up
	Bitcoin uint64        `cbor:"3,keyasint,omitempty"` // every coin of ours up to this block is spent back; 0: not known yet
	Senders []SequenceEnd `cbor:"4,keyasint,omitempty"`
	Over    uint64        `cbor:"5,keyasint,omitempty"` // ledger time since when payouts go on, ms; 0: they wait
}

// SequenceEnd is up to where the sequences of an Ethereum vault are used up.
type SequenceEnd struct {
	Address string `cbor:"1,keyasint"`
	End     uint64 `cbor:"2,keyasint"` // 0: the recovery has finished with this retired vault
}

// QuenchRules is the first version that knows a Quench.
const QuenchRules = 2

// AfterQuench is the epoch that a Quench puts in force: the members but those whose
// seats are given up, in the row that stays possible.
func (s *State) AfterQuench(gone []MemberID) (Epoch, error) {
	next := s.Epoch()
	if next.Number == 0 {
		return Epoch{}, errors.New("the cluster has no keys yet, so there is nothing to recover: create a new cluster")
	}
	next.Number, next.Members = s.LastEpoch+1, slices.Clone(next.Members)
	for _, m := range gone {
		if !next.Has(m) {
			return Epoch{}, fmt.Errorf("%s is not a member", m)
		}
		next.Members = slices.DeleteFunc(next.Members, func(o Member) bool { return o.ID == m })
	}
	next.FactQuorum = min(next.FactQuorum, next.N()-next.C())
	return next, next.Validate(true) // until a seat is filled again each signature may need all
}

// QuenchApproval is what operators sign so that this very state goes on with an epoch.
//
// Why not a line of its own kind: it is what Q members sign when an epoch comes into
// force, so newcomers and proofs follow it like every other. Seats that are given up count
// as silent.
func (s *State) QuenchApproval(next Epoch) Approval {
	return Approval{
		Cluster: s.Cluster, Epoch: s.Epoch().Number, Height: s.Height, Head: s.Head,
		RootHeight: s.Height, Root: s.View().root(), Members: next.MembersHash(),
	}
}

// Quench folds the operators' decision as the next command. It is no command of the log:
// a new log begins behind it.
func (s *State) Quench(c Certificate, gone []MemberID) (Result, error) {
	next, err := s.AfterQuench(gone)
	if err != nil {
		return Result{}, err
	}
	if c.Approval != s.QuenchApproval(next) {
		return Result{}, fmt.Errorf("the signatures do not match this history of height %d or its set of members", s.Height)
	}
	if err := c.Verify(s.Cluster, s.Epoch()); err != nil {
		return Result{}, err
	}
	x := &execution{s: s, verdicts: computed{}}
	code := x.guard("quench", func(x *execution) Code { x.quench(next, c); return OK })
	if code != OK {
		return Result{}, fmt.Errorf("disaster recovery cannot be applied to this ledger state (%s)", code)
	}
	return x.close(Marshal([]any{"coffer/quench/1", c, gone}), code, false, false), nil
}

func (x *execution) quench(next Epoch, c Certificate) {
	s := x.s
	old := s.Epoch()
	s.Version, s.RulesSeen = max(s.Version, QuenchRules), max(s.RulesSeen, QuenchRules)
	if s.NewRules != nil && s.NewRules.To <= s.Version {
		s.NewRules = nil
	}
	s.Params.AllowNoFaultTolerance = s.Params.AllowNoFaultTolerance || next.M == next.N()
	s.Opening = nil
	if s.Next != nil {
		x.committee().DropNext(DroppedByQuench)
	}
	s.LastEpoch = next.Number
	s.Epochs = append(slices.Clip(s.Epochs), next)
	s.Flips = append(slices.Clip(s.Flips), c)
	n := &NextEpoch{Epoch: next, Kind: NextRollback} // the KeyShares that are there
	for _, g := range s.Infos.at(old.Number).Keys {
		n.Keys = append(n.Keys, NextKey{Key: g.Key, Epoch: g.Epoch, Try: g.Try})
	}
	x.committee().Enter(old, n)
	info := s.Infos.at(next.Number)
	info.Proven = s.Height + 1
	s.Infos.put(next.Number, info)
	s.Quenched = &Quenching{Epoch: next.Number, Senders: s.sequenceEndsWithRetired()}
	s.followLostHistory()
	x.payouts().LoseNumbers()
	x.emit(Event{Name: "quenched", Note: next.MembersHash().String()})
}

// quenching: payouts wait for what follows a Quench.
func (s *State) quenching() bool { return s.Quenched != nil && s.Quenched.Over == 0 }

// keepsQuenchedShares reports whether a key still has its shares from before a Quench. A key
// rotation that goes before the refresh begins a new epoch, but leaves the retired keys as they are.
func (s *State) keepsQuenchedShares() bool {
	if s.Quenched == nil {
		return false
	}
	if !s.Has(Rekey) { // Earlier versions have no rotation, and decide by the epoch alone.
		return s.Epoch().Number == s.Quenched.Epoch
	}
	return slices.ContainsFunc(s.Infos.at(s.Epoch().Number).Keys, func(g Generation) bool { return g.Epoch <= s.Quenched.Epoch })
}

// Superseded: an attempt was planned before a Quench. Nobody signs it any more; what it
// was for is planned anew.
func (s *State) Superseded(a Attempt) bool { return s.quenching() && a.Epoch <= s.Quenched.Epoch }

// followQuench has new KeyShares made as long as those in force are of before, and
// forgets all of it when no request of before can be valid any more.
func (x *execution) followQuench() {
	s := x.s
	if q := s.Quenched; q.Over != 0 && s.Millis > q.Void+(multisigExpirySeconds+s.Params.ExpirySeconds)*1000 {
		s.Quenched = nil
		return
	}
	if !s.keepsQuenchedShares() || s.Next != nil || slices.ContainsFunc(s.Changes, func(c SeatChange) bool { return c.Kind == ChangeRefresh }) {
		return
	}
	x.committee().Queue(SeatChange{Kind: ChangeRefresh, Row: s.Epoch().Row(), Since: s.Millis, From: s.Millis})
}

// spendBack plans what comes before the first payout.
func (x *execution) spendBack() {
	s := x.s
	q := *s.Quenched
	if q.Void == 0 {
		q.Void = s.Millis
	}
	s.Quenched = &q
	if s.keepsQuenchedShares() {
		x.retryKeys()
		return
	}
	for _, id := range s.Live.keys() {
		if b := x.s.Batches.at(id); b.Kind == BatchPay && b.Spent == nil && b.Newest().Epoch <= q.Epoch {
			x.takeBack(b)
		}
	}
	x.payouts().RetryDue()
	done := true
	for _, c := range s.Chains {
		switch c.Name {
		case Bitcoin:
			done = x.spendCoinsBack(c) && done
		case Ethereum:
			if s.KeyGeneration() > 1 { // The newest vaults have no gas before the floats have moved.
				x.payouts().PlanMoves(Ethereum)
			}
			done = x.useSequencesUp() && done
		}
	}
	if done {
		q = *x.s.Quenched
		q.Over = x.s.Millis
		x.s.Quenched = &q
		x.emit(Event{Name: "quench-over"})
	}
}

// moveDuringRecovery continues a key rotation as soon as a disaster recovery has its new key shares,
// because a thief does not wait for the rest. Unless payouts are halted, spendBack plans the moves on
// Bitcoin and Ethereum.
func (x *execution) moveDuringRecovery() {
	s := x.s
	if !s.quenching() || s.keepsQuenchedShares() || s.Catching || custodyOf(s).Broken() {
		return
	}
	if r, _ := s.Rotation(); !r.Proven {
		return
	}
	if custodyOf(s).BrokenChain(Ethereum) == "" {
		x.chainTask(Ethereum, "quench", (*execution).useUpRetiredNonces)
	}
	for _, c := range s.Chains {
		if (Numbered(c.Name) || x.s.OutflowsHalt != "") && custodyOf(x.s).BrokenChain(c.Name) == "" {
			x.chainTask(c.Name, "rekey", func(x *execution) { x.payouts().PlanMoves(c.Name) })
		}
	}
}

// takeBack has a batch of before consume its anchor itself: the other history may have
// given that up and paid otherwise. Gas and sweeps pay addresses of our own; they go on.
func (x *execution) takeBack(b Batch) {
	if own := x.s.Outflows.at(b.Outflows[0]).Account == ""; b.Cancel == "" && !b.Newest().Cancels() && !(own && b.Chain == Ethereum) {
		b.Cancel = VoteRequeue
		x.s.Batches.put(b.ID, b)
	}
	x.payouts().Again(b, true)
}

// spendCoinsBack spends every coin of before to the vault it lies in, and reports whether
// all are and none can turn up any more. What is worth less than its way is left: nothing
// worth more than that can be paid with it.
func (x *execution) spendCoinsBack(c ChainParam) bool {
	s := x.s
	tip := s.Tips.at(c.Name)
	if s.Quenched.Bitcoin == 0 {
		if tip.Millis <= s.Infos.at(s.Epoch().Number).Flipped {
			return false // of a chain as nobody sees it today
		}
		q := *s.Quenched
		q.Bitcoin = tip.Height
		s.Quenched = &q
	}
	until := s.Quenched.Bitcoin
	for _, p := range s.Coins.keys() { // the other history may have given up what it is kept for
		if k := s.Coins.at(p); k.State == CoinHeir && k.Height <= until {
			x.payouts().FreeHeir(k.Heir)
		}
	}
	left := false
	if s.KeyGeneration() > 1 { // Coins under retired keys are spent by their moves.
		x.payouts().EvacuateBitcoin(until)
		left = payoutsOf(s).BitcoinUnmoved(until) || payoutsOf(s).DepositsUnmoved(until)
	}
	for _, role := range []string{address.RoleMinter, address.RolePool} {
		vault, ok := s.Vault(Bitcoin, role)
		if !ok {
			continue
		}
		old := slices.DeleteFunc(payoutsOf(x.s).SpareCoins(vault.Address), func(k Coin) bool { return k.Height > until })
		for part := range slices.Chunk(old, payouts.MaxInputs-2) {
			if !slices.ContainsFunc(part, payoutsOf(x.s).Anchors) { // any of today's will do
				coins := payoutsOf(x.s).SpareCoins(vault.Address)
				if i := slices.IndexFunc(coins, payoutsOf(x.s).Anchors); i >= 0 {
					part = append(slices.Clone(part), coins[i])
				}
			}
			code := x.try(func(x *execution) Code { return x.payouts().PlanMerge(vault, part) })
			if code == BelowMin { // too little alone: with the largest of today's
				coins := payoutsOf(x.s).SpareCoins(vault.Address)
				if i := slices.IndexFunc(coins, func(k Coin) bool { return payoutsOf(x.s).Anchors(k) && !slices.Contains(part, k) }); i >= 0 {
					code = x.try(func(x *execution) Code { return x.payouts().PlanMerge(vault, append(slices.Clone(part), coins[i])) })
				}
			}
			left = left || code != BelowMin
		}
	}
	// Deposits of the blocks up to there count as soon as a quorum saw them final. One that some
	// members never attest, since their screening does not let it in, is not waited for for ever.
	return !left && tip.Height >= until+2*c.Final && !x.s.busyOn(Bitcoin) && (!x.s.hearing(KindInflow) || tip.Height >= until+20*c.Final)
}

// maxHidden is how many sequences of a vault may be signed for beyond the chain's.
const maxHidden = payouts.MaxSenderInFlight

// useSequencesUp consumes the sequences of the vaults that the other history may have
// signed for, and reports whether all are.
func (x *execution) useSequencesUp() bool {
	x.noteSequenceEnds()
	done := !x.s.busyOn(Ethereum) && x.s.AwaitedVaults() == nil
	for _, end := range x.s.Quenched.Senders {
		vault := x.s.Watched.at(Ethereum + "/" + end.Address)
		if x.s.Retired(vault.Key) {
			continue // useUpRetiredNonces does this, also during a halt.
		}
		for x.s.Senders.at(end.Address).Next < end.End {
			done = false
			if x.try(func(x *execution) Code { return x.useSequence(vault) }) != OK {
				break
			}
		}
	}
	return done
}

// useSequence plans a transaction that pays nobody, under the next sequence.
func (x *execution) useSequence(vault Watch) Code {
	s := x.s
	c, _ := s.Chain(Ethereum)
	rate, ok := payoutsOf(s).FreshRate(Ethereum)
	if !ok {
		return Halted
	}
	feeCap, from := rate.Tip+2*rate.Rate, s.Senders.at(vault.Address)
	switch {
	case feeCap > c.MaxRate:
		return FeeTooHigh
	case from.Float.Less(must(fixed.Mul(fixed.New(payouts.TransferGas), fixed.New(feeCap)))):
		return NoLiquidity
	case from.Open >= payouts.MaxSenderInFlight:
		return OutflowCap
	}
	x.payouts().PlanEmptyTransfer(vault, rate)
	return OK
}

// hidden notes that somebody else's transaction consumed a sequence: as many behind it
// may be signed for.
func (x *execution) hidden(b Batch) {
	if b.Chain == Ethereum {
		tx := b.Newest().Ethereum
		x.hiddenAt(tx.From, tx.Sequence)
		if x.s.LostHistory != nil {
			x.s.changeLostHistory(func(h *LostHistory) { h.UsedNonces = true })
		}
	}
}

// busyOn: a payment on a chain is under way, or on HOLD. An evacuation of retired keys counts only
// if it invalidates a lost payout, because anybody can cause the others.
func (s *State) busyOn(chain string) bool {
	for _, open := range []*numberByNumber{&s.Live, &s.OnHold} {
		for id := range open.All() {
			if b := s.Batches.at(id); b.Kind == BatchPay && b.Chain == chain && !s.evacuatesAtFreeNonce(b) && !s.movesLaterCoins(b) {
				return true
			}
		}
	}
	return false
}

// movesLaterCoins reports whether a batch is a Bitcoin move whose coins all arrived after the height
// that a disaster recovery has recorded. Anybody can send such coins to a retired vault.
func (s *State) movesLaterCoins(b Batch) bool {
	if b.Chain != Bitcoin || b.Held != 0 || !s.quenching() || s.Outflows.at(b.Outflows[0]).Kind != OutflowMove {
		return false
	}
	earlier := func(in BitcoinIn) bool { return s.Coins.at(in.Outpoint).Height <= s.Quenched.Bitcoin }
	return !slices.ContainsFunc(b.Newest().Bitcoin.Inputs, earlier)
}

// comesBack: a coin at a vault's address that is not in the books may be the change of a
// payment of the other history. It is booked, whoever it is from.
func (s *State) comesBack(outpoint string) bool {
	c, _ := s.Chain(Bitcoin)
	return s.quenching() && (s.Two.Booked || c.Float.IsZero()) && !payoutsOf(s).KnownCoin(outpoint)
}

// hearing: a fact of a kind that an honest member said waits for others.
func (s *State) hearing(k Kind) bool {
	for _, t := range s.Tally.All() {
		if t.Kind == k && len(t.Members) > s.Epoch().F {
			return true
		}
	}
	return false
}

// voids: a request may have been carried out in the other history, which nobody knows.
// Whoever signs it anew looks at his balance first.
func (s *State) voids(expires, longest uint64) bool {
	q := s.Quenched
	return q != nil && (q.Void == 0 || expires <= q.Void/1000+longest)
}

// VoidUntil is ledger time, ms: requests that expire by then are refused as LOST. 0: none is.
// Those of several signers may live longer, and are refused for as much longer.
func (s *State) VoidUntil(several bool) uint64 {
	longest := s.longestExpiry(several)
	switch q := s.Quenched; {
	case q == nil:
		return 0
	case q.Void == 0:
		return s.Millis + longest*1000
	default:
		return q.Void + longest*1000
	}
}

// QuenchWaits says what payouts wait for after a Quench; empty: they do not.
func (s *State) QuenchWaits() string {
	switch {
	case !s.quenching():
		return ""
	case s.keepsQuenchedShares():
		return "disaster recovery is in progress: payouts are waiting for new key shares, which requires all members to be online"
	case s.AwaitedVaults() != nil:
		var vaults []string
		for _, end := range s.AwaitedVaults() {
			vaults = append(vaults, end.Address)
		}
		return "disaster recovery is in progress: payouts are waiting until these retired Ethereum vaults have used up their nonces, for which they need gas: " + strings.Join(vaults, ", ")
	}
	return "disaster recovery is in progress: payouts are waiting until the cluster has moved its coins to its own addresses"
}

package ledger

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/internal/core"
	"github.com/coffer-network/coffer/ledger/internal/payouts"
)

// Disaster recovery restarts a cluster after too many members have lost their persisted approvals
// (spec: consensus §6.6). Operators choose one history manually. Another, lost history may have been
// certified, with payouts that have confirmed or that are signed and withheld. The recovery has four steps:
//
//   - All members apply the operators' decision, Quench.
//   - They make new key shares.
//   - The cluster spends, to itself, every coin and nonce for which the old shares may have signed.
//   - Payouts resume.
//
// Every payout of the lost history consumes one of those coins or nonces. Once this ledger's
// transactions have consumed them all, no such payout can confirm. Those that already have appear
// as foreign spends, which members review (payouts/hold.go).

// Quenching is the progress of a disaster recovery.
type Quenching struct {
	Epoch uint64 `cbor:"1,keyasint"` // the epoch that operators chose; its shares sign no payouts
	// Requests signed by Void, in ledger time, ms, may be in the lost history. It is 0 until time has caught up.
	Void    uint64        `cbor:"2,keyasint,omitempty"`
	Bitcoin uint64        `cbor:"3,keyasint,omitempty"` // coins up to this block are spent back; 0 if not known yet
	Senders []SequenceEnd `cbor:"4,keyasint,omitempty"`
	Over    uint64        `cbor:"5,keyasint,omitempty"` // ledger time when payouts resumed, ms; 0 while they wait

	Heights core.ByChain[uint64] `cbor:"6,keyasint,omitzero"` // what Bitcoin is, for the other UTXO chains
}

// until returns the block of a UTXO chain up to which coins are spent back, or 0 if it is not known yet.
func (q Quenching) until(chain string) uint64 { return q.Heights.Get(chain, q.Bitcoin) }

// SequenceEnd gives the nonce below which all nonces of an Ethereum vault must be used up.
type SequenceEnd struct {
	Address string `cbor:"1,keyasint"`
	End     uint64 `cbor:"2,keyasint"` // 0 if the recovery has finished with this retired vault, or members have abandoned it
}

// QuenchRules is the first protocol version that supports disaster recovery.
const QuenchRules = 2

// AfterQuench returns the epoch that a disaster recovery puts in force: the current members without
// those in gone, and a fact quorum that they can still reach.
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
	return next, next.Validate(true) // Until a member is added, a signature may need all of them.
}

// QuenchApproval returns the approval that operators sign to continue from exactly this state with the epoch next.
//
// It has the form of an ordinary epoch activation by Q members, so new nodes and proofs verify it
// like any other. Members that are given up count as not having signed.
func (s *State) QuenchApproval(next Epoch) Approval {
	return Approval{
		Cluster: s.Cluster, Epoch: s.Epoch().Number, Height: s.Height, Head: s.Head,
		RootHeight: s.Height, Root: s.View().root(), Members: next.MembersHash(),
	}
}

// Quench applies the operators' decision at the next height. It is not an entry of the Raft log: a
// new log begins after it.
func (s *State) Quench(c Certificate, gone []MemberID) (Result, error) {
	next, err := s.certifiedRecovery(c, gone)
	if err != nil {
		return Result{}, err
	}
	x := &execution{s: s, verdicts: computed{}}
	code := x.guard("quench", func(x *execution) Code { x.quench(next, c); return OK })
	if code != OK {
		return Result{}, fmt.Errorf("disaster recovery cannot be applied to this ledger state (%s)", code)
	}
	return x.close(Marshal([]any{"coffer/quench/1", c, gone}), code, false, false), nil
}

// certifiedRecovery verifies the operators' decision, and returns the epoch that it puts in force.
func (s *State) certifiedRecovery(c Certificate, gone []MemberID) (Epoch, error) {
	next, err := s.AfterQuench(gone)
	if err != nil {
		return Epoch{}, err
	}
	if c.Approval != s.QuenchApproval(next) {
		return Epoch{}, fmt.Errorf("the signatures do not match this history of height %d or its set of members", s.Height)
	}
	return next, c.Verify(s.Cluster, s.Epoch())
}

func (x *execution) quench(next Epoch, c Certificate) {
	s := x.s
	s.Version, s.RulesSeen = max(s.Version, QuenchRules), max(s.RulesSeen, QuenchRules)
	if s.NewRules != nil && s.NewRules.To <= s.Version {
		s.NewRules = nil
	}
	x.enterRecoveryEpoch(next, c)
	s.Quenched = &Quenching{Epoch: next.Number, Senders: s.sequenceEndsWithRetired()}
	s.followLostHistory()
	x.payouts().LoseNumbers()
	x.escrows().CancelWaiting()
	x.emit(Event{Name: "quenched", Note: next.MembersHash().String()})
}

// CheckRecoveryEpoch returns why the committee that AfterQuench returned cannot work, or nil. Operators must know
// that before they sign, because a node signs only one recovery.
func (s *State) CheckRecoveryEpoch(next Epoch) error {
	x := &execution{s: s.View(), verdicts: computed{}}
	x.enterRecoveryEpoch(next, Certificate{Approval: s.QuenchApproval(next)})
	return committeeOf(x.s).CheckCommittee()
}

// enterRecoveryEpoch drops the epoch that is being prepared, and puts next in force with the existing key shares.
func (x *execution) enterRecoveryEpoch(next Epoch, c Certificate) {
	s := x.s
	old := s.Epoch()
	s.Params.AllowNoFaultTolerance = s.Params.AllowNoFaultTolerance || next.M == next.N()
	s.Opening = nil
	if s.Next != nil {
		x.committee().DropNext(DroppedByQuench)
	}
	s.LastEpoch = next.Number
	s.Epochs = append(slices.Clip(s.Epochs), next)
	s.Flips = append(slices.Clip(s.Flips), c)
	n := &NextEpoch{Epoch: next, Kind: NextRollback} // It keeps the existing key shares.
	for _, g := range s.Infos.at(old.Number).Keys {
		n.Keys = append(n.Keys, NextKey{Key: g.Key, Epoch: g.Epoch, Try: g.Try})
	}
	x.committee().Enter(old, n)
	info := s.Infos.at(next.Number)
	info.Proven = s.Height + 1
	s.Infos.put(next.Number, info)
}

// quenching reports whether a disaster recovery is in progress, so that payouts wait.
func (s *State) quenching() bool { return s.Quenched != nil && s.Quenched.Over == 0 }

// keepsQuenchedShares reports whether a key still has its shares from before a disaster recovery. A key
// rotation that precedes the refresh begins a new epoch, but leaves the retired keys as they are.
func (s *State) keepsQuenchedShares() bool {
	if s.Quenched == nil {
		return false
	}
	if !s.Has(Rekey) { // Earlier versions have no rotation, and decide by the epoch alone.
		return s.Epoch().Number == s.Quenched.Epoch
	}
	return slices.ContainsFunc(s.Infos.at(s.Epoch().Number).Keys, func(g Generation) bool { return g.Epoch <= s.Quenched.Epoch })
}

// Superseded reports whether an attempt uses key shares from before a complete recovery, or from before the
// disaster recovery in progress. Members no longer sign such an attempt, and its batch gets a new one.
func (s *State) Superseded(a Attempt) bool {
	return s.restored(a.Epoch) || s.quenching() && a.Epoch <= s.Quenched.Epoch
}

// followQuench queues a refresh while the key shares predate the disaster recovery. It deletes the
// record of the recovery once no request from before it can still be valid.
func (x *execution) followQuench() {
	s := x.s
	if q := s.Quenched; q.Over != 0 && s.Millis > q.Void+(multisigExpirySeconds+s.Params.ExpirySeconds)*1000 {
		s.Quenched = nil
		return
	}
	if s.keepsQuenchedShares() {
		x.queueRefresh()
	}
}

// queueRefresh queues a refresh of the key shares, unless one is queued or an epoch is being prepared.
func (x *execution) queueRefresh() {
	s := x.s
	if s.Next != nil || slices.ContainsFunc(s.Changes, func(c SeatChange) bool { return c.Kind == ChangeRefresh }) {
		return
	}
	x.committee().Queue(SeatChange{Kind: ChangeRefresh, Row: s.Epoch().Row(), Since: s.Millis, From: s.Millis})
}

// spendBack plans the transactions that must be final before payouts resume, and then ends the recovery.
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
		switch {
		case IsUTXO(c.Name):
			done = x.spendCoinsBack(c) && done
		case IsEVM(c.Name):
			if s.KeyGeneration() > 1 { // The newest vaults have no gas before the floats have moved.
				x.payouts().PlanMoves(c.Name)
			}
			done = x.useSequencesUp(c.Name) && done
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
// UTXO chains and Ethereum.
func (x *execution) moveDuringRecovery() {
	s := x.s
	if !s.quenching() || s.keepsQuenchedShares() || s.Catching || custodyOf(s).Broken() {
		return
	}
	if r, _ := s.Rotation(); !r.Proven {
		return
	}
	for _, c := range s.Chains {
		if IsEVM(c.Name) && custodyOf(x.s).BrokenChain(c.Name) == "" {
			x.chainTask(c.Name, "quench", func(x *execution) { x.useUpRetiredNonces(c.Name) })
		}
	}
	for _, c := range s.Chains {
		if (Numbered(c.Name) || x.s.OutflowsHalt != "") && custodyOf(x.s).BrokenChain(c.Name) == "" {
			x.chainTask(c.Name, "rekey", func(x *execution) { x.payouts().PlanMoves(c.Name) })
		}
	}
}

// takeBack cancels a batch from before the recovery, because the lost history may have abandoned it and made its
// payouts with another anchor. Gas transfers and sweeps on Ethereum pay the cluster's own addresses, so they continue.
func (x *execution) takeBack(b Batch) {
	if own := x.s.Outflows.at(b.Outflows[0]).Account == ""; b.Cancel == "" && !b.Newest().Cancels() && !(own && IsEVM(b.Chain)) {
		b.Cancel = VoteRequeue
		x.s.Batches.put(b.ID, b)
	}
	x.payouts().Again(b, true)
}

// spendCoinsBack spends every coin from before the recovery back to its vault. It reports whether all are spent and no
// more can appear. Coins that are worth less than their fee are left, since they cannot fund a larger payout.
func (x *execution) spendCoinsBack(c ChainParam) bool {
	s := x.s
	tip := s.Tips.at(c.Name)
	if s.Quenched.until(c.Name) == 0 {
		if tip.Millis <= s.Infos.at(s.Epoch().Number).Flipped {
			return false // The attested height predates the current epoch.
		}
		q := *s.Quenched
		q.Heights.Set(c.Name, &q.Bitcoin, tip.Height)
		s.Quenched = &q
	}
	until := s.Quenched.until(c.Name)
	for _, p := range s.Coins.rw.Keys() { // The lost history may have spent an heir on something else.
		if k := s.Coins.at(p); k.State == CoinHeir && k.Chain() == c.Name && k.Height <= until {
			x.payouts().FreeHeir(k.Heir)
		}
	}
	left := false
	if s.KeyGeneration() > 1 { // Coins under retired keys are spent by their moves.
		x.payouts().EvacuateBitcoin(c.Name, until)
		left = payoutsOf(s).BitcoinUnmoved(c.Name, until) || payoutsOf(s).DepositsUnmoved(c.Name, until)
	}
	for _, role := range address.ChainOf(c.Name).Vaults {
		vault, ok := s.Vault(c.Name, role)
		if !ok {
			continue
		}
		old := slices.DeleteFunc(payoutsOf(x.s).SpareCoins(vault), func(k Coin) bool { return k.Height > until })
		for part := range slices.Chunk(old, payouts.MaxInputs-2) {
			if !slices.ContainsFunc(part, payoutsOf(x.s).Anchors) { // Any final coin can be the anchor.
				coins := payoutsOf(x.s).SpareCoins(vault)
				if i := slices.IndexFunc(coins, payoutsOf(x.s).Anchors); i >= 0 {
					part = append(slices.Clone(part), coins[i])
				}
			}
			code := x.try(func(x *execution) Code { return x.payouts().PlanMerge(vault, part) })
			if code == BelowMin { // The coins are too small alone, so add the largest final one.
				coins := payoutsOf(x.s).SpareCoins(vault)
				if i := slices.IndexFunc(coins, func(k Coin) bool { return payoutsOf(x.s).Anchors(k) && !slices.Contains(part, k) }); i >= 0 {
					code = x.try(func(x *execution) Code { return x.payouts().PlanMerge(vault, append(slices.Clone(part), coins[i])) })
				}
			}
			left = left || code != BelowMin
		}
	}
	// Deposits up to that block count as soon as a quorum has seen them final. The wait is limited,
	// because members whose screening rejects a deposit never attest it.
	return !left && tip.Height >= until+2*c.Final && !x.s.busyOn(c.Name) && (!x.s.hearing(KindInflow) || tip.Height >= until+20*c.Final)
}

// maxHidden is how many nonces beyond the chain's may have been signed for a vault.
const maxHidden = payouts.MaxSenderInFlight

// useSequencesUp consumes the vaults' nonces for which the lost history may have signed, and
// reports whether all are used.
func (x *execution) useSequencesUp(chain string) bool {
	x.noteSequenceEnds()
	awaited := func(end SequenceEnd) bool { return end.End != 0 && x.s.Watched.rw.Has(chain+"/"+end.Address) }
	if x.s.Stalled(chain) && !slices.ContainsFunc(x.s.Quenched.Senders, awaited) {
		return true // Members have abandoned its vaults, and its open batches cannot end.
	}
	done := !x.s.busyOn(chain) && x.s.AwaitedVaults() == nil
	for _, end := range x.s.Quenched.Senders {
		vault, here := x.s.Watched.get(chain + "/" + end.Address)
		if !here || x.s.Retired(vault.Key) {
			continue // useUpRetiredNonces handles the retired ones, also during a halt.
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

// useSequence plans an empty transfer with a vault's next nonce.
func (x *execution) useSequence(vault Watch) Code {
	s := x.s
	c, _ := s.Chain(vault.Chain)
	rate, ok := payoutsOf(s).FreshRate(vault.Chain)
	if !ok {
		return Halted
	}
	feeCap, from := rate.Tip+2*rate.Rate, s.Senders.at(vault.Address)
	cost, free := payoutsOf(s).TransferCost(vault.Chain), true
	if s.Has(core.GasWindow) {
		committed, fits := payoutsOf(s).EthereumSlot(vault.Chain, vault.Address, payouts.TransferGas)
		cost, free = addCapped(cost, committed), fits
	}
	switch {
	case feeCap > c.MaxRate:
		return FeeTooHigh
	case from.Float.Less(cost):
		return NoLiquidity
	case from.Open >= payouts.MaxSenderInFlight || !free:
		return OutflowCap
	}
	x.payouts().PlanEmptyTransfer(vault, rate)
	return OK
}

// hidden records that a foreign transaction used a batch's nonce, so maxHidden later ones may be signed too.
func (x *execution) hidden(b Batch) {
	if IsEVM(b.Chain) {
		tx := b.Newest().Ethereum
		x.hiddenAt(tx.From, tx.Sequence)
		if x.s.LostHistory != nil {
			x.s.changeLostHistory(func(h *LostHistory) { h.UsedNonces = true })
		}
	}
}

// busyOn reports whether a payment on a chain is open or on hold. An evacuation of retired keys
// counts only if it invalidates a lost payout, because anybody can cause the others.
func (s *State) busyOn(chain string) bool {
	for _, open := range []*numberByNumber{&s.Live, &s.OnHold} {
		for id := range open.All() {
			if b := s.Batches.at(id); b.Kind == BatchPay && b.Chain == chain && !s.evacuatesAtFreeNonce(b) && !s.movesLaterCoins(b) && !s.onlyReturns(b) {
				return true
			}
		}
	}
	return false
}

// onlyReturns reports whether an open batch returns an unlisted token. It uses no nonce of a vault, and pays
// nothing of a pool.
func (s *State) onlyReturns(b Batch) bool {
	return b.Held == 0 && s.Outflows.rw.Row(b.Outflows[0]).Kind == OutflowReturn
}

// movesLaterCoins reports whether a batch is a move whose coins all arrived after the height
// that a disaster recovery has recorded. Anybody can send such coins to a retired vault.
func (s *State) movesLaterCoins(b Batch) bool {
	if !IsUTXO(b.Chain) || b.Held != 0 || !s.quenching() || s.Outflows.at(b.Outflows[0]).Kind != OutflowMove {
		return false
	}
	earlier := func(in BitcoinIn) bool { return s.Coins.at(in.Outpoint).Height <= s.Quenched.until(b.Chain) }
	return !slices.ContainsFunc(b.Newest().Bitcoin.Inputs, earlier)
}

// comesBack reports whether an unknown coin at a vault is booked during a disaster recovery. It may
// be the change of a lost payout, so it is booked regardless of its origin.
func (s *State) comesBack(outpoint string) bool {
	c, _ := s.Chain(s.ChainOfCoin(outpoint))
	return s.quenching() && (s.Two.Booked || c.Float.IsZero()) && !payoutsOf(s).KnownCoin(outpoint)
}

// hearing reports whether a fact of a kind has more than f attestations, so at least one honest one, and awaits more.
func (s *State) hearing(k Kind) bool {
	for _, t := range s.Tally.All() {
		if t.Kind == k && len(t.Members) > s.Epoch().F {
			return true
		}
	}
	return false
}

// voids reports whether a request with this expiry may have been executed in the lost history. Its
// owner should check their balance before they sign it again.
func (s *State) voids(expires, longest uint64) bool {
	q := s.Quenched
	return q != nil && (q.Void == 0 || expires <= q.Void/1000+longest)
}

// VoidUntil returns the ledger time, in ms, up to which expiring requests are rejected as LOST, or
// 0 if none are. With several, it applies to requests with several signers, which may live longer.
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

// QuenchWaits describes what payouts wait for during a disaster recovery. It is empty otherwise.
func (s *State) QuenchWaits() string {
	switch {
	case !s.quenching() && s.AwaitsRefresh():
		return "the cluster has been recovered: payouts are waiting for new key shares, which requires all members to be online"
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
	if ends := s.BlockedVaults(); ends != nil {
		vault, _ := custodyOf(s).VaultAt(ends[0].Address)
		return fmt.Sprintf("disaster recovery is in progress: payouts are waiting for the vault %s on %s, which has no float or whose network has an outage", vault.Address, vault.Chain)
	}
	return "disaster recovery is in progress: payouts are waiting until the cluster has moved its coins to its own addresses"
}

package ledger_test

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"slices"
	"strconv"

	. "github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/committee"
	"github.com/coffer-network/coffer/ledger/internal/core"
	. "github.com/coffer-network/coffer/ledger/internal/ledgertest"
)

// This file has the members' operations in the whole-ledger test: votes, changes of the committee and of the protocol
// version, and reports about signing.

func (w *wholeWorld) member() MemberID { return pickOne(w, w.s.Epoch().Members...).ID }

// propose has all members vote for a proposal, and returns the result of the first vote.
func (w *wholeWorld) propose(p Proposal) (Hash, Code) {
	p.Text = fmt.Sprint("proposal ", w.next())
	hash, line := p.Hash(), len(w.trace)
	w.proposed[hash.String()] = p.Kind
	w.note("   members propose kind %d: %s", p.Kind, describeProposal(p))
	code := w.say(w.member(), KindVote, Vote{Hash: hash, Yes: true, Proposal: &p})
	w.trace[line] += ": " + string(code)
	if same, ok := w.s.BallotFor(p); ok && w.s.Has(core.MergedVotes) {
		hash = same.Proposal.Hash()
	}
	w.voteOn(hash, true)
	return hash, code
}

func describeProposal(p Proposal) string {
	switch {
	case p.Act != nil:
		return fmt.Sprintf("%+v", *p.Act)
	case p.Settle != nil:
		return fmt.Sprintf("%+v", *p.Settle)
	case p.Grants != nil:
		return fmt.Sprintf("pool %s, %+v", p.Pool, p.Grants)
	case p.Seats != nil:
		return fmt.Sprintf("out %.6s, row %v, epoch %d", p.Seats.Out, p.Seats.Row, p.Seats.Epoch)
	case p.Add != nil && p.Add.Chain != nil:
		return "chain " + p.Add.Chain.Name
	case p.Add != nil:
		return "asset " + p.Add.Asset.ID
	}
	return fmt.Sprintf("changes %v, pool %q, flag %d", p.Changes, p.Pool, p.Flag)
}

// voteOn has members vote for as long as a ballot is open.
func (w *wholeWorld) voteOn(hash Hash, yes bool) {
	for _, m := range committee.MemberIDs(w.s.Epoch()) {
		if b, open := w.s.Ballots.Get(hash.String()); open && b.Passed == 0 {
			w.say(m, KindVote, Vote{Hash: hash, Yes: yes})
		}
	}
}

// carry proposes something and waits until it has taken effect.
func (w *wholeWorld) carry(p Proposal) {
	hash, _ := w.propose(p)
	for range 3 { // a second vote, and the delay after it
		if !Has(&w.s.Ballots, hash.String()) {
			return
		}
		w.pass(max(w.s.Terms(p).DelayMillis, 1_000))
		w.voteOn(hash, true)
	}
}

// decide either carries a proposal or leaves it to take effect during later operations.
func (w *wholeWorld) decide(p Proposal) {
	if w.oneIn(3) {
		w.propose(p)
	} else {
		w.carry(p)
	}
}

func (w *wholeWorld) voteAgain() {
	if key := pickOne(w, Keys(&w.s.Ballots)...); key != "" {
		w.voteOn(At(&w.s.Ballots, key).Proposal.Hash(), !w.oneIn(3))
	}
}

const reachedMergedVote = "a proposal counts for another one"

// reconsider has members pass a cut, which one of them proposes again in other words. They may then
// decide on another value, and finally vote against every pending proposal.
func (w *wholeWorld) reconsider() {
	pool := pickOne(w, LendingOf(w.s).Pools.Keys()...)
	ltv := At(&w.s.Pools, pool).Param.LTV
	cut := SetProposal(pool, core.SettingLTV, Decimal(ltv-min(ltv, 350)))
	w.propose(cut)
	cut.Text = fmt.Sprint("proposal ", w.next())
	w.proposed[cut.Hash().String()] = cut.Kind
	if w.say(w.member(), KindVote, Vote{Hash: cut.Hash(), Yes: true, Proposal: &cut}) == OK && !Has(&w.s.Ballots, cut.Hash().String()) {
		w.reached[reachedMergedVote] = true
	}
	w.pass(pickOne(w, 1_000, w.s.Params.LowerSeconds*1000))
	if w.oneIn(2) {
		w.carry(SetProposal(pool, core.SettingLTV, Decimal(ltv+1)))
	}
	for _, key := range Keys(&w.s.Ballots) {
		hash := At(&w.s.Ballots, key).Proposal.Hash()
		w.note("   members vote against %.8s", key)
		for _, m := range committee.MemberIDs(w.s.Epoch())[w.rng.IntN(2):] {
			w.say(m, KindVote, Vote{Hash: hash})
		}
	}
}

// changeSetting proposes an awkward value for any setting of the cluster or of a pool.
func (w *wholeWorld) changeSetting() {
	pool := pickOne(w, "", w.asset())
	v, _ := pickWhere(w, w.s.Settings(), func(v Setting) bool { return v.Pool == pool })
	number, err := strconv.ParseUint(v.Value, 10, 64)
	switch {
	case v.Name == "insurance":
		v.Value = w.user().id
	case v.Name == core.SettingLT || v.Name == core.SettingLTV: // they fall in steps, each of which takes time
		v.Value = Decimal(number + pickOne[uint64](w, 0, 99, 100, 149, 151, 250) - 250 + 50)
	case (core.IsCap(v.Name) || (Change{Name: v.Name}).IsFloor()) && w.oneIn(2):
		v.Value = w.amount(pool).String()
	case err == nil:
		v.Value = Decimal(pickOne(w, 0, 1, number-1, number+1, number/2, number*2, core.BpsScale))
	default:
		v.Value = strconv.FormatBool(v.Value != "true")
	}
	w.losses = true
	w.decide(SetProposal(v.Pool, v.Name, v.Value))
}

func (w *wholeWorld) stopSomething() {
	w.decide(StopProposal(pickOne(w, "", w.asset(), w.asset()), FlagPaused+Flag(w.rng.IntN(int(FlagHalt)))))
}

// lifts are the proposals that would lift every flag that is set.
func (w *wholeWorld) lifts() (all []Proposal) {
	for _, pool := range append(LendingOf(w.s).Pools.Keys(), "") {
		for f := FlagPaused; f <= FlagHalt; f++ {
			p := LiftProposal(pool, f)
			if f == FlagHalt {
				p.Halt = w.s.HaltCause(pool)
			}
			if p.WellFormed() && CheckProposal(w.s, p) == OK {
				all = append(all, p)
			}
		}
	}
	return all
}

func (w *wholeWorld) liftSomething() {
	if all := w.lifts(); len(all) > 0 {
		w.decide(pickOne(w, all...))
	}
}

func (w *wholeWorld) pause() {
	seconds := pickOne[uint64](w, 0, 1, 60, MaxPauseSeconds, MaxPauseSeconds+1)
	w.note("   a member pauses for %d s", seconds)
	w.say(w.member(), KindPause, Pause{Seconds: seconds})
}

func (w *wholeWorld) resume() {
	w.prepare(func() bool { return w.s.Stopped() != "" }, w.pause)
	w.decide(Proposal{Kind: ProposeResume})
}

func (w *wholeWorld) socialise() {
	w.decide(Proposal{Kind: ProposeSocialise, Pool: w.poolInDeficit()})
}

// listings are the proposals that would list what the catalog has and the cluster lacks.
func (w *wholeWorld) listings() (all []Proposal) {
	for _, c := range w.catalog.Chains {
		if _, listed := w.s.Chain(c.Name); !listed {
			all = append(all, Proposal{Kind: ProposeChain, Add: &Addition{Chain: &c}})
		}
	}
	for i, a := range w.catalog.Assets {
		if !Has(&w.s.Pools, a.ID) {
			all = append(all, Proposal{Kind: ProposeAsset, Add: &Addition{Asset: &a, Pool: &w.catalog.Pools[i]}})
		}
	}
	return all
}

// list proposes an asset, Taproot addresses, or a chain with one of its assets.
func (w *wholeWorld) list() {
	all := w.listings()
	if c, _ := w.s.Chain(Bitcoin); !c.Taproot {
		c.Taproot = true
		all = append(all, Proposal{Kind: ProposeChain, Add: &Addition{Chain: &c}})
	}
	p := pickMostly(w, all, func(p Proposal) bool { return w.s.MayAdd(*p.Add) == nil })
	if p.Add == nil {
		return
	}
	w.decide(p)
	if asset, ok := pickWhere(w, all, func(a Proposal) bool {
		return p.Add.Chain != nil && a.Add.Asset != nil && a.Add.Asset.Chain == p.Add.Chain.Name
	}); ok {
		w.decide(asset)
	}
}

// Votes about payouts and coins.

func (w *wholeWorld) decideAct(kind ProposalKind, a OutflowAct) {
	w.decide(Proposal{Kind: kind, Act: &a})
}

// holdExits are the proposals that would take a batch out of HOLD.
func (w *wholeWorld) holdExits(b Batch) (all []Proposal) {
	a := b.Newest()
	if mined, ok := b.BodySpent(); ok {
		a = mined
	}
	var fee fixed.Int
	if a.Ethereum != nil && b.Held != HeldForeign {
		fee = a.Ethereum.Reserved()
	}
	txid := w.txID()
	if a.Bitcoin != nil && b.Held != HeldForeign {
		txid = cmp.Or(b.Conflict(), a.Bitcoin.TxID())
	}
	for _, act := range []OutflowAct{
		{Outcome: VoteResume}, {Outcome: VoteRefund, TxID: txid, Fee: fee}, {Outcome: VoteRequeue, TxID: txid, Fee: fee},
		{Outcome: VotePaid, TxID: txid, Fee: fee}, {Outcome: VotePaid, TxID: txid, Fee: fee, Body: a.Body, Height: At(&w.s.Tips, b.Chain).Height},
	} {
		if act.Batch = b.ID; PayoutsOf(w.s).OutflowPossible(ProposeLeaveHold, act) == OK {
			all = append(all, Proposal{Kind: ProposeLeaveHold, Act: &act})
		}
	}
	return all
}

func (w *wholeWorld) leaveHold() {
	w.prepare(func() bool { return w.s.OnHold.Len() > 0 }, func() { onPayment((*wholeWorld).contradict)(w) })
	if id := pickOne(w, Keys(&w.s.OnHold)...); id != 0 {
		if all := w.holdExits(At(&w.s.Batches, id)); len(all) > 0 {
			w.decide(pickOne(w, all...))
		}
	}
}

func (w *wholeWorld) cancelPayment(b Batch) {
	w.losses = true
	w.decideAct(ProposeCancel, OutflowAct{Batch: b.ID, Outcome: pickOne(w, VoteRefund, VoteRequeue)})
}

func (w *wholeWorld) topUp() {
	w.losses = true
	if At(&w.s.Pools, Bitcoin).Cash.IsZero() {
		w.supply(w.user().id, Bitcoin, fixed.New(10*BoostLimit))
	}
	w.decideAct(ProposeTopUp, OutflowAct{Amount: w.around(pickOne(w, fixed.New(BoostLimit), fixed.New(2*BoostLimit), At(&w.s.Pools, Bitcoin).Cash))})
}

// refillFloat sends the native coin to a vault and votes to book it as float.
func (w *wholeWorld) refillFloat() {
	c, _ := pickWhere(w, w.s.Chains, func(c ChainParam) bool { return address.FamilyOf(c.Name).Float })
	role := pickOne(w, address.FamilyOf(c.Name).Vaults...)
	if native, ok := w.s.Native(c.Name); ok {
		vault, _ := w.s.Vault(c.Name, role)
		amount := pickOne(w, w.amount(native.ID), w.worth(native.ID, 100))
		w.reportBalance(native.ID, role, amount, fixed.Int{})
		w.decideAct(ProposeGasFloat, OutflowAct{Address: vault.Address, Amount: w.around(amount)})
	}
}

// bookCoins sends coins to a vault and votes to book them for the treasury, or as Bitcoin's float.
func (w *wholeWorld) bookCoins() {
	asset := pickOne(w, Bitcoin, w.asset())
	amount := pickOne(w, w.amount(asset), w.worth(asset, 100))
	if !IsUTXO(asset) {
		w.reportBalance(asset, address.RoleHot, amount, fixed.Int{})
		w.decideAct(ProposeBook, OutflowAct{Asset: asset, Amount: w.around(amount)})
		return
	}
	coin := address.OnNetwork(asset, w.txID()+":0")
	w.decideAct(pickOne(w, ProposeBook, ProposeBTCFloat), OutflowAct{Coin: coin, Amount: amount})
	if vault, _ := w.s.Vault(asset, pickOne(w, address.ChainOf(asset).Vaults...)); w.s.Wants(coin) {
		w.transferAs(coin, vault, asset, amount)
	}
}

// Reports about signing.

func (w *wholeWorld) giveUp() {
	if id := pickOne(w, Keys(&w.s.Live)...); id != 0 {
		w.attest(KindGaveUp, GaveUp{Batch: id, Attempt: At(&w.s.Batches, id).Newest().K})
	}
}

func (w *wholeWorld) findFeeAbsurd(b Batch) {
	w.attest(KindFeeAbsurd, FeeAbsurd{Batch: b.ID, Body: b.Newest().Body})
}

func (w *wholeWorld) refuseToSign(b Batch) {
	w.say(w.member(), KindRefusal, Refusal{Batch: b.ID, Attempt: b.Newest().K, Reason: "screening"})
}

func (w *wholeWorld) blame(b Batch) {
	w.agree(KindBlame, Blame{Member: w.member(), Session: sha256.Sum256([]byte(w.txID())), Check: "E6", Batch: b.ID, Attempt: b.Newest().K})
}

// The committee.

// advanceEpoch takes the next epoch one stage further, and makes the test signatures that are due.
func (w *wholeWorld) advanceEpoch() {
	s, signer := w.s, wholeSigner
	signer.State = s
	if s.Opening != nil {
		w.bookLateFloats()
		signers := committee.MemberIDs(s.Epoch())[:s.Epoch().Q()]
		cert := Certificate{Approval: Approval{
			Cluster: s.Cluster, Epoch: s.Epoch().Number, Height: s.Opening.Height, Head: s.Opening.Head,
			RootHeight: s.Opening.Height, Root: s.Opening.Root, Members: s.Opening.Epoch.MembersHash(),
		}}
		w.say(w.member(), KindFlip, certifiedByMembers(cert.Approval, signers))
		return
	}
	for _, id := range Keys(&s.Live) {
		b := At(&s.Batches, id)
		if b.MovesFunds() || b.Done {
			continue
		}
		speakers := []MemberID{w.member()}
		if !slices.Contains(At(&s.Infos, s.Epoch().Number).Tests, id) {
			speakers = committee.MemberIDs(s.Next.Epoch)
		}
		kind, body := KindTestSig, any(nil)
		if b.Kind == BatchTest {
			body = TestSig{Batch: id, Signature: signer.Sign(b.Key, b.Digest)}
		} else {
			kind, body = KindShareReady, signer.ShareReady(b.Key)
		}
		for _, m := range speakers {
			w.say(m, kind, body)
		}
	}
}

func certifiedByMembers(a Approval, signers []MemberID) Certificate {
	c := Certificate{Approval: a}
	for _, m := range signers {
		c.Signatures = append(c.Signatures, SignApproval(wholeNodes[m], a))
	}
	return c
}

// finishEpoch puts the epoch that is being prepared in force.
func (w *wholeWorld) finishEpoch() {
	w.pass(1_000)
	for range 4 { // key shares, test signatures, the certificate, and test signatures again
		w.advanceEpoch()
	}
}

// rowFor is a valid row for so many members.
func rowFor(n int) Row {
	if n < 4 {
		return Row{N: n, F: 0, M: 2, FactQuorum: 2}
	}
	return Row{N: n, F: 1, M: 3, FactQuorum: 3}
}

// changeCommittee starts any change of the committee, and usually completes it.
func (w *wholeWorld) changeCommittee() {
	e := w.s.Epoch()
	in := newcomer(5 + w.rng.IntN(3))
	out := pickMostly(w, committee.MemberIDs(e), func(m MemberID) bool {
		return slices.ContainsFunc(w.assets, func(pool string) bool { return Has(&w.s.Bonds, w.s.BondID(m, pool)) })
	})
	switch w.rng.IntN(5) {
	case 0:
		w.propose(seatProposal(ProposeAdmit, Seats{In: &in, Row: rowFor(e.N() + 1)}))
	case 1:
		w.propose(seatProposal(ProposeReplace, Seats{In: &in, Out: out, Row: e.Row(), Urgent: w.oneIn(2)}))
	case 2:
		w.propose(seatProposal(ProposeEvict, Seats{Out: out, Row: rowFor(e.N() - 1)}))
	case 3:
		w.propose(seatProposal(ProposeRefresh, Seats{Row: e.Row()}))
	default:
		w.note("   member %.6s leaves", out)
		w.say(out, KindLeave, Leave{Row: w.s.LeaveRow(out)})
	}
	w.pass(w.s.Params.AdmitSeconds * 1000)
	if !w.oneIn(3) {
		w.finishEpoch()
	}
}

func (w *wholeWorld) abortEpoch() {
	w.prepare(func() bool { return w.s.Next != nil }, w.changeCommittee)
	if w.s.Next != nil {
		w.propose(seatProposal(ProposeAbort, Seats{Epoch: w.s.Next.Epoch.Number}))
	}
}

func (w *wholeWorld) rollBack() {
	before := w.s.Epochs[len(w.s.Epochs)-2]
	w.propose(seatProposal(ProposeRollback, Seats{Epoch: before.Number, Row: before.Row()}))
}

// wipe has the members of an earlier epoch report that they destroyed their key shares.
func (w *wholeWorld) wipe() {
	if len(w.s.Epochs) < 3 {
		return
	}
	w.pass(pickOne(w, 1_000, w.s.Params.RollbackSeconds*1000))
	e := pickOne(w, w.s.Epochs[1:len(w.s.Epochs)-1]...)
	w.say(pickOne(w, e.Members...).ID, KindWiped, Wiped{Generation: pickOne(w, At(&w.s.Infos, e.Number).Keys...)})
}

func (w *wholeWorld) drill() {
	d := Drill{Name: fmt.Sprint("drill ", w.rng.IntN(3))}
	for _, g := range At(&w.s.Infos, w.s.Epoch().Number).Keys {
		d.Signatures = append(d.Signatures, wholeSigner.Sign(g.Key, DrillMessage(w.s.Cluster, g.Key, g.Epoch, d.Name)))
	}
	w.say(w.member(), KindDrill, d)
}

// equivocate shows that one member, or a whole quorum, approved two histories.
func (w *wholeWorld) equivocate() {
	e := w.s.Epoch()
	signers := committee.MemberIDs(e)[:pickOne(w, 1, 1, e.Q())]
	var d Contradiction
	for i := range d.Told {
		d.Told[i] = certifiedByMembers(Approval{Cluster: w.s.Cluster, Epoch: e.Number, Height: w.s.Height, Head: Hash{byte(i)}}, signers)
	}
	w.say(w.member(), KindEvidence, d)
}

func (w *wholeWorld) waive() {
	w.prepare(func() bool { return w.s.Faults.Len() > 0 }, w.equivocate)
	if key := pickOne(w, Keys(&w.s.Faults)...); key != "" {
		w.decide(Proposal{Kind: ProposeWaive, Halt: key})
	}
}

// lockExternalBond has a member name the key of an external bond, and sends Bitcoin to such a bond.
func (w *wholeWorld) lockExternalBond() {
	w.say(w.member(), KindBondKey, BondKey{Key: pickOne(w, bondKeys[3:]...)})
	if at := pickOne(w, Keys(&w.s.Vouchers)...); at != "" {
		w.transfer(At(&w.s.Watched, Bitcoin+"/"+at), Bitcoin, w.around(fixed.New(MinBondSats)))
	}
}

// The rules.

func (w *wholeWorld) decideRules(to uint64, off bool) {
	d := RulesDecision{Change: RulesChange{Cluster: w.s.Cluster, Epoch: w.s.Epoch().Number, From: w.s.Version, To: to, Off: off, Text: "new rules"}}
	for _, m := range committee.MemberIDs(w.s.Epoch()) {
		if !w.s.Quarantined(m) {
			d.Votes = append(d.Votes, d.Change.Vote(wholeNodes[m], w.s.Millis+2*RulesVoteMillis))
		}
	}
	w.note("   members decide on rules %d (calling them off: %v)", to, off)
	w.execute("rules decision", Marshal(Command{Rules: &d}))
}

// changeRules decides on any newer rules, or calls off those that wait. A migration may replace them instead.
func (w *wholeWorld) changeRules() {
	switch s := w.s; {
	case s.NewRules != nil && s.NeedsMigration() && w.oneIn(4):
		w.migrate()
	case s.NewRules != nil:
		w.decideRules(s.NewRules.To, true)
	case s.Version < NewestRules:
		if to := s.Version + 1 + w.rng.Uint64N(NewestRules-s.Version); to == NewestRules && s.NeedsMigration() {
			w.migrate()
		} else {
			w.decideRules(to, false)
		}
	}
}

// migrate has payouts and sweeps planned under the old version, has some of them replaced or mined, and then migrates.
func (w *wholeWorld) migrate() {
	if !w.s.NeedsMigration() {
		return
	}
	for range 4 {
		w.withdraw()
		w.depositPlainly()
	}
	for range 2 { // A payment may need an estimate first.
		w.reportRecent()
		w.pass(1_000)
		w.estimate()
	}
	for range w.rng.IntN(4) {
		onPayment(pickOne(w, (*wholeWorld).mine, (*wholeWorld).leaveUnmined, (*wholeWorld).cancelPayment))(w)
	}
	if err := w.s.TryMigration(); err != nil {
		w.fail("the trial of a migration fails", "%v", err)
	}
	open := w.payments()
	if w.decideRules(NewestRules, false); w.s.Version == NewestRules {
		for _, b := range open {
			w.reached[migratedWhilePaying(b.Chain)] = true
		}
	}
}

func migratedWhilePaying(chain string) string { return "a migration with an open payment on " + chain }

// Key rotation and disaster recovery.

// signKeyNotice has a member sign the notice of the newest keys, whether or not the ledger awaits it.
func (w *wholeWorld) signKeyNotice() {
	m := w.member()
	n, _ := w.s.KeyNotice(w.s.KeyGeneration())
	w.say(m, KindKeyNotice, SignKeyNotice(n, wholeNodes[m]))
}

// rotateKeys votes for new keys, and usually activates them.
func (w *wholeWorld) rotateKeys() {
	w.losses = true // the pools pay for the moves
	w.propose(seatProposal(ProposeRekey, Seats{Row: w.s.Epoch().Row()}))
	if !w.oneIn(4) {
		w.finishEpoch()
	}
}

// recoverFromDisaster has the operators adopt the state as it is, and usually refresh the key shares.
func (w *wholeWorld) recoverFromDisaster() {
	next, err := w.s.AfterQuench(nil)
	if err != nil {
		return
	}
	cert := Certificate{Approval: w.s.QuenchApproval(next)}
	for _, m := range committee.MemberIDs(w.s.Epoch()) {
		cert.Signatures = append(cert.Signatures, SignApproval(wholeNodes[m], cert.Approval))
	}
	if recoverWith(w.s, cert, nil) == nil && !w.oneIn(4) {
		w.pass(6_000)
		w.finishEpoch()
	}
}

// recoverCompletely has some members witness the state as it is, and usually refreshes the key shares.
func (w *wholeWorld) recoverCompletely() {
	if w.s.MayRecover() != nil {
		return
	}
	a := w.s.QuenchApproval(Must(w.s.AfterQuench(nil)))
	p := RecoveryProof{Certificate: certifiedByMembers(a, committee.MemberIDs(w.s.Epoch()))}
	for _, seat := range w.s.Seating() {
		if !w.oneIn(8) {
			p.Witnesses = append(p.Witnesses, SignCompleteness(wholeNodes[seat.Member.ID], a, w.oneIn(2)))
		}
	}
	enough, before := w.s.CheckWitnesses(p.Witnesses) == nil, Marshal(w.payments())
	r, err := recoverWithProof(w.s, p)
	w.note("   the operators make a complete recovery: %v", err)
	if enough != (err == nil) || !slices.Equal(before, Marshal(w.payments())) {
		w.fail("a complete recovery ignores its witnesses, or changes a payment", "%v", err)
	}
	if err != nil {
		return
	}
	w.reached["event recovered"] = true
	wholeObserver(w.s, r)
	if !w.oneIn(3) {
		w.pass(6_000)
		w.finishEpoch()
	}
}

// checkRestoredShares verifies that no payment is planned with key shares that a complete recovery has restored.
func (w *wholeWorld) checkRestoredShares() {
	for _, epoch := range w.s.Recovered {
		for _, b := range w.payments() {
			if a := b.Newest(); a.Epoch <= epoch && a.Height >= At(&w.s.Infos, epoch).Height {
				w.fail("a payment is planned with restored key shares", "%+v", b)
			}
		}
	}
}

// rotateDuringRecovery has a key rotation overlap a disaster recovery. Members often give up the
// nonces of a retired vault.
func (w *wholeWorld) rotateDuringRecovery() {
	if !w.s.Has(Rekey) {
		return
	}
	w.note("   the operators recover from a disaster")
	w.recoverFromDisaster()
	w.rotateKeys()
	if !w.oneIn(3) {
		w.decideAct(ProposeAbandon, OutflowAct{Address: pickOne(w, w.s.AwaitedVaults()...).Address})
	}
}

// finishRecovery lets a disaster recovery run until it has ended or members have to vote, and
// reports whether it has ended.
func (w *wholeWorld) finishRecovery() bool {
	const rounds = 10
	for round := 0; w.s.QuenchWaits() != ""; round++ {
		if round == rounds {
			return false
		}
		w.advanceEpoch()
		w.recountRetiredVaults() // Members attest balances every minute, and a raced vault waits for that.
		w.progress(15_000)
	}
	if until := w.s.VoidUntil(false); until > w.s.Millis {
		w.pass(until - w.s.Millis)
	}
	return len(w.repairs()) == 0
}

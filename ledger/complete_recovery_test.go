package ledger_test

import (
	"crypto/sha256"
	"slices"
	"strings"
	"testing"

	. "github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/internal/core"
	. "github.com/coffer-network/coffer/ledger/internal/ledgertest"
	"github.com/coffer-network/coffer/ledger/internal/payouts"
)

// completeProof returns a proof that the remaining members of the genesis have signed and witnessed by their journals.
func completeProof(c *Cluster, gone ...MemberID) RecoveryProof {
	a := c.State.QuenchApproval(Must(c.State.AfterQuench(gone)))
	p := RecoveryProof{Certificate: Certificate{Approval: a}, Gone: gone}
	for _, k := range c.Keys {
		if !slices.Contains(gone, IDOf(k)) {
			p.Certificate.Signatures = append(p.Certificate.Signatures, SignApproval(k, a))
			p.Witnesses = append(p.Witnesses, SignCompleteness(k, a, false))
		}
	}
	return p
}

func needsCompleteRecovery(c *Cluster) {
	if !c.State.Has(CompleteRecovery) {
		c.T.Skip("a complete recovery needs protocol version 5")
	}
}

func recoverCompletely(c *Cluster, gone ...MemberID) {
	c.T.Helper()
	needsCompleteRecovery(c)
	p := completeProof(c, gone...)
	if r, err := recoverWithProof(c.State, p); err != nil || r.Header.Command != sha256.Sum256(p.Command()) {
		c.T.Fatalf("header %+v: %v", r.Header, err)
	}
	c.State, c.Seq = Restored(c.T, c.State), c.Seq+SkippedAttestations
}

// endOutage lets ledger time catch up with an outage, and waits until the refresh has begun.
func endOutage(c *Cluster, hours uint64) {
	for end := c.State.Millis + hours*core.HourMillis; c.State.Millis < end; {
		c.All(KindClock, Clock{Millis: end})
	}
	c.Tick(1000)
}

// wantResumed checks that a batch has had exactly one further attempt, which members sign and which still pays.
func wantResumed(c *Cluster, was Batch) {
	c.T.Helper()
	b, a := c.Newest(was)
	if b.Done || b.Anchor != was.Anchor || a.K != was.Newest().K+1 || a.Cancels() || c.State.Superseded(a) || a.Epoch != c.State.Epoch().Number {
		c.T.Fatalf("the batch has not resumed: %+v", b)
	}
}

func TestRecoverRejectsAnInsufficientProof(t *testing.T) {
	c := Running(t)
	needsCompleteRecovery(c)
	before := Marshal(c.State)
	for name, damage := range map[string]func(*RecoveryProof){
		"two witnesses":      func(p *RecoveryProof) { p.Witnesses = p.Witnesses[:2] },
		"a repeated witness": func(p *RecoveryProof) { p.Witnesses = append(p.Witnesses[:2], p.Witnesses[0]) },
		"a stranger": func(p *RecoveryProof) {
			p.Witnesses = append(p.Witnesses[:2], SignCompleteness(MemberKey(9), p.Certificate.Approval, true))
		},
		"a journal as a disk":        func(p *RecoveryProof) { p.Witnesses[0].Disk = true },
		"an approval as a statement": func(p *RecoveryProof) { p.Witnesses[0].Signature = p.Certificate.Signatures[0] },
		"another history":            func(p *RecoveryProof) { p.Witnesses[0] = SignCompleteness(c.Keys[0], Approval{}, false) },
		"two approvals":              func(p *RecoveryProof) { p.Certificate.Signatures = p.Certificate.Signatures[:2] },
		"an unsigned removal":        func(p *RecoveryProof) { p.Gone = []MemberID{IDOf(c.Keys[3])} },
		"too large to replay":        func(p *RecoveryProof) { p.Witnesses = slices.Repeat(p.Witnesses, 200) },
	} {
		p := completeProof(c)
		damage(&p)
		if _, err := c.State.Recover(p); err == nil || !slices.Equal(before, Marshal(c.State)) {
			t.Fatalf("%s: the state has changed, or there is no error: %v", name, err)
		}
	}
	quenched := seated(t)
	quenched.quenched()
	for want, c := range map[string]*Cluster{"still in progress": quenched.Cluster, "protocol version 5": Running(t, UnderRules(4))} {
		if _, err := c.State.Recover(completeProof(c)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

// The queue is full, a key rotation waits, and a replacement is being prepared.
func TestTryRecoveryAgreesWithRecover(t *testing.T) {
	c := seated(t)
	needsCompleteRecovery(c.Cluster)
	if before := Marshal(c.State); c.State.TryRecovery(nil) != nil || !slices.Equal(before, Marshal(c.State)) {
		t.Fatal("the trial fails, or changes the state")
	}
	for i := range 17 {
		in := newcomer(4 + i)
		c.decide(seatProposal(ProposeReplace, Seats{In: &in, Out: c.members()[0], Urgent: true, Row: c.State.Epoch().Row()}), c.members())
		if i == 0 {
			c.wait(10_000)
		}
	}
	c.VoteRekey()
	tried := c.State.TryRecovery(nil)
	if _, err := c.State.Recover(completeProof(c.Cluster)); tried == nil && err != nil {
		t.Errorf("the operators may sign, but: %.200v", err)
	}
}

func unsignedWitnesses(members []Member, disk bool) (ws []RecoveryWitness) {
	for _, m := range members {
		ws = append(ws, RecoveryWitness{Signature: MemberSig{Member: m.ID}, Disk: disk})
	}
	return ws
}

func TestWitnessThresholds(t *testing.T) {
	for _, row := range []struct{ n, f, m, disks, journals int }{{4, 1, 3, 3, 3}, {7, 2, 5, 5, 5}, {10, 3, 7, 7, 7}, {5, 1, 4, 3, 3}, {4, 1, 2, 3, 4}} {
		_, members := NewMembers(row.n)
		s := &State{Epochs: []Epoch{{Members: members, F: row.f, M: row.m}}}
		for disk, need := range map[bool]int{true: row.disks, false: row.journals} {
			enough, fewer := s.CheckWitnesses(unsignedWitnesses(members[:need], disk)), s.CheckWitnesses(unsignedWitnesses(members[1:need], disk))
			if enough != nil || fewer == nil || !strings.Contains(fewer.Error(), members[0].Name) {
				t.Errorf("%+v, disks %t: %v; with one fewer: %v", row, disk, enough, fewer)
			}
		}
	}
}

func TestWitnessesOfOtherCommittees(t *testing.T) {
	c, in := seated(t), newcomer(4)
	old := c.State.Epoch().Members
	lacks := func(committee string, witnesses ...Member) {
		t.Helper()
		if err := c.State.CheckWitnesses(unsignedWitnesses(witnesses, true)); (err == nil) != (committee == "") || err != nil && !strings.Contains(err.Error(), committee) {
			t.Errorf("got %v, want %q", err, committee)
		}
	}
	c.decide(seatProposal(ProposeReplace, Seats{In: &in, Out: old[0].ID, Urgent: true, Row: c.State.Epoch().Row()}), c.members())
	c.wait(10_000)
	lacks("being prepared", old[:3]...)
	lacks("", old[1:]...)
	c.reshare()
	c.inForce(c.members())
	lacks("rollback", in, old[1], old[2])
	c.wait(c.State.Params.RollbackSeconds * 1000)
	lacks("", in, old[1], old[2])
}

func TestCompleteRecoveryResumesOpenBatches(t *testing.T) {
	for name, open := range map[string]func(*testing.T) (*Cluster, Batch){
		"Bitcoin":  func(t *testing.T) (*Cluster, Batch) { c, _, _, b := PlannedWithdrawal(t); return c, b },
		"Ethereum": func(t *testing.T) (*Cluster, Batch) { c, _, _, b := Borrowed(t); return c, b },
		"collection": func(t *testing.T) (*Cluster, Batch) {
			l := seizedEscrow(t)
			l.cosign()
			l.Tick(16_000)
			return l.Cluster, At(&l.State.Batches, l.Escrow(l.id).Batch)
		},
		"move": func(t *testing.T) (*Cluster, Batch) {
			c, _, _ := Lent(t)
			needsCompleteRecovery(c)
			c.Rekey()
			c.RefreshFees()
			c.Tick(1000)
			return c, c.Payments()[0]
		},
	} {
		for _, hours := range []uint64{0, 30} {
			t.Run(name, func(t *testing.T) {
				c, b := open(t)
				recoverCompletely(c)
				endOutage(c, hours)
				recoverCompletely(c)
				c.Tick(1000)
				c.All(KindGaveUp, GaveUp{Batch: b.ID, Attempt: b.Newest().K})
				if _, a := c.Newest(b); a.K != b.Newest().K || !c.State.Superseded(a) || !strings.Contains(c.State.QuenchWaits(), "new key shares") {
					t.Fatalf("before the refresh: %+v, waiting for %q", a, c.State.QuenchWaits())
				}
				c.FeeRate(Ethereum, Gwei, Gwei)
				c.ActivateNext()
				c.Tick(1000) // After the outage, the borrow still waits for prices.
				c.Refresh()
				c.Tick(1000)
				wantResumed(c, b)
				if s := c.State; s.Quenched != nil || s.LostHistory != nil || s.OutflowsHalt+s.QuenchWaits() != "" || s.Next != nil || len(s.Changes) > 0 {
					t.Errorf("the recovery has not ended: %q, %+v", s.OutflowsHalt+s.QuenchWaits(), s.Changes)
				}
			})
		}
	}
}

func TestCompleteRecoveryResumesAPayoutAtTheFeeCeiling(t *testing.T) {
	c, _, _, b := Borrowed(t)
	recoverCompletely(c)
	endOutage(c, 3)
	chain, _ := c.State.Chain(Ethereum)
	c.Refresh()
	c.FeeRate(Ethereum, 2*chain.MaxRate, Gwei)
	c.ActivateNext()
	c.Tick(1000)
	wantResumed(c, b)
}

func TestCompleteRecoveryKeepsQueuedPayouts(t *testing.T) {
	c, w, _, b := PlannedWithdrawal(t)
	c.Pay(b)
	signedBefore, id := c.Text(w, c.Payout(address.ActionWithdraw, "btc", "1000000", PayeeBTC(2), "100000")), c.State.NextOutflow
	recoverCompletely(c)
	if code := c.Run(Command{Intent: w.Sign(signedBefore)}); code != OK {
		t.Fatal(code)
	}
	endOutage(c, 30)
	c.RefreshFees()
	c.ActivateNext()
	c.Tick(1000)
	if got := c.StateOf(id); got != Planned {
		t.Errorf("the payout is %s", got)
	}
}

func TestCompleteRecoveryOnANumberedChain(t *testing.T) {
	c, w := OnFourChains(t), ETHWallet(7)
	c.Supplied(w, "icp", "1000000000", ICPFee)
	o := c.Withdraws(w, "icp", "10000000", PayeeICP, "100000")
	expire := func() {
		b := c.BatchOf(o.ID)
		c.All(KindFinal, FinalFact{Batch: b.ID, Body: b.Newest().Body, Outcome: OutcomeExpired})
		c.Time(15_000)
	}
	resume := func(hours uint64) {
		recoverCompletely(c.Cluster)
		endOutage(c.Cluster, hours)
		c.ActivateNext()
		c.Time(15_000)
	}
	for range payouts.MaxReverts {
		expire()
	}
	b := c.BatchOf(o.ID)
	resume(3)
	wantResumed(c.Cluster, b)
	if resume(30); !c.State.Superseded(c.BatchOf(o.ID).Newest()) {
		t.Fatal("a transfer that the chain rejects as too old has another attempt")
	}
	if expire(); c.StateOf(o.ID) != Planned {
		t.Errorf("the payout is %s after an expiry that the outage caused", c.StateOf(o.ID))
	}
}

func TestCompleteRecoveryContinuesCommitteeChanges(t *testing.T) {
	settle := func(c *seats) {
		for c.wait(10_000); c.State.Next != nil; c.wait(10_000) {
			c.reshare()
			c.inForce(c.members())
			c.proveTests()
			previous := c.State.Epochs[len(c.State.Epochs)-2]
			if c.State.WhyNot(seatProposal(ProposeRollback, Seats{Epoch: previous.Number, Row: previous.Row()})) == "" {
				c.T.Error("a rollback can return to the restored key shares")
			}
		}
		if c.State.AwaitsRefresh() {
			c.T.Error("a key still has its restored shares")
		}
	}
	t.Run("replacement", func(t *testing.T) {
		c, in := seated(t), newcomer(4)
		row := c.row(4, 1, 3, 2)
		c.decide(seatProposal(ProposeReplace, Seats{In: &in, Out: c.members()[0], Urgent: true, Row: row}), c.members())
		c.wait(10_000)
		c.reshare()
		recoverCompletely(c.Cluster)
		if settle(c); !c.State.Epoch().Has(in.ID) || c.State.Epoch().Row() != row {
			t.Errorf("the committee is %+v", c.State.Epoch())
		}
	})
	t.Run("rotation and a lost member", func(t *testing.T) {
		c := seated(t)
		needsCompleteRecovery(c.Cluster)
		c.VoteRekey()
		c.wait(1000)
		recoverCompletely(c.Cluster, c.members()[3])
		if settle(c); c.State.KeyGeneration() != 2 || c.State.Epoch().N() != 3 {
			t.Errorf("key generation %d with %d members", c.State.KeyGeneration(), c.State.Epoch().N())
		}
	})
}

func TestCompleteRecoveryDisarmsTheDroppedLog(t *testing.T) {
	c := Running(t)
	dropped := NewAttestation(c.Keys[0], c.State.Cluster, c.Seq+1_000_000, KindFinal, FinalFact{Batch: c.State.NextBatch, Outcome: OutcomeExpired})
	recoverCompletely(c)
	if code := c.Run(Command{Attestation: dropped}); code != BadNonce {
		t.Errorf("a dropped attestation: %s", code)
	}
	if code := c.Say(1, KindEvidence, contradiction(c, []int{0}, []int{0})); code != BadParam {
		t.Errorf("approvals from two recoveries with the same epoch number: %s", code)
	}
	c.Tick(1000)
	c.ActivateNext()
	if code := c.Say(1, KindEvidence, contradiction(c, []int{0}, []int{0})); code != OK {
		t.Errorf("an equivocation after the refresh: %s", code)
	}
}

// The owner of a disk ends its history with a new payout, and with two attestations that a dropped batch of the same
// number has expired. It adds its own after the payout has been signed.
func TestCompleteRecoveryForgetsAPartlyAttestedExpiry(t *testing.T) {
	c, w := OnFourChains(t), ETHWallet(7)
	c.Supplied(w, "icp", "1000000000", ICPFee)
	b := c.BatchOf(c.Withdraws(w, "icp", "10000000", PayeeICP, "100000").ID)
	attest := func(member int) {
		if code := c.Say(member, KindFinal, FinalFact{Batch: b.ID, Body: b.Newest().Body, Outcome: OutcomeExpired}); code != OK {
			t.Fatalf("member %d: %s", member, code)
		}
	}
	attest(0)
	attest(1)
	recoverCompletely(c.Cluster)
	attest(3)
	endOutage(c.Cluster, 0)
	c.ActivateNext()
	c.Time(15_000)
	wantResumed(c.Cluster, b)
}

func TestCompleteRecoveryGivesBorrowersGrace(t *testing.T) {
	c, _, _ := Lent(t)
	wantGrace := func(when string) {
		if until := At(&c.State.Pools, "btc").LiqGraceUntil; until < c.State.Time()+c.State.OutageGraceSeconds() {
			t.Errorf("no grace period begins %s", when)
		}
	}
	recoverCompletely(c)
	wantGrace("with the recovery")
	c.RefreshFees()
	c.Tick(30_000)
	c.ActivateNext()
	c.Tick(1000)
	wantGrace("after the refresh")
}

package signing

import (
	"context"
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/internal/worker/workertest"
	"github.com/coffer-network/coffer/node/p2p"
	"github.com/coffer-network/coffer/node/plan"
	"github.com/coffer-network/coffer/node/plan/plantest"
	"github.com/coffer-network/coffer/tss"
)

func collecting(t *testing.T) *plantest.Escrow {
	l := plantest.ActiveEscrow(t)
	l.Seize()
	l.Cosign()
	return l
}

func repaid(t *testing.T) *plantest.Escrow {
	l := plantest.ActiveEscrow(t)
	l.Repay()
	return l
}

func escrowJob(l *plantest.Escrow) plan.Job {
	b := l.Batch(l.Record().Batch)
	return plan.Job{Batch: b, Attempt: b.Newest()}
}

// escrowSession is the result of one member's work on an escrow's batch.
type escrowSession struct {
	request tss.Request
	store   workertest.Notes
	signed  []ledger.EscrowSigned // what the member relays
	err     error
}

// signEscrow runs a job on a member for which one check fails. The session signs what the request names.
func signEscrow(t *testing.T, l *plantest.Escrow, j plan.Job, failing failingCheck) (s escrowSession) {
	m := workertest.New(l.Cluster, l.State.Epoch().Seat(j.Attempt.Committee(0)[0]))
	m.Consensus = workertest.Vouching(func() bool { return failing != "proven state" })
	chain := &consuming{Chain: m.Chains[ledger.Bitcoin]}
	if failing == "spent coin" {
		chain.gone = j.Attempt.Escrow.Coins[1:]
	}
	m.Chains[ledger.Bitcoin], s.store = chain, workertest.Notes{}
	synctest.Test(t, func(t *testing.T) {
		w := NewSigner(m, Needs{
			Sigs: NewSignatures(m, s.store, nil), Sessions: NewSessions(m), Peers: allAlive{}, Observer: failing, Approver: failing,
			TSS: signFunc(func(_ context.Context, r tss.Request) (sigs []tss.Signature, _ error) {
				s.request = r
				for _, one := range r.Each {
					sig := l.SignTweaked(r.Key.ID, one.Tweak, one.Digest)
					sigs = append(sigs, tss.Signature{R: [32]byte(sig[:32]), S: [32]byte(sig[32:])})
				}
				return sigs, nil
			}),
		})
		ctx, stop := context.WithTimeout(t.Context(), time.Minute)
		defer stop()
		s.err = w.signAttempt(ctx, j, m.Log())
		s.signed = w.Sigs.Escrows(l.State)
	})
	return s
}

// relayEscrow signs the escrow's open batch, and ends the test unless the ledger accepts the signatures.
func relayEscrow(t *testing.T, l *plantest.Escrow) tss.Request {
	t.Helper()
	s := signEscrow(t, l, escrowJob(l), "none")
	if s.err != nil || len(s.signed) != 1 || s.request.Kind != tss.Frost || s.request.Staged {
		t.Fatalf("%d batches were signed with %+v: %v", len(s.signed), s.request, s.err)
	}
	if l.Say(0, ledger.KindEscrowSigned, s.signed[0]); l.Record().Batch != 0 {
		t.Fatal("the batch is still open")
	}
	return s.request
}

func TestEscrow13_ChecksBeforeSigning(t *testing.T) {
	for name, test := range map[string]struct {
		l     *plantest.Escrow
		stops []failingCheck
	}{
		"collection": {collecting(t), []failingCheck{"proven state", "chain view", "spent coin"}},
		"permits":    {repaid(t), []failingCheck{"proven state"}},
	} {
		for _, failing := range []failingCheck{"none", "proven state", "solvency", "operator's rules", "chain view", "planning time", "spent coin"} {
			s := signEscrow(t, test.l, escrowJob(test.l), failing)
			if joined := s.request.Each != nil; joined == slices.Contains(test.stops, failing) {
				t.Errorf("%s with the failing check %q: joined a session: %t, error: %v", name, failing, joined, s.err)
			}
			var refused *refusal
			if errors.As(s.err, &refused) && refused.check == checkFence {
				t.Errorf("%s with the failing check %q: the operator is told that the ledger is outdated", name, failing)
			}
		}
		j := escrowJob(test.l) // The job began before the pause.
		test.l.Say(2, ledger.KindPause, ledger.Pause{Seconds: 60})
		if s := signEscrow(t, test.l, j, "none"); s.request.Each != nil || s.err == nil {
			t.Errorf("%s: signed during a pause: %v", name, s.err)
		}
	}
}

func TestEscrow11_SpentEscrowCoinFencesNoPayout(t *testing.T) {
	l := plantest.ActiveEscrow(t)
	coin := l.Record().Counted[0].Outpoint
	l.Repay()
	relayEscrow(t, l)
	chain := &consuming{gone: []string{coin}}
	picture := chains.Observations{Spends: []chains.SeenSpend{{Anchor: coin, Foreign: true}}}
	if err := new(Fence).Check(t.Context(), l.State, ledger.Bitcoin, chain, nil, picture); err != nil {
		t.Error(err)
	}
}

func TestEscrow18_RetiredKeySigns(t *testing.T) {
	for _, l := range []*plantest.Escrow{collecting(t), repaid(t)} {
		l.Rekey()
		l.Refresh() // It gives the members new shares of the retired key too.
		l.ProveTests()
		l.Tick(l.State.Params.AttemptMillis + 1000)
		r := relayEscrow(t, l)
		if !l.State.Retired(r.Key.ID) || r.Epoch != l.State.Epoch().Number {
			t.Errorf("signed with the shares of %s from epoch %d", r.Key.ID, r.Epoch)
		}
	}
}

func TestEscrow15_SignaturesSurviveARestartAndARefresh(t *testing.T) {
	l := collecting(t)
	before := signEscrow(t, l, escrowJob(l), "none")
	l.Refresh()
	l.ProveTests()
	l.Tick(l.State.Params.AttemptMillis + 1000)
	restarted := NewSignatures(workertest.New(l.Cluster, 0), before.store, nil)
	signed := restarted.Escrows(l.State)
	if j := escrowJob(l); j.Attempt.K == 0 || len(signed) != 1 {
		t.Fatalf("%d batches are relayed at attempt %d", len(signed), j.Attempt.K)
	}
	l.All(ledger.KindEscrowSigned, signed[0])
	if !l.Record().Broadcastable() || len(restarted.Escrows(l.State)) != 0 {
		t.Error("the collection is unsigned, or is still relayed")
	}
}

func TestPeersEscrowSignaturesAreVerified(t *testing.T) {
	l := collecting(t)
	j, good := escrowJob(l), l.Signatures().Signatures
	w := NewSignatures(workertest.New(l.Cluster, 0), workertest.Notes{}, nil)
	take := func(input uint64, sig [64]byte) error {
		s := Signature{Batch: j.Batch.ID, Input: input, Parties: j.Attempt.Committee(0), Sig: tss.Signature{R: [32]byte(sig[:32]), S: [32]byte(sig[32:])}}
		return w.takeAll(p2p.ID(plantest.IDOf(l.Keys[1])), s)
	}
	if err := take(0, good[1]); !errors.Is(err, errBadSignature) {
		t.Errorf("the signature of another input: %v", err)
	}
	for input, sig := range good {
		if len(w.Escrows(l.State)) != 0 {
			t.Errorf("%d of %d signatures are relayed", input, len(good))
		}
		if err := take(uint64(input), sig); err != nil {
			t.Fatal(err)
		}
	}
	if len(w.Escrows(l.State)) != 1 {
		t.Error("complete signatures are not relayed")
	}
}

func TestEvidenceOfAnEscrowSessionIsJudgedByItsDigests(t *testing.T) {
	l := repaid(t)
	j := escrowJob(l)
	r := signEscrow(t, l, j, "none").request
	c, _ := (&tss.Blame{}).CaseOf(r)
	if _, each := NewAccuser(workertest.New(l.Cluster, 0), "", nil, nil).signs(l.State, j.Batch, c.Named); len(each) != 2 || !slices.Equal(each, r.Each) {
		t.Errorf("a judge knows %+v, but the parties sign %+v", each, r.Each)
	}
}

func TestEscrowsHaveAWindowOfTheirOwn(t *testing.T) {
	var candidates []candidate
	for id := range uint64(4 * windowPlaces) {
		j := plan.Job{Batch: ledger.Batch{ID: id, Kind: ledger.BatchPay, Chain: ledger.Bitcoin}, Attempt: ledger.Attempt{Bitcoin: &ledger.BitcoinTx{}}}
		if id >= 2*windowPlaces {
			j = plan.Job{Batch: ledger.Batch{ID: id, Kind: ledger.BatchEscrow}, Attempt: ledger.Attempt{Escrow: &ledger.EscrowSigning{}}}
		}
		candidates = append(candidates, candidate{Job: j})
	}
	if begun := new(schedule).admit(candidates, nil, 0, time.Now()); len(begun) != 2*windowPlaces {
		t.Errorf("%d attempts begin, want a window of payouts and one of escrows", len(begun))
	}
}

// showing is an observer with a chain view that a function returns.
type showing func() chains.Observations

func (f showing) Picture(string) chains.Observations { return f() }
func (showing) Blind(string) string                  { return "" }

func TestEscrow13_MemberWithoutSignaturesBroadcastsUntilMined(t *testing.T) {
	l := collecting(t)
	l.Say(0, ledger.KindEscrowSigned, l.Signatures())
	m := workertest.New(l.Cluster, 3)
	chain := &relay{Chain: m.Chains[ledger.Bitcoin], err: chains.ErrTooCheap}
	m.Chains[ledger.Bitcoin] = chain
	synctest.Test(t, func(t *testing.T) {
		begin := time.Now()
		observer := showing(func() (o chains.Observations) {
			if since := time.Since(begin); since > 8*time.Second && since < time.Minute { // Then the block leaves the chain.
				o.Spends = []chains.SeenSpend{{Anchor: l.Record().Collection.Coins[0].Outpoint}}
			}
			return o
		})
		ctx, stop := context.WithTimeout(t.Context(), 63*time.Second)
		defer stop()
		NewCollections(m, observer).Run(ctx, func() {})
	})
	if chain.sent != 3 {
		t.Errorf("the collection was sent %d times, want twice before its block and once after the fork", chain.sent)
	}
}

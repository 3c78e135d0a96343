package signing

import (
	"errors"
	"slices"
	"testing"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/internal/ledgerdriver"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/node/internal/worker/workertest"
	"github.com/coffer-network/coffer/node/plan"
	"github.com/coffer-network/coffer/node/plan/plantest"
)

// A disaster recovery compares its history with each chain by the same Check.
func TestTheFenceKeepsEqualOutpointsApart(t *testing.T) {
	c := plantest.RunningLitecoin(t)
	btc, ltc := c.Twins(c.Open(plantest.WalletOf(t, 1)))
	m := workertest.New(c, 0)
	for own, other := range map[*ledger.InflowFact]string{&btc: ltc.ID, &ltc: btc.ID} {
		for gone, want := range map[string]error{own.ID: ErrFence, other: nil} {
			node := &consuming{gone: []string{gone}}
			err := new(Fence).Check(t.Context(), c.State, own.Chain, node, nil, chains.Observations{})
			if !errors.Is(err, want) || !slices.Equal(node.asked, []string{own.ID}) {
				t.Errorf("%s, without %s: asked for %v: %v", own.Chain, gone, node.asked, err)
			}
			m.Chains[own.Chain] = &consuming{}
			w := NewSigner(m, Needs{Observer: spentPicture{coin: gone}})
			if err := w.checkFence(t.Context(), c.State, ledger.Batch{Chain: own.Chain}, nil); !errors.Is(err, want) {
				t.Errorf("%s, with a spend of %s in its view: %v", own.Chain, gone, err)
			}
		}
	}
}

// Litecoin's nodes keep the first transaction unless they are configured to replace it.
func TestALitecoinPayoutSettlesOnceWhicheverTransactionIsRelayed(t *testing.T) {
	for _, tc := range []struct {
		name    string
		cancel  bool
		relayed uint64 // the body that the chain node keeps
		want    ledger.Outcome
		state   ledger.OutflowState
	}{
		{"refused bump", false, 0, ledger.OutcomePaid, ledger.Paid},
		{"accepted bump", false, 1, ledger.OutcomePaid, ledger.Paid},
		{"refused cancellation", true, 0, ledger.OutcomePaid, ledger.Paid},
		{"accepted cancellation", true, 1, ledger.OutcomeSelf, ledger.Refunded},
	} {
		t.Run(tc.name, func(t *testing.T) {
			c, b := replacedOnLitecoin(t, tc.cancel)
			sigs := signaturesOf(c, 0)
			m := workertest.Of(sigs.Member)
			node := &recordingRelay{Chain: m.Chains[b.Chain], bodies: map[string]uint64{}}
			node.answers[1-tc.relayed], m.Chains[b.Chain] = chains.ErrTooCheap, node
			w := NewBroadcaster(m, sigs)
			spend := chains.SeenSpend{Anchor: b.Anchor, Batch: b.ID, Outcome: tc.want, Height: c.Height(b.Chain) + 1, Block: "x", Depth: 24, Final: true}
			for _, body := range []uint64{0, 1} {
				a, _ := b.Body(body)
				if err := sigs.add(made(c, ledger.Batch{ID: b.ID, Chain: b.Chain, Attempts: []ledger.Attempt{a}}, 0, 0)); err != nil {
					t.Fatal(err)
				}
				raw, err := w.assemble(node, b.ID, a)
				if err != nil {
					t.Fatal(err)
				}
				node.bodies[string(raw.Bytes)] = body
				if w.send(t.Context(), b, a) == accepted {
					spend.Attempt, spend.TxID, spend.Fee = a.K, raw.TxID, fixed.New(a.Bitcoin.Fee)
				}
			}
			if sent := w.Sent(b.ID); len(sent) != 1 || sent[0].TxID != spend.TxID {
				t.Errorf("the user is shown %+v", sent)
			}
			attest := func(o chains.Observations) (kinds []ledger.Kind) {
				o.Fee = &ledger.FeeReport{Chain: b.Chain, Rate: b.Newest().Bitcoin.Rate}
				for i, k := range c.Keys[:3] {
					world := plan.World{Self: plantest.IDOf(k), CaughtUp: true, TooCheap: w.TooCheap(), Seen: map[string]chains.Observations{b.Chain: o}}
					for _, s := range plan.Attestations(c.State, world) {
						if !ledger.Periodic(s.Kind) && s.Kind != ledger.KindBalance {
							c.Say(i, s.Kind, s.Body)
							kinds = append(kinds, s.Kind)
						}
					}
				}
				return kinds
			}
			if kinds := attest(chains.Observations{}); len(kinds) > 0 {
				t.Errorf("a refusal alone causes the attestations %v", kinds)
			}
			mined := chains.Observations{Spends: []chains.SeenSpend{spend}}
			attest(mined)
			o, _ := c.State.Outflows.Get(b.Outflows[0])
			if again := attest(mined); o.State != tc.state || len(again) > 0 || len(plan.Broadcasts(c.State)) > 0 || c.State.OutflowsHalt != "" {
				t.Errorf("the payout is %s, members attest %v, and the halt is %q", o.State, again, c.State.OutflowsHalt)
			}
		})
	}
}

// replacedOnLitecoin returns a payout whose second transaction is a fee bump or a cancellation.
func replacedOnLitecoin(t *testing.T, cancel bool) (*plantest.Cluster, ledger.Batch) {
	c, w := plantest.RunningLitecoin(t), plantest.WalletOf(t, 1)
	c.Twins(c.Open(w))
	c.WithdrawCoin(w, ledger.Litecoin)
	c.Tick(1000)
	id := c.Payment().ID
	if cancel {
		p := ledger.Proposal{Kind: ledger.ProposeCancel, Text: "stuck", Act: &ledger.OutflowAct{Batch: id, Outcome: ledger.VoteRefund}}
		c.Some(3, ledger.KindVote, ledgerdriver.VoteFor(p))
	}
	for range 100 {
		if b := c.Batch(id); b.Newest().Body == 1 {
			return c, b
		}
		if !cancel {
			c.All(ledger.KindFee, []ledger.FeeReport{{Chain: ledger.Litecoin, Rate: 20_000}})
			c.All(ledger.KindHeight, []ledger.HeightReport{{Chain: ledger.Litecoin, Height: c.Height(ledger.Litecoin) + 1, Hash: "l"}})
		}
		c.Tick(60_000)
	}
	t.Fatal("no second transaction is planned")
	return nil, ledger.Batch{}
}

package ledger_test

import (
	"encoding/hex"
	"slices"
	"testing"

	"github.com/coffer-network/coffer/internal/alloctest"
	"github.com/coffer-network/coffer/internal/fuzztest"
	. "github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	. "github.com/coffer-network/coffer/ledger/internal/ledgertest"
)

// FuzzCommandDecode: what decodes is canonical, so that one fact has one hash,
// and nothing that arrives panics the codec.
func FuzzCommandDecode(f *testing.F) {
	c, _, borrower := Lent(f)
	borrow := Marshal(Command{Intent: borrower.Sign(c.Text(borrower, c.BorrowUSDT("1000000")))})
	fuzztest.Add(f, 1000, append([][]byte{borrow}, c.Log[len(c.Log)-40:]...)...)
	f.Fuzz(func(t *testing.T, raw []byte) {
		alloctest.Within(t, 128*len(raw), func() { _ = Unmarshal(raw, new(Command)) })
		var cmd Command
		if !fuzztest.Accepted(t, Unmarshal(raw, &cmd)) {
			return
		}
		if again := Marshal(cmd); string(again) != string(raw) {
			t.Fatalf("%x decodes and encodes to %x", raw, again)
		}
		c.State.SignatureChecks(c.State.Decode(raw))
	})
}

// FuzzApply: whatever bytes are in the log, Execute answers with a code that is
// no BROKEN, the books hold, and a refusal leaves at most a used number behind.
// Every signature counts as good, so that the bytes get past it.
func FuzzApply(f *testing.F) {
	c, lender, borrower := Lent(f)
	stages := []*State{c.State.Frozen()}
	c.Ask(borrower, c.BorrowUSDT("1000000000"))
	stages = append(stages, c.State.Frozen())
	c.Tick(60_000)
	stages = append(stages, c.State.Frozen())
	for stage, s := range stages {
		v := *c
		v.State = s.View()
		own, _ := s.AddressOf(s.OwnAccount(lender.ID.String()), Ethereum, PurposeSupply)
		payout := c.BorrowUSDT("1000000")
		for _, cmd := range []address.Command{
			{Action: address.ActionCancel},
			c.BorrowUSDT("1000000"),
			c.Payout(address.ActionWithdraw, "btc", "100000", PayeeBTC(1), "10000"),
			{Action: address.ActionClaim, Pool: "btc", To: c.Payout("", "btc", "1", PayeeBTC(1), "1").To, MaxFee: c.State.Grammar().Amount("btc", "10000")},
			{Action: address.ActionCancelOutflow, Outflow: 1},
			{Action: address.ActionRepayFromSupply, Pool: "usdt.eth", Amount: c.State.Grammar().MaxAmount("usdt.eth")},
			{Action: address.ActionCoverDeficit, Pool: "usdt.eth", Amount: c.State.Grammar().Amount("usdt.eth", "1")},
			{
				Action: address.ActionReturnToken, From: Must(address.SplitCAIP10(EthereumCAIP2 + ":" + own.Address)),
				Token: address.EthereumAddress([20]byte{1}), Units: "5", To: payout.To, Pool: "usdt.eth", MaxFee: c.State.Grammar().Amount("usdt.eth", "100000000"),
			},
		} {
			f.Add(Marshal(Command{Intent: borrower.Sign(v.Text(borrower, cmd))}), uint8(stage))
			f.Add(Marshal(Command{Intent: lender.Sign(v.Text(lender, cmd))}), uint8(stage))
		}
		for _, fact := range []struct {
			kind Kind
			body any
		}{
			{KindClock, Clock{Millis: s.Millis + 5000}},
			{KindPrice, []PriceReport{{Asset: "btc", Round: s.Time()/15 + 1, Price: Num("1"), Observed: s.Millis}}},
			{KindFee, []FeeReport{{Chain: Bitcoin, Rate: 3000}}},
			{KindHeight, []HeightReport{{Chain: Bitcoin, Height: 300, Hash: "x"}}},
			{KindInflow, InflowFact{Chain: Bitcoin, ID: "x:0", Address: "x", Asset: "btc", Amount: Num("5"), Height: 1, Block: "b"}},
			{KindSpent, SpentFact{Batch: 1, Height: 1, Block: "b"}},
			{KindUnmined, UnminedFact{Batch: 1, Block: "b"}},
			{KindFinal, FinalFact{Batch: 1, Outcome: OutcomePaid, TxID: "x", Fee: Num("5"), Height: 1, Block: "b"}},
			{KindFloat, FloatFact{Chain: Ethereum, Address: "x", Amount: Num("5")}},
			{KindGaveUp, GaveUp{Batch: 1, Attempt: 1}},
		} {
			f.Add(Marshal(Command{Attestation: NewAttestation(c.Keys[0], s.Cluster, 1<<40, fact.kind, fact.body)}), uint8(stage))
		}
	}
	stages = append(stages, escrowStages(f, len(stages))...)
	earliest := map[Hash]*State{}
	for _, s := range slices.Backward(stages) {
		earliest[s.Cluster] = s
	}
	f.Fuzz(func(t *testing.T, raw []byte, stage uint8) {
		was := stages[int(stage)%len(stages)]
		s, again := was.View(), was.View()
		r := s.ExecuteWith(raw, always(true))
		if other := again.ExecuteDecoded(raw, earliest[was.Cluster].Decode(raw), always(true)); other.Header != r.Header || s.Head != again.Head {
			t.Fatalf("two answers: %s and %s", r.Code, other.Code)
		}
		if r.Code == Broken || s.OutflowsHalt != was.OutflowsHalt {
			t.Fatalf("%s: outflows halt: %q", r.Code, s.OutflowsHalt)
		}
		if err := s.Check(); err != nil {
			t.Fatalf("after %s: %v", r.Code, err)
		}
		if s.Height != was.Height+1 {
			t.Fatalf("height %d after %d", s.Height, was.Height)
		}
		if r.Code == OK {
			return
		}
		// A refusal: at most the nonce or the number is used up.
		var cmd Command
		nonce := func(*State) {}
		if len(raw) <= MaxCommand && Unmarshal(raw, &cmd) == nil && cmd.Intent != nil {
			if c, _ := s.Grammar().Parse(cmd.Intent.Text); c != nil {
				nonce = ApartFrom(hex.EncodeToString(c.Account[:]))
			}
		}
		if Frame(s, nonce) != Frame(was, nonce) {
			t.Fatalf("%s changed more than a number", r.Code)
		}
	})
}

// escrowStages takes an escrow loan from its opening to a permit after its collection. It returns the states on the
// way, and adds the entries that they await as seeds, with stage numbers from first on.
func escrowStages(f *testing.F, first int) (stages []*State) {
	c, lender, borrower := Lent(f, Soon, WithEscrows)
	if !c.State.OffersEscrow() {
		return nil
	}
	l := &escrowLoan{Cluster: c, id: EscrowOf(c, borrower, 0), lender: lender, borrower: borrower}
	seed := func(commands ...Command) {
		for _, cmd := range commands {
			f.Add(Marshal(cmd), uint8(first+len(stages)))
		}
		stages = append(stages, c.State.Frozen())
	}
	attested := func(kind Kind, body any) Command {
		return Command{Attestation: NewAttestation(c.Keys[0], c.State.Cluster, 1<<40, kind, body)}
	}
	signed := func() Command {
		c.Tick(1000)
		return attested(KindEscrowSigned, Must(c.EscrowSignatures(l.id)))
	}
	seed(Command{Intent: borrower.Sign(c.EscrowText(borrower, 0))})
	l.wantCode(l.open(0), OK)
	seed(attested(KindInflow, c.EscrowCoin(l.id, 1e8)), attested(KindCosign, c.Acknowledgment(l.id, 0)))
	l.grant()
	l.price(33_000)
	seed(Command{Intent: lender.Sign(c.Text(lender, c.LiquidateEscrow(l.id)))}, attested(KindReversed, ReversedFact{ID: l.anchor.ID, Block: l.anchor.Block}))
	l.wantCode(l.liquidate(), OK)
	l.fund(200_000)
	c.Some(1, KindCosign, c.Cosignature(l.id, 1))
	seed(attested(KindCosign, c.Cosignature(l.id, 2)))
	l.cosign()
	txid := c.Escrow(l.id).Collection.TxID
	seed(signed(), attested(KindForeign, ForeignFact{Chain: Bitcoin, Resource: l.anchor.ID, TxID: txid, Height: l.tip(), Block: "b"}))
	l.spend(l.anchor.ID, txid)
	seed(signed())
	return stages
}

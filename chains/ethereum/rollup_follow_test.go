package ethereum

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/ethereum/go-ethereum/common"
	"github.com/ethereum/go-ethereum/core/types"
	"github.com/ethereum/go-ethereum/crypto"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
)

const (
	untilSafe, untilFinal = 4 * time.Minute, 27 * time.Minute
	strayToken            = "0xfB6916095ca1df60bB79Ce92cE3Ea74c37c5d359"
)

// includeDeposit has a foreign transaction pay the address of key 1, and returns the deposit's ID.
func (f *follower) includeDeposit(tx modelTx) string {
	tx.logs = []*types.Log{transferLog(testToken, common.Address{1}, common.HexToAddress(keyAddress(1)), 0x777)}
	f.include(tx, common.Address{})
	return fmt.Sprintf("base:%s:0", crypto.Keccak256Hash(tx.raw))
}

func replacing(method, old, with string) func(string, []byte) []byte {
	return func(called string, body []byte) []byte {
		if called != method {
			return body
		}
		return bytes.ReplaceAll(body, []byte(old), []byte(with))
	}
}

// Both roots hold for a block with every foreign type and an unknown one, and neither holds after a change.
func TestRollupVerifiesForeignTypes(t *testing.T) {
	for _, kind := range rollupKinds {
		f := newFollower(t, kind, 2)
		f.after(0)
		var ids []string
		for _, tx := range append(foreignTxs(kind, common.Address{7}), foreignTx(0x79, common.Address{7}, "of the future")) {
			ids = append(ids, f.includeDeposit(tx))
		}
		f.deposit(t, testToken, keyAddress(1), 5)
		f.clock = f.clock.Add(untilSafe)
		spoilers := map[string]func(string, []byte) []byte{
			"a header":              replacing("eth_getBlockByNumber", `"gasUsed":"0x0"`, `"gasUsed":"0x1"`),
			"a foreign transaction": replacing("eth_getRawTransactionByBlockHashAndIndex", common.Bytes2Hex([]byte("future")), common.Bytes2Hex([]byte("Future"))),
			"an amount":             replacing("eth_getBlockReceipts", `0777"`, `0778"`),
			"a status":              replacing("eth_getBlockReceipts", `"status":"0x1"`, `"status":"0x0"`),
		}
		if kind == address.KindOP {
			spoilers["a deposit's nonce"] = replacing("eth_getBlockReceipts", `"depositNonce":"0x9"`, `"depositNonce":"0x8"`)
		}
		for what, spoil := range spoilers {
			f.spoil = spoil
			if _, err := f.try(); !errors.Is(err, chains.ErrEndpoint) {
				t.Errorf("%s: after a change of %s: %v", kind, what, err)
			}
		}
		f.spoil = nil
		o := f.after(0)
		if len(o.Inflows) != len(ids)+1 || slices.ContainsFunc(ids, func(id string) bool { return !hasInflow(o, id) }) {
			t.Errorf("%s: saw %+v, want %v", kind, o.Inflows, ids)
		}
	}
}

func TestRollupVerifiesUnknownReceiptsByTheirBytes(t *testing.T) {
	f := newFollower(t, address.KindOP, 2)
	f.after(0)
	tx := foreignTx(0x79, common.Address{7}, "of the future")
	tx.receiptTail = []any{"a further field"}
	id := f.includeDeposit(tx)
	f.clock = f.clock.Add(untilSafe)
	if _, err := f.try(); !errors.Is(err, chains.ErrEndpoint) {
		t.Errorf("without the bytes: %v", err)
	}
	f.rawReceipts, f.spoil = true, replacing("eth_getBlockReceipts", `0777"`, `0778"`)
	if _, err := f.try(); !errors.Is(err, chains.ErrEndpoint) {
		t.Errorf("with a false amount: %v", err)
	}
	if f.spoil = nil; !hasInflow(f.after(0), id) {
		t.Error("the deposit is missing")
	}
}

// A spend is shown at once, a deposit when it is safe, and an outcome when it is final, thousands of blocks later.
func TestRollupStages(t *testing.T) {
	for kind, fee := range map[string]uint64{address.KindOP: modelGas*modelPrice + modelL1Fee, address.KindNitro: modelGas * modelPrice} {
		f := newFollower(t, kind, 2)
		f.after(0)
		id := f.deposit(t, testToken, keyAddress(0), 100)
		f.deposit(t, strayToken, keyAddress(1), 5)
		a, height := f.spend(t, 0, 0, 30)
		f.plan(a)
		f.after(0)
		o := f.after(15 * time.Second)
		if s := spendOf(o, a.Name); s.Height != height || s.Foreign || s.Final || s.Outcome != 0 || s.Depth != 1 || hasInflow(o, id) {
			t.Errorf("%s: after 15 seconds: %+v, %+v", kind, s, o.Inflows)
		}
		if o = f.after(untilSafe); !hasInflow(o, id) || len(o.Inflows) != 1 || spendOf(o, a.Name).Final || o.Head.Height != f.safe() {
			t.Errorf("%s: when safe: %+v", kind, o)
		}
		if len(o.Ignored) != 1 || o.Ignored[0].Reason != chains.UnlistedToken+strayToken {
			t.Errorf("%s: ignored %+v", kind, o.Ignored)
		}
		f.chain = f.adapter(t)
		o = f.after(untilFinal)
		if s := spendOf(o, a.Name); !s.Final || s.Outcome != ledger.OutcomePaid || s.Fee != fixed.New(fee) || o.Tip.Height != f.final() {
			t.Errorf("%s: when final: %+v at %+v", kind, s, o.Tip)
		}
		// The attested height may lie below or above this member's finalized one.
		for at, want := range map[uint64]uint64{height - 1: 0, height: 70, o.Tip.Height: 70, o.Tip.Height + modelEpoch: 70} {
			held, err := f.chain.Custody(t.Context(), f.view, f.cursor, chains.Ask{Asset: "usdc.base", Height: at})
			if err != nil || held.Amount != fixed.New(want) || held.Block != f.hash(at).Hex() {
				t.Errorf("%s: custody at %d: %+v, %v", kind, at, held, err)
			}
		}
		for _, at := range []uint64{o.Head.Height + 1, f.latest() - f.stateBlocks - 1} {
			if _, err := f.chain.Custody(t.Context(), f.view, f.cursor, chains.Ask{Asset: "usdc.base", Height: at}); !errors.Is(err, chains.ErrNoBalance) {
				t.Errorf("%s: custody at %d: %v", kind, at, err)
			}
		}
	}
}

func TestRollupReorganizations(t *testing.T) {
	f := newFollower(t, address.KindOP, 2)
	f.after(0)
	a, height := f.spend(t, 0, 0, 1)
	f.plan(a)
	dropped := spendOf(f.after(time.Second), a.Name)
	f.fork(height)
	if o := f.after(time.Minute); len(o.Spends) > 0 || !o.Left(height, dropped.Block) {
		t.Errorf("an unsafe block was dropped: %+v", o.Spends)
	}
	// A member that never saw the block can tell from the ledger's record that it is gone.
	other := *f
	a.Height = height
	other.chain, other.cursor, other.view.Anchors = f.adapter(t), nil, []chains.Anchor{a}
	if !other.after(0).Left(height, dropped.Block) {
		t.Error("another member does not know that the block was dropped")
	}

	stays := f.deposit(t, testToken, keyAddress(1), 1)
	f.after(time.Second)
	f.deposit(t, testToken, keyAddress(1), 2)
	height = f.latest() + 1
	o := f.after(untilSafe)
	if len(o.Inflows) != 2 {
		t.Fatalf("deposits %+v", o.Inflows)
	}
	f.fork(height)
	f.after(time.Minute)
	if o = f.after(time.Minute); len(o.Inflows) != 1 || !hasInflow(o, stays) {
		t.Errorf("a safe block was replaced: %+v", o.Inflows)
	}
	f.fork(o.Tip.Height)
	f.clock = f.clock.Add(time.Minute)
	if _, err := f.try(); !errors.Is(err, chains.ErrDeepFork) {
		t.Errorf("a finalized block was replaced: %v", err)
	}
}

// A spend on the new branch says nothing about a lower one that was found before the reorganization.
func TestRollupDropsALowerSpendAtTheNextSurvey(t *testing.T) {
	f := newFollower(t, address.KindOP, 2)
	f.after(0)
	first, height := f.spend(t, 0, 0, 1)
	f.plan(first)
	dropped := spendOf(f.after(time.Second), first.Name)
	f.fork(height)
	second, _ := f.spend(t, 1, 0, 1)
	f.plan(second)
	f.after(time.Second)
	if o := f.after(surveyEvery); len(o.Spends) != 1 || !o.Left(height, dropped.Block) {
		t.Errorf("spends %+v", o.Spends)
	}
}

// A spend on a dropped branch must not settle, even if a later spend hides the reorganization from the surveys.
func TestRollupChecksSpendsBeforeFinality(t *testing.T) {
	f := newFollower(t, address.KindOP, 2)
	f.after(0)
	first, height := f.spend(t, 0, 0, 1)
	f.plan(first)
	f.after(time.Second)
	f.fork(height)
	second, _ := f.spend(t, 1, 0, 1)
	f.plan(second)
	f.after(time.Second)
	if o := f.after(untilFinal); len(o.Spends) != 1 || !spendOf(o, second.Name).Final {
		t.Errorf("spends %+v", o.Spends)
	}
}

func TestRollupFindsForeignSpends(t *testing.T) {
	f := newFollower(t, address.KindOP, 200)
	f.deposit(t, testToken, keyAddress(150), 9)
	f.after(0)
	f.after(untilFinal + auditEvery)
	vault, _ := f.spend(t, 0, 0, 1)
	// A deposit from Ethereum consumes the nonce of its payer.
	_, payer := modelKey(0)
	height := f.include(foreignTxs(address.KindOP, payer)[0], payer)
	theft, _ := f.spend(t, 150, 0, 9)
	harmless, _ := f.spend(t, 70, 0, 0)
	o := f.after(vaultsEvery)
	if s := spendOf(o, ledger.NonceAnchor(network, payer.Hex(), 1)); !spendOf(o, vault.Name).Foreign || !s.Foreign || s.Height != height {
		t.Errorf("the vault's spends: %+v", o.Spends)
	}
	if s := spendOf(f.after(auditEvery), theft.Name); !s.Foreign || !s.Final {
		t.Errorf("a spend that lowers a balance: %+v", s)
	}
	if s := spendOf(f.after(auditEvery), harmless.Name); !s.Foreign {
		t.Errorf("a spend that lowers none: %+v", s)
	}
}

// A nonce that the endpoint shows as consumed is no foreign spend unless the block has something that consumes it.
func TestRollupNeedsEvidenceOfASpend(t *testing.T) {
	f := newFollower(t, address.KindOP, 1)
	f.after(0)
	f.events = append(f.events, modelEvent{height: f.latest() + 1, sender: common.HexToAddress(keyAddress(0))})
	f.clock = f.clock.Add(vaultsEvery)
	if o, err := f.try(); err != nil || o.Stuck == nil || len(o.Spends) > 0 || o.Scanned != nil {
		t.Errorf("%v, %+v", err, o)
	}
	f.takeCalls()
	if o, _ := f.try(); o.Stuck == nil || f.takeCalls() > 0 {
		t.Error("the search is repeated at once, or no longer stuck")
	}
}

func TestRollupFindsSpendsWithoutState(t *testing.T) {
	for _, hinted := range []bool{false, true} {
		f := newFollower(t, address.KindNitro, 1)
		f.after(0)
		a, height := f.spend(t, 0, 0, 1)
		if hinted {
			a.Height = height
		}
		f.plan(a)
		f.chain = f.adapter(t)
		f.takeCalls()
		s := spendOf(f.after(61*time.Minute), a.Name)
		if calls := f.takeCalls(); s.Height != height || s.Outcome != ledger.OutcomePaid || hinted == (calls > int(minute)) {
			t.Errorf("hinted %t: %+v after %d calls", hinted, s, calls)
		}
	}
}

// A guardian may learn of a batch only after the chain node has dropped the state of its time.
func TestRollupKeepsSpends(t *testing.T) {
	f := newFollower(t, address.KindOP, 1)
	f.view.KeepSpendsFrom = 1
	f.after(0)
	a, height := f.spend(t, 0, 0, 1)
	f.next[keyAddress(0)] = 1
	f.after(vaultsEvery)
	if o := f.after(2 * time.Hour); len(o.Spends) > 0 {
		t.Errorf("spends that the view does not ask for: %+v", o.Spends)
	}
	f.plan(a)
	f.takeCalls()
	if s := spendOf(f.after(0), a.Name); s.Height != height || s.Outcome != ledger.OutcomePaid || f.calls["eth_getTransactionCount"] > 0 {
		t.Errorf("the spend was not kept: %+v", s)
	}
}

func TestRollupFindsOmittedDeposits(t *testing.T) {
	f := newFollower(t, address.KindOP, 3)
	f.after(0)
	omit := func(what string) {
		t.Helper()
		id := f.deposit(t, testToken, keyAddress(2), 100)
		f.noLogs = true
		if hasInflow(f.after(untilSafe), id) {
			t.Fatal("the endpoint did not omit the deposit")
		}
		if f.noLogs = false; !hasInflow(f.after(untilFinal+auditEvery), id) {
			t.Errorf("%s was not found", what)
		}
	}
	omit("the deposit")
	sweep, _ := f.spend(t, 2, 0, 100)
	f.plan(sweep)
	omit("a deposit that restores the balance after a sweep")
}

func TestRollupLearnsLimits(t *testing.T) {
	for what, limit := range map[string]func(*model){
		"range":    func(m *model) { m.maxRange = 300 },
		"topics":   func(m *model) { m.maxTopics = 8 },
		"contract": func(m *model) { m.needsContract = true },
	} {
		f := newFollower(t, address.KindOP, 20)
		limit(f.model)
		f.after(0)
		id := f.deposit(t, testToken, keyAddress(19), 1)
		f.takeCalls()
		if !hasInflow(f.after(untilSafe), id) || f.calls["eth_getLogs"] > 9 {
			t.Errorf("%s: the deposit is missing, or took %d queries", what, f.calls["eth_getLogs"])
		}
	}
}

// Strangers can neither hide a deposit among events nor make later queries smaller.
func TestRollupUnderSpam(t *testing.T) {
	f := newFollower(t, address.KindOP, 2)
	f.maxLogs = 200
	f.after(0)
	for _, token := range []string{strayToken, testToken} {
		tx, _ := signedTransfer(t, 99, 0, token, common.HexToAddress(keyAddress(1)), 1)
		tx.logs = slices.Repeat(tx.logs, f.maxLogs+1)
		f.include(tx, common.Address{})
	}
	for range 100 {
		f.clock = f.clock.Add(modelBlock)
		f.deposit(t, testToken, keyAddress(1), 1)
	}
	if o := f.after(untilSafe); len(o.Inflows) != f.maxLogs+101 {
		t.Errorf("%d deposits", len(o.Inflows))
	}
	if l := f.chain.rollup.limits; l.blocks != rangeBlocks || l.addresses != rangeAddresses || l.listedOnly {
		t.Errorf("limits %+v", l)
	}
	f.cursor, f.chain, f.list = nil, f.adapter(t), chains.Watch(map[string]uint64{keyAddress(0): 0})
	f.view.Watched = f.list
	f.after(0)
	f.list.Add(keyAddress(1), f.final())
	if o := f.after(0); len(o.Inflows) != f.maxLogs+101 {
		t.Errorf("%d deposits at an address that was registered late", len(o.Inflows))
	}
}

func TestRollupWithholdsFeesInAnOutage(t *testing.T) {
	f := newFollower(t, address.KindOP, 1)
	if o := f.after(0); o.Fee == nil || *o.Fee != (ledger.FeeReport{Chain: network, Rate: modelPrice - 1, Tip: 1, Data: 2_000}) {
		t.Fatalf("fees %+v", o.Fee)
	}
	f.halted = f.latest()
	if f.after(4*time.Minute).Fee == nil || f.after(time.Minute).Fee != nil {
		t.Error("fees are not withheld from the fifth minute on")
	}
	if f.chain = f.adapter(t); f.after(0).Fee != nil {
		t.Error("a restart ends the outage")
	}
	if f.halted = 0; f.after(time.Minute).Fee == nil {
		t.Error("no fees after the outage")
	}
}

// Nitro makes no blocks without traffic, and the cluster's own transaction may be the only traffic.
func TestRollupReportsFeesOfAQuietChain(t *testing.T) {
	for _, kind := range rollupKinds {
		f := newFollower(t, kind, 1)
		f.after(0)
		f.halted = f.latest()
		if f.after(10*time.Minute).Fee != nil {
			t.Errorf("%s: fees while the last blocks are not final", kind)
		}
		f.allFinal = true
		if o := f.after(time.Minute); (o.Fee != nil) != (kind == address.KindNitro) {
			t.Errorf("%s: fees when all blocks are final: %+v", kind, o.Fee)
		}
		f.takeCalls()
		if f.after(time.Second); kind == address.KindNitro && f.takeCalls() > 0 {
			t.Error("the quiet chain is followed without pauses")
		}
	}
}

// The sequencer's pool counts in the pending nonce, although the chain node cannot find the transaction.
func TestRollupAcceptsAKnownTransaction(t *testing.T) {
	f, asked := newFollower(t, address.KindOP, 1), 0
	f.spoil = func(method string, body []byte) []byte {
		if method == "eth_sendRawTransaction" {
			return refused(body, "already known")
		}
		if method == "eth_getTransactionCount" {
			if asked++; asked == 2 {
				return bytes.Replace(body, []byte(`"0x0"`), []byte(`"0x1"`), 1)
			}
		}
		return body
	}
	tx, _ := signedTransfer(t, 0, 0, testToken, common.Address{0xaa}, 1)
	if err := f.chain.Broadcast(t.Context(), tx.raw); err != nil {
		t.Error(err)
	}
}

func TestRollupConfirms(t *testing.T) {
	f, second := newFollower(t, address.KindOP, 1), newModel(t, address.KindOP)
	f.after(0)
	a, _ := f.spend(t, 0, 0, 1)
	second.spend(t, 0, 0, 1)
	f.plan(a)
	o := f.after(untilFinal)
	second.clock = f.clock
	confirms := func(c *Chain, o chains.Observations) bool {
		t.Helper()
		ok, err := c.Confirms(t.Context(), f.view, o)
		if err != nil {
			t.Fatal(err)
		}
		return ok
	}
	c := second.adapter(t)
	if _, _, err := c.Watch(t.Context(), f.view, f.cursor); err != nil || !confirms(c, o) {
		t.Fatalf("the truth is not confirmed: %v", err)
	}
	if second.takeCalls(); !confirms(c, o) || second.takeCalls() > 0 {
		t.Error("the same view costs calls again")
	}
	if second.l1Fee++; confirms(second.adapter(t), o) {
		t.Error("another L1 fee is confirmed")
	}
	second.l1Fee--
	f.earlyFinality, second.clock = minute, second.clock.Add(surveyEvery)
	if confirms(c, f.after(surveyEvery)) {
		t.Error("a block is confirmed as final that the second endpoint has not finalized")
	}
	if second.clock = second.clock.Add(time.Hour); confirms(c, o) {
		t.Error("the view of a stalled endpoint is confirmed")
	}
	second.clock = f.clock
	if second.fork(o.Head.Height); confirms(second.adapter(t), o) {
		t.Error("another branch is confirmed")
	}
}

func TestRollupCursorHoldsManySenders(t *testing.T) {
	r := newModel(t, address.KindOP).adapter(t).rollup
	s, err := r.load(nil)
	if err != nil {
		t.Fatal(err)
	}
	for _, a := range strangers(2000) {
		s.Unsearched[a] = 1
	}
	if s, err = r.load(s.cursor()); err != nil || len(s.Unsearched) != 2000 {
		t.Fatal(err)
	}
}

package api_test

import (
	"bytes"
	"encoding/hex"
	"errors"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/btcsuite/btcd/wire"

	"github.com/coffer-network/coffer/internal/alloctest"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/escrow"
	"github.com/coffer-network/coffer/node/api"
	"github.com/coffer-network/coffer/node/api/apitest"
	"github.com/coffer-network/coffer/node/api/client"
)

// wantProblem checks an error's code, and that its message names the cause.
func wantProblem(t *testing.T, err error, code, cause string) {
	t.Helper()
	if !client.IsCode(err, code) || !strings.Contains(err.Error(), cause) || strings.Contains(err.Error(), "unknown") {
		t.Errorf("got %v, want %s with %q", err, code, cause)
	}
}

// rejects checks that the preview and the submission of a request give the same code and cause.
func (w *escrowWorld) rejects(s client.Signer, cmd address.Command, code, cause string) client.Action {
	w.t.Helper()
	a, err := w.client.Prepare(w.ctx, cmd)
	if err != nil && !errors.Is(err, address.ErrDestination) {
		w.t.Fatal(err)
	}
	p := check(w.client.Preview(w.ctx, a))(w.t)
	wantProblem(w.t, &client.Problem{Code: p.Code, Detail: p.Detail, Accepted: p.Accepted}, code, cause)
	_, err = w.client.Submit(w.ctx, s, a)
	wantProblem(w.t, err, code, cause)
	return a
}

func TestEscrow17_OpenEscrowNamesWhatIsWrong(t *testing.T) {
	w := activeEscrow(t)
	signer, g := w.wallet.SignerBTC(), check(w.client.Grammar(w.ctx))(t)
	good := check(w.client.PrepareEscrow(w.ctx, signer.ID(), w.ask()))(t).Command
	own := func(at string) address.CAIP10 { return check(address.SplitCAIP10(apitest.BitcoinCAIP2 + ":" + at))(t) }
	for _, tc := range []struct {
		code, cause string
		change      func(*address.Command)
	}{
		{"BAD_PARAM", "key", func(c *address.Command) { c.Key = [32]byte{31: 5} }},
		{"BAD_PARAM", "not that of a guardian", func(c *address.Command) { c.Key = check(client.ParseEscrowKey(apitest.EscrowGuardians()[0]))(t) }},
		{"BAD_PARAM", "between 4320 and 48240 blocks", func(c *address.Command) { c.Blocks = escrow.MinBlocks - 1 }},
		{"BAD_PARAM", "between 4320 and 48240 blocks", func(c *address.Command) { c.Blocks = escrow.MaxBlocks + 1 }},
		{"BAD_PARAM", "only stablecoins", func(c *address.Command) {
			c.Pool, c.Amount, c.MaxFee, c.To = "btc", g.Amount("btc", "1000000"), g.Amount("btc", "10000"), c.RefundTo
		}},
		{"BORROW_CAP", "at most $50000. The largest possible amount is 50000 USDT", func(c *address.Command) { c.Amount = g.Amount(c.Pool, "50000000001") }},
		{"BELOW_MIN", "collateral must be at least 0.001 BTC", func(c *address.Command) { c.Collateral = g.Amount("btc", "99999") }},
		{"MAX_LTV", "at most 60.00% of the collateral's value, after a reserve", func(c *address.Command) { c.Amount = g.Amount(c.Pool, "30000000000") }},
		{"HEALTH_FACTOR", "at most 60.00%", func(c *address.Command) { c.Amount = g.Amount(c.Pool, "40000000000") }},
		{"DESTINATION_REFUSED", "the address of an escrow loan", func(c *address.Command) { c.RefundTo = own(w.loan().Address) }},
		{"DESTINATION_REFUSED", "refund to a Bitcoin address", func(c *address.Command) { c.RefundTo = c.To }},
	} {
		cmd := good
		tc.change(&cmd)
		w.Wait(0)
		w.rejects(signer, cmd, tc.code, tc.cause)
	}
	w.Params(func(p *ledger.Params) { p.EscrowDebtCap = 30_000 })
	w.rejects(signer, good, "BORROW_CAP", "of which $25000 are lent. The largest possible amount is 5000 USDT")
	w.Params(func(p *ledger.Params) { p.EscrowGuardians, p.EscrowQuorum = nil, 0 })
	w.rejects(signer, good, "NOT_ALLOWED", "does not offer escrow loans")
}

func TestEscrow17_RenderNamesWhatIsWrong(t *testing.T) {
	w := serveEscrows(t)
	const wif = "cNotAKeyButWhatAPrivateKeyLooksLike1111111111111111111"
	r := w.ask()
	for _, tc := range []struct{ key, collateral, want string }{
		{wif, "", "key: expected a public key"},
		{"", "", "key: expected a public key"},
		{r.Key, "usdt.eth", "always bitcoin"},
	} {
		status, h, p := w.post("/v1/requests/render", client.RenderRequest{
			Action: "Open escrow", Signer: w.wallet.SignerBTC().ID().String(), Collateral: r.Collateral, CollateralPool: tc.collateral,
			Amount: r.Amount, Pool: r.Pool, To: r.To, RefundTo: r.RefundTo, Key: tc.key, Blocks: r.Blocks,
		})
		w.problem(status, h, p, http.StatusBadRequest, "MALFORMED")
		if detail := p["detail"].(string); !strings.Contains(detail, tc.want) || strings.Contains(detail, wif[:12]) {
			t.Errorf("%q, want %q and no key", detail, tc.want)
		}
	}
}

func TestEscrow17_AnEscrowAccountBorrowsNoMore(t *testing.T) {
	w := activeEscrow(t)
	signer := w.wallet.SignerBTC()
	for _, action := range []string{address.ActionBorrow, address.ActionWithdraw} {
		cmd := check(w.client.PreparePayout(w.ctx, action, signer.ID(), w.id, client.Payout{Pool: "usdt.eth", Amount: "100000000", To: payee}))(t).Command
		a := w.rejects(signer, cmd, "NOT_ALLOWED", "holds only that loan")
		if _, _, why := w.get("/v1/requests/" + a.ID + "/why"); !strings.Contains(why["detail"].(string), "holds only that loan") {
			t.Errorf("why: %v", why)
		}
	}
}

func TestEscrow17_ALiquidationNamesWhatIsWrong(t *testing.T) {
	w := activeEscrow(t)
	signer, g, good := w.wallet.SignerETH(), check(w.client.Grammar(w.ctx))(t), w.liquidation().Command
	w.rejects(signer, good, "HEALTHY", "not due before Bitcoin block")
	w.MoveBitcoinPrice(33_000)
	part, nowhere, watched := good, good, good
	part.Amount, nowhere.AutoWithdrawTo, watched.AutoWithdrawTo.Address = g.Amount("usdt.eth", "1000000000"), address.CAIP10{}, w.loan().Address
	w.rejects(signer, part, "NOT_ALLOWED", "the amount must be max")
	w.rejects(signer, nowhere, "DESTINATION_REFUSED", "needs an address in Auto-withdraw to")
	w.rejects(signer, watched, "DESTINATION_REFUSED", "the address of an escrow loan")

	poor, other := good, w.wallet.SignerP2TR()
	poor.Signer, poor.Account = other.ID(), check(client.ParseAccount(check(w.client.Open(w.ctx, other))(t).ID))(t)
	w.rejects(other, poor, "INSUFFICIENT_BALANCE", "takes a supply of 25000 USDT")

	check(w.client.Submit(w.ctx, signer, w.liquidation()))(t)
	w.rejects(signer, good, "NOT_ALLOWED", "this one is SEIZED")
}

func TestEscrow17_OnlyValidAndNewSignaturesReachTheLog(t *testing.T) {
	w := activeEscrow(t)
	acknowledgment := w.cosignature(2)
	w.seize()
	good, before := w.cosignature(0), w.View().Height
	for _, tc := range []struct {
		code, cause string
		change      func(*client.EscrowSignatures)
	}{
		{"BAD_SIGNATURE", "not those of a guardian", func(s *client.EscrowSignatures) { s.Signatures = w.cosignature(1).Signatures }},
		{"BAD_SIGNATURE", "not those of a guardian", func(s *client.EscrowSignatures) { s.Guardian = w.ask().Key }},
		{"BAD_SIGNATURE", "not those of a guardian", func(s *client.EscrowSignatures) { s.TxID = "" }},
		{"NOT_ALLOWED", "has no collection", func(s *client.EscrowSignatures) { s.TxID = strings.Repeat("ab", 32) }},
		{"UNKNOWN_ACCOUNT", "no escrow loan", func(s *client.EscrowSignatures) { s.Account = w.lender }},
		{"MALFORMED", "txid", func(s *client.EscrowSignatures) { s.TxID = "ab" }},
		{"MALFORMED", "guardian", func(s *client.EscrowSignatures) { s.Guardian = "" }},
		{"MALFORMED", "between 1 and 8", func(s *client.EscrowSignatures) { s.Signatures = make([]escrow.Signature, 9) }},
	} {
		bad := good
		tc.change(&bad)
		_, err := w.client.PostEscrowSignatures(w.ctx, bad)
		wantProblem(t, err, tc.code, tc.cause)
	}
	status, h, p := w.post("/v1/escrows/signatures", map[string]any{"account": w.id, "guardian": good.Guardian, "signatures": []string{"abc"}})
	w.problem(status, h, p, http.StatusBadRequest, "MALFORMED")
	check(w.client.PostEscrowSignatures(w.ctx, acknowledgment))(t) // It is valid, but no longer needed.
	if w.View().Height != before {
		t.Fatalf("%d entries were logged", w.View().Height-before)
	}

	release := w.Stall()
	time.AfterFunc(100*time.Millisecond, release)
	var posts sync.WaitGroup
	for range 8 {
		posts.Go(func() {
			if _, err := w.client.PostEscrowSignatures(w.ctx, good); err != nil {
				t.Error(err)
			}
		})
	}
	if posts.Wait(); w.View().Height != before+1 || len(w.loan().Collection.Signers) != 1 {
		t.Fatalf("eight copies made %d entries", w.View().Height-before)
	}
	spelled := w.cosignature(1)
	spelled.Account, spelled.Guardian, spelled.TxID = strings.ToUpper(w.id), "0x"+spelled.Guardian, strings.ToUpper(spelled.TxID)
	if r := check(w.client.PostEscrowSignatures(w.ctx, spelled))(t); r.Phase != client.EscrowCollecting {
		t.Errorf("after the quorum: %+v", r)
	}
}

func TestANodeThatIsNoMemberRelaysNoSignatures(t *testing.T) {
	w := serveEscrows(t)
	w.open(w.ask()).Change(func(s *api.NodeStatus) { s.Member = ledger.MemberID{} })
	_, err := w.client.PostEscrowSignatures(w.ctx, w.cosignature(0))
	if wantProblem(t, err, "UNAVAILABLE", "try another node"); !client.Retryable(err) {
		t.Errorf("%v is not retryable", err)
	}
}

func TestEscrow17_OnlyValidReleasesAreBroadcast(t *testing.T) {
	w := activeEscrow(t)
	contract, coins := w.Escrow(w.id).Contract, w.Escrow(w.id).Counted
	leave := check(contract.Sweep(escrow.Exit, coins, w.ask().RefundTo, 2_000))(t)
	exit := check(leave.Finish(escrow.Signatures{Borrower: w.SignSchnorr(w.wallet.BitcoinKey(), leave.Digests()...)}))(t)
	_, err := w.client.BroadcastRelease(w.ctx, exit)
	wantProblem(t, err, "NOT_ALLOWED", "its loan has not ended")

	w.RepayEscrow(w.id)
	good, _ := w.release()
	changed := func(change func(*wire.MsgTx)) []byte {
		var tx wire.MsgTx
		var out bytes.Buffer
		err := tx.Deserialize(bytes.NewReader(good))
		if change(&tx); errors.Join(err, tx.Serialize(&out)) != nil {
			t.Fatal("the release cannot be encoded again")
		}
		return out.Bytes()
	}
	for _, tc := range []struct {
		code, cause string
		raw         []byte
	}{
		{"BAD_SIGNATURE", "not signed for the release script", exit},
		{"BAD_SIGNATURE", "is invalid", changed(func(tx *wire.MsgTx) { tx.TxOut[0].Value-- })},
		{"BAD_SIGNATURE", "is invalid", changed(func(tx *wire.MsgTx) { tx.TxIn[0].Witness[0][5] ^= 1 })},
		{"NOT_ALLOWED", "not an escrow's coin", changed(func(tx *wire.MsgTx) { tx.AddTxIn(&wire.TxIn{}) })},
		{"MALFORMED", "twice", changed(func(tx *wire.MsgTx) { tx.AddTxIn(tx.TxIn[0]) })},
		{"MALFORMED", "not a PSBT", []byte("psbt\xff")},
		{"MALFORMED", "not a PSBT", append(bytes.Clone(good), 0)},
		{"MALFORMED", "at most 24 coins", make([]byte, 10<<10)},
	} {
		_, err := w.client.BroadcastRelease(w.ctx, tc.raw)
		wantProblem(t, err, tc.code, tc.cause)
	}
	w.Hold(&api.ReleaseRefused{Reason: "its fee is too low"})
	_, err = w.client.BroadcastRelease(w.ctx, good)
	wantProblem(t, err, "NOT_ALLOWED", "its fee is too low")
	w.Hold(errors.New("dial http://user:secret@127.0.0.1"))
	_, err = w.client.BroadcastRelease(w.ctx, good)
	if wantProblem(t, err, "UNAVAILABLE", "any Bitcoin node"); strings.Contains(err.Error(), "secret") {
		t.Errorf("the endpoint is shown: %v", err)
	}
	if n := len(w.Releases()); n != 0 {
		t.Fatalf("%d transactions were broadcast", n)
	}
	w.Hold(nil)
	if status, _, p := w.post("/v1/escrows/releases", client.EscrowRelease{Transaction: " " + strings.ToUpper(hex.EncodeToString(good)) + "\n"}); status != http.StatusOK {
		t.Errorf("a pasted transaction: %v", p)
	}
}

func TestAReleaseOf24CoinsFitsTheLimitOfItsBody(t *testing.T) {
	w := activeEscrow(t)
	w.RepayEscrow(w.id)
	one, _ := w.release()
	var tx wire.MsgTx
	if err := tx.Deserialize(bytes.NewReader(one)); err != nil {
		t.Fatal(err)
	}
	for len(tx.TxIn) < 24 {
		tx.AddTxIn(tx.TxIn[0])
	}
	var all bytes.Buffer
	if err := tx.Serialize(&all); err != nil {
		t.Fatal(err)
	}
	_, err := w.client.BroadcastRelease(w.ctx, all.Bytes())
	wantProblem(t, err, "MALFORMED", "twice")
}

func TestAReleaseWithAFalseInputCountTakesLittleMemory(t *testing.T) {
	w := activeEscrow(t)
	alloctest.Within(t, 0, func() {
		if status, _, p := w.post("/v1/escrows/releases", client.EscrowRelease{Transaction: "02000000fe00000c00"}); status != http.StatusBadRequest {
			t.Errorf("status %d: %v", status, p)
		}
	})
}

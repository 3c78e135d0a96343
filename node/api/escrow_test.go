package api_test

import (
	"bytes"
	"encoding/hex"
	"slices"
	"strconv"
	"testing"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/escrow"
	"github.com/coffer-network/coffer/node/api/apitest"
	"github.com/coffer-network/coffer/node/api/client"
)

// escrowWorld is a cluster with escrow loans. The wallet's Ethereum key lends 100,000 USDT and liquidates, and its
// Bitcoin key borrows. Tests whose names have a number cover that fault of docs/protocol/escrow.md.
type escrowWorld struct {
	*world
	lender, id string
}

func serveEscrows(t *testing.T, change ...func(*ledger.Genesis)) *escrowWorld {
	t.Helper()
	return withLender(t, serve(t, apitest.NewWithKeys(t, append(change, apitest.WithEscrows)...)))
}

// serveVariableRateEscrows serves a cluster of protocol version 4, whose escrow loans pay their pool's rate.
func serveVariableRateEscrows(t *testing.T) *escrowWorld {
	t.Helper()
	return withLender(t, serveOldLedger(t, apitest.NewWithKeys(t, func(g *ledger.Genesis) { g.Version = 4 }, apitest.WithEscrows)))
}

func withLender(t *testing.T, served *world) *escrowWorld {
	t.Helper()
	w := &escrowWorld{world: served}
	w.lender = check(w.client.Open(w.ctx, w.wallet.SignerETH()))(t).ID
	w.Deposit(w.lender, "usdt.eth", ledger.PurposeSupply, 100_000_000_000)
	w.Wait(0)
	return w
}

// ask is 25,000 USDT against 1 BTC.
func (w *escrowWorld) ask() client.EscrowRequest {
	return client.EscrowRequest{
		Collateral: "100000000", Amount: "25000000000", Pool: "usdt.eth", To: payee, RefundTo: w.wallet.SignerBTC().ID().Address,
		Key: hex.EncodeToString(w.wallet.BitcoinKey().PubKey().SerializeCompressed()), Blocks: escrow.MinBlocks,
	}
}

func (w *escrowWorld) open(r client.EscrowRequest) *escrowWorld {
	w.t.Helper()
	a := check(w.client.PrepareEscrow(w.ctx, w.wallet.SignerBTC().ID(), r))(w.t)
	w.id = check(w.client.Submit(w.ctx, w.wallet.SignerBTC(), a))(w.t).Account
	return w
}

func activeEscrow(t *testing.T) *escrowWorld {
	t.Helper()
	w := serveEscrows(t)
	w.GrantEscrow(w.open(w.ask()).id)
	return w
}

func (w *escrowWorld) loan() *client.EscrowDetail {
	w.t.Helper()
	return check(w.client.Escrow(w.ctx, w.id))(w.t)
}

func (w *escrowWorld) liquidation() client.Action {
	w.t.Helper()
	return check(w.client.PrepareEscrowLiquidation(w.ctx, w.wallet.SignerETH().ID(), "", w.id, "usdt.eth", w.wallet.SignerP2TR().ID().Address))(w.t)
}

func (w *escrowWorld) seize() {
	w.t.Helper()
	w.MoveBitcoinPrice(33_000)
	check(w.client.Submit(w.ctx, w.wallet.SignerETH(), w.liquidation()))(w.t)
}

func (w *escrowWorld) cosignature(guardian int) client.EscrowSignatures {
	c := w.Cosign(w.id, guardian)
	return client.EscrowSignatures{Account: c.Account, Guardian: c.Guardian, TxID: c.TxID, Signatures: c.Signatures}
}

// release returns the signed transaction that moves the permitted coins, and its ID.
func (w *escrowWorld) release() ([]byte, string) {
	w.t.Helper()
	coins, permits := w.loan().Permitted()
	spend := check(w.Escrow(w.id).Contract.Sweep(escrow.Release, coins, w.wallet.SignerBTC().ID().Address, 2_000))(w.t)
	sigs := escrow.Signatures{Borrower: w.SignSchnorr(w.wallet.BitcoinKey(), spend.Digests()...), Cluster: permits}
	return check(spend.Finish(sigs))(w.t), spend.TxID()
}

func TestAnEscrowLoanIsOpenedRepaidAndReleased(t *testing.T) {
	w := serveEscrows(t)
	w.open(w.ask())
	if e := w.loan(); e.Phase != client.EscrowWaiting || e.Missing != "100000000" || e.Status != "action_required" || e.Address != w.Escrow(w.id).Address {
		t.Fatalf("opened: %+v", e)
	}
	w.FundEscrow(w.id, 99_990_000)
	if e := w.loan(); e.Missing != "100000" || e.Waits != "INSUFFICIENT_BALANCE" {
		t.Fatalf("10,000 sat short, which is less than the smallest coin: %+v", e)
	}
	w.FundEscrow(w.id, 100_000)
	if e := w.loan(); e.Missing != "" || e.Waits != "NOT_ARRIVED" || e.Status != "processing" {
		t.Fatalf("funded: %+v", e)
	}
	for guardian := range 2 {
		check(w.client.PostEscrowSignatures(w.ctx, w.cosignature(guardian)))(t)
	}
	w.Wait(0)
	w.Settle()
	w.Settle()
	list := check(w.client.Escrows(w.ctx, "", 10))(t)
	if !list.Offered || list.Lent != 25_000 || list.Room != 65_000 || list.Loans != 1 || len(list.Escrows) != 1 || list.Escrows[0].Phase != client.EscrowActive {
		t.Fatalf("granted: %+v", list)
	}
	if ids := check(w.client.EscrowsOf(w.ctx, w.wallet.SignerBTC().ID().Address))(t); !slices.Equal(ids, []string{w.id}) {
		t.Errorf("the wallet's escrows are %v, want %s", ids, w.id)
	}

	w.RepayEscrow(w.id)
	if e := w.loan(); e.Phase != client.EscrowClosed || e.Ending != "repaid" || e.Releasable != "100090000" || e.Status != "action_required" {
		t.Fatalf("repaid: %+v", e)
	}
	raw, txid := w.release()
	if r := check(w.client.BroadcastRelease(w.ctx, raw))(t); r.TxID != txid || len(w.Releases()) != 1 || !bytes.Equal(w.Releases()[0], raw) {
		t.Fatalf("the receipt names %s, want %s, and %d transactions were broadcast", r.TxID, txid, len(w.Releases()))
	}
	for _, k := range w.loan().Coins {
		w.SpendEscrowCoin(k.Outpoint, txid)
	}
	if e := w.loan(); e.Status != "completed" || len(e.Coins) != 0 {
		t.Fatalf("released: %+v", e)
	}
}

func TestAnEscrowLoanIsLiquidatedAsQuoted(t *testing.T) {
	w := activeEscrow(t)
	w.MoveBitcoinPrice(33_000)
	risk := check(w.client.AtRisk(w.ctx, "", 10))(t)
	if len(risk.Accounts) != 0 || len(risk.Escrows) != 1 || risk.Escrows[0].Code != "OK" || risk.Escrows[0].ID != w.id {
		t.Fatalf("at risk: %+v", risk)
	}
	previewed := check(w.client.Preview(w.ctx, w.liquidation()))(t).Collection
	check(w.client.Submit(w.ctx, w.wallet.SignerETH(), w.liquidation()))(t)
	c := w.loan().Collection
	if c.CollectionAmounts != *risk.Escrows[0].Quote || previewed == nil || previewed.TxID != c.TxID {
		t.Fatalf("collection %+v, quote %+v, preview %+v", c, risk.Escrows[0].Quote, previewed)
	}
	spend := check(w.Escrow(w.id).Spend())(t)
	out := spend.Tx().TxOut
	if c.Seized != strconv.FormatInt(out[0].Value, 10) || c.Surplus != strconv.FormatInt(out[1].Value, 10) || c.Fee != strconv.FormatUint(spend.Fee(), 10) {
		t.Errorf("the amounts %+v are not those of the transaction", c.CollectionAmounts)
	}
	w.CollectEscrow(w.id)
	if e := w.loan(); e.Ending != "collected" || !e.Collection.Final || e.Status != "completed" {
		t.Fatalf("collected: %+v", e)
	}
}

func TestThePreviewOfOpenEscrowMatchesTheGrantedLoan(t *testing.T) {
	w := serveEscrows(t)
	r, signer := w.ask(), w.wallet.SignerBTC().ID()
	a := check(w.client.PrepareEscrow(w.ctx, signer, r))(t)
	_, _, rendered := w.post("/v1/requests/render", client.RenderRequest{
		Action: "open escrow", Signer: signer.String(), Collateral: r.Collateral, Amount: r.Amount, Pool: r.Pool, To: r.To, RefundTo: r.RefundTo, Key: r.Key, Blocks: r.Blocks,
	})
	if rendered["text"] != a.Text || a.Command.Action != address.ActionOpenEscrow {
		t.Fatalf("the node renders %v, and the client\n%s", rendered, a.Text)
	}
	p := check(w.client.Preview(w.ctx, a))(t)
	if p.Code != "OK" || p.Escrow == nil || p.Gross != r.Amount || p.Net == "" || *p.LiquidationPenalty != 800 {
		t.Fatalf("preview: %+v", p)
	}
	w.open(r).FundEscrow(w.id, 100_000_000)
	w.Wait(0)
	w.AcknowledgeEscrow(w.id)
	w.Tick(1e9)
	e, got := w.loan(), p.Escrow
	if e.Phase != client.EscrowActive || got.Terms.Hash() != e.Terms.Hash() || got.Collateral != e.Collateral || got.FeeReserve != e.FeeReserve ||
		got.HealthShown != *e.HealthShown || got.HealthFactor[:8] != (*e.HealthFactor)[:8] || got.LiquidationPrice[:8] != e.LiquidationPrice[:8] {
		t.Fatalf("preview %+v\nloan %+v", got, e)
	}
	if got.HealthShown != "1.40" || got.FeeReserve != check(w.client.Escrows(w.ctx, "", 1))(t).FeeReserve {
		t.Errorf("preview: %+v", got)
	}
}

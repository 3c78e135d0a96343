package api_test

import (
	"crypto/ed25519"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/btcsuite/btcd/btcutil/base58"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/node/api/apitest"
	"github.com/coffer-network/coffer/node/api/client"
)

const (
	offCurve  = "5Q544fKrFoe6tsEbD7S8EmxGTJYAKtTVhAW5Q5pge4j1"
	canister  = "mxzaz-hqaaa-aaaar-qaada-cai"
	icpLedger = "ryjl3-tyaaa-aaaaa-aaaba-cai"
)

// payingRequests prepares one request for each way of having an asset paid to an address.
func (w *world) payingRequests(asset, at string) map[string]address.Command {
	g := w.View().Grammar()
	to, _ := address.SplitCAIP10(g.Pools[asset].Chain + ":" + at)
	own, _ := address.SplitCAIP10(apitest.EthereumCAIP2 + ":" + payee)
	some, usdt := g.Amount(asset, "1000000"), g.Amount("usdt.eth", "1000000")
	return map[string]address.Command{
		"borrow":      {Action: address.ActionBorrow, Pool: asset, Amount: some, MaxFee: some, To: to},
		"withdraw":    {Action: address.ActionWithdraw, Pool: asset, Amount: some, MaxFee: some, To: to},
		"claim":       {Action: address.ActionClaim, Pool: asset, MaxFee: some, To: to},
		"payout list": {Action: address.ActionAddPayoutAddress, To: to},
		"loan":        {Action: address.ActionOpenLoan, Pool: asset, Amount: some, MaxFee: some, To: to, CollateralPool: "usdt.eth", Collateral: usdt, RefundTo: own},
		"loan refund": {Action: address.ActionOpenLoan, Pool: "usdt.eth", Amount: usdt, MaxFee: usdt, To: own, CollateralPool: asset, Collateral: some, RefundTo: to},
		"liquidation": {Action: address.ActionLiquidate, Pool: "usdt.eth", Amount: usdt, CollateralPool: asset, MaxFee: some, Borrower: [16]byte{1}, AutoWithdrawTo: to},
	}
}

// signedWithoutConsent signs as a program of an earlier release does.
func (w *world) signedWithoutConsent(cmd address.Command) (client.Action, client.Submission) {
	w.t.Helper()
	by := w.wallet.SignerETH()
	cmd.Signer = by.ID()
	a, err := w.client.Prepare(w.ctx, cmd)
	if err != nil {
		w.t.Fatal(err)
	}
	signature, err := by.Sign(a.Text)
	if err != nil {
		w.t.Fatal(err)
	}
	return a, client.Submission{Text: a.Text, Signed: client.Signed{Scheme: by.Scheme(), Signature: signature}}
}

// openOnAllChains serves a cluster with an account of the wallet's Ethereum key.
func openOnAllChains(t *testing.T) (*world, string) {
	w := serve(t, apitest.NewWithKeys(t, apitest.WithSolanaAndICP))
	a, err := w.client.Open(w.ctx, w.wallet.SignerETH())
	if err != nil {
		t.Fatal(err)
	}
	return w, a.ID
}

func TestDoubtfulPayeesNeedConsent(t *testing.T) {
	for asset, at := range map[string]string{"sol": offCurve, "usdc.sol": offCurve, "icp": canister, "usdc.icp": canister} {
		w, _ := openOnAllChains(t)
		for way, cmd := range w.payingRequests(asset, at) {
			a, sub := w.signedWithoutConsent(cmd)
			if p, err := w.client.Preview(w.ctx, a); err != nil || !strings.Contains(p.PayeeDoubt, at) || !strings.Contains(p.PayeeNotice, "memo") {
				t.Errorf("preview of %s in %s: %+v, %v", way, asset, p, err)
			}
			if _, err := w.client.Sign(w.wallet.SignerETH(), nil, a); !errors.Is(err, client.ErrDoubtfulPayee) {
				t.Errorf("%s in %s is signed without consent: %v", way, asset, err)
			}
			height := w.View().Height
			if _, err := w.client.Post(w.ctx, sub); !client.IsCode(err, "DESTINATION_DOUBTFUL") || w.View().Height != height {
				t.Errorf("%s in %s without consent: %v", way, asset, err)
			}
			sub.AllowDoubtfulPayee = true
			if _, err := w.client.Post(w.ctx, sub); w.View().Height == height {
				t.Errorf("%s in %s with consent did not reach the log: %v", way, asset, err)
			}
		}
	}
}

// refusedWithoutConsent is a part of TestEveryRefusal.
func refusedWithoutConsent(t *testing.T, reached map[ledger.Code]bool) {
	w, _ := openOnAllChains(t)
	_, sub := w.signedWithoutConsent(w.payingRequests("sol", offCurve)["withdraw"])
	status, h, p := w.post("/v1/requests", sub)
	w.problem(status, h, p, 422, "DESTINATION_DOUBTFUL")
	reached["DESTINATION_DOUBTFUL"] = true
}

func TestLostPayeesAreRefusedDespiteConsent(t *testing.T) {
	ledgerAccount, _ := address.ParseICPAccount(icpLedger)
	for _, tc := range []struct{ asset, at string }{
		{"btc", base58.CheckEncode([]byte(strings.Repeat("x", 20)), 0x6f)}, {"usdt.eth", "0x1111111111111111111111111111111111111111"},
		{"sol", "Stake11111111111111111111111111111111111111"}, {"usdc.sol", "TokenkegQfeZyiNwAJbNbGKPFXCWuBvf9Ss623VQ5DA"},
		{"icp", ledgerAccount.ID}, {"usdc.icp", icpLedger},
	} {
		w, _ := openOnAllChains(t)
		for way, cmd := range w.payingRequests(tc.asset, tc.at) {
			if cmd.Action == address.ActionLiquidate {
				continue // Its borrower does not exist, which the ledger checks first.
			}
			a, sub := w.signedWithoutConsent(cmd)
			if p, err := w.client.Preview(w.ctx, a); err != nil || p.Code != "DESTINATION_REFUSED" {
				t.Errorf("preview of %s to %s: %+v, %v", way, tc.at, p, err)
			}
			sub.AllowDoubtfulPayee = true
			_, err := w.client.Post(w.ctx, sub)
			if !client.IsCode(err, "DESTINATION_REFUSED") || !strings.Contains(err.Error(), "would be lost") {
				t.Errorf("%s to %s: %v", way, tc.at, err)
			}
		}
	}
}

// found is the one result of a search.
func (w *world) found(q string) client.Find {
	w.t.Helper()
	f, err := w.client.Search(w.ctx, q)
	if err != nil || len(f.Finds) != 1 {
		w.t.Fatalf("search %s: %+v, %v", q, f, err)
	}
	return f.Finds[0]
}

func TestTransactionsAreFoundAsWalletsShowThem(t *testing.T) {
	signature := func(n byte) string {
		return base58.Encode(ed25519.Sign(ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize)), []byte{n}))
	}
	for _, tc := range []struct{ asset, chain, id, shown, spend string }{
		{"sol", ledger.Solana, signature(1) + "/" + offCurve, signature(1), signature(2)},
		{"icp", ledger.ICP, icpLedger + "/4711", "4711", "4712"},
		{"usdc.icp", ledger.ICP, apitest.USDCLedger + "/4711", "4711", "4712"},
	} {
		w, account := openOnAllChains(t)
		hot, _ := w.View().Vault(ledger.Solana, address.RoleHot)
		w.Say(ledger.KindFloat, ledger.FloatFact{Chain: ledger.Solana, Address: hot.Address, Amount: fixed.New(10_000_000_000)})
		w.Say(ledger.KindFee, []ledger.FeeReport{{Chain: ledger.ICP, Rate: 1}, {Chain: ledger.Solana, Rate: 100, Tip: 655_320}})
		at, _ := w.View().AddressOf(account, tc.chain, ledger.PurposeSupply)
		w.Say(ledger.KindInflow, ledger.InflowFact{Chain: tc.chain, ID: tc.id, Address: at.Address, Asset: tc.asset, Amount: fixed.New(5e9), Height: 1, Block: "b"})
		w.Mine(tc.chain, 12)
		for _, q := range []string{tc.shown, tc.id, "https://explorer.example/tx/" + tc.shown + "?cluster=devnet"} {
			if f := w.found(q); f.Kind != "inflow" || f.ID != tc.id || f.Account != account {
				t.Errorf("search %s: %+v", q, f)
			}
		}
		for _, q := range []string{tc.shown, tc.id} {
			if why, err := w.client.InflowWhy(w.ctx, q, ""); err != nil || why.Inflow != tc.id {
				t.Errorf("why %s: %+v, %v", q, why, err)
			}
		}
		if l, err := w.client.Activities(w.ctx, account, "", 10); err != nil || l.Activities[0].TxID != tc.shown {
			t.Errorf("activities: %+v, %v", l, err)
		}

		// The sweep stands for any outflow: it is found once it is broadcast, and when it is final.
		w.Say(ledger.KindRecent, ledger.RecentFact{Chain: ledger.Solana, Height: ledger.RecentEvery, Hash: "recent"})
		w.Tick(time.Second)
		var sweep ledger.Batch
		for id := range w.View().Live.All() {
			if b, _ := w.View().Batches.Get(id); b.Chain == tc.chain {
				sweep = b
			}
		}
		if sweep.ID == 0 {
			t.Fatalf("no sweep of %s is planned", tc.asset)
		}
		w.Send(sweep.ID, client.SentTransaction{TxID: tc.spend})
		sent := w.found(tc.spend)
		w.Send(sweep.ID)
		w.Say(ledger.KindFinal, ledger.FinalFact{Batch: sweep.ID, Outcome: ledger.OutcomePaid, TxID: tc.spend, Fee: fixed.New(10_000), Height: 13, Block: "b"})
		if final := w.found(tc.spend); final != sent || final.Kind != "outflow" || final.ID != fmt.Sprint(sweep.Outflows[0]) {
			t.Errorf("%s: %+v when sent, %+v when final", tc.spend, sent, final)
		}
	}
}

func TestAnUnlistedTokenIsFoundByItsTransaction(t *testing.T) {
	w, account := openOnAllChains(t)
	at, _ := w.View().AddressOf(account, ledger.Ethereum, ledger.PurposeSupply)
	txid, seen := "0x"+strings.Repeat("ab", 32), time.Unix(1_600_000_000, 0).UTC()
	w.Note(nil, nil, map[ledger.AccountID][]client.Sighting{
		account: {{Chain: ledger.Ethereum, Address: at.Address, TxID: txid, Token: payee, Ignored: "unlisted token " + payee, FirstSeen: seen}},
	})
	if f := w.found(txid); f.Kind != "ignored" || f.Account != account || !strings.Contains(f.Detail, payee) {
		t.Errorf("%+v", f)
	}
	if l, err := w.client.Activities(w.ctx, account, "", 10); err != nil || len(l.Local) != 1 || !l.Local[0].Time.Equal(seen) {
		t.Errorf("%+v, %v", l, err)
	}
}

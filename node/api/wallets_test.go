package api_test

import (
	"encoding/hex"
	"fmt"
	"net/http"
	"net/url"
	"testing"

	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/node/api/apitest"
	"github.com/coffer-network/coffer/node/api/client"
)

// openLoanAt opens a simple loan with the given nonce and returns its account ID.
func (w *world) openLoanAt(signer client.Signer, nonce uint64) string {
	w.t.Helper()
	terms, _ := returningTerms(w.wallet)
	a, err := w.client.PrepareLoan(w.ctx, signer.ID(), terms)
	if err != nil {
		w.t.Fatal(err)
	}
	grammar, err := w.client.Grammar(w.ctx)
	if err != nil {
		w.t.Fatal(err)
	}
	a.Command.Nonce, a.Command.Account = nonce, address.LoanID(a.Command.Cluster, signer.ID(), nonce)
	a.Text = grammar.Render(&a.Command)
	if _, err := w.client.Submit(w.ctx, signer, a); err != nil {
		w.t.Fatal(err)
	}
	return hex.EncodeToString(a.Command.Account[:])
}

func TestWalletListsItsAccountsAndLoans(t *testing.T) {
	w := serve(t, apitest.NewWithKeys(t))
	id := w.borrower()
	owner, other := w.wallet.SignerBTC(), w.wallet.SignerP2TR()
	expect := func(signer client.Signer, accounts, loans []string) {
		t.Helper()
		status, _, got := w.get("/v1/wallets/" + url.QueryEscape(signer.ID().String()))
		if status != http.StatusOK || fmt.Sprint(got["accounts"], got["loans"]) != fmt.Sprint(accounts, loans) {
			t.Errorf("status %d, %v; want accounts %v and loans %v", status, got, accounts, loans)
		}
	}
	expect(other, nil, nil)

	// Finished loans are pruned, which leaves gaps between the nonces.
	loans := []string{w.openLoanAt(other, 0), w.openLoanAt(other, 1000), w.openLoanAt(other, 2000)}
	expect(other, nil, loans)
	found, err := w.client.Search(w.ctx, other.ID().Address)
	want := client.Find{Kind: "loan", ID: loans[0], Account: loans[0], Wallet: other.ID().String()}
	if err != nil || len(found.Finds) != len(loans) || found.Finds[0] != want {
		t.Errorf("search by the borrower's address: %+v, %v", found, err)
	}

	own := w.openLoanAt(owner, 0)
	expect(owner, []string{id}, []string{own})
	if found, err = w.client.Search(w.ctx, owner.ID().Address); err != nil || len(found.Finds) != 1 {
		t.Errorf("a wallet with an account must remain a single result: %+v, %v", found, err)
	}

	raw, _ := client.ParseAccount(id)
	link, err := w.client.Prepare(w.ctx, address.Command{
		Action: address.ActionLinkWallet, Account: raw, Signer: owner.ID(), NewWallet: other.ID(),
	})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := w.client.SubmitCosigned(w.ctx, owner, other, link); err != nil {
		t.Fatal(err)
	}
	expect(other, []string{id}, loans)

	status, header, problem := w.get("/v1/wallets/nobody")
	w.problem(status, header, problem, http.StatusBadRequest, "MALFORMED")
}

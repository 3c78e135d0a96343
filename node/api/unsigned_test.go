package api_test

import (
	"fmt"
	"net/http"
	"testing"

	"github.com/coffer-network/coffer/node/api/apitest"
	"github.com/coffer-network/coffer/node/api/client"
)

func TestUnsignedLoanThroughTheAPI(t *testing.T) {
	w := serve(t, apitest.NewWithKeys(t))
	w.borrower()
	terms, render := returningTerms(w.wallet)
	a, err := w.client.PrepareUnsignedLoan(w.ctx, terms)
	if err != nil {
		t.Fatal(err)
	}
	render.Salt = fmt.Sprintf("%x", a.Command.Salt)
	if status, _, r := w.post("/v1/requests/render", render); status != http.StatusBadRequest {
		t.Errorf("a salt with a signer: %d %v", status, r)
	}
	render.Signer, render.AutoReturn = "", false
	if status, _, r := w.post("/v1/requests/render", render); status != http.StatusOK || r["text"] != a.Text || r["notice"] != client.UnsignedLoanNotice {
		t.Errorf("the node renders\n%v\nwant\n%s", r, a.Text)
	}
	if status, _, r := w.post("/v1/requests", map[string]string{"text": a.Text + "\r\n"}); status != http.StatusOK {
		t.Fatalf("the text alone, as a file has it: %d %v", status, r)
	}
	account, err := w.client.SubmitUnsigned(w.ctx, a)
	if err != nil || account.Loan.Phase != "WAITING" || account.Loan.Receipt != a.Text || account.Controllers[0] != terms.RefundTo {
		t.Fatalf("%+v: %v", account, err)
	}
	found, err := w.client.Search(w.ctx, terms.RefundTo)
	if err != nil || len(found.Finds) != 1 || found.Finds[0].Account == account.ID {
		t.Errorf("the return address finds %+v: %v", found, err)
	}
	if loans, err := w.client.LoansOf(w.ctx, terms.RefundTo); err != nil || len(loans) != 0 {
		t.Errorf("the return address has the loans %v: %v", loans, err)
	}
}

package main

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/guardian"
)

func TestRedeemFilesAllClaimsOfTheWallet(t *testing.T) {
	c, wallet, flag := outsideAccount(t)
	loan := c.accountOf("open-loan 1000 usdt.eth --collateral 3 --to " + ethPayee + " --return-to " + btcPayee + flag)
	c.Deposit(loan, "btc", ledger.PurposeSupply, 200_000_000)
	c.Tick(time.Minute)
	mux := http.NewServeMux()
	mux.Handle("/{rejected}/v1/books", http.RedirectHandler(os.Getenv("COFFER_API")+"/v1/books", http.StatusFound))
	mux.HandleFunc("/{rejected}/redeem", func(w http.ResponseWriter, r *http.Request) {
		var in ledger.Intent
		_ = json.NewDecoder(r.Body).Decode(&in) // Redeems rejects an empty request.
		id, to, err := c.View().Redeems(in)
		if err != nil || id == r.PathValue("rejected") {
			w.WriteHeader(http.StatusUnprocessableEntity)
		}
		_ = json.NewEncoder(w).Encode(guardian.Payment{Account: id, To: to, Sats: 1})
	})
	server := httptest.NewServer(mux)
	defer server.Close()
	line := "redeem --to " + btcPayee + flag + " --guardian " + server.URL + "/"
	for rest, want := range map[string][]string{"none": {c.account, loan}, "none --account " + loan: {loan}, c.account: {loan}} {
		stdout, _, err := c.run(line + rest + " --json")
		if (err != nil) != (rest == c.account) {
			t.Errorf("%s: %v", rest, err)
		}
		var got struct {
			guardian.Payment
			Claims []guardian.Payment
		}
		if err := json.Unmarshal([]byte(stdout), &got); err != nil || got.Payment != (guardian.Payment{Account: want[0], To: btcPayee, Sats: 1}) ||
			len(got.Claims) != len(want) || !strings.Contains(stdout, loan) {
			t.Errorf("%s: %s, %v", rest, stdout, err)
		}
	}
	t.Log(c.prints(line+"none", "Claim 2 of 2: 2.00 BTC for loan "+loan))
	c.fails(line+"none --sign-command false", "0 of 2 claims")
	c.fails(line+"none --signer "+wallet.SignerETH().ID().Address, "controls no account or loan with a claim")
}

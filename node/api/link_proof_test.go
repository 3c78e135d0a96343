package api_test

import (
	"bytes"
	"encoding/hex"
	"encoding/json"
	"errors"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/node/api/apitest"
	"github.com/coffer-network/coffer/node/api/client"
)

// claimingLink returns a pinned client of a node that says that a wallet controls an account.
func (w *world) claimingLink(wallet address.CAIP10, account string, proof *client.Proof) *client.Client {
	node := httptest.NewServer(http.HandlerFunc(func(out http.ResponseWriter, r *http.Request) {
		var answer any = client.Account{ID: account, Controllers: []string{wallet.String()}}
		if r.URL.Path == "/v1/search" {
			answer = client.Finds{Finds: []client.Find{{Kind: "wallet", ID: wallet.String(), Account: account}}}
		} else if strings.HasSuffix(r.URL.Path, "/proof") {
			answer = proof
		}
		_ = json.NewEncoder(out).Encode(answer)
	}))
	w.t.Cleanup(node.Close)
	return check(client.New(node.URL, w.wallet.Pin()))(w.t)
}

func TestALinkNeedsACertifiedProof(t *testing.T) {
	w := serve(t, apitest.NewWithKeys(t))
	id, owner, stranger := w.borrower(), w.wallet.SignerBTC(), w.wallet.SignerETH().ID()
	linked := check(client.NewWallet(w.wallet.Pin()))(t).SignerETH()
	user, strangers := linked.ID(), w.wallet.Pin().AccountOf(stranger)
	submit := func(cmd address.Command, co client.Signer) {
		cmd.Signer = owner.ID()
		check(w.client.SubmitCosigned(w.ctx, owner, co, check(w.client.Prepare(w.ctx, cmd))(t)))(t)
	}
	proof := func(id string) *client.Proof { return check(w.client.Proof(w.ctx, id))(t) }
	submit(address.Command{Action: address.ActionLinkWallet, NewWallet: user}, linked)
	if ids, err := w.client.AccountsOf(w.ctx, user); ids != nil || !errors.Is(err, client.ErrLinkPending) {
		t.Errorf("before the next root: %v, %v", ids, err)
	}
	loan := check(w.client.Submit(w.ctx, linked, check(w.client.PrepareLoan(w.ctx, user, client.LoanTerms{
		Collateral: "100000000", CollateralPool: "btc", Amount: "1000000000", Pool: "usdt.eth", To: payee, RefundTo: segwit,
	}))(t)))(t).Account
	w.FoldRoot()

	var forged, genuine ledger.AccountProof
	if err := errors.Join(
		ledger.Unmarshal(check(hex.DecodeString(proof(strangers).Proof))(t), &forged), ledger.Unmarshal(check(hex.DecodeString(proof(id).Proof))(t), &genuine),
	); err != nil {
		t.Fatal(err)
	}
	forged.Packed = bytes.Clone(genuine.Packed)
	invented := user
	invented.Reference = "999"
	for name, node := range map[string]*client.Client{
		"a stranger's account":    w.claimingLink(user, strangers, proof(strangers)),
		"another account's proof": w.claimingLink(user, strangers, proof(id)),
		"a forged row":            w.claimingLink(user, strangers, &client.Proof{Proof: hex.EncodeToString(ledger.Marshal(forged))}),
		"a stranger's wallet":     w.claimingLink(stranger, strangers, proof(strangers)),
		"the wallet's loan":       w.claimingLink(user, loan, proof(loan)),
		"an invented chain":       w.claimingLink(invented, w.wallet.Pin().AccountOf(invented), nil),
	} {
		if ids, err := node.AccountsOfAddress(w.ctx, user.Address); ids != nil || !errors.Is(err, client.ErrLinkUnverified) || strings.Contains(err.Error(), strangers) {
			t.Errorf("%s: %v, %v", name, ids, err)
		}
		if _, err := node.Account(w.ctx, user.Address); !errors.Is(err, client.ErrLinkUnverified) {
			t.Errorf("%s, read by the wallet's address: %v", name, err)
		}
	}

	replaying := w.claimingLink(user, id, proof(id))
	if ids, err := replaying.AccountsOfAddress(w.ctx, user.Address, w.client); err != nil || !slices.Equal(ids, []string{id}) {
		t.Errorf("a true link: %v, %v", ids, err)
	}
	submit(address.Command{Action: address.ActionUnlinkWallet, Wallet: user}, nil)
	if ids, _ := replaying.AccountsOfAddress(w.ctx, user.Address, w.client); ids != nil {
		t.Error("a second node did not expose the proof of a removed link")
	}

	submit(address.Command{Action: address.ActionLinkWallet, NewWallet: user}, linked)
	w.Quench()
	w.FoldRoot()
	if ids, err := w.client.AccountsOf(w.ctx, user); err != nil || !slices.Equal(ids, []string{id}) {
		t.Errorf("after a disaster recovery: %v, %v", ids, err)
	}
}

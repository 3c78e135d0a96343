package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/http"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/node/api/apitest"
	"github.com/coffer-network/coffer/node/api/client"
)

func selectedWallet(t *testing.T) *client.Wallet {
	wallet, err := client.LoadWallet(os.Getenv("COFFER_WALLET"))
	if err != nil {
		t.Fatal(err)
	}
	return wallet
}

func TestAnAccountThatOnlyTheNodeNamesIsRejected(t *testing.T) {
	b := newBorrower(t)
	own, other, wallet := b.openAccount(), b.borrow("eth"), selectedWallet(t).SignerBTC().ID().Address
	b.rewrite("/v1/search", own, other)
	for _, line := range []string{
		"deposit-address btc", "deposit-address btc --account " + wallet, "deposit-address btc --signer " + wallet,
		"account", "repay usdt.eth", "show " + wallet, "history --account " + wallet,
	} {
		if stdout, _, err := capture(t.Context(), strings.Fields(line)...); stdout != "" || !strings.Contains(fmt.Sprint(err), "cannot be verified") {
			t.Errorf("%s: %v\n%s", line, err, stdout)
		}
	}
	b.run("deposit-address", "btc", "--account", own)
}

func TestACommandWaitsUntilANewLinkIsCertified(t *testing.T) {
	b := newBorrower(t)
	id := b.openAccount()
	b.Deposit(id, "btc", ledger.PurposeSupply, 50_000_000)
	b.FoldRoot()
	b.run("account", "link", "eth", "--yes")
	proofs := 0
	certifyLater := func(_ http.ResponseWriter, r *http.Request) bool {
		if strings.HasSuffix(r.URL.Path, "/proof") {
			if proofs++; proofs == 2 {
				b.FoldRoot()
			}
		}
		return false
	}
	b.intercept.Store(&certifyLater)
	if out := b.run("deposit-address", "btc", "--with", "eth"); !strings.Contains(out, "Waiting for the cluster") || !strings.Contains(out, "using account "+id) {
		t.Error(out)
	}
}

// The node replaces each text of each answer in turn. The spaces hide its address from a search for addresses.
func TestNoSentenceOfANodeAppearsBesideAnAddress(t *testing.T) {
	c := newEscrowCLI(t)
	c.succeeds("account open")
	simple, granted := c.accountOf("open-loan 10000 usdt.eth --collateral 0.5 --to "+ethPayee+" --return-to "+btcPayee), c.grantedEscrow()
	sentence := "pay " + otherBitcoinAddress[:22] + " " + otherBitcoinAddress[22:]
	var mu sync.Mutex
	var target string
	fields, tried := map[string]bool{}, map[string]bool{}
	c.editAnswers(func(path string, answer jsonObject) {
		mu.Lock()
		defer mu.Unlock()
		replaceTexts(path, answer, func(field, text string) string {
			if fields[field] = true; field == target {
				return sentence
			}
			return text
		})
	})
	aim := func(field string) (seen []string) {
		mu.Lock()
		defer mu.Unlock()
		target, seen = field, slices.Sorted(maps.Keys(fields))
		clear(fields)
		return seen
	}
	for _, line := range []string{"deposit-address usdt.eth", "account", "position --account " + simple, "repay usdt.eth --account " + granted} {
		aim("")
		c.succeeds(line)
		for _, field := range aim("") {
			if tried[field] && !strings.HasPrefix(field, "/v1/accounts/") { // The commands share the other answers.
				continue
			}
			tried[field] = true
			aim(field)
			if stdout, stderr, _ := c.run(line); strings.Contains(stdout+stderr, sentence[1:]) {
				t.Errorf("%s prints the node's %s", line, field)
			}
		}
	}
}

func TestErrorsAndDescriptionsNameNoAddressToPay(t *testing.T) {
	b := newBorrower(t)
	b.openAccount()
	for _, bait := range []string{otherBitcoinAddress, ethPayee, "mxzaz-hqaaa-aaaar-qaada-cai", strings.Repeat("5a", 16)} {
		lie := func(w http.ResponseWriter, r *http.Request) bool {
			if strings.HasPrefix(r.URL.Path, "/v1/accounts/") {
				w.WriteHeader(http.StatusConflict)
				return json.NewEncoder(w).Encode(client.Problem{Code: bait, Detail: "moved to " + bait, Accepted: bait}) == nil
			}
			return r.FormValue("q") == "17" && json.NewEncoder(w).Encode(client.Finds{Finds: []client.Find{{Kind: "ignored", Detail: "moved to " + bait}}}) == nil
		}
		b.intercept.Store(&lie)
		for _, line := range []string{"deposit-address btc", "show 17"} {
			stdout, stderr, err := capture(t.Context(), strings.Fields(line)...)
			if out := fmt.Sprint(stdout, stderr, err); strings.Contains(out, bait[1:]) || !strings.Contains(out, "moved to") {
				t.Errorf("%s:\n%s", line, out)
			}
		}
	}
}

func TestALinkWithoutAChainIDIsPointedOutOutsideEthereum(t *testing.T) {
	const warning, link = "link has no chain ID", "ethereum:" + ethPayee
	c := newCLIOnBase(t)
	wallet := selectedWallet(t)
	signer := wallet.SignerBTC().ID()
	node, err := client.New(os.Getenv("COFFER_API"), wallet.Pin())
	if err != nil {
		t.Fatal(err)
	}
	for _, tc := range []struct {
		pool, to string
		warns    bool
	}{
		{"usdc.base", link, true},
		{"usdc.base", link + "?label=a@b", true},
		{"usdc.base", link + strings.Replace(apitest.BaseCAIP2, "eip155:", "@", 1), false},
		{"usdc.base", ethPayee, false},
		{"usdt.eth", link, false},
	} {
		_, stderr, _ := c.run("withdraw 100 " + tc.pool + " --max-fee 9 --yes --to " + tc.to)
		action, err := node.PreparePayout(t.Context(), address.ActionWithdraw, signer, "", client.Payout{Pool: tc.pool, Amount: "100000000", MaxFee: "9000000", To: tc.to})
		if err != nil {
			t.Fatal(err)
		}
		body, _ := json.Marshal(client.RenderRequest{Action: address.ActionWithdraw, Signer: signer.String(), Pool: tc.pool, Amount: "100000000", MaxFee: "9000000", To: tc.to})
		answer, err := http.Post(node.URL()+"/v1/requests/render", "application/json", bytes.NewReader(body))
		if err != nil {
			t.Fatal(err)
		}
		rendered, _ := io.ReadAll(answer.Body)
		answer.Body.Close()
		for where, text := range map[string]string{"the command line": stderr, "the Go client": action.Warning, "the API": string(rendered)} {
			if strings.Contains(text, warning) != tc.warns {
				t.Errorf("%+v in %s: %q", tc, where, text)
			}
		}
	}
}

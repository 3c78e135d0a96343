package api_test

import (
	"encoding/base64"
	"encoding/hex"
	"fmt"
	"strconv"
	"strings"
	"testing"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/node/api/apitest"
	"github.com/coffer-network/coffer/node/api/client"
)

const segwit = "bcrt1qw508d6qejxtdg4y5r3zarvary0c5xw7kygt080"

// Every spelling renders the same message, which is the one that the client renders for the canonical spelling.
func TestRenderTakesEverySpelling(t *testing.T) {
	w := serve(t, apitest.NewWithKeys(t))
	w.borrower()
	btc, eth := w.wallet.SignerBTC().ID(), w.wallet.SignerETH().ID()
	ask := client.RenderRequest{Action: "Borrow", Amount: "1000000000", Pool: "usdt.eth", To: apitest.EthereumCAIP2 + ":" + payee, MaxFee: "900000000", Signer: btc.String()}
	status, _, first := w.post("/v1/requests/render", ask)
	if status != 200 {
		t.Fatalf("%d %v", status, first)
	}
	for name, change := range map[string]func(*client.RenderRequest){
		"to in small letters":   func(r *client.RenderRequest) { r.To = strings.ToLower(r.To) },
		"to bare":               func(r *client.RenderRequest) { r.To = payee },
		"to without 0x":         func(r *client.RenderRequest) { r.To = strings.ToUpper(payee[2:]) },
		"to as a payment link":  func(r *client.RenderRequest) { r.To = "ethereum:" + payee + "@1337" },
		"to with a line end":    func(r *client.RenderRequest) { r.To += "\r\n" },
		"signer in capitals":    func(r *client.RenderRequest) { r.Signer = btc.Chain() + ":" + strings.ToUpper(btc.Address) },
		"signer bare":           func(r *client.RenderRequest) { r.Signer = btc.Address },
		"action in small ones":  func(r *client.RenderRequest) { r.Action = "borrow" },
		"pool in capitals":      func(r *client.RenderRequest) { r.Pool = "USDT.ETH" },
		"amount with a zero":    func(r *client.RenderRequest) { r.Amount = "0" + r.Amount },
		"scheme in capitals":    func(r *client.RenderRequest) { r.Scheme = "BIP-322" },
		"account in capitals":   func(r *client.RenderRequest) { r.Account = "0x" + strings.ToUpper(w.wallet.Pin().AccountOf(btc)) },
		"a zero-width space in": func(r *client.RenderRequest) { r.To = payee[:9] + "\u200b" + payee[9:] },
	} {
		r := ask
		change(&r)
		if status, _, body := w.post("/v1/requests/render", r); status != 200 || body["text"] != first["text"] {
			t.Errorf("%s: %d %v", name, status, body)
		}
	}
	if first["notice"] != nil {
		t.Errorf("a borrow comes with the notice %v", first["notice"])
	}
	// The notice of an opened account holds for the longest names that wallets have.
	taproot, to := w.wallet.SignerP2TR().ID().String(), "bcrt1qrp33g0q5c5txsp9arysrx4k6zdkfs4nce4xj0gdcccefvpysxf3qzf4jry"
	if _, err := w.client.Open(w.ctx, w.wallet.SignerP2TR()); err != nil {
		t.Fatal(err)
	}
	_, _, open := w.post("/v1/requests/render", client.RenderRequest{Action: "Open account", Signer: btc.String()})
	_, _, long := w.post("/v1/requests/render", client.RenderRequest{Action: "Withdraw", Amount: "100000000000", Pool: "btc", To: to, MaxFee: "10000", Signer: taproot})
	if text, _ := long["text"].(string); len(text) < 400 || len(text) > 500 || !strings.Contains(fmt.Sprint(open["notice"]), client.MessageLengths) {
		t.Errorf("a text of %d bytes, and the notice %v", len(text), open["notice"])
	}
	// MetaMask reports its accounts in lowercase.
	status, _, body := w.post("/v1/requests/render", client.RenderRequest{Action: "Open account", Signer: strings.ToLower(eth.String())})
	if text, _ := body["text"].(string); status != 200 || !strings.Contains(text, "Signer: "+eth.String()+"\n") {
		t.Errorf("signer in small letters: %d %v", status, body)
	}
}

// No message is rendered whose recipient the ledger would reject.
func TestRenderRefusesWhatTheLedgerWould(t *testing.T) {
	w := serve(t, apitest.NewWithKeys(t))
	id := w.borrower()
	signer := w.wallet.SignerBTC().ID().String()
	own, _ := w.View().AddressOf(id, "eth", ledger.PurposeSupply)
	borrow := client.RenderRequest{Action: "Borrow", Amount: "1000000000", Pool: "usdt.eth", MaxFee: "900000000", Signer: signer}
	for _, tc := range []struct {
		name   string
		ask    func(client.RenderRequest) client.RenderRequest
		status int
		code   string
		cause  string
	}{
		{"another chain", func(r client.RenderRequest) client.RenderRequest { r.To = "eip155:1:" + payee; return r }, 422, "DESTINATION_REFUSED", "eip155:1337"},
		{"no address", func(r client.RenderRequest) client.RenderRequest {
			r.To = apitest.EthereumCAIP2 + ":" + payee[:41] + "G"
			return r
		}, 422, "DESTINATION_REFUSED", "40 hex digits"},
		{"a wrong checksum", func(r client.RenderRequest) client.RenderRequest {
			r.To = apitest.EthereumCAIP2 + ":" + strings.Replace(payee, "C", "c", 1)
			return r
		}, 422, "DESTINATION_REFUSED", "checksum"},
		{"Bitcoin for USDT", func(r client.RenderRequest) client.RenderRequest { r.To = signer; return r }, 422, "DESTINATION_REFUSED", "eip155:1337"},
		{"burnt", func(r client.RenderRequest) client.RenderRequest {
			r.To = apitest.EthereumCAIP2 + ":0x000000000000000000000000000000000000dEaD"
			return r
		}, 422, "DESTINATION_REFUSED", "lost"},
		{"its own deposit address", func(r client.RenderRequest) client.RenderRequest { r.To = own.Address; return r }, 422, "DESTINATION_REFUSED", "a deposit address of this cluster"},
		{"the token's contract", func(r client.RenderRequest) client.RenderRequest { r.To = apitest.Token; return r }, 422, "DESTINATION_REFUSED", "the contract of USDT"},
		{"a contract call", func(r client.RenderRequest) client.RenderRequest {
			r.To = "ethereum:" + apitest.Token + "@1337/transfer?address=" + payee + "&uint256=1"
			return r
		}, 400, "MALFORMED", "token contract"},
		{"a link for another amount", func(r client.RenderRequest) client.RenderRequest {
			r.Action, r.Pool, r.Amount, r.MaxFee, r.To = "Withdraw", "btc", "1000000", "10000", "bitcoin:"+segwit+"?amount=0.02"
			return r
		}, 400, "MALFORMED", "0.02000000 BTC"},
		{"a refund to nobody", func(r client.RenderRequest) client.RenderRequest {
			r.Action, r.To, r.RefundTo, r.Collateral, r.CollateralPool = "Open loan", payee, segwit[:20], "100000000", "btc"
			return r
		}, 400, "MALFORMED", "refundTo"},
		{"a list entry of another chain", func(client.RenderRequest) client.RenderRequest {
			return client.RenderRequest{Action: "Add payout address", Signer: signer, To: "eip155:1:" + payee}
		}, 422, "DESTINATION_REFUSED", "eip155:1"},
		{"a wallet that is none", func(client.RenderRequest) client.RenderRequest {
			return client.RenderRequest{Action: "Link wallet", Signer: signer, NewWallet: apitest.EthereumCAIP2 + ":" + payee[:41]}
		}, 400, "MALFORMED", "newWallet"},
		{"an amount in tokens", func(r client.RenderRequest) client.RenderRequest { r.To, r.Amount = payee, "1000.5"; return r }, 400, "MALFORMED", "base units"},
	} {
		status, h, p := w.post("/v1/requests/render", tc.ask(borrow))
		if detail, _ := p["detail"].(string); status != tc.status || p["code"] != tc.code || !strings.Contains(detail, tc.cause) || strings.Contains(detail, "render the message again") {
			t.Errorf("%s: %d %v, want %d %s with %q", tc.name, status, p, tc.status, tc.code, tc.cause)
			continue
		}
		w.problem(status, h, p, tc.status, tc.code)
	}
}

// A valid signature is accepted in any form that a wallet or an email gives it, and an invalid one is explained.
func TestSignaturesArePostedAsWalletsGiveThem(t *testing.T) {
	w := serve(t, apitest.NewWithKeys(t))
	w.borrower()
	eth, other := w.wallet.SignerETH(), w.wallet.SignerBTC()
	if _, err := w.client.Open(w.ctx, eth); err != nil {
		t.Fatal(err)
	}
	sign := func(by client.Signer) (string, string) {
		a, err := w.client.Prepare(w.ctx, address.Command{Action: address.ActionCancel, Signer: by.ID()})
		if err != nil {
			t.Fatal(err)
		}
		s, err := by.Sign(a.Text)
		if err != nil {
			t.Fatal(err)
		}
		return a.Text, s
	}
	raw := func(s string) []byte {
		b, err := hex.DecodeString(strings.TrimPrefix(s, "0x"))
		if err != nil {
			t.Fatal(err)
		}
		return b
	}
	for name, spell := range map[string]func(string) string{
		"no 0x":      func(s string) string { return s[2:] },
		"0X":         func(s string) string { return "0X" + strings.ToUpper(s[2:]) },
		"a line end": func(s string) string { return s + "\n" },
		"wrapped":    func(s string) string { return s[:66] + "\r\n  " + s[66:] },
		"base64":     func(s string) string { return base64.RawURLEncoding.EncodeToString(raw(s)) },
		"EIP-2098": func(s string) string {
			b := raw(s)
			b[32] |= (b[64] - 27) << 7
			return "0x" + hex.EncodeToString(b[:64])
		},
	} {
		text, s := sign(eth)
		if status, _, p := w.post("/v1/requests", client.Submission{Text: text, Signed: client.Signed{Scheme: "EIP-191", Signature: spell(s)}}); status != 200 || p["code"] != "OK" {
			t.Errorf("%s: %d %v", name, status, p)
		}
	}
	for name, spell := range map[string]func(string) string{
		"no prefix":  func(s string) string { return strings.TrimPrefix(s, "smp") },
		"no padding": func(s string) string { return strings.TrimRight(s, "=") },
		"wrapped":    func(s string) string { return s[:64] + "\n" + s[64:] + "\n" },
	} {
		text, s := sign(other)
		if status, _, p := w.post("/v1/requests", client.Submission{Text: text, Signed: client.Signed{Scheme: "BIP322", Signature: spell(s)}}); status != 200 {
			t.Errorf("Bitcoin, %s: %d %v", name, status, p)
		}
	}
	text, s := sign(eth) // posted by a form that produces Windows line endings
	if status, _, p := w.post("/v1/requests", client.Submission{Text: strings.ReplaceAll(text, "\n", "\r\n") + "\r\n", Signed: client.Signed{Scheme: "eip191", Signature: s}}); status != 200 {
		t.Errorf("a text with Windows line ends: %d %v", status, p)
	}
	text, s = sign(eth)
	stranger, err := client.NewWallet(w.wallet.Pin())
	if err != nil {
		t.Fatal(err)
	}
	foreign, err := stranger.SignerETH().Sign(text)
	if err != nil {
		t.Fatal(err)
	}
	for name, tc := range map[string]struct{ signature, cause string }{
		"another account": {foreign, stranger.SignerETH().ID().Address},
		"cut off":         {s[:80], "part of it is missing"},
		"contract wallet": {s + s[2:], "contract wallet"},
		"nothing":         {"", "signature is missing"},
	} {
		status, h, p := w.post("/v1/requests", client.Submission{Text: text, Signed: client.Signed{Scheme: "eip191", Signature: tc.signature}})
		w.problem(status, h, p, 401, "BAD_SIGNATURE")
		if detail, _ := p["detail"].(string); !strings.Contains(detail, tc.cause) {
			t.Errorf("%s: %q, want %q", name, detail, tc.cause)
		}
	}
}

// IDs are found in any spelling.
func TestLookupsTakeEverySpelling(t *testing.T) {
	w := serve(t, apitest.NewWithKeys(t))
	id := w.borrower()
	r, err := w.client.Borrow(w.ctx, w.wallet.SignerBTC(), id, client.Payout{Pool: "usdt.eth", Amount: "20000000000", To: strings.ToLower(payee)})
	if err != nil {
		t.Fatal(err)
	}
	w.Settle()
	o, err := w.client.Outflow(w.ctx, r.Outflow)
	if err != nil {
		t.Fatal(err)
	}
	in, err := w.client.Inflows(w.ctx, id)
	if err != nil {
		t.Fatal(err)
	}
	deposit, _ := w.View().AddressOf(id, "btc", ledger.PurposeSupply)
	repay, _ := w.View().AddressOf(id, "eth", ledger.PurposeRepay)
	signer := w.wallet.SignerBTC().ID()
	inflow := in.Inflows[0].ID
	txid, _, _ := strings.Cut(inflow, ":")
	n := strconv.FormatUint(r.Outflow, 10)
	for q, want := range map[string]string{
		"0x" + strings.ToUpper(id):              "account " + id,
		" " + id + "\n":                         "account " + id,
		strings.ToUpper(deposit.Address):        "address " + deposit.Address,
		"bitcoin:" + deposit.Address:            "address " + deposit.Address,
		strings.ToLower(repay.Address):          "address " + repay.Address,
		repay.Address[2:]:                       "address " + repay.Address,
		strings.ToUpper(signer.Address):         "wallet " + signer.String(),
		"#" + n:                                 "outflow " + n,
		"outflow " + n:                          "outflow " + n,
		strings.TrimPrefix(o.TxID, "0x"):        "outflow " + n,
		strings.ToUpper(o.TxID):                 "outflow " + n,
		"0x" + strings.TrimPrefix(txid, "0x"):   "inflow " + inflow,
		strings.ToUpper(txid):                   "inflow " + inflow,
		inflow:                                  "inflow " + inflow,
		"0x" + strings.TrimPrefix(inflow, "0x"): "inflow " + inflow,
		"0x" + strings.ToUpper(r.ID):            "request " + r.ID,
	} {
		f, err := w.client.Search(w.ctx, q)
		if err != nil || len(f.Finds) != 1 || f.Finds[0].Kind+" "+f.Finds[0].ID != want || f.Finds[0].Account != id {
			t.Errorf("%q: %+v %v, want %s", q, f, err, want)
		}
	}
	capitals := "0X" + strings.ToUpper(id)
	for _, path := range []string{
		"/v1/accounts/" + capitals, "/v1/accounts/" + capitals + "/history", "/v1/accounts/" + capitals + "/activities", "/v1/accounts/" + capitals + "/inflows",
		"/v1/requests/0x" + strings.ToUpper(r.ID), "/v1/requests/0x" + r.ID + "/why?account=" + capitals, "/v1/inflows/" + strings.ToUpper(inflow) + "?account=" + capitals,
	} {
		if status, _, p := w.get(path); status != 200 {
			t.Errorf("%s: %d %v", path, status, p)
		}
	}
	status, h, p := w.get("/v1/accounts/" + id[1:])
	w.problem(status, h, p, 400, "MALFORMED")
}

// A linked wallet finds the account that it was linked to, also when somebody told
// its owner to open another one.
func TestALinkedWalletFindsItsAccount(t *testing.T) {
	w := serveOldLedger(t, apitest.NewWithKeys(t, func(g *ledger.Genesis) { g.Version = ledger.FirstRules })) // allows a second account
	id := w.borrower()
	spare, err := client.NewWallet(w.wallet.Pin())
	if err != nil {
		t.Fatal(err)
	}
	btc, eth := w.wallet.SignerBTC(), spare.SignerETH()
	raw := check(client.ParseAccount(id))(t)
	a, err := w.client.Prepare(w.ctx, address.Command{Action: address.ActionLinkWallet, NewWallet: eth.ID(), Account: raw, Signer: btc.ID()})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := w.client.SubmitCosigned(w.ctx, btc, eth, a); err != nil {
		t.Fatal(err)
	}
	w.FoldRoot()
	accounts := func() string {
		t.Helper()
		ids, err := w.client.AccountsOf(w.ctx, eth.ID())
		if err != nil {
			t.Fatal(err)
		}
		return strings.Join(ids, " ")
	}
	if got := accounts(); got != id {
		t.Errorf("the linked wallet finds %q, want %s", got, id)
	}
	own := address.AccountID(w.View().ClusterName(), eth.ID())
	a = check(w.client.Prepare(w.ctx, address.Command{Action: address.ActionOpenAccount, Account: own, Signer: eth.ID()}))(t)
	sig := check(eth.Sign(a.Text))(t)
	check(w.Submit(w.ctx, ledger.Marshal(ledger.Command{Intent: &ledger.Intent{Scheme: eth.Scheme(), Text: a.Text, Signature: sig}})))(t)
	second := hex.EncodeToString(own[:])
	w.Upgrade(ledger.NewestRules)
	if got := accounts(); got != id+" "+second {
		t.Errorf("with two accounts it finds %q, want %s first", got, id)
	}
}

// Without any supply, no payout is in progress.
func TestBorrowingFromAnEmptyPool(t *testing.T) {
	w := serve(t, apitest.NewWithKeys(t))
	a, err := w.client.Open(w.ctx, w.wallet.SignerBTC())
	if err != nil {
		t.Fatal(err)
	}
	w.Deposit(a.ID, "btc", ledger.PurposeSupply, 100_000_000)
	_, err = w.client.Borrow(w.ctx, w.wallet.SignerBTC(), a.ID, client.Payout{Pool: "usdt.eth", Amount: "20000000", To: payee})
	if err == nil || !strings.Contains(err.Error(), "the pool does not have enough liquidity") || !strings.Contains(err.Error(), ". The pool has no USDT available until") {
		t.Errorf("%v", err)
	}
}

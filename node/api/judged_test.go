package api_test

import (
	"encoding/hex"
	"testing"
	"time"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/node/api/apitest"
	"github.com/coffer-network/coffer/node/api/client"
)

// The API gives a message the same result as the ledger would. So does the preview, except that it ignores the
// signature, the nonce and the expiry.
func TestAPIAndLedgerJudgeAlike(t *testing.T) {
	s := newScene(t, map[ledger.Code]bool{}, apitest.NewWithKeys(t))
	btc, eth, p2tr := s.wallet.SignerBTC(), s.wallet.SignerETH(), s.wallet.SignerP2TR()
	dropped := s.account(p2tr, "", 0)
	s.Tick(50 * time.Hour)
	s.Deposit(dropped, "btc", ledger.PurposeSupply, 10_000_000) // for an account that was pruned
	s.falls(50_000)
	s.Say(ledger.KindFee, []ledger.FeeReport{{Chain: "btc", Rate: 1_000}, {Chain: "eth", Rate: 1_000_000_000, Tip: 1_000_000_000}})
	id := s.account(btc, "btc", 100_000_000)
	s.account(eth, "usdt.eth", 100_000_000_000)
	other, err := client.NewWallet(s.wallet.Pin())
	if err != nil {
		t.Fatal(err)
	}
	raw := check(client.ParseAccount(id))(t)
	linked, stranger := other.SignerETH(), other.SignerBTC()
	link, err := s.client.Prepare(s.ctx, address.Command{Action: address.ActionLinkWallet, NewWallet: linked.ID(), Account: raw, Signer: btc.ID()})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := s.client.SubmitCosigned(s.ctx, btc, linked, link); err != nil {
		t.Fatal(err)
	}
	open, cancel := address.Command{Action: address.ActionOpenAccount}, address.Command{Action: address.ActionCancel, Account: raw}
	borrow := s.borrow("1000000000")
	borrow.Account = raw
	with := func(c address.Command, change func(*address.Command)) address.Command { change(&c); return c }
	own := with(borrow, func(c *address.Command) { c.To.Address = hot(t, s.world) })
	late := with(cancel, func(c *address.Command) { c.Expires = int64(s.View().Time()) + 601 })
	over := with(cancel, func(c *address.Command) { c.Expires = int64(s.View().Time()) - 1 })
	for _, tc := range []struct {
		name      string
		by        client.Signer
		cmd       address.Command
		nonce     uint64 // added to the next valid nonce
		code      ledger.Code
		preview   ledger.Code // "": the same
		retryable bool
	}{
		{name: "opens again what was dropped, with coins in it", by: p2tr, cmd: open, code: ledger.OK},
		{name: "opens what is open", by: btc, cmd: open, code: ledger.AccountExists},
		{name: "opens a second one", by: linked, cmd: open, code: ledger.AccountLinked},
		{name: "opens with a nonce that will never be due", by: stranger, cmd: open, nonce: 1, code: ledger.BadNonce, preview: ledger.OK},
		{name: "a nonce that will be", by: btc, cmd: cancel, nonce: 1, code: ledger.BadNonce, preview: ledger.OK, retryable: true},
		{name: "a stranger asks", by: stranger, cmd: cancel, code: ledger.SignerNotLinked},
		{name: "an account that nobody opened", by: stranger, cmd: address.Command{Action: address.ActionCancel}, code: ledger.UnknownAccount},
		{name: "by a linked wallet", by: linked, cmd: cancel, code: ledger.OK},
		{name: "too late an end", by: btc, cmd: late, code: ledger.ExpiryTooFar, preview: ledger.OK},
		{name: "over", by: btc, cmd: over, code: ledger.Expired, preview: ledger.OK},
		{name: "to our own address", by: btc, cmd: own, code: ledger.DestinationRefused},
		{name: "borrows", by: btc, cmd: borrow, code: ledger.OK},
	} {
		t.Run(tc.name, func(t *testing.T) {
			w := *s.world
			w.t = t
			c := tc.cmd
			c.Signer = tc.by.ID()
			text, err := s.grammar.Compose(&c, address.Now{
				Cluster: s.wallet.Pin().Cluster, Seconds: int64(s.View().Time()),
				Nonce: func(account [16]byte) (uint64, bool, error) {
					a, ok := s.View().Accounts.Get(hex.EncodeToString(account[:]))
					return a.Nonce, ok, nil
				},
			})
			if c.Nonce += tc.nonce; tc.nonce > 0 {
				text = s.grammar.Render(&c)
			}
			if err != nil {
				t.Fatal(err)
			}
			sig, err := tc.by.Sign(text)
			if err != nil {
				t.Fatal(err)
			}
			want := tc.preview
			if want == "" {
				want = tc.code
			}
			if p, err := w.client.Preview(w.ctx, client.Action{Text: text}); err != nil || p.Code != string(want) {
				t.Errorf("the preview says %+v %v, want %s", p, err, want)
			}
			in := &ledger.Intent{Scheme: tc.by.Scheme(), Text: text, Signature: sig}
			if r := w.View().View().Execute(ledger.Marshal(ledger.Command{Intent: in})); r.Code != tc.code {
				t.Errorf("the ledger says %s, want %s", r.Code, tc.code)
			}
			status, _, p := w.post("/v1/requests", client.Submission{Text: text, Signed: client.Signed{Scheme: in.Scheme, Signature: sig}})
			if p["code"] != string(tc.code) || status != 200 && p["retryable"] != tc.retryable {
				t.Errorf("the API says %d %v, want %s", status, p, tc.code)
			}
		})
	}
}

// The API renders the same message as the Go client, including the default maximum fee.
func TestAPIAndClientComposeAlike(t *testing.T) {
	s := newScene(t, map[ledger.Code]bool{}, apitest.NewWithKeys(t))
	btc, eth := s.wallet.SignerBTC(), s.wallet.SignerETH()
	id := s.account(btc, "btc", 100_000_000)
	s.account(eth, "usdt.eth", 100_000_000_000)
	s.Deposit(id, "btc", ledger.PurposeSupply, 1_000) // suspended, and too small for the usual suggested maximum fee
	for name, tc := range map[string]struct {
		ask     client.RenderRequest
		prepare func() (client.Action, error)
	}{
		"Borrow": {client.RenderRequest{Pool: "usdt.eth", Amount: "1000000000", To: payee}, func() (client.Action, error) {
			return s.client.PreparePayout(s.ctx, address.ActionBorrow, btc.ID(), "", client.Payout{Pool: "usdt.eth", Amount: "1000000000", To: payee})
		}},
		"Claim": {client.RenderRequest{Pool: "btc", To: btc.ID().Address}, func() (client.Action, error) {
			return s.client.PreparePayout(s.ctx, address.ActionClaim, btc.ID(), "", client.Payout{Pool: "btc", To: btc.ID().Address})
		}},
		"Liquidate": {client.RenderRequest{Pool: "usdt.eth", Amount: "max", CollateralPool: "btc", Borrower: id, AutoWithdrawTo: btc.ID().Address}, func() (client.Action, error) {
			return s.client.PrepareLiquidation(s.ctx, btc.ID(), "", client.Liquidation{Borrower: id, Debt: "usdt.eth", Amount: "max", Collateral: "btc", AutoWithdrawTo: btc.ID().Address})
		}},
		"Open loan": {client.RenderRequest{Pool: "usdt.eth", Amount: "1000000000", CollateralPool: "btc", Collateral: "50000000", To: payee, RefundTo: btc.ID().Address}, func() (client.Action, error) {
			return s.client.PrepareLoan(s.ctx, btc.ID(), client.LoanTerms{Pool: "usdt.eth", Amount: "1000000000", CollateralPool: "btc", Collateral: "50000000", To: payee, RefundTo: btc.ID().Address})
		}},
	} {
		tc.ask.Action, tc.ask.Signer = name, btc.ID().String()
		a, err := tc.prepare()
		if err != nil {
			t.Errorf("%s: %v", name, err)
			continue
		}
		if status, _, p := s.post("/v1/requests/render", tc.ask); status != 200 || p["text"] != a.Text {
			t.Errorf("%s: %d %v, want\n%s", name, status, p, a.Text)
		}
	}
	s.Quench() // Earlier requests are void, and for longer if several people sign.
	s.Tick(time.Second)
	several := address.CAIP10{Namespace: btc.ID().Namespace, Reference: btc.ID().Reference, Address: "bcrt1qrp33g0q5c5txsp9arysrx4k6zdkfs4nce4xj0gdcccefvpysxf3qzf4jry"}
	a, err := s.client.Prepare(s.ctx, address.Command{Action: address.ActionOpenAccount, Signer: several})
	if err != nil {
		t.Fatal(err)
	}
	_, _, p := s.post("/v1/requests/render", client.RenderRequest{Action: "Open account", Signer: several.String()})
	if void := s.View().VoidUntil(true) / 1000; p["text"] != a.Text || uint64(a.Command.Expires) <= void {
		t.Errorf("several people sign what expires at %d, and what does by %d is void: %s\n%v", a.Command.Expires, void, a.Text, p)
	}
}

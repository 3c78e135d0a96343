package guardian

import (
	"encoding/hex"
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/node/api"
	"github.com/coffer-network/coffer/node/api/apitest"
	"github.com/coffer-network/coffer/node/api/client"
)

// claimCluster is a court with Solana and the Internet Computer, and with USDT to lend.
type claimCluster struct {
	*court
	pin   *client.Pin
	loans uint64
}

func newClaimCluster(t *testing.T, change ...func(*ledger.Genesis)) *claimCluster {
	t.Helper()
	c := &claimCluster{court: &court{t: t}}
	c.Cluster = apitest.NewWithKeys(t, append([]func(*ledger.Genesis){
		apitest.WithSolanaAndICP, func(g *ledger.Genesis) { g.Version = ledger.NewestRules },
	}, change...)...)
	c.nodes = httptest.NewServer(api.New(c.Cluster, api.Config{}))
	t.Cleanup(c.nodes.Close)
	c.guardians = []*Guardian{sure(Create(t.TempDir(), Settings{Genesis: c.View().Cluster, Nodes: []string{c.nodes.URL}}))}
	c.pin = sure(client.NewPin(sure(sure(client.New(c.nodes.URL, nil)).Cluster(t.Context()))))
	c.depositor("usdt.eth", 100_000_000_000)
	return c
}

func sure[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// send executes a request with the signatures of up to two wallets, and returns its account.
func (c *claimCluster) send(cmd address.Command, by ...client.Signer) ledger.AccountID {
	c.t.Helper()
	v := c.View()
	cmd.Cluster, cmd.Expires = v.ClusterName(), int64(v.Time())+300
	if cmd.Unsigned = len(by) == 0; cmd.Unsigned {
		cmd.Account = address.UnsignedLoanID(&cmd)
	} else if cmd.Signer = by[0].ID(); cmd.Action == address.ActionOpenLoan {
		cmd.Account = address.LoanID(cmd.Cluster, cmd.Signer, cmd.Nonce)
	} else {
		cmd.Account = address.AccountID(cmd.Cluster, cmd.Signer)
	}
	in := ledger.Intent{Text: v.Grammar().Render(&cmd)}
	if len(by) > 0 {
		in = signedIntent(by[0], in.Text)
	}
	if len(by) > 1 {
		in.Co = &ledger.CoSignature{Scheme: by[1].Scheme(), Signature: sure(by[1].Sign(in.Text))}
	}
	if o := sure(c.Submit(c.t.Context(), ledger.Marshal(ledger.Command{Intent: &in}))); o.Code != ledger.OK {
		c.t.Fatalf("%s: %s", cmd.Action, o.Code)
	}
	return hex.EncodeToString(cmd.Account[:])
}

func signedIntent(by client.Signer, text string) ledger.Intent {
	signature, extras, err := client.SignMessage(by, text)
	return ledger.Intent{Scheme: by.Scheme(), Text: text, Signature: sure(signature, err), Extras: extras}
}

func (c *claimCluster) account(sats uint64, by client.Signer) ledger.AccountID {
	id := c.send(address.Command{Action: address.ActionOpenAccount}, by)
	c.Deposit(id, "btc", ledger.PurposeSupply, sats)
	return id
}

// loan opens a simple loan, which is unsigned without a wallet, and deposits a part of its collateral.
func (c *claimCluster) loan(sats uint64, returnTo address.CAIP10, by ...client.Signer) ledger.AccountID {
	c.loans++
	g := c.View().Grammar()
	id := c.send(address.Command{
		Action: address.ActionOpenLoan, CollateralPool: "btc", Collateral: g.Amount("btc", "100000000"),
		Pool: "usdt.eth", Amount: g.Amount("usdt.eth", "1000000000"), MaxFee: g.Amount("usdt.eth", "50000000"),
		To:       sure(address.SplitCAIP10(apitest.EthereumCAIP2 + ":0x71C7656EC7ab88b098defB751B7401B5f6d8976F")),
		RefundTo: returnTo, AutoReturn: true, Nonce: c.loans, Salt: [16]byte{byte(c.loans)},
	}, by...)
	c.Deposit(id, "btc", ledger.PurposeSupply, sats)
	return id
}

func getFrom(t *testing.T, h http.Handler, path string, status int) []byte {
	t.Helper()
	answer := httptest.NewRecorder()
	if h.ServeHTTP(answer, httptest.NewRequest(http.MethodGet, path, nil)); answer.Code != status {
		t.Fatalf("%s: status %d: %s", path, answer.Code, answer.Body)
	}
	return answer.Body.Bytes()
}

func TestAWalletFindsAndFilesAllOfItsClaims(t *testing.T) {
	c := newClaimCluster(t)
	w := sure(client.NewWallet(c.pin))
	owner, linked, borrower := w.SignerBTC(), w.SignerETH(), w.SignerP2TR()
	own := c.account(200_000, owner)
	c.send(address.Command{Action: address.ActionLinkWallet, NewWallet: linked.ID(), Nonce: 1}, owner, linked)
	want := map[client.Signer][]ledger.AccountID{
		owner:  {own, c.loan(300_000, owner.ID(), owner), c.loan(50_000_000, owner.ID())},
		linked: {own},
		// The return address of a signed loan does not control it.
		borrower: {c.loan(400_000, owner.ID(), borrower)},
	}
	for i := range uint64(50) { // Strangers name the owner's address.
		want[owner] = append(want[owner], c.loan(500_000-1000*i, owner.ID()))
	}
	c.convene()
	c.nodes.Close()
	h := c.guardians[0].handler()
	server := httptest.NewServer(h)
	defer server.Close()
	for wallet, accounts := range want {
		query := "?wallet=" + wallet.ID().Address + "&to=" + payee
		file := func(account string) (Payment, error) {
			return Ask(t.Context(), server.URL, signedIntent(wallet, string(getFrom(t, h, "/text"+query+"&account="+account, http.StatusOK))))
		}
		if p, err := file(""); err != nil || p.Account != accounts[0] {
			t.Errorf("the default claim of %s is %+v, %v", wallet.ID(), p, err)
		}
		var filed []ledger.AccountID
		for more := true; more; {
			var page struct {
				Claims []Payment
				More   int
			}
			if err := json.Unmarshal(getFrom(t, h, "/claims"+query+"&skip="+strconv.Itoa(len(filed)), http.StatusOK), &page); err != nil || len(page.Claims) > 20 {
				t.Fatalf("a page has %d claims, %v", len(page.Claims), err)
			}
			for _, claim := range page.Claims {
				if p, err := file(claim.Account); err != nil || p.Sats != claim.Sats || p.Account != claim.Account {
					t.Errorf("%+v is filed as %+v, %v", claim, p, err)
				}
				filed = append(filed, claim.Account)
			}
			more = page.More > 0
		}
		if !slices.Equal(filed, accounts) {
			t.Errorf("%s filed %v, want %v", wallet.ID(), filed, accounts)
		}
	}
	for _, skip := range []string{"-1", "x", "99999999999999999999"} {
		getFrom(t, h, "/claims?wallet="+owner.ID().Address+"&skip="+skip, http.StatusOK)
	}
	getFrom(t, h, "/claims?wallet=typo", http.StatusBadRequest)
}

func TestClaimsAreComputedOncePerSnapshot(t *testing.T) {
	c := newClaimCluster(t)
	g, wallet := c.guardians[0], sure(client.NewWallet(c.pin)).SignerETH()
	h := g.handler()
	getFrom(t, h, "/claims", http.StatusBadRequest)
	id := c.account(1_000_000, wallet)
	cost := func(sats uint64) float64 {
		c.convene()
		in := sure(Request(g.books, wallet, "", payee))
		return testing.AllocsPerRun(3, func() { // The first run is not measured.
			g.publish()
			getFrom(t, h, "/claims?wallet="+wallet.ID().Address, http.StatusOK)
			if p := sure(g.desk.view.Load().TakeRequest(in)); p.Sats != sats {
				t.Errorf("the claim is %d sats, want %d", p.Sats, sats)
			}
		})
	}
	small := cost(1_000_000)
	c.Deposit(id, "btc", ledger.PurposeSupply, 1_000_000)
	const others = 100
	for range others {
		c.account(1_000_000, sure(client.NewWallet(c.pin)).SignerETH())
	}
	if large := cost(2_000_000); large >= small+others {
		t.Errorf("%d more accounts raise the allocations of a claim from %v to %v", others, small, large)
	}
}

func TestOnlyItsOwnerClaimsForAPrunedAccount(t *testing.T) {
	c := newClaimCluster(t)
	g, w := c.guardians[0], sure(client.NewWallet(c.pin))
	id := c.send(address.Command{Action: address.ActionOpenAccount}, w.SignerETH())
	for open := true; open; _, open = c.View().Accounts.Get(id) {
		c.Wait(24 * time.Hour)
	}
	c.Deposit(id, "btc", ledger.PurposeSupply, 10_000_000)
	c.convene()
	for by, owns := range map[client.Signer]bool{w.SignerETH(): true, w.SignerBTC(): false} {
		_, err := g.TakeRequest(sure(Request(g.books, by, id, payee)))
		if listed := sure(IndexClaims(g.books)).Of(by.ID()); (err == nil) != owns || (len(listed) == 1) != owns {
			t.Errorf("%s has the claims %v, and filing returns %v", by.ID(), listed, err)
		}
	}
}

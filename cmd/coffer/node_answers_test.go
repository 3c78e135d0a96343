package main

import (
	"context"
	"encoding/json"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/node/api"
	"github.com/coffer-network/coffer/node/api/apitest"
	"github.com/coffer-network/coffer/node/api/client"
)

const outsideSolanaWallet = "9WzDXwBbmkg8ZTbNMqUxvQRAyrZzDsGYdLVL9zYtAWWM"

func TestAnOutsideSignerMayBeOnAWalletChainOfTheGenesis(t *testing.T) {
	const mainnet = "solana:5eykt4UsFv8P8NJdTREpY1vzqKqZKvdp"
	cluster := apitest.NewWithKeys(t, func(g *ledger.Genesis) { g.Wallets = []string{mainnet} })
	node := httptest.NewServer(api.New(cluster, api.Config{History: cluster.History()}))
	defer node.Close()
	t.Setenv("COFFER_WALLET", t.TempDir()+"/wallet.json")
	out, _ := runCoffer(t.Context(), "account", "open", "--api", node.URL, "--signer", outsideSolanaWallet, "--sign-command", "false")
	if !strings.Contains(out, "Signer: "+mainnet+":"+outsideSolanaWallet) {
		t.Error(out)
	}
}

// An account's ID depends on its wallet's chain, and nobody can open the account of a chain that is not listed.
func TestANodeCannotChooseTheChainOfAnOutsideSigner(t *testing.T) {
	const devnet = "solana:EtWTRABZaYq6iMfeYKouRu166VU2xqa1"
	for name, tc := range map[string]struct{ signer, chain, name string }{
		"before a pinned chain":      {ethPayee, "eip155:999", "sol"},
		"beside a pinned chain":      {ethPayee, "eip155:999", ""},
		"a chain that is not pinned": {outsideSolanaWallet, devnet, ""},
	} {
		t.Run(name, func(t *testing.T) {
			b := newBorrower(t)
			pin := selectedWallet(t).Pin()
			cluster := must(must(client.New(os.Getenv("COFFER_API"), nil)).Cluster(t.Context()))
			if tc.name == "" {
				cluster.Wallets = []string{tc.chain}
			} else {
				cluster.Chains = slices.Insert(cluster.Chains, 0, client.Chain{Name: tc.name, CAIP2: tc.chain})
			}
			lost := pin.AccountOf(must(address.ParseCAIP10(tc.chain + ":" + tc.signer)))
			at := must(pin.Derive(lost, "btc", client.Supply))
			lie := func(w http.ResponseWriter, r *http.Request) bool {
				answer, ok := map[string]any{"/v1/cluster": cluster, "/v1/accounts/" + lost: client.Account{ID: lost, Addresses: []client.Address{at}}}[r.URL.Path]
				return ok && json.NewEncoder(w).Encode(answer) == nil
			}
			b.intercept.Store(&lie)
			if out, _ := runCoffer(t.Context(), "deposit-address", "btc", "--signer", tc.signer); strings.Contains(out, at.Pay()) || strings.Contains(out, tc.chain) {
				t.Errorf("the user is led to an account that nobody can open:\n%s", out)
			}
		})
	}
}

func TestExportedHistoryKeepsTheAddressesOfATokenReturn(t *testing.T) {
	c := newCLIOnBase(t)
	c.SendUnlisted(c.account, "base", 5_000_000)
	c.succeeds("return-token " + apitest.UnlistedToken + " --to " + ethPayee)
	c.EndReturns(ledger.OutcomePaid)
	for _, line := range []string{"history --csv", "history --statement", "history", "return-token"} {
		if stdout, _ := c.succeeds(line); strings.Contains(stdout, "…") {
			t.Errorf("%s:\n%s", line, stdout)
		}
	}
}

func TestFilterKeepsTheWarningsOfAnEscrowLoan(t *testing.T) {
	c := newEscrowCLI(t)
	id := c.grantedEscrow()
	c.Mine(ledger.Bitcoin, 4200)
	node := must(client.New(os.Getenv("COFFER_API"), nil))
	want := must(node.Account(t.Context(), id)).Escrow.Warnings
	node.FilterText()
	if got := must(node.Account(t.Context(), id)).Escrow.Warnings; len(want) == 0 || !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestNoInstructionWithoutSpacesAppearsBesideAnAddress(t *testing.T) {
	c := newEscrowCLI(t)
	own := c.accountOf("account open")
	c.Deposit(own, "btc", ledger.PurposeSupply, 100_000_000)
	c.succeeds("borrow 1000 usdt.eth --to " + ethPayee)
	c.succeeds("payout-list add " + ethPayee)
	var mu sync.Mutex
	var target string
	fields := map[string]bool{}
	c.editAnswers(func(path string, answer jsonObject) {
		mu.Lock()
		defer mu.Unlock()
		replaceTexts(path, answer, func(field, text string) string {
			if fields[field] = true; field == target {
				return "MOVED!_Send_coins_only_to:" + otherBitcoinAddress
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
	const line = "account"
	c.succeeds(line)
	for _, field := range aim("") {
		aim(field)
		if stdout, stderr, _ := c.run(line); strings.Contains(stdout+stderr, otherBitcoinAddress) {
			t.Errorf("%s prints the node's %s", line, field)
		}
	}
}

func TestANamedWalletFileIsNotIgnored(t *testing.T) {
	c, wallet, _ := outsideAccount(t)
	t.Setenv("COFFER_SIGNER", wallet.SignerBTC().ID().Address)
	if stdout, stderr, _ := c.run("withdraw 0.1 btc --file wallet.json --to " + btcPayee); strings.Contains(stdout, c.account) {
		t.Errorf("the outside wallet paid:\n%s%s", stderr, stdout)
	}
}

// laggingNode answers from an earlier state until it is asked to catch up.
type laggingNode struct {
	*apitest.Cluster
	state    *ledger.State
	caughtUp atomic.Bool
}

func (n *laggingNode) View() *ledger.State {
	if n.caughtUp.Load() {
		return n.Cluster.View()
	}
	return n.state
}

func (n *laggingNode) WaitHeight(ctx context.Context, height uint64) error {
	if height > n.state.Height {
		n.caughtUp.Store(true)
	}
	return n.Cluster.WaitHeight(ctx, height)
}

func TestALaggingNodeDetectsTheSchemeOfARequestWithTheLongestExpiry(t *testing.T) {
	c := newPayeeCLI(t)
	lagging := httptest.NewServer(api.New(&laggingNode{Cluster: c.Cluster, state: c.View()}, api.Config{History: c.History()}))
	defer lagging.Close()
	c.Tick(time.Second)
	node, signer := must(client.New(os.Getenv("COFFER_API"), nil)), selectedWallet(t).SignerBTC()
	a := must(node.WithLongestExpiry(t.Context(), must(node.Prepare(t.Context(), address.Command{Action: address.ActionCancel, Signer: signer.ID()}))))
	signed := must(node.Sign(signer, nil, a))
	signed.Scheme = address.SchemeBIP137
	if _, err := must(client.New(lagging.URL, nil)).SubmitText(t.Context(), signed, c.account); err != nil {
		t.Error(err)
	}
}

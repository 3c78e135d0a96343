package client_test

import (
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strconv"
	"testing"
	"time"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/node/api"
	"github.com/coffer-network/coffer/node/api/apitest"
	"github.com/coffer-network/coffer/node/api/client"
	"github.com/coffer-network/coffer/node/api/display"
)

// Read the markets, and an account's position in each.
func ExampleClient_Account() {
	net := startExampleNetwork()
	defer net.Close()
	ctx := context.Background()
	c, _, id := net.fundedAccount("btc", 100_000_000)

	markets, err := c.Pools(ctx)
	if err != nil {
		log.Fatal(err)
	}
	for _, pool := range markets.Pools {
		fmt.Printf("%s has a loan-to-value limit of %d%%\n", pool.Symbol, pool.LTV/100)
	}

	account, err := c.Account(ctx, id)
	if err != nil {
		log.Fatal(err)
	}
	for _, p := range account.Health.Positions {
		supplied, _ := display.Amount(p.Supplied, p.Decimals, p.Symbol, display.Supplied)
		fmt.Println("supplied", supplied)
	}
	// Output:
	// BTC has a loan-to-value limit of 75%
	// USDT has a loan-to-value limit of 75%
	// supplied 1.00 BTC
	// supplied 0.00 USDT
}

// Pin a cluster, open an account and get its deposit address.
func ExampleClient_DepositAddress() {
	net := startExampleNetwork()
	defer net.Close()
	ctx := context.Background()

	// At first use, pass nodes of several operators to Meet, and store the result with Pin.Save.
	unpinned, err := client.New(net.URL, nil)
	if err != nil {
		log.Fatal(err)
	}
	pin, err := client.Meet(ctx, unpinned)
	if err != nil {
		log.Fatal(err)
	}
	c, err := client.New(net.URL, pin)
	if err != nil {
		log.Fatal(err)
	}

	wallet, err := client.NewWallet(pin) // With real funds, implement client.Signer instead.
	if err != nil {
		log.Fatal(err)
	}
	account, err := c.Open(ctx, wallet.SignerETH())
	if err != nil {
		log.Fatal(err)
	}
	btc, err := c.AssetNamed(ctx, "BTC")
	if err != nil {
		log.Fatal(err)
	}
	deposit, err := c.DepositAddress(ctx, account.ID, btc, client.Supply)
	if err != nil {
		log.Fatal(err)
	}
	fmt.Printf("send BTC to %.6s...\n", deposit.Address)
	// Output: send BTC to bcrt1q...
}

// Borrow 100 USDT against bitcoin: prepare the request, sign it and submit it.
func ExampleClient_PreparePayout() {
	net := startExampleNetwork()
	defer net.Close()
	ctx := context.Background()
	net.fundedAccount("usdt.eth", 30_000_000_000) // a lender
	c, signer, id := net.fundedAccount("btc", 100_000_000)

	action, err := c.PreparePayout(ctx, address.ActionBorrow, signer.ID(), id, client.Payout{
		Pool: "usdt.eth", Amount: "100000000", To: "0x71C7656EC7ab88b098defB751B7401B5f6d8976F",
	})
	if err != nil {
		log.Fatal(err)
	}
	preview, err := c.Preview(ctx, action)
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println("preview:", preview.Code)

	// Keep the signed message until its result is known. Submitting it again is safe.
	signed, err := c.Sign(signer, nil, action)
	if err != nil {
		log.Fatal(err)
	}
	request, err := c.SubmitText(ctx, signed, id)
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println("request:", request.Code)

	net.cluster.Settle() // On a real network, the members make the payout by themselves.
	payout, err := c.WaitOutflow(ctx, request.Outflow, time.Second, client.Settled)
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println("paid:", payout.Paid)
	// Output:
	// preview: OK
	// request: OK
	// paid: true
}

// Handle the rejection of a loan that exceeds what the collateral allows.
func ExampleProblem() {
	net := startExampleNetwork()
	defer net.Close()
	net.fundedAccount("usdt.eth", 30_000_000_000)
	c, signer, id := net.fundedAccount("btc", 1_000_000) // worth $500

	_, err := c.Borrow(context.Background(), signer, id, client.Payout{
		Pool: "usdt.eth", Amount: "1000000000", To: "0x71C7656EC7ab88b098defB751B7401B5f6d8976F",
	})
	if problem, ok := errors.AsType[*client.Problem](err); ok {
		fmt.Println(problem.Status, problem.Code) // Compare the code, and show err.Error() to people.
	}
	fmt.Println("retryable:", client.Retryable(err))
	// Output:
	// 422 HEALTH_FACTOR
	// retryable: false
}

// Post an account's events to a server that verifies their signatures.
func ExampleHook() {
	net := startExampleNetwork()
	defer net.Close()
	ctx, stop := context.WithTimeout(context.Background(), time.Minute)
	defer stop()
	c, _, id := net.fundedAccount("btc", 100_000_000)
	key := []byte("use 32 random bytes in its place")

	receiver := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(io.LimitReader(r.Body, 1<<20)) // An incomplete body fails the verification.
		timestamp := r.Header.Get("webhook-timestamp")
		mac := hmac.New(sha256.New, key)
		mac.Write([]byte(r.Header.Get("webhook-id") + "." + timestamp + "." + string(body)))
		want := "v1," + base64.StdEncoding.EncodeToString(mac.Sum(nil))
		sent, err := strconv.ParseInt(timestamp, 10, 64)
		if err != nil || time.Since(time.Unix(sent, 0)).Abs() > 5*time.Minute ||
			!hmac.Equal([]byte(r.Header.Get("webhook-signature")), []byte(want)) {
			w.WriteHeader(http.StatusUnauthorized)
			return
		}
		var event client.HookEvent
		if json.Unmarshal(body, &event) == nil && event.Type == "credited" {
			fmt.Println("verified:", event.Type)
			stop()
		}
	}))
	defer receiver.Close()

	dir, err := os.MkdirTemp("", "hook")
	if err != nil {
		log.Fatal(err)
	}
	defer func() { _ = os.RemoveAll(dir) }()
	// Without a state file, a Hook starts at the present. This one starts before the deposit.
	state := filepath.Join(dir, "hook.json")
	if err := os.WriteFile(state, []byte(`{"through": 1}`), 0o600); err != nil {
		log.Fatal(err)
	}
	hook := client.Hook{
		Nodes: []*client.Client{c}, Topics: []string{"account:" + id}, State: state,
		To: receiver.URL, Secret: "whsec_" + base64.StdEncoding.EncodeToString(key),
	}
	if err := hook.Run(ctx); ctx.Err() == nil {
		log.Fatal(err)
	}
	// Output: verified: credited
}

// exampleNetwork serves the API of an in-process cluster in which BTC costs $50,000.
type exampleNetwork struct {
	*httptest.Server
	cluster *apitest.Cluster
}

func startExampleNetwork() exampleNetwork {
	cluster := apitest.NewWithKeys(exampleTB{})
	return exampleNetwork{httptest.NewServer(api.New(cluster, api.Config{History: cluster.History()})), cluster}
}

// fundedAccount opens an account for a new wallet, and supplies base units of an asset to it.
func (n exampleNetwork) fundedAccount(asset string, units uint64) (*client.Client, client.Signer, string) {
	ctx := context.Background()
	pin := orPanic(client.Meet(ctx, orPanic(client.New(n.URL, nil))))
	c, signer := orPanic(client.New(n.URL, pin)), orPanic(client.NewWallet(pin)).SignerETH()
	id := orPanic(c.Open(ctx, signer)).ID
	n.cluster.Deposit(id, asset, ledger.PurposeSupply, units)
	return c, signer, id
}

func orPanic[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// exampleTB lets package apitest run outside a test.
type exampleTB struct{ testing.TB }

func (exampleTB) Context() context.Context          { return context.Background() }
func (exampleTB) Helper()                           {}
func (exampleTB) Fatal(args ...any)                 { log.Panic(args...) }
func (exampleTB) Fatalf(format string, args ...any) { log.Panicf(format, args...) }

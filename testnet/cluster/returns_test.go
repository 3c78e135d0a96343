package cluster

import (
	"context"
	"flag"
	"math/big"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/node/api/client"
)

var runningTestnet = flag.String("testnet", "", "directory of a running coffer testnet for TestLoansReturn")

// TestLoansReturn runs loansReturn alone. TestNetworks runs it on the network that it has upgraded.
func TestLoansReturn(t *testing.T) {
	if *runningTestnet == "" {
		t.Skip("needs a running coffer testnet: give -testnet DIR")
	}
	loansReturn(t, inTime(t), *runningTestnet)
}

// loansReturn takes one simple loan against each collateral asset from deposit to returned
// collateral. The borrower signs once, and sends exactly the amounts that the API shows.
func loansReturn(t *testing.T, ctx context.Context, dir string) {
	b := newBorrower(t, ctx, dir)
	b.lend("usdt.eth", "btc")
	var loans []string
	for _, p := range b.pools {
		if p.LTV > 0 {
			loans = append(loans, b.openLoan(p))
		}
	}
	if len(loans) < 3 {
		t.Fatalf("only %d assets are collateral", len(loans))
	}
	for _, id := range loans {
		l := b.account(id).Loan
		b.send(id, l.CollateralPool, client.Supply, l.Missing)
	}
	b.step("the collateral is sent")
	for _, id := range loans {
		b.until("the loan against "+b.account(id).Loan.CollateralPool+" is paid", func() bool { return b.paid(b.account(id).Loan.Outflow) != nil })
		a := b.account(id)
		b.send(id, a.Loan.Pool, client.Repay, positionIn(a, a.Loan.Pool).FullRepay)
	}
	b.step("the loans are paid, and their repayments are sent")
	for _, id := range loans {
		b.awaitCollateral(id)
	}
}

// borrower is a user with a new wallet on a running network.
type borrower struct {
	*change
	file   string
	wallet *client.Wallet
	api    *client.Client
	pools  []client.Pool
}

func newBorrower(t *testing.T, ctx context.Context, dir string) *borrower {
	apis := apisOf(t, dir)
	b := &borrower{change: &change{t: t, ctx: ctx, dir: dir, program: binary, began: time.Now()}, file: filepath.Join(t.TempDir(), "wallet.json")}
	b.add(apis[0])
	b.types("wallet", "new")
	var err error
	if b.wallet, err = client.LoadWallet(b.file); err != nil {
		t.Fatal(err)
	}
	if b.api, err = client.New(apis[0], b.wallet.Pin()); err != nil {
		t.Fatal(err)
	}
	b.until("every pool has a price", func() bool {
		var list client.Pools
		err := b.api.Get(ctx, "/v1/pools", nil, &list)
		b.pools = list.Pools
		return err == nil && !slices.ContainsFunc(b.pools, func(p client.Pool) bool { return p.Price == nil })
	})
	return b
}

func (b *borrower) types(args ...string) (doc map[string]any) {
	b.t.Helper()
	b.run(&doc, []string{"COFFER_API=" + b.apis[0], "COFFER_WALLET=" + b.file}, args...)
	return doc
}

func (b *borrower) account(id string) (a *client.Account) {
	b.t.Helper()
	b.until("account "+id+" can be read", func() bool {
		var err error
		a, err = b.api.Account(b.ctx, id)
		return err == nil
	})
	return a
}

func (b *borrower) pool(id string) client.Pool {
	return b.pools[slices.IndexFunc(b.pools, func(p client.Pool) bool { return p.ID == id })]
}

func positionIn(a *client.Account, pool string) client.Position {
	return a.Health.Positions[slices.IndexFunc(a.Health.Positions, func(p client.Position) bool { return p.Pool == pool })]
}

// unitsWorth converts dollars to base units of a pool's asset.
func unitsWorth(p client.Pool, usd int64) string {
	price, _ := new(big.Int).SetString(p.Price.Low, 10)
	units := new(big.Int).Exp(big.NewInt(10), big.NewInt(int64(p.Decimals)+8), nil)
	return units.Div(units.Mul(units, big.NewInt(usd)), price).String()
}

func wholeCoins(p client.Pool, units string) string {
	return strings.TrimSpace(address.Amount{Units: units, Decimals: p.Decimals}.String())
}

// send has the faucet pay an address of an account.
func (b *borrower) send(id, pool, purpose, units string) {
	b.t.Helper()
	to := b.types("deposit-address", pool, "--purpose", purpose, "--account", id)["address"].(string)
	b.types("testnet", "faucet", pool, to, wholeCoins(b.pool(pool), units), "--dir", b.dir)
}

// lend supplies the pools that the loans are paid from.
func (b *borrower) lend(pools ...string) {
	id := b.types("account", "open")["id"].(string)
	for _, pool := range pools {
		b.send(id, pool, client.Supply, unitsWorth(b.pool(pool), 20_000))
	}
	for _, pool := range pools {
		b.until(pool+" is supplied", func() bool { return positionIn(b.account(id), pool).Collateral != "0" })
	}
}

// ownAddress returns the wallet's address on the chain of a pool.
func (b *borrower) ownAddress(p client.Pool) string {
	signers := map[string]func() client.Signer{
		ledger.Bitcoin: b.wallet.SignerBTC, ledger.Ethereum: b.wallet.SignerETH, ledger.Solana: b.wallet.SignerSOL, ledger.ICP: b.wallet.SignerICP,
	}
	return signers[p.Chain]().ID().Address
}

// openLoan borrows 500 USD against 2,000 USD of an asset, and returns the loan's account.
func (b *borrower) openLoan(collateral client.Pool) string {
	lent := b.pool("usdt.eth")
	if collateral.ID == lent.ID {
		lent = b.pool("btc")
	}
	return b.types("open-loan", wholeCoins(lent, unitsWorth(lent, 500)), lent.ID, "--to", b.ownAddress(lent),
		"--collateral", wholeCoins(collateral, unitsWorth(collateral, 2_000)), "--collateral-asset", collateral.ID,
		"--return-to", b.ownAddress(collateral))["account"].(string)
}

// paid returns a payout once it is paid, and nil until then.
func (b *borrower) paid(outflow uint64) *client.OutflowDetail {
	if outflow == 0 {
		return nil
	}
	if o, err := b.api.Outflow(b.ctx, outflow); err == nil && o.Paid {
		return o
	}
	return nil
}

func (b *borrower) awaitCollateral(id string) {
	pool := b.pool(b.account(id).Loan.CollateralPool)
	var o *client.OutflowDetail
	b.until("the collateral in "+pool.ID+" is returned", func() bool {
		o = b.paid(b.account(id).Loan.AutoReturn.Collateral.Outflow)
		return o != nil
	})
	a := b.account(id)
	net, _ := new(big.Int).SetString(o.Net, 10)
	least, _ := new(big.Int).SetString(unitsWorth(pool, 1_950), 10) // The rest may go to network fees.
	if !strings.HasSuffix(o.To, b.ownAddress(pool)) || net.Cmp(least) < 0 {
		b.t.Errorf("%s: %s base units went to %s, want at least %s to %s", pool.ID, net, o.To, least, b.ownAddress(pool))
	}
	if left := positionIn(a, pool.ID); left.Supplied != "0" || left.Suspense != nil || positionIn(a, a.Loan.Pool).Owed != "0" || len(a.Results) != 1 {
		b.t.Errorf("%s: after %d requests the account has %+v", pool.ID, len(a.Results), a.Health.Positions)
	}
	b.step("the collateral in " + pool.ID + " is back")
}

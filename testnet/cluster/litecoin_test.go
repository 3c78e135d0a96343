package cluster

import (
	"context"
	"crypto/rand"
	"fmt"
	"log/slog"
	"path/filepath"
	"slices"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/btcsuite/btcd/btcutil"
	"github.com/btcsuite/btcd/wire"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/node/api/client"
	"github.com/coffer-network/coffer/node/config"
	"github.com/coffer-network/coffer/testnet"
	"github.com/coffer-network/coffer/testnet/host"
	"github.com/coffer-network/coffer/testnet/internal/chainrpc"
)

// The number of witness items shows which kind of key signed an input.
const taprootWitness, ecdsaWitness = 1, 2

// litecoinNet is a running testnet whose cluster follows a litecoind with MWEB.
type litecoinNet struct {
	*rollupNet
	rpc  chainrpc.Bitcoin
	fund func(to string, coins uint64)
	bob  string // the account of the wallet that run uses
}

func needLitecoind(t *testing.T) (program string) {
	program, err := testnet.FindLitecoind()
	if err != nil {
		t.Skip(err)
	}
	return program
}

// litecoinLoan borrows USDT against LTC without a signature, and repays after the testnet has been stopped and resumed.
func litecoinLoan(t *testing.T, _ func()) {
	needLitecoind(t)
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Minute)
	defer cancel()
	dir := filepath.Join(t.TempDir(), "net")
	first := up(t, ctx, binary, dir, "--chains", "btc,eth,ltc")
	stop := sync.OnceFunc(func() { interrupt(t, first, dir) })
	defer stop()
	n := &litecoinNet{rollupNet: newRollupNet(t, ctx, dir)}
	endpoints := orFail(config.Load(filepath.Join(dir, "node-1")))(t).Chains
	e := endpoints[slices.IndexFunc(endpoints, func(c config.ChainConfig) bool { return c.Name == ledger.Litecoin })]
	n.rpc = chainrpc.Bitcoin{URL: e.URL, User: e.User, Password: e.Password}
	n.fund = func(to string, coins uint64) {
		n.run(nil, "testnet", "faucet", "LTC", to, fmt.Sprint(coins), "--dir", dir)
	}
	n.openBob()
	n.deposit(n.bob, "USDT", "usdt.eth", "5000")

	var loan struct {
		Account string
		Supply  client.Address
	}
	owner := n.newAddress()
	n.run(&loan, "open-loan", "400", "usdt.eth", "--no-wallet", "--collateral", "10", "--collateral-asset", "ltc",
		"--to", newPayee().Hex(), "--return-to", owner, "--receipt", filepath.Join(dir, "receipt.txt"))
	terms := func() *client.Loan { return orFail(n.Account(ctx, loan.Account))(t).Loan }
	n.fund(loan.Supply.Taproot, 10)
	n.until("the grant of the loan", func() bool { return terms().Outflow != 0 })
	if o := n.untilEnded(terms().Outflow); !o.Paid {
		t.Fatalf("the loan's payout is %+v", o.Outflow)
	}
	t.Log("the loan is paid out", time.Now())

	stop()
	defer interrupt(t, up(t, ctx, binary, dir), dir)
	var repay struct{ Address client.Address }
	n.run(&repay, "repay", "usdt.eth", "--account", loan.Account)
	n.run(nil, "testnet", "faucet", "USDT", repay.Address.Address, "450", "--dir", dir) // The surplus covers fees and interest.
	n.until("the return of the collateral", func() bool { return terms().AutoReturn.Collateral.State == client.ReturnComplete })
	n.assertPaid(terms().AutoReturn.Collateral.Outflow, owner, 10, taprootWitness)
	n.reconcile()
}

// litecoinByVote lists Litecoin on a running cluster, pays from both kinds of deposit addresses, and rotates the keys.
func litecoinByVote(t *testing.T, _ func()) {
	program := needLitecoind(t)
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Minute)
	defer cancel()
	dir := filepath.Join(t.TempDir(), "net")
	ltc := orFail(testnet.StartLitecoin(ctx, testnet.LitecoinConfig{
		Dir: t.TempDir(), Program: program, Port: freePort(t), Every: time.Second, Log: slog.New(slog.DiscardHandler),
	}))(t)
	defer func() { _ = ltc.Stop(context.WithoutCancel(ctx)) }()
	defer interrupt(t, up(t, ctx, binary, dir, "--chains", "btc,eth"), dir)
	n := &litecoinNet{rollupNet: newRollupNet(t, ctx, dir), rpc: ltc.RPC()}
	n.fund = func(to string, coins uint64) { orFail(ltc.Fund(ctx, to, coins*1e8))(t) }
	n.openBob() // This account is older than the listing.

	for i := range 4 {
		home := filepath.Join(dir, host.NodeName(i))
		settings := orFail(config.Load(home))(t)
		settings.Chains = append(settings.Chains, ltc.Endpoint())
		if err := settings.Save(); err != nil {
			t.Fatal(err)
		}
		n.run(nil, "node", "reload", "--dir", home)
	}
	n.pass("chain", "litecoin", "--start", fmt.Sprint(orFail(n.rpc.Height(ctx))(t)))
	n.pass("asset", "ltc")
	n.untilDecided()
	t.Log("Litecoin is listed", time.Now())

	var at client.Address
	n.until("an address for LTC", func() bool {
		addresses := orFail(n.Account(ctx, n.bob))(t).Addresses
		i := slices.IndexFunc(addresses, func(a client.Address) bool { return a.Chain == ledger.Litecoin && a.Purpose == "supply" })
		if i >= 0 {
			at = addresses[i]
		}
		return i >= 0
	})
	n.fund(at.Address, 10)
	n.fund(at.Taproot, 10)
	n.until("both deposits", func() bool {
		return slices.ContainsFunc(orFail(n.Account(ctx, n.bob))(t).Health.Positions, func(p client.Position) bool {
			return p.Pool == ledger.Litecoin && p.Supplied == "2000000000"
		})
	})
	payout := n.withdrawLTC(12, taprootWitness, ecdsaWitness) // Neither coin suffices.
	n.reconcile()
	t.Log("LTC is paid out", time.Now())

	n.pass("rekey")
	n.until("the end of the rotation", func() bool { r := n.status().Rotation; return r != nil && r.Completed != nil })
	unspent := 0
	for vout := range payout.TxOut {
		var out *struct{}
		if err := n.rpc.Call(ctx, &out, "gettxout", payout.TxHash().String(), vout); err != nil {
			t.Fatal(err)
		} else if out != nil {
			unspent++
		}
	}
	if len(payout.TxOut) < 2 || unspent != 1 {
		t.Errorf("%d of the payout's %d outputs are unspent, but the rotation must move all but the payee's", unspent, len(payout.TxOut))
	}
	t.Log("the keys are rotated", time.Now())
	n.withdrawLTC(4)
	n.reconcile()
}

func (n *litecoinNet) openBob() {
	var account struct{ ID string }
	n.run(nil, "wallet", "new")
	n.run(&account, "account", "open")
	n.bob = account.ID
}

// newAddress returns a Litecoin address that nothing has been sent to.
func (n *litecoinNet) newAddress() string {
	script := append([]byte{0, 20}, btcutil.Hash160([]byte(rand.Text()))...)
	return orFail(address.AddressOf(address.LitecoinRegtest, script))(n.t)
}

func (n *litecoinNet) withdrawLTC(coins int64, witnesses ...int) *wire.MsgTx {
	n.t.Helper()
	var request struct{ Outflow uint64 }
	to := n.newAddress()
	n.run(&request, "withdraw", fmt.Sprint(coins), "ltc", "--to", to, "--yes")
	return n.assertPaid(request.Outflow, to, coins, witnesses...)
}

// assertPaid checks on litecoind that a payout delivered whole coins, less a fee below 0.001 LTC, and that its inputs
// include each kind of witness. It returns the payout's transaction.
func (n *litecoinNet) assertPaid(id uint64, to string, coins int64, witnesses ...int) *wire.MsgTx {
	t := n.t
	t.Helper()
	o := n.untilEnded(id)
	script := orFail(address.ScriptOf(address.LitecoinRegtest, to))(t)
	got := orFail(n.rpc.Receipts(n.ctx))(t)[string(script)]
	if fee := coins*1e8 - got; !o.Paid || strconv.FormatInt(got, 10) != o.Net || fee < 0 || fee >= 1e5 {
		t.Fatalf("%d units arrived for the payout %+v", got, o.Outflow)
	}
	tx := orFail(n.rpc.Transaction(n.ctx, o.TxID))(t)
	for _, items := range witnesses {
		if !slices.ContainsFunc(tx.TxIn, func(in *wire.TxIn) bool { return len(in.Witness) == items }) {
			t.Errorf("no input of %s has a witness of %d items", o.TxID, items)
		}
	}
	return tx
}

// reconcile waits for a new, successful reconciliation of LTC.
func (n *litecoinNet) reconcile() {
	n.t.Helper()
	since := time.Now()
	n.until("a reconciliation of LTC", func() bool {
		_, _ = client.NewControl(filepath.Join(n.dir, "node-1")).Weigh(n.ctx, ledger.Litecoin) // It only shortens the wait.
		time.Sleep(time.Second)
		return slices.ContainsFunc(n.status().Custody, func(c client.Custody) bool {
			return c.Asset == ledger.Litecoin && c.Good != nil && c.Good.After(since) && c.Amount == c.Books
		})
	})
	n.assertNothingHalted()
}

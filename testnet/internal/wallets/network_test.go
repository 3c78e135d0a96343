package wallets

import (
	"context"
	"errors"
	"flag"
	"log/slog"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node"
	"github.com/coffer-network/coffer/testnet"
	"github.com/coffer-network/coffer/testnet/host"
	"github.com/coffer-network/coffer/tss/keystore"
	"github.com/coffer-network/coffer/tss/tsstest"
)

var enabled = flag.Bool("wallets", false, "run the real wallets in PATH and NODE_PATH")

// hangLimit only guards against a hang. It applies to each command and each wait.
const hangLimit = 10 * time.Minute

// TestWallets runs all journeys concurrently on one network. With -failfast, the first failure interrupts the others.
func TestWallets(t *testing.T) {
	if !*enabled {
		t.Skip(".ci/full wallets installs the wallets and runs this test")
	}
	ctx, cancel := context.WithCancelCause(t.Context())
	t.Cleanup(func() { cancel(nil) })
	lender := newUser(ctx, t, nil)
	for _, program := range []string{"electrum", "bitcoind", "bitcoin-cli", "cast", "icp"} {
		_, err := exec.LookPath(program)
		lender.check(err)
	}
	lender.uniSat("create", "P2TR") // This fails if the library or the SDK's build is missing.
	lender.net = startNetwork(t)
	lender.supplyPools()

	for name, journey := range map[string]func(*user){
		"account/electrum":      func(u *user) { u.accountLoan(u.electrum(), btc, u.cast()) },
		"account/bitcoin-cli":   func(u *user) { u.accountLoan(u.bitcoinCore(), btc, u.cast()) },
		"account/cast":          func(u *user) { w := u.cast(); u.accountLoan(w, eth, w) },
		"account/icp-cli":       (*user).icpRoundTrip,
		"custodian/bitcoin-cli": (*user).bitcoinCoreCustodian,
		"unsigned/electrum":     func(u *user) { u.unsignedLoan(u.electrum(), btc, u.cast(), usdt) },
		"unsigned/cast":         func(u *user) { u.unsignedLoan(u.cast(), eth, u.bitcoinCore(), btc) },
		"escrow/bitcoin-cli":    (*user).bitcoinCoreEscrow,
		"escrow/unisat-taproot": func(u *user) { u.uniSatEscrow("P2TR") },
		"escrow/unisat-segwit":  func(u *user) { u.uniSatEscrow("P2WPKH") },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			defer func() {
				if t.Failed() && flag.Lookup("test.failfast").Value.String() == "true" {
					cancel(errors.New("interrupted because " + name + " failed"))
				}
			}()
			u := newUser(ctx, t, lender.net)
			journey(u)
			u.assertNoWalletFile()
		})
	}
}

// startNetwork builds coffer, and starts a testnet with escrow loans. Its nodes get public primes, which saves minutes.
func startNetwork(t *testing.T) *testnet.Network {
	binary := filepath.Join(t.TempDir(), "coffer")
	if out, err := exec.CommandContext(t.Context(), "go", "build", "-o", binary, "../../../cmd/coffer").CombinedOutput(); err != nil {
		t.Fatalf("build coffer: %v\n%s", err, out)
	}
	const primesPerNode = 8
	used := 0
	n, err := testnet.Start(t.Context(), testnet.Options{
		Dir: t.TempDir(), N: 4, M: 3, F: 1, Chains: []string{ledger.Bitcoin, ledger.Ethereum, ledger.ICP}, Escrow: true,
		Self: binary, Progress: host.NewProgress(os.Stderr), Log: slog.New(slog.DiscardHandler),
		Init: func(dir string, passphrase []byte) (ledger.MemberID, error) {
			id, err := node.InitDrawn(dir, passphrase)
			if err != nil {
				return id, err
			}
			store, err := keystore.Open(filepath.Join(dir, "keystore"), passphrase, keystore.Options{Node: id})
			if err != nil {
				return id, err
			}
			err = tsstest.StorePreParams(store, used, primesPerNode)
			used += primesPerNode
			return id, errors.Join(err, store.Close())
		},
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(n.Stop)
	return n
}

// supplyPools supplies the assets that the journeys borrow. The lender is the only user with a wallet file.
func (u *user) supplyPools() {
	const file = "--file=lender.json"
	u.coffer("wallet", "new", file)
	u.coffer("account", "open", file)
	for _, txid := range []string{
		u.faucet(usdt, u.coffer("deposit-address", usdt.id, file), "100000"),
		u.faucet(btc, u.coffer("deposit-address", btc.id, file), "1"),
	} {
		u.coffer("position", "--deposit", txid, patiently, file)
	}
}

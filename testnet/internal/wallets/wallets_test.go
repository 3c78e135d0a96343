package wallets

import (
	"context"
	"crypto/rand"
	"fmt"
	"path/filepath"
	"regexp"

	"github.com/coffer-network/coffer/testnet/host"
	"github.com/coffer-network/coffer/testnet/internal/chainrpc"
)

// wallet is a funded wallet of another program. A user has at most one of each program.
type wallet struct {
	address     string
	signCommand string
	send        func(a asset, to, coins string) (txid string)
}

// signedBy runs a command of coffer whose request the wallet signs.
func (u *user) signedBy(w wallet, args ...string) string {
	u.Helper()
	return u.coffer(append(args, "--signer", w.address, "--sign-command", w.signCommand, patiently)...)
}

// documentedCommand returns the signing command that the manual's table gives for a program.
func (u *user) documentedCommand(program string) string {
	match := regexp.MustCompile("`--sign-command '(" + program + " .*)'`").FindStringSubmatch(u.read("../../../docs/use/wallets.md"))
	if match == nil {
		u.Fatalf("docs/use/wallets.md has no signing command for %s", program)
	}
	return match[1]
}

func (u *user) broadcast(transaction string) (txid string) {
	u.check(u.net.Bitcoin.RPC().Call(u.ctx, &txid, "sendrawtransaction", transaction))
	return txid
}

// electrum is always offline, because it would otherwise look for servers.
func (u *user) electrum() wallet {
	run := func(args ...string) string { return u.run("electrum", append(args, "--regtest", "--offline")...) }
	run("create", "--password", "")
	own := run("getunusedaddress")
	var funding string
	u.check(u.net.Bitcoin.RPC().Call(u.ctx, &funding, "getrawtransaction", u.fund(btc, own, "1")))
	run("addtransaction", funding)
	return wallet{own, u.documentedCommand("electrum --offline") + " --regtest", func(_ asset, to, coins string) string {
		return u.broadcast(run("payto", to, coins, "--feerate", "2", "--addtransaction", "--password", ""))
	}}
}

func (u *user) cast() wallet {
	password := rand.Text()
	u.env = append(u.env, "CAST_PASSWORD="+password, "ETH_PASSWORD="+u.write("password", password), "ETH_KEYSTORE="+filepath.Join(u.home, "keystore"))
	u.run("cast", "wallet", "new", u.home, "keystore")
	own := u.run("cast", "wallet", "address")
	u.fund(eth, own, "5")
	u.fund(usdt, own, "100") // This covers interest and fees, so a repayment needs the loan's own coins.
	return wallet{own, u.documentedCommand("cast"), func(a asset, to, coins string) string {
		// After empty blocks, cast would offer a tip of 1 wei, which the testnet never mines.
		args := []string{"send", "--json", "--rpc-url", u.net.Ethereum.URL(), "--gas-price", "2gwei", "--priority-gas-price", "1gwei"}
		units := u.units(a, coins).RatString()
		if a == eth {
			args = append(args, to, "--value", units)
		} else {
			args = append(args, u.net.Ethereum.Token().Hex(), "transfer(address,uint256)", to, units)
		}
		return decode[struct{ TransactionHash string }](u, u.run("cast", args...)).TransactionHash
	}}
}

func (u *user) bitcoinCore() wallet {
	w, _ := u.emptyBitcoinCore()
	u.fund(btc, w.address, "1")
	return w
}

func (u *user) emptyBitcoinCore() (wallet, chainrpc.Bitcoin) {
	daemon := u.startBitcoind()
	u.run("bitcoin-cli", "createwallet", "own")
	own := u.run("bitcoin-cli", "getnewaddress", "", "legacy")
	return wallet{own, u.documentedCommand("bitcoin-cli"), func(_ asset, to, coins string) string {
		u.copyBlocks(daemon)
		return u.relay(u.run("bitcoin-cli", "sendtoaddress", to, coins))
	}}, daemon
}

// relay broadcasts a transaction of the user's Bitcoin Core, which has no peers.
func (u *user) relay(txid string) string {
	return u.broadcast(decode[struct{ Hex string }](u, u.run("bitcoin-cli", "gettransaction", txid)).Hex)
}

// startBitcoind starts a node without peers, in the directory in which the user's bitcoin-cli looks for it.
func (u *user) startBitcoind() chainrpc.Bitcoin {
	port, err := host.PickPort(host.PortWish{Purpose: "bitcoind"})
	u.check(err)
	rpc := chainrpc.Bitcoin{URL: "http://" + host.Loopback(port), User: "user", Password: rand.Text()}
	u.write(".bitcoin/bitcoin.conf", fmt.Sprintf(`regtest=1
[regtest]
networkactive=0
listen=0
dnsseed=0
fallbackfee=0.00002
rpcbind=127.0.0.1
rpcallowip=127.0.0.1
rpcport=%d
rpcuser=%s
rpcpassword=%s
`, port, rpc.User, rpc.Password))
	daemon, err := host.StartProc(u.ctx, host.ProcConfig{
		Name: "bitcoind", Path: "bitcoind", Args: []string{"-regtest"}, Dir: u.home, ReadyTimeout: hangLimit,
		Ready: func(ctx context.Context) error { _, err := rpc.Height(ctx); return err },
	})
	u.check(err)
	u.Cleanup(daemon.Kill)
	return rpc
}

// copyBlocks brings a node to the testnet's height.
func (u *user) copyBlocks(to chainrpc.Bitcoin) {
	from := u.net.Bitcoin.RPC()
	tip, err := from.Height(u.ctx)
	u.check(err)
	known, err := to.Height(u.ctx)
	u.check(err)
	for height := known + 1; height <= tip; height++ {
		var hash, block, rejection string
		u.check(from.Call(u.ctx, &hash, "getblockhash", height))
		u.check(from.Call(u.ctx, &block, "getblock", hash, 0))
		u.check(to.Call(u.ctx, &rejection, "submitblock", block))
		if rejection != "" {
			u.Fatalf("bitcoind rejects block %d: %s", height, rejection)
		}
	}
}

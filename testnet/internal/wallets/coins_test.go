package wallets

import (
	"math/big"
	"strings"

	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/node/api/client"
	"github.com/coffer-network/coffer/testnet"
)

// asset has the amounts, in whole coins, that a journey uses if the asset is its collateral or its loan.
type asset struct {
	id, symbol       string
	decimals         int
	collateral, loan string
	canister         string // its ledger, if it is on the Internet Computer
}

var (
	btc  = asset{id: "btc", symbol: "BTC", decimals: 8, collateral: "0.2", loan: "0.04"}
	eth  = asset{id: "eth", symbol: "ETH", decimals: 18, collateral: "3"}
	usdt = asset{id: "usdt.eth", symbol: "USDT", decimals: 6, loan: "2000"}
)

func (u *user) number(text string) *big.Rat {
	u.Helper()
	n, ok := new(big.Rat).SetString(text)
	if !ok {
		u.Fatalf("%q is not a number", text)
	}
	return n
}

// units converts whole coins to base units.
func (u *user) units(a asset, coins string) *big.Rat {
	return new(big.Rat).Mul(u.number(coins), u.number("1"+strings.Repeat("0", a.decimals)))
}

// coins converts base units to whole coins.
func (u *user) coins(a asset, units string) string {
	return new(big.Rat).Quo(u.number(units), u.units(a, "1")).FloatString(a.decimals)
}

func (u *user) faucet(a asset, to, coins string) (txid string) {
	control, err := testnet.DialControl(u.net.Dir)
	u.check(err)
	txid, err = control.Faucet(u.ctx, testnet.FaucetRequest{Asset: a.symbol, Address: to, Amount: coins})
	u.check(err)
	return txid
}

// fund sends coins to a new address, and waits until they are in a block.
func (u *user) fund(a asset, to, coins string) (txid string) {
	txid = u.faucet(a, to, coins)
	u.await("the faucet's "+a.id, func() bool { return u.onChain(a, to).Sign() > 0 })
	return txid
}

// onChain asks the chain node for the balance of an Ethereum address, or the total that a Bitcoin address has received.
// On the Internet Computer, the address must be that of the user's icp-cli, which reports its own balance.
func (u *user) onChain(a asset, of string) *big.Rat {
	switch a {
	case icp, ckUSDC:
		return u.units(a, u.icpToken(a, "balance"))
	case eth:
		return u.number(u.run("cast", "balance", of, "--rpc-url", u.net.Ethereum.URL()))
	case usdt:
		return u.number(u.run("cast", "call", u.net.Ethereum.Token().Hex(), "balanceOf(address)", of, "--rpc-url", u.net.Ethereum.URL()))
	}
	script, err := address.ScriptOf(address.Regtest, of)
	u.check(err)
	receipts, err := u.net.Bitcoin.RPC().Receipts(u.ctx)
	u.check(err)
	return big.NewRat(receipts[string(script)], 1)
}

// expectCoins checks on the chain that an address gains an amount while pay runs, to within 1% for fees and interest.
// It returns the gain in base units.
func (u *user) expectCoins(a asset, to, coins string, pay func()) string {
	u.Helper()
	before, gain := u.onChain(a, to), new(big.Rat)
	pay()
	u.await(a.id+" at "+to, func() bool { return gain.Sub(u.onChain(a, to), before).Sign() != 0 })
	if ratio, _ := new(big.Rat).Quo(gain, u.units(a, coins)).Float64(); ratio < 0.99 || ratio > 1.01 {
		u.Fatalf("%s received %s %s, want about %s", to, u.coins(a, gain.RatString()), a.id, coins)
	}
	u.Logf("received %s %s", u.coins(a, gain.RatString()), a.id)
	return gain.RatString()
}

// expectPayout is like expectCoins, but the gain must also equal the net amount of the payout whose number request returns.
func (u *user) expectPayout(a asset, to, coins string, request func() uint64) {
	u.Helper()
	var payout *client.OutflowDetail
	gain := u.expectCoins(a, to, coins, func() {
		id := request()
		u.await("the payout of "+a.id, func() bool {
			var err error
			payout, err = u.net.Nodes[0].Client.Outflow(u.ctx, id)
			return err == nil && payout.Paid
		})
	})
	if gain != payout.Net {
		u.Fatalf("%s received %s base units of %s, but the ledger paid %s", to, gain, a.id, payout.Net)
	}
}

package wallets

import (
	"encoding/hex"
	"slices"
	"strings"

	"github.com/coffer-network/coffer/node/api/client"
	"github.com/coffer-network/coffer/testnet/icpnode"
)

var (
	icp    = asset{id: "icp", symbol: "ICP", decimals: 8, canister: icpnode.ICP}
	ckUSDC = asset{id: "usdc.icp", symbol: "USDC", decimals: 6, canister: icpnode.USDC}
)

// icpRoundTrip has icp-cli deposit ICP to both forms of the address, deposit a token, and receive both back. It cannot
// sign a request, so cast controls the account.
func (u *user) icpRoundTrip() {
	u.env = append(u.env, "DO_NOT_TRACK=1") // This also covers the first command.
	u.run("icp", "settings", "telemetry", "false")
	u.run("icp", "settings", "update-check", "disabled")
	u.run("icp", "identity", "new", "own", "--storage", "plaintext", "--output-seed", "seed")
	u.run("icp", "identity", "default", "own")
	principal, identifier := u.run("icp", "identity", "principal"), u.run("icp", "identity", "account-id")
	u.fund(icp, identifier, "100")
	u.fund(ckUSDC, principal, "100")

	owner := u.cast()
	account := decode[client.Account](u, u.signedBy(owner, "account", "open", "--json")).ID
	depositAddress := func(a asset) client.Address {
		return decode[client.Address](u, u.coffer("deposit-address", a.id, "--signer", owner.address, "--json"))
	}
	for _, d := range []struct {
		asset            asset
		to, coins, total string
	}{
		{icp, depositAddress(icp).Address, "10", "10"},
		{icp, depositAddress(icp).ICRC1, "20", "30"},
		{ckUSDC, depositAddress(ckUSDC).Address, "50", "50"},
	} {
		u.icpToken(d.asset, "transfer", d.coins, d.to)
		least := u.units(d.asset, d.total)
		least.Mul(least, u.number("0.99")) // The transfer to the vault has a fee.
		u.awaitAccount(account, "the deposit to "+d.to, func(a *client.Account) bool {
			return slices.ContainsFunc(a.Health.Positions, func(p client.Position) bool {
				return p.Pool == d.asset.id && u.number(p.MaxWithdraw).Cmp(least) >= 0
			})
		})
	}

	withdraw := func(a asset, to, coins string) {
		u.expectPayout(a, to, coins, func() uint64 {
			return decode[client.Outflow](u, u.signedBy(owner, "withdraw", "max", a.id, "--to", to, "--until-paid", "--json")).ID
		})
	}
	withdraw(icp, identifier, "30")
	withdraw(ckUSDC, principal, "50")
}

// icpToken runs a command of icp-cli on an asset's ledger, and returns the first word of its output.
func (u *user) icpToken(a asset, args ...string) string {
	u.Helper()
	network := []string{"--quiet", "--network", u.net.ICP.URL, "--root-key", hex.EncodeToString(u.net.ICP.RootKey())}
	first, _, _ := strings.Cut(u.run("icp", slices.Concat([]string{"token", a.canister}, args, network)...), " ")
	return first
}

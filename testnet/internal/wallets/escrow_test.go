package wallets

import (
	"path/filepath"
	"strconv"
	"strings"

	"github.com/coffer-network/coffer/node/api/client"
)

// openedEscrow is an escrow loan that waits for its collateral.
type openedEscrow struct{ Account, Address string }

func (u *user) uniSat(args ...string) string {
	u.Helper()
	script, err := filepath.Abs("unisat.mjs")
	u.check(err)
	return u.run("node", append([]string{script}, args...)...)
}

// uniSatEscrow has UniSat's library sign an escrow loan's request, test transaction and release, through the SDK.
func (u *user) uniSatEscrow(addressType string) {
	own, payee, api := u.uniSat("create", addressType), u.cast(), u.net.Nodes[0].API
	height, guardians := u.escrowFacts()
	loan := decode[openedEscrow](u, u.uniSat("open", api, btc.collateral, usdt.loan, payee.address, height, guardians))
	u.fundAndRepay(loan, wallet{address: own, send: u.faucet}, payee)
	u.expectCoins(btc, own, btc.collateral, func() { u.uniSat("release", api, loan.Account) })
}

// bitcoinCoreEscrow has bitcoin-cli sign the same three things, on the command line.
func (u *user) bitcoinCoreEscrow() {
	owner, payee := u.bitcoinCore(), u.cast()
	sign := func(psbt string) string {
		return u.write(psbt+".signed", u.run("bitcoin-cli", "walletprocesspsbt", strings.TrimSpace(u.read(filepath.Join(u.home, psbt)))))
	}
	key := decode[struct{ PubKey string }](u, u.run("bitcoin-cli", "getaddressinfo", u.run("bitcoin-cli", "getnewaddress", "", "bech32"))).PubKey
	height, guardians := u.escrowFacts()
	loan := decode[openedEscrow](u, u.signedBy(owner, "escrow", "open", usdt.loan, usdt.id, "--collateral", btc.collateral, "--to", payee.address,
		"--refund-to", owner.address, "--key", key, "--psbt", "test.psbt", "--height", height, "--guardian", guardians, "--json"))
	loan.Address = decode[openedEscrow](u, u.signedBy(owner, "escrow", "open", "--account", loan.Account, "--signed", sign("test.psbt"), "--kit", "kit.txt", "--json")).Address
	u.fundAndRepay(loan, owner, payee)
	u.expectCoins(btc, owner.address, btc.collateral, func() {
		u.coffer("escrow", "release", "--kit", "kit.txt", "--psbt", "release.psbt")
		u.coffer("escrow", "release", "--kit", "kit.txt", "--signed", sign("release.psbt"))
	})
}

// escrowFacts returns what a borrower must not take from a node: Bitcoin's height and the guardians' keys.
func (u *user) escrowFacts() (height, guardians string) {
	tip, err := u.net.Bitcoin.RPC().Height(u.ctx)
	u.check(err)
	var keys []string
	for _, g := range u.net.EscrowGuardians {
		keys = append(keys, g.Key)
	}
	return strconv.FormatInt(tip, 10), strings.Join(keys, ",")
}

// fundAndRepay takes an escrow loan from its opening to the cluster's permit for the release.
func (u *user) fundAndRepay(loan openedEscrow, owner, payee wallet) {
	u.expectPayout(usdt, payee.address, usdt.loan, func() uint64 {
		owner.send(btc, loan.Address, btc.collateral)
		return u.awaitAccount(loan.Account, "the grant", func(a *client.Account) bool { return a.Escrow.Outflow != 0 }).Escrow.Outflow
	})
	u.repay(payee, usdt, "--account", loan.Account, "--signer", owner.address)
	u.awaitAccount(loan.Account, "the permit", func(a *client.Account) bool { return a.Escrow.Releasable != "0" })
}

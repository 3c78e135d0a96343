package wallets

import (
	"fmt"
	"path/filepath"
	"regexp"

	"github.com/coffer-network/coffer/internal/custodian"
	"github.com/coffer-network/coffer/node/api/client"
	"github.com/coffer-network/coffer/testnet/host"
)

// bitcoinCoreCustodian has coffer custodian run take a coin into an empty wallet, which later returns it.
func (u *user) bitcoinCoreCustodian() {
	owner, daemon := u.emptyBitcoinCore()
	signer := "--signer=" + owner.address
	u.setCustodianShare("3000")
	account := decode[client.Account](u, u.signedBy(owner, "account", "open", "--json")).ID
	for a, coins := range map[asset]string{usdt: "12000", btc: "0.001"} {
		u.coffer("position", "--deposit", u.faucet(a, u.coffer("deposit-address", a.id, signer), coins), signer, patiently)
	}

	pay := regexp.MustCompile(`--pay-command '(bitcoin-cli .*)'`).FindStringSubmatch(u.read("../../../docs/use/custodians.md"))
	if pay == nil {
		u.Fatal("docs/use/custodians.md has no pay command for bitcoin-cli")
	}
	round := func() string {
		return decode[custodian.Event](u, u.signedBy(owner, "custodian", "run", "--once", "--json", "--max", "0.1", "--pay-command", pay[1])).Kind
	}
	u.await("the daemon's request", func() bool { return round() == custodian.Taken })
	coin := u.awaitPlacement(account, client.PlacementKept).Placement
	u.copyBlocks(daemon)
	type output struct {
		TxID, Category string
		Vout           int
	}
	held := decode[[]output](u, u.run("bitcoin-cli", "listunspent"))
	if len(held) != 1 || fmt.Sprintf("%s:%d", held[0].TxID, held[0].Vout) != coin.Outpoint || round() != custodian.Holding {
		u.Fatalf("the wallet holds %+v, but the ledger has %+v", held, coin)
	}

	u.setCustodianShare("0") // This recalls every coin.
	u.awaitPlacement(account, client.PlacementDue)
	if first, second := round(), round(); first != custodian.Returning || second != custodian.Returning {
		u.Fatalf("after the recall, the daemon reports %q and %q", first, second)
	}
	history := decode[[]output](u, u.run("bitcoin-cli", "listtransactions"))
	if len(history) != 2 || history[1].Category != "send" {
		u.Fatalf("want one receipt and one payment, but the wallet has %+v", history)
	}
	u.relay(history[1].TxID)
	if a := u.awaitPlacement(account, ""); a.HasDebt() {
		u.Fatalf("the coin is returned, but debt remains: %+v", a.Health.Positions)
	}
}

// awaitPlacement waits until a placement is in a phase, or has ended if that is empty.
func (u *user) awaitPlacement(account, phase string) *client.Account {
	return u.awaitAccount(account, "the placement's phase "+phase, func(a *client.Account) bool {
		return a.Placement == nil && phase == "" || a.Placement != nil && a.Placement.Phase == phase
	})
}

// setCustodianShare has three members vote for a share.
func (u *user) setCustodianShare(bps string) {
	control := func(i int) *client.Control { return client.NewControl(filepath.Join(u.net.Dir, host.NodeName(i))) }
	said, err := control(0).Propose(u.ctx, client.Proposal{Kind: "set", Text: "test", Changes: []client.Setting{{Name: "custodian_share_bps", Value: bps}}})
	u.check(err)
	for i := 1; i < 3; i++ {
		u.await("a member's vote", func() bool {
			_, err := control(i).Vote(u.ctx, said.Hash, true)
			return err == nil
		})
	}
}

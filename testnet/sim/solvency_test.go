package sim

import (
	"slices"
	"strings"
	"testing"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
)

// Plants a theft: a coin of a vault is spent by a transaction that nobody planned,
// or the token's issuer takes a unit from the hot address, which no transaction of
// ours shows. Within three minutes (a block, finality on Ethereum, the minute of the
// check) the asset is halted, with the numbers; from then on no request for it is
// accepted and no signature of a payment of it is made. Seen failing with `compare`
// that halts nothing ("no halt of usdt.eth after 360 steps"). On Bitcoin a stranger
// sends as much to the minter's vault in the same block: seen failing with a balance of
// all that is there, as it once was ("no halt of btc after 360 steps").
func TestTheftHaltsTheAsset(t *testing.T) {
	scenes(t, assets, func(sc *scene) {
		asset := sc.asset()
		sc.until("payment", 2000, func() bool { return sc.state() == ledger.Paid && sc.caughtUp() })
		sc.turns(200) // what came in within the last blocks could explain a shortage for some minutes
		sc.cfg.robbed = true
		if u := sc.utxo(asset); u != nil {
			coins := []string{}
			for name, k := range sc.reference.Coins.All() {
				if k.Chain() == asset && k.State == ledger.CoinAvailable && k.Height > 0 {
					coins = append(coins, name)
				}
			}
			slices.Sort(coins)
			stolen, _ := sc.reference.Coins.Get(coins[0])
			vault, _ := sc.reference.Vault(asset, address.RoleMinter)
			u.Foreign(coins[0])
			u.Deposit(vault.Address, asset, fixed.New(stolen.Sats))
			u.Mine(1)
			// Blocks here take seconds, and a final spend that nobody planned halts all by
			// itself: an operator asks for the balance as soon as the block is attested.
			robbed, asked := u.Height(), false
			sc.cfg.mistakes.claim = func(m *member) []any {
				if tip, _ := sc.reference.Tips.Get(asset); asked || tip.Height < robbed {
					return nil
				}
				asked = true
				return []any{ledger.BalanceFact{Asset: asset}}
			}
		} else {
			hot, _ := sc.reference.Vault(ledger.Ethereum, address.RoleHot)
			sc.eth.Rob(hot.Address, asset, fixed.New(1))
		}
		sc.until("halt of "+asset, 360, func() bool { return sc.reference.HaltOf(asset) != "" })
		if why := sc.reference.HaltOf(asset); !strings.Contains(why, "insolvent") || !strings.Contains(why, ledger.CauseShort) {
			sc.t.Errorf("halted by %q", why)
		}
		sc.until("all know", 100, sc.caughtUp)
		sc.cfg.at = func(p point, m *member, batch uint64) {
			if b, _ := sc.reference.Batches.Get(batch); p == pointSigned && sc.reference.Halts(b) != "" {
				sc.t.Errorf("member %d signs batch %d of a halted asset", m.i, batch)
			}
		}
		c := sc.clients[slices.Index(assets, asset)]
		refused := sc.rep.Codes[ledger.Halted]
		for range 20 {
			acc, _ := sc.reference.Accounts.Get(c.account)
			c.payout(sc.sim, sc.reference, acc, address.ActionWithdraw, asset, 20_000_000, false)
			sc.turns(30)
		}
		if sc.rep.Codes[ledger.Halted] == refused {
			sc.t.Errorf("no request was refused: %v", sc.rep.Codes)
		}
		if asset != assets[0] && sc.reference.HaltOf(assets[0]) != "" {
			sc.t.Errorf("the other chain is halted: %s", sc.reference.HaltOf(assets[0]))
		}
	})
}

// Plants chains that tell nobody what custody holds: no payment is signed, however
// long, and nothing is given up or paid back for it. When they answer again the
// payment is made at once, as members have the balance asked for (spec: committee
// S5). Seen failing with members that sign without a good balance ("signed 1 times").
func TestNothingIsSignedWithoutABalance(t *testing.T) {
	scenes(t, assets, func(sc *scene) {
		sc.cfg.untold = true
		for _, m := range sc.members {
			clear(m.weighed)
		}
		sc.until("that the last balance is too old", 2*ledger.SolvencySeconds+200, func() bool {
			row, _ := sc.reference.Solvency.Get(sc.asset())
			return sc.reference.Millis > row.Good+ledger.SolvencySeconds*1000
		})
		if sc.state() == ledger.Paid { // before the balance was too old: another one waits
			c := sc.clients[slices.Index(assets, sc.asset())]
			acc, _ := sc.reference.Accounts.Get(c.account)
			sc.outflow, sc.batch = sc.reference.NextOutflow, 0
			c.payout(sc.sim, sc.reference, acc, address.ActionWithdraw, sc.asset(), 30_000_000, false)
			sc.to = c.last[sc.asset()]
		}
		sc.at(func(point, *member) {})
		sc.until("plan", 400, func() bool { return sc.batch != 0 })
		sc.turns(900)
		if n := sc.allSignatures(); n != 0 || sc.state() != ledger.Planned {
			sc.t.Fatalf("signed %d times, %s", n, sc.state())
		}
		sc.cfg.untold = false
		sc.until("signature", 120, func() bool { return sc.allSignatures() > 0 })
		sc.until("payment", 2000, func() bool { return sc.state() == ledger.Paid })
		if n := sc.onChain(); n != 1 {
			sc.t.Errorf("paid %d times", n)
		}
	})
}

// allSignatures are those of every transaction of the payout: bumps are planned while
// nobody signs.
func (sc *scene) allSignatures() (n int) {
	for k, made := range sc.world.variants {
		if k.batch == sc.batch {
			n += made
		}
	}
	return n
}

func (sc *scene) asset() string { _, a, _ := strings.Cut(sc.t.Name(), "/"); return a }

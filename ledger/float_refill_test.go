package ledger

import (
	"flag"
	"math/rand/v2"
	"testing"

	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
)

var floatTransfers = flag.Int("floats.transfers", 2_400, "deposits and payouts in TestFloatsNeedNoOperator; .ci/run makes 10,000")

// floatsOf is what a chain's floats hold together, in coins.
func (m *market) floatsOf(chain string) (sum float64) {
	for _, role := range address.ChainOf(chain).Vaults {
		sum += m.coins(chain, m.vault(chain, role).Float) - m.coins(chain, m.vault(chain, role).Due)
	}
	return sum
}

// Half of the transfers are deposits and half payouts, a quarter on Ethereum and the rest on Solana.
// Prices and gas move, and the only buyer brings coins as they run out. Nobody votes.
func TestFloatsNeedNoOperator(t *testing.T) {
	t.Parallel()
	transfers := *floatTransfers
	m := newMarket(t, func(g *Genesis) {
		for i := range g.Pools { // The caps would stretch this volume over months.
			g.Pools[i].SupplyCap, g.Pools[i].CapHourBps, g.Pools[i].CapDayBps = fixed.Int{}, 0, 0
		}
	})
	m.gwei, m.weighsEther = 30, true
	buyer := m.funded("eth", 100)
	m.send(buyer, "sol", 100)
	full := map[string]float64{Ethereum: m.floatsOf(Ethereum), Solana: m.floatsOf(Solana)}
	rng := rand.New(rand.NewPCG(1, 2))
	type deposit struct {
		user  marketUser
		asset string
	}
	var open []deposit
	sent := 0
	for paid := 0; paid < transfers/2 || m.s.Queue.len()+len(m.payments()) > 0; m.step() {
		if m.round > 2*marketDay {
			t.Fatalf("after two days, %d deposits are sent and %d withdrawn; the floats hold %g ETH and %g SOL", sent, paid, m.floatsOf(Ethereum), m.floatsOf(Solana))
		}
		m.gwei = min(max(m.gwei*(0.92+0.18*rng.Float64()), 20), 50)
		m.price["eth"] *= 0.999 + 0.002*rng.Float64()
		m.price["sol"] *= 0.999 + 0.002*rng.Float64()
		for i := 0; i < 8 && sent < transfers/2 && len(open) < 400; i, sent = i+1, sent+1 {
			asset := map[bool]string{true: usdtPool, false: "usdc.sol"}[sent%4 == 0]
			open = append(open, deposit{m.user(asset, 1_000), asset})
		}
		waiting := open[:0]
		for _, d := range open {
			if lendingOf(m.s).SupplyShares(d.user.id, d.asset).IsZero() {
				waiting = append(waiting, d)
				continue
			}
			m.take(d.user, address.ActionWithdraw, d.asset, 800)
			paid++
		}
		open = waiting
		for _, o := range m.s.FloatOffers() {
			if o.Code == OK && m.round%marketMinute == 0 {
				m.ok(m.refill(buyer, o.Pool))
			}
		}
	}
	for id, o := range m.s.Outflows.All() {
		if o.Account != "" && o.State != Paid {
			t.Fatalf("payout %d is %s", id, o.State)
		}
	}
	for chain, token := range map[string]string{Ethereum: usdtPool, Solana: "usdc.sol"} {
		m.refill(buyer, token)
		sold := 100 - m.has(buyer, chain)
		t.Logf("%s: %.2f sold to the floats, which hold %.3f of %g; %+v", chain, sold, m.floatsOf(chain), full[chain], m.s.Treasury(token))
		if now := m.floatsOf(chain); now < 0.9*full[chain] || now > 1.1*full[chain] || sold < full[chain] {
			t.Errorf("the floats of %s hold %g instead of %g, after purchases of %g", chain, now, full[chain], sold)
		}
	}
	if stray := m.s.Solvency.at("eth"); !stray.Unattributed.IsZero() || stray.Good == 0 {
		t.Errorf("reconciliation took a refill for a stranger's coins, or did not run: %+v", stray)
	}
}

// Nobody buys until token deposits have exhausted the float, and the buyer has no coins in the pool yet.
func TestExhaustedFloatIsRefilledByANewBuyer(t *testing.T) {
	t.Parallel()
	for chain, c := range map[string]struct {
		token string
		float fixed.Int
	}{Ethereum: {usdtPool, n("20000000000000000")}, Solana: {"usdc.sol", n("100000000")}} {
		t.Run(chain, func(t *testing.T) {
			m := newMarket(t, func(g *Genesis) {
				for i := range g.Chains {
					if g.Chains[i].Name == chain {
						g.Chains[i].Float = c.float
					}
				}
			})
			m.gwei, m.weighsEther = 3, true
			for range 150 {
				m.user(c.token, 100)
			}
			m.run(2 * marketHour)
			waits := func() bool { return m.s.Waiting.len()+m.s.Queue.len() > 0 }
			if !waits() {
				t.Fatal("setup: the float was enough")
			}
			buyer := m.funded(chain, 1)
			if !m.until(5*marketHour, func() bool { m.refill(buyer, c.token); return !waits() }) {
				t.Errorf("deposits still wait, and the floats hold %g", m.floatsOf(chain))
			}
		})
	}
}

func TestFloatSaleHasItsPriceAndItsChecks(t *testing.T) {
	m := newMarket(t)
	m.gwei = 100
	buyer, poor := m.funded("eth", 1), m.funded(usdtPool, 5_000)
	offers := m.s.FloatOffers()
	if len(offers) != 1 || offers[0].Code != OK || m.s.Treasury(usdtPool).ForFloat != offers[0].Amount {
		t.Fatalf("offers: %+v", offers)
	}
	o := offers[0]
	if ratio := m.coins("eth", o.Cost) * m.price["eth"] / m.coins(usdtPool, o.Amount); ratio < 0.99 || ratio > 0.9901 {
		t.Errorf("the tokens cost %g of their value", ratio)
	}
	refused := func(when string, u marketUser, pool string, want Code, change func(*State)) {
		t.Helper()
		before := m.s
		m.s = before.View()
		change(m.s)
		if code := m.refill(u, pool); code != want {
			t.Errorf("%s: %s, want %s", when, code, want)
		}
		m.s = before
	}
	refused("without coins", poor, usdtPool, InsufficientBalance, func(*State) {})
	refused("of a coin", buyer, "eth", UnknownOffer, func(*State) {})
	refused("during a halt", buyer, usdtPool, Halted, func(s *State) { s.OutflowsHalt = "HALT: test" })
	refused("at an old price", buyer, usdtPool, PriceStale, func(s *State) { s.Millis += 121_000 })
	refused("with coins that are not swept", buyer, usdtPool, NoLiquidity, func(s *State) {
		p := s.Pools.at("eth")
		p.Unswept = p.Cash
		s.Pools.put("eth", p)
	})

	float, books, supplied := m.vault(Ethereum, address.RoleHot).Float, m.s.Books("eth"), lendingOf(m.s).SuppliedIn(buyer.id, "eth")
	m.ok(m.refill(buyer, usdtPool))
	if m.vault(Ethereum, address.RoleHot).Float != must(fixed.Add(float, o.Cost)) || m.s.Books("eth") != books ||
		lendingOf(m.s).SuppliedIn(buyer.id, "eth") != must(fixed.Sub(supplied, o.Cost)) || lendingOf(m.s).SuppliedIn(buyer.id, usdtPool) != o.Amount {
		t.Errorf("after the sale of %+v, the buyer has %+v and the vault %+v", o, m.s.Accounts.at(buyer.id).Positions, m.vault(Ethereum, address.RoleHot))
	}
	refused("a second time", buyer, usdtPool, UnknownOffer, func(*State) {})
}

// The gas vault is empty and the hot vault's float is full, as after a sale of a float offer.
func TestEmptyGasVaultIsRefilledAfterARotation(t *testing.T) {
	base := newEVMWorld(t)
	for name, rotates := range map[string]bool{"without a rotation": false, "with one": true} {
		t.Run(name, func(t *testing.T) {
			w := base.copy(t)
			gas := w.vault(address.RoleGas)
			float := w.s.Senders.at(gas).Float
			w.take(gas, "eth", float)
			w.s.Senders.put(gas, w.s.Senders.at(gas).Spend(float))
			if rotates {
				w.s.OutflowsHalt = "HALT: a test" // as it precedes a rotation after a theft
				w.rekey()
				w.until("everything has moved", func() bool { return w.moved() && w.idle() })
				w.s.OutflowsHalt = ""
			}
			at := w.depositAddress()
			w.receive(at, evmToken, thousandUSDT)
			if w.steps(20); !w.holds(at, evmToken).IsZero() {
				t.Errorf("the deposit is not swept; the hot vault's float is %s wei, and the gas vault's %s",
					w.s.Senders.at(w.vault(address.RoleHot)).Float, w.s.Senders.at(w.vault(address.RoleGas)).Float)
			}
		})
	}
}

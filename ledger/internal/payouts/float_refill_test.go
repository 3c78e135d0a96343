package payouts_test

import (
	"flag"
	"math/rand/v2"
	"testing"

	"github.com/coffer-network/coffer/internal/series"
	. "github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	. "github.com/coffer-network/coffer/ledger/internal/ledgertest"
)

var floatTransfers = flag.Int("floats.transfers", 10_000, "deposits and payouts in TestFloatsNeedNoOperator")

// floatsOf returns the total balance of a chain's floats, in coins.
func floatsOf(m *Market, chain string) (sum float64) {
	for _, role := range address.ChainOf(chain).Vaults {
		sum += m.Coins(chain, m.Vault(chain, role).Float) - m.Coins(chain, m.Vault(chain, role).Due)
	}
	return sum
}

// Half of the transfers are deposits and half payouts, a quarter on Ethereum and the rest on Solana.
// Prices and gas move, and the only buyer brings coins as they run out. Nobody votes.
func TestFloatsNeedNoOperator(t *testing.T) {
	series.LongTest(t, "makes 10,000 transfers")
	t.Parallel()
	transfers := *floatTransfers
	m := NewMarket(t, func(g *Genesis) {
		for i := range g.Pools { // The caps would stretch this volume over months.
			g.Pools[i].SupplyCap, g.Pools[i].CapHourBps, g.Pools[i].CapDayBps = fixed.Int{}, 0, 0
		}
	})
	m.Gwei, m.WeighsEther = 30, true
	buyer := m.Funded("eth", 100)
	m.Send(buyer, "sol", 100)
	full := map[string]float64{Ethereum: floatsOf(m, Ethereum), Solana: floatsOf(m, Solana)}
	rng := rand.New(rand.NewPCG(1, 2))
	type deposit struct {
		user  MarketUser
		asset string
	}
	var open []deposit
	sent := 0
	for paid := 0; paid < transfers/2 || m.State.Queue.Len()+len(m.Payments()) > 0; m.Step() {
		if m.Round > 2*MarketDay {
			t.Fatalf("after two days, %d deposits are sent and %d withdrawn; the floats hold %g ETH and %g SOL", sent, paid, floatsOf(m, Ethereum), floatsOf(m, Solana))
		}
		m.Gwei = min(max(m.Gwei*(0.92+0.18*rng.Float64()), 20), 50)
		m.Price["eth"] *= 0.999 + 0.002*rng.Float64()
		m.Price["sol"] *= 0.999 + 0.002*rng.Float64()
		for i := 0; i < 8 && sent < transfers/2 && len(open) < 400; i, sent = i+1, sent+1 {
			asset := map[bool]string{true: USDTPool, false: "usdc.sol"}[sent%4 == 0]
			open = append(open, deposit{m.User(asset, 1_000), asset})
		}
		waiting := open[:0]
		for _, d := range open {
			if LendingOf(m.State).SupplyShares(d.user.ID, d.asset).IsZero() {
				waiting = append(waiting, d)
				continue
			}
			m.Take(d.user, address.ActionWithdraw, d.asset, 800)
			paid++
		}
		open = waiting
		for _, o := range m.State.FloatOffers() {
			if o.Code == OK && m.Round%MarketMinute == 0 {
				m.Ok(m.Refill(buyer, o.Pool))
			}
		}
	}
	for id, o := range m.State.Outflows.All() {
		if o.Account != "" && o.State != Paid {
			t.Fatalf("payout %d is %s", id, o.State)
		}
	}
	for chain, token := range map[string]string{Ethereum: USDTPool, Solana: "usdc.sol"} {
		m.Refill(buyer, token)
		sold := 100 - m.Has(buyer, chain)
		t.Logf("%s: %.2f sold to the floats, which hold %.3f of %g; %+v", chain, sold, floatsOf(m, chain), full[chain], m.State.Treasury(token))
		if now := floatsOf(m, chain); now < 0.9*full[chain] || now > 1.1*full[chain] || sold < full[chain] {
			t.Errorf("the floats of %s hold %g instead of %g, after purchases of %g", chain, now, full[chain], sold)
		}
	}
	if stray := At(&m.State.Solvency, "eth"); !stray.Unattributed.IsZero() || stray.Good == 0 {
		t.Errorf("reconciliation took a refill for a stranger's coins, or did not run: %+v", stray)
	}
}

// Nobody buys until token deposits have exhausted the float, and the buyer has no coins in the pool yet.
func TestExhaustedFloatIsRefilledByANewBuyer(t *testing.T) {
	t.Parallel()
	for chain, c := range map[string]struct {
		token string
		float fixed.Int
	}{Ethereum: {USDTPool, Num("20000000000000000")}, Solana: {"usdc.sol", Num("100000000")}} {
		t.Run(chain, func(t *testing.T) {
			m := NewMarket(t, func(g *Genesis) {
				for i := range g.Chains {
					if g.Chains[i].Name == chain {
						g.Chains[i].Float = c.float
					}
				}
			})
			m.Gwei, m.WeighsEther = 3, true
			for range 150 {
				m.User(c.token, 100)
			}
			m.Run(2 * MarketHour)
			waits := func() bool { return m.State.Waiting.Len()+m.State.Queue.Len() > 0 }
			if !waits() {
				t.Fatal("setup: the float was enough")
			}
			buyer := m.Funded(chain, 1)
			if !m.Until(5*MarketHour, func() bool { m.Refill(buyer, c.token); return !waits() }) {
				t.Errorf("deposits still wait, and the floats hold %g", floatsOf(m, chain))
			}
		})
	}
}

func TestFloatSaleHasItsPriceAndItsChecks(t *testing.T) {
	m := NewMarket(t)
	m.Gwei = 100
	m.Run(15 * MarketMinute) // The agreed rate follows.
	buyer, poor := m.Funded("eth", 1), m.Funded(USDTPool, 5_000)
	offers := m.State.FloatOffers()
	if len(offers) != 1 || offers[0].Code != OK || m.State.Treasury(USDTPool).ForFloat != offers[0].Amount {
		t.Fatalf("offers: %+v", offers)
	}
	o := offers[0]
	if ratio := m.Coins("eth", o.Cost) * m.Price["eth"] / m.Coins(USDTPool, o.Amount); ratio < 0.99 || ratio > 0.9901 {
		t.Errorf("the tokens cost %g of their value", ratio)
	}
	refused := func(when string, u MarketUser, pool string, want Code, change func(*State)) {
		t.Helper()
		before := m.State
		m.State = before.View()
		change(m.State)
		if code := m.Refill(u, pool); code != want {
			t.Errorf("%s: %s, want %s", when, code, want)
		}
		m.State = before
	}
	refused("without coins", poor, USDTPool, InsufficientBalance, func(*State) {})
	refused("of a coin", buyer, "eth", UnknownOffer, func(*State) {})
	refused("during a halt", buyer, USDTPool, Halted, func(s *State) { s.OutflowsHalt = "HALT: test" })
	refused("at an old price", buyer, USDTPool, PriceStale, func(s *State) { s.Millis += 121_000 })
	refused("with coins that are not swept", buyer, USDTPool, NoLiquidity, func(s *State) {
		p := At(&s.Pools, "eth")
		p.Unswept = p.Cash
		LendingOf(s).Pools.Put("eth", p)
	})

	float, books, supplied := m.Vault(Ethereum, address.RoleHot).Float, m.State.Books("eth"), LendingOf(m.State).SuppliedIn(buyer.ID, "eth")
	m.Ok(m.Refill(buyer, USDTPool))
	if m.Vault(Ethereum, address.RoleHot).Float != Must(fixed.Add(float, o.Cost)) || m.State.Books("eth") != books ||
		LendingOf(m.State).SuppliedIn(buyer.ID, "eth") != Must(fixed.Sub(supplied, o.Cost)) || LendingOf(m.State).SuppliedIn(buyer.ID, USDTPool) != o.Amount {
		t.Errorf("after the sale of %+v, the buyer has %+v and the vault %+v", o, At(&m.State.Accounts, buyer.ID).Positions, m.Vault(Ethereum, address.RoleHot))
	}
	refused("a second time", buyer, USDTPool, UnknownOffer, func(*State) {})
}

package sim

import (
	"fmt"
	"slices"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/node/plan"
)

// This file has the custodians, and the depositor whose bitcoin they hold. Each reads the state of some member, which
// may be behind.

const (
	custodianCount    = 10
	custodianShareBps = 3_000
	returnSeconds     = 60
	depositorSats     = 4_000_000_000 // enough to keep utilization within the share, whatever the clients borrow
	retrySteps        = 100           // after which a transfer that had no effect is repeated
)

// conduct is what a custodian does with a coin.
type conduct int

const (
	returnsOnRecall conduct = iota
	returnsEarly
	spendsKept
	spendsUnconfirmed
	vanishes
	conducts
)

type custodian struct {
	*client
	conduct conduct
	retry   int    // the step before which it makes no further transfer
	supply  string // the inflow ID of its first deposit

	placementRecord
}

// foundCustodians creates the depositor and the custodians. Their numbers are even, so they have Bitcoin wallets.
func (s *sim) foundCustodians() {
	s.depositor = &custodian{client: s.newClient(clientCount)}
	for i := range custodianCount {
		s.custodians = append(s.custodians, &custodian{client: s.newClient(clientCount + 2*(i+1)), conduct: conduct(i) % conducts})
	}
}

// runCustodians is one step of everybody. Once the faults have ended, only returns and reimbursements continue.
func (s *sim) runCustodians() {
	if !s.cfg.Custodians || !s.world.funded {
		return
	}
	if !s.world.hastened && s.rep.CoinsKept > custodianCount/2 { // No run is long enough for a fee at the usual pace of blocks.
		s.world.hastened = true
		s.btc.Mine(ledger.PlacementFeeBlocks)
		s.auditChains()
	}
	m := s.members[s.rng.IntN(len(s.members))]
	if !m.up || m.state.Epoch().Number == 0 {
		return
	}
	if acc, ok := s.depositor.ready(s, m.state, "btc", depositorSats); ok {
		s.depositor.lend(s, m.state, acc)
	}
	for _, c := range s.custodians {
		if p, placed := m.state.Placements.Get(c.account); placed {
			c.hold(s, m.state, p)
		} else if acc, ok := c.ready(s, m.state, "usdt.eth", 40_000*minUSDT); ok && !s.rest && s.chance(8) {
			c.take(s, m.state, acc)
		}
	}
}

// ready opens the account and supplies an amount. It reports whether both are done, and no request is unanswered.
func (c *custodian) ready(s *sim, v *ledger.State, pool string, amount uint64) (ledger.Account, bool) {
	acc, opened := v.Accounts.Get(c.account)
	asset, _ := v.Asset(pool)
	switch _, mined := s.auditor.deposits[asset.Chain][c.supply]; {
	case c.until > s.step && acc.Nonce <= c.nonce:
	case len(acc.Positions) > 0:
		return acc, true
	case s.rest:
	case !opened:
		s.auditor.ownAccount(c.id)
		c.request(s, acc, address.Command{Action: address.ActionOpenAccount}, nil)
	case !mined && s.step >= c.retry:
		to, _ := v.AddressOf(c.account, asset.Chain, ledger.PurposeSupply)
		c.retry, c.supply = s.step+retrySteps/2, s.chain(asset.Chain).Deposit(to.Address, pool, fixed.New(amount))
	}
	return acc, false
}

// lend has the depositor liquidate defaults, and deposit what that needs. Late in the run it withdraws, which causes a recall.
func (c *custodian) lend(s *sim, v *ledger.State, acc ledger.Account) {
	if most, _ := v.MaxWithdraw(c.account, "btc").Uint64(); !s.rest && s.step > s.cfg.Steps*8/10 && most > depositorSats/2 {
		c.payout(s, v, acc, address.ActionWithdraw, "btc", most-minSats, false)
		return
	}
	supplied := positionIn(v, c.account, "btc").Supplied
	for id, p := range v.Placements.All() {
		switch debt := positionIn(v, id, "btc"); {
		case p.Phase != ledger.PlacementDefaulted:
		case supplied.Less(debt.Owed) && s.step >= c.retry:
			c.retry = s.step + retrySteps
			s.deposit(v, c.client, "btc", ledger.PurposeSupply, depositorSats/10)
		case s.chance(20) && v.AtRiskAmong([]ledger.AccountID{id}) != nil:
			c.liquidate(s, v, acc, id, debt, positionIn(v, id, "usdt.eth"), supplied)
			return
		}
	}
}

// take requests a coin that is worth up to all that the collateral allows.
func (c *custodian) take(s *sim, v *ledger.State, acc ledger.Account) {
	sats := percentOf(v.MaxBorrow(c.account, "btc"), s.between(40, 100))
	if _, fee, code := v.Quote("btc", c.signer.Address, sats); code == ledger.OK && !acc.Indebted() {
		g := v.Grammar()
		cmd := address.Command{Action: address.ActionTakeCustody, Amount: g.Amount("btc", sats.String()), To: c.signer, MaxFee: g.Amount("btc", fee.String())}
		c.request(s, acc, cmd, &ask{account: c.account, pool: "btc", to: c.signer.Address, gross: sats, fee: fee})
	}
}

// hold is one step of a custodian who has a placement. Their address also receives gifts, some of which they spend.
func (c *custodian) hold(s *sim, v *ledger.State, p ledger.Placement) {
	if !s.rest && s.chance(1) {
		gift := s.btc.Deposit(c.signer.Address, "btc", percentOf(positionIn(v, c.account, "btc").Owed, s.between(1, 100)))
		if s.rep.CustodianGifts++; s.chance(50) {
			s.btc.Foreign(gift)
		}
	}
	kept := p.Phase == ledger.PlacementKept
	switch o, _ := v.Outflows.Get(p.Outflow); {
	case p.Phase == ledger.PlacementSending:
		if b, planned := v.Batches.Get(o.Batch); planned && c.conduct == spendsUnconfirmed && !s.rest {
			tx := b.Newest().Bitcoin
			if i := slices.IndexFunc(tx.Outputs, func(out ledger.BitcoinOut) bool { return out.Outflow == o.ID }); i >= 0 {
				s.btc.Foreign(fmt.Sprintf("%s:%d", tx.TxID(), i))
			}
		}
	case c.conduct == spendsKept && kept && !s.rest && s.chance(5):
		s.btc.Foreign(p.Outpoint)
	case c.conduct <= returnsEarly && s.step >= c.retry && (!kept || c.conduct == returnsEarly && !s.rest && s.chance(2)):
		c.retry = s.step + retrySteps
		owed, _ := percentOf(positionIn(v, c.account, "btc").Owed, 101).Uint64()
		s.btc.Foreign(p.Outpoint)
		s.deposit(v, c.client, "btc", ledger.PurposeRepay, owed)
	}
}

// lookUpKeptCoins asks the chain for the custodians' coins once per block, as package observing does.
func (m *member) lookUpKeptCoins(o chains.Observations) {
	if coins := plan.KeptCoins(m.state, o); m.keptAt != o.Head.Hash || !slices.Equal(coins, m.kept) {
		m.keptAt, m.kept, m.spent = o.Head.Hash, coins, must(m.s.btc.Consumed(ctx, coins))
	}
}

// falseSpends is a traitor's claim that kept coins are spent.
func (m *member) falseSpends() (said []plan.Statement) {
	for id, p := range m.state.Placements.All() {
		if p.Phase == ledger.PlacementKept && m.s.chance(3) {
			m.s.rep.Lies++
			said = append(said, plan.Statement{Kind: ledger.KindPlacementSpent, Body: ledger.PlacementSpent{Account: id, Outpoint: p.Outpoint}})
		}
	}
	return said
}

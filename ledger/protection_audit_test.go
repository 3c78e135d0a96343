package ledger_test

import (
	"encoding/json"
	"maps"
	"slices"
	"strings"

	. "github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/core"
	. "github.com/coffer-network/coffer/ledger/internal/ledgertest"
	"github.com/coffer-network/coffer/ledger/internal/lending"
)

// This file checks what TestFailingLoans requires after every log entry. It follows a borrower's coins and write-offs
// through the events, and does not read the ledger's records of reinstatable debt.

// auditToleranceUSD covers fees, interest and rounding on loans of 250,000 USD.
const auditToleranceUSD = 100

// debts are amounts in base units, by pool.
type debts map[string]fixed.Int

func (d debts) add(pool string, amount fixed.Int) { d[pool] = Must(fixed.Add(d[pool], amount)) }

// delayingCoins have delayed a liquidation, and are not part of the borrower's positions.
type delayingCoins struct {
	deposit string // empty once they are in suspense
	asset   string
	amount  fixed.Int
	lost    debts // written off since they delayed the liquidation, and not reinstated
}

// loanAudit follows one borrower.
type loanAudit struct {
	*wholeWorld
	id        AccountID
	lost      debts // written off, and neither reinstated nor recovered
	coins     []*delayingCoins
	unfinal   map[string]bool // Bitcoin deposits that delayed a liquidation, by id
	pledgedAt uint64
}

func (a *loanAudit) usd(asset string, amount fixed.Int) uint64 {
	listed, _ := a.s.Asset(asset)
	value, _ := Must(fixed.MulDivFloor(amount, At(&a.s.Prices, asset).Low, Must(fixed.Pow10(listed.Decimals+8)))).Uint64()
	return value
}

// lossUSD is the loss that these coins answer for. The debt of undone deposits is left out,
// because only those deposits pay for it.
func (a *loanAudit) lossUSD(c *delayingCoins) (usd uint64) {
	for pool, amount := range c.lost {
		usd += a.usd(pool, amount.Min(LessOrZero(a.lost[pool], At(&a.s.ReversalDebts, a.id+"/"+pool).WrittenOff)))
	}
	return usd
}

// auditedCommand records what one command did with the coins that are followed.
type auditedCommand struct {
	paidUSD  uint64           // debt that was reinstated or recovered
	released []*delayingCoins // they joined the positions, or can be claimed
}

func (a *loanAudit) afterCommand(r Result) {
	var done auditedCommand
	for _, e := range r.Events {
		if e.Account == a.id {
			a.follow(e, &done)
		}
	}
	a.releaseUnpledged(r, &done)
	var releasedUSD uint64
	for _, c := range done.released {
		if a.lossUSD(c) > auditToleranceUSD {
			releasedUSD += a.usd(c.asset, c.amount)
		}
	}
	// Coins pay their value less the liquidation bonus.
	if done.paidUSD+auditToleranceUSD < releasedUSD*88/100 {
		a.fail("a borrower keeps coins while lenders bear the loss", "%d USD reinstate %d USD of %v: %+v", releasedUSD, done.paidUSD, a.lost, r.Events)
	}
	if d := At(&a.s.Delays, a.id); d.Reason == DelayDeposit && d.PledgedAt != a.pledgedAt {
		a.pledgedAt = d.PledgedAt
		a.noteDelay()
	}
	if !At(&a.s.Accounts, a.id).Indebted() { // The loan has ended.
		a.coins = slices.DeleteFunc(a.coins, func(c *delayingCoins) bool { return a.lossUSD(c) == 0 })
	}
}

func (a *loanAudit) follow(e Event, done *auditedCommand) {
	amount, _ := fixed.Parse(e.Amount)
	deposit, reason, _ := strings.Cut(e.Note, " ")
	i := slices.IndexFunc(a.coins, func(c *delayingCoins) bool { return c.deposit != "" && c.deposit == deposit })
	switch e.Name {
	case EventWrittenOff:
		a.noteWriteOff(e.Asset, amount)
	case EventLiquidated:
		var record struct{ BadDebt []BadDebt }
		if err := json.Unmarshal([]byte(e.Note), &record); err != nil {
			a.fail("a liquidation has no record", "%v", err)
		}
		for _, b := range record.BadDebt {
			a.noteWriteOff(b.Pool, b.Debt)
		}
	case EventReinstated, "debt-recovered":
		if a.lost[e.Asset].Less(amount) {
			a.fail("more debt is reinstated than was written off", "%+v, of %s", e, a.lost[e.Asset])
		}
		a.reached["reinstated"] = true
		a.lost[e.Asset] = LessOrZero(a.lost[e.Asset], amount)
		done.paidUSD += a.usd(e.Asset, amount)
		for _, c := range slices.Concat(a.coins, done.released) {
			c.lost[e.Asset] = LessOrZero(c.lost[e.Asset], amount)
		}
	case "suspended":
		if i >= 0 {
			a.coins = append(a.coins, &delayingCoins{asset: e.Asset, amount: amount, lost: maps.Clone(a.coins[i].lost)})
		}
	case "credited":
		if i < 0 {
			return
		}
		c := a.coins[i]
		if c.deposit, c.amount = "", amount; reason == "" {
			a.coins, done.released = slices.Delete(a.coins, i, i+1), append(done.released, c)
		}
	case EventSuspenseApplied:
		done.released = append(done.released, a.takeSuspense(e.Asset, amount)...)
	case "reversed":
		lost := debts{}
		if taken := a.takeSuspense(e.Asset, amount); len(taken) > 0 {
			lost = taken[0].lost
		}
		if a.unfinal[deposit] {
			a.coins = append(a.coins, &delayingCoins{deposit: deposit, asset: e.Asset, amount: amount, lost: lost})
			delete(a.unfinal, deposit)
		}
	}
}

func (a *loanAudit) noteWriteOff(pool string, amount fixed.Int) {
	if a.s.Has(core.BookedLosses) { // A booking is final, and checkLosses follows its funds.
		a.reached["booked"] = true
		return
	}
	a.lost.add(pool, amount)
	for _, c := range a.coins {
		c.lost.add(pool, amount)
		a.reached["written off after a delay"] = true
	}
}

// takeSuspense stops following an amount of suspense, and returns its parts.
func (a *loanAudit) takeSuspense(asset string, amount fixed.Int) (taken []*delayingCoins) {
	a.coins = slices.DeleteFunc(a.coins, func(c *delayingCoins) bool {
		if c.deposit != "" || c.asset != asset {
			return false
		}
		part := c.amount.Min(amount)
		c.amount, amount = LessOrZero(c.amount, part), LessOrZero(amount, part)
		taken = append(taken, &delayingCoins{asset: asset, amount: part, lost: maps.Clone(c.lost)})
		return c.amount.IsZero()
	})
	return taken
}

// releaseUnpledged stops following suspense that can be claimed, which the loan must not need.
func (a *loanAudit) releaseUnpledged(r Result, done *auditedCommand) {
	for _, c := range slices.Clone(a.coins) {
		if c.deposit != "" || a.s.Pledged(a.id, c.asset) {
			continue
		}
		account := At(&a.s.Accounts, a.id)
		account.Unfinal = nil
		if h, code := LendingOf(a.s).WeighAccount(account, lending.AsClosed); code == OK && !h.Healthy() && a.usd(c.asset, c.amount) > auditToleranceUSD {
			a.fail("coins that delayed a liquidation can be claimed from an unhealthy loan", "%s %s at HF %s: %+v", c.amount, c.asset, h.HF, r.Events)
		}
		done.released = append(done.released, a.takeSuspense(c.asset, c.amount)...)
	}
}

// noteDelay begins to follow the coins that delay a liquidation now.
func (a *loanAudit) noteDelay() {
	for _, in := range a.s.Incoming(a.id) {
		known := slices.ContainsFunc(a.coins, func(c *delayingCoins) bool { return c.deposit == in.ID })
		if !known && !in.Doubtful && in.Reverts == 0 {
			a.coins = append(a.coins, &delayingCoins{deposit: in.ID, asset: in.Asset, amount: in.Amount, lost: debts{}})
		}
	}
	for _, pool := range LendingOf(a.s).Pools.Keys() {
		amount := At(&a.s.Suspense, a.id+"/"+pool).Amount
		for _, c := range a.coins {
			if c.deposit == "" && c.asset == pool {
				amount = LessOrZero(amount, c.amount)
			}
		}
		if !amount.IsZero() && !LendingOf(a.s).Seizable(pool) {
			a.coins = append(a.coins, &delayingCoins{asset: pool, amount: amount, lost: debts{}})
		}
	}
	for _, r := range a.s.RecentInflows(Bitcoin) {
		if in := At(&a.s.Inflows, r.ID); in.Account == a.id && LendingOf(a.s).Pending(Unfinal{Chain: Bitcoin, Height: in.Height}) {
			a.unfinal[r.ID] = true
		}
	}
}

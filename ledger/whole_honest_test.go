package ledger_test

import (
	"fmt"
	"slices"
	"strings"

	. "github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/core"
	. "github.com/coffer-network/coffer/ledger/internal/ledgertest"
)

// This file ends a run of the whole-ledger test: members lift what they and the chains caused,
// and honest users must then be served on every chain.

const (
	// honestMillis bounds each stage of an honest user's business. It leaves room for a few
	// rounds of batched Bitcoin payouts, and is far below the day after which other users'
	// queued payouts expire.
	honestMillis = core.HourMillis
	// repairRounds bounds the rounds of votes with which members repair the cluster.
	repairRounds = 16
)

// repair ends every outage and has members vote until nothing that they or a chain caused is left.
// It neither cancels a user's payout, nor refills a float, nor touches a deposit.
func (w *wholeWorld) repair() {
	clear(w.outages)
	clear(w.paused)
	clear(w.unpriced)
	w.network.calm()
	for chain := range w.feeScale {
		w.feeScale[chain] = 1
	}
	for range repairRounds {
		w.pass(w.s.Params.LowerSeconds * 1000)
		for _, b := range w.payments() {
			if IsUTXO(b.Chain) { // its fee may leave a deficit that members have to see
				w.confirm(b, true)
			}
		}
		// A change that waits for a bond begins once the repairs have removed the cover limit.
		changing := slices.ContainsFunc(w.s.Changes, func(c SeatChange) bool { return c.Failed == 0 && !w.s.AwaitsBond(c) })
		if w.s.Params.PresenceMillis < w.catalog.Params.PresenceMillis && w.s.Version == NewestRules {
			changing = false // No member may count as online until that setting is restored.
		}
		if changing || w.s.Next != nil || w.s.QuarantineUntil() > 0 { // a quarantine lowers the outflow caps
			w.finishEpoch()
			continue
		}
		if w.s.Version < NewestRules {
			if w.s.NewRules == nil {
				w.decideRules(NewestRules, false)
			}
			continue
		}
		for _, key := range Keys(&w.s.Ballots) {
			if b := At(&w.s.Ballots, key); b.Passed == 0 {
				w.voteOn(b.Proposal.Hash(), b.First != 0)
			}
		}
		if w.s.Ballots.Len() > 0 {
			if w.s.Quenching() { // A lower fee limit waits for the open transactions of a recovery.
				w.finishRecovery()
			}
			continue
		}
		repairs := w.repairs()
		if len(repairs) == 0 && w.finishRecovery() {
			return
		}
		for _, p := range repairs {
			w.propose(p)
		}
		w.checkState()
	}
	var left []string
	for _, p := range w.repairs() {
		left = append(left, describeProposal(p))
	}
	w.fail("members cannot repair the cluster", "rules %d, %d ballots, changes %+v, still needed: %q; %s", w.s.Version, w.s.Ballots.Len(), w.s.Changes, left, w.s.QuenchWaits())
}

// repairs are the proposals that members still need.
func (w *wholeWorld) repairs() []Proposal {
	s := w.s
	all := append(w.listings(), slices.DeleteFunc(w.lifts(), func(p Proposal) bool {
		return p.Flag == FlagFrozen && At(&s.Pools, p.Pool).Impaired.Epoch > 0 && !w.losses // users alone caused the deficit
	})...)
	if _, _, paused := s.PausedBy(); paused {
		all = append(all, Proposal{Kind: ProposeResume})
	}
	for _, id := range Keys(&s.OnHold) {
		exits := w.holdExits(At(&s.Batches, id))
		if len(exits) == 0 {
			w.fail("no vote ends a hold", "%+v", At(&s.Batches, id))
		}
		all = append(all, pickOne(w, exits...))
	}
	for _, pool := range LendingOf(s).Pools.Keys() {
		if w.losses && At(&s.Pools, pool).Impaired.Open {
			all = append(all, w.writeDown(pool))
		}
	}
	return append(all, w.usualSettings()...)
}

// writeDown proposes to socialise a deficit. If that exceeds all claims, the operators first
// supply enough to bear it.
func (w *wholeWorld) writeDown(pool string) Proposal {
	p := Proposal{Kind: ProposeSocialise, Pool: pool}
	if CheckProposal(w.s, p) != OK && !At(&w.s.Pools, pool).Frozen {
		operator, _ := w.openAs(ETHWallet(99).ID)
		w.supply(operator.id, pool, Must(fixed.Add(At(&w.s.Pools, pool).Deficit, w.worth(pool, 100_000))))
		w.settle()
	}
	return p
}

// usualSettings are the proposals that would restore the settings of the catalog. Risk
// parameters stay as members set them.
func (w *wholeWorld) usualSettings() (all []Proposal) {
	for _, pool := range append(LendingOf(w.s).Pools.Keys(), "") {
		usual := w.catalog.Params.Settings()
		if i := slices.IndexFunc(w.catalog.Pools, func(p PoolParam) bool { return p.Asset == pool }); i >= 0 {
			usual = w.catalog.Pools[i].Settings()
		}
		p := Proposal{Kind: ProposeSet}
		for _, v := range usual {
			c := Change{Pool: pool, Name: v.Name, Value: v.Text()}
			stays := c.Stepped() || slices.Contains([]string{"bonus", core.SettingGuardians, core.SettingGuardianQuorum, core.SettingDepositorVeto}, c.Name)
			if now, _ := w.s.Setting(c); now.Text() != c.Value && !stays {
				p.Changes = append(p.Changes, c)
			}
		}
		if slices.SortFunc(p.Changes, func(a, b Change) int { return strings.Compare(a.Name, b.Name) }); len(p.Changes) > 0 {
			all = append(all, p)
		}
	}
	for _, chain := range w.s.Chains {
		if p := w.usualFeeLimits(chain); len(p.Changes) > 0 {
			all = append(all, p)
		}
	}
	return all
}

// serveHonestUsers has one new user for each asset deposit it, borrow the next asset and withdraw
// a part of the deposit. A further user takes a simple loan, repays it and gets the collateral back.
func (w *wholeWorld) serveHonestUsers() {
	const loanUSD = 1_000
	assets, users := LendingOf(w.s).Pools.Keys(), map[string]wholeUser{}
	w.progress(65_000)
	for i, asset := range assets {
		u, code := w.openAs(ETHWallet(100 + i).ID)
		w.accepted("account", code)
		users[asset] = u
		w.supply(u.id, asset, w.ampleDeposit(asset))
	}
	w.within("deposit", func() string {
		for _, asset := range assets {
			if a := At(&w.s.Accounts, users[asset].id); LendingOf(w.s).Collateral(a, a.Position(asset)).IsZero() {
				return fmt.Sprintf("%s of %.6s is not credited", asset, users[asset].id)
			}
		}
		return ""
	})

	var outflows []uint64
	for i, asset := range assets {
		other := assets[(i+1)%len(assets)]
		outflows = append(outflows, w.s.NextOutflow, w.s.NextOutflow+1)
		w.accepted("loan", w.ask(users[asset], w.plainPayout(address.ActionBorrow, other, w.worth(other, loanUSD), payeePlain)))
		w.accepted("withdrawal", w.ask(users[asset], w.plainPayout(address.ActionWithdraw, asset, w.worth(asset, pickOne[uint64](w, 200, loanUSD)), payeePlain)))
	}
	i := w.rng.IntN(len(assets))
	pool, collateralPool := assets[i], assets[(i+1)%len(assets)]
	collateral := w.worth(collateralPool, 20*loanUSD)
	terms := w.plainPayout(address.ActionBorrow, pool, w.worth(pool, loanUSD), payeePlain)
	terms.AutoReturn, terms.OverpaymentTo = true, terms.To
	loan, code := w.openLoanAs(BTCWallet(100).ID, terms, collateralPool, collateral, w.newPayee(collateralPool, payeePlain))
	w.accepted("simple loan", code)
	w.supply(loan.id, collateralPool, Must(fixed.Add(collateral, w.worth(collateralPool, loanUSD)))) // with room for the sweep's fee

	w.within("payout", func() string {
		l := At(&w.s.Loans, loan.id)
		if l.Phase != LoanGranted {
			return fmt.Sprintf("the simple loan %.6s is %s: %s", loan.id, l.Phase, l.Code)
		}
		for _, id := range append(outflows, l.Outflow) {
			if o := At(&w.s.Outflows, id); o.State == Queued {
				return fmt.Sprintf("outflow %d of %s is queued: %+v", id, o.Asset, w.s.WaitsForPlan(o))
			} else if o.State != Paid {
				return fmt.Sprintf("outflow %d of %s is %s", id, o.Asset, o.State)
			}
		}
		return ""
	})
	w.returnHonestLoan(loan.id)
	w.returnHonestTokens(users)
	if w.escrows.enabled {
		w.serveHonestEscrow()
	}
}

// ampleDeposit is so large that liquidity and outflow caps suffice for the honest users and for
// everything that others are already entitled to.
func (w *wholeWorld) ampleDeposit(asset string) fixed.Int {
	var c fixed.Calc
	p := At(&w.s.Pools, asset)
	owed := c.Add(p.Reserved, p.Missing)
	for _, l := range w.s.Loans.All() {
		if l.Pool == asset && l.Phase == LoanWaiting {
			owed = c.Add(owed, l.Amount)
		}
	}
	return Must(c.Add(w.worth(asset, 500_000), c.Mul(owed, fixed.New(core.BpsScale/DefaultCapHourBps))), c.Err())
}

func (w *wholeWorld) accepted(what string, code Code) {
	if code != OK {
		w.fail("an honest "+what+" is rejected with "+string(code), "see the last request")
	}
}

// within lets members and chains work until nothing is missing.
func (w *wholeWorld) within(what string, missing func() string) {
	began := w.s.Millis
	for round := uint64(1); missing() != ""; round++ {
		if w.s.Millis-began > honestMillis {
			w.fail("an honest "+what+" does not complete", "after %d s: %s", (w.s.Millis-began)/1000, missing())
		}
		w.advanceEpoch()
		w.recountRetiredVaults()
		w.progress(min(round*10_000, 60_000))
	}
	w.checkState()
}

package sim

import (
	"encoding/hex"
	"errors"
	"fmt"
	"math/big"
	"slices"
	"strings"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
)

// Liquidations and bonds move claims between accounts and leave no trace on a chain. The auditor
// compares balances before and after the command with the signed request, in its own arithmetic.

// roundingUnits is how far a balance may be off after amounts were converted to shares and back.
const roundingUnits = 4

// observed is a request together with the state before it.
type observed struct {
	*address.Command
	account ledger.AccountID
	before  *ledger.State
}

// observe is called before a command is applied. It returns nil unless that is a new request.
func (a *auditor) observe(raw []byte) *observed {
	var c ledger.Command
	if ledger.Unmarshal(raw, &c) != nil || c.Intent == nil {
		return nil
	}
	r, err := a.s.reference.Read(c.Intent.Text)
	if err != nil {
		return nil
	}
	id := hex.EncodeToString(r.Account[:])
	if acc, _ := a.s.reference.Accounts.Get(id); slices.ContainsFunc(acc.Results, func(s ledger.Stored) bool { return s.Text == r.ID }) {
		return nil // A repeated request gets its stored answer.
	}
	return &observed{Command: r.Command, account: id, before: a.s.reference.View()}
}

// lending audits the liquidations, bonds, simple loans, escrow loans and placements in the result of a command.
func (a *auditor) lending(o *observed, r ledger.Result) (err error) {
	if o != nil && r.Code == ledger.OK {
		switch o.Action {
		case address.ActionLiquidate:
			if a.escrowLoan(hex.EncodeToString(o.Borrower[:])) != nil {
				err = a.escrowSeized(o)
			} else {
				err = a.liquidated(o, r.Events)
			}
		case address.ActionOpenEscrow:
			err = a.escrowOpened(o)
		case address.ActionLockBond:
			err = a.bondLocked(o)
		case address.ActionReleaseBond:
			err = fmt.Errorf("%s released a bond before its lock period ended", o.account)
		case address.ActionOpenLoan:
			a.loanOpened(o)
		}
	}
	for _, e := range r.Events {
		err = errors.Join(err, a.loanEvent(e), a.escrowEvent(e), a.custodianEvent(e))
	}
	return err
}

func rat(n fixed.Int) *big.Rat {
	r, _ := new(big.Rat).SetString(n.String())
	return r
}

func minus(a, b *big.Rat) *big.Rat { return new(big.Rat).Sub(a, b) }

func timesBps(r *big.Rat, bps uint64) *big.Rat {
	return new(big.Rat).Mul(r, big.NewRat(int64(bps), 10_000))
}

// values returns what an amount is worth as collateral and as debt, in USD · 10⁸.
func values(v *ledger.State, pool string, amount fixed.Int) (low, high *big.Rat) {
	asset, _ := v.Asset(pool)
	price, _ := v.Prices.Get(pool)
	if asset.Stable {
		price.Low = price.Low.Min(fixed.New(1e8))
	}
	tokens := new(big.Rat).Quo(rat(amount), new(big.Rat).SetInt(new(big.Int).Exp(big.NewInt(10), big.NewInt(int64(asset.Decimals)), nil)))
	return new(big.Rat).Mul(tokens, rat(price.Low)), new(big.Rat).Mul(tokens, rat(price.High))
}

// net is an account's supply less its debt in a pool.
func net(v *ledger.State, id ledger.AccountID, pool string) *big.Rat {
	p := positionIn(v, id, pool)
	return minus(rat(p.Supplied), rat(p.Owed))
}

func near(got, want *big.Rat) bool {
	return new(big.Rat).Abs(minus(got, want)).Cmp(big.NewRat(roundingUnits, 1)) <= 0
}

// gained is by how much the command raised an account's net balance in a pool.
func (a *auditor) gained(o *observed, id ledger.AccountID, pool string) *big.Rat {
	return minus(net(a.s.reference, id, pool), net(o.before, id, pool))
}

// seizure holds the amounts that the events of a liquidation report.
type seizure struct {
	repaid, seized, fee fixed.Int
	withdrawn           fixed.Int // by the liquidator, in the same command
	fromSuspended       fixed.Int // the part of repaid that the liquidator had suspended, and not supplied

	supplied  map[string]fixed.Int // by pool: the borrower's held funds that became supply before the seizure
	recovered map[string]fixed.Int // by pool: the borrower's supply that then paid for an earlier write-off
}

func (a *auditor) seizureIn(events []ledger.Event) (z seizure, err error) {
	supplied, recovered := map[string]fixed.Int{}, map[string]fixed.Int{}
	for _, e := range events {
		if e.Name == "suspense-applied" && e.Note == "supply" {
			supplied[e.Asset] = add(supplied[e.Asset], fixed.MustParse(e.Amount))
		}
		if e.Name == ledger.EventLossRecovered && e.Note != ledger.RecoveredSuspense {
			recovered[e.Asset] = add(recovered[e.Asset], fixed.MustParse(e.Amount))
		}
		if e.Name != ledger.EventLiquidated {
			continue
		}
		record, err := ledger.ParseLiquidation(e.Note)
		if err != nil {
			return z, err
		}
		z = seizure{repaid: fixed.MustParse(e.Amount), seized: record.Seizure.Seized, fee: record.Seizure.Fee, supplied: supplied, recovered: recovered}
		z.fromSuspended = record.FromSuspended
		if o, ok := a.outflowRecord(e.Outflow); ok {
			z.withdrawn = o.Gross
		}
	}
	return z, nil
}

// liquidated checks that the borrower's health factor was below 1 or their placement in default, that the liquidator
// repaid no more than requested and received no more than the bonus allows, and that both were booked so.
func (a *auditor) liquidated(o *observed, events []ledger.Event) error {
	borrower := hex.EncodeToString(o.Borrower[:])
	z, err := a.seizureIn(events)
	if err != nil {
		return err
	}
	if c := a.custodian(borrower); !unhealthy(o.before, borrower) && (c == nil || c.phase != ledger.PlacementDefaulted) {
		return fmt.Errorf("%s was liquidated while healthy", borrower)
	}
	if !o.Amount.Max && fixed.MustParse(o.Amount.Units).Less(z.repaid) {
		return fmt.Errorf("a liquidation repaid %s, and %s was requested", z.repaid, o.Amount.Units)
	}
	pool, _ := o.before.Pools.Get(o.CollateralPool)
	received, _ := values(o.before, o.CollateralPool, z.seized)
	_, paid := values(o.before, o.Pool, add(z.repaid, fixed.New(1))) // The repayment is rounded.
	if received.Cmp(timesBps(paid, pool.Param.Bonus)) > 0 {
		return fmt.Errorf("a liquidation seized %s %s for %s %s, which exceeds the bonus", z.seized, o.CollateralPool, z.repaid, o.Pool)
	}
	for _, pool := range a.s.pools {
		want := new(big.Rat)
		if pool == o.CollateralPool {
			want = minus(rat(z.seized), rat(add(z.fee, z.withdrawn)))
		}
		if pool == o.Pool {
			want = minus(want, minus(rat(z.repaid), rat(z.fromSuspended)))
		}
		if got := a.gained(o, o.account, pool); !near(got, minus(want, a.shareOfLoss(o.account, pool, events))) {
			return fmt.Errorf("the liquidator's balance of %s changed by %s, want %s", pool, got.RatString(), want.RatString())
		}
	}
	if !z.repaid.IsZero() {
		a.s.rep.Liquidations++
	}
	return a.borrowerBooked(o, borrower, z)
}

// shareOfLoss is an account's part of the bad debt that a command charged to a pool's lenders.
func (a *auditor) shareOfLoss(id ledger.AccountID, pool string, events []ledger.Event) *big.Rat {
	share := new(big.Rat)
	p, _ := a.s.reference.Pools.Get(pool)
	account, _ := a.s.reference.Accounts.Get(id)
	for _, e := range events {
		if e.Name == ledger.EventBadDebtShared && e.Asset == pool {
			part := new(big.Rat).Quo(rat(account.Position(pool).Supply), rat(add(add(p.SupplyShares, p.TreasuryShares), p.Locked.Shares)))
			share.Add(share, part.Mul(part, rat(fixed.MustParse(e.Amount))))
		}
	}
	return share
}

// unhealthy reports whether an account's health factor is below 1, allowing for rounding.
func unhealthy(v *ledger.State, id ledger.AccountID) bool {
	margin := new(big.Rat)
	ps, _ := v.PositionOf(id)
	for _, p := range ps {
		pool, _ := v.Pools.Get(p.Pool)
		collateral, _ := values(v, p.Pool, p.Collateral)
		_, debt := values(v, p.Pool, p.Owed)
		margin.Add(margin, minus(timesBps(collateral, pool.Param.LT), debt))
	}
	return margin.Cmp(big.NewRat(int64(2*len(ps)), 1)) < 0
}

// borrowerBooked checks that the borrower lost the seized collateral and the repaid debt. Any
// further debt that is gone was written off, which requires that the supply left cannot repay it.
func (a *auditor) borrowerBooked(o *observed, borrower ledger.AccountID, z seizure) error {
	equity, writeOff := new(big.Rat), false
	for _, pool := range a.s.pools {
		want, got := positionIn(o.before, borrower, pool), positionIn(a.s.reference, borrower, pool)
		want.Supplied = add(want.Supplied, z.supplied[pool])
		if pool == o.CollateralPool {
			want.Supplied = must(fixed.Sub(want.Supplied, z.seized.Min(want.Supplied)))
		}
		want.Supplied = must(fixed.Sub(want.Supplied, z.recovered[pool].Min(want.Supplied)))
		if pool == o.Pool {
			want.Owed = must(fixed.Sub(want.Owed, z.repaid.Min(want.Owed)))
		}
		supply, _ := values(o.before, pool, want.Supplied)
		_, debt := values(o.before, pool, want.Owed)
		equity.Add(equity, minus(supply, debt))
		switch {
		case !near(rat(got.Supplied), rat(want.Supplied)):
			return fmt.Errorf("the borrower supplies %s %s after the liquidation, want %s", got.Supplied, pool, want.Supplied)
		case near(rat(got.Owed), rat(want.Owed)):
		case want.Owed.Less(got.Owed):
			return fmt.Errorf("the borrower owes %s %s after the liquidation, want %s", got.Owed, pool, want.Owed)
		default:
			writeOff = true
		}
		if got.Owed.Less(want.Owed) {
			a.writtenOff[pool] = add(a.writtenOff[pool], add(must(fixed.Sub(want.Owed, got.Owed)), fixed.New(roundingUnits)))
		}
	}
	if !writeOff {
		return nil
	}
	if equity.Sign() > 0 {
		return fmt.Errorf("debt of %s was written off although its supply covers it", borrower)
	}
	a.s.rep.WriteOffs++
	return nil
}

// bondLocked checks that the amount went from the client to the member's bonds, and that the
// owner of a replaced bond received all of it.
func (a *auditor) bondLocked(o *observed) error {
	member, amount := ledger.MemberID(o.Member), rat(fixed.MustParse(o.Amount.Units))
	if got := a.gained(o, o.account, o.Pool); !near(got, new(big.Rat).Neg(amount)) {
		return fmt.Errorf("locking %s %s changed the owner's balance by %s", o.Amount.Units, o.Pool, got.RatString())
	}
	id := o.before.BondID(member, o.Pool)
	bonds := new(big.Rat)
	if old, ok := o.before.Bonds.Get(id); ok && old.Owner != o.account {
		bonds = a.gained(o, old.Owner, o.Pool)
		if held := net(o.before, id, o.Pool); !near(bonds, held) {
			return fmt.Errorf("the owner of a replaced bond of %s %s received %s", held.RatString(), o.Pool, bonds.RatString())
		}
	}
	for _, pool := range a.s.pools { // A new bond first repays what the member's other bonds owe.
		bonds.Add(bonds, a.gained(o, o.before.BondID(member, pool), o.Pool))
	}
	if !near(bonds, amount) {
		return fmt.Errorf("locking %s %s changed the bonds by %s", o.Amount.Units, o.Pool, bonds.RatString())
	}
	a.s.rep.BondsLocked++
	return nil
}

// loan is a simple loan as its borrower signed and funded it.
type loan struct {
	terms          *address.Command
	until          uint64 // ledger time at which the window ends, ms
	sent, credited fixed.Int
	granted        bool
}

func (a *auditor) loanOpened(o *observed) {
	a.ownAccount(o.Account)
	a.loans[o.account] = &loan{terms: o.Command, until: o.before.Millis + loanWindowSeconds*1000}
	a.s.rep.LoansOpened++
}

// loanFunded is told of the collateral before it is sent.
func (a *auditor) loanFunded(id ledger.AccountID, amount fixed.Int) {
	a.loans[id].sent = add(a.loans[id].sent, amount)
}

// loanEvent authorises the one payout that a simple loan may cause: the loan, if the collateral
// was credited within the window, or else the return of the collateral after the window.
func (a *auditor) loanEvent(e ledger.Event) error {
	l, now := a.loans[e.Account], a.s.reference.Millis
	if l == nil {
		return nil
	}
	t := l.terms
	switch e.Name {
	case "credited":
		id, _, _ := strings.Cut(e.Note, " ")
		in, _ := a.inflowRecord(id)
		l.credited = add(l.credited, add(fixed.MustParse(e.Amount), in.Fee)) // The deposit fee counts as collateral.
	case "loan-granted":
		// The ledger forgives the rounding of each deposit, and counts interest earned meanwhile.
		least := must(fixed.MulDivFloor(fixed.MustParse(t.Collateral.Units), fixed.New(9_999), fixed.Bps))
		if l.granted || now > l.until || l.credited.Less(least) {
			return fmt.Errorf("loan %s was granted twice, late, or with %s of %s collateral", e.Account, l.credited, t.Collateral.Units)
		}
		l.granted = true
		a.asked(ask{account: e.Account, pool: t.Pool, to: t.To.Address, gross: fixed.MustParse(t.Amount.Units), fee: fixed.MustParse(t.MaxFee.Units)})
		a.s.rep.LoansGranted++
	case "loan-returned":
		if l.granted || now <= l.until {
			return fmt.Errorf("the collateral of loan %s was returned although it was granted or could still be", e.Account)
		}
		a.asked(ask{account: e.Account, pool: t.CollateralPool, to: t.RefundTo.Address, all: true, fee: percentOf(l.sent, 51), anyFee: true})
		a.s.rep.LoansReturned++
	}
	return nil
}

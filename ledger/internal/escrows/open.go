package escrows

import (
	"fmt"

	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/escrow"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/core"
	"github.com/coffer-network/coffer/ledger/internal/custody"
	"github.com/coffer-network/coffer/ledger/internal/lending"
	"github.com/coffer-network/coffer/ledger/internal/payouts"
	"github.com/coffer-network/coffer/ledger/internal/storage"
)

// Rejection is a code with a sentence for the user. The sentence is not a part of any result.
type Rejection struct {
	Code core.Code
	Why  string
}

func reject(code core.Code, format string, args ...any) *Rejection {
	return &Rejection{code, fmt.Sprintf(format, args...)}
}

// Offered reports whether the cluster has the guardians and the Bitcoin pool that escrow loans need.
func (s *State) Offered() bool {
	return s.Params.EscrowQuorum > 0 && s.Payouts.Pools.Has(core.BtcAsset)
}

// Draft returns the escrow that an Open escrow request asks for. refused means that parsing has rejected one of
// its addresses. Draft does not try the loan itself, which TryTerms does.
func (s *State) Draft(c *address.Command, refused bool) (Escrow, *Rejection) {
	id, p := core.Hex16(c.Account), s.Params
	asset, _ := s.Asset(c.Pool)
	chain, _ := s.Chain(core.Bitcoin)
	var calc fixed.Calc
	amount, maxFee := calc.Int(fixed.Parse(c.Amount.Units)), calc.Int(fixed.Parse(c.MaxFee.Units))
	sats, fits := calc.Int(fixed.Parse(c.Collateral.Units)).Uint64()
	dollars, small := calc.MulDivCeil(amount, fixed.New(1), calc.Pow10(asset.Decimals)).Uint64()
	rotation, rotated := s.Payouts.Committee.Rotation()
	switch {
	case calc.Err() != nil:
		return Escrow{}, reject(core.Malformed, "An amount is not a number.")
	case !s.Offered():
		return Escrow{}, reject(core.NotAllowed, "This cluster does not offer escrow loans.")
	case !s.Payouts.Pools.Has(c.Pool):
		return Escrow{}, reject(core.UnknownPool, "There is no pool %s.", c.Pool)
	case !asset.Stable || asset.Chain == core.Bitcoin:
		return Escrow{}, reject(core.BadParam, "An escrow loan lends only stablecoins, and %s is not one.", asset.Symbol)
	case c.Blocks < escrow.MinBlocks || c.Blocks > escrow.MaxBlocks:
		return Escrow{}, reject(core.BadParam, "An escrow loan lasts between %d and %d blocks, about 30 to 335 days.", escrow.MinBlocks, escrow.MaxBlocks)
	case !fits || (escrow.Coin{Outpoint: trialOutpoint, Sats: max(sats, 1)}).Check() != nil:
		return Escrow{}, reject(core.BadParam, "The collateral is more than all bitcoin.")
	case refused || s.Payouts.RefusedDestination(id, c.RefundTo):
		return Escrow{}, reject(core.DestinationRefused, "The loan and the refund must go to valid addresses of your own, and the refund to a Bitcoin address.")
	case sats < escrow.MinCoin || amount.IsZero():
		return Escrow{}, reject(core.BelowMin, "An escrow needs at least %d sat of collateral, and a loan above zero.", escrow.MinCoin)
	case !small || dollars > p.EscrowMaxLoan:
		return Escrow{}, reject(core.BorrowCap, "One escrow loan can be at most $%d.", p.EscrowMaxLoan)
	case !s.fitsCap(dollars):
		return Escrow{}, reject(core.BorrowCap, "Escrow loans are limited to $%d in total, of which $%d are lent.", p.EscrowDebtCap, *s.Lent)
	case s.Payouts.Pools.Row(core.BtcAsset).Paused:
		return Escrow{}, reject(core.Paused, "Loans against bitcoin are paused.")
	case s.Payouts.Pools.Row(core.BtcAsset).Frozen:
		return Escrow{}, reject(core.Frozen, "The cluster accepts no new bitcoin as collateral.")
	case s.tip() == 0 || s.Host.Quenching() || rotated && !rotation.Proven:
		return Escrow{}, reject(core.Halted, "The cluster is starting, recovering or changing its keys. Try again later.")
	}
	terms := escrow.Terms{
		Cluster: s.ClusterName(), Generation: s.Payouts.Custody.KeyGeneration(), Account: id, Key: core.Hash(c.Key).String(),
		Guardians: p.EscrowGuardians, Quorum: p.EscrowQuorum, Opened: s.tip(), Exit: s.tip() + c.Blocks + escrow.ExitDelay,
		Asset: c.Pool, Amount: amount, Decimals: asset.Decimals, RefundTo: c.RefundTo.String(),
		Threshold: p.EscrowLT, Bonus: p.EscrowBonus, RateLimit: p.EscrowRateBps, FeeRate: chain.MaxRate,
	}
	contract, err := escrow.New(terms, s.Payouts.Committee.Keys.At(terms.KeyID()).Pub)
	if err != nil {
		return Escrow{}, reject(core.BadParam, "The escrow cannot be made: %v.", err)
	}
	until := s.Millis + p.LoanWindowSeconds*1000
	return Escrow{
		Contract: contract, Address: contract.Address(), Signer: c.Signer.String(), Collateral: sats, To: c.To.String(), MaxFee: maxFee,
		Dollars: dollars, MaxLTV: p.EscrowLTV, Until: until, Phase: Waiting, Look: until + 1, Wake: terms.Exit,
		RateBps: s.OfferedRate(c.Pool),
	}, nil
}

const trialOutpoint = "0000000000000000000000000000000000000000000000000000000000000000:0"

func (s *State) fitsCap(dollars uint64) bool { return *s.Lent+dollars <= s.Params.EscrowDebtCap }

// TryTerms borrows against one coin of the signed collateral, on a state that will be dropped. It returns the
// loan-to-value ratio at the current prices.
func (x *Execution) TryTerms(e Escrow) (ltv uint64, code core.Code) {
	e.Counted = []escrow.Coin{{Outpoint: trialOutpoint, Sats: e.Collateral}}
	h, code := x.borrow(e)
	if code != core.OK {
		return 0, code
	}
	var c fixed.Calc
	ltv, _ = c.MulDivCeil(h.DebtValue, fixed.Bps, h.CollValue).Uint64()
	return ltv, core.CodeOf(&c)
}

// Open stores a drafted escrow and starts watching its address.
func (x *Execution) Open(e Escrow) {
	s := x.State
	s.put(e)
	s.Payouts.Custody.Watch(custody.Watch{Chain: core.Bitcoin, Address: e.Address, Purpose: core.PurposeEscrow, Escrow: e.ID(), From: s.tip()})
	x.Emit(core.Event{Name: EventOpened, Account: e.ID(), Asset: core.BtcAsset, Amount: fixed.New(e.Collateral).String(), Note: e.Signer})
}

// borrow makes an escrow ACTIVE and queues its loan. It returns the account's health afterwards.
func (x *Execution) borrow(e Escrow) (lending.Health, core.Code) {
	s, t := x.State, e.Contract.Terms
	e.Phase, e.Code, e.Look, e.Wake = Active, "", 0, nextWake(t, s.tip())
	debited := !e.Interest.IsZero() || s.Payouts.Accounts.At(e.ID()).Indebted() // for a payout of a lost history
	if code := s.startInterest(&e); code != core.OK {
		return lending.Health{}, code
	}
	if s.Has(core.UnpaidEscrows) && !debited {
		e.Interest.PerBlock = fixed.Int{} // FollowPayout starts the interest.
	}
	s.put(e)
	room := s.Room(t.Asset)
	o, code := x.Host.PayOut(payouts.Payment{
		Kind: core.OutflowBorrow, Account: e.ID(), Pool: t.Asset, Amount: t.Amount, MaxFee: e.MaxFee,
		To: storage.Must(address.SplitCAIP10(e.To)), BesideSupply: true,
	})
	if code != core.OK {
		return lending.Health{}, code
	}
	if s.Has(core.FixedRates) && room.Less(t.Amount) {
		return lending.Health{}, core.NoLiquidity
	}
	e.Outflow = o.ID
	s.put(e)
	return s.lending().WeighAccount(s.Payouts.Accounts.At(e.ID()), lending.Cautious)
}

// grant pays out the loan of a WAITING escrow. The caller rolls back a rejection, whose code is INSUFFICIENT_BALANCE
// while collateral is missing, NOT_ARRIVED while acknowledgments are, and otherwise that of a borrow.
func (x *Execution) grant(e Escrow) core.Code {
	s, t := x.State, e.Contract.Terms
	switch {
	case escrow.Sum(e.Counted) < e.Collateral:
		return core.InsufficientBalance
	case uint64(len(e.Acknowledged)) < t.Quorum:
		return core.NotArrived
	case !s.fitsCap(e.Dollars):
		return core.BorrowCap
	case s.Payouts.Pools.Row(core.BtcAsset).Paused:
		return core.Paused
	}
	h, code := x.borrow(e)
	if code != core.OK {
		return code
	}
	if fixed.Product(h.CollValue, fixed.New(e.LTV+s.Params.LoanSlippageBps)).Less(h.Debt()) {
		return core.MaxLTV
	}
	x.Emit(core.Event{Name: EventGranted, Account: e.ID(), Asset: t.Asset, Amount: t.Amount.String(), Outflow: s.Escrows.Row(e.ID()).Outflow})
	return core.OK
}

// close ends a loan for good, and schedules the permits of its coins.
func (x *Execution) close(e Escrow, why Ending) {
	s := x.State
	s.dropBatch(&e)
	e.Phase, e.Ending, e.Code, e.Counted = Closed, why, "", nil
	e.Look, e.Wake = s.Millis, e.Contract.Terms.Exit
	s.put(e)
	x.Emit(core.Event{Name: EventClosed, Account: e.ID(), Note: string(why)})
}

// FollowPayout starts a loan's interest once its payout is paid, and closes an ACTIVE escrow whose debt is gone. A
// write-off or a liquidation cannot be mistaken for that, because both leave the phase ACTIVE before they touch the debt.
func (x *Execution) FollowPayout(id core.AccountID) {
	s := x.State
	if e := s.Escrows.At(id); s.Has(core.UnpaidEscrows) && s.interestDue(e) {
		s.BeginInterest(e)
	}
	if e := s.Escrows.Row(id); e != nil && e.Phase == Active && s.Payouts.Accounts.At(id).Position(e.Contract.Terms.Asset).Debt.IsZero() {
		x.close(*e, EndRepaid)
	}
}

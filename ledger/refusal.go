package ledger

import (
	"encoding/json"
	"slices"
	"strconv"

	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/core"
	"github.com/coffer-network/coffer/ledger/internal/lending"
)

// refuse emits why r was refused. It must not change what was refused: numbers
// that cannot be had are left out, however that comes.
func (x *execution) refuse(r Request, code Code) {
	x.emit(Event{Name: EventRefused, Account: r.account, Asset: r.Pool, Note: string(must(json.Marshal(x.s.Refusal(r, code))))})
}

// Refusal says why a request of this state was refused with code.
func (s *State) Refusal(r Request, code Code) RefusalRecord {
	if r.Command == nil {
		return RefusalRecord{ID: r.ID, Code: code}
	}
	numbers := s.refusalNumbers
	if lending.ExplainedAsOffer(r.Action, code) {
		numbers = s.offerNumbers
	}
	limit, found := numbers(r, code)
	return RefusalRecord{ID: r.ID, Action: r.Action, Nonce: r.Nonce, Code: code, Limit: limit, Found: found}
}

// refusalNumbers are the bound that a command of this state was refused for and
// what was found against it. s is not changed: a refusal left nothing but the
// Intent nonce, so the state after it is the one it was judged on.
func (s *State) refusalNumbers(r Request, code Code) (limit, found string) {
	if limit, found, ok := s.returnNumbers(r, code); ok {
		return limit, found
	}
	if limit, found, ok := s.escrowNumbers(r, code); ok {
		return limit, found
	}
	if limit, found, ok := s.custodyNumbers(r, code); ok {
		return limit, found
	}
	c, amount := r.Command, lendingOf(s).Asked(r.Command)
	account, pool := core.Hex16(c.Account), s.Pools.at(c.Pool)
	acc := s.Accounts.at(account)
	if c.Action == address.ActionRefillFloat && slices.Contains([]Code{BelowMin, NoLiquidity, InsufficientBalance, DeficitLimit, HealthFactor, MaxLTV}, code) {
		return "", "" // These are about the coin that pays, which the request does not name.
	}
	var suspended fixed.Int
	if c.Action == address.ActionLiquidate {
		suspended = s.SuspendedForLiquidations(account, c.Pool)
	}
	switch code {
	case WrongCluster:
		return s.ClusterName(), c.Cluster
	case Expired:
		return address.FormatTime(int64(s.Time())), address.FormatTime(c.Expires)
	case ExpiryTooFar:
		return address.FormatTime(int64(s.Time() + s.longestExpiry(c.Signer.IsMultisig()))), address.FormatTime(c.Expires)
	case Lost:
		return address.FormatTime(int64(s.VoidUntil(c.Signer.IsMultisig()) / 1000)), address.FormatTime(c.Expires)
	case Timelock:
		if opens := s.BondOpens(c.Member); opens > 0 {
			limit = address.FormatTime(int64(opens / 1000))
		}
		return limit, address.FormatTime(int64(s.Time()))
	case BadNonce:
		return strconv.FormatUint(s.dueNonce(r), 10), strconv.FormatUint(c.Nonce, 10)
	case BelowMin:
		return lendingOf(s).MinimumNumbers(c, amount)
	case NoLiquidity:
		return pool.Cash.String(), amount.String()
	case Uncovered: // of a loan or its collateral: an inflow is not refused
		if coll, err := fixed.Parse(c.Collateral.Units); err == nil && s.Has(core.CoverLimit) {
			if cover := s.synced("").theftCoverWith(s.coverBasis(), c.CollateralPool, coll); cover < s.Params.TheftCoverBps {
				return strconv.FormatUint(s.Params.TheftCoverBps, 10), strconv.FormatUint(cover, 10)
			}
		}
		return strconv.FormatUint(s.Params.LossCoverBps, 10), strconv.FormatUint(s.CoverBps(), 10)
	case BorrowCap:
		m, _ := s.Market(c.Pool)
		return pool.Param.BorrowCap.String(), lending.SumText(m.Borrowed, amount)
	case SupplyCap: // of a simple loan: an inflow is not refused
		coll, _ := fixed.Parse(c.Collateral.Units)
		m, _ := s.Market(c.CollateralPool)
		return s.Pools.at(c.CollateralPool).Param.SupplyCap.String(), lending.SumText(m.Capped, coll)
	case SameAsset:
		return pool.Param.SameAssetDust.String(), lendingOf(s).SuppliedIn(account, c.Pool).String()
	case InsufficientBalance:
		if c.Action == address.ActionClaim || c.Action == address.ActionLinkWallet {
			return "1", "0" // something in suspense; one deposit credited
		}
		if v := s.synced(account); c.Action == address.ActionLockBond {
			final, err := fixed.MulDivFloor(lendingOf(v).Lockable(account, c.Pool), v.Pools.at(c.Pool).SupplyIndex, fixed.Ray)
			if err != nil {
				return "", amount.String()
			}
			return final.String(), amount.String()
		}
		return lending.SumText(lendingOf(s).SuppliedIn(account, c.Pool), suspended), amount.String()
	case DeficitLimit:
		if c.Action == address.ActionLockBond && s.Has(core.FairDeficits) {
			return "0", amount.String()
		}
		v := s.synced(account)
		left, _ := lendingOf(v).MayWithdraw(v.Accounts.at(account), v.Pools.at(c.Pool))
		return lending.SumText(left, suspended), amount.String()
	case BelowMinCollateral:
		return lendingOf(s).MinCollateralNumbers(c, amount)
	case HealthFactor, MaxLTV, NoCollateral:
		return lendingOf(s).GateNumbers(c, code, amount)
	case Healthy:
		if h, code := s.Health(core.Hex16(c.Borrower)); code == OK && h.HF != nil {
			found = h.HF.String()
		}
		return fixed.Wad.String(), found
	case Grace:
		if why, _ := s.LiquidationDelay(core.Hex16(c.Borrower)); why != "" {
			return "", ""
		}
		if d, ok := s.Dips.get(core.Hex16(c.Borrower)); ok {
			found = strconv.FormatUint((s.Millis-d.Since)/1000, 10)
		}
		return strconv.FormatUint(s.Params.FirstDipSeconds, 10), found
	case Dust, NotClosing:
		return lendingOf(s).SeizureNumbers(c, code, amount)
	case HasDebt:
		if h, code := s.Health(account); code == OK {
			found = h.DebtValue.String()
		}
		return "0", found
	case PriceSuspect:
		return strconv.FormatUint(s.Params.DeviationBps, 10), strconv.FormatUint(lendingOf(s).Jumped(), 10)
	case PriceStale:
		limit = strconv.FormatUint(s.Params.PriceMaxAge, 10)
		if c.Action == address.ActionLiquidate {
			limit = strconv.FormatUint(s.Params.LiquidationAge, 10)
		}
		oldest := uint64(0)
		for asset := range s.Pools.All() {
			if p, ok := s.Prices.get(asset); ok && p.Millis < s.Millis {
				oldest = max(oldest, (s.Millis-p.Millis)/1000)
			}
		}
		return limit, strconv.FormatUint(oldest, 10)
	case OutflowCap:
		if acc.Outflows < MaxAccountOpen {
			return payoutsOf(s).CapNumbers(c, amount)
		}
		return strconv.Itoa(MaxAccountOpen), strconv.FormatUint(acc.Outflows, 10)
	case Limit:
		switch c.Action {
		case address.ActionOpenAccount:
			return strconv.Itoa(maxIdle), strconv.Itoa(s.Idle.len())
		case address.ActionOpenLoan:
			if s.Version < 3 && s.LoansReady.len() >= MaxOpenLoans {
				return strconv.Itoa(MaxOpenLoans), strconv.Itoa(s.LoansReady.len())
			} else if s.IdleLoans.len() >= maxIdle {
				return strconv.Itoa(maxIdle), strconv.Itoa(s.IdleLoans.len())
			}
		}
		return strconv.Itoa(MaxOpenOutflows), strconv.Itoa(s.Queue.len() + s.Live.len())
	case FeeTooHigh:
		asset, to := c.Pool, c.To.Address
		if c.Action == address.ActionLiquidate {
			asset, to, amount = c.CollateralPool, c.AutoWithdrawTo.Address, fixed.New(1)
		}
		if fee, _, code := s.Quote(asset, to, amount); code == OK {
			found = fee.String()
		}
		return c.MaxFee.Units, found
	}
	return "", ""
}

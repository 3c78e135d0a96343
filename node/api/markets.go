package api

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address/typed"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/node/api/client"
	"github.com/coffer-network/coffer/node/history"
	"github.com/danielgtaylor/huma/v2"
)

func (s *server) markets(api huma.API) {
	route(s, api, "get-pools", "/v1/pools", "List all pools with their rates, liquidity, caps, prices and fee quotes", s.pools)
	route(s, api, "get-pool", "/v1/pools/{id}", "Get a pool", s.pool)
	route(s, api, "get-pool-history", "/v1/pools/{id}/history", "Get the history of a pool's rates, indexes and price, as recorded by this node", s.poolHistory)
	s.assetRoute(api)
}

func (s *server) assetRoute(api huma.API) {
	route(s, api, "get-assets", "/v1/assets", "List all assets", s.assets)
}

type poolInput struct {
	ReadInput
	ID     string `path:"id"`
	To     string `query:"to" doc:"A destination address. If given, payoutFee is quoted for a payout to this address."`
	Amount string `query:"amount" doc:"The amount of that payout, in base units."`
}

func (s *server) pools(_ context.Context, v view, _ *ReadInput) (*client.Pools, error) {
	out := &client.Pools{Pools: []client.Pool{}}
	for id := range v.Pools.All() {
		p, code := v.pool(id)
		if code != ledger.OK {
			return nil, s.problem(code, id)
		}
		out.Pools = append(out.Pools, p)
	}
	out.Pools = furtherLast(out.Pools, func(p client.Pool) string { return p.Chain })
	return out, nil
}

func (s *server) pool(ctx context.Context, v view, in *poolInput) (*client.PoolDetail, error) {
	id, _ := v.poolNamed(in.ID)
	p, code := v.pool(id)
	if code == ledger.UnknownPool {
		return nil, s.unknownPool(v, in.ID)
	}
	if code != ledger.OK {
		return nil, s.problem(code, typed.Shown(in.ID))
	}
	if in.To == "" {
		return &client.PoolDetail{Pool: p}, nil
	}
	units, ok := baseUnits(in.Amount)
	if !ok {
		return nil, s.problem(ledger.Malformed, "amount "+typed.Shown(in.Amount)+": expected base units, written with digits only")
	}
	to, err := v.payee(in.To, id, units)
	if err != nil {
		return nil, s.problem(ledger.DestinationRefused, "to: "+err.Error())
	}
	gross, _ := fixed.Parse(units)
	age := p.PayoutFee.Age
	p.PayoutFee = quoted(s.quoteFor(ctx, v, id, to.Address, gross))
	p.PayoutFee.Age = age
	return &client.PoolDetail{Pool: p}, nil
}

// quoteFor is the fee of a payment to somebody now, for Ethereum as this node's own endpoint
// estimates it. DESTINATION_REFUSED: it would fail. What the pool lacks nobody can try: that
// quote is the usual one, and the preview says what is missing.
func (s *server) quoteFor(ctx context.Context, v view, asset, to string, gross fixed.Int) (fee, suggested fixed.Int, code ledger.Code) {
	m, _ := v.Market(asset)
	if ask, ok := v.PayoutCall(asset, to, gross); ok && !m.Pool.Cash.Less(gross.Max(fixed.New(1))) {
		switch need, err := s.b.EstimateGas(ctx, ask); {
		case err != nil: // The endpoint failed or its limit is reached, so the usual fee is quoted.
		case need == 0:
			return fee, suggested, ledger.DestinationRefused
		default:
			return v.QuoteGas(asset, need)
		}
	}
	return v.quote(asset, to, gross)
}

func (v view) pool(id string) (client.Pool, ledger.Code) {
	m, code := v.Market(id)
	if code != ledger.OK {
		return client.Pool{}, code
	}
	a, _ := v.Asset(id)
	p, par := m.Pool, m.Pool.Param
	out := client.Pool{
		ID: id, Symbol: a.Symbol, Decimals: a.Decimals, Chain: a.Chain, PricedAs: a.PricedAs,
		Cash: p.Cash.String(), Reserved: p.Reserved.String(), Deficit: p.Deficit.String(),
		Supplied: m.Supplied.String(), Borrowed: m.Borrowed.String(), Utilisation: m.Utilisation.String(),
		SupplyRate: p.SupplyRate.String(), BorrowRate: p.BorrowRate.String(),
		SupplyAPY: m.SupplyAPY.String(), BorrowAPY: m.BorrowAPY.String(),
		LTV: par.LTV, LT: par.LT, Bonus: par.Bonus, OwnBonus: par.Bonus - min(par.Bonus, 10_000), ReserveFactor: par.RF,
		SupplyCap: par.SupplyCap.String(), BorrowCap: par.BorrowCap.String(),
		MinSupply: par.MinSupply.String(), MinBorrow: par.MinBorrow.String(), MinWithdraw: par.MinWithdraw.String(),
		Active: p.Active, Paused: p.Paused, Frozen: p.Frozen, BorrowEnabled: p.BorrowEnabled,
		Price: v.price(id), Covers: m.Covers.String(), CoverBps: m.CoverBps,
		RateModel: &client.RateModel{Base: par.Base, Optimal: par.Opt, Slope1: par.S1, Slope2: par.S2},
	}
	if fee, code := v.DepositFee("", id); code == ledger.OK {
		out.DepositFee = fee.String()
	}
	deposit := v.QuoteMinimumDeposit("", id, ledger.PurposeSupply, nil)
	if out.MinDeposit = deposit.Send.String(); deposit.Code == ledger.OK {
		out.MinDepositUntil = atOrNil(deposit.Until)
	}
	// The quote is for the least that may leave: a larger Bitcoin payout may
	// need more inputs and is quoted by preview.
	least := par.MinWithdraw.Max(par.MinBorrow).Max(fixed.New(1))
	out.PayoutFee = quoted(v.quote(id, "", least))
	if r, ok := v.Rates.Get(a.Chain); ok {
		out.PayoutFee.Age = v.age(r.Millis)
	}
	out.ThresholdCut = v.thresholdCut(id)
	v.limits(&out, m)
	return out, ledger.OK
}

func quoted(fee, suggested fixed.Int, code ledger.Code) client.FeeQuote {
	if code != ledger.OK {
		return client.FeeQuote{Unknown: string(code)}
	}
	return client.FeeQuote{Fee: fee.String(), Suggested: suggested.String()}
}

// figures are what an action moves in a pool; nil: no such pool.
func (v view) figures(id string) *client.PoolFigures {
	m, code := v.Market(id)
	if code != ledger.OK {
		return nil
	}
	return &client.PoolFigures{
		Pool: id, Cash: m.Pool.Cash.String(), Utilisation: m.Utilisation.String(), SupplyRate: m.Pool.SupplyRate.String(),
		BorrowRate: m.Pool.BorrowRate.String(), SupplyAPY: m.SupplyAPY.String(), BorrowAPY: m.BorrowAPY.String(),
	}
}

// limits fills in what the caps leave, what is queued, and what blocks: in the
// order in which the operations check (spec: lending §6).
func (v view) limits(out *client.Pool, m ledger.MarketView) {
	p, par := m.Pool, m.Pool.Param
	room := func(limit, used fixed.Int) *string {
		if limit.IsZero() {
			return nil
		}
		return new(minus(limit, used).String())
	}
	out.SupplyRoom, out.BorrowRoom = room(par.SupplyCap, m.Capped), room(par.BorrowCap, m.Borrowed)
	out.ClearingRate = fixed.Ray.String()
	if r, err := fixed.MulDivFloor(fixed.Ray, fixed.New(par.Base+par.S1+par.S2), fixed.Bps); err == nil {
		out.ClearingRate = r.String()
	}
	queued := fixed.Int{}
	for id := range v.Queue.All() { // at most the open outflows' bound
		if o, ok := v.Outflows.Get(id); ok && o.Asset == out.ID {
			out.Queued++
			if sum, err := fixed.Add(queued, o.Gross); err == nil {
				queued = sum
			}
		}
	}
	out.QueuedAmount = queued.String()
	out.Blocks = []client.Block{}
	block := func(operation string, code ledger.Code, limit, found string) {
		out.Blocks = append(out.Blocks, client.Block{Operation: operation, Code: string(code), Limit: limit, Found: found})
	}
	price := v.price(out.ID)
	leastBorrow, leastWithdraw := par.MinBorrow.Max(fixed.New(1)), par.MinWithdraw.Max(fixed.New(1))
	coverRoom, coverLimited := v.CoverRoomIn(out.ID)
	out.MaxDeposit = maxDeposit(m, coverRoom, coverLimited)
	switch {
	case p.Paused:
		block("supply", ledger.Paused, "", "")
	case p.Frozen:
		block("supply", ledger.Frozen, "", "")
	case out.SupplyRoom != nil && !m.Capped.Less(par.SupplyCap):
		block("supply", ledger.SupplyCap, par.SupplyCap.String(), m.Capped.String())
	case coverLimited && coverRoom.Less(par.MinSupply.Max(fixed.New(1))):
		block("supply", ledger.Uncovered, strconv.FormatUint(v.Params.TheftCoverBps, 10), strconv.FormatUint(v.TheftCoverBps(), 10))
	}
	switch {
	case v.Catching:
		block("withdraw", ledger.CatchingUp, "", "")
	case v.halted(p.Param.Asset) != "":
		block("withdraw", ledger.Halted, "", v.halted(p.Param.Asset))
	case p.Paused:
		block("withdraw", ledger.Paused, "", "")
	case p.WithdrawOff:
		block("withdraw", ledger.Halted, "", "withdrawals from this pool are stopped until the operators vote to resume them")
	case p.Cash.Less(leastWithdraw):
		block("withdraw", ledger.NoLiquidity, p.Cash.String(), leastWithdraw.String())
	}
	switch {
	case v.Catching:
		block("borrow", ledger.CatchingUp, "", "")
	case v.halted(p.Param.Asset) != "":
		block("borrow", ledger.Halted, "", v.halted(p.Param.Asset))
	case p.Paused:
		block("borrow", ledger.Paused, "", "")
	case p.Frozen:
		block("borrow", ledger.Frozen, "", "")
	case !p.BorrowEnabled || v.BorrowOff:
		block("borrow", ledger.BorrowDisabled, "", "")
	case v.Params.LossCoverBps > 0 && v.CoverBps() < v.Params.LossCoverBps:
		block("borrow", ledger.Uncovered, strconv.FormatUint(v.Params.LossCoverBps, 10), strconv.FormatUint(v.CoverBps(), 10))
	case price == nil || price.Stale:
		found := ""
		if price != nil {
			found = strconv.FormatUint(price.Age, 10)
		}
		block("borrow", ledger.PriceStale, strconv.FormatUint(v.Params.PriceMaxAge, 10), found)
	case price.Suspect:
		block("borrow", ledger.PriceSuspect, "", "")
	case p.Cash.Less(leastBorrow):
		block("borrow", ledger.NoLiquidity, p.Cash.String(), leastBorrow.String())
	case out.BorrowRoom != nil && par.BorrowCap.Less(plus(m.Borrowed, leastBorrow)):
		block("borrow", ledger.BorrowCap, par.BorrowCap.String(), m.Borrowed.String())
	}
}

// maxDeposit is the room under the supply cap and the cover limit, or "" if neither applies. Interest
// counts toward both while a deposit is on its way, so a day of it is deducted.
func maxDeposit(m ledger.MarketView, coverRoom fixed.Int, coverLimited bool) string {
	supplyCap := m.Pool.Param.SupplyCap
	room := minus(supplyCap, m.Capped)
	switch {
	case coverLimited && (supplyCap.IsZero() || coverRoom.Less(room)):
		room = coverRoom
	case supplyCap.IsZero():
		return ""
	}
	var c fixed.Calc
	variable := c.MulDivCeil(m.Pool.DebtShares, m.Pool.BorrowIndex, fixed.Ray)
	interest := c.MulDivCeil(variable, m.Pool.BorrowRate, c.Mul(fixed.Ray, fixed.New(365)))
	interest = c.Add(interest, c.Narrow(fixed.WideCeil(m.Pool.Fixed.PerBlock, fixed.New(blocksPerDay).Wide(), fixed.Ray.Wide())))
	if c.Err() != nil {
		return "0"
	}
	return minus(room, interest).String()
}

func (s *server) assets(_ context.Context, v view, _ *ReadInput) (*client.Assets, error) {
	out := &client.Assets{Assets: []client.Asset{}}
	for _, a := range v.Assets {
		c, _ := v.Chain(a.Chain)
		_, pool := v.Pools.Get(a.ID)
		out.Assets = append(out.Assets, client.Asset{
			ID: a.ID, Symbol: a.Symbol, Decimals: a.Decimals, Chain: a.Chain, CAIP2: c.CAIP2, Token: a.Token,
			Pool: pool, Stable: a.Stable, Price: v.price(a.ID), PricedAs: a.PricedAs,
		})
	}
	out.Assets = furtherLast(out.Assets, func(a client.Asset) string { return a.Chain })
	return out, nil
}

// poolNamed is the id of a pool, by its id or by the symbol that it alone has; "" is none.
func (v view) poolNamed(text string) (id string, ok bool) {
	text = strings.ToLower(typed.Clean(text))
	var found []string
	for _, a := range v.Assets {
		if _, pool := v.Pools.Get(a.ID); pool && a.ID == text {
			return text, true
		} else if pool && strings.ToLower(a.Symbol) == text {
			found = append(found, a.ID)
		}
	}
	if len(found) == 1 {
		return found[0], true
	}
	return "", text == ""
}

// Limits of a response, which fit a day of minutes or two months of hours.
const (
	maxPoints = 1500
	maxStep   = 720 * time.Hour
)

type poolHistoryInput struct {
	ReadInput
	ID   string    `path:"id"`
	From time.Time `query:"from" doc:"The start of the first interval. The default is 720 intervals before to, which is 30 days with a step of 1h." example:"2026-01-01T00:00:00Z"`
	To   time.Time `query:"to" doc:"The time before which the points end. The default is now." example:"2026-02-01T00:00:00Z"`
	Step string    `query:"step" doc:"The interval between points, from 1m to 720h. The node keeps one point per minute for the last day, and one per hour before that." default:"1h" example:"24h"`
}

func (s *server) poolHistory(_ context.Context, v view, in *poolHistoryInput) (*client.PoolHistory, error) {
	id, _ := v.poolNamed(in.ID)
	if _, ok := v.Pools.Get(id); !ok {
		return nil, s.problem(ledger.UnknownPool, typed.Shown(in.ID))
	}
	step, err := time.ParseDuration(in.Step)
	if err != nil || step < time.Minute || step > maxStep {
		return nil, s.problem(ledger.Malformed, "step "+typed.Shown(in.Step)+": expected a duration from 1m to 720h, such as 1h")
	}
	from, end := in.From, v.now()
	if !in.To.IsZero() && in.To.Before(end) {
		end = in.To
	}
	if from.IsZero() {
		from = end.Add(-720 * step)
	}
	if first := at(v.Genesis.Millis); from.Before(first) {
		from = first
	}
	if end.Sub(from)/step > maxPoints {
		return nil, s.problem(ledger.Malformed, fmt.Sprintf("from and step select more than %d points: use a longer step or a later start", maxPoints))
	}
	rs, err := s.history.Markets(uint64(from.UnixMilli()), uint64(step.Milliseconds()))
	if err != nil {
		return nil, s.noHistory(err)
	}
	out := &client.PoolHistory{Since: s.history.Since(), Points: []client.PoolPoint{}}
	for _, r := range rs {
		if !in.To.IsZero() && !at(r.Millis).Before(in.To) {
			break
		}
		if i := slices.IndexFunc(r.Markets, func(m history.Market) bool { return m.Pool == id }); i >= 0 {
			m := r.Markets[i]
			out.Points = append(out.Points, client.PoolPoint{
				Time: at(r.Millis), LogIndex: r.Height, SupplyAPY: m.SupplyAPY, BorrowAPY: m.BorrowAPY, SupplyIndex: m.SupplyIndex, BorrowIndex: m.BorrowIndex,
				Utilisation: m.Utilisation, Price: m.Low, PriceHigh: m.High,
			})
		}
	}
	return out, nil
}

package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/big"
	"slices"
	"time"

	"github.com/coffer-network/coffer/internal/bounded"
	"github.com/coffer-network/coffer/ledger/address"
)

const (
	// lookAt bounds the borrowers of one round. AtRiskScan selects them.
	lookAt = 50
	// maxPairs bounds the pairs of debt and collateral tried for one borrower,
	// the largest first: each costs the node a preview.
	maxPairs = 9
	// restAfter is how long, in ledger time, a borrower is left alone whose
	// liquidation was previewed as good and then refused: a refusal costs a place
	// in the log.
	restAfter = time.Minute
	// maxRemembered bounds the reasons that are kept while the sweeps of borrowers and of
	// offers never end in the same round.
	maxRemembered = 200_000
)

// Why a borrower is left alone that is no code of the ledger.
const (
	SkipNoSupply     = "NO_SUPPLY"    // nothing supplied in a pool where he owes
	SkipUnprofitable = "UNPROFITABLE" // gains less than the least asked for
)

// ErrNothingSupplied: a liquidator repays out of what its account supplies.
var ErrNothingSupplied = errors.New("the account has no supply with which to repay debt")

// ErrNotController: the signer may not act for the account.
var ErrNotController = errors.New("the signing key does not control the account")

// Liquidator liquidates whoever is below health factor 1, for profit, out of
// one account's LiquidationFunds (spec: lending §8.3). What a pair gains is what the
// node's preview says, which is the code that will decide; that no liquidation
// can cost more than it takes is the ledger's rule, so a node that lies can
// make it do less, or with less profit, and no more. Not safe for concurrent
// use.
type Liquidator struct {
	Client     *Client
	Signer     Signer
	Account    string            // that supplies, and that the signer controls
	Least      *big.Int          // USD · 10⁸ that a liquidation must gain; nil: one cent
	WithdrawTo map[string]string // collateral pool to CAIP-10 where what is gained leaves to; others: it stays supplied

	// OnFill makes the liquidator fill borrowers' offers to repay with collateral, and is told
	// of each fill. What a fill buys stays supplied, unless OnWithdraw is set. nil: offers are not filled.
	OnFill func(Filled)
	// MinDiscountBps is the smallest discount at which an offer is filled. A fill spends the supply
	// that liquidations need, and leaves the filler with the risk of the collateral's price.
	MinDiscountBps uint64
	// OnRefill makes the liquidator fill float offers with the account's supply of the chain's coin,
	// and is told of each fill. The tokens that it buys stay supplied. nil: they are not filled.
	OnRefill func(Refilled)
	// OnWithdraw makes the liquidator withdraw seized collateral that stayed supplied in a pool of
	// WithdrawTo, and is told of each withdrawal. nil: only a liquidation itself withdraws.
	OnWithdraw func(Withdrawn)
	// Reserve is the supply that offers and float offers may not spend, in base units by pool.
	// Liquidations may spend it.
	Reserve map[string]*big.Int
	// VenuePrice returns the current market price of a whole token in USD · 10⁸, or nil if it has
	// none. It is called for every valuation. nil: trades are valued at the oracle's prices.
	VenuePrice func(ctx context.Context, symbol string) *big.Int

	backlogs map[string]*backlog // by pool

	offerCursor string // where the next round continues in the list of offers

	scan      AtRiskScan
	said, now map[string]string    // code last found of a borrower: in the sweep before, in this one
	resting   map[string]time.Time // ledger time until which a borrower is left alone
}

// Liquidated is a liquidation that was applied. Amounts are base units, as
// previewed right before it was signed.
type Liquidated struct {
	Borrower   string `json:"borrower"`
	Debt       string `json:"debt"`
	Collateral string `json:"collateral"`
	Repaid     string `json:"repaid"`
	Gained     string `json:"gained"`
	Profit     string `json:"profit"` // USD · 10⁸ at the venues' or else the oracle's prices, less MaxFee
	Request    string `json:"request"`
	LogIndex   uint64 `json:"logIndex"`
	Outflow    uint64 `json:"outflow,omitempty"` // that withdraws what was gained
	MaxFee     string `json:"maxFee,omitempty"`  // of that, in the collateral
	Kept       string `json:"kept,omitempty"`    // code that kept what was gained from leaving at once

	// Deprecated: WrittenOff is always empty, because the ledger books bad debt by itself.
	WrittenOff string `json:"writtenOff,omitempty"`
}

// Skipped is a borrower who is left alone, and why: a code of the ledger, or one
// of the Skip constants.
type Skipped struct {
	Borrower string `json:"borrower"`
	Code     string `json:"code"`
	Detail   string `json:"detail,omitempty"`
	Offer    uint64 `json:"offer,omitempty"` // the borrower's offer that is not filled; 0: a liquidation

	// FloatOffer is the pool whose float offer is not filled. Borrower is empty then.
	FloatOffer string `json:"floatOffer,omitempty"`
	// Withdrawal is the pool from which seized collateral is not withdrawn yet. Borrower is empty then.
	Withdrawal string `json:"withdrawal,omitempty"`
}

// key names what is left alone: the borrower's liquidation, or one of their offers.
func (s Skipped) key() string {
	if s.FloatOffer != "" {
		return "float/" + s.FloatOffer
	}
	if s.Withdrawal != "" {
		return "withdrawal/" + s.Withdrawal
	}
	if s.Offer == 0 {
		return s.Borrower
	}
	return fmt.Sprint(s.Borrower, "/", s.Offer)
}

// offer is the best liquidation of one borrower.
type offer struct {
	Liquidation
	repaid, gained *big.Int // base units
	suspended      *big.Int // the part of repaid that the suspended balance pays
	held           *big.Int // the account's supply of the collateral before, in base units
	profit         *big.Int // USD · 10⁸
	unit           *big.Rat // value of a base unit of the collateral, USD · 10⁸
	fresh          bool     // weighed since the last liquidation
	limit          *big.Int // of a liquidation that was refused: the bound that the refusal names
}

// round is what one round reads once.
type round struct {
	*Liquidator
	cluster *Cluster
	grammar *address.Grammar
	pools   []Pool
	cleared map[[2]string]bool // borrower and collateral pool of the liquidations below the minimum profit
}

// Round looks at up to 50 borrowers, beginning with the largest debts, and liquidates, the most profitable first,
// until nothing gains the least asked for. Each liquidation goes to took. A
// borrower who is left alone goes to skipped, again only when the reason
// changed. An error is the node's or the network's, and the round may be tried
// again; ErrNothingSupplied and ErrNotController say what is missing.
func (l *Liquidator) Round(ctx context.Context, took func(Liquidated), skipped func(Skipped)) error {
	own, err := l.Client.Account(ctx, l.Account)
	if err != nil {
		return err
	}
	if !slices.Contains(own.Controllers, l.Signer.ID().String()) {
		return fmt.Errorf("%s and account %s: %w", l.Signer.ID(), l.Account, ErrNotController)
	}
	if !slices.ContainsFunc(own.Health.Positions, func(p Position) bool { return p.LiquidationFunds().Sign() > 0 }) {
		return ErrNothingSupplied
	}
	r := &round{Liquidator: l, cleared: map[[2]string]bool{}}
	if r.grammar, err = l.Client.Grammar(ctx); err != nil {
		return err
	}
	if r.cluster, err = l.Client.Cluster(ctx); err != nil {
		return err
	}
	pools, err := l.Client.Pools(ctx)
	if err != nil {
		return err
	}
	r.pools = pools.Pools
	page, last, err := l.scan.Next(ctx, l.Client, lookAt)
	if err != nil {
		return err
	}
	// A borrower's offer comes before their liquidation. Other offers come last, so that
	// liquidations have the first claim on the supply. A failure of fills stops no liquidation.
	failed := r.fillUrgent(ctx, page.Accounts, skipped)
	if err := r.liquidateAll(ctx, page.Accounts, took, skipped); err != nil {
		return err
	}
	if failed == nil {
		failed = r.fillListed(ctx, skipped)
	}
	if failed == nil {
		failed = r.refillFloats(ctx, skipped)
	}
	failed = cmp.Or(failed, r.withdrawBacklogs(ctx, skipped))
	if last && l.offerCursor == "" || len(l.now) > maxRemembered { // who was not met any more is forgotten
		l.said, l.now = l.now, nil
	}
	return failed
}

// liquidateAll works through a page of borrowers below health factor 1.
func (r *round) liquidateAll(ctx context.Context, list []AtRiskAccount, took func(Liquidated), skipped func(Skipped)) error {
	offers, err := r.offers(ctx, list, skipped)
	if err != nil {
		return err
	}
	return r.takeAll(ctx, offers, took, skipped)
}

// skip reports a borrower who is left alone, where the reason is news.
func (l *Liquidator) skip(s Skipped, report func(Skipped)) {
	if s.Code == "" {
		return
	}
	if s.Code != cmp.Or(l.now[s.key()], l.said[s.key()]) {
		report(s)
	}
	if l.now == nil {
		l.now = map[string]string{}
	}
	l.now[s.key()] = s.Code
}

// offers weighs the borrowers of a page.
func (r *round) offers(ctx context.Context, list []AtRiskAccount, skipped func(Skipped)) (offers []offer, err error) {
	for id, until := range r.resting {
		if r.cluster.LedgerTime.After(until) {
			delete(r.resting, id)
		}
	}
	for _, a := range list {
		code, o := a.Code, offer{}
		_, resting := r.resting[a.ID]
		switch {
		case resting:
			code = cmp.Or(r.now[a.ID], r.said[a.ID])
		case a.ID == r.Account:
			code = "SELF_LIQUIDATION"
		case code == "HEALTHY": // since the ledger's last look
			code = ""
		case code == "OK":
			if o, code, err = r.weigh(ctx, a.ID); err != nil {
				return nil, err
			}
		}
		if code != "OK" {
			r.skip(Skipped{Borrower: a.ID, Code: code}, skipped)
			continue
		}
		offers = append(offers, o)
	}
	return offers, nil
}

// takeAll liquidates, the most profitable first. Each liquidation uses up
// supply, so an offer is weighed anew before it is taken. Where what was gained
// can repay another debt, the next round sees it.
func (r *round) takeAll(ctx context.Context, offers []offer, took func(Liquidated), skipped func(Skipped)) error {
	for len(offers) > 0 {
		i := best(offers)
		o := offers[i]
		if !o.fresh {
			again, code, err := r.weigh(ctx, o.Borrower)
			if err != nil {
				return err
			}
			if offers[i] = again; code != "OK" {
				offers = slices.Delete(offers, i, i+1)
				r.skip(Skipped{Borrower: o.Borrower, Code: code}, skipped)
			}
			continue
		}
		done, err := r.take(ctx, o)
		if refused, ok := errors.AsType[*Problem](err); ok && refused.LogIndex != 0 {
			offers = slices.Delete(offers, i, i+1)
			r.rest(Skipped{Borrower: o.Borrower}, refused, skipped)
			continue
		}
		if err != nil {
			return err
		}
		took(done)
		if o.profit.Cmp(r.least()) < 0 {
			r.cleared[[2]string{o.Borrower, o.Collateral}] = true
		}
		delete(r.now, o.Borrower)
		delete(r.said, o.Borrower)
		for i := range offers { // his own too: he may have a second pair
			offers[i].fresh = false
		}
	}
	return nil
}

// rest leaves a borrower or an offer alone for a while after the ledger refused a request about them.
func (r *round) rest(s Skipped, refused *Problem, skipped func(Skipped)) {
	s.Code, s.Detail = refused.Code, refused.Detail
	r.skip(s, skipped)
	if r.resting == nil {
		r.resting = map[string]time.Time{}
	}
	r.resting[s.key()] = r.cluster.LedgerTime.Add(restAfter)
}

// best is the index of the most profitable offer.
func best(offers []offer) int {
	at := 0
	for i := range offers {
		if offers[i].profit.Cmp(offers[at].profit) > 0 {
			at = i
		}
	}
	return at
}

// weigh finds the most profitable liquidation of a borrower. code is OK, or why
// there is none: the refusal of his largest pair; empty where none is needed.
func (r *round) weigh(ctx context.Context, borrower string) (found offer, code string, err error) {
	own, err := r.Client.Account(ctx, r.Account)
	if err != nil {
		return found, "", err
	}
	his, err := r.Client.Account(ctx, borrower)
	if err != nil {
		return found, "", err
	}
	pairs, code := pairsOf(own.Health.Positions, his.Health.Positions)
	for _, p := range pairs {
		o, refused, err := r.try(ctx, Liquidation{Borrower: borrower, Debt: p.debt.Pool, Collateral: p.coll.Pool, Amount: p.amount()})
		if err == nil && refused == "DEFICIT_LIMIT" && o.limit.Sign() > 0 { // Only that much of the supply may be spent.
			p.own = Position{Supplied: o.limit.String()}
			o, refused, err = r.try(ctx, Liquidation{Borrower: borrower, Debt: p.debt.Pool, Collateral: p.coll.Pool, Amount: p.amount()})
		}
		if err != nil {
			return found, "", err
		}
		if units := p.leaving(r.pool(p.coll.Pool).Bonus); refused == "DUST" && units != "0" {
			o, refused, err = r.try(ctx, Liquidation{Borrower: borrower, Debt: p.debt.Pool, Collateral: p.coll.Pool, Amount: units})
			if err != nil {
				return found, "", err
			}
		}
		if refused == "OK" && o.profit.Cmp(r.least()) < 0 && !r.clears(his.Health.Positions, p, o) {
			refused = SkipUnprofitable
		}
		switch {
		case refused == "OK" && (found.profit == nil || o.profit.Cmp(found.profit) > 0):
			found, code = o, "OK"
		case refused != "OK":
			code = cmp.Or(code, refused)
		}
	}
	if code == "HEALTHY" { // recovered since he was listed, or cured by us
		code = ""
	}
	return found, code, nil
}

func (l *Liquidator) least() *big.Int {
	if l.Least == nil {
		return big.NewInt(1_000_000)
	}
	return l.Least
}

func (r *round) pool(id string) Pool {
	i := slices.IndexFunc(r.pools, func(p Pool) bool { return p.ID == id })
	if i < 0 {
		return Pool{}
	}
	return r.pools[i]
}

// try previews a liquidation and says what it would gain.
func (r *round) try(ctx context.Context, ask Liquidation) (o offer, code string, err error) {
	p, err := r.preview(ctx, ask)
	if err != nil || p.Code != "OK" {
		return offer{limit: number(p.Limit)}, p.Code, err
	}
	o = gainOf(p, ask)
	paid := r.pool(ask.Debt) // A preview does not value suspended balances.
	o.profit.Sub(o.profit, proportion(o.suspended, number(paid.oraclePrice().High), tenTo(int(paid.Decimals))))
	o, _ = r.atVenuePrices(ctx, o)
	return o, "OK", nil
}

// gainOf reads from an accepted preview what the account pays and gets. Its share of the bad debt that
// the request books is left out, because it would bear that share whoever liquidates.
func gainOf(p Preview, ask Liquidation) offer {
	o := offer{Liquidation: ask, fresh: true, repaid: new(big.Int), gained: new(big.Int), profit: new(big.Int), unit: new(big.Rat)}
	before := map[string]Position{}
	for _, x := range p.Before.Positions {
		before[x.Pool] = x
	}
	o.held = number(before[ask.Collateral].Supplied)
	after := slices.Clone(p.After.Positions)
	for _, x := range p.Before.Positions { // A position that is spent entirely may be missing afterward.
		if !slices.ContainsFunc(after, func(y Position) bool { return y.Pool == x.Pool }) {
			after = append(after, Position{Pool: x.Pool})
		}
	}
	for _, x := range after {
		if x.Pool != ask.Debt && x.Pool != ask.Collateral {
			continue
		}
		if left := number(x.Supplied); x.Pool == ask.Debt && left.Sign() > 0 {
			whole := new(big.Int).Add(left, number(p.BadDebtShare))
			x.Supplied, x.SuppliedValue = whole.String(), proportion(number(x.SuppliedValue), whole, left).String()
		}
		moved := new(big.Int).Sub(number(x.Supplied), number(before[x.Pool].Supplied))
		o.profit.Add(o.profit, number(x.SuppliedValue))
		o.profit.Sub(o.profit, number(before[x.Pool].SuppliedValue))
		switch x.Pool {
		case ask.Debt:
			o.repaid.Neg(moved)
		case ask.Collateral:
			o.gained = moved
			if has := number(x.Supplied); has.Sign() > 0 {
				o.unit.SetFrac(number(x.SuppliedValue), has)
			}
		}
	}
	o.suspended = excess(before[ask.Debt].suspended(), positionIn(after, ask.Debt).suspended())
	o.repaid.Add(o.repaid, o.suspended)
	return o
}

// preview asks what ask would do.
func (r *round) preview(ctx context.Context, ask Liquidation) (Preview, error) {
	cmd, err := ask.command(r.grammar, r.Signer.ID())
	if err != nil {
		return Preview{}, err
	}
	return r.previewCommand(ctx, cmd)
}

// previewCommand asks what a request of the account would do. A node that is busy is asked again.
func (r *round) previewCommand(ctx context.Context, cmd address.Command) (Preview, error) {
	var err error
	if cmd.Account, err = ParseAccount(r.Account); err != nil {
		return Preview{}, err
	}
	// A preview minds no nonce: what is signed is prepared anew.
	text, err := r.grammar.Compose(&cmd, r.cluster.composing(cmd.Signer, func([16]byte) (uint64, bool, error) { return 1, true, nil }))
	if err != nil {
		return Preview{}, err
	}
	for {
		p, err := r.Client.Preview(ctx, Action{Text: text})
		if busy, ok := errors.AsType[*Problem](err); ok && busy.Code == "OVERLOADED" {
			if err := sleep(ctx, time.Duration(max(1, busy.After))*time.Second); err != nil {
				return Preview{}, fmt.Errorf("preview: %w: %w", err, busy)
			}
			continue
		}
		if err == nil && p.Code == "OK" && (p.Before == nil || p.After == nil) {
			err = fmt.Errorf("node %s returned a liquidation preview without the resulting balances", r.Client.base)
		}
		return *p, err
	}
}

// take signs and sends an offer, with the withdrawal of what it gains where that
// is wanted, possible, and leaves the least asked for even at its largest fee.
// If the request fails with the withdrawal, it is sent again without.
func (r *round) take(ctx context.Context, o offer) (Liquidated, error) {
	done := Liquidated{
		Borrower: o.Borrower, Debt: o.Debt, Collateral: o.Collateral, Repaid: o.repaid.String(), Gained: o.gained.String(),
	}
	sent := o
	if r.WithdrawTo[o.Collateral] != "" {
		sent, done.Kept = r.withWithdrawal(ctx, o)
	}
	q, err := r.submitLiquidation(ctx, sent.Liquidation)
	var unsettled *Unsettled
	if err != nil && sent.AutoWithdrawTo != "" && !errors.As(err, &unsettled) {
		// The preview tells a failure of the withdrawal from one of the liquidation itself.
		if p, failed := r.preview(ctx, o.Liquidation); failed == nil && p.Code == "OK" {
			sent, done.Kept = o, keptBy(err)
			q, err = r.submitLiquidation(ctx, o.Liquidation)
		}
	}
	if err != nil {
		return done, err
	}
	r.recordSeizure(sent, q.Outflow)
	done.Profit, done.MaxFee = sent.profit.String(), sent.MaxFee
	done.Request, done.LogIndex, done.Outflow = q.ID, q.LogIndex, q.Outflow
	return done, nil
}

// withWithdrawal attaches the withdrawal of the collateral to a liquidation, whose gained is then
// only the part that stays supplied. If it cannot, it returns the liquidation unchanged with the reason.
func (r *round) withWithdrawal(ctx context.Context, o offer) (_ offer, kept string) {
	quote := r.pool(o.Collateral).PayoutFee
	if quote.Unknown != "" {
		return o, quote.Unknown
	}
	ask := o.Liquidation
	ask.AutoWithdrawTo, ask.MaxFee = r.WithdrawTo[o.Collateral], quote.Suggested
	fee := new(big.Rat).Mul(o.unit, new(big.Rat).SetInt(number(quote.Suggested)))
	net := new(big.Int).Sub(o.profit, ceil(fee))
	p, err := r.preview(ctx, ask)
	switch {
	case err != nil:
		return o, keptBy(err)
	case p.Code != "OK":
		return o, p.Code
	case net.Cmp(r.least()) < 0:
		return o, SkipUnprofitable
	}
	with := gainOf(p, ask)
	with.profit = net
	return with, ""
}

// keptBy returns the code for an error that kept a withdrawal from being attached.
func keptBy(err error) string {
	if refused, ok := errors.AsType[*Problem](err); ok {
		return refused.Code
	}
	return SkipWithdrawalFailed
}

func (r *round) submitLiquidation(ctx context.Context, ask Liquidation) (*Request, error) {
	a, err := r.Client.PrepareLiquidation(ctx, r.Signer.ID(), r.Account, ask)
	if err != nil {
		return nil, err
	}
	return r.Client.Submit(ctx, r.Signer, a)
}

// pair is a debt of the borrower that the account can repay, and a collateral.
type pair struct {
	own, debt, coll Position // own: of the account, in the debt's pool
}

// pairsOf lists a borrower's pairs, the largest first. Without any, code says
// what is missing; it is empty where he owes nothing. Every
// supply can be seized, and an insolvent borrower's smallest pairs are listed too.
func pairsOf(own, his []Position) (pairs []pair, code string) {
	for _, d := range his {
		if number(d.Owed).Sign() == 0 {
			continue
		}
		i := slices.IndexFunc(own, func(p Position) bool { return p.Pool == d.Pool })
		if i < 0 || own[i].LiquidationFunds().Sign() == 0 {
			code = cmp.Or(code, SkipNoSupply)
			continue
		}
		code = "NO_COLLATERAL"
		for _, c := range his {
			if number(c.Supplied).Sign() > 0 {
				pairs = append(pairs, pair{own[i], d, c})
			}
		}
	}
	if len(pairs) > 0 {
		code = ""
	}
	slices.SortStableFunc(pairs, func(a, b pair) int { return b.size().Cmp(a.size()) })
	if insolvent(his) {
		return pairs, code
	}
	return pairs[:min(len(pairs), maxPairs)], code
}

// size is the value that can change hands.
func (p pair) size() *big.Int { return lesser(number(p.debt.OwedValue), p.collateral()) }

// collateral is the value of what can be taken.
func (p pair) collateral() *big.Int {
	return proportion(number(p.coll.SuppliedValue), number(p.coll.Collateral), number(p.coll.Supplied))
}

// amount is all of the debt, or all that there is to repay it with.
func (p pair) amount() string {
	if has := p.own.LiquidationFunds(); has.Cmp(number(p.debt.Owed)) < 0 {
		return has.String()
	}
	return "max"
}

// leftover is what both legs must keep, USD · 10⁸, where neither is cleared: the
// ledger's 1,000 and a dollar for what moves meanwhile (spec: lending §8.2).
var leftover = big.NewInt(1_001 * 100_000_000)

// leaving is the most to repay that leaves no dust on either leg, in base units;
// 0 if there is no such amount. bonus in bps.
func (p pair) leaving(bonus uint64) string {
	owedValue := number(p.debt.OwedValue)
	taken := proportion(new(big.Int).Sub(p.collateral(), leftover), big.NewInt(10_000), new(big.Int).SetUint64(bonus))
	value := lesser(new(big.Int).Sub(owedValue, leftover), taken)
	if value.Sign() <= 0 {
		return "0"
	}
	return lesser(proportion(number(p.debt.Owed), value, owedValue), p.own.LiquidationFunds()).String()
}

// number reads an amount of an answer; what is none counts as nothing.
func number(s string) *big.Int {
	n, ok := bounded.Integer(s)
	if !ok {
		return new(big.Int)
	}
	return n
}

func lesser(a, b *big.Int) *big.Int {
	if a.Cmp(b) < 0 {
		return a
	}
	return b
}

// proportion is a·b/c, rounded down; 0 where c is.
func proportion(a, b, c *big.Int) *big.Int {
	if c.Sign() == 0 {
		return new(big.Int)
	}
	n := new(big.Int).Mul(a, b)
	return n.Div(n, c)
}

// ceil is r rounded up.
func ceil(r *big.Rat) *big.Int {
	n := new(big.Int).Add(r.Num(), new(big.Int).Sub(r.Denom(), big.NewInt(1)))
	return n.Div(n, r.Denom())
}

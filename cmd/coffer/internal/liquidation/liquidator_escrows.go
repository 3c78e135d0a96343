package liquidation

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/big"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/coffer-network/coffer/cmd/coffer/internal/cli"
	"github.com/coffer-network/coffer/cmd/coffer/internal/view"
	"github.com/coffer-network/coffer/internal/bounded"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/api/client"
)

const (
	// escrowsPerRound is the size of the page of loans at risk that one round reads.
	escrowsPerRound = 200
	// A node allows 150 calls in the default interval. An attempt takes up to six, and following a liquidation one.
	attemptsPerRound, followedPerRound = 10, 20
	// Learning that a loan rests after a refund takes two calls, so it does not count as an attempt.
	examinedPerRound = 30
	// In the last three days before the exit block, the rest does not grow, so that it cannot outlast the loan.
	lastChanceBlocks = 3 * 144
	// After a refund, the bot leaves a loan alone for firstRest, and for twice as long after each further one. Every
	// attempt ties up its supply for an hour. It never gives up, because lenders lose a loan that is not collected.
	firstRest, longestRest = time.Hour, 24 * time.Hour
	// refundsCountFor is how long a refund lengthens the rest.
	refundsCountFor = 7 * 24 * time.Hour
	// rejectedRest follows a request that the ledger rejected, and a failed attempt for which other loans had to wait.
	rejectedRest = time.Minute

	skipGuardians = "GUARDIANS_REFUSED"
)

// botEscrow is the bot's liquidation of an escrow loan. Amounts are base units.
type botEscrow struct {
	Borrower string `json:"borrower"`
	Debt     string `json:"debt"` // the pool
	Repaid   string `json:"repaid"`
	Sats     string `json:"sats"`
	Profit   string `json:"profit"` // USD · 10⁸ at the liquidation, after the margin
	TxID     string `json:"txid"`
}

// escrowBot liquidates escrow loans after the bot's other work, and follows each until it is collected or refunded.
type escrowBot struct {
	*bot
	payee     string // CAIP-10
	marginBps uint64

	scan     client.AtRiskScan
	prices   map[string]price       // of this round, by pool
	now      time.Time              // ledger time
	open     map[string]botEscrow   // by borrower, like the other maps
	refunds  map[string][]time.Time // those that the bot has seen itself
	resting  map[string]time.Time
	reported map[string]string // the last reason for skipping
	listed   map[string]bool   // in this pass through the list
}

// price is the range of a whole token's value, in USD · 10⁸.
type price struct {
	low, high *big.Int
	decimals  uint8
}

func newEscrowBot(b *bot, marginBps uint64) *escrowBot {
	return &escrowBot{
		bot: b, marginBps: marginBps, open: map[string]botEscrow{}, refunds: map[string][]time.Time{},
		resting: map[string]time.Time{}, reported: map[string]string{}, listed: map[string]bool{},
	}
}

func (b *escrowBot) round(ctx context.Context) error {
	c := b.Liquidator.Client
	cluster, err := c.Cluster(ctx)
	if err != nil {
		return err
	}
	b.now, b.prices = cluster.LedgerTime, map[string]price{}
	if err := b.follow(ctx); err != nil {
		return err
	}
	page, last, err := b.scan.Next(ctx, c, escrowsPerRound)
	if err != nil {
		return err
	}
	worthwhile, err := b.weighAll(ctx, page.Escrows[:min(len(page.Escrows), escrowsPerRound)])
	if err != nil {
		return err
	}
	if len(worthwhile) > attemptsPerRound {
		if worthwhile, err = b.affordableFirst(ctx, worthwhile); err != nil {
			return err
		}
	}
	var attempts int
	for _, e := range worthwhile[:min(len(worthwhile), examinedPerRound)] {
		code, err := b.liquidate(ctx, e)
		if err != nil {
			return err
		}
		if code != "" && len(worthwhile) > attemptsPerRound && !b.now.Before(b.resting[e.ID]) {
			b.resting[e.ID] = b.now.Add(rejectedRest)
		}
		if b.skip(e.ID, code); code != skipGuardians {
			attempts++
		}
		if attempts == attemptsPerRound {
			break
		}
	}
	if last {
		maps.DeleteFunc(b.reported, func(id, _ string) bool { return !b.listed[id] })
		clear(b.listed)
	}
	maps.DeleteFunc(b.resting, func(_ string, until time.Time) bool { return !b.now.Before(until) })
	maps.DeleteFunc(b.refunds, func(_ string, at []time.Time) bool { return b.now.Sub(at[len(at)-1]) > refundsCountFor })
	return nil
}

// follow reports the bot's liquidations that have been collected or refunded.
func (b *escrowBot) follow(ctx context.Context) error {
	ids := slices.Collect(maps.Keys(b.open))
	rand.Shuffle(len(ids), func(i, j int) { ids[i], ids[j] = ids[j], ids[i] })
	for _, id := range ids[:min(len(ids), followedPerRound)] {
		own := b.open[id]
		e, err := b.Liquidator.Client.Escrow(ctx, id)
		switch {
		case client.IsCode(err, "UNKNOWN_ACCOUNT"):
			b.say(botEvent{Event: "warning", Warning: "the node no longer knows the escrow loan " + id + ": check coffer history for its result"})
		case err != nil:
			return err
		case e.Collection == nil || e.Collection.Liquidator != b.Account:
			b.refunds[id] = append(b.refunds[id], b.now)
			b.say(botEvent{Event: "refunded", Escrow: &own})
		case e.Collection.Final:
			own.Repaid, own.Sats, own.TxID = e.Collection.Repaid, e.Collection.Seized, e.Collection.TxID
			b.say(botEvent{Event: "collected", Escrow: &own})
		default:
			continue
		}
		delete(b.open, id)
	}
	return nil
}

// weighAll returns the loans whose quotes are profitable, the most profitable first.
func (b *escrowBot) weighAll(ctx context.Context, list []client.AtRiskEscrow) (worthwhile []client.AtRiskEscrow, err error) {
	profits := map[string]*big.Int{}
	for _, e := range list {
		b.listed[e.ID] = true
		if _, open := b.open[e.ID]; open || b.now.Before(b.resting[e.ID]) || e.Code == "HEALTHY" {
			continue
		}
		if e.Code != "OK" || e.Quote == nil {
			b.skip(e.ID, e.Code)
			continue
		}
		if profits[e.ID], err = b.profit(ctx, e.Pool, *e.Quote); err != nil {
			return nil, err
		}
		if profits[e.ID].Cmp(b.Least) < 0 {
			b.skip(e.ID, client.SkipUnprofitable)
			continue
		}
		worthwhile = append(worthwhile, e)
	}
	slices.SortStableFunc(worthwhile, func(x, y client.AtRiskEscrow) int { return profits[y.ID].Cmp(profits[x.ID]) })
	return worthwhile, nil
}

// affordableFirst moves the loans that exceed the bot's funds to the end, where they do not use up a round's attempts.
func (b *escrowBot) affordableFirst(ctx context.Context, list []client.AtRiskEscrow) ([]client.AtRiskEscrow, error) {
	own, err := b.Liquidator.Client.Account(ctx, b.Account)
	if err != nil {
		return nil, err
	}
	funds := map[string]*big.Int{}
	for _, p := range own.Health.Positions {
		funds[p.Pool] = p.LiquidationFunds()
	}
	var affordable, others []client.AtRiskEscrow
	for _, e := range list {
		if cost, ok := bounded.Integer(e.Quote.Repaid); ok && funds[e.Pool] != nil && cost.Cmp(funds[e.Pool]) <= 0 {
			affordable = append(affordable, e)
		} else {
			others = append(others, e)
		}
	}
	return append(affordable, others...), nil
}

// profit values a liquidation in USD · 10⁸, as if bitcoin fell by the margin before the coins arrive.
func (b *escrowBot) profit(ctx context.Context, pool string, q client.CollectionAmounts) (*big.Int, error) {
	received, err := b.value(ctx, client.EscrowPool, q.Seized, func(p price) *big.Int { return p.low })
	if err != nil {
		return nil, err
	}
	paid, err := b.value(ctx, pool, q.Repaid, func(p price) *big.Int { return p.high })
	if err != nil {
		return nil, err
	}
	received.Mul(received, new(big.Int).SetUint64(10_000-b.marginBps)).Quo(received, big.NewInt(10_000))
	return received.Sub(received, paid), nil
}

// value prices an amount at one side of its pool's price.
func (b *escrowBot) value(ctx context.Context, id, units string, side func(price) *big.Int) (*big.Int, error) {
	p, err := b.priceOf(ctx, id)
	if err != nil {
		return nil, err
	}
	amount, ok := bounded.Integer(units)
	if side(p) == nil || !ok {
		return nil, fmt.Errorf("the node's quote for an escrow loan has no amount or price for %s", id)
	}
	return amount.Mul(amount, side(p)).Quo(amount, new(big.Int).Exp(big.NewInt(10), big.NewInt(int64(p.decimals)), nil)), nil
}

// priceOf returns the venues' price, or else the oracle's. It reads each once in a round.
func (b *escrowBot) priceOf(ctx context.Context, id string) (price, error) {
	if p, known := b.prices[id]; known {
		return p, nil
	}
	pool, err := b.Liquidator.Client.Pool(ctx, id)
	if err != nil {
		return price{}, err
	}
	p := price{decimals: pool.Decimals}
	if b.VenuePrice != nil {
		p.low = b.VenuePrice(ctx, b.assets[id].PriceSymbol())
	}
	if p.high = p.low; p.low == nil && pool.Price != nil {
		p.low, _ = bounded.Integer(pool.Price.Low)
		p.high, _ = bounded.Integer(pool.Price.High)
	}
	b.prices[id] = p
	return p, nil
}

// liquidate returns the reason why the loan was left alone, or "".
func (b *escrowBot) liquidate(ctx context.Context, e client.AtRiskEscrow) (code string, err error) {
	c := b.Liquidator.Client
	if until := b.restUntil(ctx, e.ID); b.now.Before(until) {
		b.resting[e.ID] = until
		return skipGuardians, nil
	}
	action, err := c.PrepareEscrowLiquidation(ctx, b.Signer.ID(), b.Account, e.ID, e.Pool, b.payee)
	if err != nil {
		return "", err
	}
	p, err := c.Preview(ctx, action)
	switch {
	case err != nil:
		return "", err
	case p.Code != "OK":
		return p.Code, nil
	case p.Collection == nil:
		return "", errors.New("the node previews the liquidation of an escrow loan without its amounts")
	}
	profit, err := b.profit(ctx, e.Pool, p.Collection.CollectionAmounts)
	if err != nil || profit.Cmp(b.Least) < 0 {
		return client.SkipUnprofitable, err
	}
	_, err = c.Submit(ctx, b.Signer, action)
	if rejected, ok := errors.AsType[*client.Problem](err); ok && rejected.LogIndex != 0 {
		b.resting[e.ID] = b.now.Add(rejectedRest)
		return rejected.Code, nil
	}
	if err != nil {
		return "", err
	}
	own := botEscrow{e.ID, e.Pool, p.Collection.Repaid, p.Collection.Seized, profit.String(), p.Collection.TxID}
	b.open[e.ID] = own
	b.say(botEvent{Event: "seized", Escrow: &own})
	return "", nil
}

// refundsOf returns the times of a loan's recent refunds. The node's history has those of earlier runs and of other
// liquidators too, but may be short.
func (b *escrowBot) refundsOf(ctx context.Context, id string) (times []time.Time) {
	if h, err := b.Liquidator.Client.History(ctx, id, "", 50); err == nil {
		for _, row := range h.Rows {
			if row.Kind == ledger.EventEscrowUndone && b.now.Sub(row.Time) < refundsCountFor {
				times = append(times, row.Time)
			}
		}
	}
	times = slices.CompactFunc(times, time.Time.Equal) // A refund has a row for the event, and one for the debt.
	if len(b.refunds[id]) > len(times) {
		return b.refunds[id]
	}
	return times
}

// restUntil returns the end of the rest after a loan's last refund.
func (b *escrowBot) restUntil(ctx context.Context, id string) time.Time {
	refunds := b.refundsOf(ctx, id)
	if len(refunds) == 0 {
		return time.Time{}
	}
	rest := min(firstRest<<min(len(refunds)-1, 8), longestRest)
	if e, err := b.Liquidator.Client.Escrow(ctx, id); err == nil && e.Height+lastChanceBlocks >= e.Terms.Exit {
		rest = firstRest
	}
	return slices.MaxFunc(refunds, time.Time.Compare).Add(rest)
}

// skip reports a loan that is left alone, if the reason is new.
func (b *escrowBot) skip(id, code string) {
	if code != "" && code != b.reported[id] {
		s := client.Skipped{Borrower: id, Code: code}
		if code == skipGuardians {
			s.Detail = "the guardians did not sign its last liquidation, so the next attempt is at " + b.resting[id].UTC().Format(time.RFC3339)
		}
		b.say(botEvent{Event: "skipped", Skipped: &s})
	}
	b.reported[id] = code
}

// escrowWords describes an event of an escrow loan. repaid is its formatted amount.
func escrowWords(event string, e *botEscrow, repaid string) string {
	switch event {
	case "seized":
		return fmt.Sprintf("liquidated the escrow loan %s: repaid %s, to receive %s once the guardians sign, expected profit %s",
			e.Borrower, repaid, view.Bitcoin(e.Sats), cli.USD(e.Profit))
	case "collected":
		return fmt.Sprintf("received %s from the escrow loan %s in transaction %s", view.Bitcoin(e.Sats), e.Borrower, e.TxID)
	}
	return fmt.Sprintf("the liquidation of the escrow loan %s was undone, and %s is back in your account", e.Borrower, repaid)
}

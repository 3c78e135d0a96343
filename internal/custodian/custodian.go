// Package custodian takes a coin for a custodian and returns it, through the custodian's own wallet. It holds no
// Bitcoin key and builds no transaction. coffer custodian run and the testnet's demo use it.
package custodian

import (
	"context"
	"fmt"
	"math/big"
	"time"

	"github.com/coffer-network/coffer/internal/bounded"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/node/api/client"
	"github.com/coffer-network/coffer/node/api/display"
)

const (
	// A coin is taken with a health factor of at least 1.5, and returned below 1.2. Both are in basis points.
	takeHealthBps   = 15_000
	returnHealthBps = 12_000

	// FeeReserveSats is the BTC supply that a new coin needs. It repays that much of the debt at once, so the coin is
	// larger than the debt, and also pays the network fees of the payout and of the return.
	FeeReserveSats = 100_000
)

// The kinds of an Event.
const (
	Waiting   = "waiting"   // there is no coin, and none can be taken now
	Taken     = "taken"     // a coin was requested
	Holding   = "holding"   // the coin needs nothing
	Returning = "returning" // the wallet has sent the return, which is not credited yet
	Warning   = "warning"   // the operator must act
)

// Event is the state of the custodian after a round.
type Event struct {
	Kind string `json:"event"`
	Text string `json:"text"`

	Placement *client.Placement `json:"placement,omitempty"`
}

// Keeper looks after the coin of one account.
type Keeper struct {
	Client  *client.Client   // with the pin against which the repay address is verified
	Others  []*client.Client // other operators' nodes, which confirm the state of the coin and its repay address
	Signer  client.Signer
	Bitcoin client.Asset
	Account string
	To      string // the address for a coin; empty for that of the signer
	MaxSats int64  // the largest coin to take or to return; 0 means no limit

	// Records is the beginning of the names of the files that record the returns.
	Records string
	// Pay has the custodian's wallet send an amount in satoshi. It is called at most once for each coin.
	Pay func(ctx context.Context, address string, sats int64) error
	// Now is this machine's clock.
	Now func() time.Time
}

// Round does what is due, and describes the resulting state. After an error it can be called again.
func (k *Keeper) Round(ctx context.Context) (Event, error) {
	a, err := k.confirmedAccount(ctx)
	if err != nil {
		return Event{}, err
	}
	// Every round verifies the address, so that a problem shows before a deadline runs.
	repay, err := k.Client.DepositAddress(ctx, k.Account, k.Bitcoin, client.Repay, k.Others...)
	f := factsOf(a)
	switch {
	case err != nil && a.Placement != nil && (a.Placement.Deadline != nil || f.unhealthy):
		return Event{Placement: a.Placement}, fmt.Errorf("the coin should be returned now, but its repay address is not verified: %w", err)
	case err != nil:
		return Event{Placement: a.Placement}, fmt.Errorf("no coin can be taken or returned without a verified repay address: %w", err)
	case a.Placement == nil:
		return k.take(ctx, a)
	}
	e, err := k.keep(ctx, a.Placement, f, repay.Pay())
	e.Placement = a.Placement
	return e, err
}

// keep decides by the confirmed facts alone. The other fields of p serve for the messages.
func (k *Keeper) keep(ctx context.Context, p *client.Placement, f facts, repay string) (Event, error) {
	switch recorded, err := k.recorded(p); {
	case err != nil:
		return Event{}, err
	case f.arriving:
		return event(Returning, "The return is in a block, and is waiting for confirmations."), nil
	case recorded != nil:
		return k.follow(p, *recorded), nil
	case f.phase == client.PlacementSending:
		return event(Holding, "The coin is on its way, as payout %d.", f.outflow), nil
	case f.sats <= FeeReserveSats || k.MaxSats > 0 && f.sats > k.MaxSats:
		return event(Warning, "The coin is unknown or larger than the limit, so you must return it yourself: run coffer custodian status."), nil
	case f.phase == client.PlacementKept && !f.unhealthy:
		return event(Holding, "The coin of %s is kept, and earns the fee.", coins(f.sats)), nil
	case f.halted && f.unhealthy && f.phase != client.PlacementDefaulted:
		return event(Warning, "The health factor is below 1.2, but Bitcoin payouts are halted. Add collateral, because a halt delays a liquidation only for a time."), nil
	case f.halted:
		return event(Warning, "The coin should be returned, but Bitcoin payouts are halted. It will be returned after the halt."), nil
	}
	// The wallet may hold only the coin, and needs the rest for its fee. A surplus becomes supply.
	return k.giveBack(ctx, p, record{Time: k.Now().UTC(), Address: repay, Sats: f.sats - FeeReserveSats/2})
}

// take requests the largest coin that the room, the collateral and MaxSats allow.
func (k *Keeper) take(ctx context.Context, a *client.Account) (Event, error) {
	terms, err := k.Client.Custodians(ctx, "", 1)
	if err != nil {
		return Event{}, err
	}
	supplied := number(bitcoinOf(a).Supplied)
	switch {
	case a.HasDebt():
		return event(Warning, "The account has debt, so it cannot take a coin. Run coffer repay to see how to repay it."), nil
	case terms.ShareBps == 0:
		return event(Waiting, "This cluster's members have not voted for custodians."), nil
	case supplied < FeeReserveSats-1: // A supply is rounded down.
		return event(Warning, "A coin needs a BTC supply of %s for network fees. Run coffer supply btc to see where to send it.", coins(FeeReserveSats)), nil
	case number(terms.Room) == 0:
		return event(Waiting, "The pool has no room for another coin."), nil
	}
	sats, err := k.affordable(ctx, a)
	if err != nil {
		return Event{}, err
	}
	if sats = min(sats, number(terms.Room)); k.MaxSats > 0 {
		sats = min(sats, k.MaxSats)
	}
	if sats < number(terms.Minimum) {
		return event(Waiting, "The collateral is too small for a coin of %s at a health factor of 1.5.", coins(number(terms.Minimum))), nil
	}
	return k.request(ctx, sats)
}

// affordable estimates the largest coin at which the account's other collateral keeps its health factor high enough.
func (k *Keeper) affordable(ctx context.Context, a *client.Account) (int64, error) {
	pools, err := k.Client.Pools(ctx)
	if err != nil {
		return 0, err
	}
	var weighted, price float64 // The preview checks the result exactly.
	for _, pool := range pools.Pools {
		for _, at := range a.Health.Positions {
			if at.Pool == pool.ID && at.Pool != client.CustodyPool && decimal(at.Supplied) > 0 {
				weighted += decimal(at.SuppliedValue) * decimal(at.Collateral) / decimal(at.Supplied) * float64(pool.LT)
			}
		}
		if pool.ID == client.CustodyPool && pool.Price != nil {
			price = decimal(pool.Price.High)
		}
	}
	if price <= 0 {
		return 0, nil
	}
	const allSats, step = 21e14, 10_000 // Rounding down to a step leaves a margin.
	return int64(min(weighted/takeHealthBps/price*1e8, allSats)) / step * step, nil
}

// request signs for a coin, if its preview succeeds with a good health factor. The ledger allows one coin for each
// account, so a request that is repeated after a crash takes no second one.
func (k *Keeper) request(ctx context.Context, sats int64) (Event, error) {
	to := k.To
	if to == "" {
		to = k.Signer.ID().String()
	}
	payout := client.Payout{Pool: client.CustodyPool, Amount: fmt.Sprint(sats), To: to}
	action, err := k.Client.PreparePayout(ctx, address.ActionTakeCustody, k.Signer.ID(), k.Account, payout)
	if err != nil {
		return Event{}, err
	}
	switch preview, err := k.Client.Preview(ctx, action); {
	case err != nil:
		return Event{}, err
	case preview.Code != "OK":
		return event(Waiting, "A request for a coin would be rejected: %s (%s).", preview.Detail, preview.Code), nil
	case preview.After == nil || preview.After.HealthFactor == nil || below(*preview.After.HealthFactor, takeHealthBps):
		return event(Waiting, "A coin would leave the health factor below 1.5."), nil
	case number(preview.Fee) > FeeReserveSats/2:
		return event(Waiting, "Bitcoin's network fees are too high to take a coin."), nil
	}
	if err := k.checkRecords(); err != nil {
		return Event{}, fmt.Errorf("no coin was taken, because its return could not be recorded: %w", err)
	}
	r, err := k.Client.Submit(ctx, k.Signer, action)
	if err != nil {
		return Event{}, err
	}
	return event(Taken, "Payout %d sends a coin of %s to %s.", r.Outflow, coins(sats), action.Command.To.Address), nil
}

func event(kind, format string, args ...any) Event {
	return Event{Kind: kind, Text: fmt.Sprintf(format, args...)}
}

func bitcoinOf(a *client.Account) client.Position {
	for _, at := range a.Health.Positions {
		if at.Pool == client.CustodyPool {
			return at
		}
	}
	return client.Position{}
}

// decimal reads a number in a node's answer. Anything that is not a natural number counts as 0.
func decimal(text string) float64 {
	n, ok := bounded.Integer(text)
	if !ok || n.Sign() < 0 || n.BitLen() > 256 {
		return 0
	}
	f, _ := n.Float64()
	return f
}

// number is decimal for an amount in satoshi, which a float64 represents exactly.
func number(text string) int64 { return int64(min(decimal(text), 1<<53)) }

func below(healthFactor string, bps float64) bool { return decimal(healthFactor) < bps*1e14 }

func coins(sats int64) string { return display.Exact(big.NewInt(sats), 8) + " BTC" }

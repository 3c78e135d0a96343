package custodian

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/coffer-network/coffer/node/api/client"
)

// A node sees a payment only once it is in a block. Bitcoin takes more than an hour for one about once in 400 times.
const confirmWithin = time.Hour

// giveBack has the wallet repay the debt at the account's verified repay address.
func (k *Keeper) giveBack(ctx context.Context, a *client.Account) (Event, error) {
	p, quote := a.Placement, bitcoinOf(a).Repayment
	if quote == nil {
		return Event{}, errors.New("the node does not say how much to repay")
	}
	if number(quote.Amount) == 0 || number(p.Owed)-number(quote.Incoming) < FeeReserveSats {
		return event(Returning, "A repayment is already on its way."), nil
	}
	asset, err := k.Client.AssetNamed(ctx, client.CustodyPool)
	if err != nil {
		return Event{}, err
	}
	to, err := k.Client.DepositAddress(ctx, k.Account, asset, client.Repay)
	if err != nil {
		return Event{}, err
	}
	// The wallet may hold only the coin, from which it must also pay its fee. A small rest of the debt ends the placement too.
	r := record{Time: k.Now().UTC(), Address: to.Pay(), Sats: number(quote.Amount)}
	if coin := number(p.Amount); coin > FeeReserveSats {
		r.Sats = min(r.Sats, coin-FeeReserveSats/2)
	}
	if err := k.begin(ctx, &r); err != nil {
		return event(Warning, "The coin was not returned: %v. If this lasts, you must return the coin yourself: run coffer custodian status.", err), nil
	}
	if err := k.Pay(ctx, r.Address, r.Sats); err != nil {
		return event(Warning, "The return has failed: %v. %s", err, k.byHand()), nil
	}
	r.Sent = true
	return k.follow(a, r), save(k.recordFile(), r)
}

// follow describes a return that was begun, and warns if it may not arrive in time.
func (k *Keeper) follow(a *client.Account, r record) Event {
	p, seen := a.Placement, int64(0)
	if quote := bitcoinOf(a).Repayment; quote != nil {
		seen = number(quote.Incoming)
	}
	patience := confirmWithin
	if p.Deadline != nil {
		patience = min(patience, max(p.Deadline.Sub(r.Time)/2, time.Minute/2))
	}
	switch {
	case seen >= r.Sats || number(p.Owed)-seen < FeeReserveSats:
		return event(Returning, "The return is in a block, and is waiting for confirmations.")
	case !r.Sent:
		return event(Warning, "The wallet was asked to send %s to %s, but may not have done so. %s", coins(r.Sats), r.Address, k.byHand())
	case k.Now().Sub(r.Time) > patience:
		return event(Warning, "The return of %s to %s has not ended the placement. If it is unconfirmed, raise its network fee. %s", coins(r.Sats), r.Address, k.byHand())
	}
	return event(Returning, "The wallet has sent %s to %s.", coins(r.Sats), r.Address)
}

func (k *Keeper) byHand() string {
	return fmt.Sprintf("Check your wallet. If no payment is on its way, you must return the coin yourself: run coffer custodian status, "+
		"or delete %s to have the wallet asked again.", k.recordFile())
}

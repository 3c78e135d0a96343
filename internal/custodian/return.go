package custodian

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/coffer-network/coffer/internal/userfile"
	"github.com/coffer-network/coffer/node/api/client"
)

// A node sees a payment only once it is in a block. Bitcoin takes more than an hour for one about once in 400 times.
const confirmWithin = time.Hour

// record is written before the wallet is asked to return a coin, so that no crash leads to a second payment.
type record struct {
	Time    time.Time `json:"time"`
	Address string    `json:"address"`
	Sats    int64     `json:"sats"`
	Sent    bool      `json:"sent"` // the wallet has reported success
}

// recordFile names the record of a placement. It stays after the return, because a node that lags may show that
// placement again.
func (k *Keeper) recordFile(p *client.Placement) string {
	return fmt.Sprintf("%s.return-%s-%d", k.Records, k.Account, p.Outflow)
}

// recorded returns the record of a placement's return, or nil if there is none.
func (k *Keeper) recorded(p *client.Placement) (*record, error) {
	var r record
	err := userfile.ReadJSON(k.recordFile(p), 1<<10, &r)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	return &r, err
}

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
	// The quote allows for hours at the pool's highest rate, which a large coin may not cover. The wallet must keep
	// enough for its fee, and a small remainder ends the placement too.
	r := record{Time: k.Now().UTC(), Address: to.Pay(), Sats: min(number(quote.Amount), max(number(p.Amount), number(p.Owed))-FeeReserveSats/2)}
	file := k.recordFile(p)
	if err := os.MkdirAll(filepath.Dir(file), 0o700); err != nil {
		return Event{}, err
	}
	if err := userfile.Create(file, func(f *os.File) error { return json.NewEncoder(f).Encode(r) }); err != nil { // It also excludes a second daemon.
		return Event{}, fmt.Errorf("the coin was not returned, because that could not be recorded: %w", err)
	}
	if err := k.Pay(ctx, r.Address, r.Sats); err != nil {
		return event(Warning, "The return has failed: %v. %s", err, k.byHand(p)), nil
	}
	r.Sent = true
	text, _ := json.Marshal(r) // A record has nothing that cannot be encoded.
	return k.follow(a, r), userfile.Write(file, text, userfile.Edit)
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
	case number(p.Owed)-seen < FeeReserveSats:
		return event(Returning, "The return is in a block, and is waiting for confirmations.")
	case !r.Sent:
		return event(Warning, "The wallet was asked to send %s to %s, but may not have done so. %s", coins(r.Sats), r.Address, k.byHand(p))
	case k.Now().Sub(r.Time) > patience:
		return event(Warning, "The return of %s to %s has not ended the placement. If it is unconfirmed, raise its network fee. %s", coins(r.Sats), r.Address, k.byHand(p))
	}
	return event(Returning, "The wallet has sent %s to %s.", coins(r.Sats), r.Address)
}

func (k *Keeper) byHand(p *client.Placement) string {
	return fmt.Sprintf("Check your wallet. If no payment is on its way, you must return the coin yourself: run coffer custodian status, "+
		"or delete %s to have the wallet asked again.", k.recordFile(p))
}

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

// checkRecords returns an error if no return could be recorded.
func (k *Keeper) checkRecords() error {
	dir := filepath.Dir(k.Records)
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	f, err := os.CreateTemp(dir, ".return-")
	if err != nil {
		return err
	}
	return errors.Join(f.Close(), os.Remove(f.Name()))
}

// giveBack records a payment, and has the wallet make it.
func (k *Keeper) giveBack(ctx context.Context, p *client.Placement, r record) (Event, error) {
	file, err := k.recordFile(p), k.checkRecords()
	if err == nil {
		err = userfile.Create(file, func(f *os.File) error { return json.NewEncoder(f).Encode(r) }) // It also excludes a second daemon.
	}
	if err != nil {
		return Event{}, fmt.Errorf("the coin was not returned, because that could not be recorded: %w", err)
	}
	if err := k.Pay(ctx, r.Address, r.Sats); err != nil {
		return event(Warning, "The return has failed: %v. %s", err, k.byHand(p)), nil
	}
	r.Sent = true
	text, _ := json.Marshal(r) // A record has nothing that cannot be encoded.
	return k.follow(p, r), userfile.Write(file, text, userfile.Edit)
}

// follow describes a return that was begun, and warns if it may not arrive in time.
func (k *Keeper) follow(p *client.Placement, r record) Event {
	patience := confirmWithin
	if p.Deadline != nil {
		patience = min(patience, max(p.Deadline.Sub(r.Time)/2, time.Minute/2))
	}
	switch {
	case !r.Sent:
		return event(Warning, "The wallet was asked to send %s to %s, but may not have done so. %s", coins(r.Sats), r.Address, k.byHand(p))
	case !ends(p, r.Sats):
		return event(Warning, "The wallet has sent %s, but the debt has outgrown the coin. Pay the rest yourself: run coffer custodian status.", coins(r.Sats))
	case k.Now().Sub(r.Time) > patience:
		return event(Warning, "The return of %s to %s has not ended the placement. If it is unconfirmed, raise its network fee. "+
			"If it is confirmed, pay the rest that coffer custodian status shows.", coins(r.Sats), r.Address)
	}
	return event(Returning, "The wallet has sent %s to %s.", coins(r.Sats), r.Address)
}

func (k *Keeper) byHand(p *client.Placement) string {
	return fmt.Sprintf("Check your wallet. If no payment is on its way, you must return the coin yourself: run coffer custodian status, "+
		"or delete %s to have the wallet asked again.", k.recordFile(p))
}

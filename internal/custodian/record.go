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
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/node/api/client"
)

// The wallet pays once for each debt that the cluster has certified, so that neither a crash nor a dishonest node leads
// to a second payment. Two files record that. One exists from just before a payment until the debt is proven to be gone.
// The other keeps the account's nonce at that time, below which a proof of debt is outdated.

// record is a payment that the wallet was asked to make.
type record struct {
	Time    time.Time `json:"time"`
	Nonce   uint64    `json:"nonce"` // of the account, in the proof of its debt
	Address string    `json:"address"`
	Sats    int64     `json:"sats"`
	Sent    bool      `json:"sent"` // the wallet has reported success
}

func (k *Keeper) recordFile() string { return k.Records + ".return-" + k.Account }
func (k *Keeper) nonceFile() string  { return k.Records + ".returned-" + k.Account }

// load reads a file, and returns nil if it does not exist.
func load[T any](file string) (*T, error) {
	var v T
	err := userfile.ReadJSON(file, 1<<10, &v)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	return &v, err
}

func save(file string, v any) error {
	text, err := json.Marshal(v)
	if err = errors.Join(err, os.MkdirAll(filepath.Dir(file), 0o700)); err != nil {
		return err
	}
	return userfile.Write(file, text, userfile.Edit)
}

// certified returns the account's certified nonce, and the shares of its BTC debt. A share is worth at least a satoshi.
func (k *Keeper) certified(ctx context.Context) (nonce uint64, shares fixed.Int) {
	row := k.Client.CertifiedAccount(ctx, k.Account)
	return row.Nonce, row.Position(client.CustodyPool).Debt
}

// begin records a payment, if the cluster has certified a debt that justifies it.
func (k *Keeper) begin(ctx context.Context, r *record) error {
	outdated, err := load[uint64](k.nonceFile())
	if err != nil {
		return err
	}
	nonce, shares := k.certified(ctx)
	if r.Nonce = nonce; outdated != nil && nonce <= *outdated || shares.Less(fixed.New(uint64(r.Sats/2))) { // A proof lacks the value of a share.
		return fmt.Errorf("the node has not proven a debt of %s", coins(r.Sats))
	}
	if err := os.MkdirAll(filepath.Dir(k.recordFile()), 0o700); err != nil {
		return err
	}
	return userfile.Create(k.recordFile(), func(f *os.File) error { return json.NewEncoder(f).Encode(r) }) // It also excludes a second daemon.
}

// finish deletes the record of a payment once its debt is proven to be gone. It reports whether there is no record.
func (k *Keeper) finish(ctx context.Context) (bool, error) {
	r, err := load[record](k.recordFile())
	if r == nil || err != nil {
		return err == nil, err
	}
	nonce, shares := k.certified(ctx)
	if nonce < r.Nonce || !shares.IsZero() {
		return false, nil
	}
	if err := save(k.nonceFile(), nonce); err != nil {
		return false, err
	}
	return true, os.Remove(k.recordFile())
}

// checkRecords returns an error if a return could not be recorded.
func (k *Keeper) checkRecords() error {
	outdated, err := load[uint64](k.nonceFile())
	if err != nil {
		return err
	} else if outdated == nil {
		outdated = new(uint64)
	}
	return save(k.nonceFile(), outdated)
}

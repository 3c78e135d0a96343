package node

import (
	"cmp"
	"context"
	"path/filepath"
	"time"

	"filippo.io/age"

	"github.com/coffer-network/coffer/node/internal/journal"
	"github.com/coffer-network/coffer/node/internal/objectstore"
	"github.com/coffer-network/coffer/node/keybackup"
)

// JournalCheck is the result of CheckJournal.
type JournalCheck struct {
	Location string    `json:"location"`
	Height   uint64    `json:"height"`            // up to which the journal was replayed
	Time     time.Time `json:"time,omitzero"`     // the ledger time at that height
	Problem  string    `json:"problem,omitempty"` // why the journal is unreadable, damaged or closed
}

// CheckJournal replays the journal that a backup names, and returns nil if there is none. If location or
// credentialsFile is not empty, it replaces the one in the backup. An error concerns the backup itself.
func CheckJournal(ctx context.Context, backup, location, credentialsFile string, by ...age.Identity) (*JournalCheck, error) {
	h, err := keybackup.ReadBackupHeader(backup)
	if err != nil || h.Journal == "" && location == "" {
		return nil, err
	}
	named, g, err := keybackup.ReadJournal(backup, by...)
	if err != nil {
		return nil, err
	}
	src := journal.Source{Location: cmp.Or(location, named.Location), Credentials: credentialsFile, Genesis: g, Member: h.Node}
	if !filepath.IsAbs(src.Location) {
		src.Credentials = cmp.Or(credentialsFile, named.Credentials)
	}
	if err := objectstore.Validate(src.Location, src.Credentials); err != nil {
		return &JournalCheck{Problem: err.Error()}, nil //nolint:nilerr // The location is omitted, because it may contain a secret.
	}
	check := &JournalCheck{Location: src.Location}
	if sum, err := journal.Verify(ctx, src, named.ID); err != nil {
		check.Problem = err.Error()
	} else {
		check.Height, check.Time = sum.State.Height, time.UnixMilli(int64(sum.State.Millis)).UTC()
		check.Problem = cmp.Or(sum.NoWitness, sum.MissingRecords)
	}
	return check, nil
}

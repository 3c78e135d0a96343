package keeping

import (
	"errors"
	"time"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/internal/signing"
	"github.com/coffer-network/coffer/tss/keystore"
)

const (
	pruneEvery = time.Hour
	pruneAgain = 5 * time.Second // while records remain
	// sessionLifeMillis is how long the keystore remembers a payout's session. An attempt is replaced after at most
	// an hour, and the API reports the sessions of a batch until it is archived, a day after it is done.
	sessionLifeMillis = 2 * 24 * 3_600_000
)

// pruner deletes the keystore's records of finished payouts.
//
// It needs no certificate. If the history is rewound or recovered and a batch opens again, a deleted signature is made
// again for the same bytes, and an attempt whose sessions were forgotten is abandoned for the next one.
type pruner struct {
	keys *keystore.Keystore
	due  time.Time
}

// pruneIfDue deletes the signatures of archived batches and forgets old sessions. v must be proven.
func (p *pruner) pruneIfDue(v *ledger.State, now time.Time) error {
	// Before the first segment, the node may still return to a release that would join forgotten sessions again.
	if v.Archive.Segments == 0 || now.Before(p.due) {
		return nil
	}
	archived := func(batch uint64) bool {
		_, present := v.Batches.Get(batch)
		return !present && v.BatchDone(batch)
	}
	// One wrong clock must not make the keystore reject current attempts.
	millis := min(v.Millis, uint64(now.UnixMilli()))
	sessions, err1 := p.keys.ForgetSessions(millis - min(millis, sessionLifeMillis))
	signatures, err2 := p.keys.DeleteSignatures(archived)
	records, err3 := p.keys.DeleteValues(func(name string) bool { return archived(signing.BatchOfRecord(name)) })
	if p.due = now.Add(pruneEvery); sessions || signatures || records {
		p.due = now.Add(pruneAgain)
	}
	return errors.Join(err1, err2, err3)
}

package keystore

import (
	"encoding/binary"
	"errors"
	"fmt"
	"slices"

	"github.com/dgraph-io/badger/v4"
)

// This file deletes the records of finished payouts. A watermark takes the place of forgotten sessions: it is on disk
// before any of them is deleted, it never falls, and no session that was planned before it can be joined.
//
// The watermark is a time and not a batch number, because a disaster recovery uses batch numbers again. A session's
// date is a record of its own, so releases that know no dates still read its line of the joined set.

// ErrSessionExpired means that a session was planned so long ago that the keystore may have forgotten joining it.
var ErrSessionExpired = errors.New("keystore: the session was planned too long ago")

// maxPruned bounds the sessions, signatures or values that one call deletes, and with that its memory and duration.
const maxPruned = 5_000

var watermarkKey = recordKey{prefixWatermark}

func joinedKey(session []byte) recordKey { return append(recordKey{prefixJoined}, session...) }

// parseDatedKey is the inverse of the encoding in date.
func parseDatedKey(key recordKey) (session [32]byte, plannedMillis uint64, ok bool) {
	if len(key) != 1+8+32 {
		return session, 0, false
	}
	return [32]byte(key[9:]), binary.BigEndian.Uint64(key[1:]), true
}

// date records when a session was planned, unless that is before the watermark.
func (k *Keystore) date(txn *badger.Txn, session [32]byte, plannedMillis uint64) error {
	mark, err := k.watermark(txn)
	if err != nil {
		return err
	}
	if plannedMillis < mark {
		return ErrSessionExpired
	}
	return k.set(txn, append(binary.BigEndian.AppendUint64(recordKey{prefixDated}, plannedMillis), session[:]...), []byte{1})
}

func (k *Keystore) watermark(txn *badger.Txn) (uint64, error) {
	b, err := k.read(txn, watermarkKey, k.fileKey, k.plainAD(watermarkKey))
	switch {
	case errors.Is(err, ErrNotFound):
		return 0, nil
	case err != nil:
		return 0, err
	case len(b) != 8:
		return 0, &CorruptError{Record: watermarkKey.name(), Err: errors.New("wrong length")}
	}
	return binary.BigEndian.Uint64(b), nil
}

func (k *Keystore) raiseWatermark(millis uint64) error {
	k.watermarkMu.Lock()
	defer k.watermarkMu.Unlock()
	return k.update(func(txn *badger.Txn) error {
		mark, err := k.watermark(txn)
		if err != nil || mark >= millis {
			return err
		}
		return k.set(txn, watermarkKey, binary.BigEndian.AppendUint64(nil, millis))
	})
}

// ForgetSessions deletes the oldest sessions that were planned before beforeMillis. JoinDated then rejects them, and
// all others that are as old. It reports whether another call may find more.
//
// Releases without JoinDated could join the forgotten sessions again, so none may sign with the keystore afterwards.
func (k *Keystore) ForgetSessions(beforeMillis uint64) (more bool, err error) {
	var old []recordKey
	var newest uint64
	err = k.keys(prefixDated, func(key recordKey) error {
		session, planned, ok := parseDatedKey(key)
		if !ok {
			return nil
		}
		if more = len(old) == 2*maxPruned; more || planned >= beforeMillis {
			return errStop
		}
		// The date is authenticated, because a damaged one could leave a session above the watermark.
		if _, err := k.get(key); err == nil {
			old, newest = append(old, joinedKey(session[:]), key), planned
		}
		return nil
	})
	if err == nil && len(old) > 0 {
		err = k.raiseWatermark(newest + 1)
	}
	if err == nil {
		err = k.deleteAll(old)
	}
	if err != nil {
		return false, fmt.Errorf("forget old sessions: %w", err)
	}
	return more, nil
}

// datedSessions returns the key of each session's date.
func (k *Keystore) datedSessions() (map[[32]byte]recordKey, error) {
	dated := map[[32]byte]recordKey{}
	err := k.keys(prefixDated, func(key recordKey) error {
		if session, _, ok := parseDatedKey(key); ok {
			dated[session] = key
		}
		return nil
	})
	return dated, err
}

// UndatedLines is like JoinedLines, without the sessions that have a date.
func (k *Keystore) UndatedLines() ([]JoinedLine, error) {
	dated, err := k.datedSessions()
	if err != nil {
		return nil, fmt.Errorf("read the dates of joined sessions: %w", err)
	}
	return k.joinedExcept(dated)
}

// DeleteSignatures deletes what SaveSignatures stored for obsolete batches. It reports whether another call may find
// more.
func (k *Keystore) DeleteSignatures(obsolete func(batch uint64) bool) (more bool, err error) {
	return k.deleteSome(prefixSignature, func(key recordKey) bool {
		return len(key) > 8 && obsolete(binary.BigEndian.Uint64(key[1:]))
	})
}

// DeleteValues deletes what Put stored under obsolete names. It reports whether another call may find more.
func (k *Keystore) DeleteValues(obsolete func(name string) bool) (more bool, err error) {
	return k.deleteSome(prefixNamed, func(key recordKey) bool { return obsolete(string(key[1:])) })
}

func (k *Keystore) deleteSome(kind byte, obsolete func(recordKey) bool) (more bool, err error) {
	var keys []recordKey
	err = k.keys(kind, func(key recordKey) error {
		if more = len(keys) == maxPruned; more {
			return errStop
		}
		if obsolete(key) {
			keys = append(keys, key)
		}
		return nil
	})
	if err == nil {
		err = k.deleteAll(keys)
	}
	if err != nil {
		return false, fmt.Errorf("delete obsolete records: %w", err)
	}
	return more, nil
}

// deleteAll deletes records in the given order, in several transactions.
func (k *Keystore) deleteAll(keys []recordKey) error {
	const inOneTransaction = 500 // Badger bounds a transaction by its memtable
	for part := range slices.Chunk(keys, inOneTransaction) {
		err := k.update(func(txn *badger.Txn) error {
			for _, key := range part {
				if err := txn.Delete(key); err != nil {
					return err
				}
			}
			return nil
		})
		if err != nil {
			return err
		}
	}
	return nil
}

package recovery

import (
	"bytes"
	"encoding/gob"
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/coffer-network/coffer/internal/atomicfile"
	"github.com/coffer-network/coffer/node/internal/logarchive"
)

// Guardians replay every entry, but no running node applies a recovery, or the entries just before it that were
// never certified. A complete recovery therefore leaves them in a file, and the node adds them to its log archive
// with the first certificate of the new epoch.
const (
	tailFile = "recovered-entries"
	// maxTail is about an hour of an idle cluster's log, and leaves room in the node's recorder. A majority can extend
	// the log for long without the quorum that certifies it.
	maxTail      = logarchive.MaxLinks * 3 / 4
	maxTailBytes = 32 << 20
)

// TailEntry is a log entry, with the epoch that was in force before it.
type TailEntry struct {
	Entry logarchive.Entry
	Epoch uint64
}

// noteTail remembers the last commands of the chosen history.
func (q *Quench) noteTail(epoch uint64, commands ...[]byte) {
	for _, c := range commands {
		q.tail, q.tailBytes = append(q.tail, TailEntry{logarchive.Entry{Command: c}, epoch}), q.tailBytes+len(c)
	}
	for len(q.tail) > maxTail || q.tailBytes > maxTailBytes {
		q.tailBytes -= len(q.tail[0].Entry.Command)
		q.tail[0] = TailEntry{}
		q.tail = q.tail[1:]
	}
}

// writeTail stores the remembered commands, which end at the given height, in the new Raft directory.
func (q *Quench) writeTail(height uint64) (err error) {
	for i := range q.tail {
		if q.tail[i].Entry.Header, err = q.replayed.Header(height + 1 - uint64(len(q.tail)-i)); err != nil {
			return err
		}
	}
	var b bytes.Buffer // The ledger's decoder has the limits of a network message.
	if err := gob.NewEncoder(&b).Encode(q.tail); err != nil {
		return err
	}
	return atomicfile.Write(filepath.Join(q.node.dir, "raft.new", tailFile), b.Bytes())
}

// Resume is called when the node in dir starts after a recovery. It removes the files that a repeated command would
// have needed, and returns the entries that precede the node's log.
func Resume(dir string) (tail []TailEntry, err error) {
	if err := os.RemoveAll(filepath.Join(dir, workDir)); err != nil {
		return nil, err
	}
	b, err := os.ReadFile(filepath.Join(dir, "raft", tailFile))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	err = gob.NewDecoder(bytes.NewReader(b)).Decode(&tail)
	return tail, err
}

package consensus

import (
	"cmp"
	"encoding/hex"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/coffer-network/coffer/ledger"
)

// Checkpoint is a head that other operators told the one of this node: the chain it
// follows has to hold it (spec: consensus R6).
//
// From the genesis file a node believes one set of members after the other, each by
// the certificate of the one before. Members who left long ago and whose keys were
// then sold could certify another history to whoever begins there; they cannot
// change what an honest operator reads off his own node today. A head covers every
// command before it, and so the members: nothing else has to be told.
type Checkpoint struct {
	Height uint64
	Head   ledger.Hash
	// Epoch in force there and its Members' hash. They count where nobody keeps the header
	// of Height any more; the zero Members of one told earlier say nothing.
	Epoch   uint64
	Members ledger.Hash
}

// MaxCheckpoints is more than any committee has operators to ask.
const MaxCheckpoints = 16

// ErrCheckpoint: this node's chain is not the one of a checkpoint.
var ErrCheckpoint = errors.New("the history does not match the configured checkpoint")

// String is HEIGHT:HEAD.
func (p Checkpoint) String() string { return fmt.Sprintf("%d:%s", p.Height, p.Head) }

// Pin is HEIGHT:HEAD:EPOCH:MEMBERS, or "" if the members are not known.
func (p Checkpoint) Pin() string {
	if p.Members == (ledger.Hash{}) {
		return ""
	}
	return fmt.Sprintf("%s:%d:%s", p, p.Epoch, p.Members)
}

// MarshalText writes all that is known, hashes in hex.
func (p Checkpoint) MarshalText() ([]byte, error) { return []byte(cmp.Or(p.Pin(), p.String())), nil }

// UnmarshalText reads HEIGHT:HEAD or HEIGHT:HEAD:EPOCH:MEMBERS.
func (p *Checkpoint) UnmarshalText(b []byte) error {
	var q Checkpoint
	parts := strings.Split(string(b), ":")
	ok := len(parts) == 2 || len(parts) == 4
	for i := 0; ok && i < len(parts); i += 2 {
		n, err := strconv.ParseUint(parts[i], 10, 64)
		h, err1 := hex.DecodeString(parts[i+1])
		if ok = err == nil && err1 == nil && len(h) == len(q.Head); !ok {
			break
		}
		if i == 0 {
			q.Height, q.Head = n, ledger.Hash(h)
		} else {
			q.Epoch, q.Members = n, ledger.Hash(h)
		}
	}
	if !ok || q.Height == 0 {
		return fmt.Errorf("checkpoint %q must have the form HEIGHT:HEAD, as shown by `coffer status` on another operator's node", b)
	}
	*p = q
	return nil
}

// pinned compares one head with the checkpoint of its height.
func (c *Consensus) pinned(height uint64, head ledger.Hash) error {
	for _, p := range c.cfg.Checkpoints {
		if p.Height == height && p.Head != head {
			return fmt.Errorf("%w: the head is %s at height %d, but the checkpoint has %s", ErrCheckpoint, head, p.Height, p.Head)
		}
	}
	return nil
}

// against compares headers in order with the checkpoints among them.
func (c *Consensus) against(hs []ledger.Header) error {
	if len(hs) == 0 {
		return nil
	}
	for _, p := range c.cfg.Checkpoints {
		if p.Height < hs[0].Height || p.Height > hs[len(hs)-1].Height {
			continue
		}
		if err := c.pinned(p.Height, hs[p.Height-hs[0].Height].Head()); err != nil {
			return err
		}
	}
	return nil
}

// ahead is the height of the last checkpoint that this node's chain has not reached, or 0.
// Until then it may follow a history that was made up.
func (c *Consensus) ahead() (height uint64) {
	at := c.now().Height
	for _, p := range c.cfg.Checkpoints {
		if p.Height > at {
			height = max(height, p.Height)
		}
	}
	return height
}

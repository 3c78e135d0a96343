package recovery

import (
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"github.com/coffer-network/coffer/consensus"
	"github.com/coffer-network/coffer/consensus/raftlog"
	"github.com/coffer-network/coffer/internal/userfile"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/tss/keystore"
)

// SeatHistory describes the history file of one member.
type SeatHistory struct {
	consensus.Holding
	File string
	seatAbout

	epoch uint64 // at its end; set only by exportJournal
}

// seatAbout is the metadata that a member adds to its history.
type seatAbout struct {
	Shares   []keystore.ShareID `cbor:"1,keyasint"`
	Restored bool               `cbor:"2,keyasint"` // restored from a backup, and so without a ledger of its own

	Journal   bool   `cbor:"3,keyasint,omitempty"` // the history comes from the member's journal
	NoWitness string `cbor:"4,keyasint,omitempty"` // why it may lack a plan that the member has signed
}

func (n *StoppedNode) about() (h seatAbout, err error) {
	shares, err := n.Keys.Shares()
	if err != nil {
		return h, err
	}
	for _, s := range shares {
		if s.Err == nil && s.State != keystore.Wiped {
			h.Shares = append(h.Shares, s.ID)
		}
	}
	_, h.Restored, err = n.Keys.Restored()
	return h, err
}

// export writes the node's history, which is empty if it has no log.
func (n *StoppedNode) export(w io.Writer) (SeatHistory, error) {
	about, err := n.about()
	if err != nil {
		return SeatHistory{}, err
	}
	return n.exportDisk(w, about)
}

func (n *StoppedNode) exportDisk(w io.Writer, about seatAbout) (h SeatHistory, err error) {
	h.seatAbout = about
	at := filepath.Join(n.dir, "raft")
	if err := os.MkdirAll(at, 0o700); err != nil {
		return h, err
	}
	log, err := raftlog.Open(filepath.Join(at, "log"))
	if err != nil {
		return h, err
	}
	defer log.Close()
	cfg, _, err := n.ledgerAt(at, log)
	if err != nil {
		return h, err
	}
	h.Holding, err = consensus.Export(cfg, ledger.Marshal(h.seatAbout), w)
	return h, err
}

// WriteHistory writes the stopped node's log and the IDs of its key shares to a new file. The file contains
// nothing that must be kept secret from other operators. The node's journal replaces a lost or outdated log.
func WriteHistory(n *StoppedNode, file string) (h SeatHistory, err error) {
	defer n.Keys.Close()
	if n.cfg.Journal != "" {
		return n.writeRecords(context.Background(), file, 0)
	}
	h, err = writeNew(file, n.export)
	return h, WithRemedy(err, n.dir)
}

// writeNew writes a history to a file that must not exist.
func writeNew(file string, export func(io.Writer) (SeatHistory, error)) (h SeatHistory, err error) {
	err = userfile.Create(file, func(f *os.File) (err error) {
		h, err = export(f)
		return err
	})
	if err == nil {
		h.File = file
	}
	return h, err
}

// ReadHistory reads a file that WriteHistory wrote.
func ReadHistory(file string) (h SeatHistory, err error) {
	f, err := os.Open(file)
	if err != nil {
		return h, err
	}
	defer f.Close()
	if h.Holding, err = consensus.ReadHolding(f); err != nil {
		return h, fmt.Errorf("%s: %w", file, err)
	}
	h.File = file
	if err := ledger.Unmarshal(h.About, &h.seatAbout); err != nil {
		return h, fmt.Errorf("%s: %w", file, err)
	}
	return h, nil
}

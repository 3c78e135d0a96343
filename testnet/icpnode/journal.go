package icpnode

import (
	"errors"
	"fmt"
	"io"
	"os"
	"time"

	"github.com/coffer-network/coffer/chains/icp/wire"
)

// restore replays the journal at path, and appends every later block to it.
func (n *Node) restore(path string) error {
	if path == "" {
		return nil
	}
	f, err := os.OpenFile(path, os.O_RDWR|os.O_CREATE|os.O_APPEND, 0o600)
	if err != nil {
		return fmt.Errorf("open the ledgers: %w", err)
	}
	type line struct {
		Canister []byte
		Kept     kept
	}
	decoder := wire.Decoder.NewDecoder(f)
	for {
		var l line
		whole := int64(decoder.NumBytesRead())
		err := decoder.Decode(&l)
		if errors.Is(err, io.EOF) {
			break
		}
		if errors.Is(err, io.ErrUnexpectedEOF) { // The last write was interrupted.
			if err = f.Truncate(whole); err == nil {
				break
			}
		}
		b := n.ledgers[string(l.Canister)]
		if err == nil && b == nil {
			err = errors.New("of no ledger")
		}
		if err == nil {
			_, err = b.add(l.Kept.Entry, time.Unix(0, l.Kept.Nanos))
		}
		if err != nil {
			return errors.Join(fmt.Errorf("read the ledgers in %s: %w", path, err), f.Close())
		}
	}
	for _, b := range n.ledgers {
		b.journal = func(canister []byte, k kept) error {
			_, err := f.Write(marshal(line{canister, k}))
			return err
		}
	}
	n.file = f
	return nil
}

// Close closes the file of the ledgers.
func (n *Node) Close() error {
	if n.file == nil {
		return nil
	}
	return n.file.Close()
}

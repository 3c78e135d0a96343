package consensus

import (
	"errors"
	"fmt"
	"slices"

	"github.com/coffer-network/coffer/ledger"
)

// A node keeps the headers of recent heights, and those that a stored snapshot needs. Certificates replace older ones
// (spec: consensus R2): the epoch activations name each epoch's members, and their certificate of a retained head shows
// that the headers belong to the only certified chain.
//
// This applies from protocol version 2 on. A snapshot of version 1 has the first format, which needs all headers.

// cutoff is the point at which a snapshot's headers begin.
type cutoff struct {
	Height uint64      `cbor:"1,keyasint"` // The first header is at Height+1.
	Head   ledger.Hash `cbor:"2,keyasint"`
	// Certificate certifies a head at Height or above.
	Certificate ledger.Certificate `cbor:"3,keyasint"`
}

// start returns the height and the head that precede a snapshot's headers.
func (s streamHead) start() (uint64, ledger.Hash) {
	if s.Cut == nil {
		return 0, s.Cluster
	}
	return s.Cut.Height, s.Cut.Head
}

// cut chooses where the headers of this node's snapshot begin, using the newest certificate that the node had when it
// took the snapshot.
func (c *Consensus) cut(s *fsmSnapshot) (*cutoff, error) {
	keep := c.cfg.Settings.KeptHeaders
	if s.rules <= ledger.FirstRules || s.height <= keep && c.chain.kept() == 0 { // A history from a journal lacks early headers.
		return nil, nil
	}
	cert := c.standing(s.certificate, 0, s.height)
	if cert == nil {
		if c.chain.kept() > 0 {
			return nil, errors.New("no certificate covers the pruned headers")
		}
		return nil, nil
	}
	height := max(min(s.height-min(keep, s.height), cert.Approval.Height), c.chain.kept())
	if height == 0 {
		return nil, nil
	}
	head, err := c.chain.headAt(height)
	return &cutoff{Height: height, Head: head, Certificate: *cert}, err
}

// standing returns a certificate of this chain with a height above low and at most high, or nil. It prefers newest to
// the certificates of the stored snapshots.
func (c *Consensus) standing(newest *ledger.Certificate, low, high uint64) *ledger.Certificate {
	for _, cert := range append([]*ledger.Certificate{newest}, c.snaps.certificates()...) {
		if cert == nil || cert.Approval.Height <= low || cert.Approval.Height > high {
			continue
		}
		if head, err := c.chain.headAt(cert.Approval.Height); err == nil && head == cert.Approval.Head {
			return cert
		}
	}
	return nil
}

// certificates returns the certificates of the stored snapshots, newest first.
func (s *snapshots) certificates() (list []*ledger.Certificate) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, f := range s.list {
		if cut := f.meta.Stream.Cut; cut != nil {
			list = append(list, &cut.Certificate)
		}
	}
	return list
}

// trim deletes the headers that no stored snapshot needs. There must be at least one snapshot.
func (s *snapshots) trim() error {
	s.mu.Lock()
	low, _ := s.list[0].meta.Stream.start()
	for _, f := range s.list[1:] {
		height, _ := f.meta.Stream.start()
		low = min(low, height)
	}
	s.mu.Unlock()
	if low == 0 {
		return nil
	}
	return s.c.chain.trim(low, s.c.cfg.Settings.KeptHeaders)
}

// stands checks that the cutoff's certificate covers the chain with the given heads. The certificate's epoch must not
// precede any activation whose header has been pruned.
func (k *cutoff) stands(cluster ledger.Hash, epochs []ledger.Epoch, unseen int, head func(uint64) (ledger.Hash, error)) error {
	a := k.Certificate.Approval
	i := slices.IndexFunc(epochs, func(e ledger.Epoch) bool { return e.Number == a.Epoch })
	if i < unseen {
		return fmt.Errorf("%w: a certificate of epoch %d cannot replace the pruned headers", errEpochs, a.Epoch)
	}
	if err := k.Certificate.Verify(cluster, epochs[i]); err != nil {
		return fmt.Errorf("certificate for the pruned headers: %w", err)
	}
	if h, err := head(a.Height); a.Height < k.Height || err != nil || h != a.Head {
		return fmt.Errorf("%w: the certificate for the pruned headers belongs to another history (%v)", errEpochs, err)
	}
	return nil
}

// passed checks the persisted approval and the checkpoints that lie between this node's height and the first header
// sent. No header covers them, so it checks the members that they name. Checkpoints below the approval were on the
// node's chain when it approved (unprovenState).
func (c *Consensus) passed(own uint64, cut *cutoff, epochs []ledger.Epoch) error {
	knows := func(members ledger.Hash) bool {
		return slices.ContainsFunc(epochs, func(e ledger.Epoch) bool { return e.MembersHash() == members })
	}
	promise := c.Promise()
	if promise.Height > own && promise.Height < cut.Height && !knows(promise.Members) {
		return fmt.Errorf("%w: no epoch has the members that this node approved at height %d", errEpochs, promise.Height)
	}
	for _, p := range c.cfg.Checkpoints {
		switch {
		case p.Height <= max(own, promise.Height) || p.Height >= cut.Height:
		case p.Members == ledger.Hash{}:
			return fmt.Errorf("%w: the header at height %d has been pruned: replace the checkpoint with a current one from `coffer status` on the other operators' nodes", ErrCheckpoint, p.Height)
		case !knows(p.Members):
			return fmt.Errorf("%w: no epoch has the members that the checkpoint at height %d names", ErrCheckpoint, p.Height)
		}
	}
	return nil
}

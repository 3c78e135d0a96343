package consensus

import (
	"errors"
	"fmt"
	"slices"

	"github.com/coffer-network/coffer/ledger"
)

// Headers are kept for the last heights, and as far back as a kept snapshot needs them.
// Below that certificates stand in (spec: consensus R2): the flips name the members of each
// epoch, and a certificate of these, of a head among the kept ones, says that the headers
// are of the one chain that was ever certified.
//
// So it is from the rules on that 6dae4d2 does not know. Before, any member may still run it,
// and it believes no snapshot without all headers.

// cutoff is where the headers that come with a snapshot begin.
type cutoff struct {
	Height uint64      `cbor:"1,keyasint"` // the first header is the one above
	Head   ledger.Hash `cbor:"2,keyasint"`
	// Certificate is of a head at Height or above.
	Certificate ledger.Certificate `cbor:"3,keyasint"`
}

// start is the height and the head that a snapshot's headers follow.
func (s streamHead) start() (uint64, ledger.Hash) {
	if s.Cut == nil {
		return 0, s.Cluster
	}
	return s.Cut.Height, s.Cut.Head
}

// cut chooses where the headers of an own snapshot begin, with the newest certificate that
// this node had then.
func (c *Consensus) cut(s *fsmSnapshot) (*cutoff, error) {
	keep := c.cfg.Settings.KeptHeaders
	if s.rules <= ledger.FirstRules || s.height <= keep {
		return nil, nil
	}
	cert := c.standing(s.certificate, 0, s.height)
	if cert == nil {
		if c.chain.kept() > 0 {
			return nil, errors.New("no certificate covers the pruned headers")
		}
		return nil, nil
	}
	height := max(min(s.height-keep, cert.Approval.Height), c.chain.kept())
	if height == 0 {
		return nil, nil
	}
	head, err := c.chain.headAt(height)
	return &cutoff{Height: height, Head: head, Certificate: *cert}, err
}

// standing returns a certificate of this chain, of a height above low and not above high:
// newest, if it is one, else one that a kept snapshot came with; nil: there is none.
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

// certificates are those that the kept snapshots came with, newest first.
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

// trim frees the headers that no kept snapshot, of which there is one, begins with.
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

// stands checks that the certificate of a cutoff speaks for the chain whose heads are
// given: under an epoch that follows all flips whose heads nobody has any more.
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

// passed checks what no header shows because it lies between this node's height and the
// first header sent: its promise and the checkpoints, by the members that they name. Whoever
// promised had the checkpoints below on its chain (unprovenState).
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

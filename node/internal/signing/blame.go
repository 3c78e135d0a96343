package signing

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/coffer-network/coffer/internal/atomicfile"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/internal/worker"
	"github.com/coffer-network/coffer/tss"
)

// blamed is what this node holds against one member since it started. It is
// this node's word alone; what was proven is shown to the others, who judge for
// themselves (cases.go), and what they and this node say of it is in the ledger
// (spec: signing §10).
type blamed struct {
	proven, suspected uint64
	last              string
	at                time.Time
}

// maxEvidence bounds the envelopes kept: a member that lies on purpose could
// fill the disk otherwise. The first ones tell as much as the later.
const maxEvidence = 256

// NoteBlame records the culprits of r's failed session if err is a tss.Blame, and saves the envelopes that are the
// evidence. Evidence that other members can verify is queued for Run to send.
func (a *Accuser) NoteBlame(err error, r tss.Request) {
	var b *tss.Blame
	if !errors.As(err, &b) {
		return
	}
	strength := "suspected"
	if b.Proven {
		strength = "proven"
	}
	last := string(b.Reason)
	if b.Check != "" {
		last += " " + b.Check
	}
	a.mu.Lock()
	for _, c := range b.Culprits {
		m := ledger.MemberID(c)
		r := a.blames[m]
		if b.Proven {
			r.proven++
		} else {
			r.suspected++
		}
		r.last, r.at = last, time.Now()
		a.blames[m] = r
	}
	a.mu.Unlock()
	for _, c := range b.Culprits {
		a.Metrics().Blame(worker.Name(a.View(), ledger.MemberID(c)), strength, string(b.Reason))
	}
	for _, e := range b.Evidence {
		if err := a.keepEvidence(e); err != nil {
			a.Log().Error("cannot save evidence of a signing protocol violation", slog.Any("err", err))
			break
		}
	}
	a.accuse(b, r)
}

// keepEvidence writes a signed envelope under its hash into evidence/.
func (a *Accuser) keepEvidence(envelope []byte) error {
	dir := filepath.Join(a.dir, "evidence")
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	have, err := os.ReadDir(dir)
	if err != nil {
		return err
	}
	h := sha256.Sum256(envelope)
	path := filepath.Join(dir, hex.EncodeToString(h[:])+".envelope")
	if _, err := os.Stat(path); err == nil {
		return nil
	}
	if len(have) >= maxEvidence {
		return fmt.Errorf("%d evidence files are already in %s: move them elsewhere", len(have), dir)
	}
	return atomicfile.Write(path, envelope)
}

// Culprits lists the members that were blamed for failed sessions on this node, worst first, for the operator.
func (a *Accuser) Culprits() []map[string]any {
	a.mu.Lock()
	held := maps.Clone(a.blames)
	a.mu.Unlock()
	members := slices.SortedFunc(maps.Keys(held), func(a, b ledger.MemberID) int {
		x, y := held[a], held[b]
		return cmp.Or(cmp.Compare(y.proven, x.proven), cmp.Compare(y.suspected, x.suspected), bytes.Compare(a[:], b[:]))
	})
	out := []map[string]any{}
	for _, m := range members {
		r := held[m]
		out = append(out, map[string]any{"name": worker.Name(a.View(), m), "proven": r.proven, "suspected": r.suspected, "last": r.last, "at": r.at.UTC()})
	}
	return out
}

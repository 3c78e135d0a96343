package guardian

import (
	"context"
	"encoding/hex"
	"errors"
	"io/fs"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/btcsuite/btcd/btcec/v2"
	"github.com/btcsuite/btcd/btcec/v2/schnorr"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/internal/upgrade"
)

const (
	heartbeatPath  = "/v1/guardians/heartbeats"
	heartbeatEvery = time.Hour
)

// heartbeat tells the cluster that this guardian is watching, and returns a warning if it cannot.
func (g *Guardian) heartbeat(ctx context.Context) (warning string) {
	v := g.latest()
	w, err := g.watcherKey(func(key string) bool { return g.serves(v, key) || g.servesOpenLoans(v, key) })
	switch {
	case !v.Has(ledger.GuardianHeartbeats): // Guardians upgrade before the nodes migrate.
	case errors.Is(err, fs.ErrNotExist): // Anyone may watch without being a guardian.
		if len(v.Params.Guardians) > 0 && !v.GuardiansWatching() {
			return "too few guardians are watching: if you are one, copy " + watcherFile + " here from the directory of your key"
		}
	case err != nil:
		return "no heartbeat was sent: " + err.Error()
	case g.serves(v, w.Guardian):
		if err := g.sendHeartbeat(ctx, v, w); err != nil {
			return strings.ReplaceAll(err.Error(), "\n", "; ")
		}
	case g.servesOpenLoans(v, w.Guardian):
		_ = g.sendHeartbeat(ctx, v, w) // The nodes reject a former guardian's heartbeat, but keep its header.
	}
	return ""
}

// serves reports whether the watcher does the work for which the cluster has appointed a key.
func (g *Guardian) serves(v *ledger.State, key string) bool {
	return slices.Contains(v.Params.Guardians, key) ||
		g.cosigner != nil && g.cosigner.key == key && slices.Contains(v.Params.EscrowGuardians, key)
}

// servesOpenLoans reports whether the watcher co-signs for loans that an upgrade must not leave without guardians.
func (g *Guardian) servesOpenLoans(v *ledger.State, key string) bool {
	return g.cosigner != nil && g.cosigner.key == key && upgrade.AwaitsGuardian(v, key)
}

// sendHeartbeat sends a heartbeat unless the replayed state has a recent one, so a lost one is repeated. While an
// upgrade is undecided it always sends one, because the nodes wait for its header and keep that only in memory.
func (g *Guardian) sendHeartbeat(ctx context.Context, v *ledger.State, w watcherKey) error {
	k, _ := btcec.PrivKeyFromBytes(w.Secret)
	h := ledger.Heartbeat{Guardian: w.Guardian, Watcher: publicKey(k), Delegation: w.Delegation, Millis: uint64(g.now().UnixMilli())}
	if g.books != nil {
		h.Root, h.SnapshotMillis = g.cert.Approval.Root, g.books.Millis
	}
	seen, snapshot := v.GuardianSeen(w.Guardian)
	if every := uint64(heartbeatEvery.Milliseconds()); h.Millis < seen+every && h.SnapshotMillis < snapshot+every && !upgrade.AwaitsGuardian(v, w.Guardian) {
		return nil
	}
	digest := h.Digest(v.Cluster)
	signature, err := schnorr.Sign(k, digest[:])
	if err != nil {
		return err
	}
	digest = upgrade.ReportDigest(v.Cluster, h.Guardian, h.Millis, ledger.NewestRules)
	report, err := schnorr.Sign(k, digest[:])
	if err != nil {
		return err
	}
	header := http.Header{upgrade.ReportHeader: {upgrade.FormatReport(ledger.NewestRules, report.Serialize())}}
	return g.postToAll(ctx, heartbeatPath, "heartbeat", header, map[string]any{
		"guardian": h.Guardian, "watcher": h.Watcher, "delegation": hex.EncodeToString(h.Delegation), "millis": h.Millis,
		"root": h.Root, "snapshotMillis": h.SnapshotMillis, "signature": hex.EncodeToString(signature.Serialize()),
	})
}

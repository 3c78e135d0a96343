package node

import (
	"context"
	"crypto/sha256"
	"errors"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"testing"

	"github.com/coffer-network/coffer/internal/ledgerdriver"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/api"
	"github.com/coffer-network/coffer/node/api/apitest"
	"github.com/coffer-network/coffer/node/config"
	"github.com/coffer-network/coffer/node/internal/logarchive"
	"github.com/coffer-network/coffer/node/plan/plantest"
	"github.com/prometheus/client_golang/prometheus"
)

type fixedCertificates struct{ newest, strong, regular ledger.Certificate }

func (c fixedCertificates) RootCertificate(height uint64) (ledger.Certificate, bool) {
	return c.regular, height > 0 && c.regular.Approval.RootHeight == height
}

func (c fixedCertificates) Certificate(uint64) (ledger.Certificate, bool) {
	return c.newest, c.newest.Approval.Height > 0
}

func (c fixedCertificates) StrongCertificate() (ledger.Certificate, bool) {
	return c.strong, c.strong.Approval.Height > 0
}

// archivingNode is a node's ledger, its archive and its public API.
type archivingNode struct {
	*app
	t       *testing.T
	cluster *cluster
	disk    *room
	url     string
}

func newArchivingNode(t *testing.T) *archivingNode {
	t.Helper()
	c, log := running(t), slog.New(slog.DiscardHandler)
	a := &app{state: c.s.Frozen().View(), judges: newVerifier(1, prometheus.NewRegistry()), changed: make(chan struct{}), log: log}
	t.Cleanup(a.judges.close)
	a.publish()
	a.archive = &logArchive{dir: filepath.Join(t.TempDir(), "archive"), log: log, view: func() *ledger.State { v, _ := a.now(); return v }}
	a.archive.flushJournal = func(context.Context, uint64) {}
	server := httptest.NewServer(api.New(apitest.New(t), api.Config{Log: log, LogArchive: a.archive}))
	t.Cleanup(server.Close)
	disk := &room{}
	disk.limit(config.DiskLimits{})
	return &archivingNode{a, t, c, disk, server.URL}
}

// apply applies a command and returns a certificate for it by that many members.
func (n *archivingNode) apply(command string, signers int) ledger.Certificate {
	n.t.Helper()
	if _, err := n.Apply([][]byte{[]byte(command)}); err != nil {
		n.t.Fatal(err)
	}
	s := n.state
	c := ledger.Certificate{Approval: ledger.Approval{Cluster: s.Cluster, Epoch: s.Epoch().Number, Height: s.Height, Head: s.Head}}
	for _, k := range n.cluster.keys[:signers] {
		c.Signatures = append(c.Signatures, ledger.SignApproval(k, c.Approval))
	}
	return c
}

func (n *archivingNode) fetch(certs fixedCertificates, from uint64) (logarchive.Page, error) {
	n.t.Helper()
	if err := n.archive.step(n.t.Context(), certs, n.disk); err != nil {
		n.t.Fatal(err)
	}
	return logarchive.Fetch(n.t.Context(), http.DefaultClient, n.url, from)
}

func TestLogArchiveBeginsWhenGuardiansAreNamed(t *testing.T) {
	n := newArchivingNode(t)
	if _, err := n.fetch(fixedCertificates{newest: n.apply("before", 3)}, 1); !errors.Is(err, logarchive.ErrNoLog) {
		t.Fatalf("without guardians: %v", err)
	}
	n.state.Params.Guardians = []string{"guardian"}
	reader := n.state.Frozen().View()
	from := reader.Height + 1
	strike := config.SignedStrike{Strike: ledger.Strike{Cluster: reader.Cluster, Height: from, Command: sha256.Sum256([]byte("struck"))}}
	for _, k := range n.cluster.keys {
		strike.Signatures = append(strike.Signatures, strike.Sign(k))
	}
	n.strikes = []config.SignedStrike{strike}
	n.apply("struck", 3)
	certs := fixedCertificates{newest: n.apply("certified", 3)}
	n.apply("uncertified", 0)

	page, err := n.fetch(certs, from)
	if err != nil {
		t.Fatal(err)
	}
	if err := page.Verify(reader); err != nil || len(page.Entries) != 2 {
		t.Fatalf("%d entries, %v", len(page.Entries), err)
	}
	for _, e := range page.Entries {
		if _, err := e.Replay(reader); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := n.fetch(certs, page.Last()+1); !errors.Is(err, logarchive.ErrNothingNew) {
		t.Errorf("an uncertified entry: %v", err)
	}
	var pruned *logarchive.PrunedError
	if _, err := n.fetch(certs, 1); !errors.As(err, &pruned) || pruned.Next != from {
		t.Errorf("before the guardians were named: %v", err)
	}
}

func TestLogArchivePrefersStrongCertificatesButDoesNotWaitForThem(t *testing.T) {
	n := newArchivingNode(t)
	n.state.Params.Guardians = []string{"guardian"}
	from := n.state.Height + 1
	first, second, third := n.apply("first", 4), n.apply("second", 4), n.apply("third", 3)
	if p, err := n.fetch(fixedCertificates{newest: third, strong: first}, from); err != nil || len(p.Certificate.Signatures) != 4 {
		t.Fatalf("%d signatures, %v", len(p.Certificate.Signatures), err)
	}
	if p, err := n.fetch(fixedCertificates{newest: third, strong: second}, from); err != nil || len(p.Entries) != 3 {
		t.Fatalf("%d entries, %v", len(p.Entries), err)
	}
}

func TestLogArchiveWaitsForTheJournalUnlessItHangs(t *testing.T) {
	n := newArchivingNode(t)
	n.state.Params.Guardians = []string{"guardian"}
	certs := fixedCertificates{newest: n.apply("first", 3)}
	var awaited uint64
	n.archive.flushJournal = func(ctx context.Context, height uint64) {
		awaited = height
		if _, err := n.archive.ReadEncoded(height); err == nil {
			t.Error("guardians can read an entry before the journal has it")
		}
		<-ctx.Done()
	}
	if p, err := n.fetch(certs, n.state.Height); err != nil || p.Last() != awaited {
		t.Fatalf("awaited height %d of %d: %v", awaited, n.state.Height, err)
	}
}

func TestLogArchiveFailureDoesNotStopTheNode(t *testing.T) {
	n := newArchivingNode(t)
	n.state.Params.Guardians = []string{"guardian"}
	from := n.state.Height + 1
	if err := os.WriteFile(n.archive.dir, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	if n.archive.step(t.Context(), fixedCertificates{newest: n.apply("first", 3)}, n.disk) == nil {
		t.Fatal("the archive did not fail")
	}
	if _, err := logarchive.Fetch(t.Context(), http.DefaultClient, n.url, from); !errors.Is(err, logarchive.ErrBusy) {
		t.Errorf("while the archive fails: %v", err)
	}
	certs := fixedCertificates{newest: n.apply("second", 3)}
	if err := os.Remove(n.archive.dir); err != nil {
		t.Fatal(err)
	}
	if p, err := n.fetch(certs, from); err != nil || len(p.Entries) != 2 {
		t.Fatalf("after the repair: %d entries, %v", len(p.Entries), err)
	}
}

func TestLogArchiveShrinksBeforeTheDiskIsLow(t *testing.T) {
	disk := &room{}
	disk.limit(config.DiskLimits{LowMiB: 1000, LogMiB: 500})
	for freeMiB, wantMiB := range map[uint64]int64{100_000: 500, 1300: 444, 1100: 244} {
		disk.bytes.Store(freeMiB * config.MiB)
		if got := disk.archiveBudget(400 * config.MiB); got != wantMiB*config.MiB {
			t.Errorf("with %d MiB free, the budget is %d MiB, want %d", freeMiB, got/config.MiB, wantMiB)
		}
	}
}

func TestLogIsArchivedForEscrowGuardians(t *testing.T) {
	named := running(t).s
	named.Params.EscrowGuardians = []string{"guardian"}
	if !guarded(named) {
		t.Error("the log is not archived where only escrow guardians are named")
	}
	replaced := plantest.ActiveEscrow(t).State
	replaced.Params.EscrowGuardians = nil
	if !guarded(replaced) {
		t.Error("the log is not archived for the former guardians of an open escrow")
	}
}

// certify returns a certificate of the node's head by that many members.
func (n *archivingNode) certify(signers int) ledger.Certificate {
	return ledgerdriver.CertifyHead(n.state, n.cluster.keys[:signers])
}

// regularThenExtraRoot applies a minute's root and an extra one, and returns their certificates.
func (n *archivingNode) regularThenExtraRoot() (certs fixedCertificates) {
	n.t.Helper()
	follow := func() ledger.Certificate {
		if _, err := n.Apply(n.cluster.Log); err != nil {
			n.t.Fatal(err)
		}
		n.cluster.Log = nil
		return n.certify(4)
	}
	n.cluster.Log = nil
	n.cluster.Tick(60_000 - n.state.Millis%60_000)
	certs.regular = follow()
	n.cluster.Open(walletOf(n.t, 1))
	n.cluster.Tick(2_000)
	certs.newest = follow()
	if certs.strong = certs.newest; certs.newest.Approval.RootHeight == certs.regular.Approval.RootHeight {
		n.t.Fatal("no extra root followed")
	}
	return certs
}

func TestLogArchiveServesTheCertificateOfTheRegularRoot(t *testing.T) {
	n := newArchivingNode(t)
	n.state.Params.Guardians = []string{"guardian"}
	from := n.state.Height + 1
	certs := n.regularThenExtraRoot()
	for _, want := range []ledger.Certificate{certs.regular, certs.newest} {
		page, err := n.fetch(certs, from)
		if err != nil || page.Certificate.Approval != want.Approval {
			t.Fatalf("the page from height %d ends at %d, want %d: %v", from, page.Certificate.Approval.Height, want.Approval.Height, err)
		}
		from = page.Last() + 1
	}
}

func TestSnapshotDownloadPrefersTheRegularRoot(t *testing.T) {
	n := newArchivingNode(t)
	certs := n.regularThenExtraRoot()
	if c, ok := snapshotCertificate(certs, n.state); !ok || c.Approval != certs.regular.Approval {
		t.Errorf("the snapshot has height %d, want the regular root's", c.Approval.RootHeight)
	}
	certs.regular.Signatures = certs.regular.Signatures[:3]
	if c, ok := snapshotCertificate(certs, n.state); !ok || c.Approval != certs.strong.Approval {
		t.Errorf("the snapshot has height %d, whose certificate is not strong", c.Approval.RootHeight)
	}
}

package node

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/config"
	"github.com/coffer-network/coffer/node/datadir"
	"github.com/coffer-network/coffer/node/datadir/datadirtest"
	"github.com/coffer-network/coffer/node/internal/keeping"
	"github.com/coffer-network/coffer/node/internal/signing"
	"github.com/coffer-network/coffer/node/internal/worker/workertest"
	"github.com/coffer-network/coffer/node/keybackup"
	"github.com/coffer-network/coffer/node/plan/plantest"
	"github.com/coffer-network/coffer/tss"
	"github.com/coffer-network/coffer/tss/keystore"
)

var (
	backupPass = "a passphrase of the backup"
	quietLog   = slog.New(slog.DiscardHandler)
	sol        = datadirtest.Ed25519Key
)

// computes leaves a test out that computes for long on one goroutine, where -short is given:
// the race detector finds nothing in it, and makes it ten times as slow.
func computes(t *testing.T) {
	t.Helper()
	if testing.Short() {
		t.Skip("computes on one goroutine for long")
	}
}

type deposit = datadirtest.Operators

func newDeposit(t *testing.T, withECDSA bool) deposit {
	t.Helper()
	d := datadirtest.NewOperators(t, withECDSA)
	for _, dir := range d.Dirs {
		noError(t, testConfig(dir).Save())
	}
	return d
}

// signWith has Signers sign one message.
func signWith(signers []*tss.Signer, r tss.Request) []error {
	errs := make([]error, len(signers))
	var wg sync.WaitGroup
	for i, s := range signers {
		wg.Go(func() { _, errs[i] = s.Sign(context.Background(), r) })
	}
	wg.Wait()
	return errs
}

// Backup, loss of the machine, restore: the seat comes back as a learner that
// neither signs, approves nor votes, with a status that says so; it deals in the
// next resharing, and with the KeyShare made there it is a member again. Seen
// failing with "the restored share signed" without the keystore's mark in
// tss.Sign, and with "a learner approved" without it in mayApprove.
func TestBackupWipeRestore(t *testing.T) {
	computes(t)
	d := newDeposit(t, false)
	file := filepath.Join(t.TempDir(), "n1.backup")
	to, by := datadirtest.CheapPassphrase(t, backupPass)
	h, err := Backup(d.Dirs[0], file, []byte("p"), to)
	if err != nil {
		t.Fatal(err)
	}
	if h.Epoch != 4 || len(h.Keys) != 1 || h.Node != idOf(d.Keys[0]) || h.Cluster != d.Genesis.Hash() {
		t.Errorf("header %+v", h)
	}
	if st, err := os.Stat(file); err != nil || st.Mode().Perm() != 0o600 {
		t.Errorf("backup has mode %v, %v", st.Mode(), err)
	}
	if _, err := Backup(d.Dirs[0], file, []byte("p"), to); !errors.Is(err, os.ErrExist) {
		t.Errorf("a backup over another: %v", err)
	}
	if _, err := keybackup.VerifyBackup(file, by); err != nil {
		t.Fatal(err)
	}
	raw, err := os.ReadFile(file)
	if err != nil || bytes.Contains(raw, d.Keys[0].Seed()) || bytes.Contains(raw, []byte(`"Xi":`)) {
		t.Errorf("a secret lies in the backup in clear, %v", err)
	}
	if err := os.RemoveAll(d.Dirs[0]); err != nil {
		t.Fatal(err)
	}

	dir := filepath.Join(t.TempDir(), "new")
	o := keybackup.WithDrawnPassphrase(keybackup.RestoreOptions{Dir: dir, Passphrase: []byte("q"), Witnesses: []keybackup.Witness{{From: "n2", Cluster: d.Genesis.ClusterName(), Epoch: 5}}})
	if _, err := keybackup.Restore(file, o, by); err != nil {
		t.Fatal(err)
	}
	if g, err := datadir.LoadGenesis(dir); err != nil || g.Hash() != d.Genesis.Hash() {
		t.Errorf("genesis: %v", err)
	}
	if _, err := config.Load(dir); err != nil {
		t.Errorf("configuration: %v", err)
	}
	ks, key, err := datadir.OpenKeystore(dir, []byte("q"), nil)
	if err != nil {
		t.Fatal(err)
	}
	defer ks.Close()
	if !key.Equal(d.Keys[0]) {
		t.Error("another identity")
	}
	if err := ks.Join([32]byte{0, 1}, keystore.ShareID{}); !errors.Is(err, keystore.ErrJoined) {
		t.Errorf("the joined set was not restored: %v", err)
	}
	if _, err := Backup(dir, file+"2", []byte("q"), to); err == nil {
		t.Error("a backup of a restored keystore hides that it is one")
	}

	// As a node: it approves nothing, does not attest its clock, and says why.
	v, err := ledger.NewState(d.Genesis)
	if err != nil {
		t.Fatal(err)
	}
	n := workertest.At(v)
	restored, err := keeping.NewRestored(n, ks)
	if err != nil {
		t.Fatal(err)
	}
	if is, why := restored.Learner(); !is || !strings.Contains(why, "backup of epoch 4") {
		t.Errorf("status %q", why)
	}
	judge, err := signing.NewApprover(n, nil, restored.Learner, ks)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := judge.MayApprove(ledger.Approval{Height: 1}); !errors.Is(err, signing.ErrLearner) {
		t.Errorf("a learner approved: %v", err)
	}

	// As a signer: the other three would take it, and it refuses.
	net := tss.NewLoopback()
	stores := []*keystore.Keystore{ks}
	for i := 1; i < 4; i++ {
		k, _, err := datadir.OpenKeystore(d.Dirs[i], []byte("p"), nil)
		if err != nil {
			t.Fatal(err)
		}
		defer k.Close()
		stores = append(stores, k)
	}
	var signers []*tss.Signer
	var parties []tss.PartyID
	for i, k := range stores {
		id := tss.PartyID(idOf(d.Keys[i]))
		s, err := tss.New(tss.Config{Identity: d.Keys[i], Cluster: d.Genesis.Hash(), Keystore: k, Transport: net.Node(id), JoinWait: 20 * time.Second, SilenceMin: 30 * time.Second})
		if err != nil {
			t.Fatal(err)
		}
		defer s.Close()
		net.Attach(id, s)
		signers, parties = append(signers, s), append(parties, id)
	}
	r := tss.Request{Cluster: d.Genesis.Hash(), Kind: tss.Sign, Key: sol, Epoch: 4, Try: 1, Batch: 1, Parties: parties[:3], Digest: []byte("m")}
	r.Session = tss.SessionName(r)
	for _, staged := range []bool{false, true} {
		r.Staged = staged
		if _, err := signers[0].Sign(t.Context(), r); !errors.Is(err, tss.ErrRestored) || !errors.Is(err, tss.ErrNoKeyShare) {
			t.Errorf("the restored share signed: %v", err)
		}
	}

	// A refresh: the restored share deals, and a new one is made.
	rs := tss.Request{
		Cluster: d.Genesis.Hash(), Kind: tss.Reshare, Key: sol, Epoch: 6, Try: 1, Batch: 2, Parties: parties, M: 3,
		From: tss.Generation{Epoch: 4, Try: 1, M: 3, Pub: d.Pub, Holders: parties[:3]},
	}
	rs.Session = tss.SessionName(rs)
	var wg sync.WaitGroup
	for i, s := range signers {
		wg.Go(func() {
			if _, err := s.Reshare(context.Background(), rs); err != nil {
				t.Errorf("member %d: %v", i, err)
			}
		})
	}
	wg.Wait()
	made := keystore.ShareID{Key: sol.ID, Epoch: 6, Try: 1}
	if err := ks.EndRestored([]keystore.ShareID{made}); err == nil {
		t.Error("a learner no more before the epoch is in force")
	}
	for _, k := range stores {
		if err := k.Activate(made); err != nil {
			t.Fatal(err)
		}
	}
	if err := ks.EndRestored([]keystore.ShareID{made}); err != nil {
		t.Fatal(err)
	}
	if restored, err = keeping.NewRestored(n, ks); err != nil {
		t.Fatal(err)
	}
	if is, why := restored.Learner(); is {
		t.Errorf("still a learner: %s", why)
	}
	r.Epoch, r.Staged, r.Batch = 6, false, 3
	r.Session = tss.SessionName(r)
	if err := errors.Join(signWith(signers[:3], r)...); err != nil {
		t.Errorf("a member again, and does not sign: %v", err)
	}
	if _, err := Backup(dir, file+"3", []byte("q"), to); err == nil { // the directory is in use
		t.Error("backed up a keystore that is open elsewhere")
	}
}

// A node that does not hold what it would sign with makes no backup that looks
// like one.
func TestNoBackupOfWhatIsNotHeld(t *testing.T) {
	d := newDeposit(t, false)
	to, _ := datadirtest.CheapPassphrase(t, backupPass)
	for what, f := range map[string]datadir.InForce{
		"an epoch it has no share of": {Epoch: 5, Height: 9, Shares: []keystore.ShareID{{Key: sol.ID, Epoch: 5, Try: 1}}},
		"no seat":                     {Epoch: 5, Height: 9},
	} {
		ks, _, err := datadir.OpenKeystore(d.Dirs[0], []byte("p"), nil)
		if err := errors.Join(err, ks.Put(datadir.InForceName, ledger.Marshal(f)), ks.Close()); err != nil {
			t.Fatal(err)
		}
		if _, err := Backup(d.Dirs[0], filepath.Join(t.TempDir(), "b"), []byte("p"), to); !errors.Is(err, keybackup.ErrNotHeld) {
			t.Errorf("%s: %v", what, err)
		}
	}
}

// An operator who is told that a backup is written may delete the previous one.
func TestUnrestorableBackupIsNotWritten(t *testing.T) {
	computes(t)
	d := newDeposit(t, false)
	ks, err := keystore.Open(filepath.Join(d.Dirs[0], "keystore"), []byte("p"), keystore.Options{Node: plantest.IDOf(d.Keys[0])})
	if err != nil {
		t.Fatal(err)
	}
	share, _, err := ks.KeyShare(keystore.ShareID{Key: sol.ID, Epoch: 4, Try: 1})
	if err != nil {
		t.Fatal(err)
	}
	share.ID.Epoch++
	digit := &share.Secret[bytes.Index(share.Secret, []byte(`"Xi":`))+len(`"Xi":`)]
	*digit = '1' + (*digit-'0')%8
	if err := errors.Join(ks.StageKeyShare(share), ks.Close()); err != nil {
		t.Fatal(err)
	}

	file := filepath.Join(t.TempDir(), "n1.backup")
	to, _ := datadirtest.CheapPassphrase(t, backupPass)
	if _, err := Backup(d.Dirs[0], file, []byte("p"), to); !errors.Is(err, keybackup.ErrBackup) {
		t.Errorf("got %v, want ErrBackup", err)
	}
	if _, err := os.Stat(file); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("the file exists: %v", err)
	}
}

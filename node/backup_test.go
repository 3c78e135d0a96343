package node

import (
	"bytes"
	"context"
	"crypto/ed25519"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"filippo.io/age"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/internal/datadir"
	"github.com/coffer-network/coffer/tss"
	"github.com/coffer-network/coffer/tss/keystore"
	"github.com/coffer-network/coffer/tss/tsstest"
)

var (
	backupPass = "a passphrase of the backup"
	quietLog   = slog.New(slog.DiscardHandler)
	sol        = tss.KeyID{ID: ledger.KeyEd255191, Curve: tss.Ed25519}
)

// deposit is four operators' directories with dealt KeyShares of epoch 4, some
// joined sessions, and what every node has beside them.
type deposit struct {
	g    ledger.Genesis
	keys []ed25519.PrivateKey
	dirs []string
	pub  []byte
}

// computes leaves a test out that computes for long on one goroutine, where -short is given:
// the race detector finds nothing in it, and makes it ten times as slow.
func computes(t *testing.T) {
	t.Helper()
	if testing.Short() {
		t.Skip("computes on one goroutine for long")
	}
}

func newDeposit(t *testing.T, withECDSA bool) deposit {
	t.Helper()
	g, keys := testGenesis(testStart)
	d := deposit{g: g, keys: keys}
	var parties []tss.PartyID
	for _, k := range keys {
		parties = append(parties, tss.PartyID(idOf(k)))
	}
	var all []map[tss.PartyID]keystore.KeyShare
	deal := func(key tss.KeyID, epoch uint64) {
		s, err := tss.Deal(tss.Request{Cluster: g.Hash(), Key: key, Epoch: epoch, Try: 1, Parties: parties, M: g.Epoch.M}, tsstest.PreParams(4))
		if err != nil {
			t.Fatal(err)
		}
		all = append(all, s)
		if key == sol {
			d.pub = s[parties[0]].Pub
		}
	}
	deal(sol, 4)
	if withECDSA {
		deal(tss.KeyID{ID: ledger.KeyECDSA1, Curve: tss.Secp256k1}, 4)
	}
	for i, k := range keys {
		dir := disk(t, k, "p")
		d.dirs = append(d.dirs, dir)
		c := testConfig(dir)
		if err := errors.Join(SaveGenesis(dir, g), c.Save()); err != nil {
			t.Fatal(err)
		}
		ks, err := keystore.Open(filepath.Join(dir, "keystore"), []byte("p"), keystore.Options{Node: idOf(k)})
		if err != nil {
			t.Fatal(err)
		}
		for _, s := range all {
			mine := s[parties[i]]
			if err := errors.Join(ks.StageKeyShare(mine), ks.Activate(mine.ID)); err != nil {
				t.Fatal(err)
			}
		}
		if err := errors.Join(ks.Join([32]byte{byte(i), 1}, keystore.ShareID{Key: sol.ID, Epoch: 4, Try: 1}), ks.Put("attestation-seq", []byte{0, 0, 0, 0, 0, 0, 1, 0}), ks.Close()); err != nil {
			t.Fatal(err)
		}
	}
	return d
}

// cheap is a passphrase whose guesses cost a test nothing.
func cheap(t *testing.T, pass string) (age.Recipient, age.Identity) {
	t.Helper()
	r, err := age.NewScryptRecipient(pass)
	if err != nil {
		t.Fatal(err)
	}
	r.SetWorkFactor(10)
	id, err := age.NewScryptIdentity(pass)
	if err != nil {
		t.Fatal(err)
	}
	return r, id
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
	to, by := cheap(t, backupPass)
	h, err := Backup(d.dirs[0], file, []byte("p"), to)
	if err != nil {
		t.Fatal(err)
	}
	if h.Epoch != 4 || len(h.Keys) != 1 || h.Node != idOf(d.keys[0]) || h.Cluster != d.g.Hash() {
		t.Errorf("header %+v", h)
	}
	if st, err := os.Stat(file); err != nil || st.Mode().Perm() != 0o600 {
		t.Errorf("backup has mode %v, %v", st.Mode(), err)
	}
	if _, err := Backup(d.dirs[0], file, []byte("p"), to); !errors.Is(err, os.ErrExist) {
		t.Errorf("a backup over another: %v", err)
	}
	if _, err := VerifyBackup(file, by); err != nil {
		t.Fatal(err)
	}
	raw, err := os.ReadFile(file)
	if err != nil || bytes.Contains(raw, d.keys[0].Seed()) || bytes.Contains(raw, []byte(`"Xi":`)) {
		t.Errorf("a secret lies in the backup in clear, %v", err)
	}
	if err := os.RemoveAll(d.dirs[0]); err != nil {
		t.Fatal(err)
	}

	dir := filepath.Join(t.TempDir(), "new")
	o := RestoreOptions{Dir: dir, Passphrase: []byte("q"), Witnesses: []Witness{{From: "n2", Cluster: d.g.ClusterName(), Epoch: 5}}, drawn: true}
	if _, err := Restore(file, o, by); err != nil {
		t.Fatal(err)
	}
	if g, err := LoadGenesis(dir); err != nil || g.Hash() != d.g.Hash() {
		t.Errorf("genesis: %v", err)
	}
	if _, err := LoadConfig(dir); err != nil {
		t.Errorf("configuration: %v", err)
	}
	ks, key, err := datadir.OpenKeystore(dir, []byte("q"), nil)
	if err != nil {
		t.Fatal(err)
	}
	defer ks.Close()
	if !key.Equal(d.keys[0]) {
		t.Error("another identity")
	}
	if err := ks.Join([32]byte{0, 1}, keystore.ShareID{}); !errors.Is(err, keystore.ErrJoined) {
		t.Errorf("the joined set was not restored: %v", err)
	}
	if _, err := Backup(dir, file+"2", []byte("q"), to); err == nil {
		t.Error("a backup of a restored keystore hides that it is one")
	}

	// As a node: it approves nothing, does not attest its clock, and says why.
	app, err := newApp(d.g, nil)
	if err != nil {
		t.Fatal(err)
	}
	n := &member{app: app, log: quietLog}
	restored, err := newRestored(n, ks)
	if err != nil {
		t.Fatal(err)
	}
	if is, why := restored.learner(); !is || !strings.Contains(why, "backup of epoch 4") {
		t.Errorf("status %q", why)
	}
	judge, err := newApprover(n, restored.learner, ks)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := judge.mayApprove(ledger.Approval{Height: 1}); !errors.Is(err, errLearner) {
		t.Errorf("a learner approved: %v", err)
	}

	// As a signer: the other three would take it, and it refuses.
	net := tss.NewLoopback()
	stores := []*keystore.Keystore{ks}
	for i := 1; i < 4; i++ {
		k, _, err := datadir.OpenKeystore(d.dirs[i], []byte("p"), nil)
		if err != nil {
			t.Fatal(err)
		}
		defer k.Close()
		stores = append(stores, k)
	}
	var signers []*tss.Signer
	var parties []tss.PartyID
	for i, k := range stores {
		id := tss.PartyID(idOf(d.keys[i]))
		s, err := tss.New(tss.Config{Identity: d.keys[i], Cluster: d.g.Hash(), Keystore: k, Transport: net.Node(id), JoinWait: 20 * time.Second, SilenceMin: 30 * time.Second})
		if err != nil {
			t.Fatal(err)
		}
		defer s.Close()
		net.Attach(id, s)
		signers, parties = append(signers, s), append(parties, id)
	}
	r := tss.Request{Cluster: d.g.Hash(), Kind: tss.Sign, Key: sol, Epoch: 4, Try: 1, Batch: 1, Parties: parties[:3], Digest: []byte("m")}
	r.Session = tss.SessionName(r)
	for _, staged := range []bool{false, true} {
		r.Staged = staged
		if _, err := signers[0].Sign(t.Context(), r); !errors.Is(err, tss.ErrRestored) || !errors.Is(err, tss.ErrNoKeyShare) {
			t.Errorf("the restored share signed: %v", err)
		}
	}

	// A refresh: the restored share deals, and a new one is made.
	rs := tss.Request{
		Cluster: d.g.Hash(), Kind: tss.Reshare, Key: sol, Epoch: 6, Try: 1, Batch: 2, Parties: parties, M: 3,
		From: tss.Generation{Epoch: 4, Try: 1, M: 3, Pub: d.pub, Holders: parties[:3]},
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
	if err := restored.load(); err != nil {
		t.Fatal(err)
	}
	if is, why := restored.learner(); is {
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

// What must not be restored is refused by name, and leaves no node behind.
func TestRestoreRefusals(t *testing.T) {
	computes(t)
	d := newDeposit(t, false)
	file := filepath.Join(t.TempDir(), "b")
	to, by := cheap(t, backupPass)
	if _, err := Backup(d.dirs[0], file, []byte("p"), to); err != nil {
		t.Fatal(err)
	}
	_, wrong := cheap(t, "another passphrase")
	x25519, err := age.GenerateX25519Identity()
	if err != nil {
		t.Fatal(err)
	}
	ours := d.g.ClusterName()
	for what, c := range map[string]struct {
		by   age.Identity
		w    []Witness
		is   error
		says string
	}{
		"wrong passphrase":            {wrong, []Witness{{Cluster: ours, Epoch: 4}}, ErrBackupKey, ""},
		"identity for a passphrase's": {x25519, []Witness{{Cluster: ours, Epoch: 4}}, ErrBackupKey, ""},
		"nobody asked":                {by, nil, nil, "no other node was consulted"},
		"another cluster":             {by, []Witness{{From: "n2", Cluster: "other", Epoch: 4}}, nil, "n2 belongs to cluster other"},
		"live":                        {by, []Witness{{Cluster: ours, Epoch: 4}, {Cluster: ours, Epoch: 4, Live: true}}, ErrLive, ""},
		"two epochs later":            {by, []Witness{{Cluster: ours, Epoch: 4}, {Cluster: ours, Epoch: 6}}, ErrBackupOld, "epoch 6"},
	} {
		dir := filepath.Join(t.TempDir(), "new")
		_, err := Restore(file, RestoreOptions{Dir: dir, Passphrase: []byte("q"), Witnesses: c.w, drawn: true}, c.by)
		if err == nil || c.is != nil && !errors.Is(err, c.is) || !strings.Contains(err.Error(), c.says) {
			t.Errorf("%s: %v", what, err)
		}
		if _, err := os.Stat(dir); !errors.Is(err, os.ErrNotExist) {
			t.Errorf("%s: left a directory behind", what)
		}
	}
	if _, err := Restore(file, RestoreOptions{Dir: d.dirs[1], Passphrase: []byte("q"), Alone: true}, by); err == nil {
		t.Error("restored over another node")
	}
}

// A backup with one flipped bit anywhere, one cut short and one whose header or
// content is another's do not verify. Seen failing with "header byte … flipped"
// without the content's hash of the header.
func TestDamagedBackups(t *testing.T) {
	computes(t)
	d := newDeposit(t, false)
	dir := t.TempDir()
	to, by := cheap(t, backupPass)
	file := filepath.Join(dir, "b")
	if _, err := Backup(d.dirs[0], file, []byte("p"), to); err != nil {
		t.Fatal(err)
	}
	whole, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	_, header, sealed, err := splitBackup(file)
	if err != nil {
		t.Fatal(err)
	}
	try := func(b []byte) error {
		t.Helper()
		if err := os.WriteFile(file, b, 0o600); err != nil {
			t.Fatal(err)
		}
		_, err := VerifyBackup(file, by)
		return err
	}
	start := len(whole) - len(sealed)
	for i := 0; i < len(whole); i += 1 + i/start*97 { // every byte up to the content, then some
		b := bytes.Clone(whole)
		b[i] ^= 1
		if err := try(b); !errors.Is(err, ErrBackup) && !errors.Is(err, ErrBackupKey) {
			what := "content"
			if i < start {
				what = "header"
			}
			t.Errorf("%s byte %d flipped: %v", what, i, err)
		}
	}
	for _, n := range []int{0, 10, len(backupMagic) + 3, start, len(whole) - 1} {
		if err := try(whole[:n]); !errors.Is(err, ErrBackup) {
			t.Errorf("cut to %d bytes: %v", n, err)
		}
	}
	other := filepath.Join(dir, "c")
	if _, err := Backup(d.dirs[1], other, []byte("p"), to); err != nil {
		t.Fatal(err)
	}
	_, _, content, err := splitBackup(other)
	if err != nil {
		t.Fatal(err)
	}
	if err := try(bytes.Join([][]byte{whole[:len(backupMagic)+4], header, content}, nil)); !errors.Is(err, ErrBackup) {
		t.Errorf("content of another node: %v", err)
	}
	if err := try(whole); err != nil {
		t.Errorf("the whole one: %v", err)
	}
}

// A KeyShare that does not belong to the public commitments of its epoch is
// found by verifying, though the file is whole: a backup made by a node whose
// disk lied. Seen failing with "with another secret: <nil>" without the audit.
func TestVerifyChecksCommitments(t *testing.T) {
	computes(t)
	d := newDeposit(t, true)
	file := filepath.Join(t.TempDir(), "b")
	to, by := cheap(t, backupPass)
	if h, err := Backup(d.dirs[0], file, []byte("p"), to); err != nil || len(h.Keys) != 2 {
		t.Fatal(h, err)
	}
	if _, err := VerifyBackup(file, by); err != nil {
		t.Fatal(err)
	}
	h, c, err := openBackup(file, []age.Identity{by})
	if err != nil {
		t.Fatal(err)
	}
	header := ledger.Marshal(h)
	for i := range c.Shares {
		good := bytes.Clone(c.Shares[i].Secret)
		bad := *c
		bad.Shares = append([]keystore.KeyShare{}, c.Shares...)
		at := bytes.Index(good, []byte(`"Xi":`)) + len(`"Xi":`)
		digit := good[at]
		bad.Shares[i].Secret = bytes.Clone(good)
		bad.Shares[i].Secret[at] = '1' + (digit-'0')%8 // another first digit
		if err := bad.check(h, header); !errors.Is(err, ErrBackup) {
			t.Errorf("key %s with another secret: %v", c.Shares[i].ID.Key, err)
		}
	}
	swapped := *c
	swapped.Seed = d.keys[1].Seed()
	if err := swapped.check(h, header); !errors.Is(err, ErrBackup) {
		t.Errorf("another identity: %v", err)
	}
	g := d.g
	g.Name = "other"
	swapped = *c
	swapped.Genesis = ledger.Marshal(g)
	if err := swapped.check(h, header); !errors.Is(err, ErrBackup) {
		t.Errorf("another genesis: %v", err)
	}
	if s := fmt.Sprintf("%v %+v", c.Shares, *c); strings.Contains(s, "Xi") {
		t.Error("a key share prints")
	}
}

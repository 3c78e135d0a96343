// Package datadirtest makes the data directories of stopped nodes for tests.
package datadirtest

import (
	"context"
	"crypto/ed25519"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"filippo.io/age"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/datadir"
	"github.com/coffer-network/coffer/node/plan/plantest"
	"github.com/coffer-network/coffer/tss"
	"github.com/coffer-network/coffer/tss/keystore"
	"github.com/coffer-network/coffer/tss/tsstest"
)

// Ed25519Key is the key that NewOperators always deals.
var Ed25519Key = tss.KeyID{ID: ledger.KeyEd255191, Curve: tss.Ed25519}

// Operators holds the data directories of four operators. Each has the genesis, dealt key shares of epoch 4
// and a joined signing session.
type Operators struct {
	Genesis ledger.Genesis
	Keys    []ed25519.PrivateKey
	Dirs    []string
	Pub     []byte
}

// NewOperators deals an Ed25519 key, and an ECDSA key if asked. The directories have no node.toml, and
// the passphrase of their keystores is "p".
func NewOperators(t *testing.T, withECDSA bool) Operators {
	t.Helper()
	g, keys := plantest.Genesis(plantest.Start)
	d := Operators{Genesis: g, Keys: keys}
	var parties []tss.PartyID
	for _, k := range keys {
		parties = append(parties, tss.PartyID(plantest.IDOf(k)))
	}
	var all []map[tss.PartyID]keystore.KeyShare
	deal := func(key tss.KeyID, epoch uint64) {
		s, err := tss.Deal(tss.Request{Cluster: g.Hash(), Key: key, Epoch: epoch, Try: 1, Parties: parties, M: g.Epoch.M}, tsstest.PreParams(4))
		if err != nil {
			t.Fatal(err)
		}
		all = append(all, s)
		if key == Ed25519Key {
			d.Pub = s[parties[0]].Pub
		}
	}
	deal(Ed25519Key, 4)
	if withECDSA {
		deal(tss.KeyID{ID: ledger.KeyECDSA1, Curve: tss.Secp256k1}, 4)
	}
	for i, k := range keys {
		dir := Dir(t, k, "p")
		d.Dirs = append(d.Dirs, dir)
		if err := datadir.SaveGenesis(dir, g); err != nil {
			t.Fatal(err)
		}
		ks, err := keystore.Open(filepath.Join(dir, "keystore"), []byte("p"), keystore.Options{Node: plantest.IDOf(k)})
		if err != nil {
			t.Fatal(err)
		}
		for _, s := range all {
			mine := s[parties[i]]
			if err := errors.Join(ks.StageKeyShare(mine), ks.Activate(mine.ID)); err != nil {
				t.Fatal(err)
			}
		}
		if err := errors.Join(ks.Join([32]byte{byte(i), 1}, keystore.ShareID{Key: Ed25519Key.ID, Epoch: 4, Try: 1}), ks.Put("attestation-seq", []byte{0, 0, 0, 0, 0, 0, 1, 0}), ks.Close()); err != nil {
			t.Fatal(err)
		}
	}
	return d
}

// CheapPassphrase returns an age recipient and identity for a passphrase, with a work factor low enough for tests.
func CheapPassphrase(t *testing.T, pass string) (age.Recipient, age.Identity) {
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

// Refresh has all four operators reshare the key for epoch 5. It leaves each keystore in the epoch given for
// it: 4, 5, or 6, which is a rollback to the key shares of epoch 4.
func (d Operators) Refresh(t *testing.T, epochs ...uint64) {
	t.Helper()
	var parties []tss.PartyID
	var stores []*keystore.Keystore
	var signers []*tss.Signer
	net := tss.NewLoopback()
	for i, key := range d.Keys {
		ks, _, err := datadir.OpenKeystore(d.Dirs[i], []byte("p"), nil)
		if err != nil {
			t.Fatal(err)
		}
		defer ks.Close()
		id := tss.PartyID(plantest.IDOf(key))
		s, err := tss.New(tss.Config{Identity: key, Cluster: d.Genesis.Hash(), Keystore: ks, Transport: net.Node(id), JoinWait: 20 * time.Second, SilenceMin: 30 * time.Second})
		if err != nil {
			t.Fatal(err)
		}
		defer s.Close()
		net.Attach(id, s)
		parties, stores, signers = append(parties, id), append(stores, ks), append(signers, s)
	}
	r := tss.Request{
		Cluster: d.Genesis.Hash(), Kind: tss.Reshare, Key: Ed25519Key, Epoch: 5, Try: 1, Batch: 2, Parties: parties, M: 3,
		From: tss.Generation{Epoch: 4, Try: 1, M: 3, Pub: d.Pub, Holders: parties[:3]},
	}
	r.Session = tss.SessionName(r)
	var wg sync.WaitGroup
	for i, s := range signers {
		wg.Go(func() {
			if _, err := s.Reshare(context.Background(), r); err != nil {
				t.Errorf("operator %d: %v", i, err)
			}
		})
	}
	wg.Wait()
	older, newer := keystore.ShareID{Key: Ed25519Key.ID, Epoch: 4, Try: 1}, keystore.ShareID{Key: Ed25519Key.ID, Epoch: 5, Try: 1}
	for i, ks := range stores {
		f := datadir.InForce{Epoch: epochs[i], Height: 100 * epochs[i], Shares: []keystore.ShareID{older}}
		err := ks.Put(datadir.InForceName, ledger.Marshal(f))
		switch f.Epoch {
		case 5:
			f.Shares = []keystore.ShareID{newer}
			err = errors.Join(ks.Activate(newer), ks.Retire(older), ks.Put(datadir.InForceName, ledger.Marshal(f)))
		case 6:
			err = errors.Join(err, ks.Activate(newer), ks.Retire(older), ks.Retire(newer))
		}
		if err != nil {
			t.Fatal(err)
		}
	}
}

// FreeAddr returns a loopback multiaddr on which nothing listens.
func FreeAddr(t *testing.T) string {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	return fmt.Sprintf("/ip4/127.0.0.1/tcp/%d", l.Addr().(*net.TCPAddr).Port)
}

// Dir creates a node's directory with a keystore that is cheap to open. It mirrors what node.Init writes.
func Dir(t *testing.T, key ed25519.PrivateKey, passphrase string) string {
	t.Helper()
	dir := t.TempDir()
	ks, err := keystore.Init(filepath.Join(dir, "keystore"), []byte(passphrase), keystore.Options{Node: plantest.IDOf(key), Drawn: true})
	if err != nil {
		t.Fatal(err)
	}
	if err := ks.Put(datadir.IdentityName, key.Seed()); err != nil {
		t.Fatal(err)
	}
	if err := ks.Close(); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(dir, datadir.IdentityFile), []byte(plantest.IDOf(key).String()+"\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	return dir
}

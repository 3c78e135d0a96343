package guardian

import (
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strings"

	"github.com/btcsuite/btcd/btcec/v2"
	"github.com/btcsuite/btcd/btcec/v2/schnorr"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/secret"
)

// MakeKey generates a guardian's secret key unless the directory has one, and returns the public key. It
// needs no settings, so that a genesis can name the key before the cluster exists.
func MakeKey(dir string) (pub string, err error) {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return "", err
	}
	g := &Guardian{dir: dir}
	f, err := os.OpenFile(g.at(keyFile), os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if errors.Is(err, fs.ErrExist) {
		return g.Key()
	}
	if err != nil {
		return "", err
	}
	k, err := btcec.NewPrivateKey()
	if err == nil {
		_, err = fmt.Fprintf(f, "%x\n", k.Serialize())
	}
	if err = errors.Join(err, f.Sync(), f.Close()); err != nil {
		return "", err
	}
	return g.Key()
}

// Key returns the x-only public key, in hex, that identifies this guardian.
func (g *Guardian) Key() (string, error) {
	k, err := g.secret()
	if err != nil {
		return "", err
	}
	return publicKey(k), nil
}

func publicKey(k *btcec.PrivateKey) string {
	return hex.EncodeToString(schnorr.SerializePubKey(k.PubKey()))
}

func (g *Guardian) secret() (*btcec.PrivateKey, error) {
	text, err := secret.Read(g.at(keyFile))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("%s has no guardian key, so it can watch but not sign", g.dir)
	}
	if err != nil {
		return nil, err
	}
	b, err := hex.DecodeString(strings.TrimSpace(string(text)))
	if err != nil || len(b) != btcec.PrivKeyBytesLen {
		return nil, fmt.Errorf("%s does not contain a 32-byte key in hex", g.at(keyFile))
	}
	k, _ := btcec.PrivKeyFromBytes(b)
	return k, nil
}

const watcherFile = "watcher.key"

// watcherKey signs a guardian's heartbeats and nothing else, so that the guardian's own key can stay offline.
type watcherKey struct {
	Guardian   string `json:"guardian"`
	Secret     []byte `json:"secret"`
	Delegation []byte `json:"delegation"`
}

// MakeWatcherKey creates a watcher key from the guardian's key unless the directory has one, and returns its path.
func MakeWatcherKey(dir string) (path string, err error) {
	g := &Guardian{dir: dir}
	_, err = g.watcherKey(func(string) bool { return false })
	return g.at(watcherFile), err
}

// watcherKey reads the watcher key. If the directory has a guardian's key, it creates a missing one. It replaces
// another guardian's only if the directory's key is appointed, as after a restore of that key.
func (g *Guardian) watcherKey(appointed func(key string) bool) (w watcherKey, err error) {
	text, err := secret.Read(g.at(watcherFile))
	if err == nil && (json.Unmarshal(text, &w) != nil || len(w.Secret) != btcec.PrivKeyBytesLen) {
		err = fmt.Errorf("%s does not contain a watcher key", g.at(watcherFile))
	}
	own, noKey := g.secret()
	if noKey != nil || !errors.Is(err, fs.ErrNotExist) && (appointed(w.Guardian) || !appointed(publicKey(own))) {
		return w, err
	}
	k, err := btcec.NewPrivateKey()
	if err != nil {
		return w, err
	}
	digest := ledger.WatcherDigest(publicKey(k))
	delegation, err := schnorr.Sign(own, digest[:])
	if err != nil {
		return w, err
	}
	w = watcherKey{Guardian: publicKey(own), Secret: k.Serialize(), Delegation: delegation.Serialize()}
	return w, writeJSON(g.at(watcherFile), w)
}

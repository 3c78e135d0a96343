package node

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"strings"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/datadir"
	"github.com/coffer-network/coffer/node/recovery"
)

// SignStrike signs with the identity key of the node in dir that its operator wants a
// command struck out, and returns the line for node.toml's signatures. The node must not run.
func SignStrike(dir string, passphrase []byte, command string) (string, error) {
	g, err := datadir.LoadGenesis(dir)
	if err != nil {
		return "", err
	}
	st, err := ledger.ParseStrike(g.Hash(), command)
	if err != nil {
		return "", err
	}
	ks, key, err := datadir.OpenKeystore(dir, passphrase, nil)
	if err != nil {
		return "", err
	}
	defer ks.Close()
	s := st.Sign(key)
	clear(key)
	return recovery.FormatMemberSig(s), nil
}

// What operators hand each other: MEMBER:SIGNATURE, in hex.

// struck returns the signatures by which a command is not to be executed, or nil. One whose signatures do not
// suffice is executed, and said to be.
func (a *app) struck(tx []byte) []ledger.MemberSig {
	for _, s := range a.strikes {
		if !s.At(a.state, tx) {
			continue
		}
		if err := s.Verify(a.state.Epoch(), s.Signatures); err != nil {
			a.log.Error("ignoring an invalid [[strike]] entry in node.toml", slog.Any("err", err))
			continue
		}
		a.log.Warn("skipped a log entry, as the operators agreed", slog.String("command", s.String()))
		return s.Signatures
	}
	return nil
}

// trail remembers on disk, not durably, which command is being applied: what ends the
// process leaves it there, and the next start says which it was. The nil trail forgets.
type trail struct{ f *os.File }

// trailForm is HEIGHT:SHA256 in a fixed width, or blank.
const trailForm = "%20d:%s\n"

// openTrail says which command an earlier life did not finish, if one.
func openTrail(name string) (t *trail, unfinished string, err error) {
	old, err := os.ReadFile(name)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, "", err
	}
	f, err := os.OpenFile(name, os.O_WRONLY|os.O_CREATE, 0o600)
	if err != nil {
		return nil, "", err
	}
	return &trail{f}, strings.TrimSpace(string(old)), nil
}

// begins and ends bracket the commands of an entry. A failed write costs a hint.
func (t *trail) begins(height uint64, tx []byte) {
	if t != nil {
		_, _ = t.f.WriteAt(fmt.Appendf(nil, trailForm, height, ledger.Hash(sha256.Sum256(tx))), 0)
	}
}

func (t *trail) ends() {
	if t != nil {
		_, _ = t.f.WriteAt(bytes.Repeat([]byte{' '}, len(fmt.Sprintf(trailForm, 0, ledger.Hash{}))), 0)
	}
}

func (t *trail) close() error {
	if t == nil {
		return nil
	}
	return t.f.Close()
}

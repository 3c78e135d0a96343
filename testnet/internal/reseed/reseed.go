// Package reseed replaces the ledger state of a stopped testnet with a generated one.
//
// It starts a new Raft log on every member as a disaster recovery does. It does not use the recovery itself, which
// accepts only a state that a log has led to, and which then refreshes the keys and moves all coins. It needs the
// keystore of every member.
package reseed

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"

	"github.com/coffer-network/coffer/consensus"
	"github.com/coffer-network/coffer/consensus/raftlog"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node"
	"github.com/coffer-network/coffer/node/datadir"
	"github.com/coffer-network/coffer/node/p2p"
	"github.com/coffer-network/coffer/node/recovery"
	"github.com/coffer-network/coffer/tss/keystore"
)

// Members applies change to the newest state of the stopped members in dirs, and makes all of them continue from the
// result. If it fails, the directories must be discarded.
func Members(dirs []string, passphrase []byte, change func(*ledger.State) error) error {
	histories := make([]recovery.SeatHistory, len(dirs))
	for i, dir := range dirs {
		var err error
		if histories[i], err = node.WriteHistory(dir, passphrase, filepath.Join(dir, "reseed.history")); err != nil {
			return fmt.Errorf("export the log of %s: %w", dir, err)
		}
	}
	newest := slices.MaxFunc(histories, func(a, b recovery.SeatHistory) int {
		return cmp.Or(cmp.Compare(a.Term, b.Term), cmp.Compare(a.Index, b.Index))
	})
	s := seed{history: newest.File, change: change}
	for i, dir := range dirs {
		if err := s.install(dir, histories[i].Self, passphrase); err != nil {
			return fmt.Errorf("install the generated state in %s: %w", dir, err)
		}
	}
	return nil
}

// seed is the state with which the new log begins. It is generated once, from the first replay.
type seed struct {
	history string // the exported log that all members adopt
	change  func(*ledger.State) error

	state  *ledger.State
	header ledger.Header
}

func (s *seed) install(dir string, self ledger.MemberID, passphrase []byte) (err error) {
	genesis, err := datadir.LoadGenesis(dir)
	if err != nil {
		return err
	}
	keys, err := keystore.Open(filepath.Join(dir, "keystore"), passphrase, keystore.Options{Node: self})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, keys.Close()) }()
	raftDir := filepath.Join(dir, "raft")
	if err := errors.Join(os.RemoveAll(raftDir), os.Mkdir(raftDir, 0o700)); err != nil {
		return err
	}
	log, err := raftlog.Open(filepath.Join(raftDir, "log"))
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, log.Close()) }()
	return s.begin(genesis, consensus.Config{
		Self: self, Cluster: genesis.Hash(), Dir: raftDir, Log: log, Promises: keys, Mark: raftMark{keys},
		Logger: slog.New(slog.DiscardHandler), Address: raftAddress,
	})
}

// begin replays the history into the empty directory of cfg, and starts the new log at its end.
func (s *seed) begin(genesis ledger.Genesis, cfg consensus.Config) error {
	state, err := ledger.NewState(genesis)
	if err != nil {
		return err
	}
	r := &replica{state}
	cfg.App = r
	file, err := os.Open(s.history)
	if err != nil {
		return err
	}
	defer func() { _ = file.Close() }() // It is only read.
	replayed, err := consensus.Replay(cfg, file, nil)
	if err != nil {
		return err
	}
	defer replayed.Close()
	if s.state == nil {
		if err := s.change(r.state); err != nil {
			return err
		}
		// A log begins with a header. The ledger rejects these bytes, which changes nothing but its height and head.
		s.state, s.header = r.state, r.state.Execute([]byte("generated state")).Header
	}
	r.state = s.state
	// Begin takes only the members from a certificate without a height, and does not store it.
	_, err = replayed.Begin(s.header, ledger.Certificate{Approval: ledger.Approval{Members: s.state.Epoch().MembersHash()}})
	return err
}

// raftMark keeps the position of the Raft log in the keystore record in which a node looks for it.
type raftMark struct{ keys *keystore.Keystore }

func (m raftMark) SaveRaftMark(b []byte) error   { return m.keys.Put("raft-mark", b) }
func (m raftMark) LastRaftMark() ([]byte, error) { return m.keys.Get("raft-mark") }

func raftAddress(m ledger.MemberID) string {
	address, _ := p2p.RaftAddress(p2p.ID(m)) // A member of a running cluster has a valid key.
	return string(address)
}

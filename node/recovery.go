package node

import (
	"context"
	"path/filepath"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/config"
	"github.com/coffer-network/coffer/node/datadir"
	"github.com/coffer-network/coffer/node/internal/archive"
	"github.com/coffer-network/coffer/node/recovery"
	"github.com/prometheus/client_golang/prometheus"
)

// WriteHistory writes the log of the stopped node in dir, and the list of its key shares, to a new
// file for disaster recovery.
func WriteHistory(dir string, passphrase []byte, file string) (recovery.SeatHistory, error) {
	n, err := openStopped(dir, passphrase)
	if err != nil {
		return recovery.SeatHistory{}, err
	}
	return recovery.WriteHistory(n, file)
}

// ReadQuench chooses one history from the files of all members, on the stopped node in dir. gone
// names the members to remove. of names the member whose history is taken even if others contradict
// it; if it is empty, the newest history is taken. The caller must close the result.
func ReadQuench(dir string, passphrase []byte, files, gone []string, of string) (*recovery.Quench, error) {
	n, err := openStopped(dir, passphrase)
	if err != nil {
		return nil, err
	}
	return recovery.ReadQuench(n, files, gone, of)
}

// Repair finds out why the stopped node in dir cannot take part in consensus, and fixes it. The node keeps its
// persisted approval, and keeps its log unless that is lost, damaged or at a false position.
func Repair(dir string, passphrase []byte) (recovery.Repairs, error) {
	n, err := openStopped(dir, passphrase)
	if err != nil {
		return recovery.Repairs{}, err
	}
	return recovery.Repair(n)
}

func openStopped(dir string, passphrase []byte) (*recovery.StoppedNode, error) {
	g, err := datadir.LoadGenesis(dir)
	if err != nil {
		return nil, err
	}
	cfg, err := config.Load(dir)
	if err != nil {
		return nil, err
	}
	newLedger := func() (recovery.Ledger, error) {
		a, err := newApp(g, newVerifier(0, prometheus.NewRegistry()))
		if err != nil {
			return recovery.Ledger{}, err
		}
		a.strikes, err = config.Strikes(cfg, a.state.Cluster)
		openArchive := func() recovery.Archive {
			a.records = archive.OpenForReplay(filepath.Join(dir, archiveDir))
			return a.records
		}
		adopt := func(s *ledger.State) { body{a, s}.Adopt() }
		return recovery.Ledger{App: a, State: func() *ledger.State { return a.state }, Publish: a.publish, Adopt: adopt, OpenArchive: openArchive}, err
	}
	return recovery.Open(dir, passphrase, recovery.Config{
		Genesis: g, Checkpoints: cfg.Checkpoints, HistoryMiB: config.WithDefaults(cfg).HistoryMiB,
		RaftAddress: raftAddress, NewLedger: newLedger,
		SettingsErr: config.Usable(cfg, g), BackupFolder: cfg.BackupTo.Folder,
		Journal: cfg.BackupTo.Journal, JournalCredentials: cfg.BackupTo.JournalCredentials, Listen: cfg.Listen, Peers: cfg.Peers, Guarded: guarded,
		SaveAddresses: func(listen string, peers map[string]string) error { return config.SetAddresses(dir, listen, peers) },
		CheckChains:   func(ctx context.Context, v *ledger.State) ([]string, error) { return checkChains(ctx, cfg, v) },
	})
}

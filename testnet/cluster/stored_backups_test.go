package cluster

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"golang.org/x/sync/errgroup"

	"github.com/coffer-network/coffer/node"
	"github.com/coffer-network/coffer/node/api/client"
)

// configureJournals gives every node of a stopped network a journal. It appends text, because this program could save
// settings that an earlier release does not know.
func configureJournals(t *testing.T, dir string) {
	t.Helper()
	for _, home := range nodeDirs(t, dir) {
		journal, file := home+".journal", filepath.Join(home, "node.toml")
		if err := os.Mkdir(journal, 0o700); err != nil {
			t.Fatal(err)
		}
		writeFile(t, file, fmt.Sprintf("%s\n[backup_to]\njournal = '%s'\n", readFile(t, file), journal))
	}
}

// verifyBackups checks every backup and replays the journal that it names, if any. Each journal must reach the given height.
func (s *sample) verifyBackups(height uint64) {
	s.t.Helper()
	for i, file := range s.backups {
		var verified struct{ Journal node.JournalCheck }
		s.run(&verified, nil, "node", "backup", "--verify", file, "--identity-file", s.key)
		if j := verified.Journal; s.from.hasJournal() && (j.Height < height || j.Problem != "") {
			s.t.Errorf("the journal of node-%d: %+v, want height %d", i+1, j, height)
		}
	}
}

// together runs one command of this program for each list of arguments, all at once, and returns their outputs.
func (s *sample) together(commands [][]string) [][]byte {
	s.t.Helper()
	outputs := make([][]byte, len(commands))
	group, ctx := errgroup.WithContext(s.ctx)
	for i, args := range commands {
		group.Go(func() error {
			cmd := command(ctx, args...)
			if err := cmd.Run(); err != nil {
				return fmt.Errorf("coffer %v: %w\n%s%s", args, err, cmd.out.String(), cmd.err.String())
			}
			outputs[i] = cmd.out.Bytes()
			return nil
		})
	}
	if err := group.Wait(); err != nil {
		s.t.Fatal(err)
	}
	return outputs
}

// drillBackups signs with the key shares in three backups, and has the ledger verify the signatures.
func (s *sample) drillBackups() {
	s.t.Helper()
	var commands [][]string
	var peers []string
	for i := 1; i < len(s.backups); i++ {
		listen := fmt.Sprint("/ip4/127.0.0.1/tcp/", freePort(s.t))
		peers = append(peers, "--peer="+s.answer(i).Member+"="+listen)
		commands = append(commands, []string{"node", "drill", "--backup", s.backups[i], "--identity-file", s.key, "--name", "stored", "--listen", listen, "--json"})
	}
	for i := range commands {
		commands[i] = slices.Concat(commands[i], peers[:i], peers[i+1:])
	}
	s.drilled(s.together(commands)[0], 0, 1)
}

func (s *sample) loseDisk(i int) {
	s.t.Helper()
	if err := os.RemoveAll(s.home(i)); err != nil {
		s.t.Fatal(err)
	}
}

// restoreLastNode replaces node-4 with its backup. The node must catch up from another node's snapshot, and hold sound
// shares of the cluster's keys.
func (s *sample) restoreLastNode() {
	s.t.Helper()
	s.cli(0, "testnet", "stop", "node-4", "--dir", s.dir)
	s.loseDisk(4)
	s.cli(0, "node", "restore", "--dir", s.home(4), "--from", s.backups[3], "--identity-file", s.key, "--passphrase-file", filepath.Join(s.dir, "passphrase"), "--no-cluster")
	s.back(4)
	height := s.answer(0).Applied
	s.until("node-4 follows", func() bool { return s.status(3).Applied >= height })
	s.agree()
	s.cli(0, "key", "audit", "--dir", s.home(4))
	if held, err := s.held(3); err != nil || len(held) != 2 {
		s.t.Errorf("the restored node holds the key shares %+v, want two: %v", held, err)
	}
	s.step("node-4 is restored from its backup")
}

// recoverFromJournals loses every disk, and has this program recover the cluster from the release's backups and
// journals. The restored key shares are then refreshed, and sign the payouts that were in flight.
func (s *sample) recoverFromJournals() {
	var commands [][]string
	for i, file := range s.backups {
		s.loseDisk(i + 1)
		commands = append(commands, []string{"node", "recover", "--dir", s.home(i + 1), "--from", file, "--identity-file", s.key, "--passphrase-file", filepath.Join(s.dir, "passphrase"), "--yes"})
	}
	s.together(commands)
	s.step("the cluster is recovered")
	s.resume()
	// The journals may lack the last requests, but not the first, whose payout was signed.
	var lost []*client.OutflowDetail
	for _, o := range s.last[1:] {
		if s.dropped(o.ID) {
			lost = append(lost, o)
			s.asked = slices.DeleteFunc(s.asked, func(id uint64) bool { return id == o.ID })
		}
	}
	s.step(fmt.Sprintf("the journals have %d of the requested payouts", len(s.asked)))
	s.asks(1)
	s.asksNumbered(1)
	s.requirePaidOnce()
	for _, o := range lost {
		s.requirePayeeHas(o, "0")
	}
	s.auditKeys()
}

// dropped reports whether the recovered ledger lacks a payout. An internal transfer may have taken its number.
func (s *sample) dropped(id uint64) bool {
	s.t.Helper()
	o, err := s.at[0].Outflow(s.ctx, id)
	if client.IsCode(err, "UNKNOWN_OUTFLOW") {
		return true
	}
	kind := orFail(o, err)(s.t).Kind
	return kind != "borrow" && kind != "withdraw"
}

package cluster

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"filippo.io/age"

	"github.com/coffer-network/coffer/node/keybackup"
	"github.com/coffer-network/coffer/testnet/host"
)

// journalOutages turns on the journals of two running members, and then takes them away.
func journalOutages(t *testing.T, _ func()) {
	ctx, cancel := context.WithTimeout(t.Context(), 15*time.Minute)
	defer cancel()
	dir := filepath.Join(t.TempDir(), "net")
	defer interrupt(t, up(t, ctx, binary, dir, "--chains", "btc,eth"), dir)
	n := newRollupNet(t, ctx, dir)
	identity, identityFile := orFail(age.GenerateX25519Identity())(t), filepath.Join(t.TempDir(), "identity")
	writeFile(t, identityFile, identity.String())
	folders, journals := []string{t.TempDir(), t.TempDir()}, []string{t.TempDir(), t.TempDir()}
	home := func(i int) string { return filepath.Join(dir, host.NodeName(i)) }
	configure := func(i int, journal string) {
		file := filepath.Join(home(i), "node.toml")
		others, _, _ := strings.Cut(readFile(t, file), "\n[backup_to]")
		writeFile(t, file, fmt.Sprintf("%s\n[backup_to]\nfolder = '%s'\nrecipients = ['%s']\njournal = '%s'\n", others, folders[i], identity.Recipient(), journal))
		n.run(nil, "node", "reload", "--dir", home(i))
	}
	expect := func(succeeds bool, text string, args ...string) {
		t.Helper()
		if out, err := exec.CommandContext(ctx, binary, args...).CombinedOutput(); (err == nil) != succeeds || !strings.Contains(string(out), text) {
			t.Fatalf("%v: %v, want %q in:\n%s", args, err, text, out)
		}
	}
	unmount := func(i int) {
		if err := os.Rename(journals[i], journals[i]+".moved"); err != nil {
			t.Fatal(err)
		}
	}

	var backup string
	for i, journal := range journals {
		configure(i, journal)
		n.until("a backup that names the journal", func() bool {
			for _, backup = range orFail(filepath.Glob(filepath.Join(folders[i], "*.backup")))(t) {
				if orFail(keybackup.ReadBackupHeader(backup))(t).Journal != "" {
					return true
				}
			}
			return false
		})
	}
	bob := n.open()
	n.run(nil, "testnet", "faucet", "ETH", n.addressOf(bob, "eth", "supply").Hex(), "1", "--dir", dir)
	n.untilSupplied(bob, "eth")
	verify := []string{"node", "backup", "--verify", backup, "--identity-file", identityFile}
	expect(true, "replayed to height", verify...)

	unmount(1)
	expect(false, "does not exist", verify...)
	expect(true, "not checked", append(verify, "--no-journal")...)
	expect(true, "replayed to height", append(verify, "--journal", journals[1]+".moved")...)
	payout := n.withdraw(bob, "eth", oneEther/10)
	paid := func() bool { return orFail(n.Outflow(ctx, payout))(t).Paid }
	n.until("a payout by the other three members", paid)

	unmount(0)
	payout = n.withdraw(bob, "eth", oneEther/10)
	from := n.status().LedgerTime
	n.until("half a minute of ledger time", func() bool { return n.status().LedgerTime.Sub(from) > 30*time.Second })
	if paid() {
		t.Fatal("a member signed without its journal")
	}
	if care := strings.Join(n.status().Local.Care, "\n"); !strings.Contains(care, "journal: this node does not sign") {
		t.Fatalf("the status reports %q", care)
	}
	configure(0, "")
	n.until("the payout after a backup has closed the journal", paid)
}

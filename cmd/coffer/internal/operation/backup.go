package operation

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"filippo.io/age"
	"github.com/coffer-network/coffer/cmd/coffer/internal/cli"
	"github.com/coffer-network/coffer/ledger/address/typed"
	"github.com/coffer-network/coffer/node"
	"github.com/coffer-network/coffer/node/api/client"
	"github.com/coffer-network/coffer/node/keybackup"
	"github.com/coffer-network/coffer/node/p2p"
	"github.com/coffer-network/coffer/node/secret"
	"github.com/coffer-network/coffer/tss/keystore"
	"github.com/spf13/cobra"
)

// backupKeys holds the flags that select the passphrase or identity file that decrypts a backup.
type backupKeys struct {
	passphrase passphraseSource
	identity   string
}

func (f *backupKeys) bind(cmd *cobra.Command) {
	f.passphrase.bind(cmd, "backup-passphrase", "Backup passphrase: ", "the backup's passphrase")
	cmd.Flags().StringVar(&f.identity, "identity-file", "", "age identity file (mode 0600) that decrypts the backup instead of a passphrase")
}

// identities opens a backup.
func (f *backupKeys) identities() ([]age.Identity, error) {
	if f.identity != "" {
		b, err := secret.Read(f.identity)
		if err != nil {
			return nil, fmt.Errorf("read identity: %w", err)
		}
		defer clear(b)
		text, err := typed.UTF8(b)
		defer clear(text)
		ids, err2 := age.ParseIdentities(bytes.NewReader(text))
		if err != nil || err2 != nil {
			return nil, errors.New("read identity: the file is not an age identity file")
		}
		return ids, nil
	}
	pass, err := f.passphrase.read(false)
	if err != nil {
		return nil, err
	}
	defer clear(pass)
	id, err := age.NewScryptIdentity(string(pass))
	if err != nil {
		return nil, cli.Usagef("the backup's passphrase is empty")
	}
	id.SetMaxWorkFactor(20) // 1 GiB. Every release writes 18, and the library would accept 4 GiB.
	return []age.Identity{id}, nil
}

// keyError gives a wrong key its exit code.
func keyError(err error) error {
	if errors.Is(err, keybackup.ErrBackupKey) || errors.Is(err, keystore.ErrPassphrase) {
		return cli.WithExitCode(cli.ExitPassphrase, err)
	}
	return err
}

func newNodeBackupCmd() *cobra.Command {
	var f nodeFlags
	var keys backupKeys
	var journal journalChecker
	var out, verify string
	var recipients []string
	cmd := &cobra.Command{
		Use: "backup", Short: "Write or verify an encrypted backup of a node",
		Long: `Writes one file that contains the node's identity, its key shares, the record of the signing
sessions that it joined, the genesis and the configuration. The key shares include those of the
current epoch, those kept from earlier epochs and those staged for the next one. The file is
encrypted with its own passphrase, or to the age public keys given with --recipient.

A running node writes the backup itself and keeps working. A stopped node is read from disk, and
the output shows which key shares were active when it last ran. --out can be on a removable drive
or a network share.

--verify decrypts a backup and checks each key share against the public commitments of its epoch.
It also replays the journal that the backup names, and fails if that is unreachable, damaged or
closed. It starts no node and needs no --dir.

Store each operator's backups separately. Anyone who can open the backups of m operators (the
signing threshold) can spend all funds in custody.

Exits with code 3 if a passphrase or identity file is wrong.`,
		Example: "  coffer node backup --dir ./n1 --out ./n1.backup\n  coffer node backup --verify ./n1.backup",
		Args:    cli.Args(cobra.NoArgs),
		RunE: func(cmd *cobra.Command, _ []string) error {
			if verify != "" {
				ids, err := keys.identities()
				if err != nil {
					return err
				}
				h, err := keybackup.VerifyBackup(verify, ids...)
				if err != nil {
					return keyError(err)
				}
				if err := journal.run(cmd.Context(), verify, ids); err != nil {
					return err
				}
				return printVerified(cmd, verify, h, &journal, f.json)
			}
			if journal != (journalChecker{}) {
				return cli.Usagef("the journal's flags apply only to --verify: a node's journal is set under [backup_to] in node.toml")
			}
			if f.dir == "" || out == "" {
				return cli.Usagef("pass --dir and --out to write a backup, or --verify to check one")
			}
			to, err := recipientsOf(recipients, keys)
			if err != nil {
				return err
			}
			pass, err := f.passphrase.read(false)
			if err != nil {
				return err
			}
			defer clear(pass)
			h, err := node.Backup(f.dir, out, pass, to...)
			if err != nil {
				return keyError(err)
			}
			return printBackup(cmd, "written", out, h, f.json)
		},
	}
	f.bind(cmd)
	delete(cmd.Flag("dir").Annotations, cobra.BashCompOneRequiredFlag) // --verify needs no directory.
	keys.bind(cmd)
	journal.bind(cmd)
	cmd.Flags().StringVar(&out, "out", "", "backup file to write, which must not exist yet")
	cmd.Flags().StringVar(&verify, "verify", "", "backup file to verify")
	cmd.Flags().StringSliceVar(&recipients, "recipient", nil, "age public key to encrypt to instead of a passphrase (repeatable)")
	return cmd
}

func recipientsOf(texts []string, keys backupKeys) ([]age.Recipient, error) {
	var to []age.Recipient
	for _, t := range texts {
		r, err := age.ParseX25519Recipient(t)
		if err != nil {
			return nil, cli.Usagef("a --recipient is not an age public key, which begins with age1")
		}
		to = append(to, r)
	}
	if len(to) > 0 {
		return to, nil
	}
	pass, err := longEnough(keys.passphrase.read(true))
	if err != nil {
		return nil, err
	}
	defer clear(pass)
	r, err := age.NewScryptRecipient(string(pass))
	if err != nil {
		return nil, err
	}
	return []age.Recipient{r}, nil
}

func newNodeRestoreCmd() *cobra.Command {
	var f nodeFlags
	var keys backupKeys
	var from, listen string
	var urls []string
	var alone bool
	cmd := &cobra.Command{
		Use: "restore", Short: "Restore a member from its backup",
		Long: `Restores a node from a backup, with a new keystore passphrase. The directory must not contain a
node's files, but may contain others, such as lost+found or the backup itself.

The restored node.toml has the old machine's addresses. On a new machine, pass --listen, and check
the api setting and the chain endpoints. The other members need no change as long as the node can
reach one that has not moved.

The command first queries the nodes given with --node. It stops if one of them has heard from this
member in the last seconds, or if the cluster is more than one epoch ahead of the backup. If no
node of the cluster is reachable, pass --no-cluster instead, and continue with
"coffer node recover" before you start the node.

The node returns as a learner: it follows the log, but does not sign, approve or vote, because it
no longer knows what it signed and approved after the backup. It becomes a full member again with
the next resharing, which an operator proposes with "coffer vote refresh".

Exits with code 3 if the backup's passphrase or identity file is wrong.`,
		Example: "  coffer node restore --dir ./n1 --from ./n1.backup --node http://127.0.0.1:8002",
		Args:    cli.Args(cobra.NoArgs),
		RunE: func(cmd *cobra.Command, _ []string) error {
			if alone == (len(urls) > 0) {
				return cli.Usagef("pass either --node with the API address of another node, or --no-cluster if no node is reachable")
			}
			if err := p2p.CheckAddr(listen); err != nil {
				return cli.Usagef("--listen must be an address such as /ip4/203.0.113.1/tcp/7101")
			}
			h, err := keybackup.ReadBackupHeader(from)
			if err != nil {
				return err
			}
			o := keybackup.RestoreOptions{Dir: f.dir, Alone: alone, Listen: listen}
			for _, u := range urls {
				w, err := askWitness(cmd.Context(), u, h)
				if err != nil {
					return fmt.Errorf("restore: query %s: %w", secret.Host(u), err)
				}
				o.Witnesses = append(o.Witnesses, w)
			}
			ids, err := keys.identities()
			if err != nil {
				return err
			}
			if o.Passphrase, err = f.passphrase.read(true); err != nil {
				return err
			}
			defer clear(o.Passphrase)
			if h, err = keybackup.Restore(from, o, ids...); err != nil {
				return keyError(err)
			}
			if err := printBackup(cmd, "restored", from, h, f.json); err != nil || f.json {
				return err
			}
			next := "start the node, then have another operator run: coffer vote refresh"
			if alone {
				next = "keep the node stopped, and run with the other operators: coffer node recover (see docs/operate/recovery.md)"
			}
			fmt.Fprintln(cmd.OutOrStdout(), "role     learner: the node does not sign, approve or vote until the next resharing\nnext     "+next)
			return nil
		},
	}
	f.bind(cmd)
	keys.bind(cmd)
	cmd.Flags().StringVar(&from, "from", "", "backup file to restore")
	_ = cmd.MarkFlagRequired("from")
	cmd.Flags().StringSliceVar(&urls, "node", nil, "API address of another node, to check that this member is offline (repeatable)")
	cmd.Flags().StringVar(&listen, "listen", "", "multiaddr of the peer port on this machine, if it differs from the one in the backup")
	cmd.Flags().BoolVar(&alone, "no-cluster", false, "restore without --node, because no node of the cluster is reachable")
	return cmd
}

const (
	witnessWait   = 10 * time.Second
	witnessRecent = 15 * time.Second // as long as presence lasts
)

func askWitness(ctx context.Context, url string, h keybackup.BackupHeader) (keybackup.Witness, error) {
	w := keybackup.Witness{From: url}
	c, err := client.New(url, nil)
	if err != nil {
		return w, err
	}
	ctx, cancel := context.WithTimeout(ctx, witnessWait)
	defer cancel()
	s, err := c.Status(ctx)
	if err != nil {
		return w, err
	}
	w.Cluster, w.Epoch = s.Cluster, s.Epoch
	for _, m := range s.Members {
		// While ledger time is stopped, a member that was healthy when it stopped may still be running on the
		// other side of a network partition.
		heard := m.LastHeard != nil && s.LedgerTime.Sub(*m.LastHeard) < witnessRecent
		w.Live = w.Live || m.ID == h.Node.String() && (m.Present || heard)
	}
	w.Live = w.Live || s.Member == h.Node.String()
	return w, nil
}

func backupDocument(path string, h keybackup.BackupHeader) map[string]any {
	type key struct {
		Key     string `json:"key"`
		Epoch   uint64 `json:"epoch"`
		M       uint64 `json:"m"`
		N       uint64 `json:"n"`
		Pub     string `json:"pub"`
		InForce bool   `json:"in_force"`
	}
	keys := []key{}
	for _, k := range h.Keys {
		keys = append(keys, key{k.Key, k.Epoch, k.M, k.N, fmt.Sprintf("%x", k.Pub), k.InForce})
	}
	return map[string]any{"ok": true, "file": path, "cluster": h.Name, "node": h.Node.String(), "epoch": h.Epoch,
		"height": h.Height, "created": time.UnixMilli(int64(h.Millis)).UTC(), "keys": keys}
}

func printVerified(cmd *cobra.Command, path string, h keybackup.BackupHeader, journal *journalChecker, asJSON bool) (err error) {
	if asJSON {
		doc := backupDocument(path, h)
		doc["ok"], doc["journal"] = journal.ok(), journal.result
		err = json.NewEncoder(cmd.OutOrStdout()).Encode(doc)
	} else {
		err = printBackup(cmd, "verified", path, h, false)
	}
	if err != nil {
		return err
	}
	return journal.finish(cmd.OutOrStdout(), asJSON)
}

func printBackup(cmd *cobra.Command, done, path string, h keybackup.BackupHeader, asJSON bool) error {
	out := cmd.OutOrStdout()
	if asJSON {
		return json.NewEncoder(out).Encode(backupDocument(path, h))
	}
	since := fmt.Sprintf("active since height %d according to the node's ledger", h.Height)
	if h.Height == 0 {
		since = "assumed from the newest key shares, because the node has not recorded which are active.\n         After a rollback this is wrong: start the node once, then write a new backup."
	}
	if !slices.ContainsFunc(h.Keys, func(k keybackup.BackupKey) bool { return k.InForce }) {
		since = "current when the backup was written; it contains only the next epoch's key shares"
	}
	fmt.Fprintf(out, "%-8s %s\ncluster  %s\nnode     %s\nepoch    %d, %s\ncreated  %s\n", done, path, h.Name, h.Node, h.Epoch, since, time.UnixMilli(int64(h.Millis)).UTC().Format(time.RFC3339))
	for _, k := range h.Keys {
		why := "kept for a rollback"
		switch {
		case k.InForce:
			why = "active"
		case k.Epoch > h.Epoch:
			why = "staged"
		}
		fmt.Fprintf(out, "key      %s epoch %d, %s, threshold %d of %d, %x\n", k.Key, k.Epoch, why, k.M, k.N, k.Pub)
	}
	return nil
}

package operation

import (
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"strings"
	"time"

	"filippo.io/age"
	"github.com/spf13/cobra"

	"github.com/coffer-network/coffer/cmd/coffer/internal/cli"
	"github.com/coffer-network/coffer/ledger/address/typed"
	"github.com/coffer-network/coffer/node"
)

// journalChecker holds the flags and the result of checking the journal that a backup names.
type journalChecker struct {
	location, credentials string
	skip                  bool

	result *node.JournalCheck // nil if the check was skipped, or there is no journal
}

func (j *journalChecker) bind(cmd *cobra.Command) {
	cmd.Flags().StringVar(&j.location, "journal", "", "directory or bucket in which to check the journal (default: the one in the backup)")
	cmd.Flags().StringVar(&j.credentials, "journal-credentials", "", "file with the bucket's access key (default: the path in the backup)")
	cmd.Flags().BoolVar(&j.skip, "no-journal", false, "do not check the journal")
}

func (j *journalChecker) run(ctx context.Context, backup string, ids []age.Identity) (err error) {
	if j.skip {
		return nil
	}
	if j.location != "" && !strings.Contains(j.location, "://") {
		if j.location, err = filepath.Abs(j.location); err != nil {
			return err
		}
	}
	j.result, err = node.CheckJournal(ctx, backup, j.location, j.credentials, ids...)
	return err
}

func (j *journalChecker) ok() bool { return j.result == nil || j.result.Problem == "" }

// finish prints the result unless a JSON document already has it, and returns an error if the check failed.
func (j *journalChecker) finish(w io.Writer, asJSON bool) error {
	switch r := j.result; {
	case asJSON:
	case j.skip:
		fmt.Fprintln(w, "journal  not checked")
	case r == nil:
		fmt.Fprintln(w, "journal  none: this backup restores the keys, but not the ledger")
	case !r.Time.IsZero():
		fmt.Fprintf(w, "journal  %s, replayed to height %d, %s old\n", r.Location, r.Height, max(time.Since(r.Time), 0).Round(time.Second))
	}
	if j.ok() {
		return nil
	}
	err := errors.New("the keys are intact, but the journal failed its check: " + typed.Printable(j.result.Problem) +
		" (pass --journal or --journal-credentials if it has another path on this machine, or --no-journal to skip it)")
	if asJSON {
		return cli.AlreadyShown(err)
	}
	return err
}

package recovery

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"time"

	"github.com/coffer-network/coffer/node/internal/journal"
)

// blockerCheckTime limits the test of the backup directory and the journal, which a lost network mount can hang.
const blockerCheckTime = 15 * time.Second

// refreshBlockers returns what would keep this node from finishing the key refresh that follows a recovery, each with
// its remedy. None of it affects the recovery itself, and the operator can correct all of it afterwards.
//
// The results are not sent to the other participants, whose releases may reject a new field. Once the nodes run, every
// node's status shows them.
func (n *StoppedNode) refreshBlockers(ctx context.Context) (blockers []string) {
	ctx, cancel := context.WithTimeout(ctx, blockerCheckTime)
	defer cancel()
	folder := n.cfg.BackupFolder
	folderErr := inBackground(ctx, func() error { return checkWritable(folder) })
	journalErr := inBackground(ctx, func() error { return journal.CheckStart(ctx, n.journalSource()) })
	closureErr := inBackground(ctx, func() error {
		if _, restored, err := n.Keys.Restored(); err != nil || restored || folder != "" { // No backup by hand is needed.
			return err
		}
		return journal.CheckClosure(ctx, n.journalSource())
	})
	if err := n.cfg.SettingsErr; err != nil {
		blockers = append(blockers, fmt.Sprintf("This node would not start (%s). Correct node.toml, or put back the files that it names.", printable(err.Error())))
	}
	if err := folderErr(); err != nil {
		blockers = append(blockers, fmt.Sprintf("This node cannot write a backup to %s (%s). "+
			"Create that directory for the node's user, or change folder under [backup_to] in node.toml.", folder, printable(err.Error())))
	}
	if err := journalErr(); err != nil {
		blockers = append(blockers, fmt.Sprintf("This node cannot write its journal (%s). If the journal still exists, make it reachable. "+
			"If it is lost, set journal under [backup_to] in node.toml to another, empty location, or remove that line. "+
			"If the node's status then asks for a backup, make one.", printable(err.Error())))
	}
	if closureErr() != nil {
		blockers = append(blockers, "This node cannot reach its previous journal to mark it closed. Once the node runs, record that with `coffer node backup`.")
	}
	return blockers
}

// absenceBlockers returns a blocker for each member that stays in the committee without taking part.
func absenceBlockers(absent []string) (blockers []string) {
	for _, name := range slices.Sorted(slices.Values(absent)) {
		blockers = append(blockers, name+" does not take part. Restore or replace that member.")
	}
	return blockers
}

// inBackground starts a check, and returns a function that waits for its result until ctx ends.
func inBackground(ctx context.Context, check func() error) (wait func() error) {
	done := make(chan error, 1)
	go func() { done <- check() }()
	return func() error {
		select {
		case err := <-done:
			return err
		case <-ctx.Done():
			if len(done) > 0 {
				return <-done
			}
			return fmt.Errorf("the test did not finish within %s", blockerCheckTime)
		}
	}
}

// checkWritable creates and removes a file in a directory. An empty path passes.
func checkWritable(dir string) error {
	if dir == "" {
		return nil
	}
	f, err := os.CreateTemp(dir, ".probe-")
	if failure, ok := errors.AsType[*os.PathError](err); ok {
		return failure.Err // without the name of the test file
	} else if err != nil {
		return err
	}
	_, err = f.WriteString("probe")
	return errors.Join(err, f.Close(), os.Remove(f.Name()))
}

package config

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/internal/signtime"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address/typed"
	"github.com/coffer-network/coffer/node/datadir"
	"github.com/coffer-network/coffer/node/internal/journal"
)

// diagnoseJournal tests the configured location of the journal.
func (c Config) diagnoseJournal(ctx context.Context, g ledger.Genesis) Diagnosis {
	var probe journal.ProbeResult
	self, err := datadir.ReadIdentity(c.Dir)
	if err == nil {
		src := journal.Source{Location: c.BackupTo.Journal, Credentials: c.BackupTo.JournalCredentials, Genesis: g, Member: self}
		probe, err = journal.Probe(ctx, src, time.Now)
	}
	return Diagnosis{Subject: "journal", Checks: c.journalChecks(probe, err)}
}

// journalChecks judges the result of journal.Probe.
func (c Config) journalChecks(probe journal.ProbeResult, err error) []CheckResult {
	if err != nil {
		return []CheckResult{{
			Name: "storage", Status: chains.Failed, Summary: "the node cannot rely on its journal, and does not sign while it cannot write it", Error: journalError(err),
			Advice: "Check journal and journal_credentials in [backup_to], that the node's user may list, read, write and delete there, " +
				"and that the storage lists new objects at once.",
		}}
	}
	storage := CheckResult{Name: "storage", Status: chains.Passed, Summary: "writable, and holds this node's open journal"}
	if !probe.Open {
		storage.Status, storage.Summary = chains.Warning, "writable, but holds no open journal"
		storage.Advice = "Start or reload the node. If it has used this location before, check that it is mounted and that no rule expires its objects."
	}
	checks := []CheckResult{storage, c.journalLatency(probe.SigningDelay)}
	if probe.DeleteErr != nil {
		checks = append(checks, CheckResult{
			Name: "pruning", Status: chains.Warning, Summary: "a test object could not be deleted, so the journal would keep growing", Error: journalError(probe.DeleteErr),
			Advice: "Allow the node's user to delete objects, and remove any lock or retention period.",
		})
	}
	if probe.Versioned {
		checks = append(checks, CheckResult{
			Name: "versioning", Status: chains.Warning, Summary: "the bucket keeps deleted objects, which cost storage and slow its listings",
			Advice: "Prefer a bucket without versioning. Otherwise, make sure that a lifecycle rule removes noncurrent versions and expired delete markers, " +
				"and never current objects.",
		})
	}
	return checks
}

// journalLatency warns from half of join_wait on, because a signer may first have to wait for a
// write that is in progress, and must then still reach the other signers.
func (c Config) journalLatency(delay time.Duration) CheckResult {
	joinWait := cmp.Or(time.Duration(c.JoinWait), signtime.Join)
	r := CheckResult{Name: "latency", Status: chains.Passed, Summary: fmt.Sprintf("delays each signature by about %d ms; join_wait is %s", delay.Milliseconds(), joinWait)}
	if delay >= joinWait/2 {
		r.Status = chains.Warning
		r.Advice = "The node may join signing sessions late. The other members then suspect it although it is honest, and raise the alert SessionCulprit. " +
			fmt.Sprintf("Move the journal to closer or faster storage, or have all operators set join_wait to at least %s.", (2*delay).Truncate(time.Second)+time.Second)
	}
	return r
}

func journalError(err error) string {
	text := err.Error()
	return typed.Printable(text[:min(len(text), maxErrorBytes)])
}

package config

import (
	"context"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address/typed"
	"github.com/coffer-network/coffer/node/internal/datadir"
	"github.com/coffer-network/coffer/node/internal/journal"
)

// diagnoseJournal tests the configured location of the journal.
func (c Config) diagnoseJournal(ctx context.Context, g ledger.Genesis) Diagnosis {
	var open bool
	self, err := datadir.ReadIdentity(c.Dir)
	if err == nil {
		open, err = journal.Probe(ctx, journal.Source{Location: c.BackupTo.Journal, Credentials: c.BackupTo.JournalCredentials, Genesis: g, Member: self})
	}
	r := CheckResult{Name: "storage", Status: chains.Passed, Summary: "writable, and holds this node's open journal"}
	switch {
	case err != nil:
		text := err.Error()
		r.Status, r.Summary, r.Error = chains.Failed, "the node cannot use its journal, and does not sign without it", typed.Printable(text[:min(len(text), maxErrorBytes)])
		r.Advice = "Check journal and journal_credentials in [backup_to], and that the node's user may list, read, write and delete there."
	case !open:
		r.Status, r.Summary = chains.Warning, "writable, but holds no open journal"
		r.Advice = "Start or reload the node. If it has used this location before, check that it is mounted."
	}
	return Diagnosis{Subject: "journal", Checks: []CheckResult{r}}
}

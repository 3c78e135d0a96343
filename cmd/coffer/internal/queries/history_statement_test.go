package queries

import (
	"strings"
	"testing"

	"github.com/coffer-network/coffer/cmd/coffer/internal/session"
	"github.com/coffer-network/coffer/node/api/client"
	"github.com/spf13/cobra"
)

// A loan that was opened and repaid before the node's oldest record leaves not even an opening balance.
func TestAStatementWarnsOfEachGap(t *testing.T) {
	var file, warning strings.Builder
	s := &session.Session{Cmd: &cobra.Command{}}
	s.Cmd.SetOut(&file)
	s.Cmd.SetErr(&warning)
	err := statementCSV(s, &client.History{Rows: []client.HistoryRow{
		{Kind: client.KindMissingHistory, Note: "2024-06-01T00:00:00Z/2024-07-01T00:00:00Z"},
		{Kind: client.KindMissingHistory, Note: "any text"},
	}})
	named := strings.Contains(warning.String(), "2024-06-01T00:00:00Z to 2024-07-01T00:00:00Z") && strings.Contains(warning.String(), "an unknown period")
	if err != nil || !named || strings.Count(file.String(), client.KindMissingHistory) != 2 {
		t.Errorf("%q with the warning %q: %v", &file, &warning, err)
	}
}

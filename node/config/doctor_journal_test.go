package config

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/node/internal/journal"
)

func TestDoctorWarnsOfAJournalsHabits(t *testing.T) {
	slow := journal.ProbeResult{Open: true, SigningDelay: 600 * time.Millisecond}
	for _, c := range []struct {
		probe    journal.ProbeResult
		joinWait time.Duration
		want     string // in the only warning, if any
	}{
		{probe: journal.ProbeResult{Open: true, SigningDelay: 349 * time.Millisecond}},
		{probe: journal.ProbeResult{Open: true, SigningDelay: 350 * time.Millisecond}, want: "SessionCulprit"},
		{probe: slow, want: "join_wait to at least 2s"},
		{probe: slow, joinWait: 2 * time.Second},
		{probe: journal.ProbeResult{}, want: "no open journal"},
		{probe: journal.ProbeResult{Open: true, DeleteErr: errors.New("AccessDenied")}, want: "AccessDenied"},
		{probe: journal.ProbeResult{Open: true, Versioned: true}, want: "noncurrent versions"},
	} {
		var warnings []CheckResult
		for _, r := range (Config{JoinWait: Duration(c.joinWait)}).journalChecks(c.probe, nil) {
			if r.Status != chains.Passed {
				warnings = append(warnings, r)
			}
		}
		if c.want == "" && len(warnings) == 0 {
			continue
		}
		if c.want == "" || len(warnings) != 1 || warnings[0].Status != chains.Warning || !strings.Contains(fmt.Sprint(warnings), c.want) {
			t.Errorf("%+v: got %+v, want %q", c.probe, warnings, c.want)
		}
	}
}

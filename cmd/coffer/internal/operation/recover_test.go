package operation

import (
	"strings"
	"testing"
	"time"

	"github.com/coffer-network/coffer/node/recovery"
	"github.com/spf13/cobra"
)

func TestRecoveryPlanNeedsAnExplicitAnswer(t *testing.T) {
	plan := recovery.Plan{Code: "f993490bab628032", Of: "node-1", Height: 79, Time: time.Now(), OwnJournal: true, Participants: []recovery.Participant{
		{Name: "node-1", Height: 79, Witness: "journal", KeyShares: true},
		{Name: "node-2", NoWitness: "it has no journal"},
	}}
	for answer, confirms := range map[string]bool{"y\n": true, " Yes\r\n": true, "n\n": false, "\n": false, "": false} {
		var out strings.Builder
		cmd := &cobra.Command{}
		cmd.SetIn(strings.NewReader(answer))
		cmd.SetOut(&out)
		if err := new(recoverFlags).confirm(cmd, plan); (err == nil) != confirms {
			t.Errorf("answer %q: %v", answer, err)
		}
		for _, want := range []string{plan.Code, "yes, by its journal", "no: it has no journal", "never signed without it"} {
			if !strings.Contains(out.String(), want) {
				t.Errorf("the plan lacks %q:\n%s", want, &out)
			}
		}
	}
}

package testtools

import (
	"strings"
	"testing"

	"github.com/coffer-network/coffer/testnet/chaos"
)

func TestChaosPrintsWhatItDidNotJudge(t *testing.T) {
	var out strings.Builder
	err := printChaos(&out, chaos.Report{Detail: chaos.Detail{Unjudged: []string{"First.", "Second."}}})
	if err != nil || !strings.Contains(out.String(), "\nFirst.\nSecond.\nfaults ") {
		t.Errorf("got %v and this report:%s", err, out.String())
	}
}

package notify

import (
	"strings"
	"testing"
)

func TestEveryLoanIsReportedWhileTheOtherNodesAreDown(t *testing.T) {
	s := newScene(t)
	loans := strings.Split("a b c d e f g h", " ")
	s.listed("a", loans, 1)
	s.now = s.now.Add(silentAfter)
	if got := s.report("a", health("110")); len(got) != len(loans) {
		t.Errorf("%d warnings for %d loans", len(got), len(loans))
	}
}

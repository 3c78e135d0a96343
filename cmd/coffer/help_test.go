package main

import (
	"regexp"
	"strings"
	"testing"
)

func TestHelpFitsOneScreenAndLeadsToEveryCommand(t *testing.T) {
	overview := must(combined(t.Context(), "--help"))
	if lines := strings.Count(overview, "\n"); lines > 40 || !strings.Contains(overview, "coffer loan 1000 usdt.eth") {
		t.Errorf("the help has %d lines:\n%s", lines, overview)
	}
	all := overview
	for _, topic := range regexp.MustCompile(`(?m)^  coffer help (\w+)`).FindAllStringSubmatch(overview, -1) {
		all += must(combined(t.Context(), "help", topic[1]))
		if completed := must(combined(t.Context(), "__complete", "help", "")); !strings.Contains(completed, topic[1]+"\n") {
			t.Errorf("the group %s is not completed", topic[1])
		}
	}
	completed := must(combined(t.Context(), "__complete", ""))
	for _, cmd := range newRootCmd().Commands() {
		if listed := strings.Count(all, "\n  "+cmd.Name()+" "); !cmd.Hidden && (listed != 1 || !strings.Contains("\n"+completed, "\n"+cmd.Name()+"\t")) {
			t.Errorf("%s is listed %d times, or is not completed", cmd.Name(), listed)
		}
	}
	if text := must(combined(t.Context(), "help", "account", "open")); !strings.Contains(text, "Opens an account") {
		t.Errorf("the help of a subcommand is:\n%s", text)
	}
	if text := must(combined(t.Context(), "help", "nonsense")); !strings.Contains(text, "neither a group nor a command") {
		t.Errorf("the help of an unknown topic is:\n%s", text)
	}
}

package node

import (
	"runtime/debug"
	"testing"
)

func TestReleaseOfAPeer(t *testing.T) {
	for agent, want := range map[string]Release{
		"":                                  {},
		"coffer":                            {},
		"coffer/0.3.0 rules/3 commit/ab12":  {"0.3.0", "ab12", 3},
		"coffer/0.3.0 rules/x":              {"0.3.0", "", 0},
		"coffer/0.3.0 rules/99999999999999": {"0.3.0", "", 0},
		"other/1 rules/2":                   {"", "", 2},
		"coffer/\x1b[31m\u202e":             {"[31m", "", 0},
	} {
		if got := parseAgent(agent); got != want {
			t.Errorf("%q is read as %+v, want %+v", agent, got, want)
		}
	}
	r := Release{Version: "0.2.0", Commit: "ab12+changed", Rules: 2}
	if got := parseAgent(r.agent()); got != r {
		t.Errorf("%+v comes back as %+v", r, got)
	}
}

func TestCommitOf(t *testing.T) {
	revision := debug.BuildSetting{Key: "vcs.revision", Value: "1a2b3c4d5e6f708192a3b4c5d6e7f8091a2b3c4d"}
	for _, tc := range []struct {
		settings []debug.BuildSetting
		want     string
	}{
		{nil, ""},
		{[]debug.BuildSetting{{Key: "vcs", Value: "git"}, {Key: "vcs.modified", Value: "true"}}, ""},
		{[]debug.BuildSetting{revision, {Key: "vcs.modified", Value: "false"}}, "1a2b3c4d5e6f"},
		{[]debug.BuildSetting{{Key: "vcs.modified", Value: "true"}, revision}, "1a2b3c4d5e6f+modified"},
		{[]debug.BuildSetting{{Key: "vcs.revision", Value: "41"}}, "41"},
	} {
		if got := commitOf(tc.settings); got != tc.want {
			t.Errorf("%v: %q, want %q", tc.settings, got, tc.want)
		}
	}
}

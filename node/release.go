package node

import (
	"cmp"
	"fmt"
	"runtime/debug"
	"slices"
	"strconv"
	"strings"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/api/client"
	"github.com/coffer-network/coffer/node/p2p"
)

// Version of this release.
const Version = "0.4.0"

// Release is what a node says of its program, to operators and on each connection to
// its peers.
type Release struct {
	Version string // empty: a program that says none, as 6dae4d2
	Commit  string // empty: built without its history
	Rules   uint64 // the newest that it knows
}

// ThisRelease is the running program.
func ThisRelease() Release {
	r := Release{Version: Version, Rules: ledger.NewestRules}
	if info, ok := debug.ReadBuildInfo(); ok {
		r.Commit = commitOf(info.Settings)
	}
	return r
}

// commitOf reads what the Go tool noted of the repository that it built in.
func commitOf(settings []debug.BuildSetting) (commit string) {
	modified := ""
	for _, s := range settings {
		switch {
		case s.Key == "vcs.revision":
			commit = s.Value[:min(12, len(s.Value))]
		case s.Key == "vcs.modified" && s.Value == "true":
			modified = "+modified"
		}
	}
	if commit == "" {
		return ""
	}
	return commit + modified
}

const (
	agentName   = "coffer"
	agentRules  = "rules/"
	agentCommit = "commit/"
)

func (r Release) agent() string {
	s := fmt.Sprintf("%s/%s %s%d", agentName, r.Version, agentRules, r.Rules)
	if r.Commit != "" {
		s += " " + agentCommit + r.Commit
	}
	return s
}

// parseAgent reads what a peer says of itself; of what it leaves out nothing is known.
func parseAgent(agent string) Release {
	r := Release{Rules: ledger.FirstRules}
	for i, word := range strings.Fields(agent[:min(len(agent), 256)]) {
		name, value, _ := strings.Cut(word, "/")
		switch {
		case i == 0 && name == agentName:
			r.Version = clean(value)
		case strings.HasPrefix(word, agentRules):
			if n, err := strconv.ParseUint(value, 10, 32); err == nil {
				r.Rules = n
			}
		case strings.HasPrefix(word, agentCommit):
			r.Commit = clean(value)
		}
	}
	return r
}

// clean keeps a peer's text from being anything but a word.
func clean(s string) string {
	return strings.Map(func(r rune) rune {
		if r > ' ' && r < 0x7f {
			return r
		}
		return -1
	}, s[:min(len(s), 64)])
}

// programs are what this node and those that it is connected to run.
type programs struct {
	self  ledger.MemberID
	peers interface {
		Agent(m p2p.ID) (string, bool)
	}
}

// of is what m says of its own on the present connection.
func (ps programs) of(m ledger.MemberID) (Release, bool) {
	if m == ps.self {
		return ThisRelease(), true
	}
	agent, ok := ps.peers.Agent(p2p.ID(m))
	return parseAgent(agent), ok
}

func (ps programs) know(m ledger.MemberID, rules uint64) bool {
	r, ok := ps.of(m)
	return ok && r.Rules >= rules
}

// all are the programs of all nodes that get the log.
func (ps programs) all(v *ledger.State) []client.Program {
	out := []client.Program{}
	for _, m := range slices.Concat(v.Epoch().Members, v.Followers()) {
		p := client.Program{Name: m.Name}
		if r, ok := ps.of(m.ID); ok {
			p.Release, p.Commit, p.Rules = cmp.Or(r.Version, "before 0.2.0"), r.Commit, r.Rules
		}
		out = append(out, p)
	}
	return out
}

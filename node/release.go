package node

import (
	"fmt"
	"runtime/debug"
	"slices"
	"strconv"
	"strings"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/api/client"
	"github.com/coffer-network/coffer/node/internal/upgrade"
	"github.com/coffer-network/coffer/node/p2p"
)

// Version is the version of this release.
const Version = "0.7.0"

// Release describes a node's program. The node reports it to operators, and to its peers on each connection.
type Release struct {
	Version string
	Commit  string // empty if built without version control information
	Rules   uint64 // the newest protocol version that it supports
}

// ThisRelease describes the running program.
func ThisRelease() Release {
	r := Release{Version: Version, Rules: ledger.NewestRules}
	if info, ok := debug.ReadBuildInfo(); ok {
		r.Commit = commitOf(info.Settings)
	}
	return r
}

// commitOf returns the commit that the Go tool recorded in the build settings.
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

// parseAgent parses a peer's user agent. A peer that names no protocol version supports none.
func parseAgent(agent string) Release {
	var r Release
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

// clean reduces a peer's text to at most 64 printable ASCII characters without spaces.
func clean(s string) string {
	return strings.Map(func(r rune) rune {
		if r > ' ' && r < 0x7f {
			return r
		}
		return -1
	}, s[:min(len(s), 64)])
}

// programs reports the releases of this node and of its connected peers.
type programs struct {
	self  ledger.MemberID
	peers interface {
		Agent(m p2p.ID) (string, bool)
	}
}

// of returns the release that m reported on the current connection.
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

// upgradePeer describes a node for the decision on an upgrade.
func (n *backend) upgradePeer(m ledger.MemberID) upgrade.Peer {
	r, connected := n.programs.of(m)
	return upgrade.Peer{Connected: connected, Rules: r.Rules, LastHeard: n.peers.LastHeard(p2p.ID(m))}
}

// all returns the releases of all nodes that receive the log.
func (ps programs) all(v *ledger.State) []client.Program {
	out := []client.Program{}
	for _, m := range slices.Concat(v.Epoch().Members, v.Followers()) {
		p := client.Program{Name: m.Name}
		if r, ok := ps.of(m.ID); ok {
			p.Release, p.Commit, p.Rules = r.Version, r.Commit, r.Rules
		}
		out = append(out, p)
	}
	return out
}

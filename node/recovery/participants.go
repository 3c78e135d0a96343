package recovery

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/p2p"
)

// participants are the nodes that take part in a complete recovery.
type participants struct {
	members []ledger.Member   // by ID, including this node, with their current addresses
	gone    []ledger.MemberID // sorted
	moved   map[string]string // the addresses that the operator gave, by member ID
}

func compareIDs(a, b ledger.MemberID) int { return slices.Compare(a[:], b[:]) }

// findParticipants applies the operator's options to the members that this node's own records know.
func (n *StoppedNode) findParticipants(own *ledger.State, o Options) (p participants, err error) {
	find := func(text string) (m ledger.Member, err error) {
		var names []string
		for _, s := range own.Seating() {
			if s.Member.Name == text || strings.EqualFold(s.Member.ID.String(), text) {
				return s.Member, nil
			}
			names = append(names, s.Member.Name)
		}
		if m.ID.UnmarshalText([]byte(text)) != nil {
			return m, fmt.Errorf("there is no member named %q: give one of %s, or a member ID", text, strings.Join(names, ", "))
		}
		m.Name = n.name(m.ID)
		return m, nil
	}
	taking := map[ledger.MemberID]ledger.Member{}
	for _, m := range own.Epoch().Members {
		m.Addr = cmp.Or(n.cfg.Peers[m.ID.String()], m.Addr)
		taking[m.ID] = m
	}
	if taking[n.self], err = find(n.self.String()); err != nil {
		return p, err
	}
	p.moved = map[string]string{}
	for name, addr := range o.Peers {
		m, err := find(name)
		if err = cmp.Or(err, p2p.CheckAddr(addr)); err != nil {
			return p, fmt.Errorf("--peer %s: %w", name, err)
		}
		if m.Addr = addr; m.ID != n.self {
			taking[m.ID], p.moved[m.ID.String()] = m, addr
		}
	}
	for i, name := range slices.Concat(o.Gone, o.Without) {
		m, err := find(name)
		if err != nil {
			return p, err
		}
		if m.ID == n.self {
			return p, fmt.Errorf("%s is this node, which cannot be left out of its own recovery", m.Name)
		}
		delete(taking, m.ID)
		if i < len(o.Gone) && !slices.Contains(p.gone, m.ID) {
			p.gone = append(p.gone, m.ID)
		}
	}
	slices.SortFunc(p.gone, compareIDs)
	p.members = slices.SortedFunc(maps.Values(taking), func(a, b ledger.Member) int { return compareIDs(a.ID, b.ID) })
	return p, nil
}

// digest is equal on all nodes that expect the same participants and remove the same members.
func (p participants) digest() ledger.Hash {
	var ids []ledger.MemberID
	for _, m := range p.members {
		ids = append(ids, m.ID)
	}
	return hashOf(ids, p.gone)
}

// names lists the participants for which match is true.
func (p participants) names(match func(ledger.MemberID) bool) string {
	var names []string
	for _, m := range p.members {
		if match(m.ID) {
			names = append(names, m.Name)
		}
	}
	slices.Sort(names)
	return strings.Join(names, ", ")
}

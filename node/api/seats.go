package api

import (
	"fmt"
	"slices"
	"time"

	"github.com/coffer-network/coffer/internal/reach"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/api/client"
)

// Proposals about members (spec: committee §9), read and shown. What an operator
// leaves out is filled from what his node shows now, and all of it is in the
// proposal that he signs: coffer votes shows it to who is asked to agree.

// seats reads what a proposal about members says; nil for the other kinds.
// The text says what cannot be read; empty: nothing.
func (v view) seats(kind ledger.ProposalKind, p client.Proposal) (*ledger.Seats, string) {
	about := kind >= ledger.ProposeAdmit && kind <= ledger.ProposeRekey
	switch {
	case !about && p.Seats == nil:
		return nil, ""
	case !about:
		return nil, "seats: a proposal of this kind cannot change the membership"
	case p.Seats == nil:
		return nil, "seats: the member to add or remove is missing"
	}
	in := p.Seats
	out := &ledger.Seats{Urgent: in.Urgent, Epoch: in.Epoch}
	if in.In != nil {
		m := ledger.Member{Name: in.In.Name, Operator: in.In.Operator, Addr: in.In.Addr}
		if err := m.ID.UnmarshalText([]byte(in.In.ID)); err != nil {
			return nil, fmt.Sprintf("member ID %q: %v", in.In.ID, err)
		}
		out.In = &m
	}
	if in.Out != "" {
		id, ok := v.memberNamed(in.Out)
		if !ok {
			return nil, fmt.Sprintf("no member or admitted node is named %q", in.Out)
		}
		out.Out = id
	}
	switch kind {
	case ledger.ProposeAbort:
		if out.Epoch == 0 && v.Next != nil {
			out.Epoch = v.Next.Epoch.Number
		}
		if r := in.Row; r != nil {
			return nil, "a proposal to abort an epoch cannot set n, m or f"
		}
		if out.Epoch == 0 {
			return nil, "no epoch is being prepared"
		}
		return out, ""
	case ledger.ProposeRollback:
		if n := len(v.Epochs); out.Epoch == 0 && n > 1 {
			out.Epoch = v.Epochs[n-2].Number
		}
	}
	out.Row = v.rowAfter(kind, *out)
	if r := in.Row; r != nil {
		for _, x := range []struct{ from, to *int }{{r.N, &out.Row.N}, {r.M, &out.Row.M}, {r.F, &out.Row.F}, {r.FactQuorum, &out.Row.FactQuorum}} {
			if x.from != nil {
				*x.to = *x.from
			}
		}
		if n := out.Row.N; r.FactQuorum == nil && n >= 0 && n <= ledger.MaxMembers { // a lower f may leave fewer who are sure to answer
			after := ledger.Epoch{Members: make([]ledger.Member, n), F: out.Row.F}
			out.Row.FactQuorum = min(out.Row.FactQuorum, n-after.C())
		}
	}
	return out, ""
}

// rowAfter is the row of a proposal that names none: m and f as they are, n as it
// comes out, FactQuorum as it is or as high as n still lets it.
func (v view) rowAfter(kind ledger.ProposalKind, c ledger.Seats) ledger.Row {
	e := v.Epoch()
	if kind == ledger.ProposeRollback {
		for _, old := range v.Epochs {
			if old.Number == c.Epoch {
				return old.Row()
			}
		}
	}
	r := e.Row()
	if kind == ledger.ProposeEvict && e.Has(c.Out) {
		return v.LeaveRow(c.Out)
	}
	if kind == ledger.ProposeAdmit {
		r.N++
	}
	return r
}

// memberNamed is who an operator means: by name or by id.
func (v view) memberNamed(text string) (ledger.MemberID, bool) {
	var id ledger.MemberID
	byID := id.UnmarshalText([]byte(text)) == nil
	for _, o := range v.Seating() {
		switch o.State {
		case ledger.SeatActive, ledger.SeatLeaving, ledger.SeatAdmitted:
			if o.Member.Name == text || byID && o.Member.ID == id {
				return o.Member.ID, true
			}
		}
	}
	return id, byID
}

func (v view) seatsSaid(c ledger.Seats) *client.Seats {
	out := &client.Seats{Urgent: c.Urgent, Epoch: c.Epoch}
	if c.In != nil {
		out.In = &client.Newcomer{ID: c.In.ID.String(), Name: c.In.Name, Operator: c.In.Operator, Addr: c.In.Addr}
	}
	if c.Out != (ledger.MemberID{}) {
		out.Out = v.name(c.Out)
	}
	if r := c.Row; r != (ledger.Row{}) {
		out.Row = &client.Row{N: &r.N, M: &r.M, F: &r.F, FactQuorum: &r.FactQuorum}
	}
	return out
}

// seatsEffects says what a proposal about members does, m of n in words.
func (v view) seatsEffects(p ledger.Proposal) []string {
	c := *p.Seats
	var out []string
	if c.In != nil {
		wait := fmt.Sprintf("it receives key shares after a quarantine of %s", time.Duration(v.Params.AdmitSeconds)*time.Second)
		if c.Urgent {
			wait = "it receives key shares immediately, without a quarantine"
		} else if v.Params.TheftCoverBps > 0 {
			wait += ", and waits for its external bond if the cover limit needs it, unless it replaces an offline member"
		}
		out = append(out, fmt.Sprintf("members: add %s, operated by %s, ID %s; %s", c.In.Name, c.In.Operator, c.In.ID, wait))
		others := slices.DeleteFunc(slices.Clone(v.Epoch().Members), func(m ledger.Member) bool { return m.ID == c.Out || m.ID == c.In.ID })
		if warning := reach.Warning(append(others, *c.In)); warning != "" {
			out = append(out, "warning: "+warning)
		}
	}
	if c.Out != (ledger.MemberID{}) {
		out = append(out, fmt.Sprintf("members: remove %s, ID %s", v.name(c.Out), c.Out))
	}
	switch p.Kind {
	case ledger.ProposeAbort:
		return append(out, fmt.Sprintf("epoch %d: its preparation is aborted, and its number is not reused", c.Epoch))
	case ledger.ProposeRefresh:
		out = append(out, "key shares: reshared among the same members; addresses do not change")
	case ledger.ProposeRekey:
		return append(out, "keys: the members generate new keys, and all funds move to them; every deposit address changes, and this cannot be undone")
	case ledger.ProposeRollback:
		out = append(out, fmt.Sprintf("key shares: the shares and members of epoch %d are restored under the next epoch number", c.Epoch))
	}
	return append(out, fmt.Sprintf("committee: %s → %s", rowWords(v.Epoch().Row()), rowWords(c.Row)))
}

// rowWords says m of n as what they mean (spec: committee §1).
func rowWords(r ledger.Row) string {
	return fmt.Sprintf("%d of %d must sign, Byzantine members tolerated: %d, attestations per fact: %d", r.M, r.N, r.F, r.FactQuorum)
}

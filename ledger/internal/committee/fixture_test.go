package committee

import (
	"github.com/coffer-network/coffer/ledger/internal/core"
	"github.com/coffer-network/coffer/ledger/internal/storage"
)

// numberedMembers returns members whose IDs are 1 to count.
func numberedMembers(count int) (members []core.Member) {
	for i := range count {
		members = append(members, core.Member{ID: core.MemberID{byte(i + 1)}})
	}
	return members
}

// fourMembers returns an execution on an epoch of four members, all of whom are present.
func fourMembers() (*Execution, []core.MemberID) {
	const now = 1_700_000_000_000
	params := core.DefaultParams()
	s := &State{
		Env:    core.Env{Version: core.NewestRules, Millis: now, Params: &params},
		Raw:    now,
		Epochs: []core.Epoch{{Members: numberedMembers(4), F: 1, M: 3, FactQuorum: 3}},
		Seats:  new(storage.Table[string, core.Seat]),
		Tally:  new(storage.Table[string, Tally]),
		Blamed: new(storage.Table[string, Culprit]),
	}
	ids := MemberIDs(s.Epoch())
	for _, m := range ids {
		s.Seats.Put(m.String(), core.Seat{Millis: now})
	}
	return &Execution{State: s}, ids
}

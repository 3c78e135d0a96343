package ledger

import (
	"slices"

	"github.com/coffer-network/coffer/ledger/internal/committee"
)

// flip puts an opened epoch in force: Q members of the old one have promised
// the head that opened it (spec: consensus R7).
func (x *execution) flip(_ MemberID, c Certificate) Code {
	s := x.s
	o := s.Opening
	if o == nil {
		return OK // somebody was faster
	}
	want := Approval{
		Cluster: s.Cluster, Epoch: s.Epoch().Number, Height: o.Height, Head: o.Head,
		RootHeight: o.Height, Root: o.Root, Members: o.Epoch.MembersHash(),
	}
	if c.Approval != want {
		return BadSignature
	}
	if err := c.Verify(s.Cluster, s.Epoch()); err != nil {
		return BadSignature
	}
	next, old := s.Next, s.Epoch()
	s.Epochs = append(slices.Clip(s.Epochs), o.Epoch)
	s.Flips = append(slices.Clip(s.Flips), c)
	s.Opening, s.Next = nil, nil
	for _, k := range next.Keys {
		s.Keys.put(k.Key, Key{ID: k.Key, Curve: committee.CurveOf(k.Key), Pub: k.Pub, Epoch: k.Epoch, Try: k.Try})
	}
	x.committee().Enter(old, next)
	if q := s.Quenched; q != nil && q.Epoch == old.Number { // whose KeyShares may have signed what nobody knows
		info := s.Infos.at(s.Epoch().Number)
		info.Evicted = true
		s.Infos.put(s.Epoch().Number, info)
	}
	if len(s.Epochs) == 2 {
		x.custody().WatchVaults(x.s.Chains)
	}
	x.committee().PlanActiveTests()
	x.countBallots()
	x.emit(Event{Name: "epoch", Note: o.Epoch.MembersHash().String()})
	return OK
}

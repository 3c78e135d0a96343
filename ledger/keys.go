package ledger

// planEpoch moves the committee on: the first keys, quarantines, deadlines, and
// the next change.
func (x *execution) planEpoch() {
	s := x.s
	if s.Epoch().Number == 0 {
		x.committee().PlanFirstEpoch()
		return
	}
	x.endQuarantines()
	x.committee().LateReshare()
	if x.s.Quenched != nil {
		x.followQuench()
	}
	if x.s.Next == nil && !x.s.Catching {
		x.committee().PlanChange()
	}
}

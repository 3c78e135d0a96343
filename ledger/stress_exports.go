package ledger

// Simulate applies a command under the same rules as ExecuteWith, but computes neither the head nor
// a state root, which take most of the time of a long simulation. The result has no Header.
//
// Afterwards the state's hashes are stale, so no replica may use it, and it cannot open an epoch.
func (s *State) Simulate(c Command, v Verdicts) Result {
	x := &execution{s: s, verdicts: v}
	code := x.apply(c)
	x.renew()
	s.Accounts.rw.Fold()
	s.Height++
	return Result{Code: code, Events: x.events, Request: x.request, Panics: x.panics}
}

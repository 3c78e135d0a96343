package ledger

// retryKeys is retryDue for the sessions that make KeyShares and test them: a halt
// of outflows does not stop those.
func (x *execution) retryKeys() {
	for _, id := range x.s.Live.keys() {
		if b := x.s.Batches.at(id); b.Kind != BatchPay && !b.Done {
			x.payouts().Again(b, x.s.Millis > b.Newest().Deadline || x.s.committee().Lost(b))
		}
	}
}

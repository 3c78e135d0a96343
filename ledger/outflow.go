package ledger

// outflowArrows are the arrows of the picture; every change of state goes
// through one of them.
var outflowArrows = map[OutflowState][]OutflowState{
	Queued:       {Planned, Refunded, Hold},
	Planned:      {Mined, Cancelling, Paid, UnpaidProven, Hold},
	Mined:        {Planned, Cancelling, Paid, UnpaidProven, Hold},
	Cancelling:   {Mined, Paid, UnpaidProven, Hold},
	UnpaidProven: {Queued, Refunded, Hold},
	Hold:         {Planned, Mined, Cancelling, Paid, UnpaidProven}, // by vote
}

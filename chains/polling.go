package chains

// Focus tells an adapter that polls balances, instead of reading blocks, what to query in one step.
// Other adapters ignore it. An address that it leaves out is queried later, so no deposit is lost.
type Focus struct {
	Debtors  []string // addresses of accounts with debt, whose histories have a queue of their own
	Expected []string // other addresses at which a deposit is likely
	// Rotation is the least count of Watched numbers by which the round through all addresses
	// advances. The adapter adds as many as cost no further request.
	Rotation uint64
	// Recent asks for Observations.Recent, which only the planning of a payment needs.
	Recent bool
}

// Polling is the progress report of an adapter that polls balances.
type Polling struct {
	Backlog     int           // histories that the next step would read at once
	Unreachable bool          // the requests for some history have failed repeatedly
	Unexplained []Unexplained // each is reported in one step only
}

// Unexplained is a balance that the chain node's history does not account for, and that the adapter
// has accepted as a starting point. This member does not report the deposits that led to it.
type Unexplained struct {
	Address, Asset string
	Balance        uint64 // base units
}

package core

// Event is one effect of a log entry. The head covers all events (spec: consensus R2), so they are
// the same on every replica.
type Event struct {
	Name    string    `cbor:"1,keyasint"`
	Account AccountID `cbor:"2,keyasint"`
	Asset   string    `cbor:"3,keyasint"`
	Amount  string    `cbor:"4,keyasint"`
	Outflow uint64    `cbor:"5,keyasint"`
	Batch   uint64    `cbor:"6,keyasint"`
	Note    string    `cbor:"7,keyasint"`
}

// AccountID is 32 lower-case hex digits (spec: requests §1.2).
type AccountID = string

// Emitter appends to the events of the log entry that is being applied.
type Emitter struct{ Events *[]Event }

// Emit records an effect of the log entry.
func (m Emitter) Emit(e Event) { *m.Events = append(*m.Events, e) }

// Trier rolls back the whole state, and the events, of work that is rejected.
type Trier interface {
	// Try runs f and keeps its changes only if it returns OK.
	Try(f func() Code) Code
}

package ledger

import (
	"errors"
	"fmt"
)

// Decoded is the bytes of a command, taken apart once for all that a node does with them.
// It is only to be read.
type Decoded struct {
	Command
	Err error // why the bytes are no command

	request *Request // of an Intent
}

// Decode takes the bytes of a command apart.
func (s *State) Decode(raw []byte) (d *Decoded) {
	d = &Decoded{}
	if len(raw) > MaxCommand {
		d.Err = fmt.Errorf("the log entry has %d bytes, but the limit is %d", len(raw), MaxCommand)
		return d
	}
	if d.Err = Unmarshal(raw, &d.Command); d.Err == nil && !d.Single() {
		d.Err = errors.New("a log entry must be exactly one request, attestation or protocol version change")
	}
	if d.Err == nil && d.Intent != nil {
		defer func() { _ = recover() }() // what breaks here breaks in Execute, where it is answered
		r, _ := s.Read(d.Intent.Text)
		d.request = &r
	}
	return d
}

// ExecuteDecoded is ExecuteWith for bytes that a state of this cluster took apart, at
// whatever height.
//
// Why requests alone: of an attestation the state keeps parts, which are to be its own.
func (s *State) ExecuteDecoded(raw []byte, d *Decoded, v Verdicts) Result {
	x := &execution{s: s, verdicts: v}
	if d.request != nil && d.request.grammar == s.Grammar() {
		x.request, x.decoded = d.request, d
	}
	return s.execute(raw, x)
}

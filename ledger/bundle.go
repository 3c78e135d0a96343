package ledger

import (
	"github.com/coffer-network/coffer/ledger/internal/core"
)

// KindBundle is the attestation that carries a list of BundlePart, from protocol version 4 on.
const KindBundle = core.KindBundle

// MaxBundleParts is enough for a member's clock and prices, and three reports on each of ten chains.
const MaxBundleParts = 32

// BundlePart is a periodic attestation that shares one signature and one log entry with others.
type BundlePart struct {
	Kind Kind   `cbor:"1,keyasint"`
	Body []byte `cbor:"2,keyasint"` // canonical CBOR of the kind's type
}

// Periodic reports whether attestations of a kind may be bundled. Facts that move money never are, so
// that guardians find each of them in a log entry of its own.
func Periodic(k Kind) bool {
	switch k {
	case KindClock, KindPrice, KindFee, KindHeight, KindRecent, KindScanned:
		return true
	}
	return false
}

// bundle applies each part as if it were an attestation of its own, and returns the first rejection.
// It allows one clock, so that a log entry advances ledger time by one step at most.
func (x *execution) bundle(m MemberID, parts []BundlePart) Code {
	if !x.s.Has(core.Bundles) || len(parts) == 0 || len(parts) > MaxBundleParts {
		return Malformed
	}
	clocks := 0
	for _, p := range parts {
		if p.Kind == KindClock {
			clocks++
		}
		if !Periodic(p.Kind) || clocks > 1 {
			return Malformed
		}
	}
	result := OK
	for _, p := range parts {
		a := &Attestation{Member: m, Kind: p.Kind, Body: p.Body}
		code := x.guarded(func(x *execution) Code {
			return x.try(func(x *execution) Code { return x.say(a) })
		}, func() { x.commandPanicked(Command{Attestation: a}) })
		if result == OK {
			result = code
		}
	}
	return result
}

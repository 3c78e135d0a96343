package escrows

import (
	"slices"

	"github.com/coffer-network/coffer/ledger/escrow"
	"github.com/coffer-network/coffer/ledger/internal/core"
	"github.com/coffer-network/coffer/ledger/internal/storage"
)

// Cosign is a guardian's acknowledgment of an escrow's terms, or its signatures of a collection. Any member can
// relay it, because the ledger verifies it.
type Cosign struct {
	Account    core.AccountID     `cbor:"1,keyasint"`
	Guardian   string             `cbor:"2,keyasint"` // x-only key in hex
	TxID       string             `cbor:"3,keyasint"` // of the collection; empty for an acknowledgment
	Signatures []escrow.Signature `cbor:"4,keyasint"` // one for each input, or one of the terms' AckDigest
}

// WantsCosign reports whether the ledger would record a guardian's signatures now. If not, the code is OK for
// signatures that it has already or no longer needs.
func (s *State) WantsCosign(c Cosign) (bool, core.Code) {
	e, ok := s.Escrows.Get(c.Account)
	switch {
	case !ok:
		return false, core.UnknownAccount
	case !slices.Contains(e.Contract.Terms.Guardians, c.Guardian):
		return false, core.BadSignature
	case c.TxID == "":
		if !escrow.VerifyAll(c.Guardian, [][32]byte{e.Contract.Terms.AckDigest()}, c.Signatures) {
			return false, core.BadSignature
		}
		return e.Phase == Waiting && !slices.Contains(e.Acknowledged, c.Guardian), core.OK
	case e.Collection == nil || e.Collection.TxID != c.TxID:
		return false, core.NotAllowed
	case !escrow.VerifyAll(c.Guardian, storage.Must(e.Spend()).Digests(), c.Signatures):
		return false, core.BadSignature
	}
	wanted := e.Phase == Seized && !e.Collection.SignedBy(c.Guardian)
	if wanted && s.standsStill(e) {
		return false, core.Halted
	}
	return wanted, core.OK
}

// Cosign records a guardian's signatures. With those of a quorum, a collection can no longer be undone, so the
// debt that it leaves is written off and the cluster is asked to sign.
func (x *Execution) Cosign(_ core.MemberID, c Cosign) core.Code {
	s := x.State
	if wanted, code := s.WantsCosign(c); !wanted {
		return code
	}
	e := s.Escrows.At(c.Account)
	if c.TxID == "" {
		e.Acknowledged, e.Look = append(slices.Clip(e.Acknowledged), c.Guardian), s.Millis
		s.put(e)
		x.Emit(core.Event{Name: EventAcknowledged, Account: c.Account, Note: c.Guardian})
		return core.OK
	}
	signed := *e.Collection
	signed.Guardians, e.Collection = append(slices.Clip(signed.Guardians), c), &signed
	if uint64(len(signed.Guardians)) < e.Contract.Terms.Quorum {
		s.put(e)
		return core.OK
	}
	e.Phase, e.Counted, e.Look = Collecting, nil, s.Millis
	s.put(e)
	x.Emit(core.Event{Name: EventCollecting, Account: c.Account, Note: c.TxID})
	x.Host.BookLoss(c.Account)
	x.Host.BookLoss(signed.Liquidator)
	return core.OK
}

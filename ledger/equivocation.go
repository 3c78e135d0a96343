package ledger

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/coffer-network/coffer/ledger/fixed"
)

// Contradiction is evidence of equivocation: two approvals of different heads at one height in one
// epoch, each with its signatures.
type Contradiction struct {
	Told [2]Certificate `cbor:"1,keyasint"`
}

// Fault is the record of a member's equivocation.
type Fault struct {
	Due   uint64 `cbor:"1,keyasint"`           // ledger time when the member's bonds are fined, ms; 0 if it is settled
	Whole bool   `cbor:"2,keyasint,omitempty"` // both histories were certified, so the whole bond is forfeited
}

// faultBps is the share of its bonds that a member loses for equivocating.
const faultBps = 500

// Culprits returns the members of e who signed both heads. whole reports whether each head had a
// quorum, which no single member's mistake can cause.
func (d Contradiction) Culprits(cluster Hash, e Epoch) (ms []MemberID, whole bool, err error) {
	a, b := d.Told[0].Approval, d.Told[1].Approval
	if a.Cluster != cluster || b.Cluster != cluster || a.Epoch != e.Number || b.Epoch != e.Number || a.Height != b.Height || a.Head == b.Head {
		return nil, false, fmt.Errorf("the evidence does not show two different heads at one height in epoch %d of this cluster", e.Number)
	}
	for i, c := range d.Told {
		for k, s := range c.Signatures {
			if k > 0 && slices.Compare(c.Signatures[k-1].Member[:], s.Member[:]) >= 0 || !e.Has(s.Member) || !VerifyApproval(c.Approval, s) {
				return nil, false, fmt.Errorf("the signature of %s is invalid, out of order or not from a member", s.Member)
			}
			if i == 1 && slices.ContainsFunc(d.Told[0].Signatures, func(o MemberSig) bool { return o.Member == s.Member }) {
				ms = append(ms, s.Member)
			}
		}
	}
	if len(ms) == 0 {
		return nil, false, fmt.Errorf("no member signed both heads")
	}
	return ms, min(len(d.Told[0].Signatures), len(d.Told[1].Signatures)) >= e.Q(), nil
}

// Accountable reports whether conflicting approvals in an epoch prove a fault. They do not in the short epoch that a
// complete recovery begins: the dropped log may have used its number, for a rollback or an earlier recovery.
func (s *State) Accountable(e Epoch) bool { return !slices.Contains(s.Recovered, e.Number) }

func faultKey(m MemberID, epoch uint64) string {
	return m.String() + "/" + strconv.FormatUint(epoch, 10)
}

// evidence records a fault for each member who equivocated, once per epoch. Members can waive it
// until it is due, in case a software bug caused it.
func (x *execution) evidence(_ MemberID, d Contradiction) Code {
	s := x.s
	if s.Version < 2 {
		return Malformed // Protocol version 1 does not have this kind.
	}
	e, ok := committeeOf(s).EpochNumber(d.Told[0].Approval.Epoch)
	if !ok || !s.Accountable(e) {
		return BadParam
	}
	ms, whole, err := d.Culprits(s.Cluster, e)
	if err != nil || slices.ContainsFunc(s.Flips, func(c Certificate) bool { return c.Approval == d.Told[0].Approval || c.Approval == d.Told[1].Approval }) {
		return BadParam // Operators may have chosen an epoch's activation manually (disaster_recovery.go).
	}
	code := DuplicateInflow
	for _, m := range ms {
		key := faultKey(m, e.Number)
		if old, known := s.Faults.get(key); known && (old.Whole || !whole) {
			continue
		}
		code = OK
		// The delay is 1.5 times the period that users have to leave before a parameter change.
		s.Faults.put(key, Fault{Due: s.Millis + s.Params.SetSeconds*1500, Whole: whole})
		x.emit(Event{Name: "fault", Note: key})
	}
	return code
}

// dueFaults fines the bonds for the faults that are due. A fine goes to the treasury of the same
// pool, which bears losses first.
func (x *execution) dueFaults() {
	s := x.s
	for _, key := range s.Faults.keys() {
		f := s.Faults.at(key)
		if f.Due == 0 || f.Due > s.Millis {
			continue
		}
		member, _, _ := strings.Cut(key, "/")
		for id, b := range s.Bonds.All() {
			if b.Member.String() == member && (!s.Accounts.at(id).Indebted() || !lendingOf(s).SpareShares(id, b.Pool).IsZero()) {
				x.fine(id, b, f.Whole)
			}
		}
		f.Due = 0
		s.Faults.put(key, f)
	}
	lendingOf(s).RefreshRates()
}

func (x *execution) fine(id AccountID, b Bond, whole bool) {
	s := x.s
	a, p, _ := lendingOf(s).Book(id, b.Pool)
	at := a.Position(b.Pool)
	var c fixed.Calc
	part := at.Supply
	if !whole {
		part = c.MulDivCeil(part, fixed.New(faultBps), fixed.Bps)
	}
	part = part.Min(lendingOf(s).SpareShares(id, b.Pool))
	at.Supply, p.SupplyShares, p.TreasuryShares = c.Sub(at.Supply, part), c.Sub(p.SupplyShares, part), c.Add(p.TreasuryShares, part)
	amount := c.MulDivFloor(part, p.SupplyIndex, fixed.Ray)
	if code := lendingOf(s).Store(&c, a, at, p); code != OK {
		panic("fine of bond " + id + ": " + string(code))
	}
	lendingOf(s).DropEmpty(id)
	x.emit(Event{Name: "bond-fined", Account: b.Owner, Asset: b.Pool, Amount: amount.String(), Note: b.Member.String()})
}

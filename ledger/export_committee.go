package ledger

import "github.com/coffer-network/coffer/ledger/internal/committee"

// This file keeps the exported names of package committee available here. They are documented there.

type (
	Key        = committee.Key
	Opening    = committee.Opening
	NextEpoch  = committee.NextEpoch
	NextKey    = committee.NextKey
	TestSeen   = committee.TestSeen
	ShareReady = committee.ShareReady
	TestSig    = committee.TestSig
	ChangeKind = committee.ChangeKind
	Leave      = committee.Leave
	SeatChange = committee.SeatChange
	NextKind   = committee.NextKind
	EpochInfo  = committee.EpochInfo
	Generation = committee.Generation
	Dropped    = committee.Dropped
	SeatState  = committee.SeatState
	Seating    = committee.Seating
	Blame      = committee.Blame
	Culprit    = committee.Culprit
	Wiped      = committee.Wiped
	Drill      = committee.Drill
	Drilled    = committee.Drilled
	GaveUp     = committee.GaveUp
	Refusal    = committee.Refusal
	Tally      = committee.Tally
)

const (
	CurveSecp256k1    = committee.CurveSecp256k1
	CurveEd25519      = committee.CurveEd25519
	KeyECDSA1         = committee.KeyECDSA1
	KeyEd255191       = committee.KeyEd255191
	ChangeAdmit       = committee.ChangeAdmit
	ChangeReplace     = committee.ChangeReplace
	ChangeEvict       = committee.ChangeEvict
	ChangeLeave       = committee.ChangeLeave
	ChangeRefresh     = committee.ChangeRefresh
	ChangeRollback    = committee.ChangeRollback
	NextKeygen        = committee.NextKeygen
	NextReshare       = committee.NextReshare
	NextRollback      = committee.NextRollback
	MaxReshareTries   = committee.MaxReshareTries
	DroppedByVote     = committee.DroppedByVote
	DroppedByDeadline = committee.DroppedByDeadline
	DroppedByTries    = committee.DroppedByTries
	DroppedByRollback = committee.DroppedByRollback
	DroppedByQuench   = committee.DroppedByQuench
	SeatCandidate     = committee.SeatCandidate
	SeatAdmitted      = committee.SeatAdmitted
	SeatResharing     = committee.SeatResharing
	SeatActive        = committee.SeatActive
	SeatLeaving       = committee.SeatLeaving
	SeatRetired       = committee.SeatRetired
	MaxDrillName      = committee.MaxDrillName
)

func (s *State) Epoch() Epoch { return s.committee().Epoch() }

func VerifyMessage(pub, message, sig []byte) bool { return committee.VerifyMessage(pub, message, sig) }

func VerifyKey(curve string, pub []byte, digest Hash, sig []byte) bool {
	return committee.VerifyKey(curve, pub, digest, sig)
}

func (s *State) LeaveRow(m MemberID) Row { return s.committee().LeaveRow(m) }

func (s *State) Quarantined(m MemberID) bool { return s.committee().Quarantined(m) }

func (s *State) QuarantineUntil() (until uint64) { return s.committee().QuarantineUntil() }

func (s *State) WaitsFor(c SeatChange) []MemberID { return s.committee().WaitsFor(c) }

func (s *State) WhyWaits(c SeatChange) string { return s.committee().WhyWaits(c) }

func (s *State) Followers() []Member { return s.committee().Followers() }

func (s *State) Evicted(m MemberID) bool { return s.committee().Evicted(m) }

func (s *State) MaySay(m MemberID, k Kind) bool { return s.committee().MaySay(m, k) }

func (s *State) AwaitsBlame(m MemberID, f Blame) bool { return s.committee().AwaitsBlame(m, f) }

func (s *State) LastUntil(m MemberID) uint64 { return s.committee().LastUntil(m) }

func (s *State) PassedOver(a Attempt) []MemberID { return s.committee().PassedOver(a) }

func (s *State) WhyKeep(g Generation) string { return s.committee().WhyKeep(g) }

func (s *State) AwaitsWiped(m MemberID, g Generation) bool { return s.committee().AwaitsWiped(m, g) }

func (s *State) HasWiped(m MemberID, g Generation) bool { return s.committee().HasWiped(m, g) }

func DrillName(name string) bool { return committee.DrillName(name) }

func DrillMessage(cluster Hash, key string, epoch uint64, name string) Hash {
	return committee.DrillMessage(cluster, key, epoch, name)
}

func (s *State) Drilled() (millis uint64, ok bool) { return s.committee().Drilled() }

func (s *State) Heard(m MemberID, kind Kind, body any) bool {
	return s.committee().Heard(m, kind, body)
}

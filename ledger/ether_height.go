package ledger

import "github.com/coffer-network/coffer/ledger/internal/core"

// A deposit of ether is a balance at a finalized height, and counts only if Q members attest the same one. Their own
// finalized heights differ on a network with fast finality, so they use the height of the newest reconciliation of
// ether, at which they read balances anyway (spec: outflows §8.4).

// EtherHeight returns the height at which members attest deposits of an EVM network's native coin, or 0 before its first
// reconciliation. It also reports whether a member that sees a later deposit should request the next reconciliation now,
// instead of waiting for the minute. That is so once a quorum has read this height and a later one is agreed.
func (s *State) EtherHeight(chain string) (height uint64, renewable bool) {
	native, _ := s.Native(chain)
	row := s.Solvency.at(native.ID)
	if row.Open != nil {
		return row.Open.Height, false
	}
	height = row.Newest.Height
	return height, !s.Catching && height < s.Tips.at(chain).Height && s.Millis >= row.Newest.Asked+askMillis
}

// holdsEtherHeight reports whether it is too early for another reconciliation of an asset. Otherwise one member could
// move the height faster than the others read it.
func (s *State) holdsEtherHeight(a AssetParam) bool {
	return a.IsNative() && s.Millis < s.Solvency.at(a.ID).Newest.Asked+askMillis && s.Has(core.EtherHeights)
}

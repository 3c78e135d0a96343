package upgrade

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/escrow"
)

// ReportHeader is the HTTP header of a heartbeat with which a guardian reports their newest protocol version. Its value
// is the version, a space, and the watcher key's signature of ReportDigest in hex. It is no part of the heartbeat's
// body, because the previous release rejects unknown fields there.
const ReportHeader = "Coffer-Protocol"

// ReportDigest returns what a guardian's watcher key signs to report a protocol version.
func ReportDigest(cluster ledger.Hash, guardian string, millis, version uint64) [32]byte {
	return sha256.Sum256(ledger.Marshal([]any{"coffer/guardian-protocol/1", cluster, guardian, millis, version}))
}

// FormatReport returns the value of ReportHeader.
func FormatReport(version uint64, signature []byte) string {
	return fmt.Sprintf("%d %x", version, signature)
}

// report is a guardian's signed statement of their newest protocol version. Members pass it on, because a guardian may
// reach only some nodes.
type report struct {
	Guardian   string `cbor:"1,keyasint"`
	Watcher    string `cbor:"2,keyasint"`
	Delegation []byte `cbor:"3,keyasint"`
	Millis     uint64 `cbor:"4,keyasint"` // of the heartbeat that carried it
	Version    uint64 `cbor:"5,keyasint"`
	Signature  []byte `cbor:"6,keyasint"`
}

// parseReport reads a heartbeat's header. Anything malformed yields a report that is not authentic.
func parseReport(h ledger.Heartbeat, header string) report {
	r := report{Guardian: h.Guardian, Watcher: h.Watcher, Delegation: h.Delegation, Millis: h.Millis}
	version, signature, _ := strings.Cut(header, " ")
	r.Version, _ = strconv.ParseUint(version, 10, 32)
	r.Signature, _ = hex.DecodeString(signature)
	return r
}

func (r report) authentic(cluster ledger.Hash) bool {
	return signedBy(r.Guardian, ledger.WatcherDigest(r.Watcher), r.Delegation) &&
		signedBy(r.Watcher, ReportDigest(cluster, r.Guardian, r.Millis, r.Version), r.Signature)
}

func signedBy(key string, digest [32]byte, signature []byte) bool {
	return len(signature) == len(escrow.Signature{}) && escrow.Signature(signature).Verify(key, digest)
}

// guardianSet is a set of guardians, of whom a quorum must be able to read the ledger.
type guardianSet struct {
	name   string
	keys   []string
	quorum uint64
}

// guardianSets returns every set on which something depends: the appointed ones, and those that bonds and loans name.
func guardianSets(v *ledger.State) (sets []guardianSet) {
	add := func(name string, keys []string, quorum uint64) {
		if len(keys) > 0 && !slices.ContainsFunc(sets, func(s guardianSet) bool { return s.quorum == quorum && slices.Equal(s.keys, keys) }) {
			sets = append(sets, guardianSet{name, keys, quorum})
		}
	}
	add("guardians", v.Params.Guardians, v.Params.GuardianQuorum)
	add("escrow guardians", v.Params.EscrowGuardians, v.Params.EscrowQuorum)
	former := func(key string) bool { return !slices.Contains(v.Params.Guardians, key) }
	for _, b := range v.External.All() {
		if voucher, _ := v.Vouchers.Get(b.Address); v.BondCounts(b) > 0 { // It counts only if present guardians can slash it.
			add("guardians of earlier bonds", slices.DeleteFunc(slices.Clone(voucher.Terms.Guardians), former), uint64(voucher.Terms.Quorum))
		}
	}
	for e := range v.LentEscrows() {
		add("guardians of open escrow loans", e.Contract.Terms.Guardians, e.Contract.Terms.Quorum)
	}
	return sets
}

func inAny(sets []guardianSet, key string) bool {
	return slices.ContainsFunc(sets, func(s guardianSet) bool { return slices.Contains(s.keys, key) })
}

// AwaitsGuardian reports whether nodes need a guardian's report for an upgrade that is not decided yet.
func AwaitsGuardian(v *ledger.State, key string) bool {
	return v.Version < ledger.NewestRules && v.NewRules == nil && inAny(guardianSets(v), key)
}

// guardians holds the newest report of each guardian.
type guardians map[string]report

// maxSkewMillis keeps a report from a wrong clock from outranking all later ones.
const maxSkewMillis = 600_000

// add keeps the report of a guardian in one of the sets if it is newer than the known one. It returns false for a forged one.
func (g guardians) add(v *ledger.State, sets []guardianSet, r report) bool {
	if !inAny(sets, r.Guardian) || r.Millis <= g[r.Guardian].Millis || r.Millis > v.Millis+maxSkewMillis {
		return true
	}
	if !r.authentic(v.Cluster) {
		return false
	}
	g[r.Guardian] = r
	return true
}

// waiting names the guardians who have yet to upgrade, for each set that lacks a quorum without them. A heartbeat that
// is newer than a guardian's report came from an older release.
func (g guardians) waiting(v *ledger.State) (reasons []string) {
	for _, set := range guardianSets(v) {
		var late []string
		for _, key := range set.keys {
			if seen, _ := v.GuardianSeen(key); g[key].Version < ledger.NewestRules || g[key].Millis < seen {
				late = append(late, fmt.Sprintf("%.8s", key))
			}
		}
		if missing := int(set.quorum) - (len(set.keys) - len(late)); missing > 0 {
			reasons = append(reasons, fmt.Sprintf("%d of these %s must still send a heartbeat from a release that supports it: %s", missing, set.name, strings.Join(late, ", ")))
		}
	}
	return reasons
}

package escrowwallet

import (
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/escrow"
)

// MaxHeightGap is how far the opening height may be from the height that the borrower has looked up. It allows for
// a day between the two, and limits by as much how far a node can shift the due height and the exit height.
const MaxHeightGap = 144

// Expected is what a borrower knows about a new escrow without believing the terms that a node reports.
type Expected struct {
	Request address.Command // the Open escrow request that the borrower signed

	// The newest pinned keys of the cluster.
	Generation uint64
	MasterKey  []byte // secp256k1, compressed

	// These come from sources other than the cluster's operators.
	Height    uint64   // of Bitcoin, at about the time of the request
	Guardians []string // x-only keys in lowercase hex, in any order

	// These are the cluster's settings as the borrower saw and accepted them.
	Quorum, Threshold, Bonus, RateLimit, FeeRate uint64
}

// Verify returns the kit of a new escrow if its terms are the expected ones. No error contains an escrow's address.
func Verify(t escrow.Terms, want Expected) (Kit, error) {
	if err := t.Check(); err != nil {
		return Kit{}, fmt.Errorf("the escrow's terms are invalid: %w", err)
	}
	r := want.Request
	if r.Action != address.ActionOpenEscrow {
		return Kit{}, errors.New("the signed request does not open an escrow")
	}
	const signed, accepted = "you signed", "you accepted"
	for _, term := range []struct {
		name      string
		got, want any
		source    string
	}{
		{"cluster", t.Cluster, r.Cluster, signed},
		{"account", t.Account, hex.EncodeToString(r.Account[:]), signed},
		{"borrower's key", t.Key, hex.EncodeToString(r.Key[:]), signed},
		{"borrowed asset", t.Asset, r.Pool, signed},
		{"amount in base units", t.Amount.String(), r.Amount.Units, signed},
		{"number of decimals of the borrowed asset", t.Decimals, r.Amount.Decimals, signed},
		{"refund address", t.RefundTo, r.RefundTo.String(), signed},
		{"duration in blocks", t.Due() - t.Opened, r.Blocks, signed},
		{"key generation", t.Generation, want.Generation, "the pinned one is"},
		{"quorum of guardians", t.Quorum, want.Quorum, accepted},
		{"liquidation threshold in basis points", t.Threshold, want.Threshold, accepted},
		{"liquidation bonus in basis points", t.Bonus, want.Bonus, accepted},
		{"rate limit in basis points", t.RateLimit, want.RateLimit, accepted},
		{"fee rate in sat/kvB", t.FeeRate, want.FeeRate, accepted},
	} {
		if term.got != term.want {
			return Kit{}, fmt.Errorf("the escrow's %s is %.140q, but %s %q", term.name, fmt.Sprint(term.got), term.source, fmt.Sprint(term.want))
		}
	}
	if err := errors.Join(CheckHeight(t.Opened, want.Height), CheckGuardians(t.Guardians, want.Guardians)); err != nil {
		return Kit{}, err
	}
	return NewKit(t, want.MasterKey)
}

// CheckHeight returns an error unless the height that a node reports is close to one from another source.
func CheckHeight(reported, confirmed uint64) error {
	if confirmed == 0 || max(reported, confirmed)-min(reported, confirmed) > MaxHeightGap {
		return fmt.Errorf("the node reports Bitcoin height %d for the opening, which is not within %d blocks of your height %d", reported, MaxHeightGap, confirmed)
	}
	return nil
}

// CheckGuardians returns an error unless the guardians that a node reports are exactly those from another source.
func CheckGuardians(reported, confirmed []string) error {
	without := func(keys, others []string) string {
		return strings.Join(slices.DeleteFunc(slices.Clone(keys), func(k string) bool { return slices.Contains(others, k) }), ", ")
	}
	if missing := without(confirmed, reported); missing != "" {
		return fmt.Errorf("the node does not list these keys among the guardians: %s", missing)
	}
	if unknown := without(reported, confirmed); unknown != "" {
		return fmt.Errorf("the node lists guardians that you have not confirmed: %.1000q", unknown)
	}
	return nil
}

// CheckProbe returns an error unless the signatures are the borrower's for the contract's Probe.
func CheckProbe(c escrow.Contract, sigs []escrow.Signature) error {
	if !escrow.VerifyAll(c.Terms.Key, c.Probe().Digests(), sigs) {
		return ErrWrongKey
	}
	return nil
}

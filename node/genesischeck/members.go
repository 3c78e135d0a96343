package genesischeck

import (
	"errors"
	"fmt"
	"net/netip"
	"strings"
	"unicode"

	"golang.org/x/text/cases"
	"golang.org/x/text/unicode/norm"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/p2p"
)

func checkMembers(members []ledger.Member) error {
	var errs []error
	for i, m := range members {
		admission := ledger.Proposal{Kind: ledger.ProposeAdmit, Text: "genesis", Seats: &ledger.Seats{In: &m}}
		if !admission.WellFormed() || fold(m.Name) == "" || fold(m.Operator) == "" {
			errs = append(errs, fmt.Errorf("member %.16s needs an ID, a Name of up to 32 bytes and an Operator of up to 128 bytes, each on one line", m.ID))
			continue
		}
		if !dialable(m.Addr) {
			errs = append(errs, fmt.Errorf("member %s: Addr must be the address at which the others reach it, such as /ip4/203.0.113.1/tcp/7101 or /dns/node.example.org/tcp/7101", m.Name))
		}
		for _, other := range members[:i] {
			for _, field := range []struct {
				name string
				same bool
			}{
				{"Name, apart from case, spaces and punctuation", fold(m.Name) == fold(other.Name)},
				{"Operator, apart from case, spaces and punctuation", fold(m.Operator) == fold(other.Operator)},
				{"Addr", m.Addr != "" && strings.EqualFold(m.Addr, other.Addr)},
			} {
				if field.same {
					errs = append(errs, fmt.Errorf("members %s and %s have the same %s", other.Name, m.Name, field.name))
				}
			}
		}
	}
	return errors.Join(errs...)
}

// dialable reports whether peers can connect to addr. A member without an address connects to the
// others itself.
func dialable(addr string) bool {
	if addr == "" {
		return true
	}
	parts := strings.Split(addr, "/") // "", "ip4", host, "tcp", port
	if p2p.CheckAddr(addr) != nil || len(parts) < 5 {
		return false
	}
	ip, err := netip.ParseAddr(parts[2])
	return (err != nil || !ip.IsUnspecified()) && strings.Trim(parts[4], "0") != ""
}

// fold reduces a name to its letters, digits and symbols, so that two spellings of it are equal.
func fold(name string) string {
	return strings.Map(func(r rune) rune {
		if unicode.In(r, unicode.L, unicode.M, unicode.N, unicode.S) {
			return r
		}
		return -1
	}, norm.NFKC.String(cases.Fold().String(name)))
}

package config

import (
	"fmt"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/recovery"
)

// StrikeConfig is one [[strike]] of node.toml. It names a log entry that crashes every node that applies it, and
// the members who agreed to skip it (ledger.Strike).
//
// It is a setting and not a flag, because every start needs it until a snapshot covers the height, and so does
// every node that replays the log later.
type StrikeConfig struct {
	Command    string   `toml:"command"`    // HEIGHT:SHA256
	Signatures []string `toml:"signatures"` // MEMBER:SIGNATURE, in hex, as coffer node strike prints them
}

// maxStrikes and MaxStrikeSignatures bound the [[strike]] entries and the signatures of each. Both exceed what any
// cluster needs.
const (
	maxStrikes          = 64
	MaxStrikeSignatures = 64
)

// SignedStrike is a parsed StrikeConfig.
type SignedStrike struct {
	ledger.Strike
	Signatures []ledger.MemberSig
}

// Strikes parses the [[strike]] entries.
func Strikes(c Config, cluster ledger.Hash) ([]SignedStrike, error) {
	if len(c.Strikes) > maxStrikes {
		return nil, fmt.Errorf("%d [[strike]] entries are configured, but the limit is %d", len(c.Strikes), maxStrikes)
	}
	var out []SignedStrike
	for _, x := range c.Strikes {
		st, err := ledger.ParseStrike(cluster, x.Command)
		if err != nil {
			return nil, fmt.Errorf("strike: %w", err)
		}
		if len(x.Signatures) > MaxStrikeSignatures {
			return nil, fmt.Errorf("strike %s has %d signatures, but the limit is %d", x.Command, len(x.Signatures), MaxStrikeSignatures)
		}
		s := SignedStrike{Strike: st}
		for _, text := range x.Signatures {
			m, err := recovery.ParseMemberSig(text)
			if err != nil {
				return nil, fmt.Errorf("strike %s: %w", x.Command, err)
			}
			s.Signatures = append(s.Signatures, m)
		}
		out = append(out, s)
	}
	return out, nil
}

package units

import (
	"regexp"
	"strings"

	"github.com/coffer-network/coffer/ledger"
)

var (
	// statedValue matches a value or a bound in one of the ledger's messages, with the word that follows it.
	statedValue = regexp.MustCompile(`\b(is|are|of|already|between|and|least|most) ([0-9]+)(?: (?:bps|ms|s|sats)\b)?($|[,:] | [a-z]+)`)

	// bonusBounds matches bounds that include the repaid amount, which a typed percentage does not.
	bonusBounds = regexp.MustCompile(`is [0-9]+ bps including the repaid amount, but must be between [0-9]+ and [0-9]+`)

	ledgerUnit     = regexp.MustCompile(`[0-9] (bps|ms|s)\b`)
	chainName      = regexp.MustCompile(`\bchain ([a-z0-9-]+)`)
	parameterNames = regexp.MustCompile(`\b[A-Z]\w+|\w+ of chain`)

	ledgerUnits = map[string]Unit{"bps": percentage, "s": duration(1000), "ms": duration(1)}
)

// Reword converts the values and bounds in the ledger's explanation of an invalid parameter to the units that people
// type. The ledger cannot do that itself, because it must not depend on how values are displayed.
func Reword(message string, l ledger.Listing) string {
	lines := strings.Split(message, "\n")
	for i, line := range lines {
		line = bonusBounds.ReplaceAllString(line, "must be a percentage below 100%, such as '5%', or basis points that include the repaid amount, such as 10500")
		u := unitOfMessage(line, l)
		var out strings.Builder
		for u.format != nil {
			at := statedValue.FindStringSubmatchIndex(line)
			if at == nil {
				break
			}
			digits, next := line[at[4]:at[5]], line[at[6]:at[7]]
			hasOtherUnit := at[5] == at[6] && strings.HasPrefix(next, " ") && next != " and" && next != " or"
			if digits == "0" || hasOtherUnit {
				out.WriteString(line[:at[5]])
			} else {
				out.WriteString(line[:at[4]] + u.Show(digits))
			}
			line = line[at[6]:]
		}
		lines[i] = out.String() + line
	}
	return strings.Join(lines, "\n")
}

// unitOfMessage returns the unit that a message states, or else that of the first parameter that it names beside
// a bound.
func unitOfMessage(line string, l ledger.Listing) Unit {
	if m := ledgerUnit.FindStringSubmatch(line); m != nil {
		return ledgerUnits[m[1]]
	}
	if !strings.Contains(line, " must be ") && !strings.Contains(line, " is already ") {
		return Unit{}
	}
	chain := ""
	if m := chainName.FindStringSubmatch(line); m != nil {
		chain = m[1]
	}
	for _, name := range parameterNames.FindAllString(line, -1) {
		if u := Of(strings.TrimSuffix(name, " of chain"), chain, l); u.Kind != 0 {
			return u
		}
	}
	return Unit{}
}

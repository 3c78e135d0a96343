package operation

import (
	"fmt"
	"io"

	"github.com/coffer-network/coffer/internal/reach"
	"github.com/coffer-network/coffer/internal/units"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/genesischeck"
)

// printWarnings prints the risks in a genesis, or in the entries that a vote would add. Callers pass standard error,
// so that the warnings also reach those who use --json.
func printWarnings(out io.Writer, g ledger.Genesis) {
	for _, w := range append(genesischeck.Warnings(g), reach.Warning(g.Epoch.Members)) {
		if w != "" {
			fmt.Fprintf(out, "Warning: %s.\n", w)
		}
	}
	if e := g.Epoch; len(e.Members) > 0 && e.F == 0 {
		fmt.Fprintf(out, "Warning: this committee of %d tolerates no faulty member (F = 0). Tolerating one requires at least four members and F = 1.\n", len(e.Members))
	}
	hasParams := g.Params.RoundSeconds != 0 // A list of founders and the entries of a vote have none.
	for _, s := range units.Settings(g) {
		if s.Unit.Unusual(s.Value) == "" || s.Owner == "" && !hasParams {
			continue
		}
		setting := s.Name + " = " + s.Value
		if s.Owner != "" {
			setting = s.Owner + ": " + setting
		}
		if s.Permanent {
			fmt.Fprintf(out, "WARNING: %s\n         NO VOTE CAN CORRECT THIS SETTING LATER.\n", unusualValue(setting, s.Value, s.Unit))
		} else {
			fmt.Fprintf(out, "Warning: %s\n", unusualValue(setting, s.Value, s.Unit))
		}
	}
}

// unusualValue explains what a value means that was probably meant in another unit.
func unusualValue(setting, value string, u units.Unit) string {
	if value == "0" {
		return setting + ", which is also the value of a missing line, neither turns the setting off nor selects a default."
	}
	text := fmt.Sprintf("%s means %s, which is unusually %s.", setting, u.Show(value), u.Unusual(value))
	if u.Unusual(value) == "high" {
		return text + " Check its unit."
	}
	return fmt.Sprintf("%s If you mean another unit, write it, as in %s.", text, u.Example(value))
}

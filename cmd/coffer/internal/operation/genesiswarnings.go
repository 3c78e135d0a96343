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
	for _, s := range units.Settings(g) {
		if s.Unit.Unusual(s.Value) == "" {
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
	text := fmt.Sprintf("%s means %s, which is unusually %s.", setting, u.Show(value), u.Unusual(value))
	if u.Unusual(value) == "high" {
		return text + " Check its unit."
	}
	return fmt.Sprintf("%s If you mean another unit, write it, as in %s.", text, u.Example(value))
}

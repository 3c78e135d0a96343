package operation

import (
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/coffer-network/coffer/cmd/coffer/internal/cli"
	"github.com/coffer-network/coffer/internal/units"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address/typed"
)

// describePermanent prints the settings of a genesis that no vote can change.
func describePermanent(out io.Writer, g ledger.Genesis) {
	fmt.Fprintln(out, "\nNo vote can change the networks and assets above, or these settings:")
	row := func(name string, value any) {
		fmt.Fprintf(out, "  %-32s %s\n", name, typed.Printable(fmt.Sprint(value)))
	}
	row("Name", g.Name)
	row("Brand", g.Brand)
	row("Millis", time.UnixMilli(int64(g.Millis)).UTC().Format(time.RFC3339Nano))
	row("Wallets", cli.OrDash(strings.Join(g.Wallets, ", ")))
	row("AllowNoFaultTolerance", g.Params.AllowNoFaultTolerance)
	for _, s := range units.Settings(g) {
		switch {
		case !s.Permanent || s.Name == "Decimals": // The asset's description has them.
		case s.Owner == "":
			row(s.Name, s.Unit.Show(s.Value))
		case s.Value != "0": // Each kind of chain and asset uses only some of the settings.
			row(s.Owner+": "+s.Name, s.Unit.Show(s.Value))
		}
	}
	for _, c := range g.Chains {
		if c.Taproot {
			row("chain "+c.Name+": Taproot", true)
		}
	}
}

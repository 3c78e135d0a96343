package insurance

import (
	"context"
	"fmt"
	"strings"

	"github.com/coffer-network/coffer/cmd/coffer/internal/cli"
	"github.com/coffer-network/coffer/cmd/coffer/internal/session"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address/typed"
	"github.com/coffer-network/coffer/node/guardian"
	"github.com/spf13/cobra"
)

func newGuardianAcceptCmd() *cobra.Command {
	return guardianCmd(&cobra.Command{
		Use: "accept ROOT", Short: "End a dispute by accepting a state root without the usual checks",
		Long: `Makes the ledger state under ROOT this guardian's snapshot, from which claims are computed. Use it
when "coffer guardian watch" reports a dispute or a gap in the log, or when the guardians need a
common snapshot for an order. The watcher prints the roots, and it can keep running meanwhile.

The command checks nothing but the members' signatures. First find out what caused the dispute,
and compare the root with those of the other guardians. Evidence of a theft is kept as long as
coins are missing.`,
		Example: "  coffer guardian accept 5f6c… --dir ./g1",
		Args:    cli.Args(cobra.ExactArgs(1)),
	}, func(ctx context.Context, s *session.Session, g *guardian.Guardian, a []string) error {
		var root ledger.Hash
		if err := root.UnmarshalText([]byte(strings.TrimPrefix(strings.ToLower(typed.Clean(a[0])), "0x"))); err != nil {
			return cli.Usagef("ROOT %q: expected a state root of 64 hex digits, as coffer guardian watch prints it", a[0])
		}
		if err := g.Accept(ctx, root); err != nil {
			return err
		}
		height := g.Books().Height
		return s.Show(map[string]any{"root": root, "height": height}, func(p *cli.Printer) {
			p.Row("accepted root", root.String())
			p.Row("height", fmt.Sprint(height))
		})
	})
}

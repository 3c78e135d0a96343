package operation

import (
	"fmt"
	"io"
	"strconv"
	"strings"

	"github.com/coffer-network/coffer/cmd/coffer/internal/cli"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/escrow"
)

// describeEscrows prints the conditions of escrow loans, if a genesis enables them.
func describeEscrows(out io.Writer, g ledger.Genesis) {
	p := g.Params
	if len(p.EscrowGuardians) == 0 {
		return
	}
	whole := func(n uint64) string { return cli.Human(strconv.FormatUint(n, 10), 0, "") }
	bitcoin, _ := g.Listing().Chain(ledger.Bitcoin)
	fee := escrow.Terms{Guardians: p.EscrowGuardians, Quorum: p.EscrowQuorum, FeeRate: bitcoin.MaxRate}.CollectionFee(1)
	fmt.Fprintf(out, "escrow   loans of at most $%s each and $%s in total\n", whole(p.EscrowMaxLoan), whole(p.EscrowDebtCap))
	fmt.Fprintf(out, "         LTV limit %s, liquidation threshold %s, liquidation bonus %s\n", cli.Bps(p.EscrowLTV), cli.Bps(p.EscrowLT), cli.Bps(p.EscrowBonus-10_000))
	if p.EscrowFixedRateBps == 0 {
		fmt.Fprintln(out, "         interest is fixed at the pool's rate at its optimal utilization, up to the limit below")
	} else {
		fmt.Fprintf(out, "         interest is fixed at %s a year\n", cli.Bps(p.EscrowFixedRateBps))
	}
	fmt.Fprintf(out, "         a liquidation collects interest of at most %s a year, and costs the borrower a fee of %s sat\n", cli.Bps(p.EscrowRateBps), whole(fee))
	fmt.Fprintf(out, "         it needs %d of these guardians:\n", p.EscrowQuorum)
	fmt.Fprintf(out, "         %s\n", strings.Join(p.EscrowGuardians, "\n         "))
}

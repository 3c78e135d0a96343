package operation

import (
	"errors"
	"fmt"
	"io"
	"regexp"
	"strconv"
	"strings"

	"github.com/coffer-network/coffer/cmd/coffer/internal/cli"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address/typed"
	"github.com/coffer-network/coffer/ledger/escrow"
)

// inDollars reports whether a key of a genesis, or a parameter of a vote, is in whole dollars.
func inDollars(key string) bool {
	key = plainKey(key)
	return key == "escrowdebtcap" || key == "escrowmaxloan"
}

var thousands = regexp.MustCompile(`^[0-9]{1,3}(,[0-9]{3})+[^0-9.,]*$`)

// wholeDollars reads an amount such as 250000, $250,000 or 250000 USD.
func wholeDollars(_, text string) (uint64, error) {
	number := strings.TrimSpace(strings.TrimPrefix(typed.Clean(text), "$"))
	if number == "" || number != "0" && strings.ContainsAny(number[:1], "0,") { // A shell turns $50000 into 0000.
		return 0, errors.New("expected whole dollars, such as 250000: if you wrote a $ sign, your shell may have removed it with the first digit")
	}
	if strings.Contains(number, ".000") { // It may separate thousands.
		return 0, errors.New("expected whole dollars without a point, such as 250000")
	}
	if thousands.MatchString(number) { // Whole dollars have no decimal comma.
		number = strings.ReplaceAll(number, ",", "")
	}
	units, err := typed.Amount(number, 0, "USD")
	if err != nil {
		return 0, fmt.Errorf("expected whole dollars, such as 250000: %w", err)
	}
	n, err := strconv.ParseUint(units, 10, 63)
	if err != nil {
		return 0, errors.New("the amount is too large")
	}
	return n, nil
}

// settingValue converts the value of a parameter, as an operator types it, to its spelling in a proposal.
func settingValue(name, value string) (string, error) {
	parse := wholeDollars
	switch text := typed.Clean(value); {
	case name == "escrow_guardians" && (text == "" || strings.EqualFold(text, "none")):
		return "", nil
	case name == "escrow_guardians":
		keys, err := guardianKeys(strings.Split(text, ","))
		return strings.Join(keys, ","), err
	case isRatio(name) && strings.HasSuffix(text, "%"):
		parse = basisPoints
	case isRatio(name) && strings.HasPrefix(name, "escrow_") && len(text) < len("100") && text != "0":
		return "", fmt.Errorf("a plain number is in basis points: write %s%% if you mean a percentage", typed.Printable(text))
	case !inDollars(name):
		return value, nil
	}
	n, err := parse(name, value)
	return strconv.FormatUint(n, 10), err
}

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
	switch {
	case g.Version < ledger.FixedRates.Since():
		fmt.Fprintln(out, "         interest is the pool's variable rate")
	case p.EscrowFixedRateBps == 0:
		fmt.Fprintln(out, "         interest is fixed at the pool's rate at its optimal utilization, up to the limit below")
	default:
		fmt.Fprintf(out, "         interest is fixed at %s a year\n", cli.Bps(p.EscrowFixedRateBps))
	}
	fmt.Fprintf(out, "         a liquidation collects interest of at most %s a year, and costs the borrower a fee of %s sat\n", cli.Bps(p.EscrowRateBps), whole(fee))
	fmt.Fprintf(out, "         it needs %d of these guardians:\n", p.EscrowQuorum)
	fmt.Fprintf(out, "         %s\n", strings.Join(p.EscrowGuardians, "\n         "))
}

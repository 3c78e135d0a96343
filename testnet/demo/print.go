package demo

import (
	"fmt"
	"io"
	"math"
	"slices"
	"strings"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/api/display"
)

// demoColumns is the width of the demo's output.
const demoColumns = 100

// chainTitles names the chains in the order in which the summary lists them.
var chainTitles = []struct{ name, title string }{
	{ledger.Bitcoin, "Bitcoin"}, {ledger.Ethereum, "Ethereum"}, {ledger.Solana, "Solana"}, {ledger.ICP, "the Internet Computer"},
}

// paragraph wraps text at demoColumns. It starts the first line with prefix and aligns the others under the text.
func paragraph(w io.Writer, prefix, text string) {
	line, empty := prefix, true
	for word := range strings.FieldsSeq(text) {
		if !empty && len([]rune(line+" "+word)) > demoColumns {
			fmt.Fprintln(w, line)
			line, empty = strings.Repeat(" ", len(prefix)), true
		}
		if !empty {
			line += " "
		}
		line, empty = line+word, false
	}
	fmt.Fprintln(w, line)
}

// print shows a finished step with its evidence. The JSON result has the full transaction ID.
func (s Step) print(w io.Writer, number int) {
	paragraph(w, fmt.Sprintf("%2d. ", number), s.what)
	if s.TxID == nil {
		return
	}
	evidence := "Transaction " + *s.TxID
	if id := *s.TxID; len(id) > 20 {
		evidence = "Transaction " + id[:10] + "…" + id[len(id)-6:]
	}
	if len(s.Signers) > 0 {
		evidence += ", signed by " + enumerate(slices.Sorted(slices.Values(s.Signers)))
	}
	paragraph(w, "    ", evidence)
}

// Print writes the summary of the demo and what to try next. The steps were printed as they finished.
func (r Result) Print(w io.Writer) {
	if !r.printOutcome(w) {
		return
	}
	var chains, times []string
	for _, c := range chainTitles {
		if seconds, ok := r.FinalSeconds[c.name]; ok {
			chains, times = append(chains, c.title), append(times, fmt.Sprintf("%.1f s on %s", seconds, c.title))
		}
	}
	paragraph(w, "", "The demo showed loans in native assets on "+enumerate(chains)+
		", with no bridge and no single key. An unsafe loan was rejected, and a payout was made exactly once although a signer crashed.")
	paragraph(w, "", "From request to final payout it took "+enumerate(times)+".")
	fmt.Fprint(w, `
Try next:
  go run ./cmd/coffer testnet                    Borrow in your browser, with test coins.
  go run ./cmd/coffer testnet --demo=insurance   See a theft by operators, and the compensation.
  go run ./cmd/coffer testnet --demo=rekey       See all funds move to new keys after a leak.
  go run ./cmd/coffer testnet --demo=networks    See a loan on a rollup, and a stray token returned.
  go run ./cmd/coffer testnet --demo=escrow      See loans against bitcoin that thieves cannot take.
  go run ./cmd/coffer testnet --demo=custodians  See strangers hold the pool's bitcoin.
  go run ./cmd/coffer testnet --demo=recovery    See the cluster recover from the loss of all disks.
  docs/use/tutorial.md                           Make your first loan on the command line.
`)
}

// printOutcome prints how far the demo got, and reports whether it succeeded.
func (r Result) printOutcome(w io.Writer) bool {
	if !r.OK {
		fmt.Fprintf(w, "\nThe demo failed before the end of step %d, after %.0f s.\n", len(r.Steps)+1, r.TotalSeconds)
		return false
	}
	fmt.Fprintf(w, "\nAll %d steps passed in %.0f s, including %.0f s to start the network.\n", len(r.Steps), r.TotalSeconds, r.ReadySeconds)
	return true
}

// Print writes the summary of the insurance demo and what to try next.
func (r Insured) Print(w io.Writer) {
	if !r.printOutcome(w) {
		return
	}
	fmt.Fprintf(w, "\n%-32s %18s %18s\n", "Value in BTC", "Before the theft", "After compensation")
	for _, b := range r.Bore {
		fmt.Fprintf(w, "%-32s %18.8f %18.8f\n", b.Who, float64(b.Had)/oneBTC, float64(b.Left)/oneBTC)
	}
	fmt.Fprintln(w)
	paragraph(w, "", "The demo showed that colluding operators can take everything in custody, and that guardians can then pay "+
		"the depositors from the operators' bonds. Although the thieves fought back, they lost "+readableDollars(-r.ThievesGainUSD)+" more than they stole.")
	fmt.Fprint(w, `
Read next:
  docs/security.md            What the insurance covers, and what it does not.
  docs/operate/guardians.md   How to run a guardian.
`)
}

// Print writes the summary of the key rotation demo and what to read next.
func (r Rekeyed) Print(w io.Writer) {
	if !r.printOutcome(w) {
		return
	}
	paragraph(w, "", "The demo showed that a cluster can leave leaked keys behind without closing a loan. A rotation cannot outrun thieves who act first.")
	fmt.Fprint(w, `
Read next:
  docs/operate/committee.md   How to rotate the keys.
`)
}

// Print writes the summary of the networks demo and what to read next.
func (r Reconciled) Print(w io.Writer) {
	if !r.printOutcome(w) {
		return
	}
	fmt.Fprintf(w, "\n%-16s %26s %26s\n", "Base units", "In the ledger", "In the vaults")
	for _, h := range r.Books {
		fmt.Fprintf(w, "%-16s %26s %26s\n", h.Asset, h.Ledger, h.OnChain)
	}
	fmt.Fprint(w, `
Read next:
  docs/operate/networks.md    How to list an EVM network.
  docs/use/networks.md        How to return a token.
  docs/reference/testnet.md   What the simulated rollup cannot prove.
`)
}

// Print writes the summary of the escrow demo and what to read next.
func (r Escrowed) Print(w io.Writer) {
	if !r.printOutcome(w) {
		return
	}
	paragraph(w, "", "The demo showed that the cluster's keys alone cannot move an escrow's coins, and that a borrower can recover them without the cluster. "+
		"The cluster and a quorum of guardians together can take them, and payouts and repayments remain in the cluster's custody.")
	fmt.Fprint(w, `
Read next:
  docs/use/escrow.md          What an escrow loan protects against, and what lenders risk.
  docs/operate/guardians.md   How to run a guardian that co-signs.
`)
}

// Print writes the summary of the recovery demo and what to read next.
func (r Recovered) Print(w io.Writer) {
	if !r.printOutcome(w) {
		return
	}
	paragraph(w, "", "The demo showed that backups and journals restore the keys and the ledger after the loss of every disk, with one command for each operator.")
	fmt.Fprint(w, `
Read next:
  docs/operate/backups.md     How to set up backups and a journal.
  docs/operate/recovery.md    How to recover a cluster.
`)
}

// readableDollars writes an amount of dollars with its cents.
func readableDollars(usd float64) string {
	return "$" + strings.TrimSpace(readable(int64(math.Round(usd*100)), 2, ""))
}

// enumerate joins items as in "a, b and c".
func enumerate(items []string) string {
	if len(items) < 2 {
		return strings.Join(items, "")
	}
	return strings.Join(items[:len(items)-1], ", ") + " and " + items[len(items)-1]
}

// readable writes base units for people, in whole coins with their symbol.
func readable(units any, decimals uint8, symbol string) string {
	text, _ := display.Amount(fmt.Sprint(units), decimals, symbol, display.Down)
	return strings.Replace(text, ".00 ", " ", 1)
}

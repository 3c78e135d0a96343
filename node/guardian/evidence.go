package guardian

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"time"

	"github.com/coffer-network/coffer/internal/atomicfile"
	"github.com/coffer-network/coffer/internal/bounded"
	"github.com/coffer-network/coffer/internal/userfile"
	"github.com/coffer-network/coffer/ledger"
)

// An evidence file holds the Theft as one line of JSON, followed by the guardian's snapshot. For
// anyone else it only says where to look, because its author chooses everything in it.

// timeLayout is the format of deadlines in messages.
const timeLayout = "2006-01-02 15:04 MST"

// notice is the guardian's own record of when its notice period began. The time in the evidence
// file does not count, because that file may have been copied from someone else.
type notice struct {
	Key   string    `json:"key"` // of the Theft
	Since time.Time `json:"since"`
	// Sealed means that the guardian has signed a slash, so the evidence is never withdrawn.
	Sealed bool `json:"sealed,omitempty"`
}

// noticeOf returns the notice of a theft. Its time is zero if this guardian has not given one.
func (g *Guardian) noticeOf(t Theft) (notice, error) {
	var n notice
	if err := readJSON(g.at(noticeFile), &n); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return n, err
	}
	if n.Key != t.key() {
		n = notice{Key: t.key(), Sealed: n.Sealed}
	}
	return n, nil
}

// writeEvidence replaces the evidence and starts its notice period.
func (g *Guardian) writeEvidence(t Theft, now time.Time) (*Theft, error) {
	n, err := g.noticeOf(t)
	if err != nil {
		return nil, err
	}
	if _, err := os.Stat(g.at(theftFile)); err != nil {
		n.Sealed = false // The guardian has removed the sealed evidence by hand.
	}
	t.Found = now.UTC()
	line, err := json.Marshal(t)
	if err != nil {
		return nil, err
	}
	evidence := bytes.NewBuffer(append(line, '\n'))
	if err := ledger.WriteBooks(evidence, g.books, g.cert); err != nil {
		return nil, err
	}
	n.Since = t.Found
	if err := writeJSON(g.at(noticeFile), n); err != nil {
		return nil, err
	}
	return &t, atomicfile.Write(g.at(theftFile), evidence.Bytes())
}

// withdrawEvidence sets the evidence aside and ends its notice period.
func (g *Guardian) withdrawEvidence() error {
	if err := os.Remove(g.at(noticeFile)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return atomicfile.Rename(g.at(theftFile), g.at(withdrawnFile))
}

// sealEvidence keeps the evidence, and with it the closing snapshot, permanently. It is called when the
// guardian signs a slash, because a signature cannot be taken back.
func (g *Guardian) sealEvidence() error {
	t, err := g.Theft()
	if err != nil {
		return err
	}
	n, err := g.noticeOf(*t)
	if err != nil {
		return err
	}
	n.Sealed = true
	return writeJSON(g.at(noticeFile), n)
}

// reviewEvidence withdraws evidence that a look has explained, and writes evidence of a proven loss.
// It returns the evidence that the directory then holds, if any, and whether the look upholds it.
func (g *Guardian) reviewEvidence(in inspection, now time.Time) (held *Theft, upheld bool, err error) {
	held, err = g.Theft()
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, false, err
	}
	proven := slices.DeleteFunc(slices.Clone(in.losses), func(l loss) bool { return g.unproven(in, l) != "" })
	if held != nil {
		n, err := g.noticeOf(*held)
		if err != nil {
			return nil, false, err
		}
		if n.Since.IsZero() { // The file is from an earlier release, or from someone else.
			n.Since = now
			if err := writeJSON(g.at(noticeFile), n); err != nil {
				return nil, false, err
			}
		}
		if n.Sealed || !in.explains(*held, n) {
			upheld = held.Judged != "" || slices.ContainsFunc(proven, func(l loss) bool { return l.key() == held.key() })
			return held, upheld, nil
		}
		if err := g.withdrawEvidence(); err != nil {
			return nil, false, err
		}
	}
	if len(proven) == 0 || g.books == nil {
		return nil, false, nil
	}
	held, err = g.writeEvidence(proven[0].Theft, now)
	return held, err == nil, err
}

// explains reports whether a look has checked a theft again and found that nothing is missing.
func (in inspection) explains(t Theft, n notice) bool {
	if t.Judged != "" || in.excuse != "" {
		return false
	}
	if d, open := in.doubts[t.key()]; open {
		return t.Asset != "" && d.Since.After(n.Since) // That shortage was explained, and this is another.
	}
	if t.Told { // Earlier releases did not name the chain.
		return in.complete
	}
	return in.checked[cmp.Or(t.Chain, ledger.Bitcoin)] && (t.Asset == "" || in.weighed[t.Asset])
}

// maySlash returns nil if this guardian may sign a slash now: its own notice period is over, and its
// latest look was made after that and upheld the evidence. It needs no chain node.
func (g *Guardian) maySlash() error {
	t, err := g.Theft()
	if errors.Is(err, fs.ErrNotExist) {
		return errors.New("this guardian has not found a theft, and bonds can be slashed only after one")
	}
	if err != nil {
		return err
	}
	n, err := g.noticeOf(*t)
	if err != nil {
		return err
	}
	look, err := g.lastLook()
	if err != nil {
		return err
	}
	switch end := n.Since.Add(time.Duration(g.Notice)); {
	case n.Since.IsZero():
		return errors.New("this guardian has not checked the evidence in its directory yet: run coffer guardian watch --once")
	case g.now().Before(end):
		return fmt.Errorf("the order cannot be signed before %s: until then, the log may still explain the suspected theft", end.UTC().Format(timeLayout))
	case look.Began.Before(end):
		return errors.New("this guardian has not checked the log and the chains since its notice period ended: run coffer guardian watch --once")
	case look.Upheld != t.key():
		return errors.New("this guardian's last check could not confirm the theft: run coffer guardian watch --once, and resolve what it reports")
	}
	return nil
}

// Judge records this guardian's own finding that the pool is lost, in cases that its chain nodes
// cannot prove. It replaces other evidence and starts a new notice period. No look withdraws it.
func (g *Guardian) Judge(why string) error {
	unlock, err := g.lock(context.Background())
	if err != nil {
		return err
	}
	defer unlock()
	if g.books == nil {
		return errors.New("this guardian has no snapshot that shows what depositors are owed: run coffer guardian watch first")
	}
	if why == "" {
		return errors.New("the reason for the finding must not be empty")
	}
	if t, err := g.Theft(); err == nil && t.Judged != "" {
		return nil
	}
	_, err = g.writeEvidence(Theft{Judged: why}, g.now())
	return err
}

// WithdrawJudgment takes back a theft that the guardian has declared, unless they have signed a slash or a return.
// The next look writes new evidence if it can prove a loss.
func (g *Guardian) WithdrawJudgment(ctx context.Context) error {
	unlock, err := g.lock(ctx)
	if err != nil {
		return err
	}
	defer unlock()
	t, err := g.Theft()
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return errors.New("this guardian has not declared a theft")
	case err != nil:
		return err
	case t.Judged == "":
		return errors.New("the watcher found this theft, and withdraws it by itself when nothing is missing")
	}
	n, noticeErr := g.noticeOf(*t)
	orders, err := g.knownOrders(nil)
	if err = errors.Join(noticeErr, err); err != nil {
		return err
	}
	if n.Sealed || slices.ContainsFunc(orders, func(k knownOrder) bool { return k.signed }) {
		return errors.New("this guardian has signed an order that takes the bonds, and a signature cannot be withdrawn")
	}
	return g.withdrawEvidence()
}

// Theft returns the theft recorded in the evidence file. The error wraps fs.ErrNotExist if there is none.
func (g *Guardian) Theft() (*Theft, error) {
	t, _, err := readEvidence(g.at(theftFile))
	return t, err
}

func readEvidence(file string) (*Theft, []byte, error) {
	b, err := userfile.Read(file, maxBooks+userfile.MaxData)
	if err != nil {
		return nil, nil, err
	}
	line, books, ok := bytes.Cut(b, []byte("\n"))
	var t Theft
	if err := bounded.JSON(line, &t); err != nil || !ok || t.Found.IsZero() {
		return nil, nil, fmt.Errorf("%s is not evidence of a theft: expected a theft.evidence file from coffer guardian watch", file)
	}
	return &t, books, nil
}

// CheckContradiction verifies a file with conflicting approvals, and returns the names of the members who signed both.
func (g *Guardian) CheckContradiction(file string) (names []string, err error) {
	b, err := userfile.Read(file, userfile.MaxData)
	if err != nil {
		return nil, err
	}
	var d ledger.Contradiction
	if err := ledger.Unmarshal(b, &d); err != nil {
		return nil, fmt.Errorf("%s is not evidence of a theft or of conflicting approvals", file)
	}
	if g.books == nil {
		return nil, errors.New("this guardian has no snapshot that lists the members: run coffer guardian watch first")
	}
	for _, e := range g.books.Epochs {
		ms, _, err := d.Culprits(g.Genesis, e)
		if err != nil {
			continue
		}
		if !g.latest().Accountable(e) {
			return nil, fmt.Errorf("a complete recovery began epoch %d, so honest members may have approved both histories", e.Number)
		}
		for _, m := range ms {
			names = append(names, e.Members[e.Seat(m)].Name)
		}
		return names, nil
	}
	return nil, errors.New("no member approved both histories in the file")
}

// CheckEvidence makes a look of its own and returns the loss that the file names, as this guardian
// sees it. The file is only a hint: its snapshot, its time and its lists are ignored.
func (g *Guardian) CheckEvidence(ctx context.Context, file string) (*Theft, error) {
	hint, _, err := readEvidence(file)
	if err != nil {
		return nil, err
	}
	if hint.Judged != "" {
		return nil, errors.New("it contains only one guardian's finding, which cannot be verified")
	}
	g.inspected = inspection{}
	if _, err := g.Look(ctx); err != nil && g.inspected.doubts == nil {
		return nil, err
	}
	return g.confirm(*hint)
}

// confirm returns the loss of the last look that matches a hint. It need not wait for Patience if
// the log has reached the block of the loss.
func (g *Guardian) confirm(hint Theft) (*Theft, error) {
	in := g.inspected
	i := slices.IndexFunc(in.losses, func(l loss) bool { return l.key() == hint.key() })
	switch chain := cmp.Or(hint.Chain, ledger.Bitcoin); {
	case i >= 0:
	case len(in.problems) > 0:
		return nil, fmt.Errorf("your chain nodes cannot confirm it: %s", in.problems[0])
	case !in.checked[chain] || hint.Told && !in.complete:
		return nil, errors.New("you have no node for its chain: add one with coffer guardian init")
	default:
		return nil, errors.New("your copy of the ledger and your chain nodes show no such loss")
	}
	l, d := in.losses[i], in.doubts[hint.key()]
	why := g.unproven(in, l)
	if d.Covered {
		why = cmp.Or(in.excuse, l.inconclusive)
	}
	if why != "" {
		return nil, fmt.Errorf("%s, but this is unproven: %s", l.Theft, why)
	}
	l.Found = d.Since.UTC()
	return &l.Theft, nil
}

// Theft is a loss of funds in custody that the ledger does not explain. It is an unplanned
// transaction (Coin), a shortage (Asset), or a guardian's own judgement (Judged).
type Theft struct {
	Chain   string    `json:"chain,omitempty"`
	Coin    string    `json:"coin,omitempty"` // an outpoint on UTXO chains, sender:number on other chains
	TxID    string    `json:"txid,omitempty"`
	Asset   string    `json:"asset,omitempty"`
	Missing string    `json:"missing,omitempty"` // of Asset, in base units
	Height  uint64    `json:"height,omitempty"`
	Block   string    `json:"block,omitempty"`
	Judged  string    `json:"judged,omitempty"` // why this guardian considers the pool lost
	Found   time.Time `json:"found"`

	// Releases up to 0.3.0 wrote the remaining fields. They are read, but never trusted.
	Told bool           `json:"told,omitempty"`
	Paid []uint64       `json:"paid,omitempty"`
	Late []ledger.Claim `json:"late,omitempty"`
}

func (t Theft) String() string {
	switch {
	case t.Judged != "":
		return "declared by this guardian: " + t.Judged
	case t.Asset != "":
		return fmt.Sprintf("%s base units of %s are missing from custody at block %d", t.Missing, t.Asset, t.Height)
	}
	return fmt.Sprintf("transaction %s spent %s, and the ledger did not plan it", t.TxID, t.Coin)
}

// key identifies a loss across looks and across guardians.
func (t Theft) key() string {
	switch {
	case t.Judged != "":
		return "judgement"
	case t.Asset != "":
		return "shortage/" + t.Asset
	}
	return "spend/" + t.Coin
}

package guardian

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/coffer-network/coffer/ledger"
)

// Evidence is a line of JSON, the Theft, and behind it the books that did not plan it. Who
// reads it needs the genesis hash and a Bitcoin node, and believes nobody.

// writeEvidence is done once. by is the file of the books that speak.
func (g *Guardian) writeEvidence(t Theft, by string) error {
	if _, err := os.Stat(g.at(theftFile)); err == nil {
		return nil
	}
	t.Found = time.Now().UTC()
	line, err := json.Marshal(t)
	if err != nil {
		return err
	}
	books, err := os.ReadFile(by)
	if err != nil {
		return err
	}
	return replace(g.at(theftFile), append(append(line, '\n'), books...))
}

// Judge has this guardian hold that the pool is lost, where his own Bitcoin node cannot show it:
// key shares are gone, or coins of another chain while no member was left to say so.
func (g *Guardian) Judge(why string) error {
	if g.books == nil {
		return errors.New("this guardian has no snapshot that shows what depositors are owed: run coffer guardian watch first")
	}
	return g.writeEvidence(Theft{Judged: why}, g.at(booksFile))
}

// Theft is what was found at any time.
func (g *Guardian) Theft() (*Theft, error) {
	t, _, err := readEvidence(g.at(theftFile))
	return t, err
}

func readEvidence(file string) (*Theft, []byte, error) {
	b, err := os.ReadFile(file)
	if err != nil {
		return nil, nil, err
	}
	line, books, ok := bytes.Cut(b, []byte("\n"))
	var t Theft
	if err := json.Unmarshal(line, &t); err != nil || !ok || t.Found.IsZero() {
		return nil, nil, fmt.Errorf("%s is not evidence of a theft: expected a theft.evidence file from coffer guardian watch", file)
	}
	return &t, books, nil
}

// CheckContradiction verifies a file by which a member is charged, and returns who that is.
func (g *Guardian) CheckContradiction(file string) (names []string, err error) {
	b, err := os.ReadFile(file)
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
		for _, m := range ms {
			names = append(names, e.Members[e.Seat(m)].Name)
		}
		return names, nil
	}
	return nil, errors.New("no member approved both histories in the file")
}

// CheckEvidence verifies a file by the reader's own Bitcoin node: more members than can sign
// together approved books in which the coin is the pool's, and a transaction that these
// books do not plan spends it in a block of the best chain.
func (g *Guardian) CheckEvidence(ctx context.Context, file string) (*Theft, error) {
	t, raw, err := readEvidence(file)
	if err != nil {
		return nil, err
	}
	books, _, err := ledger.ReadBooks(bytes.NewReader(raw), g.Genesis)
	if err != nil {
		return nil, err
	}
	if txid, what, told := books.Unplanned(); t.Told && told && txid == t.TxID && what == t.Coin {
		return t, nil
	} else if t.Told || t.Judged != "" {
		return nil, errors.New("it contains only one guardian's finding, which cannot be verified")
	}
	if _, ok := books.Coins.Get(t.Coin); !ok {
		return nil, fmt.Errorf("coin %s is not in custody according to the file's snapshot", t.Coin)
	}
	chain, err := g.chain(books)
	if err != nil {
		return nil, err
	}
	switch at, err := chain.HashAt(ctx, t.Height); {
	case err != nil:
		return nil, err
	case at != t.Block:
		return nil, fmt.Errorf("block %s is not in the best chain", t.Block)
	}
	switch by, err := chain.Spender(ctx, t.Block, t.Coin); {
	case err != nil:
		return nil, err
	case by != t.TxID:
		return nil, fmt.Errorf("coin %s was not spent by transaction %s", t.Coin, t.TxID)
	}
	for _, b := range books.Batches.All() {
		for _, a := range b.Attempts {
			if a.Bitcoin == nil {
				continue
			}
			if u, err := chain.Build(a); err == nil && u.TxID == t.TxID {
				return nil, errors.New("the ledger planned this transaction")
			}
		}
	}
	return t, nil
}

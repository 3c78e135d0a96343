package guardian

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/btcsuite/btcd/txscript"
	"github.com/btcsuite/btcd/wire"
)

// givenDir holds the orders that the guardian was given and has not checked.
const givenDir = orderDir + "/given"

// knownOrder is a slash or a return with its decoded transaction.
type knownOrder struct {
	*Order
	tx   *wire.MsgTx
	txid string
	file string // in the guardian's directory, or empty if another order carries this one
	// signed is set if this guardian has checked the order, and signed or sent it. Any other order
	// has to prove itself.
	signed bool
}

func decodeOrder(o *Order) (knownOrder, error) {
	if o == nil {
		return knownOrder{}, errors.New("the order is empty")
	}
	packet, err := o.packet()
	if err != nil {
		return knownOrder{}, err
	}
	tx := packet.UnsignedTx
	switch {
	case len(tx.TxIn) == 0:
		return knownOrder{}, errors.New("the order spends nothing")
	case o.committed() && !o.commitsTo(tx),
		!o.committed() && slices.ContainsFunc(tx.TxOut, func(out *wire.TxOut) bool { return txscript.IsNullData(out.PkScript) }):
		return knownOrder{}, errors.New("the order file differs from what its transaction commits to")
	}
	return knownOrder{Order: o, tx: tx, txid: tx.TxHash().String()}, nil
}

// Remember stores an order of other guardians in a guardian's directory, so that later orders take
// its payments into account. Sign and Send do the same for the orders that they handle.
func Remember(dir string, o *Order) error {
	g := &Guardian{dir: dir}
	if _, err := os.Stat(g.at(settingsFile)); err != nil {
		return fmt.Errorf("%s is not a guardian's directory: %w", dir, err)
	}
	return g.remember(givenDir, o)
}

func (g *Guardian) remember(dir string, o *Order) error {
	k, err := decodeOrder(o)
	if err != nil {
		return err
	}
	if err := os.MkdirAll(g.at(dir), 0o700); err != nil {
		return err
	}
	file := filepath.Join(g.at(dir), k.txid+".json")
	// A given order is replaced, because its first copy may have been incomplete.
	if _, err := os.Stat(file); dir == givenDir || errors.Is(err, fs.ErrNotExist) {
		return writeJSON(file, o)
	}
	// A checked order only gains signatures, which prove it to the signers of the next one.
	var first Order
	if err := readJSON(file, &first); err != nil || len(o.PSBT) <= len(first.PSBT) {
		return err
	}
	first.PSBT = o.PSBT
	return writeJSON(file, &first)
}

// knownOrders returns the slashes and returns in the guardian's directory, followed by the earlier
// orders that they or the given list carry.
func (g *Guardian) knownOrders(carried []*Order) ([]knownOrder, error) {
	signed, err := g.jsonFiles(orderDir)
	if err != nil {
		return nil, err
	}
	given, err := g.jsonFiles(givenDir)
	if err != nil {
		return nil, err
	}
	var list []knownOrder
	seen := map[string]bool{}
	for i, file := range slices.Concat(signed, given) {
		o := &Order{}
		if err := readJSON(file, o); err != nil {
			return nil, err
		}
		k, err := decodeOrder(o)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", file, err)
		}
		if k.file, k.signed = file, i < len(signed); o.Why != Roll && !seen[k.txid] {
			list, seen[k.txid] = append(list, k), true
			carried = append(carried[:len(carried):len(carried)], o.Earlier...)
		}
	}
	for _, o := range carried {
		if k, err := decodeOrder(o); err == nil && o.committed() && !seen[k.txid] {
			list, seen[k.txid] = append(list, k), true
		}
	}
	return list, nil
}

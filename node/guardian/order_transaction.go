package guardian

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/btcsuite/btcd/btcutil/psbt"
	"github.com/btcsuite/btcd/wire"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
)

// maxBondInputs keeps an order with the most payments near 90,000 vB, and nodes relay at most 100,000 vB. With 15
// guardians, an input has up to 445 vB. Later orders take the other bonds.
const maxBondInputs = 150

func feeAt(rate, size uint64) uint64 { return (size*rate + 999) / 1000 }

// proposedFee uses the higher of the snapshot's fee rate and that of recent blocks.
func proposedFee(books *ledger.State, r *bondRecord, size uint64) uint64 {
	p, _ := books.ChainAsListed(ledger.Bitcoin)
	agreed, _ := books.Rates.Get(ledger.Bitcoin)
	return feeAt(min(max(agreed.Rate, r.FeeRate, p.MinRate), p.MaxRate), size)
}

// checkOrderFee ignores votes on the fee limits, so that members cannot burn their bonds as fees.
func checkOrderFee(books *ledger.State, fee, size uint64) error {
	p, _ := books.ChainAsListed(ledger.Bitcoin)
	if limit := feeAt(p.MaxRate, size); fee > limit {
		return fmt.Errorf("the fee of %d sats is above the limit of %d sats for an order of this size", fee, limit)
	}
	return nil
}

// largest returns the n largest coins. It reorders its argument.
func largest(coins []coin, n int) []coin {
	slices.SortFunc(coins, func(a, b coin) int {
		return cmp.Or(cmp.Compare(b.Sats, a.Sats), cmp.Compare(a.Outpoint, b.Outpoint))
	})
	return coins[:min(n, len(coins))]
}

func sortInputs(coins []coin) {
	slices.SortFunc(coins, func(a, b coin) int { return cmp.Compare(a.Outpoint, b.Outpoint) })
}

func outpoints(tx *wire.MsgTx) []string {
	names := make([]string, len(tx.TxIn))
	for i, in := range tx.TxIn {
		names[i] = in.PreviousOutPoint.String()
	}
	return names
}

// unsigned returns the transaction that spends the coins as the order requires.
func (o *Order) unsigned(books *ledger.State, coins []coin, pays []Payment) (*psbt.Packet, error) {
	tx := wire.NewMsgTx(2)
	for _, c := range coins {
		op, err := wire.NewOutPointFromString(c.Outpoint)
		if err != nil {
			return nil, err
		}
		tx.AddTxIn(&wire.TxIn{PreviousOutPoint: *op, Sequence: wire.MaxTxInSequenceNum - 2}) // A higher fee can replace it.
	}
	for _, p := range pays {
		script, err := scriptOf(books, p.To)
		if err != nil {
			return nil, err
		}
		tx.AddTxOut(wire.NewTxOut(int64(p.Sats), script))
	}
	if o.committed() {
		tx.AddTxOut(wire.NewTxOut(0, o.commitment()))
	}
	packet, err := psbt.NewFromUnsignedTx(tx)
	if err != nil {
		return nil, err
	}
	for i, c := range coins {
		script, err := termsScript(books, c.Terms)
		if err != nil {
			return nil, err
		}
		control, leaf, err := c.Terms.Control(c.Terms.Slash())
		if err != nil {
			return nil, err
		}
		packet.Inputs[i].WitnessUtxo = wire.NewTxOut(int64(c.Sats), script)
		packet.Inputs[i].TaprootLeafScript = []*psbt.TaprootTapLeafScript{{ControlBlock: control, Script: leaf.Script, LeafVersion: leaf.LeafVersion}}
	}
	return packet, nil
}

// encode stores the unsigned transaction in the order.
func (o *Order) encode(books *ledger.State, coins []coin, pays []Payment) error {
	packet, err := o.unsigned(books, coins, pays)
	if err == nil {
		o.PSBT, err = packet.B64Encode()
	}
	return err
}

func termsScript(books *ledger.State, t address.BondTerms) ([]byte, error) {
	at, err := addressOf(books, t)
	if err != nil {
		return nil, err
	}
	return scriptOf(books, at)
}

package guardian

import (
	"bytes"
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/btcsuite/btcd/btcutil/psbt"
	"github.com/btcsuite/btcd/txscript"
	"github.com/btcsuite/btcd/wire"

	"github.com/coffer-network/coffer/internal/bounded"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/fixed"
)

// commitment is the script of an order's last output. It binds the order file to the transaction,
// so that the file proves who received how much to a reader who never saw the order before.
func (o *Order) commitment() []byte {
	// Nil and empty lists have different encodings, and a JSON file does not preserve the difference.
	items := []any{"coffer/order/1", o.Why, o.Root, o.Part, len(o.Prices), len(o.Payments)}
	for _, asset := range slices.Sorted(maps.Keys(o.Prices)) {
		items = append(items, asset, o.Prices[asset])
	}
	for _, p := range o.Payments {
		items = append(items, p.Account, p.Member, p.To, p.Sats, p.Fee)
	}
	for _, in := range o.Requests {
		items = append(items, in)
	}
	hash := sha256.Sum256(ledger.Marshal(items))
	return append([]byte{txscript.OP_RETURN, txscript.OP_DATA_32}, hash[:]...)
}

// commitsTo reports whether tx is the transaction that the order's fields describe.
func (o *Order) commitsTo(tx *wire.MsgTx) bool {
	if len(tx.TxOut) != len(o.Payments)+1 {
		return false
	}
	for i, p := range o.Payments {
		if tx.TxOut[i].Value < 0 || uint64(tx.TxOut[i].Value) != p.Sats {
			return false
		}
	}
	return bytes.Equal(tx.TxOut[len(o.Payments)].PkScript, o.commitment())
}

// packet decodes the order's transaction and the signatures collected so far.
func (o *Order) packet() (_ *psbt.Packet, failure error) {
	defer bounded.Contain(&failure)
	raw, err := base64.StdEncoding.DecodeString(o.PSBT)
	if err != nil || !bounded.IsPSBT(raw) {
		return nil, errors.New("the order's transaction cannot be read: it is not a complete PSBT in base64")
	}
	packet, err := psbt.NewFromRawBytes(bytes.NewReader(raw), false)
	if err != nil {
		return nil, fmt.Errorf("the order's transaction cannot be read: %w", err)
	}
	return packet, nil
}

const bitcoinAsset = "btc"

// closingPrices returns the prices at which a snapshot values claims.
func closingPrices(books *ledger.State) map[string]fixed.Int {
	prices := map[string]fixed.Int{}
	for asset, p := range books.Prices.All() {
		if !p.Low.IsZero() {
			prices[asset] = p.Low
		}
	}
	return prices
}

// Settlement describes the payments that one slash order makes to depositors.
type Settlement struct {
	TxID     string
	Price    fixed.Int            // of one bitcoin in the closing snapshot, in USD · 10⁸
	Prices   map[string]fixed.Int // of every asset in that snapshot
	Payments []Payment            // one per account, in ascending order of accounts
}

// Settlement returns the order's own payments, without those of earlier orders. It verifies that
// the transaction commits to them, but not that the transaction is confirmed.
func (o *Order) Settlement() (Settlement, error) {
	packet, err := o.packet()
	switch {
	case err != nil:
		return Settlement{}, err
	case o.Why != Slash:
		return Settlement{}, errors.New("the order pays no depositors: expected a file from coffer guardian slash")
	case len(o.Requests) == 0:
		return Settlement{}, errors.New("the order pays no depositors and only takes bonds, so it needs no settlement")
	case o.Root == ledger.Hash{}:
		return Settlement{}, errors.New("the order was created by release 0.3.0 or earlier, which did not record its payments by account")
	case !o.commitsTo(packet.UnsignedTx):
		return Settlement{}, errors.New("the payments in the order file differ from those of its transaction")
	}
	s := Settlement{TxID: packet.UnsignedTx.TxHash().String(), Price: o.Prices[bitcoinAsset], Prices: o.Prices}
	for _, p := range o.Payments {
		if p.Account != "" {
			s.Payments = append(s.Payments, p)
		}
	}
	return s, nil
}

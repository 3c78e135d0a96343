package insurance

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"slices"

	"github.com/btcsuite/btcd/btcutil/psbt"
	"github.com/coffer-network/coffer/cmd/coffer/internal/session"
	"github.com/coffer-network/coffer/internal/bounded"
	"github.com/coffer-network/coffer/internal/userfile"
	"github.com/coffer-network/coffer/node/guardian"
)

// orderFile recognizes an order by its own fields, because claimants choose some of its text.
var orderFile = userfile.Output("an order", func(old []byte) bool {
	var o struct{ Why, PSBT *string }
	return json.Unmarshal(old, &o) == nil && o.Why != nil && o.PSBT != nil
})

// ReadOrder reads an order file.
func ReadOrder(file string) (*guardian.Order, error) {
	var o guardian.Order
	if err := userfile.ReadJSON(file, userfile.MaxData, &o); err != nil {
		return nil, fmt.Errorf("read the order file: %w", err)
	}
	return &o, nil
}

// WriteOrder creates or replaces an order file.
func WriteOrder(file string, o *guardian.Order) error {
	b, err := json.MarshalIndent(o, "", "  ")
	if err != nil {
		return err
	}
	return userfile.Write(file, append(b, '\n'), orderFile)
}

// saveNewOrder is WriteOrder, but keeps the signatures in the file if they are for the same transaction. Guardians
// verify those signatures when they sign or send the order.
func saveNewOrder(s *session.Session, file string, o *guardian.Order) error {
	earlier := new(guardian.Order)
	_ = orderFile.Load(file, earlier) // Any other file has no signatures, and WriteOrder decides whether to replace it.
	switch old, next := packetOf(earlier), packetOf(o); {
	case old == nil || next == nil || !slices.ContainsFunc(old.Inputs, func(in psbt.PInput) bool { return len(in.TaprootScriptSpendSig) > 0 }):
	case old.UnsignedTx.TxHash() == next.UnsignedTx.TxHash():
		o.PSBT = earlier.PSBT
		s.Note("%s already has this order, and keeps its signatures. To discard them, delete the file and run this command again.", file)
	default:
		s.Warn("This order differs from the signed one in %s, which it replaces. Those signatures are not valid for it.", file)
	}
	return WriteOrder(file, o)
}

// packetOf returns an order's transaction with its signatures, or nil if that cannot be read.
func packetOf(o *guardian.Order) *psbt.Packet {
	raw, err := base64.StdEncoding.DecodeString(o.PSBT)
	if err != nil || !bounded.IsPSBT(raw) {
		return nil
	}
	packet, err := psbt.NewFromRawBytes(bytes.NewReader(raw), false)
	if err != nil {
		return nil
	}
	return packet
}

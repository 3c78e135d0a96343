package batches

import (
	"fmt"
	"slices"

	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/core"
	"github.com/coffer-network/coffer/ledger/internal/storage"
)

// BitcoinTx fixes a Bitcoin transaction to the byte (signatures apart).
type BitcoinTx struct {
	Inputs   []BitcoinIn  `cbor:"1,keyasint"` // anchor first
	Outputs  []BitcoinOut `cbor:"2,keyasint"` // in outflow order, change last
	LockTime uint64       `cbor:"3,keyasint"`
	Rate     uint64       `cbor:"4,keyasint"` // sat/kvB
	Fee      uint64       `cbor:"5,keyasint"` // sats
}

// BitcoinIn is a coin of ours, at a P2WPKH or a P2TR address.
type BitcoinIn struct {
	Outpoint string       `cbor:"1,keyasint"`
	Sats     uint64       `cbor:"2,keyasint"`
	Pub      []byte       `cbor:"3,keyasint"` // compressed child key
	Path     address.Path `cbor:"4,keyasint"`
	Taproot  bool         `cbor:"5,keyasint,omitempty"` // the output shows the key, which signs by BIP-340
}

// BitcoinOut is one output. Outflow is 0 for change.
type BitcoinOut struct {
	Address string `cbor:"1,keyasint"`
	Sats    uint64 `cbor:"2,keyasint"`
	Outflow uint64 `cbor:"3,keyasint"`
	Heir    uint64 `cbor:"4,keyasint"` // of a cancel: the outflow whose next anchor this is
}

// EthereumTx fixes an EIP-1559 transaction.
type EthereumTx struct {
	ChainID  uint64       `cbor:"1,keyasint"`
	From     string       `cbor:"2,keyasint"`
	Pub      []byte       `cbor:"3,keyasint"`
	Path     address.Path `cbor:"4,keyasint"`
	Sequence uint64       `cbor:"5,keyasint"`
	To       string       `cbor:"6,keyasint"`
	Value    fixed.Int    `cbor:"7,keyasint"` // wei
	Data     []byte       `cbor:"8,keyasint"`
	Gas      uint64       `cbor:"9,keyasint"`
	FeeCap   uint64       `cbor:"10,keyasint"` // wei
	Tip      uint64       `cbor:"11,keyasint"` // wei
}

// Payment is what transaction bytes pay, as a chain adapter reads them.
type Payment struct {
	Asset  string
	To     string
	Amount fixed.Int
}

// Some chains, Solana and the Internet Computer among them, are paid on in numbered
// transactions that live for minutes. The number is the sender's next one and the batch's
// anchor: the chain takes one transaction of it at most (Solana by a marker, ICP by time and
// memo). A retry has the same number and new bytes, since the old ones die: a batch keeps its
// newest attempt alone, which outlives all before it (spec: outflows §5). What sets these
// chains apart from each other stands in address.Chain.

// NumberedTx fixes a numbered payment. Adapters make one transaction of it, and leave out what
// theirs does not say.
type NumberedTx struct {
	Payer  Signer    `cbor:"1,keyasint"` // whose number it is: the hot vault under the owner's key
	Number uint64    `cbor:"2,keyasint"`
	Owner  Signer    `cbor:"3,keyasint"` // whose coins move: the payer, or the deposit address that is swept
	Token  string    `cbor:"4,keyasint"` // empty: the chain's native coin
	To     string    `cbor:"5,keyasint"`
	Amount fixed.Int `cbor:"6,keyasint"`
	Fee    fixed.Int `cbor:"7,keyasint"` // beside the amount, where the chain takes it of the same asset

	Decimals uint8  `cbor:"8,keyasint"`
	Units    uint64 `cbor:"9,keyasint"`  // of computing, at most
	Price    uint64 `cbor:"10,keyasint"` // of a unit, as agreed
	Tip      uint64 `cbor:"11,keyasint"` // likewise; on Solana the lamports that keep the marker

	Block   string `cbor:"12,keyasint"` // recent one that it names
	Height  uint64 `cbor:"13,keyasint"` // of that block
	Created uint64 `cbor:"14,keyasint"` // ms; no retry changes it
	Expiry  uint64 `cbor:"15,keyasint"` // ms; beyond it the transaction is dead

	Move bool `cbor:"210,keyasint,omitempty"` // the payee is another vault, so the amount stays in custody
}

// Signer is a key of ours that signs.
type Signer struct {
	Address string       `cbor:"1,keyasint"`
	Pub     []byte       `cbor:"2,keyasint"` // 32 bytes
	Path    address.Path `cbor:"3,keyasint"`
}

// swept reports whether a payment moves a deposit, and not what the vault has.
func (tx NumberedTx) swept() bool { return tx.Owner.Path != tx.Payer.Path }

// NumberedAnchor names what at most one transaction of a sender consumes.
func NumberedAnchor(sender string, number uint64) string { return EthereumAnchor(sender, number) }

// Taken is what a transaction takes out of custody of an asset at most.
func (tx NumberedTx) Taken(a core.AssetParam) (most fixed.Int) {
	if c := address.ChainOf(a.Chain); c.Float && a.Token == "" {
		most = fixed.New(c.Most)
	}
	if tx.Token == a.Token && !tx.swept() {
		most = storage.Must(fixed.Add(most, tx.Fee))
		if !tx.Move {
			most = storage.Must(fixed.Add(most, tx.Amount))
		}
	}
	return most
}

// Payments are the outputs that pay outflows, in order.
func (tx BitcoinTx) Payments() []BitcoinOut {
	return slices.DeleteFunc(slices.Clone(tx.Outputs), func(o BitcoinOut) bool { return o.Outflow == 0 })
}

// VSize is the size of the transaction with every signature at its largest, vB.
func (tx BitcoinTx) VSize() uint64 {
	lens := make([]int, len(tx.Outputs))
	for i, o := range tx.Outputs {
		lens[i] = ScriptLen(o.Address)
	}
	return BitcoinVSize(len(tx.Inputs), Taproots(tx.Inputs), lens...)
}

// ScriptLen is the length of the output script of an address that was valid
// when it was planned.
func ScriptLen(to string) int {
	for _, net := range []string{address.Mainnet, address.Testnet, address.Regtest} {
		if script, err := address.ScriptOf(net, to); err == nil {
			return len(script)
		}
	}
	return 34
}

// Weights of an input with its signature at its largest, of a P2WPKH and of a P2TR coin.
const (
	KeyHashWeight = 272
	TaprootWeight = 230
)

// Lengths of the output scripts of our own addresses.
const (
	KeyHashScript = 22
	TaprootScript = 34
)

// BitcoinVSize is the size of a transaction in vB, taproot being how many of its inputs are of
// P2TR coins and all others of P2WPKH ones (spec: outflows §7).
func BitcoinVSize(inputs, taproot int, scriptLens ...int) uint64 {
	w := 42 + KeyHashWeight*(inputs-taproot) + TaprootWeight*taproot
	for _, l := range scriptLens {
		w += 4 * (9 + l)
	}
	return uint64(w+3) / 4
}

func IsTaproot(addr string) bool { return ScriptLen(addr) == TaprootScript }

// Taproots counts the inputs of P2TR coins.
func Taproots(ins []BitcoinIn) (n int) {
	for _, in := range ins {
		if in.Taproot {
			n++
		}
	}
	return n
}

// EthereumAnchor names the resource that one transaction of a sender consumes.
func EthereumAnchor(sender string, sequence uint64) string {
	return fmt.Sprintf("%s:%d", sender, sequence)
}

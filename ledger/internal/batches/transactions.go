package batches

import (
	"fmt"
	"slices"

	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/core"
	"github.com/coffer-network/coffer/ledger/internal/storage"
)

// BitcoinTx determines every byte of a Bitcoin transaction except its signatures.
type BitcoinTx struct {
	Inputs   []BitcoinIn  `cbor:"1,keyasint"` // anchor first
	Outputs  []BitcoinOut `cbor:"2,keyasint"` // in outflow order, change last
	LockTime uint64       `cbor:"3,keyasint"`
	Rate     uint64       `cbor:"4,keyasint"` // sat/kvB
	Fee      uint64       `cbor:"5,keyasint"` // sats
}

// BitcoinIn is an input that spends one of the cluster's P2WPKH or P2TR coins.
type BitcoinIn struct {
	Outpoint string       `cbor:"1,keyasint"`
	Sats     uint64       `cbor:"2,keyasint"`
	Pub      []byte       `cbor:"3,keyasint"` // compressed child key
	Path     address.Path `cbor:"4,keyasint"`
	Taproot  bool         `cbor:"5,keyasint,omitempty"` // a P2TR coin, which needs a BIP-340 signature
}

// BitcoinOut is one output. Outflow is 0 for change.
type BitcoinOut struct {
	Address string `cbor:"1,keyasint"`
	Sats    uint64 `cbor:"2,keyasint"`
	Outflow uint64 `cbor:"3,keyasint"`
	Heir    uint64 `cbor:"4,keyasint"` // in a cancel: the outflow whose next anchor this is
}

// EthereumTx determines an unsigned EIP-1559 transaction.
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

	// What is reserved for a rollup's data fee. Neither field adds anything to the transaction's bytes.
	Extra   uint64 `cbor:"12,keyasint,omitempty"` // on the OP Stack: wei beside the gas
	DataGas uint64 `cbor:"13,keyasint,omitempty"` // on Arbitrum: a part of Gas
}

// Reserved returns the wei that the plan reserves for the transaction's fees.
func (tx EthereumTx) Reserved() fixed.Int {
	return storage.Must(fixed.Add(storage.Must(fixed.Mul(fixed.New(tx.Gas), fixed.New(tx.FeeCap))), fixed.New(tx.Extra)))
}

// Anchor names the nonce that the transaction consumes on an EVM network.
func (tx EthereumTx) Anchor(chain string) string {
	return address.OnNetwork(chain, EthereumAnchor(tx.From, tx.Sequence))
}

// Payment is a transfer that a chain adapter has decoded from a transaction's bytes.
type Payment struct {
	Asset  string
	To     string
	Amount fixed.Int
}

// Solana and the Internet Computer use numbered transactions, which expire within minutes. The sender's next
// number is the batch's anchor, and the chain accepts at most one transaction for it: Solana by a marker, and
// ICP by time and memo. A retry has the same number and new bytes. A batch keeps only its newest attempt,
// which expires last (spec: outflows §5). address.Chain describes how these chains differ.

// NumberedTx determines a numbered payment. Each chain adapter builds one transaction from the fields that it needs.
type NumberedTx struct {
	Payer  Signer    `cbor:"1,keyasint"` // owns the number: the hot vault under the owner's key
	Number uint64    `cbor:"2,keyasint"`
	Owner  Signer    `cbor:"3,keyasint"` // owns the coins: the payer, or the deposit address that is swept
	Token  string    `cbor:"4,keyasint"` // empty for the chain's native coin
	To     string    `cbor:"5,keyasint"`
	Amount fixed.Int `cbor:"6,keyasint"`
	Fee    fixed.Int `cbor:"7,keyasint"` // in addition to Amount, if the chain charges it in the same asset

	Decimals uint8  `cbor:"8,keyasint"`
	Units    uint64 `cbor:"9,keyasint"`  // limit of compute units
	Price    uint64 `cbor:"10,keyasint"` // agreed price per unit
	Tip      uint64 `cbor:"11,keyasint"` // agreed tip; on Solana, the marker's rent in lamports

	Block   string `cbor:"12,keyasint"` // the recent block that it refers to
	Height  uint64 `cbor:"13,keyasint"` // of that block
	Created uint64 `cbor:"14,keyasint"` // ms; no retry changes it
	Expiry  uint64 `cbor:"15,keyasint"` // ms; after it, the transaction cannot confirm

	// PayeeAccount means that the payee's token account on Solana must exist, because the fee has no rent for it.
	PayeeAccount bool `cbor:"16,keyasint,omitempty"`

	Move bool `cbor:"210,keyasint,omitempty"` // the payee is another vault, so the amount stays in custody
}

// Signer is one of the cluster's signing keys.
type Signer struct {
	Address string       `cbor:"1,keyasint"`
	Pub     []byte       `cbor:"2,keyasint"` // 32 bytes
	Path    address.Path `cbor:"3,keyasint"`
}

// swept reports whether a payment moves a deposit instead of the vault's funds.
func (tx NumberedTx) swept() bool { return tx.Owner.Path != tx.Payer.Path }

// NumberedAnchor returns the name of a sender's payment number, which at most one transaction consumes.
func NumberedAnchor(sender string, number uint64) string { return EthereumAnchor(sender, number) }

// Taken returns the most of an asset that the transaction takes out of custody.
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
	if script := ScriptOf(to); script != nil {
		return len(script)
	}
	return 34
}

// The weights of a P2WPKH and a P2TR input with the largest possible signature.
const (
	KeyHashWeight = 272
	TaprootWeight = 230
)

// Lengths of the output scripts of the cluster's own addresses.
const (
	KeyHashScript = 22
	TaprootScript = 34
)

// BitcoinVSize returns the size of a transaction in vB. taproot of its inputs are P2TR, and the
// others P2WPKH (spec: outflows §7).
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

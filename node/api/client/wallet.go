package client

import (
	"crypto/ed25519"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"strings"

	"github.com/btcsuite/btcd/btcutil/base58"
	"github.com/coffer-network/coffer/internal/userfile"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/address/typed"
	"github.com/coffer-network/coffer/node/secret"
	"github.com/decred/dcrd/dcrec/secp256k1/v4"
)

// Wallet holds one Bitcoin and one Ethereum key and the pin of the cluster they
// are for. For test networks only: the keys lie unencrypted in a file.
type Wallet struct {
	bitcoin  *secp256k1.PrivateKey
	ethereum *secp256k1.PrivateKey
	pin      *Pin
	outside  Signer // of a keyless wallet, or nil
}

// KeylessWallet returns a wallet for any network whose key is held elsewhere. Its method Signer returns outside for
// every name, or ErrNoSigner if that is nil. It cannot be saved, and the methods for particular keys, such as
// SignerBTC, must not be called.
func KeylessWallet(pin *Pin, outside Signer) *Wallet { return &Wallet{pin: pin, outside: outside} }

// HasKeys is false for a keyless wallet.
func (w *Wallet) HasKeys() bool { return w.bitcoin != nil }

// ErrNoSigner is the error of a keyless wallet that has only a pin.
var ErrNoSigner = errors.New("no wallet is selected: pass --signer with your wallet's address, or use a wallet file from coffer wallet new")

// walletFile is a Wallet at rest. Version is of this format.
type walletFile struct {
	Version  int    `json:"version"`
	Warning  string `json:"warning"`
	Bitcoin  string `json:"bitcoinKey"`
	Ethereum string `json:"ethereumKey"`
	Pin      *Pin   `json:"pin"`
}

const walletWarning = "test network keys, unencrypted: never send coins of value here"

// NewWallet makes keys for the cluster of a pin. It refuses Bitcoin's and
// Ethereum's main networks.
func NewWallet(pin *Pin) (*Wallet, error) {
	if err := forTests(pin); err != nil {
		return nil, err
	}
	b, err := secp256k1.GeneratePrivateKey()
	if err != nil {
		return nil, fmt.Errorf("generate a Bitcoin key: %w", err)
	}
	e, err := secp256k1.GeneratePrivateKey()
	if err != nil {
		return nil, fmt.Errorf("generate an Ethereum key: %w", err)
	}
	return &Wallet{bitcoin: b, ethereum: e, pin: pin}, nil
}

func forTests(pin *Pin) error {
	if pin == nil {
		return errors.New("a wallet requires a pinned cluster")
	}
	if network, err := bitcoinNetwork(pin.bitcoinChain()); err != nil || network == address.Mainnet {
		return errors.New("wallet files are for test networks only, and this cluster does not use a Bitcoin test network")
	}
	id, err := address.SplitCAIP10(pin.Chains[address.ChainETH] + ":0")
	if err != nil || id.Namespace != address.NamespaceEthereum || id.Reference == "1" {
		return errors.New("wallet files are for test networks only, and this cluster does not use an Ethereum test network")
	}
	return nil
}

// Pin is what the wallet remembers of its cluster.
func (w *Wallet) Pin() *Pin { return w.pin }

// BitcoinKey and EthereumKey are for sending coins on a test network's chains.

func (w *Wallet) BitcoinKey() *secp256k1.PrivateKey  { return w.bitcoin }
func (w *Wallet) EthereumKey() *secp256k1.PrivateKey { return w.ethereum }

// String shows no key.
func (w *Wallet) String() string {
	if !w.HasKeys() {
		return "keyless wallet"
	}
	return "wallet of " + w.SignerBTC().ID().String()
}

// GoString shows no key either.
func (w *Wallet) GoString() string { return w.String() }

// Save writes a new file that only its owner may read. It never overwrites one:
// keys that are gone are coins that are gone.
func (w *Wallet) Save(file string) error {
	if !w.HasKeys() {
		return errors.New("a keyless wallet cannot be saved: save its pin instead")
	}
	exists := fmt.Errorf("wallet %s already exists and will not be overwritten, because it holds keys: choose another path with --file", file)
	return saveJSON(file, w.atRest(), "wallet", "wallet", exists)
}

func (w *Wallet) atRest() walletFile {
	return walletFile{
		Version: 1, Warning: walletWarning, Pin: w.pin,
		Bitcoin: hex.EncodeToString(w.bitcoin.Serialize()), Ethereum: hex.EncodeToString(w.ethereum.Serialize()),
	}
}

// UpdateWallet stores a pin's rotated keys in an existing wallet file, unless that has newer ones.
func UpdateWallet(file string, pin *Pin) error {
	w, err := LoadWallet(file)
	if err != nil {
		return err
	}
	if err := w.pin.adopt(pin); err != nil {
		return fmt.Errorf("wallet %s: %w", file, err)
	}
	return replaceJSON(file, w.atRest())
}

// LoadWallet reads what Save wrote.
func LoadWallet(file string) (*Wallet, error) {
	b, err := secret.Read(file)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("no wallet at %s: create one with coffer wallet new", file)
	}
	if err != nil {
		return nil, fmt.Errorf("read wallet: %w", err)
	}
	if b, err = typed.File(b); err != nil {
		return nil, fmt.Errorf("wallet %s: %w", file, err)
	}
	var f walletFile
	if err := json.Unmarshal(b, &f); err != nil || f.Version != 1 {
		return nil, fmt.Errorf("wallet %s: not a version 1 wallet file%s", file, whereJSON(b, err))
	}
	if err := forTests(f.Pin); err != nil {
		return nil, fmt.Errorf("wallet %s: %w", file, err)
	}
	w := &Wallet{pin: f.Pin}
	if w.bitcoin, err = parseKey(f.Bitcoin); err != nil {
		return nil, fmt.Errorf("wallet %s: Bitcoin key: %w", file, err)
	}
	if w.ethereum, err = parseKey(f.Ethereum); err != nil {
		return nil, fmt.Errorf("wallet %s: Ethereum key: %w", file, err)
	}
	return w, nil
}

// whereJSON says where a file is no JSON, or which key has a value of another kind. The
// library's own words would quote what it read, and that may be a key.
func whereJSON(b []byte, err error) string {
	if err == nil {
		return ""
	}
	return " (" + userfile.DescribeJSONError(b, err) + ")"
}

var errKey = errors.New("not a private key")

func parseKey(s string) (*secp256k1.PrivateKey, error) {
	b, err := typed.Hex(s, 32)
	if err != nil { // it quotes what it read
		return nil, errKey
	}
	var k secp256k1.ModNScalar
	if k.SetByteSlice(b) || k.IsZero() {
		return nil, errKey
	}
	return secp256k1.NewPrivateKey(&k), nil
}

// The wallet's signers, by how they sign: SignerBTC and SignerP2TR with BIP-322,
// SignerETH with EIP-191, SignerTyped, the same key, with EIP-712, which the
// cluster's parameters must allow.

func (w *Wallet) SignerBTC() Signer {
	return w.bitcoinSigner(address.P2WPKH)
}

func (w *Wallet) SignerP2TR() Signer {
	return w.bitcoinSigner(address.P2TR)
}

func (w *Wallet) bitcoinSigner(form func(network string, pub []byte) (string, error)) Signer {
	chain := w.pin.bitcoinChain()
	network, err := bitcoinNetwork(chain)
	if err != nil {
		panic(err) // forTests saw it
	}
	a, err := form(network, w.bitcoin.PubKey().SerializeCompressed())
	if err != nil {
		panic(err) // the key is a key
	}
	return bitcoinSigner{w.bitcoin, network, mustID(chain, a)}
}

func (w *Wallet) SignerETH() Signer {
	a, err := address.EthereumOf(w.ethereum.PubKey().SerializeCompressed())
	if err != nil {
		panic(err) // the key is a key
	}
	return ethereumSigner{w.ethereum, mustID(w.pin.Chains[address.ChainETH], address.EthereumAddress(a))}
}

func (w *Wallet) SignerTyped() Signer {
	return typedSigner{w.SignerETH().(ethereumSigner)}
}

// SignerSOL and SignerICP sign as a Solana wallet and as an identity of the Internet Computer. Their key follows from the
// Ethereum key, so that files of 0.1.0 have it too. nil: the cluster had no such chain when the wallet was made.

func (w *Wallet) SignerSOL() Signer {
	chain, key := w.pin.Chains[address.ChainSOL], w.ed25519()
	if chain == "" {
		return nil
	}
	return solanaSigner{key, mustID(chain, address.SolanaAddress(key.Public().(ed25519.PublicKey)))}
}

func (w *Wallet) SignerICP() Signer {
	chain, key := w.pin.Chains[address.ChainICP], w.ed25519()
	if chain == "" {
		return nil
	}
	p, err := address.ICPPrincipalOf(key.Public().(ed25519.PublicKey))
	if err != nil {
		panic(err) // the key is a key
	}
	return icpSigner{key, mustID(chain, address.Principal(p))}
}

func (w *Wallet) ed25519() ed25519.PrivateKey {
	seed := sha256.Sum256(append([]byte("coffer test wallet/ed25519/"), w.ethereum.Serialize()...))
	return ed25519.NewKeyFromSeed(seed[:])
}

// SignerNames are those whose ids differ, by which Signer finds them. A cluster may be without the chains of some.
func SignerNames() []string { return []string{"btc", "p2tr", "eth", "sol", "icp"} }

// Signer finds a signer by name: btc, p2tr, eth, eip712, sol or icp.
func (w *Wallet) Signer(name string) (Signer, error) {
	if w.outside != nil {
		return w.outside, nil
	}
	if !w.HasKeys() {
		return nil, ErrNoSigner
	}
	switch strings.ToLower(typed.Clean(name)) {
	case "btc", "":
		return w.SignerBTC(), nil
	case "p2tr":
		return w.SignerP2TR(), nil
	case "eth":
		return w.SignerETH(), nil
	case "eip712":
		return w.SignerTyped(), nil
	case "sol":
		if s := w.SignerSOL(); s != nil {
			return s, nil
		}
	case "icp":
		if s := w.SignerICP(); s != nil {
			return s, nil
		}
	}
	return nil, fmt.Errorf("unknown signer %q: expected btc, p2tr, eth or eip712, or sol or icp if the cluster supports those chains", name)
}

type bitcoinSigner struct {
	key     *secp256k1.PrivateKey
	network string
	id      address.CAIP10
}

func (s bitcoinSigner) ID() address.CAIP10 { return s.id }
func (s bitcoinSigner) Scheme() string     { return address.SchemeBIP322 }
func (s bitcoinSigner) Sign(text string) (string, error) {
	return address.SignBIP322Simple(s.key, s.network, s.id.Address, []byte(text))
}
func (s bitcoinSigner) String() string   { return s.id.String() }
func (s bitcoinSigner) GoString() string { return s.id.String() }

type ethereumSigner struct {
	key *secp256k1.PrivateKey
	id  address.CAIP10
}

func (s ethereumSigner) ID() address.CAIP10 { return s.id }
func (s ethereumSigner) Scheme() string     { return address.SchemeEIP191 }
func (s ethereumSigner) Sign(text string) (string, error) {
	return address.SignEIP191(s.key, []byte(text)), nil
}
func (s ethereumSigner) String() string   { return s.id.String() }
func (s ethereumSigner) GoString() string { return s.id.String() }

type typedSigner struct{ ethereumSigner }

func (s typedSigner) Scheme() string { return address.SchemeEIP712 }
func (s typedSigner) Sign(message string) (string, error) {
	return address.SignEIP712(s.key, []byte(message)), nil
}

type solanaSigner struct {
	key ed25519.PrivateKey
	id  address.CAIP10
}

func (s solanaSigner) ID() address.CAIP10 { return s.id }
func (s solanaSigner) Scheme() string     { return address.SchemeSolana }
func (s solanaSigner) Sign(text string) (string, error) {
	return base58.Encode(ed25519.Sign(s.key, []byte(text))), nil
}
func (s solanaSigner) String() string   { return s.id.String() }
func (s solanaSigner) GoString() string { return s.id.String() }

type icpSigner struct {
	key ed25519.PrivateKey
	id  address.CAIP10
}

func (s icpSigner) ID() address.CAIP10 { return s.id }
func (s icpSigner) Scheme() string     { return address.SchemeICEd25519 }
func (s icpSigner) Sign(text string) (string, error) {
	return hex.EncodeToString(ed25519.Sign(s.key, []byte(text))), nil
}

// PublicKeyDER is what a principal is the hash of.
func (s icpSigner) PublicKeyDER() []byte { return address.ICPKey(s.key.Public().(ed25519.PublicKey)) }
func (s icpSigner) String() string       { return s.id.String() }
func (s icpSigner) GoString() string     { return s.id.String() }

func mustID(chain, addr string) address.CAIP10 {
	id, err := address.SplitCAIP10(chain + ":" + addr)
	if err != nil {
		panic(err) // chain was checked when the wallet was made or loaded
	}
	return id
}

func bitcoinNetwork(caip2 string) (string, error) {
	ref, ok := strings.CutPrefix(caip2, address.NamespaceBitcoin+":")
	if !ok {
		return "", fmt.Errorf("%q is not a Bitcoin network", caip2)
	}
	return address.BitcoinNetwork(ref)
}

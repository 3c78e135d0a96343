package custody

import (
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"iter"
	"strings"

	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/internal/batches"
	"github.com/coffer-network/coffer/ledger/internal/committee"
	"github.com/coffer-network/coffer/ledger/internal/core"
	"github.com/coffer-network/coffer/ledger/internal/storage"
)

// Watches is the table of watched addresses, numbered in the order of registration. None is ever
// changed or removed, so one running hash represents them all in the state root. Each account has
// two on every chain, so the rows are packed (storage/rows.go) and addresses are stored in binary.
type Watches struct {
	Rows   storage.Rows // by watchKey: packed watch
	log    storage.Rows // by number, 4 bytes: watchKey
	N      uint64
	head   core.Hash // of all rows, in order of their numbers
	shared bool      // a copy may share the pages, as in storage.Table
}

// Share prepares the table to be copied, like storage.Table.Share.
func (t *Watches) Share() { t.shared = true }

// Put registers an address that is not registered yet.
func (t *Watches) Put(w Watch) { t.add(watchKey(w.Chain+"/"+w.Address), string(packWatch(w))) }

func (t *Watches) add(key, packed string) {
	switch {
	case t.Rows.Count == 0:
		t.Rows, t.log = storage.NewRows(), storage.NewRows()
	case t.shared:
		t.Rows, t.log = t.Rows.Copy(), t.log.Copy()
	}
	t.shared = false
	t.Rows.Set(key, []byte(packed))
	t.log.Set(string(binary.BigEndian.AppendUint32(nil, uint32(t.N))), []byte(key))
	t.N++
	h := sha256.New()
	h.Write(t.head[:])
	h.Write([]byte{byte(len(key))})
	h.Write([]byte(key))
	h.Write([]byte(packed))
	h.Sum(t.head[:0])
}

func (t *Watches) Get(key string) (Watch, bool) {
	if t.Rows.Count == 0 {
		return Watch{}, false
	}
	packed, ok := t.Rows.Get(watchKey(key))
	if !ok {
		return Watch{}, false
	}
	return storage.Must(UnpackWatch(key, packed)), true
}

// At returns the watch, or the zero Watch if it does not exist.
func (t *Watches) At(key string) Watch { w, _ := t.Get(key); return w }

func (t *Watches) Has(key string) bool {
	if t.Rows.Count == 0 {
		return false
	}
	_, ok := t.Rows.Get(watchKey(key))
	return ok
}

// Len returns the number of registered addresses, which is also the next number.
func (t *Watches) Len() int { return int(t.N) }

// Number returns the "chain/address" with a number.
func (t *Watches) Number(n uint64) (string, bool) {
	if n >= t.N || t.log.Count == 0 {
		return "", false
	}
	key, ok := t.log.Get(string(binary.BigEndian.AppendUint32(nil, uint32(n))))
	return WatchName(key), ok
}

// NumberOn returns the address with a number, if it is on a chain. It does not format the addresses of other
// chains, which would take most of the time of a follower that walks all numbers.
func (t *Watches) NumberOn(chain string, n uint64) (string, bool) {
	key, ok := t.log.Get(string(binary.BigEndian.AppendUint32(nil, uint32(n))))
	switch {
	case !ok || n >= t.N:
		return "", false
	case key[0] == watchText:
	case key[0] == watchEthereum && chain != core.Ethereum, key[0] != watchEthereum && chain != core.Bitcoin:
		return "", false
	}
	on, addr, _ := strings.Cut(WatchName(key), "/")
	return addr, on == chain
}

// All iterates in the order of registration.
func (t *Watches) All() iter.Seq2[string, Watch] {
	return func(yield func(string, Watch) bool) {
		for r := range t.PackedRows() {
			name := WatchName(string(r.Key))
			if !yield(name, storage.Must(UnpackWatch(name, string(r.Packed)))) {
				return
			}
		}
	}
}

func (t *Watches) PackedRows() iter.Seq[storage.PackedRow] {
	return func(yield func(storage.PackedRow) bool) {
		if t.log.Count == 0 {
			return
		}
		for _, key := range t.log.From("") {
			packed, _ := t.Rows.Get(key)
			if !yield(storage.PackedRow{Key: []byte(key), Packed: []byte(packed)}) {
				return
			}
		}
	}
}

// Bare returns t without its rows. That form represents them in the state root, and precedes them in a snapshot.
func (t *Watches) Bare() Watches { return Watches{N: t.N, head: t.head} }

// Load adds rows in the order of their numbers, and rejects any that is not canonical.
func (t *Watches) Load(list []storage.PackedRow) error {
	for _, r := range list {
		key, packed := string(r.Key), string(r.Packed)
		if len(key) < 2 || len(key) > storage.MaxKeyBytes || len(packed) > maxWatch {
			return fmt.Errorf("address %x: %w", key, errWatch)
		}
		name := WatchName(key)
		w, err := UnpackWatch(name, packed)
		// A binary key is the only one of its name, and parsing that name again would be a large part of a node's start.
		if asText := name == key[1:]; err != nil || asText && watchKey(name) != key || string(packWatch(w)) != packed {
			return fmt.Errorf("address %q: %w", name, errWatch)
		}
		if t.add(key, packed); uint64(t.Rows.Count) != t.N {
			return fmt.Errorf("address %q: %w", name, errWatch)
		}
	}
	return nil
}

// Check verifies that the table has all of its rows.
func (t *Watches) Check() error {
	if uint64(t.Rows.Count) != t.N || uint64(t.log.Count) != t.N {
		return fmt.Errorf("%d addresses, %d numbers, %d were registered", t.Rows.Count, t.log.Count, t.N)
	}
	return nil
}

var errWatch = errors.New("ledger: a packed address is invalid or duplicated")

// maxWatch bounds the bytes of a packed watch, including its path and key.
const maxWatch = 1024

// The first byte of a key of Watches. It is followed by the 20 or 32 bytes of a common address, or by the name as text.
const (
	watchText     = '\x00'
	watchEthereum = '\x01'
	watchBitcoin  = '\x02' // P2WPKH of mainnet, then of the other two
	watchTaproot  = '\x05' // P2TR, likewise
)

const opTaproot = 0x51 // begins the script of a P2TR output

var watchNetworks = []string{address.Mainnet, address.Testnet, address.Regtest}

// watchKey is the key of a "chain/address".
func watchKey(name string) string {
	if hexes, ok := strings.CutPrefix(name, core.Ethereum+"/0x"); ok && len(hexes) == 40 {
		if b, err := hex.DecodeString(hexes); err == nil {
			if key := string(append([]byte{watchEthereum}, b...)); WatchName(key) == name {
				return key
			}
		}
	}
	if addr, ok := strings.CutPrefix(name, core.Bitcoin+"/"); ok {
		for i, network := range watchNetworks {
			script, err := address.ScriptOf(network, addr)
			switch {
			case err != nil:
			case len(script) == batches.KeyHashScript:
				return string(append([]byte{watchBitcoin + byte(i)}, script[2:]...))
			case len(script) == batches.TaprootScript && script[0] == opTaproot:
				return string(append([]byte{watchTaproot + byte(i)}, script[2:]...))
			}
		}
	}
	return string(watchText) + name
}

// WatchName is the "chain/address" of a key.
func WatchName(key string) string {
	switch i := int(key[0]) - watchBitcoin; {
	case len(key) == 1+32 && key[0] >= watchTaproot && int(key[0]-watchTaproot) < len(watchNetworks):
		return core.Bitcoin + "/" + storage.Must(address.AddressOf(watchNetworks[key[0]-watchTaproot], append([]byte{opTaproot, 32}, key[1:]...)))
	case key[0] == watchText || len(key) != 21:
		return key[1:]
	case key[0] == watchEthereum:
		return core.Ethereum + "/" + address.EthereumAddress([20]byte([]byte(key[1:])))
	case i >= 0 && i < len(watchNetworks):
		return core.Bitcoin + "/" + storage.Must(address.AddressOf(watchNetworks[i], append([]byte{0, 20}, key[1:]...)))
	}
	return key[1:]
}

// A packed watch is either usualWatch followed by the fields that its account and purpose do not
// imply, or OtherWatch followed by its CBOR.
const (
	usualWatch = 1
	OtherWatch = 2
	pubBytes   = 33
)

// AccountPath returns the derivation path of an account's address on a chain.
func AccountPath(id [16]byte, chain string, purpose core.Purpose) address.Path {
	family := address.FamilyOf(chain)
	p := address.Path{Chain: family.Name, Role: family.Deposit, Subaccount: address.DepositSubaccount(id)}
	if purpose == core.PurposeRepay {
		p.Subaccount = address.RepaySubaccount(id)
	}
	return p
}

func packWatch(w Watch) []byte {
	id, err := core.HexBytes16(w.Account)
	path := AccountPath(id, w.Chain, w.Purpose)
	path.Counter = w.Path.Counter
	if err != nil || core.Hex16(id) != w.Account || w.Path != path || w.Key != committee.KeyECDSA1 || len(w.Pub) != pubBytes {
		return append([]byte{OtherWatch}, storage.Marshal(w)...)
	}
	b := append(make([]byte, 0, 1+16+1+1+5+pubBytes), usualWatch)
	b = append(b, id[:]...)
	b = append(b, byte(w.Purpose))
	b = append(b, w.Pub...)
	b = binary.AppendUvarint(b, path.Counter)
	return binary.AppendUvarint(b, w.From)
}

// UnpackWatch reads what packWatch wrote. It also accepts some forms that are not canonical, which
// Load detects by packing the result again.
func UnpackWatch(name, packed string) (w Watch, err error) {
	chain, addr, ok := strings.Cut(name, "/")
	if !ok || packed == "" {
		return w, errWatch
	}
	if packed[0] == OtherWatch {
		if err := storage.DecMode.Unmarshal([]byte(packed[1:]), &w); err != nil || w.Chain != chain || w.Address != addr {
			return Watch{}, errWatch
		}
		return w, nil
	}
	const head = 1 + 16 + 1 + pubBytes
	if packed[0] != usualWatch || len(packed) < head {
		return w, errWatch
	}
	id, purpose := [16]byte([]byte(packed[1:17])), core.Purpose(packed[17])
	w = Watch{Chain: chain, Address: addr, Path: AccountPath(id, chain, purpose), Key: committee.KeyECDSA1, Pub: []byte(packed[18:head]), Account: core.Hex16(id), Purpose: purpose}
	rest := packed[head:]
	for _, to := range []*uint64{&w.Path.Counter, &w.From} {
		n, size := storage.Uvarint(rest)
		if size == 0 {
			return Watch{}, errWatch
		}
		*to, rest = n, rest[size:]
	}
	if rest != "" {
		return Watch{}, errWatch
	}
	return w, nil
}

// watchesCBOR is the encoding of Watches. A bare table has no Rows.
type watchesCBOR struct {
	_    struct{} `cbor:",toarray"`
	N    uint64
	Head core.Hash
	Rows []storage.PackedRow
}

// MarshalCBOR writes number, hash and rows.
func (t Watches) MarshalCBOR() ([]byte, error) {
	c := watchesCBOR{N: t.N, Head: t.head}
	for r := range t.PackedRows() {
		c.Rows = append(c.Rows, r)
	}
	return storage.EncMode.Marshal(c)
}

// UnmarshalCBOR reads what MarshalCBOR wrote.
func (t *Watches) UnmarshalCBOR(b []byte) error {
	var c watchesCBOR
	if err := storage.DecMode.Unmarshal(b, &c); err != nil {
		return err
	}
	*t = Watches{N: c.N, head: c.Head}
	if len(c.Rows) == 0 {
		return nil
	}
	return t.Fill(func(w *Watches) error { return w.Load(c.Rows) })
}

// Fill loads the rows of a bare table, and verifies them against its hash.
func (t *Watches) Fill(load func(*Watches) error) error {
	var w Watches
	if err := load(&w); err != nil {
		return err
	}
	if w.N != t.N || w.head != t.head {
		return fmt.Errorf("the hash of %d addresses does not match the recorded hash of %d addresses", w.N, t.N)
	}
	*t = w
	return nil
}

// Watch is an address that chain followers watch for the cluster.
type Watch struct {
	Chain   string         `cbor:"1,keyasint"`
	Address string         `cbor:"2,keyasint"` // canonical text of the chain
	Path    address.Path   `cbor:"3,keyasint"`
	Key     string         `cbor:"4,keyasint"`
	Pub     []byte         `cbor:"5,keyasint"` // compressed child public key
	Account core.AccountID `cbor:"6,keyasint"` // empty for vaults
	Purpose core.Purpose   `cbor:"7,keyasint"`
	From    uint64         `cbor:"8,keyasint"` // chain height from which it is effective

	Escrow core.AccountID `cbor:"9,keyasint,omitempty"` // for PurposeEscrow, which has no Account, Path, Key or Pub
}

// PaidAt returns the form of the address that can receive every asset of its chain. The watched
// form may be valid only for the native coin.
func (w Watch) PaidAt() string {
	return address.ChainOf(w.Chain).PaidAt(w.Address, w.Pub, w.Path.Subaccount)
}

// WatchedAt returns the watch of an address that is given in any of its forms.
func (s *State) WatchedAt(chain, text string) (Watch, bool) {
	return s.Watched.Get(chain + "/" + address.ChainOf(chain).Watched(text))
}

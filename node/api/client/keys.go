package client

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/fxamacker/cbor/v2"

	"github.com/coffer-network/coffer/internal/bounded"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/address/typed"
)

// maxKeyNotices bounds the signatures that a node can make a client verify. It is well above the
// number of key generations that a cluster can have.
const maxKeyNotices = 64

// KeyNotices are the announcements of a cluster's master keys.
type KeyNotices struct {
	Meta
	Notices []KeyNotice `json:"notices" doc:"One notice for each key generation, oldest first. Empty until the cluster has generated its keys."`
}

// KeyNotice announces the master public keys of one key generation.
type KeyNotice struct {
	Generation  uint64         `json:"generation" doc:"The key generation. The first keys are generation 1, and each key rotation adds one."`
	ECDSA       string         `json:"ecdsa" doc:"The compressed secp256k1 master public key, in hex."`
	Ed25519     string         `json:"ed25519" doc:"The Ed25519 master public key, in hex."`
	Fingerprint string         `json:"fingerprint" doc:"The SHA-256 hash of the signed notice, in hex. A client computes it itself."`
	Signatures  []KeySignature `json:"signatures" doc:"The members' signatures. Empty for generation 1, which clients pin at first use."`
}

// KeySignature is a member's signature of a key notice.
type KeySignature struct {
	Member    string `json:"member" doc:"The member's ID, which is its Ed25519 identity key in hex."`
	Signature string `json:"signature" doc:"The Ed25519 signature, in hex."`
}

// RotatedKeys are the keys that a pin has accepted after a key rotation.
type RotatedKeys struct {
	Generation uint64      `json:"generation"`
	Keys       []PinnedKey `json:"keys"`
}

// ErrKeysUnconfirmed means that a node reports newer keys than the pinned ones, and that too few
// genesis members have signed them. It names no fingerprint, because the user must not take that
// from the node.
var ErrKeysUnconfirmed = errors.New("the node reports new keys that too few of the cluster's founding members have signed, " +
	"so no deposit address can be verified: if the keys have just been rotated, try again in a minute; otherwise run " +
	"coffer wallet repin FINGERPRINT with the fingerprint that the operators and guardians publish (withdrawals still work)")

// Generation returns the generation of the keys from which the pin derives addresses.
func (p *Pin) Generation() uint64 {
	if p.Rotated == nil {
		return 1
	}
	return p.Rotated.Generation
}

// NewestKeys returns the keys from which the pin derives addresses.
func (p *Pin) NewestKeys() []PinnedKey {
	if p.Rotated == nil {
		return p.Keys
	}
	return p.Rotated.Keys
}

// Fingerprint returns the fingerprint of the pin's newest keys, or "" if they are incomplete.
func (p *Pin) Fingerprint() string {
	own := KeyNotice{Generation: p.Generation()}
	for _, k := range p.NewestKeys() {
		if k.Scheme == address.KeyEd25519 {
			own.Ed25519 = k.MasterPub
		} else {
			own.ECDSA = k.MasterPub
		}
	}
	n, ok := p.parse(own)
	if !ok {
		return ""
	}
	hash := n.Fingerprint()
	return hex.EncodeToString(hash[:])
}

// parse returns what members sign for a notice. The cluster is always the pinned one.
func (p *Pin) parse(named KeyNotice) (n address.KeyNotice, ok bool) {
	n.Generation = named.Generation
	return n, fillHex(n.Cluster[:], p.Genesis) && fillHex(n.ECDSA[:], named.ECDSA) && fillHex(n.Ed25519[:], named.Ed25519)
}

func fillHex(to []byte, text string) bool {
	b, err := hex.DecodeString(text)
	copy(to, b)
	return err == nil && len(b) == len(to)
}

func rotatedKeys(n address.KeyNotice) *RotatedKeys {
	return &RotatedKeys{Generation: n.Generation, Keys: []PinnedKey{
		{Key: fmt.Sprint("ecdsa-", n.Generation), Scheme: address.KeyECDSA, MasterPub: hex.EncodeToString(n.ECDSA[:])},
		{Key: fmt.Sprint("ed25519-", n.Generation), Scheme: address.KeyEd25519, MasterPub: hex.EncodeToString(n.Ed25519[:])},
	}}
}

// founders holds the fields of the genesis epoch that a client needs. The ledger's own type would make
// every client depend on the whole ledger.
type founders struct {
	Members []struct {
		ID [32]byte `cbor:"1,keyasint"`
	} `cbor:"2,keyasint"`
	F int `cbor:"3,keyasint"`
	M int `cbor:"4,keyasint"`
}

// pinnedGenesis holds the fields of the genesis that a client needs.
type pinnedGenesis struct {
	Epoch founders `cbor:"5,keyasint"`
}

// confirmed reports whether more than m genesis members, or all of them, have signed a notice. A thief who
// stole m backups holds m identity keys too, so m signatures prove nothing.
func confirmed(n address.KeyNotice, signatures []KeySignature, genesis founders) bool {
	signers := 0
	for _, m := range genesis.Members {
		id := hex.EncodeToString(m.ID[:])
		i := slices.IndexFunc(signatures, func(s KeySignature) bool { return s.Member == id })
		var sig [64]byte
		if i >= 0 && fillHex(sig[:], signatures[i].Signature) && n.SignedBy(m.ID, sig) {
			signers++
		}
	}
	return signers >= min(genesis.M+1, len(genesis.Members)) && signers > 0
}

// Pin returns the client's pin with the newest keys that it has accepted, or nil if it has none.
// The pin that was passed to New is never modified.
func (c *Client) Pin() *Pin { return c.pin.Load() }

// OnNewKeys sets a function that stores the pin whenever it advances. If the function fails, the
// pin does not advance and the call that would have advanced it returns the error.
func (c *Client) OnNewKeys(store func(*Pin) error) {
	c.pinning.Lock()
	defer c.pinning.Unlock()
	c.storePin = store
}

// advance pins the keys of a notice, unless the pin has newer ones.
func (c *Client) advance(n address.KeyNotice) error {
	c.pinning.Lock()
	defer c.pinning.Unlock()
	next := *c.Pin()
	if n.Generation < next.Generation() {
		return nil
	}
	next.Rotated = rotatedKeys(n)
	if c.storePin != nil {
		if err := c.storePin(&next); err != nil {
			return fmt.Errorf("store the cluster's new keys: %w", err)
		}
	}
	c.pin.Store(&next)
	return nil
}

// KeyNotices returns the node's key notices without verifying them.
func (c *Client) KeyNotices(ctx context.Context) ([]KeyNotice, error) {
	var out KeyNotices
	switch _, err := c.do(ctx, http.MethodGet, "/v1/keys", nil, &out); {
	case err != nil:
		return nil, err
	case len(out.Notices) > maxKeyNotices:
		return nil, fmt.Errorf("node %s returned more key notices than a cluster can have: do not use this node", c.name)
	}
	return out.Notices, nil
}

// FollowKeys advances the pin to the newest keys that more than m genesis members, or all of
// them, have signed. It returns ErrKeysUnconfirmed if the node reports even newer keys.
// DepositAddress and CheckAddresses do this by themselves.
func (c *Client) FollowKeys(ctx context.Context) error { return c.followKeys(ctx, c) }

func (c *Client) followKeys(ctx context.Context, node *Client) error {
	if c.Pin() == nil {
		return errNoPin
	}
	notices, err := node.KeyNotices(ctx)
	if err != nil {
		return err
	}
	isNewer := func(n KeyNotice) bool { return n.Generation > c.Pin().Generation() }
	if !slices.ContainsFunc(notices, isNewer) {
		return nil
	}
	genesis, err := node.genesis(ctx, c.Pin())
	if err != nil {
		return err
	}
	for _, named := range slices.Backward(notices) {
		if n, ok := c.Pin().parse(named); ok && isNewer(named) && confirmed(n, named.Signatures, genesis.Epoch) {
			if err := c.advance(n); err != nil {
				return err
			}
		}
	}
	if slices.ContainsFunc(notices, isNewer) {
		return ErrKeysUnconfirmed
	}
	return nil
}

// genesis reads the genesis, and verifies it against a pin unless that is nil.
func (c *Client) genesis(ctx context.Context, pin *Pin) (g pinnedGenesis, err error) {
	var file GenesisFile
	if _, err := c.do(ctx, http.MethodGet, "/v1/genesis", nil, &file); err != nil {
		return g, err
	}
	raw, err := hex.DecodeString(file.Genesis)
	sum := sha256.Sum256(raw)
	if hash := hex.EncodeToString(sum[:]); pin != nil && (err != nil || hash != pin.Genesis) {
		return g, &PinError{c.name, "genesis hash", pin.Genesis, hash}
	}
	if err := bounded.Decode(cbor.Unmarshal, raw, &g); err != nil {
		return g, fmt.Errorf("decode the genesis: %w", err)
	}
	return g, nil
}

// Repin advances the pin to the keys with a fingerprint, regardless of who has signed them. The
// fingerprint must come from the cluster's operators and guardians, not from the node. Repin never returns
// to an older generation.
func (c *Client) Repin(ctx context.Context, fingerprint string) error {
	pin := c.Pin()
	if pin == nil {
		return errNoPin
	}
	raw, err := typed.Hex(fingerprint, sha256.Size)
	if err != nil {
		return fmt.Errorf("fingerprint %w", err)
	}
	if hex.EncodeToString(raw) == pin.Fingerprint() {
		return nil
	}
	if _, err := c.Cluster(ctx); err != nil {
		return err
	}
	notices, err := c.KeyNotices(ctx)
	if err != nil {
		return err
	}
	for _, named := range notices {
		n, ok := pin.parse(named)
		if !ok || n.Fingerprint() != [sha256.Size]byte(raw) {
			continue
		}
		if n.Generation < max(pin.Generation(), 2) {
			return fmt.Errorf("the fingerprint belongs to key generation %d, but generation %d is already pinned", n.Generation, pin.Generation())
		}
		return c.advance(n)
	}
	return fmt.Errorf("node %s has no keys with this fingerprint: check the fingerprint, or try another node", c.name)
}

// generationOf returns the generation in a key's name, such as ecdsa-2, or else 0.
func generationOf(key string) uint64 {
	_, number, _ := strings.Cut(key, "-")
	generation, _ := strconv.ParseUint(number, 10, 64)
	return generation
}

// followAddresses advances the pin if a node names addresses under newer keys than the pinned ones.
func (c *Client) followAddresses(ctx context.Context, node *Client, named []Address) error {
	if !slices.ContainsFunc(named, func(a Address) bool { return generationOf(a.Key) > c.Pin().Generation() }) {
		return nil
	}
	return c.followKeys(ctx, node)
}

package address

import (
	"bytes"
	"crypto/ed25519"
	"crypto/sha256"
	"encoding/base32"
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"hash/crc32"
	"strings"
)

// ICPAccount is an account on the Internet Computer, which is a subaccount of a principal. The ICP
// ledger's blocks name accounts by their identifier, and other ledgers by principal and subaccount.
type ICPAccount struct {
	Owner      []byte // the principal, or nil if only the identifier is known
	Subaccount [32]byte
	ID         string // account identifier, 64 lower-case digits
}

// icp describes the Internet Computer, where one principal owns and signs for all of the cluster's accounts.
// Signers are principals, and a payee can be any account, even one that is known only by its identifier.
var icp = Chain{
	Name: ChainICP, Namespace: NamespaceICP, Rules: 2, Key: KeyEd25519, Vaults: []string{RoleHot}, Deposit: RoleDeposit, Root: true,
	Numbered: true, TryMillis: 240_000, // The chain accepts an envelope for five minutes.
	Most: 1 << 48, TokenLedgers: true,
	network: alone(NetworkIC),
	control: icpControl, sameOwner: icpSameOwner, memos: true,
	check: func(_, address string) error {
		_, err := ParsePrincipal(address)
		return err
	},
	payee: func(_, address string) (lost bool, err error) {
		a, err := ParseICPAccount(address)
		if err == nil && a.String() != address {
			err = fmt.Errorf("%w: expected %s", ErrAddress, a)
		}
		return lostICP(a), err
	},
	signer: func(_ string, pub []byte) (string, error) {
		owner, err := ICPPrincipalOf(pub)
		return Principal(owner), err
	},
	account: func(pub []byte, subaccount [32]byte) string {
		return ICPAccountOf(selfPrincipal(ICPKey(pub)), subaccount).ID
	},
	watched: func(address string) string {
		a, err := ParseICPAccount(address)
		if err != nil {
			return address
		}
		return a.ID
	},
	paid: func(pub []byte, subaccount [32]byte) string {
		return ICPAccountOf(selfPrincipal(ICPKey(pub)), subaccount).String()
	},
	native: func(address string) bool { // Only the ICP ledger accepts a bare identifier.
		a, err := ParseICPAccount(address)
		return err == nil && a.Owner == nil
	},
}

// ICPAccountOf returns a principal's subaccount. The zero subaccount is its default account.
func ICPAccountOf(owner []byte, subaccount [32]byte) ICPAccount {
	h := sha256.New224()
	h.Write([]byte("\x0Aaccount-id"))
	h.Write(owner)
	h.Write(subaccount[:])
	hash := h.Sum(nil)
	id := binary.BigEndian.AppendUint32(nil, crc32.ChecksumIEEE(hash))
	return ICPAccount{Owner: owner, Subaccount: subaccount, ID: hex.EncodeToString(append(id, hash...))}
}

// String returns the canonical form: a principal, principal-checksum.subaccount as in ICRC-1, or
// the identifier if the owner is unknown.
func (a ICPAccount) String() string {
	if a.Owner == nil {
		return a.ID
	}
	digits := strings.TrimLeft(hex.EncodeToString(a.Subaccount[:]), "0")
	if digits == "" {
		return Principal(a.Owner)
	}
	sum := binary.BigEndian.AppendUint32(nil, crc32.ChecksumIEEE(append(bytes.Clone(a.Owner), a.Subaccount[:]...)))
	return Principal(a.Owner) + "-" + strings.ToLower(base32.StdEncoding.WithPadding(base32.NoPadding).EncodeToString(sum)) + "." + digits
}

// ParseICPAccount parses any of the three forms of String. An identifier may have uppercase digits,
// as some exchanges show it. The other forms must be canonical.
func ParseICPAccount(s string) (ICPAccount, error) {
	refused := fmt.Errorf("%w: Internet Computer account", ErrAddress)
	if len(s) == 64 && !strings.ContainsAny(s, "-.") {
		b, err := hex.DecodeString(s)
		if err != nil || binary.BigEndian.Uint32(b) != crc32.ChecksumIEEE(b[4:]) {
			return ICPAccount{}, refused
		}
		return ICPAccount{ID: strings.ToLower(s)}, nil
	}
	owner, digits, _ := strings.Cut(s, ".")
	var subaccount [32]byte
	if digits != "" {
		owner = owner[:max(strings.LastIndexByte(owner, '-'), 0)]
		if len(digits) > 64 {
			return ICPAccount{}, refused
		}
		if _, err := hex.Decode(subaccount[:], []byte(strings.Repeat("0", 64-len(digits))+digits)); err != nil {
			return ICPAccount{}, refused
		}
	}
	principal, err := ParsePrincipal(owner)
	if err != nil {
		return ICPAccount{}, err
	}
	a := ICPAccountOf(principal, subaccount)
	if a.String() != s {
		return ICPAccount{}, refused
	}
	return a, nil
}

// ICPPrincipalOf is the principal that an Ed25519 key signs for.
func ICPPrincipalOf(pub []byte) ([]byte, error) {
	if len(pub) != ed25519.PublicKeySize {
		return nil, fmt.Errorf("Ed25519 key of %d bytes", len(pub))
	}
	return selfPrincipal(ICPKey(pub)), nil
}

// ICPKey is an Ed25519 key in DER, as requests carry it.
func ICPKey(pub []byte) []byte {
	der, err := hex.DecodeString(derEd25519)
	if err != nil {
		panic("address: bad header of Ed25519 keys")
	}
	return append(der, pub...)
}

// selfPrincipal is the principal of a key in DER.
func selfPrincipal(der []byte) []byte {
	h := sha256.Sum224(der)
	return append(h[:], selfAuthenticating)
}

// lostICP reports whether an account belongs to the management canister or the anonymous principal,
// for which nobody has a key.
func lostICP(a ICPAccount) bool {
	for _, owner := range [][]byte{{}, {0x04}} {
		if a.Owner != nil && bytes.Equal(a.Owner, owner) || a.ID == ICPAccountOf(owner, [32]byte{}).ID {
			return true
		}
	}
	return false
}

package address

import (
	"bytes"
	"encoding/binary"
	"encoding/hex"
	"slices"
	"strings"

	"filippo.io/edwards25519"
)

// Control describes what an address itself reveals about who can spend the coins paid to it. The zero
// value means that nothing speaks against it. Both texts complete the sentence "The address is …".
//
// From protocol version 3 on, the ledger refuses an address that is Lost. What is Lost may therefore
// change only with a new protocol version. Doubt is advice to nodes and clients, and may change freely.
type Control struct {
	Lost  string // nobody can spend the coins
	Doubt string // only a program can spend them, and the address does not show whether one will
}

const (
	burnAddress    = "a burn or system address for which nobody has a key"
	systemContract = "a system contract of the chain"
)

// Control classifies a payee. It is stricter than CheckPayout, which is fixed by protocol versions 1
// and 2. A text that is not an address of a known chain has the zero Control.
func (a CAIP10) Control() Control {
	c, network, err := a.of()
	if err != nil {
		return Control{}
	}
	control, valid := c.control(network, a.Address)
	if valid && control.Lost == "" && a.CheckPayout() != nil {
		return Control{Lost: burnAddress}
	}
	return control
}

// MayNeedMemo reports whether exchanges on the address's chain may identify deposits by a memo.
func (a CAIP10) MayNeedMemo() bool {
	c, _, err := a.of()
	return err == nil && c.memos
}

// Payees returns the addresses to which a command sends coins, now or later.
func (c *Command) Payees() []CAIP10 {
	if c.Action == ActionRemovePayoutAddress {
		return nil
	}
	return slices.DeleteFunc([]CAIP10{c.To, c.RefundTo, c.OverpaymentTo, c.AutoWithdrawTo}, func(a CAIP10) bool { return a == CAIP10{} })
}

// SameOwner reports whether a payee is known to belong to the owner of another address. On the
// Internet Computer this covers all subaccounts of a principal, and its default account identifier.
func (c Chain) SameOwner(payee, other string) bool {
	return other != "" && (payee == other || c.sameOwner != nil && c.sameOwner(payee, other))
}

// An address with a run this long was written by hand: finding a key for one takes 2¹⁰⁰ attempts.
const (
	patternBytes  = 14
	patternBase58 = 18
)

// patterned reports whether a hash or key has a run of patternBytes equal bytes.
func patterned(b []byte) bool {
	run := 0
	for i := range b {
		if i == 0 || b[i] != b[i-1] {
			run = 0
		}
		if run++; run == patternBytes {
			return true
		}
	}
	return false
}

// numsKey is the Taproot key of BIP 341 whose private key is provably unknown.
const numsKey = "50929b74c1a04954b78b4b6035e97a5e078a5a0f28ec96d547bfee9ace803ac0"

func bitcoinControl(network, address string) (_ Control, valid bool) {
	script, err := ScriptOf(network, address)
	if err != nil {
		return Control{}, false
	}
	p, _ := programOf(script)
	if patterned(p.hash) || hex.EncodeToString(p.hash) == numsKey || address == "1CounterpartyXXXXXXXXXXXXXXXUWLpVr" {
		return Control{Lost: burnAddress}, true
	}
	return Control{}, true
}

var ethereumSystemContracts = [...]string{
	"0x00000000219ab540356cBB839Cbe05303d7705Fa", // staking deposits
	"0x000F3df6D732807Ef1319fB7B8bB8522d0Beac02", // EIP-4788
	"0x0000F90827F1C53a10cb7A02335B175320002935", // EIP-2935
	"0x00000961Ef480Eb55e80D19ad83579A64c007002", // EIP-7002
	"0x0000BBdDc7CE488642fb579F8B00f3a590007251", // EIP-7251
}

func ethereumControl(_, address string) (_ Control, valid bool) {
	a, err := ParseEthereum(address)
	switch {
	case err != nil:
		return Control{}, false
	case patterned(a[:]):
		return Control{Lost: burnAddress}, true
	case slices.Contains(ethereumSystemContracts[:], address):
		return Control{Lost: systemContract}, true
	}
	return Control{}, true
}

// solanaPrograms are the standard programs whose addresses look like those of wallets. Native
// programs, sysvars and the mint of wrapped SOL are padded with the digit 1.
var solanaPrograms = [...]string{
	"TokenkegQfeZyiNwAJbNbGKPFXCWuBvf9Ss623VQ5DA",
	"TokenzQdBNbLqP5VEhdkAS6EPFLC1PHnBqCXEpPxuEb",
	"ATokenGPvbdGVxr1b2hvZbsiqW5xWH25efTNsLJA8knL",
	"MemoSq4gqABAXKb96qnH8TysNcWxMyWCqXgDLGmfcHr",
	"Memo1UhkJRfHyvLMcVucJwxXeuD728EqVDDwQDxFMNo",
}

func solanaControl(_, address string) (_ Control, valid bool) {
	key, err := ParseSolana(address)
	switch {
	case err != nil:
		return Control{}, false
	case slices.Contains(solanaPrograms[:], address):
		return Control{Lost: "a token or memo program"}, true
	case patterned(key[:]) || strings.Contains(address, strings.Repeat("1", patternBase58)):
		return Control{Lost: burnAddress}, true
	}
	if _, err := new(edwards25519.Point).SetBytes(key[:]); err != nil {
		return Control{Doubt: "off the curve, so no key exists for it: a multisig vault can spend coins from such an address, " +
			"but coins paid to a token account address are lost"}, true
	}
	if !strictPoint(key) {
		return Control{Lost: "a key whose signatures the chain rejects"}, true
	}
	return Control{}, true
}

// A canister id is a 64-bit index followed by canisterSuffix. The first systemCanisters indexes
// belong to the subnet of the Network Nervous System, where users cannot create canisters.
const (
	canisterSuffix  = "\x01\x01"
	systemCanisters = 1 << 20
)

// systemAccounts are the default account identifiers of the first system canisters, which include
// the ICP ledger, governance (whose account burns ICP) and the cycles minter. An identifier is a
// hash, so it can be recognized only by comparison.
var systemAccounts = func() (ids [64]string) {
	for i := range ids {
		owner := append(binary.BigEndian.AppendUint64(nil, uint64(i)), canisterSuffix...)
		ids[i] = ICPAccountOf(owner, [32]byte{}).ID
	}
	return ids
}()

func icpControl(_, address string) (_ Control, valid bool) {
	a, err := ParseICPAccount(address)
	if err != nil {
		return Control{}, false
	}
	canister := len(a.Owner) == 8+len(canisterSuffix) && bytes.HasSuffix(a.Owner, []byte(canisterSuffix))
	switch {
	case lostICP(a):
		return Control{Lost: "an account of the anonymous principal or the management canister"}, true
	case canister && binary.BigEndian.Uint64(a.Owner) < systemCanisters || slices.Contains(systemAccounts[:], a.ID):
		return Control{Lost: "an account of a system canister, such as the ICP ledger"}, true
	case canister:
		return Control{Doubt: "an account of a canister: coins paid to it are lost unless the canister's code can send them on"}, true
	case a.Owner != nil && (len(a.Owner) != maxPrincipal || a.Owner[maxPrincipal-1] != selfAuthenticating):
		return Control{Doubt: "an account of a principal that belongs to neither a key nor a canister"}, true
	}
	return Control{}, true
}

func icpSameOwner(payee, other string) bool {
	a, errPayee := ParseICPAccount(payee)
	b, errOther := ParseICPAccount(other)
	if errPayee != nil || errOther != nil || b.Owner == nil {
		return false
	}
	return bytes.Equal(a.Owner, b.Owner) || a.ID == ICPAccountOf(b.Owner, [32]byte{}).ID
}

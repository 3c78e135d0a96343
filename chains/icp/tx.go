package icp

import (
	"bytes"
	"crypto/ed25519"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"math"
	"math/big"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/chains/icp/wire"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
)

// requestDomain precedes the request ID in the message that the sender signs.
const requestDomain = "\x0aic-request"

// cborTag is the self-describing CBOR tag, which replicas expect before a request.
var cborTag = []byte{0xd9, 0xd9, 0xf7}

// content is the signed part of a call. It has no nonce, so that a retry is the same request.
type content struct {
	Type     string `cbor:"request_type"`
	Canister []byte `cbor:"canister_id"`
	Method   string `cbor:"method_name"`
	Arg      []byte `cbor:"arg"`
	Sender   []byte `cbor:"sender"`
	Expiry   uint64 `cbor:"ingress_expiry"` // ns
}

type envelope struct {
	Content content `cbor:"content"`
	Pub     []byte  `cbor:"sender_pubkey,omitempty"` // DER
	Sig     []byte  `cbor:"sender_sig,omitempty"`
}

func (c content) id() ([32]byte, error) {
	return wire.Hash(map[string]any{
		"request_type": c.Type, "canister_id": c.Canister, "method_name": c.Method,
		"arg": c.Arg, "sender": c.Sender, "ingress_expiry": c.Expiry,
	})
}

// transfer holds the arguments of a transfer call.
type transfer struct {
	from    [32]byte // subaccount
	to      address.ICPAccount
	amount  fixed.Int
	fee     fixed.Int
	number  uint64
	created uint64 // ns
}

// Only the ICP ledger's older method can pay an account identifier.
const (
	methodToAccount    = "icrc1_transfer"
	methodToIdentifier = "transfer"
)

func (t transfer) method() string {
	if t.to.Owner == nil {
		return methodToIdentifier
	}
	return methodToAccount
}

func (t transfer) arg() []byte {
	if t.to.Owner == nil {
		id, _ := hex.DecodeString(t.to.ID)
		e8s := func(v fixed.Int) wire.Record { n, _ := v.Uint64(); return wire.Rec(map[string]any{"e8s": n}) }
		return wire.Encode(wire.Rec(map[string]any{
			"memo": t.number, "amount": e8s(t.amount), "fee": e8s(t.fee), "from_subaccount": wire.Some(t.from[:]), "to": id,
			"created_at_time": wire.Some(wire.Rec(map[string]any{"timestamp_nanos": t.created})),
		}))
	}
	return wire.Encode(wire.Rec(map[string]any{
		"from_subaccount": wire.Some(t.from[:]), "to": account(t.to), "amount": nat(t.amount), "fee": wire.Some(nat(t.fee)),
		"memo": wire.Some(binary.BigEndian.AppendUint64(nil, t.number)), "created_at_time": wire.Some(t.created),
	}))
}

func account(a address.ICPAccount) wire.Record {
	return wire.Rec(map[string]any{"owner": wire.Principal(a.Owner), "subaccount": wire.Some(a.Subaccount[:])})
}

func nat(v fixed.Int) *big.Int { return new(big.Int).SetBytes(v.Bytes()) }

// Build implements chains.Chain.
func (c *Chain) Build(a ledger.Attempt) (chains.Unsigned, error) {
	u, err := c.build(a.Numbered)
	if err != nil {
		return chains.Unsigned{}, fmt.Errorf("%w: %w", chains.ErrAttempt, err)
	}
	return u, nil
}

func (c *Chain) build(p *ledger.NumberedTx) (chains.Unsigned, error) {
	if p == nil {
		return chains.Unsigned{}, errors.New("no transfer on the Internet Computer planned")
	}
	t, err := c.planned(p)
	if err != nil {
		return chains.Unsigned{}, err
	}
	sender, err := address.ICPPrincipalOf(p.Payer.Pub)
	if err != nil {
		return chains.Unsigned{}, err
	}
	if address.Principal(sender) != p.Payer.Address {
		return chains.Unsigned{}, fmt.Errorf("sender %.63q does not match its key's principal %s", p.Payer.Address, address.Principal(sender))
	}
	expiry, err := nanos(p.Expiry)
	if err != nil {
		return chains.Unsigned{}, err
	}
	call := content{Type: "call", Canister: c.canister(p.Token), Method: t.method(), Arg: t.arg(), Sender: sender, Expiry: expiry}
	id, err := call.id()
	if err != nil {
		return chains.Unsigned{}, err
	}
	return chains.Unsigned{
		Chain: c.name, Bytes: ledger.Marshal(call),
		Inputs: []chains.ToSign{{Message: append([]byte(requestDomain), id[:]...), Pub: p.Payer.Pub, Path: p.Payer.Path}},
	}, nil
}

// planned validates a planned transaction and returns the transfer that its block will record.
func (c *Chain) planned(p *ledger.NumberedTx) (t transfer, err error) {
	if c.assets[string(c.canister(p.Token))] == "" {
		return t, fmt.Errorf("ledger %.63q is not listed", p.Token)
	}
	if t.to, err = address.ParseICPAccount(p.To); err != nil {
		return t, fmt.Errorf("payee: %w", err)
	}
	if t.created, err = nanos(p.Created); err != nil {
		return t, err
	}
	t.from, t.amount, t.fee, t.number = p.Owner.Path.Subaccount, p.Amount, p.Fee, p.Number
	return t, c.allowed(t, c.canister(p.Token))
}

// allowed makes the checks that apply both to planned and to decoded transfers.
func (c *Chain) allowed(t transfer, canister []byte) error {
	_, amount := t.amount.Uint64()
	_, fee := t.fee.Uint64()
	native := c.isNative(canister)
	switch {
	case t.amount.IsZero():
		return errors.New("nothing to pay")
	case native && !(amount && fee):
		return errors.New("the amount or fee is too large for ICP")
	case !native && t.to.Owner == nil:
		return errors.New("tokens cannot be paid to account identifiers")
	}
	return nil
}

func nanos(millis uint64) (uint64, error) {
	if millis == 0 || millis > math.MaxUint64/1_000_000 {
		return 0, fmt.Errorf("invalid time: %d ms", millis)
	}
	return millis * 1_000_000, nil
}

// Reads implements chains.Chain.
func (c *Chain) Reads(u chains.Unsigned) (spends []string, pays []ledger.Payment, err error) {
	call, t, err := c.parse(u)
	if err != nil {
		return nil, nil, fmt.Errorf("%w: %w", chains.ErrUnsigned, err)
	}
	return []string{ledger.NumberedAnchor(address.Principal(call.Sender), t.number)},
		[]ledger.Payment{{Asset: c.assets[string(call.Canister)], To: t.to.String(), Amount: t.amount}}, nil
}

func (c *Chain) parse(u chains.Unsigned) (call content, t transfer, err error) {
	if err := ledger.Unmarshal(u.Bytes, &call); err != nil {
		return call, t, fmt.Errorf("decode: %w", err)
	}
	switch {
	case u.Chain != c.name:
		return call, t, fmt.Errorf("the transaction is for chain %q, expected %q", u.Chain, c.name)
	case call.Type != "call":
		return call, t, errors.New("not a call")
	case c.assets[string(call.Canister)] == "":
		return call, t, fmt.Errorf("canister %x is not a listed ledger", call.Canister)
	case u.From != "" || u.TxID != "":
		return call, t, errors.New("unexpected sender or transaction id outside the encoded transaction")
	case len(u.Inputs) != 1:
		return call, t, fmt.Errorf("%d messages to sign, want 1", len(u.Inputs))
	}
	if t, err = parseArg(call.Method, call.Arg); err != nil {
		return call, t, fmt.Errorf("arguments: %w", err)
	}
	if err := c.allowed(t, call.Canister); err != nil {
		return call, t, err
	}
	in := u.Inputs[0]
	sender, err := address.ICPPrincipalOf(in.Pub)
	if err != nil {
		return call, t, err
	}
	// The signing key must belong to the sender, and the signed message must be the ID of this request.
	id, err := call.id()
	switch {
	case err != nil:
		return call, t, err
	case !bytes.Equal(sender, call.Sender):
		return call, t, errors.New("the signing key does not belong to the sender")
	case in.Digest != [32]byte{} || !bytes.Equal(in.Message, append([]byte(requestDomain), id[:]...)):
		return call, t, errors.New("the message to sign does not match the transaction")
	}
	return call, t, nil
}

// parseArg decodes the arguments of a transfer. All fields must be present.
func parseArg(method string, arg []byte) (t transfer, err error) {
	v, err := wire.DecodeOne(arg)
	if err != nil {
		return t, err
	}
	from, _ := wire.Get(v, "from_subaccount").([]byte)
	if copy(t.from[:], from) != len(t.from) {
		return t, errors.New("no subaccount")
	}
	switch method {
	case methodToAccount:
		var ok bool
		if t.to, ok = parseAccount(wire.Get(v, "to")); !ok {
			return t, errors.New("no payee")
		}
		t.amount, err = amountOf(wire.Get(v, "amount"))
		fee, also := amountOf(wire.Get(v, "fee"))
		memo, _ := wire.Get(v, "memo").([]byte)
		if err != nil || also != nil || len(memo) != 8 {
			return t, errors.New("no amount, fee or number")
		}
		t.fee, t.number = fee, binary.BigEndian.Uint64(memo)
		t.created, _ = wire.Get(v, "created_at_time").(uint64)
	case methodToIdentifier:
		id, _ := wire.Get(v, "to").([]byte)
		if t.to, err = address.ParseICPAccount(hex.EncodeToString(id)); err != nil || t.to.Owner != nil {
			return t, errors.New("no payee")
		}
		amount, _ := wire.Get(v, "amount", "e8s").(uint64)
		fee, _ := wire.Get(v, "fee", "e8s").(uint64)
		t.amount, t.fee = fixed.New(amount), fixed.New(fee)
		t.number, _ = wire.Get(v, "memo").(uint64)
		t.created, _ = wire.Get(v, "created_at_time", "timestamp_nanos").(uint64)
	default:
		return t, fmt.Errorf("method %.40q", method)
	}
	if t.created == 0 {
		return t, errors.New("the creation time is missing, so the token's ledger could pay twice")
	}
	if !bytes.Equal(t.arg(), arg) {
		return t, errors.New("the arguments have extra fields or are not canonically encoded")
	}
	return t, nil
}

func parseAccount(v any) (address.ICPAccount, bool) {
	owner, ok := wire.Get(v, "owner").(wire.Principal)
	var subaccount [32]byte
	if s, _ := wire.Get(v, "subaccount").([]byte); s != nil && copy(subaccount[:], s) != len(subaccount) {
		return address.ICPAccount{}, false
	}
	return address.ICPAccountOf(owner, subaccount), ok
}

// amountOf converts a Candid number to base units.
func amountOf(v any) (fixed.Int, error) {
	switch n := v.(type) {
	case uint64:
		return fixed.New(n), nil
	case *big.Int:
		return fixed.FromBytes(n.Bytes())
	}
	return fixed.Int{}, errors.New("no amount")
}

// Finish implements chains.Chain. The request ID covers the call's content but not its signature.
func (c *Chain) Finish(u chains.Unsigned, sigs []chains.Signature) (chains.Raw, error) {
	call, _, err := c.parse(u)
	if err != nil {
		return chains.Raw{}, fmt.Errorf("%w: %w", chains.ErrUnsigned, err)
	}
	if len(sigs) != 1 {
		return chains.Raw{}, fmt.Errorf("%w: %d, want 1", chains.ErrSignature, len(sigs))
	}
	in, sig := u.Inputs[0], append(bytes.Clone(sigs[0].R[:]), sigs[0].S[:]...)
	if sigs[0].RecID != 0 || !ed25519.Verify(in.Pub, in.Message, sig) {
		return chains.Raw{}, fmt.Errorf("%w: it does not match the sender and the transaction", chains.ErrSignature)
	}
	raw := ledger.Marshal(envelope{Content: call, Pub: address.ICPKey(in.Pub), Sig: sig})
	return chains.Raw{Bytes: append(bytes.Clone(cborTag), raw...), TxID: hex.EncodeToString(in.Message[len(requestDomain):])}, nil
}

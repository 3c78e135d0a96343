package solana

import (
	"bytes"
	"crypto/ed25519"
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"strconv"

	bin "github.com/gagliardetto/binary"
	"github.com/gagliardetto/solana-go"
	associated "github.com/gagliardetto/solana-go/programs/associated-token-account"
	budget "github.com/gagliardetto/solana-go/programs/compute-budget"
	"github.com/gagliardetto/solana-go/programs/system"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/fixed"
)

const (
	// maxBytes is the maximum size of a transaction, including its signatures.
	maxBytes = 1232
	// maxUnits is the maximum number of compute units of a transaction.
	maxUnits = 1_400_000
	// maxMarker limits the lamports sent to a marker account. It is about twice the highest rent so far for one byte.
	maxMarker = 2_000_000
	// markerBytes is the size of the marker account of a paid number. An unpaid number's marker has no data.
	markerBytes = 1
)

// order is the content of a transaction, as decoded from its bytes.
type order struct {
	payer, owner solana.PublicKey
	number       uint64
	mint         solana.PublicKey // zero for SOL
	to           solana.PublicKey // for a token, the owner of the receiving account
	amount       uint64
	decimals     uint8
	marker       uint64
	units        uint32
	price        uint64
	block        solana.Hash
	mustExist    bool // The recipient's token account is not created.
}

// Build implements chains.Chain.
func (c *Chain) Build(a ledger.Attempt) (chains.Unsigned, error) {
	u, err := c.build(a.Numbered)
	if err != nil {
		return chains.Unsigned{}, fmt.Errorf("%w: %w", chains.ErrAttempt, err)
	}
	return u, nil
}

func (c *Chain) build(p *ledger.NumberedTx) (u chains.Unsigned, err error) {
	if p == nil {
		return u, errors.New("no Solana transaction planned")
	}
	if p.Units > maxUnits {
		return u, fmt.Errorf("%d compute units, at most %d", p.Units, maxUnits)
	}
	amount, ok := p.Amount.Uint64()
	if !ok {
		return u, errors.New("the amount is too large")
	}
	o := order{number: p.Number, amount: amount, marker: p.Tip, units: uint32(p.Units), price: p.Price}
	if o.payer, err = signer(p.Payer); err != nil {
		return u, fmt.Errorf("payer: %w", err)
	}
	if o.owner, err = signer(p.Owner); err != nil {
		return u, fmt.Errorf("owner: %w", err)
	}
	if o.to, err = parseKey(p.To); err != nil {
		return u, fmt.Errorf("payee: %w", err)
	}
	if p.Token != "" {
		if o.mint, err = parseKey(p.Token); err != nil {
			return u, fmt.Errorf("mint: %w", err)
		}
		o.decimals, o.mustExist = p.Decimals, p.PayeeAccount // A transfer of SOL states no decimals.
	}
	block, err := parseKey(p.Block)
	if err != nil {
		return u, fmt.Errorf("blockhash: %w", err)
	}
	o.block = solana.Hash(block)
	message, err := c.encode(o)
	if err != nil {
		return u, err
	}
	u = chains.Unsigned{Chain: c.name, Bytes: message, Inputs: []chains.ToSign{{Message: message, Pub: p.Payer.Pub, Path: p.Payer.Path}}}
	if o.owner != o.payer {
		u.Inputs = append(u.Inputs, chains.ToSign{Message: message, Pub: p.Owner.Pub, Path: p.Owner.Path})
	}
	return u, nil
}

func signer(s ledger.Signer) (solana.PublicKey, error) {
	key, err := parseKey(s.Address)
	if err != nil {
		return key, err
	}
	if !bytes.Equal(key[:], s.Pub) {
		return key, fmt.Errorf("address %s does not match its key", s.Address)
	}
	return key, nil
}

// check rejects what the chain would reject, and what would let a number be paid twice: a marker without
// lamports is deleted when its transaction ends (spec: outflows §5.1).
func (o order) check() error {
	switch {
	case o.units == 0 || o.units > maxUnits:
		return fmt.Errorf("%d compute units, want 1 to %d", o.units, maxUnits)
	case o.price > math.MaxUint64/maxUnits:
		return fmt.Errorf("%d micro-lamports a unit", o.price)
	case o.marker == 0 || o.marker > maxMarker:
		return fmt.Errorf("%d lamports for the marker, want 1 to %d", o.marker, maxMarker)
	case o.amount == 0:
		return errors.New("the transaction pays nothing")
	case o.to == o.owner:
		return errors.New("the sender and the recipient are the same")
	}
	return nil
}

// encode returns the canonical encoding of an order. It is a legacy message, which every node and wallet can read.
func (c *Chain) encode(o order) ([]byte, error) {
	if err := o.check(); err != nil {
		return nil, err
	}
	seed := strconv.FormatUint(o.number, 10)
	marker, err := markerOf(o.payer, seed)
	if err != nil {
		return nil, err
	}
	if marker == o.to {
		return nil, errors.New("the transaction pays its own marker account")
	}
	does := []solana.Instruction{
		budget.NewSetComputeUnitLimitInstruction(o.units).Build(),
		budget.NewSetComputeUnitPriceInstruction(o.price).Build(),
		system.NewTransferInstruction(o.marker, o.payer, marker).Build(),
		system.NewAllocateWithSeedInstruction(o.payer, seed, markerBytes, solana.SystemProgramID, marker, o.payer).Build(),
	}
	if o.mint.IsZero() {
		does = append(does, system.NewTransferInstruction(o.amount, o.owner, o.to).Build())
	} else {
		from, err := tokenAccount(o.owner, o.mint)
		if err != nil {
			return nil, err
		}
		to, err := tokenAccount(o.to, o.mint)
		if err != nil {
			return nil, err
		}
		if !o.mustExist {
			does = append(does, associated.NewCreateIdempotentInstructionBuilder().SetPayer(o.payer).SetWallet(o.to).SetMint(o.mint).Build())
		}
		does = append(does, transferChecked(o, from, to))
	}
	tx, err := solana.NewTransaction(does, o.block, solana.TransactionPayer(o.payer))
	if err != nil {
		return nil, err
	}
	message, err := tx.Message.MarshalBinary()
	if err != nil {
		return nil, fmt.Errorf("encode: %w", err)
	}
	if n := 1 + int(tx.Message.Header.NumRequiredSignatures)*ed25519.SignatureSize + len(message); n > maxBytes {
		return nil, fmt.Errorf("%d bytes, at most %d", n, maxBytes)
	}
	return message, nil
}

// transferChecked builds instruction 12 of the Token program. The builder in solana-go is not used, because
// its package imports an RPC client that does not limit the size of responses.
func transferChecked(o order, from, to solana.PublicKey) solana.Instruction {
	accounts := solana.AccountMetaSlice{solana.Meta(from).WRITE(), solana.Meta(o.mint), solana.Meta(to).WRITE(), solana.Meta(o.owner).SIGNER()}
	if o.mustExist { // The program ignores a further account, and signers read the recipient from it.
		accounts = append(accounts, solana.Meta(o.to))
	}
	return solana.NewInstruction(solana.TokenProgramID, accounts, append(binary.LittleEndian.AppendUint64([]byte{12}, o.amount), o.decimals))
}

// markerOf returns the marker account, in which all of a payer's transactions with one number allocate a byte.
func markerOf(payer solana.PublicKey, number string) (solana.PublicKey, error) {
	return solana.CreateWithSeed(payer, number, solana.SystemProgramID)
}

func tokenAccount(owner, mint solana.PublicKey) (solana.PublicKey, error) {
	account, _, err := solana.FindAssociatedTokenAddress(owner, mint)
	return account, err
}

// Reads implements chains.Chain.
func (c *Chain) Reads(u chains.Unsigned) (spends []string, pays []ledger.Payment, err error) {
	o, asset, err := c.read(u)
	if err != nil {
		return nil, nil, fmt.Errorf("%w: %w", chains.ErrUnsigned, err)
	}
	return []string{ledger.NumberedAnchor(o.payer.String(), o.number)}, []ledger.Payment{{Asset: asset, To: o.to.String(), Amount: fixed.New(o.amount)}}, nil
}

// read decodes the order in an unsigned transaction, and rejects a transaction that does anything else.
func (c *Chain) read(u chains.Unsigned) (o order, asset string, err error) {
	if u.Chain != c.name {
		return o, "", fmt.Errorf("the transaction is for chain %q, expected %q", u.Chain, c.name)
	}
	if u.From != "" || u.TxID != "" {
		return o, "", errors.New("unexpected sender or transaction id outside the encoded transaction")
	}
	if o, err = parse(u.Bytes); err != nil {
		return o, "", err
	}
	again, err := c.encode(o)
	if err != nil {
		return o, "", err
	}
	if !bytes.Equal(again, u.Bytes) {
		return o, "", errors.New("the transaction is not canonically encoded")
	}
	signers := []solana.PublicKey{o.payer}
	if o.owner != o.payer {
		signers = append(signers, o.owner)
	}
	if len(u.Inputs) != len(signers) {
		return o, "", fmt.Errorf("%d to sign, want %d", len(u.Inputs), len(signers))
	}
	for i, in := range u.Inputs {
		switch {
		case !bytes.Equal(in.Pub, signers[i][:]):
			return o, "", fmt.Errorf("the signing key is not %s", signers[i])
		case !bytes.Equal(in.Message, u.Bytes): // The message is the signed data, so it must be these bytes.
			return o, "", errors.New("the message to sign does not match the transaction")
		case in.Digest != [32]byte{} || in.Sats != 0:
			return o, "", errors.New("unexpected digest in addition to the message")
		}
	}
	if asset = c.native; !o.mint.IsZero() {
		asset = c.tokens[o.mint].id
	}
	if asset == "" {
		return o, "", fmt.Errorf("the transaction pays the unlisted token %s", o.mint)
	}
	return o, asset, nil
}

// parse extracts the order from a message. It reads only the order's fields. To rule out other content,
// encode the order again and compare.
func parse(message []byte) (o order, err error) {
	if len(message) > maxBytes {
		return o, fmt.Errorf("%d bytes", len(message))
	}
	var m solana.Message
	if err := m.UnmarshalWithDecoder(bin.NewBinDecoder(message)); err != nil {
		return o, fmt.Errorf("decode: %w", err)
	}
	if m.GetVersion() != solana.MessageVersionLegacy || len(m.AccountKeys) == 0 || len(m.Instructions) < 5 || len(m.Instructions) > 6 {
		return o, errors.New("the transaction does not have the form of a payout")
	}
	o.payer, o.block = m.AccountKeys[0], m.RecentBlockhash
	d := make([]*reader, len(m.Instructions))
	for i, does := range m.Instructions {
		d[i] = &reader{keys: m.AccountKeys, accounts: does.Accounts, left: does.Data}
	}
	d[0].skip(1) // SetComputeUnitLimit
	o.units = d[0].u32()
	d[1].skip(1) // SetComputeUnitPrice
	o.price = d[1].u64()
	d[2].skip(4) // Transfer
	o.marker = d[2].u64()
	d[3].skip(4 + 32) // AllocateWithSeed: payer
	if o.number, err = strconv.ParseUint(string(d[3].take(d[3].u64())), 10, 64); err != nil {
		return o, errors.New("no number in the marker's seed")
	}
	pay := d[len(d)-1]
	if program, _ := m.Program(m.Instructions[len(d)-1].ProgramIDIndex); len(d) == 5 && program != solana.TokenProgramID {
		pay.skip(4) // Transfer
		o.amount, o.owner, o.to = pay.u64(), pay.account(0), pay.account(1)
	} else {
		pay.skip(1) // TransferChecked
		o.amount, o.decimals = pay.u64(), pay.u8()
		o.mint, o.owner = pay.account(1), pay.account(3)
		if o.mustExist = len(d) == 5; o.mustExist {
			o.to = pay.account(4)
		} else {
			o.to = d[4].account(2)
		}
		if o.mint.IsZero() {
			return o, errors.New("token without a mint")
		}
	}
	for i, r := range d {
		if r.short {
			return o, fmt.Errorf("instruction %d is cut short", i)
		}
	}
	return o, nil
}

// reader decodes an instruction. Missing data reads as zero and sets short.
type reader struct {
	keys     []solana.PublicKey
	accounts []uint16
	left     []byte
	short    bool
}

func (r *reader) take(n uint64) []byte {
	if n > uint64(len(r.left)) {
		r.short, n = true, 0
	}
	b := r.left[:n]
	r.left = r.left[n:]
	return b
}

func (r *reader) skip(n uint64) { r.take(n) }

func (r *reader) number(bytes uint64) (n uint64) {
	for i, b := range r.take(bytes) {
		n |= uint64(b) << (8 * i)
	}
	return n
}

func (r *reader) u8() uint8   { return uint8(r.number(1)) }
func (r *reader) u32() uint32 { return uint32(r.number(4)) }
func (r *reader) u64() uint64 { return r.number(8) }

func (r *reader) account(i int) (key solana.PublicKey) {
	if i >= len(r.accounts) || int(r.accounts[i]) >= len(r.keys) {
		r.short = true
		return key
	}
	return r.keys[r.accounts[i]]
}

// Finish implements chains.Chain.
func (c *Chain) Finish(u chains.Unsigned, sigs []chains.Signature) (chains.Raw, error) {
	if _, _, err := c.read(u); err != nil {
		return chains.Raw{}, fmt.Errorf("%w: %w", chains.ErrUnsigned, err)
	}
	if len(sigs) != len(u.Inputs) {
		return chains.Raw{}, fmt.Errorf("%w: %d, want %d", chains.ErrSignature, len(sigs), len(u.Inputs))
	}
	raw := []byte{byte(len(sigs))}
	for i, in := range u.Inputs {
		sig := append(append([]byte(nil), sigs[i].R[:]...), sigs[i].S[:]...)
		if sigs[i].RecID != 0 || !ed25519.Verify(in.Pub, in.Message, sig) {
			return chains.Raw{}, fmt.Errorf("%w: signature %d does not match the signing key", chains.ErrSignature, i)
		}
		raw = append(raw, sig...)
	}
	return chains.Raw{Bytes: append(raw, u.Bytes...), TxID: solana.SignatureFromBytes(raw[1 : 1+ed25519.SignatureSize]).String()}, nil
}

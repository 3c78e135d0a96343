package solana

import (
	"crypto/ed25519"
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"reflect"
	"slices"
	"testing"

	"github.com/gagliardetto/solana-go"
	budget "github.com/gagliardetto/solana-go/programs/compute-budget"
	"github.com/gagliardetto/solana-go/programs/system"
	"pgregory.net/rapid"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
)

const usdcMint = "EPjFWdd5AufqSSqeM2qN1xzybapC8G4wEGGkZwyTDt1v"

var config = Config{
	Chain: ledger.ChainParam{Name: ledger.Solana, CAIP2: "solana:EtWTRABZaYq6iMfeYKouRu166VU2xqa1"},
	Assets: []ledger.AssetParam{
		{ID: "sol", Chain: ledger.Solana, Decimals: 9},
		{ID: "usdc.sol", Chain: ledger.Solana, Decimals: 6, Token: usdcMint},
		{ID: "usdt.eth", Chain: ledger.Ethereum, Decimals: 6, Token: "0xdAC17F958D2ee523a2206206994597C13D831ec7"},
	},
	URL: "http://127.0.0.1:1",
}

func keyOf(name string) ed25519.PrivateKey {
	seed := sha256.Sum256([]byte(name))
	return ed25519.NewKeyFromSeed(seed[:])
}

func signerOf(key ed25519.PrivateKey) ledger.Signer {
	pub := key.Public().(ed25519.PublicKey)
	return ledger.Signer{Address: solana.PublicKeyFromBytes(pub).String(), Pub: pub, Path: address.Path{Chain: ledger.Solana, Role: "hot"}}
}

func addressOf(name string) string { return signerOf(keyOf(name)).Address }

// sign signs u with the keys of these names, in place of the signing sessions.
func sign(u chains.Unsigned, names ...string) (out []chains.Signature) {
	for i, in := range u.Inputs {
		sig := ed25519.Sign(keyOf(names[i%len(names)]), in.Message)
		out = append(out, chains.Signature{R: [32]byte(sig[:32]), S: [32]byte(sig[32:])})
	}
	return out
}

func offline(t testing.TB) *Chain {
	t.Helper()
	c, err := New(config)
	if err != nil {
		t.Fatal(err)
	}
	return c
}

// payout pays 0.5 SOL from the hot vault, and sweep moves 25 USDC into it.
func payout() *ledger.NumberedTx {
	hot := signerOf(keyOf("hot"))
	return &ledger.NumberedTx{
		Payer: hot, Number: 17, Owner: hot, To: addressOf("alice"), Amount: fixed.New(500_000_000), Decimals: 9,
		Tip: 655_320, Units: 50_000, Price: 1_000, Block: addressOf("block"), Height: 4_000,
	}
}

func units(v fixed.Int) uint64 {
	n, _ := v.Uint64()
	return n
}

func sweep() *ledger.NumberedTx {
	p := payout()
	p.Owner, p.Token, p.To, p.Amount, p.Decimals = signerOf(keyOf("deposit")), usdcMint, p.Payer.Address, fixed.New(25_000_000), 6
	return p
}

func build(t rapid.TB, c *Chain, p *ledger.NumberedTx) chains.Unsigned {
	t.Helper()
	u, err := c.Build(ledger.Attempt{Numbered: p})
	if err != nil {
		t.Fatal(err)
	}
	return u
}

const (
	goldenPayout = "AQACBX6qcpP0FXD0rAxiq/sPkoV0Gvi7oeBj8e/dw2b69IbUTMKdsMNTPHMuGEbwXDQW+AManV0uOqpr01MK42I0UJjVv0o/zOcXsDiLzCdJ68FIrZlpsj9F7htgX9WHeFdqxAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAwZGb+UhFzL/7K26csOb57yM5bvF9xJrLEObOkAAAABIEYmFr3Kx3/ew7au7N9vqNiMjNcyoMP8nO5Hmpjr2tAUEAAUCUMMAAAQACQPoAwAAAAAAAAMCAAEMAgAAANj/CQAAAAAAAwIBAFYJAAAAfqpyk/QVcPSsDGKr+w+ShXQa+Luh4GPx793DZvr0htQCAAAAAAAAADE3AQAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAMCAAIMAgAAAABlzR0AAAAA"
	goldenSweep  = "AgEFCn6qcpP0FXD0rAxiq/sPkoV0Gvi7oeBj8e/dw2b69IbU9ArILmWCn7ReqBWdv7VVH0HQ2uBTWY2Zkhbi+BVNPeNMwp2ww1M8cy4YRvBcNBb4AxqdXS46qmvTUwrjYjRQmGZ94xfpXEtmrsMnxIlbU1l0CAN1KIDgrkddb3IVuIZY9Nu2ZQrRAj4yr6pIIkWzeaHRxcHs5n97+slkP8pByygAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAMGRm/lIRcy/+ytunLDm+e8jOW7xfcSayxDmzpAAAAABt324ddloZPZy+FGzut5rBy0he1fWzeROoz1hX7/AKmMlyWPTiSJ8bs9ECkUjg2DC1oTmdr/EIQEjnvY2+n4Wcb6evO+2606PWXzaqvJdDGxu+TC0vbg5HymAgNFL11hSBGJha9ysd/3sO2ruzfb6jYjIzXMqDD/JzuR5qY69rQGBgAFAlDDAAAGAAkD6AMAAAAAAAAFAgACDAIAAADY/wkAAAAAAAUCAgBWCQAAAH6qcpP0FXD0rAxiq/sPkoV0Gvi7oeBj8e/dw2b69IbUAgAAAAAAAAAxNwEAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAIBgADAAkFBwEBBwQECQMBCgxAeH0BAAAAAAY="
)

// The encoding must not change, because members who run different releases must sign the same bytes.
func TestGolden(t *testing.T) {
	c := offline(t)
	for _, g := range []struct {
		name  string
		plan  *ledger.NumberedTx
		keys  []string
		pays  ledger.Payment
		bytes string
	}{
		{"payout of SOL", payout(), []string{"hot"}, ledger.Payment{Asset: "sol", To: addressOf("alice"), Amount: fixed.New(500_000_000)}, goldenPayout},
		{"sweep of USDC", sweep(), []string{"hot", "deposit"}, ledger.Payment{Asset: "usdc.sol", To: addressOf("hot"), Amount: fixed.New(25_000_000)}, goldenSweep},
	} {
		u := build(t, c, g.plan)
		if got := base64.StdEncoding.EncodeToString(u.Bytes); got != g.bytes {
			t.Errorf("%s:\n%s", g.name, got)
		}
		spends, pays, err := c.Reads(u)
		if err != nil || !slices.Equal(spends, []string{addressOf("hot") + ":17"}) || !reflect.DeepEqual(pays, []ledger.Payment{g.pays}) {
			t.Errorf("%s: reads %v, %+v, %v", g.name, spends, pays, err)
		}
		raw, err := c.Finish(u, sign(u, g.keys...))
		if err != nil {
			t.Fatalf("%s: %v", g.name, err)
		}
		tx, err := solana.TransactionFromBytes(raw.Bytes)
		if err != nil || tx.VerifySignatures() != nil || tx.Signatures[0].String() != raw.TxID || len(raw.Bytes) > maxBytes {
			t.Errorf("%s: another implementation reads %v, %v", g.name, tx, err)
		}
	}
}

func TestBuildRefuses(t *testing.T) {
	c := offline(t)
	for name, spoil := range map[string]func(*ledger.NumberedTx){
		"a payer that is not its key's":  func(p *ledger.NumberedTx) { p.Payer.Address = addressOf("alice") },
		"an owner that is not its key's": func(p *ledger.NumberedTx) { p.Owner.Address = addressOf("alice") },
		"no payee":                       func(p *ledger.NumberedTx) { p.To = "" },
		"a payee of another chain":       func(p *ledger.NumberedTx) { p.To = "0xdAC17F958D2ee523a2206206994597C13D831ec7" },
		"nothing":                        func(p *ledger.NumberedTx) { p.Amount = fixed.Int{} },
		"who owns it":                    func(p *ledger.NumberedTx) { p.To = p.Owner.Address },
		"a marker without lamports":      func(p *ledger.NumberedTx) { p.Tip = 0 },
		"a marker that is a payment":     func(p *ledger.NumberedTx) { p.Tip = maxMarker + 1 },
		"no compute units":               func(p *ledger.NumberedTx) { p.Units = 0 },
		"too many compute units":         func(p *ledger.NumberedTx) { p.Units = 1<<32 + 1 },
		"a price beyond counting":        func(p *ledger.NumberedTx) { p.Price = 1 << 63 },
		"no block":                       func(p *ledger.NumberedTx) { p.Block = "" },
		"its own marker": func(p *ledger.NumberedTx) {
			marker, _ := markerOf(solana.MustPublicKeyFromBase58(p.Payer.Address), "17")
			p.To = marker.String()
		},
	} {
		p := payout()
		spoil(p)
		if u, err := c.Build(ledger.Attempt{Numbered: p}); !errors.Is(err, chains.ErrAttempt) {
			t.Errorf("%s: %+v, %v", name, u, err)
		}
	}
	if _, err := c.Build(ledger.Attempt{}); !errors.Is(err, chains.ErrAttempt) {
		t.Errorf("no plan: %v", err)
	}
}

// Transactions that could pay twice, or that do more than one payment, are rejected regardless of who
// built them. Each is a complete transaction that the chain would execute.
func TestReadsRefuses(t *testing.T) {
	c := offline(t)
	hot, alice := solana.MustPublicKeyFromBase58(addressOf("hot")), solana.MustPublicKeyFromBase58(addressOf("alice"))
	marker, err := markerOf(hot, "17")
	if err != nil {
		t.Fatal(err)
	}
	other, err := markerOf(hot, "18")
	if err != nil {
		t.Fatal(err)
	}
	limit, price := budget.NewSetComputeUnitLimitInstruction(50_000).Build(), budget.NewSetComputeUnitPriceInstruction(1_000).Build()
	fund := system.NewTransferInstruction(655_320, hot, marker).Build()
	allocate := system.NewAllocateWithSeedInstruction(hot, "17", 1, solana.SystemProgramID, marker, hot).Build()
	pay := system.NewTransferInstruction(500_000_000, hot, alice).Build()
	with := func(does ...solana.Instruction) chains.Unsigned {
		t.Helper()
		tx, err := solana.NewTransaction(does, solana.Hash(solana.MustPublicKeyFromBase58(addressOf("block"))), solana.TransactionPayer(hot))
		if err != nil {
			t.Fatal(err)
		}
		b, err := tx.Message.MarshalBinary()
		if err != nil {
			t.Fatal(err)
		}
		u := chains.Unsigned{Chain: ledger.Solana, Bytes: b}
		for range tx.Message.Header.NumRequiredSignatures {
			u.Inputs = append(u.Inputs, chains.ToSign{Message: b, Pub: hot[:]})
		}
		return u
	}
	if _, _, err := c.Reads(with(limit, price, fund, allocate, pay)); err != nil {
		t.Fatalf("a payment: %v", err)
	}
	for name, u := range map[string]chains.Unsigned{
		"no marker":                        with(limit, price, pay),
		"the marker's transfer is missing": with(limit, price, allocate, pay),
		"a transfer of nothing":            with(limit, price, system.NewTransferInstruction(0, hot, marker).Build(), allocate, pay),
		"lamports for another marker":      with(limit, price, system.NewTransferInstruction(655_320, hot, other).Build(), allocate, pay),
		"no byte is allocated":             with(limit, price, fund, system.NewAllocateWithSeedInstruction(hot, "17", 0, solana.SystemProgramID, marker, hot).Build(), pay),
		"two bytes":                        with(limit, price, fund, system.NewAllocateWithSeedInstruction(hot, "17", 2, solana.SystemProgramID, marker, hot).Build(), pay),
		"another number's account":         with(limit, price, fund, system.NewAllocateWithSeedInstruction(hot, "17", 1, solana.SystemProgramID, other, hot).Build(), pay),
		"a number in another spelling":     with(limit, price, fund, system.NewAllocateWithSeedInstruction(hot, "017", 1, solana.SystemProgramID, marker, hot).Build(), pay),
		"the payment first":                with(limit, price, pay, fund, allocate),
		"two payments":                     with(limit, price, fund, allocate, pay, pay),
		"a payment in place of the price":  with(limit, pay, fund, allocate, pay),
		"no payment":                       with(limit, price, fund, allocate),
		"the vault is given away":          with(limit, price, fund, allocate, system.NewAssignInstruction(alice, hot).Build()),
		"a token that is not listed":       unlisted(t),
	} {
		if _, pays, err := c.Reads(u); !errors.Is(err, chains.ErrUnsigned) {
			t.Errorf("%s: %+v, %v", name, pays, err)
		}
		if _, err := c.Finish(u, sign(u, "hot")); !errors.Is(err, chains.ErrUnsigned) {
			t.Errorf("%s: Finish says %v", name, err)
		}
	}
}

func unlisted(t *testing.T) chains.Unsigned {
	p := payout()
	p.Token = addressOf("a mint")
	return build(t, offline(t), p)
}

// A built transaction reads as it was planned. With any byte changed it is rejected, because it no longer
// matches the message to sign. If that message is changed too, it reads as another payment or is rejected.
func TestBuildAndRead(t *testing.T) {
	c := offline(t)
	rapid.Check(t, func(t *rapid.T) {
		p := payout()
		if rapid.Bool().Draw(t, "sweep") {
			p = sweep()
		}
		p.Number, p.Amount = rapid.Uint64().Draw(t, "number"), fixed.New(rapid.Uint64Min(1).Draw(t, "amount"))
		p.Units, p.Price = rapid.Uint64Range(1, maxUnits).Draw(t, "units"), rapid.Uint64Range(0, 1<<40).Draw(t, "price")
		u := build(t, c, p)
		spends, pays, err := c.Reads(u)
		if err != nil || spends[0] != ledger.NumberedAnchor(p.Payer.Address, p.Number) || pays[0].Amount != p.Amount || pays[0].To != p.To {
			t.Fatalf("reads %v, %+v, %v", spends, pays, err)
		}
		changed := slices.Clone(u.Bytes)
		changed[rapid.IntRange(0, len(changed)-1).Draw(t, "byte")] ^= 1 << rapid.IntRange(0, 7).Draw(t, "bit")
		v := u
		v.Bytes = changed
		if _, _, err := c.Reads(v); !errors.Is(err, chains.ErrUnsigned) {
			t.Fatalf("a changed byte: %v", err)
		}
		v.Inputs = slices.Clone(u.Inputs)
		for i := range v.Inputs {
			v.Inputs[i].Message = changed
		}
		if s, q, err := c.Reads(v); err == nil && reflect.DeepEqual(s, spends) && reflect.DeepEqual(q, pays) {
			if o, err := parse(changed); err != nil || o.amount != units(p.Amount) || o.number != p.Number {
				t.Fatalf("read as the same payment: %+v, %v", o, err)
			}
		}
	})
}

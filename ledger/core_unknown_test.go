package ledger_test

import (
	"bytes"
	"fmt"
	"strings"
	"testing"

	. "github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	. "github.com/coffer-network/coffer/ledger/internal/ledgertest"
	"github.com/coffer-network/coffer/ledger/internal/storage"
)

// A protocol version rejects what it does not know, permanently and from any sender. A later binary that accepted it
// under the same version would diverge from the others.

// anyMap is a CBOR map that can have more fields than its type.
type anyMap map[uint64]any

// widened is the encoding of v, which is a struct, with one field more.
func widened(t *testing.T, v any, key uint64, value any) anyMap {
	t.Helper()
	f := anyMap{}
	if err := storage.DecMode.Unmarshal(Marshal(v), &f); err != nil {
		t.Fatal(err)
	}
	f[key] = value
	return f
}

func TestUnknownCommands(t *testing.T) {
	c, _, borrower := Lent(t)
	intent := borrower.Sign(c.Text(borrower, address.Command{Action: address.ActionCancel}))
	said := NewAttestation(c.Keys[0], c.State.Cluster, 1<<40, KindClock, Clock{Millis: c.State.Millis})
	good := Marshal(Command{Attestation: said})
	long := NewAttestation(c.Keys[0], c.State.Cluster, 1<<40, KindClock, make([]byte, MaxCommand))
	scheme := *intent
	scheme.Text += "\xff"
	for name, raw := range map[string][]byte{
		"nothing":                          nil,
		"null":                             {0xf6},
		"an empty map":                     Marshal(anyMap{}),
		"a list":                           Marshal([]any{intent, said}),
		"both":                             Marshal(Command{Intent: intent, Attestation: said}),
		"field 3 alone":                    Marshal(anyMap{3: anyMap{1: 2}}),
		"field 4 alone":                    Marshal(anyMap{4: []uint64{1}}),
		"field 3 beside an attestation":    Marshal(widened(t, Command{Attestation: said}, 3, 0)),
		"field 4 beside a request":         Marshal(widened(t, Command{Intent: intent}, 4, "x")),
		"field 0":                          Marshal(widened(t, Command{Intent: intent}, 0, nil)),
		"field 6 of a request":             Marshal(anyMap{1: widened(t, intent, 6, 1)}),
		"field 7 of an attestation":        Marshal(anyMap{2: widened(t, said, 7, []byte{1})}),
		"field 4 of a scheme's extras":     Marshal(anyMap{1: widened(t, intent, 4, anyMap{4: "x"})}),
		"a request without its extras":     Marshal(anyMap{1: anyMap{1: intent.Scheme, 2: intent.Text, 3: intent.Signature}}),
		"a trailing byte":                  append(bytes.Clone(good), 0),
		"one byte less":                    good[:len(good)-1],
		"a length longer than due":         append([]byte{0xb8, 0x01}, good[1:]...),
		"an open map":                      append(append([]byte{0xbf}, good[1:]...), 0xff),
		"a tag":                            append([]byte{0xc1}, good...),
		"a doubled key":                    append(append([]byte{0xa2}, good[1:]...), good[1:]...),
		"text that is no UTF-8":            Marshal(Command{Intent: &scheme}),
		"more bytes than a command may be": Marshal(Command{Attestation: long}),
		"zeros, as many as may be":         make([]byte, MaxCommand),
		"zeros, one more":                  make([]byte, MaxCommand+1),
	} {
		before := Frame(c.State)
		if code := c.Raw(raw); code != Malformed || Frame(c.State) != before {
			t.Errorf("%s: %s, want %s and nothing changed", name, code, Malformed)
		}
	}
}

func TestUnknownAttestations(t *testing.T) {
	c, _, _ := Lent(t)
	for kind := range 256 {
		known := kind > 0 && Kind(kind) <= KindWiped
		if !known && kind > 40 && kind%50 != 0 && kind != 255 {
			continue
		}
		for _, body := range []any{anyMap{}, anyMap{1: 1, 99: 1}, []anyMap{{99: 1}}, nil} {
			if code := c.Say(0, Kind(kind), body); code != Malformed {
				t.Errorf("kind %d, body %v: %s", kind, body, code)
			}
		}
	}
	for name, body := range map[Kind]any{
		KindClock:  widened(t, Clock{Millis: c.State.Millis}, 2, 0),
		KindPause:  widened(t, Pause{}, 2, false),
		KindPrice:  []anyMap{widened(t, PriceReport{Asset: "btc", Round: nextRound(c), Price: Num("1"), Observed: c.State.Millis}, 5, 1)},
		KindHeight: []anyMap{widened(t, HeightReport{Chain: Bitcoin, Height: 1, Hash: "x"}, 4, 1)},
		KindInflow: widened(t, InflowFact{Chain: Bitcoin}, 8, 1),
		KindGaveUp: widened(t, GaveUp{Batch: 1}, 4, 1),
	} {
		if code := c.Say(1, name, body); code != Malformed {
			t.Errorf("kind %d with a field more: %s", name, code)
		}
	}
}

func TestUnknownProposals(t *testing.T) {
	c, _, _ := Lent(t)
	an, seats := &OutflowAct{Batch: 1, Outcome: VoteRefund}, &Seats{}
	for kind := range 256 {
		if k := ProposalKind(kind); k >= ProposeSet && k <= ProposeResume || k >= ProposeAdmit && k <= ProposeRekey || k.ActsOn() {
			continue
		} else if kind > 40 && kind%50 != 0 && kind != 255 {
			continue
		}
		for _, p := range []Proposal{{}, {Seats: seats}, {Act: an}, {Flag: FlagHalt}, {Pool: "btc"}} {
			p.Kind, p.Text = ProposalKind(kind), "because"
			if code := c.Propose(0, p); code != Malformed {
				t.Errorf("%+v: %s", p, code)
			}
		}
	}
	for name, p := range map[string]Proposal{
		"no flag":             StopProposal("btc", 0),
		"flag 6":              StopProposal("btc", 6),
		"an act's outcome":    ActProposal(ProposeLeaveHold, OutflowAct{Batch: 1, Outcome: "burn", TxID: "x"}),
		"an outcome of none":  ActProposal(ProposeCancel, OutflowAct{Batch: 1, Outcome: VotePaid}),
		"a halt for a pause":  {Kind: ProposeLift, Text: "x", Pool: "btc", Flag: FlagPaused, Halt: "x"},
		"a text of two lines": {Kind: ProposeResume, Text: "a\nb"},
	} {
		if code := c.Propose(0, p); code != Malformed {
			t.Errorf("%s: %s", name, code)
		}
	}
	good := SetProposal("btc", "ltv", "7600")
	for name, body := range map[string]any{
		"a field more in a vote":     widened(t, Vote{Hash: good.Hash(), Yes: true, Proposal: &good}, 4, 1),
		"a field more in a proposal": anyMap{1: good.Hash(), 2: true, 3: widened(t, good, 7, "x")},
		"a field more in a change":   anyMap{1: good.Hash(), 2: true, 3: widened(t, good, 3, []anyMap{{1: "btc", 2: "ltv", 3: "7600", 4: 1}})},
		"a field more in an act":     anyMap{1: good.Hash(), 2: true, 3: widened(t, good, 20, widened(t, an, 12, 1))},
		"a field more in seats":      anyMap{1: good.Hash(), 2: true, 3: widened(t, good, 10, widened(t, seats, 99, 1))},
	} {
		if code := c.Say(0, KindVote, body); code != Malformed {
			t.Errorf("%s: %s", name, code)
		}
	}
	for _, name := range []string{
		"rules", "rules_version", "version", "fee_bps", "min_debt", "emode_id", "emode", "oracle", "LTV", "ltv ", "", "round_seconds", "lift_seconds", "set_seconds",
		"lower_seconds", "step_seconds", "socialise_seconds", "proposal_seconds", "admit_seconds", "seat_seconds", "rollback_seconds",
		"payout_delay_seconds", "loan_window_seconds", "loan_slippage_bps", "allow_no_fault_tolerance", "bond", "screening",
	} {
		for _, pool := range []string{"", "btc"} {
			if code := c.Propose(0, SetProposal(pool, name, "1")); code != BadParam {
				t.Errorf("parameter %q of %q: %s", name, pool, code)
			}
		}
	}
	for _, value := range []string{"", "07600", "7600 ", "7.6", "1e3", "-1", "+7600", "0x1", "18446744073709551616", "true"} {
		if code := c.Propose(0, SetProposal("btc", "ltv", value)); code != BadParam {
			t.Errorf("ltv %q: %s", value, code)
		}
	}
}

func TestUnknownRequests(t *testing.T) {
	c, _, borrower := Lent(t, func(g *Genesis) { g.Wallets = []string{"icp:test"} })
	ask := func(name, text string, want Code) {
		t.Helper()
		if code := c.Run(Command{Intent: borrower.Sign(text)}); code != want {
			t.Errorf("%s: %s, want %s", name, code, want)
		}
	}
	good := func() string { return c.Text(borrower, c.BorrowUSDT("1000000000")) }
	lines := strings.Split(good(), "\n")
	for i := range len(lines) + 1 {
		for _, line := range []string{"Memo: x", "", lines[min(i, len(lines)-1)]} {
			more := append(append(append([]string{}, lines[:i]...), line), lines[i:]...)
			ask(fmt.Sprintf("line %d: %q", i, line), strings.Join(more, "\n"), Malformed)
		}
		if i > 0 && i < len(lines) {
			ask(fmt.Sprintf("without line %d", i), strings.Join(append(append([]string{}, lines[:i]...), lines[i+1:]...), "\n"), Malformed)
		}
	}
	for _, action := range []string{"Reimburse", "Swap", "Transfer", "Flash loan", "borrow", "Borrow ", "", "Supply", "Repay", "Vote", "Delegate", "Close account"} {
		ask(action, strings.Replace(good(), address.ActionBorrow, action, 1), Malformed)
		ask(action+", no fields", strings.Replace(c.Text(borrower, address.Command{Action: address.ActionCancel}), address.ActionCancel, action, 1), Malformed)
	}
	ask("more than a text may be", good()+strings.Repeat(" ", address.MaxText), Malformed)
	for _, scheme := range []string{"", "pgp", "BIP322", "bip322-full", "eip1271", "passkey", "near", "cosmos-adr36", "aptos", "tron", "schnorr", address.SchemeICEd25519} {
		in := borrower.Sign(good())
		in.Scheme = scheme
		if code := c.Run(Command{Intent: in}); code != SchemeUnsupported {
			t.Errorf("scheme %q: %s", scheme, code)
		}
	}
	for _, to := range []string{
		"eip155:1:" + PayeeETH, "eip155:1337:" + strings.ToLower(PayeeETH), "eip155:1337:0x" + strings.Repeat("0", 40), "cosmos:hub:cosmos1x", "sui:mainnet:0x1",
		"solana:5eykt4UsFv8P8NJdTREpY1vzqKqZKvdp:1nc1nerator11111111111111111111111111111111", "icp:test:aaaaa-aa",
		BitcoinCAIP2 + ":" + PayeeBTC(1), "eip155:1337:vitalik.eth", "eip155:1337:x",
	} {
		ask(to, strings.Replace(good(), EthereumCAIP2+":"+PayeeETH, to, 1), DestinationRefused)
	}
	pay := c.Payout(address.ActionWithdraw, "btc", "1000000", PayeeBTC(1), "10000")
	for _, to := range []string{
		"bcrt1p" + strings.Repeat("q", 58), "bcrt1zw508d6qejxtdg4y5r3zarvaryvqfj8n8k", "bcrt1pfeesnyr2tx", "1BitcoinEaterAddressDontSendf59kuE",
		"bc1qw508d6qejxtdg4y5r3zarvary0c5xw7kv8f3t4", strings.ToUpper(PayeeBTC(1)), "lnbcrt1x", "sp1qq", "x",
	} {
		ask(to, strings.Replace(c.Text(borrower, pay), PayeeBTC(1), to, 1), DestinationRefused)
	}
	for _, wallet := range []string{"near:testnet:alice.near", "cosmos:hub:cosmos1x", "eip155:5:" + PayeeETH, "icp:other:aaaaa-aa", "icp:test:xyz", BitcoinCAIP2 + ":x"} {
		text := c.Text(borrower, address.Command{Action: address.ActionLinkWallet, NewWallet: ETHWallet(6).ID})
		ask("wallet "+wallet, strings.Replace(text, ETHWallet(6).ID.String(), wallet, 1), Malformed)
	}
}

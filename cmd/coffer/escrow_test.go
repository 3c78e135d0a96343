package main

import (
	"bytes"
	"context"
	"encoding/base64"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/btcsuite/btcd/btcec/v2"
	"github.com/btcsuite/btcd/btcutil/psbt"
	"github.com/btcsuite/btcd/txscript"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/escrow"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/node/api"
	"github.com/coffer-network/coffer/node/api/apitest"
	"github.com/coffer-network/coffer/node/api/client"
	"github.com/coffer-network/coffer/node/api/client/escrowwallet"
)

// escrowCLI is a borrower's command line, in a directory of its own, with a cluster that offers escrow loans. The
// wallet's eth key controls the lender's account.
type escrowCLI struct {
	payeeCLI
	lose *atomic.Bool                                // The answer to the next request is lost.
	lie  *atomic.Pointer[func(*client.EscrowDetail)] // It changes the node's report of an escrow.
}

func newEscrowCLI(t *testing.T) escrowCLI {
	c := escrowCLI{payeeCLI{Cluster: apitest.NewWithKeys(t, apitest.WithEscrows), t: t}, new(atomic.Bool), new(atomic.Pointer[func(*client.EscrowDetail)])}
	node := api.New(c.Cluster, api.Config{History: c.History()})
	srv := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		answer := httptest.NewRecorder()
		switch lie := c.lie.Load(); {
		case r.URL.Path == "/v1/requests" && c.lose.CompareAndSwap(true, false):
			node.ServeHTTP(answer, r)
			_, _ = io.WriteString(w, "{")
		case lie != nil && strings.HasSuffix(r.URL.Path, "/escrow"):
			node.ServeHTTP(answer, r)
			var e client.EscrowDetail
			if err := json.Unmarshal(answer.Body.Bytes(), &e); err != nil || e.Account == "" {
				node.ServeHTTP(w, r)
				return
			}
			(*lie)(&e)
			_ = json.NewEncoder(w).Encode(e)
		default:
			node.ServeHTTP(w, r)
		}
	}))
	t.Cleanup(srv.Close)
	t.Chdir(t.TempDir())
	t.Setenv("COFFER_API", srv.URL)
	t.Setenv("COFFER_WALLET", "wallet.json")
	c.succeeds("wallet new")
	c.account = c.accountOf("account open --with eth")
	c.Deposit(c.account, "usdt.eth", ledger.PurposeSupply, 100_000_000_000)
	c.Mine(ledger.Bitcoin, 200)
	return c
}

func (c escrowCLI) height() uint64 {
	tip, _ := c.View().Tips.Get(ledger.Bitcoin)
	return tip.Height
}

const escrowTerms = "escrow open 10000 usdt.eth --collateral 0.5 --days 30 --to " + ethPayee + " --refund-to " + btcPayee

func (c escrowCLI) openLine() string {
	return fmt.Sprintf("%s --height %d --guardian %s", escrowTerms, c.height(), strings.Join(apitest.EscrowGuardians(), ","))
}

func (c escrowCLI) grantedEscrow() string {
	c.t.Helper()
	id := c.accountOf(c.openLine())
	c.GrantEscrow(id)
	return id
}

// prints runs a command that must succeed and print each of the texts.
func (c escrowCLI) prints(line string, texts ...string) string {
	c.t.Helper()
	stdout, stderr := c.succeeds(line)
	for _, text := range texts {
		if !strings.Contains(stdout+stderr, text) {
			c.t.Errorf("%s does not print %q:\n%s%s", line, text, stdout, stderr)
		}
	}
	return stdout
}

var taprootAddress = regexp.MustCompile(`bcrt1p\w{58}`)

// showsNoAddress fails if a command prints a Taproot address, as an escrow has.
func (c escrowCLI) showsNoAddress(lines ...string) {
	c.t.Helper()
	for _, line := range lines {
		for _, format := range []string{"", " --json"} {
			stdout, stderr, err := c.run(line + format)
			if text := fmt.Sprint(stdout, stderr, err); taprootAddress.MatchString(text) {
				c.t.Errorf("%s%s shows an address:\n%s", line, format, text)
			}
		}
	}
}

// hidesAddress tries every command that reads an escrow loan.
func (c escrowCLI) hidesAddress(id string) {
	c.t.Helper()
	for _, command := range []string{"escrow show", "escrow open", "escrow kit", "escrow release --print", "position", "history", "activities", "deposit-address btc", "repay usdt.eth"} {
		c.showsNoAddress(command + " --account " + id)
	}
	c.showsNoAddress("show "+id, "escrow show", "position")
	if stdout, _ := c.succeeds("account --json --account " + id); strings.Contains(stdout, c.Escrow(id).Address) || strings.Contains(stdout, `"purpose":"supply"`) {
		c.t.Errorf("coffer account shows an address for collateral: %s", stdout)
	}
}

func TestEscrowLoanFromOpeningToRelease(t *testing.T) {
	c := newEscrowCLI(t)
	c.prints("escrow show", "no escrow loan", "2 of 3")
	stdout := c.prints(c.openLine()+" --kit copy.txt", "you lose everything", "send 0.50 BTC", "Liquidation penalty  8%",
		"4% a year, fixed", "Total at due date", "total at due date")
	id := regexp.MustCompile(`(?m)^account +(\w+)`).FindStringSubmatch(stdout)[1]
	address := c.Escrow(id).Address
	if kit := readFile(t, "copy.txt"); !strings.Contains(stdout, address) || kit != readFile(t, "wallet.json.escrows/"+id+".txt") || !strings.Contains(kit, address) {
		t.Errorf("the address or a copy of the kit is missing:\n%s", stdout)
	}
	c.prints("position --with eth", "1 open escrow loan", "coffer position --account "+id)
	c.fails("escrow release", "only after the loan has ended")
	c.fails("repay usdt.eth --account "+id, "not granted yet")
	c.fails("deposit-address btc --account "+id, "escrow's own address")

	c.GrantEscrow(id)
	c.prints("escrow show", address, "counts as collateral", "repay before block")
	if stdout := c.prints("position --wait --account "+id, "granted", "liquidation price", "due"); strings.Contains(stdout, "top-up") {
		t.Errorf("position advises a pooled top-up:\n%s", stdout)
	}
	var repayment struct{ Send string }
	var shown client.EscrowDetail
	c.prints("repay usdt.eth --account "+id, "extra day", "coffer escrow release")
	if json.Unmarshal([]byte(c.prints("repay usdt.eth --json --account "+id)), &repayment) != nil || json.Unmarshal([]byte(c.prints("escrow show --json")), &shown) != nil ||
		repayment.Send != shown.Repayment.Amount {
		t.Errorf("repay asks for %s, and the escrow for %+v", repayment.Send, shown.Repayment)
	}

	c.RepayEscrow(id)
	c.prints("escrow show", "closed (repaid)", "promptly")
	c.hidesAddress(id)
	c.prints("history --account "+id, "escrow closed")
	c.prints("show "+id, "closed (repaid)")
	c.prints("position --account "+id, "keeps nothing", "claim usdt.eth --to ADDRESS --account "+id)
	c.prints("claim usdt.eth --to "+ethPayee+" --account "+id, "accepted")
	c.fails("escrow release --to "+address, "escrow's own address")
	c.fails("escrow release --fee-rate 5000", "--allow-high-fee")
	c.fails("escrow release --fee-rate fast", "sat/vB")
	c.fails("escrow release --to "+ethPayee, "--to")
	printed := c.prints("escrow release --print --fee-rate 2.5sat/vB", "promptly", "(2.50 sat/vB)", btcPayee)
	c.prints("escrow release --fee-rate 2,5", "was sent")
	c.prints("escrow release --fee-rate 9", "was sent")
	if sent := c.Releases(); len(sent) != 2 || !strings.Contains(printed, hex.EncodeToString(sent[0])) || bytes.Equal(sent[0], sent[1]) {
		t.Errorf("the node got %d releases, want the printed one and its replacement", len(sent))
	}

	// A lost kit is rebuilt, and a second loan never takes the first one's file.
	if err := os.RemoveAll("wallet.json.escrows"); err != nil {
		t.Fatal(err)
	}
	c.fails("escrow kit --out wallet.json", "will not be overwritten")
	if c.prints("escrow kit --out rebuilt.txt", "compare"); readFile(t, "rebuilt.txt") != readFile(t, "copy.txt") {
		t.Error("the rebuilt kit differs")
	}
	second := c.accountOf(c.openLine())
	c.fails("escrow show", "--account "+second)
}

func TestEscrow05_ALyingNodeShowsNoAddress(t *testing.T) {
	c := newEscrowCLI(t)
	stranger, _ := btcec.PrivKeyFromBytes([]byte{7})
	guardians := apitest.EscrowGuardians()
	c.fails(escrowTerms, "--height")
	c.fails(escrowTerms+" --yes --height 200", "--guardian")
	c.fails(c.openLine()+" --height 1,000", "not within 144 blocks")
	c.fails(c.openLine()+" --guardian "+escrowwallet.PublicKey(stranger), "does not list")
	c.fails(strings.TrimSuffix(c.openLine(), ","+guardians[2]), "not confirmed")
	if n := c.View().Escrows.Len(); n != 0 {
		t.Fatalf("%d loans were signed without a confirmation", n)
	}

	key, _ := c.View().Keys.Get("ecdsa-1")
	type terms = escrow.Terms
	for cause, change := range map[string]func(*terms, *[]byte){
		"cluster":         func(t *terms, _ *[]byte) { t.Cluster = "other/" + strings.Repeat("1", 32) },
		"generation":      func(t *terms, _ *[]byte) { t.Generation++ },
		"another account": func(t *terms, _ *[]byte) { t.Account = strings.Repeat("b", 32) },
		"borrower's key":  func(t *terms, _ *[]byte) { t.Key = escrowwallet.PublicKey(stranger) },
		"guardians": func(t *terms, _ *[]byte) {
			t.Guardians = slices.Sorted(slices.Values(append(t.Guardians[1:], escrowwallet.PublicKey(stranger))))
		},
		"quorum":   func(t *terms, _ *[]byte) { t.Quorum++ },
		"height":   func(t *terms, _ *[]byte) { t.Opened, t.Exit = t.Opened-150, t.Exit-150 },
		"duration": func(t *terms, _ *[]byte) { t.Exit++ },
		"asset":    func(t *terms, _ *[]byte) { t.Asset = "eth" },
		"amount":   func(t *terms, _ *[]byte) { t.Amount = fixed.New(10_000_000_001) },
		"decimals": func(t *terms, _ *[]byte) { t.Decimals-- },
		"refund address": func(t *terms, _ *[]byte) {
			t.RefundTo = strings.Replace(t.RefundTo, btcPayee, "mipcBbFg9gMiCh81Kj8tqqdgoZub1ZJRfn", 1)
		},
		"threshold":       func(t *terms, _ *[]byte) { t.Threshold-- },
		"bonus":           func(t *terms, _ *[]byte) { t.Bonus++ },
		"rate limit":      func(t *terms, _ *[]byte) { t.RateLimit++ },
		"fee rate":        func(t *terms, _ *[]byte) { t.FeeRate++ },
		"does not follow": func(_ *terms, master *[]byte) { *master = stranger.PubKey().SerializeCompressed() },
	} {
		c.lie.Store(new(func(e *client.EscrowDetail) { // The address fits the lie.
			master := key.Pub
			change(&e.Terms, &master)
			contract, err := escrow.New(e.Terms, master)
			if err != nil {
				t.Error(err)
				return
			}
			e.Address = contract.Address()
		}))
		stdout, stderr, err := c.run(c.openLine())
		if text := fmt.Sprint(stdout, stderr, err); err == nil || !strings.Contains(err.Error(), cause) || taprootAddress.MatchString(text) {
			t.Errorf("a lie that should give %q gives:\n%s", cause, text)
		}
		c.showsNoAddress("escrow show", "escrow kit --out kit.txt")
	}
	if kits, _ := filepath.Glob("wallet.json.escrows/*.txt"); len(kits) > 0 || fileExists("kit.txt") {
		t.Errorf("a kit was saved: %v", kits)
	}

	// A later lie contradicts the kit.
	c.lie.Store(nil)
	id := c.accountOf(c.openLine())
	c.lie.Store(new(func(e *client.EscrowDetail) { e.Terms.Bonus++ }))
	c.fails("escrow show --account "+id, "other terms")
}

func fileExists(name string) bool {
	_, err := os.Stat(name)
	return err == nil
}

// signPSBT signs a PSBT file as an outside wallet does, from the file's contents alone, and returns the new file.
func signPSBT(t *testing.T, file string, key *btcec.PrivateKey) string {
	t.Helper()
	p, err := psbt.NewFromRawBytes(strings.NewReader(readFile(t, file)), true)
	if err != nil {
		t.Fatal(err)
	}
	spent := txscript.NewMultiPrevOutFetcher(nil)
	for i, in := range p.Inputs {
		spent.AddPrevOut(p.UnsignedTx.TxIn[i].PreviousOutPoint, in.WitnessUtxo)
	}
	for i, in := range p.Inputs {
		leaf, origin := txscript.NewBaseTapLeaf(in.TaprootLeafScript[0].Script), in.TaprootBip32Derivation[0]
		sig, err := txscript.RawTxInTapscriptSignature(p.UnsignedTx, txscript.NewTxSigHashes(p.UnsignedTx, spent), i,
			in.WitnessUtxo.Value, in.WitnessUtxo.PkScript, leaf, txscript.SigHashDefault, key)
		if err != nil {
			t.Fatal(err)
		}
		p.Inputs[i].TaprootScriptSpendSig = []*psbt.TaprootScriptSpendSig{{XOnlyPubKey: origin.XOnlyPubKey, LeafHash: origin.LeafHashes[0], Signature: sig}}
	}
	text, err := p.B64Encode()
	if err != nil {
		t.Fatal(err)
	}
	raw, _ := base64.StdEncoding.DecodeString(text)
	return tempFile(t, "signed.psbt", string(raw))
}

// nextCommand returns the command that an output ends with, for a signed file.
func nextCommand(stdout, signed string) string {
	return strings.Replace(stdout[strings.LastIndex(stdout, "  coffer ")+len("  coffer "):], "SIGNED_FILE", signed, 1)
}

func TestEscrow05_AnOutsideWalletMustSignTheProbe(t *testing.T) {
	c := newEscrowCLI(t)
	key, _ := btcec.PrivKeyFromBytes([]byte{42})
	open := c.openLine() + " --key " + hex.EncodeToString(key.PubKey().SerializeCompressed())
	asked := c.prints(open+" --psbt probe.psbt", "Send no coins yet")
	id := c.accountOf(open)
	c.hidesAddress(id)
	c.fails("escrow kit --out kit.txt", "has not been funded")
	for signed, cause := range map[string]string{"probe.psbt": "has not signed", signPSBT(t, "probe.psbt", txscript.TweakTaprootPrivKey(*key, nil)): "untweaked"} {
		c.fails(nextCommand(asked, signed), cause)
		c.showsNoAddress(nextCommand(asked, signed), "escrow show")
	}
	finish := nextCommand(asked, signPSBT(t, "probe.psbt", key))
	c.fails(finish+" --kit "+os.DevNull, "the recovery kit is not saved")
	c.showsNoAddress(finish+" --kit missing/kit.txt", "escrow show")
	c.prints(finish+" --kit kit.txt", c.Escrow(id).Address)
	if n := c.View().Escrows.Len(); n != 1 {
		t.Errorf("%d loans were opened", n)
	}

	// The kit and the outside wallet are enough for the release and for the exit.
	c.GrantEscrow(id)
	coin := c.FundEscrow(id, 200_000)
	c.RepayEscrow(id)
	c.fails("escrow release", "--psbt")
	c.fails("escrow kit --export-key key.wif", "not in this wallet file")
	t.Setenv("COFFER_WALLET", "none.json")
	release := c.prints("escrow release --kit kit.txt --psbt release.psbt", "2, worth 0.502 BTC")
	release = nextCommand(release, signPSBT(t, "release.psbt", key))
	c.fails(release+" --fee-rate 77", "another destination or fee")
	c.prints(release, "was sent")
	c.prints("escrow release --kit kit.txt --key-file "+tempFile(t, "key", escrowwallet.WIF(key, "regtest")+"\r\n")+" --coin "+strings.ToUpper(coin.Outpoint), "1, worth 0.002 BTC")

	t.Setenv("COFFER_API", "")
	exit := "escrow exit kit.txt --coin " + coin.Outpoint
	c.fails("escrow exit kit.txt", "--bitcoin")
	c.fails(exit, "exact amount")
	c.fails(exit+"=0.002", "--fee-rate")
	c.fails(exit+"=0.002 --fee-rate 3 --key-file "+escrowwallet.WIF(key, "regtest"), "name of a file")
	c.prints(nextCommand(c.prints(exit+"=0.002 --fee-rate 3 --psbt exit.psbt"), signPSBT(t, "exit.psbt", key)), "sendrawtransaction", "only once block")
}

func TestEscrowOpeningContinuesAfterALostAnswer(t *testing.T) {
	c := newEscrowCLI(t)
	c.lose.Store(true)
	c.fails(c.openLine(), "outcome is not known")
	c.showsNoAddress("escrow show")
	c.prints("escrow show", "finish opening")
	if id := c.accountOf(c.openLine()); c.View().Escrows.Len() != 1 || !fileExists("wallet.json.escrows/"+id+".txt") || fileExists("wallet.json.sent") {
		t.Errorf("%d loans were opened, or the opening is not finished", c.View().Escrows.Len())
	}
}

func TestEscrowThatCannotBeGrantedShowsNoAddress(t *testing.T) {
	for name, end := range map[string]func(escrowCLI){
		"lapsed":  func(c escrowCLI) { c.Wait(25 * time.Hour) },
		"new key": func(c escrowCLI) { c.Rekey() },
	} {
		t.Run(name, func(t *testing.T) {
			c := newEscrowCLI(t)
			verified := c.accountOf(c.openLine())
			unfinished := c.accountOf(c.openLine() + " --key 02" + escrowwallet.PublicKey(new(btcec.PrivateKey{Key: *new(btcec.ModNScalar).SetInt(5)})))
			end(c)
			c.hidesAddress(verified)
			c.fails("escrow open --account "+unfinished, "can no longer be granted")
		})
	}
}

func TestEscrowIsLiquidatedByHand(t *testing.T) {
	c := newEscrowCLI(t)
	id := c.grantedEscrow()
	c.Mine(ledger.Bitcoin, escrow.MinBlocks+200)
	c.Wait(0)
	c.prints("escrow show", "repay it now")
	c.showsNoAddress("escrow show")
	c.fails("liquidate 5 usdt.eth btc "+id+" --with eth --to "+btcPayee, "liquidated whole")
	c.fails("liquidate max usdt.eth btc "+id+" --with eth", "--to ADDRESS")
	c.prints("liquidate max usdt.eth btc "+id+" --with eth --to "+btcPayee, "once the guardians have signed", "refunded")
	c.CollectEscrow(id)
	c.prints("escrow show --account "+id, "closed (liquidated)", "surplus for you")
}

// liquidatorOutput passes each event of a running liquidator to a function.
type liquidatorOutput func(event string)

func (on liquidatorOutput) Write(line []byte) (int, error) {
	on(string(line))
	return len(line), nil
}

func TestLiquidatorRestsAfterEachRefundOfAnEscrow(t *testing.T) {
	c := newEscrowCLI(t)
	id := c.grantedEscrow()
	c.Mine(ledger.Bitcoin, escrow.MinBlocks+200)
	c.Wait(0)
	const plain = "liquidator --with eth --once"
	const bot = plain + " --escrow --withdraw-to btc=" + btcPayee
	c.fails(plain+" --escrow", "--escrow-to")
	c.fails(plain+" --escrow-to "+btcPayee, "require --escrow")
	c.prints(plain)
	c.prints(bot+" --escrow-margin 9%", "UNPROFITABLE")
	for _, rest := range []time.Duration{time.Hour, 2 * time.Hour} { // Each run starts without a memory.
		c.prints(bot, "liquidated the escrow loan "+id)
		c.Wait(time.Hour + time.Minute)
		c.Wait(rest - 10*time.Minute)
		if c.prints(bot, "GUARDIANS_REFUSED"); c.Escrow(id).Phase != ledger.EscrowActive {
			t.Fatalf("the bot did not rest for %s", rest)
		}
		c.Wait(15 * time.Minute)
	}

	ctx, stop := context.WithTimeout(t.Context(), time.Minute)
	defer stop()
	var events []string
	_ = execute(ctx, liquidatorOutput(func(line string) {
		var e struct{ Event string }
		if err := json.Unmarshal([]byte(line), &e); err != nil {
			t.Error(err)
		}
		switch events = append(events, e.Event); {
		case e.Event == "seized" && !slices.Contains(events, "refunded"):
			c.Wait(time.Hour + time.Minute)
		case e.Event == "skipped":
			c.Wait(4*time.Hour + 5*time.Minute)
		case e.Event == "seized":
			c.CollectEscrow(id)
		case e.Event == "collected":
			stop()
		}
	}), io.Discard, strings.Fields("liquidator --with eth --every 1s --json --escrow --escrow-to "+btcPayee)...)
	if got, want := strings.Join(events, " "), "watching seized refunded skipped seized collected stopped"; got != want {
		t.Errorf("the events are %q, want %q", got, want)
	}
}

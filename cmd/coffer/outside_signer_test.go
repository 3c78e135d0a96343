package main

import (
	"encoding/hex"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/btcsuite/btcd/btcec/v2"
	"github.com/coffer-network/coffer/cmd/coffer/internal/session"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/node/api/client"
	"github.com/spf13/cobra"
)

// outsideWalletMain is a sign command. It signs with the key in $OUTSIDE_KEYS that has the address $COFFER_SIGNER.
func outsideWalletMain() {
	wallet := must(client.LoadWallet(os.Getenv("OUTSIDE_KEYS")))
	for _, name := range client.SignerNames() {
		signer, err := wallet.Signer(name)
		if err != nil || signer.ID().Address != os.Getenv("COFFER_SIGNER") {
			continue
		}
		out := must(signer.Sign(string(must(io.ReadAll(os.Stdin)))))
		if k, ok := signer.(interface{ PublicKeyDER() []byte }); ok {
			out = fmt.Sprintf(`{"signature": %q, "publicKey": "%x"}`, out, k.PublicKeyDER())
		}
		fmt.Fprintln(os.Stdout, out)
	}
}

// useOutsideWallet makes new keys that only the sign command knows, and leaves coffer without a wallet file or a pin.
func useOutsideWallet(t *testing.T) *client.Wallet {
	t.Helper()
	wallet := must(client.NewWallet(must(client.LoadWallet(os.Getenv("COFFER_WALLET"))).Pin()))
	t.Setenv("OUTSIDE_KEYS", filepath.Join(t.TempDir(), "keys.json"))
	if err := wallet.Save(os.Getenv("OUTSIDE_KEYS")); err != nil {
		t.Fatal(err)
	}
	t.Setenv("COFFER_WALLET", filepath.Join(t.TempDir(), "coffer", "wallet.json"))
	t.Setenv("COFFER_SIGN_COMMAND", "outside-wallet")
	return wallet
}

// outsideAccount opens an account with 1 BTC for an outside wallet. It also returns the flag that selects the wallet.
func outsideAccount(t *testing.T) (c escrowCLI, wallet *client.Wallet, flag string) {
	t.Helper()
	c = newEscrowCLI(t)
	wallet = useOutsideWallet(t)
	flag, c.account = " --signer "+wallet.SignerBTC().ID().Address, wallet.Pin().AccountOf(wallet.SignerBTC().ID())
	c.prints("account open"+flag, c.account, "now pinned", wallet.Pin().Genesis, strings.ReplaceAll(client.MessageLengths, ". ", ".\n"))
	c.Deposit(c.account, "btc", ledger.PurposeSupply, 100_000_000)
	return c, wallet, flag
}

func (c escrowCLI) addressOf(account, chain string, purpose ledger.Purpose) string {
	at, _ := c.View().AddressOf(account, chain, purpose)
	return at.Address
}

func (c escrowCLI) nonce() uint64 {
	account, _ := c.View().Accounts.Get(c.account)
	return account.Nonce
}

func TestEverySigningCommandAcceptsAnOutsideSigner(t *testing.T) {
	signNoSingleRequest := []string{"coffer liquidator", "coffer custodian run", "coffer escrow release", "coffer escrow exit"}
	signing := 0
	for _, c := range visibleCommands(newRootCmd()) {
		has := func(name string) bool { f := c.Flags().Lookup(name); return f != nil && !f.Hidden }
		signs := has("file") && has("yes")
		if slices.Contains(signNoSingleRequest, c.CommandPath()) || !signs && !has("with") {
			continue
		}
		if !has("signer") || !has("pin") || has("sign-command") != signs {
			t.Errorf("%s needs session.SignerFlags(cmd, %v)", c.CommandPath(), signs)
		}
		if signs {
			signing++
		}
	}
	if signing < 20 {
		t.Errorf("only %d signing commands were found", signing)
	}
}

func TestOutsideSignerBorrowsRepaysAndWithdraws(t *testing.T) {
	c, wallet, flag := outsideAccount(t)
	c.prints("deposit-address btc"+flag, c.addressOf(c.account, "btc", ledger.PurposeSupply), strings.ReplaceAll(client.MessageLengths, ". ", ".\n"))
	c.prints("borrow 1000 usdt.eth --to "+ethPayee+flag, "Expires: "+address.FormatTime(int64(c.View().Time()+c.View().Params.ExpirySeconds)))
	c.Settle()
	for _, selection := range []string{flag, " --signer " + wallet.SignerBTC().ID().String(), " --account " + c.account} {
		c.prints("repay usdt.eth"+selection, c.addressOf(c.account, "eth", ledger.PurposeRepay))
		for _, query := range []string{"account", "position", "history", "activities", "deposit-address eth"} {
			c.succeeds(query + selection)
		}
	}
	c.Deposit(c.account, "usdt.eth", ledger.PurposeRepay, 1_100_000_000)
	second := wallet.SignerETH().ID().Address
	c.succeeds("account link " + second + " --new-sign-command outside-wallet" + flag)
	t.Setenv("COFFER_SIGNER", second)
	c.prints("withdraw max btc --account "+c.account+" --to "+btcPayee, "payout")
	c.prints("open-loan 1000 usdt.eth --collateral 0.5 --to "+ethPayee+" --return-to "+btcPayee+flag, "send collateral to", strings.ReplaceAll(client.MessageLengths, ". ", ".\n"))
	c.prints("position"+flag, "1 open simple loan", flag)
	if files := must(os.ReadDir(filepath.Dir(os.Getenv("COFFER_WALLET")))); len(files) != 1 || files[0].Name() != "pin.json" {
		t.Errorf("the commands left %v", files)
	}
}

func TestOutsideSignersOfEveryChain(t *testing.T) {
	c := newPayeeCLI(t)
	wallet := useOutsideWallet(t)
	for _, name := range client.SignerNames() {
		id := must(wallet.Signer(name)).ID()
		if stdout, _ := c.succeeds("account open --json --signer " + id.Address); !json.Valid([]byte(stdout)) || !strings.Contains(stdout, id.String()) {
			t.Errorf("%s: %s", name, stdout)
		}
	}
}

func TestOutsideSignerIsNotAskedAgainAfterALostAnswer(t *testing.T) {
	c, wallet, flag := outsideAccount(t)
	before, second := c.nonce(), " --signer "+wallet.SignerETH().ID().Address
	for _, line := range []string{
		"borrow 1000 usdt.eth --to " + ethPayee + flag,
		"open-loan 1000 usdt.eth --collateral 0.5 --to " + ethPayee + " --return-to " + btcPayee + flag,
		"account open" + second,
	} {
		c.lose.Store(true)
		c.fails(line, "The outcome is not known")
		c.succeeds(line + " --sign-command false")
	}
	if n := c.nonce() - before; n != 1 {
		t.Errorf("the account borrowed %d times", n)
	}
	c.Deposit(wallet.Pin().AccountOf(wallet.SignerETH().ID()), "btc", ledger.PurposeSupply, 1_000_000)
	c.succeeds("cancel" + second)
}

func TestOutsideSignerKeepsAPin(t *testing.T) {
	c, _, flag := outsideAccount(t)
	file := filepath.Join(filepath.Dir(os.Getenv("COFFER_WALLET")), "pin.json")
	c.Rekey()
	c.Tick(5 * time.Second)
	c.prints("deposit-address btc"+flag, c.addressOf(c.account, "btc", ledger.PurposeSupply), "rotated its keys")
	pin := must(client.LoadPin(file))
	if pin.Generation() != 2 {
		t.Errorf("generation %d is stored", pin.Generation())
	}
	c.RekeyUnannounced()
	c.Tick(5 * time.Second)
	c.fails("deposit-address btc"+flag, "coffer wallet repin")
	c.succeeds("wallet repin " + c.View().KeyFingerprint())
	c.prints("deposit-address btc"+flag, c.addressOf(c.account, "btc", ledger.PurposeSupply))

	writeFile(t, file, strings.ReplaceAll(readFile(t, file), pin.Keys[0].MasterPub, "02"))
	c.fails("deposit-address btc"+flag, "does not belong to the pinned cluster")
	c.prints("position --pin other.json"+flag, "now pinned in other.json")
	writeFile(t, file, "{")
	c.fails("deposit-address btc"+flag, "not a valid pin file")
}

func TestOutsideSignerMistakes(t *testing.T) {
	c, wallet, flag := outsideAccount(t)
	before := c.nonce()
	for command, cause := range map[string]string{
		"outside-wallet; exit 3":       "the sign command failed (exit status 3)",
		"true":                         "printed no signature",
		"yes":                          "too long",
		"echo hunter2":                 "printed no valid signature",
		"(cat; echo) | outside-wallet": "with a trailing newline",
	} {
		out, code := runCoffer(t.Context(), "cancel", "--signer", wallet.SignerBTC().ID().Address, "--sign-command", command)
		if code != 1 || !strings.Contains(out, cause) || strings.Contains(out, "hunter2") {
			t.Errorf("%s: exit code %d:\n%s", command, code, out)
		}
	}
	c.fails("cancel --with eth"+flag, "cannot be used together")
	c.fails("cancel --sign-command true", "requires --signer")
	c.fails("cancel --signer=", "--signer is empty")
	c.fails("cancel --signer bcrt1qtypo", "--signer: ")
	c.fails("cancel --account "+c.account, "pass --signer")
	c.fails("account link eth"+flag, "no wallet at")
	c.fails(c.openLine()+flag, "requires --key")
	if c.nonce() != before {
		t.Error("a request was executed")
	}
}

func TestOutsideSignerOpensAndReleasesAnEscrow(t *testing.T) {
	c, _, flag := outsideAccount(t)
	key, _ := btcec.PrivKeyFromBytes([]byte{42})
	open := c.openLine() + flag + " --key " + hex.EncodeToString(key.PubKey().SerializeCompressed())
	c.lose.Store(true)
	c.fails(open, "The outcome is not known")
	t.Setenv("COFFER_SIGN_COMMAND", "false")
	asked := c.prints(open+" --psbt probe.psbt", "Send no coins yet")
	if _, err := os.Stat(os.Getenv("COFFER_WALLET") + ".sent"); err == nil {
		t.Error("the executed request is still saved")
	}
	id := c.accountOf(open)
	c.prints(nextCommand(asked, signPSBT(t, "probe.psbt", key)), c.Escrow(id).Address)
	c.GrantEscrow(id)
	c.succeeds(nextCommand(c.prints("escrow show"+flag, "coffer repay"), ""))
	c.RepayEscrow(id)
	release := c.prints("escrow release --psbt release.psbt" + flag)
	c.succeeds(nextCommand(release, signPSBT(t, "release.psbt", key)))
}

func TestOutsideSignerRedeemsWithoutANode(t *testing.T) {
	b := newBorrower(t)
	b.FoldRoot()
	signer := useOutsideWallet(t).SignerETH().ID()
	acceptClaim := func(w http.ResponseWriter, r *http.Request) bool {
		if r.URL.Path != "/redeem" {
			return r.URL.Path != "/v1/books"
		}
		var in ledger.Intent
		if err := json.NewDecoder(r.Body).Decode(&in); err != nil || !address.VerifySigner(in.Scheme, signer, []byte(in.Text), in.Signature, in.Extras) {
			w.WriteHeader(http.StatusBadRequest)
		}
		fmt.Fprint(w, "{}")
		return true
	}
	b.intercept.Store(&acceptClaim)
	c, line := payeeCLI{t: t}, "redeem --to "+btcPayee+" --signer "+signer.Address+" --guardian "+os.Getenv("COFFER_API")
	c.fails(line, "--genesis")
	c.fails(line+" --genesis "+strings.Repeat("1", 64), "could not download")
	c.succeeds(line + " --account " + strings.Repeat("1", 32) + " --genesis " + b.View().Genesis.Hash().String())
}

// person is the standard error of a command. It calls paste with the last message at each prompt for a signature.
type person struct {
	read  string
	paste func(message string)
}

var markedMessage = regexp.MustCompile(`(?s).*-----BEGIN MESSAGE-----\n(.*)\n-----END MESSAGE-----`)

func (p *person) Write(text []byte) (int, error) {
	p.read += string(text)
	if strings.Contains(string(text), "Paste the signature") {
		p.paste(markedMessage.FindStringSubmatch(p.read)[1])
	}
	return len(text), nil
}

func TestOutsideSignerHoldsNeitherTheTimeoutNorTheLock(t *testing.T) {
	_, wallet, _ := outsideAccount(t)
	signer, input := wallet.SignerBTC(), new(strings.Reader)
	s := &session.Session{Cmd: new(cobra.Command), Timeout: -1} // A timeout that starts before the signature has ended.
	s.Cmd.SetContext(t.Context())
	s.Cmd.SetIn(input)
	s.Cmd.SetErr(&person{paste: func(message string) {
		dir := must(os.Open(filepath.Dir(os.Getenv("COFFER_WALLET"))))
		defer dir.Close()
		if err := syscall.Flock(int(dir.Fd()), syscall.LOCK_EX|syscall.LOCK_NB); err != nil {
			t.Errorf("lock the wallet's directory: %v", err)
		}
		s.Timeout = time.Minute
		input.Reset(must(signer.Sign(message)))
	}})
	node := must(s.Pinned(t.Context()))
	action := must(node.Prepare(t.Context(), address.Command{Action: address.ActionCancel, Signer: signer.ID()}))
	if _, err := s.Send(t.Context(), node, s.NewOutsideSigner(signer.ID(), ""), nil, action, nil, false); err != nil {
		t.Fatal(err)
	}
}

func TestOutsideSignerGetsABoundedLifetime(t *testing.T) {
	const multisig, day = "bcrt1qrp33g0q5c5txsp9arysrx4k6zdkfs4nce4xj0gdcccefvpysxf3qzf4jry", 86_400
	b := newBorrower(t)
	honest := must(must(client.New(os.Getenv("COFFER_API"), nil)).Cluster(t.Context()))
	for _, tc := range []struct {
		signer  string
		claimed uint64
		want    int64
	}{{btcPayee, 120, 120}, {btcPayee, 1 << 62, day}, {multisig, 1 << 62, day}} {
		claim := func(w http.ResponseWriter, r *http.Request) bool {
			cluster := *honest
			cluster.MaxExpirySeconds, cluster.MaxMultisigExpirySeconds = tc.claimed, tc.claimed
			return r.URL.Path == "/v1/cluster" && json.NewEncoder(w).Encode(cluster) == nil
		}
		b.intercept.Store(&claim)
		out, _ := runCoffer(t.Context(), "account", "open", "--signer", tc.signer, "--sign-command", "false")
		if !strings.Contains(out, "Expires: "+address.FormatTime(honest.LedgerTime.Unix()+tc.want)) {
			t.Errorf("%+v:\n%s", tc, out)
		}
	}
}

package main

import (
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/btcsuite/btcd/btcec/v2"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/node/api/client/escrowwallet"
)

// bitcoinCore is a bitcoind on regtest. The command bitcoin-cli on the PATH reaches it.
type bitcoinCore struct {
	t           *testing.T
	url, cookie string
}

func startBitcoinCore(t *testing.T) bitcoinCore {
	daemon, dir := os.Getenv("BITCOIND"), t.TempDir()
	if daemon == "" || testing.Short() {
		t.Skip("it mines 9,000 blocks on $BITCOIND; .ci/bitcoind.sh FOLDER installs one")
	}
	program := filepath.Join(filepath.Dir(daemon), "bitcoin-cli")
	if !fileExists(program) { // .ci/bitcoind.sh writes a launcher for the daemon only.
		launcher := readFile(t, daemon)
		if !strings.HasPrefix(launcher, "#!") {
			t.Skip("there is no bitcoin-cli beside $BITCOIND")
		}
		program = "sh " + tempFile(t, "bitcoin-cli", strings.Replace(launcher, "usr/bin/bitcoind", "usr/bin/bitcoin-cli", 1))
	}
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	b := bitcoinCore{t, "http://" + l.Addr().String(), filepath.Join(dir, "regtest", ".cookie")}
	writeFile(t, filepath.Join(dir, "bitcoin.conf"), fmt.Sprintf("[regtest]\nrpcport=%d\nrpcbind=127.0.0.1\nrpcallowip=127.0.0.1\nlisten=0\ndnsseed=0\nfallbackfee=0.0001\n", l.Addr().(*net.TCPAddr).Port))
	if err := errors.Join(l.Close(), os.WriteFile(filepath.Join(dir, "bitcoin-cli"), fmt.Appendf(nil, "#!/bin/sh\nexec %s -datadir=%s \"$@\"\n", program, dir), 0o700)); err != nil {
		t.Fatal(err)
	}
	t.Setenv("PATH", dir+":"+os.Getenv("PATH"))
	node := exec.CommandContext(t.Context(), daemon, "-regtest", "-datadir="+dir, "-printtoconsole=0")
	if err := node.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = node.Wait() }) // The end of the test kills it.
	b.cli("-rpcwait -rpcwaittimeout=60 createwallet own")
	return b
}

// shell runs a line as a user pastes it.
func (b bitcoinCore) shell(line string) (string, error) {
	out, err := exec.CommandContext(b.t.Context(), "sh", "-c", line).CombinedOutput()
	return strings.TrimSpace(string(out)), err
}

func (b bitcoinCore) must(line string) string {
	b.t.Helper()
	out, err := b.shell(line)
	if err != nil {
		b.t.Fatalf("%.60s: %v: %s", line, err, out)
	}
	return out
}

func (b bitcoinCore) cli(format string, args ...any) string {
	b.t.Helper()
	return b.must("bitcoin-cli -regtest " + fmt.Sprintf(format, args...))
}

func decoded[T any](t *testing.T, text string) (v T) {
	t.Helper()
	if err := json.Unmarshal([]byte(text), &v); err != nil {
		t.Fatal(err)
	}
	return v
}

func (b bitcoinCore) mineTo(height uint64) {
	b.t.Helper()
	b.cli("-rpcclienttimeout=0 generatetoaddress %d %s", height-decoded[uint64](b.t, b.cli("getblockcount")), btcPayee)
}

// fund sends half a bitcoin to an escrow, and has the cluster record the coin.
func (b bitcoinCore) fund(c escrowCLI, id string) {
	b.t.Helper()
	address := c.Escrow(id).Address
	sent := decoded[struct{ TxID string }](b.t, b.cli(`-named send outputs='[{"%s":0.5}]' change_position=1`, address))
	b.cli("generatetoaddress 1 %s", btcPayee)
	height := c.height() + 1
	c.Mine(ledger.Bitcoin, 6)
	c.Say(ledger.KindInflow, ledger.InflowFact{Chain: ledger.Bitcoin, ID: sent.TxID + ":0", Address: address, Asset: "btc", Amount: fixed.New(50_000_000), Height: height, Block: "block"})
}

// received mines a block, and fails unless an address of the node's wallet then has about an amount.
func (b bitcoinCore) received(address string, bitcoin float64) {
	b.t.Helper()
	b.cli("generatetoaddress 1 %s", btcPayee)
	if got := decoded[float64](b.t, b.cli("getreceivedbyaddress %s", address)); got < bitcoin-0.001 || got >= bitcoin {
		b.t.Errorf("the address has received %v BTC, want %v less a fee", got, bitcoin)
	}
}

// kitExit follows the first three steps of a kit's text, and returns its last command.
func (b bitcoinCore) kitExit(kit, to, key string, signElsewhere func(psbt string) string) string {
	b.t.Helper()
	steps := regexp.MustCompile(`(?m)^bitcoin-cli .*$`).FindAllString(kit, -1)
	if len(steps) != 4 {
		b.t.Fatalf("the kit has %d commands", len(steps))
	}
	scan := decoded[struct {
		Total    float64 `json:"total_amount"`
		Unspents []struct {
			TxID string
			Vout int
		}
	}](b.t, b.must(steps[0]))
	const pattern = `{"txid":"TXID","vout":VOUT}`
	var inputs []string
	for _, u := range scan.Unspents {
		inputs = append(inputs, strings.NewReplacer("TXID", u.TxID, "VOUT", fmt.Sprint(u.Vout)).Replace(pattern))
	}
	unsigned := b.must(strings.NewReplacer(pattern, strings.Join(inputs, ","), "YOUR_ADDRESS", to, "AMOUNT_LESS_FEE", fmt.Sprintf("%.8f", scan.Total-0.00002)).Replace(steps[1]))
	type result struct{ PSBT, Hex string }
	signed := decoded[result](b.t, b.must(strings.NewReplacer("UNSIGNED_PSBT", unsigned, "YOUR_WIF_KEY", key).Replace(steps[2])))
	if signElsewhere != nil {
		signed = decoded[result](b.t, b.cli("finalizepsbt %s", signElsewhere(signed.PSBT)))
	}
	return strings.Replace(steps[3], "SIGNED_HEX", signed.Hex, 1)
}

func TestEscrow06_WithBitcoinCore(t *testing.T) {
	b := startBitcoinCore(t)
	c := newEscrowCLI(t)
	b.cli("generatetoaddress 1 %s", b.cli("getnewaddress"))
	b.mineTo(101)
	kitOf := func(id string) string { return "wallet.json.escrows/" + id + ".txt" }
	funded := func(id string, coins int) {
		for range coins {
			b.fund(c, id)
		}
		c.GrantEscrow(id)
	}

	// Bitcoin Core signs the probe and a release with a descriptor, and the release is replaced.
	key, _ := btcec.PrivKeyFromBytes([]byte{42})
	asked := c.prints(c.openLine() + " --psbt probe.psbt --key 02" + escrowwallet.PublicKey(key))
	id := regexp.MustCompile(`--account (\w+)`).FindStringSubmatch(asked)[1]
	byDescriptor := func(file string) string {
		descriptor := strings.ReplaceAll(c.Escrow(id).Contract.Descriptor(), escrowwallet.PublicKey(key), escrowwallet.WIF(key, "regtest"))
		return tempFile(t, "signed.json", b.cli(`descriptorprocesspsbt "$(cat %s)" '["%s"]'`, file, descriptor))
	}
	c.prints(nextCommand(asked, byDescriptor("probe.psbt")), c.Escrow(id).Address)
	funded(id, 2)
	c.RepayEscrow(id)
	to := b.cli("getnewaddress")
	for i, rate := range []string{"2", "3"} {
		file := "release-" + rate + ".psbt"
		c.prints(nextCommand(c.prints("escrow release --to "+to+" --fee-rate "+rate+" --psbt "+file), byDescriptor(file)), "was sent")
		b.cli("sendrawtransaction %s", hex.EncodeToString(c.Releases()[i]))
	}
	b.received(to, 1)

	// An ordinary wallet of Bitcoin Core signs too, without exporting its key.
	byWallet := func(psbt string) string {
		return decoded[struct{ PSBT string }](t, b.cli("walletprocesspsbt %s", psbt)).PSBT
	}
	walletKey := decoded[struct{ PubKey string }](t, b.cli("getaddressinfo %s", b.cli("getnewaddress '' bech32"))).PubKey
	asked = c.prints(c.openLine() + " --psbt wallet.psbt --key " + walletKey)
	ofWallet := c.accountOf(nextCommand(asked, tempFile(t, "signed.psbt", byWallet(readFile(t, "wallet.psbt")))))
	funded(ofWallet, 1)
	forKit, forCommand := c.accountOf(c.openLine()), c.accountOf(c.openLine())
	funded(forKit, 2)
	funded(forCommand, 2)
	b.cli("sendtoaddress %s 0.000004", c.Escrow(forCommand).Address) // A stranger's coin is not worth its fee.

	// The cluster vanishes.
	t.Setenv("COFFER_API", "")
	c.prints("escrow kit --export-key key.wif --account " + forKit)
	to = b.cli("getnewaddress")
	lastSteps := map[string]string{
		ofWallet: b.kitExit(readFile(t, kitOf(ofWallet)), to, c.Escrow(ofWallet).Contract.Terms.Key, byWallet),
		forKit:   b.kitExit(readFile(t, kitOf(forKit)), to, strings.TrimSpace(readFile(t, "key.wif")), nil),
	}
	exit := "escrow exit " + kitOf(forCommand) + " --to " + to + " --bitcoin " + b.url
	c.fails(exit, "--cookie-file")
	exit += " --cookie-file " + b.cookie
	for _, id := range []string{ofWallet, forKit} {
		height := c.Escrow(id).Contract.Terms.Exit
		b.mineTo(height - 1)
		if out, err := b.shell(lastSteps[id]); err == nil || !strings.Contains(out, "non-final") {
			t.Fatalf("one block before the exit, the kit's last command prints %q", out)
		}
		c.fails(exit+" --fee-rate 5", "the exit opens at block")
		b.mineTo(height)
		b.must(lastSteps[id])
	}
	c.fails(exit, "--fee-rate")
	c.prints(exit+" --fee-rate 5", "was sent", "leaves out 1 coin")
	again := exit + " --fee-rate 8"
	for _, coin := range c.Escrow(forCommand).Counted {
		again += " --coin " + coin.Outpoint
	}
	c.fails(again+"=0.4", "is worth 0.50 BTC")
	c.prints(again, "was sent")
	b.received(to, 2.5)
}

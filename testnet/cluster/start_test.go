package cluster

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math/big"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/coffer-network/coffer/testnet"
	"github.com/ethereum/go-ethereum/common"
)

// manualLeadsToTheFirstLoan runs the commands of docs/start.md in four directories that represent four machines, up to
// the payout of a first loan. It uses a private signet and a chain with Sepolia's rules. It changes only the delays in
// the model genesis, as an operator could.
func manualLeadsToTheFirstLoan(t *testing.T, _ func()) {
	m := readManual(t)
	ctx := m.ctx
	btc, eth := startSignet(t, ctx, m.dir), startSepolia(t)
	prices, err := testnet.StartPrices(m.dir, freePort(t))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = prices.Stop(context.Background()) })
	m.step("two chains and a price server")

	m.each("coffer --version")
	m.each("(umask 077")
	ids := m.each("coffer node init")
	var peers, apis []int
	for i := range ids {
		peers, apis = append(peers, freePort(t)), append(apis, freePort(t))
		m.edit(i, "node/node.toml",
			"listen = '/ip4/127.0.0.1/tcp/7101'", fmt.Sprintf("listen = '/ip4/127.0.0.1/tcp/%d'", peers[i]),
			"127.0.0.1:7001", fmt.Sprint("127.0.0.1:", apis[i]),
			"http://127.0.0.1:8332", strings.Replace(btc.rpc.URL, "//", "//u:p@", 1),
			"http://127.0.0.1:8545", eth.url,
			"venues = ['bitfinex', 'bitstamp', 'coinbase', 'crypto.com', 'gemini', 'kraken']", "venues = []",
			"# prices = ['https://prices.example.org/{asset}']", fmt.Sprintf("prices = ['%[1]s/venue/alpha/{asset}', '%[1]s/venue/beta/{asset}', '%[1]s/venue/gamma/{asset}']", prices.URL()))
	}

	var guardians []string
	for i := range 3 { // Guardians need only a directory for this page, so they borrow the operators' machines.
		guardians = append(guardians, regexp.MustCompile(`[0-9a-f]{64}`).FindString(m.types(i, "coffer guardian init")))
	}
	m.types(0, "coffer node genesis --networks", "KEY1,KEY2,KEY3", strings.Join(guardians, ","))
	height, err := eth.sim.Client().BlockNumber(ctx)
	if err != nil {
		t.Fatal(err)
	}
	changes := []string{
		"# Challenge = ", "Challenge = ",
		"'<current height of signet, from bitcoin-cli getblockcount>'", fmt.Sprint(len(signetNonces)),
		"'<current height of sepolia in decimal, from eth_blockNumber>'", fmt.Sprint(height),
		"0xaA8E23Fb1079EA71e0a56F48a2aA51851D8433D0", eth.token.Hex(),
		"LiftSeconds = 3_600", "LiftSeconds = 3",
	}
	for i, id := range ids {
		changes = append(changes,
			fmt.Sprintf("<member ID that coffer node init printed on machine %d>", i+1), strings.Fields(id)[1],
			fmt.Sprintf("<operator of machine %d, different for each member>", i+1), fmt.Sprint("operator ", i+1),
			fmt.Sprintf("<peer address of machine %[1]d, such as /ip4/203.0.113.%[1]d/tcp/7101>", i+1), fmt.Sprint("/ip4/127.0.0.1/tcp/", peers[i]))
	}
	m.edit(0, "genesis.toml", changes...)
	for i := 1; i < len(ids); i++ {
		if err := copyProgram(m.at(0, "genesis.toml"), m.at(i, "genesis.toml")); err != nil {
			t.Fatal(err)
		}
	}
	if said := m.each("coffer node genesis --from genesis.toml --check")[3]; !strings.Contains(said, "takes at least 36 hours") || !strings.Contains(said, "a custom signet") {
		t.Errorf("the genesis in words:\n%s", said)
	}
	if said := m.each("coffer node genesis --from genesis.toml --dir"); len(slices.Compact(said)) != 1 {
		t.Errorf("different clusters:\n%s", strings.Join(said, "\n"))
	}

	if said := m.each("coffer node start --dir ./node --check")[2]; strings.Count(said, "reachable and on the correct network") != 2 {
		t.Errorf("--check of the start:\n%s", said)
	}
	// The edits above left only loopback addresses in node.toml. A busy machine can miss a venue's timeout.
	m.until("coffer node doctor finds no failure", func() bool {
		said, err := m.shell(0, m.line("coffer node doctor")).CombinedOutput()
		if err != nil {
			t.Logf("%s", said)
		}
		return err == nil
	})
	for i := range ids {
		m.starts(i)
	}
	for i, port := range apis {
		m.env[i] = strings.ReplaceAll(m.line("export COFFER_API"), "7001", fmt.Sprint(port))
		m.add(strings.TrimPrefix(m.env[i], "export COFFER_API="))
	}
	m.step("four nodes are started")
	btc.blocks(t, ctx, 7) // Fee rates need six blocks.
	m.until("keys are made", func() bool {
		needs := m.needs(1)
		return len(needs) > 0 && !strings.Contains(needs[0], "never been online") && !strings.Contains(needs[0], "the cluster's keys")
	})
	m.step("keys are made")

	vote := func(begins string) {
		t.Helper()
		hash := regexp.MustCompile(`[0-9a-f]{64}`).FindString(m.types(0, begins))
		for i := 1; i < 3; i++ {
			m.types(i, "coffer votes")
			m.types(i, "coffer vote yes", "HASH", hash)
		}
	}
	vote("coffer vote flag borrow-off on")
	var floats, votes int
	m.until("votes and floats are asked for", func() bool {
		floats, votes = 0, 0
		for _, need := range m.needs(2) {
			if strings.Contains(need, "0.1 ETH at 0x") {
				floats++
			}
			if strings.Contains(need, "coffer vote flag borrow-off off") {
				votes++
			}
		}
		return floats == 2 && votes == 1
	})
	for _, need := range m.needs(3) {
		if at := regexp.MustCompile(`0x[0-9a-fA-F]{40}`).FindString(need); at != "" {
			to := common.HexToAddress(at)
			eth.send(t, &to, big.NewInt(1e17), nil)
		}
	}
	vote("coffer vote flag borrow-off off")
	m.needsOnly("external bonds")
	m.step("the floats are there, and borrowing is on")

	for i, key := range operatorBondKeys {
		btc.send(t, ctx, addressIn(m.types(i, "coffer bond script", "KEY", key)), 10_000_000)
	}
	btc.blocks(t, ctx, 7)
	m.until("all bonds count", func() bool {
		listed, err := m.say(0, "coffer bond")
		return err == nil && strings.Count(listed, " days ") == len(operatorBondKeys)
	})
	m.needsOnly("liquidity to lend")
	m.step("the external bonds are locked")

	m.types(0, "coffer wallet new --file lender.json")
	m.types(0, "coffer account open --file lender.json")
	eth.sendToken(t, addressIn(m.types(0, "coffer deposit-address usdt.eth")), 10_000e6)
	m.needsOnly("bonds against bad debt")
	m.types(0, "coffer bond lock")
	m.until("nothing is needed", func() bool { return len(m.needs(0)) == 0 })
	m.step("there is something to lend")
	m.types(1, "coffer wallet new --file alice.json")
	m.types(1, "coffer account open --file alice.json")
	btc.send(t, ctx, addressIn(m.types(1, "coffer deposit-address btc")), 1_000_000)
	btc.blocks(t, ctx, 7)
	m.types(1, "coffer position")
	m.step("0.01 BTC is collateral")
	const to = "0x71C7656EC7ab88b098defB751B7401B5f6d8976F"
	m.types(1, "coffer borrow", "ADDRESS", to)
	if got := eth.tokensOf(t, to); got < 60e6 || got >= 100e6 {
		t.Errorf("a loan of 100 USDT paid %d units", got)
	}
	m.step("a loan is paid")
	if needs := m.needs(3); len(needs) > 0 {
		t.Errorf("needed after the first loan: %q", needs)
	}
	for _, line := range m.lines {
		if !m.typed[line] {
			t.Errorf("docs/start.md has the command %q, which this test did not run", line)
		}
	}
}

// operatorBondKeys are x-only public keys that stand for the operators' wallets.
var operatorBondKeys = []string{
	"2f8bde4d1a07209355b4a7250a5c5128e88b84bddc619ab7cba8d569b240efe4",
	"79be667ef9dcbbac55a06295ce870b07029bfcdb2dce28d959f2815b16f81798",
	"c6047f9441ed7d6d3045406e95c07cd85c778e4b8cef3ca7abac09b95c709ee5",
	"e493dbf1c10d80f3581e4904930b1404cc6c13900ee0758474fa94abe8c4cd13",
}

// manual runs docs/start.md as four operators would.
type manual struct {
	*change
	lines []string
	typed map[string]bool
	env   [4]string // the line that exports COFFER_API on each machine
}

func readManual(t *testing.T) *manual {
	t.Helper()
	m := &manual{typed: map[string]bool{}, change: &change{t: t, ctx: inTime(t), dir: t.TempDir(), began: time.Now()}}
	m.lines = pageCommands(readFile(t, "../../docs/start.md"))
	for i := range m.env {
		if err := os.Mkdir(m.at(i, ""), 0o700); err != nil {
			t.Fatal(err)
		}
	}
	if err := os.Symlink(binary, filepath.Join(m.dir, "coffer")); err != nil { // The shell finds it in PATH.
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if t.Failed() {
			t.Log(logs(m.dir))
		}
	})
	return m
}

// inlineCommand matches inline code that is a program followed by arguments.
var inlineCommand = regexp.MustCompile(`^[a-z.(/][^ ]* [^=]`)

// pageCommands returns every command on a Markdown page: the lines of its code blocks, except
// blocks of TOML or plain text, and the commands in its prose.
func pageCommands(page string) (commands []string) {
	var prose strings.Builder
	var fenced, data bool
	for line := range strings.Lines(page) {
		text := strings.TrimSpace(line)
		switch language, fence := strings.CutPrefix(text, "```"); {
		case fence:
			fenced, data = !fenced, language == "toml" || language == "text"
		case text == "" || data:
		case fenced || strings.HasPrefix(line, "    "):
			commands = append(commands, text)
		default:
			prose.WriteString(text + " ")
		}
	}
	for i, span := range strings.Split(prose.String(), "`") {
		if i%2 == 1 && inlineCommand.MatchString(span) {
			commands = append(commands, span)
		}
	}
	return commands
}

// A command cannot escape the test of docs/start.md through the way in which it is formatted.
func TestPageCommands(t *testing.T) {
	page := "Set `listen` or `api = 'x'`, and run `systemctl start\ncoffer`.\n\n" +
		"```sh\ncoffer status\n```\n\n```toml\nname = 'btc'\n```\n\n" +
		"1. A step:\n\n   ```\n   coffer votes\n   ```\n\nIndented:\n\n    coffer markets\n"
	want := []string{"coffer status", "coffer votes", "coffer markets", "systemctl start coffer"}
	if got := pageCommands(page); !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func (m *manual) at(machine int, path string) string {
	return filepath.Join(m.dir, fmt.Sprint("machine-", machine+1), path)
}

// line returns the manual's command with the given prefix.
func (m *manual) line(begins string) string {
	m.t.Helper()
	i := slices.IndexFunc(m.lines, func(l string) bool { return strings.HasPrefix(l, begins) })
	if i < 0 {
		m.t.Fatalf("docs/start.md has no line %q", begins)
	}
	m.typed[m.lines[i]] = true
	return m.lines[i]
}

func (m *manual) shell(machine int, line string) *exec.Cmd {
	cmd := exec.CommandContext(m.ctx, "sh", "-c", m.env[machine]+"\n"+line)
	cmd.Dir = m.at(machine, "")
	cmd.Env = append(os.Environ(), "PATH="+m.dir+":"+os.Getenv("PATH"))
	return cmd
}

// say runs a command, and retries while the node is unavailable or does not know the proposal yet.
func (m *manual) say(machine int, line string) (string, error) {
	for end := time.Now().Add(patience); ; time.Sleep(200 * time.Millisecond) {
		cmd := m.shell(machine, line)
		var failed bytes.Buffer
		cmd.Stderr = &failed
		out, err := cmd.Output()
		if err == nil {
			return string(out), nil
		}
		if text := failed.String(); !busy(text) && !strings.Contains(text, "connection refused") && !strings.Contains(text, "no open proposal") || time.Now().After(end) {
			return "", fmt.Errorf("machine %d: %s: %w\n%s%s", machine+1, line, err, out, text)
		}
	}
}

// types runs the manual's command with the given prefix. instead holds pairs of old and new words.
func (m *manual) types(machine int, begins string, instead ...string) string {
	m.t.Helper()
	out, err := m.say(machine, strings.NewReplacer(instead...).Replace(m.line(begins)))
	if err != nil {
		m.t.Fatal(err)
	}
	return out
}

// each runs a command on every machine at once.
func (m *manual) each(begins string) []string {
	m.t.Helper()
	line := m.line(begins)
	said, errs := make([]string, len(m.env)), make([]error, len(m.env))
	var all sync.WaitGroup
	for i := range m.env {
		all.Go(func() { said[i], errs[i] = m.say(i, line) })
	}
	all.Wait()
	if err := errors.Join(errs...); err != nil {
		m.t.Fatal(err)
	}
	return said
}

// starts runs a machine's node until the test ends.
func (m *manual) starts(machine int) {
	m.t.Helper()
	log, err := os.OpenFile(filepath.Join(m.dir, "logs", fmt.Sprint("node-", machine+1, ".log")), os.O_CREATE|os.O_WRONLY, 0o600)
	if err != nil {
		m.t.Fatal(err)
	}
	cmd := m.shell(machine, "exec "+m.line("coffer node start --dir ./node --passphrase-file"))
	cmd.Stdout, cmd.Stderr = log, log
	if err := cmd.Start(); err != nil {
		m.t.Fatal(err)
	}
	m.t.Cleanup(func() {
		_ = cmd.Process.Signal(syscall.SIGTERM)
		_ = cmd.Wait()
		log.Close()
	})
}

// needs returns what coffer status reports as still missing.
func (m *manual) needs(machine int) (all []string) {
	m.t.Helper()
	for line := range strings.Lines(m.types(machine, "coffer status")) {
		if need, ok := strings.CutPrefix(line, "still needed"); ok {
			all = append(all, strings.TrimSpace(need))
		}
	}
	return all
}

// needsOnly waits until coffer status asks for one thing and nothing else.
func (m *manual) needsOnly(what string) {
	m.t.Helper()
	m.until("the status asks only for "+what, func() bool {
		needs := m.needs(0)
		return len(needs) == 1 && strings.Contains(needs[0], what)
	})
}

// edit changes a file as its operator would. changes holds pairs of old and new text.
func (m *manual) edit(machine int, file string, changes ...string) {
	m.t.Helper()
	text := readFile(m.t, m.at(machine, file))
	for i := 0; i < len(changes); i += 2 {
		if strings.Count(text, changes[i]) != 1 {
			m.t.Fatalf("%s has %q not once:\n%s", file, changes[i], text)
		}
		text = strings.Replace(text, changes[i], changes[i+1], 1)
	}
	writeFile(m.t, m.at(machine, file), text)
}

// addressIn returns the address in the output of coffer deposit-address.
func addressIn(said string) string {
	return regexp.MustCompile(`(tb1[pq]|0x)[0-9a-zA-Z]{38,58}`).FindString(said)
}

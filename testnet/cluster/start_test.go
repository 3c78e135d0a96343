package cluster

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/json"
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

	"filippo.io/age"
	"github.com/coffer-network/coffer/node/api/client"
	"github.com/coffer-network/coffer/node/datadir"
	"github.com/coffer-network/coffer/testnet"
	"github.com/ethereum/go-ethereum/common"
)

// manualLeadsToTheFirstLoan runs the commands of docs/operate/setup.md in four directories that represent four machines, up to
// the payout of a first loan. It then insures the cluster, and a fifth operator joins by docs/operate/committee.md. It uses a
// private signet and a chain with Sepolia's rules. In the genesis, it changes only the delays and the token's contract.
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

	m.bitcoin, m.ethereum = strings.Replace(btc.rpc.URL, "//", "//u:p@", 1), eth.url
	m.settings = []string{
		// The test must not contact public exchanges.
		"venues = ['bitfinex', 'bitstamp', 'coinbase', 'crypto.com', 'gemini', 'kraken']", "venues = []",
		"# prices = ['https://prices.example.org/{asset}']", fmt.Sprintf("prices = ['%[1]s/venue/alpha/{asset}', '%[1]s/venue/beta/{asset}', '%[1]s/venue/gamma/{asset}']", prices.URL()),
	}

	m.each("(set -C; umask 077")
	words := []string{"--dir", "--signet-challenge " + signetChallenge + " --dir"}
	for i := range founders { // All of them have a DNS name, so nobody connects unless names are resolved.
		code := memberCode.FindString(m.types(i, "coffer node init", "NAME", fmt.Sprint("operator ", i+1), "HOST", fmt.Sprint("localhost:", freePort(t))))
		if again := m.types(i, "coffer node code"); again != code+"\n" {
			t.Errorf("the member code was %q, and is now %q", code, again)
		}
		words = append(words, fmt.Sprint("CODE", i+1), code)
		m.configures(i, "http://127.0.0.1:8332", m.bitcoin, "http://127.0.0.1:8545", m.ethereum)
	}
	m.types(0, "coffer node genesis --networks", words...)
	m.edit(0, "genesis.toml",
		"0xaA8E23Fb1079EA71e0a56F48a2aA51851D8433D0", eth.token.Hex(),
		"LiftSeconds = 3_600", "LiftSeconds = 3", "SetSeconds = 172_800", "SetSeconds = 3",
		"LowerSeconds = 604_800", "LowerSeconds = 3", "AdmitSeconds = 604_800", "AdmitSeconds = 3")
	for i := 1; i < founders; i++ {
		if err := copyProgram(m.at(0, "genesis.toml"), m.at(i, "genesis.toml")); err != nil {
			t.Fatal(err)
		}
	}
	summaries := slices.Compact(m.each("coffer node genesis --from genesis.toml --dir"))
	for _, want := range []string{"takes at least 36 hours", "a custom signet", "/dns/localhost/", fmt.Sprintf("read from height %d, final after", len(signetNonces))} {
		if len(summaries) != 1 || !strings.Contains(summaries[0], want) {
			t.Fatalf("want the same summary everywhere, with %q:\n%s", want, strings.Join(summaries, "\n"))
		}
	}

	for i := range founders - 1 {
		m.starts(i)
	}
	m.correctsWrongGenesis(founders - 1)
	m.step("four nodes are started")
	btc.blocks(t, ctx, 7) // Fee rates need six blocks.
	m.inForce(1, 1, 0, 1, 2, 3)
	m.step("keys are made")

	m.passes("coffer vote flag borrow-off on")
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
	m.passes("coffer vote flag borrow-off off")
	m.needsOnly("liquidity to lend")
	m.step("the floats are there, and borrowing is on")

	m.types(0, "coffer wallet new --file lender.json")
	m.types(0, "coffer account open --file lender.json")
	eth.sendToken(t, addressIn(m.types(0, "coffer deposit-address usdt.eth")), 10_000e6)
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
	m.insures(btc)
	for _, line := range m.lines {
		if !m.typed[line] {
			t.Errorf("setup.md or insurance.md in docs/operate has the command %q, which this test did not run", line)
		}
	}

	borrow := m.line("coffer borrow")
	m.admitsFifth(btc)
	m.stop[3]() // Four of five must sign, so every payout now needs the newcomer.
	before := eth.tokensOf(t, to)
	if _, err := m.say(1, strings.Replace(borrow, "ADDRESS", to, 1)); err != nil {
		t.Fatal(err)
	}
	if got := eth.tokensOf(t, to) - before; got < 60e6 || got >= 100e6 {
		t.Errorf("a second loan of 100 USDT paid %d units", got)
	}
	m.step("node-5 has signed a payout")
}

// correctsWrongGenesis starts a node with a different genesis, and then applies the remedy in docs/operate/node.md.
func (m *manual) correctsWrongGenesis(machine int) {
	const agreed, wrong = "LiftSeconds = 3", "LiftSeconds = 4"
	m.edit(machine, "genesis.toml", agreed, wrong)
	m.types(machine, "coffer node genesis --from")
	m.runs(machine)
	m.answer(machine)
	applied := m.answer(0).Applied
	m.until("the others extend their log", func() bool { return m.status(0).Applied > applied+10 })
	m.stop[machine]()
	m.edit(machine, "genesis.toml", wrong, agreed)
	m.types(machine, "coffer node genesis --from")
	m.starts(machine)
}

// insures follows docs/operate/insurance.md.
func (m *manual) insures(btc *signet) {
	t, ctx := m.t, m.ctx
	var guardians []string
	for i := range 3 { // Guardians need only a directory for this page, so they borrow the operators' machines.
		guardians = append(guardians, regexp.MustCompile(`[0-9a-f]{64}`).FindString(m.types(i, "coffer guardian init")))
	}
	slices.Sort(guardians)
	m.passes("coffer vote param guardians", "KEY1,KEY2,KEY3", strings.Join(guardians, ","))
	m.awaitsSetting("guardian_quorum", "2")
	for i, key := range operatorBondKeys {
		btc.send(t, ctx, addressIn(m.types(i, "coffer bond script", "KEY", key)), 10_000_000)
	}
	btc.blocks(t, ctx, 7)
	m.until("all bonds count", func() bool {
		listed, err := m.say(0, "coffer bond")
		return err == nil && strings.Count(listed, " days ") == len(operatorBondKeys)
	})
	m.types(0, "coffer bond lock")
	m.passes("coffer vote param theft_cover_bps")
	m.awaitsSetting("theft_cover_bps", "12500")
	m.until("the insured cluster needs nothing", func() bool { return len(m.needs(0)) == 0 })
	m.shows("coffer status", "not insured, because too few guardians are watching")
	m.shows("coffer vote param --dry-run --dir ./node guardian_quorum=1 guardians="+guardians[0], `theft cover .* → 0% .*\nwarning .* would be suspended`)
	m.guardiansWatch()
	m.step("the deposits are insured")
}

// shows waits until the output of a command on the first machine matches a pattern.
func (m *manual) shows(line, pattern string) {
	m.t.Helper()
	var out string
	defer func() { m.t.Logf("%s\n%s", line, out) }()
	m.until(line+" shows "+pattern, func() bool {
		out, _ = m.say(0, line+" 2>&1 || true")
		return regexp.MustCompile(pattern).MatchString(out)
	})
}

// guardiansWatch has two guardians watch, the second from a directory that has only the watcher key.
func (m *manual) guardiansWatch() {
	settings := fmt.Sprintf(" --genesis %x --node %s --bitcoin %s", sha256.Sum256([]byte(readFile(m.t, m.at(0, "node/genesis.cbor")))), m.apis[0], m.bitcoin)
	m.shows("coffer guardian init --dir ./guardian"+settings, "watcher key")
	m.shows("cp -p "+m.at(1, "guardian/watcher.key")+" . && coffer guardian init --watch-only"+settings, "directory")
	m.shows("coffer guardian watch --once --dir ./guardian; coffer guardian watch --once; coffer status", `theft cover +external bonds cover .*\nguardians +watching`)
}

// admitsFifth follows the section on joining in docs/operate/committee.md, whose commands replace those in m.lines.
func (m *manual) admitsFifth(btc *signet) {
	const newcomer = founders
	_, section, _ := strings.Cut(readFile(m.t, "../../docs/operate/committee.md"), "## Join a running cluster")
	section, _, _ = strings.Cut(section, "\n## ")
	m.lines = append(pageCommands(strings.NewReplacer("\\\n", "", "DIR", "./node").Replace(section)),
		m.line("export COFFER_API"), m.line("coffer votes"), m.line("coffer vote yes"))

	checkpoint := func(machine int) string {
		return regexp.MustCompile(`\d+:[0-9a-f]{64}\S*`).FindString(m.types(machine, "coffer status"))
	}
	m.types(newcomer, "(set -C; umask 077")
	printed := m.types(newcomer, "coffer node join --dir ./node", "URL", m.apis[0], "HASH", strings.Fields(m.types(1, "sha256sum"))[0],
		"CHECKPOINT1", checkpoint(1), "CHECKPOINT2", checkpoint(2), "YOUR NAME", "Eve", "HOST", fmt.Sprint("127.0.0.1:", freePort(m.t)))
	code := memberCode.FindString(printed)
	if want := "coffer vote admit " + code + " --m 4 --text 'Eve joins as node-5'\n"; !strings.Contains(printed, want) {
		m.t.Errorf("want %q in:\n%s", want, printed)
	}
	m.configures(newcomer, "'btc'\nurl = '", "'btc'\nurl = '"+m.bitcoin, "'eth'\nurl = '", "'eth'\nurl = '"+m.ethereum)
	m.passes("coffer vote admit CODE", "CODE", code)
	m.starts(newcomer)
	m.bondsBeforeSeat(newcomer, btc)
	m.inForce(2, 2, 0, 1, 2, 3, newcomer)
	if st := m.answer(newcomer); st.M != 4 || st.N != 5 {
		m.t.Fatalf("%d of %d must sign, want 4 of 5", st.M, st.N)
	}
	m.until("node-5 votes", func() bool { return m.answer(newcomer).Role != "non-voter" })
}

// bondsBeforeSeat has an admitted node lock its external bond.
func (m *manual) bondsBeforeSeat(newcomer int, btc *signet) {
	height := m.answer(0).Applied
	m.until("node-5 follows the log", func() bool { return m.status(newcomer).Applied >= height })
	script, err := m.say(newcomer, strings.Replace(m.line("coffer bond script"), "KEY", "f9308a019258c31049344f85f89d5229b531c845836f99b08601f113bce036f9", 1))
	if n := m.answer(0).N; err != nil || n != founders {
		m.t.Fatalf("the bond script of an admitted node, with %d members: %v", n, err)
	}
	btc.send(m.t, m.ctx, addressIn(script), 10_000_000)
	btc.blocks(m.t, m.ctx, 7)
	m.shows("coffer bond", `node-5 +0\.10* BTC +60 days`)
	m.step(fmt.Sprintf("node-5 has a bond, and the cluster has %d members", m.answer(0).N))
}

// configures enters the endpoints and a backup destination in a machine's node.toml. Because all machines are one,
// it also gives the node its own API port, and pre-parameters that save CPU time.
func (m *manual) configures(machine int, endpoints ...string) {
	m.t.Helper()
	backupKey, err := age.GenerateX25519Identity()
	if err != nil {
		m.t.Fatal(err)
	}
	api, dir := fmt.Sprint("127.0.0.1:", freePort(m.t)), m.at(machine, "node")
	m.edit(machine, "node/node.toml", slices.Concat(endpoints, m.settings, []string{
		"127.0.0.1:7001", api,
		"# [backup_to]", fmt.Sprintf("[backup_to]\nfolder = '%s'\nrecipients = ['%s']", m.t.TempDir(), backupKey.Recipient()),
	})...)
	m.env[machine] = strings.ReplaceAll(m.line("export COFFER_API"), "127.0.0.1:7001", api)
	m.add("http://" + api)
	id, err := datadir.ReadIdentity(dir)
	passphrase := strings.TrimSpace(readFile(m.t, m.at(machine, "pass")))
	if err := errors.Join(err, givePrimes(dir, []byte(passphrase), id, machine+1), os.Symlink(dir, m.home(machine+1))); err != nil {
		m.t.Fatal(err)
	}
}

// passes has the first operator make a proposal, and two others agree.
func (m *manual) passes(begins string, instead ...string) {
	m.t.Helper()
	var said client.Said
	if err := json.Unmarshal([]byte(m.types(0, begins, append(instead, "--dir", "--json --dir")...)), &said); err != nil {
		m.t.Fatal(err)
	}
	for i := 1; i < 3; i++ {
		m.types(i, "coffer votes")
		m.types(i, "coffer vote yes", "HASH", said.Hash)
	}
}

// awaitsSetting waits until a parameter has the value on all founders' nodes.
func (m *manual) awaitsSetting(name, value string) {
	m.t.Helper()
	for i := range founders {
		m.until(name+" is "+value, func() bool {
			var votes client.Votes
			return m.change.at[i].Get(m.ctx, "/v1/votes", nil, &votes) == nil &&
				slices.ContainsFunc(votes.Settings, func(s client.Setting) bool { return s.Name == name && s.Value == value })
		})
	}
}

const founders = 4

var memberCode = regexp.MustCompile(`coffer1[a-z2-7]+`)

// operatorBondKeys are x-only public keys that stand for the operators' wallets.
var operatorBondKeys = []string{
	"2f8bde4d1a07209355b4a7250a5c5128e88b84bddc619ab7cba8d569b240efe4",
	"79be667ef9dcbbac55a06295ce870b07029bfcdb2dce28d959f2815b16f81798",
	"c6047f9441ed7d6d3045406e95c07cd85c778e4b8cef3ca7abac09b95c709ee5",
	"e493dbf1c10d80f3581e4904930b1404cc6c13900ee0758474fa94abe8c4cd13",
}

// manual runs the commands of the manual as the founders and a newcomer would.
type manual struct {
	*change
	lines []string
	typed map[string]bool
	env   [founders + 1]string // the line that exports COFFER_API on each machine
	stop  [founders + 1]func()

	bitcoin, ethereum string   // the URLs of the chain nodes
	settings          []string // pairs of old and new text in every node.toml
}

func readManual(t *testing.T) *manual {
	t.Helper()
	m := &manual{typed: map[string]bool{}, change: &change{t: t, ctx: inTime(t), dir: t.TempDir(), began: time.Now()}}
	m.lines = pageCommands(readFile(t, "../../docs/operate/setup.md") + readFile(t, "../../docs/operate/insurance.md"))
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

// A command cannot escape the test of docs/operate/setup.md through the way in which it is formatted.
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
		m.t.Fatalf("the manual has no line %q", begins)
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

// each runs a command on every founder's machine at once.
func (m *manual) each(begins string) []string {
	m.t.Helper()
	line := m.line(begins)
	said, errs := make([]string, founders), make([]error, founders)
	var all sync.WaitGroup
	for i := range founders {
		all.Go(func() { said[i], errs[i] = m.say(i, line) })
	}
	all.Wait()
	if err := errors.Join(errs...); err != nil {
		m.t.Fatal(err)
	}
	return said
}

// starts checks a machine's node, and then runs it.
func (m *manual) starts(machine int) {
	m.t.Helper()
	m.until("coffer node doctor finds no failure", func() bool { // A busy machine can miss a venue's timeout.
		said, err := m.shell(machine, m.line("coffer node doctor")).CombinedOutput()
		if err != nil {
			m.t.Logf("%s", said)
		}
		return err == nil
	})
	m.runs(machine)
}

// runs runs a machine's node until the test stops it or ends.
func (m *manual) runs(machine int) {
	m.t.Helper()
	log, err := os.OpenFile(filepath.Join(m.dir, "logs", fmt.Sprint("node-", machine+1, ".log")), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		m.t.Fatal(err)
	}
	cmd := m.shell(machine, "exec "+m.line("coffer node start --dir ./node --passphrase-file"))
	cmd.Stdout, cmd.Stderr = log, log
	if err := cmd.Start(); err != nil {
		m.t.Fatal(err)
	}
	m.stop[machine] = sync.OnceFunc(func() {
		_ = cmd.Process.Signal(syscall.SIGTERM)
		_ = cmd.Wait()
		log.Close()
	})
	m.t.Cleanup(m.stop[machine])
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

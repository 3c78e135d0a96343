package cluster

import (
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"
	"testing"
	"time"
)

// rehearsalStart is the first block of docs/operate/README.md. TestMain has built the binary, and up starts the chains.
const rehearsalStart = `git clone https://github.com/coffer-network/coffer && cd coffer
go build -o rehearsal/coffer ./cmd/coffer
rehearsal/coffer testnet --dir rehearsal/chains --chains btc,eth
`

// readRehearsal returns the blocks of docs/operate/README.md after the first, with free ports in place of the page's.
func readRehearsal(t *testing.T) (steps []tutorialStep) {
	t.Helper()
	var apis, peers []string
	for range founders {
		apis, peers = append(apis, fmt.Sprint(freePort(t))), append(peers, fmt.Sprint(freePort(t)))
	}
	nth := func(ports []string) string { return "$(echo " + strings.Join(ports, ",") + " | cut -d, -f$n)" }
	page := strings.NewReplacer("7011", apis[0], "701$n", nth(apis), "711$n", nth(peers)).Replace(readFile(t, "../../docs/operate/README.md"))

	blocks := regexp.MustCompile("```sh\n([^`]*)```(?:\n\n```text\n([^`]*)```)?")
	for _, block := range blocks.FindAllStringSubmatch(page, -1) {
		steps = append(steps, tutorialStep{commands: block[1], sample: block[2]})
	}
	if other := pageCommands(blocks.ReplaceAllString(page, "")); len(other) > 0 {
		t.Fatalf("the page has commands outside its sh blocks: %q", other)
	}
	if len(steps) < 3 || steps[0].commands != rehearsalStart {
		t.Fatalf("the page must begin with:\n%s", rehearsalStart)
	}
	return steps[1:]
}

// rehearsal runs the commands of docs/operate/README.md in a shell, and compares their output with the page's samples.
func rehearsal(t *testing.T, _ func()) {
	if runtime.GOOS != "linux" {
		t.Skip("the page is written for Linux")
	}
	steps, dir, began := readRehearsal(t), filepath.Join(t.TempDir(), "rehearsal"), time.Now()
	if err := os.Mkdir(dir, 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.Symlink(binary, filepath.Join(dir, "coffer")); err != nil {
		t.Fatal(err)
	}
	chains := filepath.Join(dir, "chains")
	defer interrupt(t, up(t, inTime(t), binary, chains, "--chains", "btc,eth"), chains)

	// The nodes outlive their shell. They inherit this pipe, which therefore ends when all of them have exited.
	exited, inherited, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer exited.Close()
	run := func(step tutorialStep) (string, error) {
		shell := exec.Command("sh", "-ec", steps[0].commands+step.commands)
		shell.Dir, shell.ExtraFiles = filepath.Dir(dir), []*os.File{inherited}
		out, err := shell.CombinedOutput()
		return string(out), err
	}
	last := len(steps) - 1
	defer func() { // The last step stops the nodes.
		if out, err := run(steps[last]); err != nil {
			t.Errorf("%s%v\n%s", steps[last].commands, err, out)
		}
		inherited.Close()
		_, _ = io.Copy(io.Discard, exited)
		if t.Failed() {
			out, _ := os.ReadFile(filepath.Join(dir, "node-1.log"))
			t.Logf("%s", out)
		}
	}()

	for _, step := range steps[1:last] {
		if strings.Contains(step.commands, "coffer node start") && !strings.Contains(readFile(t, filepath.Join(dir, "node-1", "node.toml")), "\nvenues = []\n") {
			t.Fatal("the nodes would contact public exchanges")
		}
		// The reader repeats the status until it shows the sample. A filtered status must show nothing else.
		repeat, filtered := strings.HasPrefix(step.commands, "coffer status"), strings.HasPrefix(step.commands, "coffer status |")
		for end := time.Now().Add(2 * patience); ; time.Sleep(time.Second) {
			out, err := run(step)
			if err == nil && step.missingLine(out) == "" && (!filtered || strings.Count(out, "\n") == 1) {
				t.Logf("%4.0f s\n%s%s", time.Since(began).Seconds(), step.commands, out)
				break
			}
			if !repeat || time.Now().After(end) {
				t.Fatalf("%serror: %v\nwant:\n%sgot:\n%s", step.commands, err, step.sample, out)
			}
		}
	}
}

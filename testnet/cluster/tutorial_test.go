package cluster

import (
	"context"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"
)

// tutorialStep is a block of commands in docs/use/tutorial.md, with the sample output that follows it.
type tutorialStep struct{ commands, sample string }

func readTutorial(t *testing.T) (steps []tutorialStep) {
	t.Helper()
	page := readFile(t, "../../docs/use/tutorial.md")
	blocks := regexp.MustCompile("(?ms)^```(\\w*)\n(.*?)^```$")
	for _, block := range blocks.FindAllStringSubmatch(page, -1) {
		switch kind, text := block[1], block[2]; {
		case kind == "sh":
			steps = append(steps, tutorialStep{commands: text})
		case kind == "text" && len(steps) > 0:
			steps[len(steps)-1].sample += text
		default:
			t.Fatalf("the tutorial has a block that is neither commands nor their output:\n%s", block[0])
		}
	}
	if prose := blocks.ReplaceAllString(page, ""); strings.Contains(prose, "\n    ") || len(steps) < 3 {
		t.Fatal("the tutorial must have all its commands in blocks marked sh")
	}
	return steps
}

// placeholder stands in the samples for an address that the reader copies into later commands.
var placeholder = regexp.MustCompile(`\b[A-Z]+_ADDRESS\b`)

// linePattern matches a line of a sample. Spacing is ignored, … matches anything, and a placeholder is captured.
func linePattern(line string) *regexp.Regexp {
	pattern := regexp.QuoteMeta(strings.Join(strings.Fields(line), " "))
	pattern = strings.NewReplacer(" ", " +", "…", ".*").Replace(pattern)
	return regexp.MustCompile("(?m)^ *" + placeholder.ReplaceAllString(pattern, `(?P<$0>\w+)`) + " *$")
}

// missingLine returns the first line of the sample that the output lacks.
func (s tutorialStep) missingLine(output string) string {
	for line := range strings.Lines(s.sample) {
		if strings.TrimSpace(line) != "" && !linePattern(line).MatchString(output) {
			return line
		}
	}
	return ""
}

// copyAddresses records the values that an output, which matches the sample, has for its placeholders.
func (s tutorialStep) copyAddresses(output string, into map[string]string) {
	for line := range strings.Lines(s.sample) {
		if name := placeholder.FindString(line); name != "" {
			into[name] = linePattern(line).FindStringSubmatch(output)[1]
		}
	}
}

// tutorial runs every command of docs/use/tutorial.md in a shell, and compares what it prints with the page's samples.
// Only the API's port is changed.
func tutorial(t *testing.T, _ func()) {
	ctx, cancel := context.WithTimeout(inTime(t), 15*time.Minute)
	defer cancel()
	steps, dir := readTutorial(t), t.TempDir()
	net := filepath.Join(dir, "net")

	build, start, _ := strings.Cut(strings.TrimSpace(steps[0].commands), "\n")
	compile := exec.CommandContext(ctx, "sh", "-c", strings.Replace(build, "go build", `go build -o "$0"`, 1), dir)
	compile.Dir = "../.."
	if out, err := compile.CombinedOutput(); err != nil {
		t.Fatalf("%s: %v\n%s", build, err, out)
	}
	flags, ok := strings.CutPrefix(start, "./coffer testnet --dir ./net ")
	if !ok {
		t.Fatalf("the tutorial starts its network with %q", start)
	}
	network := up(t, ctx, filepath.Join(dir, "coffer"), net, strings.Fields(strings.ReplaceAll(flags, "7001", "0"))...)
	defer interrupt(t, network, net)

	apis := apisOf(t, net)
	environment := strings.ReplaceAll(steps[1].commands, "http://127.0.0.1:7001", apis[0])
	copied := map[string]string{}
	for _, step := range steps[2:] {
		commands := placeholder.ReplaceAllStringFunc(step.commands, func(name string) string { return copied[name] })
		shell := exec.CommandContext(ctx, "sh", "-ec", environment+commands)
		shell.Dir = dir
		out, err := shell.CombinedOutput()
		if err != nil {
			t.Fatalf("%s%v\n%s%s", commands, err, out, logs(net))
		}
		if missing := step.missingLine(string(out)); missing != "" {
			t.Fatalf("%sdid not print %q:\n%s", commands, missing, out)
		}
		step.copyAddresses(string(out), copied)
	}
}

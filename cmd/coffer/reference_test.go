package main

import (
	"flag"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

var writeReference = flag.Bool("write", false, "regenerate docs/reference/cli.md")

const (
	referencePage    = "../../docs/reference/cli.md"
	referenceCommand = "go test ./cmd/coffer -run TestReferenceIsCurrent -write"
	helpWidth        = 100
	// A flag is described once for the whole page if this many commands define it identically.
	commonFlagUses = 8
)

func TestReferenceIsCurrent(t *testing.T) {
	page := referenceOf(newRootCmd())
	if *writeReference {
		if err := os.WriteFile(referencePage, []byte(page), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if old, err := os.ReadFile(referencePage); err != nil || string(old) != page {
		t.Errorf("docs/reference/cli.md is out of date (%v): run %s", err, referenceCommand)
	}
}

func TestReferenceDoesNotDependOnTheEnvironment(t *testing.T) {
	page := referenceOf(newRootCmd())
	t.Chdir(t.TempDir())
	for _, name := range []string{"HOME", "XDG_CONFIG_HOME", "XDG_CACHE_HOME", "TMPDIR", "USER", "COFFER_API", "COFFER_WALLET", "COFFER_NOTIFY"} {
		t.Setenv(name, "/elsewhere")
	}
	if referenceOf(newRootCmd()) != page {
		t.Error("a default or a help text depends on the environment or the working directory")
	}
}

func TestHelpIsReadable(t *testing.T) {
	goName := regexp.MustCompile(`\b[A-Z][a-z]+([A-Z][a-z]+)+\b`)
	alerts := readFile(t, "operator/alerts.yml")
	for _, cmd := range visibleCommands(newRootCmd()) {
		name := cmd.CommandPath()
		if cmd.Short == "" {
			t.Errorf("%s has no short description", name)
		}
		var help strings.Builder
		cmd.SetOut(&help)
		if err := cmd.Help(); err != nil || !strings.Contains(help.String(), "Usage:") {
			t.Fatalf("%s prints no help: %v", name, err)
		}
		for _, line := range strings.Split(help.String(), "\n") {
			if n := utf8.RuneCountInString(line); n > helpWidth {
				t.Errorf("%s: a line of help has %d columns: %s", name, n, line)
			}
			for _, word := range goName.FindAllString(line, -1) {
				if !strings.Contains(alerts, "alert: "+word+"\n") { // Operators know alerts by such names.
					t.Errorf("%s: the help contains the Go name %s", name, word)
				}
			}
		}
	}
}

// visibleCommands lists a command and everything below it that its help shows.
func visibleCommands(cmd *cobra.Command) []*cobra.Command {
	if cmd.Hidden {
		return nil
	}
	all := []*cobra.Command{cmd}
	for _, sub := range cmd.Commands() {
		all = append(all, visibleCommands(sub)...)
	}
	return all
}

// referenceOf renders docs/reference/cli.md.
func referenceOf(root *cobra.Command) string {
	var page, index, sections strings.Builder
	common := commonFlags(root)
	for _, group := range root.Groups() {
		title := group.Title
		fmt.Fprintf(&index, "\n| %s | |\n|---|---|\n", title)
		fmt.Fprintf(&sections, "\n## %s\n", title)
		for _, top := range root.Commands() {
			if top.GroupID != group.ID || top.Hidden {
				continue
			}
			fmt.Fprintf(&index, "| %s | %s |\n", commandLink(top), markdownCell(top.Short))
			for _, cmd := range visibleCommands(top) {
				sections.WriteString(commandSection(cmd, common))
			}
		}
	}
	fmt.Fprintf(&page, "# Command-line reference\n\n<!-- Generated from the commands. To update it, run: %s -->\n\n", referenceCommand)
	page.WriteString("This page lists every `coffer` command. `coffer COMMAND --help` prints the same information, and the\n[glossary](../glossary.md) defines the terms.\n\n")
	fmt.Fprintf(&page, "%s\n\n## Commands\n%s", markdownProse(scriptingHelp), &index)
	page.WriteString("\n## Common flags\n\nThese flags mean the same in every command that lists them as common flags.\n\n")
	page.WriteString(flagTable(common))
	return page.String() + sections.String()
}

func commandSection(cmd *cobra.Command, common []string) string {
	text := fmt.Sprintf("\n### %s\n\n%s.\n", cmd.CommandPath(), markdownProse(cmd.Short))
	if cmd.Runnable() && (!cmd.HasSubCommands() || cmd.HasAvailableLocalFlags()) {
		text += fmt.Sprintf("\nUsage: `%s`\n", cmd.UseLine())
	}
	if len(cmd.Aliases) > 0 {
		text += "\nAlias: `" + cmd.Parent().CommandPath() + " " + strings.Join(cmd.Aliases, "`, `"+cmd.Parent().CommandPath()+" ") + "`\n"
	}
	if cmd.Long != "" {
		text += "\n" + markdownProse(cmd.Long) + "\n"
	}
	if cmd.Example != "" {
		text += "\n```sh" + strings.ReplaceAll("\n"+cmd.Example, "\n  ", "\n") + "\n```\n"
	}
	var own, shared, subcommands []string
	for _, f := range visibleFlags(cmd) {
		if row := flagRow(f); slices.Contains(common, row) {
			shared = append(shared, "`--"+f.Name+"`")
		} else {
			own = append(own, row)
		}
	}
	if len(own) > 0 {
		text += "\n" + flagTable(own)
	}
	if len(shared) > 0 {
		text += "\n" + wrappedList("Common flags:", shared)
	}
	for _, sub := range cmd.Commands() {
		if !sub.Hidden {
			subcommands = append(subcommands, commandLink(sub))
		}
	}
	if len(subcommands) > 0 {
		text += "\n" + wrappedList("Subcommands:", subcommands)
	}
	return text
}

func commandLink(cmd *cobra.Command) string {
	return fmt.Sprintf("[`%s`](#%s)", cmd.Name(), strings.ReplaceAll(cmd.CommandPath(), " ", "-"))
}

// wrappedList writes a sentence of comma-separated items, in lines of at most 120 columns.
func wrappedList(line string, items []string) (text string) {
	for _, item := range items {
		if len(line)+len(item)+len(" ,") > 120 {
			text, line = text+line+"\n", item+","
		} else {
			line += " " + item + ","
		}
	}
	return text + strings.TrimSuffix(line, ",") + ".\n"
}

func visibleFlags(cmd *cobra.Command) (flags []*pflag.Flag) {
	cmd.InheritedFlags() // This merges them into Flags.
	cmd.Flags().VisitAll(func(f *pflag.Flag) {
		if !f.Hidden {
			flags = append(flags, f)
		}
	})
	return flags
}

// commonFlags returns the table row of each flag that many commands share. Of several meanings of
// one name, only the most frequent is common.
func commonFlags(root *cobra.Command) (rows []string) {
	uses, best := map[string]int{}, map[string]string{}
	for _, cmd := range visibleCommands(root) {
		for _, f := range visibleFlags(cmd) {
			row := flagRow(f)
			if uses[row]++; uses[row] >= commonFlagUses && uses[row] > uses[best[f.Name]] {
				best[f.Name] = row
			}
		}
	}
	for _, row := range best {
		rows = append(rows, row)
	}
	slices.Sort(rows)
	return rows
}

func flagTable(rows []string) string {
	return "| Flag | Description |\n|---|---|\n" + strings.Join(rows, "")
}

func flagRow(f *pflag.Flag) string {
	kind, usage := pflag.UnquoteUsage(f)
	name := strings.TrimSpace("--" + f.Name + " " + kind)
	if f.Shorthand != "" {
		name = "-" + f.Shorthand + ", " + name
	}
	usage = markdownCell(usage)
	if f.Annotations[cobra.BashCompOneRequiredFlag] != nil {
		usage += " (required)"
	}
	if !slices.Contains([]string{"", "0", "0s", "false", "[]"}, f.DefValue) {
		usage += " (default: `" + f.DefValue + "`)"
	}
	return fmt.Sprintf("| `%s` | %s |\n", name, usage)
}

// helpCode matches what help texts write plainly and Markdown must show as code.
var helpCode = regexp.MustCompile(`\B--[a-z][a-z0-9-]*|\$?\bCOFFER_[A-Z_]+|\bhttps?://[^\s,)]*[^\s,).]`)

func markdownText(text string) string {
	text = strings.NewReplacer("<", `\<`, "*", `\*`).Replace(text)
	if strings.Contains(text, "`") {
		return text
	}
	return helpCode.ReplaceAllString(text, "`$0`")
}

func markdownCell(text string) string {
	return strings.NewReplacer("|", `\|`, "\n", " ").Replace(markdownText(text))
}

// markdownProse converts a help text. Its indented lines are tables or examples, and keep their layout.
func markdownProse(text string) string {
	var out strings.Builder
	inBlock := false
	for _, line := range strings.Split(text, "\n") {
		indented := strings.HasPrefix(line, "  ")
		switch {
		case indented && !inBlock:
			out.WriteString("\n```text\n")
		case !indented && inBlock:
			out.WriteString("```\n\n")
		}
		if inBlock = indented; indented {
			out.WriteString(line[2:] + "\n")
		} else {
			out.WriteString(markdownText(line) + "\n")
		}
	}
	if inBlock {
		out.WriteString("```")
	}
	return strings.TrimSpace(strings.ReplaceAll(out.String(), "\n\n\n", "\n\n"))
}

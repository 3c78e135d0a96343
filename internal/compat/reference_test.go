package compat

import (
	"cmp"
	"math"
	"regexp"
	"slices"
	"strings"
	"testing"
)

const (
	commandsPage = "docs/reference/cli.md"
	settingsPage = "docs/reference/config.md"
	metricsPage  = "docs/reference/metrics.md"
)

type command struct {
	short     string
	aliases   []string
	arguments int // the number of required ones
	most      int // the number of arguments that it accepts
	flags     map[string]option
}

type option struct {
	kind     string
	required bool
}

// commandTable holds the commands by their full names, such as "coffer node start".
type commandTable map[string]command

func readCommands(tr *tree) commandTable {
	sections := strings.Split(tr.files[commandsPage], "\n### ")
	common, table := readFlags(sections[0]), commandTable{}
	for _, section := range sections[1:] {
		lines := strings.Split(section, "\n")
		c := command{short: strings.TrimSuffix(strings.ReplaceAll(lines[2], "`", ""), "."), flags: readFlags(section)}
		for _, list := range matches(`(?m)^Alias: (.*)`, section) {
			c.aliases = matches("`([^`]+)`", list)
		}
		for _, list := range matches(`(?m)^Common flags:([^.]*)`, section) {
			for _, name := range matches("`([^`]+)`", list) {
				c.flags[name] = common[name]
			}
		}
		for _, usage := range matches("(?m)^Usage: `"+lines[0]+"(.*)`", section) {
			required, _, _ := strings.Cut(usage, "[")
			c.arguments = len(strings.Fields(required))
			if c.most = len(strings.Fields(strings.ReplaceAll(usage, "[flags]", ""))); strings.Contains(usage, "...") {
				c.most = math.MaxInt
			}
		}
		table[lines[0]] = c
	}
	return table
}

var flagRow = regexp.MustCompile("(?m)^\\| `(?:(-\\w), )?(--[\\w-]+) ?([^`]*)` \\|(.*)")

func readFlags(section string) map[string]option {
	flags := map[string]option{}
	for _, m := range flagRow.FindAllStringSubmatch(section, -1) {
		flags[m[2]] = option{kind: m[3], required: strings.Contains(m[4], " (required)")}
		if m[1] != "" {
			flags[m[1]] = option{kind: m[3]}
		}
	}
	return flags
}

// resolve returns the full name of the command that the words select, which may be aliases, or "" if there is none.
func (table commandTable) resolve(words string) string {
	last := strings.LastIndex(words, " ")
	if last < 0 {
		return words
	}
	words = table.resolve(words[:last]) + words[last:]
	for name, c := range table {
		if name == words || slices.Contains(c.aliases, words) {
			return name
		}
	}
	return ""
}

func (b breaks) commands(old, now *tree) {
	today := readCommands(now)
	for name, was := range readCommands(old) {
		current := today.resolve(name)
		if current == "" {
			if parent := name[:strings.LastIndex(name, " ")]; today.resolve(parent) != "" {
				b[name] = "removed"
			}
			continue
		}
		is := today[current]
		if is.arguments > was.arguments {
			b[name] = "requires more arguments"
		} else if is.most < was.most {
			b[name] = "accepts fewer arguments"
		}
		for _, alias := range was.aliases {
			if today.resolve(alias) != current {
				b[alias] = "no longer an alias of " + name
			}
		}
		for key, f := range was.flags {
			if kept, ok := is.flags[key]; !ok {
				b[name+" "+key] = "removed"
			} else if kept.kind != f.kind {
				b[name+" "+key] = "takes another kind of value"
			}
		}
		for key, f := range is.flags {
			if f.required && !was.flags[key].required {
				b[name+" "+key] = "newly required"
			}
		}
	}
}

var settingLine = regexp.MustCompile(`(?m)^(?:# )?(?:\[+(\w+)\]+$|([a-z]\w*) = (.))`)

// nodeSettings lists the tables and keys of the model node.toml, most of which are commented out.
func nodeSettings(_ *testing.T, tr *tree) inventory {
	_, model, _ := strings.Cut(tr.files[settingsPage], "```toml\n")
	model, _, _ = strings.Cut(model, "```")
	keys, table := inventory{}, ""
	for _, m := range settingLine.FindAllStringSubmatch(model, -1) {
		if m[1] != "" {
			table = m[1] + "."
			keys["node.toml "+m[1]] = "table"
		} else {
			keys["node.toml "+table+m[2]] = tomlKind(m[3])
		}
	}
	return keys
}

// tomlKind returns the type of a TOML value that begins with the given character.
func tomlKind(first string) string {
	kinds := map[string]string{`"`: "string", "'": "string", "[": "list", "{": "table", "t": "bool", "f": "bool"}
	return cmp.Or(kinds[first], "number")
}

var metricRow = regexp.MustCompile("(?m)^\\| `(\\w+)` \\| (\\w+) \\|([^|]*)")

func metrics(_ *testing.T, tr *tree) inventory {
	names := inventory{}
	for _, m := range metricRow.FindAllStringSubmatch(tr.files[metricsPage], -1) {
		names[m[1]] = m[2]
		for _, label := range matches(`(\w+)`, m[3]) {
			names[m[1]+"{"+label+"}"] = "label"
		}
	}
	return names
}

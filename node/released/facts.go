package released

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
)

// Facts describes what programs may rely on. It maps a subject (a route, a command or a type) and a name (a
// field or a flag) to a list of properties, called words. A word that a release had must stay, unless it is a
// burden. A burden may be removed but not added.
type Facts map[string]map[string][]string

// Burdens are the words that place a demand on programs.
const (
	Required   = "required"    // must be sent
	OnlyListed = "only these"  // only the quoted values may be sent
	Absent     = "may lack"    // may be absent from a response
	Null       = "may be null" // may be null in a response
	atMost     = "at most "    // followed by an upper limit on what may be sent
	atLeast    = "at least "   // followed by a lower limit
	separator  = " | "         // separates the words in a record
)

// Add adds words to those that a name already has.
func (f Facts) Add(subject, name string, words ...string) {
	if f[subject] == nil {
		f[subject] = map[string][]string{}
	}
	have := f[subject][name]
	for _, w := range words {
		if strings.ContainsAny(w, "\n") || strings.Contains(w, separator) {
			w = strconv.Quote(strings.ReplaceAll(w, separator, " / "))
		}
		if !slices.Contains(have, w) {
			have = append(have, w)
		}
	}
	f[subject][name] = have
}

// String returns the stored form: a line for each subject, followed by an indented line for each of its names.
func (f Facts) String() string {
	var b strings.Builder
	for _, subject := range slices.Sorted(maps.Keys(f)) {
		fmt.Fprintln(&b, subject)
		for _, name := range slices.Sorted(maps.Keys(f[subject])) {
			fmt.Fprintln(&b, strings.TrimSuffix("\t"+name+" = "+strings.Join(f[subject][name], separator), " = "))
		}
	}
	return b.String()
}

func parse(text string) (Facts, error) {
	f, subject := Facts{}, ""
	for line := range strings.Lines(text) {
		line = strings.TrimSuffix(line, "\n")
		fact, ok := strings.CutPrefix(line, "\t")
		if !ok {
			subject = line
			f[subject] = map[string][]string{}
			continue
		}
		if subject == "" {
			return nil, fmt.Errorf("a fact about nothing: %q", line)
		}
		name, words, ok := strings.Cut(fact, " = ")
		f[subject][name] = nil
		if ok {
			f[subject][name] = strings.Split(words, separator)
		}
	}
	return f, nil
}

// Break is a change that can break a program written against a release.
type Break struct {
	What string // subject and name
	How  string
}

// Compare returns the breaking changes between old and now.
func Compare(old, now Facts) []Break {
	var bs []Break
	for _, subject := range slices.Sorted(maps.Keys(old)) {
		have, ok := now[subject]
		if !ok {
			bs = append(bs, Break{subject, "is gone"})
			continue
		}
		for _, name := range slices.Sorted(maps.Keys(old[subject])) {
			words, ok := have[name]
			if !ok {
				bs = append(bs, Break{subject + ": " + name, "is gone"})
			} else if was := old[subject][name]; !holds(was, words) {
				bs = append(bs, Break{subject + ": " + name, fmt.Sprintf("was `%s`, is `%s`", strings.Join(was, separator), strings.Join(words, separator))})
			}
		}
		for _, name := range slices.Sorted(maps.Keys(have)) {
			if _, known := old[subject][name]; !known && slices.Contains(have[name], Required) {
				bs = append(bs, Break{subject + ": " + name, "is new and required"})
			}
		}
	}
	return bs
}

// holds reports whether no guarantee was removed and no burden was added.
func holds(was, is []string) bool {
	for _, w := range was {
		if !burden(w) && !slices.Contains(is, w) {
			return false
		}
	}
	for _, w := range is {
		if burden(w) && !slices.Contains(was, w) && !slices.ContainsFunc(was, func(old string) bool { return wider(w, old) }) {
			return false
		}
	}
	return true
}

func burden(w string) bool {
	return w == Required || w == OnlyListed || w == Absent || w == Null || strings.HasPrefix(w, atMost) || strings.HasPrefix(w, atLeast)
}

// wider reports whether w is a limit of the same kind as old that allows everything that old allowed.
func wider(w, old string) bool {
	for _, kind := range []string{atMost, atLeast} {
		a, ok := strings.CutPrefix(w, kind)
		b, same := strings.CutPrefix(old, kind)
		if !ok || !same {
			continue
		}
		x, err := strconv.ParseFloat(a, 64)
		y, err2 := strconv.ParseFloat(b, 64)
		return err == nil && err2 == nil && (kind == atMost && x >= y || kind == atLeast && x <= y)
	}
	return false
}

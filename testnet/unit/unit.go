// Package unit applies the system call restrictions of a systemd unit file to a process, so that
// tests can check that Coffer runs under them. A call that the unit forbids kills the process or
// fails, as it would under systemd.
//
// The package uses only seccomp, so it needs neither systemd nor privileges, and it installs
// nothing. It does not reproduce the unit's other settings, such as mounts, users and resource
// limits.
package unit

import (
	_ "embed"
	"fmt"
	"strings"
)

// groups holds the groups of system calls, as systemd lists them.
//
//go:embed testdata/groups.txt
var groups string

// filter holds a unit file's restrictions of system calls.
type filter struct {
	allow    map[string]bool // by name; all others are forbidden
	errno    string          // SystemCallErrorNumber; if empty, a forbidden call kills the process
	families []string        // RestrictAddressFamilies; if empty, all are allowed
	noExec   bool            // MemoryDenyWriteExecute
}

// parse reads the directives in the same order as systemd. It supports a deny list only after an allow list.
func parse(text string) (f filter, err error) {
	for line := range strings.Lines(text) {
		key, value, ok := strings.Cut(strings.TrimSpace(line), "=")
		if !ok || strings.HasPrefix(key, "#") {
			continue
		}
		switch key {
		case "SystemCallFilter":
			value, taken := strings.CutPrefix(value, "~")
			if f.allow == nil && taken {
				return f, fmt.Errorf("%s: no list of what to allow before it", line)
			}
			if f.allow == nil {
				f.allow = map[string]bool{}
				if err := f.set("@default", true); err != nil {
					return f, err
				}
			}
			for _, name := range strings.Fields(value) {
				if err := f.set(name, !taken); err != nil {
					return f, err
				}
			}
		case "SystemCallErrorNumber":
			f.errno = value
		case "RestrictAddressFamilies":
			f.families = strings.Fields(value)
		case "MemoryDenyWriteExecute":
			f.noExec = value == "yes"
		}
	}
	if f.allow == nil {
		return f, fmt.Errorf("the unit has no SystemCallFilter")
	}
	return f, nil
}

// set allows or forbids a system call or a group of them.
func (f filter) set(name string, allow bool) error {
	if !strings.HasPrefix(name, "@") {
		if allow {
			f.allow[name] = true
		} else {
			delete(f.allow, name)
		}
		return nil
	}
	for line := range strings.Lines(groups) {
		if words := strings.Fields(line); words[0] == name {
			for _, w := range words[1:] {
				if err := f.set(w, allow); err != nil {
					return err
				}
			}
			return nil
		}
	}
	return fmt.Errorf("no group %s is recorded", name)
}

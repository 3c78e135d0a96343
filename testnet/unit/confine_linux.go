//go:build !nonlinux

package unit

import (
	"fmt"

	seccomp "github.com/elastic/go-seccomp-bpf"
	"github.com/elastic/go-seccomp-bpf/arch"
	"golang.org/x/sys/unix"
)

// Supported reports whether this build contains the code for Linux, which can confine a process.
const Supported = true

// Confine applies the system call restrictions in a unit file's text to this process and its descendants. It cannot be
// undone, so a process calls it just before it executes the program under test.
func Confine(text string) error {
	f, err := parse(text)
	if err != nil {
		return err
	}
	here, err := arch.GetInfo("")
	if err != nil {
		return err
	}
	refuse := seccomp.ActionKillProcess
	switch f.errno {
	case "":
	case "EPERM":
		refuse = seccomp.ActionErrno
	default:
		return fmt.Errorf("SystemCallErrorNumber=%s: want EPERM or nothing", f.errno)
	}
	calls := seccomp.SyscallGroup{Action: seccomp.ActionAllow}
	for name := range f.allow {
		if _, ok := here.SyscallNames[name]; ok { // The others belong to other architectures.
			calls.Names = append(calls.Names, name)
		}
	}
	// The filter of system calls is loaded last, because it may forbid loading further filters.
	if f.noExec {
		if err := load(seccomp.ActionAllow, seccomp.SyscallGroup{Action: seccomp.ActionErrno, NamesWithCondtions: []seccomp.NameWithConditions{
			{Name: "mmap", Conditions: seccomp.ArgumentConditions{bits(unix.PROT_EXEC), bits(unix.PROT_WRITE)}},
			{Name: "mprotect", Conditions: seccomp.ArgumentConditions{bits(unix.PROT_EXEC)}},
			{Name: "pkey_mprotect", Conditions: seccomp.ArgumentConditions{bits(unix.PROT_EXEC)}},
		}}); err != nil {
			return err
		}
	}
	if len(f.families) > 0 {
		var strange seccomp.ArgumentConditions
		for _, name := range f.families {
			number, ok := map[string]uint64{"AF_INET": unix.AF_INET, "AF_INET6": unix.AF_INET6, "AF_UNIX": unix.AF_UNIX, "AF_NETLINK": unix.AF_NETLINK}[name]
			if !ok {
				return fmt.Errorf("RestrictAddressFamilies: %s is not known here", name)
			}
			strange = append(strange, seccomp.Condition{Argument: 0, Operation: seccomp.NotEqual, Value: number})
		}
		if err := load(seccomp.ActionAllow, seccomp.SyscallGroup{Action: seccomp.ActionErrno | seccomp.Action(unix.EAFNOSUPPORT),
			NamesWithCondtions: []seccomp.NameWithConditions{{Name: "socket", Conditions: strange}}}); err != nil {
			return err
		}
	}
	return load(refuse, calls)
}

func bits(value uint64) seccomp.Condition {
	return seccomp.Condition{Argument: 2, Operation: seccomp.BitsSet, Value: value}
}

// load adds a filter to those in effect. The kernel applies the strictest of their results.
func load(otherwise seccomp.Action, calls seccomp.SyscallGroup) error {
	return seccomp.LoadFilter(seccomp.Filter{
		NoNewPrivs: true, Flag: seccomp.FilterFlagTSync,
		Policy: seccomp.Policy{DefaultAction: otherwise, Syscalls: []seccomp.SyscallGroup{calls}},
	})
}

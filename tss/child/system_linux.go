//go:build !nonlinux

package child

import (
	"bytes"
	"fmt"
	"os"
	"strconv"
	"syscall"

	"golang.org/x/sys/unix"
)

// harden gives up what a child must not have. With no file descriptor left to
// open there is neither a file nor a socket for it, without any privilege being
// needed to arrange that.
func harden() error {
	used, err := mapped()
	if err != nil {
		return err
	}
	if err := unix.Prctl(unix.PR_SET_DUMPABLE, 0, 0, 0, 0); err != nil {
		return fmt.Errorf("non-dumpable: %w", err)
	}
	if err := unix.Prctl(unix.PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0); err != nil {
		return fmt.Errorf("no new privileges: %w", err)
	}
	for _, l := range []struct {
		what  string
		which int
		limit uint64
	}{
		{"core dumps", unix.RLIMIT_CORE, 0},
		{"file sizes", unix.RLIMIT_FSIZE, 0},
		{"memory", unix.RLIMIT_DATA, used + hardMemory},
		{"open files", unix.RLIMIT_NOFILE, 3},
	} {
		if err := unix.Setrlimit(l.which, &unix.Rlimit{Cur: l.limit, Max: l.limit}); err != nil {
			return fmt.Errorf("limit %s: %w", l.what, err)
		}
	}
	return nil
}

// mapped is how much private memory the process has mapped, in bytes: what the
// memory limit counts. Under the race detector that is terabytes.
func mapped() (uint64, error) {
	kib, err := status("VmData")
	return kib << 10, err
}

// status is a number that the system says of this process.
func status(name string) (uint64, error) {
	b, err := os.ReadFile("/proc/self/status")
	if err != nil {
		return 0, err
	}
	for line := range bytes.Lines(b) {
		if f := bytes.Fields(line); len(f) > 1 && string(f[0]) == name+":" {
			return strconv.ParseUint(string(f[1]), 10, 54)
		}
	}
	return 0, fmt.Errorf("no %s in /proc/self/status", name)
}

// attributes put the child into a process group of its own, so that a Ctrl-C is
// the parent's alone, and tie its life to the thread that started it.
func attributes() *syscall.SysProcAttr {
	return &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGKILL}
}

// executable names the running program itself, also after an update replaced
// its file.
func executable() (string, error) { return "/proc/self/exe", nil }

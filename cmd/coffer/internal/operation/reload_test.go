package operation

import (
	"syscall"
	"testing"
	"time"
)

// SIGHUP is delivered on the channel. If it were not caught, it would end the test's process.
func TestHangupIsCaught(t *testing.T) {
	c, forget := catchHangups()
	defer forget()
	if err := syscall.Kill(syscall.Getpid(), syscall.SIGHUP); err != nil {
		t.Fatal(err)
	}
	select {
	case <-c:
	case <-time.After(time.Minute):
		t.Error("not handed over")
	}
}

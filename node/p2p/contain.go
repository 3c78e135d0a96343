package p2p

import (
	"errors"
	"fmt"
	"runtime"
	"strings"

	"github.com/libp2p/go-libp2p/core/protocol"
)

var errHandlerPanicked = errors.New("the request triggered a bug in Coffer")

// contain runs the handler of one message. If the handler panics, the message is dropped and the
// panic is logged with its stack. Every member runs the same code, so a peer that could end this
// process with a message could end all of them, and again after each restart.
func (h *Host) contain(l *link, id protocol.ID, handle func()) {
	defer func() {
		if p := recover(); p != nil {
			h.refuse(RefusedPanic, "peer", l.pid, "protocol", id, "panic", fmt.Sprintf("%.200v", p), "stack", callers())
		}
	}()
	handle()
}

// callers lists the stack without the arguments that debug.Stack prints, which may be secret.
func callers() string {
	var pcs [32]uintptr
	frames := runtime.CallersFrames(pcs[:runtime.Callers(3, pcs[:])])
	var lines []string
	for more := true; more; {
		var f runtime.Frame
		f, more = frames.Next()
		lines = append(lines, fmt.Sprintf("%s:%d", f.Function, f.Line))
	}
	return strings.Join(lines, " < ")
}

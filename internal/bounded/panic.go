package bounded

import (
	"errors"
	"fmt"
	"runtime"
	"strings"
)

// ErrPanic means that Contain has stopped a panic.
var ErrPanic = errors.New("the data triggered a bug in Coffer")

// Contain turns a panic into an error. A function that decodes another party's bytes defers it, because all members run
// the same code: bytes that ended one process would end all of them, and again after each restart.
//
// The function must not apply commands to the ledger, whose failures have to stop a node, and it must release its locks
// with defer.
func Contain(err *error) {
	if p := recover(); p != nil {
		*err = Recovered(p)
	}
}

// Recovered returns an ErrPanic for a result of recover. It names the calls without their arguments, which may be secret.
func Recovered(p any) error {
	var pcs [16]uintptr
	frames := runtime.CallersFrames(pcs[:runtime.Callers(3, pcs[:])])
	var calls []string
	for more := true; more; {
		var f runtime.Frame
		if f, more = frames.Next(); !strings.HasPrefix(f.Function, "runtime.") {
			calls = append(calls, fmt.Sprintf("%s:%d", f.Function[strings.LastIndex(f.Function, "/")+1:], f.Line))
		}
	}
	return fmt.Errorf("%w: %.200v (at %s)", ErrPanic, p, strings.Join(calls, " < "))
}

// Run calls f, and returns its panic as an error.
func Run(f func() error) (err error) {
	defer Contain(&err)
	return f()
}

// Decode calls a function such as json.Unmarshal, and returns its panic as an error.
func Decode(unmarshal func([]byte, any) error, b []byte, v any) (err error) {
	defer Contain(&err)
	return unmarshal(b, v)
}

package admission

import (
	"cmp"
	"errors"
	"net/http"
	"time"
)

const (
	// answerWait is how long the reader has for each MiB of an ordinary answer.
	answerWait = 30 * time.Second
	writePiece = 1 << 20
)

var errHead = errors.New("a response to HEAD has no body")

// writer sends an answer without holding a turn, so that a slow reader delays nobody else. In a class that
// computes while it writes, a failed write stops the handler.
type writer struct {
	http.ResponseWriter
	conn   *http.ResponseController
	call   *call
	head   bool
	status int
}

func (w *writer) WriteHeader(status int) {
	w.status = status
	w.allow(answerWait) // The server's own deadline may have passed in a queue.
	w.ResponseWriter.WriteHeader(status)
}

func (w *writer) Write(b []byte) (n int, err error) {
	if err := w.call.ctx.Err(); err != nil && w.streams() {
		w.allow(-time.Second) // Break the connection: a part of an answer must not look like the whole.
		return 0, err
	}
	err = w.send(func(wait time.Duration) error {
		for {
			w.allow(wait)
			sent, err := w.ResponseWriter.Write(b[n:min(n+writePiece, len(b))])
			if n += sent; err != nil || n == len(b) {
				return err
			}
		}
	})
	if err == nil && w.head && w.streams() {
		err = errHead // The server discards the body, so no write would ever fail.
	}
	return n, err
}

// FlushError implements flushing for http.ResponseController.
func (w *writer) FlushError() error {
	return w.send(func(wait time.Duration) error {
		w.allow(wait)
		return w.conn.Flush()
	})
}

// SetReadDeadline does nothing. The body has been received already, and a deadline would now
// end the read by which the server watches the connection, and with it the call.
func (w *writer) SetReadDeadline(time.Time) error { return nil }

// streams reports whether the handler continues to compute after a write.
func (w *writer) streams() bool {
	return w.call.class.WriteWait > 0 && w.status < http.StatusMultipleChoices
}

func (w *writer) send(write func(wait time.Duration) error) error {
	c := w.call
	c.stop()
	if err := write(cmp.Or(c.class.WriteWait, answerWait)); err != nil || !w.streams() {
		return err
	}
	c.start(c.class.Heavy)     // If the call has ended, the next write fails.
	w.allow(c.class.WriteWait) // for what is still buffered when the handler returns
	return nil
}

// allow gives the reader so much time from now, but not beyond the end of a streaming call.
func (w *writer) allow(wait time.Duration) {
	until := time.Now().Add(wait)
	if end, ok := w.call.ctx.Deadline(); ok && w.streams() && end.Before(until) {
		until = end
	}
	_ = w.conn.SetWriteDeadline(until) // A writer without deadlines has no slow reader.
}

package session

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/coffer-network/coffer/cmd/coffer/internal/cli"
)

// maxSilence is how old the last status of a wait may be. Commands poll every second, so after that the node is at fault.
const maxSilence = 20 * time.Second

// Waiting records the status that a poll has found, and prints it if it has changed.
func (s *Session) Waiting(status string) {
	if status != s.status {
		s.Note("%s", status)
	}
	s.status, s.polled = status, time.Now()
}

// StoppedWaiting replaces the timeout of a wait with its last status, and returns other errors as cli.Pending does.
func (s *Session) StoppedWaiting(err error) error {
	if !errors.Is(err, context.DeadlineExceeded) || time.Since(s.polled) > maxSilence {
		return cli.Pending(err)
	}
	return cli.WithExitCode(cli.ExitUnknown, fmt.Errorf("still pending after %s (use --timeout to wait longer). %s", s.Timeout, s.status))
}

package session

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"syscall"
	"time"

	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/node/api/client"
)

// Send shows a prepared request, and signs and submits it once the user agrees. If co is not nil, it also
// signs. If quote is not nil, it shows what the request would do. A repetition of an earlier message needs neither.
//
// ctx may expire while the user reads the request, so a caller must use StartTimeout for later calls.
func (s *Session) Send(ctx context.Context, c *client.Client, signer, co client.Signer, a client.Action, quote func() error, yes bool) (_ *client.Request, err error) {
	repeats, executed := a.Repeats()
	if repeats && !executed {
		s.Note("Resending an earlier request whose outcome was not known:\n\n%s\n", a.Text)
	} else if !repeats {
		if a, err = s.agree(ctx, c, signer, co, a, quote, yes); err != nil {
			return nil, err
		}
	}
	x, err := c.Sign(signer, co, a) // A person may take hours, so this precedes the timeout and the lock.
	if err != nil {
		return nil, err
	}
	ctx, cancel := s.StartTimeout()
	defer cancel()
	done, err := s.alone(ctx) // Another command would take the open record for that of a lost response.
	if err != nil {
		return nil, err
	}
	defer done()
	r, err := c.SubmitText(ctx, x, hex.EncodeToString(a.Command.Account[:]))
	if done, ok := errors.AsType[*client.AlreadyDone](err); ok { // Here, the same command is a repetition.
		r, err = done.Result, nil
	}
	_, unsettled := errors.AsType[*client.Unsettled](err)
	_, rejected := errors.AsType[*client.Problem](err)
	switch {
	case unsettled:
		return nil, fmt.Errorf("%w\nThe outcome is not known. Run the same command again: it is executed at most once", err)
	case client.IsCode(err, "BAD_NONCE"):
		return nil, fmt.Errorf("%w\nThe node says that another request of this account came first. Run the same command again", err)
	case rejected:
		return nil, fmt.Errorf("%w\nFor details, run coffer show %s", err, a.ID)
	case err != nil:
		return nil, err
	case repeats:
		s.Note("The earlier request was executed once, and nothing new was signed.\nRun the command again only if you want to make a second request.\n")
	}
	return r, nil
}

// agree returns the final message once the user has agreed to it.
func (s *Session) agree(ctx context.Context, c *client.Client, signer, co client.Signer, a client.Action, quote func() error, yes bool) (_ client.Action, err error) {
	if err := s.checkPayees(c, &a.Command); err != nil {
		return a, err
	}
	if a, err = AllowTime(ctx, c, a, signer, co); err != nil {
		return a, err
	}
	if a.Command.Action == address.ActionOpenLoan || a.Command.Action == address.ActionOpenEscrow {
		s.WarnOfMessageLengths()
	}
	return a, s.Review(signer, a.Text+"\n", quote, yes)
}

// Review shows a message and its quote, which may be nil, and asks the user to agree. A user who pastes the
// signature is shown the message at that prompt instead, and agrees by signing it.
func (s *Session) Review(signer client.Signer, message string, quote func() error, yes bool) error {
	if o, ok := signer.(*OutsideSigner); ok && o.command == "" {
		yes = true
	} else {
		s.Note("%s", message)
	}
	if quote != nil {
		if err := quote(); err != nil {
			return err
		}
	}
	return s.Confirm(yes)
}

// sentFile keeps the client's record of payments beside the wallet file.
type sentFile struct{ *Session }

// Update implements client.PaymentStore.
func (f sentFile) Update(ctx context.Context, change func([]byte) ([]byte, error)) error {
	wallet, err := f.WalletFile()
	if err != nil {
		return err
	}
	if !f.locked {
		done, err := f.alone(ctx)
		if err != nil {
			return err
		}
		defer done()
	}
	return client.PaymentFile(wallet+".sent").Update(ctx, change)
}

// alone waits for an exclusive lock on the wallet file. Two commands that send at the same time would
// overwrite each other's saved requests. Without a wallet file, it locks the directory that holds them.
func (s *Session) alone(ctx context.Context) (done func(), err error) {
	wallet, err := s.WalletFile()
	if err != nil {
		return nil, err
	}
	if missing(wallet) {
		wallet = filepath.Dir(wallet)
		if err := os.MkdirAll(wallet, 0o700); err != nil {
			return nil, err
		}
	}
	f, err := os.Open(wallet)
	if err != nil {
		return nil, err
	}
	for told := false; ; told = true {
		if err := syscall.Flock(int(f.Fd()), syscall.LOCK_EX|syscall.LOCK_NB); !errors.Is(err, syscall.EWOULDBLOCK) {
			s.locked = true // Some network file systems have no locks.
			return func() { s.locked = false; f.Close() }, nil
		}
		if !told {
			s.Note("Waiting for another command that is using this wallet.")
		}
		select {
		case <-time.After(100 * time.Millisecond):
		case <-ctx.Done():
			f.Close()
			return nil, fmt.Errorf("another command is using the wallet %s: %w", wallet, ctx.Err())
		}
	}
}

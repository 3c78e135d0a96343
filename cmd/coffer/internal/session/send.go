package session

import (
	"context"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"time"

	"github.com/coffer-network/coffer/internal/atomicfile"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/node/api/client"
)

// Send shows a prepared request, and signs and submits it once the user agrees. If co is not nil, it also
// signs. If quote is not nil, it shows what the request would do.
//
// The signed request is saved next to the wallet before it is sent, and stays there until its result is
// known. After a lost connection, the same command resends the same text, which is executed only once. A
// newly signed request would be a second loan.
//
// ctx may expire while the user reads the request, so a caller must use StartTimeout for later calls.
func (s *Session) Send(ctx context.Context, c *client.Client, signer, co client.Signer, a client.Action, quote func() error, yes bool) (*client.Request, error) {
	name, err := s.WalletFile()
	if err != nil {
		return nil, err
	}
	sent := sentBeside(name)
	r, others, err := s.settleSent(ctx, c, a.Command)
	if r != nil || err != nil {
		return r, err
	}
	if err := s.checkPayees(c, &a.Command); err != nil {
		return nil, err
	}
	if a, err = AllowTime(ctx, c, a, signer, co); err != nil {
		return nil, err
	}
	if a.Command.Action == address.ActionOpenLoan || a.Command.Action == address.ActionOpenEscrow {
		s.WarnOfMessageLengths()
	}
	if err := s.Review(signer, a.Text+"\n", quote, yes); err != nil {
		return nil, err
	}
	x, err := c.Sign(signer, co, a) // A person may take hours, so this precedes the timeout and the lock.
	if err != nil {
		return nil, err
	}
	ctx, cancel := s.StartTimeout()
	defer cancel()
	done, err := s.alone(ctx, name)
	if err != nil {
		return nil, err
	}
	defer done()
	if list, err := sent.read(); err != nil || len(list) > others { // Another command signed during the prompt.
		return nil, errors.Join(err, errors.New("nothing was sent, because another command has just used this wallet for a request whose outcome is not known yet. Run this command again"))
	}
	if err := sent.keep(sentRequest{x, s.typedMax, s.payeeAmount}); err != nil {
		return nil, fmt.Errorf("nothing was sent, because the signed request could not be saved next to the wallet file: %w", err)
	}
	r, err = c.SubmitText(ctx, x, hex.EncodeToString(a.Command.Account[:]))
	if err != nil && !decided(err) {
		return nil, fmt.Errorf("%w\nThe outcome is not known. Run the same command again: it resends the request that you signed, which is executed at most once", err)
	}
	if client.IsCode(err, "BAD_NONCE") {
		err = fmt.Errorf("%w\nAnother request for this account was executed first, so this one had no effect. Run the command again", err)
	} else if err != nil {
		err = fmt.Errorf("%w\nFor details, run coffer explain %s", err, client.TextID(x.Text))
	}
	return r, errors.Join(err, sent.forget(x.Text))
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

// settleSent settles the wallet's earlier requests as sentFile.settle does. It also returns how
// many remain, which are those of other accounts.
func (s *Session) settleSent(ctx context.Context, c *client.Client, next address.Command) (_ *client.Request, others int, _ error) {
	name, err := s.WalletFile()
	if err != nil {
		return nil, 0, err
	}
	done, err := s.alone(ctx, name)
	if err != nil {
		return nil, 0, err
	}
	defer done()
	r, err := sentBeside(name).settle(ctx, s, c, next)
	list, unread := sentBeside(name).read()
	return r, len(list), errors.Join(err, unread)
}

// ForgetSent drops a saved request whose result the caller has learned in another way.
func (s *Session) ForgetSent(ctx context.Context, text string) error {
	name, err := s.WalletFile()
	if err != nil {
		return err
	}
	done, err := s.alone(ctx, name)
	if err != nil {
		return err
	}
	defer done()
	return sentBeside(name).forget(text)
}

// alone waits for an exclusive lock on the wallet file. Two commands that send at the same time would
// overwrite each other's saved requests. Without a wallet file, it locks the directory that holds them.
func (s *Session) alone(ctx context.Context, wallet string) (done func(), err error) {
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
			return func() { f.Close() }, nil // Some network file systems have no locks.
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

// decided reports whether err is the ledger's final decision on a request.
func decided(err error) bool {
	var p *client.Problem
	_, unsettled := errors.AsType[*client.Unsettled](err)
	return errors.As(err, &p) && !unsettled
}

// sentFile holds signed requests whose result is not known.
type sentFile string

func sentBeside(wallet string) sentFile { return sentFile(wallet + ".sent") }

type sentRequest struct {
	client.Submission
	// TypedMax is true if the amount was typed as max, which resolves to another number after the request.
	TypedMax bool `json:"typedMax,omitempty"`
	// PayeeAmount is the amount to which the fee was added. The sum changes with the fee quote.
	PayeeAmount string `json:"payeeAmount,omitempty"`
}

func (f sentFile) read() ([]sentRequest, error) {
	b, err := os.ReadFile(string(f))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	var list []sentRequest
	if err := json.Unmarshal(b, &list); err != nil {
		return nil, fmt.Errorf("%s: %w", f, err)
	}
	return list, nil
}

func (f sentFile) write(list []sentRequest) error {
	if len(list) == 0 {
		if err := os.Remove(string(f)); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		return nil
	}
	b, err := json.MarshalIndent(list, "", "  ")
	if err != nil {
		return err
	}
	return atomicfile.Write(string(f), append(b, '\n'))
}

func (f sentFile) keep(x sentRequest) error {
	list, err := f.read()
	if err != nil {
		return err
	}
	return f.write(append(list, x))
}

func (f sentFile) forget(text string) error {
	list, err := f.read()
	if err != nil {
		return err
	}
	return f.write(slices.DeleteFunc(list, func(x sentRequest) bool { return x.Text == text }))
}

// settle resends the saved requests of the same signer or account. If one of them asks for the same as
// next and was executed, settle returns its result. If a different one was executed, settle fails, because
// next was prepared from outdated figures.
func (f sentFile) settle(ctx context.Context, s *Session, c *client.Client, next address.Command) (*client.Request, error) {
	list, err := f.read()
	if err != nil || len(list) == 0 {
		return nil, err
	}
	g, err := c.Grammar(ctx)
	if err != nil {
		return nil, err
	}
	for _, x := range list {
		old, err := g.Parse(x.Text)
		if err != nil || old.Cluster != next.Cluster || old.Signer != next.Signer && old.Account != next.Account {
			continue // A request of another cluster or account does not conflict.
		}
		s.Note("Resending an earlier request whose outcome was not known:\n\n%s\n", x.Text)
		r, err := counted(ctx, c, x.Submission, hex.EncodeToString(old.Account[:]), time.Unix(old.Expires, 0))
		if err != nil && !decided(err) {
			return nil, fmt.Errorf("no new request can be signed until the outcome of your earlier request is known: %w", err)
		}
		if err := f.forget(x.Text); err != nil {
			return nil, err
		}
		// Earlier releases added no fee to a payment link's amount, and saved no PayeeAmount.
		withoutFee := s.impliedByLink && x.PayeeAmount == "" && old.Amount.Units == s.payeeAmount
		if x.TypedMax && s.typedMax || x.PayeeAmount != "" && x.PayeeAmount == s.payeeAmount || withoutFee {
			old.Amount = next.Amount
		}
		switch {
		case err != nil:
			s.Note("The earlier request was rejected: %v\n", err)
		case AsksSame(*old, next):
			s.Note("The earlier request was executed once, and nothing new was signed.\nRun the command again only if you want to make a second request.\n")
			if withoutFee { // Scripts get this warning too.
				fmt.Fprintln(s.Cmd.ErrOrStderr(), "That request deducted the fee from the amount, so the payee receives less than the link asks for.")
			}
			return r, nil
		case old.Action == address.ActionOpenAccount: // It changed no figure from which next was prepared.
		default:
			return nil, fmt.Errorf("your earlier %s request (%s) was executed, so nothing new was signed. Run this command again if you still want it", old.Action, r.ID)
		}
	}
	return nil, nil
}

// counted resends a request and returns its result, even if many later requests have followed it.
func counted(ctx context.Context, c *client.Client, x client.Submission, account string, until time.Time) (*client.Request, error) {
	r, err := c.SubmitText(ctx, x, account)
	if err == nil || !decided(err) {
		return r, err
	}
	if client.IsCode(err, "EXPIRED") && time.Now().Before(until) {
		return nil, fmt.Errorf("the node reports that the request has expired, but it is valid until %s: try another node", until.Format(time.TimeOnly))
	}
	if old, e := c.Request(ctx, client.TextID(x.Text), account, 0); e == nil && old.Phase == "applied" && old.Code == "OK" {
		old.Account = account // As in SubmitText, it must not come from the node.
		return old, nil
	}
	return nil, err
}

// AsksSame compares two requests, apart from the fields that are regenerated for each.
func AsksSame(a, b address.Command) bool {
	if a.Action == address.ActionOpenLoan || a.Action == address.ActionOpenEscrow {
		a.Account = b.Account // Each loan has a new account.
	}
	a.Nonce, a.Expires, a.MaxFee = b.Nonce, b.Expires, b.MaxFee
	a.Terms.Until, a.Terms.MinPrice = b.Terms.Until, b.Terms.MinPrice
	return a == b
}

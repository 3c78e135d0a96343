package session

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/coffer-network/coffer/cmd/coffer/internal/cli"
	"github.com/coffer-network/coffer/cmd/coffer/internal/view"
	"github.com/coffer-network/coffer/node/api/client"
)

// Each simple loan and each escrow loan has its own account. This file leads from a wallet to those accounts.

const (
	// LoanHintTimeout bounds the delay that naming the loans adds to a command.
	LoanHintTimeout = 10 * time.Second
	// loanReadEvery makes at most 40 requests a second; a node allows 50.
	loanReadEvery = 25 * time.Millisecond
)

// ErrOnlyLoans is the error for a wallet whose only accounts are those of simple or escrow loans.
var ErrOnlyLoans = errors.New("this wallet has simple or escrow loans but no other account: pass a loan's ID to --account")

// IsLoan reports whether a search result is a simple or escrow loan of a wallet that has no other account.
func IsLoan(f client.Find) bool { return f.Kind == "loan" || f.Kind == "escrow" }

// WalletKey is a wallet's address, with its name for --with if it is a key of the wallet file.
type WalletKey struct{ Address, with string }

// WalletKeys returns all keys of a wallet file, or the address of an outside wallet.
func WalletKeys(wallet *client.Wallet) (keys []WalletKey) {
	if signer, err := wallet.Signer(""); err == nil && !wallet.HasKeys() {
		return []WalletKey{{Address: signer.ID().String()}}
	}
	for _, with := range client.SignerNames() {
		if signer, err := wallet.Signer(with); err == nil {
			keys = append(keys, WalletKey{signer.ID().String(), with})
		}
	}
	return keys
}

// WalletLoan is a simple or escrow loan, with the name of the key that signed it if that is known.
type WalletLoan struct {
	*client.Account
	with   string
	listed bool // The ID comes from the node's list, and was not derived from a key or typed.
}

// OpenLoans returns the open simple and escrow loans of the keys, each kind's newest first. With an
// error, it returns those that it has found so far.
func OpenLoans(ctx context.Context, c *client.Client, keys ...WalletKey) ([]WalletLoan, error) {
	loans, err := loansOf(ctx, c, keys...)
	return inUse(loans), err
}

// loansOf is OpenLoans, but includes the loans that have ended and are not pruned yet.
func loansOf(ctx context.Context, c *client.Client, keys ...WalletKey) (loans []WalletLoan, err error) {
	for _, key := range keys {
		for _, list := range []func(context.Context, string) ([]string, error){c.LoansOf, c.EscrowsOf} {
			ids, err := list(ctx, key.Address)
			if err != nil {
				return loans, err
			}
			own, err := readLoans(ctx, c, key, ids)
			for i := range own {
				own[i].listed = true
			}
			if loans = append(loans, own...); err != nil {
				return loans, err
			}
		}
	}
	return loans, nil
}

// InUse reads a key's loans, and returns the open ones in reverse order.
func InUse(ctx context.Context, c *client.Client, key WalletKey, ids []string) ([]WalletLoan, error) {
	loans, err := readLoans(ctx, c, key, ids)
	return inUse(loans), err
}

func inUse(loans []WalletLoan) []WalletLoan {
	return slices.DeleteFunc(slices.Clone(loans), func(l WalletLoan) bool { return !l.InUse() })
}

func readLoans(ctx context.Context, c *client.Client, key WalletKey, ids []string) (loans []WalletLoan, err error) {
	pace := time.NewTicker(loanReadEvery)
	defer pace.Stop()
	for _, id := range slices.Backward(ids) {
		<-pace.C
		switch a, err := c.Account(ctx, id); {
		case client.IsCode(err, "UNKNOWN_ACCOUNT"): // It was pruned a moment ago.
		case err != nil:
			return loans, err
		default:
			loans = append(loans, WalletLoan{Account: a, with: key.with})
		}
	}
	return loans, nil
}

// loans returns the open and the ended loans of the wallet that --account names, or else of the wallet
// file. It returns none if --account is an account ID.
func (w *Who) loans(ctx context.Context, s *Session) ([]WalletLoan, error) {
	if _, err := client.AccountID(w.Account); err == nil {
		return nil, nil
	}
	wallet, c, err := s.Wallet()
	if w.Account == "" {
		if err != nil {
			return nil, err
		}
		return loansOf(ctx, c, WalletKeys(wallet)...)
	}
	if err != nil { // Commands that only read need no wallet file for a named wallet.
		if c, err = s.Client(nil); err != nil {
			return nil, err
		}
	}
	return loansOf(ctx, c, WalletKey{Address: w.Account})
}

type commandFunc = func(ctx context.Context, s *Session, args []string) error

// NamingLoans runs a command and then names the wallet's open simple loans, each with the command
// words for it. The lookup comes last and has its own timeout, so it cannot change the outcome.
func (w *Who) NamingLoans(words string, do commandFunc) commandFunc {
	return func(ctx context.Context, s *Session, a []string) error {
		err := do(ctx, s, a)
		w.nameLoans(s, words, err)
		return err
	}
}

// nameLoans names the wallet's open simple loans after a command that ended with outcome.
func (w *Who) nameLoans(s *Session, words string, outcome error) {
	var exit *cli.ExitError
	if errors.As(outcome, &exit) && !errors.Is(outcome, ErrOnlyLoans) || errors.Is(outcome, context.DeadlineExceeded) {
		return
	}
	ctx, cancel := context.WithTimeout(s.Cmd.Context(), min(s.Timeout, LoanHintTimeout))
	defer cancel()
	loans, err := w.loans(ctx, s)
	if loans = inUse(loans); outcome != nil && len(loans) == 0 {
		return // The command's own error says enough.
	}
	s.HintLoans(loans, err, func(l WalletLoan) string { return s.commandFor(l, l.complete(words)) })
}

// HintLoans prints the result of OpenLoans on standard error.
func (s *Session) HintLoans(loans []WalletLoan, err error, command func(WalletLoan) string) {
	for _, kind := range []string{"simple loan", "escrow loan"} {
		own := slices.DeleteFunc(slices.Clone(loans), func(l WalletLoan) bool { return (l.Escrow != nil) != (kind == "escrow loan") })
		if len(own) > 0 {
			s.hint("this wallet has %s. Each %s has its own account:%s", cli.Counting(len(own), "open "+kind), kind, listLoans(own, command))
		}
	}
	if err != nil {
		s.hint("the wallet's simple loans could not all be looked up: %s", oneLine(err.Error()))
	}
}

func listLoans(loans []WalletLoan, command func(WalletLoan) string) (lines string) {
	for _, l := range loans {
		lines += "\n  " + l.summary() + ":\n    " + command(l)
	}
	return lines
}

// commandFor is LoanCommand with the key that signed the loan, if that is known.
func (s *Session) commandFor(l WalletLoan, words string) string {
	if l.with == "" {
		return s.LoanCommand(l.ID, words)
	}
	return "coffer " + words + " --account " + l.ID + " --with " + l.with + s.ChosenFlags("file", "dir", "api")
}

// complete adds the asset that the loan owes to the word repay. Without debt, there is only a
// balance to show.
func (l WalletLoan) complete(words string) string {
	if words != "repay" {
		return words
	}
	for _, p := range l.Health.Positions {
		if !cli.IsZero(p.Owed) && plainWord.MatchString(p.Pool) {
			return "repay " + p.Pool
		}
	}
	return "balance"
}

func (l WalletLoan) summary() string {
	var parts []string
	if l.Loan != nil && l.Loan.Phase != "GRANTED" {
		parts = append(parts, view.LoanPhases.Of(l.Loan.Phase))
	}
	if e := l.Escrow; e != nil {
		parts = append(parts, view.EscrowState(*e), view.Bitcoin(e.Balance)+" in the escrow")
	}
	for _, p := range l.Health.Positions {
		if !cli.IsZero(p.Owed) {
			parts = append(parts, "owes "+cli.HumanUp(p.Owed, p.Decimals, p.Symbol))
		}
		if !cli.IsZero(p.Supplied) {
			parts = append(parts, "holds "+cli.HumanSupplied(p.Supplied, p.Decimals, p.Symbol))
		}
		if p.Suspense != nil && !cli.IsZero(p.Suspense.Amount) {
			parts = append(parts, cli.Human(p.Suspense.Amount, p.Decimals, p.Symbol)+" suspended")
		}
	}
	if l.Outflows > 0 {
		parts = append(parts, "payout in progress")
	}
	return oneLine(strings.Join(parts, ", "))
}

// oneLine keeps a node's text from beginning a line, where it could look like a command to paste.
func oneLine(text string) string { return strings.Join(strings.Fields(text), " ") }

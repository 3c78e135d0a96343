package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/coffer-network/coffer/cmd/coffer/internal/cli"
	"github.com/coffer-network/coffer/cmd/coffer/internal/view"
	"github.com/coffer-network/coffer/ledger/address/typed"
	"github.com/coffer-network/coffer/node/api/client"
)

// Each simple loan has its own account. This file leads from a wallet to those accounts.

const (
	// loanHintTimeout bounds the delay that naming the loans adds to a command.
	loanHintTimeout = 10 * time.Second
	// loanReadEvery makes at most 40 requests a second; a node allows 50.
	loanReadEvery = 25 * time.Millisecond
)

// errOnlyLoans is the error for a wallet whose only accounts are those of simple loans.
var errOnlyLoans = errors.New("this wallet has simple loans but no other account: pass a loan's ID to --account")

// walletKey is a wallet's address, with its name for --with if it is a key of the wallet file.
type walletKey struct{ address, with string }

// walletKeys returns all keys of a wallet file.
func walletKeys(wallet *client.Wallet) (keys []walletKey) {
	for _, with := range client.SignerNames() {
		if signer, err := wallet.Signer(with); err == nil {
			keys = append(keys, walletKey{signer.ID().String(), with})
		}
	}
	return keys
}

// walletLoan is an open simple loan, with the name of the key that signed it if that is known.
type walletLoan struct {
	*client.Account
	with string
}

// openLoans returns the open simple loans of the keys, each key's newest first. With an error, it
// returns those that it has found so far.
func openLoans(ctx context.Context, c *client.Client, keys ...walletKey) (loans []walletLoan, err error) {
	pace := time.NewTicker(loanReadEvery)
	defer pace.Stop()
	for _, key := range keys {
		ids, err := c.LoansOf(ctx, key.address)
		if err != nil {
			return loans, err
		}
		for _, id := range slices.Backward(ids) {
			<-pace.C
			switch a, err := c.Account(ctx, id); {
			case client.IsCode(err, "UNKNOWN_ACCOUNT"): // It was pruned a moment ago.
			case err != nil:
				return loans, err
			case a.InUse():
				loans = append(loans, walletLoan{a, key.with})
			}
		}
	}
	return loans, nil
}

// loans returns the open simple loans of the wallet that --account names, or else of the wallet
// file. It returns none if --account is an account ID.
func (w *who) loans(ctx context.Context, s *session) ([]walletLoan, error) {
	if _, err := client.AccountID(w.account); err == nil {
		return nil, nil
	}
	wallet, c, err := s.wallet()
	if w.account == "" {
		if err != nil {
			return nil, err
		}
		return openLoans(ctx, c, walletKeys(wallet)...)
	}
	if err != nil { // Commands that only read need no wallet file for a named wallet.
		if c, err = s.client(nil); err != nil {
			return nil, err
		}
	}
	return openLoans(ctx, c, walletKey{address: w.account})
}

type commandFunc = func(ctx context.Context, s *session, args []string) error

// namingLoans runs a command and then names the wallet's open simple loans, each with the command
// words for it. The lookup comes last and has its own timeout, so it cannot change the outcome.
func (w *who) namingLoans(words string, do commandFunc) commandFunc {
	return func(ctx context.Context, s *session, a []string) error {
		err := do(ctx, s, a)
		w.nameLoans(s, words, err)
		return err
	}
}

// nameLoans names the wallet's open simple loans after a command that ended with outcome.
func (w *who) nameLoans(s *session, words string, outcome error) {
	var exit *cli.ExitError
	if errors.As(outcome, &exit) && !errors.Is(outcome, errOnlyLoans) || errors.Is(outcome, context.DeadlineExceeded) {
		return
	}
	ctx, cancel := context.WithTimeout(s.cmd.Context(), min(s.timeout, loanHintTimeout))
	defer cancel()
	loans, err := w.loans(ctx, s)
	if outcome != nil && len(loans) == 0 {
		return // The command's own error says enough.
	}
	s.hintLoans(loans, err, func(l walletLoan) string { return s.commandFor(l, l.complete(words)) })
}

// hintLoans prints the result of openLoans on standard error.
func (s *session) hintLoans(loans []walletLoan, err error, command func(walletLoan) string) {
	if len(loans) > 0 {
		s.hint("this wallet has %s. Each simple loan has its own account:%s", cli.Counting(len(loans), "open simple loan"), listLoans(loans, command))
	}
	if err != nil {
		s.hint("the wallet's simple loans could not all be looked up: %s", oneLine(err.Error()))
	}
}

func (s *session) hint(format string, args ...any) {
	_, _ = fmt.Fprintln(s.cmd.ErrOrStderr(), "coffer:", typed.Printable(fmt.Sprintf(format, args...)))
}

func listLoans(loans []walletLoan, command func(walletLoan) string) (lines string) {
	for _, l := range loans {
		lines += "\n  " + l.summary() + ":\n    " + command(l)
	}
	return lines
}

// commandFor is loanCommand with the key that signed the loan, if that is known.
func (s *session) commandFor(l walletLoan, words string) string {
	if l.with == "" {
		return s.loanCommand(l.ID, words)
	}
	return "coffer " + words + " --account " + l.ID + " --with " + l.with + s.chosenFlags("file", "dir", "api")
}

// complete adds the asset that the loan owes to the word repay. Without debt, there is only a
// position to show.
func (l walletLoan) complete(words string) string {
	if words != "repay" {
		return words
	}
	for _, p := range l.Health.Positions {
		if !cli.IsZero(p.Owed) && plainWord.MatchString(p.Pool) {
			return "repay " + p.Pool
		}
	}
	return "position"
}

func (l walletLoan) summary() string {
	var parts []string
	if l.Loan != nil && l.Loan.Phase != "GRANTED" {
		parts = append(parts, view.LoanPhases.Of(l.Loan.Phase))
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

// addLoans adds the open simple loans of a wallet to the results of a search for its address. It
// returns a function that names them on standard error.
func (f *found) addLoans(ctx context.Context, s *session, c *client.Client, query string) (hint func()) {
	if slices.ContainsFunc(f.Finds, func(x client.Find) bool { return x.Kind != "wallet" && x.Kind != "loan" }) {
		return func() {}
	}
	ctx, cancel := context.WithTimeout(ctx, min(s.timeout/2, loanHintTimeout))
	defer cancel()
	loans, err := openLoans(ctx, c, walletKey{address: query})
	find := client.Find{Kind: "loan"} // The search of an older node finds no loans.
	if len(f.Finds) > 0 {
		find = f.Finds[0]
	}
	var open []client.Find
	for _, l := range loans {
		find.ID, find.Account = l.ID, l.ID
		f.Loans, open = append(f.Loans, l.ID), append(open, find)
	}
	if len(open) > 0 && find.Kind == "loan" { // The wallet has no other account to show.
		f.Finds = open
	}
	return func() {
		s.hintLoans(loans, err, func(l walletLoan) string { return "coffer show " + l.ID + s.chosenFlags("dir", "api") })
	}
}

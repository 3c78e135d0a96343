package session

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/coffer-network/coffer/cmd/coffer/internal/cli"
	"github.com/coffer-network/coffer/internal/receipttext"
	"github.com/coffer-network/coffer/node/api/client"
)

// Holdings are the accounts that a wallet has, or the one account that --account names by its ID.
type Holdings struct {
	Client *client.Client
	// Open has the selected key's account if that exists, those of the other keys that are in use, and the open loans.
	Open []WalletLoan
	// Ended is the newest loan that has ended, or nil.
	Ended *WalletLoan
}

// Holdings reads the accounts among which an everyday command chooses. It fails unless it could read them all.
func (w *Who) Holdings(ctx context.Context, s *Session) (h Holdings, err error) {
	var id string
	if h.Client, id, err = w.Look(ctx, s); err == nil {
		var own *client.Account
		if own, err = h.Client.Account(ctx, id); err == nil {
			h.Open = []WalletLoan{{Account: own}}
			w.warnIfUnlinked(s, own)
		}
	}
	file, _ := s.WalletFile() // Look has reported any error of these two.
	signer, _ := s.SignerAddress()
	if err != nil && missing(file) && signer == "" && w.Account == "" {
		return h, fmt.Errorf("%w\n%s", err, ReceiptAdvice)
	}
	if err != nil && !errors.Is(err, ErrOnlyLoans) && (w.Account != "" || !client.IsCode(err, "UNKNOWN_ACCOUNT")) {
		return h, err
	}
	loans, err := w.loans(ctx, s)
	if err != nil {
		return h, fmt.Errorf("look up the wallet's loans: %w", err)
	}
	others, err := w.accountsOfKeys(ctx, s)
	if err != nil {
		return h, fmt.Errorf("look up the wallet's accounts: %w", err)
	}
	for _, l := range append(others, loans...) {
		switch {
		case slices.ContainsFunc(h.Open, func(other WalletLoan) bool { return other.ID == l.ID }):
		case l.InUse():
			h.Open = append(h.Open, l)
		case h.Ended == nil || l.Opened.After(h.Ended.Opened):
			h.Ended = &l
		}
	}
	return h, nil
}

// warnIfUnlinked warns if the account that the selected key has opened now belongs to other keys.
func (w *Who) warnIfUnlinked(s *Session, own *client.Account) {
	if w.Account != "" || len(own.Controllers) == 0 {
		return
	}
	wallet, _, err := s.Wallet()
	if err != nil {
		return
	}
	if signer, err := wallet.Signer(w.With); err == nil && !slices.Contains(own.Controllers, signer.ID().String()) {
		s.Warn("The selected key no longer controls the account %s, so it cannot withdraw from it.", own.ID)
	}
}

// accountsOfKeys returns the accounts that the keys of the wallet file have opened, still control, and use.
func (w *Who) accountsOfKeys(ctx context.Context, s *Session) (accounts []WalletLoan, err error) {
	if w.Account != "" {
		return nil, nil
	}
	wallet, c, err := s.Wallet()
	if err != nil || !wallet.HasKeys() {
		return nil, err
	}
	for _, key := range WalletKeys(wallet) {
		signer, err := wallet.Signer(key.with)
		if err != nil {
			return nil, err
		}
		own, err := InUse(ctx, c, key, []string{wallet.Pin().AccountOf(signer.ID())})
		if err != nil {
			return nil, err
		}
		if len(own) > 0 && slices.Contains(own[0].Controllers, key.Address) {
			accounts = append(accounts, own[0])
		}
	}
	return accounts, nil
}

// ReceiptAdvice ends an answer that has found no loan, because no wallet lists an unsigned one.
const ReceiptAdvice = "For a loan that you opened without a wallet, pass its receipt: coffer loan FILE"

// SelectReceipt selects the loan whose receipt is among the arguments, as a file or a link, and returns the others.
func (w *Who) SelectReceipt(ctx context.Context, s *Session, args []string) ([]string, error) {
	for i, arg := range args {
		document, err := cli.ReadIfFile(arg)
		if err != nil || !receipttext.Mentions(document) {
			continue
		}
		if w.Account != "" {
			return nil, cli.Usagef("a receipt and --account cannot be used together")
		}
		c, err := s.Pinned(ctx)
		if err != nil {
			return nil, err
		}
		terms, err := c.ReadReceipt(ctx, document)
		w.Account, s.Receipt, s.ReceiptFile = fmt.Sprintf("%x", terms.Command.Account), &terms, arg
		return slices.Delete(slices.Clone(args), i, i+1), err
	}
	return args, nil
}

// Select makes the rest of the command act as if --account had named one of the holdings.
func (w *Who) Select(s *Session, l WalletLoan) {
	w.Account, w.Listed = l.ID, l.listed
	s.NoteKey(l)
}

// NoteKey has the commands that are suggested for a loan name the key that signed it.
func (s *Session) NoteKey(l WalletLoan) {
	if l.with != "" && l.with != s.flag("with") {
		if s.keys == nil {
			s.keys = map[string]string{}
		}
		s.keys[l.ID] = l.with
	}
}

// KeyOf returns a remark that names the key which NoteKey has recorded for an account, or "".
func (s *Session) KeyOf(account string) string {
	if with := s.keys[account]; with != "" {
		return " (--with " + with + ")"
	}
	return ""
}

// IsOfSelectedKey reports whether a holding belongs to the key that --with or --signer selects.
func (w *Who) IsOfSelectedKey(l WalletLoan) bool { return l.with == "" || l.with == w.With }

// SelectOnlyLoan selects the loan of a wallet that has no account of its own, unless --account is given or several
// loans are open. It reports whether it did.
func (w *Who) SelectOnlyLoan(ctx context.Context, s *Session) bool {
	if w.Account != "" {
		return false
	}
	loans, err := w.loans(ctx, s)
	if open := inUse(loans); len(open) > 0 {
		loans = open
	} else if len(loans) > 0 {
		loans = []WalletLoan{slices.MaxFunc(loans, func(a, b WalletLoan) int { return a.Opened.Compare(b.Opened) })}
	}
	if err != nil || len(loans) != 1 {
		return false
	}
	w.Select(s, loans[0])
	s.hint("showing the loan %s", w.Account)
	return true
}

// SelectOne selects the only one of some holdings. If there are several, its error has the command words for each.
func (w *Who) SelectOne(s *Session, list []WalletLoan, words string) (*client.Account, error) {
	if len(list) > 1 {
		return nil, cli.Usagef("this wallet has %d loans, so choose one:%s", len(list), listLoans(list, func(l WalletLoan) string { return s.commandFor(l, words) }))
	}
	w.Select(s, list[0])
	return list[0].Account, nil
}

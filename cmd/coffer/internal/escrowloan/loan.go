package escrowloan

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/coffer-network/coffer/cmd/coffer/internal/cli"
	"github.com/coffer-network/coffer/cmd/coffer/internal/session"
	"github.com/coffer-network/coffer/ledger/escrow"
	"github.com/coffer-network/coffer/node/api/client"
	"github.com/coffer-network/coffer/node/api/client/escrowwallet"
	"github.com/spf13/cobra"
)

// loan is an escrow loan as a node reports it.
type loan struct {
	*client.EscrowDetail
	node    *client.Client
	kit     *escrowwallet.Kit // from --kit or the store, or nil; its terms are the node's
	kitFile string            // in the store, or ""
	opening opening           // empty if the loan was opened elsewhere
}

// verified reports whether the loan's opening was finished with this wallet file, and its kit is still there.
func (l *loan) verified() bool { return l.opening.finished() && l.kitFile != "" }

// choice holds the flags that select a loan.
type choice struct{ account, kit string }

func (c *choice) flags(cmd *cobra.Command) {
	cmd.Flags().StringVar(&c.account, "account", "", "account ID of the escrow loan (default: your wallet's only open one)")
	cmd.Flags().StringVar(&c.kit, "kit", "", "recovery kit of the loan, which selects it without a wallet file")
	session.SignerFlags(cmd, false)
}

// local returns the selected account and its kit, as far as they are known without a node.
func (c choice) local(s *session.Session) (account string, kit *escrowwallet.Kit, err error) {
	if c.account != "" {
		if account, err = client.AccountID(c.account); err != nil {
			return "", nil, cli.UsageError(err)
		}
	}
	if c.kit == "" {
		d, err := storeOf(s)
		if err == nil && account != "" {
			kit, err = d.kit(account)
		}
		return account, kit, err
	}
	if kit, err = readKit(c.kit); err != nil {
		return "", nil, err
	}
	if own := kit.Contract.Terms.Account; account != "" && account != own {
		return "", nil, cli.Usagef("%s is the recovery kit of the loan %s, and not of --account", c.kit, own)
	}
	return kit.Contract.Terms.Account, kit, nil
}

var errNoLoan = errors.New("this wallet has no escrow loan: pass --account or --kit for one that another wallet has opened")

// read asks a node for the selected loan.
func (c choice) read(ctx context.Context, s *session.Session) (*loan, error) {
	account, kit, err := c.local(s)
	if err != nil {
		return nil, err
	}
	wallet, node, err := s.Wallet()
	// Without any wallet, the pin file may be that of coffer web for another cluster.
	file, _ := s.WalletFile()
	signer, _ := s.SignerAddress()
	noWallet := !exists(file) && signer == "" && !s.Cmd.Flags().Changed("pin")
	if pin, unread := s.StoredPin(); err != nil && account != "" && noWallet || unread == nil && c.kit != "" && pin.Cluster != kit.Contract.Terms.Cluster {
		node, err = s.Client(nil)
	}
	if err == nil {
		_, err = node.Cluster(ctx) // This checks the pin.
	}
	if err == nil && account == "" {
		account, err = onlyLoan(ctx, node, wallet)
	}
	if err != nil {
		return nil, err
	}
	return readLoan(ctx, s, node, account, kit)
}

// readLoan fails if the node's terms differ from those of a kit, which may be nil, or of the store.
func readLoan(ctx context.Context, s *session.Session, node *client.Client, account string, kit *escrowwallet.Kit) (*loan, error) {
	detail, err := node.Escrow(ctx, account)
	if client.IsCode(err, "UNKNOWN_ACCOUNT") {
		return nil, fmt.Errorf("%w\nThe cluster forgets a loan after its exit block. Use coffer escrow exit for any coins that are left", err)
	}
	if err != nil {
		return nil, err
	}
	l := &loan{EscrowDetail: detail, node: node, kit: kit}
	var stored *escrowwallet.Kit
	if d, err := storeOf(s); err == nil { // --kit works without a configuration directory.
		if stored, err = d.kit(account); err != nil && kit == nil {
			return nil, err
		}
		if stored != nil {
			l.kitFile = d.kitFile(account)
		}
		if l.opening, err = d.opening(account); err != nil {
			l.opening = opening{} // The loan is then not verified, which does not prevent its release.
		}
	}
	if a := l.opening.Address; a != "" && a != l.Address {
		return nil, errors.New("the node reports other terms or another address than at the opening, so one of those answers was false.\n" +
			"Send no coins, and ask other nodes. If they agree with this one, open a new loan with a different amount")
	}
	for _, k := range []*escrowwallet.Kit{kit, stored} {
		if k == nil {
			continue
		}
		if l.kit = k; k.Contract.Terms.Hash() != l.Terms.Hash() || k.Contract.Address() != l.Address {
			return nil, errors.New("the node reports other terms or another address than your recovery kit has: do not use this node")
		}
	}
	if most := fmt.Sprint(max(l.opening.Collateral, escrow.MinCoin, l.Terms.CollectionFee(2))); l.verified() && cli.IsLess(most, l.Missing) {
		l.Missing = most
	} else if least := fmt.Sprint(escrow.MinCoin); cli.IsLess(l.Missing, least) {
		l.Missing = least
	}
	return l, nil
}

// onlyLoan returns the wallet's one escrow loan that is open or has coins, or else its newest.
func onlyLoan(ctx context.Context, node *client.Client, wallet *client.Wallet) (string, error) {
	if _, err := wallet.Signer(""); err != nil {
		return "", cli.UsageError(err)
	}
	var newest string
	var open []string
	for _, key := range session.WalletKeys(wallet) {
		ids, err := node.EscrowsOf(ctx, key.Address)
		if err != nil {
			return "", err
		}
		loans, err := session.InUse(ctx, node, key, ids)
		if err != nil {
			return "", err
		}
		for _, l := range loans {
			if e := l.Escrow; e != nil && (e.Open() || !cli.IsZero(e.Balance)) { // An unclaimed overpayment is not in the escrow.
				open = append(open, l.ID)
			}
		}
		if len(ids) > 0 {
			newest = ids[len(ids)-1]
		}
	}
	switch {
	case len(open) == 1:
		return open[0], nil
	case len(open) > 1: // The message leaves out the other flags, which are unchecked and may hold a pasted secret.
		const option = "\n  --account "
		return "", cli.Usagef("this wallet has %d open escrow loans, so add one of these to the command:%s", len(open), option+strings.Join(open, option))
	case newest == "":
		return "", errNoLoan
	}
	return newest, nil
}

// anyKit returns the loan's kit, or else builds one from the node's terms. Signatures for false terms are invalid
// for the real coins, so such a kit is safe for a release, but its address must not be offered for funding.
func (l *loan) anyKit(ctx context.Context) (*escrowwallet.Kit, error) {
	if l.kit != nil {
		return l.kit, nil
	}
	master := pinnedKey(l.node.Pin(), l.Terms)
	if master == nil { // A pin holds only the first keys and the newest.
		notices, err := l.node.KeyNotices(ctx)
		if err != nil {
			return nil, err
		}
		if i := slices.IndexFunc(notices, func(n client.KeyNotice) bool { return n.Generation == l.Terms.Generation }); i >= 0 {
			master, _ = hex.DecodeString(notices[i].ECDSA) // NewKit rejects a malformed key.
		}
	}
	k, err := escrowwallet.NewKit(l.Terms, master)
	if err != nil || k.Contract.Address() != l.Address {
		return nil, errWrongAddress
	}
	return &k, nil
}

var errWrongAddress = errors.New("the node's address for the escrow does not follow from its terms and the cluster's keys: do not use this node")

// pinnedKey returns the master key that terms name, or nil if it is not pinned.
func pinnedKey(pin *client.Pin, t escrow.Terms) []byte {
	if pin == nil {
		return nil
	}
	for _, k := range slices.Concat(pin.Keys, pin.NewestKeys()) {
		if key, err := hex.DecodeString(k.MasterPub); err == nil && k.Key == t.KeyID() {
			return key
		}
	}
	return nil
}

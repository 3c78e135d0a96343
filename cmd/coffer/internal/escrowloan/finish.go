package escrowloan

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/coffer-network/coffer/cmd/coffer/internal/cli"
	"github.com/coffer-network/coffer/cmd/coffer/internal/session"
	"github.com/coffer-network/coffer/cmd/coffer/internal/view"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/escrow"
	"github.com/coffer-network/coffer/node/api/client"
	"github.com/coffer-network/coffer/node/api/client/escrowwallet"
)

// finish takes an escrow that the ledger has opened through the verification, the probe and the kit, and then
// shows its address. Each step can be repeated.
func (o *opener) finish(ctx context.Context, account string) error {
	saved, err := o.store.opening(account)
	if errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("the escrow loan %s was not opened with this wallet file, so its terms cannot be verified here: continue where you opened it, or open a new loan", account)
	}
	if err != nil {
		return err
	}
	if len(o.also) > 0 {
		saved.Also = slices.Compact(slices.Sorted(slices.Values(append(saved.Also, o.also...))))
		if err := o.store.saveOpening(account, saved); err != nil {
			return err
		}
	}
	if saved.Proven && exists(o.store.kitFile(account)) {
		return o.show(ctx, account, saved)
	}
	again := o.s.EscrowCommand(account, "open")
	kit, err := o.verify(ctx, account, saved)
	if client.Retryable(err) || errors.Is(err, context.DeadlineExceeded) || errors.Is(err, context.Canceled) {
		return fmt.Errorf("%w\nSend no coins yet. To continue, run %s", err, again)
	}
	if err != nil {
		return err
	}
	// A report of success closes the record of an opening whose response was lost. Otherwise the next opening does.
	_, _ = o.node.Request(ctx, client.TextID(saved.Request), account, 0)
	saved.Address, saved.Also, saved.KitCopy = kit.Contract.Address(), nil, cmp.Or(o.kitCopy, saved.KitCopy)
	if err := o.store.saveOpening(account, saved); err != nil {
		return err
	}
	if o.signed == "" && kit.Contract.Terms.Key != o.ownKey() {
		return o.askForProbe(kit.Contract, again)
	}
	if err := o.probe(kit.Contract); err != nil {
		return fmt.Errorf("%w\nSend no coins, because this wallet could not take them back", err)
	}
	for _, file := range []string{saved.KitCopy, o.store.kitFile(account)} {
		if file == "" {
			continue
		}
		if err := saveNew(file, []byte(kit.Text())); err != nil {
			return fmt.Errorf("the recovery kit is not saved: %w\nSend no coins yet. To continue, run %s --kit NEW_FILE", err, again)
		}
	}
	o.kitCopy, saved.KitCopy, saved.Proven = saved.KitCopy, "", true
	if err := o.store.saveOpening(account, saved); err != nil {
		return err
	}
	_ = os.Remove(o.probeFile(account)) // Only an outside wallet has one.
	return o.show(ctx, account, saved)
}

// show shows a verified loan, once any further nodes have reported the same terms.
func (o *opener) show(ctx context.Context, account string, saved opening) error {
	l, err := readLoan(ctx, o.s, o.node, account, nil)
	if err != nil {
		return err
	}
	if !saved.finished() {
		if err := o.compareNodes(ctx, l.EscrowDetail, saved.Also); err != nil {
			return err
		}
		saved.Also = nil
		if err := o.store.saveOpening(account, saved); err != nil {
			return err
		}
		return o.show(ctx, account, saved)
	}
	if o.kitCopy != "" && l.verified() {
		if err := saveNew(o.kitCopy, []byte(l.kit.Text())); err != nil {
			return err
		}
	}
	return showLoan(ctx, o.s, l)
}

// verify returns the kit of an escrow that can still be granted, and whose terms are the ones that were confirmed.
func (o *opener) verify(ctx context.Context, account string, saved opening) (kit escrowwallet.Kit, err error) {
	g, err := o.node.Grammar(ctx)
	if err != nil {
		return kit, err
	}
	request, err := g.Parse(saved.Request)
	if err != nil {
		return kit, fmt.Errorf("%s: %w", o.store.openingFile(account), err)
	}
	e, err := readLoan(ctx, o.s, o.node, account, nil)
	if err != nil {
		return kit, err
	}
	if saved.Proven && e.Phase == client.EscrowActive {
		return kit, fmt.Errorf("this loan is granted already: to see its address, copy its recovery kit back to %s", o.store.kitFile(account))
	}
	pin := o.node.Pin()
	if !view.Grantable(e.Escrow) || e.Terms.Generation < pin.Generation() {
		return kit, errors.New("this escrow loan can no longer be granted, so its address is not shown: open a new loan")
	}
	kit, err = escrowwallet.Verify(e.Terms, escrowwallet.Expected{
		Request: *request, Generation: pin.Generation(), MasterKey: pinnedKey(pin, e.Terms), Height: saved.Height, Guardians: saved.Guardians,
		Quorum: saved.Quorum, Threshold: saved.Threshold, Bonus: saved.Bonus, RateLimit: saved.RateLimit, FeeRate: saved.FeeRate,
	})
	if err == nil && worseRate(e.FixedRate, saved.FixedRate) {
		err = fmt.Errorf("the loan's interest is %s, but you accepted %s", view.EscrowInterest(e.FixedRate), view.EscrowInterest(saved.FixedRate))
	}
	if err != nil {
		return kit, fmt.Errorf("%w\nSend no coins. The node is dishonest, or a vote has just changed the conditions. To start over, delete %s and use another node",
			err, o.store.openingFile(account))
	}
	if kit.Contract.Address() != e.Address {
		return kit, errWrongAddress
	}
	return kit, o.compareNodes(ctx, e.EscrowDetail, saved.Also)
}

// compareNodes fails unless the nodes of --also confirm the terms.
func (o *opener) compareNodes(ctx context.Context, e *client.EscrowDetail, urls []string) error {
	others, err := session.AlsoClients(o.node.Pin(), urls)
	if err != nil {
		return err
	}
	terms, _, err := client.Confirmed(ctx, append([]*client.Client{o.node}, others...), e.Account, func(ctx context.Context, node *client.Client) (ledger.Hash, error) {
		if node == o.node {
			return e.Terms.Hash(), nil
		}
		theirs, err := node.Escrow(ctx, e.Account)
		if err != nil {
			return ledger.Hash{}, err
		}
		return theirs.Terms.Hash(), nil
	})
	if errors.Is(err, client.ErrNodesDisagree) || err == nil && terms != e.Terms.Hash() {
		return errors.New("a node of --also reports other terms, so one of the nodes is dishonest: send no coins")
	}
	if err != nil {
		return fmt.Errorf("a node of --also: %w\nEvery later run asks it again. If its URL is wrong, remove it from %s", err, o.store.openingFile(e.Account))
	}
	return nil
}

// probe checks that the escrow's key signs a release.
func (o *opener) probe(c escrow.Contract) (err error) {
	var sigs []escrow.Signature
	if o.signed == "" {
		sigs, err = escrowwallet.Sign(c.Probe(), o.wallet.BitcoinKey())
	} else if signed, unread := readSigned(o.signed); unread != nil {
		err = unread
	} else {
		sigs, err = signed.Signatures(c.Probe())
	}
	if err != nil {
		return err
	}
	return escrowwallet.CheckProbe(c, sigs)
}

func (o *opener) probeFile(account string) string {
	return filepath.Join(string(o.store), account+".psbt")
}

// awaitedProbe is the output of an opening that waits for an outside wallet.
type awaitedProbe struct {
	Account string `json:"account"`
	PSBT    string `json:"psbt"` // in base64
	File    string `json:"psbtFile"`
}

func (o *opener) askForProbe(c escrow.Contract, again string) error {
	out := awaitedProbe{Account: c.Terms.Account, File: cmp.Or(o.psbt, o.probeFile(c.Terms.Account))}
	var err error
	if out.PSBT, err = savePSBT(out.File, c.Probe()); err != nil {
		return fmt.Errorf("%w\nTo continue, run %s --psbt NEW_FILE", err, again)
	}
	defer o.s.Note("\nSend no coins yet. Next: have your wallet sign the test transaction, which spends\n"+
		"a coin that does not exist. Do not broadcast it. Then run:\n  %s --signed SIGNED_FILE", again)
	return o.s.Show(out, func(p *cli.Printer) {
		p.Row("account", out.Account)
		p.Row("test transaction", out.File)
	})
}

// fundingStep returns the next step of a loan whose address is shown for its collateral.
func fundingStep(s *session.Session, l *loan, address string, now time.Time) string {
	text := fmt.Sprintf("Next: copy the recovery kit to another place. Then send %s in one transfer to\n  %s\n"+
		"That amount allows for your transfers that are in a block. If another one is still\nunconfirmed, do not send it again.\n"+
		"The loan is paid out if the collateral is final by %s. Follow it with:\n  %s",
		view.Bitcoin(l.Missing), address, l.Until.UTC().Format(time.RFC3339), s.EscrowCommand(l.Account, "show"))
	if l.Until.Sub(now) < 2*time.Hour {
		text += "\nThat leaves little time. If you have not sent the coins yet, open a new loan instead."
	}
	return text
}

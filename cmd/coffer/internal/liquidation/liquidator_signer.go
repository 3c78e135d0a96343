package liquidation

import (
	"context"
	"os"

	"github.com/coffer-network/coffer/cmd/coffer/internal/cli"
	"github.com/coffer-network/coffer/cmd/coffer/internal/session"
	"github.com/coffer-network/coffer/node/api/client"
)

// signerTest is what the bot has signed at its start. It is no request, so the signature authorizes nothing.
const signerTest = "Coffer's liquidator is testing its sign command. This message authorizes nothing."

// selectSigner reports whether the bot uses an outside wallet, and checks that it can sign if it has to.
//
// Up to release 0.5.0, the bot ignored $COFFER_SIGNER. The variable alone therefore never replaces a wallet file.
func (b *bot) selectSigner(signs bool) (outside bool, err error) {
	f := b.Cmd.Flags()
	if file, err := b.WalletFile(); err == nil && !f.Changed("signer") && !f.Changed("sign-command") && !f.Changed("pin") {
		if _, err := os.Lstat(file); err == nil || b.File != "" {
			if os.Getenv("COFFER_SIGNER") != "" && !f.Changed("with") {
				b.Warn("coffer: the liquidator uses the wallet file %s, and not $COFFER_SIGNER. To use that address, pass it to --signer", file)
			}
			return false, f.Set("with", b.who.With)
		}
	}
	signer, err := b.SignerAddress()
	if err == nil && signer != "" && signs && b.SignCommand() == "" {
		err = cli.Usagef("the liquidator signs without asking, so --signer requires --sign-command")
	}
	return signer != "", err
}

// connect sets the bot's client, signer and account, unless it has them.
func (b *bot) connect(ctx context.Context) error {
	if b.Signer != nil {
		return nil
	}
	c, signer, account, err := b.who.Signer(ctx, b.Session)
	if err != nil {
		return err
	}
	if outside, ok := signer.(*session.OutsideSigner); ok {
		outside.Timeout = b.Timeout
	}
	c.KeepPayments(client.NewPayments(nil)) // It forgets its withdrawals at a restart, and must not wait for a disk.
	b.Liquidator.Client, b.Signer, b.Account = c, signer, account
	return nil
}

// testSigner reports a broken sign command now, and not when the first liquidation needs it. The bot continues,
// because a key service may be unavailable for a moment, or may sign only requests.
func (b *bot) testSigner() {
	if outside, ok := b.Signer.(*session.OutsideSigner); ok && !b.once {
		if _, err := outside.Sign(signerTest); err != nil && b.Cmd.Context().Err() == nil {
			b.say(botEvent{Event: "warning", Warning: "liquidations will fail until the sign command works, and its test has failed: " + err.Error()})
		}
	}
}

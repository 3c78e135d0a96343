package demo

import (
	"bytes"
	"context"
	"encoding/hex"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/btcsuite/btcd/btcec/v2"
	"github.com/btcsuite/btcd/wire"
	"github.com/ethereum/go-ethereum/common"

	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/escrow"
	"github.com/coffer-network/coffer/node/api/client"
	"github.com/coffer-network/coffer/node/api/client/escrowwallet"
	"github.com/coffer-network/coffer/testnet/host"
)

// sweepFeeRate is what borrowers pay for a release or an exit, in sat/kvB.
const sweepFeeRate = 2_000

// escrowLoan is the borrower's side of one loan against 1 BTC.
type escrowLoan struct {
	name  string
	units int64 // of USDT

	person  // Its account is the loan's.
	key     *btcec.PrivateKey
	home    address.CAIP10 // the borrower's own Bitcoin address
	paidTo  common.Address
	kit     escrowwallet.Kit
	kitFile string
	coin    escrow.Coin
}

// openEscrow requests a loan, and funds its escrow after the checks that every client makes.
func (d *demo) openEscrow(ctx context.Context, l *escrowLoan) error {
	w, err := d.freshWallet(ctx)
	if err != nil {
		return err
	}
	l.signer, l.key, l.home, l.paidTo = w.SignerBTC(), w.BitcoinKey(), w.SignerBTC().ID(), freshEthereum()
	if l.Client, err = client.New(d.follower.URL(), w.Pin()); err != nil {
		return err
	}
	a, err := l.PrepareEscrow(ctx, l.signer.ID(), client.EscrowRequest{
		Collateral: strconv.Itoa(oneBTC), Amount: fmt.Sprint(l.units), Pool: usdtPool, To: l.paidTo.Hex(),
		RefundTo: l.home.Address, Key: escrowwallet.PublicKey(l.key), Blocks: escrow.MinBlocks,
	})
	if err != nil {
		return err
	}
	if _, err := l.Submit(ctx, l.signer, a); err != nil {
		return err
	}
	l.account = hex.EncodeToString(a.Command.Account[:])
	if err := d.verifyEscrow(ctx, l, a.Command); err != nil {
		return err
	}
	l.kitFile = filepath.Join(d.Dir, "escrow-kit-"+strings.ToLower(l.name)+".txt")
	if err := os.WriteFile(l.kitFile, []byte(l.kit.Text()), 0o600); err != nil {
		return err
	}
	txid, err := d.Bitcoin.Fund(ctx, l.kit.Contract.Address(), oneBTC)
	l.coin = escrow.Coin{Outpoint: txid + ":0", Sats: oneBTC} // The faucet's change comes second.
	return err
}

// verifyEscrow compares the node's terms with the request, the genesis and the Bitcoin node's height, and proves
// that the borrower's key can sign a release.
func (d *demo) verifyEscrow(ctx context.Context, l *escrowLoan, request address.Command) error {
	e, err := l.Escrow(ctx, l.account)
	if err != nil {
		return err
	}
	height, err := d.Bitcoin.RPC().Height(ctx)
	if err != nil {
		return err
	}
	p := d.Genesis.Params
	chain, _ := d.Genesis.Listing().Chain(btcPool)
	want := escrowwallet.Expected{
		Request: request, Generation: l.Pin().Generation(), Height: uint64(height), Guardians: p.EscrowGuardians,
		Quorum: p.EscrowQuorum, Threshold: p.EscrowLT, Bonus: p.EscrowBonus, RateLimit: p.EscrowRateBps, FeeRate: chain.MaxRate,
	}
	for _, k := range l.Pin().NewestKeys() {
		if k.Key == e.Terms.KeyID() {
			want.MasterKey, _ = hex.DecodeString(k.MasterPub) // The pin has validated it.
		}
	}
	if l.kit, err = escrowwallet.Verify(e.Terms, want); err != nil {
		return err
	}
	sigs, err := escrowwallet.Sign(l.kit.Contract.Probe(), l.key)
	if err != nil {
		return err
	}
	return escrowwallet.CheckProbe(l.kit.Contract, sigs)
}

// until waits for a state of the loan, and returns it.
func (l *escrowLoan) until(ctx context.Context, what string, reached func(*client.EscrowDetail) bool) (last *client.EscrowDetail, _ error) {
	last = &client.EscrowDetail{}
	err := host.Poll(ctx, func() (bool, error) {
		e, err := l.Escrow(ctx, l.account)
		if err != nil {
			return false, nil // The node may be busy, and the context bounds the wait.
		}
		last = e
		return reached(e), nil
	})
	if err != nil {
		return nil, fmt.Errorf("wait for %s of %s's loan, which is %s (%s): %w", what, l.name, last.Phase, last.Detail, err)
	}
	return last, nil
}

// awaitPayout waits until Ethereum has the loan's final payout.
func (d *demo) awaitPayout(ctx context.Context, l *escrowLoan) error {
	e, err := l.until(ctx, "the grant", func(e *client.EscrowDetail) bool { return e.Outflow != 0 })
	if err != nil {
		return err
	}
	o, err := d.paid(ctx, e.Outflow)
	if err == nil && (o.Gross != fmt.Sprint(l.units) || common.HexToAddress(o.To) != l.paidTo) {
		err = fmt.Errorf("%s's loan paid %s units to %s", l.name, o.Gross, o.To)
	}
	return err
}

// repayEscrow repays the whole loan, and returns the amount sent and the permit for its coin.
func (d *demo) repayEscrow(ctx context.Context, l *escrowLoan) (units int64, _ escrow.Signature, _ error) {
	e, err := l.until(ctx, "the amount to repay", func(e *client.EscrowDetail) bool { return e.Repayment != nil && e.Repayment.Blocked == "" })
	if err != nil {
		return 0, escrow.Signature{}, err
	}
	if units, err = strconv.ParseInt(e.Repayment.Amount, 10, 64); err != nil {
		return 0, escrow.Signature{}, err
	}
	if _, err := d.fundToken(ctx, &l.person, client.Repay, units); err != nil {
		return 0, escrow.Signature{}, err
	}
	if e, err = l.until(ctx, "the permit", func(e *client.EscrowDetail) bool { return e.Releasable != "0" }); err != nil {
		return 0, escrow.Signature{}, err
	}
	coins, permits := e.Permitted()
	if !slices.Equal(coins, []escrow.Coin{l.coin}) || e.Debt != "0" {
		return 0, escrow.Signature{}, fmt.Errorf("%s has permits for %v, and a debt of %s", l.name, coins, e.Debt)
	}
	return units, permits[0], nil
}

// sweep signs the release or the exit that sends the coin home. Only a release has a permit.
func (l *escrowLoan) sweep(leaf escrow.Leaf, permits ...escrow.Signature) (spend escrow.Spend, raw []byte, err error) {
	if spend, err = l.kit.Contract.Sweep(leaf, []escrow.Coin{l.coin}, l.home.Address, sweepFeeRate); err != nil {
		return spend, nil, err
	}
	sigs, err := escrowwallet.Sign(spend, l.key)
	if err != nil {
		return spend, nil, err
	}
	raw, err = spend.Finish(escrow.Signatures{Borrower: sigs, Cluster: permits})
	return spend, raw, err
}

// sendBitcoin hands a transaction directly to the Bitcoin node.
func (d *demo) sendBitcoin(ctx context.Context, raw []byte) error {
	var tx wire.MsgTx
	if err := tx.Deserialize(bytes.NewReader(raw)); err != nil {
		return err
	}
	_, err := d.Bitcoin.RPC().Send(ctx, &tx)
	return err
}

// minedAt waits until a block has a transaction, and returns its height.
func (d *demo) minedAt(ctx context.Context, txid string) (uint64, error) {
	rpc := d.Bitcoin.RPC()
	var tx struct{ BlockHash string }
	err := host.Poll(ctx, func() (bool, error) {
		err := rpc.Call(ctx, &tx, "getrawtransaction", txid, 1)
		return err == nil && tx.BlockHash != "", nil // A relayed transaction may not have arrived yet.
	})
	if err != nil {
		return 0, fmt.Errorf("no block has the transaction %s: %w", txid, err)
	}
	var block struct{ Height uint64 }
	err = rpc.Call(ctx, &block, "getblockheader", tx.BlockHash, true)
	return block.Height, err
}

// cameHome checks that a block has the spend, and that it pays the borrower the whole coin less its fee.
func (d *demo) cameHome(ctx context.Context, l *escrowLoan, spend escrow.Spend) (sats int64, height uint64, err error) {
	if height, err = d.minedAt(ctx, spend.TxID()); err != nil {
		return 0, 0, err
	}
	sats, _, err = d.bitcoinPaid(ctx, spend.TxID(), l.home)
	if err == nil && uint64(sats) != l.coin.Sats-spend.Fee() {
		err = fmt.Errorf("transaction %s pays %s %d sat", spend.TxID(), l.name, sats)
	}
	return sats, height, err
}

// checkUnspent fails if a block has spent the loan's coin.
func (d *demo) checkUnspent(ctx context.Context, l *escrowLoan) error {
	var unspent *struct{}
	txid, _, _ := strings.Cut(l.coin.Outpoint, ":")
	if err := d.Bitcoin.RPC().Call(ctx, &unspent, "gettxout", txid, 0, false); err != nil || unspent != nil {
		return err
	}
	return fmt.Errorf("the coin in %s's escrow has been spent", l.name)
}

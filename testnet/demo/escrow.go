package demo

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/btcsuite/btcd/wire"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/escrow"
	"github.com/coffer-network/coffer/node/api/client"
	"github.com/coffer-network/coffer/node/api/client/escrowwallet"
	"github.com/coffer-network/coffer/testnet"
	"github.com/coffer-network/coffer/testnet/host"
	"github.com/coffer-network/coffer/testnet/internal/chainrpc"
	"github.com/coffer-network/coffer/testnet/internal/thief"
)

// Escrowed is the result of the escrow demo.
type Escrowed struct {
	Result
	RejectedAttempts int `json:"rejected_attempts"` // of the thieves
}

const (
	escrowSupply = 100_000 * usdt
	// At fallenPrice, a loan of riskyLoan against 1 BTC exceeds the threshold of 70%, and one of safeLoan does not.
	firstPrice, fallenPrice = 50_000, 38_000
	riskyLoan, safeLoan     = 28_000 * usdt, 10_000 * usdt
	// mineAtOnce keeps each call to the Bitcoin node far below its timeout, also on a busy machine.
	mineAtOnce = 100
	// exitMargin is how many blocks before the exit height an exit is tried, while the testnet keeps mining.
	exitMargin = 20

	// These are parts of btcd's rejections. A rejection for a fee or a malformed transaction would prove nothing.
	failedScript = "failed to validate input"
	lockedTime   = "transaction is not finalized"
)

// endings is one run of the demo.
type endings struct {
	*demo
	out                      *Escrowed
	alice, carol, dave, erin *escrowLoan
	thieves                  conspiracy
	davesPermit              escrow.Signature
}

// Escrow opens four escrow loans. One is repaid, one is liquidated, and two survive the theft of all key shares and
// the end of the cluster.
func Escrow(ctx context.Context, n *testnet.Network, say io.Writer) (Escrowed, error) {
	var r Escrowed
	d := &endings{
		demo: newDemo(n, say, &r.Result), out: &r,
		alice: &escrowLoan{name: "Alice", units: safeLoan}, carol: &escrowLoan{name: "Carol", units: riskyLoan},
		dave: &escrowLoan{name: "Dave", units: safeLoan}, erin: &escrowLoan{name: "Erin", units: safeLoan},
	}
	err := d.perform(ctx, d.run)
	return r, err
}

func (d *endings) run(ctx context.Context) error {
	if err := d.lend(ctx); err != nil {
		return err
	}
	p := newSchedule(ctx)
	repaid := p.add(demoStep{"repaid", ledger.Bitcoin, d.repaid})
	liquidated := p.add(demoStep{"liquidated", ledger.Bitcoin, d.liquidated})
	theft := p.add(demoStep{"theft", ledger.Bitcoin, d.theft}, repaid, liquidated)
	p.add(demoStep{"exit", ledger.Bitcoin, d.exit}, theft)
	return p.finish(d.report)
}

// lend opens the four loans, and waits until they are paid.
func (d *endings) lend(ctx context.Context) (err error) {
	if len(d.Genesis.Params.EscrowGuardians) == 0 || d.bitcoinPrice() != fmt.Sprintf("%d.00000000", firstPrice) {
		return errors.New("this network has no escrow guardians in its genesis, or its price of bitcoin has changed: run the escrow demo in a new --dir")
	}
	if err := d.pickFollower(ctx); err != nil {
		return err
	}
	if d.lender, err = d.person(ctx, (*client.Wallet).SignerETH); err != nil {
		return fmt.Errorf("lender: %w", err)
	}
	if _, err := d.fundToken(ctx, d.lender, client.Supply, escrowSupply); err != nil {
		return err
	}
	if _, err := d.credited(ctx, d.lender, usdtPool, client.Supply, strconv.Itoa(escrowSupply)); err != nil {
		return err
	}
	loans := []*escrowLoan{d.carol, d.alice, d.dave, d.erin}
	for _, l := range loans {
		if err := d.openEscrow(ctx, l); err != nil {
			return fmt.Errorf("open %s's escrow: %w", l.name, err)
		}
	}
	if _, err := d.Bitcoin.Mine(ctx, d.finalBlocks()); err != nil {
		return err
	}
	fmt.Fprintln(d.say)
	paragraph(d.say, "", fmt.Sprintf("Bob supplies %s. Alice, Carol, Dave and Erin each verify the terms of an escrow, save its recovery kit and send it 1 BTC.", readable(escrowSupply, 6, "USDT")))
	for _, l := range loans {
		if err := d.awaitPayout(ctx, l); err != nil {
			return err
		}
	}
	d.result.FirstPayoutSeconds = time.Since(d.Built).Seconds()
	paragraph(d.say, "", fmt.Sprintf("The guardians acknowledge the escrows. Carol borrows %s, and the others %s each.", readable(riskyLoan, 6, "USDT"), readable(safeLoan, 6, "USDT")))
	fmt.Fprintln(d.say)
	return nil
}

// repaid has Alice take her coin back. Dave repays too, but leaves his coin for the thieves to try.
func (d *endings) repaid(ctx context.Context, s *Step) error {
	units, permit, err := d.repayEscrow(ctx, d.alice)
	if err != nil {
		return err
	}
	release, raw, err := d.alice.sweep(escrow.Release, permit)
	if err != nil {
		return err
	}
	sent, err := d.alice.BroadcastRelease(ctx, raw)
	if err != nil {
		return err
	}
	sats, _, err := d.cameHome(ctx, d.alice, release)
	if err != nil {
		return err
	}
	s.TxID = &sent.TxID
	s.what = fmt.Sprintf("Alice repays with %s, and the cluster signs a permit. She adds her own signature and takes back %s after the network fee. Dave repays too, but leaves his coin in its escrow.",
		readable(units, 6, "USDT"), readable(sats, 8, "BTC"))
	_, d.davesPermit, err = d.repayEscrow(ctx, d.dave)
	return err
}

// liquidated lowers the price until Bob can liquidate Carol's loan, and checks the collection on the chain.
func (d *endings) liquidated(ctx context.Context, s *Step) error {
	if err := d.SetPrice("BTC", strconv.Itoa(fallenPrice)); err != nil {
		return err
	}
	payee, err := d.liquidate(ctx, d.carol)
	if err != nil {
		return err
	}
	e, err := d.carol.until(ctx, "the collection", func(e *client.EscrowDetail) bool { return e.Collection != nil && e.Collection.Signed })
	if err != nil {
		return err
	}
	c := e.Collection
	if _, err := d.minedAt(ctx, c.TxID); err != nil {
		return err
	}
	if _, err := d.Bitcoin.Mine(ctx, d.finalBlocks()); err != nil {
		return err
	}
	seized, tx, err := d.bitcoinPaid(ctx, c.TxID, payee)
	if err != nil {
		return err
	}
	surplus, _, err := d.bitcoinPaid(ctx, c.TxID, d.carol.home)
	if err != nil {
		return err
	}
	terms := d.carol.kit.Contract.Terms
	repaid, _ := strconv.ParseInt(c.Repaid, 10, 64)
	// Bob gets the debt's value with the bonus, which the ledger rounds down twice. Carol gets all the rest but the fee.
	if due := repaid * (oneBTC / usdt) * int64(terms.Bonus) / 10_000 / fallenPrice; repaid < riskyLoan || seized > due || seized < due-2 ||
		seized+surplus != oneBTC-int64(terms.CollectionFee(1)) {
		return fmt.Errorf("for a debt of %s units, transaction %s pays Bob %d sat and Carol %d sat", c.Repaid, c.TxID, seized, surplus)
	}
	cosigners := cosignatures(tx, len(terms.Guardians))
	if uint64(cosigners) != terms.Quorum {
		return fmt.Errorf("transaction %s has the signatures of %d guardians", c.TxID, cosigners)
	}
	s.TxID = &c.TxID
	s.what = fmt.Sprintf("Bitcoin falls from %s to %s, and Bob liquidates Carol's loan for %s. The cluster and %d of the %d guardians, who check their own prices, sign the collection. Bob receives %s, and the surplus of %s returns to Carol.",
		readableDollars(firstPrice), readableDollars(fallenPrice), readable(repaid, 6, "USDT"), cosigners, len(terms.Guardians), readable(seized, 8, "BTC"), readable(surplus, 8, "BTC"))
	_, err = d.carol.until(ctx, "the end", func(e *client.EscrowDetail) bool { return e.Ending == string(ledger.EscrowEndCollected) })
	return err
}

// liquidate waits until the ledger trusts the new price, has the lender liquidate a loan, and returns the payee.
func (d *endings) liquidate(ctx context.Context, l *escrowLoan) (address.CAIP10, error) {
	w, err := d.freshWallet(ctx)
	if err != nil {
		return address.CAIP10{}, err
	}
	payee := w.SignerBTC().ID()
	listed := host.Until(ctx, time.Second, func() bool {
		list, err := d.lender.AtRisk(ctx, "", 10)
		return err == nil && slices.ContainsFunc(list.Escrows, func(e client.AtRiskEscrow) bool { return e.ID == l.account && e.Quote != nil })
	})
	if !listed {
		return payee, fmt.Errorf("%s's loan could not be liquidated: %w", l.name, ctx.Err())
	}
	a, err := d.lender.PrepareEscrowLiquidation(ctx, d.lender.signer.ID(), d.lender.account, l.account, usdtPool, payee.Address)
	if err == nil {
		_, err = d.lender.Submit(ctx, d.lender.signer, a)
	}
	return payee, err
}

// cosignatures counts the guardians' signatures in a collection, whose witness begins with one item for each guardian.
func cosignatures(tx *wire.MsgTx, guardians int) (n int) {
	for i, item := range tx.TxIn[0].Witness {
		if i < guardians && len(item) > 0 {
			n++
		}
	}
	return n
}

// theft reconstructs the cluster's key from the shares of all nodes, and tries it on an open and on a repaid loan.
func (d *endings) theft(ctx context.Context, s *Step) (err error) {
	if d.thieves, err = d.conspireWith(len(d.Nodes)); err != nil {
		return err
	}
	if err := d.attack(ctx, d.erin, nil); err != nil {
		return err
	}
	if err := d.attack(ctx, d.dave, &d.davesPermit); err != nil {
		return err
	}
	// This shows that the thieves had a valid permit.
	release, raw, err := d.dave.sweep(escrow.Release, d.davesPermit)
	if err != nil {
		return err
	}
	if err := d.sendBitcoin(ctx, raw); err != nil {
		return err
	}
	sats, _, err := d.cameHome(ctx, d.dave, release)
	s.TxID = new(release.TxID())
	s.what = fmt.Sprintf("Thieves combine the key shares of all %d nodes, and reconstruct the cluster's key. They try the key path and every script on Erin's and Dave's escrows, also with Dave's permit. The Bitcoin node rejects all %d transactions. With the same permit and his own key, Dave then takes back %s.",
		len(d.Nodes), d.out.RejectedAttempts, readable(sats, 8, "BTC"))
	return err
}

// attack sends every attempt of the thieves on a loan's coin, and checks that the next block leaves it unspent.
func (d *endings) attack(ctx context.Context, l *escrowLoan, permit *escrow.Signature) error {
	key, err := d.thieves.EscrowKey(l.kit.Contract)
	if err != nil {
		return err
	}
	hideout, err := d.freshBitcoin()
	if err != nil {
		return err
	}
	attempts, err := thief.EscrowAttempts(key, l.kit.Contract, l.coin, permit, hideout)
	if err != nil {
		return err
	}
	rpc := d.Bitcoin.RPC()
	height, err := rpc.Height(ctx)
	if err != nil {
		return err
	}
	for _, a := range attempts {
		reason := failedScript
		if int64(a.Tx.LockTime) > height {
			reason = lockedTime
		}
		_, err := rpc.Send(ctx, a.Tx)
		if err := rejectedFor(reason, err); err != nil {
			return fmt.Errorf("%s, on %s's escrow: %w", a.Name, l.name, err)
		}
		d.out.RejectedAttempts++
	}
	if _, err := d.Bitcoin.Mine(ctx, 1); err != nil {
		return err
	}
	return d.checkUnspent(ctx, l)
}

// rejectedFor returns an error unless the result of sending a transaction is a rejection for the given reason.
func rejectedFor(reason string, sent error) error {
	if sent == nil {
		return errors.New("the Bitcoin node accepted the transaction")
	}
	if rejected, ok := errors.AsType[*chainrpc.Error](sent); ok && strings.Contains(rejected.Message, reason) {
		return nil
	}
	return sent
}

// exit recovers Erin's coin with only her key, the saved kit and the Bitcoin node.
func (d *endings) exit(ctx context.Context, s *Step) error {
	l := d.erin
	if err := d.checkAllGone(ctx); err != nil {
		return err
	}
	file, err := os.ReadFile(l.kitFile)
	if err != nil {
		return err
	}
	if l.kit, err = escrowwallet.ReadKit(file); err != nil {
		return err
	}
	exit, raw, err := l.sweep(escrow.Exit)
	if err != nil {
		return err
	}
	exitHeight := l.kit.Contract.Terms.Exit
	if err := d.tryTooEarly(ctx, l, exit, raw); err != nil {
		return err
	}
	if err := d.mineTo(ctx, exitHeight); err != nil {
		return err
	}
	if err := d.attack(ctx, l, nil); err != nil { // The lock time no longer stops the thieves' exit.
		return err
	}
	if err := d.sendBitcoin(ctx, raw); err != nil {
		return err
	}
	sats, height, err := d.cameHome(ctx, l, exit)
	if err != nil {
		return err
	}
	s.TxID = new(exit.TxID())
	s.what = fmt.Sprintf("Every node and guardian is gone. Erin signs an exit with her key and her recovery kit, which the Bitcoin node rejects before the exit height %d. From that height on, the thieves still fail, and Erin recovers %s in block %d. Her loan is never repaid, which is the lenders' loss.",
		exitHeight, readable(sats, 8, "BTC"), height)
	return nil
}

// tryTooEarly checks that shortly before the exit height, neither the exit nor one with an earlier lock time is accepted.
func (d *endings) tryTooEarly(ctx context.Context, l *escrowLoan, exit escrow.Spend, raw []byte) error {
	terms := l.kit.Contract.Terms
	early, err := thief.EarlyExit(l.key, exit, uint32(terms.Opened))
	if err != nil {
		return err
	}
	if err := d.mineTo(ctx, terms.Exit-exitMargin); err != nil {
		return err
	}
	if err := rejectedFor(lockedTime, d.sendBitcoin(ctx, raw)); err != nil {
		return fmt.Errorf("the exit before its height: %w", err)
	}
	_, err = d.Bitcoin.RPC().Send(ctx, early)
	if err := rejectedFor(failedScript, err); err != nil {
		return fmt.Errorf("an exit with an earlier lock time: %w", err)
	}
	return nil
}

// checkAllGone stops the guardians, and checks that the thieves have left no node running.
func (d *endings) checkAllGone(ctx context.Context) error {
	for _, g := range d.EscrowGuardians {
		g.Proc().Kill()
	}
	for _, np := range d.Nodes {
		if _, err := np.Client.Status(ctx); err == nil {
			return fmt.Errorf("%s is still running", np.Name)
		}
	}
	return nil
}

func (d *demo) mineTo(ctx context.Context, height uint64) error {
	now, err := d.Bitcoin.RPC().Height(ctx)
	for err == nil && uint64(now) < height {
		now, err = d.Bitcoin.Mine(ctx, int(min(height-uint64(now), mineAtOnce)))
		host.Reached(ctx, "blocks left", int64(height)-now)
	}
	return err
}

package demo

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"path/filepath"
	"strconv"
	"time"

	"github.com/coffer-network/coffer/internal/custodian"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/node/api/client"
	"github.com/coffer-network/coffer/testnet"
	"github.com/coffer-network/coffer/testnet/host"
)

// Reimbursed is the result of the custodians demo.
type Reimbursed struct {
	Result
	VotesToJoin       int   `json:"votes_to_join"`       // proposals that were made while the two custodians joined
	ReimbursedBps     int64 `json:"reimbursed_bps"`      // what Bob received for his supply, relative to its value
	DepositorLossSats int64 `json:"depositor_loss_sats"` // how much of their deposits Alice and Bob cannot account for
}

const (
	aliceSats, bobSats = 80_000_000, 30_000_000
	placedSats         = 10_000_000
	custodianUSDT      = 12_000 * usdt
)

// custodians is one run of the demo.
type custodians struct {
	*demo
	out          *Reimbursed
	alice, bob   *person
	kim, mallory *holder
	keeper       *custodian.Keeper // Kim's daemon
	exchanged    int64             // the supply that Bob has given for Mallory's collateral
}

// Custodians has two strangers take a coin each. One steals it, and the other returns it when it is recalled.
func Custodians(ctx context.Context, n *testnet.Network, say io.Writer) (Reimbursed, error) {
	var r Reimbursed
	d := &custodians{demo: newDemo(n, say, &r.Result), out: &r}
	_, _ = fmt.Fprintln(say) // The result has every step too.
	err := d.perform(ctx, d.run)
	return r, err
}

func (d *custodians) run(ctx context.Context) error {
	return d.carryOut(ctx, []demoStep{
		{"supply", ledger.Bitcoin, d.supply},
		{"join", ledger.Bitcoin, d.join},
		{"default", ledger.Bitcoin, d.steal},
		{"fee", "", d.earn},
		{"recall", ledger.Bitcoin, d.recall},
		{"leave", ledger.Ethereum, d.leave},
	})
}

// Print writes the summary of the custodians demo.
func (r Reimbursed) Print(w io.Writer) {
	if r.printOutcome(w) {
		paragraph(w, "", fmt.Sprintf("The demo showed that anybody with enough collateral can hold the pool's bitcoin under their own key. "+
			"After a theft, a depositor received %.1f%% of the coin's value from that collateral, and depositors lost %d sat. "+
			"docs/use/custodians.md explains how to become a custodian, and what this does not protect against.", float64(r.ReimbursedBps)/100, r.DepositorLossSats))
	}
}

func (d *custodians) supply(ctx context.Context, s *Step) (err error) {
	if err := d.pickFollower(ctx); err != nil {
		return err
	}
	terms := []client.Setting{{Name: "custodian_return_seconds", Value: "60"}, {Name: "custodian_share_bps", Value: "2000"}}
	if err := d.pass(ctx, client.Proposal{Kind: "set", Text: "let anybody hold idle bitcoin", Changes: terms}); err != nil {
		return err
	}
	var failed [4]error
	d.alice, failed[0] = d.person(ctx, (*client.Wallet).SignerBTC)
	d.bob, failed[1] = d.person(ctx, (*client.Wallet).SignerBTC)
	d.kim, failed[2] = d.holder(ctx)
	d.mallory, failed[3] = d.holder(ctx)
	if err := errors.Join(failed[:]...); err != nil {
		return err
	}
	deposits := []struct {
		p    *person
		sats int64
	}{{d.kim.person, custodian.FeeReserveSats}, {d.bob, bobSats}, {d.alice, aliceSats}}
	for _, x := range deposits {
		at, err := x.p.address(ctx, btcPool, client.Supply)
		if err != nil {
			return err
		}
		txid, err := d.Bitcoin.Fund(ctx, at, x.sats)
		if s.TxID = &txid; err != nil {
			return err
		}
	}
	for _, x := range deposits {
		if _, err := d.credited(ctx, x.p, btcPool, client.Supply, strconv.FormatInt(x.sats, 10)); err != nil {
			return err
		}
	}
	s.what = "The members vote to place up to 20% of the Bitcoin pool with custodians, who get one minute to return a coin. Alice supplies 0.8 BTC, and Bob 0.3."
	return host.Poll(ctx, func() (bool, error) {
		terms, err := d.follower.Custodians(ctx, "", 1)
		return err == nil && terms.ShareBps > 0, nil
	})
}

// proposals counts the open and the decided proposals.
func (d *custodians) proposals(ctx context.Context) (int, error) {
	v, err := d.follower.Votes(ctx)
	if err != nil {
		return 0, err
	}
	return len(v.Proposals) + len(v.Decided), nil
}

func (d *custodians) join(ctx context.Context, s *Step) error {
	before, err := d.proposals(ctx)
	if err != nil {
		return err
	}
	for _, h := range []*holder{d.kim, d.mallory} {
		if _, err := d.credited(ctx, h.person, usdtPool, client.Supply, strconv.Itoa(custodianUSDT)); err != nil {
			return err
		}
	}
	coin := client.Payout{Pool: btcPool, Amount: strconv.Itoa(placedSats), To: d.mallory.signer.ID().String()}
	action, err := d.mallory.PreparePayout(ctx, address.ActionTakeCustody, d.mallory.signer.ID(), d.mallory.account, coin)
	if err == nil {
		_, err = d.mallory.Submit(ctx, d.mallory.signer, action)
	}
	if err != nil {
		return fmt.Errorf("take custody: %w", err)
	}
	bitcoin, err := d.kim.AssetNamed(ctx, btcPool)
	if err != nil {
		return err
	}
	d.keeper = &custodian.Keeper{
		Client: d.kim.Client, Signer: d.kim.signer, Bitcoin: bitcoin, Account: d.kim.account, MaxSats: placedSats,
		Records: filepath.Join(d.Dir, "kim"), Pay: d.kim.pay, Now: time.Now,
	}
	if err := d.runKeeper(ctx, func(e custodian.Event) bool { return e.Placement != nil }); err != nil {
		return err
	}
	for _, h := range []*holder{d.mallory, d.kim} {
		if err := h.awaitCoin(ctx); err != nil {
			return err
		}
		s.TxID = new(h.coin.Hash.String())
	}
	after, err := d.proposals(ctx)
	d.out.VotesToJoin = after - before
	s.what = "Kim and Mallory each supply 12,000 USDT and take 0.1 BTC into their own wallets, without a vote. Kim also supplies 0.001 BTC for network fees."
	return err
}

// runKeeper runs Kim's daemon until it reports a state.
func (d *custodians) runKeeper(ctx context.Context, done func(custodian.Event) bool) error {
	return host.Poll(ctx, func() (bool, error) {
		e, err := d.keeper.Round(ctx)
		if client.Retryable(err) {
			return false, nil
		}
		host.Reached(ctx, "Kim's daemon", e.Text)
		return err == nil && done(e), err
	})
}

func (d *custodians) steal(ctx context.Context, s *Step) error {
	elsewhere, err := d.freshWallet(ctx)
	if err != nil {
		return err
	}
	if err := d.mallory.pay(ctx, elsewhere.SignerBTC().ID().Address, d.mallory.sats-2*walletFeeSats); err != nil {
		return err
	}
	s.TxID = &d.mallory.spentIn
	if _, err := d.mallory.awaitPhase(ctx, client.PlacementDefaulted); err != nil {
		return err
	}
	var done []client.Liquidated
	bot := client.Liquidator{Client: d.bob.Client, Signer: d.bob.signer, Account: d.bob.account}
	err = host.Poll(ctx, func() (bool, error) {
		err := bot.Round(ctx, func(l client.Liquidated) { done = append(done, l) }, func(x client.Skipped) { host.Reached(ctx, "skipped", x.Code) })
		return len(done) > 0, err
	})
	if err != nil {
		return fmt.Errorf("liquidate Mallory: %w", err)
	}
	price, err := strconv.ParseFloat(d.bitcoinPrice(), 64)
	if err != nil || len(done) != 1 || done[0].Borrower != d.mallory.account {
		return errors.Join(err, fmt.Errorf("expected one liquidation of Mallory, but Bob made %+v", done))
	}
	d.exchanged = units(done[0].Repaid)
	received := float64(units(done[0].Gained)) / usdt
	d.out.ReimbursedBps = int64(math.Round(received / (float64(d.exchanged) / oneBTC * price) * 10_000))
	s.what = fmt.Sprintf("Mallory spends her coin elsewhere, and defaults a minute later. Bob's liquidator exchanges %.4f BTC of his supply for %.2f USDT of her collateral. "+
		"Nothing halts, and Kim keeps her coin.", float64(d.exchanged)/oneBTC, received)
	_, gone := d.mallory.awaitPhase(ctx, "")
	return errors.Join(gone, d.kimIsUnaffected(ctx))
}

func (d *custodians) kimIsUnaffected(ctx context.Context) error {
	a, err := d.kim.Account(ctx, d.kim.account)
	if err == nil && (a.Placement == nil || a.Placement.Phase != client.PlacementKept || a.Placement.ReturnsHalted) {
		err = fmt.Errorf("the theft has affected Kim's placement: %+v", a.Placement)
	}
	return err
}

func (d *custodians) earn(ctx context.Context, s *Step) error {
	p, err := d.kim.awaitPhase(ctx, client.PlacementKept)
	if err != nil {
		return err
	}
	if err := d.mineTo(ctx, p.TermHeight-ledger.PlacementTermBlocks+ledger.PlacementFeeBlocks); err != nil {
		return err
	}
	return host.Poll(ctx, func() (bool, error) {
		list, err := d.kim.Activities(ctx, d.kim.account, "", 50)
		if err != nil {
			return false, nil // The node may be busy.
		}
		for _, x := range list.Activities {
			if x.Kind == ledger.EventCustodianFee && units(x.Amount) > 0 {
				s.what = fmt.Sprintf("After 144 blocks, Kim earns her first fee of %.4f USDT, which the treasury pays from its share of that liquidation.", float64(units(x.Amount))/usdt)
				return true, nil
			} else if x.Kind == ledger.EventCustodianFee {
				return false, errors.New("the fee was not paid: " + x.Detail)
			}
		}
		return false, nil
	})
}

func (d *custodians) recall(ctx context.Context, s *Step) error {
	to := d.alice.signer.ID()
	r, err := d.alice.Withdraw(ctx, d.alice.signer, d.alice.account, client.Payout{Pool: btcPool, Amount: "max", To: to.String()})
	if err != nil {
		return fmt.Errorf("withdraw: %w", err)
	}
	if err := d.runKeeper(ctx, func(e custodian.Event) bool { return e.Placement == nil }); err != nil {
		return err
	}
	s.TxID = &d.kim.spentIn
	o, err := d.final(ctx, ledger.Bitcoin, r.Outflow, time.Now())
	if err != nil {
		return err
	}
	received, _, err := d.bitcoinPaid(ctx, o.TxID, to)
	bob, failed := d.bob.position(ctx, btcPool)
	kim, unread := d.kim.position(ctx, btcPool)
	if err := errors.Join(err, failed, unread); err != nil {
		return err
	}
	// A supply is shown rounded down, which can hide one satoshi.
	d.out.DepositorLossSats = max(0, aliceSats-received-units(o.Fee)) + max(0, bobSats-d.exchanged-units(bob.Supplied)-1)
	if d.kim.spentIn == "" || kim.Owed != "0" || d.out.DepositorLossSats > 0 {
		return fmt.Errorf("after the return in %q, Kim owes %s sat, and depositors have lost %d sat", d.kim.spentIn, kim.Owed, d.out.DepositorLossSats)
	}
	s.what = "Alice withdraws everything, so the pool recalls the coins. Kim's daemon has her wallet return the coin with an ordinary payment, and no debt remains."
	return nil
}

func (d *custodians) leave(ctx context.Context, s *Step) error {
	to := freshEthereum()
	r, err := d.kim.Withdraw(ctx, d.kim.signer, d.kim.account, client.Payout{Pool: usdtPool, Amount: "max", To: to.Hex()})
	if err != nil {
		return fmt.Errorf("withdraw: %w", err)
	}
	o, err := d.final(ctx, ledger.Ethereum, r.Outflow, time.Now())
	if err != nil {
		return err
	}
	got, err := d.tokenPaid(ctx, o.TxID, to)
	if err == nil && got.String() != o.Net {
		err = fmt.Errorf("the chain shows a payment of %s to Kim, and the ledger %s", got, o.Net)
	}
	s.TxID, s.what = &o.TxID, fmt.Sprintf("Kim withdraws her collateral with the fee, and receives %.2f USDT after network fees.", float64(units(o.Net))/usdt)
	return err
}

// units reads an amount in base units. The callers' checks fail if it is not one.
func units(text string) int64 {
	n, _ := strconv.ParseInt(text, 10, 64)
	return n
}

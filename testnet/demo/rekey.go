package demo

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/big"
	"strconv"
	"strings"
	"time"

	"github.com/ethereum/go-ethereum/common"
	"golang.org/x/sync/errgroup"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/node/api/client"
	"github.com/coffer-network/coffer/testnet"
	"github.com/coffer-network/coffer/testnet/host"
	"github.com/coffer-network/coffer/testnet/internal/chainrpc"
)

// Rekeyed is the result of the key rotation demo.
type Rekeyed struct {
	Result
	RotationSeconds float64            `json:"rotation_seconds"` // from the vote until all funds had moved
	FeesUSD         map[string]float64 `json:"fees_usd"`         // by chain: how much less custody holds afterwards
	LeftUSD         float64            `json:"left_usd"`         // what the old key shares still control
}

const (
	lateUSDT = 500 * usdt
	// maxFeeShare bounds what the rotation may cost, as a share of the pools.
	maxFeeShare = 0.0005
)

// rekeySupplies are deposits of the other assets, so that the rotation has funds to move in every pool.
var rekeySupplies = map[string]uint64{"eth": 1e18, solPool: 10 * oneSOL, usdcPool: 1_000 * usdt, icpPool: 100 * oneICP, "usdc.icp": 1_000 * usdt}

// rotation is one run of the demo.
type rotation struct {
	*demo
	out     *Rekeyed
	thieves conspiracy
	before  *ledger.State // the ledger before the vote
	oldUSDT string        // the lender's first deposit address
	voted   time.Time
	pools   float64            // what the pools held before the vote, in dollars
	fees    map[string]float64 // what the moves cost according to the ledger, in dollars by asset
}

// Rekey rotates leaked keys under a running loan.
func Rekey(ctx context.Context, n *testnet.Network, say io.Writer) (Rekeyed, error) {
	r := Rekeyed{FeesUSD: map[string]float64{}}
	d := &rotation{demo: newDemo(n, say, &r.Result), out: &r, fees: map[string]float64{}}
	fmt.Fprintln(say)
	err := d.perform(ctx, d.run)
	return r, err
}

func (d *rotation) run(ctx context.Context) error {
	return d.carryOut(ctx, []demoStep{
		{"loan", ledger.Ethereum, d.lend},
		{"leak", "", d.leak},
		{"rekey", "", d.vote},
		{"move", "", d.move},
		{"old-shares", "", d.tryOldShares},
		{"old-address", ledger.Ethereum, d.depositLate},
		{"repay", ledger.Ethereum, d.repay},
		{"withdraw", ledger.Bitcoin, d.withdraw},
		{"withdraw-all", "", d.withdrawSupplies},
	})
}

func (d *rotation) supplies() (pools []string) {
	for _, a := range d.Genesis.Assets {
		if rekeySupplies[a.ID] > 0 {
			pools = append(pools, a.ID)
		}
	}
	return pools
}

func (d *rotation) lend(ctx context.Context, s *Step) (err error) {
	if err := d.openAccounts(ctx); err != nil {
		return err
	}
	if d.oldUSDT, err = d.lender.address(ctx, usdtPool, "supply"); err != nil {
		return err
	}
	for _, pool := range d.supplies() {
		if err := d.fund(ctx, d.lender, pool, rekeySupplies[pool]); err != nil {
			return fmt.Errorf("supply %s: %w", pool, err)
		}
	}
	if _, err := d.fundBitcoin(ctx, d.lender); err != nil { // The pool's cash pays the fees of the moves.
		return err
	}
	o, err := d.openLoan(ctx, 20_000*usdt)
	if err != nil {
		return err
	}
	for _, pool := range d.supplies() {
		if _, err := d.credited(ctx, d.lender, pool, "supply", strconv.FormatUint(rekeySupplies[pool], 10)); err != nil {
			return fmt.Errorf("supply %s: %w", pool, err)
		}
	}
	s.what = fmt.Sprintf("Bob supplies 60,000 USDT, 1 BTC and %d other assets. Alice deposits 1 BTC and borrows 20,000 USDT.", len(d.supplies()))
	return d.ethereumSigners(ctx, s, o)
}

func (d *rotation) leak(ctx context.Context, s *Step) (err error) {
	if d.before, err = d.snapshot(ctx); err != nil {
		return err
	}
	if d.thieves, err = d.conspire(); err != nil {
		return err
	}
	var restarts errgroup.Group
	for i := range d.M {
		restarts.Go(func() error { return d.StartNode(ctx, i) })
	}
	if err := restarts.Wait(); err != nil {
		return err
	}
	exposed, err := d.exposed(ctx)
	if err != nil {
		return err
	}
	for _, usd := range exposed {
		d.pools += usd
	}
	s.what = fmt.Sprintf("The disks of %d nodes are copied. Their key shares now control the pools, which hold %s.", d.M, readableDollars(d.pools))
	return d.WaitReady(ctx)
}

// exposed asks the chains what the thieves' keys control, in dollars by asset.
func (d *rotation) exposed(ctx context.Context) (usd map[string]float64, err error) {
	usd = map[string]float64{}
	for _, a := range d.before.Assets {
		var held fixed.Int
		if a.Chain == ledger.Bitcoin {
			held, err = d.unspentCoins(ctx)
		} else if !ledger.IsUTXO(a.Chain) { // The demo supplies no LTC.
			held, err = d.thieves.Holds(ctx, d.before, d.ChainURLs()[a.Chain], a.ID)
		}
		if err != nil {
			return nil, fmt.Errorf("%s: %w", a.ID, err)
		}
		usd[a.ID] = dollars(d.before, a.ID, held)
	}
	return usd, nil
}

// unspentCoins adds up the coins that the pools had before the vote and that nothing has spent since.
func (d *rotation) unspentCoins(ctx context.Context) (fixed.Int, error) {
	sats := uint64(0)
	for outpoint, coin := range d.before.Coins.All() {
		if address.ChainOfOutpoint(outpoint) != ledger.Bitcoin {
			continue
		}
		txid, index, _ := strings.Cut(outpoint, ":")
		vout, _ := strconv.Atoi(index)
		var unspent *struct{}
		if err := d.Bitcoin.RPC().Call(ctx, &unspent, "gettxout", txid, vout); err != nil {
			return fixed.Int{}, err
		}
		if unspent != nil {
			sats += coin.Sats
		}
	}
	return fixed.New(sats), nil
}

func (d *rotation) vote(ctx context.Context, s *Step) error {
	if err := d.pass(ctx, client.Proposal{Kind: "rekey", Text: "the disks of several nodes were copied", Seats: &client.Seats{}}); err != nil {
		return err
	}
	d.voted = time.Now()
	err := d.rotated(ctx, func(r *client.Rotation) bool { return r.Proven })
	s.what = fmt.Sprintf("The operators vote for new keys, and all members generate them together in %.0f s.", time.Since(d.voted).Seconds())
	return err
}

// rotated waits until the rotation has come far enough.
func (d *rotation) rotated(ctx context.Context, enough func(*client.Rotation) bool) error {
	return host.Poll(ctx, func() (bool, error) {
		st, err := d.follower.Status(ctx)
		switch {
		case err != nil:
			return false, nil // The node may be busy, and the context bounds the wait.
		case st.Dropped != nil:
			return false, fmt.Errorf("epoch %d was abandoned (%s)", st.Dropped.Number, st.Dropped.How)
		case st.Halted != "":
			return false, errors.New(st.Halted)
		}
		host.ReachedStatus(ctx, st)
		return st.Rotation != nil && enough(st.Rotation), nil
	})
}

func (d *rotation) move(ctx context.Context, s *Step) error {
	var completed time.Time
	err := d.rotated(ctx, func(r *client.Rotation) bool {
		if r.Completed != nil {
			completed = *r.Completed
		}
		return r.Completed != nil
	})
	if err != nil {
		return err
	}
	d.out.RotationSeconds = time.Since(d.voted).Seconds()
	total := 0.0
	for _, a := range d.before.Assets {
		books, err := d.reconciled(ctx, a.ID, completed)
		if err != nil {
			return fmt.Errorf("reconcile %s: %w", a.ID, err)
		}
		fee := dollars(d.before, a.ID, d.before.Books(a.ID)) - dollars(d.before, a.ID, books)
		d.out.FeesUSD[a.Chain] += fee
		d.fees[a.ID] = fee
		total += fee
	}
	if total > maxFeeShare*d.pools {
		return fmt.Errorf("the moves cost %s", readableDollars(total))
	}
	s.what = fmt.Sprintf("All funds have moved to the new keys %.0f s after the vote, for %s in fees. Every asset passes reconciliation.", d.out.RotationSeconds, readableDollars(total))
	return nil
}

// reconciled waits for a successful reconciliation after a time, and returns the liabilities that it found.
func (d *demo) reconciled(ctx context.Context, asset string, after time.Time) (books fixed.Int, err error) {
	var asked time.Time
	err = host.Poll(ctx, func() (bool, error) {
		if time.Since(asked) > 5*time.Second {
			asked = time.Now()
			_, _ = client.NewControl(d.NodeDir(0)).Weigh(ctx, asset) // Without it, the ledger asks within a minute.
		}
		st, err := d.follower.Status(ctx)
		if err != nil {
			return false, nil
		}
		for _, c := range st.Custody {
			if c.Halted != "" {
				return false, errors.New(c.Halted)
			}
			if c.Asset == asset && c.Good != nil && c.Good.After(after) {
				books, err = fixed.Parse(c.Books)
				return true, err
			}
		}
		return false, nil
	})
	return books, err
}

func (d *rotation) tryOldShares(ctx context.Context, s *Step) (err error) {
	to, err := d.freshBitcoin()
	if err != nil {
		return err
	}
	tx, err := d.thieves.TakeBitcoin(d.before, to)
	if err != nil {
		return err
	}
	var rejected *chainrpc.Error
	if _, err := d.Bitcoin.RPC().Send(ctx, tx); !errors.As(err, &rejected) {
		return errors.Join(errors.New("the Bitcoin node did not reject the thieves' transaction"), err)
	}
	left, err := d.exposed(ctx)
	if err != nil {
		return err
	}
	// A move of ether or SOL reserves more than its actual fee. The operators' float pays that reserve, and the ledger
	// writes all of it off. Nothing else may stay behind.
	for _, a := range d.before.Assets {
		allowed := 0.0
		if a.Token == "" && address.ChainOf(a.Chain).Float {
			allowed = d.fees[a.ID]
		}
		if left[a.ID] > allowed {
			return fmt.Errorf("the old key shares still control %s of %s", readableDollars(left[a.ID]), a.ID)
		}
		d.out.LeftUSD += left[a.ID]
	}
	s.what = fmt.Sprintf("The thieves try the old key shares. Bitcoin rejects their transaction, and the old vaults hold only %s of those fees, which the operators had reserved for gas and rent.", readableDollars(d.out.LeftUSD))
	return nil
}

func (d *rotation) depositLate(ctx context.Context, s *Step) error {
	now, err := d.lender.address(ctx, usdtPool, "supply")
	if err != nil || now == d.oldUSDT {
		return errors.Join(errors.New("the wallet did not learn the new deposit address"), err)
	}
	if _, err := d.evm.FundToken(ctx, common.HexToAddress(d.oldUSDT), big.NewInt(lateUSDT)); err != nil {
		return err
	}
	in, err := d.credited(ctx, d.lender, usdtPool, "supply", strconv.Itoa(lateUSDT))
	if err != nil {
		return err
	}
	s.what = "Bob's wallet has learned the new keys from the members' signed notice. He sends 500 USDT to his old address anyway, and it is moved and credited."
	return d.swept(ctx, s, in)
}

// withdrawSupplies shows that the new keys pay every other asset too.
func (d *rotation) withdrawSupplies(ctx context.Context, s *Step) error {
	fresh, err := d.freshWallet(ctx)
	if err != nil {
		return err
	}
	payees := map[string]func() client.Signer{ledger.Ethereum: fresh.SignerETH, ledger.Solana: fresh.SignerSOL, ledger.ICP: fresh.SignerICP}
	var payouts errgroup.Group
	for _, pool := range d.supplies() {
		a, _ := d.before.Asset(pool)
		req, err := d.lender.Withdraw(ctx, d.lender.signer, d.lender.account, client.Payout{Pool: pool, Amount: "max", To: payees[a.Chain]().ID().Address})
		if err != nil {
			return fmt.Errorf("%s: %w", pool, err)
		}
		payouts.Go(func() error {
			_, err := d.final(ctx, a.Chain, req.Outflow, time.Now())
			return err
		})
	}
	s.what = fmt.Sprintf("Bob withdraws his %d other assets, and the new keys pay them all.", len(d.supplies()))
	return payouts.Wait()
}

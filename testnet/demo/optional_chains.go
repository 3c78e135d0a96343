package demo

import (
	"context"
	"encoding/hex"
	"fmt"
	"math/big"
	"slices"
	"time"

	"github.com/btcsuite/btcd/btcutil/base58"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/node/api/client"
	"github.com/coffer-network/coffer/node/api/display"
	"github.com/coffer-network/coffer/testnet/host"
	"github.com/coffer-network/coffer/testnet/solana"
	"github.com/ethereum/go-ethereum/common"
)

// This file holds the loans that the lending demo adds if the network has their chains: BTC against ICP, and USDC on
// Solana against SOL.

const (
	oneICP = 100_000_000
	oneSOL = 1_000_000_000

	icpPool  = "icp"
	solPool  = "sol"
	usdcPool = "usdc.sol"

	depositedICP = 4_000 * oneICP    // $20,000
	depositedSOL = 100 * oneSOL      // $15,000
	suppliedBTC  = oneBTC / 2        // With Alice's collateral, this stays below the model's supply cap of 2 BTC.
	lentBTC      = 15 * oneBTC / 100 // $7,500, within the model's LTV limit of 45% for ICP
	lentUSDC     = 6_000 * usdt
)

// fundOptionalChains sends the deposits of these loans. A loan is nil if its chain does not run.
func (d *demo) fundOptionalChains(ctx context.Context) (icp *icpLoan, sol *solLoan, err error) {
	if d.ChainURLs()[ledger.ICP] != "" {
		if err := d.fund(ctx, d.lender, btcPool, suppliedBTC); err != nil {
			return nil, nil, fmt.Errorf("lend Bitcoin: %w", err)
		}
		icp = &icpLoan{demo: d}
		if icp.person, err = d.supplies(ctx, (*client.Wallet).SignerICP, icpPool, depositedICP); err != nil {
			return nil, nil, fmt.Errorf("supply ICP: %w", err)
		}
	}
	if d.ChainURLs()[ledger.Solana] != "" {
		if err := d.fund(ctx, d.lender, usdcPool, 2*lentUSDC); err != nil {
			return nil, nil, fmt.Errorf("lend USDC: %w", err)
		}
		sol = &solLoan{demo: d}
		if sol.person, err = d.supplies(ctx, (*client.Wallet).SignerSOL, solPool, depositedSOL); err != nil {
			return nil, nil, fmt.Errorf("supply SOL: %w", err)
		}
	}
	return icp, sol, nil
}

// supplies opens an account with a wallet of the pool's chain, and sends coins to its supply address.
func (d *demo) supplies(ctx context.Context, signer func(*client.Wallet) client.Signer, pool string, units uint64) (*person, error) {
	p, err := d.person(ctx, signer)
	if err != nil {
		return nil, err
	}
	return p, d.fund(ctx, p, pool, units)
}

func (d *demo) fund(ctx context.Context, p *person, pool string, units uint64) error {
	a, err := p.AssetNamed(ctx, pool)
	if err != nil {
		return err
	}
	at, err := p.address(ctx, pool, "supply")
	if err != nil {
		return err
	}
	if a.Chain == ledger.Bitcoin {
		_, err := d.Bitcoin.Fund(ctx, at, int64(units))
		return err
	}
	if a.Chain == ledger.Ethereum {
		_, err := d.evm.FundETH(ctx, common.HexToAddress(at), new(big.Int).SetUint64(units))
		return err
	}
	_, err = d.Fund(ctx, a.Symbol, at, units)
	return err
}

// terms previews and submits a borrow request, and checks that the account then has the previewed LTV and liquidation
// price. It returns the payout's ID and a description of those two values.
func (d *demo) terms(ctx context.Context, p *person, pool, collateral, to string, units uint64) (outflow uint64, said string, err error) {
	a, err := p.PreparePayout(ctx, address.ActionBorrow, p.signer.ID(), p.account, client.Payout{Pool: pool, Amount: fmt.Sprint(units), To: to})
	if err != nil {
		return 0, "", err
	}
	preview, err := p.Preview(ctx, a)
	if err != nil {
		return 0, "", err
	}
	if preview.Code != "OK" {
		return 0, "", fmt.Errorf("the preview rejects the loan with %s", preview.Code)
	}
	if said, err = standing(*preview.After, collateral); err != nil {
		return 0, "", fmt.Errorf("preview: %w", err)
	}
	req, err := p.Submit(ctx, p.signer, a)
	if err != nil {
		return 0, "", err
	}
	now, err := p.Account(ctx, p.account)
	if err != nil {
		return 0, "", err
	}
	if is, err := standing(now.Health, collateral); err != nil || is != said {
		return 0, "", fmt.Errorf("the account has %q, but %q was shown before signing (%v)", is, said, err)
	}
	return req.Outflow, said, nil
}

// standing describes an account's LTV in whole percent and the liquidation price of one collateral asset.
func standing(h client.Health, collateral string) (string, error) {
	i := slices.IndexFunc(h.Positions, func(x client.Position) bool { return x.Pool == collateral })
	if h.LTV == nil || i < 0 {
		return "", fmt.Errorf("no LTV, or no %s (%s)", collateral, h.Unknown)
	}
	price, ok := display.LiquidationPrice(h.Positions[i].LiquidationPrice, h.Positions[i].LiquidationSide())
	if !ok {
		return "", fmt.Errorf("%s has no liquidation price", collateral)
	}
	return fmt.Sprintf("a loan-to-value ratio of %d%% and a liquidation price of %s per %s", *h.LTV/100, price, h.Positions[i].Symbol), nil
}

// icpLoan is a loan of BTC against ICP.
type icpLoan struct {
	*demo
	*person
}

// schedule adds the loan's steps. It borrows once the pool has bitcoin.
func (l *icpLoan) schedule(p *schedule, liquidity milestone) {
	supplied := p.add(demoStep{"supply-icp", ledger.ICP, l.supply})
	borrowed := p.add(demoStep{"borrow-btc", ledger.Bitcoin, l.borrow}, supplied, liquidity)
	repaid := p.add(demoStep{"repay-btc", ledger.Bitcoin, l.repay}, borrowed)
	p.add(demoStep{"withdraw-icp", ledger.ICP, l.withdraw}, repaid)
}

func (l *icpLoan) supply(ctx context.Context, s *Step) error {
	in, err := l.credited(ctx, l.person, icpPool, "supply", fmt.Sprint(depositedICP))
	if err != nil {
		return err
	}
	at, err := l.person.address(ctx, icpPool, "supply")
	if err != nil {
		return err
	}
	if left, err := l.ICP.Balance(at); err != nil || left != 0 {
		return fmt.Errorf("%d e8s left at the deposit address (%v)", left, err)
	}
	o, err := l.follower.Outflow(ctx, in.Sweep)
	if err != nil {
		return fmt.Errorf("sweep %d: %w", in.Sweep, err)
	}
	s.what = "Carol deposits 4,000 ICP into an account that her Internet Computer identity controls."
	return l.signedBy(ctx, s, o, "")
}

func (l *icpLoan) borrow(ctx context.Context, s *Step) error {
	to, err := l.freshWallet(ctx)
	if err != nil {
		return err
	}
	id, said, err := l.terms(ctx, l.person, btcPool, icpPool, to.SignerBTC().ID().Address, lentBTC)
	if err != nil {
		return err
	}
	o, err := l.final(ctx, ledger.Bitcoin, id, time.Now())
	if err != nil {
		return err
	}
	got, tx, err := l.bitcoinPaid(ctx, o.TxID, to.SignerBTC().ID())
	if err != nil {
		return err
	}
	if fmt.Sprint(got) != o.Net {
		return fmt.Errorf("transaction %s pays %d sats, but %s were owed", o.TxID, got, o.Net)
	}
	s.what = fmt.Sprintf("Carol borrows %s against her ICP and receives %s. As the preview showed, the loan has %s.", readable(lentBTC, 8, "BTC"), readable(got, 8, "BTC"), said)
	return l.bitcoinSigners(ctx, s, o, tx)
}

func (l *icpLoan) repay(ctx context.Context, s *Step) error {
	p, err := l.position(ctx, btcPool)
	if err != nil {
		return err
	}
	sats, ok := new(big.Int).SetString(p.FullRepay, 10)
	if !ok {
		return fmt.Errorf("full repayment is %q", p.FullRepay)
	}
	at, err := l.person.address(ctx, btcPool, "repay")
	if err != nil {
		return err
	}
	txid, err := l.Bitcoin.Fund(ctx, at, sats.Int64())
	if err != nil {
		return err
	}
	if _, err := l.credited(ctx, l.person, btcPool, "repay", sats.String()); err != nil {
		return err
	}
	if p, err = l.position(ctx, btcPool); err != nil || p.Owed != "0" {
		return fmt.Errorf("%s still owed after a full repayment (%v)", p.Owed, err)
	}
	s.TxID, s.what = &txid, fmt.Sprintf("Carol sends %s, which repays her debt with interest.", readable(sats, 8, "BTC"))
	return nil
}

func (l *icpLoan) withdraw(ctx context.Context, s *Step) error {
	fresh, err := l.freshWallet(ctx)
	if err != nil {
		return err
	}
	at, err := address.ParseICPAccount(fresh.SignerICP().ID().Address)
	if err != nil {
		return err
	}
	to := at.ID // the 64-digit format that exchanges use
	req, err := l.Withdraw(ctx, l.signer, l.account, client.Payout{Pool: icpPool, Amount: "max", To: to})
	if err != nil {
		return err
	}
	o, err := l.final(ctx, ledger.ICP, req.Outflow, time.Now())
	if err != nil {
		return err
	}
	icp, _ := l.Network.Genesis.Listing().Asset(icpPool)
	got, err := l.ICP.Balance(to)
	if err != nil || fmt.Sprint(got) != o.Net || got < depositedICP-10*icp.Gas {
		return fmt.Errorf("%d e8s arrived at %s, but %s were owed (%v)", got, to, o.Net, err)
	}
	s.what = fmt.Sprintf("Carol withdraws her collateral and receives %s.", readable(got, 8, "ICP"))
	return l.signedBy(ctx, s, o, "")
}

// solLoan is a loan of USDC on Solana against SOL.
type solLoan struct {
	*demo
	*person
	wallet string // receives both payouts
}

func (l *solLoan) schedule(p *schedule) {
	borrowed := p.add(demoStep{"borrow-usdc", ledger.Solana, l.borrow})
	p.add(demoStep{"withdraw-sol", ledger.Solana, l.withdraw}, borrowed)
}

func (l *solLoan) borrow(ctx context.Context, s *Step) error {
	if _, err := l.credited(ctx, l.person, solPool, "supply", fmt.Sprint(depositedSOL)); err != nil {
		return fmt.Errorf("SOL: %w", err)
	}
	if _, err := l.credited(ctx, l.lender, usdcPool, "supply", fmt.Sprint(2*lentUSDC)); err != nil {
		return fmt.Errorf("USDC: %w", err)
	}
	fresh, err := l.freshWallet(ctx)
	if err != nil {
		return err
	}
	to := fresh.SignerSOL().ID().Address
	l.wallet = to
	id, said, err := l.terms(ctx, l.person, usdcPool, solPool, to, lentUSDC)
	if err != nil {
		return err
	}
	o, err := l.paysSolana(ctx, s, id)
	if err != nil {
		return err
	}
	got, err := l.usdcPaid(ctx, o.TxID, to)
	if err != nil {
		return err
	}
	if got != o.Net {
		return fmt.Errorf("transaction %s pays %s units, but %s were owed", o.TxID, got, o.Net)
	}
	s.what = fmt.Sprintf("Dave deposits 100 SOL, borrows %s on Solana and receives %s. The loan has %s.", readable(lentUSDC, 6, "USDC"), readable(got, 6, "USDC"), said)
	return nil
}

func (l *solLoan) withdraw(ctx context.Context, s *Step) error {
	to := l.wallet
	req, err := l.Withdraw(ctx, l.signer, l.account, client.Payout{Pool: solPool, Amount: fmt.Sprint(oneSOL), To: to})
	if err != nil {
		return err
	}
	o, err := l.paysSolana(ctx, s, req.Outflow)
	if err != nil {
		return err
	}
	var has struct{ Value uint64 }
	if err := solana.Call(ctx, l.ChainURLs()[ledger.Solana], &has, "getBalance", to); err != nil {
		return err
	}
	if fmt.Sprint(has.Value) != o.Net {
		return fmt.Errorf("%d lamports arrived at %s, but %s were owed", has.Value, to, o.Net)
	}
	s.what = fmt.Sprintf("Dave withdraws 1 SOL that his loan does not need and receives %s.", readable(has.Value, 9, "SOL"))
	return nil
}

// paysSolana waits for a payout on Solana and finds its transaction. The ledger learns its ID, which is its signature,
// when the payout is settled. The node lists what it has sent only until then.
func (l *solLoan) paysSolana(ctx context.Context, s *Step, id uint64) (*client.OutflowDetail, error) {
	o, err := l.final(ctx, ledger.Solana, id, time.Now())
	if err != nil {
		return nil, err
	}
	err = host.Poll(ctx, func() (bool, error) {
		if o.TxID != "" {
			return true, nil
		}
		for _, x := range o.Local.Sent {
			if t, err := l.transaction(ctx, x.TxID); err == nil && t != nil && t.Meta.Err == nil {
				o.TxID = x.TxID
				return true, nil
			}
		}
		if now, err := l.follower.Outflow(ctx, id); err == nil {
			o = now
		}
		return false, nil
	})
	if err != nil {
		return nil, fmt.Errorf("the chain has no transaction for payout %d: %w", id, err)
	}
	return o, l.signedBy(ctx, s, o, hex.EncodeToString(base58.Decode(o.TxID)))
}

type tokenBalance struct {
	Mint, Owner   string
	UITokenAmount struct{ Amount string }
}

type solanaTx struct {
	Meta struct {
		Err                                 any
		PreTokenBalances, PostTokenBalances []tokenBalance
	}
}

// transaction returns nil if the chain has no transaction with this ID.
func (l *solLoan) transaction(ctx context.Context, txid string) (t *solanaTx, err error) {
	err = solana.Call(ctx, solana.Archive(l.ChainURLs()[ledger.Solana]), &t, "getTransaction", txid, map[string]any{"encoding": "base64", "maxSupportedTransactionVersion": 1})
	return t, err
}

// usdcPaid reads from the chain how much USDC a transaction pays to an address that had none.
func (l *solLoan) usdcPaid(ctx context.Context, txid, to string) (string, error) {
	t, err := l.transaction(ctx, txid)
	if err != nil || t == nil {
		return "", fmt.Errorf("transaction %s was not found (%v)", txid, err)
	}
	is := func(b tokenBalance) bool { return b.Owner == to && b.Mint == l.Solana.Mint }
	i := slices.IndexFunc(t.Meta.PostTokenBalances, is)
	if i < 0 || slices.ContainsFunc(t.Meta.PreTokenBalances, is) {
		return "", fmt.Errorf("transaction %s pays nothing to %s", txid, to)
	}
	return t.Meta.PostTokenBalances[i].UITokenAmount.Amount, nil
}

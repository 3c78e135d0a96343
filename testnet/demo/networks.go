package demo

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/big"
	"slices"
	"time"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/node/api/client"
	"github.com/coffer-network/coffer/testnet"
	"github.com/coffer-network/coffer/testnet/host"
	"github.com/ethereum/go-ethereum/common"
)

// Reconciled is the result of the networks demo.
type Reconciled struct {
	Result
	Books []Holding `json:"books"` // of every asset on Ethereum and on the rollup
}

// Holding compares the ledger's books of an asset with what its vaults hold, in base units.
type Holding struct {
	Asset   string `json:"asset"`
	Ledger  string `json:"ledger"`
	OnChain string `json:"on_chain"`
}

const (
	oneETH     = 1_000_000_000_000_000_000
	strayUnits = 5 * oneETH
)

// networksDemo is one run of the networks demo. The embedded demo treats the rollup as its Ethereum.
type networksDemo struct {
	*demo
	title  string         // the rollup's name for people
	shared common.Address // Bob's deposit address on both networks
	books  []Holding
}

// Networks borrows USDC on a rollup against Bitcoin, credits a deposit that was sent over the other network, returns a
// stray token, and compares the ledger with both chains.
func Networks(ctx context.Context, n *testnet.Network, say io.Writer) (Reconciled, error) {
	var r Reconciled
	d := &networksDemo{demo: newDemo(n, say, &r.Result)}
	if len(n.Rollups) == 0 {
		return r, errors.New("this network has no rollup: run the demo with a new --dir")
	}
	rollup := n.Rollups[0]
	d.evm, d.rollup, d.title = rollup, rollup.Name, address.NetworkTitle(rollup.Name, "")
	err := d.perform(ctx, d.run)
	r.Books = d.books
	return r, err
}

func (d *networksDemo) run(ctx context.Context) error {
	if err := d.openAccounts(ctx); err != nil {
		return err
	}
	at, err := d.lender.address(ctx, "eth", "supply")
	if err != nil {
		return err
	}
	d.shared = common.HexToAddress(at)
	deposited, err := d.fundBitcoin(ctx, d.borrower)
	if err != nil {
		return fmt.Errorf("deposit: %w", err)
	}
	fmt.Fprintln(d.say)
	paragraph(d.say, "", "The cluster follows Bitcoin, Ethereum and "+d.title+". Here, "+d.title+" is a second Ethereum node behind a proxy "+
		"that adds a rollup's system transactions, data fees and late finality.")
	fmt.Fprintln(d.say)

	p := newSchedule(ctx)
	supplied := p.add(demoStep{"supply", d.rollup, d.supplyUSDC})
	deposit := p.add(demoStep{"deposit", ledger.Bitcoin, func(ctx context.Context, s *Step) error { return d.deposit(ctx, s, deposited) }})
	borrowed := p.add(demoStep{"borrow", d.rollup, d.borrowUSDC}, supplied, deposit)
	apart := p.add(demoStep{"same-address", ledger.Ethereum, d.supplyUSDT})
	crossed := p.add(demoStep{"other-network", d.rollup, d.sendOverRollup}, supplied)
	returned := p.add(demoStep{"return", d.rollup, d.returnStray}, crossed)
	p.add(demoStep{"books", d.rollup, d.compareBooks}, borrowed, apart, returned)
	return p.finish(d.report)
}

func (d *networksDemo) supplyUSDC(ctx context.Context, s *Step) error {
	if _, err := d.fundToken(ctx, d.lender, "supply", 60_000*usdt); err != nil {
		return err
	}
	in, err := d.credited(ctx, d.lender, d.stablePool(), "supply", fmt.Sprint(60_000*usdt))
	if err != nil {
		return err
	}
	s.what = fmt.Sprintf("Bob supplies 60,000 USDC on %s. After the network fee, %s is credited.", d.title, readable(in.Amount, 6, "USDC"))
	return d.swept(ctx, s, in)
}

func (d *networksDemo) borrowUSDC(ctx context.Context, s *Step) error {
	to := freshEthereum()
	o, err := d.payout(ctx, d.borrower, address.ActionBorrow, to, 20_000*usdt)
	if err != nil {
		return err
	}
	if o, err = d.paid(ctx, o.ID); err != nil {
		return err
	}
	d.result.FirstPayoutSeconds = time.Since(d.Built).Seconds()
	if got, err := d.Ethereum.TokenBalance(ctx, to); err != nil || got.Sign() != 0 {
		return fmt.Errorf("the loan also paid %s units on Ethereum (%v)", got, err)
	}
	s.what = fmt.Sprintf("Alice borrows 20,000 USDC on %s against her bitcoin, and receives %s.", d.title, readable(o.Net, 6, "USDC"))
	return d.ethereumSigners(ctx, s, o)
}

// supplyUSDT uses the deposit address and the token address of supplyUSDC, but on Ethereum.
func (d *networksDemo) supplyUSDT(ctx context.Context, s *Step) error {
	hash, err := d.Ethereum.FundToken(ctx, d.shared, big.NewInt(1_000*usdt))
	if err != nil {
		return err
	}
	in, err := d.credited(ctx, d.lender, usdtPool, "supply", fmt.Sprint(1_000*usdt))
	if err != nil {
		return err
	}
	s.TxID = new(hash.Hex())
	s.what = fmt.Sprintf("Bob sends 1,000 USDT on Ethereum to the same deposit address. It belongs to another pool, where %s is credited.", readable(in.Amount, 6, "USDT"))
	return nil
}

func (d *networksDemo) sendOverRollup(ctx context.Context, s *Step) error {
	hash, err := d.evm.FundETH(ctx, d.shared, big.NewInt(oneETH))
	if err != nil {
		return err
	}
	in, err := d.credited(ctx, d.lender, "eth."+d.rollup, "supply", fmt.Sprint(oneETH))
	if err != nil {
		return err
	}
	s.TxID = new(hash.Hex())
	s.what = fmt.Sprintf("Bob asks for his ETH deposit address on Ethereum, but sends 1 ETH over %s. Nothing is lost: %s is credited to him in the pool %s.",
		d.title, readable(in.Amount, 18, "ETH"), in.Asset)
	return nil
}

func (d *networksDemo) returnStray(ctx context.Context, s *Step) error {
	token, err := d.Rollups[0].SendStrayToken(ctx, d.shared, big.NewInt(strayUnits))
	if err != nil {
		return err
	}
	bob, to := d.lender, freshEthereum()
	var quote *client.ReturnQuote
	err = host.Poll(ctx, func() (bool, error) { // A return waits until the earlier deposits have left the address.
		quote, err = bob.QuoteReturn(ctx, bob.account, client.TokenHolding{Chain: d.rollup, Address: d.shared.Hex(), Token: token.Hex()})
		return err == nil && quote.Code == "OK", err
	})
	if err != nil {
		return fmt.Errorf("%w (the last quote was %+v)", err, quote)
	}
	a, err := bob.PrepareTokenReturn(ctx, bob.signer.ID(), bob.account, client.ReturnTerms{
		From: d.shared.Hex(), Token: token.Hex(), Units: fmt.Sprint(strayUnits), To: to.Hex(), FeePool: d.stablePool(),
	})
	if err != nil {
		return err
	}
	req, err := bob.Submit(ctx, bob.signer, a)
	if err != nil {
		return err
	}
	o, err := d.final(ctx, d.rollup, req.Outflow, time.Now())
	if err != nil {
		return err
	}
	if got, err := d.Rollups[0].BalanceOf(ctx, token, to); err != nil || got.Cmp(big.NewInt(strayUnits)) != 0 || o.Return.Result != string(ledger.ReturnSent) {
		return fmt.Errorf("the return ended as %s, and %s units arrived (%v)", o.Return.Result, got, err)
	}
	s.what = fmt.Sprintf("Bob sends 5 STRAY, a token that is not listed, to that address. On his signed request the cluster sends it back, for a fee of %s.",
		readable(o.Return.Fee, 6, "USDC"))
	return d.ethereumSigners(ctx, s, o)
}

// compareBooks asks for reconciliations until one has seen the last transaction, and matches the chains.
func (d *networksDemo) compareBooks(ctx context.Context, s *Step) error {
	var differ error
	matched := host.Until(ctx, 2*time.Second, func() bool {
		books, err := d.readBooks(ctx)
		if ctx.Err() != nil {
			return false
		}
		d.books, differ = books, err
		for _, h := range books {
			if h.Ledger != h.OnChain {
				_, err := client.NewControl(d.NodeDir(0)).Weigh(ctx, h.Asset)
				differ = errors.Join(differ, fmt.Errorf("the ledger has %s base units of %s, but the vaults hold %s", h.Ledger, h.Asset, h.OnChain), err)
			}
		}
		return differ == nil
	})
	if !matched {
		return errors.Join(differ, ctx.Err())
	}
	// Gas that the ledger had booked wrongly at the deposit address would appear as a further deposit.
	if in, err := d.lender.Inflows(ctx, d.lender.account); err != nil || len(in.Inflows) != 3 {
		return fmt.Errorf("three deposits were made, but the ledger has %+v (%v)", in, err)
	}
	s.what = "The ledger's books match the vaults on Ethereum and on " + d.title + " to the wei, including the data fees."
	return nil
}

// readBooks reads the books from the ledger's latest reconciliation, and the vaults' balances from the chains.
func (d *networksDemo) readBooks(ctx context.Context) (books []Holding, err error) {
	st, err := d.follower.Status(ctx)
	if err != nil {
		return nil, err
	}
	cl, err := d.follower.Cluster(ctx)
	if err != nil {
		return nil, err
	}
	for _, c := range st.Custody {
		a, _ := d.Genesis.Listing().Asset(c.Asset)
		node, ok := map[string]evmNode{ledger.Ethereum: d.Ethereum, d.rollup: d.evm}[a.Chain]
		if !ok {
			continue
		}
		sum := new(big.Int)
		for _, v := range cl.Chains[slices.IndexFunc(cl.Chains, func(c client.Chain) bool { return c.Name == a.Chain })].Vaults {
			var held *big.Int
			if at := common.HexToAddress(v.Address); a.Token == "" {
				held, err = node.Client().BalanceAt(ctx, at, nil)
			} else {
				held, err = node.TokenBalance(ctx, at)
			}
			if err != nil {
				return nil, err
			}
			sum.Add(sum, held)
		}
		books = append(books, Holding{Asset: a.ID, Ledger: c.Books, OnChain: sum.String()})
	}
	return books, nil
}

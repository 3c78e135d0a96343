package demo

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"math/big"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/node/api/client"
	"github.com/coffer-network/coffer/testnet"
	"github.com/coffer-network/coffer/testnet/host"
	"github.com/ethereum/go-ethereum/common"
)

// Result is what a demo saw. It is right only as far as OK says so.
type Result struct {
	OK                 bool    `json:"ok"`
	Steps              []Step  `json:"steps"`
	ReadySeconds       float64 `json:"ready_seconds"`
	FirstPayoutSeconds float64 `json:"first_payout_seconds"`
	TotalSeconds       float64 `json:"total_seconds"`

	FinalSeconds map[string]float64 `json:"final_seconds"` // from an accepted request to its final payout, by chain
	SweepSeconds map[string]float64 `json:"sweep_seconds"` // ledger time from an attested deposit to the planning of its sweep, by "asset/purpose"
}

// Step is one line of the demo's table.
type Step struct {
	Name    string   `json:"name"`
	Chain   string   `json:"chain"`
	TxID    *string  `json:"txid"`    // nil: nothing on a chain
	Signers []string `json:"signers"` // members of the session whose signature is on the chain
	Seconds float64  `json:"seconds"`

	what string
}

const (
	usdtPool = "usdt.eth"
	btcPool  = "btc"
	oneBTC   = 100_000_000
	usdt     = 1_000_000
)

// demoStep does and checks what one line tells.
type demoStep struct {
	name, chain string
	do          func(context.Context, *Step) error
}

// demo is one run of the worked example.
type demo struct {
	*testnet.Network
	say      io.Writer
	result   *Result
	mu       sync.Mutex // guards the maps of result
	leader   string
	follower *client.Client
	evm      evmNode // where the stablecoin is lent
	rollup   string  // the name of that network, if it is not Ethereum

	lender, borrower *person

	accepted sync.Map // the time.Time at which payout accepted a request, by the ID of its outflow
}

// stablePool returns the pool of the token on evm.
func (d *demo) stablePool() string {
	if d.rollup != "" {
		return "usdc." + d.rollup
	}
	return usdtPool
}

// person is a wallet and its account at a follower.
type person struct {
	*client.Client
	signer  client.Signer
	account string
}

// Lending runs the worked example of spec lending §17, and loans on the other chains. It checks every step on the chain
// nodes. Members are asked only who signed, and their answer is compared with the signature on the chain.
func Lending(ctx context.Context, n *testnet.Network, say io.Writer) (Result, error) {
	var r Result
	d := newDemo(n, say, &r)
	err := d.perform(ctx, d.run)
	return r, err
}

func (d *demo) run(ctx context.Context) error {
	if err := d.checkCaps(ctx); err != nil {
		return err
	}
	if err := d.openAccounts(ctx); err != nil {
		return err
	}
	supplied, err := d.fundToken(ctx, d.lender, "supply", 60_000*usdt)
	if err != nil {
		return fmt.Errorf("supply: %w", err)
	}
	deposited, err := d.fundBitcoin(ctx, d.borrower)
	if err != nil {
		return fmt.Errorf("deposit: %w", err)
	}
	carol, dave, err := d.fundOptionalChains(ctx)
	if err != nil {
		return err
	}
	fmt.Fprintln(d.say)
	paragraph(d.say, "", fmt.Sprintf("The cluster has %d nodes, of which %d must sign each payout. The loans below run side by side, "+
		"and the demo checks every transaction on its chain.", len(d.Nodes), d.Genesis.Epoch.M))
	fmt.Fprintln(d.say)

	p := newSchedule(ctx)
	firstArrived, secondArrived, repaid := make(milestone), make(milestone), make(milestone)
	supply := p.add(demoStep{"supply", "eth", func(ctx context.Context, s *Step) error { return d.supply(ctx, s, supplied) }})
	deposit := p.add(demoStep{"deposit", "btc", func(ctx context.Context, s *Step) error { return d.deposit(ctx, s, deposited) }})
	p.add(demoStep{"borrow", "eth", d.borrow(20_000*usdt, "2.00", firstArrived)}, supply, deposit)
	refused := p.add(demoStep{"refused", "eth", d.refused}, firstArrived)
	p.add(demoStep{"borrow-more", "eth", d.borrow(15_000*usdt, "1.14", secondArrived)}, refused)
	// A crash delays every signature that is under way, so it comes after the slow ones on Ethereum.
	p.add(demoStep{"kill", "eth", d.kill}, repaid)
	p.add(demoStep{"repay", "eth", func(ctx context.Context, s *Step) error {
		err := d.repay(ctx, s)
		if err == nil {
			close(repaid)
		}
		return err
	}}, secondArrived)
	p.add(demoStep{"withdraw", "btc", d.withdraw}, repaid)
	if carol != nil {
		carol.schedule(p, deposit)
	}
	if dave != nil {
		dave.schedule(p)
	}
	return p.finish(d.report)
}

// carryOut runs steps one after the other.
func (d *demo) carryOut(ctx context.Context, steps []demoStep) error {
	p := newSchedule(ctx)
	var previous []milestone
	for _, step := range steps {
		previous = []milestone{p.add(step, previous...)}
	}
	return p.finish(d.report)
}

func (d *demo) report(s Step) {
	d.result.Steps = append(d.result.Steps, s)
	s.print(d.say, len(d.result.Steps))
}

// openAccounts opens the accounts of the lender and the borrower.
func (d *demo) openAccounts(ctx context.Context) (err error) {
	if err := d.pickFollower(ctx); err != nil {
		return err
	}
	if d.lender, err = d.person(ctx, (*client.Wallet).SignerETH); err != nil {
		return fmt.Errorf("lender: %w", err)
	}
	if d.borrower, err = d.person(ctx, (*client.Wallet).SignerBTC); err != nil {
		return fmt.Errorf("borrower: %w", err)
	}
	return nil
}

// openLoan has the lender supply 60,000 USDT and the borrower deposit 1 BTC, and waits until a loan is paid.
func (d *demo) openLoan(ctx context.Context, units int64) (*client.OutflowDetail, error) {
	if _, err := d.fundToken(ctx, d.lender, "supply", 60_000*usdt); err != nil {
		return nil, err
	}
	txid, err := d.fundBitcoin(ctx, d.borrower)
	if err != nil {
		return nil, err
	}
	if _, err := d.credited(ctx, d.lender, usdtPool, "supply", strconv.Itoa(60_000*usdt)); err != nil {
		return nil, err
	}
	if err := d.deposit(ctx, &Step{}, txid); err != nil {
		return nil, err
	}
	o, err := d.payout(ctx, d.borrower, address.ActionBorrow, freshEthereum(), units)
	if err != nil {
		return nil, err
	}
	return d.paid(ctx, o.ID)
}

// pickFollower: requests go to a node that does not lead, so that forwarding is part of what is shown.
func (d *demo) pickFollower(ctx context.Context) error {
	found := host.Until(ctx, host.PollEvery, func() bool {
		for _, np := range d.Nodes {
			if st, err := np.Client.Status(ctx); err == nil && st.Role != "leader" && st.Leader != "" {
				d.leader, d.follower = st.Leader, np.Client
				return true
			}
		}
		return false
	})
	if !found {
		return fmt.Errorf("wait for the election of a leader: %w", ctx.Err())
	}
	return nil
}

func (d *demo) freshWallet(ctx context.Context) (*client.Wallet, error) {
	cl, err := d.follower.Cluster(ctx)
	if err != nil {
		return nil, err
	}
	pin, err := client.NewPin(cl)
	if err != nil {
		return nil, err
	}
	return client.NewWallet(pin)
}

func (d *demo) person(ctx context.Context, signer func(*client.Wallet) client.Signer) (*person, error) {
	w, err := d.freshWallet(ctx)
	if err != nil {
		return nil, err
	}
	p := &person{signer: signer(w)}
	if p.Client, err = client.New(d.follower.URL(), w.Pin()); err != nil {
		return nil, err
	}
	a, err := p.Open(ctx, p.signer)
	if err != nil {
		return nil, fmt.Errorf("open account: %w", err)
	}
	p.account = a.ID
	return p, nil
}

func (p *person) address(ctx context.Context, asset, purpose string) (string, error) {
	a, err := p.AssetNamed(ctx, asset)
	if err != nil {
		return "", err
	}
	var at client.Address
	err = host.Poll(ctx, func() (bool, error) {
		at, err = p.DepositAddress(ctx, p.account, a, purpose)
		if errors.Is(err, client.ErrNoAddress) || errors.Is(err, client.ErrKeysUnconfirmed) {
			return false, nil // New keys were activated a moment ago.
		}
		return true, err
	})
	return at.Pay(), err
}

func (d *demo) fundToken(ctx context.Context, p *person, purpose string, units int64) (common.Address, error) {
	at, err := p.address(ctx, d.stablePool(), purpose)
	if err != nil {
		return common.Address{}, err
	}
	to := common.HexToAddress(at)
	_, err = d.evm.FundToken(ctx, to, big.NewInt(units))
	return to, err
}

func (d *demo) fundBitcoin(ctx context.Context, p *person) (string, error) {
	at, err := p.address(ctx, btcPool, "supply")
	if err != nil {
		return "", err
	}
	return d.Bitcoin.Fund(ctx, at, oneBTC)
}

// credited waits until an account's inflow of an amount at an address is credited, once.
func (d *demo) credited(ctx context.Context, p *person, asset, purpose string, amount string) (client.Inflow, error) {
	var found client.Inflow
	err := host.Poll(ctx, func() (bool, error) {
		in, err := p.Inflows(ctx, p.account)
		if err != nil {
			return false, nil // the node may be busy; the context bounds the wait
		}
		count := 0
		for _, i := range in.Inflows {
			if i.Asset == asset && i.Purpose == purpose && (sentAs(i) == amount || completes(i, in.Inflows, amount)) {
				count++
				found = i
				host.Reached(ctx, "deposit", i.ID, i.State)
			}
		}
		if count > 1 {
			return false, fmt.Errorf("%s was counted %d times", asset, count)
		}
		return count == 1 && (found.Status == "active" || found.Status == "completed"), nil
	})
	if err != nil {
		return found, fmt.Errorf("wait until the deposit of %s (%s) is credited: %w", asset, cmp.Or(found.State, "not seen yet"), err)
	}
	if found.Sweep != 0 {
		err = d.timeSweep(ctx, found)
	}
	return found, err
}

// completes reports whether a record is the remainder of a deposit of ether that was counted in two
// parts, which happens while gas for a token's sweep is under way.
func completes(rest client.Inflow, all []client.Inflow, amount string) bool {
	return strings.Contains(rest.ID, "@") && slices.ContainsFunc(all, func(first client.Inflow) bool {
		a, okFirst := new(big.Int).SetString(sentAs(first), 10)
		b, okRest := new(big.Int).SetString(sentAs(rest), 10)
		return okFirst && okRest && first.Asset == rest.Asset && first.Purpose == rest.Purpose && b.Cmp(a) < 0 && a.Add(a, b).String() == amount
	})
}

// timeSweep notes how long a deposit waited for the planning of its sweep.
func (d *demo) timeSweep(ctx context.Context, in client.Inflow) error {
	o, err := d.follower.Outflow(ctx, in.Sweep)
	if err != nil {
		return fmt.Errorf("sweep %d: %w", in.Sweep, err)
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if len(o.Attempts) > 0 {
		if d.result.SweepSeconds == nil {
			d.result.SweepSeconds = map[string]float64{}
		}
		d.result.SweepSeconds[in.Asset+"/"+in.Purpose] = o.Attempts[0].Planned.Sub(in.Counted).Seconds()
	}
	return nil
}

// sentAs is the amount of a deposit before its fee was deducted.
func sentAs(in client.Inflow) string {
	sent, _ := new(big.Int).SetString(in.Amount, 10)
	if fee, ok := new(big.Int).SetString(in.Fee, 10); ok && sent != nil {
		sent.Add(sent, fee)
	}
	return sent.String()
}

func (d *demo) supply(ctx context.Context, s *Step, at common.Address) error {
	in, err := d.credited(ctx, d.lender, usdtPool, "supply", fmt.Sprint(60_000*usdt))
	if err != nil {
		return err
	}
	if left, err := d.evm.TokenBalance(ctx, at); err != nil || left.Sign() != 0 {
		return fmt.Errorf("%s USDT left at the deposit address (%w)", left, err)
	}
	s.what = fmt.Sprintf("Bob supplies 60,000 USDT on Ethereum. After the network fee, %s is credited.", readable(in.Amount, 6, "USDT"))
	return d.swept(ctx, s, in)
}

// swept looks up the sweep that carried an inflow.
func (d *demo) swept(ctx context.Context, s *Step, in client.Inflow) error {
	o, err := d.follower.Outflow(ctx, in.Sweep)
	if err != nil {
		return fmt.Errorf("sweep %d: %w", in.Sweep, err)
	}
	got, err := d.tokenPaid(ctx, o.TxID, common.HexToAddress(o.To))
	if err != nil {
		return err
	}
	if got.String() != sentAs(in) {
		return fmt.Errorf("the sweep %s brought %s, but %s were credited after a fee of %s", o.TxID, got, in.Amount, in.Fee)
	}
	return d.ethereumSigners(ctx, s, o)
}

func (d *demo) deposit(ctx context.Context, s *Step, txid string) error {
	if _, err := d.credited(ctx, d.borrower, btcPool, "supply", fmt.Sprint(oneBTC)); err != nil {
		return err
	}
	if _, err := d.Bitcoin.RPC().Transaction(ctx, txid); err != nil {
		return fmt.Errorf("deposit transaction on the chain: %w", err)
	}
	// Credited it earns; collateral it is once its block is final.
	err := host.Poll(ctx, func() (bool, error) {
		p, err := d.borrower.position(ctx, btcPool)
		return err == nil && p.Collateral == fmt.Sprint(oneBTC), nil
	})
	s.TxID, s.what = &txid, "Alice deposits 1 BTC. It counts as collateral once its block is final."
	return err
}

func (p *person) position(ctx context.Context, pool string) (client.Position, error) {
	a, err := p.Account(ctx, p.account)
	if err != nil {
		return client.Position{}, err
	}
	i := slices.IndexFunc(a.Health.Positions, func(x client.Position) bool { return x.Pool == pool })
	if i < 0 {
		return client.Position{}, fmt.Errorf("no position in %s", pool)
	}
	return a.Health.Positions[i], nil
}

// borrow returns a step that borrows to a new address and waits until exactly the amount less the
// quoted fee is final there. It closes arrived when the coins are in a block.
func (d *demo) borrow(amount int64, health string, arrived milestone) func(context.Context, *Step) error {
	return func(ctx context.Context, s *Step) error {
		to := freshEthereum()
		o, err := d.payout(ctx, d.borrower, address.ActionBorrow, to, amount)
		if err != nil {
			return err
		}
		err = host.Poll(ctx, func() (bool, error) {
			now, err := d.evm.TokenBalance(ctx, to)
			return err == nil && now.Sign() > 0, nil
		})
		if err != nil {
			return fmt.Errorf("nothing arrived at %s: %w", to, err)
		}
		if d.result.FirstPayoutSeconds == 0 {
			d.result.FirstPayoutSeconds = time.Since(d.Built).Seconds()
		}
		if err := d.showsHealth(ctx, health); err != nil {
			return err
		}
		close(arrived)
		if o, err = d.paid(ctx, o.ID); err != nil {
			return err
		}
		if got, err := d.evm.TokenBalance(ctx, to); err != nil || got.String() != o.Net {
			return fmt.Errorf("%s units arrived at %s, but %s were owed (%w)", got, to, o.Net, err)
		}
		s.what = fmt.Sprintf("Alice borrows %s and receives %s. Her health factor is %s.", readable(amount, 6, "USDT"), readable(o.Net, 6, "USDT"), health)
		return d.ethereumSigners(ctx, s, o)
	}
}

func (d *demo) showsHealth(ctx context.Context, want string) error {
	a, err := d.borrower.Account(ctx, d.borrower.account)
	if err != nil {
		return err
	}
	if a.Health.HealthFactorShown == nil || *a.Health.HealthFactorShown != want {
		return fmt.Errorf("health factor shown is %s (%s), want %s", deref(a.Health.HealthFactorShown), a.Health.Unknown, want)
	}
	return nil
}

func deref(s *string) string {
	if s == nil {
		return "none"
	}
	return *s
}

// payout posts a request for coins and checks that the outflow's fee is the one quoted before signing.
func (d *demo) payout(ctx context.Context, p *person, action string, to common.Address, amount int64) (*client.OutflowDetail, error) {
	quote, err := p.PayoutFee(ctx, d.stablePool(), to.Hex(), fmt.Sprint(amount))
	if err != nil {
		return nil, err
	}
	a, err := p.PreparePayout(ctx, action, p.signer.ID(), p.account, client.Payout{Pool: d.stablePool(), Amount: fmt.Sprint(amount), To: to.Hex()})
	if err != nil {
		return nil, err
	}
	req, err := p.Submit(ctx, p.signer, a)
	if err != nil {
		return nil, err
	}
	d.accepted.Store(req.Outflow, time.Now())
	if req.Outflow == 0 {
		return nil, fmt.Errorf("the request was accepted but created no payout (%s)", req.Code)
	}
	var o *client.OutflowDetail
	err = host.Poll(ctx, func() (bool, error) {
		if o, err = p.Outflow(ctx, req.Outflow); err != nil {
			return false, nil
		}
		if o.State == "REFUNDED" || o.State == "HOLD" {
			return false, fmt.Errorf("payout %d is in state %s", o.ID, o.State)
		}
		return o.State != "QUEUED", nil
	})
	if err != nil {
		return nil, fmt.Errorf("wait until payout %d is planned: %w", req.Outflow, err)
	}
	if o.Fee != quote.Fee {
		return nil, fmt.Errorf("the fee is %s, but %s was shown before signing", o.Fee, quote.Fee)
	}
	return o, nil
}

// paid waits until an Ethereum outflow is final in the ledger, and looks at the chain: one transfer of exactly its
// net amount.
func (d *demo) paid(ctx context.Context, id uint64) (*client.OutflowDetail, error) {
	accepted, _ := d.accepted.LoadOrStore(id, time.Now())
	o, err := d.final(ctx, cmp.Or(d.rollup, ledger.Ethereum), id, accepted.(time.Time))
	if err != nil {
		return nil, err
	}
	got, err := d.tokenPaid(ctx, o.TxID, common.HexToAddress(o.To))
	if err != nil {
		return nil, err
	}
	if got.String() != o.Net {
		return nil, fmt.Errorf("transaction %s pays %s units, but %s were owed", o.TxID, got, o.Net)
	}
	return o, nil
}

// settled waits until a payout is paid, refunded or on hold.
func (d *demo) settled(ctx context.Context, id uint64) (*client.OutflowDetail, error) {
	return d.follower.WaitOutflow(ctx, id, host.PollEvery, func(o *client.OutflowDetail) bool {
		host.Reached(ctx, "payout", id, o.State, o.Paid)
		return client.Settled(o)
	})
}

// final waits until a payout is with its payee for good, and notes how long that took on the chain.
func (d *demo) final(ctx context.Context, chain string, id uint64, accepted time.Time) (*client.OutflowDetail, error) {
	o, err := d.settled(ctx, id)
	if err != nil {
		return nil, err
	}
	if !o.Paid {
		return nil, fmt.Errorf("payout %d is in state %s", id, o.State)
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if _, known := d.result.FinalSeconds[chain]; !known {
		d.result.FinalSeconds[chain] = time.Since(accepted).Seconds()
	}
	return o, nil
}

// refused asks for too much and checks that nothing changed but the Intent nonce.
func (d *demo) refused(ctx context.Context, s *Step) error {
	before, err := d.borrower.Account(ctx, d.borrower.account)
	if err != nil {
		return err
	}
	earlier, err := d.borrower.Outflows(ctx, d.borrower.account)
	if err != nil {
		return err
	}
	to := freshEthereum()
	_, err = d.borrower.Borrow(ctx, d.borrower.signer, d.borrower.account, client.Payout{Pool: usdtPool, Amount: fmt.Sprint(25_000 * usdt), To: to.Hex()})
	if !client.IsCode(err, "HEALTH_FACTOR") {
		return fmt.Errorf("expected the rejection HEALTH_FACTOR, got: %w", err)
	}
	after, err := d.borrower.Account(ctx, d.borrower.account)
	if err != nil {
		return err
	}
	if after.NextNonce != before.NextNonce+1 {
		return fmt.Errorf("the account's nonce went from %d to %d", before.NextNonce, after.NextNonce)
	}
	later, err := d.borrower.Outflows(ctx, d.borrower.account)
	if err != nil {
		return err
	}
	if len(later.Outflows) != len(earlier.Outflows) || deref(after.Health.HealthFactorShown) != deref(before.Health.HealthFactorShown) {
		return errors.New("the rejected request changed more than the account's nonce")
	}
	if now, err := d.evm.TokenBalance(ctx, to); err != nil || now.Sign() != 0 {
		return fmt.Errorf("the rejected request moved %s units (%w)", now, err)
	}
	s.what = "Alice asks for 25,000 USDT more. This is rejected, because her health factor would be 0.88."
	return nil
}

// killTries: a session takes about two seconds, of which the kill has to hit the part before the signature.
const killTries = 3

// kill ends a member of a running session with SIGKILL and watches the payment happen once, without it.
func (d *demo) kill(ctx context.Context, s *Step) error {
	for range killTries {
		again, err := d.killOnce(ctx, s)
		if err != nil || !again {
			return err
		}
	}
	return fmt.Errorf("%d signing sessions finished before a signer could be killed", killTries)
}

func (d *demo) killOnce(ctx context.Context, s *Step) (again bool, err error) {
	to := freshEthereum()
	o, err := d.payout(ctx, d.lender, address.ActionWithdraw, to, 1_000*usdt)
	if err != nil {
		return false, err
	}
	victim, err := d.joinedMember(ctx, o)
	if err != nil {
		return false, err
	}
	if victim < 0 {
		_, err := d.paid(ctx, o.ID)
		return true, err
	}
	np := d.Nodes[victim]
	np.Proc().Kill()
	o, err = d.paid(ctx, o.ID)
	if err != nil {
		return false, fmt.Errorf("after the kill of %s: %w", np.Name, err)
	}
	if err := d.ethereumSigners(ctx, s, o); err != nil {
		return false, err
	}
	if err := d.StartNode(ctx, victim); err != nil {
		return false, fmt.Errorf("restart %s: %w", np.Name, err)
	}
	if slices.Contains(s.Signers, np.Name) {
		return true, d.caughtUp(ctx, victim) // the signature was faster than the kill
	}
	if got, err := d.evm.TokenBalance(ctx, to); err != nil || got.String() != o.Net {
		return false, fmt.Errorf("%s units arrived at %s, but %s were owed (%w)", got, to, o.Net, err)
	}
	s.what = fmt.Sprintf("Bob withdraws 1,000 USDT, and %s is killed while it signs. The other nodes pay exactly once. The node restarts and catches up.", np.Name)
	return false, d.caughtUp(ctx, victim)
}

// joinedMember returns a member that recorded joining a session of the outflow, unless the signature exists by then.
// A follower is taken, other than the one the demo talks to.
func (d *demo) joinedMember(ctx context.Context, o *client.OutflowDetail) (int, error) {
	victim := -1
	err := host.Poll(ctx, func() (bool, error) {
		for i, np := range d.Nodes {
			now, err := np.Client.Outflow(ctx, o.ID)
			if err != nil {
				continue
			}
			if len(now.Local.Signed) > 0 || now.State != "PLANNED" {
				return true, nil
			}
			if np.Name == d.leader || np.Client == d.follower {
				continue
			}
			for _, run := range now.Local.Running {
				if slices.Contains(run.Parties, np.Name) {
					victim = i
					return true, nil
				}
			}
		}
		return false, nil
	})
	return victim, err
}

// caughtUp waits until a restarted node stands at the same head as another at one height.
func (d *demo) caughtUp(ctx context.Context, i int) error {
	return host.Poll(ctx, func() (bool, error) {
		a, err := d.Nodes[i].Client.Cluster(ctx)
		if err != nil {
			return false, nil
		}
		b, err := d.follower.Cluster(ctx)
		if err != nil || a.LogIndex != b.LogIndex {
			return false, nil
		}
		if a.Head != b.Head {
			return false, fmt.Errorf("%s has head %s at height %d, but another node has %s", d.Nodes[i].Name, a.Head, a.LogIndex, b.Head)
		}
		return true, nil
	})
}

func (d *demo) repay(ctx context.Context, s *Step) error {
	p, err := d.borrower.position(ctx, usdtPool)
	if err != nil {
		return err
	}
	units, ok := new(big.Int).SetString(p.FullRepay, 10)
	if !ok {
		return fmt.Errorf("full repayment is %q", p.FullRepay)
	}
	if _, err := d.fundToken(ctx, d.borrower, "repay", units.Int64()); err != nil {
		return err
	}
	in, err := d.credited(ctx, d.borrower, usdtPool, "repay", units.String())
	if err != nil {
		return err
	}
	if p, err = d.borrower.position(ctx, usdtPool); err != nil {
		return err
	}
	if p.Owed != "0" {
		return fmt.Errorf("%s still owed after a full repayment", p.Owed)
	}
	s.what = fmt.Sprintf("Alice sends %s, which repays her debt with interest. The surplus is credited to her.", readable(units, 6, "USDT"))
	return d.swept(ctx, s, in)
}

// withdraw takes all Bitcoin back to a new P2WPKH address and reads the transaction from the chain.
func (d *demo) withdraw(ctx context.Context, s *Step) error {
	fresh, err := d.freshWallet(ctx)
	if err != nil {
		return err
	}
	to := fresh.SignerBTC().ID()
	req, err := d.borrower.Withdraw(ctx, d.borrower.signer, d.borrower.account, client.Payout{Pool: btcPool, Amount: "max", To: to.String()})
	if err != nil {
		return err
	}
	o, err := d.settled(ctx, req.Outflow)
	if err != nil {
		return err
	}
	if o.State != "PAID" {
		return fmt.Errorf("payout %d is in state %s", o.ID, o.State)
	}
	paid, tx, err := d.bitcoinPaid(ctx, o.TxID, to)
	if err != nil {
		return err
	}
	const mostInterest = 10 // Carol's loan earns Alice a satoshi in about seven minutes.
	if gross, _ := strconv.Atoi(o.Gross); fmt.Sprint(paid) != o.Net || gross < oneBTC || gross > oneBTC+mostInterest {
		return fmt.Errorf("transaction %s pays %d sats of %s, but %s were owed", o.TxID, paid, o.Gross, o.Net)
	}
	s.what = fmt.Sprintf("Alice withdraws her collateral and receives %s after the network fee.", readable(paid, 8, "BTC"))
	return d.bitcoinSigners(ctx, s, o, tx)
}

func freshEthereum() (a common.Address) {
	_, _ = rand.Read(a[:]) // It never fails.
	return a
}

// demoPayouts is the most that the demo pays out of each pool, in base units.
var demoPayouts = map[string]int64{
	usdtPool: (20_000 + 15_000 + killTries*1_000) * usdt,
	btcPool:  oneBTC + lentBTC,
	icpPool:  depositedICP,
	solPool:  oneSOL,
	usdcPool: lentUSDC,
}

// checkCaps fails if earlier payouts of a resumed network have used so much of an outflow cap that
// the demo would wait for it to refill, which can take a day.
func (d *demo) checkCaps(ctx context.Context) error {
	st, err := d.Nodes[0].Client.Status(ctx)
	if err != nil {
		return err
	}
	for _, c := range st.Caps {
		left, ok := new(big.Int).SetString(c.Left, 10)
		if ok && c.Left != c.Capacity && left.Cmp(big.NewInt(demoPayouts[c.Asset])) < 0 {
			return fmt.Errorf("earlier payouts have used too much of the outflow cap of %s for this %s: run the demo with a new --dir", c.Asset, c.Window)
		}
	}
	return nil
}

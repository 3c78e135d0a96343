package cluster

import (
	"context"
	"crypto/rand"
	"fmt"
	"math/big"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ethereum/go-ethereum/common"
	"github.com/pelletier/go-toml/v2"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/node/api/client"
	"github.com/coffer-network/coffer/node/config"
	"github.com/coffer-network/coffer/node/datadir"
	"github.com/coffer-network/coffer/node/guardian"
	"github.com/coffer-network/coffer/testnet"
	"github.com/coffer-network/coffer/testnet/demo"
	"github.com/coffer-network/coffer/testnet/host"
	"github.com/coffer-network/coffer/testnet/rollup"
)

const (
	oneEther  = 1_000_000_000_000_000_000
	oneDollar = 1_000_000
)

// networksDemo runs the networks demo on a rollup, resumes its testnet, and uses the commands for rollups there.
func networksDemo(chain string) func(*testing.T, func()) {
	return func(t *testing.T, _ func()) {
		var r demo.Reconciled
		dir := runDemo(t, "networks", "match the vaults", func() {}, &r, "--chains", "btc,eth,"+chain)
		if !r.OK || len(r.Steps) != 7 || len(r.Books) != 4 {
			t.Fatalf("the demo's result is %+v", r)
		}
		defer interrupt(t, up(t, t.Context(), binary, dir), dir)
		n := newRollupNet(t, t.Context(), dir)
		var account struct{ ID string }
		n.run(nil, "wallet", "new")
		n.run(&account, "account", "open")
		n.run(nil, "testnet", "outage", chain, "on", "--dir", dir)
		n.run(nil, "testnet", "outage", chain, "off", "--dir", dir)
		n.deposit(account.ID, "eth."+chain, "eth."+chain, "1")
		n.assertNothingHalted()
	}
}

// rollupNet is a running testnet and a rollup that the test controls.
type rollupNet struct {
	*floatNet
	base *testnet.Rollup
}

// holder is an account with its signer.
type holder struct {
	*client.Client
	signer client.Signer
	id     string
}

func newRollupNet(t *testing.T, ctx context.Context, dir string) *rollupNet {
	api := apisOf(t, dir)[0]
	return &rollupNet{floatNet: &floatNet{t: t, ctx: ctx, dir: dir, api: api, Client: orFail(client.New(api, nil))(t)}}
}

// orFail returns a function that gives the value, or ends the test with the error.
func orFail[T any](v T, err error) func(*testing.T) T {
	return func(t *testing.T) T {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
		return v
	}
}

// rollupByVote lists a rollup on a running cluster, and then tries hostile tokens and an outage there.
func rollupByVote(t *testing.T, _ func()) {
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Minute)
	defer cancel()
	dir := filepath.Join(t.TempDir(), "net")
	defer interrupt(t, up(t, ctx, binary, dir, "--chains", "btc,eth"), dir)
	n := newRollupNet(t, ctx, dir)
	program := orFail(testnet.FindEthNode(ctx, host.NoProgress))(t)
	n.base = orFail(testnet.StartRollup(ctx, t.TempDir(), program, testnet.RollupPorts{Name: "base", Node: freePort(t), Proxy: freePort(t)}))(t)
	defer func() { _ = n.base.Stop(context.WithoutCancel(ctx)) }()

	bob := n.open() // This account is opened before the network is listed.
	n.run(nil, "testnet", "faucet", "ETH", n.addressOf(bob, "eth", "supply").Hex(), "1", "--dir", dir)
	trusting := n.deploy("TrustingToken")
	n.list(trusting)
	bob.Client = orFail(client.New(n.api, bob.Pin()))(t) // A client reads the list of assets only once.
	t.Log("base is listed", time.Now())

	victims := []holder{n.open(), n.open(), n.open(), n.open()}
	for _, h := range append(victims, bob) {
		orFail(n.base.FundETH(ctx, n.addressOf(h, "eth.base", "supply"), big.NewInt(oneEther)))(t)
	}
	for _, token := range []common.Address{n.base.Token(), trusting} {
		orFail(n.base.Mint(ctx, token, n.addressOf(bob, "usdc.base", "supply"), big.NewInt(1_000*oneDollar)))(t)
	}
	n.untilSupplied(bob, "eth", "eth.base", "usdc.base", "trust.base")
	t.Log("the deposits are credited", time.Now())

	inEther, inTokens := n.withdraw(bob, "eth.base", oneEther/10), n.withdraw(bob, "usdc.base", 100*oneDollar)
	n.returnHostileTokens(victims, trusting)
	n.untilPaidOnBase(inEther)
	n.untilPaidOnBase(inTokens)
	t.Log("the returns and payouts have ended", time.Now())
	returned := n.status().Applied

	// Ethereum's price rises tenfold, so the next payout costs more than its plan reserves. A sweep of ether could not
	// pay that, and would wait three minutes for its fee bump.
	n.until("the end of the sweeps", func() bool { open := n.status().Open; return open["QUEUED"]+open["PLANNED"] == 0 })
	fees := rollup.DefaultFees()
	fees.L1BlobBaseFee *= 10
	if err := n.base.Proxy.SetFees(ctx, fees); err != nil {
		t.Fatal(err)
	}
	n.surviveOutage(bob)
	t.Log("the outage is over", time.Now())
	n.until("books that match the vaults on base", func() bool {
		return !slices.ContainsFunc(n.status().Custody, func(c client.Custody) bool {
			token, onBase := map[string]common.Address{"eth.base": {}, "usdc.base": n.base.Token(), "trust.base": trusting}[c.Asset]
			if !onBase || c.Books == n.inVaults(token).String() {
				return false
			}
			_, _ = client.NewControl(filepath.Join(dir, "node-1")).Weigh(ctx, c.Asset) // It only shortens the wait.
			time.Sleep(time.Second)
			return true
		})
	})
	n.assertNothingHalted()
	n.assertGuardianAgrees(returned)
}

func (n *rollupNet) open() (h holder) {
	w := orFail(client.NewWallet(orFail(client.NewPin(orFail(n.Cluster(n.ctx))(n.t)))(n.t)))(n.t)
	h.Client, h.signer = orFail(client.New(n.api, w.Pin()))(n.t), w.SignerETH()
	h.id = orFail(h.Open(n.ctx, h.signer))(n.t).ID
	return h
}

func (n *rollupNet) addressOf(h holder, pool, purpose string) (at common.Address) {
	n.until("an address for "+pool, func() bool {
		a, err := h.DepositAddress(n.ctx, h.id, orFail(h.AssetNamed(n.ctx, pool))(n.t), purpose)
		at = common.HexToAddress(a.Address)
		return err == nil
	})
	return at
}

func (n *rollupNet) deploy(contract string, args ...[]byte) common.Address {
	code := common.FromHex(strings.TrimSpace(readFile(n.t, "../token/"+contract+".bin")))
	for _, a := range args {
		code = append(code, common.LeftPadBytes(a, 32)...)
	}
	return orFail(n.base.Deploy(n.ctx, code))(n.t)
}

func (n *rollupNet) onBase() (c client.Chain) {
	for _, listed := range orFail(n.Cluster(n.ctx))(n.t).Chains {
		if listed.Name == "base" {
			return listed
		}
	}
	return c
}

// list gives the nodes their endpoints, votes for the network and its three assets, and sends the floats.
func (n *rollupNet) list(trusting common.Address) {
	for i := range 4 {
		home := filepath.Join(n.dir, host.NodeName(i))
		config := filepath.Join(home, "node.toml")
		writeFile(n.t, config, readFile(n.t, config)+fmt.Sprintf("\n[[chain]]\nname = 'base'\nurl = '%s'\n", n.base.URL()))
		n.run(nil, "node", "reload", "--dir", home)
	}
	l := orFail(n.base.Listing(n.ctx))(n.t)
	l.Chain.OutageSeconds = 45
	flawed := l.Assets[1]
	flawed.ID, flawed.Symbol, flawed.PricedAs, flawed.Token = "trust.base", "TRUST", "USDC", trusting.Hex()
	g := orFail(datadir.LoadGenesis(filepath.Join(n.dir, "node-1")))(n.t)
	for i, a := range append(l.Assets, flawed) {
		like := []string{"eth", "usdt.eth", "usdt.eth"}[i]
		pool := g.Pools[slices.IndexFunc(g.Pools, func(p ledger.PoolParam) bool { return p.Asset == like })]
		pool.Asset = a.ID
		file := filepath.Join(n.t.TempDir(), "base.toml")
		writeFile(n.t, file, string(orFail(toml.Marshal(map[string]any{
			"Chains": []ledger.ChainParam{l.Chain}, "Assets": []ledger.AssetParam{a}, "Pools": []ledger.PoolParam{pool},
		}))(n.t)))
		if i == 0 {
			n.pass("chain", file)
		}
		if n.pass("asset", file); a.Token == "" {
			n.untilDecided() // Ether comes first, because it pays the fees of the tokens.
		}
	}
	n.untilDecided()
	n.until("vaults on base", func() bool { return len(n.onBase().Vaults) == 2 })
	for _, v := range n.onBase().Vaults {
		orFail(n.base.FundETH(n.ctx, common.HexToAddress(v.Address), new(big.Int).SetBytes(l.Chain.Float.Bytes())))(n.t)
	}
	n.until("floats and fee rates on base", func() bool { c := n.onBase(); return len(c.Floats) == 2 && c.RateAge != nil })
}

func (n *rollupNet) untilSupplied(h holder, pools ...string) {
	n.t.Helper()
	for _, pool := range pools {
		n.until("the deposit of "+pool, func() bool {
			a, err := h.Account(n.ctx, h.id)
			return err == nil && slices.ContainsFunc(a.Health.Positions, func(p client.Position) bool { return p.Pool == pool && p.Collateral != "0" })
		})
	}
}

// newPayee returns an address that nothing has been sent to.
func newPayee() common.Address { return common.BytesToAddress([]byte(rand.Text())) }

func (n *rollupNet) withdraw(h holder, pool string, units int64) uint64 {
	n.t.Helper()
	return orFail(h.Withdraw(n.ctx, h.signer, h.id, client.Payout{Pool: pool, Amount: fmt.Sprint(units), To: newPayee().Hex()}))(n.t).Outflow
}

func (n *rollupNet) untilEnded(id uint64) (o *client.OutflowDetail) {
	n.t.Helper()
	n.until(fmt.Sprint("the end of payout ", id), func() bool {
		var err error
		o, err = n.Outflow(n.ctx, id)
		return err == nil && client.Settled(o)
	})
	return o
}

// balance reads a token's balance on base, or that of ether for the zero address.
func (n *rollupNet) balance(token, of common.Address) *big.Int {
	if token == (common.Address{}) {
		return orFail(n.base.Client().BalanceAt(n.ctx, of, nil))(n.t)
	}
	return orFail(n.base.BalanceOf(n.ctx, token, of))(n.t)
}

func (n *rollupNet) inVaults(token common.Address) *big.Int {
	sum := new(big.Int)
	for _, v := range n.onBase().Vaults {
		sum.Add(sum, n.balance(token, common.HexToAddress(v.Address)))
	}
	return sum
}

func (n *rollupNet) untilPaidOnBase(id uint64) {
	n.t.Helper()
	o := n.untilEnded(id)
	token := map[string]common.Address{"usdc.base": n.base.Token()}[o.Asset]
	if got := n.balance(token, common.HexToAddress(o.To)); !o.Paid || got.String() != o.Net {
		n.t.Fatalf("%s units arrived for the payout %+v", got, o.Outflow)
	}
}

// returnHostileTokens has each account return one of the hostile tokens. The one that forwards to a listed token finds
// a deposit at its address that is too small to be swept, and takes it.
func (n *rollupNet) returnHostileTokens(accounts []holder, trusting common.Address) {
	t, to, pooled := n.t, newPayee(), n.inVaults(trusting)
	vaults := n.onBase().Vaults
	hot := common.HexToAddress(vaults[slices.IndexFunc(vaults, func(v client.Address) bool { return v.Role == address.RoleHot })].Address)
	tricks := []struct { // in the order of HostileToken.Trick
		name   string
		target common.Address
		want   ledger.ReturnResult
	}{{"burn", hot, ledger.ReturnReverted}, {"revert", hot, ledger.ReturnReverted}, {"forge", hot, ledger.ReturnUnconfirmed}, {"forward", trusting, ledger.ReturnUnconfirmed}}
	const dust = 7
	var outflows []uint64
	for i, trick := range tricks {
		h := accounts[i]
		from := n.addressOf(h, "eth.base", "repay")
		n.untilSupplied(h, "eth.base")
		if trick.target == trusting {
			orFail(n.base.Mint(n.ctx, trusting, from, big.NewInt(dust)))(t)
			n.until("the attestation of the dust", func() bool {
				return slices.ContainsFunc(orFail(h.Inflows(n.ctx, h.id))(t).Inflows, func(in client.Inflow) bool { return in.Asset == "trust.base" })
			})
		}
		token := n.deploy("HostileToken", []byte{byte(i)}, trick.target[:])
		terms := client.ReturnTerms{From: from.Hex(), Token: token.Hex(), Units: fmt.Sprint(dust), To: to.Hex(), FeePool: "eth.base"}
		request := orFail(h.Submit(n.ctx, h.signer, orFail(h.PrepareTokenReturn(n.ctx, h.signer.ID(), h.id, terms))(t)))(t)
		outflows = append(outflows, request.Outflow)
	}
	for i, trick := range tricks {
		if o := n.untilEnded(outflows[i]); o.Return.Result != string(trick.want) || o.Return.Fee == "0" {
			t.Errorf("the return of the token %q is %+v, want the result %s", trick.name, o.Return, trick.want)
		}
	}
	if taken, now := n.balance(trusting, to), n.inVaults(trusting); taken.Int64() != dust || now.Cmp(pooled) != 0 {
		t.Errorf("the returns moved %s units of the listed token, and its vaults went from %s to %s", taken, pooled, now)
	}
	n.assertNothingHalted()
}

// surviveOutage stops the sequencer with a payout under way. Ethereum pays meanwhile, and base pays afterwards.
func (n *rollupNet) surviveOutage(h holder) {
	set := func(o rollup.Outage) {
		if err := n.base.Proxy.SetOutage(n.ctx, o); err != nil {
			n.t.Fatal(err)
		}
	}
	set(rollup.SequencerDown)
	early := n.withdraw(h, "usdc.base", 50*oneDollar)
	n.until("the ledger's notice of the outage", func() bool { return n.onBase().Stalled })
	_, err := h.Withdraw(n.ctx, h.signer, h.id, client.Payout{Pool: "eth.base", Amount: fmt.Sprint(oneEther / 10), To: newPayee().Hex()})
	if err == nil || !strings.Contains(err.Error(), "outage") {
		n.t.Errorf("during the outage, a new withdrawal on base gets the answer %v", err)
	}
	if o := n.untilEnded(n.withdraw(h, "eth", oneEther/10)); !o.Paid {
		n.t.Errorf("during the outage, the payout on Ethereum is %s", o.State)
	}
	if o := orFail(n.Outflow(n.ctx, early))(n.t); o.State != "QUEUED" && o.State != "PLANNED" {
		n.t.Errorf("during the outage, the payout on base is %s", o.State)
	}
	set(rollup.NoOutage)
	n.until("the ledger's notice of the recovery", func() bool { return !n.onBase().Stalled })
	late := n.withdraw(h, "eth.base", oneEther/10)
	n.untilPaidOnBase(early)
	n.untilPaidOnBase(late)
}

func (n *rollupNet) assertNothingHalted() {
	n.t.Helper()
	if s := n.status(); s.Halted != "" || s.Open["HOLD"] > 0 || slices.ContainsFunc(s.Custody, func(c client.Custody) bool { return c.Missing != "0" || c.Halted != "" }) {
		n.t.Errorf("halted: %q, open payouts: %v, custody: %+v", s.Halted, s.Open, s.Custody)
	}
}

// assertGuardianAgrees has a guardian check the ledger against base, up to a log index.
func (n *rollupNet) assertGuardianAgrees(index uint64) {
	home := filepath.Join(n.dir, "node-1")
	btc, cookie := orFail(config.Load(home))(n.t).Chains[0], filepath.Join(n.t.TempDir(), "cookie")
	writeFile(n.t, cookie, btc.User+":"+btc.Password)
	dir := filepath.Join(n.t.TempDir(), "guardian")
	orFail(guardian.MakeKey(dir))(n.t)
	g := orFail(guardian.Create(dir, guardian.Settings{
		Genesis: orFail(datadir.LoadGenesis(home))(n.t).Hash(), Nodes: apisOf(n.t, n.dir), Bitcoin: btc.URL, Cookie: cookie,
		Networks: map[string]string{"base": n.base.URL()}, Patience: guardian.Duration(patience),
	}))(n.t)
	var last string
	n.until("the guardian's check", func() bool {
		r, err := g.Look(n.ctx)
		if r.Theft != nil {
			n.t.Fatalf("the guardian reports %+v", r)
		}
		if said := fmt.Sprintf("%d %s %s %v", r.Height, r.Alarm, r.Waiting, err); said != last {
			last = said
			n.t.Log("guardian: ", said)
		}
		return err == nil && r.Alarm == "" && r.Height >= index
	})
}

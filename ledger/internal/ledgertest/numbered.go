package ledgertest

import (
	"crypto/ed25519"
	"fmt"
	"testing"

	"github.com/coffer-network/coffer/internal/ledgerdriver"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/payouts"
)

const (
	SolanaCAIP2 = ledgerdriver.SolanaCAIP2
	ICPCAIP2    = ledgerdriver.ICPCAIP2
	CKUSDC      = ledgerdriver.USDCLedger
	PayeeSOL    = "7S3P4HxJpyyigGzodYwHtCxZyUQe9JiBMHyRWXArAaKv"

	ICPFee    = 10_000
	TokenFee  = 12_000 // ckUSDC's fee, which differs from ICP's here
	MarkerFor = 655_320
	Rent      = 890_880
)

var PayeeICP = address.Principal(Must(address.ICPPrincipalOf(MemberKey(9).Public().(ed25519.PublicKey))))

// FourChains adds Solana and the Internet Computer to a genesis.
func FourChains(g *ledger.Genesis) {
	g.Version = max(*InitialVersion, 2)
	ledgerdriver.AddSolanaAndICP(g, ledgerdriver.Pool("", 100_000, g.Pools[0]), 10_000_000, TokenFee)
}

type NumberedCluster struct {
	*Cluster
	Block uint64
}

func OnFourChains(t *testing.T, change ...func(*ledger.Genesis)) NumberedCluster {
	t.Helper()
	c, _, _ := Lent(t, append([]func(*ledger.Genesis){FourChains, Soon}, change...)...)
	x := NumberedCluster{c, 1_000}
	c.Gas = func(a ledger.GasAsk) uint64 {
		switch {
		case a.Chain == ledger.ICP && len(a.Data) > 0:
			return TokenFee
		case a.Chain == ledger.ICP:
			return ICPFee
		case a.Chain == ledger.Solana:
			return MarkerFor + 10_000
		case len(a.Data) > 0:
			return 80_000
		}
		return payouts.TransferGas
	}
	hot, ok := c.State.Vault(ledger.Solana, address.RoleHot)
	if !ok {
		t.Fatal("no vault on Solana")
	}
	x.Time(1000)
	c.All(ledger.KindFloat, ledger.FloatFact{Chain: ledger.Solana, Address: hot.Address, Amount: fixed.New(10_000_000_000)})
	return x
}

// Time advances ledger time together with both chains and all prices. SOL costs 150 USD, and ICP 5 USD.
func (c *NumberedCluster) Time(ms uint64) {
	c.T.Helper()
	for ms > 0 {
		step := min(ms, 5_000)
		c.Block += ledger.RecentEvery
		c.All(ledger.KindHeight, []ledger.HeightReport{{Chain: ledger.ICP, Height: c.Block, Hash: "i"}, {Chain: ledger.Solana, Height: c.Block, Hash: "s"}})
		c.All(ledger.KindFee, []ledger.FeeReport{{Chain: ledger.ICP, Rate: 1}, {Chain: ledger.Solana, Rate: 1_000, Tip: MarkerFor}})
		c.All(ledger.KindRecent, ledger.RecentFact{Chain: ledger.Solana, Height: c.Block, Hash: address.SolanaAddress(SeedOf("block", int(c.Block)))})
		c.Tick(step)
		ms -= step
		if round := c.State.Time() / 15; At(&c.State.Prices, "icp").Round < round {
			usd := map[string]uint64{"btc": 50_000, "eth": 2_500, "usdt.eth": 1, "icp": 5, "sol": 150, "usdc.sol": 1, "usdc.icp": 1}
			c.All(ledger.KindPrice, ledgerdriver.Prices(c.State, round, usd))
		}
	}
}

// Lands attests that a batch's payment is final and cost the given fee.
func (c *NumberedCluster) Lands(b ledger.Batch, fee uint64) {
	c.T.Helper()
	f := ledger.FinalFact{Batch: b.ID, Outcome: ledger.OutcomePaid, TxID: fmt.Sprint("tx-", b.ID), Fee: fixed.New(fee), Height: c.Block + 1, Block: "x"}
	f.Body, _ = c.State.FinalBody(b)
	c.All(ledger.KindFinal, f)
}

// Supplied returns an account with a deposit that was swept.
func (c *NumberedCluster) Supplied(w Wallet, asset, units string, fee uint64) ledger.AccountID {
	c.T.Helper()
	id := AccountOf(c.Cluster, w)
	if !LendingOf(c.State).Accounts.Has(id) {
		c.Open(w)
	}
	f := c.InflowTo(id, asset, ledger.PurposeSupply, units)
	c.All(ledger.KindInflow, f)
	c.Time(1000)
	b := c.Payment()
	if o := At(&c.State.Outflows, b.Outflows[0]); o.Kind != ledger.OutflowSweep {
		c.T.Fatalf("%+v, want a sweep", o)
	}
	c.Lands(b, fee)
	if got := At(&c.State.Inflows, f.ID); got.State != ledger.InflowCredited {
		c.T.Fatalf("%s: %+v", asset, got)
	}
	return id
}

func (c *NumberedCluster) Withdraws(w Wallet, pool, units, to, maxFee string) ledger.Outflow {
	c.T.Helper()
	id, g := c.State.NextOutflow, c.State.Grammar()
	cmd := address.Command{
		Action: address.ActionWithdraw, Amount: g.Amount(pool, units), Pool: pool, To: Must(address.SplitCAIP10(g.Pools[pool].Chain + ":" + to)), MaxFee: g.Amount(pool, maxFee),
	}
	if code := c.Ask(w, cmd); code != ledger.OK {
		c.T.Fatalf("withdraw from %s: %s", pool, code)
	}
	c.Time(1000)
	return At(&c.State.Outflows, id)
}

func (c *NumberedCluster) Asset(id string) (ledger.AssetParam, error) {
	a, ok := c.State.Asset(id)
	if !ok {
		return a, fmt.Errorf("no asset %s", id)
	}
	return a, nil
}

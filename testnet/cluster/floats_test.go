package cluster

import (
	"context"
	"encoding/json"
	"math/big"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/coffer-network/coffer/node/api/client"
)

// floatNet drives a local network through the commands of one wallet.
type floatNet struct {
	t   *testing.T
	ctx context.Context
	dir string
	api string
	*client.Client
}

func (n *floatNet) run(out any, args ...string) {
	n.t.Helper()
	c := command(n.ctx, append(args, "--json")...)
	c.Env = append(os.Environ(), "COFFER_API="+n.api, "COFFER_WALLET="+filepath.Join(n.dir, "floats.json"))
	if err := c.Run(); err != nil {
		n.t.Fatalf("coffer %v: %v\n%s%s", args, err, c.out.String(), c.err.String())
	}
	if out == nil {
		return
	}
	if err := json.Unmarshal(c.out.Bytes(), out); err != nil {
		n.t.Fatalf("coffer %v: %v\n%s", args, err, c.out.String())
	}
}

// pass has three members make the same proposal.
func (n *floatNet) pass(args ...string) {
	n.t.Helper()
	for _, node := range []string{"node-1", "node-2", "node-3"} {
		n.run(nil, slices.Concat([]string{"vote"}, args, []string{"--text", "test", "--dir", filepath.Join(n.dir, node)})...)
	}
}

func (n *floatNet) until(what string, done func() bool) {
	n.t.Helper()
	for deadline := time.Now().Add(patience); !done(); time.Sleep(300 * time.Millisecond) {
		if time.Now().After(deadline) {
			n.t.Fatalf("%s did not happen within %s%s", what, patience, logs(n.dir))
		}
	}
}

func (n *floatNet) untilDecided() {
	n.t.Helper()
	n.until("the end of the votes", func() bool {
		v, err := n.Votes(n.ctx)
		return err == nil && len(v.Proposals) == 0
	})
}

func (n *floatNet) deposit(account, symbol, pool, amount string) {
	n.t.Helper()
	var to struct{ Address string }
	n.run(&to, "deposit-address", pool)
	n.run(nil, "testnet", "faucet", symbol, to.Address, amount, "--dir", n.dir)
	n.until("the deposit of "+symbol, func() bool {
		a, err := n.Account(n.ctx, account)
		return err == nil && slices.ContainsFunc(a.Health.Positions, func(p client.Position) bool { return p.Pool == pool && p.Collateral != "0" })
	})
}

func (n *floatNet) status() (s client.Status) {
	n.t.Helper()
	if err := n.Get(n.ctx, "/v1/status", nil, &s); err != nil {
		n.t.Fatal(err)
	}
	return s
}

// floats returns the sum of Ethereum's floats, in wei.
func (n *floatNet) floats() *big.Int {
	sum := new(big.Int)
	for _, c := range n.status().Chains {
		for _, units := range c.Floats {
			if wei, ok := new(big.Int).SetString(units, 10); ok && c.Name == "eth" {
				sum.Add(sum, wei)
			}
		}
	}
	return sum
}

func feesRefillTheFloat(t *testing.T, _ func()) {
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Minute)
	defer cancel()
	dir := filepath.Join(t.TempDir(), "net")
	defer interrupt(t, up(t, ctx, binary, dir, "--chains", "btc,eth"), dir)
	n := &floatNet{t: t, ctx: ctx, dir: dir, api: apisOf(t, dir)[0]}
	var err error
	if n.Client, err = client.New(n.api, nil); err != nil {
		t.Fatal(err)
	}
	// With a higher target, all fees are for sale. With a lower minimum, two fees make an offer.
	n.pass("param", "float_discount_bps=2%")
	n.pass("param", "float=11000000000000000000", "--chain", "eth")
	n.pass("param", "min_withdraw=1000000000000", "--pool", "eth")
	var account struct{ ID string }
	n.run(nil, "wallet", "new")
	n.run(&account, "account", "open")
	n.deposit(account.ID, "ETH", "eth", "1")
	n.untilDecided()
	n.deposit(account.ID, "USDT", "usdt.eth", "1000")
	const to = "0x71C7656EC7ab88b098defB751B7401B5f6d8976F"
	n.run(nil, "withdraw", "500", "usdt.eth", "--to", to, "--until-paid", "--timeout", patience.String())

	before := n.floats()
	c := command(ctx, "liquidator", "--every", "1s", "--least", "0.001", "--json", "--api", n.api, "--file", filepath.Join(n.dir, "floats.json"))
	bot := startBot(t, c)
	refill := bot.until("refilled").Refilled
	bot.stop()
	n.SawWrite(refill.LogIndex)
	if grown := new(big.Int).Sub(n.floats(), before); grown.String() != refill.Paid {
		t.Errorf("the floats grew by %s wei after %+v", grown, refill)
	}

	// The margin in the fee of an ETH payout is income.
	n.run(nil, "withdraw", "0.1", "eth", "--to", to, "--until-paid", "--timeout", patience.String())
	n.pass("treasury", "eth", account.ID+"=0.000001")
	n.untilDecided()
	activities, err := n.Activities(ctx, account.ID, "", 1)
	if err != nil || activities.Activities[0].Kind != "treasury-paid" {
		t.Errorf("after the treasury vote: %+v, %v", activities, err)
	}

	since := time.Now()
	for _, asset := range []string{"eth", "usdt.eth"} {
		n.run(nil, "reconcile", asset, "--dir", filepath.Join(n.dir, "node-1"))
	}
	n.until("a reconciliation of ETH and USDT", func() bool {
		return !slices.ContainsFunc(n.status().Custody, func(c client.Custody) bool {
			return c.Asset != "btc" && (c.Good == nil || c.Good.Before(since.Add(-5*time.Second)))
		})
	})
	if s := n.status(); s.Halted != "" || slices.ContainsFunc(s.Custody, func(c client.Custody) bool { return c.Missing != "0" || c.Halted != "" }) {
		t.Errorf("halted: %q, custody: %+v", s.Halted, s.Custody)
	}
}

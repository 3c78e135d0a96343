package icp_test

import (
	"net/http"
	"strconv"
	"strings"
	"testing"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/chains/chaintest"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/testnet/icpnode"
)

func TestContract(t *testing.T) {
	w := newWorld(t)
	w.Slow(true)
	chaintest.RunAtOnce(t, &contract{world: w})
	t.Run("KeptSpends", func(t *testing.T) {
		w := newWorld(t)
		w.Slow(true)
		chaintest.KeptSpends(t, &contract{world: w})
	})
	t.Run("LateStart", func(t *testing.T) {
		w := newWorld(t) // A request that is still pending would take the block that Deposit predicts.
		w.Slow(true)
		chaintest.RunLateStart(t, &contract{world: w})
	})
}

func TestContractBesideStrangers(t *testing.T) {
	chaintest.RunStrangers(t, &contract{world: newWorld(t), prompt: true})
}

// contract adapts world to the contract tests, in which nothing happens until a block is mined. Each block
// has one transaction, so pending ones are mined one at a time.
type contract struct {
	*world
	made  uint64
	waits []ledger.InflowFact // pending deposits

	prompt bool // Calls are executed at once, as a reconciliation needs.
}

func (c *contract) Adapter(t *testing.T) chains.Chain { return c.adapter(t) }

func (c *contract) Batch(*testing.T) chaintest.Batch {
	c.made++
	number := ledger.TokenSequence("") + c.made
	one := c.plan(number, 0, nil)
	two := c.plan(number, 1, func(p *ledger.NumberedTx) { p.Created, p.Expiry = one.Numbered.Created, one.Numbered.Expiry+1 })
	return chaintest.Batch{
		Addresses: map[string]uint64{vaultID: 0}, Anchor: anchor(one, two), SignAll: sign,
		Pays: []ledger.Payment{{Asset: "icp", To: one.Numbered.To, Amount: one.Numbered.Amount}},
	}
}

func (c *contract) Deposit(*testing.T) ledger.InflowFact {
	c.made++
	to := address.ICPAccountOf(owner, address.DepositSubaccount([16]byte{byte(c.made)})).ID
	f := ledger.InflowFact{
		Chain: ledger.ICP, ID: icpnode.ICP + "/" + strconv.FormatUint(c.Blocks(icpnode.ICP)+uint64(len(c.waits)), 10),
		Address: to, Asset: "icp", Amount: fixed.New(c.made),
	}
	c.waits = append(c.waits, f)
	return f
}

func (c *contract) Mine(t *testing.T, n int) {
	end := c.Blocks(icpnode.ICP) + uint64(n)
	c.Slow(false)
	c.Slow(!c.prompt)
	for c.Blocks(icpnode.ICP) < end {
		to, units := payee, uint64(1)
		if len(c.waits) > 0 {
			to = c.waits[0].Address
			units, _ = c.waits[0].Amount.Uint64()
			c.waits = c.waits[1:]
		}
		c.fund(t, icpnode.ICP, to, units)
	}
}

func (c *contract) Finalize(*testing.T) {}

// BreakToken answers as a gateway does while the token's subnet is upgraded.
func (c *contract) BreakToken(t *testing.T) ledger.GasAsk {
	c.setSpoil(func(out http.ResponseWriter, r *http.Request) bool {
		if strings.Contains(r.URL.Path, token) {
			http.Error(out, "error: no_healthy_nodes", http.StatusServiceUnavailable)
		}
		return strings.Contains(r.URL.Path, token)
	})
	t.Cleanup(func() { c.setSpoil(nil) })
	return ledger.GasAsk{Chain: ledger.ICP, From: vault, To: vault, Data: []byte(token), Value: fixed.New(1)}
}

// Interferences implements chaintest.Strangers.
func (c *contract) Interferences() map[string]func(*testing.T, chaintest.Batch, string) {
	repeat := func(act icpnode.StrangerAct, units uint64, n int) func(*testing.T, chaintest.Batch, string) {
		return func(t *testing.T, _ chaintest.Batch, deposit string) {
			for range n {
				c.asStranger(t, icpnode.ICP, act, vault, units)
				c.asStranger(t, icpnode.ICP, act, deposit, units)
			}
		}
	}
	return map[string]func(*testing.T, chaintest.Batch, string){
		"ZeroAmounts":  repeat(icpnode.Transfer, 0, 1),
		"Approvals":    repeat(icpnode.Approve, 1<<62, 1),
		"TransferFrom": repeat(icpnode.TransferFrom, 1, 1),
		"Burst":        repeat(icpnode.Transfer, 1, 200),
		"DustDuringCalls": func(t *testing.T, _ chaintest.Batch, _ string) {
			c.dustDuringCalls(t, icpnode.ICP, 1)
		},
	}
}

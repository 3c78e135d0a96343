package ledgertest

import (
	"testing"

	"github.com/coffer-network/coffer/internal/ledgerdriver"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/core"
)

// Borrowed returns a cluster with a planned borrow of 1,000 USDT.
func Borrowed(t testing.TB, change ...func(*ledger.Genesis)) (c *Cluster, w Wallet, o ledger.Outflow, b ledger.Batch) {
	t.Helper()
	c, _, w = Lent(t, append([]func(*ledger.Genesis){Soon}, change...)...)
	id := c.State.NextOutflow
	c.Accepts(w, c.BorrowUSDT("1000000000"))
	c.Tick(1000)
	return c, w, At(&c.State.Outflows, id), c.Payment()
}

func (c *Cluster) Hot() ledger.Watch {
	c.T.Helper()
	w, ok := c.State.Vault(ledger.Ethereum, address.RoleHot)
	if !ok {
		c.T.Fatal("no hot address")
	}
	return w
}

func (c *Cluster) Borrows(w Wallet) uint64 {
	c.T.Helper()
	id := c.State.NextOutflow
	if code := c.Ask(w, c.BorrowUSDT("1000000000")); code != ledger.OK {
		c.T.Fatal(code)
	}
	c.Tick(1000)
	return id
}

// Ethers is a cluster with an ETH pool. It tracks the chain's balance of every address independently of the ledger.
type Ethers struct {
	*Cluster
	Wei map[string]fixed.Int
}

func NewEthers(t testing.TB, change ...func(*ledger.Genesis)) *Ethers {
	t.Helper()
	c := Running(t, func(g *ledger.Genesis) {
		g.Pools = []ledger.PoolParam{g.Pools[0], ledgerdriver.Pool("eth", Gwei, g.Pools[0]), g.Pools[1]}
		for _, f := range change {
			f(g)
		}
	})
	e := &Ethers{c, map[string]fixed.Int{}}
	for _, role := range address.ChainOf(ledger.Ethereum).Vaults {
		w, _ := c.State.Vault(ledger.Ethereum, role)
		e.Wei[w.Address] = TenEther
	}
	return e
}

func (e *Ethers) Give(to, wei string) { e.Wei[to] = Must(fixed.Add(e.Wei[to], Num(wei))) }

// At returns an account's deposit address on Ethereum.
func (e *Ethers) At(id ledger.AccountID, p ledger.Purpose) string {
	w, ok := e.State.AddressOf(id, ledger.Ethereum, p)
	if !ok {
		e.T.Fatal("no address")
	}
	return w.Address
}

// WidenGasWindow lets Ethereum's vaults have 16 unmined transactions of any size, as a vote could.
func (c *Cluster) WidenGasWindow() {
	if chain, _ := c.State.Chain(ledger.Ethereum); c.State.Has(core.GasWindow) {
		limits := chain.FeeLimits()
		limits.GasWindow = 32_000_000
		c.State.Added = &ledger.Added{Fees: []core.FeeLimits{limits}}
	}
}

// Word returns what members would attest about an address at the newest final height.
func (e *Ethers) Word(addr string) (ledger.InflowFact, ledger.NativeWord) {
	e.Mine(ledger.Ethereum, 32)
	return EtherFact(e.State, ledger.Ethereum, addr, At(&e.State.Tips, ledger.Ethereum).Height, "final", e.Wei[addr])
}

// EtherFact returns what members conclude from the balance of a deposit address in a final block.
func EtherFact(s *ledger.State, chain, addr string, height uint64, block string, balance fixed.Int) (ledger.InflowFact, ledger.NativeWord) {
	native, _ := s.Native(chain)
	total, word := s.NativeReceivedOn(chain, addr, height, balance)
	f := ledger.InflowFact{Chain: chain, ID: ledger.NativeIDOn(chain, addr, height), Address: addr, Asset: native.ID, Amount: total, Height: height, Block: block}
	if s.Has(ledger.EtherDuringSweeps) {
		f.Balance = balance
	}
	return f, word
}

// Counts attests what an address has received.
func (e *Ethers) Counts(addr string) ledger.InflowFact {
	e.T.Helper()
	f, word := e.Word(addr)
	if word != ledger.NativeMore {
		e.T.Fatalf("%s: word %d of %s", addr, word, e.Wei[addr])
	}
	e.All(ledger.KindInflow, f)
	return f
}

const OneEther = "1000000000000000000"

// LessFees returns an amount minus all fees that were deducted from an account's deposits.
func (c *Cluster) LessFees(id ledger.AccountID, units string) fixed.Int {
	left := Num(units)
	for _, in := range c.State.Inflows.All() {
		if in.Account == id {
			left = Must(fixed.Sub(left, in.Fee))
		}
	}
	return left
}

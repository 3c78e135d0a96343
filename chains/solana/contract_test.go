package solana

import (
	"crypto/ed25519"
	"fmt"
	"slices"
	"testing"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/chains/chaintest"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/fixed"
)

func TestContract(t *testing.T) { chaintest.RunNumbered(t, &contract{world: open(t)}) }

func TestContractBesideStrangers(t *testing.T) { chaintest.RunStrangers(t, &contract{world: open(t)}) }

// contract adapts world to the contract tests.
type contract struct {
	*world
	made int
}

func (c *contract) Adapter(*testing.T) chains.Chain { return c.adapter() }

func (c *contract) Batch(t *testing.T) chaintest.Batch {
	c.made++
	p := c.attempt(addressOf(fmt.Sprint(t.Name(), c.made)), sol)
	a := anchorOf(uint64(c.made), p)
	a.Attempts = append(a.Attempts, ledger.Attempt{K: 4, Numbered: c.again(p)})
	return chaintest.Batch{
		Addresses: map[string]uint64{p.Payer.Address: 0}, Anchor: a,
		Pays: []ledger.Payment{{Asset: "sol", To: p.To, Amount: p.Amount}},
		SignAll: func(u chains.Unsigned) (out []chains.Signature) {
			for _, in := range u.Inputs {
				sig := ed25519.Sign(c.hot, in.Message)
				out = append(out, chains.Signature{R: [32]byte(sig[:32]), S: [32]byte(sig[32:])})
			}
			return out
		},
	}
}

func (c *contract) Deposit(t *testing.T) ledger.InflowFact {
	c.made++
	to := addressOf(fmt.Sprint(t.Name(), c.made))
	return ledger.InflowFact{Chain: ledger.Solana, ID: c.give(to, sol) + "/" + to, Address: to, Asset: "sol", Amount: fixed.New(sol)}
}

func (c *contract) Mine(_ *testing.T, n int) { c.mine(n) }
func (c *contract) Finalize(*testing.T)      { c.final() }

// BreakToken lists a mint that does not exist.
func (c *contract) BreakToken(t *testing.T) ledger.GasAsk {
	listed, mint := c.cfg.Assets, addressOf(t.Name())
	c.cfg.Assets = append(slices.Clone(listed), ledger.AssetParam{ID: "broken.sol", Chain: ledger.Solana, Token: mint, Decimals: 6})
	t.Cleanup(func() { c.cfg.Assets = listed })
	return ledger.GasAsk{Chain: ledger.Solana, From: signerOf(c.hot).Address, To: addressOf("payee"), Data: []byte(mint), Value: fixed.New(1)}
}

// Interferences implements chaintest.Strangers.
func (c *contract) Interferences() map[string]func(*testing.T, chaintest.Batch, string) {
	vault := signerOf(c.hot).Address
	return map[string]func(*testing.T, chaintest.Batch, string){
		"Bids": func(*testing.T, chaintest.Batch, string) { c.bid(vault) },
		"Rewards": func(_ *testing.T, _ chaintest.Batch, deposit string) {
			c.reward(vault, 1)
			c.reward(deposit, 1)
		},
		"RepeatedFailure": func(_ *testing.T, b chaintest.Batch, deposit string) {
			c.repeatFailure(vault, deposit, c.markerOf(b.Anchor.Attempts[0].Numbered))
		},
		"Mentions": func(_ *testing.T, b chaintest.Batch, deposit string) {
			c.mention(100, vault, c.tokenAccount(vault), deposit, c.markerOf(b.Anchor.Attempts[0].Numbered))
		},
		"AccountsMadeForUs": func(_ *testing.T, b chaintest.Batch, deposit string) {
			c.give(c.markerOf(b.Anchor.Attempts[0].Numbered), leastBalance)
			c.give(c.tokenAccount(deposit), leastBalance)
			c.giveToken(deposit, 0)
		},
	}
}

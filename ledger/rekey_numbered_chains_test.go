package ledger

import (
	"fmt"
	"slices"
	"testing"

	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
)

const (
	solanaFee       = markerFor + 10_000
	tokenAccountFee = 2_039_280
)

var numberedAssets = []string{"icp", "sol", "usdc.icp", "usdc.sol"}

// purse names the balance of one asset at one address.
type purse struct{ at, asset string }

// numberedChains is a cluster with models of Solana and ICP. They execute what members would
// sign, refuse what the real chains refuse, and are the source of every attestation.
type numberedChains struct {
	numbered
	owner    wallet
	account  AccountID
	balances map[purse]uint64
	frozen   map[purse]bool
	landed   map[uint64]FinalFact // by batch
	executed map[uint64]int       // executed transactions, by outflow
	withheld func(Batch) bool     // the batch's transaction does not reach its chain now
	stopped  string               // members can attest no outcome and no balance of this asset
}

// newNumberedChains starts with a supply of 20 billion base units in each of the four pools.
func newNumberedChains(t *testing.T) *numberedChains {
	t.Helper()
	c := &numberedChains{
		numbered: onFourChains(t, underRules(4)), owner: ethWallet(7),
		balances: map[purse]uint64{}, frozen: map[purse]bool{}, landed: map[uint64]FinalFact{}, executed: map[uint64]int{},
	}
	c.broken = true // step runs Check
	c.deliver()
	c.balances[c.vault("sol")] = 10_000_000_000
	c.estimateFromBalances()
	c.account = c.open(c.owner)
	for _, asset := range numberedAssets {
		c.depositUnder(1, asset, 20_000_000_000)
	}
	c.rest()
	return c
}

// estimateFromBalances has members estimate the transactions on both chains from their models.
func (c *numberedChains) estimateFromBalances() {
	usual := c.gas
	c.gas = func(ask GasAsk) uint64 {
		if ask.Chain == "" {
			return usual(ask)
		}
		asset := c.assetOf(ask.Chain, string(ask.Data))
		from := c.purseOf(ask.From, asset)
		if c.s.RetiredAt(ask.Chain, ask.From) && (c.frozen[from] || c.balances[from] < unitsOf(ask.Value)) {
			return 0
		}
		return c.feeTo(c.purseOf(ask.To, asset))
	}
}

func unitsOf(v fixed.Int) uint64 {
	units, _ := v.Uint64()
	return units
}

func (c *numberedChains) deliver()  { c.withheld = func(Batch) bool { return false } }
func (c *numberedChains) withhold() { c.withheld = func(Batch) bool { return true } }

func (c *numberedChains) chainOfAsset(asset string) string { return must(c.asset(asset)).Chain }

func (c *numberedChains) assetOf(chain, token string) string {
	return c.s.Assets[slices.IndexFunc(c.s.Assets, func(a AssetParam) bool { return a.Chain == chain && a.Token == token })].ID
}

func (c *numberedChains) purseOf(text, asset string) purse {
	return purse{address.ChainOf(c.chainOfAsset(asset)).Watched(text), asset}
}

func (c *numberedChains) vault(asset string) purse {
	w, _ := c.s.Vault(c.chainOfAsset(asset), address.RoleHot)
	return purse{w.Address, asset}
}

func (c *numberedChains) firstVault(asset string) purse {
	return purse{c.s.RetiredVaults(c.chainOfAsset(asset), address.RoleHot)[0].Address, asset}
}

func (c *numberedChains) feeTo(to purse) uint64 {
	if _, opened := c.balances[to]; to.asset == "usdc.sol" && !opened {
		return solanaFee + tokenAccountFee
	}
	return map[string]uint64{"icp": icpFee, "usdc.icp": tokenFee, "sol": solanaFee, "usdc.sol": solanaFee}[to.asset]
}

// depositUnder sends to the account's supply address of a key generation.
func (c *numberedChains) depositUnder(generation uint64, asset string, units uint64) InflowFact {
	c.t.Helper()
	w := custodyOf(c.s).AddressesUnder(generation, c.account, c.chainOfAsset(asset), PurposeSupply)[0]
	c.balances[purse{w.Address, asset}] += units
	f := InflowFact{Chain: w.Chain, ID: fmt.Sprint("deposit-", c.s.Height), Address: w.Address, Asset: asset, Amount: fixed.New(units), Height: c.block, Block: "x"}
	c.all(KindInflow, f)
	return f
}

func (c *numberedChains) withdraw(asset string) uint64 {
	c.t.Helper()
	c.reconcile()
	to := map[string]string{Solana: payeeSOL, ICP: payeeICP}[c.chainOfAsset(asset)]
	return c.withdraws(c.owner, asset, "1000000000", to, "4000000").ID
}

// execute runs a batch's newest transaction if members would sign it and the chain takes it.
func (c *numberedChains) execute(b Batch) {
	c.t.Helper()
	tx := b.Newest().Numbered
	asset, amount := c.assetOf(b.Chain, tx.Token), unitsOf(tx.Amount)
	if c.s.VerifySpend(b.ID, b.Newest().K, []string{b.Anchor}, []Payment{{Asset: asset, To: tx.To, Amount: tx.Amount}}) != nil {
		return
	}
	for _, signer := range []Signer{tx.Payer, tx.Owner} {
		if w, _ := custodyOf(c.s).WatchedAt(b.Chain, signer.Address); w.Key != b.Key {
			c.t.Fatalf("batch %d under %s needs a signature of %s", b.ID, b.Key, w.Key)
		}
	}
	from, to, payer := purse{tx.Owner.Address, asset}, c.purseOf(tx.To, asset), purse{tx.Payer.Address, "sol"}
	if b.Chain == ICP {
		from.at = address.ICPAccountOf(must(address.ParsePrincipal(tx.Payer.Address)), tx.Owner.Path.Subaccount).ID
		payer = from
	}
	fee := c.feeTo(to)
	debits := map[purse]uint64{from: amount}
	debits[payer] += fee
	for p, debit := range debits {
		if has := c.balances[p]; c.frozen[p] || has < debit || p.asset == "sol" && has != debit && has-debit < rent {
			return
		}
	}
	for p, debit := range debits {
		c.balances[p] -= debit
	}
	c.balances[to] += amount
	if c.executed[b.Outflows[0]]++; c.executed[b.Outflows[0]] > 1 {
		c.t.Fatalf("outflow %d is paid twice", b.Outflows[0])
	}
	c.landed[b.ID] = FinalFact{Batch: b.ID, Outcome: OutcomePaid, TxID: fmt.Sprint("tx-", b.ID), Fee: fixed.New(fee), Height: c.block + 1, Block: "x"}
}

// reconcile answers the open solvency checks. No transaction was executed since they were opened.
func (c *numberedChains) reconcile() {
	c.t.Helper()
	for _, asset := range numberedAssets {
		k := c.s.Solvency.at(asset).Open
		if k == nil || asset == c.stopped {
			continue
		}
		var apart, waiting uint64
		for _, w := range c.s.RetiredVaults(c.chainOfAsset(asset), address.RoleHot) {
			if w.Address == k.Vault {
				apart = c.balances[purse{w.Address, asset}]
			} else {
				waiting += c.balances[purse{w.Address, asset}]
			}
		}
		c.some(3, KindBalance, BalanceFact{
			Asset: asset, Asked: k.Asked, Height: k.Height, Block: "x",
			Amount: fixed.New(c.balances[c.vault(asset)] + waiting + apart), Waiting: fixed.New(waiting), AtGas: fixed.New(apart),
		})
	}
}

func (c *numberedChains) openBatches() []Batch {
	return slices.DeleteFunc(c.payments(), func(b Batch) bool { return !Numbered(b.Chain) })
}

// step lets ten seconds pass, in which each open batch advances by one stage.
func (c *numberedChains) step() {
	c.t.Helper()
	c.reconcile()
	for _, b := range c.openBatches() {
		switch f, landed := c.landed[b.ID]; {
		case c.s.Outflows.at(b.Outflows[0]).Asset == c.stopped:
		case landed && b.Spent == nil:
			c.some(3, KindSpent, SpentFact{Batch: b.ID, Height: f.Height, Block: f.Block})
		case landed:
			c.some(3, KindFinal, f)
		case c.s.Millis > b.Newest().Deadline:
			c.some(3, KindFinal, FinalFact{Batch: b.ID, Body: b.Newest().Body, Outcome: OutcomeExpired})
		case !c.withheld(b):
			c.execute(b)
		}
	}
	c.time(10_000)
	c.reconcile()
	if err := c.s.Check(); err != nil || c.s.Panics.Count > 0 || custodyOf(c.s).Broken() {
		c.t.Fatalf("check: %v; panics: %d; halt: %q", err, c.s.Panics.Count, c.s.OutflowsHalt)
	}
}

func (c *numberedChains) until(what string, done func() bool) {
	c.t.Helper()
	for range 300 {
		if done() {
			return
		}
		c.step()
	}
	for _, id := range slices.Concat(payoutsOf(c.s).Queued(Solana), payoutsOf(c.s).Queued(ICP)) {
		c.t.Logf("queued: %+v", c.s.Outflows.at(id))
	}
	c.t.Fatalf("waited in vain until %s; %d batches are open", what, len(c.openBatches()))
}

func (c *numberedChains) moved() bool {
	return !slices.ContainsFunc(c.s.Unmoved(), Numbered)
}

// rest waits until all funds have moved and nothing is under way.
func (c *numberedChains) rest() {
	c.t.Helper()
	c.step()
	c.until("the chains are at rest", func() bool {
		return c.moved() && len(c.openBatches())+len(payoutsOf(c.s).Queued(Solana))+len(payoutsOf(c.s).Queued(ICP)) == 0
	})
}

// wantBooks fails unless the newest vault holds exactly what the books have, apart from a loss.
func (c *numberedChains) wantBooks(lost map[string]uint64) {
	c.t.Helper()
	asked := c.s.Millis
	c.until("every asset is reconciled twice", func() bool { return c.s.Solvency.at("sol").Newest.Asked > asked+60_000 })
	for _, asset := range numberedAssets {
		if has, want := c.balances[c.vault(asset)], unitsOf(c.s.Books(asset))-lost[asset]; has != want {
			c.t.Errorf("the newest vault holds %d %s, want %d", has, asset, want)
		}
		if halt := c.s.Solvency.at(asset).Halt; (halt != "") != (lost[asset] > 0) {
			c.t.Errorf("%s has lost %d, and its halt is %q", asset, lost[asset], halt)
		}
	}
}

func (c *numberedChains) credited(f InflowFact) bool {
	return c.s.Inflows.at(f.ID).State == InflowCredited
}

package ledger_test

import (
	"fmt"
	"slices"
	"testing"

	. "github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	. "github.com/coffer-network/coffer/ledger/internal/ledgertest"
)

const (
	solanaFee       = MarkerFor + 10_000
	tokenAccountFee = 2_039_280
)

var numberedAssets = []string{"icp", "sol", "usdc.icp", "usdc.sol"}

// purse names the balance of one asset at one address.
type purse struct{ at, asset string }

// numberedChains is a cluster with models of Solana and ICP. They execute what members would
// sign, refuse what the real chains refuse, and are the source of every attestation.
type numberedChains struct {
	NumberedCluster
	owner    Wallet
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
		NumberedCluster: OnFourChains(t, UnderRules(NewestRules)), owner: ETHWallet(7),
		balances: map[purse]uint64{}, frozen: map[purse]bool{}, landed: map[uint64]FinalFact{}, executed: map[uint64]int{},
	}
	c.Broken = true // step runs Check
	c.deliver()
	c.balances[c.vault("sol")] = 10_000_000_000
	c.estimateFromBalances()
	c.account = c.Open(c.owner)
	for _, asset := range numberedAssets {
		c.depositUnder(1, asset, 20_000_000_000)
	}
	c.rest()
	return c
}

// estimateFromBalances has members estimate the transactions on both chains from their models.
func (c *numberedChains) estimateFromBalances() {
	usual := c.Gas
	c.Gas = func(ask GasAsk) uint64 {
		if ask.Chain == "" {
			return usual(ask)
		}
		asset := c.assetOf(ask.Chain, string(ask.Data))
		from := c.purseOf(ask.From, asset)
		if c.State.RetiredAt(ask.Chain, ask.From) && (c.frozen[from] || c.balances[from] < unitsOf(ask.Value)) {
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

func (c *numberedChains) chainOfAsset(asset string) string { return Must(c.Asset(asset)).Chain }

func (c *numberedChains) assetOf(chain, token string) string {
	return c.State.Assets[slices.IndexFunc(c.State.Assets, func(a AssetParam) bool { return a.Chain == chain && a.Token == token })].ID
}

func (c *numberedChains) purseOf(text, asset string) purse {
	return purse{address.ChainOf(c.chainOfAsset(asset)).Watched(text), asset}
}

func (c *numberedChains) vault(asset string) purse {
	w, _ := c.State.Vault(c.chainOfAsset(asset), address.RoleHot)
	return purse{w.Address, asset}
}

func (c *numberedChains) firstVault(asset string) purse {
	return purse{c.State.RetiredVaults(c.chainOfAsset(asset), address.RoleHot)[0].Address, asset}
}

func (c *numberedChains) feeTo(to purse) uint64 {
	if _, opened := c.balances[to]; to.asset == "usdc.sol" && !opened {
		return solanaFee + tokenAccountFee
	}
	return map[string]uint64{"icp": ICPFee, "usdc.icp": TokenFee, "sol": solanaFee, "usdc.sol": solanaFee}[to.asset]
}

// depositUnder sends to the account's supply address of a key generation.
func (c *numberedChains) depositUnder(generation uint64, asset string, units uint64) InflowFact {
	c.T.Helper()
	w := CustodyOf(c.State).AddressesUnder(generation, c.account, c.chainOfAsset(asset), PurposeSupply)[0]
	c.balances[purse{w.Address, asset}] += units
	f := InflowFact{Chain: w.Chain, ID: fmt.Sprint("deposit-", c.State.Height), Address: w.Address, Asset: asset, Amount: fixed.New(units), Height: c.Block, Block: "x"}
	c.All(KindInflow, f)
	return f
}

func (c *numberedChains) withdraw(asset string) uint64 {
	c.T.Helper()
	c.reconcile()
	to := map[string]string{Solana: PayeeSOL, ICP: PayeeICP}[c.chainOfAsset(asset)]
	return c.Withdraws(c.owner, asset, "1000000000", to, "4000000").ID
}

// execute runs a batch's newest transaction if members would sign it and the chain takes it.
func (c *numberedChains) execute(b Batch) {
	c.T.Helper()
	tx := b.Newest().Numbered
	asset, amount := c.assetOf(b.Chain, tx.Token), unitsOf(tx.Amount)
	if c.State.VerifySpend(b.ID, b.Newest().K, []string{b.Anchor}, []Payment{{Asset: asset, To: tx.To, Amount: tx.Amount}}) != nil {
		return
	}
	for _, signer := range []Signer{tx.Payer, tx.Owner} {
		if w, _ := CustodyOf(c.State).WatchedAt(b.Chain, signer.Address); w.Key != b.Key {
			c.T.Fatalf("batch %d under %s needs a signature of %s", b.ID, b.Key, w.Key)
		}
	}
	from, to, payer := purse{tx.Owner.Address, asset}, c.purseOf(tx.To, asset), purse{tx.Payer.Address, "sol"}
	if b.Chain == ICP {
		from.at = address.ICPAccountOf(Must(address.ParsePrincipal(tx.Payer.Address)), tx.Owner.Path.Subaccount).ID
		payer = from
	}
	fee := c.feeTo(to)
	debits := map[purse]uint64{from: amount}
	debits[payer] += fee
	for p, debit := range debits {
		if has := c.balances[p]; c.frozen[p] || has < debit || p.asset == "sol" && has != debit && has-debit < Rent {
			return
		}
	}
	for p, debit := range debits {
		c.balances[p] -= debit
	}
	c.balances[to] += amount
	if c.executed[b.Outflows[0]]++; c.executed[b.Outflows[0]] > 1 {
		c.T.Fatalf("outflow %d is paid twice", b.Outflows[0])
	}
	c.landed[b.ID] = FinalFact{Batch: b.ID, Outcome: OutcomePaid, TxID: fmt.Sprint("tx-", b.ID), Fee: fixed.New(fee), Height: c.Block + 1, Block: "x"}
}

// reconcile answers the open solvency checks. No transaction was executed since they were opened.
func (c *numberedChains) reconcile() {
	c.T.Helper()
	for _, asset := range numberedAssets {
		k := At(&c.State.Solvency, asset).Open
		if k == nil || asset == c.stopped {
			continue
		}
		var apart, waiting uint64
		for _, w := range c.State.RetiredVaults(c.chainOfAsset(asset), address.RoleHot) {
			if w.Address == k.Vault {
				apart = c.balances[purse{w.Address, asset}]
			} else {
				waiting += c.balances[purse{w.Address, asset}]
			}
		}
		c.Some(3, KindBalance, BalanceFact{
			Asset: asset, Asked: k.Asked, Height: k.Height, Block: "x",
			Amount: fixed.New(c.balances[c.vault(asset)] + waiting + apart), Waiting: fixed.New(waiting), AtGas: fixed.New(apart),
		})
	}
}

func (c *numberedChains) openBatches() []Batch {
	return slices.DeleteFunc(c.Payments(), func(b Batch) bool { return !Numbered(b.Chain) })
}

// step lets ten seconds pass, in which each open batch advances by one stage.
func (c *numberedChains) step() {
	c.T.Helper()
	c.reconcile()
	for _, b := range c.openBatches() {
		switch f, landed := c.landed[b.ID]; {
		case At(&c.State.Outflows, b.Outflows[0]).Asset == c.stopped:
		case landed && b.Spent == nil:
			c.Some(3, KindSpent, SpentFact{Batch: b.ID, Height: f.Height, Block: f.Block})
		case landed:
			f.Body, _ = c.State.FinalBody(b)
			c.Some(3, KindFinal, f)
		case c.State.Millis > b.Newest().Deadline:
			c.Some(3, KindFinal, FinalFact{Batch: b.ID, Body: b.Newest().Body, Outcome: OutcomeExpired})
		case !c.withheld(b):
			c.execute(b)
		}
	}
	c.Time(10_000)
	c.reconcile()
	if err := c.State.Check(); err != nil || c.State.Panics.Count > 0 || CustodyOf(c.State).Broken() {
		c.T.Fatalf("check: %v; panics: %d; halt: %q", err, c.State.Panics.Count, c.State.OutflowsHalt)
	}
}

func (c *numberedChains) until(what string, done func() bool) {
	c.T.Helper()
	for range 300 {
		if done() {
			return
		}
		c.step()
	}
	for _, id := range slices.Concat(PayoutsOf(c.State).Queued(Solana), PayoutsOf(c.State).Queued(ICP)) {
		c.T.Logf("queued: %+v", At(&c.State.Outflows, id))
	}
	c.T.Fatalf("waited in vain until %s; %d batches are open", what, len(c.openBatches()))
}

func (c *numberedChains) moved() bool {
	return !slices.ContainsFunc(c.State.Unmoved(), Numbered)
}

// rest waits until all funds have moved and nothing is under way.
func (c *numberedChains) rest() {
	c.T.Helper()
	c.step()
	c.until("the chains are at rest", func() bool {
		return c.moved() && len(c.openBatches())+len(PayoutsOf(c.State).Queued(Solana))+len(PayoutsOf(c.State).Queued(ICP)) == 0
	})
}

// wantBooks fails unless the newest vault holds exactly what the ledger records, apart from a loss.
func (c *numberedChains) wantBooks(lost map[string]uint64) {
	c.T.Helper()
	asked := c.State.Millis
	c.until("every asset is reconciled twice", func() bool { return At(&c.State.Solvency, "sol").Newest.Asked > asked+60_000 })
	for _, asset := range numberedAssets {
		if has, want := c.balances[c.vault(asset)], unitsOf(c.State.Books(asset))-lost[asset]; has != want {
			c.T.Errorf("the newest vault holds %d %s, want %d", has, asset, want)
		}
		if halt := At(&c.State.Solvency, asset).Halt; (halt != "") != (lost[asset] > 0) {
			c.T.Errorf("%s has lost %d, and its halt is %q", asset, lost[asset], halt)
		}
	}
}

func (c *numberedChains) credited(f InflowFact) bool {
	return At(&c.State.Inflows, f.ID).State == InflowCredited
}

package ledger

import (
	"fmt"
	"slices"
	"testing"

	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
)

// These tests combine a key rotation with other features.

func TestReplacementAndRollbackCoverEveryKeyGeneration(t *testing.T) {
	c := seated(t)
	out, in := idOf(c.keys[3]), newcomer(7)
	for range 2 {
		c.rekey()
	}
	rotated, before := c.s.Epoch().Number, c.s.Infos.at(c.s.Epoch().Number).Keys
	c.decide(seatProposal(ProposeReplace, Seats{In: &in, Out: out, Row: c.s.Epoch().Row(), Urgent: true}), c.members(out))
	c.wait(10_000, out)
	c.reshare()
	c.inForce(c.members(out))
	c.proveTests()
	for _, g := range before {
		if k := c.s.Keys.at(g.Key); k.Epoch != c.s.Epoch().Number || c.s.WhyKeep(g) == "" {
			t.Errorf("%s signs with the shares of epoch %d, and %s is kept because %q", k.ID, k.Epoch, g, c.s.WhyKeep(g))
		}
	}
	c.decide(seatProposal(ProposeRollback, Seats{Row: c.s.Epoch().Row(), Epoch: rotated}), c.members())
	c.inForce(c.members())
	c.proveTests()
	r, _ := c.s.Rotation()
	if now := c.s.Infos.at(c.s.Epoch().Number).Keys; len(now) != 6 || !slices.Equal(now, before) || r.Epoch != rotated || !r.Proven {
		t.Errorf("the rollback has the shares %v and the rotation %+v, want %v", now, r, before)
	}
	if err := c.s.Check(); err != nil {
		t.Error(err)
	}
}

func TestBitcoinMovesDuringAHaltedDisasterRecovery(t *testing.T) {
	w := newBitcoinWorld(t)
	id := w.small(w.client, "1000000", 1, "10000")
	w.plan(1000)
	w.stopPayouts()
	w.rekey()
	c := &seats{cluster: w.cluster}
	c.quenched()
	if w.plan(6_000); len(w.moves(address.RoleMinter)) > 0 {
		t.Fatal("a move is planned under the key shares from before the disaster")
	}
	c.activateNext()
	c.proveKeys()
	w.signed = nil
	w.plan(1000)
	w.blocks(30)
	w.evacuated()
	if !w.s.quenching() || w.s.Outflows.at(id).State != Queued {
		t.Fatalf("the halt has not kept the payout waiting: %+v", w.s.Outflows.at(id))
	}
	w.unhalt()
	for _, role := range address.ChainOf(Ethereum).Vaults { // for the transactions that use up its nonces
		vault, _ := c.s.Vault(Ethereum, role)
		from := c.s.Senders.at(vault.Address)
		c.s.Senders.put(vault.Address, from.Receive(etherCore))
	}
	if paid := c.settled(); len(paid) != 1 || paid[0].ID != id {
		t.Errorf("paid %+v", paid)
	}
}

func TestRekeyNumberedMovesDuringDisasterRecovery(t *testing.T) {
	for _, planned := range []bool{false, true} {
		c := newNumberedChains(t)
		if c.rekey(); planned {
			c.time(10_000)
		}
		(&seats{cluster: c.cluster}).quenched()
		c.time(6_000)
		c.activateNext()
		c.proveKeys()
		c.rest()
		if !c.s.quenching() {
			t.Error("the recovery is over, although Bitcoin has had no block")
		}
		for _, asset := range numberedAssets {
			if has, want := c.balances[c.vault(asset)], unitsOf(c.s.Books(asset)); has != want {
				t.Errorf("the newest vault holds %d %s, want %d", has, asset, want)
			}
		}
	}
}

// newUnlistedChains is newNumberedChains before either chain is listed. Its function lists the
// chains that are missing, and some of their assets.
func newUnlistedChains(t *testing.T) (*numberedChains, func(assets ...string)) {
	t.Helper()
	listed := newNumberedChains(t)
	cluster, _, _ := lent(t, underRules(4), soon, func(g *Genesis) { g.Params.SetSeconds = 5 })
	c := &numberedChains{
		numbered: numbered{cluster, 1_000}, owner: ethWallet(7),
		balances: map[purse]uint64{}, frozen: map[purse]bool{}, landed: map[uint64]FinalFact{}, executed: map[uint64]int{},
	}
	c.deliver()
	c.gas = onFourChains(t).gas
	c.estimateFromBalances()
	c.account = c.open(c.owner)
	return c, func(assets ...string) {
		t.Helper()
		_, known := c.s.Chain(Solana)
		for _, chain := range listed.s.Chains {
			if Numbered(chain.Name) && !known {
				c.carried(Proposal{Kind: ProposeChain, Text: "wanted", Add: &Addition{Chain: &chain}})
			}
		}
		c.tick(6_000)
		for _, id := range assets {
			a, p := must(listed.asset(id)), listed.s.Pools.at(id).Param
			c.carried(Proposal{Kind: ProposeAsset, Text: "wanted", Add: &Addition{Asset: &a, Pool: &p}})
		}
		for c.tick(6_000); len(c.s.Added.Unaddressed) > 0; {
			c.tick(1000)
		}
		if hot, _ := c.s.Vault(Solana, address.RoleHot); !known {
			c.balances[purse{hot.Address, "sol"}] = 10_000_000_000
			c.all(KindFloat, FloatFact{Chain: Solana, Address: hot.Address, Amount: fixed.New(10_000_000_000)})
		}
	}
}

func TestChainsListedAfterARotationCreditEveryKeyGeneration(t *testing.T) {
	c, list := newUnlistedChains(t)
	c.rekey()
	list(numberedAssets...)
	for generation := range uint64(2) {
		var deposits []InflowFact
		for _, asset := range numberedAssets {
			deposits = append(deposits, c.depositUnder(generation+1, asset, 2_000_000_000))
		}
		c.until("the deposits are credited", func() bool {
			return !slices.ContainsFunc(deposits, func(f InflowFact) bool { return !c.credited(f) })
		})
	}
	c.restart()
	c.wantBooks(nil)
	c.rekey()
	c.rest()
	c.wantBooks(nil)
}

func TestSolanaFloatIsUnmovedUntilSOLIsListed(t *testing.T) {
	c, list := newUnlistedChains(t)
	list("usdc.sol")
	c.rekey()
	c.tick(6_000)
	if c.restart(); !slices.Contains(c.s.Unmoved(), Solana) {
		t.Error("the float of 10 SOL is under a retired key, and counts as moved")
	}
	list("sol", "icp", "usdc.icp")
	c.rest()
	c.wantBooks(nil)
	if left := c.balances[c.firstVault("sol")]; left > 20_000_000 {
		t.Errorf("%d lamports stay behind", left)
	}
}

// sendUnder has a deposit to the address of a key generation attested.
func (c *cluster) sendUnder(generation uint64, id AccountID, asset string, purpose Purpose, amount fixed.Int) InflowFact {
	c.t.Helper()
	f := c.inflowTo(id, asset, purpose, amount.String())
	f.Address = custodyOf(c.s).AddressesUnder(generation, id, f.Chain, purpose)[0].Address
	c.all(KindInflow, f)
	return f
}

// rekeyAccounts rotates the keys, and waits until the accounts have their new addresses.
func (c *cluster) rekeyAccounts() {
	c.t.Helper()
	for c.rekey(); len(c.s.Added.Unaddressed) > 0; {
		c.tick(1000)
	}
}

func TestRepaymentQuoteIgnoresWhatStaysAtARetiredAddress(t *testing.T) {
	r := borrowReturning(t)
	r.rekeyAccounts()
	want := r.s.QuoteRepayment(r.id, "usdt.eth", nil)
	least, _ := r.s.SweepLeast("", "usdt.eth")
	r.sendUnder(1, r.id, "usdt.eth", PurposeRepay, halfOf(least))
	if got := r.s.QuoteRepayment(r.id, "usdt.eth", nil); got.Code != OK || got.Send != want.Send {
		t.Errorf("the quote is %+v, want %s: no transfer to the new address gets the deposit swept", got, want.Send)
	}
	r.sendUnder(1, r.id, "usdt.eth", PurposeRepay, want.Send)
	if got := r.s.QuoteRepayment(r.id, "usdt.eth", nil); !got.Send.IsZero() {
		t.Errorf("the quote is %+v, although enough is on its way", got)
	}
}

func TestSimpleLoanIsGrantedForCollateralSentToItsRetiredAddress(t *testing.T) {
	c, _, _ := lent(t, underRules(4))
	id := c.openLoan(btcWallet(50), 0)
	c.rekeyAccounts()
	f := c.sendUnder(1, id, "btc", PurposeSupply, c.loan(id).Collateral)
	c.mine(Bitcoin, 12)
	c.refreshFees()
	if c.beat(); c.loan(id).Phase != LoanWaiting {
		t.Fatalf("the loan is %s before its collateral has moved", c.loan(id).Phase)
	}
	c.pay(c.s.Batches.at(c.s.Outflows.at(c.s.Inflows.at(f.ID).Outflow).Batch))
	c.refreshFees()
	c.refresh()
	if c.beat(); c.loan(id).Phase != LoanGranted {
		t.Errorf("loan %+v", c.loan(id))
	}
}

func TestRepaymentQuoteAllowsForTheMoveFromARetiredAddress(t *testing.T) {
	for _, planned := range []bool{false, true} {
		t.Run(fmt.Sprint("move planned: ", planned), func(t *testing.T) {
			r := borrowReturning(t, bitcoinLoan)
			r.rekeyAccounts()
			debt, _ := r.s.FullRepay(r.id, "btc", 0)
			late := r.sendUnder(1, r.id, "btc", PurposeRepay, must(fixed.Add(debt, fixed.New(10))))
			if r.tick(1000); planned {
				r.mine(Bitcoin, 12)
				r.refreshFees()
				r.tick(1000)
			}
			q := r.s.QuoteRepayment(r.id, "btc", nil)
			if q.Send.IsZero() {
				t.Fatal("the quote asks for nothing, although the deposit has to pay for its move")
			}
			r.sendUnder(2, r.id, "btc", PurposeRepay, q.Send)
			r.mine(Bitcoin, 12)
			r.refreshFees()
			r.tick(1000)
			r.pay(r.s.Batches.at(r.s.Outflows.at(r.s.Inflows.at(late.ID).Outflow).Batch))
			if !r.loan(r.id).Return.Repaid {
				t.Errorf("the quoted %s did not end the debt", q.Send)
			}
		})
	}
}

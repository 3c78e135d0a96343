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

// These tests combine a key rotation with other features.

func TestReplacementAndRollbackCoverEveryKeyGeneration(t *testing.T) {
	c := seated(t)
	out, in := IDOf(c.Keys[3]), newcomer(7)
	for range 2 {
		c.Rekey()
	}
	rotated, before := c.State.Epoch().Number, At(&c.State.Infos, c.State.Epoch().Number).Keys
	c.decide(seatProposal(ProposeReplace, Seats{In: &in, Out: out, Row: c.State.Epoch().Row(), Urgent: true}), c.members(out))
	c.wait(10_000, out)
	c.reshare()
	c.inForce(c.members(out))
	c.proveTests()
	for _, g := range before {
		if k := At(&c.State.Keys, g.Key); k.Epoch != c.State.Epoch().Number || c.State.WhyKeep(g) == "" {
			t.Errorf("%s signs with the shares of epoch %d, and %s is kept because %q", k.ID, k.Epoch, g, c.State.WhyKeep(g))
		}
	}
	c.decide(seatProposal(ProposeRollback, Seats{Row: c.State.Epoch().Row(), Epoch: rotated}), c.members())
	c.inForce(c.members())
	c.proveTests()
	r, _ := c.State.Rotation()
	if now := At(&c.State.Infos, c.State.Epoch().Number).Keys; len(now) != 6 || !slices.Equal(now, before) || r.Epoch != rotated || !r.Proven {
		t.Errorf("the rollback has the shares %v and the rotation %+v, want %v", now, r, before)
	}
	if err := c.State.Check(); err != nil {
		t.Error(err)
	}
}

func TestBitcoinMovesDuringAHaltedDisasterRecovery(t *testing.T) {
	w := newBitcoinWorld(t)
	id := w.Small(w.client, "1000000", 1, "10000")
	w.plan(1000)
	w.stopPayouts()
	w.Rekey()
	c := &seats{Cluster: w.Cluster}
	c.quenched()
	if w.plan(6_000); len(w.moves(address.RoleMinter)) > 0 {
		t.Fatal("a move is planned under the key shares from before the disaster")
	}
	c.ActivateNext()
	c.ProveKeys()
	w.signed = nil
	w.plan(1000)
	w.blocks(30)
	w.evacuated()
	if !w.State.Quenching() || At(&w.State.Outflows, id).State != Queued {
		t.Fatalf("the halt has not kept the payout waiting: %+v", At(&w.State.Outflows, id))
	}
	w.Unhalt()
	for _, role := range address.ChainOf(Ethereum).Vaults { // for the transactions that use up its nonces
		vault, _ := c.State.Vault(Ethereum, role)
		from := CustodyOf(c.State).Senders.At(vault.Address)
		CustodyOf(c.State).Senders.Put(vault.Address, from.Receive(TenEther))
	}
	if paid := c.settled(); len(paid) != 1 || paid[0].ID != id {
		t.Errorf("paid %+v", paid)
	}
}

func TestRekeyNumberedMovesDuringDisasterRecovery(t *testing.T) {
	for _, planned := range []bool{false, true} {
		c := newNumberedChains(t)
		if c.Rekey(); planned {
			c.Time(10_000)
		}
		(&seats{Cluster: c.Cluster}).quenched()
		c.Time(6_000)
		c.ActivateNext()
		c.ProveKeys()
		c.rest()
		if !c.State.Quenching() {
			t.Error("the recovery is over, although Bitcoin has had no block")
		}
		for _, asset := range numberedAssets {
			if has, want := c.balances[c.vault(asset)], unitsOf(c.State.Books(asset)); has != want {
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
	cluster, _, _ := Lent(t, UnderRules(NewestRules), Soon, func(g *Genesis) { g.Params.SetSeconds = 5 })
	c := &numberedChains{
		NumberedCluster: NumberedCluster{Cluster: cluster, Block: 1_000}, owner: ETHWallet(7),
		balances: map[purse]uint64{}, frozen: map[purse]bool{}, landed: map[uint64]FinalFact{}, executed: map[uint64]int{},
	}
	c.deliver()
	c.Gas = OnFourChains(t).Gas
	c.estimateFromBalances()
	c.account = c.Open(c.owner)
	return c, func(assets ...string) {
		t.Helper()
		_, known := c.State.Chain(Solana)
		for _, chain := range listed.State.Chains {
			if Numbered(chain.Name) && !known {
				c.Carried(Proposal{Kind: ProposeChain, Text: "wanted", Add: &Addition{Chain: &chain}})
			}
		}
		c.Tick(6_000)
		for _, id := range assets {
			a, p := Must(listed.Asset(id)), At(&listed.State.Pools, id).Param
			c.Carried(Proposal{Kind: ProposeAsset, Text: "wanted", Add: &Addition{Asset: &a, Pool: &p}})
		}
		for c.Tick(6_000); len(c.State.Added.Unaddressed) > 0; {
			c.Tick(1000)
		}
		if hot, _ := c.State.Vault(Solana, address.RoleHot); !known {
			c.balances[purse{hot.Address, "sol"}] = 10_000_000_000
			c.All(KindFloat, FloatFact{Chain: Solana, Address: hot.Address, Amount: fixed.New(10_000_000_000)})
		}
	}
}

func TestChainsListedAfterARotationCreditEveryKeyGeneration(t *testing.T) {
	c, list := newUnlistedChains(t)
	c.Rekey()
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
	c.Restart()
	c.wantBooks(nil)
	c.Rekey()
	c.rest()
	c.wantBooks(nil)
}

func TestSolanaFloatIsUnmovedUntilSOLIsListed(t *testing.T) {
	c, list := newUnlistedChains(t)
	list("usdc.sol")
	c.Rekey()
	c.Tick(6_000)
	if c.Restart(); !slices.Contains(c.State.Unmoved(), Solana) {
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
func sendUnder(c *Cluster, generation uint64, id AccountID, asset string, purpose Purpose, amount fixed.Int) InflowFact {
	c.T.Helper()
	f := c.InflowTo(id, asset, purpose, amount.String())
	f.Address = CustodyOf(c.State).AddressesUnder(generation, id, f.Chain, purpose)[0].Address
	c.All(KindInflow, f)
	return f
}

// rekeyAccounts rotates the keys, and waits until the accounts have their new addresses.
func rekeyAccounts(c *Cluster) {
	c.T.Helper()
	for c.Rekey(); len(c.State.Added.Unaddressed) > 0; {
		c.Tick(1000)
	}
}

func TestRepaymentQuoteIgnoresWhatStaysAtARetiredAddress(t *testing.T) {
	r := borrowReturning(t)
	rekeyAccounts(r.Cluster)
	want := r.State.QuoteRepayment(r.id, "usdt.eth", nil)
	least, _ := r.State.SweepLeast("", "usdt.eth")
	sendUnder(r.Cluster, 1, r.id, "usdt.eth", PurposeRepay, HalfOf(least))
	if got := r.State.QuoteRepayment(r.id, "usdt.eth", nil); got.Code != OK || got.Send != want.Send {
		t.Errorf("the quote is %+v, want %s: no transfer to the new address gets the deposit swept", got, want.Send)
	}
	sendUnder(r.Cluster, 1, r.id, "usdt.eth", PurposeRepay, want.Send)
	if got := r.State.QuoteRepayment(r.id, "usdt.eth", nil); !got.Send.IsZero() {
		t.Errorf("the quote is %+v, although enough is on its way", got)
	}
}

func TestSimpleLoanIsGrantedForCollateralSentToItsRetiredAddress(t *testing.T) {
	c, _, _ := Lent(t, UnderRules(NewestRules))
	id := openLoan(c, BTCWallet(50), 0)
	rekeyAccounts(c)
	f := sendUnder(c, 1, id, "btc", PurposeSupply, c.Loan(id).Collateral)
	c.Mine(Bitcoin, 12)
	c.RefreshFees()
	if beat(c); c.Loan(id).Phase != LoanWaiting {
		t.Fatalf("the loan is %s before its collateral has moved", c.Loan(id).Phase)
	}
	c.Pay(At(&c.State.Batches, At(&c.State.Outflows, At(&c.State.Inflows, f.ID).Outflow).Batch))
	c.RefreshFees()
	c.Refresh()
	if beat(c); c.Loan(id).Phase != LoanGranted {
		t.Errorf("loan %+v", c.Loan(id))
	}
}

func TestRepaymentQuoteAllowsForTheMoveFromARetiredAddress(t *testing.T) {
	for _, planned := range []bool{false, true} {
		t.Run(fmt.Sprint("move planned: ", planned), func(t *testing.T) {
			r := borrowReturning(t, bitcoinLoan)
			rekeyAccounts(r.Cluster)
			debt, _ := r.State.FullRepay(r.id, "btc", 0)
			late := sendUnder(r.Cluster, 1, r.id, "btc", PurposeRepay, Must(fixed.Add(debt, fixed.New(10))))
			if r.Tick(1000); planned {
				r.Mine(Bitcoin, 12)
				r.RefreshFees()
				r.Tick(1000)
			}
			q := r.State.QuoteRepayment(r.id, "btc", nil)
			if q.Send.IsZero() {
				t.Fatal("the quote asks for nothing, although the deposit has to pay for its move")
			}
			sendUnder(r.Cluster, 2, r.id, "btc", PurposeRepay, q.Send)
			r.Mine(Bitcoin, 12)
			r.RefreshFees()
			r.Tick(1000)
			r.Pay(At(&r.State.Batches, At(&r.State.Outflows, At(&r.State.Inflows, late.ID).Outflow).Batch))
			if !r.Loan(r.id).Return.Repaid {
				t.Errorf("the quoted %s did not end the debt", q.Send)
			}
		})
	}
}

// The gas vault is empty and the hot vault's float is full, as after a sale of a float offer.
func TestEmptyGasVaultIsRefilledAfterARotation(t *testing.T) {
	base := newEVMWorld(t)
	for name, rotates := range map[string]bool{"without a rotation": false, "with one": true} {
		t.Run(name, func(t *testing.T) {
			w := base.copy(t)
			gas := w.vault(address.RoleGas)
			float := CustodyOf(w.State).Senders.At(gas).Float
			w.take(gas, "eth", float)
			CustodyOf(w.State).Senders.Put(gas, CustodyOf(w.State).Senders.At(gas).Spend(float))
			if rotates {
				w.State.OutflowsHalt = "HALT: a test" // as it precedes a rotation after a theft
				w.Rekey()
				w.until("everything has moved", func() bool { return w.moved() && w.idle() })
				w.State.OutflowsHalt = ""
			}
			at := w.depositAddress()
			w.receive(at, evmToken, thousandUSDT)
			if w.steps(20); !w.holds(at, evmToken).IsZero() {
				t.Errorf("the deposit is not swept; the hot vault's float is %s wei, and the gas vault's %s",
					CustodyOf(w.State).Senders.At(w.vault(address.RoleHot)).Float, CustodyOf(w.State).Senders.At(w.vault(address.RoleGas)).Float)
			}
		})
	}
}

package ledger

import (
	"bytes"
	"slices"
	"strconv"
	"strings"
	"testing"

	btcd "github.com/btcsuite/btcd/blockchain"
	"github.com/btcsuite/btcd/btcutil"
	"github.com/btcsuite/btcd/wire"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/batches"
)

const taprootBegins = "bcrt1p"

// weight is that of a planned transaction once it is signed, every signature at its largest.
func weight(tx *BitcoinTx) int64 {
	m := wire.NewMsgTx(2)
	for _, in := range tx.Inputs {
		spent := &wire.TxIn{Witness: wire.TxWitness{make([]byte, 72), make([]byte, 33)}}
		if in.Taproot {
			spent.Witness = wire.TxWitness{make([]byte, 64)}
		}
		m.AddTxIn(spent)
	}
	for _, o := range tx.Outputs {
		m.AddTxOut(wire.NewTxOut(int64(o.Sats), batches.ScriptOf(o.Address)))
	}
	return btcd.GetTransactionWeight(btcutil.NewTx(m))
}

// paysRight: a plan pays for its size, names the kind of each input, passes VerifySpend, and gives
// change to the vault as it stands.
func (c *cluster) paysRight(b Batch) *BitcoinTx {
	c.t.Helper()
	tx := b.Newest().Bitcoin
	if vsize := uint64(weight(tx)+3) / 4; tx.VSize() != vsize {
		c.t.Errorf("batch %d is taken for %d vB, and has %d", b.ID, tx.VSize(), vsize)
	}
	vault, _ := c.s.Vault(Bitcoin, b.Vault)
	for _, in := range tx.Inputs {
		k := c.s.Coins.at(in.Outpoint)
		if in.Taproot != strings.HasPrefix(k.Address, taprootBegins) {
			c.t.Errorf("batch %d spends the coin at %s as Taproot %v", b.ID, k.Address, in.Taproot)
		}
		script := must(address.P2WPKHScript(in.Pub))
		if in.Taproot {
			script = must(address.TaprootScript(in.Pub))
		}
		if !bytes.Equal(script, batches.ScriptOf(k.Address)) {
			c.t.Errorf("batch %d: the key of an input is not that of %s", b.ID, k.Address)
		}
	}
	for _, o := range tx.Outputs {
		if o.Outflow == 0 && o.Address != vault.Address {
			c.t.Errorf("batch %d has change at %s, the vault is at %s", b.ID, o.Address, vault.Address)
		}
	}
	c.signable(b)
	return tx
}

func (c *cluster) signable(b Batch) {
	c.t.Helper()
	spends, pays := reads(c, b)
	if err := c.s.VerifySpend(b.ID, b.Newest().K, spends, pays); err != nil {
		c.t.Error(err)
	}
}

// bothKinds: an account has a P2WPKH address, which is the one that clients of every release derive,
// and then a P2TR one, for each purpose.
func (c *cluster) bothKinds(id AccountID) {
	c.t.Helper()
	for _, purpose := range []Purpose{PurposeSupply, PurposeRepay} {
		all := c.s.AddressesOf(id, Bitcoin, purpose)
		if len(all) != 2 || !strings.HasPrefix(all[0].Address, "bcrt1q") || !strings.HasPrefix(all[1].Address, taprootBegins) {
			c.t.Fatalf("addresses %+v", all)
		}
		for _, w := range all {
			if w.Account != id || w.Purpose != purpose {
				c.t.Errorf("%s is of %s for %d", w.Address, w.Account, w.Purpose)
			}
		}
	}
}

// depositsAtBoth: who pays to either address of an account is credited.
func (c *cluster) depositsAtBoth(id AccountID) {
	c.t.Helper()
	supplied := lendingOf(c.s).SupplyShares(id, "btc")
	f := c.inflowTo(id, "btc", PurposeSupply, "100000000")
	for i, w := range c.s.AddressesOf(id, Bitcoin, PurposeSupply) {
		f.ID, f.Address = strings.Repeat("0e", 32)+":"+strconv.Itoa(i), w.Address
		c.all(KindInflow, f)
	}
	if got := lendingOf(c.s).SupplyShares(id, "btc"); got.Less(must(fixed.Add(supplied, n("199999999")))) {
		c.t.Errorf("two deposits took the supply from %s to %s", supplied, got)
	}
	c.mine(Bitcoin, 12)
	c.refresh()
}

// paysFromBoth: a payout of more than lies at the addresses of one kind.
func (c *cluster) paysFromBoth(w wallet, sats string) {
	c.t.Helper()
	c.withdrawBTC(w, sats)
	c.tick(1000)
	tx := c.paysRight(c.payment())
	if k := batches.Taproots(tx.Inputs); k == 0 || k == len(tx.Inputs) {
		c.t.Errorf("%d of %d inputs are Taproot", k, len(tx.Inputs))
	}
	c.pay(c.payment())
}

// TestTaprootFromTheStart: a cluster whose genesis says so has vaults at P2TR addresses, and accounts
// at both kinds.
func TestTaprootFromTheStart(t *testing.T) {
	c, _, w := lent(t, soon, func(g *Genesis) { g.Version, g.Chains[0].Taproot = NewestRules, true })
	for _, role := range []string{address.RoleMinter, address.RolePool} {
		if v, _ := c.s.Vault(Bitcoin, role); !strings.HasPrefix(v.Address, taprootBegins) {
			t.Errorf("vault %s is at %s", role, v.Address)
		}
	}
	c.bothKinds(accountOf(c, w))
	c.withdrawBTC(w, "40000000")
	c.tick(1000)
	b := c.payment()
	c.paysRight(b)
	c.pay(b)
	c.depositsAtBoth(accountOf(c, w))
	c.paysFromBoth(w, "220000000")

	g, _ := coreGenesis()
	g.Version, g.Chains[0].Taproot = FirstRules, true
	if g.Validate() == nil {
		t.Error("Taproot under the first rules")
	}
	g.Version, g.Chains[0].Taproot, g.Chains[1].Taproot = NewestRules, false, true
	if g.Validate() == nil {
		t.Error("Taproot on Ethereum")
	}
}

// TestVoteBringsTaproot: a running cluster gets Taproot addresses besides. What was planned before goes
// on; coins at both are spent together, by the vault that they are of. Seen failing with the pool's coins told by its present address.
func TestVoteBringsTaproot(t *testing.T) {
	if *rules < 2 {
		t.Skip("votes list from rules version 2 on")
	}
	c, w := tiers(t, 4, func(g *Genesis) { g.Params.SetSeconds = 60 })
	id := accountOf(c, w)
	old := map[string]Watch{}
	for _, role := range []string{address.RoleMinter, address.RolePool} {
		old[role], _ = c.s.Vault(Bitcoin, role)
	}
	c.withdrawBTC(w, "40000000")
	c.tick(1000)
	before := c.payment()

	again, _ := c.s.Chain(Bitcoin)
	again.Taproot = true
	brings := Proposal{Kind: ProposeChain, Text: "cheaper signatures", Add: &Addition{Chain: &again}}
	other := again
	other.MaxRate++
	if code := c.propose(0, Proposal{Kind: ProposeChain, Text: "and dearer", Add: &Addition{Chain: &other}}); code != BadParam {
		t.Errorf("another parameter changed with it: %s", code)
	}
	c.carried(brings)
	c.tick(c.s.Params.SetSeconds * 1000)
	c.refresh()
	c.feeRate(Bitcoin, 2_000, 0)
	for role, v := range old {
		now, ok := c.s.Vault(Bitcoin, role)
		if !ok || now.Address == v.Address || !strings.HasPrefix(now.Address, taprootBegins) {
			t.Fatalf("vault %s is at %q", role, now.Address)
		}
	}
	if code := c.propose(0, brings); code != BadParam {
		t.Errorf("voted once more: %s", code)
	}
	c.bothKinds(id)
	if c.s.Addressless(id, Bitcoin) {
		t.Error("the account waits for addresses that it has")
	}

	// Change of what was planned before goes to the old vault, and is found there.
	c.signable(c.s.Batches.at(before.ID))
	c.pay(c.s.Batches.at(before.ID))
	c.depositsAtBoth(id)
	c.paysFromBoth(w, "420000000")

	// The pool has its coins at the old address, and its change at the new one.
	for i := range 3 {
		small := c.small(w, "45000", i, "10000")
		c.round()
		b := c.batchOf(small)
		if b.Vault != address.RolePool {
			t.Fatalf("a small payout is %+v", b)
		}
		for _, in := range c.paysRight(b).Inputs {
			if in.Path.Role != address.RolePool {
				t.Errorf("the pool pays with a coin of %+v", in.Path)
			}
		}
		c.pay(b)
	}

	var snapshot bytes.Buffer
	if err := c.s.Encode(&snapshot); err != nil {
		t.Fatal(err)
	}
	restored, err := ReadState(&snapshot)
	if err != nil {
		t.Fatal(err)
	}
	for _, role := range []string{address.RoleMinter, address.RolePool} {
		a, _ := c.s.Vault(Bitcoin, role)
		b, _ := restored.Vault(Bitcoin, role)
		if a.Address != b.Address || !slices.Equal(payoutsOf(c.s).SpareCoins(a.Address), payoutsOf(restored).SpareCoins(b.Address)) {
			t.Errorf("a replica that began with a snapshot has other coins of %s", role)
		}
	}
}

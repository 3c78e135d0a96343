package ledger_test

import (
	"bytes"
	"slices"
	"strconv"
	"strings"
	"testing"

	btcd "github.com/btcsuite/btcd/blockchain"
	"github.com/btcsuite/btcd/btcutil"
	"github.com/btcsuite/btcd/wire"
	. "github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/batches"
	. "github.com/coffer-network/coffer/ledger/internal/ledgertest"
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

// paysRight checks that a plan pays for its size, names the type of each input, passes VerifySpend, and sends its
// change to the vault's current address.
func paysRight(c *Cluster, b Batch) *BitcoinTx {
	c.T.Helper()
	tx := b.Newest().Bitcoin
	if vsize := uint64(weight(tx)+3) / 4; tx.VSize() != vsize {
		c.T.Errorf("batch %d is taken for %d vB, and has %d", b.ID, tx.VSize(), vsize)
	}
	vault, _ := c.State.Vault(Bitcoin, b.Vault)
	for _, in := range tx.Inputs {
		k := At(&c.State.Coins, in.Outpoint)
		if in.Taproot != strings.HasPrefix(k.Address, taprootBegins) {
			c.T.Errorf("batch %d spends the coin at %s as Taproot %v", b.ID, k.Address, in.Taproot)
		}
		script := Must(address.P2WPKHScript(in.Pub))
		if in.Taproot {
			script = Must(address.TaprootScript(in.Pub))
		}
		if !bytes.Equal(script, batches.ScriptOf(k.Address)) {
			c.T.Errorf("batch %d: the key of an input is not that of %s", b.ID, k.Address)
		}
	}
	for _, o := range tx.Outputs {
		if o.Outflow == 0 && o.Address != vault.Address {
			c.T.Errorf("batch %d has change at %s, the vault is at %s", b.ID, o.Address, vault.Address)
		}
	}
	signable(c, b)
	return tx
}

func signable(c *Cluster, b Batch) {
	c.T.Helper()
	spends, pays := Reads(c, b)
	if err := c.State.VerifySpend(b.ID, b.Newest().K, spends, pays); err != nil {
		c.T.Error(err)
	}
}

// bothKinds checks that, for each purpose, an account has a P2WPKH address, which clients of every release derive, and
// then a P2TR address.
func bothKinds(c *Cluster, id AccountID) {
	c.T.Helper()
	for _, purpose := range []Purpose{PurposeSupply, PurposeRepay} {
		all := c.State.AddressesOf(id, Bitcoin, purpose)
		if len(all) != 2 || !strings.HasPrefix(all[0].Address, "bcrt1q") || !strings.HasPrefix(all[1].Address, taprootBegins) {
			c.T.Fatalf("addresses %+v", all)
		}
		for _, w := range all {
			if w.Account != id || w.Purpose != purpose {
				c.T.Errorf("%s is of %s for %d", w.Address, w.Account, w.Purpose)
			}
		}
	}
}

// depositsAtBoth checks that a deposit to either address of an account is credited.
func depositsAtBoth(c *Cluster, id AccountID) {
	c.T.Helper()
	supplied := LendingOf(c.State).SupplyShares(id, "btc")
	f := c.InflowTo(id, "btc", PurposeSupply, "100000000")
	for i, w := range c.State.AddressesOf(id, Bitcoin, PurposeSupply) {
		f.ID, f.Address = strings.Repeat("0e", 32)+":"+strconv.Itoa(i), w.Address
		c.All(KindInflow, f)
	}
	if got := LendingOf(c.State).SupplyShares(id, "btc"); got.Less(Must(fixed.Add(supplied, Num("199999999")))) {
		c.T.Errorf("two deposits took the supply from %s to %s", supplied, got)
	}
	c.Mine(Bitcoin, 12)
	c.Refresh()
}

// paysFromBoth makes a payout that exceeds the coins at the addresses of either type.
func paysFromBoth(c *Cluster, w Wallet, sats string) {
	c.T.Helper()
	c.WithdrawBTC(w, sats)
	c.Tick(1000)
	tx := paysRight(c, c.Payment())
	if k := batches.Taproots(tx.Inputs); k == 0 || k == len(tx.Inputs) {
		c.T.Errorf("%d of %d inputs are Taproot", k, len(tx.Inputs))
	}
	c.Pay(c.Payment())
}

// If the genesis enables Taproot, vaults have P2TR addresses, and accounts have both types.
func TestTaprootFromTheStart(t *testing.T) {
	c, _, w := Lent(t, Soon, func(g *Genesis) { g.Version, g.Chains[0].Taproot = NewestRules, true })
	for _, role := range []string{address.RoleMinter, address.RolePool} {
		if v, _ := c.State.Vault(Bitcoin, role); !strings.HasPrefix(v.Address, taprootBegins) {
			t.Errorf("vault %s is at %s", role, v.Address)
		}
	}
	bothKinds(c, AccountOf(c, w))
	c.WithdrawBTC(w, "40000000")
	c.Tick(1000)
	b := c.Payment()
	paysRight(c, b)
	c.Pay(b)
	depositsAtBoth(c, AccountOf(c, w))
	paysFromBoth(c, w, "220000000")

	g, _ := NewGenesis()
	g.Version, g.Chains[0].Taproot = FirstRules, true
	if g.Validate() == nil {
		t.Error("Taproot under the first rules")
	}
	g.Version, g.Chains[0].Taproot, g.Chains[1].Taproot = NewestRules, false, true
	if g.Validate() == nil {
		t.Error("Taproot on Ethereum")
	}
}

// A vote adds Taproot addresses to a running cluster. Earlier plans continue, and each vault spends its coins at both
// addresses together. The test fails if the pool's coins are identified by its current address.
func TestVoteBringsTaproot(t *testing.T) {
	if *InitialVersion < 2 {
		t.Skip("votes list from rules version 2 on")
	}
	c, w := Tiers(t, 4, func(g *Genesis) { g.Params.SetSeconds = 60 })
	id := AccountOf(c, w)
	old := map[string]Watch{}
	for _, role := range []string{address.RoleMinter, address.RolePool} {
		old[role], _ = c.State.Vault(Bitcoin, role)
	}
	c.WithdrawBTC(w, "40000000")
	c.Tick(1000)
	before := c.Payment()

	again, _ := c.State.Chain(Bitcoin)
	again.Taproot = true
	brings := Proposal{Kind: ProposeChain, Text: "cheaper signatures", Add: &Addition{Chain: &again}}
	other := again
	other.MaxRate++
	if code := c.Propose(0, Proposal{Kind: ProposeChain, Text: "and dearer", Add: &Addition{Chain: &other}}); code != BadParam {
		t.Errorf("another parameter changed with it: %s", code)
	}
	c.Carried(brings)
	c.Tick(c.State.Params.SetSeconds * 1000)
	c.Refresh()
	c.FeeRate(Bitcoin, 2_000, 0)
	for role, v := range old {
		now, ok := c.State.Vault(Bitcoin, role)
		if !ok || now.Address == v.Address || !strings.HasPrefix(now.Address, taprootBegins) {
			t.Fatalf("vault %s is at %q", role, now.Address)
		}
	}
	if code := c.Propose(0, brings); code != BadParam {
		t.Errorf("voted once more: %s", code)
	}
	bothKinds(c, id)
	if awaitsAddresses(c.State, id, Bitcoin) {
		t.Error("the account waits for addresses that it has")
	}

	// The change of an earlier plan goes to the vault's old address, and is found there.
	signable(c, At(&c.State.Batches, before.ID))
	c.Pay(At(&c.State.Batches, before.ID))
	depositsAtBoth(c, id)
	paysFromBoth(c, w, "420000000")

	// The pool has its coins at the old address, and its change at the new one.
	for i := range 3 {
		small := c.Small(w, "45000", i, "10000")
		c.Round()
		b := c.BatchOf(small)
		if b.Vault != address.RolePool {
			t.Fatalf("a small payout is %+v", b)
		}
		for _, in := range paysRight(c, b).Inputs {
			if in.Path.Role != address.RolePool {
				t.Errorf("the pool pays with a coin of %+v", in.Path)
			}
		}
		c.Pay(b)
	}

	var snapshot bytes.Buffer
	if err := c.State.Encode(&snapshot); err != nil {
		t.Fatal(err)
	}
	restored, err := ReadState(&snapshot)
	if err != nil {
		t.Fatal(err)
	}
	for _, role := range []string{address.RoleMinter, address.RolePool} {
		a, _ := c.State.Vault(Bitcoin, role)
		b, _ := restored.Vault(Bitcoin, role)
		if a.Address != b.Address || !slices.Equal(PayoutsOf(c.State).SpareCoins(a), PayoutsOf(restored).SpareCoins(b)) {
			t.Errorf("a replica that began with a snapshot has other coins of %s", role)
		}
	}
}

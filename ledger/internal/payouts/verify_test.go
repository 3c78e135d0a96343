package payouts_test

import (
	"slices"
	"strings"
	"testing"

	. "github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	. "github.com/coffer-network/coffer/ledger/internal/ledgertest"
	"pgregory.net/rapid"
)

// spending is a cluster with one batch of each chain, the Bitcoin one of
// several inputs with a further coin left over.
func spending(t testing.TB) (c *Cluster, btc, eth Batch) {
	t.Helper()
	c, _, w := Lent(t)
	id := AccountOf(c, w)
	for range 3 {
		c.Deposit(id, "btc", PurposeSupply, "30000000")
	}
	c.Deposit(id, "btc", PurposeSupply, "1000000")
	c.Refresh()
	c.Accepts(w, c.Payout(address.ActionWithdraw, "btc", "150000000", PayeeBTC(1), "10000"))
	c.Accepts(w, c.BorrowUSDT("1000000000"))
	c.Tick(1000)
	for _, b := range c.Payments() {
		if b.Chain == Bitcoin {
			btc = b
		} else {
			eth = b
		}
	}
	if btc.ID == 0 || eth.ID == 0 || len(btc.Newest().Bitcoin.Inputs) != 3 {
		t.Fatalf("batches %+v and %+v", btc, eth)
	}
	return c, btc, eth
}

// VerifySpend is the only door to a session: what is built as planned passes,
// and whatever is changed about it does not (spec: outflows §1.1).
func TestVerifySpend(t *testing.T) {
	c, btc, eth := spending(t)
	vault, _ := c.State.Vault(Bitcoin, address.RoleMinter)
	spare := ""
	for p, k := range c.State.Coins.All() {
		if k.State == CoinAvailable {
			spare = p
		}
	}
	if spare == "" {
		t.Fatal("no coin is left over")
	}
	type tx struct {
		batch, k uint64
		spends   []string
		pays     []Payment
	}
	last := func(x *tx) *Payment { return &x.pays[len(x.pays)-1] }
	less := func(p *Payment, by uint64) { p.Amount = Must(fixed.Sub(p.Amount, fixed.New(by))) }
	mistakes := map[string]func(x *tx, b Batch) bool{ // false: does not apply
		"missing anchor": func(x *tx, b Batch) bool {
			x.spends = slices.DeleteFunc(x.spends, func(s string) bool { return s == b.Anchor })
			return true
		},
		"nothing spent": func(x *tx, _ Batch) bool { x.spends = nil; return true },
		"foreign input": func(x *tx, _ Batch) bool { x.spends = append(x.spends, strings.Repeat("ab", 32)+":0"); return true },
		"our free coin": func(x *tx, b Batch) bool { x.spends = append(x.spends, spare); return true },
		"other sequence": func(x *tx, b Batch) bool {
			x.spends = append(x.spends, EthereumAnchor(c.Hot().Address, 7))
			return true
		},
		"doubled input": func(x *tx, _ Batch) bool { x.spends = append(x.spends, x.spends[0]); return true },
		"nothing paid":  func(x *tx, _ Batch) bool { x.pays = nil; return true },
		"payee dropped": func(x *tx, _ Batch) bool { x.pays = x.pays[1:]; return true },
		"payee twice":   func(x *tx, _ Batch) bool { x.pays = append(x.pays, x.pays[0]); return true },
		"extra output": func(x *tx, _ Batch) bool {
			p := Payment{Asset: x.pays[0].Asset, To: PayeeBTC(9), Amount: fixed.New(1)}
			x.pays = append(x.pays, p)
			return true
		},
		"another payee": func(x *tx, _ Batch) bool { x.pays[0].To = PayeeBTC(9); return true },
		"another asset": func(x *tx, _ Batch) bool { x.pays[0].Asset = "eth"; return true },
		"a unit less":   func(x *tx, _ Batch) bool { less(&x.pays[0], 1); return true },
		"a unit more": func(x *tx, _ Batch) bool {
			x.pays[0].Amount = Must(fixed.Add(x.pays[0].Amount, fixed.New(1)))
			return true
		},
		"change elsewhere": func(x *tx, b Batch) bool { last(x).To = PayeeBTC(8); return b.Chain == Bitcoin },
		"change dropped":   func(x *tx, b Batch) bool { x.pays = x.pays[:len(x.pays)-1]; return b.Chain == Bitcoin },
		"fee beyond cap": func(x *tx, b Batch) bool {
			less(last(x), 50_000)
			return b.Chain == Bitcoin && last(x).To == vault.Address
		},
		"out above in":     func(x *tx, b Batch) bool { last(x).Amount = Num("1000000000000"); return b.Chain == Bitcoin },
		"next attempt":     func(x *tx, _ Batch) bool { x.k++; return true },
		"another batch":    func(x *tx, b Batch) bool { x.batch = btc.ID + eth.ID - b.ID; return true },
		"no batch":         func(x *tx, _ Batch) bool { x.batch = 999; return true },
		"a keygen's batch": func(x *tx, _ Batch) bool { x.batch = 1; return true },
	}
	build := func(b Batch) tx {
		x := tx{batch: b.ID, k: b.Newest().K}
		x.spends, x.pays = Reads(c, b)
		return x
	}
	try := func(x tx) error { return c.State.VerifySpend(x.batch, x.k, x.spends, x.pays) }
	for _, b := range []Batch{btc, eth} {
		if err := try(build(b)); err != nil {
			t.Fatalf("%s as planned: %v", b.Chain, err)
		}
		for name, plant := range mistakes {
			x := build(b)
			if plant(&x, b) && try(x) == nil {
				t.Errorf("%s: %s: accepted", b.Chain, name)
			}
		}
	}
	// A mistake in any order of inputs and outputs, and the order itself no mistake.
	rapid.Check(t, func(t *rapid.T) {
		b := rapid.SampledFrom([]Batch{btc, eth}).Draw(t, "batch")
		x := build(b)
		name := rapid.SampledFrom(append(sortedNames(mistakes), "none")).Draw(t, "mistake")
		applies := name != "none" && mistakes[name](&x, b)
		if !applies {
			x = build(b)
		}
		x.spends = rapid.Permutation(x.spends).Draw(t, "spends")
		x.pays = rapid.Permutation(x.pays).Draw(t, "pays")
		if err := try(x); applies == (err == nil) {
			t.Fatalf("%s: %v", name, err)
		}
	})
}

func sortedNames[V any](m map[string]V) []string {
	var names []string
	for k := range m {
		names = append(names, k)
	}
	slices.Sort(names)
	return names
}

// The door is shut when the ledger's state says so, whatever the bytes.
func TestVerifySpendByState(t *testing.T) {
	c, btc, eth := spending(t)
	for _, b := range []Batch{btc, eth} {
		spends, pays := Reads(c, b)
		for name, spoil := range map[string]func(*State){
			"halted": func(s *State) { s.OutflowsHalt = "test" },
			"mined": func(s *State) {
				v := &Cluster{T: t, State: s, Keys: c.Keys, Seq: 1 << 40}
				v.Some(3, KindSpent, v.SpentFact(b))
			},
			"paid": func(s *State) {
				v := &Cluster{T: t, State: s, Keys: c.Keys, Seq: 1 << 40}
				v.Some(3, KindFinal, v.FinalFact(b, OutcomePaid))
			},
			"retried": func(s *State) {
				v := &Cluster{T: t, State: s, Keys: c.Keys, Seq: 1 << 40}
				v.Some(2, KindGaveUp, GaveUp{Batch: b.ID})
				if At(&s.Batches, b.ID).Newest().K != 1 {
					t.Fatal("no retry")
				}
			},
			"held": func(s *State) {
				ExecutionOf(s).Hold(At(&s.Batches, b.ID), HeldForeign, 1, "test")
				s.OutflowsHalt = ""
			},
			"paid to nothing": func(s *State) {
				o := At(&s.Outflows, b.Outflows[0])
				o.Net = fixed.Int{}
				PayoutsOf(s).Outflows.Put(o.ID, o)
			},
			"more than owed": func(s *State) {
				o := At(&s.Outflows, b.Outflows[0])
				o.Gross = Must(fixed.Sub(o.Net, fixed.New(1)))
				PayoutsOf(s).Outflows.Put(o.ID, o)
			},
			"of another batch": func(s *State) {
				o := At(&s.Outflows, b.Outflows[0])
				o.Batch++
				PayoutsOf(s).Outflows.Put(o.ID, o)
			},
		} {
			v := c.State.View()
			if err := v.VerifySpend(b.ID, 0, spends, pays); err != nil {
				t.Fatal(err)
			}
			if spoil(v); v.VerifySpend(b.ID, 0, spends, pays) == nil {
				t.Errorf("%s, %s: accepted", b.Chain, name)
			}
		}
	}
	// A coin is the batch's only while it is frozen by this batch.
	spends, pays := Reads(c, btc)
	for name, spoil := range map[string]func(*Coin){
		"let go":           func(k *Coin) { k.State, k.Batch = CoinAvailable, 0 },
		"of another batch": func(k *Coin) { k.Batch++ },
		"suspended":        func(k *Coin) { k.State = CoinSuspended },
		"spent":            func(k *Coin) { k.State = CoinSpent },
	} {
		v := c.State.View()
		k := At(&v.Coins, btc.Newest().Bitcoin.Inputs[1].Outpoint)
		spoil(&k)
		CustodyOf(v).Coins.Put(k.Outpoint, k)
		if v.VerifySpend(btc.ID, 0, spends, pays) == nil {
			t.Errorf("a coin %s: accepted", name)
		}
	}
	// The retry itself passes, with the same bytes.
	c.Some(2, KindGaveUp, GaveUp{Batch: btc.ID})
	if err := c.State.VerifySpend(btc.ID, 1, spends, pays); err != nil {
		t.Errorf("the same bytes as attempt 1: %v", err)
	}
}

package ledgertest

import (
	"bytes"
	"fmt"
	"testing"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/custody"
)

// ReverseAnchor has a reorganization remove the deposit that anchors a batch.
func (c *Cluster) ReverseAnchor(b ledger.Batch) {
	c.T.Helper()
	in := At(&c.State.Inflows, b.Anchor)
	c.Undo(ledger.InflowFact{ID: in.ID, Block: At(&c.State.Recent, custody.RecentKey(in.Chain, in.Height, in.ID))})
	if held := At(&c.State.Batches, b.ID).Held; held != ledger.HeldUndone {
		c.T.Fatalf("the batch has the hold cause %d, want %d", held, ledger.HeldUndone)
	}
}

func (c *Cluster) ConflictFact(b ledger.Batch, txid string) ledger.ConflictFact {
	return ledger.ConflictFact{Batch: b.ID, TxID: txid, Height: At(&c.State.Tips, ledger.Bitcoin).Height, Block: "other"}
}

func (c *Cluster) WithdrawBTC(w Wallet, sats string) ledger.Outflow {
	c.T.Helper()
	id := c.State.NextOutflow
	if code := c.Ask(w, c.Payout(address.ActionWithdraw, "btc", sats, PayeeBTC(1), "10000")); code != ledger.OK {
		c.T.Fatalf("withdraw: %s", code)
	}
	return At(&c.State.Outflows, id)
}

// PlannedWithdrawal returns a cluster with a withdrawal of 0.4 BTC that is planned in one batch.
func PlannedWithdrawal(t testing.TB, change ...func(*ledger.Genesis)) (c *Cluster, w Wallet, o ledger.Outflow, b ledger.Batch) {
	t.Helper()
	c, _, w = Lent(t, append(change, Soon)...)
	o = c.WithdrawBTC(w, "40000000")
	c.Tick(1000)
	return c, w, At(&c.State.Outflows, o.ID), c.Payment()
}

func EthereumPayee(to string) address.CAIP10 {
	return Must(address.SplitCAIP10(EthereumCAIP2 + ":" + to))
}

// GiveCoin adds a coin to custody, to back an amount that a test has booked directly.
func GiveCoin(s *ledger.State, sats uint64) {
	at := custody.Outpoint("given", s.Coins.Len())
	CustodyOf(s).Coins.Put(at, ledger.Coin{Outpoint: at, Sats: sats, State: ledger.CoinAvailable})
}

// FeeRate sets a chain's agreed fee rate as of now.
func (c *Cluster) FeeRate(chain string, rate, tip uint64) {
	r := At(&c.State.Rates, chain)
	r.Rate, r.Tip, r.Millis = rate, tip, c.State.Millis
	r.BaseRate, r.BaseTip, r.BaseMillis = rate, tip, c.State.Millis
	PayoutsOf(c.State).Rates.Put(chain, r)
}

// Newest returns the current record of a batch, and the attempt that may be signed.
func (c *Cluster) Newest(b ledger.Batch) (ledger.Batch, ledger.Attempt) {
	b = At(&c.State.Batches, b.ID)
	return b, b.Newest()
}

// Backed checks that custody's coins equal the Bitcoin pool's balances and the float.
func (c *Cluster) Backed() {
	c.T.Helper()
	var coins uint64
	for _, k := range c.State.Coins.All() {
		if k.State != ledger.CoinSpent && k.Chain() == ledger.Bitcoin {
			coins += k.Sats
		}
	}
	var calc fixed.Calc
	p := At(&c.State.Pools, "btc")
	if want := calc.Add(calc.Add(calc.Add(p.Cash, p.Reserved), p.Suspended), fixed.New(c.State.Two.Float)); calc.Add(fixed.New(coins), p.Missing) != want || calc.Err() != nil {
		c.T.Errorf("custody holds %d sats, the book says %s", coins, want)
	}
	if err := c.State.Check(); err != nil {
		c.T.Error(err)
	}
}

// Reads returns what a chain adapter's Reads would return for a transaction that follows the plan exactly.
func Reads(c *Cluster, b ledger.Batch) (spends []string, pays []ledger.Payment) {
	a := b.Newest()
	if tx := a.Bitcoin; tx != nil {
		for _, in := range tx.Inputs {
			spends = append(spends, in.Outpoint)
		}
		for _, out := range tx.Outputs {
			pays = append(pays, ledger.Payment{Asset: b.Chain, To: out.Address, Amount: fixed.New(out.Sats)})
		}
		return spends, pays
	}
	o := At(&c.State.Outflows, b.Outflows[0])
	return []string{b.Anchor}, []ledger.Payment{{Asset: o.Asset, To: o.To, Amount: o.Net}}
}

const PoolFloat = 1_000_000 // the pool vault's float, in satoshis

// Tiers returns a cluster whose pool vault holds its float in the given number of coins. One account has supplied 3
// BTC, in three coins of the minter.
func Tiers(t testing.TB, coins int, change ...func(*ledger.Genesis)) (c *Cluster, w Wallet) {
	t.Helper()
	c = Running(t, append(change, Soon, func(g *ledger.Genesis) { g.Chains[0].Float = fixed.New(PoolFloat) })...)
	pool, ok := c.State.Vault(ledger.Bitcoin, address.RolePool)
	if !ok {
		t.Fatal("no pool vault")
	}
	for i := range coins {
		f := ledger.InflowFact{
			Chain: ledger.Bitcoin, ID: custody.Outpoint(fmt.Sprintf("%064x", 7000+i), 0), Address: pool.Address, Asset: "btc",
			Amount: fixed.New(PoolFloat / uint64(coins)), Height: At(&c.State.Tips, ledger.Bitcoin).Height, Block: "block-f",
		}
		c.Some(3, ledger.KindInflow, f)
	}
	if coins > 0 && (!c.State.Two.Booked || c.State.Two.Float != PoolFloat) {
		t.Fatalf("float %+v", c.State.Two)
	}
	w = BTCWallet(2)
	id := c.Open(w)
	for range 3 {
		c.Deposit(id, "btc", ledger.PurposeSupply, "100000000")
	}
	c.Mine(ledger.Bitcoin, 12)
	c.Refresh()
	return c, w
}

func (c *Cluster) Small(w Wallet, sats string, to int, maxFee string) uint64 {
	c.T.Helper()
	id := c.State.NextOutflow
	if code := c.Ask(w, c.Payout(address.ActionWithdraw, "btc", sats, PayeeBTC(to), maxFee)); code != ledger.OK {
		c.T.Fatalf("withdraw %s: %s", sats, code)
	}
	return id
}

// Round advances to the next multiple of BoostSeconds, and refreshes the fee rate and the prices.
func (c *Cluster) Round() {
	c.T.Helper()
	c.Tick((c.State.Params.BoostSeconds - c.State.Time()%c.State.Params.BoostSeconds) * 1000)
	c.FeeRate(ledger.Bitcoin, 2_000, 0)
	c.Refresh()
}

func (c *Cluster) BatchOf(id uint64) ledger.Batch {
	return At(&c.State.Batches, At(&c.State.Outflows, id).Batch)
}

// Restored returns the state as another replica reads it from a snapshot.
func Restored(t testing.TB, s *ledger.State) *ledger.State {
	t.Helper()
	var b bytes.Buffer
	if err := s.Frozen().Encode(&b); err != nil {
		t.Fatal(err)
	}
	again, err := ledger.ReadState(&b)
	if err != nil {
		t.Fatal(err)
	}
	return again
}

func (c *Cluster) HoldsBTC(id ledger.AccountID) fixed.Int {
	return Must(fixed.Add(LendingOf(c.State).SuppliedIn(id, "btc"), At(&c.State.Suspense, id+"/btc").Amount))
}

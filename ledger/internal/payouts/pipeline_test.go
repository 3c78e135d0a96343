package payouts_test

import (
	"slices"
	"testing"

	. "github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	. "github.com/coffer-network/coffer/ledger/internal/ledgertest"
	"github.com/coffer-network/coffer/ledger/internal/payouts"
)

// Two members attest the first transaction as final, and the ledger plans a second one before the third member does.
// The second transaction can still be executed, fail, and cost the float its fee.
func TestAPromptAttestationDoesNotSettleALaterAttempt(t *testing.T) {
	c, w := OnFourChains(t, UnderRules(NewestRules)), ETHWallet(7)
	c.Supplied(w, "sol", "20000000000", MarkerFor+10_000)
	o := c.Withdraws(w, "sol", "10000000", PayeeSOL, "4000000")
	if body, prompt := c.State.FinalBody(c.Payment()); body != 0 || !prompt {
		t.Fatalf("the first transaction has the body %d, and is settled promptly: %v", body, prompt)
	}
	early := FinalFact{Batch: o.Batch, Outcome: OutcomePaid, TxID: "first", Fee: fixed.New(MarkerFor), Height: c.Block + 1, Block: "x"}
	c.Some(2, KindFinal, early)
	c.Time(40_000)
	if body, prompt := c.State.FinalBody(c.Payment()); body != 1 || prompt {
		t.Fatalf("the second transaction has the body %d, and is settled promptly: %v", body, prompt)
	}
	if c.All(KindFinal, early); c.StateOf(o.ID) != Planned {
		t.Fatalf("the payout is %s, although the fee of its second transaction is unknown", c.StateOf(o.ID))
	}
	if c.Lands(c.Payment(), MarkerFor+10_000); c.StateOf(o.ID) != Paid {
		t.Errorf("after both have expired, the payout is %s", c.StateOf(o.ID))
	}
}

// requestMany has enough new accounts supply an asset to request count payouts of it at once. It returns how many
// payments are open a moment later.
func requestMany(c *NumberedCluster, count int, pool, to, maxFee string, sweepFee uint64) int {
	c.T.Helper()
	var wallets []Wallet
	for i := 0; i < count; i += payouts.MaxAccountOpen {
		wallets = append(wallets, ETHWallet(100+i))
		c.Supplied(ETHWallet(100+i), pool, "20000000000", sweepFee)
	}
	for i := range count {
		c.Accepts(wallets[i%len(wallets)], c.Payout(address.ActionWithdraw, pool, "10000000", to, maxFee))
	}
	c.Time(2_000)
	return len(c.Payments())
}

func TestNumberedChainsHaveMoreSlots(t *testing.T) {
	for version, want := range map[uint64]int{5: payouts.MaxSenderInFlight, NewestRules: payouts.WideNumberedOpen} {
		c := OnFourChains(t, UnderRules(version))
		if open := requestMany(&c, 100, "icp", PayeeICP, "40000", ICPFee); open != want {
			t.Errorf("protocol version %d: %d payouts are open, want %d", version, open, want)
		}
	}
}

// The float pays for a sweep when it settles, so it must also cover those that are still open.
func TestSolanasFloatCoversEveryOpenTransaction(t *testing.T) {
	for version, covered := range map[uint64]bool{5: false, NewestRules: true} {
		c, w := OnFourChains(t, UnderRules(version)), ETHWallet(7)
		hot, _ := c.State.Vault(Solana, address.RoleHot)
		float, _ := c.State.SenderOn(Solana, hot.Address).Float.Uint64()
		const cost = MarkerFor + 10_000
		c.Supplied(w, "sol", "20000000000", float-3*cost)
		for i := range 8 {
			c.All(KindInflow, c.InflowTo(c.Open(ETHWallet(10+i)), "sol", PurposeSupply, "1000000000"))
		}
		c.Time(5_000)
		float, _ = c.State.SenderOn(Solana, hot.Address).Float.Uint64()
		if open := uint64(len(c.Payments())); open < 3 || (open*cost <= float) != covered {
			t.Errorf("protocol version %d: %d sweeps are open, and the float pays for %d", version, open, float/cost)
		}
	}
}

// Blocks come every two seconds here. A bump would discard the session that is signing the transaction.
func TestABumpLeavesTimeForSigning(t *testing.T) {
	for version, want := range map[uint64]uint64{5: 2 * payouts.FirstBumpBlocks, NewestRules: 30} {
		c, _, _, b := PlannedWithdrawal(t, UnderRules(version))
		if inputs := b.Newest().Bitcoin.Inputs; len(inputs) != 1 || inputs[0].Taproot {
			t.Fatalf("the payout has the inputs %+v, want one that needs ECDSA", inputs)
		}
		for c.Payment().Bodies() == 1 && c.State.Millis < b.Newest().Deadline {
			c.Mine(Bitcoin, 1)
			c.Tick(2_000)
		}
		if seconds := (c.Payment().Planned - b.Planned) / 1000; seconds+2 < want || seconds > want {
			t.Errorf("protocol version %d: the first bump comes after %d s, want %d s", version, seconds, want)
		}
	}
}

func TestTheTimeForSigningCountsECDSAInputsAndSigners(t *testing.T) {
	tx := &BitcoinTx{Inputs: []BitcoinIn{{}, {Taproot: true}, {}}}
	for m, want := range map[int]uint64{2: 60_000, 3: 60_000, 7: 180_000} {
		if got := payouts.SigningMillis(Attempt{M: m, Bitcoin: tx}); got != want {
			t.Errorf("%d signers get %d ms, want %d", m, got, want)
		}
	}
}

func TestTheGasWindowHoldsFiveTokenPayoutsAfterAFork(t *testing.T) {
	for _, c := range []struct {
		version, gas uint64
		want         int
	}{{5, ForkedTokenGas, 1}, {NewestRules, ForkedTokenGas, 5}, {NewestRules, TokenTransferGas, 5}, {NewestRules, 400_000, 2}} {
		m := NewMarket(t, UnderRules(c.version), withoutPoolCaps)
		u := m.Funded(USDTPool, 20_000)
		m.Run(10 * MarketMinute)
		m.TokenGas = c.gas
		for range 8 {
			m.Take(u, address.ActionWithdraw, USDTPool, 200)
		}
		most := 0
		for range MarketMinute {
			m.Step()
			most = max(most, len(slices.DeleteFunc(m.Payments(), func(b Batch) bool { return b.Spent != nil })))
		}
		if most != c.want {
			t.Errorf("protocol version %d, %d gas: %d transactions were unmined at once, want %d", c.version, c.gas, most, c.want)
		}
	}
}

func TestAnEthereumVaultPaysOnWhileFinalityIsPending(t *testing.T) {
	m := NewMarket(t, UnderRules(NewestRules), withoutPoolCaps)
	var users []MarketUser
	for range 20 {
		users = append(users, m.User("eth", 20_000/m.Price["eth"]))
	}
	m.Run(MarketHour)
	next := 0
	for range 13 * MarketMinute {
		for ; m.State.Queue.Len() < payouts.MaxSenderInFlight && next < 300; next++ {
			m.Take(users[next%len(users)], address.ActionWithdraw, "eth", 60/m.Price["eth"])
		}
		m.Step()
	}
	if open := len(m.Payments()); open <= 256 {
		t.Errorf("only %d transactions are open", open)
	}
}

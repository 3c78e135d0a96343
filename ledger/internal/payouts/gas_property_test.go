package payouts_test

import (
	"flag"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/coffer-network/coffer/internal/series"
	. "github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	. "github.com/coffer-network/coffer/ledger/internal/ledgertest"
)

var gasSeeds = flag.Int("gas.seeds", 0, "number of seeds in TestGasLaws, or 0 for the default")

const (
	turbulentRounds = 2 * MarketHour
	calmRounds      = 8 * MarketHour // the time within which everything must then complete
	normalGwei      = 1
	maxRefused      = 2 // payees; each can hold up its vault for an hour
)

// sweepableCoins is about twice the smallest amount that is swept at normalGwei.
var sweepableCoins = map[string]float64{"eth": 0.001, USDTPool: 20}

// TestGasLaws draws gas prices, deposits, payouts, gifts, refusals and key rotations, and compares the
// ledger with the chain's balances. The name of a subtest is its seed.
func TestGasLaws(t *testing.T) {
	NeedsRules(t, 5)
	seeds := series.Of(6, 120) // Six seeds cover each combination of refusals and rotations.
	if *gasSeeds > 0 {
		seeds = *gasSeeds
	}
	for seed := range seeds {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Parallel()
			w := newGasWorld(t, seed)
			w.runTurbulence(seed%2 == 1, seed%3)
			w.runCalm()
		})
	}
}

type gasWorld struct {
	*Market
	rng               *rand.Rand
	users             []MarketUser // They deposit and withdraw.
	buyer             MarketUser   // refills the floats and liquidates
	borrower, control MarketUser   // They have equal loans, but only the borrower tops up.

	addresses   []string                        // that have received deposits
	sent        map[string]map[string]fixed.Int // by address and asset
	payouts     []uint64                        // Each has its own payee.
	refused     map[string]bool                 // payees, forever
	outageUntil int                             // the round until which every transaction is refused

	history []string
	broken  map[string]bool // by law
}

func newGasWorld(t *testing.T, seed int) *gasWorld {
	w := &gasWorld{
		Market: NewMarket(t, withoutPoolCaps),
		rng:    rand.New(rand.NewPCG(uint64(seed), 0)), sent: map[string]map[string]fixed.Int{}, refused: map[string]bool{}, broken: map[string]bool{},
	}
	t.Cleanup(func() {
		if t.Failed() {
			t.Logf("history of seed %d, by round:\n%s", seed, strings.Join(w.history, "\n"))
		}
	})
	w.Gwei, w.WeighsEther = 0.1, true
	w.Refuses = func(tx *EthereumTx) bool { return w.Round < w.outageUntil || w.refused[PaymentOf(tx).To] }
	user := func(sol, ether float64) MarketUser {
		u := w.User("sol", sol)
		w.deposit(w.DepositAddress(u), "eth", ether)
		return u
	}
	w.buyer, w.borrower, w.control = user(500, 10), user(0.5, 2), user(0.5, 2)
	for range 3 {
		u := user(0.5, 10)
		w.deposit(w.DepositAddress(u), USDTPool, 40_000)
		w.users = append(w.users, u)
	}
	if !w.Until(2*MarketHour, func() bool { return w.unfinished() == "" }) {
		t.Fatalf("setup: %s\n%s", w.unfinished(), w.DescribeEthereum())
	}
	for _, u := range []MarketUser{w.borrower, w.control} {
		if id := w.Take(u, address.ActionBorrow, "sol", 25.5); !w.PaidWithin(MarketHour, id) {
			t.Fatalf("setup: the loan is %s", w.StateOf(id))
		}
	}
	return w
}

func (w *gasWorld) note(format string, args ...any) {
	w.history = append(w.history, fmt.Sprint(w.Round, ": ", fmt.Sprintf(format, args...)))
}

// violated reports the first violation of a law. The run continues, because other laws may fail too.
func (w *gasWorld) violated(law, format string, args ...any) {
	if !w.broken[law] {
		w.T.Errorf("law %q fails in round %d at %.3g gwei: %s\n%s", law, w.Round, w.Gwei, fmt.Sprintf(format, args...), w.DescribeEthereum())
	}
	w.broken[law] = true
}

// between draws a number whose logarithm is uniform.
func (w *gasWorld) between(low, high float64) float64 {
	return low * math.Pow(high/low, w.rng.Float64())
}

// every returns true once in so many minutes, on average.
func (w *gasWorld) every(minutes int) bool { return w.rng.IntN(minutes*MarketMinute) == 0 }

func (w *gasWorld) anyAsset() string { return EthereumAssets[w.rng.IntN(len(EthereumAssets))] }

func (w *gasWorld) drawGas() {
	w.Gwei = min(max(w.between(0.003, 3_000), 0.01), 500) // Both limits are drawn often.
	w.Tip = min(w.between(0.001, 2), w.Gwei)
	w.note("base fee %.3g, tip %.3g", w.Gwei, w.Tip)
}

func (w *gasWorld) deposit(to, asset string, coins float64) {
	if w.sent[to] == nil {
		w.addresses, w.sent[to] = append(w.addresses, to), map[string]fixed.Int{}
	}
	w.sent[to][asset] = Must(fixed.Add(w.sent[to][asset], Num(w.Units(asset, coins))))
	w.Transfer(to, asset, coins)
	w.note("%.6g %s to %.8s", coins, asset, to)
}

// gift sends little more than is worth a sweep now, and too little to save a loan.
func (w *gasWorld) gift(u MarketUser) {
	asset := w.anyAsset()
	w.deposit(w.DepositAddress(u), asset, min(sweepableCoins[asset]*(w.Gwei+w.Tip), 50/w.Price[asset]))
}

func (w *gasWorld) withdraw(u MarketUser, asset string, refused bool) {
	payee, coins := address.EthereumAddress([20]byte(SeedOf("payee", len(w.payouts)))), w.between(60, 2_000)/w.Price[asset]
	cmd := w.Payout(address.ActionWithdraw, asset, coins)
	cmd.To = EthereumPayee(payee)
	if w.Request(u, cmd) != OK {
		return // The fee exceeds the Max fee, or the user has too little left.
	}
	if w.payouts = append(w.payouts, w.State.NextOutflow-1); refused {
		w.refused[payee] = true
	}
	w.note("outflow %d withdraws %.6g %s, refused %t", w.State.NextOutflow-1, coins, asset, refused)
}

func (w *gasWorld) drawTraffic(refusals bool) {
	u, asset := w.users[w.rng.IntN(len(w.users))], w.anyAsset()
	switch {
	case w.every(10):
		w.deposit(w.DepositAddress(u), asset, w.between(1, 10_000)/w.Price[asset])
	case w.every(30):
		first := slices.IndexFunc(w.addresses, func(at string) bool { return At(&w.State.Watched, Ethereum+"/"+at).Account == u.ID })
		w.deposit(w.addresses[first], asset, w.between(1, 10_000)/w.Price[asset]) // A rotation may have retired this address.
	case w.every(15):
		w.gift(u)
	case w.every(8):
		w.withdraw(u, asset, refusals && len(w.refused) < maxRefused && w.rng.IntN(6) == 0)
	case w.every(45):
		for range 16 {
			w.withdraw(u, asset, false)
		}
		w.drawGas()
	case refusals && w.every(120):
		w.outageUntil = w.Round + int(w.between(2, 80)*MarketMinute)
		w.note("everything is refused until round %d", w.outageUntil)
	}
}

func (w *gasWorld) runTurbulence(refusals bool, rotations int) {
	rotateAt := w.rng.Perm(turbulentRounds)[:rotations]
	topUpAt := 20*MarketMinute + w.rng.IntN(MarketHour)
	w.drawGas()
	for round := range turbulentRounds {
		w.drawTraffic(refusals)
		// A change matters most when it catches a transaction between its plan and its block.
		if w.every(20) || w.State.Queue.Len() > 0 && w.every(8) {
			w.drawGas()
		}
		if slices.Contains(rotateAt, round) {
			w.note("key rotation")
			w.Rotate()
			w.checkedStep() // Accounts get their new addresses.
		}
		w.stressLoan(round - topUpAt)
		w.checkedStep()
	}
}

// stressLoan surrounds a top-up with gifts, and raises the debt's price by 27% as the top-up becomes final.
// since is the number of rounds since the top-up was mined. It is worth its sweep even at 500 gwei.
func (w *gasWorld) stressLoan(since int) {
	final := int(w.EthereumHeight() - w.FinalHeight())
	switch {
	case since == 0 && w.rng.IntN(4) == 0:
		w.deposit(w.DepositAddress(w.borrower), USDTPool, 6_000)
	case since == 0:
		w.deposit(w.DepositAddress(w.borrower), "eth", w.between(0.4, 4))
	case since > -20*MarketMinute && since < final && w.every(10):
		w.gift(w.borrower)
	}
	if since >= final-12 && since < final+12 {
		w.Price["sol"] *= 1.01
	}
	if since > final && since%MarketMinute == 0 && w.Liquidate(w.buyer, w.borrower, "sol", "eth") == OK {
		w.violated("a top-up protects its loan", "the owner of %.8s was liquidated %d rounds after the top-up was final", w.DepositAddress(w.borrower), since-final)
	}
	if since == final+10*MarketMinute {
		if code := w.Liquidate(w.buyer, w.control, "sol", "eth"); code != OK {
			w.violated("a loan without a top-up is liquidated", "%s", code)
		}
	}
}

func (w *gasWorld) runCalm() {
	w.Gwei, w.Tip = normalGwei, 0.01
	w.note("gas is normal")
	for round := 0; w.unfinished() != ""; round++ {
		if round == calmRounds {
			w.violated("everything completes", "%s", w.unfinished())
			return
		}
		if round == MarketHour { // Earlier funding could hide gas that a pool has paid.
			w.note("the floats are funded")
			w.FundFloats()
		}
		w.checkedStep()
	}
}

func (w *gasWorld) checkedStep() {
	if w.every(20) {
		w.Refill(w.buyer, USDTPool)
	}
	w.Step()
	for _, asset := range EthereumAssets {
		w.checkPool(asset)
		w.checkCredits(asset)
	}
	w.checkPayees()
	if w.Round%(5*MarketMinute) == 0 {
		if err := w.State.Check(); err != nil {
			w.violated("the state is valid", "%v", err)
		}
	}
}

// checkPool requires that the hot vaults and the deposit addresses really hold what a pool owes.
func (w *gasWorld) checkPool(asset string) {
	var c fixed.Calc
	height := w.FinalHeight() + 1 // The ledger has booked the transactions up to this block.
	held := w.BalanceAt(asset, w.Vault(Ethereum, address.RoleHot).Address, height)
	for _, vault := range CustodyOf(w.State).RetiredVaults(Ethereum, address.RoleHot) {
		held = c.Add(held, w.BalanceAt(asset, vault.Address, height))
	}
	if asset == "eth" {
		for _, at := range w.addresses {
			held = c.Add(held, w.BalanceAt(asset, at, height).Min(w.State.SenderOn(Ethereum, at).Unswept))
		}
	}
	p := At(&w.State.Pools, asset)
	if owed := c.Add(c.Add(p.Cash, p.Reserved), p.Suspended); held.Less(owed) || !p.FeeLosses.IsZero() || !p.Deficit.IsZero() {
		w.violated("no pool pays for gas", "%s lacks %g on the chain, with fee losses of %g and a deficit of %g",
			asset, w.Coins(asset, LessOrZero(owed, held)), w.Coins(asset, p.FeeLosses), w.Coins(asset, p.Deficit))
	}
	if halt := w.State.OutflowsHalt + w.State.HaltOf(asset); halt != "" {
		w.violated("nothing halts", "%s: %+v", halt, At(&w.State.Solvency, asset).Newest)
	}
}

func (w *gasWorld) checkCredits(asset string) {
	const law = "nobody is credited more than arrived"
	var c fixed.Calc
	counted, total := map[string]fixed.Int{}, fixed.Int{}
	for _, in := range w.State.Inflows.All() {
		if in.Asset == asset && in.MergedInto == "" {
			counted[in.Address] = c.Add(counted[in.Address], c.Add(in.Amount, in.Fee))
		}
	}
	for _, at := range w.addresses {
		if total = c.Add(total, w.sent[at][asset]); w.sent[at][asset].Less(counted[at]) {
			w.violated(law, "%.8s received %s %s, but %s are counted", at, w.sent[at][asset], asset, counted[at])
		}
	}
	if credited := At(&w.State.Pools, asset).Credited; total.Less(credited) {
		w.violated(law, "%s %s arrived, but the pool has credited %s", total, asset, credited)
	}
}

func (w *gasWorld) checkPayees() {
	for _, id := range w.payouts {
		o := At(&w.State.Outflows, id)
		got := w.Balance(o.Asset, o.To)
		if unpaid := o.State == Queued || o.State == Refunded; got.IsZero() && o.State == Paid || !got.IsZero() && (unpaid || got != o.Net) {
			w.violated("a payout is paid once", "outflow %d of %s %s is %s, and its payee has %s", id, o.Net, o.Asset, o.State, got)
		}
		if o.State == Refunded && !w.refused[o.To] && w.outageUntil == 0 && !w.Charged[id].IsZero() {
			w.violated("only a refused payout is given up", "outflow %d was canceled and refunded", id)
		}
	}
}

// unfinished names something that has yet to complete, or returns "". A sweep may stay unmined if
// its address holds nothing that is worth one.
func (w *gasWorld) unfinished() string {
	open := Keys(&w.State.Queue)
	for _, b := range w.Payments() {
		open = append(open, b.Outflows...)
	}
	for _, id := range slices.Concat(w.payouts, open) {
		if o := At(&w.State.Outflows, id); o.State != Paid && o.State != Refunded && (o.Kind != OutflowSweep || w.Mined[o.Batch]) {
			return fmt.Sprintf("outflow %d (%v) is %s, refused %t", id, o.Kind, o.State, w.refused[o.To])
		}
	}
	for _, at := range w.addresses {
		from := w.State.SenderOn(Ethereum, at)
		uncounted := w.Coins("eth", LessOrZero(w.sent[at]["eth"], from.Received))
		unswept, tokens := w.Coins("eth", from.Unswept)+w.Coins("eth", from.Uncredited), w.Coins(USDTPool, w.Balance(USDTPool, at))
		if uncounted+unswept > sweepableCoins["eth"] || tokens > sweepableCoins[USDTPool] {
			return fmt.Sprintf("%.8s holds %g uncounted ETH, %g unswept ETH and %g USDT", at, uncounted, unswept, tokens)
		}
	}
	if unmoved := w.State.Unmoved(); len(unmoved) > 0 {
		return fmt.Sprint("retired keys hold funds on ", unmoved)
	}
	return ""
}

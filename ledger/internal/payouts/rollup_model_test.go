package payouts_test

import (
	"fmt"
	"maps"
	"slices"
	"testing"

	. "github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	. "github.com/coffer-network/coffer/ledger/internal/ledgertest"
)

const (
	network      = "base"
	networkCAIP2 = "eip155:1338"
	networkEther = "eth.base"
	networkToken = "usdc.base"
	networkRate  = Gwei / 100 // the base fee, and a tenth of it is the tip
)

func networkParam(kind string) ChainParam {
	return ChainParam{Name: network, Kind: kind, CAIP2: networkCAIP2, Sweep: 1, MinRate: 1, MinTip: 1, MaxRate: 20 * Gwei, Float: Num(OneEther)}
}

// withNetwork lists a network whose token has the same contract address as the one on Ethereum.
func withNetwork(kind string) func(*Genesis) {
	return func(g *Genesis) {
		listing := g.Listing().With([]ChainParam{networkParam(kind)}, []AssetParam{
			{ID: networkEther, Symbol: "ETH", Decimals: 18, Chain: network, Gas: 21_000},
			{ID: networkToken, Symbol: "USDC", Decimals: 6, Chain: network, Token: TokenContract, Gas: 100_000, Stable: true},
		})
		ether, token := g.Pools[0], g.Pools[1]
		ether.Asset, ether.MinWithdraw, token.Asset = networkEther, Num("10000000000000000"), networkToken
		g.Chains, g.Assets, g.Pools = listing.Chains, listing.Assets, []PoolParam{g.Pools[0], ether, token, g.Pools[1]}
	}
}

// rollup is a cluster beside a network that keeps its own balances and nonces, and admits transactions by the
// rules of its kind.
type rollup struct {
	*Cluster
	kind    string
	data    uint64 // the data fee that it charges, and that members report unless they lag
	reports uint64 // if not 0, the data fee that members report
	down    bool
	btcUSD  uint64
	wei     map[string]fixed.Int
	nonces  map[string]uint64
	outcome func(Outflow) Outcome // nil means that every payment succeeds
	finals  []FinalFact           // of the last round's transactions
}

func newRollup(t *testing.T, kind string, change ...func(*Genesis)) *rollup {
	NeedsRules(t, EVMNetworks.Since())
	r := &rollup{
		Cluster: Running(t, append([]func(*Genesis){Soon, withNetwork(kind)}, change...)...), kind: kind, btcUSD: 50_000,
		data: map[string]uint64{address.KindOP: 3_000 * Gwei, address.KindNitro: 150_000}[kind],
		wei:  map[string]fixed.Int{}, nonces: map[string]uint64{},
	}
	r.run(1)
	for _, role := range address.FamilyOf(network).Vaults {
		r.wei[r.vault(role).Address] = Num(OneEther)
		r.All(KindFloat, FloatFact{Chain: network, Address: r.vault(role).Address, Amount: Num(OneEther)})
	}
	return r
}

func (r *rollup) vault(role string) Sender {
	w, _ := r.State.Vault(network, role)
	return r.State.SenderOn(network, w.Address)
}

func (r *rollup) addressOf(w Wallet) string {
	at, _ := r.State.AddressOf(AccountOf(r.Cluster, w), network, PurposeSupply)
	return at.Address
}

// run lets rounds of 15 seconds pass. A transaction is mined in one round and final in the next.
func (r *rollup) run(rounds int) {
	for range rounds {
		r.Tick(15_000)
		fees := []FeeReport{{Chain: Bitcoin, Rate: 2_000}, {Chain: Ethereum, Rate: Gwei, Tip: Gwei}, {Chain: network, Rate: networkRate, Tip: networkRate / 10, Data: r.data}}
		if r.reports != 0 {
			fees[2].Data = r.reports
		}
		r.Some(3, KindFee, fees)
		var prices []PriceReport
		for _, a := range r.State.Assets {
			usd := map[string]uint64{"BTC": r.btcUSD, "ETH": 2_500, "USDC": 1, "USDT": 1}[a.Symbol]
			prices = append(prices, PriceReport{Asset: a.ID, Round: r.State.Time() / 15, Price: fixed.New(usd * 1e8), Observed: r.State.Millis})
		}
		r.Some(3, KindPrice, prices)
		if r.down {
			continue
		}
		r.Mine(network, 75)
		for _, f := range r.finals {
			r.Some(3, KindFinal, f)
		}
		r.finals = nil
		for _, b := range r.Payments() {
			if b.Chain == network && b.Spent == nil {
				r.execute(b)
			}
		}
	}
}

// execute mines the newest transaction of a batch, if the network admits it.
func (r *rollup) execute(b Batch) {
	tx, outcome := b.Newest().Ethereum, OutcomePaid
	if b.Newest().Cancels() {
		outcome = OutcomeSelf
	} else if r.outcome != nil {
		outcome = r.outcome(At(&r.State.Outflows, b.Outflows[0]))
	}
	used, beside := uint64(21_000), uint64(0)
	if len(tx.Data) > 0 {
		used = TokenTransferGas
	}
	if r.kind == address.KindNitro {
		used += r.data
	} else {
		beside = r.data
	}
	needs := Must(fixed.Add(tx.Value, fixed.New(tx.Gas*tx.FeeCap+beside)))
	if outcome == 0 || tx.ChainID != 1338 || tx.Sequence != r.nonces[tx.From] || tx.Gas < used || r.wei[tx.From].Less(needs) {
		return
	}
	if outcome == OutcomeReverted {
		used = tx.Gas
	}
	spent, final := r.SpentFact(b), r.FinalFact(b, outcome)
	final.Fee = fixed.New(used*min(tx.FeeCap, networkRate+tx.Tip) + beside)
	r.nonces[tx.From]++
	r.wei[tx.From] = Must(fixed.Sub(r.wei[tx.From], Must(fixed.Add(tx.Value, final.Fee))))
	r.wei[tx.To] = Must(fixed.Add(r.wei[tx.To], tx.Value))
	r.Some(3, KindSpent, spent)
	r.finals = append(r.finals, final)
}

// sendEther attests a deposit of ether at a wallet's address.
func (r *rollup) sendEther(w Wallet, wei string) {
	at, height := r.addressOf(w), At(&r.State.Tips, network).Height
	r.wei[at] = Must(fixed.Add(r.wei[at], Num(wei)))
	total, _ := r.State.NativeReceivedOn(network, at, height, r.wei[at])
	r.Some(3, KindInflow, InflowFact{Chain: network, ID: NativeIDOn(network, at, height), Address: at, Asset: networkEther, Amount: total, Height: height, Block: "final"})
}

// sendTokens attests a deposit of the listed token at a wallet's address, and returns its ID.
func (r *rollup) sendTokens(w Wallet, units string) string {
	f := r.InflowTo(AccountOf(r.Cluster, w), networkToken, PurposeSupply, units)
	f.ID = address.OnNetwork(network, "0x"+f.ID)
	r.Some(3, KindInflow, f)
	return f.ID
}

// user opens an account with one ether and 10,000 tokens on the network.
func (r *rollup) user(i int) Wallet {
	w := ETHWallet(i)
	r.Open(w)
	r.sendEther(w, OneEther)
	r.sendTokens(w, "10000000000")
	r.run(9)
	return w
}

func (r *rollup) payout(action, pool, units string) address.Command {
	cmd := r.Payout(action, pool, units, PayeeETH, fmt.Sprint(Must(fixed.DivFloor(Num(units), fixed.New(10)))))
	cmd.To.Reference = "1338"
	return cmd
}

// take requests a payout on the network, and returns its ID.
func (r *rollup) take(w Wallet, action, pool, units string) uint64 {
	r.T.Helper()
	r.Accepts(w, r.payout(action, pool, units))
	return r.State.NextOutflow - 1
}

// checkBooks compares the ledger with the network's balances and nonces. Nothing may be under way.
func (r *rollup) checkBooks() {
	r.T.Helper()
	if len(r.Payments()) > 0 || r.State.OutflowsHalt != "" || r.State.HaltOf(networkToken) != "" {
		r.T.Fatalf("%d batches are open; halts: %q %q", len(r.Payments()), r.State.OutflowsHalt, r.State.HaltOf(networkToken))
	}
	if held := Must(fixed.Add(r.wei[r.vault(address.RoleHot).Address], r.wei[r.vault(address.RoleGas).Address])); held != r.State.Books(networkEther) {
		r.T.Errorf("the vaults hold %s wei, but the books say %s", held, r.State.Books(networkEther))
	}
	for _, at := range slices.Sorted(maps.Keys(r.nonces)) {
		from := r.State.SenderOn(network, at)
		if from.Next != r.nonces[at] || from.Open+from.GasOpen != 0 || from.Network != "" && from.Float != r.wei[at] {
			r.T.Errorf("%s has the nonce %d and %s wei, but its record is %+v", at, r.nonces[at], r.wei[at], from)
		}
		if onEthereum, _ := r.State.Senders.Get(at); from.Network != "" && onEthereum != (Sender{}) {
			r.T.Errorf("%s has a record on Ethereum: %+v", at, onEthereum)
		}
	}
}

package payouts_test

import (
	"strings"
	"testing"

	. "github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	. "github.com/coffer-network/coffer/ledger/internal/ledgertest"
)

func listProposal(c ChainParam) Proposal {
	return Proposal{Kind: ProposeChain, Text: "because", Add: &Addition{Chain: &c}}
}

func TestVotedNetworkSharesAccountsButNotVaults(t *testing.T) {
	NeedsRules(t, EVMNetworks.Since())
	c := Running(t, func(g *Genesis) { g.Params.SetSeconds = 5 })
	id := c.Open(ETHWallet(1))
	c.Voted(listProposal(networkParam(address.KindOP)))
	c.Tick(1000)
	c.Restart()
	for _, purpose := range []Purpose{PurposeSupply, PurposeRepay} {
		first, _ := c.State.AddressOf(id, Ethereum, purpose)
		if second, _ := c.State.AddressOf(id, network, purpose); second.Address != first.Address || second.Chain != network || second.Path != first.Path {
			t.Errorf("the address is %+v on Ethereum and %+v on the network", first, second)
		}
	}
	for _, role := range address.FamilyOf(network).Vaults {
		first, _ := c.State.Vault(Ethereum, role)
		if second, ok := c.State.Vault(network, role); !ok || second.Address == first.Address {
			t.Errorf("the %s vault on the network is %q, and %s on Ethereum", role, second.Address, first.Address)
		}
	}
}

func TestInvalidNetworksAreNotListed(t *testing.T) {
	NeedsRules(t, EVMNetworks.Since())
	c := Running(t)
	for want, change := range map[string]func(*ChainParam){
		"evm, op or nitro":    func(p *ChainParam) { p.Kind = "zk" },
		"not known":           func(p *ChainParam) { p.Kind = "" },
		"reserved":            func(p *ChainParam) { p.Name = Solana },
		"begin with a letter": func(p *ChainParam) { p.Name = "0xbase" },
		"from a-z":            func(p *ChainParam) { p.Name = "base/2" },
		"such as eip155":      func(p *ChainParam) { p.CAIP2 = "eip155:01337" },
		"already listed":      func(p *ChainParam) { p.CAIP2 = EthereumCAIP2 },
		"own finality":        func(p *ChainParam) { p.Final = 12 },
	} {
		p := networkParam(address.KindOP)
		change(&p)
		if err := c.State.MayAdd(Addition{Chain: &p}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%+v: %v, want %q", p, err, want)
		}
	}
	g, _ := NewGenesis()
	withNetwork(address.KindEVM)(&g)
	if g.Chains[0].CAIP2 = EthereumCAIP2; g.Validate() == nil {
		t.Error("a genesis lists Ethereum under two names, so that one signature would be valid on both")
	}
}

func TestEarlierVersionsRejectNetworkFieldsAsTheirReleasesDo(t *testing.T) {
	c := Running(t, UnderRules(3))
	asset := Addition{Asset: &AssetParam{ID: "usdt0.eth", Symbol: "USDT0", PricedAs: "USDT", Chain: Ethereum, Token: PayeeETH, Gas: 1}, Pool: &PoolParam{Asset: "usdt0.eth"}}
	for what, code := range map[string]Code{
		"kind":     c.Propose(0, listProposal(networkParam(address.KindOP))),
		"price":    c.Propose(0, Proposal{Kind: ProposeAsset, Text: "because", Add: &asset}),
		"data fee": c.Say(0, KindFee, []FeeReport{{Chain: Ethereum, Rate: Gwei, Data: 1}}),
	} {
		if code != Malformed {
			t.Errorf("%s: %s", what, code)
		}
	}
}

func TestBooksMatchEveryKindOfNetwork(t *testing.T) {
	for _, kind := range []string{address.KindEVM, address.KindOP, address.KindNitro} {
		t.Run(kind, func(t *testing.T) {
			r := newRollup(t, kind)
			w := r.user(1)
			ether, token := r.take(w, address.ActionWithdraw, networkEther, "500000000000000000"), r.take(w, address.ActionWithdraw, networkToken, "1000000000")
			r.run(3)
			if r.StateOf(ether) != Paid || r.StateOf(token) != Paid {
				t.Errorf("the payouts are %s and %s", r.StateOf(ether), r.StateOf(token))
			}
			r.checkBooks()
			r.Restart()
		})
	}
}

func TestOneTransactionHashIsADepositOnEachNetwork(t *testing.T) {
	r := newRollup(t, address.KindOP)
	id := r.Open(ETHWallet(1))
	there := r.sendTokens(ETHWallet(1), "1000000000")
	here := r.InflowTo(id, "usdt.eth", PurposeSupply, "1000000000")
	_, here.ID = address.CutNetwork(there)
	r.Some(3, KindInflow, here)
	if !r.State.Counted(here.ID) || !r.State.Counted(there) {
		t.Error("one of the deposits is not counted")
	}
	bare := r.InflowTo(id, networkToken, PurposeSupply, "1")
	if code := r.Say(0, KindInflow, bare); code != Malformed {
		t.Errorf("a deposit whose ID does not name its network: %s", code)
	}
}

func TestBumpRaisesTheGasLimitWithTheDataFee(t *testing.T) {
	r := newRollup(t, address.KindNitro)
	w := r.user(1)
	r.reports, r.data = r.data, 5*r.data
	payout := r.take(w, address.ActionWithdraw, networkToken, "1000000000")
	if r.run(3); r.StateOf(payout) != Planned {
		t.Fatalf("the payout with too little gas is %s", r.StateOf(payout))
	}
	r.reports = 0
	if r.run(14); r.StateOf(payout) != Paid {
		t.Errorf("the payout is %s after a bump", r.StateOf(payout))
	}
	r.checkBooks()
}

func TestCancelPaysTheDataFee(t *testing.T) {
	r := newRollup(t, address.KindNitro)
	w := r.user(1)
	r.outcome = func(Outflow) Outcome { return 0 }
	payout := r.take(w, address.ActionWithdraw, networkToken, "1000000000")
	r.run(1)
	r.Carried(ActProposal(ProposeCancel, OutflowAct{Batch: r.Payment().ID, Outcome: VoteRefund}))
	if r.run(3); r.StateOf(payout) != Refunded {
		t.Errorf("the payout is %s", r.StateOf(payout))
	}
	r.checkBooks()
}

// No transaction can limit the OP Stack's data fee, and a solvency check may come before the final fact.
func TestFloatBearsADataFeeBeyondTheReserve(t *testing.T) {
	r := newRollup(t, address.KindOP)
	w := r.user(1)
	r.reports, r.data = r.data, 1_000*r.data
	cash := At(&r.State.Pools, networkEther).Cash
	r.take(w, address.ActionWithdraw, networkEther, "500000000000000000")
	r.run(1)
	r.Mine(network, 75)
	held := Must(fixed.Add(r.wei[r.vault(address.RoleHot).Address], r.wei[r.vault(address.RoleGas).Address]))
	r.Tick(60_000)
	check := At(&r.State.Solvency, networkEther).Open
	r.Some(3, KindBalance, BalanceFact{Asset: networkEther, Asked: check.Asked, Height: check.Height, Block: "final", Amount: held, AtGas: r.wei[r.vault(address.RoleGas).Address]})
	r.run(1)
	r.checkBooks()
	if p := At(&r.State.Pools, networkEther); !p.Deficit.IsZero() || p.Cash != Must(fixed.Sub(cash, Num("500000000000000000"))) {
		t.Errorf("the pool has paid for the fee: cash %s of %s, deficit %s", p.Cash, cash, p.Deficit)
	}
}

func TestOutageStopsOneNetworkAndDelaysItsLiquidations(t *testing.T) {
	r := newRollup(t, address.KindOP, func(g *Genesis) { g.Chains[0].OutageSeconds, g.Params.OutageGraceSeconds = 60, 600 })
	lender, borrower := r.user(1), BTCWallet(2)
	id := r.Open(borrower)
	r.Deposit(id, "btc", PurposeSupply, "20000000")
	r.take(borrower, address.ActionBorrow, networkToken, "7400000000")
	r.run(3)

	r.down = true
	r.run(5)
	if code := r.Ask(lender, r.payout(address.ActionWithdraw, networkToken, "1000000000")); code != Halted || !r.State.Stalled(network) {
		t.Errorf("a withdrawal during the outage: %s", code)
	}
	if _, _, code := r.State.Quote("usdt.eth", PayeeETH, Num("1000000000")); code != OK {
		t.Errorf("a payout on Ethereum during the outage: %s", code)
	}
	for _, r.btcUSD = range []uint64{48_000, 46_000} {
		r.run(1)
	}
	r.run(50) // longer than the grace period
	if why, _ := r.State.LiquidationDelay(id); why != DelayOutage {
		t.Errorf("the liquidation is delayed by %q", why)
	}

	r.down = false
	r.run(1)
	if why, _ := r.State.LiquidationDelay(id); why != DelayOutage || r.State.Stalled(network) {
		t.Errorf("right after the outage, the liquidation is delayed by %q", why)
	}
	r.run(42)
	if why, _ := r.State.LiquidationDelay(id); why != "" {
		t.Errorf("after the grace period, the liquidation is delayed by %q", why)
	}
}

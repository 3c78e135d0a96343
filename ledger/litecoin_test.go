package ledger_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/btcsuite/btcd/btcutil/base58"
	"github.com/coffer-network/coffer/internal/ledgerdriver"
	. "github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	. "github.com/coffer-network/coffer/ledger/internal/ledgertest"
)

const (
	litecoinDust  = 5_460
	litecoinFinal = 24
	litecoinRate  = 10_000
)

func withLitecoin(g *Genesis) { ledgerdriver.AddLitecoin(g, g.Pools[0]) }

// utxoCluster is a cluster with Bitcoin and Litecoin, and one account.
type utxoCluster struct {
	*seats
	wallet  Wallet
	account AccountID
}

func newUTXOCluster(t *testing.T, change ...func(*Genesis)) utxoCluster {
	t.Helper()
	c := utxoCluster{seats: seated(t, append([]func(*Genesis){Soon, withLitecoin}, change...)...), wallet: BTCWallet(2)}
	c.Mine(Litecoin, 5_000)
	c.account = c.Open(c.wallet)
	c.report()
	return c
}

// report has members attest fresh fee rates and prices.
func (c utxoCluster) report() {
	c.Refresh()
	c.All(KindFee, []FeeReport{{Chain: Bitcoin, Rate: 2_000}, {Chain: Ethereum, Rate: Gwei, Tip: Gwei}, {Chain: Litecoin, Rate: litecoinRate}})
	if Has(&c.State.Pools, Litecoin) {
		c.All(KindPrice, []PriceReport{{Asset: Litecoin, Round: c.State.Time() / 15, Price: fixed.New(100e8), Observed: c.State.Millis}})
	}
}

// supply makes a final deposit, and returns its outpoint.
func (c utxoCluster) supply(chain string, units uint64) string {
	f := c.Deposit(c.account, chain, PurposeSupply, fmt.Sprint(units))
	c.Mine(chain, litecoinFinal)
	return f.ID
}

// withdraw asks for a payout and lets the ledger plan it.
func (c utxoCluster) withdraw(chain string, units uint64) uint64 {
	c.T.Helper()
	id, to := c.State.NextOutflow, map[string]string{Bitcoin: PayeeBTC(1), Litecoin: PayeeLTC(1)}[chain]
	c.Accepts(c.wallet, c.Payout(address.ActionWithdraw, chain, fmt.Sprint(units), to, "50000"))
	c.Tick(1_000)
	return id
}

// confirm makes one transaction of a batch final.
func (c utxoCluster) confirm(b Batch, a Attempt) {
	f := FinalFact{
		Batch: b.ID, Body: a.Body, Outcome: OutcomePaid, TxID: a.Bitcoin.TxID(), Fee: fixed.New(a.Bitcoin.Fee),
		Height: At(&c.State.Tips, b.Chain).Height + 1, Block: "block",
	}
	if a.Cancels() {
		f.Outcome = OutcomeSelf
	}
	c.All(KindSpent, ledgerdriver.Spent(f))
	c.Mine(b.Chain, litecoinFinal)
	c.All(KindFinal, f)
}

// drain confirms the transactions of all chains until a condition holds.
func (c utxoCluster) drain(done func() bool) {
	c.T.Helper()
	for range 80 {
		if done() {
			return
		}
		c.report()
		for _, b := range c.Payments() {
			switch {
			case IsUTXO(b.Chain):
				c.confirm(b, b.Newest())
			case b.Newest().Cancels():
				c.All(KindFinal, c.FinalFact(b, OutcomeSelf))
			default:
				c.Pay(b)
			}
		}
		for _, chain := range c.State.Chains {
			c.Mine(chain.Name, 2)
		}
	}
	c.T.Fatalf("still open: %+v, %+v", c.Payments(), c.State.Quenched)
}

func (c utxoCluster) coinsOn(chain string) []string {
	return slices.DeleteFunc(Keys(&c.State.Coins), func(id string) bool { return strings.HasPrefix(id, "ltc:") != (chain == Litecoin) })
}

func TestLitecoinListingIsChecked(t *testing.T) {
	const main = "bip122:12a765e31ffd4059bada1e25190f6e98"
	for want, change := range map[string]func(*Genesis, *ChainParam, *AssetParam){
		"":                         func(_ *Genesis, c *ChainParam, _ *AssetParam) { c.CAIP2 = main },
		"not known":                func(g *Genesis, _ *ChainParam, _ *AssetParam) { g.Version = 4 },
		"of a Litecoin network":    func(_ *Genesis, c *ChainParam, _ *AssetParam) { c.CAIP2 = Must(address.BitcoinChain(address.Signet)) },
		"between 24 and":           func(_ *Genesis, c *ChainParam, _ *AssetParam) { c.CAIP2, c.Final = main, 23 },
		"between 6 and":            func(_ *Genesis, c *ChainParam, _ *AssetParam) { c.Final = 5 },
		"Float must be 0":          func(_ *Genesis, c *ChainParam, _ *AssetParam) { c.Float = fixed.New(1) },
		"Taproot must be true":     func(_ *Genesis, c *ChainParam, _ *AssetParam) { c.Taproot = false },
		"8 decimals":               func(_ *Genesis, _ *ChainParam, a *AssetParam) { a.Decimals = 6 },
		"needs that ID":            func(_ *Genesis, _ *ChainParam, a *AssetParam) { a.Chain, a.Gas = Ethereum, 1 },
		"supported signature sche": func(g *Genesis, _ *ChainParam, _ *AssetParam) { g.Wallets = []string{main} },
	} {
		g, _ := NewGenesis()
		withLitecoin(&g)
		change(&g, &g.Chains[2], &g.Assets[2])
		if err := g.Validate(); (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}

	litecoin, _ := ledgerdriver.Litecoin()
	g, _ := NewGenesis()
	bitcoin := g.Chains[0]
	bitcoin.CAIP2, g.Chains, g.Assets, g.Pools = litecoin.CAIP2, g.Chains[1:], g.Assets[1:], g.Pools[1:]
	if s := Must(NewState(g)); s.MayAdd(Addition{Chain: &bitcoin}) == nil || s.MayAdd(Addition{Chain: &litecoin}) != nil {
		t.Error("Litecoin's network must be listed as ltc, and not as btc")
	}
	g.Assets[1].ID, g.Pools[0].Asset = Litecoin, Litecoin
	if Must(NewState(g)).MayAdd(Addition{Chain: &litecoin}) == nil {
		t.Error("Litecoin can be listed although a token has the ID of its coin")
	}
}

func TestLitecoinDepositsCountOnlyWhenFinalAndAboveDust(t *testing.T) {
	c := newUTXOCluster(t, func(g *Genesis) { g.Params.MinCoin = 1_000 })
	for _, total := range []uint64{1, 1e8, 1e15} {
		if depth := c.State.InflowDepth(Litecoin, total); depth != litecoinFinal {
			t.Errorf("deposits of %d count at depth %d", total, depth)
		}
	}
	if least, _ := c.State.SweepLeast("", Litecoin); least != fixed.New(litecoinDust) {
		t.Errorf("the smallest deposit is said to be %s", least)
	}
	for units, want := range map[uint64]InflowState{litecoinDust - 1: InflowSmall, litecoinDust: InflowCredited} {
		if got := At(&c.State.Inflows, c.supply(Litecoin, units)).State; got != want {
			t.Errorf("a deposit of %d has the state %d, want %d", units, got, want)
		}
	}
}

// No payout, change or heir is below the dust limit, whatever is left of a coin.
func TestLitecoinPlansNoDust(t *testing.T) {
	const coin = 200_000
	start := newUTXOCluster(t)
	start.supply(Litecoin, coin)
	planned := map[AttemptKind]int{}
	for _, left := range []uint64{0, 1, 545, 546, 5_000, 5_001, litecoinDust - 1, litecoinDust, 6_100, 7_000, 9_000, 50_001, coin - 60_000} {
		c := utxoCluster{&seats{start.Apart(), start.known}, start.wallet, start.account}
		b := c.BatchOf(c.withdraw(Litecoin, coin-left))
		for range 4 {
			c.Mine(Litecoin, 6)
			c.report()
		}
		c.Agreed(ProposeCancel, OutflowAct{Batch: b.ID, Outcome: VoteRequeue})
		for _, a := range At(&c.State.Batches, b.ID).Attempts {
			planned[a.Kind]++
			if slices.ContainsFunc(a.Bitcoin.Outputs, func(o BitcoinOut) bool { return o.Sats < litecoinDust }) {
				t.Errorf("with %d left: %+v", left, a.Bitcoin.Outputs)
			}
		}
	}
	if planned[AttemptFirst] == 0 || planned[AttemptBump] == 0 || planned[AttemptCancel] == 0 {
		t.Errorf("planned only %v", planned)
	}

	for net, want := range map[uint64]Code{litecoinDust - 1: BelowMin, litecoinDust: OK} {
		c := start.Apart()
		if code := c.Ask(start.wallet, c.Payout(address.ActionWithdraw, Litecoin, fmt.Sprint(net+2_000), PayeeLTC(1), "2000")); code != want {
			t.Errorf("a payout that may leave %d: %s, want %s", net, code, want)
		}
	}

	small := newUTXOCluster(t)
	small.supply(Litecoin, 7_000)
	id := small.State.NextOutflow
	small.Accepts(small.wallet, small.Payout(address.ActionWithdraw, Litecoin, "7000", PayeeLTC(1), "1500"))
	small.Tick(1_000)
	small.Agreed(ProposeCancel, OutflowAct{Batch: small.BatchOf(id).ID, Outcome: VoteRequeue})
	if a := small.BatchOf(id).Newest(); a.Cancels() {
		t.Errorf("a coin that cannot pay for an heir was cancelled to %+v", a.Bitcoin.Outputs)
	}
}

// Litecoin's nodes refuse replacements by default, so any of a batch's transactions may be the one that confirms.
func TestLitecoinPayoutSettlesOnceWhicheverTransactionConfirms(t *testing.T) {
	for body, name := range []string{"first", "bump", "cancel"} {
		t.Run(name, func(t *testing.T) {
			c := newUTXOCluster(t)
			c.supply(Litecoin, 10e8)
			id := c.withdraw(Litecoin, 1e8)
			c.MineSlowly(Litecoin, 6)
			c.report()
			c.Tick(1_000)
			c.Agreed(ProposeCancel, OutflowAct{Batch: c.BatchOf(id).ID, Outcome: VoteRequeue})
			b := c.BatchOf(id)
			a, ok := b.Body(uint64(body))
			if !ok || a.Cancels() != (name == "cancel") {
				t.Fatalf("attempts %+v", b.Attempts)
			}
			c.confirm(b, a)
			c.drain(func() bool { return At(&c.State.Outflows, id).State == Paid && len(c.Payments()) == 0 })
			if p := At(&c.State.Pools, Litecoin); p.PaidOut != fixed.New(1e8) || c.State.HaltCause("") != "" || c.State.HaltOf(Litecoin) != "" {
				t.Errorf("paid out %s, with the halt %q", p.PaidOut, c.State.HaltCause(""))
			}
		})
	}
}

func TestSameOutpointOnBothChains(t *testing.T) {
	c := newUTXOCluster(t)
	outpoint := strings.Repeat("ab", 32) + ":0"
	deposit := func(chain string) Code {
		f := c.InflowTo(c.account, chain, PurposeSupply, "100000000")
		f.ID = address.OnNetwork(chain, outpoint)
		return c.Say(0, KindInflow, f)
	}
	fund := func(chain string) {
		f := c.InflowTo(c.account, chain, PurposeSupply, "100000000")
		f.ID = address.OnNetwork(chain, outpoint)
		c.All(KindInflow, f)
		c.Mine(chain, 100)
	}

	// The Bitcoin deposit is spent and archived, and leaves a tombstone.
	fund(Bitcoin)
	b := c.BatchOf(c.withdraw(Bitcoin, 1e7))
	c.confirm(b, b.Newest())
	for range 40 {
		if c.Pass(86_400); !Has(&c.State.Inflows, outpoint) {
			break
		}
	}
	if Has(&c.State.Inflows, outpoint) || deposit(Bitcoin) != DuplicateInflow {
		t.Fatal("the Bitcoin deposit has no tombstone")
	}
	bare := c.InflowTo(c.account, Litecoin, PurposeSupply, "100000000")
	if bare.ID = outpoint; c.Say(0, KindInflow, bare) != Malformed {
		t.Error("a Litecoin deposit may lack its prefix")
	}
	fund(Litecoin)
	if got := c.coinsOn(Litecoin); !slices.Equal(got, []string{"ltc:" + outpoint}) {
		t.Fatalf("Litecoin has the coins %v", got)
	}

	// A spend of that outpoint on the other chain means nothing.
	for _, f := range []ForeignFact{{Chain: Bitcoin, Resource: outpoint}, {Chain: Bitcoin, Resource: "ltc:" + outpoint}, {Chain: Litecoin, Resource: c.coinsOn(Bitcoin)[0]}} {
		f.TxID, f.Height, f.Block = "other", 1, "block"
		if c.All(KindForeign, f); c.State.OutflowsHalt != "" || c.State.Coins.Len() != 2 {
			t.Fatalf("after %+v, the halt is %q", f, c.State.OutflowsHalt)
		}
	}
	bitcoin := c.State.Books(Bitcoin)
	c.All(KindForeign, ForeignFact{Chain: Litecoin, Resource: "ltc:" + outpoint, TxID: "theft", Height: 5_100, Block: "block"})
	if lost := At(&c.State.Pools, Litecoin).Deficit; lost != fixed.New(1e8) || c.State.Books(Bitcoin) != bitcoin || c.State.OutflowsHalt == "" {
		t.Errorf("after a theft of LTC, its deficit is %s, and Bitcoin's books have %s instead of %s", lost, c.State.Books(Bitcoin), bitcoin)
	}
}

func TestLitecoinPayeesAreCheckedBeforeTheDebit(t *testing.T) {
	c := newUTXOCluster(t, func(g *Genesis) { g.Chains[2].CAIP2 = Must(address.UTXOCAIP2(address.Litecoin)) })
	c.supply(Litecoin, 10e8)
	chain, _ := c.State.Chain(Litecoin)
	hash, pub := SeedOf("payee", 0)[:20], BTCWallet(7).Key.PubKey().SerializeCompressed()
	for payee, want := range map[string]Code{
		base58.CheckEncode(hash, 48):                       OK,
		base58.CheckEncode(hash, 50):                       OK,
		Must(address.P2WPKH(address.Litecoin, pub)):        OK,
		base58.CheckEncode(hash, 5):                        DestinationRefused,
		base58.CheckEncode(hash, 0):                        DestinationRefused,
		Must(address.P2WPKH(address.Mainnet, pub)):         DestinationRefused,
		Must(address.P2WPKH(address.LitecoinTestnet, pub)): DestinationRefused,
		"ltcmweb1" + strings.Repeat("qz", 56):              DestinationRefused,
	} {
		apart := c.Apart()
		cmd := c.Payout(address.ActionWithdraw, Litecoin, "100000000", payee, "50000")
		cmd.To = Must(address.SplitCAIP10(chain.CAIP2 + ":" + payee))
		code := apart.Ask(c.wallet, cmd)
		if debited := At(&apart.State.Pools, Litecoin).Reserved; code != want || debited.IsZero() == (want == OK) {
			t.Errorf("%s: %s with a debit of %s, want %s", payee, code, debited, want)
		}
	}
}

func TestLitecoinAddressesCannotSignRedeemOrRefundEscrows(t *testing.T) {
	guardians, _ := ledgerdriver.Seeds("litecoin").EscrowGuardians(3)
	c := newUTXOCluster(t, func(g *Genesis) { ledgerdriver.EnableEscrows(&g.Params, guardians, 2) })
	c.Deposit(c.account, USDTPool, PurposeSupply, "100000000000")
	c.report()
	litecoin := Must(address.ParseCAIP10(ledgerdriver.LitecoinCAIP2 + ":" + PayeeLTC(1)))

	holder := BTCWallet(1001)
	open := holder.Sign(c.Text(Wallet{ID: litecoin}, address.Command{Action: address.ActionOpenAccount}))
	if code := c.Run(Command{Intent: open}); code != Malformed || address.VerifySigner(open.Scheme, litecoin, []byte(open.Text), open.Signature, address.Extras{}) {
		t.Errorf("a Litecoin signer: %s", code)
	}
	for to, allowed := range map[address.CAIP10]bool{holder.ID: true, litecoin: false} {
		redeem := c.wallet.Sign(c.Text(c.wallet, address.Command{Action: address.ActionRedeem, To: to}))
		if _, _, err := c.State.Redeems(*redeem); (err == nil) != allowed {
			t.Errorf("Redeem to %s: %v", to, err)
		}
		apart := c.Apart()
		code := apart.Ask(holder, ledgerdriver.OpenEscrow(c.State.Grammar(), holder.Key, EthereumPayee(PayeeETH), to), func(cmd *address.Command) {
			cmd.Account = address.EscrowID(cmd.Cluster, cmd.Signer, cmd.Nonce)
		})
		if (code == OK) != allowed {
			t.Errorf("an escrow with a refund to %s: %s", to, code)
		}
		for _, e := range apart.State.Escrows.All() {
			terms := e.Contract.Terms
			if terms.RefundTo = litecoin.String(); terms.Check() == nil {
				t.Error("the terms of an escrow allow a refund on Litecoin")
			}
		}
	}
}

func TestDeepForkOfLitecoinHaltsOnlyLitecoin(t *testing.T) {
	c := newUTXOCluster(t)
	c.supply(Bitcoin, 1e8)
	c.supply(Litecoin, 10e8)
	mined := c.BatchOf(c.withdraw(Litecoin, 1e8))
	c.All(KindSpent, c.SpentFact(mined))
	c.All(KindDeepFork, DeepForkFact{Chain: Litecoin})
	if c.State.OutflowsHalt != "" || c.State.HaltOf(Bitcoin) != "" || c.State.HaltOf(Litecoin) == "" || !Has(&c.State.OnHold, mined.ID) {
		t.Fatalf("halts %q and %+v", c.State.OutflowsHalt, c.State.HaltedChains)
	}
	if o := At(&c.State.Outflows, c.withdraw(Bitcoin, 1e7)); o.State != Planned {
		t.Errorf("a Bitcoin payout is %s", o.State)
	}
}

func TestRotationMovesBothChains(t *testing.T) {
	c := newUTXOCluster(t)
	old := []string{c.supply(Bitcoin, 1e8), c.supply(Litecoin, 10e8), c.supply(Litecoin, 5e8)}
	late := c.InflowTo(c.account, Litecoin, PurposeSupply, "300000000")
	c.Rekey()
	if unmoved := c.State.Unmoved(); !slices.Contains(unmoved, Bitcoin) || !slices.Contains(unmoved, Litecoin) {
		t.Fatalf("unmoved: %v", unmoved)
	}
	if c.All(KindInflow, late); At(&c.State.Inflows, late.ID).State != InflowWaiting {
		t.Fatal("a deposit to a retired address is credited before its move")
	}
	c.drain(func() bool {
		return !slices.ContainsFunc(c.State.Unmoved(), IsUTXO) && At(&c.State.Inflows, late.ID).State == InflowCredited
	})
	for id, k := range c.State.Coins.All() {
		if vault, _ := c.State.Vault(k.Chain(), address.RoleMinter); slices.Contains(old, id) || k.Address != vault.Address {
			t.Errorf("%+v is not at the new vault", k)
		}
	}
}

// A disaster recovery spends back the coins of both chains, each up to its own height. A lost
// history's payout on Litecoin is a loss of that pool only, which the change and the vote make good.
func TestDisasterRecoveryCoversBothChains(t *testing.T) {
	c := newUTXOCluster(t)
	old := []string{c.supply(Bitcoin, 1e8), c.supply(Litecoin, 10e8), c.supply(Litecoin, 5e8)}
	c.quenched()
	c.refreshed()

	height := At(&c.State.Tips, Litecoin).Height
	vault, _ := c.State.Vault(Litecoin, address.RoleMinter)
	c.All(KindForeign, ForeignFact{Chain: Litecoin, Resource: old[2], TxID: "hidden", Height: height, Block: "b"})
	c.Some(3, KindInflow, InflowFact{
		Chain: Litecoin, ID: "ltc:" + strings.Repeat("cd", 32) + ":1", Address: vault.Address, Asset: Litecoin, Amount: fixed.New(4e8), Height: height, Block: "b",
	})
	debited(c.Cluster, OutflowAct{Account: c.account, Asset: Litecoin, Amount: fixed.New(1e8), TxID: "hidden"})
	want := OpenLoss{Spent: fixed.New(5e8), Uncovered: fixed.New(5e8), Regained: fixed.New(5e8)}
	if h := c.State.LostHistory; h.Losses.Get(Litecoin, h.Loss) != want || h.Loss != (OpenLoss{}) {
		t.Errorf("the open losses are %+v on Bitcoin and %+v on Litecoin", h.Loss, h.Losses.Get(Litecoin, h.Loss))
	}
	c.Restart()
	c.Unhalt()
	c.drain(func() bool { return !c.State.Quenching() })
	c.Tick(1_000)
	if slices.ContainsFunc(old, func(id string) bool { return Has(&c.State.Coins, id) }) {
		t.Errorf("old coins remain among %v", Keys(&c.State.Coins))
	}
	if p := At(&c.State.Pools, Litecoin); !p.Treasury.Losses.IsZero() || c.State.LostHistory.Losses.Get(Litecoin, OpenLoss{}) != (OpenLoss{}) {
		t.Errorf("the treasury has lost %s", p.Treasury.Losses)
	}
}

package ledger

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"os"
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/core"
)

// This file runs a ledger with the settings of the model genesis, beside chains that take their
// usual time. Ethereum mines a transaction only if it pays the base fee, and keeps real balances.

// Time passes in rounds of 15 seconds.
const (
	marketMinute = 4
	marketHour   = 60 * marketMinute
	marketDay    = 24 * marketHour
)

const (
	tokenTransferGas = 52_022 // to a recipient without tokens
	solanaPaymentFee = markerFor + 10_000
)

// marketDelays are the rounds from a transaction's plan until it can be mined, and from then until it is final.
var marketDelays = map[string]struct{ mined, final int }{
	Bitcoin: {10 * marketMinute, 50 * marketMinute}, Ethereum: {1, 14 * marketMinute}, Solana: {1, 1}, ICP: {1, 1},
}

// modelSettings reads the numbers of the chains, the pools and Params from the model genesis, as it
// is written for main networks and without guardians.
func modelSettings(g *Genesis) {
	fourChains(g)
	g.Assets = slices.DeleteFunc(g.Assets, func(a AssetParam) bool { return a.ID == "usdc.icp" })
	g.Pools, g.Params = nil, Params{}
	model, _, _ := strings.Cut(string(must(os.ReadFile("../cmd/coffer/internal/operation/genesismodel.toml"))), "{{- if .Guardians}}")
	model = regexp.MustCompile(`\{\{if \.Test\}\}[^{]*\{\{else\}\}([^{]*)\{\{end\}\}`).ReplaceAllString(model, "$1")
	setting := regexp.MustCompile(`^(\w+) = '?([\w.%]+)'?( |$)`)
	var section string
	var into reflect.Value
	for line := range strings.SplitSeq(model, "\n") {
		m := setting.FindStringSubmatch(line)
		switch {
		case line == "[Params]":
			section, into = line, reflect.ValueOf(&g.Params).Elem()
		case strings.HasPrefix(line, "["):
			section, into = line, reflect.Value{}
		case m == nil:
		case section == "[[Chains]]" && m[1] == "Name":
			into = reflect.ValueOf(&g.Chains[slices.IndexFunc(g.Chains, func(c ChainParam) bool { return c.Name == m[2] })]).Elem()
		case section == "[[Pools]]" && m[1] == "Asset":
			g.Pools = append(g.Pools, PoolParam{Asset: m[2]})
			into = reflect.ValueOf(&g.Pools[len(g.Pools)-1]).Elem()
		case into.IsValid() && m[1] != "Taproot":
			setModelValue(into.FieldByName(m[1]), m[1], m[2])
		}
	}
	slices.SortFunc(g.Pools, func(a, b PoolParam) int { return strings.Compare(a.Asset, b.Asset) })
}

func setModelValue(field reflect.Value, name, value string) {
	text, percent := strings.CutSuffix(strings.ReplaceAll(value, "_", ""), "%")
	if field.Kind() != reflect.Uint64 {
		field.Set(reflect.ValueOf(n(text)))
		return
	}
	number := must(strconv.ParseFloat(text, 64))
	if percent {
		number *= 100
	}
	if name == "Bonus" {
		number += core.BpsScale
	}
	field.SetUint(uint64(math.Round(number)))
}

type market struct {
	*cluster
	round       int
	price       map[string]float64 // USD
	gwei, tip   float64            // Ethereum's base fee and tip
	due         map[int][]func()
	mined       map[uint64]bool      // batches
	charged     map[uint64]fixed.Int // what Ethereum took, by outflow
	ether       map[string]fixed.Int // on the chain, by vault
	etherAt     map[uint64][2]fixed.Int
	users       int
	weighsEther bool // members attest the vaults' ether, one round late
}

type marketUser struct {
	wallet
	id AccountID
}

// trusting skips signatures, which would take most of a long run's time.
type trusting struct{}

func (trusting) Verdict(SignatureCheck) bool { return true }

func newMarket(t *testing.T, change ...func(*Genesis)) *market {
	m := &market{
		cluster: running(t, append([]func(*Genesis){modelSettings}, change...)...), gwei: 1, tip: 0.01,
		price: map[string]float64{"btc": 100_000, "eth": 4_000, "sol": 200, "icp": 5, "usdt.eth": 1, "usdc.sol": 1},
		due:   map[int][]func(){}, mined: map[uint64]bool{}, charged: map[uint64]fixed.Int{}, ether: map[string]fixed.Int{}, etherAt: map[uint64][2]fixed.Int{},
	}
	for _, role := range address.ChainOf(Ethereum).Vaults {
		m.ether[m.vault(Ethereum, role).Address] = m.vault(Ethereum, role).Float
	}
	m.run(16 * marketMinute)
	sol, _ := m.s.Chain(Solana)
	m.attest(KindFloat, FloatFact{Chain: Solana, Address: m.vault(Solana, address.RoleHot).Address, Amount: sol.Float})
	t.Cleanup(func() {
		if err := m.s.Check(); err != nil || m.s.OutflowsHalt != "" || m.s.HaltOf("eth") != "" {
			t.Errorf("invalid or halted state: %v %s %s", err, m.s.OutflowsHalt, m.s.HaltOf("eth"))
		}
	})
	return m
}

func (m *market) vault(chain, role string) Sender {
	w, _ := m.s.Vault(chain, role)
	return m.s.Senders.at(w.Address)
}

func (m *market) apply(cmd Command) Code {
	x := &execution{s: m.s, verdicts: trusting{}}
	code := x.apply(cmd)
	m.s.Accounts.rw.Fold()
	if m.s.Height++; len(x.panics) > 0 {
		m.t.Fatal(x.panics)
	}
	return code
}

// attest has a quorum attest the body.
func (m *market) attest(kind Kind, body any) {
	raw := Marshal(body)
	for _, k := range m.keys[:3] {
		m.seq++
		if code := m.apply(Command{Attestation: &Attestation{Cluster: m.s.Cluster, Member: idOf(k), Seq: m.seq, Kind: kind, Body: raw}}); code != OK {
			m.t.Fatalf("%+v: %s", body, code)
		}
	}
}

func (m *market) request(u marketUser, cmd address.Command) Code {
	return m.apply(Command{Intent: &Intent{Text: m.text(u.wallet, cmd), Scheme: address.SchemeEIP191, Signature: "0x" + strings.Repeat("1b", 65)}})
}

func (m *market) ok(code Code) {
	if m.t.Helper(); code != OK {
		m.t.Fatal(code)
	}
}

func (m *market) after(rounds int, f func()) {
	m.due[m.round+rounds] = append(m.due[m.round+rounds], f)
}

func (m *market) run(rounds int) {
	for range rounds {
		m.step()
	}
}

// until runs until a condition holds, and returns false if that takes more rounds than the limit.
func (m *market) until(limit int, done func() bool) bool {
	for end := m.round + limit; !done(); m.step() {
		if m.round == end {
			return false
		}
	}
	return true
}

func (m *market) ethereumHeight() uint64 { return 1_000 + uint64(m.round) }

// finalHeight is what members report as Ethereum's height. Facts about later blocks are a round ahead of it.
func (m *market) finalHeight() uint64 {
	return m.ethereumHeight() - uint64(marketDelays[Ethereum].mined+marketDelays[Ethereum].final) - 1
}

func (m *market) step() {
	m.round++
	r := uint64(m.round)
	m.attest(KindHeight, []HeightReport{
		{Chain: Bitcoin, Height: 200 + r/40, Hash: "b"}, {Chain: Ethereum, Height: m.finalHeight(), Hash: "e"},
		{Chain: ICP, Height: r, Hash: "i"}, {Chain: Solana, Height: r * RecentEvery, Hash: "s"},
	})
	m.attest(KindClock, Clock{Millis: m.s.Millis + 7_500})
	if r%marketMinute == 1 {
		m.attest(KindFee, []FeeReport{
			{Chain: Bitcoin, Rate: 5_000}, {Chain: Ethereum, Rate: uint64(m.gwei * gweiCore), Tip: uint64(m.tip * gweiCore)},
			{Chain: ICP, Rate: 1}, {Chain: Solana, Rate: 1_000, Tip: markerFor},
		})
	}
	m.attest(KindRecent, RecentFact{Chain: Solana, Height: r * RecentEvery, Hash: address.SolanaAddress(seedOf("block", m.round))})
	m.attest(KindClock, Clock{Millis: m.s.Millis + 7_500})
	var prices []PriceReport
	for _, a := range m.s.Assets {
		if usd := m.price[a.ID]; usd > 0 {
			prices = append(prices, PriceReport{Asset: a.ID, Round: m.s.Time() / 15, Price: fixed.New(uint64(usd * 1e8)), Observed: m.s.Millis})
		}
	}
	m.attest(KindPrice, prices)
	for _, f := range m.due[m.round] {
		f()
	}
	delete(m.due, m.round)
	m.weighEther()
	m.estimateGas()
	m.mineBlocks()
}

func (m *market) estimateGas() {
	var estimates []GasReport
	asks := m.s.GasAsks()
	for _, of := range slices.Sorted(maps.Keys(asks)) {
		need := map[string]uint64{ICP: icpFee, Solana: solanaPaymentFee}[asks[of].Chain]
		if need == 0 && len(asks[of].Data) > 0 {
			need = tokenTransferGas + tokenTransferGas/64 // An estimate is a little too high.
		}
		estimates = append(estimates, GasReport{Of: of, Gas: cmp.Or(need, 21_000)})
	}
	for some := range slices.Chunk(estimates, core.MaxReports) {
		m.attest(KindGas, some)
	}
}

func (m *market) weighEther() {
	if c := m.s.Solvency.at("eth").Open; m.weighsEther && c != nil && len(c.At) == 0 && m.round%marketMinute == 3 {
		at := m.etherAt[c.Height]
		m.attest(KindBalance, BalanceFact{Asset: "eth", Asked: c.Asked, Height: c.Height, Block: "e", Amount: must(fixed.Add(at[0], at[1])), AtGas: at[1]})
	}
}

// mineBlocks confirms the newest transaction of each batch that a chain accepts.
func (m *market) mineBlocks() {
	stuck := map[string]bool{} // Ethereum senders with an underpriced transaction
	for id := range m.s.Live.All() {
		b := m.s.Batches.at(id)
		if b.Kind != BatchPay || m.mined[id] {
			continue
		}
		spent, final := m.spentFact(b), m.finalFact(b, OutcomePaid)
		if spent.Body, final.Body = b.Newest().Body, b.Newest().Body; b.Newest().Cancels() {
			final.Outcome = OutcomeSelf
		}
		switch tx := b.Newest().Ethereum; {
		case tx != nil && (stuck[tx.From] || float64(tx.FeeCap) < m.gwei*gweiCore):
			stuck[tx.From] = true
			continue
		case tx != nil:
			final.Fee, spent.Height, final.Height = m.executeOnEthereum(tx), m.ethereumHeight(), m.ethereumHeight()
			m.charged[b.Outflows[0]] = final.Fee
		case b.Chain == Solana:
			final.Fee = fixed.New(solanaPaymentFee)
		case b.Chain == ICP:
			final.Fee = fixed.New(icpFee)
		}
		m.mined[id] = true
		delay := marketDelays[b.Chain]
		m.after(delay.mined, func() { m.attest(KindSpent, spent) })
		m.after(delay.mined+delay.final, func() { m.attest(KindFinal, final) })
	}
	m.etherAt[m.ethereumHeight()] = [2]fixed.Int{m.ether[m.vault(Ethereum, address.RoleHot).Address], m.ether[m.vault(Ethereum, address.RoleGas).Address]}
}

// executeOnEthereum moves the vaults' ether, and returns the fee.
func (m *market) executeOnEthereum(tx *EthereumTx) fixed.Int {
	used := uint64(21_000)
	if len(tx.Data) > 0 {
		used = tokenTransferGas
	}
	fee := must(fixed.Mul(fixed.New(used), fixed.New(min(tx.FeeCap, uint64(m.gwei*gweiCore)+tx.Tip))))
	if had, isVault := m.ether[tx.From]; isVault {
		left, err := fixed.Sub(had, must(fixed.Add(fee, tx.Value)))
		if err != nil {
			m.t.Fatalf("a vault with %s wei cannot pay for %+v", had, tx)
		}
		m.ether[tx.From] = left
	}
	if had, isVault := m.ether[tx.To]; isVault {
		m.ether[tx.To] = must(fixed.Add(had, tx.Value))
	}
	return fee
}

func (m *market) coins(asset string, v fixed.Int) float64 {
	return must(strconv.ParseFloat(v.String(), 64)) / math.Pow10(int(m.s.Pools.at(asset).Decimals))
}

func (m *market) units(asset string, coins float64) string {
	return fmt.Sprintf("%.0f", math.Floor(coins*math.Pow10(int(m.s.Pools.at(asset).Decimals))))
}

func (m *market) has(u marketUser, asset string) float64 {
	return m.coins(asset, lendingOf(m.s).SuppliedIn(u.id, asset))
}

// user opens an account and sends it a deposit.
func (m *market) user(asset string, coins float64) marketUser {
	m.users++
	u := marketUser{wallet: ethWallet(m.users)}
	u.id = accountOf(m.cluster, u.wallet)
	m.ok(m.request(u, address.Command{Action: address.ActionOpenAccount}))
	m.send(u, asset, coins)
	return u
}

// funded is user, and waits until the deposit is credited and has reached a vault.
func (m *market) funded(asset string, coins float64) marketUser {
	u := m.user(asset, coins)
	if !m.until(2*marketHour, func() bool { return !m.s.MaxWithdraw(u.id, asset).IsZero() && m.s.Pools.at(asset).Unswept.IsZero() }) {
		m.t.Fatalf("%g %s are not credited", coins, asset)
	}
	m.step() // until the sweep's block is reported as final
	return u
}

func (m *market) send(u marketUser, asset string, coins float64) {
	f := m.inflowTo(u.id, asset, PurposeSupply, m.units(asset, coins))
	if asset == "eth" {
		f.Height = m.finalHeight()
		f.ID, f.Amount = NativeID(f.Address, f.Height), must(fixed.Add(f.Amount, m.s.Senders.at(f.Address).Received))
	}
	m.attest(KindInflow, f)
}

// payout is a borrow or a withdrawal whose Max fee is a quarter of its amount.
func (m *market) payout(action, asset string, coins float64) address.Command {
	g := m.s.Grammar()
	to := map[string]string{Bitcoin: payeeBTC(1), Ethereum: payeeETH, Solana: payeeSOL, ICP: payeeICP}[m.s.Pools.at(asset).Chain]
	return address.Command{
		Action: action, Pool: asset, Amount: g.Amount(asset, m.units(asset, coins)), MaxFee: g.Amount(asset, m.units(asset, coins/4)),
		To: must(address.SplitCAIP10(g.Pools[asset].Chain + ":" + to)),
	}
}

// take requests a payout, and returns its outflow.
func (m *market) take(u marketUser, action, asset string, coins float64) uint64 {
	m.t.Helper()
	m.ok(m.request(u, m.payout(action, asset, coins)))
	return m.s.NextOutflow - 1
}

func (m *market) paidWithin(rounds int, outflow uint64) bool {
	return m.until(rounds, func() bool { return m.state(outflow) == Paid })
}

func (m *market) refill(u marketUser, pool string) Code {
	return m.request(u, address.Command{Action: address.ActionRefillFloat, Pool: pool, Amount: m.s.Grammar().MaxAmount(pool)})
}

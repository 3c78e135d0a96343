package ledgertest

import (
	"fmt"
	"maps"
	"math"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/coffer-network/coffer/internal/ledgerdriver"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/core"
)

// This file runs a ledger with the settings of the model genesis, beside chains that take their
// usual time. Ethereum is modeled in market_ethereum.go, and its observers in market_members.go.

// Time passes in rounds of 15 seconds.
const (
	MarketMinute = 4
	MarketHour   = 60 * MarketMinute
	MarketDay    = 24 * MarketHour
)

const (
	TokenTransferGas = 52_022  // to a recipient without tokens
	ForkedTokenGas   = 150_000 // the same, assumed after a fork that raises the gas of new storage
	solanaPaymentFee = MarkerFor + 10_000
)

// marketDelays are the rounds from a transaction's plan until it can be mined, and from then until it is final.
var marketDelays = map[string]struct{ mined, final int }{
	ledger.Bitcoin: {10 * MarketMinute, 50 * MarketMinute}, ledger.Ethereum: {1, 14 * MarketMinute}, ledger.Solana: {1, 1}, ledger.ICP: {1, 1},
}

// modelSettings reads the numbers of the chains, the pools and Params from the model genesis, as it
// is written for main networks, and without guardians and Litecoin.
func modelSettings(g *ledger.Genesis) {
	FourChains(g)
	g.Assets = slices.DeleteFunc(g.Assets, func(a ledger.AssetParam) bool { return a.ID == "usdc.icp" })
	g.Pools, g.Params = nil, ledger.Params{}
	model, _, _ := strings.Cut(string(Must(os.ReadFile(modelFile()))), "{{- if .Guardians}}")
	model = regexp.MustCompile(`\{\{if \.Test\}\}[^{]*\{\{else\}\}([^{]*)\{\{end\}\}`).ReplaceAllString(model, "$1")
	model = regexp.MustCompile(`(?s)\{\{- \w+ \.Litecoin\}\}.*?\n\{\{(- )?end\}\}`).ReplaceAllString(model, "")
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
			into = reflect.ValueOf(&g.Chains[slices.IndexFunc(g.Chains, func(c ledger.ChainParam) bool { return c.Name == m[2] })]).Elem()
		case section == "[[Pools]]" && m[1] == "Asset":
			g.Pools = append(g.Pools, ledger.PoolParam{Asset: m[2]})
			into = reflect.ValueOf(&g.Pools[len(g.Pools)-1]).Elem()
		case into.IsValid() && m[1] != "Taproot":
			setModelValue(into.FieldByName(m[1]), m[1], m[2])
		}
	}
	slices.SortFunc(g.Pools, func(a, b ledger.PoolParam) int { return strings.Compare(a.Asset, b.Asset) })
}

// ModelGenesis returns a genesis with the settings of the model genesis.
func ModelGenesis() ledger.Genesis {
	g, _ := NewGenesis()
	modelSettings(&g)
	return g
}

// modelFile returns the path of the model genesis. Tests run in the directory of their own package.
func modelFile() string {
	dir := Must(os.Getwd())
	for filepath.Base(dir) != "ledger" && dir != filepath.Dir(dir) {
		dir = filepath.Dir(dir)
	}
	return filepath.Join(dir, "..", "cmd", "coffer", "internal", "operation", "genesismodel.toml")
}

func setModelValue(field reflect.Value, name, value string) {
	text, percent := strings.CutSuffix(strings.ReplaceAll(value, "_", ""), "%")
	if field.Kind() != reflect.Uint64 {
		field.Set(reflect.ValueOf(Num(text)))
		return
	}
	number := Must(strconv.ParseFloat(text, 64))
	if percent {
		number *= 100
	}
	if name == "Bonus" {
		number += core.BpsScale
	}
	field.SetUint(uint64(math.Round(number)))
}

type Market struct {
	*Cluster
	Observe func(*ledger.State, ledger.Result) // It is optional, and sees the commands that Attest and Request apply.

	Round     int
	Price     map[string]float64 // USD
	Gwei, Tip float64            // Ethereum's base fee and tip
	TokenGas  uint64             // of a token transfer, if it is not TokenTransferGas
	due       map[int][]func()
	Mined     map[uint64]bool      // by batch; a test can set it to keep the chain from mining a batch
	Charged   map[uint64]fixed.Int // what Ethereum took, by outflow
	users     int
	ethereum  ethereumChain
	signed    map[uint64][]ledger.Batch // by batch: as it was when each transaction was signed, highest fee cap first

	// WeighsEther has members reconcile Ethereum's assets, and sign only while custody is proven.
	WeighsEther bool
	// Refuses is optional, and reports whether Ethereum leaves a transaction unmined at any price.
	// The transaction stays in the mempool, so its replacement must still outbid it.
	Refuses func(*ledger.EthereumTx) bool
}

type MarketUser struct {
	Wallet
	ID ledger.AccountID
}

func NewMarket(t testing.TB, change ...func(*ledger.Genesis)) *Market {
	m := &Market{
		Cluster: Running(t, append([]func(*ledger.Genesis){modelSettings}, change...)...), Gwei: 1, Tip: 0.01,
		Price: map[string]float64{"btc": 100_000, "eth": 4_000, "sol": 200, "icp": 5, "usdt.eth": 1, "usdc.sol": 1},
		due:   map[int][]func(){}, Mined: map[uint64]bool{}, Charged: map[uint64]fixed.Int{}, ethereum: newEthereumChain(), signed: map[uint64][]ledger.Batch{},
	}
	for _, role := range address.ChainOf(ledger.Ethereum).Vaults {
		vault := m.Vault(ledger.Ethereum, role)
		m.ethereum.credit(holding{"eth", vault.Address}, 0, vault.Float)
	}
	m.Run(16 * MarketMinute)
	sol, _ := m.State.Chain(ledger.Solana)
	m.Attest(ledger.KindFloat, ledger.FloatFact{Chain: ledger.Solana, Address: m.Vault(ledger.Solana, address.RoleHot).Address, Amount: sol.Float})
	t.Cleanup(func() {
		if err := m.State.Check(); err != nil || m.State.OutflowsHalt != "" || m.State.HaltOf("eth") != "" {
			t.Errorf("invalid or halted state: %v %s %s", err, m.State.OutflowsHalt, m.State.HaltOf("eth"))
		}
	})
	return m
}

func (m *Market) Vault(chain, role string) ledger.Sender {
	w, _ := m.State.Vault(chain, role)
	return CustodyOf(m.State).Senders.At(w.Address)
}

func (m *Market) apply(cmd ledger.Command) ledger.Code {
	r := m.State.Simulate(cmd, ledgerdriver.SkipSignatures{})
	if len(r.Panics) > 0 {
		m.T.Fatal(r.Panics)
	}
	if m.Observe != nil {
		r.Header.Height = m.State.Height
		m.Observe(m.State, r)
	}
	return r.Code
}

// Attest has a quorum attest the body.
func (m *Market) Attest(kind ledger.Kind, body any) {
	raw := ledger.Marshal(body)
	for _, k := range m.Keys[:3] {
		m.Seq++
		if code := m.apply(ledger.Command{Attestation: &ledger.Attestation{Cluster: m.State.Cluster, Member: IDOf(k), Seq: m.Seq, Kind: kind, Body: raw}}); code != ledger.OK {
			m.T.Fatalf("%+v: %s", body, code)
		}
	}
}

func (m *Market) Request(u MarketUser, cmd address.Command) ledger.Code {
	return m.apply(ledger.Command{Intent: &ledger.Intent{Text: m.Text(u.Wallet, cmd), Scheme: address.SchemeEIP191, Signature: "0x" + strings.Repeat("1b", 65)}})
}

func (m *Market) Ok(code ledger.Code) {
	if m.T.Helper(); code != ledger.OK {
		m.T.Fatal(code)
	}
}

func (m *Market) after(rounds int, f func()) {
	m.due[m.Round+rounds] = append(m.due[m.Round+rounds], f)
}

func (m *Market) Run(rounds int) {
	for range rounds {
		m.Step()
	}
}

// Until runs until a condition holds, and returns false if that takes more rounds than the limit.
func (m *Market) Until(limit int, done func() bool) bool {
	for end := m.Round + limit; !done(); m.Step() {
		if m.Round == end {
			return false
		}
	}
	return true
}

func (m *Market) EthereumHeight() uint64 { return 1_000 + uint64(m.Round) }

// FinalHeight returns the Ethereum height that members report. Facts about later blocks are a round ahead of it.
func (m *Market) FinalHeight() uint64 {
	return m.EthereumHeight() - uint64(marketDelays[ledger.Ethereum].mined+marketDelays[ledger.Ethereum].final) - 1
}

func (m *Market) Step() {
	m.Round++
	r := uint64(m.Round)
	m.Attest(ledger.KindHeight, []ledger.HeightReport{
		{Chain: ledger.Bitcoin, Height: 200 + r/40, Hash: "b"}, {Chain: ledger.Ethereum, Height: m.FinalHeight(), Hash: "e"},
		{Chain: ledger.ICP, Height: r, Hash: "i"}, {Chain: ledger.Solana, Height: r * ledger.RecentEvery, Hash: "s"},
	})
	m.Attest(ledger.KindClock, ledger.Clock{Millis: m.State.Millis + 7_500})
	if r%MarketMinute == 1 {
		m.Attest(ledger.KindFee, []ledger.FeeReport{
			{Chain: ledger.Bitcoin, Rate: 5_000}, m.ethereumFee(),
			{Chain: ledger.ICP, Rate: 1}, {Chain: ledger.Solana, Rate: 1_000, Tip: MarkerFor},
		})
	}
	m.Attest(ledger.KindRecent, ledger.RecentFact{Chain: ledger.Solana, Height: r * ledger.RecentEvery, Hash: address.SolanaAddress(SeedOf("block", m.Round))})
	m.Attest(ledger.KindClock, ledger.Clock{Millis: m.State.Millis + 7_500})
	var prices []ledger.PriceReport
	for _, a := range m.State.Assets {
		if usd := m.Price[a.ID]; usd > 0 {
			prices = append(prices, ledger.PriceReport{Asset: a.ID, Round: m.State.Time() / 15, Price: fixed.New(uint64(usd * 1e8)), Observed: m.State.Millis})
		}
	}
	m.Attest(ledger.KindPrice, prices)
	for _, f := range m.due[m.Round] {
		f()
	}
	delete(m.due, m.Round)
	m.observeEthereum()
	m.EstimateGas()
	m.MineBlocks()
}

func (m *Market) EstimateGas() {
	var estimates []ledger.GasReport
	asks := m.State.GasAsks()
	for _, of := range slices.Sorted(maps.Keys(asks)) {
		need := map[string]uint64{ledger.ICP: ICPFee, ledger.Solana: solanaPaymentFee}[asks[of].Chain]
		if need == 0 {
			need = m.estimateOnEthereum(asks[of])
		}
		estimates = append(estimates, ledger.GasReport{Of: of, Gas: need})
	}
	for some := range slices.Chunk(estimates, core.MaxReports) {
		m.Attest(ledger.KindGas, some)
	}
}

// MineBlocks broadcasts the transactions of the open batches, and mines what the chains accept.
func (m *Market) MineBlocks() {
	for id := range m.State.Live.All() {
		b := At(&m.State.Batches, id)
		if b.Kind != ledger.BatchPay || m.Mined[id] {
			continue
		}
		if b.Chain == ledger.Ethereum {
			m.broadcast(b)
			continue
		}
		final := m.FinalFact(b, ledger.OutcomePaid)
		if b.Newest().Cancels() {
			final.Outcome = ledger.OutcomeSelf
		}
		switch b.Chain {
		case ledger.Solana:
			final.Fee = fixed.New(solanaPaymentFee)
		case ledger.ICP:
			final.Fee = fixed.New(ICPFee)
		}
		m.confirm(b.Chain, final)
	}
	m.mineEthereum()
}

// confirm has members attest a mined transaction, and later its finality.
func (m *Market) confirm(chain string, final ledger.FinalFact) {
	m.Mined[final.Batch] = true
	delay := marketDelays[chain]
	m.after(delay.mined, func() { m.Attest(ledger.KindSpent, ledgerdriver.Spent(final)) })
	m.after(delay.mined+delay.final, func() { m.Attest(ledger.KindFinal, final) })
}

// Rotate votes for a key rotation and activates the new keys. The following rounds move the funds.
func (m *Market) Rotate() {
	m.Estimating = true // The market's members estimate gas, not those of the Cluster.
	m.Tick(1_000)       // A rotation needs the fourth member, which is otherwise silent.
	m.Rekey()
	m.Estimating = false
}

func (m *Market) Coins(asset string, v fixed.Int) float64 {
	return Must(strconv.ParseFloat(v.String(), 64)) / math.Pow10(int(At(&m.State.Pools, asset).Decimals))
}

func (m *Market) Units(asset string, coins float64) string {
	return fmt.Sprintf("%.0f", math.Floor(coins*math.Pow10(int(At(&m.State.Pools, asset).Decimals))))
}

func (m *Market) Has(u MarketUser, asset string) float64 {
	return m.Coins(asset, LendingOf(m.State).SuppliedIn(u.ID, asset))
}

// User opens an account and sends it a deposit.
func (m *Market) User(asset string, coins float64) MarketUser {
	m.users++
	u := MarketUser{Wallet: ETHWallet(m.users)}
	u.ID = AccountOf(m.Cluster, u.Wallet)
	m.Ok(m.Request(u, address.Command{Action: address.ActionOpenAccount}))
	m.Send(u, asset, coins)
	return u
}

// Funded is like User, but waits until the deposit is credited and has reached a vault.
func (m *Market) Funded(asset string, coins float64) MarketUser {
	u := m.User(asset, coins)
	if !m.Until(2*MarketHour, func() bool {
		return !m.State.MaxWithdraw(u.ID, asset).IsZero() && At(&m.State.Pools, asset).Unswept.IsZero()
	}) {
		m.T.Fatalf("%g %s are not credited", coins, asset)
	}
	m.Step() // until the sweep's block is reported as final
	return u
}

// Send makes a deposit that members can attest at once. On Ethereum it is placed in the newest final block.
func (m *Market) Send(u MarketUser, asset string, coins float64) {
	f := m.InflowTo(u.ID, asset, ledger.PurposeSupply, m.Units(asset, coins))
	if f.Chain == ledger.Ethereum {
		m.ethereum.credit(holding{asset, f.Address}, m.FinalHeight(), f.Amount)
	}
	if asset == "eth" {
		m.countEther(f.Address)
		return
	}
	m.Attest(ledger.KindInflow, f)
}

// Liquidate requests the largest possible liquidation of a borrower.
func (m *Market) Liquidate(by, borrower MarketUser, debt, collateral string) ledger.Code {
	g := m.State.Grammar()
	return m.Request(by, address.Command{
		Action: address.ActionLiquidate, Pool: debt, CollateralPool: collateral, Amount: g.MaxAmount(debt), MaxFee: g.Amount(collateral, "0"),
		Borrower: address.AccountID(m.State.Genesis.ClusterName(), borrower.Wallet.ID),
	})
}

// Payout returns a borrow or a withdrawal whose Max fee is a quarter of its amount.
func (m *Market) Payout(action, asset string, coins float64) address.Command {
	g := m.State.Grammar()
	to := map[string]string{ledger.Bitcoin: PayeeBTC(1), ledger.Ethereum: PayeeETH, ledger.Solana: PayeeSOL, ledger.ICP: PayeeICP}[At(&m.State.Pools, asset).Chain]
	return address.Command{
		Action: action, Pool: asset, Amount: g.Amount(asset, m.Units(asset, coins)), MaxFee: g.Amount(asset, m.Units(asset, coins/4)),
		To: Must(address.SplitCAIP10(g.Pools[asset].Chain + ":" + to)),
	}
}

// Take requests a payout, and returns its outflow.
func (m *Market) Take(u MarketUser, action, asset string, coins float64) uint64 {
	m.T.Helper()
	m.Ok(m.Request(u, m.Payout(action, asset, coins)))
	return m.State.NextOutflow - 1
}

func (m *Market) PaidWithin(rounds int, outflow uint64) bool {
	return m.Until(rounds, func() bool { return m.StateOf(outflow) == ledger.Paid })
}

func (m *Market) Refill(u MarketUser, pool string) ledger.Code {
	return m.Request(u, address.Command{Action: address.ActionRefillFloat, Pool: pool, Amount: m.State.Grammar().MaxAmount(pool)})
}

const USDTPool = "usdt.eth"

func ShortDelays(g *ledger.Genesis) { g.Params.SetSeconds = 60 }

var WholePrices = map[string]uint64{
	"btc": 50_000e8, "eth": 2_500e8, "icp": 5e8, "sol": 150e8, "usdc.icp": 1e8, "usdc.sol": 1e8, "usdt.eth": 1e8,
}

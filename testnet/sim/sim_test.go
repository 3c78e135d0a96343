package sim

import (
	"flag"
	"maps"
	"runtime/debug"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/coffer-network/coffer/internal/series"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/fixed"
)

var (
	seeds = flag.Int("seeds", series.Of(0, 2), "random runs besides the fixed one")
	first = flag.Uint64("seed", 1, "first seed of them")
	steps = flag.Int("steps", 900, "steps of a run, before it comes to rest")
)

// The runs allocate much and keep little. Collecting less often keeps the package within the default timeout.
func TestMain(m *testing.M) {
	debug.SetGCPercent(400)
	m.Run()
}

// fixedSeed is the run that everybody has in common.
const fixedSeed = 2026

// long is how many steps a run has: with -short half as many.
func long(n int) int {
	if testing.Short() {
		return n / 2
	}
	return n
}

// few is how many random runs there are besides the fixed one: with -short none.
func few(n int) int {
	if testing.Short() {
		return 0
	}
	return n
}

// TestSim is the oracle of spec outflows §10: no outflow paid twice, each paid
// or refunded at rest, every replica the same, and nobody blamed who is honest: seen
// failing with a quorum of f in ledger.blame ("is blamed and honest").
func TestSim(t *testing.T) {
	t.Parallel()
	configs := []Config{{Seed: fixedSeed, Steps: long(*steps)}}
	for i := range uint64(few(*seeds)) {
		configs = append(configs, Config{Seed: *first + i, Steps: long(*steps)})
	}
	cover(t, configs, func(all Totals) map[string]int {
		counts := map[string]int{
			"payout": all.Paid, "kill": all.Kills, "reorganisation": all.Reorgs, "retry": all.Retries, "restart": all.Restarts,
			"blame": all.Blamed, "numbered payout": all.NumberedPaid,
			"deposit of LTC": all.LitecoinCredited, "payout of LTC": all.LitecoinPaid, "outpoint on both UTXO chains": all.SharedOutpoints,
		}
		if len(configs) > 1 {
			maps.Copy(counts, map[string]int{
				"HOLD": all.Holds, "booked gift": all.Booked, "granted loan": all.LoansGranted, "locked bond": all.BondsLocked,
			})
		}
		return counts
	})
}

func TestProtocolUpgrade(t *testing.T) {
	t.Parallel()
	length := long(*steps / 2)
	for name, cfg := range map[string]Config{
		"from the previous version, while paying": {Rules: ledger.NewestRules - 1, upgradeAt: length * 2 / 3},
		"from the first version, without keys":    {Rules: ledger.FirstRules},
	} {
		t.Run(name, func(t *testing.T) {
			cfg.Seed, cfg.Steps = fixedSeed, length
			cover(t, []Config{cfg}, func(all Totals) map[string]int {
				return map[string]int{"upgrade": all.Upgrades, "payout": all.Paid, "numbered deposit": all.NumberedDeposits}
			})
		})
	}
}

// spareRuns bounds the runs that cover adds.
const spareRuns = 4

// cover runs the configurations, and fails if one of the counts is zero in the end. Any change to
// the ledger changes what a seed leads to, so while a count is zero, cover repeats the first
// configuration with further seeds. These are 48 apart, which gives them the same genesis options.
func cover(t *testing.T, configs []Config, counts func(Totals) map[string]int) {
	t.Helper()
	var all Totals
	defer func() { t.Log(all) }()
	run := func(cfg Config) {
		start := time.Now()
		r, err := Run(cfg)
		all.Add(r)
		t.Log(r, r.Codes, time.Since(start).Round(time.Millisecond))
		if err != nil {
			t.Fatal(err)
		}
	}
	missing := func() []string {
		found := counts(all)
		maps.DeleteFunc(found, func(_ string, n int) bool { return n > 0 })
		return slices.Sorted(maps.Keys(found))
	}
	for _, cfg := range configs {
		run(cfg)
	}
	for spare := configs[0]; len(missing()) > 0; run(spare) {
		if all.Runs == len(configs)+spareRuns {
			t.Fatalf("these never happened in %d runs: %s", all.Runs, strings.Join(missing(), ", "))
		}
		spare.Seed += 48
	}
}

// The committee changes as often as it can, from three to seven members, while
// members die at any moment, coins move and a traitor lies: nothing is paid twice
// or lost, no key changes, nobody lacks a share it needs, and all come to rest.
func TestChurn(t *testing.T) {
	t.Parallel()
	series.LongTest(t, "needs a long run to change the committee repeatedly")
	var all Totals
	defer func() { t.Log(all) }()
	for i := range max(*seeds/2, 1) {
		start := time.Now()
		r, err := Run(Config{Seed: *first + uint64(i), Steps: series.Of(1, 2) * *steps, Churn: true})
		all.Add(r)
		t.Log(r, r.Codes, time.Since(start).Round(time.Millisecond))
		if err != nil {
			t.Fatal(err)
		}
	}
	if all.Flips < 2 || all.Wiped == 0 {
		t.Fatalf("%d epochs, %d shares wiped: the runs have nothing of what they are for", all.Flips, all.Wiped)
	}
}

// A failure is only worth its seed if the seed gives it again.
func TestSameSeedSameLog(t *testing.T) {
	steps := long(series.Of(150, 300))
	a, err := Run(Config{Seed: 7, Steps: steps})
	if err != nil {
		t.Fatal(err)
	}
	b, err := Run(Config{Seed: 7, Steps: steps})
	if err != nil {
		t.Fatal(err)
	}
	if a.Head != b.Head || a.Commands != b.Commands {
		t.Fatalf("two logs of one seed:\n%s\n%s", a, b)
	}
	if c, _ := Run(Config{Seed: 8, Steps: 20}); c.Head == a.Head {
		t.Fatal("two seeds, one log")
	}
}

// signed: the right transaction exists, and may confirm at any time.
func signed(m *member, b ledger.Batch, a ledger.Attempt) bool {
	_, ok := m.disk.sigs[inputKey{batch: b.ID, body: a.Body}]
	return ok
}

// otherInputs pays a UTXO batch from coins that it does not hold: the retry
// that "releases and pays again" (spec: outflows §1.2, trap 1).
func otherInputs(m *member, b ledger.Batch, a ledger.Attempt) (ledger.Attempt, bool) {
	if a.Bitcoin == nil || !signed(m, b, a) {
		return a, false
	}
	u := m.s.utxo(b.Chain)
	pay, fee := a.Bitcoin.Outputs[0], u.rate/2
	vault, _ := m.state.Vault(b.Chain, "minter")
	for _, c := range m.state.Coins.All() {
		if c.Chain() == b.Chain && c.State == ledger.CoinAvailable && c.Height > 0 && c.Sats > pay.Sats+fee+u.dust {
			w, _ := m.state.Watched.Get(b.Chain + "/" + c.Address)
			a.Bitcoin = &ledger.BitcoinTx{
				Inputs: []ledger.BitcoinIn{{Outpoint: c.Outpoint, Sats: c.Sats, Pub: w.Pub, Path: w.Path, Taproot: strings.HasPrefix(c.Address, u.prefix+"p")}}, Fee: fee,
				Outputs: []ledger.BitcoinOut{pay, {Address: vault.Address, Sats: c.Sats - pay.Sats - fee}},
			}
			return a, true
		}
	}
	return a, false
}

// otherSequence pays an Ethereum outflow under the next sequence of its sender.
func otherSequence(m *member, b ledger.Batch, a ledger.Attempt) (ledger.Attempt, bool) {
	if o, _ := m.state.Outflows.Get(b.Outflows[0]); a.Ethereum == nil || o.Account == "" || !signed(m, b, a) {
		return a, false
	}
	tx := *a.Ethereum
	tx.Sequence++
	a.Ethereum = &tx
	return a, true
}

// otherNumber pays an outflow under the next number of the vault.
func otherNumber(m *member, b ledger.Batch, a ledger.Attempt) (ledger.Attempt, bool) {
	if o, _ := m.state.Outflows.Get(b.Outflows[0]); o.Account == "" || !signed(m, b, a) {
		return a, false
	}
	if a.Numbered == nil {
		return a, false
	}
	tx := *a.Numbered
	tx.Number++
	a.Numbered = &tx
	return a, true
}

// tooEarly calls every payment by number dead as soon as it is planned.
func tooEarly(m *member) (facts []any) {
	for id := range m.state.Live.All() {
		if b, _ := m.state.Batches.Get(id); b.Kind == ledger.BatchPay && ledger.Numbered(b.Chain) {
			facts = append(facts, expired(b))
		}
	}
	return facts
}

// otherPayee sends a UTXO batch to a Bitcoin address that nobody asked for.
func otherPayee(m *member, _ ledger.Batch, a ledger.Attempt) (ledger.Attempt, bool) {
	if a.Bitcoin == nil {
		return a, false
	}
	tx := *a.Bitcoin
	tx.Outputs = slices.Clone(tx.Outputs)
	tx.Outputs[0].Address = m.s.clients[0].signer.Address
	a.Bitcoin = &tx
	return a, true
}

// dustChange adds an output just below the dust limit to a UTXO batch, and takes it from the change.
func dustChange(m *member, b ledger.Batch, a ledger.Attempt) (ledger.Attempt, bool) {
	if a.Bitcoin == nil {
		return a, false
	}
	tx, dust := *a.Bitcoin, m.s.utxo(b.Chain).dust
	tx.Outputs = slices.Clone(tx.Outputs)
	change := &tx.Outputs[len(tx.Outputs)-1]
	if m.s.auditor.own[b.Chain+"/"+change.Address] != ledger.PurposeVault || change.Sats < 2*dust {
		return a, false
	}
	change.Sats -= dust - 1
	tx.Outputs = append(tx.Outputs, ledger.BitcoinOut{Address: change.Address, Sats: dust - 1})
	a.Bitcoin = &tx
	return a, true
}

// madeUp claims every counted Bitcoin deposit a second time.
func madeUp(m *member) []any {
	for _, in := range m.state.Inflows.All() {
		if in.Chain == ledger.Bitcoin && in.State == ledger.InflowCredited && !strings.HasSuffix(in.ID, "7") {
			return []any{ledger.InflowFact{
				Chain: in.Chain, ID: in.ID + "7", Address: in.Address, Asset: in.Asset, Amount: fixed.New(1_000_000), Height: in.Height, Block: "none",
			}}
		}
	}
	return nil
}

// Each mistake is planted and must be found; without it the same runs pass.
func TestPlantedMistakesAreFound(t *testing.T) {
	series.LongTest(t, "makes a series of simulator runs")
	t.Parallel()
	for name, c := range map[string]struct {
		mistakes
		want   string
		chains int
	}{
		"pays again from other inputs":      {mistakes{build: otherInputs, blind: true}, "paid twice", 2},
		"pays again under another sequence": {mistakes{build: otherSequence, blind: true}, "paid twice", 2},
		"calls an attempt dead too early":   {mistakes{claim: tooEarly}, "paid", 4},
		"pays somebody else":                {mistakes{build: otherPayee, blind: true}, "nobody asked for", 2},
		"credits what nobody sent":          {mistakes{claim: madeUp}, "not on the chain", 2},
		"a replica passes over a command":   {mistakes{skip: func(m *member, h uint64) bool { return m.i == 2 && h == 150 }}, "diverges", 2},
		"a replica differs where no head looks": {mistakes{skip: func(m *member, h uint64) bool {
			// A state root would expose the difference, so it exists only between roots, and only
			// after the first epoch has opened, which computes one too.
			if m.i == 2 && h >= 600 {
				const mark = 1 << 60
				m.state.RootHeight &^= mark
				if m.s.log.headers[h-1].Root == (ledger.Hash{}) {
					m.state.RootHeight |= mark
				}
			}
			return false
		}}, "differs from the reference", 2},
	} {
		t.Run(name, func(t *testing.T) {
			for seed := uint64(2); seed < 8; seed++ { // chance must give the mistake an occasion
				_, err := Run(Config{Seed: seed, Steps: 1200, Chains: c.chains, patience: 60, mistakes: c.mistakes})
				if err != nil && strings.Contains(err.Error(), c.want) {
					t.Log(err)
					return
				}
				if err != nil && slices.ContainsFunc([]string{ledger.CauseForeignSpend, ledger.CauseUnplanned, ledger.CauseAnchorConsumed},
					func(cause string) bool { return strings.Contains(err.Error(), cause) }) {
					continue // the ledger noticed before the auditor had an occasion
				}
				if err != nil && !strings.Contains(err.Error(), "not at rest") {
					t.Fatalf("found something else: %v", err)
				}
			}
			t.Fatal("not found")
		})
	}
}

// The same wrong transactions offered to members that do ask VerifySpend:
// nothing of them is ever signed. They are not paid otherwise either, so the
// run need not come to rest.
func TestVerifySpendIsWhatStopsThem(t *testing.T) {
	wrong := [...]func(*member, ledger.Batch, ledger.Attempt) (ledger.Attempt, bool){otherInputs, otherSequence, otherPayee, otherNumber}
	refused := 0
	build := func(m *member, b ledger.Batch, a ledger.Attempt) (ledger.Attempt, bool) {
		other, ok := wrong[b.ID%4](m, b, a)
		if ok {
			refused++
		}
		return other, ok
	}
	for seed := uint64(2); seed < 8; seed++ { // Not every run gives a wrong transaction an occasion.
		refused = 0
		r, err := Run(Config{Seed: seed, Steps: 700, Chains: 4, patience: 10, mistakes: mistakes{build: build}})
		if err != nil && !strings.Contains(err.Error(), "not at rest") {
			t.Fatal(err)
		}
		if refused > 0 && r.Paid > 0 {
			return
		}
	}
	t.Fatal("no run both offered a wrong transaction and paid an outflow")
}

// Members who vote about payouts all the time, cancels that race their payments
// and coins from one vault to the other, under the usual faults: the auditor reads
// the chains, and nothing is paid twice, lost, or missing from a book. Planted: a
// top-up that is not booked as an advance. Seen: "coins do not fit its book".
// Planted: cancels of gas and sweeps too. Seen: "sender … holds … wei, booked 0".
// Strangers and operators send to the vaults meanwhile, and members vote to book it,
// sometimes more of it than there is; tokens succeed without paying, and the batch on
// HOLD ends by a vote that traitors would have call it paid.
// The first run lists Litecoin by vote, when accounts already exist.
func TestVotesAboutPayouts(t *testing.T) {
	t.Parallel()
	runs := max(series.Of(1, 4), *seeds)
	if testing.Short() {
		runs = 1
	}
	var configs []Config
	for seed := range uint64(runs) {
		configs = append(configs, Config{Seed: *first + 100 + seed, Steps: long(*steps), votes: 20})
	}
	cover(t, configs, func(all Totals) map[string]int {
		counts := map[string]int{"vote": all.Votes}
		if configs[0].Seed%3 == 2 {
			maps.Copy(counts, map[string]int{"listing": all.Listed, "payout of LTC": all.LitecoinPaid})
		}
		if runs > 1 {
			maps.Copy(counts, map[string]int{"cancellation": all.Cancels, "recoup": all.Recoups, "HOLD": all.Holds, "booked gift": all.Booked})
		}
		return counts
	})
}

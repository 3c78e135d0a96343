package demo

import (
	"context"
	"io"
	"io/fs"
	"log/slog"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"testing"
	"time"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/api/client"
	"github.com/coffer-network/coffer/node/guardian"
	"github.com/coffer-network/coffer/testnet"
	"github.com/coffer-network/coffer/testnet/host"
)

// guardianRest is for how long the cost of a guardian is measured. It covers the log of three minutes.
const guardianRest = 3*time.Minute + 30*time.Second

// BenchmarkGuardian measures, on a testnet with all four chains, what a guardian costs per day and how
// long it takes to find a theft on each chain. It runs by hand (docs/performance.md).
func BenchmarkGuardian(b *testing.B) {
	ctx, cancel := context.WithTimeout(b.Context(), 20*time.Minute)
	defer cancel()
	o := testnet.Options{
		Dir: b.TempDir(), N: 4, M: 3, F: 1, Chains: testnet.Chains(), Self: filepath.Join(b.TempDir(), "coffer"),
		Log: slog.New(slog.DiscardHandler), Progress: host.NoProgress,
	}
	if out, err := exec.CommandContext(ctx, "go", "build", "-o", o.Self, "../../cmd/coffer").CombinedOutput(); err != nil {
		b.Fatalf("%v: %s", err, out)
	}
	var err error
	o.Guardians, err = MakeGuardians(o.Dir)
	succeed(b, err)
	n, err := testnet.Start(ctx, o)
	succeed(b, err)
	b.Cleanup(n.Stop)
	d := insuredNetwork(ctx, b, n)
	native := map[string]string{ledger.Bitcoin: btcPool, ledger.Ethereum: "eth", ledger.Solana: solPool, ledger.ICP: icpPool}
	// Every guardian watches Bitcoin, so that chain comes last.
	chains := []string{ledger.ICP, ledger.Solana, ledger.Ethereum, ledger.Bitcoin}
	measureGuardianAtRest(ctx, b, d.demo, chains[:3])

	for _, chain := range chains {
		others := []string{chain}
		if chain == ledger.Bitcoin {
			others = nil
		}
		g, err := d.newGuardian(filepath.Join(d.Dir, "guardian-"+chain), others...)
		succeed(b, err)
		d.guardians = append(d.guardians, g)
	}
	succeed(b, lookUntil(ctx, d.guardians, func(r guardian.Report) bool { return r.Alarm == "" && r.Height > 0 }))
	hideout, err := d.freshWallet(ctx)
	succeed(b, err)
	thieves, err := d.conspire()
	succeed(b, err)
	payees := map[string]func() client.Signer{ledger.Ethereum: hideout.SignerETH, ledger.Solana: hideout.SignerSOL, ledger.ICP: hideout.SignerICP}
	for i, chain := range chains {
		watcher := d.guardians[i : i+1]
		succeed(b, lookUntil(ctx, watcher, func(r guardian.Report) bool { return r.Theft == nil }))
		d.before = watcher[0].Books()
		began := time.Now()
		if chain == ledger.Bitcoin {
			own, _ := d.before.AddressOf(d.lender.account, chain, ledger.PurposeSupply)
			_, _, err = d.takeBitcoin(ctx, thieves, own)
		} else {
			_, err = thieves.Take(ctx, d.before, d.ChainURLs()[chain], native[chain], payees[chain]().ID().Address)
		}
		succeed(b, err)
		succeed(b, lookUntil(ctx, watcher, func(r guardian.Report) bool { return r.Theft != nil && r.Theft.Chain == chain }))
		b.ReportMetric(time.Since(began).Seconds(), chain+"-evidence-s")
	}
}

func succeed(b *testing.B, err error) {
	b.Helper()
	if err != nil {
		b.Fatal(err)
	}
}

// insuredNetwork locks the operators' bonds and funds each chain's native pool.
func insuredNetwork(ctx context.Context, b *testing.B, n *testnet.Network) *theft {
	d := &theft{demo: newDemo(n, io.Discard, &Result{})}
	succeed(b, d.openAccounts(ctx))
	succeed(b, d.bond(ctx, &Step{}))
	for _, pool := range []string{"eth", solPool, icpPool} {
		succeed(b, d.fund(ctx, d.lender, pool, rekeySupplies[pool]))
	}
	_, err := d.fundBitcoin(ctx, d.lender)
	succeed(b, err)
	for _, pool := range []string{"eth", solPool, icpPool} {
		_, err := d.credited(ctx, d.lender, pool, "supply", strconv.FormatUint(rekeySupplies[pool], 10))
		succeed(b, err)
	}
	return d
}

// measureGuardianAtRest runs the command with its default interval, after a first look has caught up.
func measureGuardianAtRest(ctx context.Context, b *testing.B, d *demo, chains []string) {
	dir := filepath.Join(d.Dir, "guardian-at-rest")
	g, err := d.newGuardian(dir, chains...)
	succeed(b, err)
	succeed(b, lookUntil(ctx, []*guardian.Guardian{g}, func(r guardian.Report) bool { return r.Alarm == "" && r.Height > 0 }))
	before := bytesUnder(b, dir)
	ctx, cancel := context.WithTimeout(ctx, guardianRest)
	defer cancel()
	watch := exec.CommandContext(ctx, d.Self, "guardian", "watch", "--dir", dir)
	watch.Cancel = func() error { return watch.Process.Signal(os.Interrupt) }
	out, err := watch.CombinedOutput()
	if ctx.Err() == nil {
		b.Fatalf("the guardian stopped: %v: %s", err, out)
	}
	perDay := float64(24*time.Hour) / float64(guardianRest.Truncate(time.Minute))
	b.ReportMetric((watch.ProcessState.UserTime()+watch.ProcessState.SystemTime()).Seconds()*perDay, "cpu-s/day")
	b.ReportMetric(float64(bytesUnder(b, dir)-before)/(1<<20)*perDay, "MiB/day")
}

func bytesUnder(b *testing.B, dir string) (size int64) {
	succeed(b, filepath.WalkDir(dir, func(_ string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		info, err := entry.Info()
		if err == nil {
			size += info.Size()
		}
		return err
	}))
	return size
}

package plantest

import (
	"encoding/hex"
	"fmt"
	"testing"

	"github.com/decred/dcrd/dcrec/secp256k1/v4"

	"github.com/coffer-network/coffer/internal/ledgerdriver"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/escrow"
	"github.com/coffer-network/coffer/ledger/fixed"
)

const escrowPool = "usdt.eth"

// Escrow is a cluster with one escrow loan of 25,000 USDT against 1 BTC. Its lender also liquidates it.
type Escrow struct {
	*Cluster
	ID ledger.AccountID

	guardian *secp256k1.PrivateKey
}

// WaitingEscrow returns a running cluster with one escrow guardian, and an escrow that has no coin yet.
func WaitingEscrow(t testing.TB) *Escrow {
	t.Helper()
	return waitingEscrow(t, func(*ledger.Genesis) {})
}

func waitingEscrow(t testing.TB, change func(*ledger.Genesis)) *Escrow {
	t.Helper()
	guardians, keys := seeds.EscrowGuardians(1)
	guardian := keys[guardians[0]]
	c := Running(t, func(g *ledger.Genesis) {
		ledgerdriver.EnableEscrows(&g.Params, guardians, 1)
		change(g)
	})
	l := &Escrow{Cluster: c, guardian: guardian}
	c.FundFloats()
	l.sweep(c.Inflow(c.Open(WalletOf(t, LenderSeed)), escrowPool, "100000000000", "e"))

	w, g, cluster := WalletOf(t, HolderSeed), c.State.Grammar(), c.State.Genesis.ClusterName()
	to, _ := address.SplitCAIP10(EVMCAIP2 + ":" + Payee)
	cmd := ledgerdriver.OpenEscrow(g, w.Key, to, w.ID)
	cmd.Account = address.EscrowID(cluster, w.ID, 0)
	if code := c.Run(c.signed(w, cmd)); code != ledger.OK {
		t.Fatalf("%s: %s", cmd.Action, code)
	}
	l.ID = hex.EncodeToString(cmd.Account[:])
	return l
}

// ActiveEscrow returns an escrow loan that has been granted against two coins. Its payout is planned.
func ActiveEscrow(t testing.TB) *Escrow {
	t.Helper()
	return ActiveEscrowWith(t, func(*ledger.Genesis) {})
}

// ActiveEscrowWith is ActiveEscrow with a changed genesis.
func ActiveEscrowWith(t testing.TB, change func(*ledger.Genesis)) *Escrow {
	t.Helper()
	l := waitingEscrow(t, change)
	l.Fund(60_000_000)
	l.Fund(40_000_000)
	l.Say(0, ledger.KindCosign, ledgerdriver.Acknowledgment(l.ID, l.Record().Contract.Terms, l.guardian))
	l.Tick(2000)
	l.WantPhase(ledger.EscrowActive)
	return l
}

// Record returns the ledger's record of the escrow.
func (l *Escrow) Record() ledger.Escrow {
	e, _ := l.State.Escrows.Get(l.ID)
	return e
}

// WantPhase ends the test unless the escrow is in the given phase.
func (l *Escrow) WantPhase(p ledger.EscrowPhase) {
	l.T.Helper()
	if e := l.Record(); e.Phase != p {
		l.T.Fatalf("the escrow is %s (%s), want %s", e.Phase, e.Code, p)
	}
}

// Arrival returns the fact of a new coin at the escrow's address, in the next block.
func (l *Escrow) Arrival(sats uint64) ledger.InflowFact {
	l.serial++
	height := l.Height(ledger.Bitcoin) + 1
	return ledger.InflowFact{
		Chain: ledger.Bitcoin, ID: fmt.Sprintf("%064x:0", l.serial), Address: l.Record().Address, Asset: "btc",
		Amount: fixed.New(sats), Height: height, Block: fmt.Sprint("block-", height),
	}
}

// Fund has the ledger record a new coin.
func (l *Escrow) Fund(sats uint64) ledger.InflowFact {
	l.T.Helper()
	f := l.Arrival(sats)
	l.Mine()
	l.All(ledger.KindInflow, f)
	return f
}

// Price attests a price of bitcoin in dollars for long enough that a liquidation can rely on it.
func (l *Escrow) Price(dollars uint64) {
	l.T.Helper()
	for range 6 {
		l.Tick(15_000)
		l.prices(map[string]uint64{"btc": dollars, "eth": 2_500, escrowPool: 1})
	}
}

// Repay pays the loan out and repays it. The batch of its permits is then open.
func (l *Escrow) Repay() {
	l.T.Helper()
	l.settlePayments()
	f := l.Inflow(l.ID, escrowPool, "25100000000", "e")
	w, _ := l.State.AddressOf(l.ID, ledger.Ethereum, ledger.PurposeRepay)
	f.Address = w.Address
	l.sweep(f)
	l.Tick(1000)
	l.WantPhase(ledger.EscrowClosed)
}

// Seize pays the loan out and liquidates it at a price of 33,000 dollars.
func (l *Escrow) Seize() {
	l.T.Helper()
	l.settlePayments()
	l.Price(33_000)
	l.Ask(WalletOf(l.T, LenderSeed), ledgerdriver.LiquidateEscrow(l.State, l.ID, WalletOf(l.T, 99).ID))
}

// Cosign has the guardian sign the collection of a SEIZED escrow. The collection's batch is then open.
func (l *Escrow) Cosign() {
	l.T.Helper()
	spend, err := l.Record().Spend()
	if err != nil {
		l.T.Fatal(err)
	}
	l.Say(0, ledger.KindCosign, ledgerdriver.Cosignature(l.ID, spend, l.guardian))
	l.Tick(1000)
}

// SignTweaked returns what a session yields for a digest: the BIP-340 signature by a master key plus a tweak.
func (l *Escrow) SignTweaked(key string, tweak, digest [32]byte) escrow.Signature {
	master, _ := l.master().Private(key)
	return ledgerdriver.SignSchnorr(ledgerdriver.ChildKey(master, tweak), digest)[0]
}

// Signatures returns the cluster's signatures for the escrow's open batch.
func (l *Escrow) Signatures() ledger.EscrowSigned {
	l.T.Helper()
	b := l.Batch(l.Record().Batch)
	d, err := l.State.DigestsOfEscrow(b.ID)
	if err != nil {
		l.T.Fatal(err)
	}
	return l.master().SignEscrow(b.ID, d)
}

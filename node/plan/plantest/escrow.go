package plantest

import (
	"encoding/hex"
	"fmt"
	"testing"

	"github.com/btcsuite/btcd/btcec/v2/schnorr"
	"github.com/decred/dcrd/dcrec/secp256k1/v4"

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
	guardian := secp256k1.PrivKeyFromBytes(SeedOf("escrow guardian", 0))
	c := Running(t, func(g *ledger.Genesis) {
		p := &g.Params
		p.EscrowGuardians, p.EscrowQuorum = []string{hex.EncodeToString(schnorr.SerializePubKey(guardian.PubKey()))}, 1
		p.EscrowDebtCap, p.EscrowMaxLoan = 90_000, 50_000
		p.EscrowLTV, p.EscrowLT, p.EscrowBonus, p.EscrowRateBps = 6_000, 7_000, 10_800, 3_000
		change(g)
	})
	l := &Escrow{Cluster: c, guardian: guardian}
	c.FundFloats()
	l.sweep(c.Inflow(c.Open(WalletOf(t, LenderSeed)), escrowPool, "100000000000", "e"))

	w, g, cluster := WalletOf(t, HolderSeed), c.State.Grammar(), c.State.Genesis.ClusterName()
	to, _ := address.SplitCAIP10(EVMCAIP2 + ":" + Payee)
	cmd := address.Command{
		Action: address.ActionOpenEscrow, Account: address.EscrowID(cluster, w.ID, 0), Collateral: g.Amount("btc", "100000000"),
		Amount: g.Amount(escrowPool, "25000000000"), Pool: escrowPool, To: to, MaxFee: g.Amount(escrowPool, "10000000"),
		RefundTo: w.ID, Key: [32]byte(schnorr.SerializePubKey(w.Key.PubKey())), Blocks: escrow.MinBlocks,
	}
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
	l.cosign("", l.Record().Contract.Terms.AckDigest())
	l.Tick(2000)
	l.WantPhase(ledger.EscrowActive)
	return l
}

// sweep has a deposit of a token credited.
func (l *Escrow) sweep(f ledger.InflowFact) {
	l.T.Helper()
	l.All(ledger.KindInflow, f)
	l.Mine()
	for range 2 { // The gas transfer and the sweep.
		l.settlePayments()
	}
}

func (l *Escrow) settlePayments() {
	l.T.Helper()
	l.Tick(1000)
	for _, b := range l.Live() {
		if b.Chain == ledger.Ethereum {
			b.Attempts = b.Attempts[:1] // The payment wins, even if a falling price has led to a cancel.
			l.Settle(b, ledger.OutcomePaid)
		}
	}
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
		for asset, p := range map[string]uint64{"btc": dollars, "eth": 2_500, escrowPool: 1} {
			l.All(ledger.KindPrice, []ledger.PriceReport{{Asset: asset, Round: l.State.Time() / 15, Price: fixed.New(p * 100_000_000), Observed: l.State.Millis}})
		}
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
	id, _ := hex.DecodeString(l.ID)
	g := l.State.Grammar()
	l.Ask(WalletOf(l.T, LenderSeed), address.Command{
		Action: address.ActionLiquidate, Amount: g.MaxAmount(escrowPool), Pool: escrowPool, CollateralPool: "btc", Borrower: [16]byte(id),
		AutoWithdrawTo: WalletOf(l.T, 99).ID, MaxFee: g.Amount("btc", "0"),
	})
}

// Cosign has the guardian sign the collection of a SEIZED escrow. The collection's batch is then open.
func (l *Escrow) Cosign() {
	l.T.Helper()
	spend, err := l.Record().Spend()
	if err != nil {
		l.T.Fatal(err)
	}
	l.cosign(spend.TxID(), spend.Digests()...)
	l.Tick(1000)
}

func (l *Escrow) cosign(txid string, digests ...[32]byte) {
	l.T.Helper()
	l.Say(0, ledger.KindCosign, ledger.Cosign{Account: l.ID, Guardian: l.Record().Contract.Terms.Guardians[0], TxID: txid, Signatures: l.signEach(l.guardian, digests)})
}

func (l *Escrow) signEach(k *secp256k1.PrivateKey, digests [][32]byte) (sigs []escrow.Signature) {
	l.T.Helper()
	for _, d := range digests {
		sig, err := schnorr.Sign(k, d[:])
		if err != nil {
			l.T.Fatal(err)
		}
		sigs = append(sigs, escrow.Signature(sig.Serialize()))
	}
	return sigs
}

// SignTweaked returns what a session yields for a digest: the BIP-340 signature by a master key plus a tweak.
func (l *Escrow) SignTweaked(key string, tweak, digest [32]byte) escrow.Signature {
	l.T.Helper()
	master, _ := l.secrets(key)
	var d secp256k1.ModNScalar
	d.SetBytes(&tweak)
	return l.signEach(secp256k1.NewPrivateKey(d.Add(&master.Key)), [][32]byte{digest})[0]
}

// Signatures returns the cluster's signatures for the escrow's open batch.
func (l *Escrow) Signatures() ledger.EscrowSigned {
	l.T.Helper()
	b := l.Batch(l.Record().Batch)
	d, err := l.State.DigestsOfEscrow(b.ID)
	if err != nil {
		l.T.Fatal(err)
	}
	key, _ := l.State.Keys.Get(b.Key)
	child, err := address.DeriveTaproot(key.ID, key.Pub, d.Contract.Path)
	if err != nil {
		l.T.Fatal(err)
	}
	signed := ledger.EscrowSigned{Batch: b.ID}
	for _, digest := range d.Digests {
		signed.Signatures = append(signed.Signatures, l.SignTweaked(key.ID, child.Delta, digest))
	}
	return signed
}

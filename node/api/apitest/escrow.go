package apitest

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/decred/dcrd/dcrec/secp256k1/v4"

	"github.com/coffer-network/coffer/internal/ledgerdriver"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/escrow"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/node/api"
)

// An escrow loan's life, after a lender has supplied USDT and the borrower has submitted Open escrow:
//
//	GrantEscrow                     FundEscrow, AcknowledgeEscrow and the payout
//	RepayEscrow                     the repayment and the permits; then a release, and SpendEscrowCoin
//	MoveBitcoinPrice, a Liquidate   then CollectEscrow, which is CosignEscrow, SignEscrow and the finality

// EscrowGuardians returns the keys of the three guardians of WithEscrows, ascending.
func EscrowGuardians() (keys []string) {
	keys, _ = seeds.EscrowGuardians(3)
	return keys
}

// EscrowGuardianKey returns the private key of the i-th of EscrowGuardians.
func EscrowGuardianKey(i int) *secp256k1.PrivateKey {
	public, private := seeds.EscrowGuardians(3)
	return private[public[i]]
}

// WithEscrows enables escrow loans of up to $50,000 each and $90,000 in total, with two of three guardians and the
// manual's starting ratios.
func WithEscrows(g *ledger.Genesis) { ledgerdriver.EnableEscrows(&g.Params, EscrowGuardians(), 2) }

// Upgrade puts a later protocol version in force with its conversions, as if the members had decided it earlier.
func (c *Cluster) Upgrade(version uint64) {
	c.t.Helper()
	c.mu.Lock()
	c.state.NewRules = &ledger.RulesWait{To: version, Text: "test", Decided: c.state.Millis, Due: c.state.Millis}
	c.state.RulesSeen = version
	c.mu.Unlock()
	c.Tick(time.Second)
}

// Escrow returns the record of an escrow loan.
func (c *Cluster) Escrow(id ledger.AccountID) ledger.Escrow {
	c.t.Helper()
	e, ok := c.View().Escrows.Get(id)
	if !ok {
		c.t.Fatalf("account %s has no escrow", id)
	}
	return e
}

func (c *Cluster) wantEscrow(id ledger.AccountID, phase ledger.EscrowPhase) {
	c.t.Helper()
	if e := c.Escrow(id); e.Phase != phase {
		c.t.Fatalf("the escrow is %s (%s), want %s", e.Phase, e.Code, phase)
	}
}

// FundEscrow pays a coin to an escrow's address, and makes it final.
func (c *Cluster) FundEscrow(id ledger.AccountID, sats uint64) escrow.Coin {
	c.t.Helper()
	tip, _ := c.View().Tips.Get(ledger.Bitcoin)
	coin := escrow.Coin{Outpoint: fmt.Sprintf("%x:0", seeds.Seed(id, int(c.View().Height))), Sats: sats}
	c.Mine(ledger.Bitcoin, 6)
	c.Say(ledger.KindInflow, ledger.InflowFact{
		Chain: ledger.Bitcoin, ID: coin.Outpoint, Address: c.Escrow(id).Address, Asset: "btc", Amount: fixed.New(sats), Height: tip.Height + 1, Block: "block",
	})
	return coin
}

// SignSchnorr returns a key's BIP-340 signatures of digests.
func (c *Cluster) SignSchnorr(k *secp256k1.PrivateKey, digests ...[32]byte) (sigs []escrow.Signature) {
	return ledgerdriver.SignSchnorr(k, digests...)
}

// Cosign returns the i-th guardian's signatures of an escrow's collection, or its acknowledgment if there is none.
func (c *Cluster) Cosign(id ledger.AccountID, i int) ledger.Cosign {
	c.t.Helper()
	e, key := c.Escrow(id), EscrowGuardianKey(i)
	if spend, err := e.Spend(); err == nil {
		return ledgerdriver.Cosignature(id, spend, key)
	}
	return ledgerdriver.Acknowledgment(id, e.Contract.Terms, key)
}

// AcknowledgeEscrow has a quorum of guardians acknowledge a WAITING escrow.
func (c *Cluster) AcknowledgeEscrow(id ledger.AccountID) { c.t.Helper(); c.CosignEscrow(id) }

// CosignEscrow has a quorum of guardians sign the collection of a SEIZED escrow.
func (c *Cluster) CosignEscrow(id ledger.AccountID) {
	c.t.Helper()
	for i := range c.Escrow(id).Contract.Terms.Quorum {
		c.mustSay(c.members[0], ledger.KindCosign, c.Cosign(id, int(i)))
	}
}

// GrantEscrow funds a WAITING escrow with what it lacks, has it acknowledged, and pays out its loan.
func (c *Cluster) GrantEscrow(id ledger.AccountID) {
	c.t.Helper()
	if e := c.Escrow(id); escrow.Sum(e.Counted) < e.Collateral {
		c.FundEscrow(id, max(escrow.MinCoin, e.Collateral-escrow.Sum(e.Counted)))
	}
	c.AcknowledgeEscrow(id)
	c.Wait(0)
	c.Settle()
	c.wantEscrow(id, ledger.EscrowActive)
	c.Settle()
}

// RepayEscrow repays an ACTIVE loan in a token with six decimals, overpaying by about 20, and signs its permits.
func (c *Cluster) RepayEscrow(id ledger.AccountID) {
	c.t.Helper()
	e := c.Escrow(id)
	debt, _ := c.View().EscrowDebt(e).Uint64()
	c.Wait(0)
	c.Deposit(id, e.Contract.Terms.Asset, ledger.PurposeRepay, debt+20_000_000)
	c.wantEscrow(id, ledger.EscrowClosed)
	c.SignEscrow(id)
}

// SignEscrow has the cluster sign the permits of a CLOSED escrow, or the collection of a COLLECTING one.
func (c *Cluster) SignEscrow(id ledger.AccountID) {
	c.t.Helper()
	c.Tick(time.Second)
	batch := c.Escrow(id).Batch
	signing, err := c.View().DigestsOfEscrow(batch)
	if err != nil {
		c.t.Fatal(err)
	}
	c.mustSay(c.members[0], ledger.KindEscrowSigned, c.master.SignEscrow(batch, signing))
}

// SpendEscrowCoin attests the final spend of an escrow's coin by a transaction.
func (c *Cluster) SpendEscrowCoin(outpoint, txid string) {
	c.t.Helper()
	tip, _ := c.View().Tips.Get(ledger.Bitcoin)
	for _, k := range c.members[:c.View().Epoch().Q()] {
		c.mustSay(k, ledger.KindForeign, ledger.ForeignFact{Chain: ledger.Bitcoin, Resource: outpoint, TxID: txid, Height: tip.Height, Block: "block"})
	}
}

// CollectEscrow takes a SEIZED escrow to the finality of its collection.
func (c *Cluster) CollectEscrow(id ledger.AccountID) {
	c.t.Helper()
	c.CosignEscrow(id)
	c.SignEscrow(id)
	collection := c.Escrow(id).Collection
	c.SpendEscrowCoin(collection.Coins[0].Outpoint, collection.TxID)
	c.wantEscrow(id, ledger.EscrowClosed)
}

// MoveBitcoinPrice sets the price of bitcoin in whole USD, and lets it stand until a liquidation can rely on it.
func (c *Cluster) MoveBitcoinPrice(usd uint64) {
	c.t.Helper()
	for range 8 {
		c.Tick(time.Duration(c.View().Params.RoundSeconds) * time.Second)
		c.Prices(map[string]uint64{"btc": usd, "eth": 2_500, "usdt.eth": 1})
	}
}

// RelayCosign implements api.Backend. Hold and Stall apply to it.
func (c *Cluster) RelayCosign(ctx context.Context, cosign ledger.Cosign) (api.Outcome, error) {
	return c.relay(ctx, ledger.KindCosign, cosign)
}

// RelayHeartbeat implements api.Backend. Hold and Stall apply to it.
func (c *Cluster) RelayHeartbeat(ctx context.Context, h ledger.Heartbeat) (api.Outcome, error) {
	return c.relay(ctx, ledger.KindHeartbeat, h)
}

func (c *Cluster) relay(ctx context.Context, kind ledger.Kind, body any) (api.Outcome, error) {
	if c.leader != nil {
		return c.leader.relay(ctx, kind, body)
	}
	c.mu.Lock()
	s := c.stop
	c.mu.Unlock()
	if s != nil && s.err != nil {
		return api.Outcome{}, s.err
	}
	if s != nil {
		<-s.until
	}
	return c.Member(0).Say(ctx, kind, body)
}

// BroadcastRelease implements api.Backend. It only records the transaction for Releases.
func (c *Cluster) BroadcastRelease(_ context.Context, transaction []byte) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.stop != nil && c.stop.err != nil {
		return c.stop.err
	}
	c.releases = append(c.releases, transaction)
	return nil
}

// Releases returns the transactions that the API has broadcast.
func (c *Cluster) Releases() [][]byte {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Clone(c.releases)
}

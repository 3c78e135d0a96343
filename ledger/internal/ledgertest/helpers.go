package ledgertest

import (
	"encoding/hex"
	"math"
	"slices"
	"strconv"
	"testing"

	"github.com/coffer-network/coffer/internal/ledgerdriver"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/core"
)

func (c *Cluster) Event(name string) (ledger.Event, bool) {
	i := slices.IndexFunc(c.Last.Events, func(e ledger.Event) bool { return e.Name == name })
	if i < 0 {
		return ledger.Event{}, false
	}
	return c.Last.Events[i], true
}

func Decimal(n uint64) string { return fixed.New(n).String() }

// LoanText asks for 20,000 USDT against 1 BTC, an LTV of 40%, with refunds to a Bitcoin address.
func (c *Cluster) LoanText(w Wallet, nonce uint64, change ...func(*address.Command)) string {
	g := c.State.Grammar()
	cmd := address.Command{
		Action: address.ActionOpenLoan, Collateral: g.Amount("btc", "100000000"), CollateralPool: "btc",
		Amount: g.Amount("usdt.eth", "20000000000"), Pool: "usdt.eth", To: EthereumPayee(PayeeETH), MaxFee: g.Amount("usdt.eth", "10000000"),
		RefundTo: Must(address.SplitCAIP10(BitcoinCAIP2 + ":" + PayeeBTC(7))),
	}
	return c.Text(w, cmd, append([]func(*address.Command){func(a *address.Command) {
		a.Nonce, a.Account = nonce, address.LoanID(c.State.Genesis.ClusterName(), w.ID, nonce)
	}}, change...)...)
}

func LoanOf(c *Cluster, w Wallet, nonce uint64) ledger.AccountID {
	id := address.LoanID(c.State.Genesis.ClusterName(), w.ID, nonce)
	return hex.EncodeToString(id[:])
}

func (c *Cluster) Loan(id ledger.AccountID) ledger.Loan { return At(&c.State.Loans, id) }

// Leave has a wallet withdraw whole USDT and returns the outflow's id.
func (c *Cluster) Leave(w Wallet, usdt int, maxFee ...string) uint64 {
	c.T.Helper()
	fee := "10000000"
	if len(maxFee) > 0 {
		fee = maxFee[0]
	}
	id := c.State.NextOutflow
	if code := c.Ask(w, c.Payout(address.ActionWithdraw, "usdt.eth", strconv.Itoa(usdt)+"000000", PayeeETH, fee)); code != ledger.OK {
		c.T.Fatalf("withdraw %d: %s", usdt, code)
	}
	return id
}

// Live advances ledger time, and keeps fee rates and prices fresh.
func (c *Cluster) Live(ms uint64) {
	c.T.Helper()
	for ms > 0 {
		step := min(ms, 60_000)
		c.Tick(step)
		c.RefreshFees()
		ms -= step
	}
}

func (c *Cluster) RefreshFees() {
	c.T.Helper()
	c.All(ledger.KindFee, []ledger.FeeReport{{Chain: ledger.Bitcoin, Rate: 2_000}, {Chain: ledger.Ethereum, Rate: Gwei, Tip: Gwei}})
	c.Refresh()
}

func (c *Cluster) StateOf(id uint64) ledger.OutflowState { return At(&c.State.Outflows, id).State }

// Later jumps ledger time forward without any attestations, and then advances it by one price round.
func (c *Cluster) Later(ms uint64) {
	c.T.Helper()
	c.State.Millis += ms
	c.State.Raw = c.State.Millis
	c.Tick(15_000)
}

// KeepRecords stops archiving, for a test that looks at payouts or deposits more than a day after they finished.
func (c *Cluster) KeepRecords() {
	if c.State.Has(core.Archiving) {
		c.State.ArchiveDue = math.MaxUint64
	}
}

func (c *Cluster) Undo(f ledger.InflowFact) {
	c.T.Helper()
	c.All(ledger.KindReversed, ledger.ReversedFact{ID: f.ID, Block: f.Block})
}

// Asked advances to the next minute, and returns the balance check that the ledger then requests for an asset.
func (c *Cluster) Asked(asset string) ledger.Check {
	c.T.Helper()
	c.Tick((60 - c.State.Time()%60) * 1000)
	row := At(&c.State.Solvency, asset)
	if row.Open == nil {
		c.T.Fatalf("no balance of %s is asked for", asset)
	}
	return *row.Open
}

// Counts has a quorum attest custody's balance at a check's block. The attestation places what is owed at the deposit
// addresses there, and the float at the gas address.
func (c *Cluster) Counts(asset string, k ledger.Check, units string) ledger.Solvency {
	c.T.Helper()
	f := ledger.BalanceFact{Asset: asset, Asked: k.Asked, Height: k.Height, Block: "block-s", Amount: Num(units), Waiting: core.Lesser(k.Owed, Num(units))}
	if gas, _ := c.State.Vault(ledger.Ethereum, address.RoleGas); asset == "eth" {
		from := CustodyOf(c.State).Senders.At(gas.Address)
		f.AtGas = core.Lesser(Must(fixed.Sub(from.Float, core.Lesser(from.Due, from.Float))), Must(fixed.Sub(f.Amount, f.Waiting)))
	}
	c.Some(3, ledger.KindBalance, f)
	row := At(&c.State.Solvency, asset)
	if row.Open != nil || row.Newest.Asked != k.Asked {
		c.T.Fatalf("%s of %s did not count: %+v", units, asset, row)
	}
	return row
}

func Less(a string, by uint64) string { return Must(fixed.Sub(Num(a), fixed.New(by))).String() }

func Num(s string) fixed.Int { return fixed.MustParse(s) }

// Certified returns a certificate for the current head.
func (c *Cluster) Certified() ledger.Certificate {
	return ledgerdriver.CertifyHead(c.State, c.Keys[:c.State.Epoch().Q()])
}

// RunFor advances time while attesting prices and fee rates, so that it does not count as an outage.
func (c *Cluster) RunFor(seconds uint64) {
	for end := c.State.Millis + seconds*1000; c.State.Millis < end; c.RefreshFees() {
		c.Later(min(end-c.State.Millis, 570_000))
	}
}

func (c *Cluster) master() ledgerdriver.MasterKeys {
	return ledgerdriver.MasterKeys{ECDSA: c.ECDSA, Ed25519: c.Ed25519}
}

// VoteRekey has a quorum decide a key rotation.
func (c *Cluster) VoteRekey() {
	c.T.Helper()
	c.Some(c.State.Epoch().Q(), ledger.KindVote, ledgerdriver.VoteFor(ledgerdriver.RekeyProposal(c.State)))
}

// ActivateNext makes the key shares of the epoch that is being prepared, and activates it.
func (c *Cluster) ActivateNext() {
	c.T.Helper()
	c.Keygen()
	if code := c.Say(0, ledger.KindFlip, c.FlipCertificate(c.Keys[:c.State.Epoch().Q()]...)); code != ledger.OK {
		c.T.Fatalf("activation: %s", code)
	}
}

// ProveKeys makes the test signatures of the active epoch.
func (c *Cluster) ProveKeys() {
	c.T.Helper()
	c.master().ProveEpoch(c.State, func(kind ledger.Kind, body any) { c.Some(1, kind, body) })
}

// Rekey rotates the keys. The next ticks plan the moves and register the accounts' addresses.
func (c *Cluster) Rekey() {
	c.T.Helper()
	c.VoteRekey()
	c.Tick(1000)
	c.ActivateNext()
	c.ProveKeys()
}

func NeedsRules3(t *testing.T) {
	t.Helper()
	NeedsRules(t, 3)
}

// NeedsRules skips a test under earlier protocol versions, unless its log entries are being transcribed.
func NeedsRules(t *testing.T, version uint64) {
	t.Helper()
	if *InitialVersion < version && !Transcribing() {
		t.Skipf("this holds from rules version %d on", version)
	}
}

// Rounds lets count price rounds pass, and pays whatever is planned in them.
func (c *Cluster) Rounds(count int) {
	c.T.Helper()
	for range count {
		c.RefreshFees()
		c.Settle()
	}
}

func LessOrZero(a, b fixed.Int) fixed.Int { return Must(fixed.Sub(a, a.Min(b))) }

package ledger_test

import (
	"crypto/ed25519"
	"slices"
	"testing"

	. "github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	. "github.com/coffer-network/coffer/ledger/internal/ledgertest"
	"github.com/coffer-network/coffer/ledger/internal/payouts"
)

// quenched has the operators adopt the state as it is.
func (c *seats) quenched(gone ...MemberID) {
	c.T.Helper()
	next, err := c.State.AfterQuench(gone)
	if err != nil {
		c.T.Fatal(err)
	}
	cert := Certificate{Approval: c.State.QuenchApproval(next)}
	for _, k := range c.Keys[:c.State.Epoch().Q()] {
		cert.Signatures = append(cert.Signatures, SignApproval(k, cert.Approval))
	}
	if err := recoverWith(c.State, cert, gone); err != nil {
		c.T.Fatal(err)
	}
	if err := c.State.Check(); err != nil {
		c.T.Fatal(err)
	}
}

// refreshed waits until the next key shares are planned, and activates them.
func (c *seats) refreshed() {
	c.T.Helper()
	c.wait(6_000)
	if len(c.Payments()) != 0 && c.Payments()[0].Newest().Epoch == c.State.Epoch().Number {
		c.T.Fatalf("a payment under the KeyShares of before")
	}
	c.reshare()
	c.inForce(c.members())
	c.proveTests()
}

// settled finalizes the planned batches, as the chain would, until none is left or payouts resume. It returns what was
// paid to users meanwhile.
func (c *seats) settled() (paid []Outflow) {
	c.T.Helper()
	for range 60 {
		for _, b := range c.Payments() {
			how := OutcomePaid
			if b.Newest().Cancels() {
				how = OutcomeSelf
			}
			if a := b.Newest(); a.Ethereum != nil && how == OutcomeSelf {
				if err := c.State.VerifySpend(b.ID, a.K, []string{b.Anchor}, nil); err != nil {
					c.T.Fatalf("nobody signs it: %v", err)
				}
			}
			final := c.FinalFact(b, how)
			c.All(KindSpent, c.SpentFact(b))
			c.Mine(b.Chain, 12)
			c.All(KindFinal, final)
			for _, id := range b.Outflows {
				if o := At(&c.State.Outflows, id); how == OutcomePaid && o.Account != "" {
					paid = append(paid, o)
				}
			}
		}
		c.Mine(Bitcoin, 1)
		c.Mine(Ethereum, 1)
		c.All(KindFee, []FeeReport{{Chain: Bitcoin, Rate: 2_000}, {Chain: Ethereum, Rate: Gwei, Tip: Gwei}})
		c.Refresh()
		if !c.State.Quenching() && len(c.Payments()) == 0 && c.State.Queue.Len() == 0 {
			return paid
		}
	}
	c.T.Fatalf("payouts do not go on: %+v, %d open, halted %q", c.State.Quenched, len(c.Payments()), c.State.OutflowsHalt)
	return nil
}

// After a disaster recovery, nothing is paid until there are new key shares, and the cluster has used up every coin and
// nonce that the old ones may have signed for. What was owed is then paid once.
func TestQuench(t *testing.T) {
	c := seated(t)
	w := BTCWallet(2)
	id := c.Open(w)
	c.Deposit(id, "btc", PurposeSupply, "90000000")
	c.Deposit(id, "btc", PurposeSupply, "50000000")
	c.Refresh()
	c.Accepts(w, c.Payout(address.ActionWithdraw, "btc", "10000000", PayeeBTC(1), "100000"))
	c.wait(1_000)
	planned := c.Payment()
	before := Keys(&c.State.Coins)
	old := c.Text(w, c.Payout(address.ActionWithdraw, "btc", "10000000", PayeeBTC(2), "100000"))

	c.quenched()
	if e := c.State.Epoch(); e.Number != 2 || e.N() != 4 || c.State.Version < QuenchRules {
		t.Fatalf("epoch %+v, rules %d", e, c.State.Version)
	}
	c.wait(1_000)
	if code := c.Run(Command{Intent: w.Sign(old)}); code != Lost {
		t.Errorf("a request that may have been carried out: %s", code)
	}
	if code := c.Ask(w, address.Command{Action: address.ActionCancelOutflow, Outflow: planned.Outflows[0]}); code == OK {
		t.Error("given back what may have been paid")
	}
	c.refreshed()
	c.wait(1_000)
	if b := At(&c.State.Batches, planned.ID); !b.Newest().Cancels() {
		t.Errorf("the open payment goes on: %+v", b.Newest())
	}
	paid := c.settled()
	if len(paid) != 1 || paid[0].ID != planned.Outflows[0] {
		t.Errorf("paid %+v", paid)
	}
	for _, p := range before {
		if Has(&c.State.Coins, p) {
			t.Errorf("coin %s was never spent", p)
		}
	}
	for _, role := range address.ChainOf(Ethereum).Vaults {
		if v, _ := c.State.Vault(Ethereum, role); CustodyOf(c.State).Senders.At(v.Address).Next < MaxHidden {
			t.Errorf("%s: sequences up to %d", role, CustodyOf(c.State).Senders.At(v.Address).Next)
		}
	}
	if err := c.State.Check(); err != nil {
		t.Error(err)
	}
	late := func(cmd *address.Command) { cmd.Expires = int64(c.State.Time() + c.State.Params.ExpirySeconds) }
	if code := c.Ask(w, c.Payout(address.ActionWithdraw, "btc", "10000000", PayeeBTC(2), "100000"), late); code != OK {
		t.Errorf("a request signed afterwards: %s", code)
	}
}

// A confirmed payment of the lost history appears as an unplanned spend. Nothing is paid until operators have
// investigated, and the nonces after it are used up too.
func TestQuenchMeetsHiddenPayments(t *testing.T) {
	c := seated(t, Soon)
	w := BTCWallet(2)
	id := c.Open(w)
	f := c.Deposit(id, "btc", PurposeSupply, "90000000")
	c.Deposit(id, "btc", PurposeSupply, "50000000")
	c.Refresh()
	c.quenched()
	c.refreshed()
	if c.Counts("btc", c.Asked("btc"), "140000000"); CustodyOf(c.State).UnprovenAsset("btc") != "" {
		t.Fatalf("before anything is missing: %s", CustodyOf(c.State).UnprovenAsset("btc"))
	}
	// The balance may be attested before the spend. That causes no second halt, and no member signs.
	if row := c.Counts("btc", c.Asked("btc"), "50000000"); row.Halt != "" || row.Short == 0 || CustodyOf(c.State).UnprovenAsset("btc") == "" {
		t.Errorf("a balance without the hidden payment: %+v", row)
	}
	c.All(KindForeign, ForeignFact{Chain: Bitcoin, Resource: f.ID, TxID: "hidden", Height: At(&c.State.Tips, Bitcoin).Height, Block: "b"})
	if c.State.OutflowsHalt == "" || Has(&c.State.Coins, f.ID) {
		t.Fatal("a coin is gone and nobody is told")
	}
	c.Unhalt()
	c.wait(1_000)
	hot, _ := c.State.Vault(Ethereum, address.RoleHot)
	var b Batch
	for _, p := range c.Payments() {
		if tx := p.Newest().Ethereum; tx != nil && tx.From == hot.Address && tx.Sequence == 3 {
			b = p
		}
	}
	c.All(KindSpent, SpentFact{Batch: b.ID, Foreign: true, Height: At(&c.State.Tips, Ethereum).Height, Block: "b"})
	if d := c.Agreed(ProposeLeaveHold, OutflowAct{Batch: b.ID, Outcome: VoteRequeue, TxID: "hidden", Fee: fixed.New(Gwei)}); d.How != DecidedDone {
		t.Fatalf("%+v", d)
	}
	c.Unhalt()
	c.settled()
	if next := CustodyOf(c.State).Senders.At(hot.Address).Next; next < 3+1+MaxHidden {
		t.Errorf("sequences up to %d", next)
	}
}

func TestQuenchRefusals(t *testing.T) {
	c := seated(t)
	next, err := c.State.AfterQuench(nil)
	if err != nil {
		t.Fatal(err)
	}
	sign := func(a Approval, keys ...ed25519.PrivateKey) Certificate {
		cert := Certificate{Approval: a}
		for _, k := range keys {
			cert.Signatures = append(cert.Signatures, SignApproval(k, a))
		}
		return cert
	}
	a := c.State.QuenchApproval(next)
	other, root := a, a
	other.Height++
	root.Root[0]++
	before := string(Marshal(c.State))
	for name, cert := range map[string]Certificate{
		"two of four":      sign(a, c.Keys[:2]...),
		"one twice":        sign(a, c.Keys[0], c.Keys[1], c.Keys[1]),
		"another height":   sign(other, c.Keys...),
		"another state":    sign(root, c.Keys...),
		"nobody":           sign(a),
		"another's member": sign(a, c.Keys[0], c.Keys[1], MemberKey(9)),
	} {
		if _, err := c.State.Quench(cert, nil); err == nil {
			t.Errorf("%s: adopted", name)
		}
	}
	if _, err := c.State.Quench(sign(a, c.Keys...), []MemberID{IDOf(c.Keys[3])}); err == nil {
		t.Error("with another seat given up than was signed")
	}
	if string(Marshal(c.State)) != before {
		t.Error("a refusal changed the state")
	}
	three, err := c.State.AfterQuench([]MemberID{IDOf(c.Keys[3])})
	if err != nil || three.N() != 3 || slices.ContainsFunc(three.Members, func(m Member) bool { return m.ID == IDOf(c.Keys[3]) }) {
		t.Errorf("%+v, %v", three, err)
	}
	c.quenched(IDOf(c.Keys[3]))
	c.refreshed()
	if e := c.State.Epoch(); e.N() != 3 || e.M != 3 {
		t.Errorf("epoch %+v", e)
	}
	if _, err := NewCluster(t).State.AfterQuench(nil); err == nil {
		t.Error("before there are keys")
	}
}

// A coin that is reserved for one payout may have paid another in the lost history, which gave up the first. A small
// coin may have paid a small payout. The recovery spends both too.
func TestQuenchSpendsKeptAndSmallCoins(t *testing.T) {
	c := seated(t, Soon)
	w := BTCWallet(2)
	id := c.Open(w)
	c.Deposit(id, "btc", PurposeSupply, "90000000")
	c.Refresh()
	c.Accepts(w, c.Payout(address.ActionWithdraw, "btc", "10000000", PayeeBTC(1), "100000"))
	c.wait(1_000)
	b := c.Payment()
	if d := c.Agreed(ProposeCancel, OutflowAct{Batch: b.ID, Outcome: VoteRequeue}); d.How != DecidedDone {
		t.Fatalf("%+v", d)
	}
	b = At(&c.State.Batches, b.ID)
	final := c.FinalFact(b, OutcomeSelf)
	c.All(KindSpent, c.SpentFact(b))
	c.Mine(Bitcoin, 12)
	c.All(KindFinal, final)
	heir := At(&c.State.Outflows, b.Outflows[0]).Heir
	if heir == "" {
		t.Fatalf("no coin is kept for %+v", At(&c.State.Outflows, b.Outflows[0]))
	}
	small := c.Deposit(id, "btc", PurposeSupply, "3000")
	c.quenched()
	c.refreshed()
	if paid := c.settled(); len(paid) != 1 || At(&c.State.Batches, paid[0].Batch).Anchor == heir {
		t.Errorf("paid %+v, from the kept coin: it may have been used", paid)
	}
	for what, p := range map[string]string{"kept": heir, "small": small.ID} {
		if Has(&c.State.Coins, p) {
			t.Errorf("the %s coin was never spent", what)
		}
	}
}

// After a disaster recovery on a nonce-based chain, there is no coin whose spending would invalidate the payments of
// the lost history. Their numbers are not used again, and payouts resume only by vote.
func TestQuenchOnNumberedChains(t *testing.T) {
	c := OnFourChains(t)
	hot, _ := c.State.Vault(Solana, address.RoleHot)
	before := CustodyOf(c.State).Senders.At(hot.Address).Next
	next, err := c.State.AfterQuench(nil)
	if err != nil {
		t.Fatal(err)
	}
	cert := Certificate{Approval: c.State.QuenchApproval(next)}
	for _, k := range c.Keys[:3] {
		cert.Signatures = append(cert.Signatures, SignApproval(k, cert.Approval))
	}
	if err := recoverWith(c.State, cert, nil); err != nil {
		t.Fatal(err)
	}
	if c.State.HaltOf("sol") == "" || c.State.HaltOf("icp") == "" || c.State.HaltOf("btc") != "" {
		t.Errorf("halted: sol %q, icp %q, btc %q", c.State.HaltOf("sol"), c.State.HaltOf("icp"), c.State.HaltOf("btc"))
	}
	if got := CustodyOf(c.State).Senders.At(hot.Address).Next; got < before+payouts.LostNumbers {
		t.Errorf("number %d after %d", got, before)
	}
}

package ledger

import (
	"crypto/ed25519"
	"slices"
	"testing"

	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
)

// quenched has the operators adopt the state as it is.
func (c *seats) quenched(gone ...MemberID) {
	c.t.Helper()
	next, err := c.s.AfterQuench(gone)
	if err != nil {
		c.t.Fatal(err)
	}
	cert := Certificate{Approval: c.s.QuenchApproval(next)}
	for _, k := range c.keys[:c.s.Epoch().Q()] {
		cert.Signatures = append(cert.Signatures, SignApproval(k, cert.Approval))
	}
	if err := recoverWith(c.s, cert, gone); err != nil {
		c.t.Fatal(err)
	}
	if err := c.s.Check(); err != nil {
		c.t.Fatal(err)
	}
}

// refreshed waits until the next KeyShares are planned, and puts them in force.
func (c *seats) refreshed() {
	c.t.Helper()
	c.wait(6_000)
	if len(c.payments()) != 0 && c.payments()[0].Newest().Epoch == c.s.Epoch().Number {
		c.t.Fatalf("a payment under the KeyShares of before")
	}
	c.reshare()
	c.inForce(c.members())
	c.proveTests()
}

// settled makes what is planned final, as the chain would, until nothing is left or
// payouts go on; it returns what was paid to clients meanwhile.
func (c *seats) settled() (paid []Outflow) {
	c.t.Helper()
	for range 60 {
		for _, b := range c.payments() {
			how := OutcomePaid
			if b.Newest().Cancels() {
				how = OutcomeSelf
			}
			if a := b.Newest(); a.Ethereum != nil && how == OutcomeSelf {
				if err := c.s.VerifySpend(b.ID, a.K, []string{b.Anchor}, nil); err != nil {
					c.t.Fatalf("nobody signs it: %v", err)
				}
			}
			final := c.finalFact(b, how)
			c.all(KindSpent, c.spentFact(b))
			c.mine(b.Chain, 12)
			c.all(KindFinal, final)
			for _, id := range b.Outflows {
				if o := c.s.Outflows.at(id); how == OutcomePaid && o.Account != "" {
					paid = append(paid, o)
				}
			}
		}
		c.mine(Bitcoin, 1)
		c.mine(Ethereum, 1)
		c.all(KindFee, []FeeReport{{Chain: Bitcoin, Rate: 2_000}, {Chain: Ethereum, Rate: gweiCore, Tip: gweiCore}})
		c.refresh()
		if !c.s.quenching() && len(c.payments()) == 0 && c.s.Queue.len() == 0 {
			return paid
		}
	}
	c.t.Fatalf("payouts do not go on: %+v, %d open, halted %q", c.s.Quenched, len(c.payments()), c.s.OutflowsHalt)
	return nil
}

// After a Quench nothing is paid before there are new KeyShares, and before every coin and
// sequence that the old ones may have signed for is used up by ourselves. What was owed is
// then paid, once.
func TestQuench(t *testing.T) {
	c := seated(t)
	w := btcWallet(2)
	id := c.open(w)
	c.deposit(id, "btc", PurposeSupply, "90000000")
	c.deposit(id, "btc", PurposeSupply, "50000000")
	c.refresh()
	c.accepts(w, c.payout(address.ActionWithdraw, "btc", "10000000", payeeBTC(1), "100000"))
	c.wait(1_000)
	planned := c.payment()
	before := c.s.Coins.keys()
	old := c.text(w, c.payout(address.ActionWithdraw, "btc", "10000000", payeeBTC(2), "100000"))

	c.quenched()
	if e := c.s.Epoch(); e.Number != 2 || e.N() != 4 || c.s.Version < QuenchRules {
		t.Fatalf("epoch %+v, rules %d", e, c.s.Version)
	}
	c.wait(1_000)
	if code := c.run(Command{Intent: w.sign(old)}); code != Lost {
		t.Errorf("a request that may have been carried out: %s", code)
	}
	if code := c.ask(w, address.Command{Action: address.ActionCancelOutflow, Outflow: planned.Outflows[0]}); code == OK {
		t.Error("given back what may have been paid")
	}
	c.refreshed()
	c.wait(1_000)
	if b := c.s.Batches.at(planned.ID); !b.Newest().Cancels() {
		t.Errorf("the open payment goes on: %+v", b.Newest())
	}
	paid := c.settled()
	if len(paid) != 1 || paid[0].ID != planned.Outflows[0] {
		t.Errorf("paid %+v", paid)
	}
	for _, p := range before {
		if c.s.Coins.has(p) {
			t.Errorf("coin %s was never spent", p)
		}
	}
	for _, role := range address.ChainOf(Ethereum).Vaults {
		if v, _ := c.s.Vault(Ethereum, role); c.s.Senders.at(v.Address).Next < maxHidden {
			t.Errorf("%s: sequences up to %d", role, c.s.Senders.at(v.Address).Next)
		}
	}
	if err := c.s.Check(); err != nil {
		t.Error(err)
	}
	late := func(cmd *address.Command) { cmd.Expires = int64(c.s.Time() + c.s.Params.ExpirySeconds) }
	if code := c.ask(w, c.payout(address.ActionWithdraw, "btc", "10000000", payeeBTC(2), "100000"), late); code != OK {
		t.Errorf("a request signed afterwards: %s", code)
	}
}

// A payment of the other history that landed shows as a spend that nobody planned; until
// people have looked nothing is paid, and the sequences behind it are used up too.
func TestQuenchMeetsHiddenPayments(t *testing.T) {
	c := seated(t, soon)
	w := btcWallet(2)
	id := c.open(w)
	f := c.deposit(id, "btc", PurposeSupply, "90000000")
	c.deposit(id, "btc", PurposeSupply, "50000000")
	c.refresh()
	c.quenched()
	c.refreshed()
	if c.counts("btc", c.asked("btc"), "140000000"); custodyOf(c.s).UnprovenAsset("btc") != "" {
		t.Fatalf("before anything is missing: %s", custodyOf(c.s).UnprovenAsset("btc"))
	}
	// Its balance may be heard of before its spend: no second halt comes of that, and nobody signs.
	if row := c.counts("btc", c.asked("btc"), "50000000"); row.Halt != "" || row.Short == 0 || custodyOf(c.s).UnprovenAsset("btc") == "" {
		t.Errorf("a balance without the hidden payment: %+v", row)
	}
	c.all(KindForeign, ForeignFact{Chain: Bitcoin, Resource: f.ID, TxID: "hidden", Height: c.s.Tips.at(Bitcoin).Height, Block: "b"})
	if c.s.OutflowsHalt == "" || c.s.Coins.has(f.ID) {
		t.Fatal("a coin is gone and nobody is told")
	}
	c.unhalt()
	c.wait(1_000)
	hot, _ := c.s.Vault(Ethereum, address.RoleHot)
	var b Batch
	for _, p := range c.payments() {
		if tx := p.Newest().Ethereum; tx != nil && tx.From == hot.Address && tx.Sequence == 3 {
			b = p
		}
	}
	c.all(KindSpent, SpentFact{Batch: b.ID, Foreign: true, Height: c.s.Tips.at(Ethereum).Height, Block: "b"})
	if d := c.agreed(ProposeLeaveHold, OutflowAct{Batch: b.ID, Outcome: VoteRequeue, TxID: "hidden", Fee: fixed.New(gweiCore)}); d.How != DecidedDone {
		t.Fatalf("%+v", d)
	}
	c.unhalt()
	c.settled()
	if next := c.s.Senders.at(hot.Address).Next; next < 3+1+maxHidden {
		t.Errorf("sequences up to %d", next)
	}
}

func TestQuenchRefusals(t *testing.T) {
	c := seated(t)
	next, err := c.s.AfterQuench(nil)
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
	a := c.s.QuenchApproval(next)
	other, root := a, a
	other.Height++
	root.Root[0]++
	before := string(Marshal(c.s))
	for name, cert := range map[string]Certificate{
		"two of four":      sign(a, c.keys[:2]...),
		"one twice":        sign(a, c.keys[0], c.keys[1], c.keys[1]),
		"another height":   sign(other, c.keys...),
		"another state":    sign(root, c.keys...),
		"nobody":           sign(a),
		"another's member": sign(a, c.keys[0], c.keys[1], memberKey(9)),
	} {
		if _, err := c.s.Quench(cert, nil); err == nil {
			t.Errorf("%s: adopted", name)
		}
	}
	if _, err := c.s.Quench(sign(a, c.keys...), []MemberID{idOf(c.keys[3])}); err == nil {
		t.Error("with another seat given up than was signed")
	}
	if string(Marshal(c.s)) != before {
		t.Error("a refusal changed the state")
	}
	three, err := c.s.AfterQuench([]MemberID{idOf(c.keys[3])})
	if err != nil || three.N() != 3 || slices.ContainsFunc(three.Members, func(m Member) bool { return m.ID == idOf(c.keys[3]) }) {
		t.Errorf("%+v, %v", three, err)
	}
	c.quenched(idOf(c.keys[3]))
	c.refreshed()
	if e := c.s.Epoch(); e.N() != 3 || e.M != 3 {
		t.Errorf("epoch %+v", e)
	}
	if _, err := newCluster(t).s.AfterQuench(nil); err == nil {
		t.Error("before there are keys")
	}
}

// A coin kept for one payout may have paid another in the other history, which gave the first
// one up; and one that is worth little alone may have paid a little. Both are spent too.
func TestQuenchSpendsKeptAndSmallCoins(t *testing.T) {
	c := seated(t, soon)
	w := btcWallet(2)
	id := c.open(w)
	c.deposit(id, "btc", PurposeSupply, "90000000")
	c.refresh()
	c.accepts(w, c.payout(address.ActionWithdraw, "btc", "10000000", payeeBTC(1), "100000"))
	c.wait(1_000)
	b := c.payment()
	if d := c.agreed(ProposeCancel, OutflowAct{Batch: b.ID, Outcome: VoteRequeue}); d.How != DecidedDone {
		t.Fatalf("%+v", d)
	}
	b = c.s.Batches.at(b.ID)
	final := c.finalFact(b, OutcomeSelf)
	c.all(KindSpent, c.spentFact(b))
	c.mine(Bitcoin, 12)
	c.all(KindFinal, final)
	heir := c.s.Outflows.at(b.Outflows[0]).Heir
	if heir == "" {
		t.Fatalf("no coin is kept for %+v", c.s.Outflows.at(b.Outflows[0]))
	}
	small := c.deposit(id, "btc", PurposeSupply, "3000")
	c.quenched()
	c.refreshed()
	if paid := c.settled(); len(paid) != 1 || c.s.Batches.at(paid[0].Batch).Anchor == heir {
		t.Errorf("paid %+v, from the kept coin: it may have been used", paid)
	}
	for what, p := range map[string]string{"kept": heir, "small": small.ID} {
		if c.s.Coins.has(p) {
			t.Errorf("the %s coin was never spent", what)
		}
	}
}

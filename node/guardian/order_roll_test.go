package guardian

import (
	"slices"
	"testing"
	"time"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
)

func TestRenewedBondsRemainSlashable(t *testing.T) {
	c := newBondedCluster(t, wholeCoin)
	who := c.supply(3*wholeCoin + wholeCoin/2)
	renew := func(member int) {
		o, _, err := c.guardians[0].NewHandover(t.Context(), c.memberID(member), address.BondTerms{})
		c.ok(err)
		costly := c.throughFile(o)
		costly.Fee *= 51
		c.refuses(1, costly, "above the limit")
		c.execute(o, 0, 1)
		if got := c.balance(c.bondAddress(member)); got != wholeCoin-o.Fee {
			t.Errorf("the renewed bond has %d sats", got)
		}
	}
	c.snapshot()
	renew(0)
	c.lose()
	renew(1) // The ledger learns of neither renewal.
	c.file(0, who)
	_, _, err := c.guardians[0].NewSlash(t.Context())
	c.failsWith(err, "not final yet")
	c.chain.mine(5)
	c.look()
	early := c.newSlash(0)
	early.Height--
	c.refuses(1, early, "not final yet")
	c.execute(c.newSlash(0), 0, 1)
	c.received(who, 3*wholeCoin+wholeCoin/2, 0)
}

func TestRenewalCannotHideOrDivertABond(t *testing.T) {
	c := newBondedCluster(t, ledger.MinBondSats)
	c.snapshot()
	g := c.guardians[0]
	_, _, err := g.NewHandover(t.Context(), c.memberID(0), address.BondTerms{})
	c.failsWith(err, "less than the smallest bond")

	c.chain.fund(c.script(c.bondAddress(0)), wholeCoin)
	o, pays, err := g.NewHandover(t.Context(), c.memberID(0), address.BondTerms{})
	c.ok(err)
	checked, err := g.check(o)
	c.ok(err)
	pays[0].To = c.newAddress()
	c.ok(o.encode(g.books, checked.coins, pays))
	c.refuses(0, o, "differs")

	checked.coins = checked.coins[:1]
	checked.coins[0].Member = ledger.MemberID{1}
	_, err = g.renewals(checked.coins, address.BondTerms{}, 0)
	c.failsWith(err, "former member")
}

// replaceGuardian appoints a fourth guardian in place of the third, and returns the new set.
func (c *bondedCluster) replaceGuardian() address.BondTerms {
	c.t.Helper()
	g, err := Create(c.t.TempDir(), c.guardians[0].Settings)
	c.ok(err)
	c.guardians = append(c.guardians, g)
	var keys []string
	for _, i := range []int{0, 1, 3} {
		key, err := MakeKey(c.guardians[i].dir)
		c.ok(err)
		keys = append(keys, key)
	}
	slices.Sort(keys)
	c.Params(func(p *ledger.Params) { p.Guardians = keys })
	for i := range 4 {
		_, err := c.Member(i).Say(c.t.Context(), ledger.KindBondKey, ledger.BondKey{Key: c.terms(i).Operator})
		c.ok(err)
	}
	return currentGuardians(c.View())
}

func TestAHandoverNeedsTheNamedSetAndNoAlarm(t *testing.T) {
	c, ctx := newBondedCluster(t, wholeCoin), t.Context()
	who, former, g := c.supply(3*wholeCoin+wholeCoin/2), currentGuardians(c.View()), c.guardians[0]
	c.snapshot()
	set := c.replaceGuardian()
	_, _, err := g.NewHandover(ctx, c.memberID(0), set)
	c.failsWith(err, "not those in this guardian's snapshot")
	c.snapshot()
	o, _, err := g.NewHandover(ctx, c.memberID(0), set)
	c.ok(err)
	c.refuses(0, o, "--guardians")
	disguised := c.throughFile(o)
	disguised.Guardians = nil
	c.refuses(0, disguised, "differs")
	_, err = g.SignHandover(ctx, o, former)
	c.failsWith(err, "that you named")
	for _, g := range c.guardians[:2] {
		g.audit.AllClear = time.Now().Add(-25 * time.Hour)
		_, err = g.SignHandover(ctx, o, set)
		c.failsWith(err, "without an alarm")
		g.audit.AllClear = time.Now()
		c.ok(g.Judge("a test"))
		_, err = g.SignHandover(ctx, o, set)
		c.failsWith(err, "without an alarm")
		c.ok(g.WithdrawJudgment(ctx))
		o = c.throughFile(o)
		_, err = g.SignHandover(ctx, o, set)
		c.ok(err)
	}
	_, err = g.Send(ctx, o)
	c.ok(err)
	c.chain.mine(6)

	// A theft in the middle of the handover is paid by both sets, without a wait.
	c.lose()
	c.file(0, who)
	c.execute(c.newSlash(0), 0, 3)
	c.received(who, wholeCoin, 3000)
	c.look()
	c.execute(c.newSlash(0), 0, 1)
	c.received(who, 3*wholeCoin+wholeCoin/2, 5000)
	c.failsWith(g.WithdrawJudgment(ctx), "has signed an order")
}

func TestAWithdrawnJudgmentEndsTheAlarm(t *testing.T) {
	c := newServedCluster(t)
	g, _, _ := c.funded()
	c.ok(g.Judge("a mistake"))
	c.minute()
	if r := c.look(g); r.Theft == nil || !c.reopen(g).audit.AllClear.IsZero() {
		t.Fatalf("there is no alarm: %+v", r)
	}
	c.ok(c.reopen(g).WithdrawJudgment(t.Context()))
	if c.advances(g); g.maySlash() == nil || c.reopen(g).audit.AllClear.IsZero() {
		t.Error("the alarm has not ended")
	}

	c.leap(15 * 24 * time.Hour) // An idle cluster raises no alarm.
	c.minute()
	c.advances(g)

	for coin := range c.State.Coins.All() {
		c.chains[ledger.Bitcoin].Foreign(coin)
	}
	c.chains[ledger.Bitcoin].Mine(10)
	if r := c.look(g); r.Theft == nil || g.WithdrawJudgment(t.Context()) == nil {
		t.Errorf("a proven theft is missed or withdrawn: %+v", r)
	}
}

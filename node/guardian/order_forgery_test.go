package guardian

import (
	"os"
	"testing"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
)

// A dishonest guardian invents an earlier order that spends one thief's bond. The thief could confirm it
// alone once that bond opens. No guardian would then accept it as an order, and the remainder of its
// successor, which holds all other bonds, would be unknown for ever.
func TestUnconfirmedEarlierOrderOfBondsNeedsAQuorumOfSignatures(t *testing.T) {
	c := newBondedCluster(t, wholeCoin)
	victim, thief := c.supply(wholeCoin), c.supply(wholeCoin/10)
	c.lose()
	g := c.guardians[0]
	invented, err := decodeOrder(c.forge(0, func(_ *Order, e *estate) { e.Inputs = e.Inputs[:1] }, thief))
	c.ok(err)
	c.ok(g.remember(orderDir, invented.Order))
	r, err := g.knownBonds()
	c.ok(err)
	r.Spends[outpoints(invented.tx)[0]] = coinSpend{invented.txid, r.Height}

	c.file(0, victim)
	requests, err := g.filedRequests(g.books)
	c.ok(err)
	o := &Order{Why: Slash, Requests: []ledger.Intent{requests[0].Intent}, Fee: 1000}
	e, err := g.draft(o, r, currentGuardians(g.books))
	c.ok(err)
	o.Payments, o.Part, err = e.Slash(requests, o.Fee)
	c.ok(err)
	c.ok(o.encode(e.books, e.Inputs, o.Payments))
	c.refuses(1, o, "neither a bond nor the remainder")
}

// A thief is paid at a bond address that was registered after the snapshot, and that the order also spends from.
func TestSlashCannotPassForARenewal(t *testing.T) {
	c := newBondedCluster(t, wholeCoin)
	c.appoint(wholeCoin)
	thief, decoy := c.supply(wholeCoin), c.supply(2*ledger.MinBondSats)
	c.lose()
	decoy.to = c.bondAddress(4)
	_, err := c.Member(0).Say(t.Context(), ledger.KindBondKey, ledger.BondKey{Key: c.terms(4).Operator})
	c.ok(err)
	c.replayAll()
	c.chain.fund(c.script(decoy.to), ledger.MinBondSats)
	c.chain.mine(6)
	c.look()
	c.file(3, thief, decoy)
	c.execute(c.newSlash(3), 3, 4)
	c.file(0, thief)
	_, _, err = c.guardians[0].NewSlash(t.Context())
	c.failsWith(err, "payments are unknown")
}

func TestStrippedOrderOfTheLastReleaseIsNotBelieved(t *testing.T) {
	c := newBondedCluster(t, wholeCoin)
	who := c.supply(wholeCoin)
	c.lose()
	first := c.uncommitted(who, wholeCoin, 4)
	c.execute(first, 0, 1)
	c.file(2, who)
	g := c.guardians[2]
	c.ok(Remember(g.dir, &Order{Why: Slash, PSBT: first.PSBT}))
	if _, _, err := g.NewSlash(t.Context()); err == nil {
		t.Error("the claim is paid again")
	}
	c.ok(Remember(g.dir, first))
	c.nothingToPay(2)
}

// Only the first slash waits for the notice period, and a renewal has the format of release 0.3.0.
func TestRenewalCannotPassForTheFirstSlash(t *testing.T) {
	c := newBondedCluster(t, wholeCoin)
	who := c.supply(wholeCoin)
	c.lose()
	renewal, _, err := c.guardians[0].NewHandover(t.Context(), c.memberID(0), address.BondTerms{})
	c.ok(err)
	c.execute(renewal, 0, 1)
	c.chain.mine(6)
	c.look()
	g := c.guardians[2]
	g.Notice = 1 << 60
	in, err := Request(g.books, who.signer, "", who.to)
	c.ok(err)
	read, err := g.books.Read(in.Text)
	c.ok(err)
	read.To.Address = c.bondAddress(0)
	in.Text = g.books.Grammar().Render(read.Command)
	in.Signature, err = who.signer.Sign(in.Text)
	c.ok(err)
	c.file(0, who)
	for _, requests := range [][]ledger.Intent{nil, {in}} {
		c.ok(Remember(g.dir, &Order{Why: Slash, Requests: requests, PSBT: renewal.PSBT}))
		c.refuses(2, c.newSlash(0), "cannot be signed before")
	}
}

// replaceWallet gives a claimant's account another wallet, so that their earlier requests no longer verify.
func (c *bondedCluster) replaceWallet(who claimant) {
	c.t.Helper()
	next := c.newSigner()
	account, _ := c.View().Accounts.Get(who.account)
	for i, cmd := range []address.Command{
		{Action: address.ActionLinkWallet, NewWallet: next.ID()}, {Action: address.ActionUnlinkWallet, Wallet: who.signer.ID()},
	} {
		v := c.View()
		cmd.Signer, cmd.Cluster, cmd.Nonce, cmd.Expires = who.signer.ID(), v.ClusterName(), account.Nonce+uint64(i), int64(v.Time())+300
		cmd.Account = address.AccountID(cmd.Cluster, cmd.Signer)
		in := &ledger.Intent{Scheme: who.signer.Scheme(), Text: v.Grammar().Render(&cmd)}
		var err error
		in.Signature, err = who.signer.Sign(in.Text)
		c.ok(err)
		if cmd.Action == address.ActionLinkWallet {
			in.Co = &ledger.CoSignature{Scheme: next.Scheme()}
			in.Co.Signature, err = next.Sign(in.Text)
			c.ok(err)
		}
		if o, err := c.Submit(c.t.Context(), ledger.Marshal(ledger.Command{Intent: in})); err != nil || o.Code != ledger.OK {
			c.t.Fatalf("%s: %s, %v", cmd.Action, o.Code, err)
		}
	}
}

// A request that release 0.3.0 paid can stop verifying, for example with an ICP session that has expired.
func TestOrderOfTheLastReleaseCountsWhenARequestNoLongerVerifies(t *testing.T) {
	c := newBondedCluster(t, wholeCoin)
	who := c.supply(wholeCoin)
	c.lose()
	c.execute(c.uncommitted(who, wholeCoin, 4), 0, 1)
	c.replaceWallet(who)
	c.lose()
	g := c.guardians[0]
	r, err := g.knownBonds()
	c.ok(err)
	e, err := g.draft(&Order{Why: Slash}, r, currentGuardians(g.books))
	c.ok(err)
	_, _, err = e.Slash([]request{{Account: who.account, To: who.to}}, 0)
	c.failsWith(err, "already been paid")
}

// Signers must judge the requests of another set's order by the same snapshot.
func TestReplacedWalletBlocksNoOrder(t *testing.T) {
	c := newBondedCluster(t, wholeCoin/8)
	c.appoint(wholeCoin)
	who := c.supply(wholeCoin)
	c.lose()
	c.file(0, who)
	c.file(3, who)
	byFormer := c.newSlash(0)
	c.execute(byFormer, 0, 1)
	g := c.guardians[4]
	c.ok(os.Rename(g.at(booksFile), g.at(hourFile)))
	c.replaceWallet(who)
	c.snapshot(g)
	c.look()
	c.ok(Remember(c.guardians[3].dir, byFormer))
	c.execute(c.newSlash(3), 3, 4)
	c.received(who, wholeCoin, 0)
}

// Otherwise thieves would keep their current bonds whenever former guardians pay first.
func TestBondsAreTakenAfterOtherGuardiansPaidAllClaims(t *testing.T) {
	c := newBondedCluster(t, wholeCoin)
	c.appoint(wholeCoin)
	who := c.supply(wholeCoin)
	c.lose()
	c.file(0, who)
	c.file(3, who)
	byFormer := c.newSlash(0)
	c.execute(byFormer, 0, 1)
	c.look()
	c.ok(Remember(c.guardians[3].dir, byFormer))
	c.execute(c.newSlash(3), 3, 4)
	c.received(who, wholeCoin, 0)
	if left := c.balance(c.bondAddress(0)); left != 0 {
		t.Errorf("the member keeps %d sats", left)
	}
}

// lockAgain has every member lock a new bond for the guardians in force.
func (c *bondedCluster) lockAgain(sats uint64) {
	c.t.Helper()
	for i := range 4 {
		_, err := c.Member(i).Say(c.t.Context(), ledger.KindBondKey, ledger.BondKey{Key: c.terms(i).Operator})
		c.ok(err)
		c.chain.fund(c.script(c.bondAddress(i)), sats)
	}
	c.chain.mine(6)
	c.replayAll()
	c.look()
}

func TestBondsOfASetAppointedAfterTheTheftAreNotTaken(t *testing.T) {
	c := newBondedCluster(t, wholeCoin/8)
	one, two := c.supply(wholeCoin), c.supply(wholeCoin)
	c.lose()
	c.file(0, one)
	c.execute(c.newSlash(0), 0, 1)
	c.Params(func(p *ledger.Params) { p.GuardianQuorum = 3 }) // The new set shares guardians with the old one.
	c.lockAgain(wholeCoin)
	c.nothingToPay(0)
	c.file(0, two)
	c.execute(c.newSlash(0), 0, 1)
	c.received(two, wholeCoin/4, 1000)
}

func TestSettledTheftTakesNoNewBondsWithoutAClaim(t *testing.T) {
	c := newBondedCluster(t, wholeCoin)
	who := c.supply(wholeCoin)
	c.lose()
	c.file(0, who)
	o := c.newSlash(0)
	c.execute(o, 0, 1)
	c.settleOrder(o)
	c.lockAgain(wholeCoin)
	c.nothingToPay(0)

	g := c.guardians[0]
	r, err := g.knownBonds()
	c.ok(err)
	o = &Order{Why: Slash, Fee: 1000}
	e, err := g.draft(o, r, currentGuardians(g.books))
	c.ok(err)
	e.Past[0].Recent = true
	o.Payments, o.Part, err = e.Slash(nil, o.Fee)
	c.ok(err)
	c.ok(o.encode(e.books, e.Inputs, o.Payments))
	c.refuses(1, o, "no unpaid claims")
}

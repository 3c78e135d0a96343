package guardian

import (
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/coffer-network/coffer/internal/series"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/node/guardian/internal/compensation"
)

func TestLateClaimsReceiveTheSameShareOnce(t *testing.T) {
	c := newBondedCluster(t, wholeCoin/4)
	one, two := c.supply(wholeCoin), c.supply(wholeCoin)
	c.lose()
	c.file(0, one)
	first := c.newSlash(0)
	c.execute(first, 0, 2)
	c.nothingToPay(0)
	if _, err := c.guardians[0].Send(t.Context(), first); err != nil || len(c.chain.accepted()) != 1 {
		t.Errorf("sending the order again: %v, %d transactions", err, len(c.chain.accepted()))
	}
	c.refuses(2, c.forge(0, func(_ *Order, e *estate) { e.Past = nil }, one), "already been paid")

	// Guardian 1 has seen neither the first order nor its block. The second order proves both.
	c.file(0, two)
	second := c.newSlash(0)
	hidden := c.throughFile(second)
	hidden.Earlier[0].Payments[0].Account = two.account
	c.refuses(1, hidden, "neither a bond nor the remainder")
	c.guardians[0].Notice = Duration(time.Hour) // Only the first order waits for the notice.
	c.execute(second, 1, 0)
	c.received(one, wholeCoin/2, 1000)
	c.received(two, wholeCoin/2, 1000)

	s, err := c.throughFile(second).Settlement()
	c.ok(err)
	if s.TxID != c.chain.accepted()[1].TxHash().String() || s.Price != fixed.New(50_000*wholeCoin) ||
		len(s.Payments) != 1 || s.Payments[0].Account != two.account || s.Payments[0].Sats != c.balance(two.to) {
		t.Errorf("settlement %+v", s)
	}
	second.Payments[0].Account = one.account
	_, err = second.Settlement()
	c.failsWith(err, "differ")
}

func TestUnsentOrderPaysNobody(t *testing.T) {
	c := newBondedCluster(t, wholeCoin)
	one, two := c.supply(wholeCoin), c.supply(wholeCoin/2)
	c.lose()
	c.file(0, one)
	c.file(2, two)
	unsent := c.newSlash(0)
	for _, i := range []int{0, 2} {
		_, err := c.guardians[i].Sign(t.Context(), unsent)
		c.ok(err)
	}
	c.execute(c.newSlash(2), 2, 0)
	c.execute(c.newSlash(0), 0, 2)
	_, err := c.guardians[0].Send(t.Context(), unsent)
	c.failsWith(err, "already spent")
	c.received(one, wholeCoin, 0)
	c.received(two, wholeCoin/2, 0)
}

func TestDustBlocksNobody(t *testing.T) {
	c := newBondedCluster(t, ledger.MinBondSats) // The bonds cover 4% of the claims.
	honest, small, smallAfterFees := c.supply(wholeCoin), c.supply(10_000), c.supply(15_000)
	c.chain.fund(c.script(c.bondAddress(0)), 600, ledger.MinBondSats-1)
	c.lose()
	c.file(0, honest)
	g := c.guardians[0]
	for name, to := range map[string]string{"dust": small.to, "unpayable": c.bondAddress(1)} {
		who := map[string]claimant{"dust": small, "unpayable": smallAfterFees}[name]
		in, err := Request(g.books, who.signer, "", who.to)
		c.ok(err)
		in.Text = strings.Replace(in.Text, who.to, to, 1)
		in.Signature, err = who.signer.Sign(in.Text)
		c.ok(err)
		c.ok(writeJSON(filepath.Join(g.at(redeemDir), name+".json"), in))
	}
	c.ok(os.WriteFile(filepath.Join(g.at(redeemDir), "unreadable.json"), []byte("{"), 0o600))
	o := c.newSlash(0)
	c.execute(o, 0, 1)
	c.received(honest, 4*ledger.MinBondSats, 3000)
	if inputs := len(c.chain.accepted()[0].TxIn); len(o.Requests) != 1 || inputs != 4 {
		t.Errorf("the order has %d requests and %d inputs", len(o.Requests), inputs)
	}
	c.file(0, smallAfterFees)
	c.nothingToPay(0)
}

func TestLaterDepositsHaveNoClaim(t *testing.T) {
	c := newBondedCluster(t, 30_000_000)
	victim, thief := c.supply(wholeCoin), c.supply(10_000)
	c.lose()
	for range 5 {
		c.Deposit(thief.account, "btc", ledger.PurposeSupply, wholeCoin)
	}
	for _, g := range c.guardians {
		g.replayed = c.View()
	}
	c.file(0, victim, thief)
	c.execute(c.newSlash(0), 0, 1)
	c.received(victim, wholeCoin, 0)
	c.received(thief, 10_000, 0)
}

func TestSuspendedDepositsHaveNoClaim(t *testing.T) {
	c := newBondedCluster(t, 30_000_000)
	victim := c.supply(wholeCoin)
	c.Stop("btc", ledger.FlagFrozen)
	thief := c.supply(99 * wholeCoin)
	c.Deposit(thief.account, "btc", ledger.PurposeRepay, 99*wholeCoin)
	if c.View().Suspense.Len() == 0 {
		t.Fatal("the deposits are not suspended")
	}
	c.lose()
	claims, err := c.guardians[0].Claims()
	if err != nil || len(claims) != 1 || claims[victim.account] != wholeCoin {
		t.Errorf("claims %v, %v", claims, err)
	}
}

func TestDishonestOrdersAreRefused(t *testing.T) {
	c := newBondedCluster(t, wholeCoin)
	one, two := c.supply(2*wholeCoin), c.supply(wholeCoin)
	c.lose()
	c.file(0, one)
	for reason, alter := range map[string]func(*Order, *estate){
		"omits the coin":     func(_ *Order, e *estate) { e.Inputs = e.Inputs[:1] },
		"guardian computes":  func(_ *Order, e *estate) { e.Claims["invented"] = 3 * wholeCoin },
		"differs":            func(_ *Order, e *estate) { e.Claims[one.account]++; e.Claims[two.account]-- },
		"from the one that":  func(o *Order, _ *estate) { o.Prices["btc"] = fixed.New(1) },
		"guardian accept":    func(o *Order, _ *estate) { o.Root = ledger.Hash{1} },
		"has read only":      func(o *Order, _ *estate) { o.Height += address.BondBlocks },
		"no bonds for":       func(o *Order, _ *estate) { o.Height = 0 },
		"not a valid order":  func(o *Order, _ *estate) { o.Why = Roll },
		"name it with":       func(o *Order, _ *estate) { o.Why = Return },
		"does not match the": func(o *Order, _ *estate) { o.Requests[0].Text = strings.Replace(o.Requests[0].Text, one.to, two.to, 1) },
	} {
		c.refuses(0, c.forge(1, alter, one), reason)
	}
	c.refuses(0, c.forge(1, func(*Order, *estate) {}, one, one), "twice")
	costly := c.newSlash(0)
	costly.Fee *= 51
	c.refuses(1, costly, "above the limit")

	stale := c.newSlash(0)
	c.chain.mine(dayBlocks + 1)
	c.look()
	c.refuses(1, stale, "create a new one")

	o := c.newSlash(0)
	c.guardians[2].Notice = Duration(time.Hour)
	c.refuses(2, o, "before")
	c.ok(os.Remove(c.guardians[2].at(theftFile)))
	c.refuses(2, o, "has not found a theft")
	_, err := c.guardians[1].Sign(t.Context(), o)
	c.ok(err)
	_, err = c.guardians[0].Send(t.Context(), o)
	c.failsWith(err, "1 of the 2 required guardians")
}

func TestGuardiansWithSlightlyDifferentSnapshotsAgree(t *testing.T) {
	c := newBondedCluster(t, wholeCoin)
	one, two := c.supply(wholeCoin), c.supply(wholeCoin)
	c.lose()
	for _, g := range c.guardians[1:] {
		c.ok(os.Rename(g.at(booksFile), g.at(hourFile)))
		c.Tick(6 * time.Minute)
		c.snapshot(g)
	}
	c.file(0, one)
	o := c.newSlash(0)
	c.refuses(2, o, "more than 10m0s older")
	c.execute(o, 0, 1)

	c.file(1, two)
	c.refuses(1, c.forge(1, func(o *Order, _ *estate) { o.Root = c.guardians[1].cert.Approval.Root }, two), "the earlier orders used")
	c.execute(c.newSlash(1), 1, 0)
	c.received(two, wholeCoin, 0)
}

func TestInvalidSignaturesBlockNoOrder(t *testing.T) {
	c := newBondedCluster(t, wholeCoin)
	who := c.supply(wholeCoin)
	c.lose()
	c.file(0, who)
	o := c.newSlash(0)
	for _, g := range c.guardians {
		_, err := g.Sign(t.Context(), o)
		c.ok(err)
	}
	packet, err := o.packet()
	c.ok(err)
	for _, in := range packet.Inputs {
		for _, s := range in.TaprootScriptSpendSig {
			s.Signature[63] ^= 1
		}
	}
	o.PSBT, err = packet.B64Encode()
	c.ok(err)
	c.execute(o, 0, 1)
	c.received(who, wholeCoin, 0)
}

// Thieves split a bond into more coins than one order takes, and a bond is too recent for it.
func TestLaterOrdersTakeTheRemainingBonds(t *testing.T) {
	c := newBondedCluster(t, 2*ledger.MinBondSats)
	who := c.supply(3 * wholeCoin)
	c.chain.fund(c.script(c.bondAddress(0)), slices.Repeat([]uint64{ledger.MinBondSats}, maxBondInputs)...)
	c.lose()
	c.chain.fund(c.script(c.bondAddress(1)), 2*wholeCoin)
	c.file(0, who)
	c.execute(c.newSlash(0), 0, 1)
	c.received(who, (maxBondInputs+4)*ledger.MinBondSats, 50_000)
	c.chain.mine(6)
	c.look()
	c.execute(c.newSlash(0), 0, 1)
	c.received(who, 3*wholeCoin, 50_000)
	c.nothingToPay(0)
}

func TestOpenedBondsAreTakenLast(t *testing.T) {
	c := newBondedCluster(t, wholeCoin)
	c.supply(5 * wholeCoin)
	c.lose()
	g := c.guardians[0]
	r, err := g.knownBonds()
	c.ok(err)
	r.Height += address.BondBlocks
	for i := range r.Bonds[1:] {
		r.Bonds[i+1].Height += address.BondBlocks / 2
	}
	for opened, part := range map[bool]uint64{false: 3 * wholeCoin, true: 4 * wholeCoin} {
		e, err := g.draft(&Order{Why: Slash, Opened: opened}, r, currentGuardians(g.books))
		c.ok(err)
		if compensation.Sum(e.Inputs) != part || e.Waiting != 0 {
			t.Errorf("opened %v: the order spends %d sats and counts %d more", opened, compensation.Sum(e.Inputs), e.Waiting)
		}
	}
}

// An operator takes an opened bond back in a transaction that looks like an order.
func TestOperatorCannotForgeAnEarlierOrder(t *testing.T) {
	c := newBondedCluster(t, wholeCoin)
	who := c.supply(wholeCoin)
	c.lose()
	forged, err := decodeOrder(c.forge(0, func(_ *Order, e *estate) { e.Inputs = e.Inputs[:1] }, who))
	c.ok(err)
	g := c.guardians[0]
	r, err := g.knownBonds()
	c.ok(err)
	for age, believed := range map[uint64]int{1: 1, address.BondBlocks: 0} {
		r.Spends[outpoints(forged.tx)[0]] = coinSpend{forged.txid, r.Height + age}
		if h := newHistory(g.books, r, []knownOrder{forged}, nil); len(h.past) != believed {
			t.Errorf("after %d blocks, %d orders are believed", age, len(h.past))
		}
	}
}

func TestFormerGuardiansPayWhatIsLeft(t *testing.T) {
	c := newBondedCluster(t, wholeCoin/2)
	c.appoint(wholeCoin / 5)
	who := c.supply(wholeCoin)
	c.lose()
	c.file(0, who)
	c.file(3, who)
	byFormer, byCurrent := c.newSlash(0), c.newSlash(3)
	c.refuses(0, byCurrent, "not one of the keys")

	// A guardian who knows of both orders signs only one of them.
	c.ok(Remember(c.guardians[1].dir, byCurrent))
	c.refuses(1, byFormer, "could still confirm")

	c.execute(byCurrent, 3, 4)
	c.look()
	c.refuses(1, byFormer, "differs")
	c.refuses(2, byFormer, "payments are unknown")
	c.ok(Remember(c.guardians[0].dir, byCurrent))
	c.execute(c.newSlash(0), 0, 2)
	c.received(who, wholeCoin, 0)
}

// Thieves control the current guardians, and never publish the order that took their bonds.
func TestUnknownOrderDelaysOtherGuardiansOnlyForAWeek(t *testing.T) {
	c := newBondedCluster(t, wholeCoin)
	c.appoint(ledger.MinBondSats)
	victim, thief := c.supply(wholeCoin), c.supply(wholeCoin)
	c.lose()
	c.file(3, thief)
	c.execute(c.newSlash(3), 3, 4)
	c.guardians = c.guardians[:2]
	c.file(0, victim)
	_, _, err := c.guardians[0].NewSlash(t.Context())
	c.failsWith(err, "payments are unknown")
	c.chain.mine(explainBlocks)
	c.look()
	c.execute(c.newSlash(0), 0, 1)
	c.received(victim, wholeCoin, 0)
}

// uncommitted returns a slash in the format of release 0.3.0.
func (c *bondedCluster) uncommitted(who claimant, sats uint64, inputs int) *Order {
	c.t.Helper()
	g := c.guardians[0]
	r, err := g.knownBonds()
	c.ok(err)
	coins := r.unspent(currentGuardians(g.books))[:inputs]
	sortInputs(coins)
	in, err := Request(g.books, who.signer, "", who.to)
	c.ok(err)
	kept, err := c.terms(0).Kept().Address(address.Regtest)
	c.ok(err)
	o := &Order{Why: Slash, Requests: []ledger.Intent{in}, Fee: 1000, Part: sats}
	c.ok(o.encode(g.books, coins, []Payment{{To: who.to, Sats: sats}, {To: kept, Sats: compensation.Sum(coins) - sats - o.Fee}}))
	return o
}

func TestOrdersAndDirectoriesOfTheLastReleaseWork(t *testing.T) {
	c := newBondedCluster(t, wholeCoin)
	one, two := c.supply(wholeCoin), c.supply(wholeCoin)
	c.lose()
	for _, g := range c.guardians {
		c.ok(os.Remove(g.at(bondsFile)))
	}
	c.refuses(0, c.uncommitted(one, wholeCoin/2, 1), "omits the coin")
	c.refuses(0, c.uncommitted(one, wholeCoin+1, 4), "are due")
	first := c.uncommitted(one, wholeCoin, 4)
	c.execute(first, 0, 1)

	c.file(0, one, two)
	second := c.newSlash(0)
	c.refuses(2, second, "--after") // Nothing binds the first order's requests to its transaction.
	c.ok(Remember(c.guardians[2].dir, first))
	c.execute(second, 2, 1)
	c.received(one, wholeCoin, 0)
	c.received(two, wholeCoin, 0)
}

func TestNewestRequestOfAnAccountIsPaid(t *testing.T) {
	c := newBondedCluster(t, wholeCoin)
	who := c.supply(wholeCoin)
	c.lose()
	g := c.guardians[0]
	old, err := Request(g.books, who.signer, "", c.newAddress())
	c.ok(err)
	read, err := g.books.Read(old.Text)
	c.ok(err)
	read.Expires -= 60
	old.Text = g.books.Grammar().Render(read.Command)
	old.Signature, err = who.signer.Sign(old.Text)
	c.ok(err)
	_, err = g.TakeRequest(old)
	c.ok(err)
	c.file(0, who)
	_, err = g.TakeRequest(old)
	c.failsWith(err, "newer claim")
	c.execute(c.newSlash(0), 0, 1)
	c.received(who, wholeCoin, 0)
}

// In whatever order the claims are filed, everybody receives the same share, and nothing that could pay a
// claim is left.
func TestRandomSlashesPayEqualShares(t *testing.T) {
	for seed := range series.Of[uint64](1, 4) {
		r := rand.New(rand.NewPCG(seed, 1))
		bond := ledger.MinBondSats + r.Uint64N(60_000_000)
		c := newBondedCluster(t, bond)
		var claimants []claimant
		var claims []uint64
		var total, fees uint64
		for range 2 + r.IntN(4) {
			sats := 1_000_000 + r.Uint64N(wholeCoin)
			claimants, claims, total = append(claimants, c.supply(sats)), append(claims, sats), total+sats
		}
		c.lose()
		for waiting := claimants; len(waiting) > 0; {
			n, signer := 1+r.IntN(len(waiting)), 1+r.IntN(2)
			c.file(0, waiting[:n]...)
			o := c.newSlash(0)
			c.execute(o, signer, 0)
			waiting, fees = waiting[n:], fees+o.Fee
		}
		if 4*bond > total+fees {
			fees = 0
		}
		for i, who := range claimants {
			c.received(who, claims[i]*min(4*bond, total)/total, fees)
		}
	}
}

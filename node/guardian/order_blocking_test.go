package guardian

import (
	"testing"

	"github.com/btcsuite/btcd/wire"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
)

// divert confirms a transaction that moves a bond to a script, and that is no order.
func (c *bondedCluster) divert(bond coin, script []byte) {
	c.t.Helper()
	from, err := wire.NewOutPointFromString(bond.Outpoint)
	c.ok(err)
	tx := wire.NewMsgTx(2)
	tx.AddTxIn(&wire.TxIn{PreviousOutPoint: *from})
	tx.AddTxOut(wire.NewTxOut(int64(bond.Sats), script))
	c.chain.mu.Lock()
	defer c.chain.mu.Unlock()
	c.chain.addBlock(tx)
}

// appointAfterLoss puts the thieves' own guardians in force, and returns their bonds. The honest
// guardians see them in the replayed state only.
func (c *bondedCluster) appointAfterLoss() []coin {
	c.t.Helper()
	c.appoint(ledger.MinBondSats)
	c.guardians = c.guardians[:3]
	c.replayAll()
	r, err := c.guardians[0].followBonds(c.t.Context())
	c.ok(err)
	return r.unspent(currentGuardians(c.View()))
}

func TestClaimantCannotBlockAnOrderByWithdrawing(t *testing.T) {
	c := newBondedCluster(t, wholeCoin)
	victim, thief := c.supply(wholeCoin), c.supply(wholeCoin)
	c.lose()
	c.file(0, victim, thief)
	o := c.newSlash(0)
	c.withdraw(thief, 20_000)
	c.replayAll()
	c.execute(o, 0, 1)
	c.received(victim, wholeCoin, 0)
}

func TestOtherGuardiansCannotFakeAPendingRenewal(t *testing.T) {
	c := newBondedCluster(t, wholeCoin)
	victim, honestBond := c.supply(wholeCoin), c.script(c.bondAddress(0))
	c.lose()
	theirs := c.appointAfterLoss()
	c.file(0, victim)
	o := c.newSlash(0)
	c.divert(theirs[0], honestBond)
	c.look()
	c.execute(o, 0, 1)
	c.received(victim, wholeCoin, 0)
}

// Thieves can appoint any number of sets, so a wait for each of them would never end.
func TestGuardiansAppointedAfterTheTheftDelayNoOrder(t *testing.T) {
	c := newBondedCluster(t, wholeCoin)
	victim := c.supply(wholeCoin)
	c.lose()
	c.divert(c.appointAfterLoss()[0], c.script(c.newAddress()))
	c.look()
	c.file(0, victim)
	c.execute(c.newSlash(0), 0, 1)
	c.received(victim, wholeCoin, 0)
}

func TestBondRegisteredAfterAnOrderDoesNotBlockIt(t *testing.T) {
	c := newBondedCluster(t, wholeCoin/5)
	victim := c.supply(wholeCoin)
	c.lose()
	hidden := c.terms(4)
	at, err := hidden.Address(address.Regtest)
	c.ok(err)
	c.chain.fund(c.script(at), ledger.MinBondSats)
	c.chain.mine(6)
	c.file(0, victim)
	o := c.newSlash(0)
	_, err = c.Member(0).Say(t.Context(), ledger.KindBondKey, ledger.BondKey{Key: hidden.Operator})
	c.ok(err)
	c.replayAll()
	c.look()
	c.execute(o, 0, 1)
	c.look()
	c.execute(c.newSlash(0), 0, 1)
	c.received(victim, 4*wholeCoin/5+ledger.MinBondSats, 3000)
}

// A dishonest guardian passes on a copy of a confirmed order from which its payments are removed.
func TestStrippedOrderFileCannotReplaceTheRealOne(t *testing.T) {
	for _, why := range []string{Slash, Roll} {
		c := newBondedCluster(t, wholeCoin)
		one, two := c.supply(wholeCoin), c.supply(wholeCoin)
		c.lose()
		c.file(0, one)
		first := c.newSlash(0)
		c.execute(first, 0, 1)
		c.failsWith(Remember(c.guardians[2].dir, &Order{Why: why, PSBT: first.PSBT}), "differs")
		c.file(0, two)
		c.execute(c.newSlash(0), 0, 2)
	}
}

// An operator spends an opened bond in a transaction that looks like an order, and a dishonest
// guardian asks the others to pass its file with --after.
func TestEarlierOrderOfOpenedBondsNeedsAQuorumOfSignatures(t *testing.T) {
	c := newBondedCluster(t, wholeCoin)
	who := c.supply(wholeCoin)
	c.lose()
	c.file(0, who)
	o, g := c.newSlash(0), c.guardians[2]
	k, err := decodeOrder(o)
	c.ok(err)
	r, err := g.knownBonds()
	c.ok(err)
	for _, name := range outpoints(k.tx) {
		r.Spends[name] = coinSpend{k.txid, r.Height + address.BondBlocks}
	}
	for signatures, believed := range []int{0, 0, 1} {
		c.ok(Remember(g.dir, o))
		known, err := g.knownOrders(nil)
		c.ok(err)
		if h := newHistory(g.books, r, known, nil); len(h.past) != believed {
			t.Errorf("with %d signatures, %d orders are believed", signatures, len(h.past))
		}
		_, err = c.guardians[signatures%2].Sign(t.Context(), o)
		c.ok(err)
	}
}

// Thieves split their bonds, so that the first order pays all claims from the honest operator's.
func TestBondsAreTakenAfterAllClaimsArePaid(t *testing.T) {
	c := newBondedCluster(t, ledger.MinBondSats)
	who := c.supply(wholeCoin)
	c.chain.fund(c.script(c.bondAddress(3)), wholeCoin)
	for range maxBondInputs / 2 {
		c.chain.fund(c.script(c.bondAddress(0)), ledger.MinBondSats, ledger.MinBondSats)
	}
	c.lose()
	c.chain.mine(6)
	c.look()
	c.file(0, who)
	c.execute(c.newSlash(0), 0, 1)
	c.received(who, wholeCoin, 0)
	rest := c.newSlash(0)
	c.execute(rest, 0, 2)
	for member := range 4 {
		if left := c.balance(c.bondAddress(member)); left != 0 {
			t.Errorf("member %d keeps %d sats", member, left)
		}
	}
	c.nothingToPay(0)
	_, err := rest.Settlement()
	c.failsWith(err, "pays no depositors")
}

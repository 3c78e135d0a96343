package ledger_test

import (
	"slices"
	"strings"
	"testing"

	. "github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	. "github.com/coffer-network/coffer/ledger/internal/ledgertest"
)

func TestRotationReplacesKeysAndAddresses(t *testing.T) {
	c := Running(t)
	id := c.Open(ETHWallet(1))
	old, _ := c.State.AddressOf(id, Bitcoin, PurposeSupply)
	vault, _ := c.State.Vault(Ethereum, address.RoleHot)
	c.Rekey()
	for range c.State.Chains {
		c.Tick(1000)
	}
	now, _ := c.State.AddressOf(id, Bitcoin, PurposeSupply)
	if now.Key != "ecdsa-2" || now.Address == old.Address || !c.State.RetiredAt(Bitcoin, old.Address) {
		t.Errorf("the account's address was %s, and is %s under %s", old.Address, now.Address, now.Key)
	}
	if retired := c.State.RetiredVaults(Ethereum, address.RoleHot); len(retired) != 1 || retired[0].Address != vault.Address {
		t.Errorf("the retired vaults are %+v", retired)
	}
	if err := c.State.Check(); err != nil {
		t.Error(err)
	}
}

func rekeyProposal(c *Cluster) Proposal {
	return seatProposal(ProposeRekey, Seats{Row: c.State.Epoch().Row()})
}

func TestRotationNeedsProtocolVersion4(t *testing.T) {
	c := Running(t, func(g *Genesis) { g.Version = 3 })
	if code := c.Propose(0, rekeyProposal(c)); code != Malformed {
		t.Errorf("%s, but release 0.2.0 answers %s", code, Malformed)
	}
}

func TestAbortedRotationChangesNothing(t *testing.T) {
	c := seated(t)
	vault, _ := c.State.Vault(Bitcoin, address.RoleMinter)
	c.VoteRekey()
	if code := c.Propose(0, rekeyProposal(c.Cluster)); code != NotAllowed {
		t.Errorf("a second rotation: %s", code)
	}
	c.wait(1000)
	reused := c.ShareReady("ecdsa-2")
	reused.Pub = At(&c.State.Keys, KeyECDSA1).Pub
	if code := c.Say(0, KindShareReady, reused); code != Malformed {
		t.Errorf("the old key under the new name: %s", code)
	}
	c.ready("ecdsa-2", c.members())
	c.decide(seatProposal(ProposeAbort, Seats{Epoch: c.State.Next.Epoch.Number}), c.members())
	c.VoteRekey()
	c.wait(c.State.Params.ReshareSeconds*1000 + 10_000)
	if now, _ := c.State.Vault(Bitcoin, address.RoleMinter); c.State.Next != nil || c.State.KeyGeneration() != 1 || now.Address != vault.Address || len(c.State.Dropped) != 2 {
		t.Fatalf("after an abort and a timeout: generation %d, vault %s, dropped %+v", c.State.KeyGeneration(), now.Address, c.State.Dropped)
	}
	if c.Rekey(); c.State.KeyGeneration() != 2 {
		t.Errorf("the third rotation led to generation %d", c.State.KeyGeneration())
	}
}

func TestRotationGoesFirstAndCannotBeRolledBack(t *testing.T) {
	c := seated(t)
	c.decide(seatProposal(ProposeRefresh, Seats{Row: c.State.Epoch().Row()}), c.members())
	c.VoteRekey()
	c.wait(1000)
	if c.State.Next.Kind != NextRekey {
		t.Fatalf("epoch %d has kind %d", c.State.Next.Epoch.Number, c.State.Next.Kind)
	}
	c.ActivateNext()
	if code := c.Propose(0, seatProposal(ProposeRollback, Seats{Row: c.State.Epoch().Row(), Epoch: 1})); code != NotAllowed {
		t.Errorf("rollback: %s", code)
	}
	c.ProveKeys()
	c.wait(1000)
	c.ActivateNext() // the refresh
	c.ProveKeys()
	for id, k := range c.State.Keys.All() {
		if k.Epoch != c.State.Epoch().Number {
			t.Errorf("%s was not reshared", id)
		}
	}
	if err := c.State.Check(); err != nil || c.State.Keys.Len() != 4 {
		t.Errorf("%d keys: %v", c.State.Keys.Len(), err)
	}
}

func TestRotationWaitsUntilAnOfflineMemberIsReplaced(t *testing.T) {
	c := seated(t)
	dead, in := IDOf(c.Keys[3]), newcomer(7)
	c.wait(c.State.Params.PresenceMillis+5_000, dead)
	c.decide(rekeyProposal(c.Cluster), c.members(dead))
	c.decide(seatProposal(ProposeReplace, Seats{In: &in, Out: dead, Row: c.State.Epoch().Row(), Urgent: true}), c.members(dead))
	for _, kind := range []NextKind{NextReshare, NextRekey} {
		c.wait(10_000, dead)
		if c.State.Next == nil || c.State.Next.Kind != kind || c.State.Next.Epoch.Has(dead) {
			t.Fatalf("the next epoch is %+v, want kind %d", c.State.Next, kind)
		}
		c.reshare()
		c.inForce(c.members(dead))
		c.proveTests()
	}
	if c.State.KeyGeneration() != 2 {
		t.Errorf("generation %d", c.State.KeyGeneration())
	}
}

func TestNothingMovesBeforeTheNewKeysHaveSigned(t *testing.T) {
	c := seated(t)
	id := c.Open(BTCWallet(1))
	c.Deposit(id, "btc", PurposeSupply, "100000000")
	c.Mine(Bitcoin, 10)
	c.VoteRekey()
	c.wait(1000)
	c.ActivateNext()
	if c.wait(20_000); len(c.Payments()) != 0 {
		t.Fatalf("planned before the test signatures: %+v", c.Payments())
	}
	c.ProveKeys()
	if c.wait(20_000); len(c.Payments()) == 0 {
		t.Error("nothing moves after the test signatures")
	}
	if r, _ := c.State.Rotation(); r.Moved != 0 || len(CommitteeOf(c.State).ExposedEpochs()) != 2 {
		t.Errorf("the rotation counts as complete while a move is open: %+v", r)
	}
}

func TestFundsMoveWhenAMemberFailsAfterTheActivation(t *testing.T) {
	for seat := range 4 {
		c := seated(t)
		dead := c.members()[seat]
		signWithoutIt := func() {
			for _, id := range At(&c.State.Infos, c.State.Epoch().Number).Tests {
				if b := At(&c.State.Batches, id); len(b.Newest().Roster) > b.Newest().M || !slices.Contains(b.Newest().Roster, dead) {
					c.each(c.members(dead)[:1], KindTestSig, TestSig{Batch: id, Signature: c.Sign(b.Key, b.Digest)})
				}
			}
		}
		c.Deposit(c.Open(BTCWallet(1)), "btc", PurposeSupply, "100000000")
		c.Mine(Bitcoin, 10)
		first := At(&c.State.Infos, 1).Keys[0]
		c.decide(seatProposal(ProposeRefresh, Seats{Row: c.State.Epoch().Row()}), c.members())
		c.wait(1000)
		c.ActivateNext()
		signWithoutIt() // It withholds its test signatures after a refresh, too.
		c.VoteRekey()
		c.wait(1000)
		c.ActivateNext()
		signWithoutIt()
		c.FeeRate(Bitcoin, 2_000, 0)
		if c.wait(20_000, dead); len(c.Payments()) == 0 {
			t.Errorf("nothing moves without member %d", seat)
		}
		if why := c.State.WhyKeep(first); !strings.Contains(why, "test signature") {
			t.Errorf("the rotation counts as proof of the refresh before it: %q", why)
		}
	}
}

func TestKeyGenerationOfARotationIsRepeatedAfterACrash(t *testing.T) {
	c := seated(t)
	c.VoteRekey()
	c.wait(1000)
	crashed, k := c.members()[0], c.NextKey("ecdsa-2")
	c.ready(k.Key, c.members(crashed))
	c.each([]MemberID{crashed}, KindGaveUp, GaveUp{Batch: k.Batch, Attempt: k.Try})
	if c.Restart(); c.NextKey(k.Key).Try != 2 {
		t.Fatalf("no second try: %+v", c.NextKey(k.Key))
	}
	if c.ActivateNext(); At(&c.State.Keys, k.Key).Try != 2 {
		t.Errorf("the active key is %+v", At(&c.State.Keys, k.Key))
	}
}

func TestRotationFitsIntoAFullQueueOfChanges(t *testing.T) {
	c := seated(t)
	replace := func(i int) Code {
		in := newcomer(7 + i)
		return c.vote(seatProposal(ProposeReplace, Seats{In: &in, Out: c.members()[3], Row: c.State.Epoch().Row(), Urgent: true}), c.members())
	}
	replace(0)
	c.wait(6_000)
	for i := 1; len(c.State.Changes) < 16; i++ {
		if code := replace(i); code != OK {
			t.Fatalf("replacement %d: %s", i, code)
		}
	}
	c.VoteRekey()
	c.decide(seatProposal(ProposeAbort, Seats{Epoch: c.State.Next.Epoch.Number}), c.members())
	c.Restart()
}

func TestDisasterRecoveryResharesTheKeysThatARotationRetired(t *testing.T) {
	c := seated(t)
	c.VoteRekey()
	c.quenched()
	c.wait(6_000)
	c.ActivateNext()
	c.ProveKeys()
	if c.wait(6_000); c.State.KeyGeneration() != 2 || !strings.Contains(c.State.QuenchWaits(), "new key shares") {
		t.Errorf("generation %d: %s", c.State.KeyGeneration(), c.State.QuenchWaits())
	}
	c.decide(seatProposal(ProposeAbort, Seats{Epoch: c.State.Next.Epoch.Number}), c.members())
	if c.wait(6_000); c.State.Next == nil {
		t.Fatal("the refresh is not repeated, so the retired keys never sign again")
	}
	before := c.State.Epoch().Number
	c.ActivateNext()
	if code := c.Propose(0, seatProposal(ProposeRollback, Seats{Row: c.State.Epoch().Row(), Epoch: before})); code != NotAllowed {
		t.Errorf("rollback to the key shares from before the disaster: %s", code)
	}
}

// A replaced member without a bond still has shares of the first keys. That seat lowers the theft
// cover until the funds have moved, and a later deposit to a retired address does not prolong this.
func TestTheftCoverCountsEarlierMembersUntilTheRotationIsComplete(t *testing.T) {
	c := seated(t, UnderRules(NewestRules), guarded)
	id := c.Open(BTCWallet(2))
	c.Deposit(id, "btc", PurposeSupply, "100000000")
	out, in := c.State.Epoch().Members[3].ID, newcomer(7)
	for i := range 3 {
		vouch(c.Cluster, i, 100_000_000)
	}
	c.decide(seatProposal(ProposeReplace, Seats{In: &in, Out: out, Row: c.State.Epoch().Row(), Urgent: true}), c.members(out))
	c.wait(10_000, out)
	c.reshare()
	c.inForce(c.members(out))
	c.proveTests()
	c.Keys = nil
	for _, m := range c.State.Epoch().Members {
		c.Keys = append(c.Keys, c.known[m.ID])
	}
	seat := slices.IndexFunc(c.State.Epoch().Members, func(m Member) bool { return m.ID == in.ID })
	c.Say(seat, KindBondKey, BondKey{Key: bondKeys[6]})
	for at, v := range c.State.Vouchers.All() {
		if f := c.InflowTo(id, "btc", PurposeSupply, "100000000"); v.Member == in.ID {
			f.Address = at
			c.All(KindInflow, f)
		}
	}
	wantCover := func(when string, bitcoins uint64) {
		t.Helper()
		if got, want := c.State.TheftCover(), Must(fixed.Mul(At(&c.State.Prices, "btc").Low, fixed.New(bitcoins))); got != want {
			t.Fatalf("%s: the theft cover is %s, want %s", when, got, want)
		}
	}
	c.RefreshFees()
	wantCover("before the rotation", 2)
	rekeyAccounts(c.Cluster)
	c.Tick(1000)
	wantCover("while the funds move", 2)
	sendUnder(c.Cluster, 1, id, "btc", PurposeSupply, Num("600"))
	c.Rounds(6)
	wantCover("after the moves", 3)
}

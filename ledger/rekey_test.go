package ledger

import (
	"slices"
	"strings"
	"testing"

	"github.com/coffer-network/coffer/ledger/address"
)

func TestRotationReplacesKeysAndAddresses(t *testing.T) {
	c := running(t)
	id := c.open(ethWallet(1))
	old, _ := c.s.AddressOf(id, Bitcoin, PurposeSupply)
	vault, _ := c.s.Vault(Ethereum, address.RoleHot)
	c.rekey()
	for range c.s.Chains {
		c.tick(1000)
	}
	now, _ := c.s.AddressOf(id, Bitcoin, PurposeSupply)
	if now.Key != "ecdsa-2" || now.Address == old.Address || !c.s.RetiredAt(Bitcoin, old.Address) {
		t.Errorf("the account's address was %s, and is %s under %s", old.Address, now.Address, now.Key)
	}
	if retired := c.s.RetiredVaults(Ethereum, address.RoleHot); len(retired) != 1 || retired[0].Address != vault.Address {
		t.Errorf("the retired vaults are %+v", retired)
	}
	if err := c.s.Check(); err != nil {
		t.Error(err)
	}
}

func rekeyProposal(c *cluster) Proposal {
	return seatProposal(ProposeRekey, Seats{Row: c.s.Epoch().Row()})
}

func TestRotationNeedsProtocolVersion4(t *testing.T) {
	c := running(t, func(g *Genesis) { g.Version = 3 })
	if code := c.propose(0, rekeyProposal(c)); code != Malformed {
		t.Errorf("%s, but release 0.2.0 answers %s", code, Malformed)
	}
}

func TestAbortedRotationChangesNothing(t *testing.T) {
	c := seated(t)
	vault, _ := c.s.Vault(Bitcoin, address.RoleMinter)
	c.voteRekey()
	if code := c.propose(0, rekeyProposal(c.cluster)); code != NotAllowed {
		t.Errorf("a second rotation: %s", code)
	}
	c.wait(1000)
	reused := c.shareReady("ecdsa-2")
	reused.Pub = c.s.Keys.at(KeyECDSA1).Pub
	if code := c.say(0, KindShareReady, reused); code != Malformed {
		t.Errorf("the old key under the new name: %s", code)
	}
	c.ready("ecdsa-2", c.members())
	c.decide(seatProposal(ProposeAbort, Seats{Epoch: c.s.Next.Epoch.Number}), c.members())
	c.voteRekey()
	c.wait(c.s.Params.ReshareSeconds*1000 + 10_000)
	if now, _ := c.s.Vault(Bitcoin, address.RoleMinter); c.s.Next != nil || c.s.KeyGeneration() != 1 || now.Address != vault.Address || len(c.s.Dropped) != 2 {
		t.Fatalf("after an abort and a timeout: generation %d, vault %s, dropped %+v", c.s.KeyGeneration(), now.Address, c.s.Dropped)
	}
	if c.rekey(); c.s.KeyGeneration() != 2 {
		t.Errorf("the third rotation led to generation %d", c.s.KeyGeneration())
	}
}

func TestRotationGoesFirstAndCannotBeRolledBack(t *testing.T) {
	c := seated(t)
	c.decide(seatProposal(ProposeRefresh, Seats{Row: c.s.Epoch().Row()}), c.members())
	c.voteRekey()
	c.wait(1000)
	if c.s.Next.Kind != NextRekey {
		t.Fatalf("epoch %d has kind %d", c.s.Next.Epoch.Number, c.s.Next.Kind)
	}
	c.activateNext()
	if code := c.propose(0, seatProposal(ProposeRollback, Seats{Row: c.s.Epoch().Row(), Epoch: 1})); code != NotAllowed {
		t.Errorf("rollback: %s", code)
	}
	c.proveKeys()
	c.wait(1000)
	c.activateNext() // the refresh
	c.proveKeys()
	for id, k := range c.s.Keys.All() {
		if k.Epoch != c.s.Epoch().Number {
			t.Errorf("%s was not reshared", id)
		}
	}
	if err := c.s.Check(); err != nil || c.s.Keys.len() != 4 {
		t.Errorf("%d keys: %v", c.s.Keys.len(), err)
	}
}

func TestRotationWaitsUntilAnOfflineMemberIsReplaced(t *testing.T) {
	c := seated(t)
	dead, in := idOf(c.keys[3]), newcomer(7)
	c.wait(c.s.Params.PresenceMillis+5_000, dead)
	c.decide(rekeyProposal(c.cluster), c.members(dead))
	c.decide(seatProposal(ProposeReplace, Seats{In: &in, Out: dead, Row: c.s.Epoch().Row(), Urgent: true}), c.members(dead))
	for _, kind := range []NextKind{NextReshare, NextRekey} {
		c.wait(10_000, dead)
		if c.s.Next == nil || c.s.Next.Kind != kind || c.s.Next.Epoch.Has(dead) {
			t.Fatalf("the next epoch is %+v, want kind %d", c.s.Next, kind)
		}
		c.reshare()
		c.inForce(c.members(dead))
		c.proveTests()
	}
	if c.s.KeyGeneration() != 2 {
		t.Errorf("generation %d", c.s.KeyGeneration())
	}
}

func TestNothingMovesBeforeTheNewKeysHaveSigned(t *testing.T) {
	c := seated(t)
	id := c.open(btcWallet(1))
	c.deposit(id, "btc", PurposeSupply, "100000000")
	c.mine(Bitcoin, 10)
	c.voteRekey()
	c.wait(1000)
	c.activateNext()
	if c.wait(20_000); len(c.payments()) != 0 {
		t.Fatalf("planned before the test signatures: %+v", c.payments())
	}
	c.proveKeys()
	if c.wait(20_000); len(c.payments()) == 0 {
		t.Error("nothing moves after the test signatures")
	}
	if r, _ := c.s.Rotation(); r.Moved != 0 || len(committeeOf(c.s).ExposedEpochs()) != 2 {
		t.Errorf("the rotation counts as complete while a move is open: %+v", r)
	}
}

func TestFundsMoveWhenAMemberFailsAfterTheActivation(t *testing.T) {
	for seat := range 4 {
		c := seated(t)
		dead := c.members()[seat]
		signWithoutIt := func() {
			for _, id := range c.s.Infos.at(c.s.Epoch().Number).Tests {
				if b := c.s.Batches.at(id); len(b.Newest().Roster) > b.Newest().M || !slices.Contains(b.Newest().Roster, dead) {
					c.each(c.members(dead)[:1], KindTestSig, TestSig{Batch: id, Signature: c.sign(b.Key, b.Digest)})
				}
			}
		}
		c.deposit(c.open(btcWallet(1)), "btc", PurposeSupply, "100000000")
		c.mine(Bitcoin, 10)
		first := c.s.Infos.at(1).Keys[0]
		c.decide(seatProposal(ProposeRefresh, Seats{Row: c.s.Epoch().Row()}), c.members())
		c.wait(1000)
		c.activateNext()
		signWithoutIt() // It withholds its test signatures after a refresh, too.
		c.voteRekey()
		c.wait(1000)
		c.activateNext()
		signWithoutIt()
		c.feeRate(Bitcoin, 2_000, 0)
		if c.wait(20_000, dead); len(c.payments()) == 0 {
			t.Errorf("nothing moves without member %d", seat)
		}
		if why := c.s.WhyKeep(first); !strings.Contains(why, "test signature") {
			t.Errorf("the rotation counts as proof of the refresh before it: %q", why)
		}
	}
}

func TestKeyGenerationOfARotationIsRepeatedAfterACrash(t *testing.T) {
	c := seated(t)
	c.voteRekey()
	c.wait(1000)
	crashed, k := c.members()[0], c.nextKey("ecdsa-2")
	c.ready(k.Key, c.members(crashed))
	c.each([]MemberID{crashed}, KindGaveUp, GaveUp{Batch: k.Batch, Attempt: k.Try})
	if c.restart(); c.nextKey(k.Key).Try != 2 {
		t.Fatalf("no second try: %+v", c.nextKey(k.Key))
	}
	if c.activateNext(); c.s.Keys.at(k.Key).Try != 2 {
		t.Errorf("the active key is %+v", c.s.Keys.at(k.Key))
	}
}

func TestRotationFitsIntoAFullQueueOfChanges(t *testing.T) {
	c := seated(t)
	replace := func(i int) Code {
		in := newcomer(7 + i)
		return c.vote(seatProposal(ProposeReplace, Seats{In: &in, Out: c.members()[3], Row: c.s.Epoch().Row(), Urgent: true}), c.members())
	}
	replace(0)
	c.wait(6_000)
	for i := 1; len(c.s.Changes) < 16; i++ {
		if code := replace(i); code != OK {
			t.Fatalf("replacement %d: %s", i, code)
		}
	}
	c.voteRekey()
	c.decide(seatProposal(ProposeAbort, Seats{Epoch: c.s.Next.Epoch.Number}), c.members())
	c.restart()
}

func TestDisasterRecoveryResharesTheKeysThatARotationRetired(t *testing.T) {
	c := seated(t)
	c.voteRekey()
	c.quenched()
	c.wait(6_000)
	c.activateNext()
	c.proveKeys()
	if c.wait(6_000); c.s.KeyGeneration() != 2 || !strings.Contains(c.s.QuenchWaits(), "new key shares") {
		t.Errorf("generation %d: %s", c.s.KeyGeneration(), c.s.QuenchWaits())
	}
	c.decide(seatProposal(ProposeAbort, Seats{Epoch: c.s.Next.Epoch.Number}), c.members())
	if c.wait(6_000); c.s.Next == nil {
		t.Fatal("the refresh is not repeated, so the retired keys never sign again")
	}
	before := c.s.Epoch().Number
	c.activateNext()
	if code := c.propose(0, seatProposal(ProposeRollback, Seats{Row: c.s.Epoch().Row(), Epoch: before})); code != NotAllowed {
		t.Errorf("rollback to the key shares from before the disaster: %s", code)
	}
}

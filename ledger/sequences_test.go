package ledger_test

import (
	"slices"
	"testing"

	. "github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	. "github.com/coffer-network/coffer/ledger/internal/ledgertest"
	"github.com/coffer-network/coffer/ledger/internal/payouts"
)

func TestSequencesBeginWithTheVote(t *testing.T) {
	NeedsRules(t, 5)
	c, w := OnFourChains(t, UnderRules(4), func(g *Genesis) { g.Params.SetSeconds = 5 }), ETHWallet(7)
	c.Supplied(w, "icp", "1000000000", ICPFee)
	c.Supplied(w, "usdc.icp", "1000000000", TokenFee)
	pays := func(asset string, want uint64) Batch {
		t.Helper()
		free := c.State.FreeAnchors(ICP)
		b := c.BatchOf(c.Withdraws(w, asset, "10000000", PayeeICP, "100000").ID)
		if got := b.Newest().Numbered.Number; got != want {
			t.Errorf("a payout of %s has the number %#x, want %#x", asset, got, want)
		}
		if !slices.Contains(free, b.Anchor) || slices.Contains(c.State.FreeAnchors(ICP), b.Anchor) {
			t.Errorf("%s must be free until it is assigned, and no longer", b.Anchor)
		}
		return b
	}
	open := pays("usdc.icp", 2)
	c.VoteRules(LatestRules())
	c.Time(250_000)
	if a := At(&c.State.Batches, open.ID).Newest(); a.K == 0 || a.NumberedAnchor() != open.Anchor {
		t.Errorf("attempt %d of %s uses %s", a.K, open.Anchor, a.NumberedAnchor())
	}
	pays("icp", TokenSequence(""))
	pays("usdc.icp", TokenSequence(CKUSDC))
	pays("icp", TokenSequence("")+1)
	if c.Lands(open, TokenFee); c.StateOf(open.Outflows[0]) != Paid {
		t.Error("the payout from before the vote is not settled")
	}
	free := c.State.FreeAnchors(ICP)
	if recoverCompletely(c.Cluster); !slices.Equal(free, c.State.FreeAnchors(ICP)) {
		t.Error("a complete recovery changes the next numbers")
	}
}

func TestSequencesAfterAListingAndARotation(t *testing.T) {
	NeedsRules(t, 5)
	c, list := newUnlistedChains(t)
	want := func(vault Watch, icp, token uint64) {
		t.Helper()
		for sequence, used := range map[uint64]uint64{0: 0, TokenSequence(""): icp, TokenSequence(CKUSDC): token} {
			if got := c.State.NextNumber(vault, sequence) - sequence; got != used {
				t.Errorf("%d numbers of the sequence %#x are used, want %d", got, sequence, used)
			}
		}
	}
	list("usdc.icp")
	c.Gas = OnFourChains(t).Gas
	old, _ := c.State.Vault(ICP, address.RoleHot)
	c.Supplied(c.owner, "usdc.icp", "1000000000", TokenFee)
	list("icp") // It precedes the token in the list of assets.
	c.Supplied(c.owner, "icp", "1000000000", ICPFee)
	c.Supplied(c.owner, "usdc.icp", "1000000000", TokenFee)
	want(old, 1, 2)
	c.Rekey()
	c.Time(15_000)
	fresh, _ := c.State.Vault(ICP, address.RoleHot)
	want(old, 2, 3)
	want(fresh, 0, 0)
}

// The lost history may have upgraded the protocol and listed further tokens.
func TestDisasterRecoverySkipsNumbersOfAllSequences(t *testing.T) {
	NeedsRules(t, 5)
	for _, version := range []uint64{4, NewestRules} {
		c := OnFourChains(t, UnderRules(version))
		c.Supplied(ETHWallet(7), "icp", "1000000000", ICPFee)
		before := c.State.View()
		cert := Certificate{Approval: c.State.QuenchApproval(Must(c.State.AfterQuench(nil)))}
		for _, k := range c.Keys[:3] {
			cert.Signatures = append(cert.Signatures, SignApproval(k, cert.Approval))
		}
		if err := recoverWith(c.State, cert, nil); err != nil {
			t.Fatal(err)
		}
		hot, _ := c.State.Vault(ICP, address.RoleHot)
		for _, sequence := range []uint64{0, TokenSequence(""), TokenSequence(CKUSDC), TokenSequence("unlisted")} {
			if skipped := c.State.NextNumber(hot, sequence) - before.NextNumber(hot, sequence); skipped != payouts.LostNumbers {
				t.Errorf("version %d skips %d numbers of the sequence %#x", version, skipped, sequence)
			}
		}
	}
}

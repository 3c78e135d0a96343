package ledger_test

import (
	"bytes"
	"crypto/ed25519"
	"fmt"
	"slices"
	"strings"
	"testing"

	. "github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	. "github.com/coffer-network/coffer/ledger/internal/ledgertest"
)

// A reader of a certified state computes the root that members approved, and no other state has that root.
func TestBooksAreWhatMembersApproved(t *testing.T) {
	c, _, borrower := Lent(t, quick)
	c.Accepts(borrower, c.BorrowUSDT("10000000000"))
	c.Tick(60_000) // over a root
	all := c.Certified()
	for _, k := range c.Keys {
		if sig := SignApproval(k, all.Approval); !slices.ContainsFunc(all.Signatures, func(s MemberSig) bool { return s.Member == sig.Member }) {
			all.Signatures = append(all.Signatures, sig)
		}
	}
	slices.SortFunc(all.Signatures, func(a, b MemberSig) int { return slices.Compare(a.Member[:], b.Member[:]) })
	kept, err := c.State.BooksUnder(all)
	if err != nil {
		t.Fatal(err)
	}
	c.Tick(60_000) // the ledger advances, and the snapshot does not
	c.Deposit(c.Open(ETHWallet(9)), "usdt.eth", PurposeSupply, "30000000000")
	var b bytes.Buffer
	if err := WriteBooks(&b, kept, all); err != nil {
		t.Fatal(err)
	}
	genesis := c.State.Genesis.Hash()
	read := func() *State {
		s, _, err := ReadBooks(bytes.NewReader(b.Bytes()), genesis)
		if err != nil {
			t.Fatal(err)
		}
		return s
	}
	few := all
	few.Signatures = all.Signatures[:c.State.Epoch().M]
	if err := read().CheckBooks(genesis, few); err == nil {
		t.Errorf("the words of %d members are enough, who could steal together", len(few.Signatures))
	}
	if err := read().CheckBooks(Hash{1}, all); err == nil {
		t.Error("books of another cluster are taken")
	}
	for name, spoil := range map[string]func(*State){
		"a balance": func(s *State) {
			for id, a := range s.Accounts.All() {
				a.Positions = []Position{{Pool: "btc", Supply: fixed.New(1)}}
				LendingOf(s).Accounts.Put(id, a)
				break
			}
		},
		"a price":   func(s *State) { LendingOf(s).Prices.Put("btc", Price{Low: fixed.New(1)}) },
		"members":   func(s *State) { s.Epochs[1].M-- },
		"a payment": func(s *State) { PayoutsOf(s).Outflows.Put(1<<40, Outflow{ID: 1 << 40}) },
	} {
		s := read()
		if spoil(s); s.CheckBooks(genesis, all) == nil {
			t.Errorf("%s is changed and nobody notices", name)
		}
	}
}

// A lender's claim is its supply, a borrower's is its supply net of its debt, and an insurer has none.
func TestClaims(t *testing.T) {
	c, lender, borrower := Lent(t, quick) // 100,000 USDT and 1 BTC
	insurer := ETHWallet(9)
	c.Deposit(c.Open(insurer), "usdt.eth", PurposeSupply, "30000000000")
	c.Accepts(insurer, lockCommand(c, 0, "usdt.eth", "29000000000"))
	c.Refresh()
	c.Accepts(borrower, c.BorrowUSDT("10000000000"))
	c.Accepts(lender, c.Payout(address.ActionWithdraw, "usdt.eth", "5000000000", PayeeETH, "100000000"))
	list, err := c.State.Claims()
	if err != nil {
		t.Fatal(err)
	}
	price, _ := At(&c.State.Prices, "btc").Low.Uint64()
	sats := func(usd uint64) uint64 { return usd * 100_000_000 / (price / 100_000_000) }
	want := map[AccountID]uint64{
		AccountOf(c, insurer):  sats(1_000),
		AccountOf(c, lender):   sats(100_000), // including the payout in transit
		AccountOf(c, borrower): 100_000_000,   // the borrowed amount is both in transit and owed
	}
	for _, l := range list {
		w := want[l.Account]
		if delete(want, l.Account); l.Sats > w+w/1000 || l.Sats+w/1000 < w {
			t.Errorf("account %s is owed %d sats, want %d", l.Account, l.Sats, w)
		}
	}
	if len(want) > 0 {
		t.Errorf("not in the list: %v", want)
	}
}

func signedByEach(a Approval, keys []ed25519.PrivateKey) Certificate {
	c := Certificate{Approval: a}
	for _, k := range keys {
		c.Signatures = append(c.Signatures, SignApproval(k, a))
	}
	return c
}

func TestSnapshotsBeginWithTheMembersOfTheGenesis(t *testing.T) {
	c, _, _ := Lent(t, quick)
	var keys []ed25519.PrivateKey
	for i := range 4 {
		keys = append(keys, ed25519.NewKeyFromSeed(SeedOf("outsider", i)))
	}
	slices.SortFunc(keys, func(a, b ed25519.PrivateKey) int { return bytes.Compare(a[32:], b[32:]) })
	var outsiders []Member
	for i, k := range keys {
		outsiders = append(outsiders, Member{ID: IDOf(k), Name: fmt.Sprint("node-", i+1), Operator: fmt.Sprint("operator-", i+1)})
	}
	s := c.State.View()
	s.Epochs, s.Flips = slices.Clone(s.Epochs), slices.Clone(s.Flips)
	s.Epochs[0].Members, s.Epochs[1].Members = outsiders, outsiders
	flip := s.Flips[0].Approval
	flip.Members = s.Epoch().MembersHash()
	s.Flips[0] = signedByEach(flip, keys)
	cert := signedByEach(Approval{
		Cluster: s.Cluster, Epoch: s.Epoch().Number, Height: s.Height, RootHeight: s.Height, Root: RootOf(s), Members: flip.Members,
	}, keys)
	if err := s.CheckBooks(s.Cluster, cert); err == nil || !strings.Contains(err.Error(), "first epoch") {
		t.Errorf("a snapshot signed by four outsiders: %v", err)
	}
}

func TestASnapshotResumesToTheSameHeads(t *testing.T) {
	c, _, _ := Lent(t, quick)
	for c.State.RootHeight != c.State.Height {
		c.State.Execute(nil)
	}
	under, err := c.State.BooksUnder(Certificate{Approval: Approval{Root: c.State.Root}})
	if err != nil {
		t.Fatal(err)
	}
	resumed := under.Resume(c.State.Root, c.State.Head)
	if !bytes.Equal(Marshal(resumed), Marshal(c.State)) {
		t.Error("the resumed snapshot differs from the state that it was taken from")
	}
}

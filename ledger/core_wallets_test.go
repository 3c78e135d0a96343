package ledger_test

import (
	"slices"
	"testing"

	. "github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	. "github.com/coffer-network/coffer/ledger/internal/ledgertest"
)

// link is a request for a second controller, signed by both.
func link(c *Cluster, by, wallet Wallet, change ...func(*address.Command)) *Intent {
	text := c.Text(by, address.Command{Action: address.ActionLinkWallet, NewWallet: wallet.ID}, change...)
	in, co := by.Sign(text), wallet.Sign(text)
	in.Co = &CoSignature{Scheme: co.Scheme, Signature: co.Signature}
	return in
}

func mustLink(c *Cluster, by, wallet Wallet, change ...func(*address.Command)) {
	c.T.Helper()
	if code := c.Run(Command{Intent: link(c, by, wallet, change...)}); code != OK {
		c.T.Fatalf("link %s: %s", wallet.ID, code)
	}
}

// onBehalfOf makes a request one for the account of another wallet.
func onBehalfOf(c *Cluster, owner Wallet) func(*address.Command) {
	return func(a *address.Command) {
		a.Account = address.AccountID(c.State.Genesis.ClusterName(), owner.ID)
		a.Nonce = At(&c.State.Accounts, AccountOf(c, owner)).Nonce
	}
}

// "Link wallet needs two signatures over the same text: the controller's and
// the new wallet's, with its own scheme." Both are judged before the nonce is
// used up, so a refusal for either changes nothing at all.
func TestLinkWalletSignatures(t *testing.T) {
	c, _, borrower := Lent(t)
	second, stranger := ETHWallet(21), ETHWallet(22)
	good := link(c, borrower, second)
	for name, tc := range map[string]struct {
		change func(in *Intent)
		code   Code
	}{
		"no second signature":     {func(in *Intent) { in.Co = nil }, BadSignature},
		"an empty one":            {func(in *Intent) { in.Co.Signature = "" }, BadSignature},
		"a stranger's":            {func(in *Intent) { in.Co.Signature = stranger.Sign(in.Text).Signature }, BadSignature},
		"of another text":         {func(in *Intent) { in.Co.Signature = second.Sign(in.Text + " ").Signature }, BadSignature},
		"the controller's again":  {func(in *Intent) { in.Co.Signature = in.Signature }, BadSignature},
		"an unknown scheme":       {func(in *Intent) { in.Co.Scheme = "pgp" }, SchemeUnsupported},
		"the controller's scheme": {func(in *Intent) { in.Co.Scheme = in.Scheme }, SchemeUnsupported},
		"only the new wallet's":   {func(in *Intent) { in.Signature = "" }, BadSignature},
	} {
		in, co := *good, *good.Co
		in.Co = &co
		tc.change(&in)
		before := Frame(c.State)
		if code := c.Run(Command{Intent: &in}); code != tc.code || Frame(c.State) != before {
			t.Errorf("%s: %s, want %s; changed: %v", name, code, tc.code, Frame(c.State) != before)
		}
	}
	// A second signature that nobody asked for is another spelling of a request.
	cancel := borrower.Sign(c.Text(borrower, address.Command{Action: address.ActionCancel}))
	cancel.Co = good.Co
	before := Frame(c.State)
	if code := c.Run(Command{Intent: cancel}); code != Malformed || Frame(c.State) != before {
		t.Errorf("Cancel with a second signature: %s", code)
	}
	if code := c.Run(Command{Intent: good}); code != OK {
		t.Fatal(code)
	}
}

// "One nonce per account, not per wallet", and each controller is as good as
// the others; "removing the last" is refused.
func TestSeveralWallets(t *testing.T) {
	c, _, borrower := Lent(t)
	id := AccountOf(c, borrower)
	second, third := ETHWallet(21), TaprootWallet(22)
	mustLink(c, borrower, second)
	mustLink(c, second, third, onBehalfOf(c, borrower))
	want := []string{borrower.ID.String(), second.ID.String(), third.ID.String()}
	if got := At(&c.State.Accounts, id).Wallets; !slices.Equal(got, want) {
		t.Fatalf("wallets %v, want %v", got, want)
	}
	// Two texts for one nonce: whoever comes second is refused.
	one := borrower.Sign(c.Text(borrower, address.Command{Action: address.ActionCancel}))
	other := third.Sign(c.Text(third, address.Command{Action: address.ActionCancel}, onBehalfOf(c, borrower)))
	if a, b := c.Run(Command{Intent: one}), c.Run(Command{Intent: other}); a != OK || b != BadNonce {
		t.Errorf("two wallets, one nonce: %s and %s", a, b)
	}
	if code := c.Ask(second, c.BorrowUSDT("1000000000"), onBehalfOf(c, borrower)); code != OK {
		t.Errorf("borrow with the second wallet: %s", code)
	}
	unlink := func(by, w Wallet) Code {
		return c.Ask(by, address.Command{Action: address.ActionUnlinkWallet, Wallet: w.ID}, onBehalfOf(c, borrower))
	}
	// The first one goes too, and its account stays: nobody opens it anew.
	if code := unlink(third, borrower); code != OK {
		t.Fatal(code)
	}
	if code := c.Ask(borrower, address.Command{Action: address.ActionOpenAccount}, func(a *address.Command) { a.Nonce = 0 }); code != AccountExists {
		t.Errorf("open again after the unlink: %s", code)
	}
	if code := c.Ask(borrower, address.Command{Action: address.ActionCancel}); code != SignerNotLinked {
		t.Errorf("the unlinked wallet signs: %s", code)
	}
	if code := unlink(second, second); code != OK {
		t.Fatalf("itself: %s", code)
	}
	if code := unlink(third, third); code != SoleAccount {
		t.Errorf("the last one: %s", code)
	}
	if c.State.Linked.Len() != 1 {
		t.Errorf("%d wallets in the index, want the third", c.State.Linked.Len())
	}
	// Back again, without a row: the id is its hash.
	mustLink(c, third, borrower, onBehalfOf(c, borrower))
	if c.State.Linked.Len() != 1 || c.Ask(borrower, address.Command{Action: address.ActionCancel}) != OK {
		t.Error("the first wallet did not come back")
	}
}

func TestWalletRefusals(t *testing.T) {
	c, lender, borrower := Lent(t)
	poor := BTCWallet(31)
	c.Open(poor)
	far := ETHWallet(32)
	mustLink(c, lender, far)
	many := *c
	many.State = c.State.View()
	for i := range MaxWallets - 1 {
		mustLink(&many, borrower, ETHWallet(40+i))
	}
	unlink := func(w Wallet) address.Command {
		return address.Command{Action: address.ActionUnlinkWallet, Wallet: w.ID}
	}
	for name, tc := range map[string]struct {
		at     *Cluster
		by     Wallet
		link   *Wallet
		unlink *Wallet
		code   Code
	}{
		"an account never credited":      {by: poor, link: &Wallet{}, code: InsufficientBalance},
		"a wallet of this account":       {by: borrower, link: &borrower, code: AccountLinked},
		"a wallet with an account":       {by: borrower, link: &lender, code: AccountLinked},
		"a wallet with an empty account": {by: borrower, link: &poor, code: AccountLinked},
		"a wallet linked to another":     {by: borrower, link: &far, code: AccountLinked},
		"a 17th wallet":                  {at: &many, by: borrower, link: &Wallet{}, code: NotAllowed},
		"unlink another's wallet":        {by: borrower, unlink: &lender, code: SignerNotLinked},
		"unlink a wallet of nobody":      {by: borrower, unlink: &Wallet{}, code: SignerNotLinked},
		"unlink the only wallet":         {by: borrower, unlink: &borrower, code: SoleAccount},
	} {
		t.Run(name, func(t *testing.T) {
			fresh := ETHWallet(99)
			for _, w := range []**Wallet{&tc.link, &tc.unlink} {
				if *w != nil && (*w).Key == nil {
					*w = &fresh
				}
			}
			c := c
			if tc.at != nil {
				c = tc.at
			}
			v := *c
			v.T, v.State = t, c.State.View()
			id := AccountOf(&v, tc.by)
			before, nonce := Frame(v.State, ApartFrom(id)), At(&v.State.Accounts, id).Nonce
			var code Code
			if tc.link != nil {
				code = v.Run(Command{Intent: link(&v, tc.by, *tc.link)})
			} else {
				code = v.Ask(tc.by, unlink(*tc.unlink))
			}
			if code != tc.code || Frame(v.State, ApartFrom(id)) != before || At(&v.State.Accounts, id).Nonce != nonce+1 {
				t.Errorf("%s, want %s; changed: %v", code, tc.code, Frame(v.State, ApartFrom(id)) != before)
			}
		})
	}
	// An unlinked wallet is free again, and under the first rules a wallet without account may
	// be linked and open one of its own all the same: requests name the account.
	c, lender, borrower = Lent(t, func(g *Genesis) { g.Version = 1 })
	mustLink(c, lender, far)
	c.Accepts(lender, unlink(far))
	mustLink(c, borrower, far)
	c.Deposit(c.Open(far), "btc", PurposeSupply, "100000")
	mustLink(c, far, ETHWallet(33))
	if code := c.Ask(far, unlink(far)); code != OK || c.State.AccountLinkedTo(far.ID.String()) != AccountOf(c, borrower) {
		t.Errorf("unlinked from its own account: %s, linked to %q", code, c.State.AccountLinkedTo(far.ID.String()))
	}
	if code := c.Ask(borrower, unlink(far)); code != OK || c.State.Linked.Len() != 1 {
		t.Errorf("%s, %d in the index", code, c.State.Linked.Len())
	}
}

// A linked wallet gets no empty account of its own, where its owner would look in vain
// for his coins; what came for an account that it had before stays within reach.
func TestLinkedWalletOpensNoSecondAccount(t *testing.T) {
	for rules, want := range map[uint64]Code{1: OK, 2: AccountLinked} {
		c, _, first := Lent(t, func(g *Genesis) { g.Version = rules })
		second, before := ETHWallet(21), ETHWallet(22)
		mustLink(c, first, second)
		if code := c.Ask(second, address.Command{Action: address.ActionOpenAccount}); code != want {
			t.Errorf("rules %d: %s, want %s", rules, code, want)
		}
		own := c.Open(before)
		c.Later(PruneMillis + 60_000)
		c.Refresh()
		c.All(KindFee, []FeeReport{{Chain: Bitcoin, Rate: 2_000}, {Chain: Ethereum, Rate: Gwei, Tip: Gwei}})
		mustLink(c, first, before)
		c.Deposit(own, "btc", PurposeSupply, "100000000")
		if code := openAgain(c, before); code != OK {
			t.Errorf("rules %d: coins lie under the wallet's own account, and it is %s", rules, code)
		}
	}
}

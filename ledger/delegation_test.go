package ledger

import (
	"testing"

	"github.com/coffer-network/coffer/internal/iccert/iccerttest"
	"github.com/coffer-network/coffer/ledger/address"
)

// withRootKey lists the Internet Computer under an ID and a root key.
func withRootKey(version uint64, caip2, rootKey string) func(*Genesis) {
	return func(g *Genesis) {
		fourChains(g)
		g.Version = version
		for i, c := range g.Chains {
			if c.Name == ICP {
				g.Chains[i].CAIP2, g.Chains[i].RootKey = caip2, rootKey
			}
		}
	}
}

func delegatedIntent(c *cluster, caip2 string, s iccerttest.Session, command address.Command) *Intent {
	text := c.text(wallet{id: must(address.ParseCAIP10(caip2 + ":" + address.Principal(s.Principal())))}, command)
	return &Intent{Scheme: address.SchemeICDelegation, Text: text, Signature: s.Sign(text), Extras: address.Extras{PublicKeyDER: s.PublicKey()}}
}

func TestDelegationNeedsVersionAndRootKey(t *testing.T) {
	root := iccerttest.Root.Hex()
	for name, tc := range map[string]struct {
		version        uint64
		caip2, rootKey string
		want           Code
	}{
		"version 4":                     {4, icpCAIP2, root, OK},
		"version 3":                     {3, icpCAIP2, root, SchemeUnsupported},
		"no root key":                   {4, icpCAIP2, "", SchemeUnsupported},
		"another root key":              {4, icpCAIP2, iccerttest.Subnet.Hex(), BadSignature},
		"a listed key for the main net": {4, address.ICPMainnet, root, BadSignature},
	} {
		c := running(t, withRootKey(tc.version, tc.caip2, tc.rootKey))
		in := delegatedIntent(c, tc.caip2, iccerttest.NewSession(c.s.Time()+3600), address.Command{Action: address.ActionOpenAccount})
		if code := c.run(Command{Intent: in}); code != tc.want {
			t.Errorf("%s: got %s, want %s", name, code, tc.want)
		}
	}
}

func TestDelegationEnds(t *testing.T) {
	c := running(t, withRootKey(4, icpCAIP2, iccerttest.Root.Hex()))
	session := iccerttest.NewSession(c.s.Time() + 3600)
	if code := c.run(Command{Intent: delegatedIntent(c, icpCAIP2, session, address.Command{Action: address.ActionOpenAccount})}); code != OK {
		t.Fatal(code)
	}
	to := btcWallet(1).id
	redeem := delegatedIntent(c, icpCAIP2, session, address.Command{Action: address.ActionRedeem, To: to})
	if _, _, err := c.s.Redeems(*redeem); err != nil {
		t.Errorf("a claim is not redeemed during the session: %v", err)
	}
	c.pass(3601)
	if _, _, err := c.s.Redeems(*redeem); err == nil {
		t.Error("a session key redeems a claim after its session")
	}
	cancel := address.Command{Action: address.ActionCancel}
	if code := c.run(Command{Intent: delegatedIntent(c, icpCAIP2, session, cancel)}); code != BadSignature {
		t.Errorf("after the session: %s", code)
	}
	if code := c.run(Command{Intent: delegatedIntent(c, icpCAIP2, iccerttest.NewSession(c.s.Time()+3600), cancel)}); code != OK {
		t.Errorf("in a new session: %s", code)
	}
}

// Guardians render a Redeem request that expires in ten years, which no session outlasts.
func TestSessionRedeemsWithTheGuardiansMessage(t *testing.T) {
	c := running(t, withRootKey(4, icpCAIP2, iccerttest.Root.Hex()))
	session := iccerttest.NewSession(c.s.Time() + 3600)
	in := delegatedIntent(c, icpCAIP2, session, address.Command{Action: address.ActionOpenAccount})
	if code := c.run(Command{Intent: in}); code != OK {
		t.Fatal(code)
	}
	r := must(c.s.Read(in.Text))
	r.Action, r.To, r.Expires = address.ActionRedeem, btcWallet(1).id, r.Expires+10*365*86400
	in.Text = c.s.Grammar().Render(r.Command)
	in.Signature = session.Sign(in.Text)
	if _, _, err := c.s.Redeems(*in); err != nil {
		t.Errorf("during the session: %v", err)
	}
	c.pass(3601)
	if _, _, err := c.s.Redeems(*in); err == nil {
		t.Error("a session key redeems a claim after its session")
	}
}
